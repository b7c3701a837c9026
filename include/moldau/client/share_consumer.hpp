#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "moldau/client/options.hpp"
#include "moldau/core/async.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::client {

/// A share consumer's settings. The start position, the isolation level, the lock duration and the delivery limit are
/// properties of the group, such as `share.auto.offset.reset`: set them with `admin::alter_configs`.
struct share_consumer_options {
  client_options client;

  /// The share group. No default. `group.id`
  std::string group_id = {};
  /// With explicit (true), the application acknowledges or renews every record before the next poll. With implicit
  /// (false), the next poll or commit accepts the records that it hasn't acknowledged or renewed. Default: implicit.
  /// `share.acknowledgement.mode`
  bool explicit_acknowledgement = false;
  /// With record_limit (true), a poll acquires at most `poll_records_max` records, from one broker at a time; this
  /// needs brokers from 4.2. With batch_optimized (false), it asks all brokers at once for that many, and
  /// Kafka's round the limit up to the end of a batch. Default: record_limit. `share.acquire.mode`
  bool record_limit = true;
  /// The number of records that a poll asks a broker for. Default: 500. `max.poll.records`
  std::int32_t poll_records_max = 500;
  /// After this long without a poll or an acknowledgement, in ms, the member leaves its group until the next poll.
  /// Default: 630000. `max.poll.interval.ms`
  std::int64_t max_poll_interval_ms = 630'000;
  /// The broker holds a fetch until it has this many bytes. Default: 1. `fetch.min.bytes`
  std::int32_t fetch_min_bytes = 1;
  /// The longest that the broker holds a fetch, in ms. Default: 500. `fetch.max.wait.ms`
  std::int32_t fetch_max_wait_ms = 500;
  /// The most bytes of one fetch response. Default: 52428800. `fetch.max.bytes`
  std::int32_t fetch_max_bytes = 50 * 1024 * 1024;
  /// Whether each batch's checksum is compared. Default: true. `check.crcs`
  bool check_crcs = true;
  /// The rack that the member reports to its coordinator. Default: none. `client.rack`
  std::string rack = {};
  /// Whether subscribing to a missing topic creates it, if the broker allows that. Default: true.
  /// `allow.auto.create.topics`
  bool allow_auto_create_topics = true;
  /// The longest that `close` and the destructor take, in ms. Default: 30000.
  std::int64_t close_timeout_ms = 30'000;

  /// From Kafka's property names. Errors: `errc::invalid_argument` with every mistake, a line each; like Java's client,
  /// it refuses the properties that only consumer groups have, such as `auto.offset.reset`.
  [[nodiscard]] MOLDAU_API static result<share_consumer_options> from_properties(const properties& from);
};

struct share_acquisition;

/// A record that a member has acquired. Its views live as long as this object or a copy of it, on any thread.
struct share_record : consumed_record {
  /// 1 for the first delivery. The count may repeat after a change of the partition's leader.
  std::int16_t delivery_count = 0;
  /// Owns the bytes, and identifies this delivery to the consumer.
  std::shared_ptr<const share_acquisition> acquisition = {};
};

/// The result of the acknowledgements in each partition; a partition's first failure stands for all of them.
using acknowledgement_results = std::map<topic_partition, result<void>>;

/// The result of `share_consumer::poll`.
struct polled_share {
  std::vector<share_record> records = {};
  /// The partitions where acknowledgements have failed since the last poll or commit. Expect their records again.
  std::map<topic_partition, error> failed_acknowledgements = {};
  /// Whether `wakeup` has ended the poll.
  bool is_woken = false;
};

/// Processes one record. Returning accepts the record, unless the handler has acknowledged it; throwing releases it.
using share_handler = std::function<void(const share_record&)>;

