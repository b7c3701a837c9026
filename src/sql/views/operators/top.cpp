#include <algorithm>
#include <optional>
#include <utility>

#include "sql/views/operators/bag.hpp"
#include "sql/views/operators/import.hpp"
#include "sql/views/sort_key.hpp"

namespace moldau::views {
namespace {

/// Numbers a group's rows, which it gets in their order.
class row_ranker {
 public:
  explicit row_ranker(const node& of) : kind_(of.rank), end_(of.offset + of.limit) {}

  /// The number of the entry's first copy, if it comes next.
  [[nodiscard]] std::int64_t number_of(std::string_view entry) const {
    return is_tied(entry) ? last_number_ : next_number_;
  }
  [[nodiscard]] bool has_room_for(std::string_view entry) const { return number_of(entry) <= end_; }
  /// Whether only a tie with the last entry is still within the limit.
  [[nodiscard]] bool is_full() const { return next_number_ > end_; }
  /// Whether the entry comes after all that were added, and is beyond the limit.
  [[nodiscard]] bool excludes(std::string_view entry) const { return is_full() && ranked_part(entry) > last_; }

  void add(std::string_view entry, std::int64_t count) {
    last_number_ = number_of(entry);
    next_number_ = kind_ == rank_kind::dense_rank ? last_number_ + 1 : next_number_ + count;
    last_ = ranked_part(entry);
  }
  void reset() {
    last_number_ = 0;
    next_number_ = 1;
  }

 private:
  [[nodiscard]] std::string_view ranked_part(std::string_view entry) const {
    return kind_ == rank_kind::row_number ? entry : sort_key_of(entry);
  }
  [[nodiscard]] bool is_tied(std::string_view entry) const { return last_number_ > 0 && ranked_part(entry) == last_; }

  rank_kind kind_;
  std::int64_t end_;
  std::string last_;
  std::int64_t last_number_ = 0;
  std::int64_t next_number_ = 1;
};

/// Keeps each group's rows in two bags: the leaders, which are within the limit, and the reserve. The reserve is read
/// only when a leader leaves and no new row takes its place. If the input only grows, there is no reserve.
class top_operator final : public row_operator {
 public:
  explicit top_operator(const operator_setup& setup)
      : self_(setup.self()),
        has_reserve_(!setup.input(0).is_append_only),
        leaders_prefix_(setup.state_prefix('o')),
        reserve_prefix_(setup.state_prefix('r')),
        ranker_(self_) {
    const std::vector<std::string> types = setup.payload_types(0);
    for (const sort_column& column : self_.order)
      sort_types_.push_back(find_sort_type(types.at(column.column)).value());
  }

  void step(const step_context& context, std::span<const row_batch* const> inputs, row_batch& out) override {
    if (self_.limit == 0) return;
    const grouped_rows groups(inputs, self_.key_count);
    for (std::size_t group = 0; group < groups.size(); ++group)
      update_group(groups.key(group), groups.rows(group), context, out);
  }

  void import_state(const import_context& from) override {
    for (const char part : {'o', 'r'}) from.feed_bags(0, from.old_setup.state_prefix(part), /*has_sort_keys=*/true);
  }

 private:
  /// An entry that may be a leader after this step.
  struct candidate {
    std::string_view entry;
    std::int64_t count = 0;
    /// Among the leaders, before and after the step.
    std::int64_t count_before = 0;
    std::int64_t count_after = 0;
  };

  void update_group(std::string_view key, std::span<const weighted_row> changes, const step_context& context,
                    row_batch& out) {
    bag leaders(context.stored, leaders_prefix_, key);
    std::optional<bag> reserve;
    const auto open_reserve = [&]() -> bag& {
      return reserve ? *reserve : reserve.emplace(context.stored, reserve_prefix_, key);
    };
    entries_.clear();
    ranker_.reset();
    leaders.for_each([&](std::string_view entry, std::int64_t count) {
      entries_.add(entry, count);
      ranker_.add(entry, count);
      return true;
    });
    const std::size_t leader_count = entries_.size();
    const bool was_full = ranker_.is_full();
    for (const weighted_row& row : changes) {
      const std::string_view entry = make_entry(row.payload);
      if (!ranker_.excludes(entry)) {
        entries_.add(entry, row.weight);
      } else if (has_reserve_) {
        open_reserve().add(entry, row.weight);
      }
    }
    if (entries_.size() > leader_count) {
      emit_rows(entries_, leader_count, -1, context, out);
      choose_leaders(leader_count);
      // Removals come first, because a bag that has spread is slower.
      for (const candidate& one : candidates_) {
        if (one.count_after < one.count_before) leaders.add(one.entry, one.count_after - one.count_before);
        if (has_reserve_ && one.count > one.count_after) open_reserve().add(one.entry, one.count);
      }
      for (const candidate& one : candidates_) {
        if (one.count_after > one.count_before) leaders.add(one.entry, one.count_after - one.count_before);
      }
      if (was_full && !ranker_.is_full()) promote(open_reserve(), leaders);
      emit_rows(chosen_, chosen_.size(), 1, context, out);
      leaders.save();
    }
    if (reserve) reserve->save();
  }

