#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/rt/callback_list.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/broker/fetch_ahead.hpp"
#include "server/broker/pool_allocator.hpp"
#include "server/broker/replication/sync_reporter.hpp"
#include "server/broker/wiring/lazy_connection.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {

class replica_fetcher;
class shard;

enum class lane_kind : std::uint8_t {
  /// For replicas that are in sync, or about to be. The leader's high watermark waits for them.
  current,
  /// For those that are catching up. Their writes go through the disk's `storage::backlog_window`.
  backlog,
};

/// One connection to a leader, over which this core's followers of some of its partitions fetch: one request after the
/// other, in a session (KIP-227).
///
/// A fetch from offset N confirms everything below N, so the next one waits until the last one's records are synced.
/// A busy lane fetches ahead instead, if its leader accepts that (broker/fetch_ahead.hpp): it confirms only the synced
/// offset, and the `sync_reporter` sends each later one at once. Partitions on a slow or hung disk are left behind,
/// so that those on other disks aren't delayed.
///
/// A request looks only at the partitions that the last response named, or that have changed here or are waiting.
class fetch_lane {
 public:
  /// `checks` counts how often a request looks at a partition.
  fetch_lane(shard& at, replica_fetcher& owner, broker_id leader, lane_kind kind, sync_reporter& reporter,
             base::counter& checks);
  fetch_lane(const fetch_lane&) = delete;
  fetch_lane& operator=(const fetch_lane&) = delete;

  [[nodiscard]] broker_id leader() const { return leader_; }
  [[nodiscard]] lane_kind kind() const { return kind_; }
  void add(replica::partition& partition);
  void remove(const topic_id_partition& id);
  /// Call it at each change of the metadata or the configuration: the leader may have an address now, or this broker
  /// its registration.
  void try_again();
  /// Ends the connection; returns when nothing of this lane runs any more.
  /// Fetches nothing more, but doesn't wait for the disk.
  void halt();
  rt::task<void> stop();

 private:
  /// Failures without a success in between. Most last for a moment, during an election, and aren't worth a warning.
  struct failure_streak {
    std::optional<rt::time_point> since;
    bool is_logged = false;

    /// Notes a failure. True once a streak, when it has lasted long enough to be logged.
    bool add(rt::time_point now);
  };

  struct followed {
    replica::partition* partition = nullptr;
    /// What the session holds of it.
    std::optional<replica::follower_position> sent;
    /// The offset that was confirmed with `sent`; below its `fetch_from` if the partition was fetched ahead.
    offset sent_synced_end = no_offset;
    /// The same including reports.
    offset reported_end = no_offset;
    /// This lane waits for the sync up to here, and will report it.
    offset appended_end = no_offset;
    /// The request's tagged field views it.
    ahead_position::encoded ahead_field{};
    rt::time_point rests_until{};
    std::int64_t rest_ms = 0;
    failure_streak failures;
    /// When it last had all that the leader had committed.
    std::optional<rt::time_point> caught_up;
    /// For a backlog: its lag at that time, and whether it has ever failed to shrink between two such checks.
    std::optional<rt::time_point> lag_checked;
    std::int64_t checked_lag = 0;
    bool is_losing_ground = false;
    /// Its part of a response is being appended, or the log is being changed for it.
    bool is_taking = false;
    /// The responses whose part for it isn't yet appended and synced.
    int open_responses = 0;
    /// Makes it due when the replica changes.
    std::optional<rt::callback> on_change;

    [[nodiscard]] bool is_fetched_ahead() const { return sent && sent_synced_end < sent->fetch_from; }
  };

  /// The parts of the metadata and the configuration that every request needs.
  struct fetch_settings {
    std::optional<rt::endpoint> leader_endpoint;
    std::int32_t min_bytes = 0;
    std::int32_t response_bytes_max = 0;
    std::int32_t partition_bytes_max = 0;
    std::int32_t wait_max_ms = 0;
    /// With smaller batches, further requests cost more processor time than the overlap saves.
    std::int32_t ahead_bytes_min = 0;
    bool acks_synced = false;
  };

