#include <algorithm>

#include "sql/views/operators/bag.hpp"
#include "sql/views/operators/import.hpp"
#include "sql/views/sort_key.hpp"

namespace moldau::views {
namespace {

/// A join on equal keys. Each side has a bag for each key.
class join_operator final : public row_operator {
 public:
  explicit join_operator(const operator_setup& setup)
      : self_(setup.self()),
        left_prefix_(setup.state_prefix('l')),
        right_prefix_(setup.state_prefix('r')),
        matches_prefix_(setup.state_prefix('m')),
        left_nulls_(setup.payload_types(0).size(), '\0'),
        right_nulls_(setup.payload_types(1).size(), '\0'),
        makes_pairs_(self_.join != join_kind::semi && self_.join != join_kind::anti && self_.join != join_kind::mark) {}

  void step(const step_context& context, std::span<const row_batch* const> inputs, row_batch& out) override {
    const grouped_rows groups(inputs, self_.key_count);
    const output to{context, out};
    for (std::size_t group = 0; group < groups.size(); ++group) {
      const auto left = groups.rows(group, 0);
      const auto right = groups.rows(group, 1);
      if (!can_match(groups.key(group))) {
        for (const weighted_row& row : left) emit_left(to, row.payload, row.weight, false);
        for (const weighted_row& row : right) emit_right(to, row.payload, row.weight, false);
      } else if (self_.is_lookup) {
        look_up(to, groups.key(group), left, right);
      } else {
        join_group(to, groups.key(group), left, right);
      }
    }
  }

  void import_state(const import_context& from) override {
    if (from.how.is_stored[1]) from.feed_bags(1, from.old_setup.state_prefix('r'));
    if (from.how.is_stored[0]) from.feed_bags(0, from.old_setup.state_prefix('l'));
  }

 private:
  struct output {
    const step_context& context;
    row_batch& rows;

    void emit(std::string_view left, std::string_view right, std::int64_t weight) const {
      rows.open_row().append(left).append(right);
      rows.finish_row(weight);
      context.check_size(rows);
    }
  };
  using emitter = void (join_operator::*)(const output&, std::string_view, std::int64_t, bool) const;

  [[nodiscard]] bool can_match(std::string_view key) const {
    return std::ranges::all_of(self_.matches_null, [&](bool matches) { return sql::take_cell(key) || matches; });
  }

  /// The row that a left row gives beside its pairs.
  void emit_left(const output& to, std::string_view row, std::int64_t weight, bool is_matched) const {
    if (self_.join == join_kind::mark) {
      to.emit(row, std::string_view(is_matched ? "\2\1" : "\2\0", 2), weight);
    } else if (!makes_pairs_) {
      if (is_matched == (self_.join == join_kind::semi)) to.emit(row, "", weight);
    } else if (self_.join != join_kind::inner && !is_matched) {
      to.emit(row, right_nulls_, weight);
    }
  }

  void emit_right(const output& to, std::string_view row, std::int64_t weight, bool is_matched) const {
    if (self_.join == join_kind::full && !is_matched) to.emit(left_nulls_, row, weight);
  }

  void check_single(const bag& right) const {
    if (self_.join == join_kind::single && right.size() > 1)
      throw error{errc::invalid_record, "a subquery that is used as a value has more than one row"};
  }

  void join_group(const output& to, std::string_view key, std::span<const weighted_row> left_changes,
                  std::span<const weighted_row> right_changes) const {
    bag left(to.context.stored, left_prefix_, key);
    bag right(to.context.stored, right_prefix_, key);
    const bool had_left = !left.empty();
    const bool had_right = !right.empty();
    if (makes_pairs_ && !left_changes.empty()) {
      right.for_each([&](std::string_view other, std::int64_t count) {
        for (const weighted_row& row : left_changes) to.emit(row.payload, other, row.weight * count);
        return true;
      });
    }
    left.add(left_changes);
    if (makes_pairs_ && !right_changes.empty()) {
      left.for_each([&](std::string_view other, std::int64_t count) {
        for (const weighted_row& row : right_changes) to.emit(other, row.payload, row.weight * count);
        return true;
      });
    }
    right.add(right_changes);
    if (!left.empty()) check_single(right);
    if (self_.join != join_kind::inner)
      revise_side(to, &join_operator::emit_left, left, left_changes, had_right, !right.empty());
    if (self_.join == join_kind::full)
      revise_side(to, &join_operator::emit_right, right, right_changes, had_left, !left.empty());
    left.save();
    right.save();
  }

  /// `rows` already has the changes. If the other side has come or gone, all of them change their outcome.
  void revise_side(const output& to, emitter emit, const bag& rows, std::span<const weighted_row> changes,
                   bool was_matched, bool is_matched) const {
    for (const weighted_row& row : changes) (this->*emit)(to, row.payload, row.weight, was_matched);
    if (was_matched == is_matched) return;
    rows.for_each([&](std::string_view row, std::int64_t count) {
      (this->*emit)(to, row, -count, was_matched);
      (this->*emit)(to, row, count, is_matched);
      return true;
    });
  }

  void look_up(const output& to, std::string_view key, std::span<const weighted_row> left_changes,
               std::span<const weighted_row> right_changes) const {
    bag right(to.context.stored, right_prefix_, key);
    right.add(right_changes);
    right.save();
    if (left_changes.empty()) return;
    check_single(right);
    std::string matches;
    right.for_each([&](std::string_view row, std::int64_t count) {
      sql::append_cell(matches, row);
      sql::append_varint(matches, static_cast<std::uint64_t>(count));
      return true;
    });
    for (const weighted_row& row : left_changes) {
      if (self_.remembers_matches) {
        remember_matches(to, key, row, matches);
      } else {
        emit_matches(to, row.payload, matches, row.weight);
      }
    }
  }

  /// A removed row takes back the results that it once gave. Of equal rows, the oldest goes first.
  void remember_matches(const output& to, std::string_view key, const weighted_row& row,
                        std::string_view matches) const {
    bag earlier(to.context.stored, matches_prefix_, std::string(key).append(row.payload));
    row_batch changes;
    if (row.weight > 0) {
      std::string entry;
      append_sort_key(entry, sort_type::signed_integer,
                      std::string_view(reinterpret_cast<const char*>(&to.context.clock_us), sizeof(std::int64_t)));
      append_sorted_payload(entry, matches);
      changes.add(entry, row.weight);
    } else {
      check_count(earlier.size() + row.weight);
      std::int64_t left = -row.weight;
      earlier.for_each([&](std::string_view entry, std::int64_t count) {
        changes.add(entry, -std::min(left, count));
        return (left -= count) > 0;
      });
    }
    for (std::size_t i = 0; i < changes.size(); ++i) {
      earlier.add(changes.row(i), changes.weight(i));
      emit_matches(to, row.payload, sorted_payload(changes.row(i)), changes.weight(i));
    }
    earlier.save();
  }

  void emit_matches(const output& to, std::string_view row, std::string_view matches, std::int64_t weight) const {
    emit_left(to, row, weight, !matches.empty());
    while (makes_pairs_ && !matches.empty()) {
      const std::string_view other = sql::take_cell(matches).value();
      to.emit(row, other, weight * static_cast<std::int64_t>(sql::take_varint(matches)));
    }
  }

  const node& self_;
  std::string left_prefix_;
  std::string right_prefix_;
  std::string matches_prefix_;
  std::string left_nulls_;
  std::string right_nulls_;
  bool makes_pairs_;
};

}  // namespace

std::unique_ptr<row_operator> make_join(const operator_setup& setup) {
  return std::make_unique<join_operator>(setup);
}

}  // namespace moldau::views
