#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"
#include "sql/query/origins.hpp"

namespace moldau::sql {

class catalog;
class column_buffer;
class row_query;
struct column;
struct row_query_text;

struct statement {
  std::string text;
  bool is_query = false;
  /// False if it names each of its columns.
  bool may_have_star = true;
};

/// Takes a result's rows, on the thread that runs the statement. Statements such as `SET` don't call it.
class result_sink {
 public:
  virtual ~result_sink() = default;
  /// Whether each value should be null or DuckDB's text. Otherwise values are as JSON needs them: numbers are exact,
  /// structures are maps, and times are ISO 8601 text.
  [[nodiscard]] virtual bool wants_text() const = 0;
  /// Otherwise a repeated name gets a suffix.
  [[nodiscard]] virtual bool takes_equal_names() const { return false; }
  /// A query with a plan calls one of the next two before `begin`: `choose_columns` if the sink takes records. The
  /// result then ends with a column `_record` for each source whose `_key` or `_value` it has, and the sink returns the
  /// indexes of the columns that it wants. If a `_record` is among them, the catalog's tables must have that column.
  [[nodiscard]] virtual bool takes_records() const { return false; }
  [[nodiscard]] virtual result<std::vector<std::size_t>> choose_columns(std::span<const column_origin>) { return {}; }
  virtual void note_origins(std::span<const column_origin>) {}
  [[nodiscard]] virtual result<void> begin(const std::vector<std::string>& names) = 0;
  [[nodiscard]] virtual result<void> write(std::span<const connect::value> row) = 0;
  [[nodiscard]] virtual result<void> finish() = 0;
};

struct result_column {
  std::string name;
  /// The nearest of Connect's types. It is optional.
  connect::schema schema;
};
/// A result's values by column, as a sink gets them that doesn't want text.
using result_batch = std::vector<std::vector<connect::value>>;

/// A query that is planned once, and runs on many batches. Its engine must outlive it.
class prepared_query {
 public:
  /// The batch's name in the query. Its columns are `col1`, `col2` and so on.
  static constexpr std::string_view table_name = "moldau_batch";
  static constexpr std::size_t rows_max = 2048;

  virtual ~prepared_query() = default;
  [[nodiscard]] virtual std::span<const result_column> outputs() const = 0;
  /// It stops once the result has more rows than the batch.
  [[nodiscard]] virtual result<result_batch> run(std::span<const column_buffer> inputs) = 0;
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
  /// The SQL that `run` executes for a query, in which text and JSON follow their meaning. It is the query's own text
  /// if that needs no change, or is wrong. Otherwise it is the bound plan: views and macros are expanded, a table is a
  /// call of `topic`, `latest` or `tail` whose columns are selected by name, and `now()` is still a call. It uses only
  /// DuckDB's functions and the macros that each engine has.
  [[nodiscard]] virtual result<std::string> rewrite(const std::string& text) = 0;
  /// The text of a constant expression's value.
  [[nodiscard]] virtual result<std::string> evaluate(const std::string& expression) = 0;
  /// The column for an entry of a table function's `columns`, such as `'id': 'BIGINT'`.
  [[nodiscard]] virtual result<column> declare_column(const std::string& name, const std::string& type) = 0;
  [[nodiscard]] virtual result<std::unique_ptr<prepared_query>> prepare(const std::string& text,
                                                                        std::span<const column> inputs) = 0;

  // These two run their text as it is, for the planner and the operators of views.
  [[nodiscard]] virtual result<std::unique_ptr<row_query>> prepare_rows(const row_query_text& query) = 0;
  /// The rows of a small result, as text. A null is empty.
  [[nodiscard]] virtual result<std::vector<std::vector<std::string>>> fetch_texts(const std::string& text) = 0;
};

/// A locked engine has no files or network, its settings can't be changed, and `parse` accepts only queries.
struct engine_lock {
  /// A single function call can take more.
  std::uint64_t memory_bytes = 0;
  int threads = 1;
};

struct engine_options {
  /// It must outlive the engine. Only `parse` needs it.
  catalog* tables = nullptr;
  /// A private folder for the data that doesn't fit in memory.
  std::string spill_folder = {};
  std::optional<engine_lock> lock = {};
  /// Statements that run before the settings are locked.
  std::vector<std::string> startup = {};
  /// Starts sooner, and defines the macros of `rewrite` only when `run`, `prepare` or `rewrite` needs them.
  bool defers_macros = false;
  /// Called on the thread that runs the statement.
  std::function<void(std::string_view)> on_warning = [](std::string_view) {};
};

/// Loads the engine's library at the first call. Errors: `invalid_config` if it isn't installed.
[[nodiscard]] result<std::unique_ptr<engine>> open_engine(const engine_options& options);

/// The library's only export.
using open_engine_function = void(const engine_options&, result<std::unique_ptr<engine>>&);
inline constexpr const char* open_engine_function_name = "moldau_open_sql_engine";

}  // namespace moldau::sql