/// Reads topics as queues, as a member of a share group (KIP-932): the members share partitions, and acknowledge each
/// record. Needs moldau, or Apache Kafka from 4.2.
///
/// The broker locks a record for the member that has acquired it. It delivers the record again if the member releases
/// it, loses its connection, or lets the lock expire, until the group's delivery limit is reached. The consumer fetches
/// only while a poll waits.
///
/// One thread at a time; `accept`, `release`, `reject`, `renew` and `wakeup` from any, and `wakeup` also from a signal
/// handler.
///
///     auto c = share_consumer::make({.client = {.bootstrap_servers = {"localhost:9092"}}, .group_id = "g"}).value();
///     c.subscribe({"jobs"}).get().value();
///     c.run([](const share_record& job) { std::cout << as_text(*job.value) << '\n'; }).value();
class share_consumer {
 public:
  /// Errors: `errc::invalid_argument`, with every mistake in the options.
  [[nodiscard]] MOLDAU_API static result<share_consumer> make(share_consumer_options options);

  MOLDAU_API share_consumer(share_consumer&&) noexcept;
  MOLDAU_API share_consumer& operator=(share_consumer&&) noexcept;
  /// Closes the consumer.
  MOLDAU_API ~share_consumer();

  /// Joins the group for these topics, which replace the earlier ones. Errors: `invalid_argument` for an empty list.
  MOLDAU_API async<void> subscribe(std::vector<std::string> topics);
  /// Leaves the group. Records that were polled can still be acknowledged.
  MOLDAU_API async<void> unsubscribe();

  /// The first records that can be acquired within `timeout`, or none. Another poll ends this one without records.
  /// If nobody takes the result (the call was cancelled or dropped), the next poll returns those records.
  /// Errors: `invalid_argument` without a subscription, or for a missing explicit acknowledgement; `corrupt_message`
  /// (the batch is released); authorization's and the group's, such as `group_max_size_reached`;
  /// `unsupported_version`; `closed`.
  MOLDAU_API async<polled_share> poll(std::chrono::milliseconds timeout);
  /// Ends the current poll, or the next one.
  MOLDAU_API void wakeup();

  /// Marks the record as processed. An acknowledgement is sent within 100 ms, or earlier by a poll, `commit` or
  /// `close`. If it fails, the failure is logged (to standard error without `client.log`), and the first of these three
  /// calls reports it: `invalid_record_state` after the lock has expired, `not_leader_or_follower` or
  /// `share_session_not_found` after the broker has dropped the lock, `invalid_argument` for a second acknowledgement.
  MOLDAU_API void accept(const share_record& record);
  /// Makes the record available for another delivery to any member, after the group's backoff.
  MOLDAU_API void release(const share_record& record);
  /// Gives the record up: the group doesn't get it again.
  MOLDAU_API void reject(const share_record& record);
  /// Restarts the record's lock (KIP-1222). The application keeps the record across polls until it acknowledges it.
  MOLDAU_API void renew(const share_record& record);
  /// Sends the pending acknowledgements and waits for their results. In implicit mode it first accepts the last poll's
  /// records. The results cover all acknowledgements since the last poll or commit returned. Errors: `closed`.
  MOLDAU_API async<acknowledgement_results> commit();

  /// Calls `handler` for each record, on the caller's thread, and acknowledges the record by the handler's outcome.
  /// Exceptions are logged. Between two records, it renews the remaining locks once 10 s or a third of their time has
  /// passed.
  MOLDAU_API void process(const polled_share& polled, const share_handler& handler);
  /// Polls and processes until `wakeup`, which takes effect between two records; then releases the unprocessed records
  /// and commits. It blocks, so a coroutine or a simulation uses `poll` and `process` instead. Failed acknowledgements
  /// are logged and don't end the loop. Errors: those of `poll`, and the first failure of the final commit.
  MOLDAU_API result<void> run(const share_handler& handler);

  /// The counts of connections and requests, and the member's state.
  MOLDAU_API async<client::statistics> statistics();

  /// Sends the pending acknowledgements, releases all other records (also in implicit mode), and leaves the group. Any
  /// number of times. Errors: the first failed acknowledgement that no call has reported; `timed_out`. The consumer is
  /// closed in any case.
  MOLDAU_API async<void> close();

  class impl;

 private:
  MOLDAU_API explicit share_consumer(std::shared_ptr<impl> body);
  std::shared_ptr<impl> impl_;
};

}  // namespace moldau::client
