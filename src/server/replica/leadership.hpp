#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::metadata {
struct remote_log;
}

namespace moldau::replica {

/// What the metadata says of a partition.
struct assignment {
  /// `no_broker` while none is elected.
  broker_id leader = no_broker;
  leader_epoch epoch{0};
  /// Rises with every change of the partition, `epoch` only with those that begin a lead.
  std::int32_t partition_epoch = 0;
  std::vector<broker_id> replicas;
  std::vector<broker_id> in_sync;
  /// Out of sync, but known to hold every committed record (KIP-966).
  std::vector<broker_id> eligible;
  /// The epoch of the last unclean election. Committed records of earlier epochs may be lost.
  leader_epoch unclean_epoch = no_leader_epoch;
  /// The replicas that a reassignment is adding.
  std::vector<broker_id> adding;
  /// The controller waits for the leader to name its successor (metadata/handover.hpp).
  bool is_handing_over = false;
  /// The controller knows that records are acknowledged before they are committed.
  bool has_early_records = false;
  /// Null if the partition has never been tiered. Read `partition::remote`, which is always the newest.
  std::shared_ptr<const metadata::remote_log> remote = {};

  [[nodiscard]] bool is_in_sync(broker_id id) const;
  [[nodiscard]] bool is_eligible(broker_id id) const;
  /// Whether a reassignment is adding that replica, and it isn't in sync yet.
  [[nodiscard]] bool is_being_copied(broker_id id) const;
  /// The replicas that aren't in sync.
  [[nodiscard]] std::vector<broker_id> out_of_sync() const;
  friend bool operator==(const assignment&, const assignment&) = default;
};

/// The in-sync replicas that a leader asks the controller for (AlterPartition).
struct isr_proposal {
  struct member {
    broker_id id = no_broker;
    /// Of the process that caught up; -1: not known. One that has started anew since isn't meant (KIP-903).
    std::int64_t broker_epoch = -1;

    friend bool operator==(const member&, const member&) = default;
  };
  topic_id_partition partition;
  leader_epoch epoch{0};
  /// Of the state that it changes.
  std::int32_t partition_epoch = 0;
  std::vector<member> in_sync;
  /// Ends a handover: this replica is to lead. `no_broker` refuses the handover.
  std::optional<broker_id> successor;
  /// The leader has acknowledged records before they were committed.
  bool has_early_records = false;
};

/// What became of a proposal. Without an error, `now` is the partition as the controller has it.
struct isr_answer {
  errc error = errc::none;
  assignment now;  ///< With an error it has the proposal's `partition_epoch` only.
};

/// A follower's fetch of one partition. It has everything below `position`. Unless it fetches ahead, it confirms all of
/// that, which a moldau replica has then synced.
struct follower_fetch {
  broker_id follower = no_broker;
  /// -1 from a replica that doesn't tell.
  std::int64_t broker_epoch = -1;
  offset position{0};
  offset log_start{0};
  /// Not 0 if it fetches ahead (`follower_position::copy_id`). It then confirms only the records below `synced_end`.
  std::uint64_t copy_id = 0;
  offset synced_end = no_offset;
};

/// A follower that fetches ahead has synced the records below `end`.
struct follower_sync {
  broker_id follower = no_broker;
  leader_epoch epoch{0};
  std::uint64_t copy_id = 0;
  offset end = no_offset;
};

/// The epoch of a broker that may be in sync; nothing if it is fenced, shuts down or isn't registered.
using broker_lookup = std::function<std::optional<std::int64_t>(broker_id)>;

/// What the leader of a partition knows of its followers, who of them is in sync, and how far all of those have come.
///
/// A plain object: time comes in, and nothing goes out but answers.
class leadership {
 public:
  struct options {
    broker_id self = no_broker;
    /// `replica.lag.time.max.ms`: who hasn't caught up for so long leaves the in-sync set.
    rt::duration lag_max{};
  };

  explicit leadership(options chosen) : options_(chosen) {}

  /// A new leader epoch begins at the log's end: nothing is known of the followers any more.
  void begin(const assignment& now, offset log_end, rt::time_point at);
  /// The metadata has changed within the epoch. What is older than what is known is left out.
  void update(const assignment& now);

  [[nodiscard]] const assignment& state() const { return state_; }
  /// Where this epoch began.
  [[nodiscard]] offset began_at() const { return began_at_; }

  /// Notes a follower's progress. Errors: `unknown_leader_epoch` for one that isn't a replica as far as known here (it
  /// tries again), `not_leader_or_follower` for a process that another has taken the place of, `offset_out_of_range`
  /// for a position past the log's end.
  [[nodiscard]] result<void> fetched(const follower_fetch& what, offset log_end, rt::time_point now,
                                     const broker_lookup& brokers);

  /// Notes a report, and returns whether it confirms more. Reports and fetches may overtake each other, so a report
  /// counts only while the follower's last fetch names the same copy: that fetch has shown that the logs agree.
  [[nodiscard]] bool synced(const follower_sync& what, offset log_end, rt::time_point now,
                            const broker_lookup& brokers);
  /// As of the follower's last fetch; `no_offset` without one.
  [[nodiscard]] offset log_start_of(broker_id id) const;

