#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "admin/copy/log/last_batch.hpp"
#include "admin/mirror/state.hpp"
#include "core/peer/connection.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::mirror {

/// The state of one partition's copy, without I/O.
struct partition_copy {
  /// Both kinds of mirror take a partition round this cycle. A stopped or dropped one finishes its round, and stays
  /// there.
  enum class phase : std::uint8_t {
    /// The copy's tail is unknown. `set_tail` leads to `idle`.
    unread,
    /// `begin_fetch` leads to `fetching`.
    idle,
    /// One lane fetches it and checks the response. `begin_append` leads to `appending`.
    fetching,
    /// That lane writes the batches, if there are any. `finish_round` leads to `idle`, or to `unread` if the tail is in
    /// doubt.
    appending,
  };

  /// Whether the source is known to continue the copy. Batches are written only in `proven`. Each state holds for one
  /// connection and leader epoch, since a restored disk or another leader ends one of the two.
  enum class proof : std::uint8_t {
    /// `confirm_history` leads from any state to `proven`.
    missing,
    /// Compaction has changed the last batch, so the records are compared, from `begin_comparison` on.
    comparing,
    /// `end_comparison` has found no difference. The next fetch may confirm the history.
    compared,
    proven,
  };

  /// A follower that the leader has named for the client's rack (KIP-392).
  struct replica_lease {
    broker_id broker;
    leader_epoch epoch;
    rt::time_point until;
  };

  topic_partition name;
  topic_id source_id;
  topic_id id;
  /// The source's `delete.retention.ms`, if the topic is compacted.
  std::optional<std::int64_t> tombstone_retention_ms;

  partition_progress progress;
  std::optional<replica_lease> read_replica;
  offset source_start{0};
  /// The start that the destination may take, because the groups' offsets have caught up with it.
  offset wanted_start{0};
  /// With `holds_positions`: the batches that begin below this offset may be appended.
  offset released_end{0};
  /// The source's next batch, if the last fetch has left it out for that reason.
  offset withheld_from = no_offset;
  /// Counts the reasons for a key check, so that a check doesn't clear a later one.
  std::uint64_t key_check_requests = 0;
  /// Counts the fetches that have continued the copy's history.
  std::uint64_t successes = 0;
  /// Partitions that got records longest ago come first in a fetch.
  std::uint64_t served_turn = 0;
  /// The stored progress overstates the copy, and could spare it a key check after a kill. It waits for a report.
  bool awaits_report = false;
  /// The destination has refused the last append with a storage error, as when its disk is full.
  bool lacks_space = false;
  /// A record has shown whether it holds positions.
  bool is_classified = false;
  rt::time_point retry_at;

  [[nodiscard]] bool is_in(phase which) const { return phase_ == which; }
  [[nodiscard]] bool is_in(proof which) const { return proof_ == which; }
  [[nodiscard]] bool is_active() const { return !is_dropped_ && !progress.is_stopped; }
  [[nodiscard]] bool is_failing() const { return failing_since_.has_value(); }
  [[nodiscard]] bool is_offline() const { return offline_since_.has_value(); }
  /// The destination's log. Empty until it has been read, and after an append without a clear outcome.
  [[nodiscard]] const std::optional<log_tail>& tail() const { return tail_; }
  /// The next offset to fetch. It is beyond the tail's end only if the source has deleted the records between.
  [[nodiscard]] offset next() const { return next_; }
  /// Identifies the comparison that the copy waits for; 0 if there is none.
  [[nodiscard]] std::uint64_t comparison() const { return proof_ == proof::comparing ? comparisons_ : 0; }
  /// Whether it has all batches that begin below this offset.
  [[nodiscard]] bool has_reached(offset end) const {
    return progress.end >= end || (withheld_from >= end && phase_ == phase::idle);
  }
  /// Takes the destination's log as it was read.
  void set_tail(const log_tail& found, std::int64_t now_ms);
  void begin_fetch();
  void begin_append();
  void finish_round();
  /// The mirror lets go of the partition.
  void drop() { is_dropped_ = true; }

  /// Names the way of the fetch that is about to be sent, and returns its offset. Without a proof that is inside the
  /// last batch, to compare it.
  [[nodiscard]] offset route_fetch(const std::shared_ptr<peer::connection>& connection, leader_epoch epoch,
                                   rt::time_point now);
  void fail_fetch();
  void begin_comparison();
  void end_comparison(bool has_passed);
  /// Fetches that name a topic don't notice that it was created again, so their proof lasts only briefly.
  void confirm_history(rt::time_point until);

  /// For a copy with its own offsets: the source's records below this one are sent, or don't exist.
  void note_passed(offset end);
  /// The copy has deleted its records below this offset.
  void note_trimmed(offset start);
  /// The destination has committed the batches up to this one.
  void note_appended(const fingerprint& last);
  /// The append has no clear outcome.
  void lose_tail();
  /// The copy has deleted all its records during a fetch, and goes on at the start of the source.
  void note_emptied(offset start);
  /// The destination has shown an earlier end. The tail is read again once no fetch uses it.
  void doubt_tail() { is_tail_doubtful_ = true; }
  /// Call for each fetch that continues the copy, before its batches are appended.
  void note_fetch(broker_id leader, bool has_gap, std::int64_t now_ms);
  /// The source ended at `source_end` when a fetch was sent at `sent_ms`, and that fetch's batches are appended.
  void note_success(offset source_end, std::int64_t sent_ms);
  /// Raises `released_end`.
  void release(offset end, rt::time_point now);
  /// Has the keys of both logs compared, once the copy has caught up.
  void request_key_check();
  /// Returns true when failures have lasted long enough to become the partition's problem.
  bool note_failure(const std::string& message, rt::time_point now);
  /// Returns true, once for each transaction, when the one at `stable_end` has held the copy back for a minute.
  /// `no_offset` says that none does.
  bool note_open_transaction(offset stable_end, rt::time_point now);
  /// Whether the source's metadata shows the partition without a leader.
  void note_offline(bool is_offline, rt::time_point now);
  /// The open transaction or the missing leader that has kept the source from serving the partition for that long.
  [[nodiscard]] std::optional<std::string> find_blocker(rt::duration time, rt::time_point now) const;
  /// The last error, if the partition has been failing for that long.
  [[nodiscard]] std::optional<std::string> find_lasting_failure(rt::duration time, rt::time_point now) const;

 private:
  void change_phase(phase from, phase to);
  [[nodiscard]] bool may_miss_tombstones(std::int64_t now_ms) const;

  phase phase_ = phase::unread;
  std::optional<log_tail> tail_;
  offset next_{0};
  proof proof_ = proof::missing;
  std::weak_ptr<peer::connection> connection_;
  leader_epoch epoch_ = no_leader_epoch;
  rt::time_point proven_until_;
  std::uint64_t comparisons_ = 0;
  bool is_dropped_ = false;
  bool is_tail_doubtful_ = false;
  /// An end of the source that the copy hasn't reached, with its time.
  std::optional<std::pair<offset, std::int64_t>> goal_;
  std::optional<rt::time_point> failing_since_;
  std::string last_failure_;
  std::optional<rt::time_point> offline_since_;
  /// The start of the transaction that holds the copy back.
  offset open_transaction_ = no_offset;
  rt::time_point held_since_;
  bool has_reported_transaction_ = false;
  /// Since when an empty copy has been filled from one leader.
  std::int64_t filling_since_ms_ = -1;
  broker_id leader_ = no_broker;
};

}  // namespace moldau::mirror