  /// Valid until the next suspension.
  [[nodiscard]] const fetch_settings& settings();
  rt::task<void> run();
  /// False if there is nothing to ask for at present.
  bool make_request(wire::protocol::fetch_request& out, std::int16_t version);
  struct request_budget;
  /// Adds the partition to the request if the session has to hear of it. False if it can't be fetched at present.
  bool add_to_request(wire::protocol::fetch_request& out, const topic_id_partition& id, followed& one,
                      request_budget& budget);
  /// The leader has no session: the next request names every partition.
  void make_all_due();
  /// Whether the present connection's leader accepts fetches ahead, and reports reach it.
  [[nodiscard]] bool can_fetch_ahead() const;
  /// Returns when the next fetch may be sent. `waited` is how long the response took.
  rt::task<void> take(peer::reply<wire::protocol::fetch_response> answer, rt::duration waited);
  /// The disks of the partitions that have open responses.
  [[nodiscard]] std::vector<const rt::world*> busy_disks() const;
  /// Stops fetching for the busy disks until they are done. False if that would help no other partition.
  bool leave_busy_disks_behind();
  struct response_progress;
  rt::task<void> take_one(topic_id_partition id, replica::follower_position asked, errc error,
                          replica::fetched_records got, std::shared_ptr<response_progress> progress);
  /// `appended_end` is `no_offset` if nothing was appended.
  void end_taking(const topic_id_partition& id, offset appended_end, response_progress& progress);
  void end_syncing(response_progress& progress);
  void note_outcome(followed& one, const replica::follower_position& asked, const result<void>& done);
  /// Whether a write of that size has to wait for the `storage::backlog_window`.
  [[nodiscard]] bool must_yield(followed& one, std::size_t bytes);
  /// Gives the partition to the other kind of lane if it has caught up, or fallen behind. `one` may be gone then.
  void check_lane(followed& one);
  [[nodiscard]] bool has_caught_up_lately(const followed& one) const;
  /// Call after a sync. Tells the leader of it if the waiting fetch doesn't.
  void report_sync(const replica::partition& partition);
  /// Replaces a waiting fetch that relies on reports.
  void on_reports_lost();
  /// After OFFSET_OUT_OF_RANGE: finds out where the leader's log lies.
  rt::task<result<void>> reposition(replica::partition& partition, replica::follower_position asked);
  rt::task<result<offset>> ask_offset(const replica::partition& of, replica::follower_position asked,
                                      std::int64_t timestamp);
  /// Whether `follower.replication.throttled.rate` applies to the partition now.
  [[nodiscard]] bool is_throttled(const followed& one) const;
  /// A move must not fill a disk: that would stop the broker with all its other replicas. Errors: `disk_full`.
  rt::task<result<void>> check_space(const replica::partition& partition, std::size_t bytes);
  void rest(followed& one);
  rt::task<void> sleep_until(rt::time_point at);
  rt::task<result<std::shared_ptr<peer::connection>>> connect();
  /// The next request names all partitions, and replaces the leader's session.
  void end_session();
  /// Logs a lasting failure, and waits before the next attempt.
  rt::task<void> back_off(const error& why);

  shard& shard_;
  rt::world& world_;
  replica_fetcher& owner_;
  broker_id leader_;
  lane_kind kind_;
  sync_reporter& reporter_;
  rt::callback loss_listener_{[this] { on_reports_lost(); }};
  base::counter& checks_;
  std::optional<fetch_settings> settings_;
  std::map<topic_id_partition, followed> partitions_;
  std::set<topic_id_partition> in_session_;
  /// For the next request to look at; removed partitions too.
  std::set<topic_id_partition, std::less<>, pool_allocator<topic_id_partition>> due_;
  /// Left behind, each by its `log::disk_world`.
  std::vector<const rt::world*> slow_disks_;
  std::int32_t session_id_ = 0;
  std::int32_t session_epoch_ = 0;
  failure_streak failures_;
  std::int64_t backoff_ms_ = 0;
  /// How often the size of responses is halved at present, after fetches that broke off.
  int fetch_halvings_ = 0;
  /// The lane's share of the memory for replication.
  std::int32_t budgeted_bytes_ = 0;
  /// The memory of the responses whose records aren't synced yet.
  std::int64_t unsynced_bytes_ = 0;
  /// The limit or window of the disk that the last response had to wait for, if any. A quiet partition's next record
  /// waits until a whole response is appended, so the next one is no larger.
  std::optional<std::uint64_t> overloaded_disk_bytes_;
  /// From the arrival of the last records until their sync.
  rt::duration sync_time_{};
  std::unique_ptr<lazy_connection> connection_;
  /// The connection over which the leader has accepted fetches ahead. The next one may reach another program.
  std::weak_ptr<peer::connection> accepts_ahead_;
  /// While a fetch waits for its answer.
  std::shared_ptr<peer::connection> fetching_;
  std::unique_ptr<rt::timer> hurry_;
  rt::event wake_;
  rt::gate running_;
  bool active_ = false;
  bool stopping_ = false;
};

}  // namespace moldau::broker
