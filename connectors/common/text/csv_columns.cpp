#include "common/text/csv_columns.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>
#include <ranges>
#include <set>

namespace moldau::connectors {
namespace {

constexpr std::size_t number_bytes_max = 80;
/// A spreadsheet adds up exact numbers and saves rounded ones, so its total may be off by this share.
constexpr double rounding_error_max = 1e-3;

/// The number with a point and without separators of thousands, if `text` is one with that decimal separator.
std::optional<std::string> plain_number(std::string_view text, char decimal_separator) {
  if (text.size() > number_bytes_max) return std::nullopt;
  std::string out(text.substr(0, text.starts_with('-') ? 1 : 0));
  text.remove_prefix(out.size());
  const char grouping = decimal_separator == '.' ? ',' : '.';
  // Spaces separate thousands too, also those that don't break.
  std::string grouped(text);
  for (const std::string_view space : {" ", "\u00a0", "\u202f"}) {
    for (std::size_t at = 0; (at = grouped.find(space)) != std::string::npos;)
      grouped.replace(at, space.size(), 1, grouping);
  }
  text = grouped;
  const std::size_t point = std::min(text.find(decimal_separator), text.size());
  const bool has_groups = text.contains(grouping);
  if (point == 0 || point + 1 == text.size() || (has_groups && (text[0] == '0' || point % 4 == 0))) return std::nullopt;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool ends_group = has_groups && i < point && (point - i) % 4 == 0;
    if (ends_group ? text[i] != grouping : i != point && (text[i] < '0' || text[i] > '9')) return std::nullopt;
    if (!ends_group) out += i == point ? '.' : text[i];
  }
  return out;
}

/// The decimal separator of a number, or 0 if it could be either. Nothing if `text` is no number.
std::optional<char> separator_of(std::string_view text, char delimiter) {
  const bool fits_point = plain_number(text, '.').has_value();
  // Between commas, "1,2" is rather a list. 10.200.100.100 is rather an address.
  const bool fits_comma =
      plain_number(text, ',') &&
      (fits_point || (text.contains(',') && (delimiter != ',' || text.rfind(',') + 3 == text.size())) ||
       (delimiter == ';' && std::ranges::count(text, '.') == 2));
  if (fits_point) return fits_comma ? '\0' : '.';
  return fits_comma ? std::optional(',') : std::nullopt;
}

std::string_view text_at(const csv_cells& row, std::size_t index) {
  return index < row.cells.size() ? row.cells[index].trimmed() : "";
}

bool has_digit(std::string_view text) {
  return text.find_first_of("0123456789") != std::string_view::npos;
}

/// It is 0 for a cell without a number.
double read_number(std::string_view text, const csv_column& column, char delimiter) {
  std::string plain(text);
  rewrite_number(plain, column, delimiter);
  double out = 0;
  const char* const end = plain.data() + plain.size();
  return has_digit(plain) && std::from_chars(plain.data(), end, out).ptr == end ? out : 0;
}

bool is_same_amount(double left, double right, double tolerance = 1e-12) {
  return std::abs(left - right) <= std::abs(right) * tolerance;
}

/// Excel labels the sum of a group "East Total". A product may have such a name too.
bool is_subtotal_label(const csv_cell& cell) {
  return cell.text.ends_with(" Total") && cell.text != "Grand Total";
}

/// The row has a word such as "Total", and after it only numbers.
bool has_totals_label(const csv_cells& row) {
  static constexpr std::string_view words[] = {"total", "totals", "grand total", "subtotal", "sum", "summe", "gesamt"};
  const auto label = std::ranges::find_if(row.cells, &csv_cell::is_filled);
  if (label == row.cells.end()) return false;
  const std::string_view word = connect::detail::trim(std::string_view(label->text).substr(0, label->text.rfind(':')));
  const auto is_word = [&](std::string_view one) { return connect::detail::equals_without_case(word, one); };
  auto rest = std::span(label + 1, row.cells.end()) | std::views::filter(&csv_cell::is_filled);
  return (std::ranges::any_of(words, is_word) || is_subtotal_label(*label)) && !rest.empty() &&
         std::ranges::all_of(rest, has_digit, &csv_cell::text);
}

/// A spreadsheet's AutoSum writes no label.
bool has_form_of_totals(const csv_cells& row) {
  const auto is_text = [](const csv_cell& cell) { return cell.is_filled() && !cell.is_number(); };
  return has_totals_label(row) || (text_at(row, 0).empty() && std::ranges::none_of(row.cells, is_text));
}

csv_column describe_column(std::span<const csv_cells> rows, std::size_t index, char delimiter) {
  csv_column out;
  bool has_cells = false;
  for (const csv_cells& row : rows) {
    if (index >= row.cells.size() || has_totals_label(row)) continue;
    has_cells = true;
    const std::string_view text = text_at(row, index);
    const std::optional<char> separator = separator_of(text, delimiter);
    out.has_empty_cells |= text.empty();
    out.has_text |= !text.empty() && !separator;
    if (!separator || *separator == 0) continue;
    out.has_text |= out.decimal_separator != 0 && out.decimal_separator != *separator;
    out.decimal_separator = *separator;
  }
  return has_cells ? out : csv_column{.has_empty_cells = true, .has_text = true};
}

/// One program has written all numbers, so a column with 12,50 tells how to read 1.200 in another.
void share_decimal_separator(std::span<csv_column> columns, std::span<const csv_cells> rows) {
  std::set<char> separators;
  for (const csv_column& column : columns) {
    if (!column.has_text && column.decimal_separator != 0) separators.insert(column.decimal_separator);
  }
  if (separators.size() != 1) return;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    // 603 123 456 is rather a phone number.
    const auto has_space = [&](const csv_cells& row) { return text_at(row, i).contains(' '); };
    if (std::ranges::none_of(rows, has_space)) columns[i].decimal_separator = *separators.begin();
  }
}

