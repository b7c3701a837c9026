#include <fmt/format.h>

#include <algorithm>

#include "streams/operators/windowed_rows.hpp"
#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

/// KStreamSlidingWindowAggregate. Records aren't stored: where a key's other records lie is read from its windows. One
/// ends at each record's time, one starts right behind it if it holds any record, and an aggregate's timestamp is that
/// of the latest record inside.
class sliding_aggregator final : public window_aggregator {
 public:
  sliding_aggregator(const windowed_aggregation& what, const sliding_windows& windows, const windowed_state& state)
      : window_aggregator(what, state), difference_ms_(windows.difference_ms), grace_ms_(windows.grace_ms) {}

  void init() override {
    window_aggregator::init();
    watch_closing(difference_ms_, grace_ms_);
  }

  void add_record(const untyped_record& in) override {
    if (in.key == nullptr || in.value == nullptr) return here().drop("its key or value is null");
    closed_ms_ = advance_time(in, add_saturated(difference_ms_, 1));
    if (in.timestamp_ms + difference_ms_ < closed_ms_)
      return as_operator_context(here()).drop_late("its window has closed");
    key_bytes_ = *key_.write(in.key);
    found_.clear();
    const bool is_early = in.timestamp_ms < difference_ms_;
    const std::int64_t from_ms =
        is_early ? 0 : std::max(std::int64_t{0}, in.timestamp_ms - difference_ms_ - difference_ms_);
    rows_->walk(
        key_bytes_, from_ms, in.timestamp_ms + 1,
        [&](bytes_view, std::int64_t start_ms, bytes_view value, std::int64_t timestamp_ms) {
          found_.push_back({.start_ms = start_ms, .value = {value.begin(), value.end()}, .last_ms = timestamp_ms});
          return true;
        });
    is_counted_ = false;
    closed_windows_ = 0;
    if (is_early) {
      process_early(in);
    } else {
      process_usual(in);
    }
    if (!is_counted_ || closed_windows_ > 0) as_operator_context(here()).drop_late("its window has closed");
    for (int i = 1; i < closed_windows_; ++i) here().drop("its window has closed");
  }

 private:
  struct found_window {
    std::int64_t start_ms;
    std::vector<std::byte> value;
    /// Of the latest record inside.
    std::int64_t last_ms;
  };

  void process_usual(const untyped_record& in) {
    const std::int64_t now = in.timestamp_ms;
    const found_window* left = nullptr;
    const found_window* right = nullptr;
    std::optional<std::int64_t> previous;
    bool has_left_window = false;
    bool has_right_window = false;
    for (auto window = found_.rbegin(); window != found_.rend(); ++window) {
      const std::int64_t end_ms = window->start_ms + difference_ms_;
      if (window->start_ms == now + 1) {
        has_right_window = true;
      } else if (end_ms > now) {
        if (right == nullptr) right = &*window;
        update_found(in, *window);
      } else if (end_ms == now) {
        has_left_window = true;
        update_found(in, *window);
        // An earlier record at the same time has made all other windows.
        if (window->last_ms >= now) return;
        previous = window->last_ms;
      } else {
        left = &*window;
        previous = window->last_ms;
        break;
      }
    }
    if (previous && !has_window(*previous + 1) && *previous + 1 + difference_ms_ >= now) {
      update_new(in, *previous + 1);
      // This may be the window that ends at the record too. Kafka Streams sends it twice, but it is only one new row.
      has_left_window |= state_.sends_old_values && *previous + 1 + difference_ms_ == now;
    }
    if (!has_left_window) {
      const bool has_company = previous && now - difference_ms_ <= *previous;
      if (has_company) {
        update_copy(in, *left, now - difference_ms_);
      } else {
        update_new(in, now - difference_ms_);
      }
    }
    if (!has_right_window && right != nullptr && right->last_ms > now) copy_behind(in, *right);
  }

