#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "connect/tasks/status.hpp"
#include "moldau/client/admin.hpp"

/// Notes in a task's status about its topics. A failed request for them never fails the task.
namespace moldau::connect {

/// Whether any of the topics has ever had a record. A missing topic hasn't.
[[nodiscard]] result<bool> has_had_records(task_status& status, client::admin& admin, std::vector<std::string> topics);

/// Names a sink's topics that didn't exist at its start and may be misspelt, and the partitions whose records it skips.
class sink_topic_notes {
 public:
  sink_topic_notes(const environment& env, task_status& status) : env_(env), status_(status) {}

  /// Call it before the consumer subscribes, which may create the topics.
  void start(client::admin& admin, std::vector<std::string> topics);
  void add_batch(const topic_partition& partition, std::int64_t last_offset);
  void set_skipped(const topic_partition& partition, std::int64_t until);
  void forget(const topic_partition& partition);
  /// Asks the brokers now and then, because the records may go to another task.
  void update(client::admin& admin);

 private:
  void publish();
  void publish_skipped();

  const environment& env_;
  task_status& status_;
  std::vector<std::string> missing_;
  std::map<topic_partition, std::int64_t> last_offsets_;
  std::map<topic_partition, std::int64_t> skipped_until_;
  executor::time_point check_at_;
};

/// Tells when a source's stored offsets keep its topic empty, and when retention will delete its records at once.
class source_topic_notes {
 public:
  source_topic_notes(const environment& env, task_status& status) : env_(env), status_(status) {}

  void start(bool has_stored_offsets);
  void add_timestamp(std::string_view topic, std::int64_t timestamp_ms) {
    if (timestamp_ms < old_before_ms_) add_old_timestamp(topic, timestamp_ms);
  }
  /// Call it after each poll.
  void update();
  /// Asks the brokers. False if they don't tell.
  [[nodiscard]] bool is_compacted(std::string_view topic);

 private:
  void add_old_timestamp(std::string_view topic, std::int64_t timestamp_ms);
  [[nodiscard]] result<client::admin> make_admin() const;
  [[nodiscard]] result<std::string> describe_empty_topic();
  [[nodiscard]] result<void> check_retention();

  const environment& env_;
  task_status& status_;
  bool may_skip_everything_ = false;
  executor::time_point check_at_;
  std::int64_t old_before_ms_ = 0;
  /// By topic, since the last check.
  std::map<std::string, std::int64_t, std::less<>> oldest_ms_;
  /// By topic; negative if timestamps delete nothing there, or if the task may not ask.
  std::map<std::string, std::int64_t> retention_ms_;
};

}  // namespace moldau::connect
