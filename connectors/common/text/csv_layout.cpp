#include "common/text/csv_layout.hpp"

#include <algorithm>
#include <ranges>
#include <set>
#include <span>
#include <tuple>

#include "common/text/csv_cells.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors {
namespace {

constexpr std::size_t summed_rows_max = 10'000;
constexpr std::size_t head_bytes_min = std::size_t{1} << 20U;
constexpr std::size_t columns_max = 20'000;

struct sampled_row {
  csv_cells row;
  /// Counted from 1.
  std::size_t line_number = 0;
  std::size_t end_offset = 0;
  bool follows_blank_row = false;
  /// See `count_periods`. Two of them are names, not numbers.
  std::size_t periods = 0;

  [[nodiscard]] std::size_t width() const { return row.cells.size(); }
  [[nodiscard]] std::size_t filled_cells() const {
    if (!row.problem.empty()) return 1;
    return static_cast<std::size_t>(std::ranges::count_if(row.cells, &csv_cell::is_filled));
  }
  [[nodiscard]] bool has_number() const { return periods < 2 && std::ranges::any_of(row.cells, &csv_cell::is_number); }
  [[nodiscard]] std::string name() const { return "line " + std::to_string(line_number) + " (" + row.excerpt + ")"; }
};

/// The start of a file as one delimiter splits it.
struct delimiter_trial {
  char delimiter = ',';
  /// Without blank rows and the title.
  std::vector<sampled_row> rows;
  std::size_t title_lines = 0;
  /// The rows of data that are as wide as the first row, up to the first that isn't.
  std::size_t fitting_rows = 0;
  std::string problem;

