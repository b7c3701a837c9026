#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

namespace moldau::sql {

class catalog;
class column_buffer;
class row_query;
struct column;
struct row_query_text;

/// A column's place among the stars of a select list.
enum class star_position : std::uint8_t { before, between, after };

struct statement {
  std::string text;
  bool is_query = false;
  /// False if it names each of its columns.
  bool may_have_star = true;
  /// Whether its rows are unchanged rows of one of the catalog's tables, as in `SELECT * FROM orders WHERE ...`.
  bool selects_whole_rows = false;
  /// The same, but with another `_key`.
  bool changes_only_key = false;
  /// False if only a star can have selected a column `_value`.
  bool may_name_value = true;
  /// The columns that the outermost select list names, in lower case. Nothing if there is no such list, as in a union.
  std::optional<std::map<std::string, star_position>> named_columns = {};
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
  /// The text of a constant expression's value.
  [[nodiscard]] virtual result<std::string> evaluate(const std::string& expression) = 0;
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
};

/// Loads the engine's library at the first call. Errors: `invalid_config` if it isn't installed.
[[nodiscard]] result<std::unique_ptr<engine>> open_engine(const engine_options& options);

/// The library's only export.
using open_engine_function = void(const engine_options&, result<std::unique_ptr<engine>>&);
inline constexpr const char* open_engine_function_name = "moldau_open_sql_engine";

}  // namespace moldau::sql
