#include "common/text/csv_reader.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "common/text/csv_cells.hpp"

namespace moldau::connectors {
namespace {

std::string misfit_of(const csv_cells& row, const csv_layout& layout) {
  if (!row.problem.empty()) return row.problem;
  const std::size_t width = layout.names.size();
  const auto is_empty = [](const csv_cell& cell) { return cell.text.empty(); };
  if (row.cells.size() < width || !std::ranges::all_of(std::span(row.cells).subspan(width), is_empty)) {
    return "has " + std::to_string(row.cells.size()) + (row.cells.size() == 1 ? " cell" : " cells") +
           ", but the file has " + std::to_string(width) + (width == 1 ? " column" : " columns") +
           " (see csv.delimiter, and csv.skip.lines for a title)";
  }
  const auto is_name = [](const csv_cell& cell, const std::string& name) {
    return connect::detail::trim(cell.text) == name;
  };
  if (width > 1 && std::ranges::equal(std::span(row.cells).first(width), layout.header, is_name)) {
    return "repeats the header";
  }
  return {};
}

/// A row of data would have no text in a column of numbers, and no gap in a column that is always filled.
bool contradicts_columns(const csv_cells& row, const csv_layout& layout) {
  for (std::size_t i = 0; i < layout.columns.size(); ++i) {
    const std::string_view text = i < row.cells.size() ? connect::detail::trim(row.cells[i].text) : "";
    const csv_column& column = layout.columns[i];
    if (text.empty() ? !column.has_empty_cells
                     : !column.has_text && text.find_first_of("0123456789") == std::string::npos)
      return true;
  }
  return false;
}

/// Returns whether it has changed the cell.
bool tidy_cell(csv_cell& cell, const csv_column& column, bool trims, bool rewrites_numbers) {
  const std::size_t size = cell.text.size();
  if (trims && !cell.is_quoted) cell.text = std::string(connect::detail::trim(cell.text));
  const bool has_comma = column.decimal_separator == ',';
  // Unless the column or the cell tells, 1,300 has two readings.
  const bool is_clear = column.decimal_separator != 0 || cell.text.contains('.');
  if (rewrites_numbers && !column.has_text && is_clear &&
      (has_comma || cell.text.find_first_not_of("0123456789.-") != std::string::npos)) {
    if (auto plain = plain_number(cell.text, has_comma ? ',' : '.'); plain && *plain != cell.text) {
      cell.text = *std::move(plain);
      return true;
    }
  }
  return cell.text.size() != size;
}

}  // namespace

csv_reader::csv_reader(csv_options options, csv_layout layout)
    : options_(std::move(options)), layout_(std::move(layout)) {
  const connect::schema text(connect::schema_parts{.type = connect::schema_type::string, .is_optional = true});
  connect::schema_parts parts{.type = connect::schema_type::structure};
  for (const std::string& name : layout_.names) parts.fields.emplace_back(name, text);
  schema_ = connect::schema(parts);
}

std::optional<csv_row> csv_reader::next(line_splitter& lines, std::string_view bytes, std::size_t from,
                                        line_splitter::remainder rest) const {
  auto row = split_csv_row(options_, layout_.delimiter, lines, bytes, from, rest);
  if (!row) return std::nullopt;
  csv_row out{.size_bytes = row->size_bytes, .has_invalid_bytes = row->has_invalid_bytes};
  out.is_tidied = row->cells.size() != layout_.names.size();
  if (row->is_blank()) {
    out.is_tidied = !row->excerpt.empty();
    return out;
  }
  if (options_.skips_totals != false && row->problem.empty() && is_totals_row(*row)) {
    out.is_totals = contradicts_columns(*row, layout_);
    // A company or a metric may have such a name. Spreadsheets write it with a capital, and in the last row.
    const bool is_last =
        bytes.find_first_not_of(std::string_view("\r\n\t ,;\0", 7), from + row->size_bytes) == std::string::npos;
    const bool is_capital = row->excerpt.find_first_of("TGS") < row->excerpt.find_first_of("tgs");
    if (out.is_totals || (is_last && is_capital)) {
      out.is_tidied = true;
      if (options_.skips_totals) return out;
      out.problem =
          "the row (" + row->excerpt + (out.is_totals ? ") holds totals" : ") may hold totals") + " (see csv.totals)";
      return out;
    }
  }
  if (const std::string misfit = misfit_of(*row, layout_); !misfit.empty()) {
    out.problem = "the row (" + row->excerpt + ") " + misfit;
    return out;
  }
  std::vector<connect::value> fields;
  fields.reserve(layout_.names.size());
  for (csv_cell& cell : std::span(row->cells).first(layout_.names.size())) {
    out.is_tidied |= tidy_cell(cell, layout_.columns[fields.size()], layout_.trims, options_.rewrites_numbers);
    fields.push_back(!cell.is_quoted && cell.text == options_.null_text ? connect::value() : connect::value(cell.text));
  }
  out.value = connect::value::structure(schema_, fields);
  return out;
}

}  // namespace moldau::connectors