  void skip_title(std::vector<sampled_row>::iterator header) {
    title_lines = header->line_number - 1;
    rows.erase(rows.begin(), header);
  }
  [[nodiscard]] bool splits() const { return !rows.empty() && rows.front().row.problem.empty() && width() > 1; }
  [[nodiscard]] std::size_t width() const { return rows.empty() ? 0 : rows.front().width(); }
  [[nodiscard]] auto rank() const {
    return std::tuple(splits(), problem.empty() && (fitting_rows > 0 || rows.size() == 1), fitting_rows);
  }
};

struct file_start {
  const csv_options& options;
  line_splitter& lines;
  std::string_view head;
  line_splitter::remainder rest;
  std::size_t offset = 0;
  std::size_t line_number = 1;
};

/// A year, or a month or day with its year.
bool is_period(const csv_cell& cell) {
  const std::string_view text = cell.trimmed();
  const bool ends_with_year = text.contains('/') || std::ranges::count(text, '.') == 2;
  const std::string_view year =
      ends_with_year ? text.substr(text.find_last_of("/.") + 1) : text.substr(0, text.find('-'));
  return cell.is_number() && year.size() == 4 && (year.starts_with("19") || year.starts_with("20")) &&
         year.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Counts the numbers of a row such as `name,2024,2025`: all are periods, and most numbers below them are not.
std::size_t count_periods(const csv_cells& row, const csv_cells& below) {
  std::size_t periods = 0;
  int others_lead = 0;
  for (std::size_t i = 0; i < row.cells.size(); ++i) {
    if (!row.cells[i].is_number()) continue;
    if (!is_period(row.cells[i])) return 0;
    ++periods;
    if (i < below.cells.size() && below.cells[i].is_number()) others_lead += is_period(below.cells[i]) ? -1 : 1;
  }
  return others_lead > 0 ? periods : 0;
}

std::vector<sampled_row> sample_rows(file_start from, char delimiter, std::size_t rows_max) {
  std::vector<sampled_row> out;
  bool follows_blank_row = false;
  while (out.size() < rows_max) {
    auto row = split_csv_row(from.options, delimiter, from.lines, from.head, from.offset, from.rest);
    if (!row) break;
    from.offset += row->size_bytes;
    const std::size_t line_number = std::exchange(from.line_number, from.line_number + row->line_count);
    const bool is_blank = row->is_blank();
    if (!is_blank && !out.empty()) out.back().periods = count_periods(out.back().row, *row);
    if (!is_blank) out.push_back({*std::move(row), line_number, from.offset, follows_blank_row});
    follows_blank_row = is_blank;
  }
  return out;
}

/// A row without numbers is certainly the header if numbers follow it, and if the rows above it have far fewer values,
/// as titles and the names of groups of columns do.
bool remove_certain_title(delimiter_trial& trial) {
  std::size_t most_above = 0;
  for (auto header = trial.rows.begin(); trial.rows.end() - header > 1; ++header) {
    const std::size_t names = header->filled_cells();
    if (most_above > 0 && names >= (most_above == 1 ? 2 : most_above + 2) && !header->has_number() &&
        header[1].width() == header->width() && (header[1].has_number() || (names > 2 && trial.rows[0].width() == 1))) {
      trial.skip_title(header);
      return true;
    }
    if (names > 1 && names == header->width() && header[1].width() == names) break;
    most_above = std::max(most_above, names);
  }
  return false;
}

/// The last comment may be the header, unless another row of names follows it.
bool remove_comments(delimiter_trial& trial) {
  const auto header =
      std::ranges::find_if(trial.rows, [](const sampled_row& one) { return !one.row.excerpt.starts_with("# "); });
  if (header == trial.rows.begin() || trial.rows.end() - header < 2 || header->has_number() ||
      header->filled_cells() < 2 || !header[1].has_number() || header[1].width() != header->width()) {
    return false;
  }
  trial.skip_title(header);
  return true;
}

/// A bank's export begins with pairs such as "Account:;1234", an empty row, and then the table.
bool remove_pairs(delimiter_trial& trial) {
  const auto header = std::ranges::find_if(trial.rows, [](const sampled_row& one) { return one.filled_cells() > 2; });
  const auto is_pair = [](const sampled_row& one) { return one.filled_cells() == 2; };
  if (trial.rows.end() - header < 2 || std::none_of(trial.rows.begin(), header, is_pair) ||
      !header->follows_blank_row || header[1].follows_blank_row || header[1].width() != header->width()) {
    return false;
  }
  // Without a colon, a date or an account's number, the first pair could be the header of another table.
  const sampled_row& first = trial.rows.front();
  const auto is_fact = [](const csv_cell& cell) {
    return cell.text.contains(':') ||
           std::ranges::count_if(cell.text, [](char letter) { return letter >= '0' && letter <= '9'; }) > 5;
  };
  if (header->has_number() || (is_pair(first) && std::ranges::none_of(first.row.cells, is_fact))) {
    trial.problem = "a second table begins at " + header->name() +
                    ". If that is the header, set csv.skip.lines=" + std::to_string(header->line_number - 1);
  }
  trial.skip_title(header);
  return true;
}

/// Other rows of one cell above the header are a title if an empty row ends them, or if a spreadsheet has padded the
/// only one. Otherwise they could as well be the start of a file with one column.
void remove_title(delimiter_trial& trial) {
  const auto header = std::ranges::find_if(trial.rows, [](const sampled_row& one) { return one.filled_cells() > 1; });
  if (header == trial.rows.end()) return;
  if (header != trial.rows.begin()) {
    // Two such rows could be a header with one name and a row of data.
    const bool is_padded =
        header->width() > 2 && header == trial.rows.begin() + 1 && trial.rows.front().width() == header->width();
    if (!header->follows_blank_row && !is_padded) {
      trial.problem =
          trial.rows.front().name() + " has one value and " + header->name() + " has " +
          std::to_string(header->filled_cells()) +
          ". If the file begins with a title, set csv.skip.lines=" + std::to_string(header->line_number - 1) +
          ". If it has one column, set csv.delimiter to its delimiter";
    }
    trial.skip_title(header);
  }
  const std::span<const sampled_row> rows = trial.rows;
  const bool is_double_spaced = rows.size() > 2 && rows[2].follows_blank_row;
  if (trial.problem.empty() && rows.size() > 1 && rows[1].follows_blank_row && !rows[1].has_number() &&
      !is_double_spaced) {
    trial.problem = "the header could be " + rows[0].name() + " or " + rows[1].name() + ". Set csv.skip.lines to " +
                    std::to_string(rows[0].line_number - 1) + " or " + std::to_string(rows[1].line_number - 1);
  }
}

delimiter_trial try_delimiter(const file_start& from, char delimiter) {
  const bool has_header = from.options.has_header.value_or(true);
  delimiter_trial trial{.delimiter = delimiter, .rows = sample_rows(from, delimiter, csv_sampled_rows_max)};
  if (has_header && !from.options.skipped_lines && !remove_comments(trial) && !remove_certain_title(trial) &&
      !remove_pairs(trial)) {
    remove_title(trial);
  }
  for (std::size_t i = has_header ? 1 : 0; i < trial.rows.size(); ++i) {
    if (!trial.rows[i].row.problem.empty() || trial.rows[i].width() != trial.width()) break;
    ++trial.fitting_rows;
  }
  return trial;
}

std::string delimiter_name(char delimiter) {
  return delimiter == '\t' ? "tab" : std::string{'\'', delimiter, '\''};
}

result<delimiter_trial> choose_delimiter(const file_start& from, std::optional<char> known) {
  if (known) return try_delimiter(from, *known);
  std::vector<delimiter_trial> trials;
  for (const char delimiter : {',', ';', '\t', '|'}) trials.push_back(try_delimiter(from, delimiter));
  const std::size_t named = from.options.columns.size();
  const auto has_named_width = [&](const delimiter_trial& trial) { return trial.width() == named; };
  if (named > 0 && std::ranges::any_of(trials, has_named_width)) std::erase_if(trials, std::not_fn(has_named_width));
  std::ranges::sort(trials, std::greater(),
                    [](const delimiter_trial& trial) { return std::pair(trial.rank(), trial.delimiter == ','); });
  if (trials.size() > 1 && trials[0].splits() && trials[0].fitting_rows > 0 && trials[0].rank() == trials[1].rank()) {
    return connect::fatal("both " + delimiter_name(trials[0].delimiter) + " and " +
                          delimiter_name(trials[1].delimiter) + " could be the delimiter. Set csv.delimiter");
  }
  return std::move(trials.front());
}

/// Spreadsheets pad rows with empty cells, so unnamed and empty columns at the end don't count.
result<std::vector<std::string>> names_in_header(std::span<const sampled_row> rows, const csv_options& options) {
  const sampled_row& header = rows.front();
  if (!options.has_header && header.has_number()) {
    return connect::fatal(
        header.name() + (header.periods > 0 ? " could be a header or data" : " looks like data, not like a header") +
        ". Set csv.header to true or false, or csv.skip.lines to the number of lines above the header");
  }
  std::vector<std::string> names;
  for (const csv_cell& cell : header.row.cells) names.emplace_back(cell.trimmed());
  const auto fills_last = [&](const sampled_row& one) {
    return one.width() >= names.size() && one.row.cells[names.size() - 1].is_filled();
  };
  while (names.size() > std::max<std::size_t>(options.columns.size(), 1) && std::ranges::none_of(rows, fills_last))
    names.pop_back();
  return names;
}

bool has_space_after_delimiters(const sampled_row& one) {
  const auto cells = one.row.cells | std::views::drop(1);
  const auto has_space = [](const csv_cell& cell) { return !cell.is_quoted && cell.text.starts_with(' '); };
  return std::ranges::any_of(cells, has_space) && std::ranges::all_of(cells, [&](const csv_cell& cell) {
           return cell.is_quoted || cell.text.empty() || has_space(cell);
         });
}

/// Instruments write units below the header, and database tools write dashes. `rows` begins with the row in question.
bool is_units_row(std::span<const sampled_row> rows) {
  const auto is_missing = [](const csv_cell& cell) {
    static constexpr std::string_view words[] = {"",    "-",    "?",    "na",  "n/a", "#n/a",
                                                 "nan", "null", "none", "\\N", "err", "error"};
    return std::ranges::any_of(
        words, [&](std::string_view word) { return connect::detail::equals_without_case(cell.trimmed(), word); });
  };
  const auto has_only_numbers = [&](std::size_t index) {
    bool has_number = false;
    for (const sampled_row& one : rows.subspan(1)) {
      if (index >= one.width() || is_missing(one.row.cells[index])) continue;
      // A cell that begins with a digit may be 1e-5 or 2026-01-31T12:00Z.
      if (one.row.cells[index].text.find_first_not_of(" +-.") != one.row.cells[index].text.find_first_of("0123456789"))
        return false;
      has_number = true;
    }
    return has_number;
  };
  if (rows.size() < 2 || rows[0].width() != rows[1].width() || rows[0].has_number()) return false;
  bool has_unit = false;
  for (std::size_t i = 0; i < rows[0].width(); ++i) {
    const std::string_view text = rows[0].row.cells[i].trimmed();
    if (text.empty() || text == "-" || text == "[-]" || text == "(-)") continue;
    const bool is_dashes = text.find_first_not_of('-') == std::string_view::npos;
    if (!is_dashes && (is_missing(rows[0].row.cells[i]) || !has_only_numbers(i))) return false;
    has_unit |= i > 0;
  }
  return has_unit && rows[0].row.problem.empty();
}

result<csv_layout> layout_of(const delimiter_trial& trial, file_start from) {
  const csv_options& options = from.options;
  const sampled_row& first = trial.rows.front();
  csv_layout out{.delimiter = trial.delimiter, .data_offset = from.offset, .title_lines = trial.title_lines};
  if (!first.row.problem.empty()) return connect::fatal(first.name() + " " + first.row.problem);
  if (first.width() > columns_max) {
    return connect::fatal(first.name() + " has more than " + std::to_string(columns_max) + " columns");
  }
  if (options.has_header.value_or(true)) {
    if (first.row.has_invalid_bytes) {
      return connect::fatal(first.name() + " isn't valid in the encoding. Set encoding, for example to windows-1252");
    }
    MOLDAU_TRY_ASSIGN(out.names, names_in_header(trial.rows, options));
    out.header = out.names;
    out.data_offset = first.end_offset;
    out.names_periods = first.periods > 0;
  } else {
    out.names.resize(first.width());
  }
  if (!options.columns.empty()) {
    if (options.columns.size() != out.names.size()) {
      return connect::fatal("csv.columns has " + std::to_string(options.columns.size()) + " names, but " +
                            first.name() + " has " + std::to_string(out.names.size()) + " columns");
    }
    out.names = options.columns;
  }
  std::set<std::string_view> seen;
  for (std::string& name : out.names) {
    if (name.empty()) name = "column_" + std::to_string(seen.size() + 1);
    if (!seen.insert(name).second) {
      return connect::fatal(first.name() + " names two columns \"" + name + "\". Set csv.columns");
    }
  }
  const auto rows = std::span(trial.rows).subspan(out.header.empty() ? 0 : 1);
  const auto is_aligned = [](const csv_cell& cell) { return !cell.is_quoted && cell.text.ends_with("  "); };
  out.trims = options.trims.value_or(has_space_after_delimiters(first) ||
                                     2 * std::ranges::count_if(rows, has_space_after_delimiters) > std::ssize(rows) ||
                                     (!out.header.empty() && std::ranges::any_of(first.row.cells, is_aligned)));
  if (!options.has_header && is_units_row(rows)) {
    out.units_line = rows.front().line_number;
    out.data_offset = rows.front().end_offset;
  }
  from.offset = out.data_offset;
  std::vector<csv_cells> data;
  for (sampled_row& one : sample_rows(from, out.delimiter, summed_rows_max)) data.push_back(std::move(one.row));
  const bool has_more_rows = data.size() == summed_rows_max || from.head.size() >= head_bytes_min;
  out.columns = describe_columns(data, out.names.size(), out.delimiter, has_more_rows);
  return out;
}

}  // namespace

result<std::optional<csv_layout>> find_csv_layout(const csv_options& options, line_splitter& lines,
                                                  std::string_view head, line_splitter::remainder rest) {
  lines.begin_file(head);
  if (head.starts_with("PK\x03\x04") || head.starts_with("\xd0\xcf\x11\xe0"))
    return connect::fatal("this is a workbook or a ZIP archive, not CSV. Save the sheet as CSV");
  if (lines.unit_bytes() == 1 && head.substr(0, 8).contains('\0'))
    return connect::fatal("this isn't text in the configured encoding. If it is UTF-16, set encoding=UTF-16LE");
  file_start from{.options = options, .lines = lines, .head = head, .rest = rest};
  std::optional<char> delimiter = options.delimiter;
  while (true) {
    const auto line = lines.next(head, from.offset, rest);
    if (!line) return std::nullopt;
    // Excel takes the delimiter from a first line "sep=;".
    const bool names_delimiter = from.line_number == 1 && line->text.size() == 5 && line->text.starts_with("sep=");
    if (!names_delimiter && std::cmp_greater(from.line_number, options.skipped_lines.value_or(0))) break;
    if (names_delimiter && !delimiter) delimiter = line->text.back();
    from.offset += line->size_bytes;
    ++from.line_number;
  }
  MOLDAU_TRY_ASSIGN(const delimiter_trial trial, choose_delimiter(from, delimiter));
  if (!trial.problem.empty()) return connect::fatal(trial.problem);
  if (trial.rows.empty()) return std::nullopt;
  MOLDAU_TRY_ASSIGN(csv_layout layout, layout_of(trial, from));
  if (options.has_header.value_or(true) && trial.rows.size() == 1) return std::nullopt;
  return layout;
}

}  // namespace moldau::connectors
