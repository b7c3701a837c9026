#include "sql/engine/plan_tracer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "sql/engine/expression_tracer.hpp"
#include "sql/query/engine.hpp"

namespace moldau::sql::duck {
namespace {

/// A stored record that travels beside a relation's columns.
struct carried_record {
  std::string relation;
  std::string name;
  table_column origin;
};

struct traced_relation {
  tree node = {};
  std::vector<traced_value> columns = {};
  std::vector<carried_record> records = {};
};

std::optional<table_column> merge_origins(const std::optional<table_column>& a, const std::optional<table_column>& b) {
  if (!a || !b || a->name != b->name || a->is_in_catalog != b->is_in_catalog) return std::nullopt;
  table_column out = *a;
  out.source += "+" + b->source;
  if (a->table_name != b->table_name) out.table_name.clear();
  if (std::ranges::equal(*a->columns, *b->columns, {}, &column::name, &column::name)) return out;
  std::vector<column> all = *a->columns;
  all.insert(all.end(), b->columns->begin(), b->columns->end());
  out.columns = std::make_shared<const std::vector<column>>(std::move(all));
  return out;
}

bool names_quotes(const tree& part) {
  if (part["class"].text() == "CONSTANT") return string_literal(part).text().contains('"');
  for (std::size_t i = 0; i < part.map_size(); ++i) {
    // The arguments of `read_csv` have a quote too.
    if (part.map_key(i).text() != "function" && names_quotes(part.map_value(i))) return true;
  }
  return std::ranges::any_of(part.items(), names_quotes);
}

/// The place of a query in a set operation.
enum class set_role : std::uint8_t { none, united, compared };

class plan_tracer {
 public:
  plan_tracer(syntax_trees& syntax, const trace_options& options, plan_notes& notes)
      : syntax_(syntax), options_(options), expressions_(syntax, notes) {}

  traced_relation trace_query(const tree& given, bool carries, set_role role = set_role::none) {
    const tree node = with(given, "cte_map", trace_definitions(given["cte_map"], carries));
    const std::string_view kind = node["type"].text();
    traced_relation out = kind == "SELECT_NODE"          ? trace_select(node, carries, role)
                          : kind == "RECURSIVE_CTE_NODE" ? trace_recursion(node)
                                                         : trace_union(node, carries, role);
    out.node = with(out.node, "modifiers", expressions_.adapt(node["modifiers"]));
    if (kind == "SELECT_NODE") out.node = expressions_.adapt_groups(out.node);
    return out;
  }

 private:
  tree reference(const std::string& relation, const std::string& name) {
    return with(syntax_.make("a"), "column_names", tree::array({relation, name}));
  }

  tree trace_definitions(const tree& definitions, bool carries) {
    std::vector<tree> entries;
    for (const tree& entry : definitions["map"].items()) {
      const std::string name(entry["key"].text());
      if (!options_.batch.empty() && name == prepared_query::table_name) {
        // The values of other batches may differ, unless the records' shape says that a text is a number.
        for (const column& input : options_.batch) {
          const bool is_number = input.kind == type_kind::text && input.number_scale;
          definitions_[name].columns.push_back(read_column(is_number ? input : forget_content(input)));
        }
        continue;
      }
      const traced_relation traced = trace_query(entry["value"]["query_node"], carries);
      definitions_[name] = traced;
      // The plan materializes each definition, which would keep conditions from a topic's scan.
      const tree value =
          with(with(entry["value"], "query_node", traced.node), "materialized",
               name.starts_with("__duckdb") ? entry["value"]["materialized"] : "CTE_MATERIALIZE_DEFAULT");
      entries.push_back(with(entry, "value", value));
    }
    return with(definitions, "map", tree::array(entries));
  }

  static column forget_content(column type) {
    type.content = text_content::unknown;
    type.number_scale.reset();
    for (column& child : type.children) child = forget_content(std::move(child));
    return type;
  }

  static traced_value read_column(column type) {
    const bool is_record_value = type.name == "_value";
    return {.type = std::make_shared<const column>(std::move(type)), .is_record_value = is_record_value};
  }

  traced_relation trace_recursion(const tree& node) {
    traced_relation out = trace_query(node["left"], false);
    for (traced_value& one : out.columns) one.origin.reset();
    definitions_[std::string(node["cte_name"].text())] = out;
    out.node = with(with(node, "left", out.node), "right", trace_query(node["right"], false).node);
    return out;
  }

