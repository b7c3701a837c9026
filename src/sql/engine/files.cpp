#include "sql/engine/files.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include "sql/engine/markers.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/tidy_csv.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql::duck {
namespace {

constexpr std::string_view csv_dialect = R"(comment = '', quote = '"', escape = '"')";

/// For each column of text, a type that holds all of its cells. It has no rows if the source has none.
constexpr std::string_view csv_types_query = R"sql(
WITH lists AS (SELECT [*COLUMNS(*)] AS cells FROM (SELECT COLUMNS(*)::VARCHAR FROM {})),
cells AS (SELECT generate_subscripts(cells, 1) AS place, trim(unnest(cells)) AS cell FROM lists),
kinds AS (SELECT DISTINCT place, CASE
    WHEN cell IS NULL THEN NULL
    WHEN cell >= ':' THEN if(lower(cell) IN ('true', 'false'), 'boolean', 'text')
    WHEN regexp_full_match(cell, '-?(0|[1-9]\d{{0,28}})(\.\d{{1,9}})?')
      THEN if(contains(cell, '.') OR TRY_CAST(cell AS BIGINT) IS NULL, 'decimal', 'integer')
    WHEN regexp_full_match(cell, '[1-9]\d\d\d-\d\d-\d\d') THEN if(TRY_CAST(cell AS DATE) IS NULL, 'text', 'date')
    WHEN regexp_full_match(cell, '-?(0|[1-9]\d*)(\.\d+)?([eE][-+]\d\d?)?')
      THEN if(length(trim(replace(split_part(lower(cell), 'e', 1), '.', ''), '-0')) <= 17, 'double', 'text')
    ELSE 'text' END AS kind,
    if(contains(cell, '.'), strlen(cell) - instr(cell, '.'), 0) AS scale, strlen(cell) > 15 AS is_long FROM cells)
SELECT CASE
  WHEN bool_and(kind = 'boolean') THEN 'BOOLEAN'
  WHEN bool_and(kind = 'date') THEN 'DATE'
  WHEN bool_and(kind = 'integer') THEN 'BIGINT'
  WHEN bool_and(kind IN ('integer', 'decimal')) THEN 'DECIMAL(38,' || max(scale) || ')'
  WHEN bool_and(kind = 'double' OR (kind IN ('integer', 'decimal') AND NOT is_long)) THEN 'DOUBLE'
  ELSE 'VARCHAR' END
FROM kinds GROUP BY place ORDER BY place)sql";

/// The cells of a result that has one row or one column.
std::vector<std::string> query_cells(duckdb_v2_connection_handle connection, const std::string& query) {
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned_result answer = start_statement(connection, query);
  std::vector<std::string> out;
  while (true) {
    const owned_chunk chunk(get(duckdb_v2_result_fetch_chunk, answer));
    if (chunk == nullptr) return out;
    for (std::size_t i = 0; i < get(duckdb_v2_data_chunk_get_vector_count, chunk); ++i) {
      for (const connect::value& cell : read_texts(factory, get(duckdb_v2_data_chunk_get_vector, chunk, i)))
        out.emplace_back(cell.text());
    }
  }
}

/// DuckDB takes rows of different lengths for a single column. Reading them with their delimiter names the bad line.
void check_single_column(duckdb_v2_connection_handle connection, const std::string& files, std::string_view header) {
  const std::size_t found = header.find_first_of(",;\t|");
  for (const char delimiter : found == std::string_view::npos ? ",;\t" : header.substr(found, 1)) {
    std::vector<std::string> columns;
    for (std::ptrdiff_t i = 0; i <= std::ranges::count(header, delimiter); ++i)
      columns.push_back(fmt::format("c{}: 'VARCHAR'", i));
    query_cells(connection, fmt::format("SELECT count(COLUMNS(*)) FROM read_csv({}, {}, auto_detect = false, "
                                        "delim = '{}', columns = {{{}}})",
                                        files, csv_dialect, delimiter, fmt::join(columns, ", ")));
  }
  if (found != std::string_view::npos) throw error{errc::invalid_request, "its rows have different numbers of cells"};
}