  /// The follower has repeated its last fetch until `at`, which only its fetch session has noted. It counts if that
  /// fetch was from the log's end.
  void fetched_idle(broker_id id, rt::time_point at);

  /// Whether `min.insync.replicas` is met. A partition that has fewer replicas needs but them all.
  [[nodiscard]] bool has_enough_in_sync(std::int32_t min_in_sync) const {
    return state_.in_sync.size() >= in_sync_needed(min_in_sync);
  }
  [[nodiscard]] std::size_t in_sync_needed(std::int32_t min_in_sync) const;
  /// Whether the high watermark may wait for that follower: it is in sync, or about to be.
  [[nodiscard]] bool is_waited_for(broker_id id, offset log_end, rt::time_point now) const;

  /// Up to where every replica has come that is in sync, or about to be; `own_end` is this one's. Nothing while fewer
  /// than `min_in_sync` are in sync: then nothing more becomes visible (KIP-966).
  [[nodiscard]] std::optional<offset> committed_end(offset own_end, offset log_end, std::int32_t min_in_sync,
                                                    rt::time_point now, const broker_lookup& brokers) const;

  /// Whether every follower has fetched in this epoch, and was at or beyond `at` the last time.
  [[nodiscard]] bool have_all_reached(offset at) const;

  /// Below this, no replica on a running broker has anything left.
  [[nodiscard]] offset low_watermark(offset own_start, const broker_lookup& brokers) const;

  /// The set with `follower`, if it has caught up and isn't in; nothing while another change is open.
  [[nodiscard]] std::optional<std::vector<isr_proposal::member>> grown_by(broker_id follower, offset high_watermark,
                                                                          const broker_lookup& brokers) const;
  /// The set without those that lag behind, if there are any; nothing while another change is open.
  [[nodiscard]] std::optional<std::vector<isr_proposal::member>> without_laggards(offset log_end,
                                                                                  rt::time_point now) const;
  /// Whether an in-sync follower keeps fetching, but has used up a third of the time that it may lag.
  [[nodiscard]] bool has_follower_falling_behind(offset log_end, rt::time_point now) const;
  /// The proposal is on its way: until it is decided, the members of both sets count.
  void propose(const std::vector<isr_proposal::member>& in_sync, bool names_successor = false);
  /// Errors that only newer metadata can clear up keep both sets counting until it comes.
  void decided(const isr_answer& answer);
  [[nodiscard]] bool has_open_proposal() const { return proposed_.has_value(); }

  // A record is early if it may have been acknowledged before it was committed, by this leader or an earlier one.
  /// The records below `end` are early. None may be added while `is_handing_over`.
  void note_early_records(offset end);
  /// Whether the controller has asked for a successor, or may still elect one that was named.
  [[nodiscard]] bool is_handing_over() const { return state_.is_handing_over || (proposed_ && names_successor_); }
  [[nodiscard]] bool has_early_records(broker_id id, offset high_watermark) const;
  /// The running followers that the controller could elect, in its order: those in sync, and then the others.
  [[nodiscard]] std::vector<broker_id> candidates(const broker_lookup& brokers) const;
  /// The in-sync replicas, without `stuck` if enough others remain.
  [[nodiscard]] std::vector<isr_proposal::member> in_sync_without(broker_id stuck, std::int32_t min_in_sync) const;

  /// How many offsets each follower is behind. One that hasn't fetched in this epoch counts from the epoch's start.
  [[nodiscard]] std::vector<std::pair<broker_id, std::int64_t>> lags(offset log_end) const;

  /// Of the in-sync followers that `may_read` allows and that hold `at`, the one that has most (KIP-392).
  [[nodiscard]] std::optional<broker_id> best_reader(offset at, const std::function<bool(broker_id)>& may_read) const;

 private:
  /// The leader's log ended at or below `end` at that time.
  struct end_at_time {
    offset end;
    rt::time_point at;
  };

  struct follower {
    broker_id id = no_broker;
    std::int64_t broker_epoch = -1;
    /// The end of the records that it has confirmed; `no_offset` until it has fetched in this epoch.
    offset end = no_offset;
    offset log_start = no_offset;
    rt::time_point last_fetch{};
    offset leader_end_at_last_fetch = no_offset;
    /// Nothing if it never was.
    std::optional<rt::time_point> caught_up;
    /// It has received that much, and counts as caught up at that time once it has confirmed it.
    std::optional<end_at_time> received;
    /// Of its last fetch.
    std::uint64_t copy_id = 0;
    follower_sync last_report;

    void update_caught_up();
  };

  [[nodiscard]] const follower* find(broker_id id) const;
  [[nodiscard]] bool is_caught_up(const follower& one, offset log_end, rt::time_point now) const;
  [[nodiscard]] static bool may_join(const follower& one, const broker_lookup& brokers);
  [[nodiscard]] bool counts(broker_id id) const;
  [[nodiscard]] isr_proposal::member member_of(broker_id id) const;
  /// One entry a replica but this.
  void take_replicas();

  options options_;
  assignment state_;
  offset began_at_{0};
  std::vector<follower> followers_;
  std::optional<std::vector<broker_id>> proposed_;
  /// Of the open proposal.
  bool names_successor_ = false;
  offset early_end_{0};
};

}  // namespace moldau::replica
