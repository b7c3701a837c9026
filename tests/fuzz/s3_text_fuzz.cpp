// The S3 connectors' parsers: the decoders of objects, object names, time patterns and times.

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "connectors/s3/object_names.hpp"
#include "connectors/s3/path_times.hpp"
#include "connectors/s3/text_decoders.hpp"
#include "core/base/assert.hpp"
#include "core/values/iso_time.hpp"

namespace {

namespace s3 = moldau::connectors::s3;

/// The position after each record, up to a limit, since gzip can make much of little.
std::vector<std::int64_t> positions_after(std::string_view text, s3::input_format format, std::int64_t from) {
  const auto read = [text](std::int64_t at, std::int64_t size) -> moldau::result<std::string> {
    MOLDAU_ASSERT(at >= 0 && at + size <= std::ssize(text));
    return std::string(text.substr(static_cast<std::size_t>(at), static_cast<std::size_t>(size)));
  };
  const auto decoder =
      s3::open_text_decoder({.format = format, .record_bytes_max = 64}, {read, std::ssize(text), true, 16}, from);
  std::vector<std::int64_t> out;
  while (decoder && out.size() < 100) {
    const auto record = (*decoder)->next();
    if (!record || !*record) break;
    MOLDAU_ASSERT((*decoder)->position() > (out.empty() ? from : out.back()));
    out.push_back((*decoder)->position());
  }
  return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(bytes), size);
  for (const auto format : {s3::input_format::lines, s3::input_format::json, s3::input_format::bytes}) {
    const auto all = positions_after(text, format, 0);
    if (all.empty() || all.size() == 100) continue;
    // Resuming after the first record gives the others.
    MOLDAU_ASSERT(std::ranges::equal(positions_after(text, format, all[0]), std::vector(all.begin() + 1, all.end())));
  }
  const s3::name_style names;
  if (const auto name = names.parse(text)) MOLDAU_ASSERT(names.parse(names.format(*name)) == name);
  MOLDAU_ASSERT(!s3::escape_folder(text).contains('/'));
  if (const auto pattern = s3::joda_pattern::compile(text)) static_cast<void>(pattern->format(-1));
  static_cast<void>(moldau::values::parse_iso_time(text));
  return 0;
}
