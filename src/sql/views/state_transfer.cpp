#include "sql/views/state_transfer.hpp"

#include <algorithm>

#include "sql/views/lineage.hpp"
#include "sql/views/sort_key.hpp"
#include "sql/views/type_dependence.hpp"

namespace moldau::views {
namespace {

bool is_exact_sum(call_kind kind) {
  return kind == call_kind::sum || kind == call_kind::average;
}

bool is_float_sum(call_kind kind) {
  return kind == call_kind::float_sum || kind == call_kind::float_average;
}

class transfer_planner {
 public:
  transfer_planner(const named_plan& before, const named_plan& after, bool is_same_query)
      : before_(before),
        after_(after),
        is_same_query_(is_same_query),
        old_nodes_(read_nodes(before.planned.operators)),
        new_nodes_(read_nodes(after.planned.operators)) {}

  std::optional<state_transfer> make() {
    for (std::size_t i = 0; i < new_nodes_.size(); ++i) {
      const std::optional<bool> is_complete = add_node(i);
      if (!is_complete) return std::nullopt;
      is_complete_.push_back(*is_complete);
    }
    out_.needs_row_count = !is_complete_.back() && is_same_query_ && ends_with_imported_join();
    return is_complete_.back() || out_.needs_row_count ? std::optional(std::move(out_)) : std::nullopt;
  }

 private:
  [[nodiscard]] bool ends_with_imported_join() const {
    std::size_t index = new_nodes_.size() - 1;
    while (new_nodes_[index].kind == node_kind::map || new_nodes_[index].kind == node_kind::pick)
      index = new_nodes_[index].inputs[0];
    return new_nodes_[index].kind == node_kind::join && out_.nodes.contains(index);
  }

  /// Returns whether the node gives all of its rows again during the transfer; nothing if it can't get its state.
  std::optional<bool> add_node(std::size_t index) {
    const node& one = new_nodes_[index];
    if (one.kind == node_kind::input) {
      if (after_.planned.inputs[one.source].mode == input_mode::records) return false;
      return add_table(index) ? std::optional(true) : std::nullopt;
    }
    node_transfer how;
    for (const std::size_t input : one.inputs) how.is_stored.push_back(!is_complete_[input]);
    // A lookup would join earlier rows with the table's present ones.
    if (one.is_lookup) return one.remembers_matches || how.is_stored[1] ? std::nullopt : std::optional(false);
    const bool has_all_rows = !std::ranges::contains(how.is_stored, true);
    // The earlier state would have other values than the new plan gives for the same records.
    if (!has_all_rows && one.kind == node_kind::map &&
        depends_on_types(one, new_nodes_[one.inputs[0]].types.size(), find_widened_cells(one.inputs[0])))
      return std::nullopt;
    if (has_all_rows || one.kind <= node_kind::union_all) return has_all_rows;
    if (!(is_same_query_ ? match_by_place(index, how) : match_by_lineage(index, how))) return std::nullopt;
    out_.nodes[index] = how;
    // These two forget rows that they have passed on: those below the horizon, and those whose key is null.
    if (one.kind == node_kind::clock) {
      return one.comparison == comparison_kind::greater || one.comparison == comparison_kind::greater_or_equal ||
             one.comparison == comparison_kind::equal;
    }
    return one.kind != node_kind::join || one.join == join_kind::inner || one.join == join_kind::semi ||
           (!how.is_stored[0] && one.join != join_kind::full);
  }

  [[nodiscard]] std::vector<widened_cell> find_widened_cells(std::size_t index) const {
    const node& one = new_nodes_[index];
    std::vector<widened_cell> out;
    if (one.kind != node_kind::input) {
      // Any number that can have a fraction may come from a widened cell.
      std::optional<bool> was_whole;
      for (const std::size_t input : one.inputs) {
        for (const widened_cell& cell : find_widened_cells(input))
          was_whole = was_whole.value_or(false) || cell.was_whole;
      }
      for (std::size_t i = 0; was_whole && i < one.types.size(); ++i) {
        if (can_have_fraction(one.types[i])) out.push_back({i, one.types[i], *was_whole});
      }
      return out;
    }
    const auto old = find_old_input(one.source);
    const std::vector<std::string>& known = before_.input_columns[one.source];
    for (std::size_t i = 0; old != old_nodes_.end() && i < one.types.size(); ++i) {
      const auto name = std::ranges::find(known, after_.input_columns[one.source][i]);
      if (name == known.end()) continue;
      const std::string& before = old->types[static_cast<std::size_t>(name - known.begin())];
      // Text that becomes a number had only nulls.
      if (before != one.types[i] && before != "VARCHAR") out.push_back({i, one.types[i], before.contains("BIGINT")});
    }
    return out;
  }

