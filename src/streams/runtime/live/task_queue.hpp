#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "core/rt/world.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/checks/partition_check.hpp"
#include "streams/runtime/services/key_check.hpp"
#include "streams/runtime/task/task.hpp"

namespace moldau::streams {

struct input_progress;
struct ordered_input;

/// A partition that a task reads: the records that were fetched and aren't processed yet.
class task_queue {
 public:
  /// Reading begins at `start`; `end` is the partition's end at the moment.
  task_queue(task::input& from, topic_partition of, client::committed_offset start, offset end)
      : from_(from),
        of_(std::move(of)),
        start_(std::move(start)),
        committed_(start_),
        next_fetched_(start_.offset),
        end_(end),
        initial_end_(end) {}

  void add(client::record_batch batch);
  /// The next record; null if nothing is buffered.
  [[nodiscard]] const record_view* head() const {
    return batches_.empty() ? nullptr : &batches_.front()->records()[at_];
  }
  /// As `task::time_of`, and -1 for a watermark. The queue must have a head.
  [[nodiscard]] std::int64_t head_time_ms(const task& of) const;
  /// For `watermarks::note_record`, of the head's time. The age of a record that was there at the task's start doesn't
  /// tell whether the traffic is live.
  [[nodiscard]] std::int64_t time_of_traffic_ms(std::int64_t time_ms) const;
  /// Keeps the head alive.
  [[nodiscard]] const std::shared_ptr<const client::record_batch>& head_batch() const { return batches_.front(); }
  /// The head has been processed.
  void pop();

  [[nodiscard]] task::input& from() const { return from_; }
  [[nodiscard]] const topic_partition& partition() const { return of_; }
  [[nodiscard]] const client::committed_offset& start() const { return start_; }
  /// The offset behind the last batch that was added.
  [[nodiscard]] offset next_fetched() const { return next_fetched_; }
  /// The partition's end at the last fetch.
  [[nodiscard]] offset known_end() const { return std::max(end_, next_fetched_); }
  [[nodiscard]] std::int64_t lag() const {
    return std::max<std::int64_t>(end_.value() - (head() == nullptr ? next_fetched_ : head()->offset).value(), 0);
  }
  [[nodiscard]] std::size_t buffered() const { return buffered_; }
  /// The current batch counts as a whole.
  [[nodiscard]] std::size_t buffered_bytes() const { return buffered_bytes_; }
  /// What to commit, if anything has been processed since the last commit.
  [[nodiscard]] const std::optional<client::committed_offset>& position() const { return position_; }
  /// The last position that was committed, or the start.
  [[nodiscard]] const client::committed_offset& committed() const { return committed_; }
  void mark_committed() {
    if (position_) committed_ = *std::exchange(position_, std::nullopt);
  }
  /// Makes the next commit include this partition, for the times that go with it.
  void touch() {
    if (!position_) position_ = committed_;
  }
  /// Moves past transaction markers and aborted records. Nothing may be buffered.
  void skip_to(offset next) {
    next_fetched_ = end_ = next;
    position_ = {.offset = next};
  }

  /// Whether the brokers have nothing more, as far as is known.
  [[nodiscard]] bool is_at_end() const { return is_at_end_; }
  /// The partition's end at the task's start.
  [[nodiscard]] offset initial_end() const { return initial_end_; }
  /// Whether everything that the partition held at the task's start has been processed.
  [[nodiscard]] bool has_passed_initial_end() const {
    return head() == nullptr ? is_at_end_ || next_fetched_ >= initial_end_ : head()->offset >= initial_end_;
  }
  /// Offsets that are left hold no records, but markers of transactions.
  void reach_end() {
    is_at_end_ = true;
    end_ = next_fetched_;
  }
  /// Since when it has been empty, while others of the task weren't.
  std::optional<rt::time_point> empty_since = {};
  /// Set by the task that adds the queue.
  std::optional<partition_check> placement = {};
  std::optional<key_check> keys = {};
  /// For the commit, once `keys` has refused a record.
  std::optional<split_key> refusal = {};
  /// Null without watermarks.
  input_progress* progress = nullptr;
  /// Null if the program has neither watermarks nor a table with `load_first`.
  ordered_input* order = nullptr;

 private:
  task::input& from_;
  topic_partition of_;
  client::committed_offset start_;
  client::committed_offset committed_;
  offset next_fetched_;
  offset end_;
  offset initial_end_;
  bool is_at_end_ = false;
  std::deque<std::shared_ptr<const client::record_batch>> batches_;
  std::size_t at_ = 0;
  mutable std::optional<std::int64_t> head_time_ms_;
  std::size_t buffered_ = 0;
  std::size_t buffered_bytes_ = 0;
  std::optional<client::committed_offset> position_;
};

}  // namespace moldau::streams
