#include "sql/views/planner/graph.hpp"

#include <algorithm>
#include <numeric>

#include "sql/query/row_query.hpp"
#include "sql/views/errors.hpp"
#include "sql/views/planner/syntax.hpp"

namespace moldau::views {
namespace {

constexpr std::string_view whole_input = "SELECT * FROM moldau_input_0";

std::string print_select_list(std::span<const term> terms) {
  std::string text = "SELECT ";
  for (std::size_t i = 0; i < terms.size(); ++i) text += fmt::format("{} AS c{}, ", terms[i].text, i);
  return text + fmt::format("{}.w FROM (", row_alias);
}

/// Whether values that SQL calls equal can have different bytes.
bool has_several_forms(std::string_view type) {
  return type.contains("DOUBLE") || type.contains("FLOAT") || type.contains("INTERVAL");
}

bool is_stateless_step(const planned_node& one) {
  return one.kind == node_kind::map || one.kind == node_kind::pick;
}

/// Makes `outer` do the work of its input too.
void absorb_input(planned_node& outer, const planned_node& inner) {
  if (outer.kind == node_kind::pick && inner.kind == node_kind::pick) {
    for (std::size_t& column : outer.picked) column = inner.picked.at(column);
  } else {
    outer.kind = node_kind::map;
    outer.picked.clear();
  }
  outer.sql_before += inner.sql_before;
  outer.sql_after = inner.sql_after + outer.sql_after;
  outer.inputs = inner.inputs;
}

}  // namespace

term column_term(std::size_t index) {
  return {print_column(index), index};
}

column_list column_range(std::size_t first, std::size_t count) {
  column_list out(count);
  std::iota(out.begin(), out.end(), first);
  return out;
}

std::string print_columns(std::string_view alias, std::size_t count, std::size_t first_name) {
  std::string text;
  for (std::size_t i = 0; i < count; ++i) text += fmt::format("{}.c{} AS c{}, ", alias, i, first_name + i);
  return text;
}

std::vector<column_list> move_keys(const std::vector<column_list>& keys,
                                   const std::vector<std::optional<std::size_t>>& sources) {
  constexpr std::size_t keys_max = 32;
  std::vector<column_list> out;
  for (const column_list& key : keys) {
    // A column may have several new places, and a later node may keep only one of them.
    std::vector<column_list> moved(1);
    for (const std::size_t column : key) {
      for (const column_list& begun : std::exchange(moved, {})) {
        for (std::size_t place = 0; place < sources.size() && moved.size() < keys_max; ++place) {
          if (sources[place] == column) moved.emplace_back(begun).push_back(place);
        }
      }
    }
    for (column_list& one : moved) {
      std::ranges::sort(one);
      if (out.size() < keys_max) out.push_back(std::move(one));
    }
  }
  return out;
}

node_id graph::add(node_kind kind, std::vector<node_id> inputs) {
  planned_node made{{.kind = kind, .inputs = std::move(inputs), .is_append_only = true}};
  made.origin = node_origin::constant;
  bool has_lookup = false;
  for (const node_id input : made.inputs) {
    made.is_append_only &= nodes_.at(input).is_append_only;
    made.grows |= nodes_[input].grows;
    made.origin = std::max(made.origin, nodes_[input].origin);
    has_lookup |= nodes_[input].origin == node_origin::lookup;
  }
  if (has_lookup && made.origin == node_origin::changing && kind != node_kind::join)
    refuse("use lookup() here", "join it on equal columns, or use latest()");
  nodes_.push_back(std::move(made));
  return nodes_.size() - 1;
}

node_id graph::add_constant(const std::string& query) {
  const node_id id = add(node_kind::constant, {});
  nodes_[id].sql = fmt::format("SELECT *, 1::BIGINT FROM ({})", query);
  nodes_[id].types = value_or_throw(engine_.prepare_rows({nodes_[id].sql}))->output_types();
  return id;
}

std::vector<std::string> graph::find_types(node_id input, std::span<const term> terms) {
  if (!std::ranges::all_of(terms, [](const term& one) { return one.column.has_value(); })) {
    const std::string text = fmt::format("{}{}) {}", print_select_list(terms), whole_input, row_alias);
    return value_or_throw(engine_.prepare_rows({text, {nodes_.at(input).types}}))->output_types();
  }
  std::vector<std::string> types;
  for (const term& one : terms) types.push_back(nodes_.at(input).types.at(*one.column));
  return types;
}

std::vector<column_list> graph::find_unique_keys(const planned_node& input, std::span<const term> terms) const {
  // Each field gets a number after those of the input's columns.
  std::map<std::size_t, std::map<std::string, std::size_t>> fields;
  std::vector<std::optional<std::size_t>> sources;
  for (const term& one : terms) {
    const std::size_t number = input.types.size() + sources.size();
    sources.push_back(one.field ? fields[one.field->first].try_emplace(one.field->second, number).first->second
                                : one.column);
  }
  std::vector<column_list> keys = input.unique_keys;
  for (const auto& [column, numbers] : fields) {
    const auto type = key_types_.find(input.types.at(column));
    if (type == key_types_.end() || type->second != numbers.size()) continue;
    for (std::size_t i = 0, count = keys.size(); i < count; ++i) {
      column_list key = keys[i];
      if (std::erase(key, column) == 0) continue;
      for (const auto& [name, number] : numbers) key.push_back(number);
      keys.push_back(std::move(key));
    }
  }
  return move_keys(keys, sources);
}

node_id graph::add_map(node_id input, std::span<const term> terms, const map_options& options) {
  const node_id id = add(node_kind::map, {input});
  planned_node& made = nodes_[id];
  made.types = find_types(input, terms);
  made.sql_before = print_select_list(terms);
  made.sql_after = fmt::format(") {}{}{}", row_alias, options.condition.empty() ? "" : " WHERE ", options.condition);
  made.is_ordered = nodes_[input].is_ordered;
  std::vector<std::optional<std::size_t>> sources;
  for (const term& one : terms) sources.push_back(one.column);
  if (!options.has_unnest) made.unique_keys = find_unique_keys(nodes_[input], terms);
  if (std::ranges::any_of(std::span(made.types).first(options.key_count), has_several_forms)) {
    made.key_count = options.key_count;
  } else if (options.condition.empty() && std::ranges::count(sources, std::optional<std::size_t>()) == 0) {
    made.kind = node_kind::pick;
    for (const auto& source : sources) made.picked.push_back(*source);
  }
  return id;
}

node_id graph::add_map(node_id input, std::string sql_before, std::string sql_after) {
  const node_id id = add(node_kind::map, {input});
  const std::string text = fmt::format("{}{}{}", sql_before, whole_input, sql_after);
  nodes_[id].types = value_or_throw(engine_.prepare_rows({text, {nodes_[input].types}}))->output_types();
  nodes_[id].sql_before = std::move(sql_before);
  nodes_[id].sql_after = std::move(sql_after);
  return id;
}

node_id graph::add_pick(node_id input, const column_list& columns) {
  return add_keyed(input, {}, columns);
}

node_id graph::add_keyed(node_id input, std::vector<term> keys, const column_list& columns) {
  const std::size_t key_count = keys.size();
  for (const std::size_t column : columns) keys.push_back(column_term(column));
  return add_map(input, keys, {.key_count = key_count});
}

node_id graph::add_union(std::vector<node_id> inputs) {
  const node_id id = add(node_kind::union_all, std::move(inputs));
  nodes_[id].types = nodes_[nodes_[id].inputs.at(0)].types;
  for (const node_id input : nodes_[id].inputs) {
    if (nodes_[input].types != nodes_[id].types)
      refuse("unite columns of different types", "cast them to the same type in each SELECT");
  }
  return id;
}

node_id graph::add_recompute(std::vector<node_id> inputs, std::size_t key_count, std::string query,
                             std::string_view subject) {
  const node_id id = add(node_kind::recompute, std::move(inputs));
  planned_node& made = nodes_[id];
  sql::row_query_text text{query};
  for (const node_id input : made.inputs) {
    const auto types = std::span(nodes_[input].types).subspan(key_count);
    text.input_types.emplace_back(types.begin(), types.end());
  }
  made.types = value_or_throw(engine_.prepare_rows(text))->output_types();
  made.sql = std::move(query);
  made.key_count = key_count;
  made.is_append_only = made.origin == node_origin::constant;
  made.description =
      fmt::format("{}: keeps every row, and recomputes {} after each change{}", subject,
                  key_count == 0 ? "the whole result" : "the changed groups", made.grows ? "; it grows for ever" : "");
  return id;
}

std::vector<planned_node> graph::finish(node_id result) const {
  std::vector<planned_node> all(nodes_.begin(), nodes_.begin() + static_cast<std::ptrdiff_t>(result) + 1);
  std::vector<std::size_t> readers(all.size());
  readers[result] = 1;
  for (node_id id = result + 1; id-- > 0;) {
    if (readers[id] == 0) continue;
    for (const node_id input : all[id].inputs) ++readers[input];
  }
  for (node_id id = 0; id <= result; ++id) {
    if (readers[id] == 0 || !is_stateless_step(all[id])) continue;
    const node_id input = all[id].inputs[0];
    if (readers[input] != 1 || !is_stateless_step(all[input])) continue;
    absorb_input(all[id], all[input]);
    readers[input] = 0;
  }
  std::vector<planned_node> kept;
  std::vector<node_id> new_ids(all.size());
  for (node_id id = 0; id <= result; ++id) {
    if (readers[id] == 0) continue;
    planned_node& one = all[id];
    for (node_id& input : one.inputs) input = new_ids[input];
    if (one.kind == node_kind::pick && one.picked == column_range(0, kept[one.inputs[0]].types.size()) &&
        id != result) {
      new_ids[id] = one.inputs[0];
      continue;
    }
    if (one.kind == node_kind::map) one.sql = fmt::format("{}{}{}", one.sql_before, whole_input, one.sql_after);
    new_ids[id] = kept.size();
    kept.push_back(std::move(one));
  }
  return kept;
}

}  // namespace moldau::views
