#include <fmt/ranges.h>

#include <algorithm>

#include "sql/query/names.hpp"
#include "sql/views/errors.hpp"
#include "sql/views/planner/translator.hpp"

namespace moldau::views {

struct translator::join_parts {
  node_id left = 0;
  node_id right = 0;
  /// In DuckDB's words, such as `LEFT`.
  std::string type;
  bool is_asof = false;
  /// Over the left side's columns, and then the right side's.
  std::vector<syntax_tree> conjuncts = {};

  // `find_keys` divides the conjuncts among these. Each key counts its own side's columns.
  std::vector<syntax_tree> left_keys = {};
  std::vector<syntax_tree> right_keys = {};
  std::vector<bool> matches_null = {};
  std::vector<syntax_tree> others = {};

  [[nodiscard]] bool has_right_columns() const { return !is_any_of(type, {"SEMI", "ANTI", "MARK"}); }
};

namespace {

constexpr std::string_view mark_name = "__mark_join_marker";

join_kind to_join_kind(std::string_view type) {
  static const std::map<std::string_view, join_kind> kinds = {
      {"INNER", join_kind::inner}, {"LEFT", join_kind::left}, {"FULL", join_kind::full}, {"OUTER", join_kind::full},
      {"SEMI", join_kind::semi},   {"ANTI", join_kind::anti}, {"MARK", join_kind::mark}, {"SINGLE", join_kind::single}};
  return kinds.at(type);
}

/// Whether a row of the other side matches at most one row of this side.
bool is_unique_on(const planned_node& side, std::span<const syntax_tree> keys) {
  std::vector<std::optional<std::size_t>> columns;
  for (const syntax_tree& key : keys) columns.push_back(column_index(key));
  return !move_keys(side.unique_keys, columns).empty();
}

}  // namespace

table_scope translator::translate_join(const syntax_tree& join) {
  table_scope scope = translate_table(join.at("left"));
  const std::size_t left_width = scope.names.size();
  const syntax_tree& right_table = join.at("right");
  if (text_of(right_table, "type") == "TABLE_FUNCTION" && join.at("condition").is_null()) {
    if (const syntax_tree resolved = resolve(right_table, scope); !used_columns(resolved).empty()) {
      scope.rows = add_table_function(scope.rows, resolved);
      for (const syntax_tree& name : right_table.at("column_name_alias"))
        scope.names.emplace_back(text_of(right_table, "alias"), name.get<std::string>());
      return scope;
    }
  }
  if (!is_any_of(text_of(join, "ref_type"), {"REGULAR", "CROSS", "ASOF"}))
    refuse(fmt::format("have a {} join", text_of(join, "ref_type")), "join on columns");
  const table_scope right = translate_table(right_table);
  scope.names.insert(scope.names.end(), right.names.begin(), right.names.end());
  const join_parts parts{scope.rows, right.rows, text_of(join, "join_type"), text_of(join, "ref_type") == "ASOF",
                         split_conjuncts(resolve(join.at("condition"), scope))};
  const auto lateral = add_lateral_join(parts);
  scope.rows = lateral ? *lateral : add_join(parts);
  if (parts.type.starts_with("RIGHT_")) scope.names = right.names;
  if (!parts.has_right_columns()) scope.names.resize(left_width);
  if (parts.type == "MARK") scope.names.emplace_back("", mark_name);
  return scope;
}

node_id translator::add_table_function(node_id input, const syntax_tree& table) {
  const syntax_tree& call = table.at("function");
  const std::size_t width = nodes_.width(input);
  const std::size_t added = table.at("column_name_alias").size();
  const bool has_ordinality = text_of(table, "with_ordinality") == "WITH_ORDINALITY";
  const std::string columns = "SELECT " + print_columns(row_alias, width);
  if (function_name(call) == "unnest" && !has_ordinality && added == 1 && call.at("arguments").size() == 1) {
    const std::string list = syntax_.print_expression(arguments_of(call)[0]);
    return nodes_.add_map(input, fmt::format("{}unnest({}) AS c{}, w FROM (", columns, list, width),
                          fmt::format(") {}", row_alias));
  }
  return nodes_.add_map(
      input, fmt::format("{}{}w FROM (", columns, print_columns("f", added, width)),
      fmt::format(") {}, {}{} f(c{})", row_alias, syntax_.print_expression(call),
                  has_ordinality ? " WITH ORDINALITY" : "", fmt::join(column_range(0, added), ", c")));
}

std::string translator::print_join(const join_parts& join, std::string_view left, std::string_view right) const {
  const std::size_t left_width = nodes_.width(join.left);
  std::string condition = join.conjuncts.empty() ? "true" : "";
  for (syntax_tree conjunct : join.conjuncts) {
    visit_objects(conjunct, [&](syntax_tree& part) {
      if (const auto column = column_index(part)) {
        const bool is_left = *column < left_width;
        part["column_names"] = syntax_tree::array(
            {is_left ? "moldau_left" : "moldau_right", fmt::format("c{}", is_left ? *column : *column - left_width)});
      }
      return true;
    });
    condition += (condition.empty() ? "" : " AND ") + syntax_.print_expression(conjunct);
  }
  std::string columns = print_columns("moldau_left", left_width);
  if (join.has_right_columns()) columns += print_columns("moldau_right", nodes_.width(join.right), left_width);
  const bool is_full = to_join_kind(join.type) == join_kind::full;
  const std::string keywords = join.type == "SINGLE" ? "JOIN BY (TYPE SINGLE)"
                               : is_full             ? "FULL JOIN"
                                                     : join.type + " JOIN";
  return fmt::format("SELECT {}{} AS w FROM {} moldau_left {}{} {} moldau_right ON {}", columns,
                     is_full ? "coalesce(moldau_left.w, moldau_right.w)" : "moldau_left.w", left,
                     join.is_asof ? "ASOF " : "", keywords, right, condition);
}

/// If the right side is computed from the left side's values alone, as for `unnest`, each step can join its own rows.
std::optional<node_id> translator::add_lateral_join(const join_parts& join) {
  if (!is_any_of(join.type, {"INNER", "LEFT", "SINGLE"}) || join.is_asof ||
      std::ranges::any_of(join.conjuncts, uses_clock))
    return std::nullopt;
  std::string before;
  std::string after;
  node_id source = join.right;
  for (; !outer_values_.contains(source); source = nodes_[source].inputs[0]) {
    if (nodes_[source].kind != node_kind::map && nodes_[source].kind != node_kind::pick) return std::nullopt;
    before += nodes_[source].sql_before;
    after.insert(0, nodes_[source].sql_after);
  }
  const outer_values& values = outer_values_.at(source);
  if (values.outer != join.left) return std::nullopt;
  const std::string outer = fmt::format("moldau_outer_{}", join.left);
  std::string columns;
  for (std::size_t i = 0; i < values.columns.size(); ++i)
    columns += fmt::format("o.c{} AS c{}, ", values.columns[i], i);
  const std::string right =
      fmt::format("({}SELECT DISTINCT {}0::BIGINT AS w FROM {} o{})", before, columns, outer, after);
  // The engine defines the input in the outermost `WITH`, after any other table there.
  return nodes_.add_map(join.left, fmt::format("FROM (WITH {} AS MATERIALIZED (", outer),
                        fmt::format(") {})", print_join(join, outer, right)));
}

void translator::find_keys(join_parts& join) {
  const std::size_t left_width = nodes_.width(join.left);
  const auto is_left = [&](const syntax_tree& tree) {
    return std::ranges::all_of(used_columns(tree), [&](std::size_t column) { return column < left_width; });
  };
  const auto is_right = [&](const syntax_tree& tree) {
    return std::ranges::all_of(used_columns(tree), [&](std::size_t column) { return column >= left_width; });
  };
  const auto to_right = [&](syntax_tree tree) {
    renumber_columns(tree, [&](std::size_t column) { return column - left_width; });
    return tree;
  };
  // A condition on one side is a filter, unless that side keeps its rows without a match.
  std::vector<syntax_tree> left_filters;
  std::vector<syntax_tree> right_filters;
  for (syntax_tree& conjunct : std::exchange(join.conjuncts, {})) {
    if (is_right(conjunct) && !is_any_of(join.type, {"FULL", "OUTER", "MARK"})) {
      right_filters.push_back(to_right(conjunct));
    } else if (is_left(conjunct) && is_any_of(join.type, {"INNER", "SEMI"})) {
      left_filters.push_back(std::move(conjunct));
    } else {
      join.conjuncts.push_back(std::move(conjunct));
    }
  }
  join.left = add_filter(join.left, left_filters);
  join.right = add_filter(join.right, right_filters);

  for (syntax_tree conjunct : join.conjuncts) {
    const std::string type = text_of(conjunct, "type");
    if (is_any_of(type, {"COMPARE_EQUAL", "COMPARE_NOT_DISTINCT_FROM"}) && !uses_clock(conjunct)) {
      if (!is_left(conjunct["left"]) || !is_right(conjunct["right"])) std::swap(conjunct["left"], conjunct["right"]);
      if (is_left(conjunct["left"]) && is_right(conjunct["right"])) {
        join.left_keys.push_back(conjunct["left"]);
        join.right_keys.push_back(to_right(conjunct["right"]));
        join.matches_null.push_back(type != "COMPARE_EQUAL");
        continue;
      }
    }
    join.others.push_back(std::move(conjunct));
  }
  const auto left_types = nodes_.find_types(join.left, make_terms(join.left_keys));
  const auto right_types = nodes_.find_types(join.right, make_terms(join.right_keys));
  if (const auto [left, right] = std::ranges::mismatch(left_types, right_types); left != left_types.end())
    refuse(fmt::format("join {} with {}", *left, *right), "cast both to the same type");
}

node_id translator::add_swapped_join(join_parts join) {
  const std::size_t left_width = nodes_.width(join.left);
  const std::size_t right_width = nodes_.width(join.right);
  std::swap(join.left, join.right);
  if (join.type != "INNER") join.type = join.type == "RIGHT" ? "LEFT" : join.type.substr(join.type.find('_') + 1);
  for (syntax_tree& conjunct : join.conjuncts) {
    renumber_columns(
        conjunct, [&](std::size_t column) { return column < left_width ? column + right_width : column - left_width; });
  }
  const node_id joined = add_join(join);
  if (!join.has_right_columns()) return joined;
  column_list picked = column_range(right_width, left_width);
  for (std::size_t i = 0; i < right_width; ++i) picked.push_back(i);
  return nodes_.add_pick(joined, picked);
}

node_id translator::add_join(join_parts join) {
  if (join.is_asof && !is_any_of(join.type, {"INNER", "LEFT"}))
    refuse("have this kind of ASOF JOIN", "use ASOF JOIN or ASOF LEFT JOIN");
  // A lookup table belongs on the right.
  const bool is_table_left = nodes_[join.left].origin < nodes_[join.right].origin;
  if (join.type.starts_with("RIGHT") || (join.type == "INNER" && is_table_left && !join.is_asof))
    return add_swapped_join(std::move(join));
  find_keys(join);
  if (join.type == "MARK") return add_membership_test(join);
  if (join.is_asof || (join.type != "INNER" && !join.others.empty())) return add_recomputed_join(join);
  return add_filter(add_keyed_join(join), join.others);
}

node_id translator::add_keyed_join(const join_parts& join) {
  const planned_node& left = nodes_[join.left];
  const planned_node& right = nodes_[join.right];
  const join_kind kind = to_join_kind(join.type);
  const bool has_lookup = std::min(left.origin, right.origin) == node_origin::lookup && left.origin != right.origin;
  if (has_lookup && (left.origin == node_origin::lookup || kind == join_kind::full))
    refuse("keep the rows of lookup() that have no match",
           "put it on the right of a JOIN or LEFT JOIN, or use latest()");
  const std::size_t left_width = left.types.size();
  const std::size_t right_width = join.has_right_columns() ? right.types.size() : 0;
  const node_id keyed_left = nodes_.add_keyed(join.left, make_terms(join.left_keys), column_range(0, left_width));
  const node_id keyed_right = nodes_.add_keyed(join.right, make_terms(join.right_keys), column_range(0, right_width));
  const node_id id = nodes_.add(node_kind::join, {keyed_left, keyed_right});
  planned_node& made = nodes_[id];
  made.join = kind;
  made.key_count = join.left_keys.size();
  made.matches_null = join.matches_null;
  made.types = left.types;
  if (join.has_right_columns()) made.types.insert(made.types.end(), right.types.begin(), right.types.end());
  if (kind == join_kind::mark) made.types.emplace_back("BOOLEAN");
  // A constant table never changes, so the other side needn't be stored either.
  made.is_lookup = has_lookup || (right.origin == node_origin::constant && kind != join_kind::full);
  made.remembers_matches = has_lookup && !left.is_append_only;
  if (made.is_lookup) {
    made.is_append_only = left.is_append_only;
    made.description = fmt::format("lookup join: keeps {}", made.remembers_matches ? "both sides" : "only the table");
  } else {
    made.is_append_only &= kind == join_kind::inner || kind == join_kind::semi;
    made.description = fmt::format("{} join{}: keeps both sides", sql::fold_case(join.type),
                                   made.key_count == 0 ? " without equal columns" : "");
  }
  if (made.grows && (!made.is_lookup || made.remembers_matches)) made.description += "; it grows for ever";
  if (!join.has_right_columns()) made.grows = left.grows;

  if (kind == join_kind::full) return id;
  if (!join.has_right_columns() || kind == join_kind::single || is_unique_on(right, join.right_keys))
    made.unique_keys = left.unique_keys;
  // A lookup can join the versions of one table row with different left rows, but never with the same one.
  const bool keeps_right_keys = kind == join_kind::inner && !has_lookup && is_unique_on(left, join.left_keys);
  for (column_list key : join.has_right_columns() ? right.unique_keys : std::vector<column_list>()) {
    for (std::size_t& column : key) column += left_width;
    if (keeps_right_keys) made.unique_keys.push_back(key);
    if (left.unique_keys.empty()) continue;
    key.insert(key.begin(), left.unique_keys[0].begin(), left.unique_keys[0].end());
    made.unique_keys.push_back(std::move(key));
  }
  return id;
}

/// `EXISTS` and `IN`. Without a match, `x IN (...)` is null if the list has a null, or if x is null and the list isn't
/// empty. A second join finds those cases.
node_id translator::add_membership_test(const join_parts& join) {
  const auto compared = std::ranges::count(join.matches_null, false);
  if (!join.others.empty() || compared > 1)
    refuse("evaluate ANY, ALL, or IN with several columns, on this subquery", "write it with EXISTS, min or max");
  const node_id matched = add_keyed_join(join);
  if (compared == 0) return matched;

  const auto place = static_cast<std::size_t>(std::ranges::find(join.matches_null, false) - join.matches_null.begin());
  std::vector<term> terms = make_terms(join.right_keys);
  const std::string is_null = terms[place].text + " IS NULL";
  terms[place] = {"true"};
  const node_id for_null = nodes_.add_map(join.right, terms);
  terms[place] = {"false"};
  const node_id for_value = nodes_.add_map(join.right, terms, {.condition = is_null});
  join_parts unknown = join;
  unknown.left = matched;
  unknown.right = nodes_.add_union({for_null, for_value});
  for (std::size_t i = 0; i < terms.size(); ++i) unknown.right_keys[i] = make_column(i);
  unknown.left_keys[place] = syntax_.parse_expression("NULL IS NULL");
  unknown.left_keys[place]["children"][0] = join.left_keys[place];

  const std::size_t width = nodes_.width(join.left);
  terms.clear();
  for (std::size_t i = 0; i < width; ++i) terms.push_back(column_term(i));
  terms.push_back(
      {fmt::format("CASE WHEN {} THEN true WHEN NOT {} THEN false END", print_column(width), print_column(width + 1))});
  return nodes_.add_map(add_keyed_join(unknown), terms);
}

node_id translator::add_recomputed_join(const join_parts& join) {
  const node_id left =
      nodes_.add_keyed(join.left, make_terms(join.left_keys), column_range(0, nodes_.width(join.left)));
  const node_id right =
      nodes_.add_keyed(join.right, make_terms(join.right_keys), column_range(0, nodes_.width(join.right)));
  const node_id id =
      nodes_.add_recompute({left, right}, join.left_keys.size(), print_join(join, "moldau_input_0", "moldau_input_1"),
                           sql::fold_case(join.is_asof ? "ASOF" : join.type) + " join");
  if (join.is_asof || !join.has_right_columns() || join.type == "SINGLE")
    nodes_[id].unique_keys = nodes_[join.left].unique_keys;
  return id;
}

}  // namespace moldau::views