  traced_relation trace_union(const tree& node, bool carries, set_role role) {
    const bool is_union = node["setop_type"].text() == "UNION";
    carries = carries && is_union && node["setop_all"].boolean();
    if (role != set_role::compared)
      role = is_union && node["setop_all"].boolean() ? set_role::united : set_role::compared;
    std::vector<traced_relation> parts;
    const tree children = map_members(node["children"], [&](const tree& child) {
      return parts.emplace_back(trace_query(child, carries, role)).node;
    });
    traced_relation out = parts.at(0);
    out.node = with(node, "children", children);
    for (const traced_relation& part : std::span(parts).subspan(1)) {
      // Each part needs the same number of columns.
      if (part.records.size() != out.records.size()) return trace_union(node, false, role);
      for (std::size_t i = 0; i < out.records.size(); ++i) {
        table_column& origin = out.records[i].origin;
        origin = merge_origins(origin, part.records[i].origin).value();
      }
      for (std::size_t i = 0; is_union && i < std::min(out.columns.size(), part.columns.size()); ++i) {
        const auto origin = merge_origins(out.columns[i].origin, part.columns[i].origin);
        out.columns[i] = merge_values({out.columns[i], part.columns[i]});
        out.columns[i].origin = origin;
      }
    }
    return out;
  }

  traced_relation trace_values(const tree& node) {
    traced_relation out;
    const tree rows = map_members(node["from_table"]["values"], [&](const tree& row) {
      out.columns.resize(row.items().size(), {.is_null = true});
      auto merged = out.columns.begin();
      return map_members(row, [&](const tree& cell) {
        const traced_value value = expressions_.trace(cell);
        *merged = merge_values({*merged, value});
        ++merged;
        return value.expression;
      });
    });
    out.node = with(node, "from_table", with(node["from_table"], "values", rows));
    return out;
  }

  traced_relation trace_select(const tree& node, bool carries, set_role role) {
    if (node["from_table"]["type"].text() == "EXPRESSION_LIST") return trace_values(node);
    const traced_relation from = trace_table(node["from_table"], carries);
    traced_relation out{.node = with(node, "from_table", from.node)};
    std::vector<tree> items;
    for (const tree& item : node["select_list"].items()) {
      const traced_value& traced = out.columns.emplace_back(expressions_.trace(item));
      items.push_back(role == set_role::none ? traced.expression
                                             : expressions_.adapt_set_column(traced, role == set_role::compared));
    }
    for (const carried_record& record : from.records) {
      const auto is_part = [&](const traced_value& one) {
        return one.origin && one.origin->source == record.origin.source &&
               (one.origin->name == "_key" || one.origin->name == "_value");
      };
      if (!carries || std::ranges::none_of(out.columns, is_part)) continue;
      tree item = reference(record.relation, record.name);
      // A record begins with its timestamp, so a group gets its latest one.
      if (!node["group_sets"].items().empty()) item = syntax_.make("max($1)", {item});
      out.records.push_back({"", fmt::format("moldau_record_{}", ++record_count_), record.origin});
      items.push_back(with(item, "alias", out.records.back().name));
    }
    out.node = with(out.node, "select_list", tree::array(items));
    for (const char* const clause : {"where_clause", "group_expressions", "having", "qualify"})
      out.node = with(out.node, clause, expressions_.adapt(node[clause]));
    return out;
  }

  traced_relation trace_table(const tree& table, bool carries) {
    const std::string_view kind = table["type"].text();
    if (kind == "JOIN") return trace_join(table, carries);
    traced_relation out{.node = table};
    const std::string alias(table["alias"].text());
    const auto path = table["qualified_name"]["path"].items();
    const auto defined = path.size() == 1 ? definitions_.find(std::string(path[0].text())) : definitions_.end();
    if (kind == "SUBQUERY") {
      out = trace_query(table["subquery"]["node"], carries);
      out.node = with(table, "subquery", with(table["subquery"], "node", out.node));
    } else if (defined != definitions_.end()) {
      out = defined->second;
      out.node = table;
      // Each mention reads other rows.
      for (carried_record& record : out.records) record.origin.source.insert(0, alias + "/");
      for (traced_value& one : out.columns) {
        if (one.origin) one.origin->source.insert(0, alias + "/");
      }
    } else if (kind == "BASE_TABLE" || kind == "TABLE_FUNCTION") {
      out = trace_scan(table, carries);
    }
    const auto names = table["column_name_alias"].items();
    for (std::size_t i = 0; i < std::min(names.size(), out.columns.size()); ++i)
      expressions_.define_column(alias, names[i].text(), out.columns[i]);
    for (carried_record& record : out.records) record.relation = alias;
    return out;
  }