/// DuckDB's name for a column without a header.
bool is_generated_name(std::string_view name) {
  constexpr std::string_view prefix = "column";
  return name.starts_with(prefix) && name.find_last_not_of("0123456789") == prefix.size() - 1;
}

std::string make_csv_arguments(const std::string& files) {
  return fmt::format("{}, {}, all_varchar = true, union_by_name = true", files, csv_dialect);
}

std::vector<std::string> read_csv_names(duckdb_v2_connection_handle connection, const std::string& arguments) {
  return query_cells(connection, fmt::format("SELECT column_name FROM (DESCRIBE FROM read_csv({}))", arguments));
}

std::vector<text_census> sample_csv_texts(duckdb_v2_connection_handle connection, const std::string& source,
                                          std::size_t columns) {
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned_result answer = start_statement(connection, fmt::format("FROM {} LIMIT 8000", source));
  std::vector<text_census> out(columns);
  while (true) {
    const owned_chunk chunk(get(duckdb_v2_result_fetch_chunk, answer));
    if (chunk == nullptr) return out;
    for (std::size_t i = 0; i < columns; ++i) {
      for (const connect::value& cell : read_texts(factory, get(duckdb_v2_data_chunk_get_vector, chunk, i)))
        out[i].add(cell.text());
    }
  }
}

/// DuckDB takes a first row with `2.5` above whole numbers for a header, and that row would be lost.
bool lacks_header(const std::vector<std::string>& names, const std::vector<std::string>& types) {
  bool has_number = false;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (types.at(i) == "VARCHAR" || types.at(i) == "BOOLEAN") continue;
    if (names[i].find_first_not_of("0123456789-._") != std::string::npos) return false;
    has_number = true;
  }
  return has_number;
}

}  // namespace

void check_csv_header(duckdb_v2_connection_handle connection, const std::string& files, const std::string& arguments,
                      bool checks_delimiter) {
  const auto names = read_csv_names(connection, arguments + ", skip = 0");
  if (names.size() == 1 && checks_delimiter) check_single_column(connection, files, names[0]);
  // The query itself can't have `skip = 0`, which makes a header after empty lines a row too.
  if (names != read_csv_names(connection, arguments)) {
    throw error{errc::invalid_request, "its first line doesn't fit its other rows"};
  }
  if (names.size() > 2 && !is_generated_name(names[0]) &&
      std::all_of(names.begin() + 1, names.end(), is_generated_name)) {
    throw error{errc::invalid_request, "its first line names only one of the columns"};
  }
}

std::string make_csv_query(duckdb_v2_connection_handle connection, const std::string& arguments, bool is_header_known) {
  const std::string source = fmt::format("read_csv({})", arguments);
  const auto names = read_csv_names(connection, arguments);
  auto types = query_cells(connection, fmt::format(csv_types_query, source));
  if (types.empty()) return "FROM " + source;
  if (!is_header_known && lacks_header(names, types)) throw error{errc::invalid_request, std::string(missing_header)};
  const auto texts = sample_csv_texts(connection, source, names.size());
  std::vector<std::string> columns;
  columns.reserve(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string name = quote_name(names[i]);
    // As numbers, the versions 3.1 and 3.10 would be the same.
    if (types.at(i).starts_with("DECIMAL") && ('_' + fold_case(names[i])).ends_with("_version")) types[i] = "VARCHAR";
    const std::string cast = fmt::format("{}({})::{}", types.at(i) == "BOOLEAN" ? "trim" : "", name, types.at(i));
    columns.push_back(
        fmt::format("{} AS {}", types[i] == "VARCHAR" ? mark_content(name, texts[i].content()) : cast, name));
  }
  return fmt::format("SELECT {} FROM {}", fmt::join(columns, ", "), source);
}

