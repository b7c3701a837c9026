#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/connect/abi.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/connect/outcome.hpp"
#include "moldau/connect/record.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connect {

/// `return retriable("the database restarts");`: the worker tries the same again later. Java's RetriableException.
[[nodiscard]] inline std::unexpected<error> retriable(std::string why) {
  return fail(errc::network_exception, std::move(why));
}
/// A record that can't be used: Java's DataException. With `errors.tolerance=all` transforms and converters skip it.
[[nodiscard]] inline std::unexpected<error> bad_data(std::string why) {
  return fail(errc::invalid_record, std::move(why));
}
/// Ends the task until somebody restarts it: Java's ConnectException.
[[nodiscard]] inline std::unexpected<error> fatal(std::string why) {
  return fail(errc::unknown_server_error, std::move(why));
}

/// The level of a log line.
enum class severity : std::uint8_t { debug, info, warning, error };

/// What the worker does for a connector or a task, for as long as that lives. Any thread may call.
class worker_context {
 public:
  explicit worker_context(const abi::host& by) : host_(by) {}

  /// One line in the worker's log, with the connector's name in front. Never write secrets.
  void log(severity how, std::string_view line) const {
    host_.log(host_.self, static_cast<std::int32_t>(how), detail::lend(line));
  }
  /// Whether it shall come to an end: long work looks now and then.
  [[nodiscard]] bool is_stopping() const { return host_.is_stopping(host_.self) != 0; }
  /// Sleeps, but wakes up at once when it shall come to an end; false then.
  [[nodiscard]] bool wait_ms(std::int64_t time_ms) const { return host_.wait(host_.self, time_ms) != 0; }

  /// Whether records are only read to be shown (`moldau connect check`). Leave nothing behind in the source then.
  [[nodiscard]] bool is_preview() const { return host_.is_preview != nullptr && host_.is_preview(host_.self) != 0; }

 protected:
  const abi::host& host_;
};

/// The worker's services for a connector.
class connector_context : public worker_context {
 public:
  using worker_context::worker_context;

  /// Has `task_configs` called again, since the source or target has changed (a new table, say).
  void request_reconfiguration() const { host_.request_reconfiguration(host_.self); }
  /// The connector can't go on; for threads of its own.
  void fail(const error& why) const {
    host_.fail(host_.self, static_cast<std::int32_t>(why.code), detail::lend(why.message));
  }
};

/// The worker's services for a source task.
class source_context : public worker_context {
 public:
  using worker_context::worker_context;

  /// The `source_offset` of the last record that was delivered from this `source_partition`; null if there is none.
  [[nodiscard]] value stored_offset(const value& partition) const {
    return value(host_.stored_offset(host_.self, &partition.raw()));
  }

  /// Whether the worker writes this task's records and offsets in transactions (KIP-618).
  [[nodiscard]] bool is_exactly_once() const { return mode() != abi::transaction_mode::none; }
  /// Whether the task must end the transactions itself (`transaction.boundary=connector`). Otherwise the calls below do
  /// nothing, so a task may make them in every mode. Make them from `poll`.
  [[nodiscard]] bool controls_transactions() const { return mode() == abi::transaction_mode::task; }
  /// Commits after the last record that the current `poll` returns, or at its end if it returns none.
  void commit_transaction() const { end_transaction(true, -1); }
  /// Commits after the record with this index in the vector that the current `poll` returns.
  void commit_transaction_after(std::size_t index) const { end_transaction(true, static_cast<std::int64_t>(index)); }
  /// Discards the records since the last commit. Their offsets are stored, so they aren't read again after a restart.
  void abort_transaction() const { end_transaction(false, -1); }
  void abort_transaction_after(std::size_t index) const { end_transaction(false, static_cast<std::int64_t>(index)); }

 private:
  [[nodiscard]] abi::transaction_mode mode() const {
    return host_.transactions != nullptr ? host_.transactions(host_.self) : abi::transaction_mode::none;
  }
  void end_transaction(bool commit, std::int64_t index) const {
    if (controls_transactions()) host_.end_transaction(host_.self, commit ? 1 : 0, index);
  }
};

/// The worker's services for a sink task.
class sink_context : public worker_context {
 public:
  using worker_context::worker_context;

  /// No records of this partition until `resume`.
  void pause(std::string_view topic, std::int32_t partition) const {
    host_.pause(host_.self, detail::lend(topic), partition);
  }
  void resume(std::string_view topic, std::int32_t partition) const {
    host_.resume(host_.self, detail::lend(topic), partition);
  }
  /// The next record comes from there. A sink that stores offsets together with its data calls it in `open`, and so
  /// holds each record once.
  void seek(const topic_offset& to) const {
    const abi::partition_offset raw{detail::lend(to.topic), to.partition, 0, to.offset};
    host_.seek(host_.self, &raw);
  }
  /// When `put` returns a retriable error: how long until the same records come again. Default: `retry.backoff.ms`.
  void retry_after_ms(std::int64_t time_ms) const { host_.retry_after(host_.self, time_ms); }
  /// Has `pre_commit` called soon, instead of at the next `offset.flush.interval.ms`.
  void request_commit() const { host_.request_commit(host_.self); }
  /// A record that the target refuses: written to the dead-letter topic, logged, or both, as the connector's `errors.*`
  /// say. Go on with the next one, unless this gives an error, which `put` has to return: nothing is tolerated.
  [[nodiscard]] result<void> report(const record& which, const error& why) const {
    const detail::lent_record lent(which);
    const abi::outcome out =
        host_.report(host_.self, &lent.raw(), static_cast<std::int32_t>(why.code), detail::lend(why.message));
    return detail::to_result(out);
  }
};

