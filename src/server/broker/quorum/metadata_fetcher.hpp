#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "server/broker/quorum/cluster_identity.hpp"
#include "server/broker/quorum/committed_history.hpp"
#include "server/broker/quorum/quorum_part.hpp"
#include "server/broker/quorum/quorum_peers.hpp"

namespace moldau::wire::protocol {
struct fetch_request;
struct fetch_response;
}  // namespace moldau::wire::protocol

namespace moldau::broker {

/// Reads the metadata log from its leader, as a follower or an observer. It has one request under way at most.
class metadata_fetcher : private quorum_part {
 public:
  /// The replica that stores what is fetched.
  class sink {
   public:
    /// Whether effects are still being carried out.
    [[nodiscard]] virtual bool is_carrying() const = 0;
    /// Notified when that ends.
    [[nodiscard]] virtual rt::event& carried() = 0;
    [[nodiscard]] virtual rt::task<void> carried_out() = 0;
    /// Called for each record before it enters the log.
    virtual void check_record(bytes_view value) = 0;
    virtual void check_batches(bytes_view batches) = 0;
    /// The first fetch from the leader of an epoch has succeeded.
    virtual void on_new_leader() = 0;

   protected:
    ~sink() = default;
  };

  metadata_fetcher(const quorum_part& shared, sink& to, quorum_peers& peers, cluster_identity& identity,
                   committed_history& history)
      : quorum_part(shared),
        sink_(to),
        peers_(peers),
        identity_(identity),
        history_(history),
        fetching_(world_, options_.connections, node_role::controller, peers.connection_options()) {}

  /// Fetches until the replica ends. Call it once.
  rt::task<void> run();
  /// Call after each decision of the quorum: a request to a node that no longer leads isn't worth waiting for.
  void cancel_stale_request();
  /// The file for `quorum_effects::install`.
  [[nodiscard]] shared_bytes take_snapshot_file() { return std::exchange(installing_, {}); }
  void close() { fetching_.close(); }

 private:
  /// Between these two calls, a new leader ends the wait for the connection or the response.
  void begin_request();
  void end_request() { fetched_epoch_ = no_leader_epoch; }
  [[nodiscard]] std::optional<rt::endpoint> endpoint_to_fetch_from();
  /// One fetch and what follows from it. Errors: as `peer::connection::call`.
  [[nodiscard]] rt::task<result<void>> fetch_once(rt::endpoint from);
  /// Whether a fetch at the log's end would confirm something that isn't on the disk yet.
  [[nodiscard]] bool is_waiting_for_disk() const;
  /// Repeats `message`, the fetch that was just answered, for as long as a slow disk holds up the next one. Otherwise
  /// this voter and its leader would each take the other for dead.
  [[nodiscard]] rt::task<result<void>> keep_contact(peer::connection& leader, raft::log_request request,
                                                    wire::protocol::fetch_request message);
  /// Truncates the log to what it may have in common with a leader whose `diverging.epoch` ends at `diverging.end`.
  [[nodiscard]] rt::task<result<void>> truncate_to_common(raft::log_request request, raft::log_end diverging);
  void take(const shared_bytes& frame, const wire::protocol::fetch_response& response);
  /// An error means that the logs contradict each other, or that the response holds no log: retries don't mend that.
  void carry_out_or_fail(result<raft::quorum_effects> effects);
  [[nodiscard]] rt::task<result<void>> fetch_snapshot(rt::endpoint from, raft::log_request request,
                                                      raft::snapshot_id id);
  /// `configured` bytes, or less after fetches that broke off.
  [[nodiscard]] std::int32_t fetch_bytes(std::int32_t configured) const;
  void note_fetch(bool succeeded);

  sink& sink_;
  quorum_peers& peers_;
  cluster_identity& identity_;
  committed_history& history_;
  lazy_connection fetching_;
  /// Whom the fetch under way asks, as what.
  broker_id fetched_leader_ = no_broker;
  leader_epoch fetched_epoch_ = no_leader_epoch;
  /// The last epoch whose leader has answered a fetch.
  leader_epoch contacted_in_ = no_leader_epoch;
  std::size_t next_other_ = 0;
  /// The last leader that failed, and until when other controllers are asked in its place.
  rt::endpoint failed_leader_;
  std::int64_t failed_leader_until_ms_ = 0;
  /// How often the size of fetches is halved at present.
  int fetch_halvings_ = 0;
  /// A download goes on after a failure for as long as the leader stays.
  struct download {
    raft::snapshot_id id;
    leader_epoch epoch = no_leader_epoch;
    std::string bytes;
  };
  download download_;
  shared_bytes installing_;
};

}  // namespace moldau::broker
