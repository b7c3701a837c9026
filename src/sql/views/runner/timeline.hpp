#pragma once

#include <cstdint>
#include <optional>

#include "sql/views/runner/input_cuts.hpp"
#include "sql/views/runner/input_reader.hpp"

namespace moldau::views {

/// Decides how far a view may read, and what its clock shows. A view moves from one cut of its inputs to the next.
/// Partitions that the cut doesn't name are free: any position in them is right.
class timeline {
 public:
  /// The references must outlive the timeline. It changes only the positions and `caught_up_ms` of `reached`.
  timeline(const definition& view, progress& reached, input_reader& streams, client::admin& admin,
           const loop_options& options);

  /// `streams` has been started.
  [[nodiscard]] result<void> start();
  /// Waits for the records of a step. Those that arrive before `commit_ms` make one step, because each step has a fixed
  /// cost. With `has_uncommitted`, it returns then even without records.
  [[nodiscard]] result<void> gather(std::int64_t commit_ms, bool has_uncommitted);
  /// For `input_reader::take`.
  [[nodiscard]] positions find_limits() const;

  // The remaining calls need all taken records to be processed.

  [[nodiscard]] bool is_check_due() const { return options_.steady_ms() >= next_check_ms_; }
  /// Lists the inputs' ends. The clock moves to the present time once the view has reached them.
  [[nodiscard]] result<void> check_ends();
  [[nodiscard]] std::string describe_wait() const { return inputs_.describe_wait(); }
  /// The clock for the first step of a new view. Nothing until its inputs have a cut.
  [[nodiscard]] std::optional<std::int64_t> find_first_clock_us() const;
  /// Returns the clock to move to, or nothing if the view is still between two cuts. Call `arrive` after that move.
  [[nodiscard]] result<std::optional<std::int64_t>> advance();
  /// Returns whether the view has thereby reached a new cut or a tick, and so should commit.
  bool arrive();

  /// Whether the view's results may depend on cuts. It never changes after `start`.
  [[nodiscard]] bool follows_cuts() const { return !inputs_.empty() || inputs_.has_captured_topics(); }
  /// Whether the view's rows equal its query at `current`.
  [[nodiscard]] bool is_consistent() const { return inputs_.empty() || (cut_ && !is_moving_); }
  [[nodiscard]] cut current() const;

 private:
  /// The records before these ends include all that existed at this time.
  struct read_target {
    std::int64_t time_ms = 0;
    positions ends;
  };

  /// Returns whether there is a new tick or a new cut.
  [[nodiscard]] result<bool> follow_inputs();
  void forget_cut_after_change();
  [[nodiscard]] bool can_serve(const cut& tick) const;
  [[nodiscard]] result<void> wait_until(std::int64_t until_ms, const positions& limits, bool needs_records);
  [[nodiscard]] positions select_free(const positions& all) const;
  [[nodiscard]] std::int64_t caught_up_ms() const;

  const definition& view_;
  progress& progress_;
  input_reader& streams_;
  const loop_options& options_;
  input_cuts inputs_;
  tick_log ticks_;
  /// The inputs' cut at which the view is, or to which it is moving.
  std::optional<cut> cut_;
  bool is_moving_ = false;
  bool has_free_partitions_ = true;
  /// For `progress::caught_up_ms`, and the same for only the free partitions.
  std::optional<read_target> target_;
  std::optional<read_target> free_target_;
  std::int64_t free_caught_up_ms_ = 0;
  std::int64_t next_check_ms_ = 0;
  std::int64_t next_cut_ms_ = 0;
  /// Until then, a wait for records is short, because a cut or a tick is likely to come.
  std::int64_t busy_until_ms_ = 0;
  bool is_request_near_ = false;
};

}  // namespace moldau::views
