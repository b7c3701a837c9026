#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"
#include "sql/engine/api.hpp"

/// DuckDB's syntax trees, in the form of `json_serialize_sql`.
namespace moldau::sql::duck {

using tree = connect::value;
using tree_function = std::function<tree(const tree&)>;

/// A copy of `object` in which a member has another value.
[[nodiscard]] tree with(const tree& object, std::string_view name, const tree& member);
/// A copy of an object or a list in which `change` has replaced each member that is one too.
[[nodiscard]] tree map_members(const tree& parent, const tree_function& change);
/// The same call of another function.
[[nodiscard]] tree rename_function(const tree& call, std::string_view name);
[[nodiscard]] bool contains_class(const tree& root, std::string_view expression_class);
/// The text of a string constant, also below casts to text.
[[nodiscard]] const tree& string_literal(const tree& expression);

class syntax_trees {
 public:
  explicit syntax_trees(duckdb_v2_connection_handle connection) : connection_(connection) {}

  /// Null unless the text is one query.
  [[nodiscard]] tree parse_query(std::string_view text);
  [[nodiscard]] std::string print_query(const tree& query);
  [[nodiscard]] std::string print_expression(const tree& expression);

  /// The tree of a query or an expression in which `$1`, `$2` and so on stand for the arguments.
  [[nodiscard]] tree make_query(const std::string& pattern, const std::vector<tree>& arguments = {});
  [[nodiscard]] tree make(const std::string& pattern, const std::vector<tree>& arguments = {});

 private:
  duckdb_v2_connection_handle connection_;
  std::map<std::string, tree> patterns_;
};

}  // namespace moldau::sql::duck
