#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sql/views/runner/capture_follower.hpp"
#include "sql/views/runner/tick_log.hpp"

namespace moldau::views {

/// A view's topic isn't compacted for this long, so it still has all rows of a younger commit.
inline constexpr std::int64_t compaction_lag_min_ms = 600'000;

/// A view says why it waits for an input's transaction after this time.
inline constexpr std::int64_t silent_wait_max_ms = 10'000;
/// The loop stops with this code when an input view without a key has written all of its rows anew.
inline constexpr errc input_replaced_code = errc::log_truncated;

/// Follows the commits of a view's input views and captured databases, and chooses those that belong together.
class input_cuts {
 public:
  /// The references must outlive the object.
  input_cuts(const definition& view, client::admin& admin, const loop_options& options)
      : view_(view),
        admin_(admin),
        options_(options),
        follower_(options.consumer, options.stop),
        captures_(admin, options) {}

  /// `streamed` has the partitions that aren't only looked up.
  ///
  /// Errors, also of `poll`: `topic_authorization_failed` if the client may not read a view's state topic, although the
  /// query has a clock or another input; `input_replaced_code`.
  [[nodiscard]] result<void> start(const positions& streamed);
  [[nodiscard]] bool empty() const { return histories_.empty(); }
  /// Whether a connector may begin to write cuts later.
  [[nodiscard]] bool has_captured_topics() const { return captures_.has_topics(); }
  /// Whether the set of inputs with cuts has changed since the last call.
  [[nodiscard]] bool take_change() { return std::exchange(has_changed_, false); }
  /// Whether `poll` waits for the next cut of any input.
  [[nodiscard]] bool can_wait() const { return !empty() && follower_.is_started() != captures_.is_started(); }
  [[nodiscard]] result<void> poll(std::chrono::milliseconds timeout);

  /// Whether the only input's commits are known from nothing but the ends of its topic.
  [[nodiscard]] bool needs_ends() const { return needs_ends_; }
  /// The inputs had these ends at this time.
  [[nodiscard]] result<void> check_ends(const positions& ends, std::int64_t time_ms);
  /// A sentence if a connector's records have long been waiting for the end of their transaction; otherwise empty.
  [[nodiscard]] std::string describe_wait() const;
  /// The view has read all records that existed at this time.
  void note_caught_up(std::int64_t time_ms);

  /// The newest cut on which all inputs agree, unless it is behind `read` or `clock_us`. `tick` may be null.
  [[nodiscard]] std::optional<cut> choose(const positions& read, std::int64_t clock_us, const cut* tick);
  /// Whether compaction may have removed rows of the chosen cut since.
  [[nodiscard]] bool is_expired() const { return is_expired_; }
  /// Whether an input has gone past the tick without a commit there.
  [[nodiscard]] bool has_missed(const cut& tick) const;

  /// Asks for a tick if the inputs' newest commits have disagreed for a moment. Returns whether it is about to.
  bool request_tick_if_due(tick_log& ticks);

 private:
  /// Goes on without the state topics, if the query can.
  [[nodiscard]] result<void> handle_refusal();
  void add_capture(received_cut one);
  void remove(std::size_t input);
  void add(std::size_t input, cut one);
  [[nodiscard]] bool have_reached(const cut& tick) const;

  const definition& view_;
  client::admin& admin_;
  const loop_options& options_;
  cut_follower follower_;
  capture_follower captures_;
  /// For each view, and then for each connector: its name, and its cuts from the chosen one on.
  std::vector<std::string> names_;
  std::vector<cut_history> histories_;
  std::size_t view_count_ = 0;
  /// For each connector whose topics have records beyond its last cut: the time since which they have.
  std::map<std::string, std::int64_t> open_since_ms_;
  bool has_changed_ = false;
  /// Whole commits of the input view aren't enough, because the query has a clock or another input.
  bool needs_cuts_ = false;
  bool needs_ends_ = false;
  bool is_expired_ = false;
  std::optional<std::int64_t> disagreement_ms_;
  std::optional<cut> requested_;
  std::int64_t requested_ms_ = 0;
};

}  // namespace moldau::views