  [[nodiscard]] std::vector<node>::const_iterator find_old_input(std::size_t source) const {
    return std::ranges::find_if(old_nodes_,
                                [&](const node& one) { return one.kind == node_kind::input && one.source == source; });
  }

  bool add_table(std::size_t index) {
    const std::size_t source = new_nodes_[index].source;
    const auto old = find_old_input(source);
    if (old == old_nodes_.end()) return false;
    node_transfer how{.source = static_cast<std::size_t>(old - old_nodes_.begin())};
    const std::vector<std::string>& known = before_.input_columns[source];
    for (const std::string& name : after_.input_columns[source]) {
      how.cells.push_back(static_cast<std::size_t>(std::ranges::find(known, name) - known.begin()));
      if (how.cells.back() == known.size()) return false;
    }
    out_.nodes[index] = std::move(how);
    return true;
  }

  /// Wider types change the casts in a plan, but not its stateful nodes.
  bool match_by_place(std::size_t index, node_transfer& how) const {
    const auto list_stateful = [](const std::vector<node>& all) {
      std::vector<std::size_t> out;
      for (std::size_t i = 0; i < all.size(); ++i) {
        if (all[i].kind > node_kind::union_all) out.push_back(i);
      }
      return out;
    };
    const std::vector<std::size_t> olds = list_stateful(old_nodes_);
    const std::vector<std::size_t> news = list_stateful(new_nodes_);
    const auto is_alike = [&](std::size_t a, std::size_t b) {
      const node& old = old_nodes_[a];
      const node& now = new_nodes_[b];
      return old.kind == now.kind && old.key_count == now.key_count && old.join == now.join &&
             old.comparison == now.comparison && old.is_append_only == now.is_append_only &&
             old.types.size() == now.types.size() && old.inputs.size() == now.inputs.size();
    };
    if (!std::ranges::equal(olds, news, is_alike)) return false;
    how.source = olds[static_cast<std::size_t>(std::ranges::find(news, index) - news.begin())];
    const node& old = old_nodes_[how.source];
    const node& now = new_nodes_[index];
    const auto& old_types = old_nodes_[old.inputs[0]].types;
    const auto& new_types = new_nodes_[now.inputs[0]].types;
    for (std::size_t i = 0; i < now.calls.size(); ++i) {
      const call_kind kind = old.calls[i].kind;
      if (kind != now.calls[i].kind && !(is_exact_sum(kind) && is_float_sum(now.calls[i].kind))) return false;
      how.calls.emplace_back(i);
      if (kind != call_kind::first) continue;
      // Only the sort key has the value by which `arg_max` has chosen. Text that becomes a number had only nulls.
      const std::string& type = old_types[old.key_count + old.calls[i].order.column];
      if (type != new_types[now.key_count + now.calls[i].order.column] && type != "VARCHAR" &&
          old.calls[i].order.column != old.calls[i].argument && find_sort_type(type) != sort_type::signed_integer) {
        return false;
      }
    }
    if (now.kind == node_kind::clock && find_sort_type(old_types[0]) != sort_type::signed_integer) return false;
    return now.kind == node_kind::aggregate ||
           std::ranges::equal(old.inputs, now.inputs, [&](std::size_t a, std::size_t b) {
             return old_nodes_[a].types.size() == new_nodes_[b].types.size();
           });
  }

