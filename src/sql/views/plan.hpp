#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"
#include "sql/query/table.hpp"
#include "sql/views/node.hpp"

/// Materialized views: a query whose result is kept up to date. docs/internals/views.md has the design.
namespace moldau::views {

enum class input_mode : std::uint8_t {
  /// Each record adds a row.
  records,
  /// Each record replaces or deletes its key's row.
  latest,
  /// The same, but a change doesn't revise earlier results.
  lookup,
};

/// One topic can be several inputs. Each of its records must then reach all of them in the same step.
struct view_input {
  /// As the catalog got it.
  sql::table_request request;
  input_mode mode = input_mode::records;
  /// The cells of the input's rows, as indexes of the table's columns. There is at least one.
  std::vector<std::size_t> columns = {};
};

struct view_column {
  std::string name;
  /// In DuckDB's syntax.
  std::string type;
};

enum class key_kind : std::uint8_t {
  /// Rows are only added, and their records have no key.
  none,
  /// The key is an object of the `key_columns`. Without any, the view has at most one row, whose key is `{"_id":"0"}`.
  columns,
  /// No columns are known to be unique. The key is `{"_id":"..."}`, with the row's digest and a number for equal rows.
  row_id,
};

/// A planned query. It doesn't depend on the catalog any more, and can be stored.
struct plan {
  std::vector<view_input> inputs = {};
  std::vector<view_column> columns = {};
  key_kind key = key_kind::none;
  std::vector<std::size_t> key_columns = {};
  /// Whether the result can change without a new record.
  bool uses_clock = false;
  /// Whether it has no key, and keeps no state but its lookup tables. It can then start at any offset.
  bool is_stateless = false;
  /// The query's `ORDER BY`, up to the first term that is none of the `columns`. See `row_order`.
  std::vector<sort_column> order = {};
  std::string time_zone = "UTC";
  /// For `EXPLAIN`: lines that name the key, the operators, and the state that grows for ever.
  std::vector<std::string> explanation = {};
  /// The operators, as JSON. Only `dataflow` reads it.
  std::string operators = {};
};

using warning_handler = std::function<void(std::string_view)>;

/// Plans a `SELECT` over the catalog's tables. `warn` gets the warnings that an ad-hoc query would print.
///
/// Errors: `invalid_request` for a wrong query, or for one that can't be kept up to date, with the cause and a remedy;
/// and those of the catalog and of `sql::open_engine`.
[[nodiscard]] result<plan> plan_view(
    sql::catalog& tables, const std::string& query, const std::string& time_zone,
    const warning_handler& warn = [](std::string_view) {});

/// JSON with a format version.
[[nodiscard]] std::string write_plan(const plan& from);
/// Errors: `unsupported_version` for the plan of a later release, and `malformed`.
[[nodiscard]] result<plan> read_plan(std::string_view text);

}  // namespace moldau::views
