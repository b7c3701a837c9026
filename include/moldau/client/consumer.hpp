#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/client/assignor.hpp"
#include "moldau/client/group_metadata.hpp"
#include "moldau/client/options.hpp"
#include "moldau/core/async.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/record.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::client {

/// Where to begin without a committed offset, or where it has gone. A topic that is deleted and made anew while the
/// consumer is subscribed to it is read from its start, but with `none`. `auto.offset.reset`
enum class offset_reset : std::uint8_t {
  earliest,
  latest,       ///< A partition or topic that is created during a subscription is read from its start, or warned of.
  none,         ///< `poll` fails with `errc::offset_out_of_range`.
  by_duration,  ///< What isn't older than `consumer_options::offset_reset_duration_ms` (KIP-1106).
};

/// Whether a consumer also reads records of open and aborted transactions.
enum class isolation : std::uint8_t { read_uncommitted = 0, read_committed = 1 };

/// How the members of a group divide its partitions. `group.protocol`
enum class consumer_protocol : std::uint8_t {
  classic,   ///< One member assigns, in a round that all members join.
  consumer,  ///< The coordinator assigns, and only the members whose partitions move notice it (KIP-848).
};

struct polled;
struct unread_batch;

/// Sees every record come in and every commit that went well: for tracing and metrics. (`interceptor.classes`)
///
/// Called in the order of the list, on the I/O thread whatever `client.handlers` says, so that it may not block. What
/// it throws is logged, and all goes on as if it hadn't been called.
class MOLDAU_API consume_interceptor {
 public:
  virtual ~consume_interceptor() = default;
  /// What a poll is about to give: batches, one at least. It may take some out; they count as read nevertheless.
  virtual void on_consume(polled& records) { static_cast<void>(records); }
  /// These offsets have been committed, by a call or by themselves.
  virtual void on_commit(const std::map<topic_partition, committed_offset>& offsets) { static_cast<void>(offsets); }
};

/// A consumer's settings.
struct consumer_options {
  client_options client;

