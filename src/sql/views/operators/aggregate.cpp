#include "sql/views/operators/accumulator.hpp"
#include "sql/views/operators/bag.hpp"

namespace moldau::views {
namespace {

/// A group's value is its number of rows and its accumulators. Distinct values have a count under a key of their own.
/// Unless the input only grows, `first` keeps all candidates in a bag, for the time when the first one is removed.
class aggregate_operator final : public row_operator {
 public:
  explicit aggregate_operator(const operator_setup& setup)
      : self_(setup.self()),
        is_input_append_only_(setup.input(0).is_append_only),
        groups_prefix_(setup.state_prefix('g')),
        accumulators_(self_.calls.size()) {
    const std::vector<std::string> types = setup.payload_types(0);
    cell_count_ = types.size();
    for (std::size_t i = 0; i < self_.calls.size(); ++i) {
      const aggregate_call& call = self_.calls[i];
      call_prefixes_.push_back(call_prefix(setup, i));
      sort_types_.push_back(call.kind == call_kind::first ? find_sort_type(types.at(call.order.column)) : std::nullopt);
    }
  }

  void step(const step_context& context, std::span<const row_batch* const> inputs, row_batch& out) override {
    const grouped_rows groups(inputs, self_.key_count, self_.has_empty_group && context.is_first);
    for (std::size_t group = 0; group < groups.size(); ++group)
      update_group(context, groups.key(group), groups.rows(group), out);
  }

  void import_state(const import_context& from) override { import_groups(from); }

 private:
  void update_group(const step_context& context, std::string_view key, std::span<const weighted_row> rows,
                    row_batch& out) {
    key_.assign(groups_prefix_).append(key);
    std::int64_t row_count = 0;
    before_.clear();
    std::ranges::fill(accumulators_, accumulator{});
    auto known = context.stored.get(key_);
    const bool existed = known.has_value();
    if (existed) {
      row_count = static_cast<std::int64_t>(sql::take_varint(*known));
      for (std::size_t i = 0; i < accumulators_.size(); ++i) accumulators_[i].take_from(*known, self_.calls[i].kind);
      append_result(before_, key);
    }

    cells_.clear();
    for (const weighted_row& row : rows) {
      row_count += row.weight;
      for (std::string_view rest = row.payload; !rest.empty();) cells_.push_back(sql::take_cell(rest));
    }
    check_count(row_count);
    for (std::size_t i = 0; i < accumulators_.size(); ++i) {
      if (accumulators_[i].count == accumulator::unknown) continue;
      if (self_.calls[i].kind == call_kind::first) {
        update_first(context, i, key, rows);
      } else {
        update_sum(context, i, key, rows);
      }
      check_count(accumulators_[i].count);
    }

    const bool exists = row_count > 0 || self_.has_empty_group;
    value_.clear();
    if (exists) append_result(value_, key);
    if (existed != exists || before_ != value_) {
      if (existed) out.add(before_, -1);
      if (exists) out.add(value_, 1);
    }
    if (!exists) return context.stored.erase(key_);
    value_.clear();
    sql::append_varint(value_, static_cast<std::uint64_t>(row_count));
    for (std::size_t i = 0; i < accumulators_.size(); ++i) accumulators_[i].append_to(value_, self_.calls[i].kind);
    context.stored.put(key_, value_);
  }

  [[nodiscard]] const sql::cell_content& cell(std::size_t row, std::size_t column) const {
    return cells_.at(row * cell_count_ + column);
  }

  void update_sum(const step_context& context, std::size_t index, std::string_view key,
                  std::span<const weighted_row> rows) {
    const aggregate_call& call = self_.calls[index];
    accumulator& total = accumulators_[index];
    for (std::size_t row = 0; row < rows.size(); ++row) {
      std::int64_t weight = rows[row].weight;
      const sql::cell_content argument = call.kind == call_kind::count_rows ? "" : cell(row, call.argument);
      if (!argument) continue;
      if (call.is_distinct) weight = count_distinct(context, index, key, *argument, weight);
      if (weight == 0) continue;
      total.count += weight;
      if (call.kind == call_kind::sum || call.kind == call_kind::average)
        total.add_to_sum(read_signed(*argument), weight);
      if (call.kind == call_kind::float_sum || call.kind == call_kind::float_average)
        total.float_sum.add(sql::read_fixed_cell<double>(*argument), weight);
    }
  }

  /// Returns 1 for a value that is new in the group, -1 for one that has left it, and otherwise 0.
  std::int64_t count_distinct(const step_context& context, std::size_t index, std::string_view key,
                              std::string_view argument, std::int64_t weight) {
    entry_.assign(call_prefixes_[index]).append(key).append(argument);
    if (is_input_append_only_ && context.stored.get(entry_)) return 0;
    const std::int64_t before = add_to_count(context.stored, entry_, weight);
    return before == 0 ? 1 : before + weight == 0 ? -1 : 0;
  }

  void update_first(const step_context& context, std::size_t index, std::string_view key,
                    std::span<const weighted_row> rows) {
    const aggregate_call& call = self_.calls[index];
    accumulator& best = accumulators_[index];
    std::optional<bag> candidates;
    if (!is_input_append_only_) candidates.emplace(context.stored, call_prefixes_[index], key);
    bool is_first_removed = false;
    for (std::size_t row = 0; row < rows.size(); ++row) {
      if (!cell(row, call.argument) || !cell(row, call.order.column)) continue;
      entry_.clear();
      append_sort_key(entry_, sort_types_[index].value(), cell(row, call.order.column), call.order);
      append_sorted_payload(entry_, *cell(row, call.argument));
      best.count += rows[row].weight;
      if (candidates) candidates->add(entry_, rows[row].weight);
      if (rows[row].weight < 0) {
        is_first_removed |= entry_ == best.first;
      } else if (best.first.empty() || entry_ < best.first) {
        best.first = entry_;
      }
    }
    if (is_first_removed) {
      best.first.clear();
      candidates.value().for_each([&](std::string_view entry, std::int64_t) {
        best.first = entry;
        return false;
      });
    }
    if (candidates) candidates->save();
  }

  void append_result(std::string& to, std::string_view key) const {
    to.append(key);
    for (std::size_t i = 0; i < accumulators_.size(); ++i) accumulators_[i].append_result(to, self_.calls[i]);
  }

  const node& self_;
  bool is_input_append_only_;
  std::string groups_prefix_;
  std::vector<std::string> call_prefixes_;
  std::vector<std::optional<sort_type>> sort_types_;
  std::size_t cell_count_ = 0;
  // Buffers for the current group.
  std::vector<accumulator> accumulators_;
  std::vector<sql::cell_content> cells_;
  std::string key_;
  std::string entry_;
  std::string before_;
  std::string value_;
};

}  // namespace

std::unique_ptr<row_operator> make_aggregate(const operator_setup& setup) {
  return std::make_unique<aggregate_operator>(setup);
}

}  // namespace moldau::views
