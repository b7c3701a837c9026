#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/cluster/cluster_view.hpp"
#include "client/cluster/meaning.hpp"
#include "client/cluster/retried_request.hpp"
#include "core/peer/connection.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/options.hpp"
#include "moldau/core/async.hpp"

namespace moldau::client {

using connection_ptr = std::shared_ptr<peer::connection>;

class cluster;
class credentials;

/// Grows the wait between attempts, within a deadline.
class retry_timer {
 public:
  retry_timer(cluster& of, std::int64_t within_ms);

  [[nodiscard]] bool is_over() const;
  [[nodiscard]] std::int64_t left_ms() const;
  /// Waits; false once there is no time for another attempt, or the client is closed.
  [[nodiscard]] rt::task<bool> wait();

 private:
  cluster& of_;
  std::int64_t next_ms_;
  rt::time_point deadline_;
};

/// The wait with some jitter, so that many clients don't come back all at once.
[[nodiscard]] rt::duration with_jitter(rt::world& world, std::int64_t wait_ms);

/// Whether another connection, coordinator or leader may do what this one couldn't.
[[nodiscard]] bool may_retry(errc code);

/// What a connection to a broker is for. A broker answers one request of a connection after the other, so what may take
/// long (a fetch that waits for records, a join that waits for the other members) has a connection of its own.
/// `probe` checks that a broker is alive while another connection can't tell.
enum class link_use : std::uint8_t { general, coordinator, fetch, probe };

/// A client's connections and what it knows of the cluster. Lives on the client's thread, held by its parts.
///
/// Connecting is done by tasks of its own, so that whoever waits for a connection is let go at once by `close`. An
/// address that can't be connected to is left alone for a time that grows.
///
/// A silent broker costs one timeout: the first request that times out closes all connections to its address. Until a
/// new connection succeeds, `any` avoids the address, and callers that need it wait only briefly.
class cluster : public std::enable_shared_from_this<cluster> {
 public:
  cluster(rt::world& world, client_options options);

  [[nodiscard]] rt::world& world() { return world_; }
  [[nodiscard]] const client_options& options() const { return options_; }
  [[nodiscard]] const cluster_view& view() const { return view_; }
  [[nodiscard]] cluster_view& view() { return view_; }

  /// A connection to that broker, made if need be (after the wait that its last failures call for).
  /// Errors: `broker_not_available` if nobody knows it, otherwise as `peer::connection::open`.
  [[nodiscard]] rt::task<result<connection_ptr>> broker(broker_id id, link_use use = link_use::general);
  /// The same by address.
  [[nodiscard]] rt::task<result<connection_ptr>> connect(rt::endpoint to, link_use use);
  /// Starts connecting to that broker, if it is known, without waiting for the result.
  void connect_in_background(broker_id id, link_use use);
  /// Whether the broker is known and no connection to it has failed since the last successful connect.
  [[nodiscard]] bool is_reachable(broker_id id) const;
  /// A connection to any broker: one that is open, in turn, or a known one, those first that failed longest ago. Where
  /// none can be had, the bootstrap servers are asked as `metadata_recovery` says.
  [[nodiscard]] rt::task<result<connection_ptr>> any();
  /// `any` for requests other than Metadata. Also refreshes the list of brokers if it is missing or may be stale.
  [[nodiscard]] rt::task<result<connection_ptr>> any_broker();
  /// Makes `any` return this connection for some seconds. Its broker has handled a change that others may lack still.
  void pin(peer::connection& to);
  /// Null unless the pinned connection is still open and the pin hasn't expired.
  [[nodiscard]] connection_ptr pinned() const;
  [[nodiscard]] rt::task<result<connection_ptr>> controller();
  /// The coordinator of a group or a transactional id, found or remembered. It is forgotten when a connection to it
  /// fails.
  [[nodiscard]] rt::task<result<connection_ptr>> coordinator(std::string key, link_use use = link_use::general,
                                                             coordinator_type type = coordinator_type::group);
  void forget_coordinator(const std::string& key, coordinator_type type = coordinator_type::group);
  [[nodiscard]] broker_id coordinator_id(const std::string& key, coordinator_type type = coordinator_type::group) const;

