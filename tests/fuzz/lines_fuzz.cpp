// The file source's parsers of lines, file names and offsets.

#include <string_view>

#include "../../connectors/file/file_position.hpp"
#include "../../connectors/file/rotated_name.hpp"
#include "common/text/line_splitter.hpp"
#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  using namespace moldau;                    // NOLINT(google-build-using-namespace)
  using namespace moldau::connectors::file;  // NOLINT(google-build-using-namespace)
  using connectors::line_splitter;
  const std::string_view text(reinterpret_cast<const char*>(bytes), size);

  for (const char* encoding : {"UTF-8", "ISO-8859-1", "UTF-16LE", "UTF-32"}) {
    line_splitter splitter = line_splitter::open(encoding, 16).value();
    splitter.begin_file(text);
    std::size_t used = 0;
    for (const auto rest :
         {line_splitter::remainder::wait, line_splitter::remainder::flush, line_splitter::remainder::finish}) {
      while (const auto line = splitter.next(text, used, rest)) {
        used += line->size_bytes;
        MOLDAU_ASSERT(line->size_bytes > 0 && used <= size);
        MOLDAU_ASSERT(line->text.find_first_of("\r\n") == std::string_view::npos);
        MOLDAU_ASSERT(connect::is_utf8(line->text));
      }
    }
    // Only a byte-order mark, or a line end that came after its line, may be left.
    MOLDAU_ASSERT(size - used <= 2 * splitter.unit_bytes() + 1);
  }

  const std::string_view name = text.substr(0, 255);
  for (const original_name& original : original_names(name)) MOLDAU_ASSERT(original.name.size() < name.size());
  MOLDAU_ASSERT(original_names(family_name(name)).empty());

  if (const auto offset = values::parse_json(text)) {
    if (const auto stored = read_offset(*offset)) {
      const auto again = read_offset(
          offset_maker(other_positions::of(std::span(stored->files).subspan(1))).make(stored->files.front()));
      MOLDAU_ASSERT(again && again->files.size() == stored->files.size());
    }
  }
  return 0;
}