  /// The consumer group; `subscribe` and commits need one. Default: none. `group.id`
  std::optional<std::string> group_id = {};
  /// A member that keeps its partitions over a restart. Default: none. `group.instance.id`
  std::optional<std::string> instance_id = {};
  /// What the group may divide partitions by, best first. Empty: range, then cooperative-sticky, as in Java: with the
  /// first all members speak the eager protocol, and the group can move to the second when every member offers it.
  /// `partition.assignment.strategy`
  std::vector<std::shared_ptr<client::assignor>> assignors = {};
  /// Where to begin without a valid committed offset: earliest, latest, none (an error), or a duration ago such as
  /// by_duration:PT1H. Default: earliest (Kafka's is latest, which skips records). `auto.offset.reset`
  client::offset_reset offset_reset = offset_reset::earliest;
  /// With `by_duration`, in ms. Default: 0, which is as `latest`. `auto.offset.reset=by_duration:PT1H`
  std::int64_t offset_reset_duration_ms = 0;
  /// Whether positions are committed on the way. A poll says that what the one before brought is done with. So do
  /// `close` and `unsubscribe`, unless an exception or `exit` has interrupted the work on those records.
  /// Default: true. `enable.auto.commit`
  bool auto_commit = true;
  /// The interval of automatic commits, in ms. Default: 5000. `auto.commit.interval.ms`
  std::int64_t auto_commit_interval_ms = 5'000;
  /// A member that isn't heard of for so long is out, in ms. Default: 45000. `session.timeout.ms`
  std::int64_t session_timeout_ms = 45'000;
  /// The interval of heartbeats to the group's coordinator, in ms. Default: 3000. `heartbeat.interval.ms`
  std::int64_t heartbeat_interval_ms = 3'000;
  /// The longest between two polls, in ms; past it the member leaves, and what it had is lost to it.
  /// Default: 300000. `max.poll.interval.ms`
  std::int64_t max_poll_interval_ms = 300'000;
  /// The most records of one poll. With 0, a consumer with a `group_id` starts at 500 and adapts to about a second of
  /// the application's work; the most is about sixteen thousand, or eight mebibytes. Default: 0 (Kafka's is 500).
  /// `max.poll.records`
  std::size_t poll_records_max = 0;
  /// The broker holds a fetch until it has so many bytes. Default: 1. `fetch.min.bytes`
  std::int32_t fetch_min_bytes = 1;
  /// The longest that the broker holds a fetch, in ms. Default: 500. `fetch.max.wait.ms`
  std::int32_t fetch_max_wait_ms = 500;
  /// The most bytes of one fetch response. Default: 52428800. `fetch.max.bytes`
  std::int32_t fetch_max_bytes = 50 * 1024 * 1024;
  /// The most bytes of one partition in a fetch response. Default: 1048576. `max.partition.fetch.bytes`
  std::int32_t partition_fetch_max_bytes = 1024 * 1024;
  /// Fetched and not yet polled, in bytes; no more is asked for past it, so the answers on their way come on top.
  /// Default: 16777216. librdkafka's `queued.max.messages.kbytes`, in kibibytes
  std::size_t prefetch_bytes_max = 16 * 1024 * 1024;
  /// With read_committed, records of open and aborted transactions aren't returned. Default: read_committed (Kafka's
  /// is read_uncommitted). `isolation.level`
  client::isolation isolation = isolation::read_committed;
  /// Whether each batch's checksum is compared. Default: true. `check.crcs`
  bool check_crcs = true;
  /// Where this consumer runs, so that the nearest replica serves it (KIP-392) and partitions near to it are given to
  /// it (KIP-881). Default: none. `client.rack`
  std::string rack = {};
  /// Whether asking for a topic that isn't there may make it, if the broker allows it. Default: true.
  /// `allow.auto.create.topics`
  bool allow_auto_create_topics = true;
  /// Whether a pattern leaves internal topics out. Default: true. `exclude.internal.topics`
  bool exclude_internal_topics = true;
  /// The longest that `close` without a deadline, and the destructor, take, in ms. Default: 30000.
  std::int64_t close_timeout_ms = 30'000;
  /// Default: none. `interceptor.classes`
  std::vector<std::shared_ptr<consume_interceptor>> interceptors = {};
  /// The group's protocol: classic, or consumer (KIP-848).
  /// With `consumer`, `assignors` must be empty, and the broker sets the heartbeat interval and the session timeout.
  /// `session_timeout_ms` then only says how long the consumer goes on without a response from the coordinator.
  /// Default: classic. `group.protocol`
  consumer_protocol protocol = consumer_protocol::classic;
  /// The coordinator's assignor, with `consumer_protocol::consumer`: "uniform" or "range". Default: the broker's first.
  /// `group.remote.assignor`
  std::optional<std::string> remote_assignor = {};

  /// From Kafka's property names. Errors: `errc::invalid_argument` with every mistake, a line each.
  [[nodiscard]] MOLDAU_API static result<consumer_options> from_properties(const properties& from);
};

/// Records of one partition, in order: views into the fetched bytes, which live as long as this object or a copy of it.
/// Copying counts a reference; copies may be used and destroyed on any thread.
class record_batch {
 public:
  record_batch() = default;
  MOLDAU_API record_batch(const record_batch& other) noexcept;
  MOLDAU_API record_batch(record_batch&& other) noexcept;
  MOLDAU_API record_batch& operator=(record_batch other) noexcept;
  MOLDAU_API ~record_batch();

  [[nodiscard]] MOLDAU_API const std::string& topic() const;
  [[nodiscard]] MOLDAU_API partition_id partition() const;
  [[nodiscard]] std::span<const record_view> records() const { return records_; }
  [[nodiscard]] auto begin() const { return records_.begin(); }
  [[nodiscard]] auto end() const { return records_.end(); }
  [[nodiscard]] std::size_t size() const { return records_.size(); }
  /// The offset behind this batch; it may leave out offsets that hold nothing for a reader.
  [[nodiscard]] moldau::offset next_offset() const { return next_.offset; }
  /// What a commit of all up to here says.
  [[nodiscard]] const committed_offset& position() const { return next_; }
  /// Where the partition ended when this was fetched...
  [[nodiscard]] MOLDAU_API moldau::offset high_watermark() const;
  /// ...without the transactions that were open then...
  [[nodiscard]] MOLDAU_API moldau::offset last_stable_offset() const;
  /// ...and where it began.
  [[nodiscard]] MOLDAU_API moldau::offset log_start_offset() const;

