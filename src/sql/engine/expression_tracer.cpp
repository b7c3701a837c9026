#include "sql/engine/expression_tracer.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "core/base/assert.hpp"
#include "sql/engine/planning_types.hpp"
#include "sql/engine/source_type_rules.hpp"
#include "sql/engine/value_rules.hpp"
#include "sql/query/enum_lists.hpp"
#include "sql/query/source_types.hpp"

namespace moldau::sql::duck {
namespace {

using shared_type = std::shared_ptr<const column>;

shared_type make_type(column type) {
  return std::make_shared<const column>(std::move(type));
}

shared_type with_source_type(const shared_type& type, std::string_view source_type) {
  if (!type || source_type_of(*type) == source_type) return type;
  column out = *type;
  set_source_type(out, source_type);
  return make_type(std::move(out));
}

shared_type child_type(const traced_value& parent, std::size_t index) {
  if (!parent.type || index >= parent.type->children.size()) return nullptr;
  return {parent.type, &parent.type->children[index]};
}

/// Any kind without a rule of its own stands for an unknown type.
column type_or_other(const traced_value& value) {
  return value.type ? *value.type : column{.kind = type_kind::boolean};
}

shared_type read_cast_type(const tree& type) {
  const std::string name = fold_case(type["type_name"].text());
  if (name == "json") return make_type({.kind = type_kind::json});
  const auto digits = type["children"].items();
  if (name != "decimal" || digits.size() != 2) return nullptr;
  const auto number = [](const tree& constant) { return std::stoi(std::string(constant["literal"]["text"].text())); };
  return make_type({.kind = type_kind::decimal, .precision = number(digits[0]), .scale = number(digits[1])});
}

tree erase_loose_type(const tree& type) {
  if (fold_case(type["type_name"].text()) != loose_text_type) return map_members(type, erase_loose_type);
  return with(with(type, "type_name", "VARCHAR"), "qualified_name", tree::map({{"path", tree::array({"VARCHAR"})}}));
}

bool names_marked_text(const tree& type) {
  return fold_case(type["type_name"].text()) == marked_text_type ||
         std::ranges::any_of(type["children"].items(), names_marked_text);
}

/// JSON that the query has made or extracted, and that keeps JSON's own rules.
shared_type make_own_json() {
  return make_type({.kind = type_kind::json, .content = text_content::words});
}

tree replace_column(const tree& part, const tree& column_names, const tree& replacement) {
  if (part["column_names"] == column_names) return with(replacement, "alias", part["alias"]);
  return map_members(part, [&](const tree& member) { return replace_column(member, column_names, replacement); });
}

bool counts_values(const tree& call) {
  static const std::set<std::string_view> names = {"approx_count_distinct", "approx_top_k", "entropy", "histogram",
                                                   "mode"};
  return call["distinct"] == tree(true) || names.contains(call["function_name"].text());
}

/// Beside an integer, as in `coalesce(price, 0)`, the binder casts JSON to that integer's type.
void note_rounded_choices(const std::vector<traced_value>& choices, plan_notes& notes) {
  for (const traced_value& choice : choices) {
    const std::string target = fold_case(choice.expression["type_expr"]["type_name"].text());
    const bool rounds = target.ends_with("int") || target == "integer" || target == "decimal";
    if (rounds && choice.uncast && choice.uncast->is(type_kind::json) && choice.uncast->type->number_scale)
      notes.needs_numbers = true;
  }
}

/// DuckDB refuses `error` in the order of a window with a `RANGE`.
tree use_frame_macros(const tree& part) {
  tree out = map_members(part, use_frame_macros);
  const std::string_view name = out["function_name"].text();
  if (name != "as_time" && name != "error") return out;
  return rename_function(out, name == "error" ? "moldau_frame_error" : "moldau_frame_time");
}

shared_type find_field_type(const traced_value& structure, std::string_view name) {
  for (std::size_t i = 0; structure.is(type_kind::structure) && i < structure.type->children.size(); ++i) {
    if (fold_case(structure.type->children[i].name) == fold_case(name)) return child_type(structure, i);
  }
  return nullptr;
}

/// Whether the function returns one of the values of its first argument, or some of its items.
bool passes_first_argument(std::string_view name) {
  static const std::set<std::string_view> names = {
      "any_value", "arbitrary",     "arg_max",     "arg_max_null", "arg_min",    "arg_min_null", "argmax",
      "argmin",    "array_slice",   "first",       "first_value",  "lag",        "last",         "last_value",
      "lead",      "list_distinct", "list_filter", "list_reverse", "list_slice", "list_sort",    "max",
      "max_by",    "min",           "min_by",      "mode",         "nth_value"};
  return names.contains(name);
}

shared_type find_result_type(const tree& call, const std::vector<traced_value>& arguments) {
  const std::string_view name = call["function_name"].text();
  if (arguments.empty()) return nullptr;
  const traced_value& first = arguments[0];
  const auto list_of = [](const traced_value& item) {
    return make_type({.kind = type_kind::list, .children = {type_or_other(item)}});
  };
  if (passes_first_argument(name)) {
    const bool has_count = name == "max" || name == "min"
                               ? arguments.size() == 2
                               : arguments.size() == 3 && (name.starts_with("arg") || name.ends_with("_by"));
    return has_count ? list_of(first) : first.type;
  }
  const bool joins_lists =
      name == "||" || name == "list_concat" || name == "list_cat" || name == "array_concat" || name == "array_cat";
  if (joins_lists && first.type && !item_enum_type_of(*first.type).empty()) return merge_values(arguments).type;
  if (name == "greatest" || name == "least") return merge_values(arguments).type;
  if (name == "list" || name == "array_agg") return list_of(first);
  if (name == "list_value" || name == "unpivot_list") return list_of(merge_values(arguments));
  if (first.is(type_kind::list) &&
      (name == "array_extract" || name == "list_extract" || name == "list_element" || name == "unnest"))
    return child_type(first, 0);
  if (name == "map_extract_value" && first.is(type_kind::map) && first.type->name == "_headers") {
    // The sample says nothing about single headers. Those that are numbers are offsets and counts.
    column header = first.type->children.at(1);
    header.number_scale = 0;
    return make_type(std::move(header));
  }
  if ((name == "trim" || name == "ltrim" || name == "rtrim") && arguments.size() == 1 && first.is(type_kind::text))
    return with_source_type(first.type, "");
  if (const std::string_view computed = compute_source_type(name, arguments); !computed.empty())
    return with_source_type(make_type({.kind = type_kind::integer}), computed);
  if (name == "map_extract_value") return child_type(first, 1);
  if (name == "to_json" || name == "json") return make_own_json();
  if (name == "struct_pack") {
    column out{.kind = type_kind::structure};
    for (std::size_t i = 0; i < arguments.size(); ++i)
      out.children.emplace_back(type_or_other(arguments[i])).name = call["arguments"].items()[i]["name"].text();
    return make_type(std::move(out));
  }
  if (arguments.size() != 2) return nullptr;
  if (name == "struct_extract" || name == "array_extract")
    return find_field_type(first, string_literal(arguments[1].expression).text());
  // A list of paths, or a path with a wildcard, gives a list.
  const bool is_list = arguments[1].is(type_kind::list) || string_literal(arguments[1].expression).text().contains('*');
  if (name == "->>" || name == "json_extract_string" || name == "json_extract_path_text") {
    const shared_type text = make_type({.field = extracted_field});
    return is_list ? list_of({.type = text}) : text;
  }
  if (is_list) return nullptr;
  return name == "json_extract" || name == "->" ? make_own_json() : nullptr;
}

bool returns_doubles(std::string_view name, const std::vector<traced_value>& arguments) {
  static const std::set<std::string_view> of_any = {"+", "-", "*", "/", "//", "%", "greatest", "least"};
  static const std::set<std::string_view> of_first = {"abs", "round", "sum", "median", "quantile_cont"};
  if (name == "avg" || name == "mean") return true;
  if (of_any.contains(name)) return std::ranges::any_of(arguments, has_doubles);
  return (of_first.contains(name) || passes_first_argument(name)) && has_doubles(arguments[0]);
}

/// A choice among enums and their labels is an enum. Any other text among them makes it plain text.
shared_type merge_enums(const std::vector<traced_value>& values, const shared_type& merged) {
  std::string type;
  for (const traced_value& value : values) type = merge_enum_types(type, find_enum_type(value));
  if (type.empty()) return merged;
  const auto is_label = [&](const traced_value& value) {
    const tree& literal = string_literal(value.expression);
    return value.is_null || !find_enum_type(value).empty() || (!literal.is_null() && fits_enum(type, literal.text()));
  };
  column out = *merged;
  set_enum_type(out, std::ranges::all_of(values, is_label) ? type : "");
  return make_type(std::move(out));
}

bool is_empty_list(const tree& expression) {
  if (expression["class"].text() == "CAST") return is_empty_list(expression["child"]);
  return expression["function_name"].text() == "list_value" && expression["arguments"].items().empty();
}

/// As `merge_enums`, for lists of enums.
shared_type merge_enum_lists(const std::vector<traced_value>& values, const shared_type& merged) {
  if (!merged || merged->kind != type_kind::list) return merged;
  std::string type;
  bool has_other_text = false;
  for (const traced_value& value : values) {
    const std::string_view own = value.type ? item_enum_type_of(*value.type) : "";
    type = merge_enum_types(type, own);
    has_other_text = has_other_text || (own.empty() && !value.is_null && !is_empty_list(value.expression));
  }
  if (type.empty()) return merged;
  column out = *merged;
  set_enum_type(item_or_self(out), has_other_text ? "" : type);
  return make_type(std::move(out));
}

}  // namespace

traced_value merge_values(const std::vector<traced_value>& values) {
  traced_value out{.is_null = true};
  for (const traced_value& value : values) {
    const bool has_more_digits = out.type && value.is(out.type->kind) &&
                                 value.type->number_scale > out.type->number_scale &&
                                 (out.type->number_scale || out.type->content == text_content::unknown);
    if (!out.type || (value.type && out.has(text_content::words)) || has_more_digits) out.type = value.type;
    out.is_null = out.is_null && value.is_null;
    out.is_loose = out.is_loose || value.is_loose;
    out.is_double = out.is_double || has_doubles(value);
    out.is_record_value = out.is_record_value || value.is_record_value;
  }
  out.type = with_source_type(merge_enum_lists(values, merge_enums(values, out.type)), merge_source_types(values));
  return out;
}

void expression_tracer::define_column(std::string_view relation, std::string_view name, traced_value value) {
  value.uncast = nullptr;
  value.marked_type = nullptr;
  value.members.clear();
  columns_[{std::string(relation), std::string(name)}] = std::move(value);
}

tree expression_tracer::choose(std::optional<tree> replacement, const tree& original) {
  notes_.is_changed = notes_.is_changed || replacement;
  return std::move(replacement).value_or(original);
}

tree expression_tracer::adapt(const tree& part) {
  if (part.find("class") != nullptr) return trace(part).expression;
  if (part.find("null_order") != nullptr) return adapt_order(part);
  return map_members(part, [&](const tree& member) { return adapt(member); });
}

tree expression_tracer::adapt_groups(const tree& query) {
  std::vector<tree> keys(query["group_expressions"].items().begin(), query["group_expressions"].items().end());
  for (const tree& modifier : query["modifiers"].items())
    std::ranges::copy(modifier["distinct_on_targets"].items(), std::back_inserter(keys));
  tree out = query;
  for (const tree& key : keys) {
    const auto normal = key["class"].text() == "COLUMN_REF" ? rules_.group_key(trace(key)) : std::nullopt;
    if (!normal) continue;
    notes_.is_changed = true;
    for (const char* const clause : {"select_list", "group_expressions", "modifiers"})
      out = with(out, clause, replace_column(out[clause], key["column_names"], *normal));
  }
  return out;
}

tree expression_tracer::adapt_set_column(const traced_value& item, bool compares_rows) {
  traced_value bare = item;
  bare.expression = with(item.expression, "alias", "");
  std::optional<tree> changed = rules_.unquote(bare);
  if (compares_rows && item.is(type_kind::json) && !item.is_record_value)
    changed = normalize_json(syntax_, bare.expression);
  return with(choose(changed, item.expression), "alias", item.expression["alias"]);
}

tree expression_tracer::adapt_order(const tree& order) {
  const traced_value value = trace(order["expression"]);
  return with(order, "expression", choose(rules_.sort_key(value), value.expression));
}

traced_value expression_tracer::trace(const tree& expression) {
  const tree& alias = expression["alias"];
  if (alias.text().empty()) return trace_unnamed(expression);
  traced_value out = trace_unnamed(with(expression, "alias", ""));
  out.expression = with(out.expression, "alias", alias);
  return out;
}

traced_value expression_tracer::trace_unnamed(const tree& expression) {
  const std::string_view kind = expression["class"].text();
  if (kind == "COLUMN_REF") {
    const auto path = expression["column_names"].items();
    const auto found =
        columns_.find({std::string(path.size() > 1 ? path[0].text() : ""), std::string(path.back().text())});
    traced_value out = found == columns_.end() ? traced_value() : found->second;
    out.expression = expression;
    return out;
  }
  if (kind == "CONSTANT") {
    const bool is_time = begins_with_time(string_literal(expression).text());
    return {.expression = expression,
            .type = is_time ? make_type({.content = text_content::times}) : nullptr,
            .is_null = expression["literal"]["kind"].text() == "NULL_LITERAL"};
  }
  if (kind == "COLLATE") {
    const traced_value operand = trace(expression["child"]);
    // The plan sorts text and JSON as text with the collation C. Any other collation is the query's own.
    if (fold_case(expression["collation"].text()) != "c") return {with(expression, "child", operand.expression)};
    if (operand.uncast && operand.uncast->is(type_kind::json)) return *operand.uncast;
    return {.expression = with(expression, "child", operand.expression), .type = operand.type};
  }
  if (kind == "CAST") return trace_cast(expression);
  if (kind == "CASE") return trace_case(expression);
  if (kind == "OPERATOR") return trace_operator(expression);
  if (kind == "COMPARISON" || kind == "BETWEEN") return trace_comparison(expression);
  if (kind == "FUNCTION" || kind == "WINDOW") return trace_function(expression);
  // The binder has turned all subqueries into joins, but for those of a LIMIT.
  if (kind == "SUBQUERY") return {expression};
  return {map_members(expression, [&](const tree& member) { return adapt(member); })};
}

traced_value expression_tracer::trace_marker(const marker& found) {
  traced_value out = trace(found.operand);
  if (found.name == number_marker) return out;
  if (found.name == enum_marker) {
    notes_.is_changed = true;
    if (const std::string_view of_items = out.type ? item_enum_type_of(*out.type) : ""; !of_items.empty())
      return {syntax_.make(quote_text(fmt::format("{}[]", of_items)))};
    const std::string_view labels = find_enum_type(out);
    return {syntax_.make(quote_text(labels.empty() ? find_source_type(out) : labels))};
  }
  if (found.name == cast_marker) out.expression = choose(remove_padding(syntax_, out), out.expression);
  // The marker stays, because the result may become a view, which is planned again.
  out.expression = syntax_.make(make_marker(found.name, "$1"), {out.expression});
  if (found.name == cast_marker)
    return {
        .expression = out.expression, .is_null = out.is_null, .is_double = has_doubles(out), .marked_type = out.type};
  if (found.name == guarded_marker) return {out.expression};
  out.type = make_type({.name = out.type ? out.type->name : "", .content = found.content});
  return out;
}

traced_value expression_tracer::trace_case(const tree& expression) {
  if (const marker found = read_marker(expression); !found.name.empty()) return trace_marker(found);
  std::vector<traced_value> results = {trace(expression["else_expr"])};
  const tree checks = map_members(expression["case_checks"], [&](const tree& check) {
    const tree result = results.emplace_back(trace(check["then_expr"])).expression;
    return with(with(check, "when_expr", adapt(check["when_expr"])), "then_expr", result);
  });
  note_rounded_choices(results, notes_);
  traced_value out = merge_values(results);
  out.expression = with(with(expression, "case_checks", checks), "else_expr", results[0].expression);
  return out;
}

traced_value expression_tracer::trace_cast(const tree& cast) {
  if (const std::string_view literal = string_literal(cast["child"]).text(); literal.starts_with(clock_prefix)) {
    return {syntax_.make(std::string(literal.substr(clock_prefix.size())))};
  }
  if (const tree& inner = cast["child"]; inner["class"].text() == "CAST" && names_marked_text(inner["type_expr"]) &&
                                         read_marker(inner["child"]).name == number_marker) {
    const tree text = syntax_.make(make_marker(cast_marker, "$1"), {rules_.number_text(trace(inner["child"]))});
    return {.expression = choose(with(cast, "child", text), cast), .type = read_cast_type(cast["type_expr"])};
  }
  traced_value operand = trace(cast["child"]);
  // The cast that `x IN (SELECT ...)` has got would round before this one.
  if (operand.uncast && operand.uncast->is(type_kind::json) && cast["child"]["class"].text() == "CAST" &&
      fold_case(cast["child"]["type_expr"]["type_name"].text()) == "bigint") {
    operand = traced_value(*operand.uncast);
  }
  const std::string target = fold_case(cast["type_expr"]["type_name"].text());
  const bool is_loose = target == loose_text_type;
  if (target == marked_text_type ||
      (is_loose && fold_case(cast["child"]["type_expr"]["type_name"].text()) == marked_text_type)) {
    notes_.is_changed = true;
    operand.uncast = nullptr;
    operand.is_loose = true;
    return operand;
  }
  const bool is_text = is_loose || target == "varchar";
  const shared_type type = read_cast_type(cast["type_expr"]);
  traced_value out{
      .expression = with(with(cast, "child", operand.expression), "type_expr", erase_loose_type(cast["type_expr"])),
      .type = type,
      .is_null = operand.is_null,
      .is_loose = is_loose,
      .is_double = target == "double"};
  out.expression = choose(rules_.cast(out.expression, operand), out.expression);
  if (read_marker(cast["child"]).name == cast_marker) return out;
  // The plan also repeats a function's own type as a cast.
  const bool keeps_type =
      (is_text && (operand.is(type_kind::text) || operand.is_loose)) ||
      (target == "json" && operand.is(type_kind::json)) || (target == "list" && operand.is(type_kind::list)) ||
      (target == "struct" && operand.is(type_kind::structure)) || (target == "map" && operand.is(type_kind::map));
  if (keeps_type) {
    out.type = operand.type;
    if (!type && is_text) out.origin = operand.origin;
  } else if (!is_loose || !(operand.is_null || !string_literal(operand.expression).is_null())) {
    out.uncast = std::make_shared<const traced_value>(operand);
  }
  if ((target == "bigint" || target == "hugeint") && count_integer_bits(find_source_type(operand)) > 0)
    out.type = operand.type;
  out.members = operand.members;
  out.is_record_value = operand.is_record_value && (is_text || target == fold_case(header_type_name));
  if (is_loose && out.uncast) ++notes_.open_casts;
  if (!operand.is_loose || is_text || operand.is_null) return out;
  const bool has_numbers = operand.is(type_kind::text) && is_numeric(operand.type->content);
  if (!target.starts_with("timestamp") || has_numbers) ++notes_.open_casts;
  out.expression = with(cast, "child", rules_.to_time(operand));
  return out;
}

traced_value expression_tracer::trace_operator(const tree& expression) {
  std::vector<traced_value> operands;
  const tree traced = with(expression, "children", map_members(expression["children"], [&](const tree& child) {
                             return operands.emplace_back(trace(child)).expression;
                           }));
  const std::string_view operation = expression["type"].text();
  if (operation == "OPERATOR_COALESCE" || operation == "OPERATOR_TRY") {
    note_rounded_choices(operands, notes_);
    traced_value out = merge_values(operands);
    out.expression = traced;
    return out;
  }
  if (operation == "ARRAY_SLICE" && operands[0].is(type_kind::list))
    return {.expression = traced, .type = operands[0].type};
  if (operation != "COMPARE_IN" && operation != "COMPARE_NOT_IN") return {traced};
  std::vector<tree> equalities;
  bool is_needed = false;
  for (const traced_value& item : std::span(operands).subspan(1)) {
    const auto equality = rules_.compare("COMPARE_EQUAL", operands[0], item);
    is_needed = is_needed || equality;
    equalities.push_back(equality ? *equality : syntax_.make("$1 = $2", {operands[0].expression, item.expression}));
  }
  if (!is_needed) return {traced};
  const tree any =
      equalities.size() == 1 ? equalities[0] : with(syntax_.make("a OR b"), "children", tree::array(equalities));
  return {choose(operation == "COMPARE_IN" ? any : syntax_.make("NOT $1", {any}), traced)};
}

traced_value expression_tracer::trace_comparison(const tree& expression) {
  std::vector<traced_value> operands;
  const tree traced =
      map_members(expression, [&](const tree& one) { return operands.emplace_back(trace(one)).expression; });
  if (operands.size() == 2)
    return {choose(rules_.compare(expression["type"].text(), operands[0], operands[1]), traced)};
  MOLDAU_ASSERT(operands.size() == 3);
  const auto lower = rules_.compare("COMPARE_GREATERTHANOREQUALTO", operands[0], operands[1]);
  const auto upper = rules_.compare("COMPARE_LESSTHANOREQUALTO", operands[0], operands[2]);
  if (!lower && !upper) return {traced};
  const tree& input = operands[0].expression;
  return {choose(syntax_.make("$1 AND $2", {lower.value_or(syntax_.make("$1 >= $2", {input, operands[1].expression})),
                                            upper.value_or(syntax_.make("$1 <= $2", {input, operands[2].expression}))}),
                 traced)};
}

traced_value expression_tracer::trace_function(const tree& expression) {
  std::vector<traced_value> arguments;
  std::vector<tree> expressions;
  for (const tree& argument : expression["arguments"].items()) {
    const tree& given = argument["expression"];
    if (const auto names = given["lhs"]["column_names"].items(); !names.empty() && !arguments.empty())
      define_column("", names.back().text(), {.type = child_type(arguments[0], 0)});
    traced_value& traced = arguments.emplace_back(trace(given));
    if (ignores_padding(expression["function_name"].text()))
      traced.expression = choose(remove_padding(syntax_, traced), traced.expression);
    if (counts_values(expression)) traced.expression = choose(rules_.group_key(traced), traced.expression);
    traced.expression = expressions.emplace_back(choose(rules_.unquote(traced), traced.expression));
  }
  tree bare = with(expression, "arguments", tree());
  if (!expression["partitions"].items().empty()) bare = with(bare, "partitions", tree());
  tree call = with_arguments(
      with(map_members(bare, [&](const tree& member) { return adapt(member); }), "arguments", expression["arguments"]),
      expressions);
  // The order of an aggregate with DISTINCT may use only its arguments.
  if (call["distinct"] == tree(true) && !call["order_bys"].is_null() && !arguments.empty()) {
    const tree& given = expression["arguments"].items()[0]["expression"];
    const tree& source = given["class"].text() == "CAST" ? given["child"] : given;
    if (source["class"].text() == "COLUMN_REF" && trace(source).is(type_kind::json) && given != expressions[0])
      call = with(call, "order_bys", replace_column(call["order_bys"], source["column_names"], expressions[0]));
  }
  if (!expression["partitions"].items().empty()) {
    call = with(call, "partitions", map_members(expression["partitions"], [&](const tree& partition) {
                  const traced_value key = trace(partition);
                  return choose(rules_.group_key(key), key.expression);
                }));
  }
  if (call["start"].text().ends_with("_RANGE") || call["end"].text().ends_with("_RANGE"))
    call = with(call, "orders", use_frame_macros(call["orders"]));
  const std::string_view name = call["function_name"].text();
  traced_value out{.expression = choose(rules_.call_function(call, arguments), call),
                   .type = find_result_type(call, arguments)};
  if (arguments.empty()) return out;
  out.is_loose = arguments[0].is_loose && (passes_first_argument(name) || name == "greatest" || name == "least") &&
                 !out.is(type_kind::list);
  out.is_double = returns_doubles(name, arguments);
  out.is_record_value = arguments[0].is_record_value && (name == "lower" || name == "upper");
  if (name == "row") out.members = std::move(arguments);
  return out;
}

}  // namespace moldau::sql::duck
