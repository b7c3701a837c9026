// Schemas of the three formats, and data in them, under a memory cap. An input is a letter for the format (a, j or p),
// a schema, a zero byte, and then a payload, which is also tried as JSON and as a second schema.
//
// In both texts, <%COUNT:BODY%> stands for COUNT copies of BODY, so that small mutations reach schemas of the largest
// size. In a copy, # is its number and @ the next one.

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/schema/formats/parsed_schema.hpp"
#include "core/schema/limits.hpp"
#include "memory_cap.hpp"

namespace moldau::schema {
namespace {

/// For two schemas at a time, which a node of 256 MiB must be able to compare.
constexpr std::int64_t heap_bytes_max = std::int64_t{192} << 20U;

std::string numbered_copy(std::string_view body, std::size_t number) {
  std::string out;
  for (const char one : body) {
    if (one == '#' || one == '@') {
      out += std::to_string(one == '#' ? number : number + 1);
    } else {
      out += one;
    }
  }
  return out;
}

/// Repetitions stop early enough for the rest of the text to fit into a schema.
std::string expand_repetitions(std::string_view text) {
  std::string out;
  for (auto start = text.find("<%"); start != std::string_view::npos; start = text.find("<%")) {
    const auto colon = text.find(':', start);
    const auto end = text.find("%>", colon);
    if (end == std::string_view::npos) break;
    std::size_t count = 0;
    std::from_chars(text.data() + start + 2, text.data() + colon, count);
    const std::string_view body = text.substr(colon + 1, end - colon - 1);
    out += text.substr(0, start);
    text.remove_prefix(end + 2);
    for (std::size_t number = 1; number <= count && !body.empty(); ++number) {
      const std::string copy = numbered_copy(body, number);
      if (out.size() + copy.size() + text.size() > schema_bytes_max) break;
      out += copy;
    }
  }
  return out.append(text);
}

void compare(const parsed_schema& reader, const std::string& writer) {
  const auto parsed = parse_schema({.type = reader.type(), .text = writer});
  if (parsed) static_cast<void>(reader.incompatibilities(**parsed));
}

void convert_data(parsed_schema& with, const std::string& data) {
  std::string encoded;
  const bool is_json = with.from_json(data, "", encoded).has_value();
  const std::string& payload = is_json ? encoded : data;
  const auto shown = with.to_json(as_bytes(payload));
  if (is_json && with.type() == format::json) MOLDAU_ASSERT(shown);

  const auto read = with.to_connect(as_bytes(payload), {});
  if (!read) return;
  for (const auto other : {format::avro, format::json, format::protobuf}) {
    const auto made = definition_for(other, read->schema, {});
    const auto writer = made ? parse_schema(*made) : std::unexpected(made.error());
    std::string written;
    if (writer && (*writer)->from_connect(read->schema, read->value, {}, written)) {
      static_cast<void>((*writer)->to_connect(as_bytes(written), {}));
    }
  }
}

void use_schema(format type, std::string_view input) {
  const std::size_t end = std::min(input.find('\0'), input.size());
  const std::string text = expand_repetitions(input.substr(0, end));
  const std::string rest = expand_repetitions(input.substr(std::min(end + 1, input.size())));
  const fuzz::memory_cap cap(heap_bytes_max);
  const auto parsed = parse_schema({.type = type, .text = text});
  if (!parsed) return;
  parsed_schema& first = **parsed;
  static_cast<void>(first.check_new());
  static_cast<void>(first.serialized());
  static_cast<void>(first.example_json());
  compare(first, first.text(true));
  compare(first, rest);
  convert_data(first, rest);
}

}  // namespace
}  // namespace moldau::schema

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  using moldau::schema::format;
  if (size == 0) return 0;
  const format type = bytes[0] == 'a' ? format::avro : bytes[0] == 'j' ? format::json : format::protobuf;
  moldau::schema::use_schema(type, {reinterpret_cast<const char*>(bytes) + 1, size - 1});
  return 0;
}
