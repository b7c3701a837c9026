#include "sql/engine/json_aggregates.hpp"

#include <vector>

#include "sql/engine/fallback_rules.hpp"

namespace moldau::sql::duck {
namespace {

tree replace_json_aggregate(syntax_trees& syntax, const tree& call) {
  tree argument = call["arguments"].items()[0]["expression"];
  // `t.*` is the whole row.
  if (const std::string_view table = argument["relation_name"].text(); !table.empty())
    argument = with(syntax.make("a"), "column_names", tree::array({table}));
  const tree list = with_arguments(rename_function(with(call, "alias", ""), "list"), {argument});
  return with(syntax.make("to_json($1)", {list}), "alias", call["alias"]);
}

}  // namespace

tree replace_json_aggregates(syntax_trees& syntax, const tree& query) {
  const tree out = map_members(query, [&](const tree& member) { return replace_json_aggregates(syntax, member); });
  const std::string name = fold_case(out["function_name"].text());
  if ((name == "json_agg" || name == "jsonb_agg") && out["arguments"].items().size() == 1)
    return replace_json_aggregate(syntax, out);
  if (query.find("select_list") == nullptr) return out;
  std::vector<tree> items;
  for (const tree& before : query["select_list"].items()) {
    const tree& after = out["select_list"].items()[items.size()];
    const bool needs_name = before["alias"].text().empty() && before != after && before["class"].text() != "STAR";
    items.push_back(needs_name ? with(after, "alias", syntax.print_expression(before)) : after);
  }
  return with(out, "select_list", tree::array(items));
}

}  // namespace moldau::sql::duck
