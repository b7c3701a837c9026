#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sql/query/engine.hpp"

namespace moldau::sql {

/// The origin of a column: a field of the row, or the column of that name, such as `_key`.
enum class record_part : std::uint8_t { row, key, value, headers, topic, partition, offset, timestamp, operation };

[[nodiscard]] record_part find_record_part(std::string_view column_name);

/// A column or a nested field that the query's expressions name.
struct used_field {
  std::string name = {};
  /// The names from the column down, with dots.
  std::string path = {};
  record_part part = record_part::row;
  /// False if the query only names its children.
  bool is_whole = false;
  /// In a record without this field, the name means an alias, a lambda's parameter or a keyword.
  bool may_be_alias = true;
  std::vector<used_field> children = {};
};

/// One entry of the select list. Fields and stars bypass the engine, so their values and schemas stay as they are.
struct selected_item {
  enum class kind : std::uint8_t { field, star, computed, unnested };

  kind is = kind::computed;
  /// Empty for a field without an alias.
  std::string name = {};
  record_part target = record_part::row;
  /// Of a field, or of the structure that a star opens.
  std::vector<std::string> path = {};
  /// A star's lists, by names in lower case. A replacement has its index among the star's own result columns.
  std::set<std::string> excluded = {};
  std::map<std::string, std::string> renamed = {};
  std::map<std::string, std::size_t> replaced = {};
};

/// A `SELECT ... FROM record` that gives at most one row for each record, whatever the other records are.
struct record_plan {
  static constexpr std::string_view row_column = "moldau_row_number";

  std::vector<used_field> fields;
  std::vector<selected_item> items;
  /// The engine's query around its input. It selects `row_column`, and then the expressions of the items.
  std::string before_input;
  std::string after_input;
  std::size_t expression_count = 0;
};

/// Errors: `invalid_request`.
[[nodiscard]] result<record_plan> plan_record_query(engine& parser, const std::string& text);

}  // namespace moldau::sql
