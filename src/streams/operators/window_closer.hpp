#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "moldau/streams/windows.hpp"
#include "streams/operators/kept_record.hpp"
#include "streams/operators/operator_time.hpp"

namespace moldau::streams {

/// Forwards each window's result once, when the window closes.
///
/// The operator calls `emit_closed` whenever its time moves, before it writes anything: a write may expire the rows
/// that are due. So the committed `operator_time::open_from_ms` also says which results have been sent. In a pause,
/// it stays at the first unsent window, and the number of results that were sent for that time is committed too.
/// Closed windows don't change, so after a restart that number still names the same keys.
///
/// Stores are ordered by key, so this class keeps the open windows in memory, ordered by end, and reads them from the
/// store when the task starts.
class window_closer {
 public:
  /// `what` must outlive this object.
  window_closer(const windowed_aggregation& what, std::string store);

  /// Finds the open windows of the store: those that end at `open_end_ms` or later.
  void load(window_store& from, std::int64_t size_ms, std::int64_t open_end_ms);
  void load(session_store& from, std::int64_t open_end_ms);

  /// After `load`. Later nodes then wait for the open windows, and a pause of an earlier run continues.
  void start(context& node);
  [[nodiscard]] bool is_paused() const { return burst_->is_paused(); }

  /// A window may be added twice. One that the store doesn't hold when it closes has no result.
  void add(bytes_view key, std::int64_t start_ms, std::int64_t end_ms);
  void remove(bytes_view key, std::int64_t start_ms, std::int64_t end_ms);
  [[nodiscard]] std::optional<std::int64_t> first_end_ms() const {
    return open_.empty() ? std::nullopt : std::optional(std::get<0>(*open_.begin()));
  }
  /// Forwards the results of windows that end before `open_end_ms`, with the headers of the record that has closed
  /// them. It may pause. Returns the lowest end of an open window, which differs after a rise of the grace period.
  std::int64_t emit_closed(std::int64_t open_end_ms, std::span<const header_view> headers);
  /// The same between two records.
  void resume(std::int64_t open_end_ms);

 private:
  /// End, key and start: the order of the results.
  using open_window = std::tuple<std::int64_t, std::string, std::int64_t>;
  using window_view = std::tuple<std::int64_t, std::string_view, std::int64_t>;

  void update_hold();
  void move_to_end(std::int64_t end_ms);
  void pause(std::span<const header_view> headers);
  /// Returns false if the store doesn't hold the window.
  bool emit(const open_window& window, std::span<const header_view> headers);

  const windowed_aggregation& what_;
  std::string store_;
  /// One of the two is set by `load`.
  window_store* windows_ = nullptr;
  session_store* sessions_ = nullptr;
  std::set<open_window, std::less<>> open_;
  std::int64_t size_ms_ = 0;
  /// All windows that end earlier have been sent, and `sent_` of those that end at this time.
  std::int64_t open_end_ms_ = 0;
  std::int64_t sent_ = 0;
  operator_context* node_ = nullptr;
  operator_time* time_ = nullptr;
  result_burst* burst_ = nullptr;
  /// In a pause: has the headers of the record that has closed the windows.
  std::optional<kept_record> trigger_;
  /// As `operator_context::hold_for_results`.
  std::optional<std::int64_t>* hold_ = nullptr;
  stored_value stored_;
  /// The result's key as in a topic.
  std::vector<std::byte> key_bytes_;
  std::unique_ptr<any_value> key_;
  std::unique_ptr<any_value> value_;
  std::unique_ptr<any_value> result_key_;
};

}  // namespace moldau::streams
