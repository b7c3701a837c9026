#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "connect/tasks/status.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::connect {

/// Tells views the offsets at which a captured database's transactions end, so that each enters a view whole.
/// docs/internals/views-chains.md has the design. It belongs to the task's thread, and no failure here stops the task.
class capture_commits {
 public:
  using topic_set = std::set<std::string, std::less<>>;

  /// The references must outlive the object. `topics` are those that the task has written. `has_failed` tells
  /// whether a record is missing from its topic.
  capture_commits(const environment& env, task_status& status, const topic_set& topics,
                  std::function<bool()> has_failed)
      : env_(env), status_(status), topics_(topics), has_failed_(std::move(has_failed)) {}
  capture_commits(const capture_commits&) = delete;
  capture_commits& operator=(const capture_commits&) = delete;
  ~capture_commits();

  /// Returns whether this is the task's report, during a poll, of how many of its records complete whole transactions.
  bool take_report(const value& report);
  /// Transforms have sent a record of the task's topic `from` to the topic `to`.
  void note_route(std::string_view from, std::string_view to) { routes_.emplace(to, from); }
  /// Call it before each record of a poll. At the end of a transaction, it may wait for the earlier records.
  void before_record(client::producer& sender);
  /// Call it after a poll whose records were all sent. With `is_committed`, it writes the offsets that it has noted.
  void after_poll(client::producer& sender, bool is_committed);
  /// Forgets the offsets that it hasn't written, because their records may be aborted.
  void reset();

 private:
  using positions = std::map<topic_partition, offset>;

  [[nodiscard]] result<void> open();
  [[nodiscard]] result<void> read_earlier_topics();
  [[nodiscard]] result<void> list_partitions();
  [[nodiscard]] result<void> note_ends(client::producer& sender);
  void note_ends_if_due(client::producer& sender);
  /// The topics that have only a part of their table's incremental snapshot.
  [[nodiscard]] topic_set find_unfinished_topics() const;
  void write_ends();
  template <typename T>
  [[nodiscard]] result<T> wait(async<T> call) {
    return status_.wait(std::move(call), stall::brokers, "the offsets of the captured topics");
  }

  const environment& env_;
  task_status& status_;
  const topic_set& topics_;
  std::function<bool()> has_failed_;
  std::optional<client::admin> admin_;
  std::optional<client::producer> producer_;
  std::optional<std::int64_t> whole_records_;
  /// From the task's last report, so these are the names before any transform.
  topic_set unfinished_sources_;
  /// For each of `topics_`: its name before the transforms.
  std::map<std::string, std::string, std::less<>> routes_;
  std::int64_t polled_records_ = 0;
  bool has_new_records_ = false;
  /// Topics that only an earlier run has written. Views must know them before their next record.
  std::set<std::string> earlier_topics_;
  std::vector<topic_partition> partitions_;
  std::size_t listed_topics_ = 0;
  positions ends_;
  std::int64_t ends_ms_ = 0;
  bool has_unwritten_ends_ = false;
  std::optional<async<client::delivery>> delivery_;
  executor::time_point next_ends_;
  executor::time_point next_refresh_;
  bool has_warned_ = false;
};

}  // namespace moldau::connect
