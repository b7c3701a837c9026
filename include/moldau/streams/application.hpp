#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/client/options.hpp"
#include "moldau/core/async.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "moldau/streams/builder.hpp"
#include "moldau/streams/errors.hpp"
#include "moldau/streams/metrics.hpp"

namespace moldau::streams {

namespace detail {
class query_service;
}

/// A store that is being read back from its changelog.
struct restore_progress {
  std::string store;
  topic_partition changelog;
  moldau::offset from = no_offset;
  moldau::offset position = no_offset;
  /// The store is complete once `position` is here.
  moldau::offset end = no_offset;
};

/// `processing.guarantee`
enum class guarantee : std::uint8_t {
  at_least_once,  ///< After a fault, the records since the last commit are processed again.
  exactly_once,   ///< Results, changelogs and offsets are committed in one transaction: `exactly_once_v2`.
};

/// For `commit_interval_ms`: 100, or 30000 with `guarantee::at_least_once`.
inline constexpr std::int64_t default_commit_interval = std::numeric_limits<std::int64_t>::min();

/// The settings of an `application`.
struct application_options {
  /// The group's id, and what the application's own topics begin with. Instances with one id share the work. No
  /// default. `application.id`
  std::string application_id;
  /// Goes before `client.bootstrap_servers`. `bootstrap.servers`
  std::vector<std::string> bootstrap_servers = {};

  /// The threads that run this instance's tasks. Default: 1. `num.stream.threads`
  std::size_t threads = 1;
  /// Where stores are kept, in a folder of the application's id. Default: "/tmp/moldau-streams" (Kafka's is
  /// "/tmp/kafka-streams"). `state.dir`
  std::string state_dir = "/tmp/moldau-streams";
  /// A task's folder is deleted this long after the task has left the instance, in ms. Default: 600000.
  /// `state.cleanup.delay.ms`
  std::int64_t state_cleanup_delay_ms = 600'000;
  /// A task's folder that is older than this is discarded and restored from the changelogs, in ms; -1: no limit.
  /// Default: -1. `state.cleanup.dir.max.age.ms`
  std::int64_t state_age_max_ms = -1;
  /// Memory for the caches and uncommitted changes of all stores on disk, whatever the number of tasks and threads, in
  /// bytes; 8 MiB at least. Default: 134217728. `state.memory.max.bytes` (not in Kafka)
  std::size_t state_memory_bytes = std::size_t{128} << 20U;
  /// The memory of the record cache for all threads, in bytes. With a cache, aggregations forward only each key's
  /// latest result, at each commit or when the cache is full. With 0 they forward every update. Default: 0.
  /// `statestore.cache.max.bytes`
  std::size_t record_cache_bytes = 0;
  /// Exactly once (`exactly_once_v2`), or at least once. The readers of the results need
  /// `isolation.level=read_committed`. Default: exactly_once. `processing.guarantee`
  streams::guarantee guarantee = streams::guarantee::exactly_once;
  /// How often results are committed, in ms. It is shortened to half of the producer's `transaction.timeout.ms`
  /// (10000). Default: 100; with `at_least_once` 30000. `commit.interval.ms`
  std::int64_t commit_interval_ms = default_commit_interval;
  /// Where to begin without a committed offset. Default: earliest. `auto.offset.reset`
  client::offset_reset offset_reset = client::offset_reset::earliest;
  /// Replicas of the application's own topics; -1: the brokers' default. Default: -1. `replication.factor`
  std::int16_t replication_factor = -1;
  /// Settings of the application's own topics, by Kafka's names. `topic.*`
  std::map<std::string, std::string> topic_settings = {};
  /// How much longer than their stores the changelogs of windows keep rows, in ms. Default: 86400000.
  /// `windowstore.changelog.additional.retention.ms`
  std::int64_t changelog_extra_retention_ms = 86'400'000;
  /// How often processed records are deleted from repartition topics, in ms. Default: 30000.
  /// `repartition.purge.interval.ms`
  std::int64_t purge_interval_ms = 30'000;
  /// The longest wait for input, in ms; wall-clock punctuations may be this late. Default: 100. `poll.ms`
  std::int64_t poll_ms = 100;
  /// A partition isn't fetched while more records than this are buffered. Default: none; the partitions of a thread
  /// share 32 MiB. `buffered.records.per.partition`
  std::optional<std::size_t> buffered_records_max = {};
  /// How long a task waits for a partition that has nothing buffered, in ms, so that topics are read in the order of
  /// time; -1: never. Default: 0, which waits only for what the brokers are known to have. `max.task.idle.ms`
  std::int64_t task_idle_max_ms = 0;

