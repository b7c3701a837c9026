#include <algorithm>
#include <array>

#include "sql/query/names.hpp"
#include "sql/views/errors.hpp"
#include "sql/views/planner/translator.hpp"
#include "sql/views/sort_key.hpp"

namespace moldau::views {
namespace {

struct known_comparison {
  std::string_view type;
  comparison_kind kind;
  /// With its operands swapped.
  comparison_kind mirrored;
  std::string_view negated_type;
};

constexpr std::array<known_comparison, 6> known_comparisons = {{
    {"COMPARE_LESSTHAN", comparison_kind::less, comparison_kind::greater, "COMPARE_GREATERTHANOREQUALTO"},
    {"COMPARE_LESSTHANOREQUALTO", comparison_kind::less_or_equal, comparison_kind::greater_or_equal,
     "COMPARE_GREATERTHAN"},
    {"COMPARE_GREATERTHAN", comparison_kind::greater, comparison_kind::less, "COMPARE_LESSTHANOREQUALTO"},
    {"COMPARE_GREATERTHANOREQUALTO", comparison_kind::greater_or_equal, comparison_kind::less_or_equal,
     "COMPARE_LESSTHAN"},
    {"COMPARE_EQUAL", comparison_kind::equal, comparison_kind::equal, "COMPARE_NOTEQUAL"},
    {"COMPARE_NOTEQUAL", comparison_kind::not_equal, comparison_kind::not_equal, "COMPARE_EQUAL"},
}};

comparison_kind mirror_comparison(comparison_kind kind) {
  return std::ranges::find(known_comparisons, kind, &known_comparison::kind)->mirrored;
}

bool is_today(const syntax_tree& expression) {
  return text_of(expression, "class") == "CAST" && text_of(expression.at("type_expr"), "type_name") == "DATE" &&
         uses_clock(expression) && used_columns(expression).empty();
}

/// Whether it is a `date_diff` that counts a unit's boundaries between a row's time and one of the clock. That equals
/// the difference of two counts from any fixed time.
bool counts_units_to_clock(const syntax_tree& expression) {
  if (!is_any_of(function_name(expression), {"date_diff", "datediff"})) return false;
  const std::vector<syntax_tree> arguments = arguments_of(expression);
  const bool has_boundaries = has_object(arguments.at(0), [](const syntax_tree& part) {
    std::string unit = sql::fold_case(text_of(part, "text"));
    if (unit.ends_with('s')) unit.pop_back();
    return is_any_of(unit, {"year", "quarter", "month", "day", "hour", "minute", "second"});
  });
  return has_boundaries && used_columns(arguments[0]).empty() &&
         uses_clock(arguments.at(1)) != uses_clock(arguments.at(2)) &&
         used_columns(arguments[uses_clock(arguments[1]) ? 1 : 2]).empty();
}

/// Whether the expression rises with the clock, apart from the steps back that `print_bounds` allows for.
bool rises_with_clock(const syntax_tree& expression) {
  if (is_clock(expression)) return true;
  if (text_of(expression, "class") == "CAST") {
    const std::string type = text_of(expression.at("type_expr"), "type_name");
    return (type.starts_with("TIMESTAMP") || is_any_of(type, {"DATE", "BIGINT", "HUGEINT", "DOUBLE", "DECIMAL"})) &&
           rises_with_clock(expression.at("child"));
  }
  const std::string name = function_name(expression);
  if (counts_units_to_clock(expression)) return rises_with_clock(arguments_of(expression)[2]);
  if (!is_any_of(name, {"+", "-", "*", "/", "//", "epoch", "epoch_ms", "epoch_us", "date_trunc", "time_bucket"}))
    return false;
  const std::vector<syntax_tree> arguments = arguments_of(expression);
  const std::size_t moving = name == "date_trunc" || name == "time_bucket" ? 1 : 0;
  return std::ranges::count_if(arguments, uses_clock) == 1 && (name != "-" || arguments.size() == 2) &&
         rises_with_clock(arguments.at(moving));
}

/// The statement of a `clock` node, which computes the bound and the horizon. A bound can step back: "a month ago"
/// repeats the last day of February, and a local time repeats an hour in autumn.
std::string print_bounds(const sql_syntax& syntax, const syntax_tree& bound, std::string_view time_zone) {
  const auto print_at = [&](std::size_t column) {
    syntax_tree copy = bound;
    visit_objects(copy, [&](syntax_tree& part) {
      if (is_clock(part)) part = make_column(column);
      return true;
    });
    return syntax.print_expression(copy);
  };
  const std::string horizon = rises_with_clock(bound)
                                  ? fmt::format("least({}, {}, {})", print_at(0), print_at(1), print_at(2))
                                  : "NULL::BIGINT";
  return fmt::format(
      "SELECT {}, {}, w FROM (SELECT c0, date_trunc('day', c0) + INTERVAL 1 DAY AS c1, c0 - INTERVAL {} HOUR AS c2, w "
      "FROM moldau_input_0) {}",
      print_at(0), horizon, time_zone == "UTC" ? 0 : 1, row_alias);
}

/// DuckDB normalizes intervals before it compares them.
const syntax_tree& unwrap_interval(const syntax_tree& expression) {
  if (function_name(expression) == "normalized_interval")
    return unwrap_interval(expression.at("arguments").at(0).at("expression"));
  const bool is_cast =
      text_of(expression, "class") == "CAST" && text_of(expression.at("type_expr"), "type_name") == "INTERVAL";
  return is_cast ? unwrap_interval(expression.at("child")) : expression;
}

}  // namespace

bool is_clock_comparison(const syntax_tree& expression) {
  if (std::ranges::count(known_comparisons, text_of(expression, "type"), &known_comparison::type) == 0) return false;
  const bool is_left = uses_clock(expression.at("left"));
  if (is_left == uses_clock(expression.at("right"))) return false;
  const syntax_tree& moving = unwrap_interval(expression.at(is_left ? "left" : "right"));
  return used_columns(moving).empty() || counts_units_to_clock(moving) ||
         (function_name(moving) == "-" &&
          (is_clock(arguments_of(moving).at(0)) || is_today(arguments_of(moving).at(0))));
}

node_id translator::add_clock_columns(node_id input, std::initializer_list<std::vector<syntax_tree>*> expressions) {
  std::map<std::string, std::size_t> columns;
  for (std::vector<syntax_tree>* const list : expressions) {
    for (syntax_tree& expression : *list) {
      visit_objects(expression, [&](syntax_tree& part) {
        if (!is_clock_comparison(part)) return true;
        const auto [known, is_new] = columns.try_emplace(part.dump(), nodes_.width(input));
        if (is_new) input = add_clock_column(input, part);
        const syntax_tree alias = part.at("alias");
        (part = make_column(known->second))["alias"] = alias;
        return false;
      });
    }
  }
  return input;
}

/// At any time, each row is in one of three branches: the comparison holds, it doesn't, or its outcome is null.
node_id translator::add_clock_column(node_id input, const syntax_tree& comparison) {
  syntax_tree negated = comparison;
  negated["type"] =
      std::ranges::find(known_comparisons, text_of(comparison, "type"), &known_comparison::type)->negated_type;
  // Whether the outcome is null doesn't depend on the time.
  syntax_tree at_any_time = comparison;
  visit_objects(at_any_time, [&](syntax_tree& part) {
    if (is_clock(part)) part = syntax_.parse_expression("TIMESTAMPTZ '2000-01-01 00:00:00+00'");
    return true;
  });
  const auto add_outcome = [&](node_id rows, const char* outcome, const std::string& condition = {}) {
    std::vector<term> terms;
    for (std::size_t i = 0; i < nodes_.width(input); ++i) terms.push_back(column_term(i));
    terms.push_back({outcome});
    return nodes_.add_map(rows, terms, {.condition = condition});
  };
  const node_id id = nodes_.add_union(
      {add_outcome(add_clock(input, comparison), "true"), add_outcome(add_clock(input, negated), "false"),
       add_outcome(input, "NULL::BOOLEAN", syntax_.print_expression(at_any_time) + " IS NULL")});
  nodes_[id].unique_keys = nodes_[input].unique_keys;
  return id;
}

node_id translator::add_clock(node_id input, syntax_tree condition) {
  const auto known = std::ranges::find(known_comparisons, text_of(condition, "type"), &known_comparison::type);
  comparison_kind comparison = known->kind;
  syntax_tree& time = condition["left"];
  syntax_tree& bound = condition["right"];
  if (uses_clock(time)) {
    std::swap(time, bound);
    comparison = mirror_comparison(comparison);
  }
  if (const syntax_tree& age = unwrap_interval(bound); function_name(age) == "-" && used_columns(time).empty()) {
    // `limit < now() - t` is `t < now() - limit`. A difference of times counts each day as 24 hours only in UTC.
    const std::vector<syntax_tree> operands = arguments_of(age);
    const std::vector<term> limit = {make_term(time)};
    if (operands.size() == 2 && is_clock(operands[0]) && !used_columns(operands[1]).empty() && time_zone_ == "UTC" &&
        nodes_.find_types(input, limit)[0] == "INTERVAL") {
      bound = syntax_.parse_expression(fmt::format("{} - to_microseconds(epoch_us({}))", clock_marker, limit[0].text));
      time = operands[1];
    }
  }
  if (function_name(bound) == "-" && !used_columns(bound).empty() && is_today(arguments_of(bound).at(0))) {
    // A difference of dates counts days.
    const std::vector<syntax_tree> dates = arguments_of(bound);
    const std::vector<term> of_row = {make_term(dates.at(1))};
    if (nodes_.find_types(input, of_row)[0] == "DATE") {
      bound = syntax_.parse_expression(fmt::format("date_diff('day', {}, NULL)", of_row[0].text));
      bound["arguments"][2]["expression"] = dates[0];
    }
  }
  if (counts_units_to_clock(bound) && !used_columns(bound).empty()) {
    // With `count(x)` for the units since a fixed time, `limit < date_diff(unit, t, now())` is `count(t) + limit <
    // count(now())`, and `limit < date_diff(unit, now(), t)` is `count(t) - limit > count(now())`.
    const std::vector<syntax_tree> arguments = arguments_of(bound);
    const bool is_age = uses_clock(arguments[2]);
    const std::vector<term> of_row = {make_term(arguments[is_age ? 1 : 2])};
    const std::string count = fmt::format("date_diff({}, CAST('2000-01-01' AS {}), ", make_term(arguments[0]).text,
                                          nodes_.find_types(input, of_row)[0]);
    time = syntax_.parse_expression(
        fmt::format("{}{}) {} ({})", count, of_row[0].text, is_age ? '+' : '-', make_term(time).text));
    bound = syntax_.parse_expression(count + "NULL)");
    bound["arguments"][2]["expression"] = arguments[is_age ? 2 : 1];
    if (!is_age) comparison = mirror_comparison(comparison);
  }
  // Printing refuses any other use of the clock.
  if (!used_columns(bound).empty()) std::ignore = syntax_.print_expression(bound);

  const node_id timed = nodes_.add_keyed(input, {make_term(time)}, column_range(0, nodes_.width(input)));
  if (!find_sort_type(nodes_[timed].types[0]))
    refuse(fmt::format("compare now() with a value of type {}", nodes_[timed].types[0]), "compare times or numbers");
  const node_id id = nodes_.add(node_kind::clock, {timed});
  planned_node& made = nodes_[id];
  made.types = nodes_[input].types;
  made.unique_keys = nodes_[input].unique_keys;
  made.comparison = comparison;
  made.sql = print_bounds(syntax_, bound, time_zone_);
  made.origin = made.origin == node_origin::lookup ? node_origin::lookup : node_origin::changing;
  // Even a bound that rises with the clock may step back, so any row may be removed again.
  made.is_append_only = false;
  const bool rises = rises_with_clock(bound);
  made.description = rises ? "now(): keeps each row until the clock has passed it"
                           : fmt::format("now(): keeps every row{}", made.grows ? "; it grows for ever" : "");
  if (comparison == comparison_kind::greater || comparison == comparison_kind::greater_or_equal ||
      comparison == comparison_kind::equal)
    made.grows &= !rises;
  return id;
}

}  // namespace moldau::views
