#pragma once

#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

namespace moldau::sql {

class catalog;

struct statement {
  std::string text;
  bool is_query = false;
  /// False if it names each of its columns.
  bool may_have_star = true;
  /// Whether its rows are unchanged rows of one of the catalog's tables, as in `SELECT * FROM orders WHERE ...`.
  bool selects_whole_rows = false;
};

/// Takes a result's rows, on the thread that runs the statement. Statements such as `SET` don't call it.
class result_sink {
 public:
  virtual ~result_sink() = default;
  /// Whether each value should be null or DuckDB's text. Otherwise values are as JSON needs them: numbers are exact,
  /// structures are maps, and times are ISO 8601 text.
  [[nodiscard]] virtual bool wants_text() const = 0;
  /// The names are all different.
  [[nodiscard]] virtual result<void> begin(const std::vector<std::string>& names) = 0;
  [[nodiscard]] virtual result<void> write(std::span<const connect::value> row) = 0;
  [[nodiscard]] virtual result<void> finish() = 0;
};

/// A DuckDB in memory, with a catalog's tables. It never installs or loads extensions. For one thread at a time.
///
/// Errors: `invalid_request` with DuckDB's message, `cancelled`, and those of the catalog and the sink.
class engine {
 public:
  virtual ~engine() = default;

  /// Whether the text ends with a semicolon outside of strings and comments, or has no statement.
  [[nodiscard]] virtual bool is_complete(std::string_view text) = 0;
  /// The statements, without their semicolons.
  [[nodiscard]] virtual result<std::vector<std::string>> split(std::string_view script) = 0;
  /// Call it just before the statement runs, because earlier statements can change the meaning of its names.
  [[nodiscard]] virtual result<statement> parse(const std::string& text) = 0;
  [[nodiscard]] virtual result<void> run(const std::string& text, result_sink& sink, const std::stop_token& stop) = 0;
};

struct engine_options {
  /// It must outlive the engine.
  catalog* tables = nullptr;
  /// A private folder for the data that doesn't fit in memory.
  std::string spill_folder = {};
};

/// Loads the engine's library at the first call. Errors: `invalid_config` if it isn't installed.
[[nodiscard]] result<std::unique_ptr<engine>> open_engine(const engine_options& options);

/// The library's only export.
using open_engine_function = void(const engine_options&, result<std::unique_ptr<engine>>&);
inline constexpr const char* open_engine_function_name = "moldau_open_sql_engine";

}  // namespace moldau::sql