  /// Replaces `errc::closed` by the real cause if the client itself is open and only dropped the connection.
  [[nodiscard]] error with_cause(error why) const;
  /// "; last error: ..." for a timeout's message. Empty if no connection or retried request failed since that time.
  [[nodiscard]] std::string last_error_since(rt::time_point since) const;

  /// Asks for these topics (none: only the brokers). A topic's own error is in the view.
  [[nodiscard]] rt::task<result<void>> refresh(std::set<std::string> topics, bool may_create = false);
  /// Asks for all topics; gives their names.
  [[nodiscard]] rt::task<result<std::vector<std::string>>> refresh_all();
  /// Asks for those of several topics that aren't known, or too old, with one question: `topic` would have one for
  /// each.
  [[nodiscard]] rt::task<result<void>> learn(std::set<std::string> topics);
  /// Waits until the topic is known, asking within the time given. Partitions of it may be without a leader.
  [[nodiscard]] rt::task<result<const topic_view*>> topic(std::string name, bool may_create, std::int64_t within_ms);

  /// Sends a request to the broker that `to` names, and retries after retriable errors, within `api_timeout_ms`.
  ///
  /// `ask(connection&)` gives a `task<result<reply>>`, and `judge(reply)` the code that decides about another attempt
  /// (`errc::none` for whatever isn't to be repeated).
  template <typename Ask, typename Judge>
  auto with_retries(destination to, Ask ask, Judge judge, call_token call = {})
      -> decltype(ask(std::declval<peer::connection&>())) {
    retried_request_of<Ask, Judge> request(ask, judge);
    const rt::any_task attempts = retry(to, request, call);
    co_await attempts.run();
    co_return request.outcome(attempts.value<result<rt::any_task>>().get());
  }

  /// Waits; false, at once, when the client is closed.
  [[nodiscard]] rt::task<bool> nap(rt::duration time);
  /// Says something to whoever takes the client's log.
  void log(log_severity severity, std::string_view text) const;
  /// Gives the statistics to `on_statistics` at every interval until the client is closed. `add` puts in what the kind
  /// of client knows; it isn't called once `close` was.
  void report_statistics(std::string kind, std::function<void(statistics&)> add = {});
  /// What the cluster's part knows.
  [[nodiscard]] statistics count(std::string kind) const;

  /// Closes the connections; what waits fails with `errc::closed`.
  void close();
  [[nodiscard]] bool is_closed() const { return closed_; }

 private:
  /// Returns the finished task of the last attempt if that got a response.
  rt::task<result<rt::any_task>> retry(const destination& to, retried_request& request, const call_token& call);
  rt::task<result<connection_ptr>> connect_to(const destination& to, bool is_retry);

  /// The state of one "host:port", shared by its links.
  struct address {
    std::string name;
    /// When a connection broke or couldn't be made.
    rt::time_point last_lost{};
    /// Set until the next successful connect.
    std::optional<error> failure;

    [[nodiscard]] bool is_silent() const { return failure && failure->code == errc::timed_out; }
  };
  /// The connection to one address for one use.
  struct link {
    std::shared_ptr<address> at;
    [[nodiscard]] bool is_open() const { return connection && connection->is_open(); }

    connection_ptr connection;
    bool connecting = false;
    /// Counts attempts, so that who waits can tell the outcome of one that began before.
    std::uint64_t attempt = 0;
    error last_failure;
    int failures_in_a_row = 0;
    rt::time_point not_before{};
    /// When `any` chose it the last time, counted in its choices.
    std::uint64_t turn = 0;
    /// An attempt has ended, its wait is over, or the client is closed.
    rt::event news;
    std::uint64_t connects = 0;
    std::uint64_t connect_failures = 0;
    std::uint64_t disconnects = 0;
    /// `traffic->responses` when the connection was opened, and how many connections in a row were closed by the broker
    /// without one more. A SASL listener does that to a client that doesn't log in.
    std::uint64_t responses_at_open = 0;
    int closed_unanswered = 0;
    std::shared_ptr<peer::traffic> traffic = std::make_shared<peer::traffic>();
  };
  using link_ptr = std::shared_ptr<link>;
  using link_key = std::pair<link_use, std::string>;

