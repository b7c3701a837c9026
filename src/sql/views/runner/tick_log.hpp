#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>

#include "moldau/client/producer.hpp"
#include "sql/views/runner/cut_follower.hpp"
#include "sql/views/runner/view_loop.hpp"

namespace moldau::views {

inline constexpr std::string_view tick_topic = "_moldau-view-ticks";

/// The topic in which a reader of several views asks them to commit at the same cut. No result depends on it: without
/// ticks, such a reader only commits less often. So an error here is a warning, and never stops a view.
class tick_log {
 public:
  /// The references must outlive the log.
  tick_log(client::admin& admin, const loop_options& options)
      : admin_(admin), options_(options), follower_(options.consumer, options.stop) {}
  tick_log(const tick_log&) = delete;
  tick_log& operator=(const tick_log&) = delete;
  /// Drops an unsent tick.
  ~tick_log();

  /// Begins to follow the topic once it exists. A query without a name gets no ticks.
  void look_for_topic();
  /// Takes the ticks for this view that have arrived, and returns whether there was one.
  bool poll();
  /// The oldest tick that the view has yet to serve, or null.
  [[nodiscard]] const cut* next() const { return pending_.empty() ? nullptr : &pending_.front(); }
  void pop() { pending_.pop_front(); }

  /// Asks for a cut at the present ends of the topics below `newest`, which has the inputs' furthest positions.
  /// Returns that tick.
  [[nodiscard]] std::optional<cut> request(const cut& newest);

 private:
  [[nodiscard]] result<cut> send_tick(const cut& newest);
  [[nodiscard]] result<void> open_producer();

  client::admin& admin_;
  const loop_options& options_;
  cut_follower follower_;
  std::deque<cut> pending_;
  std::optional<client::producer> producer_;
  std::optional<async<client::delivery>> delivery_;
  std::int64_t next_look_ms_ = 0;
  std::int64_t next_warning_ms_ = 0;
};

}  // namespace moldau::views