  /// Finds an aggregate or a `top` of the same rows with the same groups.
  bool match_by_lineage(std::size_t index, node_transfer& how) {
    const node& now = new_nodes_[index];
    const auto wanted = trace_lineage(new_nodes_, now.inputs[0], after_.input_columns);
    if ((now.kind != node_kind::aggregate && now.kind != node_kind::top) || !wanted) return false;
    for (how.source = 0; how.source < old_nodes_.size(); ++how.source) {
      const node& old = old_nodes_[how.source];
      if (old.kind != now.kind || old.key_count != now.key_count) continue;
      const auto known = trace_lineage(old_nodes_, old.inputs[0], before_.input_columns);
      if (known && known->rows == wanted->rows &&
          std::ranges::equal(std::span(known->cells).first(now.key_count),
                             std::span(wanted->cells).first(now.key_count)) &&
          (now.kind == node_kind::top ? match_cells(old, *known, index, *wanted, how)
                                      : match_calls(old, *known, index, *wanted, how))) {
        return true;
      }
    }
    return false;
  }

  bool match_cells(const node& old, const lineage& known, std::size_t index, const lineage& wanted,
                   node_transfer& how) {
    const node& now = new_nodes_[index];
    const auto is_same_order = [&](const sort_column& a, const sort_column& b) {
      return a.is_descending == b.is_descending && a.has_nulls_first == b.has_nulls_first &&
             known.cells.at(old.key_count + a.column) == wanted.cells.at(now.key_count + b.column);
    };
    if (old.offset != now.offset || old.limit != now.limit || old.rank != now.rank ||
        !std::ranges::equal(old.order, now.order, is_same_order))
      return false;
    how.cells.clear();
    bool has_unknown = false;
    for (const std::string& cell : wanted.cells) {
      const auto found = std::ranges::find(known.cells, cell);
      if (found == known.cells.end() && !passes_null(new_nodes_, index, how.cells.size() - now.key_count)) return false;
      has_unknown |= found == known.cells.end();
      how.cells.push_back(static_cast<std::size_t>(found - known.cells.begin()));
    }
    out_.has_unknown_cells |= has_unknown;
    return true;
  }

  bool match_calls(const node& old, const lineage& known, std::size_t index, const lineage& wanted,
                   node_transfer& how) {
    const node& now = new_nodes_[index];
    const auto is_same_cell = [&](std::size_t a, std::size_t b) {
      return known.cells.at(old.key_count + a) == wanted.cells.at(now.key_count + b);
    };
    // A sum and an average have the same state, which includes a count.
    const auto has_value = [&](const aggregate_call& a, const aggregate_call& b) {
      if (a.kind == call_kind::count_rows || b.kind == call_kind::count_rows) return a.kind == b.kind;
      if (a.is_distinct != b.is_distinct || !is_same_cell(a.argument, b.argument)) return false;
      if (a.kind == call_kind::first || b.kind == call_kind::first) {
        return a.kind == b.kind && a.order.is_descending == b.order.is_descending &&
               is_same_cell(a.order.column, b.order.column);
      }
      return b.kind == call_kind::count || (is_exact_sum(a.kind) && is_exact_sum(b.kind)) ||
             (is_float_sum(a.kind) && is_float_sum(b.kind));
    };
    how.calls.clear();
    bool has_unknown = false;
    for (const aggregate_call& call : now.calls) {
      const auto found = std::ranges::find_if(old.calls, [&](const auto& one) { return has_value(one, call); });
      how.calls.emplace_back();
      if (found != old.calls.end()) how.calls.back() = static_cast<std::size_t>(found - old.calls.begin());
      if (found != old.calls.end() || call.kind == call_kind::count_rows) continue;
      if (!passes_null(new_nodes_, index, now.key_count + how.calls.size() - 1)) return false;
      has_unknown = true;
    }
    // An aggregate that takes the place of another would turn a history into nulls.
    const auto is_kept = [&](const aggregate_call& one) {
      return std::ranges::any_of(now.calls, [&](const auto& call) {
        return has_value(one, call) && (call.kind != call_kind::count || one.kind == call.kind);
      });
    };
    if (has_unknown && !std::ranges::all_of(old.calls, is_kept)) return false;
    out_.has_unknown_values |= has_unknown;
    return true;
  }

  const named_plan& before_;
  const named_plan& after_;
  bool is_same_query_;
  std::vector<node> old_nodes_;
  std::vector<node> new_nodes_;
  std::vector<bool> is_complete_;
  state_transfer out_;
};

}  // namespace

std::optional<state_transfer> plan_transfer(const named_plan& before, const named_plan& after, bool is_same_query) {
  return transfer_planner(before, after, is_same_query).make();
}

}  // namespace moldau::views
