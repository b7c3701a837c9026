#include <fmt/format.h>

#include <limits>

#include "streams/operators/windowed_rows.hpp"

namespace moldau::streams {
namespace {

constexpr std::int64_t unlimited_ms = std::numeric_limits<std::int64_t>::max();

/// Each key has one window, which takes every record from its start on.
class unlimited_aggregator final : public window_aggregator {
 public:
  unlimited_aggregator(const windowed_aggregation& what, std::int64_t start_ms, const windowed_state& state)
      : window_aggregator(what, state), start_ms_(start_ms) {}

  void add_record(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    if (in.timestamp_ms < start_ms_) return here().drop("its time is before the start of the window");
    update_stored(in, *key_.write(in.key), start_ms_, unlimited_ms);
  }

 private:
  std::int64_t start_ms_;
};

}  // namespace

window_plan plan_windows(topology& in, const unlimited_windows& windows, const store_options& options) {
  if (windows.start_ms < 0) {
    in.add_mistake(
        fmt::format("an unlimited window that starts at {} ms: the start must be 0 or more", windows.start_ms));
  }
  if (options.retention_ms.value_or(unlimited_ms) != unlimited_ms) {
    in.add_mistake("an unlimited window is kept for ever: leave retention_ms out");
  }
  return {.description = fmt::format("an unlimited window from {} ms", windows.start_ms),
          .size_ms = unlimited_ms,
          .wait_ms = unlimited_ms,
          .retention_ms = unlimited_ms,
          .open_retention_ms = unlimited_ms,
          .make_store =
              [](std::string name, std::int64_t) {
                store_spec spec = make_window_store(std::move(name), unlimited_ms);
                // With "delete", a retention.ms for all of the application's topics would remove rows.
                spec.topic_settings = {{"cleanup.policy", "compact"}};
                return spec;
              },
          .make_processor =
              [windows](const windowed_aggregation& what, const windowed_state& state) {
                return std::make_unique<unlimited_aggregator>(what, windows.start_ms, state);
              }};
}

}  // namespace moldau::streams
