#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "connect/tasks/environment.hpp"
#include "moldau/core/async.hpp"

namespace moldau::connect {

/// The reasons for which a running task makes no progress. Each begins and ends by itself.
enum class stall : unsigned char { start, plugin, conversion, dead_letters, brokers, flush, commit };

/// The subjects of notes, which explain why no records flow although the task works. They raise no alarm.
enum class note : unsigned char { plugin, topics, skipped, expired, bad_records, skip_count };

/// The keys of a plug-in's reports in `abi::host::stored_offset`; see connectors/common/task_note.hpp.
inline constexpr std::string_view note_query = "moldau.note";
inline constexpr std::string_view warning_query = "moldau.warning";
inline constexpr std::string_view skip_query = "moldau.skipped.record";

/// Publishes a task's state. A task that retries or waits stays RUNNING, and its trace gives the reason.
/// Belongs to the task's thread.
class task_status {
 public:
  explicit task_status(const environment& env) : env_(env) {}
  task_status(const task_status&) = delete;
  task_status& operator=(const task_status&) = delete;

  void set_paused(bool is_paused);
  /// Repeated calls keep the first reason, so that a retry loop doesn't flood the status topic.
  void stalled(stall kind, std::string_view reason);
  void recovered(stall kind);
  /// An empty text removes the note.
  void set_note(note kind, std::string_view text);
  /// A note that is also logged as a warning, for data that is being spoilt or exposed. Each subject has one, which an
  /// empty text removes.
  void warn(std::string_view subject, std::string_view text);
  /// Handles a plug-in's note, warning or skipped record. False for any other query.
  bool take_report(const value& query);

  /// Calls `attempt` until it succeeds or its error isn't an outage that the connector waits out. The task is stalled
  /// meanwhile. `undo` follows each failure that is retried.
  [[nodiscard]] result<void> retry_outage(const std::function<result<void>()>& attempt,
                                          const std::function<void()>& undo);

  /// Blocks until `call` has completed. A long wait is published as "waiting for <subject>".
  /// Errors: the call's; `errc::cancelled` if the task is stopping and the call doesn't complete soon.
  template <typename T>
  [[nodiscard]] result<T> wait(std::future<result<T>> call, stall kind, std::string_view subject) {
    auto grace = stop_grace;
    for (auto waited = wait_step; call.wait_for(wait_step) != std::future_status::ready; waited += wait_step) {
      if (waited == stall_threshold) report_wait(kind, subject);
      if (env_.wishes->is_stopping() && (grace -= wait_step) <= grace.zero()) {
        return fail(errc::cancelled, "the task is stopping");
      }
    }
    recovered(kind);
    return call.get();
  }
  /// The same for a client whose handlers run on its I/O thread.
  template <typename T>
  [[nodiscard]] result<T> wait(async<T> call, stall kind, std::string_view subject) {
    const auto done = std::make_shared<std::promise<result<T>>>();
    auto future = done->get_future();
    std::move(call).then([done](result<T> outcome) { done->set_value(std::move(outcome)); });
    return wait(std::move(future), kind, subject);
  }

 private:
  static constexpr std::chrono::milliseconds wait_step{100};
  static constexpr std::chrono::milliseconds stall_threshold{2'000};
  static constexpr std::chrono::milliseconds stop_grace{2'000};

  void report_wait(stall kind, std::string_view subject);
  void publish();

  const environment& env_;
  bool is_started_ = false;
  bool is_paused_ = false;
  std::map<stall, std::string> reasons_;
  std::map<note, std::string> notes_;
  std::map<std::string, std::string, std::less<>> warnings_;
};

/// Adds the connector's kept settings to `env.config`, where the user's own win. Call it before the task reads or
/// writes a record. Blocks.
[[nodiscard]] result<void> apply_kept_settings(environment& env, task_status& status, bool has_offsets);

}  // namespace moldau::connect