  /// How long a task may keep failing to open or to commit, in ms, before the application stops. Until then it retries
  /// from its last commit. Default: 300000. `task.timeout.ms`
  std::int64_t task_timeout_ms = 300'000;

  /// What becomes of a record that can't be read, processed or written: fail, skip or dead_letter. Default: fail.
  /// `bad.record.policy` (not in Kafka)
  error_policy on_bad_record = {};
  /// The same only for a record that can't be read. Default: as `on_bad_record`. `deserialization.exception.handler`
  error_policy on_read_error = {};
  /// The same only for a record for which a function throws. Default: as `on_bad_record`.
  /// `processing.exception.handler`
  error_policy on_processing_error = {};
  /// The same only for a result that can't be written. After a timeout it is retried, by starting over at the last
  /// commit. With `exactly_once`, a result that the brokers refuse always stops the application. Default: as
  /// `on_bad_record`. `production.exception.handler`
  error_policy on_write_error = {};
  /// Takes records for which the answer is `dead_letter`. A topic that you name must exist. Default: if a policy is
  /// `dead_letter`, the application creates `dlq.APPLICATION_ID`. `errors.dead.letter.queue.topic.name`
  std::string dead_letter_topic = {};

  /// Hears how far stores are restored: at the beginning, while it goes on and at the end. Runs on a thread of the
  /// application.
  std::function<void(const restore_progress&)> on_restore = {};

  /// The cluster, and the settings that all clients share. Without `client.log`, warnings and errors go to standard
  /// error.
  client::client_options client = {};
  /// Properties of the producer and the consumers, by Kafka's names: `{"compression.type", "lz4"}`. As in Kafka
  /// Streams, the prefixes `producer.`, `consumer.`, `main.consumer.`, `restore.consumer.`, `global.consumer.` and
  /// `admin.` limit a property to those clients, and the longest prefix wins.
  client::properties client_properties = {};

  /// "host:port" at which this instance serves queries. The library doesn't listen there: it tells the other instances,
  /// so that they can find a key's host (`moldau/streams/queries.hpp`). Default: none. `application.server`
  std::string application_server = {};
  /// Copies of each task's stores that other instances keep up to date, to take over without a restore. Default: 0.
  /// `num.standby.replicas`
  std::size_t standby_replicas = 0;
  /// A task moves only to an instance whose copy lacks at most this many changelog offsets. Default: 10000.
  /// `acceptable.recovery.lag`
  std::int64_t acceptable_recovery_lag = 10'000;
  /// Extra copies in the whole group that catch up so that a task can move; 1 at least. Default: 2.
  /// `max.warmup.replicas`
  std::size_t warmup_replicas_max = 2;
  /// While tasks wait for warm-ups, the group rebalances this often, in ms; 60000 at least. A warm-up that has caught
  /// up asks for a rebalance at once. Default: 600000. `probing.rebalance.interval.ms`
  std::int64_t probing_rebalance_interval_ms = 600'000;

  /// Hears each change of `application::state`, in order and one at a time: Kafka's StateListener. It runs on a thread
  /// of the application, perhaps before `start` has returned; the last call ends before `close` or `wait` returns. What
  /// it throws is logged.
  std::function<void(application_state now, application_state before)> on_state_change = {};