  traced_relation trace_join(const tree& join, bool carries) {
    const std::string_view kind = join["join_type"].text();
    const bool shows_right = kind != "MARK" && kind != "SEMI" && kind != "ANTI";
    traced_relation out = trace_table(join["left"], carries && !kind.starts_with("RIGHT_"));
    const traced_relation right = trace_table(join["right"], carries && shows_right);
    if (shows_right) out.records.insert(out.records.end(), right.records.begin(), right.records.end());
    out.node = with(with(with(join, "left", out.node), "right", right.node), "condition",
                    expressions_.adapt(join["condition"]));
    return out;
  }

  traced_relation trace_scan(const tree& table, bool carries) {
    const tree& function = table["function"];
    if (function["function_name"].text() == "unnest") {
      const traced_value items = expressions_.trace(function);
      return {.node = with(table, "function", items.expression), .columns = {{.type = items.type}}};
    }
    const tree plain = with(with(with(table, "column_name_alias", tree::array({})), "alias", "t"), "sample", tree());
    const tree query = with(syntax_.make_query("FROM t"), "from_table", plain);
    const scanned_table scanned = options_.describe(query);
    traced_relation out{.node = function.is_null() ? table : with(table, "function", adapt_arguments(function))};
    const std::string alias(table["alias"].text());
    const auto columns = std::make_shared<const std::vector<column>>(scanned.columns);
    std::vector<tree> items;
    for (const column& one : scanned.columns) {
      out.columns.push_back(read_column(one));
      out.columns.back().origin = {alias, scanned.name, columns, one.name, !scanned.name.empty()};
      items.push_back(reference("t", one.name));
    }
    if (scanned.name.empty() || table["with_ordinality"].text() == "WITH_ORDINALITY") return out;
    if (carries) {
      out.records.push_back({alias, "moldau_record", {alias, scanned.name, columns, record_column_name, true}});
      items.push_back(
          with(syntax_.make("struct_insert(t._record, partition := t._partition)"), "alias", "moldau_record"));
    }
    // The plan numbers the columns, but a topic may have others when the query runs again.
    const tree call = with(with(with(function, "catalog", ""), "schema", ""), "qualified_name",
                           tree::map({{"path", tree::array({function["function_name"]})}}));
    const tree named =
        with(with(query, "from_table", with(plain, "function", call)), "select_list", tree::array(items));
    tree subquery = syntax_.make_query("FROM (FROM t) t")["from_table"];
    subquery = with(subquery, "subquery", with(subquery["subquery"], "node", named));
    for (const char* const member : {"alias", "column_name_alias", "sample"})
      subquery = with(subquery, member, table[member]);
    out.node = subquery;
    return out;
  }

  /// Named arguments look like comparisons.
  tree adapt_arguments(const tree& function) {
    return with(function, "arguments", map_members(function["arguments"], [&](const tree& argument) {
                  return argument["expression"]["class"].text() == "COMPARISON" ? argument
                                                                                : expressions_.adapt(argument);
                }));
  }

  syntax_trees& syntax_;
  const trace_options& options_;
  expression_tracer expressions_;
  std::map<std::string, traced_relation> definitions_;
  int record_count_ = 0;
};

}  // namespace

traced_plan trace_plan(syntax_trees& syntax, const tree& plan, const trace_options& options) {
  plan_notes notes{.names_quotes = names_quotes(plan)};
  traced_relation traced = plan_tracer(syntax, options, notes).trace_query(plan, options.adds_records);
  for (const carried_record& record : traced.records) traced.columns.push_back({.origin = record.origin});
  return {traced.node, std::move(traced.columns), std::move(notes)};
}

}  // namespace moldau::sql::duck
