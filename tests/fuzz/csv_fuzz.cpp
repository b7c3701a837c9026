// The CSV reader, with the settings that change how rows are split.

#include <algorithm>
#include <string_view>

#include "common/text/csv_reader.hpp"
#include "core/base/assert.hpp"
#include "moldau/connect/utf8.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  using namespace moldau::connectors;  // NOLINT(google-build-using-namespace)
  const std::string_view text(reinterpret_cast<const char*>(bytes), size);
  constexpr auto finish = line_splitter::remainder::finish;

  for (const csv_options& options :
       {csv_options{}, csv_options{.escape = '\\', .has_header = false, .skipped_lines = 1, .trims = true}}) {
    line_splitter lines = line_splitter::open("UTF-8", 64).value();
    const auto layout = find_csv_layout(options, lines, text, finish);
    if (!layout || !*layout) continue;
    const csv_reader reader(options, **layout);
    std::size_t used = reader.layout().data_offset;
    while (const auto row = reader.next(lines, text, used, finish)) {
      used += row->size_bytes;
      MOLDAU_ASSERT(row->size_bytes > 0 && used <= size);
      MOLDAU_ASSERT(moldau::connect::is_utf8(row->problem));
      MOLDAU_ASSERT(row->value.is_null() || row->value.items().size() == reader.layout().names.size());
      for (const auto& cell : row->value.items()) MOLDAU_ASSERT(moldau::connect::is_utf8(cell.text()));
    }
  }
  return 0;
}
