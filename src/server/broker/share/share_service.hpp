#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "server/broker/share/share_metrics.hpp"
#include "server/broker/share/share_sessions.hpp"
#include "server/broker/wiring/coordinator_host.hpp"
#include "server/coord/share/state_coordinator.hpp"

namespace moldau::broker {

class broker_link;
struct peer_info;
class share_partition;

inline constexpr std::string_view share_state_topic = "__share_group_state";

/// One core's part of share groups: the share partitions and the coordinators of `__share_group_state` that it leads,
/// and on core 0 the broker's share sessions.
class share_service final : public host_of<coord::share_state_coordinator> {
 public:
  explicit share_service(shard& at);
  ~share_service() override;

  [[nodiscard]] shard& home() { return shard_; }
  [[nodiscard]] share_metrics& metrics() { return metrics_; }
  /// For short requests to other brokers.
  [[nodiscard]] broker_link& link();
  /// For requests to partitions' leaders, which may wait for requests over `link`.
  [[nodiscard]] broker_link& lag_link();
  /// Runs a task that `shut_down` waits for; does nothing after that.
  void spawn(rt::task<void> what);
  [[nodiscard]] bool is_stopped() const { return is_stopped_; }
  /// A number that no earlier call on this core has returned.
  [[nodiscard]] std::uint64_t next_generation() { return ++generation_; }

  /// The group's share partition for the present lead of a partition of this core; it is created if `may_create`.
  /// Errors: `not_leader_or_follower`; `invalid_record_state` if there is none.
  [[nodiscard]] result<std::shared_ptr<share_partition>> find_partition(std::string_view group,
                                                                        const topic_id_partition& id, bool may_create);
  /// Closes it, unless it has been replaced.
  void remove_partition(const share_partition& which);
  /// Call before a partition closes or changes its leader.
  void end_lead(const replica::partition& partition);
  /// Call before a partition that this broker leads goes on to its very next epoch, with the same leader.
  void continue_lead(const replica::partition& partition);
  /// Between these two calls the partition is closed and opened in another log directory, and its locks stay.
  void begin_reopening(const topic_id_partition& id) { reopening_.insert(id); }
  void end_reopening(const topic_id_partition& id);

  // Sessions. Any core's service carries these to core 0.
  /// A session that is opened here ends with the connection of `peer`. Errors: as `share_sessions::advance`.
  [[nodiscard]] rt::task<result<share_sessions::view>> advance_session(const share_session_key& key,
                                                                       share_sessions::step next,
                                                                       const peer_info& peer);
  /// Releases the member's records.
  [[nodiscard]] rt::task<void> close_session(share_session_key key, std::optional<std::uint64_t> id);
  /// Remembers the connection of a member's heartbeats, so that its coordinator learns when that closes.
  void note_heartbeat(const peer_info& peer, share_session_key key, bool is_member);
  void connection_closed(const peer_info& peer);
  /// Whether a session of this connection may still hold locks after that long without a request.
  [[nodiscard]] bool may_hold_locks(const peer_info& peer, rt::duration idle_time) const;

  /// The shard has a new view of the cluster.
  void on_publish();
  /// Returns when none of the service's tasks runs.
  rt::task<void> shut_down();

 private:
  std::unique_ptr<coord::coordinator> make_coordinator(partition_id partition,
                                                       coord::runtime::appender appender) override;
  [[nodiscard]] wire::codec codec() const override;
  void close_partitions(const topic_id_partition& id);
  rt::task<void> report_disconnect(share_session_key key);
  rt::task<void> prune(std::weak_ptr<slot> of, offset start);

  share_metrics metrics_;
  std::map<topic_id_partition, std::map<std::string, std::shared_ptr<share_partition>, std::less<>>> partitions_;
  std::set<topic_id_partition> reopening_;
  share_sessions sessions_;
  /// The sessions that each of this core's connections has opened, with their ids. It is only ever searched.
  std::map<const peer_info*, std::map<share_session_key, std::uint64_t>> opened_;
  /// The members whose heartbeats each of this core's connections carries. It is only ever searched.
  std::map<const peer_info*, std::set<share_session_key>> members_;
  std::unique_ptr<broker_link> link_;
  std::unique_ptr<broker_link> lag_link_;
  rt::gate tasks_;
  std::uint64_t generation_ = 0;
  bool is_stopped_ = false;
};

}  // namespace moldau::broker