  /// Valid until the next call.
  std::string_view make_entry(std::string_view payload) {
    split_cells(payload, cells_);
    entry_.clear();
    for (std::size_t i = 0; i < self_.order.size(); ++i)
      append_sort_key(entry_, sort_types_[i], cells_.at(self_.order[i].column), self_.order[i]);
    append_sorted_payload(entry_, payload);
    return entry_;
  }

  /// Fills `candidates_` and `chosen_` from `entries_`, which begins with the leaders.
  void choose_leaders(std::size_t leader_count) {
    candidates_.clear();
    for (std::size_t i = 0; i < entries_.size(); ++i)
      candidates_.push_back({entries_.row(i), entries_.weight(i), i < leader_count ? entries_.weight(i) : 0});
    std::ranges::sort(candidates_, {}, &candidate::entry);
    chosen_.clear();
    ranker_.reset();
    for (std::size_t i = 0; i < candidates_.size(); ++i) {
      candidate& one = candidates_[i];
      if (i + 1 < candidates_.size() && candidates_[i + 1].entry == one.entry) {
        candidates_[i + 1].count += std::exchange(one.count, 0);
        candidates_[i + 1].count_before += std::exchange(one.count_before, 0);
      }
      check_count(one.count);
      if (one.count > 0 && choose(one.entry, one.count)) one.count_after = one.count;
    }
  }

  /// Appends the next entry to `chosen_`, unless it is beyond the limit.
  bool choose(std::string_view entry, std::int64_t count) {
    if (!ranker_.has_room_for(entry)) return false;
    ranker_.add(entry, count);
    chosen_.add(entry, count);
    return true;
  }

  void promote(bag& reserve, bag& leaders) {
    const std::size_t first = chosen_.size();
    reserve.for_each([&](std::string_view entry, std::int64_t count) { return choose(entry, count); });
    for (std::size_t i = first; i < chosen_.size(); ++i) {
      reserve.add(chosen_.row(i), -chosen_.weight(i));
      leaders.add(chosen_.row(i), chosen_.weight(i));
    }
  }

  /// The first `count` of the `entries` are a group's leaders.
  void emit_rows(const row_batch& entries, std::size_t count, std::int64_t sign, const step_context& context,
                 row_batch& out) const {
    const auto emit = [&](std::string_view entry, std::int64_t number, std::int64_t copies) {
      sql::append_fixed_cell(out.open_row().append(sorted_payload(entry)), number);
      out.finish_row(sign * copies);
    };
    row_ranker ranker(self_);
    for (std::size_t i = 0; i < count; ++i) {
      const std::int64_t first = ranker.number_of(entries.row(i));
      ranker.add(entries.row(i), entries.weight(i));
      if (self_.rank != rank_kind::row_number) {
        emit(entries.row(i), first, entries.weight(i));
        continue;
      }
      const std::int64_t last = std::min(first + entries.weight(i) - 1, self_.offset + self_.limit);
      for (std::int64_t number = std::max(first, self_.offset + 1); number <= last; ++number)
        emit(entries.row(i), number, 1);
    }
    context.check_size(out);
  }

  const node& self_;
  bool has_reserve_;
  std::string leaders_prefix_;
  std::string reserve_prefix_;
  std::vector<sort_type> sort_types_;
  // Buffers for the current group.
  row_ranker ranker_;
  std::vector<sql::cell_content> cells_;
  std::string entry_;
  /// The leaders, and then the changes that may affect them.
  row_batch entries_;
  std::vector<candidate> candidates_;
  /// The new leaders.
  row_batch chosen_;
};

}  // namespace

std::unique_ptr<row_operator> make_top(const operator_setup& setup) {
  return std::make_unique<top_operator>(setup);
}

}  // namespace moldau::views
