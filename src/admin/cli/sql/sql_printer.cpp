#include "admin/cli/sql/sql_printer.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_terminal_size.hpp"
#include "admin/cli/text/table.hpp"
#include "core/values/json.hpp"
#include "sql/query/names.hpp"

namespace moldau::cli {
namespace {

constexpr std::size_t buffered_lines_bytes_max = std::size_t{64} << 10U;
/// A longer result is printed as several tables, each with its header.
constexpr std::size_t buffered_table_bytes_max = std::size_t{1} << 20U;

/// As in PostgreSQL and DuckDB, a null is nothing and an empty text is two quotes.
void append_csv_row(std::string& to, std::span<const connect::value> row) {
  for (const connect::value& cell : row) {
    const std::string_view text = cell.text();
    const bool needs_quotes =
        !cell.is_null() && (text.empty() || text.find_first_of(",\"\r\n") != std::string_view::npos);
    to.append(needs_quotes ? sql::enclose(text, '"') : text).append(",");
  }
  to.back() = '\n';
}

/// A terminal would wrap rows that are too wide for it, so it gets each of them as a list of names and values.
std::string print_sql_table(const std::vector<std::string>& names, const std::vector<std::vector<std::string>>& rows) {
  table whole(names);
  for (const std::vector<std::string>& row : rows) whole.add(row);
  std::string out = whole.to_text();
  if (!io::is_output_terminal() || rows.empty() || names.size() == 1) return out;
  const auto is_too_wide = [columns = io::output_size().columns](const auto& line) {
    return std::cmp_greater(std::ranges::count_if(line, [](unsigned char one) { return (one & 0xc0U) != 0x80U; }),
                            columns);
  };
  if (std::ranges::none_of(std::views::split(out, '\n'), is_too_wide)) return out;
  out.clear();
  for (const std::vector<std::string>& row : rows) {
    table cells({names[0], row[0]});
    for (std::size_t i = 1; i < names.size(); ++i) cells.add({names[i], row[i]});
    out += cells.to_text() + '\n';
  }
  return out;
}

}  // namespace

void sql_printer::begin_statement() {
  const std::scoped_lock lock(terminal_mutex_);
  progress_.emplace("reading");
  has_whole_rows_ = false;
  lines_.clear();
  table_bytes_ = 0;
}

void sql_printer::show_progress(std::uint64_t done, std::uint64_t total) {
  const std::scoped_lock lock(terminal_mutex_);
  if (progress_) progress_->show(done, total, done);
}

void sql_printer::note_origins(std::span<const sql::column_origin> columns) {
  has_whole_rows_ = std::ranges::all_of(columns, [&](const sql::column_origin& one) {
    return one.has_all_columns && !one.table.empty() && one.source == columns.front().source;
  });
}

result<void> sql_printer::begin(const std::vector<std::string>& names) {
  names_ = names;
  if (format_ == "csv") append_csv_row(lines_, std::vector<connect::value>(names.begin(), names.end()));
  if (format_ != "table") return {};
  // Beside its own fields, the value would only make the lines too long to read.
  const bool has_fields = std::ranges::any_of(names, [](const std::string& name) { return !name.starts_with('_'); });
  if (has_whole_rows_ && has_fields && names_.back() == "_value") names_.pop_back();
  table_.emplace();
  return {};
}

result<void> sql_printer::write(std::span<const connect::value> row) {
  if (format_ == "csv") {
    append_csv_row(lines_, row);
  } else if (format_ == "json") {
    for (std::size_t i = 0; i < row.size(); ++i) {
      values::append_json_string(lines_ += i == 0 ? '{' : ',', names_[i]);
      MOLDAU_TRY(values::append_json(lines_ += ':', row[i]));
    }
    lines_ += "}\n";
  } else if (names_.back() == "explain_value") {
    // The plan is a drawing of several lines.
    table_.reset();
    for (const auto line : std::views::split(row.back().text(), '\n'))
      lines_ += printable({line.begin(), line.end()}) + '\n';
  } else {
    std::vector<std::string> cells;
    for (const connect::value& cell : row.first(names_.size())) {
      table_bytes_ += cells.emplace_back(cell.is_null() ? "NULL" : cell.text()).size() + 1;
    }
    if (!table_) table_.emplace();
    table_->push_back(std::move(cells));
  }
  return lines_.size() < buffered_lines_bytes_max && table_bytes_ < buffered_table_bytes_max ? result<void>() : flush();
}

result<void> sql_printer::flush() {
  if (table_) lines_ = print_sql_table(names_, *std::exchange(table_, std::nullopt));
  table_bytes_ = 0;
  const std::scoped_lock lock(terminal_mutex_);
  if (io::is_output_seen()) progress_.reset();
  MOLDAU_TRY(io::write_out(std::exchange(lines_, {})));
  return io::flush_out();
}

}  // namespace moldau::cli