  /// A window that ends this early would start before 0, so one that starts there holds all such records.
  void process_early(const untyped_record& in) {
    const std::int64_t now = in.timestamp_ms;
    const found_window* first = nullptr;
    const found_window* right = nullptr;
    std::optional<std::int64_t> previous;
    bool has_right_window = false;
    for (const found_window& window : found_) {
      if (window.start_ms == 0) {
        first = &window;
        if (window.last_ms < now) previous = window.last_ms;
      } else if (window.start_ms <= now) {
        right = &window;
        update_found(in, window);
      } else {
        has_right_window = true;
      }
    }
    if (right == nullptr && first != nullptr && first->last_ms > now) right = first;
    if (!has_right_window && right != nullptr && right->last_ms > now) copy_behind(in, *right);
    if (previous && !has_window(*previous + 1)) update_new(in, *previous + 1);
    if (first != nullptr) {
      update_found(in, *first);
    } else {
      update_new(in, 0);
    }
  }

  [[nodiscard]] bool has_window(std::int64_t start_ms) const {
    return std::ranges::any_of(found_, [&](const found_window& each) { return each.start_ms == start_ms; });
  }

  void update_found(const untyped_record& in, const found_window& window) {
    read_stored(*aggregate_, window.value);
    update_open(in, window.start_ms, window.last_ms, /*is_new_window=*/false);
  }
  /// Begins a window with what another holds.
  void update_copy(const untyped_record& in, const found_window& from, std::int64_t start_ms) {
    read_stored(*aggregate_, from.value);
    begin_window(in, start_ms);
  }
  void update_new(const untyped_record& in, std::int64_t start_ms) {
    aggregate_->assign(nullptr);
    begin_window(in, start_ms);
  }
  void begin_window(const untyped_record& in, std::int64_t start_ms) {
    const std::int64_t end_ms = start_ms + difference_ms_;
    if (end_ms >= closed_ms_) note_new_window(key_bytes_, start_ms, end_ms);
    update_open(in, start_ms, in.timestamp_ms, /*is_new_window=*/true);
  }
  void update_open(const untyped_record& in, std::int64_t start_ms, std::int64_t stored_ms, bool is_new_window) {
    const std::int64_t end_ms = start_ms + difference_ms_;
    if (end_ms < closed_ms_) {
      ++closed_windows_;
      return;
    }
    is_counted_ = true;
    update(in, key_bytes_, start_ms, end_ms, stored_ms, is_new_window);
  }

  /// The window right behind the record begins with what a later record has left in `from`.
  void copy_behind(const untyped_record& in, const found_window& from) {
    const std::int64_t start_ms = in.timestamp_ms + 1;
    read_stored(*aggregate_, from.value);
    note_new_window(key_bytes_, start_ms, start_ms + difference_ms_);
    rows_->put(key_bytes_, start_ms, bytes_view(from.value), from.last_ms);
    untyped_record out = in;
    out.value = aggregate_->get();
    out.timestamp_ms = from.last_ms;
    forward_window(out, start_ms, start_ms + difference_ms_);
  }

  std::int64_t difference_ms_;
  std::int64_t grace_ms_;
  std::int64_t closed_ms_ = 0;
  /// Of the current record.
  bool is_counted_ = false;
  int closed_windows_ = 0;
  bytes_view key_bytes_;
  /// The key's windows around the record as they were before it.
  std::vector<found_window> found_;
};

}  // namespace

window_plan plan_windows(topology& in, const sliding_windows& windows, const store_options&) {
  sliding_windows usable = windows;
  if (windows.difference_ms < 0 || windows.grace_ms < 0) {
    in.add_mistake(fmt::format("sliding windows of {} ms with a grace of {} ms: both must be 0 or more",
                               windows.difference_ms, windows.grace_ms));
    usable = {};
  }
  const std::int64_t open_ms = add_saturated(usable.difference_ms, usable.grace_ms);
  return {
      .description = fmt::format("sliding windows of {} ms", usable.difference_ms),
      .size_ms = usable.difference_ms,
      .wait_ms = add_saturated(usable.grace_ms, 1),
      .retention_ms = add_saturated(open_ms, usable.difference_ms),
      // A record also reads the window that ends just before its first one.
      .edge_ms = 2,
      .open_retention_ms = add_saturated(open_ms, 1),
      .depends_on_records = true,
      .make_store = [](std::string name, std::int64_t keep_ms) { return make_window_store(std::move(name), keep_ms); },
      .make_processor =
          [usable](const windowed_aggregation& what, const windowed_state& state) {
            return std::make_unique<sliding_aggregator>(what, usable, state);
          }};
}

}  // namespace moldau::streams