/// Decides what the tasks of a connector do. Many need none of their own: `library::source<my_task>` then runs one task
/// with the connector's properties.
///
/// The worker calls from one thread, but not always the same. What throws counts as a fatal error of this connector
/// only.
///
/// A connector has `static config_definition definition()`, and may have
/// `static std::vector<config_mistake> check(const settings&)` for what one property alone doesn't show. It may look
/// into the database, and is called when single properties are wrong as well, to report all mistakes at once.
///
/// A source may also have these two; one without a connector class has them in its task:
/// - `static bool supports_exactly_once(const settings&)`: true if a task that starts from the offset of any record
///   continues with exactly the next record, and no two tasks read the same source partition.
///   `exactly.once.support=required` needs it.
/// - `static bool defines_transactions(const settings&)`: true if its tasks call `source_context::commit_transaction`.
///   `transaction.boundary=connector` needs it.
class connector {
 public:
  virtual ~connector() = default;

  /// `context` lives as long as this object.
  virtual result<void> start(const settings& with, connector_context& context) {
    static_cast<void>(context);
    given_ = with.all();
    return {};
  }
  /// The properties of each task, `most` (`tasks.max`) or fewer.
  virtual result<std::vector<properties>> task_configs(std::int32_t most) {
    static_cast<void>(most);
    return std::vector{given_};
  }
  virtual void stop() {}

  /// Somebody sets offsets by REST while the connector is stopped; null forgets one. Says whether they make sense for
  /// this source, or why not. Default: the worker just stores them.
  virtual result<bool> alter_offsets(const settings& with, std::span<const std::pair<value, value>> offsets) {
    static_cast<void>(with);
    static_cast<void>(offsets);
    return true;
  }
  /// The same for a sink; offset -1 forgets one. A sink that stores offsets with its data changes them there.
  virtual result<bool> alter_offsets(const settings& with, std::span<const topic_offset> offsets) {
    static_cast<void>(with);
    static_cast<void>(offsets);
    return true;
  }

 protected:
  properties given_;
};

/// For sinks and sources whose tasks all get the connector's own properties: as many tasks as `tasks.max` allows.
class identical_tasks : public connector {
 public:
  result<std::vector<properties>> task_configs(std::int32_t most) override {
    return std::vector<properties>(static_cast<std::size_t>(most), given_);
  }
};

/// Reads from somewhere. A thread of its own calls it, one call at a time, and it may block there.
///
/// What throws, and what returns an error that isn't retriable, fails this task only.
class source_task {
 public:
  virtual ~source_task() = default;

  /// `context` lives as long as this object.
  virtual result<void> start(const settings& with, source_context& context) = 0;
  /// The next records, in order; none after a while (a second, say) if nothing comes. A retriable error: try again.
  virtual result<std::vector<record>> poll() = 0;
  /// The record is in its topic, or a transform dropped it (partition and offset -1). With exactly-once delivery this
  /// is called after the record's transaction has committed.
  virtual void delivered(const record& which, std::int32_t partition, std::int64_t offset) {
    static_cast<void>(which);
    static_cast<void>(partition);
    static_cast<void>(offset);
  }
  /// Offsets up to here are stored: a queue may forget what it gave out.
  virtual result<void> commit() { return {}; }
  /// The last call, also after a failure.
  virtual void stop() {}
};

/// Writes to somewhere. Called as a source task is.
class sink_task {
 public:
  virtual ~sink_task() = default;

  virtual result<void> start(const settings& with, sink_context& context) = 0;
  /// These partitions are this task's from now on; `offset` says where it reads on, -1 if that isn't known yet.
  virtual result<void> open(std::span<const topic_offset> partitions) {
    static_cast<void>(partitions);
    return {};
  }
  /// Records of any of the partitions, in order within each. It may keep them and write later: then `pre_commit` says
  /// how far it is. A retriable error brings the same records again; with any other the task fails.
  virtual result<void> put(std::span<const record> records) = 0;
  /// Writes what is held back, and says up to where all is safe: `handed_over` as it is, lower offsets, or fewer
  /// partitions, which are then left for later. Offsets are those of the next record.
  virtual result<std::vector<topic_offset>> pre_commit(std::vector<topic_offset> handed_over) { return handed_over; }
  /// These partitions go to another task now; `pre_commit` was called for them.
  virtual void close(std::span<const topic_offset> partitions) { static_cast<void>(partitions); }
  virtual void stop() {}
};

}  // namespace moldau::connect
