#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "connect/plugins.hpp"
#include "connect/tasks/control.hpp"
#include "connect/worker_config.hpp"
#include "core/base/log.hpp"
#include "moldau/core/executor.hpp"

namespace moldau::connect {

struct task_id {
  std::string connector;
  std::int32_t number = 0;

  friend auto operator<=>(const task_id&, const task_id&) = default;
  /// "orders-0", as in logs, client ids and topics' keys.
  [[nodiscard]] std::string text() const { return connector + "-" + std::to_string(number); }
};

/// Counted by a task's thread, read by whoever asks for metrics; all since the task's start.
struct task_counts {
  /// From the source, or from the topics...
  std::atomic<std::int64_t> read = 0;
  /// ...and what of it went on behind the transforms, and was taken by topic or target.
  std::atomic<std::int64_t> written = 0;
  std::atomic<std::int64_t> in_flight = 0;
  std::atomic<std::int64_t> commits = 0;
  std::atomic<std::int64_t> failed_commits = 0;
  std::atomic<std::int64_t> failures = 0;
  std::atomic<std::int64_t> errors = 0;
  std::atomic<std::int64_t> skipped = 0;
  std::atomic<std::int64_t> retries = 0;
  std::atomic<std::int64_t> logged = 0;
  std::atomic<std::int64_t> dead_letters = 0;
  std::atomic<std::int64_t> failed_dead_letters = 0;
  std::atomic<std::int64_t> last_error_ms = 0;
  /// 1 while the task retries or waits.
  std::atomic<std::int64_t> stalled = 0;
  /// Only of a view: the time up to which it has read all topics below it, and the size of its state.
  std::atomic<std::int64_t> view_caught_up_ms = 0;
  std::atomic<std::int64_t> view_state_bytes = 0;
};

enum class task_state : unsigned char { running, paused, failed };

/// What a task runs with. Lives as long as it.
struct environment {
  task_id id;
  /// With the values that references like ${file:…} stand for: never to be logged.
  properties config;
  const plugin* connector = nullptr;
  plugins* known = nullptr;
  const worker_config* worker = nullptr;
  base::logger log;
  /// A steady clock and the calendar's, which any thread may ask.
  std::function<executor::time_point()> now;
  std::function<std::int64_t()> wall_ms;
  std::function<std::uint64_t()> random;
  /// Told of every change of state, with the reason if it has failed or is stalled; any thread.
  std::function<void(task_state, std::string)> tell;
  /// Told once of each topic that the task uses; any thread.
  std::function<void(std::string_view)> tell_topic;
  /// Removes the configuration's secrets from a message; any thread.
  std::function<std::string(std::string)> hide_secrets;
  /// The store behind topic_ids.hpp. Storing nothing catches up with other workers instead.
  std::function<value(const value& key)> stored_topic_id;
  std::function<std::future<result<void>>(std::vector<std::pair<value, value>>)> store_topic_ids;
  /// Has a source's safe offsets stored now, and sets the flag when the attempt has ended; any thread.
  std::function<void(std::shared_ptr<std::atomic<bool>>)> store_offsets;
  /// Only for exactly-once sources; any thread. The first succeeds when all tasks of earlier configurations are fenced
  /// and there is no newer one, the second when all committed offsets have been read.
  std::function<std::future<result<void>>()> admit;
  std::function<std::future<result<void>>()> read_offsets;
  /// The calls of kept_settings.hpp, for a connector with offsets and for one without; any thread.
  std::function<std::future<result<void>>()> keep_former_settings;
  std::function<std::future<result<void>>()> drop_former_settings;
  std::function<properties()> kept_settings;
  /// The sink has been assigned a partition since its offsets were last reset.
  bool has_topic_ids = false;

  std::shared_ptr<control> wishes = std::make_shared<control>();
  std::shared_ptr<task_counts> counts = std::make_shared<task_counts>();

  /// Logs a line with the task's name in front, and without secrets; any thread.
  void say(severity how, std::string_view line) const { log_for(log, id.text(), how, hide_secrets(std::string(line))); }
};

/// The class of Java's exceptions that people search logs and dead letters for.
[[nodiscard]] std::string_view java_exception(const error& why);
/// How an error stands in statuses: its Java class and the sentence.
[[nodiscard]] std::string trace_of(const error& why);

}  // namespace moldau::connect