  struct body;
  /// `of` comes with a reference that is this object's from now on.
  record_batch(body* of, std::span<const record_view> records, committed_offset next)
      : body_(of), records_(records), next_(std::move(next)) {}

 private:
  body* body_ = nullptr;
  std::span<const record_view> records_;
  committed_offset next_;
};

/// What `poll` brings.
struct polled {
  std::vector<record_batch> batches;
  /// Partitions whose end was reached since the last poll.
  std::vector<topic_partition> ends = {};

  [[nodiscard]] bool empty() const { return batches.empty() && ends.empty(); }
  [[nodiscard]] std::size_t records() const {
    std::size_t sum = 0;
    for (const record_batch& batch : batches) sum += batch.size();
    return sum;
  }
};

/// A record in a loop over a consumer; its views live until the loop goes on.
struct consumed_record : record_view {
  std::string_view topic;
  partition_id partition;
};

/// Told when a group gives or takes partitions: one call after the other, on the I/O thread (or on `client.handlers`).
///
/// Only while a poll is under way, so that what was polled before is done with, or `unsubscribe` or `close`. The poll
/// gives nothing before the listener has returned, and what it asked for, such as a seek, has been done. With
/// `handlers` a poll that is over before they get to the call returns, and the next gives nothing until then; the
/// consumer's destructor, which may be blocking them, calls nothing there: use `close`.
///
/// A listener may call its consumer. `get` fails at once on the I/O thread, and on `handlers` for the calls that end
/// after the listener: `poll`, `close` and changes of the subscription. Those calls are still carried out. An exception
/// fails the poll or `close` with `errc::invalid_argument`; on `handlers` it goes to their loop.
struct rebalance_listener {
  using told = std::function<void(const std::vector<topic_partition>&)>;

  /// With the cooperative protocol only what is new.
  told on_assigned;
  /// The positions have been committed (with `auto_commit`), and `assignment` no longer has the partitions. `commit`
  /// and `position` still work for them, and the group waits for a commit that is started here.
  told on_revoked = {};
  /// They may be another member's already: a commit fails. Default: `on_revoked`.
  told on_lost = {};
  /// Before they go: the group waits for what this returns, such as a commit, for `max_poll_interval_ms` at most.
  std::function<async<void>(const std::vector<topic_partition>&)> before_revoked = {};
};

/// Whether a member stays in its group when its consumer is closed (KIP-1092).
enum class group_stay : std::uint8_t {
  as_usual,  ///< A static member stays until its session ends, any other leaves.
  leave,
  remain,
};

/// Options of `consumer::close`.
struct close_options {
  /// 0: `consumer_options::close_timeout_ms`.
  std::chrono::milliseconds within{0};
  group_stay stay = group_stay::as_usual;
};

/// Reads records from a cluster, as a member of a group or from partitions that it is given.
///
/// One thread at a time; `wakeup` from any, and from a signal handler. `close`, and the destructor, commit (with
/// `auto_commit`) and leave the group, within a deadline; nothing is called once they are done.
///
///     auto c = consumer::make({.client = {.bootstrap_servers = {"localhost:9092"}}, .group_id = "g"}).value();
///     c.subscribe({"greetings"}).get().value();
///     for (auto& record : c) std::cout << as_text(*record.value) << '\n';
///
/// or, batch by batch:
///
///     for (auto& batch : c.poll(1s).get().value().batches)
///       for (const record_view& record : batch) std::cout << as_text(*record.value) << '\n';
class consumer {
 public:
  /// Errors: `errc::invalid_argument`, with all that is wrong in the options.
  [[nodiscard]] MOLDAU_API static result<consumer> make(consumer_options options);

  MOLDAU_API consumer(consumer&&) noexcept;
  MOLDAU_API consumer& operator=(consumer&&) noexcept;
  MOLDAU_API ~consumer();

