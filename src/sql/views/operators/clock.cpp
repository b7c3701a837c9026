#include <algorithm>

#include "sql/views/errors.hpp"
#include "sql/views/operators/import.hpp"
#include "sql/views/sort_key.hpp"

namespace moldau::views {
namespace {

/// Both are sort keys. The bound never falls below the horizon again, so the outcome of earlier times is final. Without
/// such a guarantee the horizon is empty.
struct clock_position {
  std::string bound;
  std::string horizon;

  friend bool operator==(const clock_position&, const clock_position&) = default;
};

/// Compares each row's time with a bound that moves. Rows from the horizon on are stored in the order of their times.
class clock_operator final : public row_operator {
 public:
  explicit clock_operator(const operator_setup& setup)
      : comparison_(setup.self().comparison),
        time_type_(find_sort_type(setup.input(0).types.at(0)).value()),
        rows_prefix_(setup.state_prefix('c')),
        position_key_(setup.state_prefix('p')),
        bounds_(value_or_throw(setup.engine.prepare_rows({setup.self().sql, {{"TIMESTAMPTZ"}}}))) {}

  void step(const step_context& context, std::span<const row_batch* const> inputs, row_batch& out) override {
    clock_position position = find_position(context);
    bool is_changed = !inputs[0]->empty();
    if (auto known = context.stored.get(position_key_)) {
      const clock_position before{std::string(sql::take_cell(*known).value()), std::string(*known)};
      position.horizon = std::max(position.horizon, before.horizon);
      if (position.bound < position.horizon)
        throw error{errc::invalid_request, "the view's expression with now() has gone back in time"};
      if (position != before) is_changed |= move_bound(context, before, position, out);
    }
    for (std::size_t i = 0; i < inputs[0]->size(); ++i) {
      std::string_view row = inputs[0]->row(i);
      const sql::cell_content time = sql::take_cell(row);
      if (!time) continue;
      std::string key = rows_prefix_;
      append_sort_key(key, time_type_, time);
      const std::string_view sort_key = std::string_view(key).substr(rows_prefix_.size());
      if (passes(sort_key, position.bound)) out.add(row, inputs[0]->weight(i));
      if (sort_key < position.horizon) continue;
      append_sorted_payload(key, row);
      add_to_count(context.stored, key, inputs[0]->weight(i));
    }
    // If no row lies between the stored position and this one, both describe the state. So an idle view writes nothing.
    if (!is_changed) return;
    std::string value;
    sql::append_cell(value, position.bound);
    context.stored.put(position_key_, value.append(position.horizon));
  }

  void import_state(const import_context& from) override {
    const std::string prefix = from.old_setup.state_prefix('c');
    from.for_each_page(prefix, [&](std::span<const import_context::entry> page) {
      for (const auto& [key, value] : page) {
        const std::string whole = prefix + key;
        std::string row;
        sql::append_cell(row, read_signed_key(sort_key_of(whole).substr(prefix.size())));
        std::string_view count = value;
        from.feed(0, row.append(sorted_payload(whole)), static_cast<std::int64_t>(sql::take_varint(count)));
      }
    });
  }

 private:
  [[nodiscard]] bool passes(std::string_view time, std::string_view bound) const {
    switch (comparison_) {
      case comparison_kind::less:
        return time < bound;
      case comparison_kind::less_or_equal:
        return time <= bound;
      case comparison_kind::greater:
        return time > bound;
      case comparison_kind::greater_or_equal:
        return time >= bound;
      case comparison_kind::equal:
        return time == bound;
      default:
        return time != bound;
    }
  }

  clock_position find_position(const step_context& context) {
    if (context.clock_us == known_clock_us_) return known_position_;
    row_batch clock;
    sql::append_fixed_cell(clock.open_row(), context.clock_us);
    clock.finish_row(1);
    row_batch found;
    const row_batch* const inputs[] = {&clock};
    if (const auto done = bounds_->run(inputs, found, 1, context.limits.step_bytes_max); !done)
      throw error{errc::invalid_request, done.error().message};
    std::string_view cells = found.row(0);
    const sql::cell_content bound = sql::take_cell(cells);
    if (!bound) throw error{errc::invalid_request, "the view's expression with now() is null"};
    known_position_ = {};
    append_sort_key(known_position_.bound, time_type_, bound);
    if (const sql::cell_content horizon = sql::take_cell(cells))
      append_sort_key(known_position_.horizon, time_type_, horizon);
    known_clock_us_ = context.clock_us;
    return known_position_;
  }

  /// Returns whether it has found a stored row.
  bool move_bound(const step_context& context, const clock_position& before, const clock_position& after,
                  row_batch& out) const {
    bool has_rows = false;
    if (before.bound != after.bound) {
      const auto [low, high] = std::minmax(before.bound, after.bound);
      const auto revise = [&](std::string_view key, std::string_view count) {
        const std::string_view row = sorted_payload(key);
        const std::string_view time(key.data() + rows_prefix_.size(), row.data());
        const auto weight = static_cast<std::int64_t>(sql::take_varint(count));
        if (const bool is_in = passes(time, after.bound); is_in != passes(time, before.bound)) {
          out.add(row, is_in ? weight : -weight);
          has_rows = true;
        }
        context.check_size(out);
        return true;
      };
      context.stored.walk(rows_prefix_ + low, end_of_prefix(rows_prefix_ + high), revise);
    }
    if (before.horizon == after.horizon) return has_rows;
    row_batch dropped;
    context.stored.walk(rows_prefix_ + before.horizon, rows_prefix_ + after.horizon,
                        [&](std::string_view key, std::string_view) {
                          dropped.add(key, 1);
                          context.check_size(dropped);
                          return true;
                        });
    for (std::size_t i = 0; i < dropped.size(); ++i) context.stored.erase(dropped.row(i));
    return has_rows || !dropped.empty();
  }

  comparison_kind comparison_;
  sort_type time_type_;
  std::string rows_prefix_;
  std::string position_key_;
  std::unique_ptr<sql::row_query> bounds_;
  std::optional<std::int64_t> known_clock_us_;
  clock_position known_position_;
};

}  // namespace

std::unique_ptr<row_operator> make_clock(const operator_setup& setup) {
  return std::make_unique<clock_operator>(setup);
}

}  // namespace moldau::views
