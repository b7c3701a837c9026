#include "sql/engine/tidy_csv.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <utility>

#include "common/text/csv_reader.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql::duck {
namespace {

using connectors::line_splitter;

/// Holds a few megabytes of a file at a time.
struct csv_window {
  explicit csv_window(const std::string& path) : file(path, std::ios::binary) { read_more(); }

  void read_more() {
    constexpr std::size_t chunk_bytes = std::size_t{1} << 20U;
    // The splitter looks at the character before a row.
    const std::size_t dropped = at - std::min<std::size_t>(at, 4);
    bytes.erase(0, dropped);
    at -= dropped;
    const std::size_t size = bytes.size();
    bytes.resize(size + chunk_bytes);
    bytes.resize(size + static_cast<std::size_t>(file.read(bytes.data() + size, chunk_bytes).gcount()));
    rest = file ? line_splitter::remainder::wait : line_splitter::remainder::finish;
  }

  std::ifstream file;
  std::string bytes;
  std::size_t at = 0;
  line_splitter::remainder rest = {};
};

/// Passes each row with its bytes and its line's number, until `visit` returns false.
template <typename Visit>
void visit_csv_rows(const std::string& path, const connectors::csv_reader& reader, line_splitter& lines, Visit visit) {
  csv_window from(path);
  from.at = reader.layout().data_offset;
  std::ptrdiff_t line = 1 + std::ranges::count(std::string_view(from.bytes).substr(0, from.at), '\n');
  for (;;) {
    if (from.file && from.bytes.size() - from.at < 4096) from.read_more();
    const auto row = reader.next(lines, from.bytes, from.at, from.rest);
    if (!row && from.file.bad()) throw error{errc::invalid_request, "reading it has failed"};
    if (!row && !from.file) return;
    if (!row) {
      from.read_more();
      continue;
    }
    const std::string_view bytes = std::string_view(from.bytes).substr(from.at, row->size_bytes);
    from.at += row->size_bytes;
    if (row->has_invalid_bytes) throw error{errc::invalid_request, "it is not utf-8 encoded"};
    if (!visit(*row, bytes, std::exchange(line, line + std::ranges::count(bytes, '\n')))) return;
  }
}

/// DuckDB would read 1.300 as a fraction, but most countries that put semicolons between cells mean 1300.
void check_points(const connectors::csv_row& row, const connectors::csv_layout& layout, std::ptrdiff_t line) {
  std::size_t index = 0;
  for (const connect::value& cell : row.value.items()) {
    if (connectors::has_unclear_point(cell.text(), layout.columns[index++], layout.delimiter)) {
      throw error{errc::invalid_request,
                  fmt::format("line {}: the point in {} may separate thousands", line, cell.text())};
    }
  }
}

}  // namespace

tidy_csv tidy_csv_file(const std::string& path, pipe_copies& copies,
                       const std::function<void(std::string_view)>& warn) {
  if (path.ends_with(".gz") || path.ends_with(".zst")) return {path};
  line_splitter lines = line_splitter::open("UTF-8").value();
  const csv_window head(path);
  connectors::csv_options options;
  auto found = connectors::find_csv_layout(options, lines, head.bytes, head.rest);
  const bool has_header = found.has_value();
  if (!has_header) {
    // pandas numbers the columns that have no names.
    if (found.error().message.contains("could be a header or data") || head.bytes.starts_with(",0"))
      throw error{errc::invalid_request, std::string(missing_header)};
    // DuckDB then decides whether the first row has names.
    options = {.has_header = false, .rewrites_numbers = false};
    found = connectors::find_csv_layout(options, lines, head.bytes, head.rest);
  }
  // In a single column, an empty line is a null.
  if (!found || !*found || (*found)->names.size() == 1) return {path};
  const connectors::csv_reader reader(options, **found);
  const connectors::csv_layout& layout = reader.layout();
  const std::string_view top = std::string_view(head.bytes).substr(0, layout.data_offset);
  const bool is_padded = top.substr(0, top.find_last_not_of("\r\n") + 1).ends_with(layout.delimiter);
  bool is_tidy = layout.title_lines == 0 && layout.units_line == 0 && !is_padded && !top.contains("sep=") &&
                 lines.unit_bytes() == 1 && !layout.trims;
  std::set<bool> has_returns;
  if (has_header) has_returns.insert(top.ends_with("\r\n"));
  bool is_readable = true;
  visit_csv_rows(path, reader, lines, [&](const connectors::csv_row& row, std::string_view bytes, std::ptrdiff_t line) {
    const std::string problem = row.problem.substr(0, row.problem.rfind(" (see "));
    if (row.is_totals) {
      warn(fmt::format("line {} of '{}' is skipped, because {}", line, path, problem));
    } else if (!problem.empty() && (has_header || problem.ends_with("totals"))) {
      throw error{errc::invalid_request, fmt::format("line {}: {}", line, problem)};
    } else if (!problem.empty()) {
      is_readable = false;
    }
    check_points(row, layout, line);
    if (bytes.ends_with('\n')) has_returns.insert(bytes.ends_with("\r\n"));
    is_tidy = is_tidy && !row.is_tidied;
    return is_readable;
  });
  if (!is_readable || (is_tidy && has_returns.size() < 2)) return {path, layout.names_periods};

  const std::string copy = copies.name_copy(path);
  std::ofstream to(copy, std::ios::binary);
  std::string text;
  const auto end_line = [&] {
    if (!text.empty()) text.back() = '\n';
    to << std::exchange(text, {});
    return to.good();
  };
  for (const std::string& name : layout.header) text += enclose(name, '"') + ',';
  end_line();
  visit_csv_rows(path, reader, lines, [&](const connectors::csv_row& row, std::string_view, std::ptrdiff_t) {
    for (const connect::value& cell : row.value.items()) text += enclose(cell.text(), '"') + ',';
    return end_line();
  });
  to.close();
  if (!to) throw error{errc::invalid_request, "it can't be copied; set TMPDIR to a writable folder with enough space"};
  if (layout.title_lines > 0)
    warn(fmt::format("the header of '{}' is on line {}, so the lines above it are skipped", path,
                     layout.title_lines + 1));
  if (layout.units_line > 0)
    warn(fmt::format("line {} of '{}' is skipped, because it has units or dashes", layout.units_line, path));
  return {copy, layout.names_periods};
}

}  // namespace moldau::sql::duck
