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
  const auto is_name = [](const csv_cell& cell, const std::string& name) { return cell.trimmed() == name; };
  if (width > 1 && std::ranges::equal(std::span(row.cells).first(width), layout.header, is_name)) {
    return "repeats the header";
  }
  return {};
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
  out.is_tidied = layout_.trims || row->cells.size() != layout_.names.size();
  if (row->is_blank()) {
    out.is_tidied = !row->excerpt.empty();
    return out;
  }
  if (options_.skips_totals != false && row->problem.empty()) {
    const bool is_last =
        bytes.find_first_not_of(std::string_view("\r\n\t ,;\0", 7), from + row->size_bytes) == std::string::npos;
    if (const holds_totals found = check_for_totals(*row, layout_.columns, layout_.delimiter, is_last);
        found != holds_totals::no) {
      out.is_totals = found == holds_totals::certainly;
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
    if (layout_.trims && !cell.is_quoted) cell.text = std::string(cell.trimmed());
    if (options_.rewrites_numbers)
      out.is_tidied |= rewrite_number(cell.text, layout_.columns[fields.size()], layout_.delimiter);
    fields.push_back(!cell.is_quoted && cell.text == options_.null_text ? connect::value() : connect::value(cell.text));
  }
  out.value = connect::value::structure(schema_, fields);
  return out;
}

}  // namespace moldau::connectors
