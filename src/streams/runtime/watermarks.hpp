#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "streams/runtime/task.hpp"
#include "streams/runtime/thread_services.hpp"

namespace moldau::streams {

/// Whether a record of a repartition topic is a watermark, and so no input of the topology.
[[nodiscard]] bool is_watermark(const record_view& record);

/// Tells a task how far the writers of its repartition topics have come, and tells its own readers the same.
///
/// A watermark is a record without key and value in every partition of the topic. It follows the records that it speaks
/// of, also in a transaction. Watermarks aren't saved: a task that starts closes nothing until all writers have
/// repeated theirs.
class watermarks {
 public:
  /// The topology must use watermarks. `with` must outlive this object.
  watermarks(thread_services& with, task_id task);

  /// As `operator_context::watermark_ms`. The reference is valid as long as this object.
  [[nodiscard]] const std::int64_t& limit_ms() const { return limit_ms_; }
  /// `topic` is the cluster's name. Errors: `errc::malformed`.
  result<void> receive(const std::string& topic, const record_view& record);
  /// Whether it is time for `tick`.
  [[nodiscard]] bool is_due(rt::time_point now) const { return now >= next_tick_; }
  /// The task has processed all its input, `records` in all without watermarks.
  void note_caught_up(const task& of, std::uint64_t records);
  /// Sends the task's watermarks. Returns the time up to which the wall clock closes windows, if it does now.
  result<std::optional<std::int64_t>> tick(const task& of, std::uint64_t records, record_output& to);

 private:
  struct mark {
    std::int64_t time_ms = -1;
    bool is_idle = false;

    friend bool operator==(const mark&, const mark&) = default;
  };
  /// Finds out whether a count of records has stood still.
  struct activity {
    std::uint64_t records = 0;
    rt::time_point since = {};
    /// The task has been at the end of its input since the last record.
    bool has_caught_up = false;

    void update(std::uint64_t count, rt::time_point now);
  };
  /// A repartition topic that the task writes.
  struct output {
    std::string_view sink;
    /// As the topology calls it.
    std::string topic;
    /// The repartition topics whose records reach the sink, by the cluster's names.
    std::set<std::string> upstream;
    activity written;
    std::optional<mark> sent = {};
    rt::time_point sent_at = {};
  };

  /// Of the slowest active writer. If all are idle, of the latest. Idle for no topics.
  [[nodiscard]] mark combine(const std::set<std::string>& topics) const;
  [[nodiscard]] bool is_idle(const activity& of) const;
  void update_limit();
  result<void> send(const output& of, mark now, record_output& to) const;
  void warn_of_silent_writer();

  thread_services& with_;
  task_id task_;
  rt::duration idle_;
  /// By the cluster's name of each repartition topic that the task reads. Empty until the writer's first watermark.
  std::map<std::string, std::map<task_id, std::optional<mark>>> writers_;
  std::set<std::string> inputs_;
  /// The task also reads topics without watermarks.
  bool has_other_inputs_ = false;
  std::vector<output> outputs_;
  activity processed_;
  std::int64_t limit_ms_ = -1;
  bool are_writers_idle_ = false;
  /// The first writer that wakes up must not close the windows of those that are about to.
  rt::time_point held_until_{};
  rt::time_point next_tick_{};
  rt::time_point next_warning_{};
};

}  // namespace moldau::streams
