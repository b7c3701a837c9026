#include "sql/engine/pivots.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <span>
#include <vector>

#include "sql/engine/statements.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql::duck {
namespace {

using token_list = std::span<const std::string_view>;

/// An expression after a pivot's `ON` that has no list of values.
struct open_pivot {
  /// The text that `IN type` replaces. It is empty, or an `IN` with a subquery.
  std::string_view place;
  std::string_view subquery = {};
};

/// The indexes of the tokens from `first` to the enclosing bracket, without those in inner brackets.
std::vector<std::size_t> list_outer_tokens(token_list tokens, std::size_t first) {
  std::vector<std::size_t> out;
  int depth = 0;
  for (std::size_t i = first; i < tokens.size(); ++i) {
    if ((tokens[i] == ")" || tokens[i] == "]" || tokens[i] == "}") && --depth < 0) break;
    if (depth == 0) out.push_back(i);
    if (tokens[i] == "(" || tokens[i] == "[" || tokens[i] == "{") ++depth;
  }
  return out;
}

/// `first` is the token after the keyword.
void find_open_pivots(token_list tokens, std::size_t first, std::vector<open_pivot>& to) {
  const auto is_any = [&](auto... words) { return [=](std::size_t i) { return is_one_of(tokens[i], {words...}); }; };
  // The standard's form, `PIVOT (sum(x) FOR y IN (...))`, lists its values.
  if (tokens[first] == "(" && std::ranges::any_of(list_outer_tokens(tokens, first + 1), is_any("for"))) return;
  std::vector<std::size_t> outer = list_outer_tokens(tokens, first);
  outer.erase(std::ranges::find_if(outer, is_any("group", "order", "limit", "union", "except", "intersect", ";")),
              outer.end());
  // An earlier `ON` belongs to a join.
  const auto on = std::find_if(outer.rbegin(), outer.rend(), is_any("on"));
  if (on == outer.rend()) return;
  const auto end = std::find_if(on.base(), outer.end(), is_any("using"));
  for (auto item = on.base(); item != end;) {
    const auto comma = std::find_if(item, end, is_any(","));
    if (comma == item) return;
    const auto in = std::find_if(item, comma, is_any("in"));
    const std::string_view last = tokens[*(comma - 1)];
    if (in == comma) {
      to.push_back({last.substr(last.size())});
    } else if (comma - in == 3 && tokens[*in + 1] == "(" && starts_query(tokens[*in + 2])) {
      to.push_back({{tokens[*in].begin(), last.end()}, {tokens[*in + 2].begin(), last.begin()}});
    }
    item = comma == end ? end : comma + 1;
  }
}

class pivot_resolver {
 public:
  pivot_resolver(syntax_trees& syntax, const enum_maker& make_enum) : syntax_(syntax), make_enum_(make_enum) {}

  /// `definitions` are the entries of the enclosing `WITH` clauses. Inner pivots come first.
  void resolve(const tree& node, std::vector<tree> definitions) {
    for (const tree& entry : node["cte_map"]["map"].items()) {
      resolve(entry["value"], definitions);
      std::erase_if(definitions, [&](const tree& outer) { return outer["key"] == entry["key"]; });
      definitions.push_back(entry);
    }
    for (const tree& item : node.items()) resolve(item, definitions);
    for (std::size_t i = 0; i < node.map_size(); ++i) {
      if (node.map_key(i).text() != "cte_map") resolve(node.map_value(i), definitions);
    }
    for (const tree& pivot : node["pivots"].items()) {
      const auto open = subqueries.find(std::string(pivot["pivot_enum"].text()));
      if (open == subqueries.end()) continue;
      tree query = syntax_.make_query("SELECT DISTINCT ($1)::VARCHAR FROM t WHERE $1 IS NOT NULL ORDER BY $1",
                                      {pivot["pivot_expressions"].items()[0]});
      query = open->second.empty() ? with(query, "from_table", node["source"])
                                   : syntax_.parse_query(fmt::format("FROM ({}\n)", open->second));
      if (query.is_null()) throw error{errc::invalid_request, "the subquery after a PIVOT's IN must be a plain query"};
      make_enum_(open->first,
                 syntax_.print_query(with(query, "cte_map", with(query["cte_map"], "map", tree::array(definitions)))));
    }
  }

  /// By the name of each type. A pivot without a subquery has an empty one.
  std::map<std::string, std::string_view> subqueries;

 private:
  syntax_trees& syntax_;
  const enum_maker& make_enum_;
};

}  // namespace

std::string resolve_pivots(duckdb_v2_connection_handle connection, syntax_trees& syntax, const std::string& text,
                           const enum_maker& make_enum) {
  const auto tokens = tokenize(connection, text);
  std::vector<open_pivot> pivots;
  for (std::size_t i = 0; i + 1 < tokens.size(); ++i) {
    if (is_one_of(tokens[i], {"pivot", "pivot_wider"})) find_open_pivots(tokens, i + 1, pivots);
  }
  if (pivots.empty()) return text;
  std::ranges::sort(pivots, {}, [](const open_pivot& one) { return one.place.data(); });
  pivot_resolver resolver(syntax, make_enum);
  std::string out;
  const char* copied = text.data();
  for (const open_pivot& one : pivots) {
    if (one.place.data() < copied) return text;
    const std::string type = fmt::format("moldau_pivot_{}", resolver.subqueries.size());
    resolver.subqueries[type] = one.subquery;
    out.append(copied, one.place.data()).append(fmt::format(" IN {} ", type));
    copied = one.place.data() + one.place.size();
  }
  out.append(copied, text.data() + text.size());
  const tree query = syntax.parse_query(out);
  if (query.is_null()) return text;
  resolver.resolve(query, {});
  return out;
}

}  // namespace moldau::sql::duck