void add_up_columns(std::span<csv_column> columns, std::span<const csv_cells> rows, char delimiter,
                    bool has_more_rows) {
  if (std::ranges::count_if(rows, has_form_of_totals) > 1) return;
  const auto totals = std::ranges::find_if(rows, has_form_of_totals);
  for (std::size_t i = 0; i < columns.size(); ++i) {
    double sum = 0;
    double claimed = 0;
    int terms = 0;
    for (auto row = rows.begin(); row != rows.end(); ++row) {
      const double number = read_number(text_at(*row, i), columns[i], delimiter);
      (row == totals ? claimed : sum) += number;
      if (row != totals && number != 0) ++terms;
    }
    if (terms < 2 || sum == 0) continue;
    columns[i].is_total_exact = is_same_amount(claimed, sum);
    if (has_more_rows || is_same_amount(claimed, sum, rounding_error_max)) columns[i].least_total = std::abs(sum);
  }
}

/// A row of data would have no text in a column of numbers, and no gap in a column that is always filled.
bool contradicts_columns(const csv_cells& row, std::span<const csv_column> columns) {
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const std::string_view text = text_at(row, i);
    if (text.empty() ? !columns[i].has_empty_cells : !columns[i].has_text && !has_digit(text)) return true;
  }
  return false;
}

}  // namespace

std::vector<csv_column> describe_columns(std::span<const csv_cells> rows, std::size_t width, char delimiter,
                                         bool has_more_rows) {
  const auto first_rows = rows.first(std::min(rows.size(), csv_sampled_rows_max));
  std::vector<csv_column> out(width);
  for (std::size_t i = 0; i < width; ++i) out[i] = describe_column(first_rows, i, delimiter);
  share_decimal_separator(out, first_rows);
  add_up_columns(out, rows, delimiter, has_more_rows);
  return out;
}

bool rewrite_number(std::string& text, const csv_column& column, char delimiter) {
  char separator = column.decimal_separator;
  const char* const plain_letters = separator == ',' ? "0123456789-" : "0123456789.-";
  if (column.has_text || text.find_first_not_of(plain_letters) == std::string::npos) return false;
  if (separator == 0) separator = separator_of(text, delimiter).value_or('\0');
  const auto plain = separator == 0 ? std::nullopt : plain_number(text, separator);
  if (plain) text = *plain;
  return plain.has_value();
}

bool has_unclear_point(std::string_view text, const csv_column& column, char delimiter) {
  return delimiter == ';' && !column.has_text && column.decimal_separator == 0 && text.contains('.') &&
         separator_of(text, delimiter) == '\0';
}

holds_totals check_for_totals(const csv_cells& row, std::span<const csv_column> columns, char delimiter, bool is_last) {
  if (!has_form_of_totals(row)) return holds_totals::no;
  const bool has_label = has_totals_label(row);
  const bool is_subtotal = std::ranges::any_of(row.cells, is_subtotal_label);
  if (has_label && contradicts_columns(row, columns))
    return is_subtotal ? holds_totals::maybe : holds_totals::certainly;
  // A company or a metric may have such a name. Spreadsheets write it with a capital.
  if (is_subtotal || (has_label && row.excerpt.find_first_of("TGS") > row.excerpt.find_first_of("tgs")))
    return holds_totals::no;
  bool has_large_number = false;
  bool has_small_number = false;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const double number = std::abs(read_number(text_at(row, i), columns[i], delimiter));
    // Without a label, a short number is often the sum by chance.
    const std::size_t digits = has_label ? number_bytes_max : text_at(row, i).size();
    const double sum = columns[i].least_total;
    if (number == 0 || sum == 0 || digits < 3) continue;
    if (columns[i].is_total_exact && is_same_amount(number, sum) && digits > 3) return holds_totals::certainly;
    (number >= sum * (1 - rounding_error_max) ? has_large_number : has_small_number) = true;
  }
  const bool is_large = has_large_number && !has_small_number;
  return (has_label ? is_last || is_large : is_last && is_large) ? holds_totals::maybe : holds_totals::no;
}

}  // namespace moldau::connectors