  /// Reads these partitions, without a group's say, from their committed offsets or as `offset_reset` says. What was
  /// assigned before and is again goes on where it is. Errors: `unknown_topic_or_partition`; `invalid_argument` while
  /// subscribed.
  MOLDAU_API async<void> assign(std::vector<topic_partition> partitions);
  /// The same from given offsets. Errors: `invalid_argument` for a negative one, except -2 with
  /// `offset_reset::earliest` and -1 with `latest`.
  MOLDAU_API async<void> assign(std::map<topic_partition, moldau::offset> positions);
  /// Joins the group for these topics, in place of those before; with none, it stays a member. Joining begins at once,
  /// so the member may own partitions before its first poll. Until that poll it gives them up when the group asks, and
  /// commits only those that were sought. The listener hears of its partitions in a poll.
  MOLDAU_API async<void> subscribe(std::vector<std::string> topics, rebalance_listener listener = {});
  /// The same for all topics whose whole name matches a regular expression in Java's syntax, also those that are made
  /// later (seen within `metadata.max.age.ms`). Errors: `invalid_argument` with the cause, for a malformed expression,
  /// a back-reference (`\1`), a Unicode block or a look-behind of varying length.
  MOLDAU_API async<void> subscribe_matching(std::string expression, rebalance_listener listener = {});
  /// Leaves the group, or gives up what was assigned.
  MOLDAU_API async<void> unsubscribe();
  [[nodiscard]] MOLDAU_API async<std::vector<topic_partition>> assignment();
  /// The topics that are subscribed now; of a pattern, those that match.
  [[nodiscard]] MOLDAU_API async<std::vector<std::string>> subscription();

  /// What has come, at once, or the first that comes within `timeout`; nothing if nothing does. `wakeup` ends it early.
  /// There is one at a time: another ends it, and it brings nothing. What a poll has brought and nobody has taken (it
  /// was cancelled, its deadline had passed, its `async` was dropped) is brought again by the next, and isn't
  /// committed. Errors: `offset_out_of_range` (with `offset_reset::none`), `log_truncated` (the same, where the log was
  /// cut below the position; `seek` goes on), `corrupt_message` (again and again, until a `seek` goes past it),
  /// authorization's, the group's (`fenced_instance_id`, `inconsistent_group_protocol` ...), `closed`;
  /// `invalid_argument` before anything was subscribed or assigned.
  MOLDAU_API async<polled> poll(std::chrono::milliseconds timeout);
  MOLDAU_API void wakeup();

  /// Reads on there; nothing that was fetched before comes any more. `epoch` is that of the record before it, if known.
  /// Errors, here and down to `current_lag`: `invalid_argument` for a partition that isn't assigned.
  MOLDAU_API async<void> seek(topic_partition partition, moldau::offset to,
                              moldau::leader_epoch epoch = no_leader_epoch);
  /// These three return before the offsets are looked up. `position`, `lag` and commits wait for them.
  MOLDAU_API async<void> seek_to_beginning(std::vector<topic_partition> partitions);
  MOLDAU_API async<void> seek_to_end(std::vector<topic_partition> partitions);
  /// To the first record at or after each time, in ms since 1970; to the end where there is none.
  MOLDAU_API async<void> seek_to_time(std::map<topic_partition, std::int64_t> times_ms);
  MOLDAU_API async<void> pause(std::vector<topic_partition> partitions);
  MOLDAU_API async<void> resume(std::vector<topic_partition> partitions);
  [[nodiscard]] MOLDAU_API async<std::vector<topic_partition>> paused();
  /// The offset of the next record that `poll` will bring. Errors: `timed_out` after `client.api_timeout_ms`, and
  /// `invalid_argument` if the partition isn't assigned, or the listener has yet to learn that it was lost.
  MOLDAU_API async<moldau::offset> position(topic_partition partition);
  /// How far the position is behind the end that this consumer may read up to, by the last fetch; nothing before one.
  MOLDAU_API async<std::optional<std::int64_t>> current_lag(topic_partition partition);
  /// The same of all that is assigned, by asking the brokers now; empty while nothing is. It waits for the positions,
  /// and fails as `position` does.
  MOLDAU_API async<std::map<topic_partition, std::int64_t>> lag();

  /// Commits the positions of what was polled. Commits are carried out in the order of the calls.
  /// Errors: `unknown_member_id`, `illegal_generation` (the group went on without this member), `fenced_instance_id`,
  /// `rebalance_in_progress`; `invalid_argument` without a group.
  MOLDAU_API async<void> commit();
  MOLDAU_API async<void> commit(std::map<topic_partition, committed_offset> offsets);
  /// Up to and with that record. If the partition has been with another member since, that member's commit isn't
  /// undone. Errors: also `illegal_generation` or `rebalance_in_progress` if the group has taken the partition away.
  MOLDAU_API async<void> commit(const consumed_record& record);
  MOLDAU_API async<void> commit(const record_batch& batch, const record_view& record);
  /// The whole batch.
  MOLDAU_API async<void> commit(const record_batch& batch);
  /// What the group has committed; left out where there is nothing. Errors: `invalid_argument` without a group.
  MOLDAU_API async<std::map<topic_partition, committed_offset>> committed(std::vector<topic_partition> partitions);

