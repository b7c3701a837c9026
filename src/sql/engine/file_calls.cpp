#include "sql/engine/file_calls.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <set>
#include <span>

#include "sql/engine/files.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/tidy_csv.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql::duck {
namespace {

struct file_call {
  std::string function;
  /// The text between the parentheses, and its first argument.
  std::string arguments = {};
  std::string files = {};
  std::set<std::string> options = {};
  std::size_t token_count = 0;

  [[nodiscard]] bool has_any(std::initializer_list<const char*> names) const {
    return std::ranges::any_of(names, [&](const char* name) { return options.contains(name); });
  }
};

std::optional<file_call> read_file_call(std::span<const std::string_view> tokens) {
  file_call out{.function = fold_case(tokens[0])};
  if (out.function.ends_with("_auto")) out.function.resize(out.function.rfind('_'));
  if (out.function == "parquet_scan") out.function = "read_parquet";
  const bool is_reader = out.function == "read_csv" || out.function == "read_json" || out.function == "read_ndjson" ||
                         out.function == "read_parquet";
  if (!is_reader || tokens.size() < 4 || tokens[1] != "(" || tokens[2] == ")" || tokens[2] == ",") return std::nullopt;
  int depth = 1;
  for (std::size_t i = 2; i < tokens.size(); ++i) {
    if (tokens[i] == "(" || tokens[i] == "[" || tokens[i] == "{") ++depth;
    if (tokens[i] == ")" || tokens[i] == "]" || tokens[i] == "}") --depth;
    if (depth == 0) {
      out.token_count = i + 1;
      return out;
    }
    if (depth == 1 && tokens[i] == ",") continue;
    if (depth == 1 && tokens[i - 1] == ",") {
      std::string name = fold_case(tokens[i]);
      std::erase(name, '"');
      out.options.insert(name);
    }
    out.arguments.assign(tokens[2].begin(), tokens[i].end());
    if (out.options.empty()) out.files = out.arguments;
  }
  return std::nullopt;
}

/// Copies pipes. A call without options gets tidy files too, as `FROM 'path'` does.
file_call copy_files(duckdb_v2_connection_handle connection, pipe_copies& pipes, file_call found,
                     const std::function<void(std::string_view)>& warn) {
  std::vector<std::string> paths;
  // A macro's parameter has no value yet.
  if (!catch_errors([&] { paths = list_files(connection, found.files); })) return found;
  const std::vector<std::string> originals = paths;
  bool names_periods = false;
  for (std::string& path : paths) {
    path = pipes.to_file(path);
    try {
      if (!found.options.empty()) continue;
      const tidy_csv tidy = tidy_csv_file(path, pipes, warn);
      path = tidy.path;
      names_periods = names_periods || tidy.names_periods;
    } catch (error& why) {
      explain_csv_error(quote_text(path), why);
      throw;
    }
  }
  if (names_periods) {
    found.arguments += ", header = true";
    found.options.insert("header");
  }
  if (paths == originals) return found;
  std::ranges::transform(paths, paths.begin(), quote_text);
  const std::string files = paths.size() == 1 ? paths[0] : fmt::format("[{}]", fmt::join(paths, ", "));
  found.arguments.replace(0, found.files.size(), files);
  found.files = files;
  return found;
}

/// Otherwise DuckDB takes the first file's columns and types, and drops or rounds the other files' values.
file_call unite_columns(duckdb_v2_connection_handle connection, file_call found) {
  // DuckDB refuses these options together with `union_by_name`.
  if (found.has_any({"union_by_name", "schema", "store_rejects", "rejects_table", "rejects_scan"})) return found;
  std::size_t count = 0;
  // A macro's parameter has no value yet.
  if (catch_errors([&] { count = list_files(connection, found.files).size(); }) && count > 1)
    found.arguments += ", union_by_name = true";
  return found;
}

std::string rewrite_csv_call(duckdb_v2_connection_handle connection, const file_call& found) {
  const bool names_types = found.has_any({"types", "dtypes", "column_types"});
  if (!names_types && found.has_any({"dateformat", "timestampformat", "decimal_separator", "thousands"})) {
    throw error{errc::invalid_request,
                "read_csv doesn't guess which columns have that format; name them, as in "
                "types = {'day': 'DATE', 'price': 'DECIMAL(18,2)'}"};
  }
  std::string arguments = found.arguments;
  if (!found.has_any({"all_varchar"})) arguments += ", all_varchar = true";
  if (!found.has_any({"comment"})) arguments += ", comment = ''";
  if (!found.has_any({"quote"})) arguments += R"(, quote = '"')";
  try {
    if (!found.has_any({"skip", "ignore_errors", "null_padding", "strict_mode", "store_rejects"}))
      check_csv_header(connection, found.files, arguments, !found.has_any({"delim", "sep", "delimiter", "encoding"}));
    if (!names_types && !found.has_any({"all_varchar"}))
      return "(" + make_csv_query(connection, arguments, found.has_any({"header"})) + ")";
    // A wrong encoding gets its remedy only here.
    std::ignore = query_text(connection, fmt::format("DESCRIBE FROM read_csv({})", arguments));
  } catch (error& why) {
    // The arguments may be a macro's parameters. Any other mistake in them shows again when the statement runs.
    if (why.code == errc::cancelled || found.files.starts_with('\'') || found.files.starts_with('[')) {
      explain_csv_error(found.files, why);
      throw;
    }
  }
  return fmt::format("read_csv({})", arguments);
}

}  // namespace

std::string rewrite_file_calls(duckdb_v2_connection_handle connection, pipe_copies& pipes, std::string_view text,
                               const std::function<void(std::string_view)>& warn) {
  const auto tokens = tokenize(connection, text);
  std::string out;
  auto copied = text.begin();
  for (std::size_t i = 0; i < tokens.size(); ++i) {
    const auto found = read_file_call(std::span(tokens).subspan(i));
    if (!found || found->has_any({"columns", "auto_type_candidates"})) continue;
    out.append(copied, tokens[i].begin());
    if (found->function == "read_csv") {
      out += rewrite_csv_call(connection, unite_columns(connection, copy_files(connection, pipes, *found, warn)));
    } else if (found->function == "read_parquet") {
      out += fmt::format("{}({})", tokens[i], unite_columns(connection, *found).arguments);
    } else {
      out += make_json_source(found->files, found->arguments.substr(found->files.size()));
    }
    i += found->token_count - 1;
    copied = tokens[i].end();
  }
  return out.append(copied, text.end());
}

}  // namespace moldau::sql::duck
