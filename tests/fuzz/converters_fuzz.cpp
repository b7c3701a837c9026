// Connect's parsers of messages, headers, dates, numbers and the offsets file.

#include <algorithm>
#include <string_view>

#include "connect/converters/json_converter.hpp"
#include "connect/data/date_format.hpp"
#include "connect/data/guess.hpp"
#include "connect/stores/offsets.hpp"
#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "core/values/numbers.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  using namespace moldau;           // NOLINT(google-build-using-namespace)
  using namespace moldau::connect;  // NOLINT(google-build-using-namespace)
  const std::string_view text(reinterpret_cast<const char*>(bytes), size);

  json_converter json;
  MOLDAU_ASSERT(json.configure(settings(json_converter::definition(), {}), false));
  if (const auto first = json.from_bytes("t", as_bytes(text))) {
    // The second message of a schema takes the quick path, which must agree with the ordinary one.
    const auto second = json.from_bytes("t", as_bytes(text));
    MOLDAU_ASSERT(second && values::to_json(second->value) == values::to_json(first->value));
    static_cast<void>(json.lend(first->schema, first->value));
  }

  const typed_value header = guess(text);
  if (header.value.kind() == value_kind::string) MOLDAU_ASSERT(plain_text(header.value) == text);
  for (const schema_type type : {schema_type::int8, schema_type::int64, schema_type::float32}) {
    if (const auto number = values::parse_number(text, type)) MOLDAU_ASSERT(values::convert_number(*number, type));
  }

  // The first line is a date format, and the rest a date.
  const std::size_t line_end = std::min(text.find('\n'), text.size());
  if (const auto format = date_format::compile(text.substr(0, line_end))) {
    const auto time_ms = format->parse(text.substr(std::min(line_end + 1, text.size())), 1'700'000'000'000);
    if (time_ms) static_cast<void>(format->format(*time_ms));
  }

  if (const auto entries = read_java_map(text)) MOLDAU_ASSERT(read_java_map(write_java_map(*entries)));
  return 0;
}