  MOLDAU_API async<std::map<topic_partition, moldau::offset>> beginning_offsets(
      std::vector<topic_partition> partitions);
  MOLDAU_API async<std::map<topic_partition, moldau::offset>> end_offsets(std::vector<topic_partition> partitions);
  /// The first offset at or after each time, in ms since 1970; left out where there is none.
  MOLDAU_API async<std::map<topic_partition, moldau::offset>> offsets_for_times(
      std::map<topic_partition, std::int64_t> times_ms);
  /// From metadata that may be up to `metadata.max.age.ms` old.
  MOLDAU_API async<std::vector<partition_id>> partitions_of(std::string topic);
  /// Who this consumer is in its group, for those who commit in its name.
  MOLDAU_API async<client::group_metadata> group_metadata();
  /// The offsets that `commit()` would commit now, and the membership under which their records were read: for a
  /// transaction. Errors: `unknown_member_id` if the consumer has lost its partitions since the last poll;
  /// `invalid_argument` without a group.
  MOLDAU_API async<group_offsets> positions();
  /// Has a classic group divide its partitions anew. Errors: `invalid_argument` with the consumer protocol.
  MOLDAU_API async<void> enforce_rebalance(std::string reason);
  /// What it has counted up to now; every `client.statistics_interval_ms` it goes to `client.on_statistics` as well.
  MOLDAU_API async<client::statistics> statistics();

  /// Any number of times. Errors: `timed_out` if not everything had ended by the deadline; the commit's error if the
  /// positions couldn't be committed. The consumer is closed then nevertheless.
  MOLDAU_API async<void> close(close_options how = {});

  struct cursor;
  /// The end of a range loop. It tells the consumer when an exception leaves the loop.
  class loop_end : public std::default_sentinel_t {
   public:
    loop_end() = default;
    loop_end(const loop_end&) = default;
    loop_end& operator=(const loop_end&) = default;
    ~loop_end() {
      if (interrupted_ && std::uncaught_exceptions() > exceptions_) *interrupted_ = true;
    }

   private:
    friend class consumer;
    mutable std::shared_ptr<bool> interrupted_;
    int exceptions_ = std::uncaught_exceptions();
  };
  /// Goes over all records as they come, waiting for them; ends at an error, a `wakeup` or when the consumer is closed.
  /// A `wakeup`, a `pause` and the group's changes take effect before the next record.
  class record_iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = consumed_record;
    using difference_type = std::ptrdiff_t;
    using reference = const consumed_record&;
    using pointer = const consumed_record*;

    explicit record_iterator(cursor& on) : on_(&on) {}
    MOLDAU_API reference operator*() const;
    pointer operator->() const { return &**this; }
    MOLDAU_API record_iterator& operator++();
    void operator++(int) { ++*this; }
    friend bool operator==(const record_iterator& it, std::default_sentinel_t) { return it.is_at_end(); }
    friend bool operator==(const record_iterator& it, const loop_end& end) { return it.is_at(end); }

   private:
    [[nodiscard]] MOLDAU_API bool is_at(const loop_end& end) const;
    [[nodiscard]] MOLDAU_API bool is_at_end() const;
    cursor* on_;
  };
  /// A loop that is left early leaves the records that it hasn't come to: they aren't committed, and come again.
  /// After an exception, `close` doesn't commit the record that the loop was at either.
  [[nodiscard]] MOLDAU_API record_iterator begin();
  [[nodiscard]] static loop_end end() { return {}; }
  /// Why the last loop ended: no error after a `wakeup`, `closed` after `close`.
  [[nodiscard]] MOLDAU_API result<void> loop_status() const;

  class impl;

 private:
  friend class transactional_processor;
  MOLDAU_API explicit consumer(std::shared_ptr<impl> body);
  [[nodiscard]] MOLDAU_API std::vector<unread_batch> take_unread();

  std::shared_ptr<impl> impl_;
  std::unique_ptr<cursor> cursor_;
};

}  // namespace moldau::client
