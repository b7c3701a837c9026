// JSON, base64 and Java's patterns. A pattern's input is its first line, its text the second, its replacement the rest.

#include <algorithm>
#include <string>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/values/base64.hpp"
#include "core/values/java_pattern.hpp"
#include "core/values/json.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  using namespace moldau;  // NOLINT(google-build-using-namespace)
  std::string_view text(reinterpret_cast<const char*>(bytes), size);

  if (const auto document = values::parse_json(text)) {
    std::string written;
    MOLDAU_ASSERT(values::append_json(written, *document));
    // A number can grow beyond the reader's limit when its exponent is written out.
    const auto again = values::parse_json(written);
    MOLDAU_ASSERT(again ? values::parse_json(values::to_json(*again)) == again : written.size() > 1000);
  }
  std::string quoted;
  values::append_json_string(quoted, text);
  MOLDAU_ASSERT(values::parse_json(quoted));

  MOLDAU_ASSERT(values::from_base64(values::to_base64(as_bytes(text))) == text);
  if (const auto decoded = values::from_base64(text)) MOLDAU_ASSERT(decoded->size() <= size * 3 / 4);

  const auto take_line = [&] {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    return line;
  };
  if (const auto pattern = values::java_pattern::compile(take_line())) {
    const std::string_view subject = take_line().substr(0, 64);
    static_cast<void>(pattern->matches(subject));
    static_cast<void>(pattern->replace_first(subject, text));
    MOLDAU_ASSERT(pattern->replace_first(subject, "$0").value_or(std::string(subject)) == subject);
  }
  return 0;
}
