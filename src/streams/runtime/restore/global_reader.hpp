#pragma once

#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/live/sender.hpp"
#include "streams/runtime/restore/global_state.hpp"
#include "streams/runtime/services/thread_services.hpp"

namespace moldau::streams {

/// Keeps the application's global stores up to date: reads all partitions of their topics, from where the saved
/// rows end. Lives on `home`; the stores are read by every task, on any thread.
class global_reader final : public global_stores, task_surroundings {
 public:
  [[nodiscard]] static result<std::unique_ptr<global_reader>> make(thread_services with);

  state_store* find(std::string_view name) override;
  /// Opens the stores, and reads everything that the topics hold now. Call it before `find`.
  rt::task<result<void>> catch_up();
  /// Reads on until `stop`.
  rt::task<result<void>> run();
  void stop();
  rt::task<void> close();

 private:
  explicit global_reader(thread_services with) : with_(std::move(with)), state_(with_) {}
  rt::task<result<void>> open_stores();
  rt::task<result<global_state::topic_facts>> inspect_topics();
  /// Adds the ids of the topics and how long they keep deletions, which tell whether saved rows can still be used.
  rt::task<result<void>> describe_topics(client::admin& admin, global_state::topic_facts& into);
  rt::task<result<std::vector<topic_partition>>> list_partitions();
  /// Adds the partitions that aren't read yet.
  rt::task<result<void>> assign_partitions();
  rt::task<result<void>> read();
  result<void> apply(const client::record_batch& batch);
  void warn_of_late_rows();
  /// Notes which partitions have been read to their ends.
  rt::task<void> confirm_ends();
  /// Fails if a partition goes on before the records that were read: the stores would keep rows that it has lost.
  [[nodiscard]] result<void> check_not_rewound(const topic_partition& partition, offset position);

  record_output& output() override { return *sender_; }
  [[nodiscard]] std::string topic_in_cluster(std::string_view topic) const override { return std::string(topic); }
  store_parts parts_of(task_id, const store_spec& store) override {
    return {.rows = state_.rows_of(store), .log = no_log_, .is_shared = true};
  }
  state_store* global_store(std::string_view) override { return nullptr; }
  on_error decide(const failed_record& record) override;
  [[nodiscard]] std::string dead_letter_topic() const override { return with_.options.dead_letter_topic; }
  void count_dropped(std::string_view, std::string_view) override { ++with_.counts.records.dropped; }
  void count_late(std::string_view node, late_kind kind, std::int64_t lateness_ms) override {
    with_.late.count(name_in_reports(with_.plan.parts(), node), kind, lateness_ms);
  }
  [[nodiscard]] std::int64_t wall_clock_ms() const override { return with_.home.wall_ms(); }

  thread_services with_;
  std::stop_source stopping_;
  std::optional<client::consumer> consumer_;
  std::vector<topic_partition> partitions_;
  /// The offset behind the last record that was read.
  std::map<topic_partition, offset> read_until_;
  /// For dead letters.
  std::unique_ptr<sender> sender_;
  no_change_log no_log_;
  global_state state_;
  /// By sub-topology.
  std::map<std::size_t, std::unique_ptr<task>> tasks_;
};

}  // namespace moldau::streams