  /// Sets `record_cache_bytes`.
  void set_record_cache_bytes(std::size_t bytes) { record_cache_bytes = bytes; }

  /// From Kafka's property names. Errors: `errc::invalid_argument` with every mistake, a line each.
  [[nodiscard]] MOLDAU_API static result<application_options> from_properties(const client::properties& from);
  /// From a file in Java's properties format, of 1 MiB at most; `overrides` win over it. Errors: the same, or why the
  /// file can't be read.
  [[nodiscard]] MOLDAU_API static result<application_options> from_file(const std::string& path,
                                                                        const client::properties& overrides = {});
};

/// For `run_until_signal`: less than the 30 s after which Kubernetes kills a program.
inline constexpr std::chrono::seconds default_close_timeout{25};

/// A running topology: Kafka's KafkaStreams. Any thread may use one.
///
///     auto app = ms::application::start(flow, {.application_id = "word-count",
///                                              .bootstrap_servers = {"localhost:9092"}}).value();
///     app.wait();
///
/// Each record counts once: its results and its offset are committed in one transaction. After a crash the stores stand
/// at a commit, and only later changes are restored.
class application {
 public:
  /// Returns when the topics have been checked and the application's own have been made.
  /// Errors: `errc::invalid_argument` with what is wrong in the topology or the options;
  /// `errc::unknown_topic_or_partition` for topics that don't exist; `errc::invalid_partitions` where streams that are
  /// joined have different numbers of partitions; the brokers' and the clients'.
  [[nodiscard]] static result<application> start(const builder& flow, application_options options) {
    return start(flow.graph(), std::move(options));
  }
  [[nodiscard]] MOLDAU_API static result<application> start(std::shared_ptr<const topology> flow,
                                                            application_options options);

  MOLDAU_API application(application&&) noexcept;
  MOLDAU_API application& operator=(application&&) noexcept;
  /// As `close`. An application that is still open when the program exits, such as a global one, is closed then, before
  /// static objects are destroyed; that waits 30 s at most.
  MOLDAU_API ~application();

  [[nodiscard]] MOLDAU_API application_state state() const;
  [[nodiscard]] MOLDAU_API application_metrics metrics() const;
  /// Waits until the application ends. Errors: why it failed; none after `close`; `errc::invalid_argument` at
  /// once on the application's own threads.
  MOLDAU_API result<void> wait();
  /// Commits, and leaves the group. Any number of times. Errors: what couldn't be committed. In a function, a
  /// processor or a listener it starts the stop and returns `errc::invalid_argument`, since it can't wait there.
  MOLDAU_API result<void> close();
  /// The same, but gives up after `within`; uncommitted records are processed again at the next start. A function that
  /// is still running isn't interrupted: the destructor waits for it. Errors: also `errc::timed_out`.
  MOLDAU_API result<void> close(std::chrono::milliseconds within);
  /// As `streams::run_until_signal`, for an application that has started. Not for its own threads, or a simulation.
  [[nodiscard]] MOLDAU_API result<void> run_until_signal(
      std::chrono::milliseconds close_timeout = default_close_timeout);

  /// For the readers in `moldau/streams/queries.hpp`.
  [[nodiscard]] MOLDAU_API std::shared_ptr<detail::query_service> query_service() const;

  class impl;

 private:
  MOLDAU_API explicit application(std::shared_ptr<impl> body);
  std::shared_ptr<impl> impl_;
};

/// Starts an application, and runs it until it fails or the process gets SIGINT or SIGTERM. A signal closes it within
/// `close_timeout`, or ends a start that still waits for a broker; neither is an error. The program's own handlers of
/// these signals are replaced until the call returns.
///
/// Errors: those of `application::start`, `wait` and `close`.
[[nodiscard]] MOLDAU_API result<void> run_until_signal(const builder& flow, application_options options,
                                                       std::chrono::milliseconds close_timeout = default_close_timeout);

}  // namespace moldau::streams
