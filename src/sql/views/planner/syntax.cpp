#include "sql/views/planner/syntax.hpp"

#include <algorithm>
#include <charconv>

#include "sql/query/names.hpp"
#include "sql/views/errors.hpp"

namespace moldau::views {

void refuse(std::string_view subject, std::string_view remedy) {
  throw error{errc::invalid_request, fmt::format("a view can't {}; {}", subject, remedy)};
}

bool is_any_of(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

std::string text_of(const syntax_tree& tree, const char* member) {
  const auto found = tree.find(member);
  return found != tree.end() && found->is_string() ? found->get<std::string>() : "";
}

std::string function_name(const syntax_tree& tree) {
  return text_of(tree, "class") == "FUNCTION" ? sql::fold_case(text_of(tree, "function_name")) : "";
}

std::vector<syntax_tree> arguments_of(const syntax_tree& call) {
  std::vector<syntax_tree> out;
  for (const syntax_tree& argument : call.at("arguments")) out.push_back(argument.at("expression"));
  return out;
}

std::optional<std::int64_t> read_integer(const syntax_tree& expression) {
  if (text_of(expression, "class") == "CAST") return read_integer(expression.at("child"));
  if (text_of(expression, "class") != "CONSTANT") return std::nullopt;
  const std::string text = text_of(expression.at("literal"), "text");
  std::int64_t number = 0;
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
  return failure == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

void visit_objects(syntax_tree& tree, const std::function<bool(syntax_tree&)>& visit) {
  if (!tree.is_structured() || (tree.is_object() && !visit(tree))) return;
  for (syntax_tree& child : tree) visit_objects(child, visit);
}

bool has_object(const syntax_tree& tree, const std::function<bool(const syntax_tree&)>& matches) {
  if (!tree.is_structured()) return false;
  if (tree.is_object() && matches(tree)) return true;
  return std::any_of(tree.begin(), tree.end(), [&](const syntax_tree& child) { return has_object(child, matches); });
}

syntax_tree make_comparison(std::string_view type, syntax_tree left, syntax_tree right) {
  return {
      {"class", "COMPARISON"}, {"type", type}, {"alias", ""}, {"left", std::move(left)}, {"right", std::move(right)}};
}

std::vector<syntax_tree> split_conjuncts(const syntax_tree& condition) {
  std::vector<syntax_tree> out;
  const std::string type = text_of(condition, "type");
  if (type == "CONJUNCTION_AND") {
    for (const syntax_tree& child : condition.at("children"))
      std::ranges::move(split_conjuncts(child), std::back_inserter(out));
  } else if (type == "COMPARE_BETWEEN") {
    out.push_back(make_comparison("COMPARE_GREATERTHANOREQUALTO", condition.at("input"), condition.at("lower")));
    out.push_back(make_comparison("COMPARE_LESSTHANOREQUALTO", condition.at("input"), condition.at("upper")));
  } else if (!condition.is_null() &&
             !(type == "VALUE_CONSTANT" && text_of(condition.at("literal"), "text") == "true")) {
    out.push_back(condition);
  }
  return out;
}

syntax_tree make_column(std::size_t index) {
  return {{"class", "COLUMN_REF"},
          {"type", "COLUMN_REF"},
          {"alias", ""},
          {"column_names", syntax_tree::array({row_alias, fmt::format("c{}", index)})}};
}

std::string print_column(std::size_t index) {
  return fmt::format("{}.c{}", row_alias, index);
}

std::optional<std::size_t> column_index(const syntax_tree& expression) {
  if (text_of(expression, "class") != "COLUMN_REF") return std::nullopt;
  const syntax_tree& names = expression.at("column_names");
  if (names.size() != 2 || names[0].get<std::string>() != row_alias) return std::nullopt;
  return std::stoul(names[1].get<std::string>().substr(1));
}

std::set<std::size_t> used_columns(const syntax_tree& tree) {
  std::set<std::size_t> out;
  std::ignore = has_object(tree, [&](const syntax_tree& part) {
    if (const auto index = column_index(part)) out.insert(*index);
    return false;
  });
  return out;
}

void renumber_columns(syntax_tree& tree, const std::function<std::size_t(std::size_t)>& new_index) {
  visit_objects(tree, [&](syntax_tree& part) {
    if (const auto index = column_index(part)) part["column_names"] = make_column(new_index(*index))["column_names"];
    return true;
  });
}

bool is_clock(const syntax_tree& expression) {
  if (text_of(expression, "class") != "CAST" || function_name(expression.at("child")) != "lower") return false;
  return has_object(expression, [](const syntax_tree& part) { return text_of(part, "text") == "moldau_clock"; });
}

sql_syntax::sql_syntax(sql::engine& engine) : engine_(engine), empty_query_(parse_query("SELECT *")) {
  const auto functions = value_or_throw(
      engine.fetch_texts("SELECT DISTINCT function_name, function_type FROM duckdb_functions() WHERE function_type = "
                         "'aggregate' OR (function_type = 'scalar' AND stability <> 'CONSISTENT')"));
  for (const auto& row : functions) (row[1] == "aggregate" ? aggregates_ : unstable_).insert(row[0]);
}

syntax_tree sql_syntax::parse_query(const std::string& text) const {
  const auto rows = value_or_throw(engine_.fetch_texts("SELECT json_serialize_sql(" + sql::quote_text(text) + ")"));
  syntax_tree parsed = syntax_tree::parse(rows.at(0).at(0));
  if (parsed.at("error").get<bool>()) throw error{errc::invalid_request, text_of(parsed, "error_message")};
  if (parsed.at("statements").size() != 1) refuse("have several statements, or none", "give it one SELECT");
  // Equal expressions must have equal trees.
  visit_objects(parsed, [](syntax_tree& part) {
    part.erase("query_location");
    part.erase("query_location_length");
    return true;
  });
  return std::move(parsed["statements"][0].at("node"));
}

syntax_tree sql_syntax::parse_expression(std::string_view text) const {
  return parse_query(fmt::format("SELECT {}", text)).at("select_list").at(0);
}

std::string sql_syntax::print_query(const syntax_tree& query) const {
  syntax_tree document = {{"error", false}};
  document["statements"][0] = {{"node", query}, {"named_param_map", syntax_tree::array()}};
  const std::string call = "SELECT json_deserialize_sql(" + sql::quote_text(document.dump()) + ")";
  return value_or_throw(engine_.fetch_texts(call)).at(0).at(0);
}

std::string sql_syntax::print_expression(const syntax_tree& expression) const {
  if (const auto index = column_index(expression)) return print_column(*index);
  if (uses_clock(expression)) {
    refuse("use now() here",
           "its result would change all the time. Compare now() on one side with the row's time on the other, as in "
           "_timestamp > now() - INTERVAL 1 HOUR; for an age, select the row's time, and subtract it when you read the "
           "view");
  }
  syntax_tree query = empty_query_;
  (query["select_list"][0] = expression)["alias"] = "";
  return print_query(query).substr(std::string_view("SELECT ").size());
}

std::string sql_syntax::print_table(const syntax_tree& table) const {
  if (uses_clock(table)) refuse("use now() in a table function or in VALUES", "compare it with a row's time in WHERE");
  syntax_tree query = empty_query_;
  query["from_table"] = table;
  return print_query(query);
}

}  // namespace moldau::views