  /// By the clock that doesn't step.
  [[nodiscard]] std::int64_t now_ms() const;
  /// Whether nothing need be asked about that topic; null for one that isn't known.
  [[nodiscard]] bool is_fresh(const topic_view* known) const;
  // cluster_connections.cpp
  struct connect_race;
  link_ptr link_to(const rt::endpoint& at, link_use use);
  void start_attempt(const link_ptr& over, const rt::endpoint& to);
  static rt::task<void> establish(std::shared_ptr<cluster> self, link_ptr over, rt::endpoint to);
  void on_connect_failed(link& of, error why);
  void on_disconnected(link& of, const error& why);
  void lost(link& of, error why);
  [[nodiscard]] connection_ptr least_loaded(bool of_any_use);
  void connect_to_another_broker();
  rt::task<result<connection_ptr>> first_of(std::vector<rt::endpoint> candidates);
  static rt::task<void> enter_race(std::shared_ptr<cluster> self, std::shared_ptr<connect_race> race, rt::endpoint to);

  // cluster.cpp
  void note_error(error why);
  static rt::task<void> refresh_brokers(std::shared_ptr<cluster> self);
  void rebootstrap(std::string_view why);
  [[nodiscard]] result<void> check_cluster_id(const std::optional<std::string_view>& told, const rt::endpoint& by);
  static rt::task<void> reporting(std::shared_ptr<cluster> self, std::string kind,
                                  std::function<void(statistics&)> add);
  rt::task<result<void>> ask_metadata(const std::set<std::string>* topics, bool may_create,
                                      std::vector<std::string>* names);
  rt::task<result<void>> exchange_metadata(const std::set<std::string>* topics, bool may_create,
                                           std::vector<std::string>* names);

  rt::world& world_;
  client_options options_;
  /// Null for PLAINTEXT.
  std::shared_ptr<credentials> credentials_;
  cluster_view view_;
  /// By use and "host:port": a broker is one connection whatever name led to it.
  std::map<link_key, link_ptr> links_;
  std::map<std::string, std::shared_ptr<address>> addresses_;
  /// By key, with the address from FindCoordinator, which may be newer than the view's.
  std::map<std::pair<coordinator_type, std::string>, std::pair<broker_id, rt::endpoint>> coordinators_;
  std::weak_ptr<peer::connection> pinned_;
  rt::time_point pinned_until_{};
  /// When the list of brokers arrived; unset again after a connection has failed.
  std::optional<rt::time_point> brokers_learned_at_;
  std::size_t metadata_in_flight_ = 0;
  /// Set at signs of stale metadata: the only broker that this client asks may be the stale one.
  bool wants_another_broker_ = false;
  std::optional<std::pair<rt::time_point, error>> last_error_;
  /// The reason for the last connections that this side closed.
  std::string drop_reason_ = "the connection was closed";
  std::size_t next_bootstrap_ = 0;
  std::uint64_t turns_ = 0;
  /// When the first of those questions for metadata was asked that nobody has answered since.
  std::optional<rt::time_point> unanswered_since_;
  /// The last that was complained of: once is enough.
  std::string refused_cluster_;
  std::uint64_t metadata_requests_ = 0;
  std::uint64_t rebootstraps_ = 0;
  rt::event closing_;
  bool closed_ = false;
};

/// "host:port" or "[::1]:port". Errors: `errc::invalid_argument`.
[[nodiscard]] result<rt::endpoint> parse_server(std::string_view text);

}  // namespace moldau::client
