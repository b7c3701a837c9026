#include <algorithm>

#include "sql/query/names.hpp"
#include "sql/query/topic_table.hpp"
#include "sql/records/view_header.hpp"
#include "sql/views/errors.hpp"
#include "sql/views/planner/translator.hpp"

namespace moldau::views {
namespace {

std::vector<std::string> column_aliases(const syntax_tree& table) {
  return table.at("column_name_alias").get<std::vector<std::string>>();
}

table_scope name_columns(node_id rows, const syntax_tree& table) {
  table_scope scope{rows};
  for (const std::string& name : column_aliases(table)) scope.names.emplace_back(text_of(table, "alias"), name);
  return scope;
}

std::optional<std::size_t> find_input(const syntax_tree& table, std::size_t input_count) {
  // A name from a `WITH` clause has no schema.
  if (text_of(table, "type") != "BASE_TABLE" || text_of(table, "schema_name").empty()) return std::nullopt;
  for (std::size_t i = 0; i < input_count; ++i) {
    if (text_of(table, "table_name") == input_table_name(i)) return i;
  }
  return std::nullopt;
}

std::optional<std::size_t> find_column(const std::vector<sql::column>& columns, std::string_view name) {
  const auto found = std::ranges::find(columns, name, &sql::column::name);
  return found == columns.end() ? std::nullopt : std::optional(static_cast<std::size_t>(found - columns.begin()));
}

/// The columns of a captured table's primary key, if the view uses all of them.
column_list find_primary_key(const bound_input& input, const std::set<std::size_t>& used) {
  const std::vector<sql::column>& columns = input.table->columns();
  const auto key = find_column(columns, "_key");
  const bool is_captured =
      find_column(columns, "_operation") || (input.input.request.is_plain_name && find_column(columns, "_headers"));
  if (input.input.mode == input_mode::records || !key || !is_captured || columns[*key].kind == sql::type_kind::bytes)
    return {};
  column_list fields;
  for (const sql::column& part : columns[*key].children) {
    const auto field = find_column(columns, part.name);
    if (!field || !used.contains(*field) || sql::type_text(columns[*field]) != sql::type_text(part)) return {};
    // Other values have several spellings in JSON.
    const bool is_exact = part.kind == sql::type_kind::integer || part.kind == sql::type_kind::text;
    if (columns[*key].kind != sql::type_kind::structure && (!is_exact || part.field.contains('/'))) return {};
    fields.push_back(*field);
  }
  return fields;
}

/// The places among the used columns of another view's key, if it has such columns and all are used.
column_list find_view_key(const bound_input& input) {
  const auto* const topic = dynamic_cast<const sql::topic_table*>(input.table.get());
  if (topic == nullptr || !input.input.request.is_plain_name || input.input.mode == input_mode::records) return {};
  const auto types = records::read_view_header(topic->source().layout->view_header);
  column_list places;
  for (std::size_t i = 0; types && types->key && i < types->key.field_count(); ++i) {
    const column_list& used = input.input.columns;
    const auto place = std::ranges::find(used, types->key.field_name(i), [&](std::size_t column) -> std::string_view {
      return input.table->columns().at(column).field;
    });
    // A digest has this name too.
    if (place == used.end() || types->key.field_name(i) == "_id") return {};
    places.push_back(static_cast<std::size_t>(place - used.begin()));
  }
  return places;
}

}  // namespace

/// A transform may have changed the row but not the record's key. So each row is checked, or two could share a key.
node_id translator::add_primary_key(node_id rows, const bound_input& input, const column_list& fields) {
  const std::vector<sql::column>& columns = input.table->columns();
  const column_list& read = input.input.columns;
  const auto place = [&](std::size_t column) {
    return static_cast<std::size_t>(std::ranges::find(read, column) - read.begin());
  };
  const std::size_t key_column = find_column(columns, "_key").value();
  const std::string key = print_column(place(key_column));
  column_list unique;
  std::string check = "CASE";
  for (const std::size_t field : fields) {
    const std::string& name = columns[field].name;
    const std::string message =
        fmt::format("the row's {0} differs from that of the record's key; select _key.{0} instead", name);
    const std::string of_key =
        columns[key_column].kind == sql::type_kind::structure
            ? fmt::format("{}.{}", key, sql::quote_name(name))
            : fmt::format("json_extract_string({}, {})::{}", key, sql::quote_text("/" + columns[field].field),
                          sql::type_text(columns[field]));
    check += fmt::format(" WHEN {} IS DISTINCT FROM {} THEN error({})", of_key,
                         print_column(unique.emplace_back(place(field))), sql::quote_text(message));
  }
  std::vector<term> terms;
  for (std::size_t i = 0; i < read.size(); ++i) terms.push_back(column_term(i));
  const node_id checked = nodes_.add_map(rows, terms, {.condition = check + " ELSE true END"});
  nodes_[checked].unique_keys.insert(nodes_[checked].unique_keys.begin(), std::move(unique));
  return checked;
}

node_id translator::translate(const syntax_tree& query) {
  add_inputs(query);
  return translate_query(query);
}

void translator::add_inputs(const syntax_tree& query) {
  std::ignore = has_object(query, [&](const syntax_tree& part) {
    if (text_of(part, "class") == "COLUMN_REF" && part.at("column_names").size() == 2)
      used_names_[part.at("column_names")[0].get<std::string>()].insert(part.at("column_names")[1].get<std::string>());
    return false;
  });
  std::vector<std::set<std::size_t>> used(inputs_.size());
  std::ignore = has_object(query, [&](const syntax_tree& part) {
    if (const auto input = find_input(part, inputs_.size())) {
      const std::vector<std::string> names = column_aliases(part);
      for (std::size_t i = 0; i < names.size(); ++i) {
        if (used_names_[text_of(part, "alias")].contains(names[i])) used[*input].insert(i);
      }
    }
    return false;
  });
  for (std::size_t i = 0; i < inputs_.size(); ++i) {
    view_input& input = inputs_[i].input;
    const column_list primary_key = find_primary_key(inputs_[i], used[i]);
    if (!primary_key.empty()) used[i].insert(find_column(inputs_[i].table->columns(), "_key").value());
    input.columns.assign(used[i].begin(), used[i].end());
    if (input.columns.empty()) input.columns.push_back(0);
    planned_node& made = nodes_[input_nodes_.emplace_back(nodes_.add(node_kind::input, {}))];
    made.source = i;
    made.is_append_only = made.grows = input.mode == input_mode::records;
    made.origin = input.mode == input_mode::lookup ? node_origin::lookup : node_origin::changing;
    std::vector<term> nulls;
    for (const std::size_t index : input.columns) {
      const sql::column& column = inputs_[i].table->columns().at(index);
      if (column.name == "_key" && input.mode != input_mode::records) made.unique_keys.push_back({nulls.size()});
      nulls.push_back({"NULL::" + sql::type_text(column)});
    }
    // This gives DuckDB's own spelling of the types.
    made.types = nodes_.find_types(input_nodes_.back(), nulls);
    for (const column_list& key : made.unique_keys) {
      const sql::column& type = inputs_[i].table->columns().at(input.columns.at(key.front()));
      if (type.kind == sql::type_kind::structure) nodes_.add_key_type(made.types.at(key.front()), type.children.size());
    }
    if (column_list key = find_view_key(inputs_[i]); !key.empty()) made.unique_keys.push_back(std::move(key));
    if (input.mode != input_mode::records) {
      made.description = fmt::format("{}('{}'): keeps an entry for each key, also after its deletion",
                                     input.mode == input_mode::latest ? "latest" : "lookup", input.request.name);
    }
    if (!primary_key.empty()) input_nodes_.back() = add_primary_key(input_nodes_.back(), inputs_[i], primary_key);
  }
}

table_scope translator::translate_named_table(const syntax_tree& table) {
  const auto input = find_input(table, inputs_.size());
  if (!input) return name_columns(defined_tables_.at(text_of(table, "table_name")), table);
  const std::string alias = text_of(table, "alias");
  const std::vector<std::string> names = column_aliases(table);
  const column_list& read = inputs_[*input].input.columns;
  table_scope scope;
  column_list picked;
  for (std::size_t i = 0; i < read.size(); ++i) {
    if (!used_names_[alias].contains(names.at(read[i]))) continue;
    picked.push_back(i);
    scope.names.emplace_back(alias, names[read[i]]);
  }
  scope.rows = nodes_.add_pick(input_nodes_[*input], picked);
  return scope;
}

table_scope translator::translate_table(const syntax_tree& table, const syntax_tree& condition) {
  const std::string type = text_of(table, "type");
  if (type == "BASE_TABLE") return translate_named_table(table);
  if (type == "JOIN") return translate_join(table);
  if (type == "EMPTY") return {nodes_.add_pick(nodes_.add_constant("SELECT 1"), {})};
  if (type == "TABLE_FUNCTION") return name_columns(nodes_.add_constant(syntax_.print_table(table)), table);
  const syntax_tree& query = table.at("subquery").at("node");
  if (query.contains("from_table") && text_of(query.at("from_table"), "type") == "EXPRESSION_LIST")
    return name_columns(nodes_.add_constant(syntax_.print_table(table)), table);

  table_scope scope = name_columns(0, table);
  rank_limits limits;
  for (const syntax_tree& conjunct : split_conjuncts(resolve(condition, scope))) {
    const std::string comparison = text_of(conjunct, "type");
    if (!is_any_of(comparison, {"COMPARE_LESSTHAN", "COMPARE_LESSTHANOREQUALTO", "COMPARE_EQUAL"})) continue;
    const auto column = column_index(conjunct.at("left"));
    const auto bound = read_integer(conjunct.at("right"));
    if (column && bound && *bound > 0) limits[*column] = comparison == "COMPARE_LESSTHAN" ? *bound - 1 : *bound;
  }
  scope.rows = translate_query(query, limits);
  if (nodes_.width(scope.rows) != scope.names.size()) throw std::invalid_argument("a subquery has unnamed columns");
  return scope;
}

syntax_tree translator::resolve(syntax_tree tree, const table_scope& scope) {
  if (tree.contains("alias")) tree["alias"] = "";
  visit_objects(tree, [&](syntax_tree& part) {
    if (text_of(part, "class") == "SUBQUERY") refuse("evaluate this subquery", "write it as a join");
    if (text_of(part, "class") != "COLUMN_REF") return true;
    // A name without a table is a lambda's parameter, or the result of a mark join.
    const auto path = part.at("column_names").get<std::vector<std::string>>();
    const auto found = std::ranges::find(scope.names, std::pair(path.size() == 2 ? path[0] : "", path.back()));
    if (found != scope.names.end()) {
      part["column_names"] = make_column(static_cast<std::size_t>(found - scope.names.begin()))["column_names"];
    } else if (path.size() > 1) {
      refuse("evaluate this lateral join", "write it as a join on equal columns");
    }
    return false;
  });
  return tree;
}

term translator::make_term(const syntax_tree& expression) const {
  term out{syntax_.print_expression(expression), column_index(expression)};
  // DuckDB prints either `column['field']`, or a call in a cast to the field's own type.
  std::vector<syntax_tree> operands;
  if (text_of(expression, "type") == "ARRAY_EXTRACT") {
    operands = expression.at("children").get<std::vector<syntax_tree>>();
  } else if (text_of(expression, "class") == "CAST" && function_name(expression.at("child")) == "struct_extract") {
    operands = arguments_of(expression.at("child"));
  }
  if (operands.size() != 2) return out;
  while (text_of(operands[1], "class") == "CAST") operands[1] = syntax_tree(operands[1].at("child"));
  if (const auto column = column_index(operands[0])) out.field.emplace(*column, sql::fold_case(operands[1].dump()));
  return out;
}

std::vector<term> translator::make_terms(std::span<const syntax_tree> expressions) const {
  std::vector<term> out;
  for (const syntax_tree& expression : expressions) out.push_back(make_term(expression));
  return out;
}

}  // namespace moldau::views
