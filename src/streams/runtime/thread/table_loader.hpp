#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/live/task_set.hpp"
#include "streams/runtime/services/thread_services.hpp"

namespace moldau::streams {

/// Whether a table with `load_first` lies behind an internal topic.
[[nodiscard]] bool has_table_stages(const application_plan& plan);

/// Finds out when a table with `load_first` has its snapshot: all changes that were written before a record of another
/// input. It holds and releases no record, but only sets `input_wait::loaded_until` for the table's watermark.
///
/// A load begins at a task's start, and again when a stream that joins the table has a newer record. It has two steps:
///
/// 1. Behind internal topics, the table's end says nothing until their writers have caught up. So the group must have
///    committed the table's own topic as far as it reached, and then each internal topic in between.
/// 2. The task has fetched the table's partition as far as it reached after that.
class table_loader {
 public:
  table_loader(thread_services& with, task_set& tasks, client::consumer& member, client::admin& admin);

  /// Whether it is time to check the stages.
  [[nodiscard]] bool is_due() const { return !with_.plan.table_loads.empty() && with_.home.now() >= next_check_; }
  /// Whether a record waits for a load that the next `check` begins.
  [[nodiscard]] bool is_awaited() const;
  /// Begins and ends loads. Call it on the thread's loop, when all polled records are queued. Tables with stages are
  /// checked only if that `is_due`.
  rt::task<void> check(std::uint64_t assignment_number, bool is_due);

 private:
  [[nodiscard]] std::vector<ordered_input*> find_tables(bool with_stages) const;
  /// Other tasks wait for these commits, also in other instances.
  void hurry_commits(bool is_awaited);
  void warn_if_overdue(const std::vector<ordered_input*>& tables, const result<void>& outcome) const;
  rt::task<result<void>> advance(std::vector<ordered_input*> tables, bool is_due);
  /// The two steps, each for the tables that wait for one topic.
  rt::task<result<void>> pass_stage(std::string stage, std::vector<ordered_input*> tables);
  rt::task<result<void>> reach_ends(std::vector<ordered_input*> tables, bool is_due);
  rt::task<result<std::map<topic_partition, offset>>> find_ends(std::vector<topic_partition> partitions);

  thread_services& with_;
  task_set& tasks_;
  client::consumer& member_;
  client::admin& admin_;
  /// The stages whose commits a stream may wait for at any time.
  std::set<std::string> joined_stages_;
  std::uint64_t assignment_number_ = 0;
  bool has_failed_ = false;
  rt::time_point next_check_;
  rt::time_point hurry_until_;
};

}  // namespace moldau::streams
