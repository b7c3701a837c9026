#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "connect/tasks/environment.hpp"
#include "connect/tasks/status.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/core/record.hpp"

namespace moldau::connect {

/// Where in a record's way something went wrong.
enum class stage : unsigned char {
  transformation,
  key_converter,
  value_converter,
  header_converter,
  task_put,
  produce
};

/// The record that a stage works on, for logs and dead letters.
struct handled_record {
  /// Of sinks: as it came from its topic.
  std::string_view topic = {};
  std::int32_t partition = -1;
  const record_view* original = nullptr;
  /// Of sources: as it came from its task.
  const abi::record* made = nullptr;
};

/// The failure of a step that has several stages.
struct stage_error {
  stage where;
  std::string_view class_name;
  error why;
};

/// What a connector's `errors.*` properties ask for: retries, tolerance, log lines and the dead-letter topic. Belongs
/// to the task's thread.
class error_handler {
 public:
  error_handler(environment& in, task_status& status) : env_(in), status_(status) {}

  [[nodiscard]] const environment& env() const { return env_; }
  [[nodiscard]] task_status& status() const { return status_; }

  /// Makes the dead-letter topic if there shall be one. Errors: why there can't be.
  [[nodiscard]] result<void> start();

  /// Runs a step until it works, or the retries' time is over. Nothing if the record shall be skipped.
  /// Errors: nothing is tolerated, or the task shall stop.
  template <typename F>
  [[nodiscard]] auto run(const handled_record& of, F step)
      -> result<std::optional<typename std::invoke_result_t<F&>::value_type>> {
    return run({}, {}, of, std::move(step));
  }
  /// The same for a step of one stage, whose errors needn't name it.
  template <typename F>
  [[nodiscard]] auto run(stage where, std::string_view class_name, const handled_record& of, F step)
      -> result<std::optional<typename std::invoke_result_t<F&>::value_type>> {
    std::int64_t waited_ms = 0;
    for (int attempt = 1;; ++attempt) {
      auto done = step();
      if (done) [[likely]] {
        if (attempt > 1) status_.recovered(stall::conversion);
        return std::optional<typename std::invoke_result_t<F&>::value_type>(std::in_place, std::move(*done));
      }
      env_.counts->failures.fetch_add(1, std::memory_order_relaxed);
      const stage_error failed = at_stage(where, class_name, std::move(done).error());
      if (!failed.why.retriable() || !wait_to_retry(failed.where, failed.why, attempt, waited_ms)) {
        status_.recovered(stall::conversion);
        MOLDAU_TRY(give_up(failed.where, failed.class_name, of, failed.why));
        return std::nullopt;
      }
    }
  }
  /// Shows the number of skipped records in the status, if the connector asks for that. Call it in each turn.
  void publish_skips();
  /// A record that can't be used: told as asked for. Errors: nothing is tolerated.
  [[nodiscard]] result<void> give_up(stage where, std::string_view class_name, const handled_record& of,
                                     const error& why);
  /// Waits until the dead letters have arrived. Errors: one was refused, or the task is stopping. The task must not
  /// move past their records then.
  [[nodiscard]] result<void> flush();
  void stop();

 private:
  /// The first dead letter that wasn't delivered; written by the producer's thread.
  struct refusal {
    std::mutex mutex;
    std::optional<error> why;
    /// The record's offset in its own topic.
    std::int64_t offset = -1;
  };

  static stage_error at_stage(stage where, std::string_view class_name, error why) {
    return {where, class_name, std::move(why)};
  }
  static stage_error at_stage(stage, std::string_view, stage_error named) { return named; }
  [[nodiscard]] bool wait_to_retry(stage where, const error& why, int attempt, std::int64_t& waited_ms);
  [[nodiscard]] result<void> send_dead_letter(stage where, std::string_view class_name, const handled_record& of,
                                              const error& why);
  void log_mistake(stage where, std::string_view class_name, const handled_record& of, const error& why);

  environment& env_;
  task_status& status_;
  std::int64_t retry_timeout_ms_ = 0;
  std::int64_t retry_delay_max_ms_ = 60'000;
  bool tolerates_all_ = false;
  bool logs_skips_ = false;
  std::int64_t published_skips_ = 0;
  executor::time_point skips_published_at_;
  bool logs_ = false;
  bool logs_records_ = false;
  bool has_context_ = false;
  std::string dead_letter_topic_;
  std::optional<client::producer> producer_;
  bool has_unflushed_ = false;
  std::shared_ptr<refusal> refusal_ = std::make_shared<refusal>();
};

}  // namespace moldau::connect
