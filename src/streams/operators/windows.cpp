#include "moldau/streams/windows.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "streams/operators/windowed_rows.hpp"
#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

/// KStreamWindowAggregate: a record changes every window that it lies in and that still takes records.
class time_window_aggregator final : public window_aggregator {
 public:
  time_window_aggregator(const windowed_aggregation& what, const time_windows& windows, const windowed_state& state)
      : window_aggregator(what, state), windows_(windows) {}

  void init() override {
    window_aggregator::init();
    // The end lies outside of the window.
    watch_closing(windows_.size_ms, windows_.grace_ms - 1);
  }

  void add_record(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    const std::int64_t open_end_ms = advance_time(in, windows_.size_ms);
    const std::int64_t advance = windows_.advance_ms;
    const bytes_view key = *key_.write(in.key);
    std::int64_t start_ms = std::max(std::int64_t{0}, in.timestamp_ms - windows_.size_ms + advance) / advance * advance;
    bool is_late = false;
    for (; start_ms <= in.timestamp_ms; start_ms += advance) {
      const std::int64_t end_ms = start_ms + windows_.size_ms;
      if (end_ms >= open_end_ms) {
        update_stored(in, key, start_ms, end_ms);
      } else if (std::exchange(is_late, true)) {
        here().drop("its window has closed");
      } else {
        as_operator_context(here()).drop_late("its window has closed");
      }
    }
  }

 private:
  time_windows windows_;
};

}  // namespace

window_plan plan_windows(topology& in, const time_windows& windows, const store_options&) {
  time_windows usable = windows;
  if (windows.size_ms <= 0 || windows.advance_ms <= 0 || windows.advance_ms > windows.size_ms || windows.grace_ms < 0) {
    in.add_mistake(fmt::format(
        "windows of {} ms that advance by {} ms with a grace of {} ms: the size must be above 0, the advance above 0 "
        "and no longer than the size, the grace 0 or more",
        windows.size_ms, windows.advance_ms, windows.grace_ms));
    usable = {.size_ms = 1, .advance_ms = 1};
  }
  const std::int64_t retention_ms = add_saturated(usable.size_ms, usable.grace_ms);
  return {
      .description = fmt::format("windows of {} ms that advance by {} ms", usable.size_ms, usable.advance_ms),
      .size_ms = usable.size_ms,
      .wait_ms = usable.grace_ms,
      .retention_ms = retention_ms,
      .open_retention_ms = retention_ms,
      .make_store = [](std::string name, std::int64_t keep_ms) { return make_window_store(std::move(name), keep_ms); },
      .make_processor =
          [usable](const windowed_aggregation& what, const windowed_state& state) {
            return std::make_unique<time_window_aggregator>(what, usable, state);
          }};
}

}  // namespace moldau::streams
