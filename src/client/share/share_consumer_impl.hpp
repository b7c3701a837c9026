#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/cluster/cluster.hpp"
#include "client/runtime.hpp"
#include "client/share/acknowledgement_queue.hpp"
#include "client/share/acquired_records.hpp"
#include "client/share/share_backoff.hpp"
#include "client/share/share_membership.hpp"
#include "moldau/client/share_consumer.hpp"

namespace moldau::client {

/// A partition's acknowledgements in one request fail together, so these kinds go in separate requests, in this order.
enum class acknowledgement_lane : std::uint8_t {
  outcomes,  ///< The application's accepts, releases and rejects, and gaps.
  renewals,  ///< A group may forbid them.
  returns,   ///< Releases of records that the consumer itself gives back.
};

/// The share session with one broker. It has one request in flight, and it ends with its connection, which releases its
/// records.
struct share_session {
  /// Null while there is no session.
  connection_ptr connection;
  /// Counts the sessions that have ended.
  std::uint64_t number = 0;
  std::int32_t epoch = 0;
  /// The partitions that the broker has in the session.
  std::set<topic_id_partition> partitions;
  std::array<acknowledgement_queue, 3> lanes;

  bool is_acknowledging = false;
  /// Set during a fetch: the time after which a `record_limit` consumer turns to another broker.
  std::optional<rt::time_point> fetch_overdue_at;
  share_backoff fetch_retry;
  share_backoff acknowledge_retry;
  std::string logged_failure;

  [[nodiscard]] bool is_busy() const { return is_acknowledging || fetch_overdue_at; }
  [[nodiscard]] bool has_queued() const { return !lanes[0].empty() || !lanes[1].empty() || !lanes[2].empty(); }
  void advance_epoch() { epoch = epoch == INT32_MAX ? 1 : epoch + 1; }
};

/// The share consumer on the client's thread. Calls and responses change its state and wake `drive`, which finishes the
/// waiting poll and starts the requests that are due.
class share_consumer::impl : public std::enable_shared_from_this<share_consumer::impl> {
 public:
  explicit impl(share_consumer_options options);

  // Any thread.
  void start();
  void wakeup();
  [[nodiscard]] bool is_woken() const { return is_woken_; }
  [[nodiscard]] const runtime& home() const { return runtime_; }
  void stop() { runtime_.stop(); }

  // share_consumer_loop.cpp
  rt::task<result<void>> subscribe(std::vector<std::string> topics);
  rt::task<result<client::statistics>> statistics();
  rt::task<result<void>> close();

  // share_consumer_poll.cpp
  void begin_poll(promise<polled_share> done, std::chrono::milliseconds timeout);
  void acknowledge(const share_record& record, acknowledgement type);
  /// After a handler: does nothing to a record that the handler has acknowledged.
  void finish_handled(const share_record& record, const result<void>& outcome);
  /// Releases a polled record that the application hasn't seen.
  void give_back(const share_record& record);
  rt::task<result<acknowledgement_results>> commit(call_token call);

 private:
  using leader_partitions = std::map<broker_id, std::set<topic_id_partition>>;
  using record_key = std::pair<topic_id_partition, offset>;
  struct held_record {
    std::shared_ptr<const share_acquisition> acquisition;
    bool is_renewed = false;
  };
  struct pending_poll {
    promise<polled_share> done;
    rt::time_point deadline;
    /// A poll without a timeout still starts one fetch, or a loop of them would never get a record.
    bool has_had_turn = false;
  };

  // share_consumer_loop.cpp
  rt::task<void> drive();
  rt::task<void> keep_membership();
  void wake();
  void wake_at(rt::time_point at) { wake_at_ = std::min(wake_at_, at); }
  /// Whether that time has come; otherwise `drive` wakes then.
  bool has_come(rt::time_point at);
  void start_acknowledgements();
  void start_fetches();
  void start_limited_fetch(const leader_partitions& led, std::int64_t wait_ms);
  void start_fetch(broker_id broker, std::set<topic_id_partition> partitions, std::int64_t wait_ms);
  bool may_fetch(broker_id broker);
  [[nodiscard]] leader_partitions assigned_by_leader();
  rt::task<void> refresh_metadata();
  rt::task<void> shut_down();
  void add_statistics(client::statistics& into) const;
  [[nodiscard]] rt::time_point now() const { return cluster_->world().now(); }

  // share_consumer_poll.cpp
  void finish_poll_if_due();
  void finish_poll(result<polled_share> outcome);
  void take_back(polled_share& unseen);
  void take_back_last_poll();
  void accept_last_poll();
  void renew_all();
  void renew_unpolled();
  void enqueue_renewal(const share_acquisition& of, offset at);
  void drop_undeliverable();
  void enqueue(const share_acquisition& of, acknowledged_range range, acknowledgement_lane lane);
  void report(const topic_partition& partition, result<void> outcome);
  [[nodiscard]] bool has_unfinished_acknowledgements() const;

  // share_consumer_requests.cpp
  rt::task<void> fetch(broker_id broker, std::set<topic_id_partition> partitions, std::int32_t wait_ms);
  rt::task<result<void>> exchange_fetch(broker_id broker, std::set<topic_id_partition> partitions,
                                        std::int32_t wait_ms);
  result<void> take_fetched(broker_id broker, const peer::reply<wire::protocol::share_fetch_response>& got);
  rt::task<void> send_acknowledgements(broker_id broker);
  void finish_acknowledgements(share_session& session, std::size_t lane, const topic_id_partition& key,
                               partition_acknowledgements sent, result<void> outcome);
  rt::task<void> close_session(broker_id broker);
  void lose_session(share_session& session, const error& why);
  void doubt_leader(const topic_partition& partition);

  const share_consumer_options options_;
  runtime runtime_;
  std::shared_ptr<cluster> cluster_;
  share_membership membership_;
  acquired_record_decoder decoder_;
  /// Entries are never removed: requests in flight refer to them.
  std::map<broker_id, share_session> sessions_;
  /// The names of all topics that were fetched from.
  std::map<topic_id, std::string> topic_names_;

  /// Acquired, and not yet returned by a poll.
  std::deque<share_record> ready_;
  /// Returned by a poll, and not yet accepted, released or rejected.
  std::map<record_key, held_record> held_;
  std::optional<pending_poll> poll_;
  std::optional<promise<polled_share>> last_poll_;
  /// For the next poll.
  std::optional<error> failure_;
  /// Not yet reported.
  acknowledgement_results results_;
  std::size_t waiting_commits_ = 0;
  /// When the queued acknowledgements are sent; unset while there are none.
  rt::time_point flush_at_ = rt::time_point::max();
  /// When `finish_handled` renews the held records.
  rt::time_point renew_at_ = rt::time_point::max();

  /// With `record_limit`: the broker that was asked last, and the fetches in a row without a record.
  broker_id last_fetched_ = no_broker;
  std::size_t empty_fetches_ = 0;
  bool is_refreshing_ = false;
  bool needs_refresh_ = false;
  rt::time_point refreshed_at_{};
  share_backoff refresh_retry_;

  std::atomic<bool> is_woken_ = false;
  std::move_only_function<void() const> post_wakeup_;
  /// Wakes `drive`.
  rt::event news_;
  bool has_news_ = false;
  rt::time_point wake_at_ = rt::time_point::max();
  /// Wakes commits and closes.
  rt::event progress_;
  bool has_left_ = false;
  bool is_closing_ = false;
  bool has_ended_ = false;
  bool is_close_late_ = false;
};

}  // namespace moldau::client
