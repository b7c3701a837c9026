#include "sql/engine/result_origins.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace moldau::sql::duck {
namespace {

const tree& find_select_list(const tree& query) {
  if (query.find("select_list") != nullptr) return query["select_list"];
  return find_select_list(query["children"].items().empty() ? query["left"] : query["children"].items()[0]);
}

}  // namespace

std::vector<column_origin> list_origins(const traced_plan& plan) {
  const auto selected = find_select_list(plan.query).items();
  std::vector<column_origin> out;
  std::map<std::string, const table_column*> sources;
  std::set<std::pair<std::string, std::string>> present;
  // A join with USING shows a column only once.
  std::set<std::string> shared;
  for (const traced_value& one : plan.columns) {
    column_origin& added = out.emplace_back();
    if (out.size() <= selected.size()) added.name = selected[out.size() - 1]["alias"].text();
    if (!one.origin || one.origin->source.empty()) continue;
    added.source = one.origin->source;
    added.table = one.origin->table_name;
    added.column = one.origin->name;
    sources.emplace(added.source, &*one.origin);
    present.emplace(added.source, added.column);
    if (added.name == added.column) shared.insert(fold_case(added.name));
  }
  for (const auto& [source, table] : sources) {
    column_origin facts{.has_all_fields = true, .has_all_columns = true};
    for (const column& wanted : *table->columns) {
      const bool is_present = present.contains({source, wanted.name});
      facts.has_all_columns = facts.has_all_columns && is_present;
      if (wanted.field.empty() || !table->is_in_catalog) continue;
      facts.has_fields = true;
      facts.has_all_fields = facts.has_all_fields && (is_present || shared.contains(fold_case(wanted.name)));
    }
    for (column_origin& one : out) {
      if (one.source != source) continue;
      one.has_fields = facts.has_fields;
      one.has_all_fields = facts.has_all_fields;
      one.has_all_columns = facts.has_all_columns;
      one.has_star = !table->is_in_catalog;
    }
  }
  return out;
}

std::vector<std::size_t> find_revealing_values(std::span<const column_origin> columns) {
  std::vector<std::size_t> out;
  std::set<std::string> seen;
  // If the query also names the column, the first keeps its name.
  for (std::size_t i = columns.size(); i-- > 0;) {
    const column_origin& one = columns[i];
    if (one.column != "_value" || !one.name.starts_with("_value") || one.has_all_fields) continue;
    if (std::ranges::count(columns, one.source, &column_origin::source) > 1 && seen.insert(one.source).second)
      out.push_back(i);
  }
  return out;
}

}  // namespace moldau::sql::duck
