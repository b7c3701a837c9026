#include "admin/cli/sql/live_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "admin/cli/text/table.hpp"
#include "core/values/json.hpp"
#include "core/values/written_numbers.hpp"

namespace moldau::cli {
namespace {

constexpr std::size_t live_rows_max = 500;

std::vector<std::string> live_cells(std::string_view row) {
  const connect::value parsed = values::parse_record_json(row).value_or(connect::value());
  std::vector<std::string> cells;
  for (std::size_t i = 0; i < parsed.map_size(); ++i) {
    const connect::value& cell = parsed.map_value(i);
    const bool is_text = cell.kind() == connect::value_kind::string;
    cells.push_back(cell.is_null() ? "NULL" : is_text ? std::string(cell.text()) : values::to_json(cell));
  }
  return cells;
}

}  // namespace

live_table::live_table(const views::plan& of) : rows_(of, live_rows_max) {
  for (const views::view_column& column : of.columns) names_.push_back(column.name);
}

std::string live_table::draw(io::terminal_size size) {
  const std::size_t total = rows_.total();
  // The header, the count and the cursor take a line each.
  const std::size_t shown = std::min({total, std::max<std::size_t>(size.lines, 4) - 3, live_rows_max});
  table cells(names_);
  for (const std::string_view row : rows_.list(shown)) cells.add(live_cells(row));
  std::string text = cells.to_text();
  if (shown < total) text += fmt::format("the {} {} of ", rows_.has_keys() ? "first" : "last", shown);
  text += counted(total, "row", "rows") + "; Ctrl-C stops\n";
  const std::string to_top = drawn_lines_ == 0 ? "" : fmt::format("\x1b[{}A", drawn_lines_);
  drawn_lines_ = std::ranges::count(text, '\n');
  // Long lines are cut instead of wrapped, so that their number is known.
  return fmt::format("{}\r\x1b[J\x1b[?7l{}\x1b[?7h", to_top, text);
}

}  // namespace moldau::cli