void explain_csv_error(const std::string& files, error& why) {
  std::string& message = why.message;
  message = message.substr(0, message.find("\n\nLINE "));
  if (why.code == errc::cancelled || message.starts_with("IO Error") || message.starts_with("Binder Error") ||
      files.contains("://")) {
    return;
  }
  if (message == missing_header) {
    message = fmt::format("{0} may lack a header: {1}\n  write read_csv({0}, header = false), or header = true", files,
                          missing_header);
    return;
  }
  if (message.ends_with("may hold totals")) {
    message = fmt::format("in {0}, {1}\n  delete that row, or read it as data with read_csv({0}, header = true)", files,
                          message);
    return;
  }
  if (message.ends_with("may separate thousands")) {
    message = fmt::format(
        "in {0}, {1}\n  if it does, name the column in read_csv({0}, thousands = '.', decimal_separator = ',', "
        "types = {{'COLUMN': 'DECIMAL(18,2)'}})\n  if it is a decimal point, write read_csv({0}, delim = ';')",
        files, message);
    return;
  }
  if (message.starts_with("line ") && message.contains(", but the file has ")) {
    message = fmt::format(
        "{0} can't be read as CSV: {1}\n  correct or delete that line, or leave out all such lines with "
        "read_csv({0}, ignore_errors = true)",
        files, message);
    return;
  }
  if (message.starts_with("line ")) {
    message = fmt::format("{} can't be read as CSV: {}\n  correct or delete that line", files, message);
    return;
  }
  if (message.contains("not utf-8 encoded") || message.contains("not latin-1 encoded") ||
      message.contains("does not support the encoding")) {
    message = fmt::format(
        "{0} isn't in UTF-8. Save it as \"CSV UTF-8\", or convert it and read the copy:\n"
        "  iconv -f windows-1252 -t utf-8 {0} > converted.csv\n"
        "  that fits Excel's CSV in Western languages; its \"Unicode Text\" needs -f utf-16",
        files);
    return;
  }
  message = fmt::format(
      "{0} can't be read as CSV: {1}\n  each row needs as many cells as the first line, and the same line ending. If a "
      "title is above the header, give the number of its lines, as in read_csv({0}, skip = 2)",
      files, message.substr(0, std::min(message.find("\nPossible "), message.find("\nThe search space"))));
}

std::vector<std::string> list_files(duckdb_v2_connection_handle connection, const std::string& files) {
  return query_cells(connection, fmt::format("FROM glob({})", files));
}

std::string make_json_source(const std::string& files, const std::string& options) {
  return fmt::format("json_files(json_object('files', {}, 'options', {})::VARCHAR)", files, quote_text(options));
}

std::optional<std::string> make_file_query(duckdb_v2_connection_handle connection, pipe_copies& pipes,
                                           const std::string& given_path,
                                           const std::function<void(std::string_view)>& warn) {
  std::filesystem::path name = fold_case(given_path);
  if (name.extension() == ".gz" || name.extension() == ".zst") name = name.stem();
  const std::string extension = name.extension();
  if (extension == ".json" || extension == ".jsonl" || extension == ".ndjson") {
    return "FROM " + make_json_source(quote_text(given_path), "");
  }
  if (extension != ".csv" && extension != ".tsv") return std::nullopt;
  const std::string path = pipes.to_file(given_path);
  std::string current = path;
  try {
    std::vector<std::string> files;
    bool has_copy = false;
    bool names_periods = false;
    for (const std::string& file : list_files(connection, quote_text(path))) {
      current = file;
      const tidy_csv tidy = tidy_csv_file(file, pipes, warn);
      current = tidy.path;
      names_periods = names_periods || tidy.names_periods;
      has_copy = has_copy || current != file;
      files.push_back(quote_text(current));
      check_csv_header(connection, files.back(), make_csv_arguments(files.back()), true);
    }
    current = path;
    const std::string all = has_copy ? fmt::format("[{}]", fmt::join(files, ", ")) : quote_text(path);
    return make_csv_query(connection, make_csv_arguments(all) + (names_periods ? ", header = true" : ""),
                          names_periods);
  } catch (error& why) {
    explain_csv_error(quote_text(current), why);
    throw;
  }
}

}  // namespace moldau::sql::duck
