#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/callback_list.hpp"
#include "core/rt/completion.hpp"
#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/replica/leadership.hpp"
#include "server/storage/async_mutex.hpp"
#include "server/storage/log.hpp"
#include "server/storage/offset_gate.hpp"

namespace moldau::replica {

/// Which end of a partition a reader may see (`isolation.level`).
enum class isolation : std::int8_t { read_uncommitted = 0, read_committed = 1 };

class partition;

/// What the partitions of one core need to know of their broker and of the cluster. Outlives them.
struct surroundings {
  broker_id self = no_broker;
  /// `log.flush.ack`: only what is synced counts as this replica's.
  bool ack_after_sync = true;
  /// `replica.lag.time.max.ms`
  rt::duration lag_max = std::chrono::seconds(30);
  /// The broker stops, so all of its leads are about to move.
  bool is_leaving = false;
  broker_lookup brokers = [](broker_id) { return std::optional<std::int64_t>(-1); };
  /// Carries a proposal to the controller; `partition::decided` gets the answer.
  std::function<void(isr_proposal)> propose = [](isr_proposal) {};
  /// A partition that this broker leads has other in-sync replicas than `before`.
  std::function<void(const partition&, const std::vector<broker_id>& before)> on_in_sync_changed =
      [](const partition&, const std::vector<broker_id>&) {};
  /// A partition's log has found damage, or the replica has found that it is ahead of its leader.
  std::function<void(const partition&)> on_damaged = [](const partition&) {};
};

/// Where a follower goes on reading its leader's log.
struct follower_position {
  broker_id leader = no_broker;
  leader_epoch epoch{0};
  offset fetch_from{0};
  leader_epoch last_fetched = no_leader_epoch;
  offset log_start{0};
  /// Random, never 0, and new after each truncation. It tells the leader which records a synced offset is about.
  std::uint64_t copy_id = 0;
};

/// What the leader answered to a follower's fetch.
struct fetched_records {
  shared_bytes batches;
  offset high_watermark = no_offset;
  offset log_start = no_offset;
  /// The leader has found its own copy damaged at the fetch offset.
  bool is_damaged = false;
  /// The leader's log has gone another way before the asked position.
  std::optional<storage::epoch_end> diverging;
};

/// One replica of a partition: its log, its role, its high watermark and those who wait for either to move.
///
/// It leads, follows the elected leader, or waits while there is none. Lives on the partition's core. Whoever suspends
/// while using it holds a `use`, and deletion waits for the last one.
class partition final : public storage::log_listener {
 public:
  /// It has no role before `assume`.
  partition(rt::world& world, storage::log& log, topic_id_partition id, const surroundings& around);
  partition(const partition&) = delete;
  partition& operator=(const partition&) = delete;
  ~partition();

  class use {
   public:
    explicit use(partition& of) : of_(&of) { ++of_->uses_; }
    use(use&& other) noexcept : of_(std::exchange(other.of_, nullptr)) {}
    use& operator=(use&&) = delete;
    ~use() {
      if (of_ != nullptr) of_->leave();
    }
    partition* operator->() const { return of_; }
    partition& operator*() const { return *of_; }

   private:
    partition* of_;
  };

  [[nodiscard]] storage::log& log() { return log_; }
  [[nodiscard]] const storage::log& log() const { return log_; }
  [[nodiscard]] const topic_id_partition& id() const { return id_; }
  [[nodiscard]] const std::string& topic() const { return log_.partition().topic; }
  [[nodiscard]] const assignment& state() const { return leadership_.state(); }
  [[nodiscard]] leader_epoch epoch() const { return state().epoch; }
  [[nodiscard]] bool leads() const { return leads_; }

  /// Takes over what an election or a change of the in-sync replicas has decided; what is older than what it knows is
  /// left out. Who waits for the high watermark of a lead that has ended gets `not_leader_or_follower`. Returns when a
  /// truncation under way has ended, and the new role counts. A damaged replica discards the damaged part of its log
  /// here, once a new epoch no longer counts on it.
  [[nodiscard]] rt::task<void> assume(assignment now);

  [[nodiscard]] offset high_watermark() const { return log_.high_watermark(); }
  /// The end that a reader of that isolation sees.
  [[nodiscard]] offset readable_end(isolation level) const {
    return level == isolation::read_committed ? last_stable_offset() : log_.high_watermark();
  }
  [[nodiscard]] offset last_stable_offset() const {
    return remote_ == nullptr ? log_.last_stable_offset() : stable_offset_with_remote();
  }
  /// These four cover the remote log too, unlike the log's own.
  [[nodiscard]] offset log_start() const {
    return remote_ == nullptr ? log_.log_start() : start_with_remote(log_.log_start());
  }
  [[nodiscard]] offset intended_start() const {
    return remote_ == nullptr ? log_.intended_start() : start_with_remote(log_.intended_start());
  }
  [[nodiscard]] storage::epoch_end end_offset_for_epoch(leader_epoch epoch) const;
  [[nodiscard]] leader_epoch epoch_at(offset at) const;
  /// A new leader doesn't know yet how far the log was committed until all in sync have reached its epoch's begin: what
  /// it said of the end could be less than what clients have been told before (KIP-207).
  [[nodiscard]] bool knows_end() const { return !leads_ || high_watermark() >= leadership_.began_at(); }

  /// Whether compaction keeps expired tombstones and transaction markers here, because a replica is out of sync.
  [[nodiscard]] bool is_keeping_tombstones() const { return is_keeping_tombstones_; }

  /// KIP-320: a client that names an epoch must name ours. Errors: `not_leader_or_follower` where this broker doesn't
  /// lead, `fenced_leader_epoch`, `unknown_leader_epoch`.
  [[nodiscard]] result<void> check_epoch(leader_epoch current) const;
  /// The same for who may read from a follower too (KIP-392).
  [[nodiscard]] result<void> check_replica_epoch(leader_epoch current) const;

  /// KIP-595: where the epoch ends here that a reader has read last, if that is before `from` and its log has thus gone
  /// another way. Errors: `offset_out_of_range` if nothing is known of that epoch.
  [[nodiscard]] result<std::optional<storage::epoch_end>> find_divergence(leader_epoch last_read, offset from) const;

  // The leader's.
  /// Appends with this leader's epoch, as `storage::log::append_as_leader` (which see). With acks=all and fewer
  /// replicas in sync than `min.insync.replicas` nothing is appended: `not_enough_replicas`.
  [[nodiscard]] result<storage::append_info> append(shared_bytes batch, bool acks_all,
                                                    storage::append_origin origin = storage::append_origin::client);
  /// Appends a backup's batches with their own offsets (wire/restored_batches.hpp), and returns their end. The log must
  /// end at `expected_end`, or behind one of them, which are then skipped. Errors: `offset_out_of_range` if it doesn't;
  /// `invalid_record`, `corrupt_message`, and as `append`.
  [[nodiscard]] result<offset> append_restored(offset expected_end, shared_bytes batches);
  /// acks=1: until everything below `end` is in the file.
  [[nodiscard]] storage::offset_gate::awaiter await_written(offset end) { return log_.await_written(end); }
  /// acks=all: until the high watermark has reached `end`, the end of what was appended in `appended_in`.
  /// Errors: `request_timed_out` once `deadline` has come and followers are still waited for, `not_leader_or_follower`
  /// when the lead was lost; in both cases the records may stay.
  [[nodiscard]] storage::offset_gate::awaiter await_committed(offset end, leader_epoch appended_in,
                                                              rt::time_point deadline = rt::time_point::max());
  /// The same for what this lead has appended or found.
  [[nodiscard]] storage::offset_gate::awaiter await_committed(offset end) { return await_committed(end, epoch()); }
  /// Whether more replicas are needed in sync for acks=all.
  [[nodiscard]] bool is_under_min_in_sync() const {
    return !leadership_.has_enough_in_sync(log_.options().min_in_sync_replicas);
  }
  /// A follower fetches from its position, and confirms earlier records. Errors: as `leadership::fetched`.
  [[nodiscard]] result<void> fetched_by(const follower_fetch& what);
  /// As `leadership::synced`.
  void synced_by(const follower_sync& what);
  /// As `leadership::fetched_idle`.
  void fetched_idle_by(broker_id follower, rt::time_point at) { leadership_.fetched_idle(follower, at); }
  /// Until every replica on a running broker has let go of what lies below `wanted`; gives where all of them begin
  /// then. Errors: `request_timed_out` at the deadline, `not_leader_or_follower` when the lead is lost.
  [[nodiscard]] rt::task<result<offset>> await_low_watermark(offset wanted, rt::time_point deadline);
  /// Proposes to go on without replicas that have lagged behind for too long.
  void look_for_laggards();
  void decided(const isr_answer& answer);
  /// The broker has handed over its partitions and is about to stop: consumers must go to the leader.
  void send_readers_away();
  /// The broker stops: nothing more is appended, and nobody waits for followers any longer.
  void resign();
  [[nodiscard]] const leadership& followers() const { return leadership_; }

  // A planned change of leader (metadata/handover.hpp).
  /// A leader refuses the controller's handover if its successor hasn't caught up in this time.
  static constexpr auto handover_time_max = std::chrono::seconds(15);
  /// Whether the lead is about to move. Records with acks=1 must be refused then.
  [[nodiscard]] bool is_leaving() const {
    return leads_ && state().replicas.size() > 1 && (around_.is_leaving || leadership_.is_handing_over());
  }
  /// Call at once after appending records with acks=1.
  void note_early_records(offset end);
  /// Whether the controller could elect a follower that lacks acknowledged records.
  [[nodiscard]] bool has_lagging_candidate() const;
  /// Gives the lead to an in-sync follower that has all acknowledged records, if there is one.
  void name_any_successor();
  /// Whether this leader has acknowledged records that no follower is known to have.
  [[nodiscard]] bool has_only_copy() const;

  // The follower's.
  /// `no_broker` if this replica has nobody to follow, or its disk has failed.
  [[nodiscard]] broker_id leader_to_follow() const;
  /// Nothing without a leader to follow, and while the log is being truncated: a fetch from its old end would confirm
  /// records that are about to go.
  [[nodiscard]] std::optional<follower_position> position() const;
  [[nodiscard]] bool is_truncating() const { return truncations_ > 0; }
  /// Whether the leader of this epoch lacks committed records that this follower holds, and that no unclean election
  /// has given up. The follower keeps them and doesn't follow.
  [[nodiscard]] bool is_ahead_of_leader() const { return ahead_in_ == epoch(); }
  /// How far this follower was behind its leader's high watermark at the last response.
  [[nodiscard]] std::int64_t lag() const;
  /// Takes what the leader answered to a fetch from `asked`: appends, truncates where the logs have parted, or empties
  /// the log if it may have missed tombstones or markers. An answer that has been overtaken changes nothing. Errors: as
  /// `storage::log::append_as_follower`; `offset_out_of_range` when `is_ahead_of_leader`.
  [[nodiscard]] rt::task<result<void>> take(follower_position asked, fetched_records got);
  /// Whether this replica is being filled and has reached the high watermark, but has no record of the leader's epoch.
  /// That high watermark may be too low, so only the end of the leader's log can show that nothing is missing.
  [[nodiscard]] bool needs_leader_end() const;
  /// Marks such a replica as intact if it has reached `end`. Its log must not diverge from the leader's.
  [[nodiscard]] rt::task<result<void>> take_leader_end(leader_epoch asked_in, offset end);
  /// The leader's log lies wholly elsewhere: begins anew at `start`.
  [[nodiscard]] rt::task<result<void>> start_anew(follower_position asked, offset start);
  /// The leader's log ends before this one.
  [[nodiscard]] rt::task<result<void>> truncate(follower_position asked, offset end);
  /// The end of the records that this replica may confirm: the synced ones, or with `log.flush.ack=false` the written.
  [[nodiscard]] offset own_end() const { return around_.ack_after_sync ? log_.synced_end() : log_.written_end(); }
  /// Until everything taken so far may be confirmed.
  [[nodiscard]] storage::offset_gate::awaiter await_own();

  // Tiered storage.
  /// Null if the partition has never been tiered.
  [[nodiscard]] const std::shared_ptr<const metadata::remote_log>& remote() const { return remote_; }
  [[nodiscard]] bool has_remote_segments() const;
  /// Whether this replica can read that offset only from the object store.
  [[nodiscard]] bool is_remote(offset at) const;
  /// Whether the local log reaches the remote log's end, with the same records. A replica leads only if it does.
  [[nodiscard]] bool continues_remote_log() const;
  /// Whether the leader sends that follower to the remote log's end (OFFSET_MOVED_TO_TIERED_STORAGE).
  [[nodiscard]] bool should_skip_remote_records(const follower_fetch& what) const;
  /// The follower's reaction to that error. It fetches nothing until `restart_after_remote`.
  [[nodiscard]] result<void> request_restart(const follower_position& asked);
  [[nodiscard]] bool awaits_restart() const { return has_role_ && restart_in_ == epoch(); }
  /// Empties the log, which goes on at `end` with that producer snapshot. An elected replica then leads. Does nothing
  /// if the restart isn't needed any more, or not at `end`.
  [[nodiscard]] rt::task<result<void>> restart_after_remote(offset end, std::vector<std::byte> producers);
  /// Wakes the readers, because a download has ended or the remote log has changed. `remote_news` counts the calls.
  void notify_remote_readers();
  [[nodiscard]] std::uint64_t remote_news() const { return remote_news_; }

  /// Called once, on this core, when a fetch may get another response: more can be read, the log's start moves, the log
  /// is cut or damaged, or the partition changes its role or closes. It must not call back into the partition's log.
  void add_reader(rt::callback& reader) { readers_.add(reader); }
  /// The same for followers, who read up to the log's end; also when the in-sync replicas change.
  void add_follower(rt::callback& follower) { followers_.add(follower); }

  /// Everybody who waits gets `not_leader_or_follower`; returns when the last `use` is gone.
  [[nodiscard]] rt::task<void> close();
  [[nodiscard]] bool closed() const { return closed_; }

 private:
  void on_written() override;
  void on_synced() override;
  void on_failed(const error& why) override;
  void on_damaged() override;
  void on_start_moved() override { wake_fetches(); }
  [[nodiscard]] bool may_purge() const override;
  void on_purge_held() override;
  /// Whether compaction may have removed tombstones or markers from `got` that this log's records need.
  [[nodiscard]] bool may_miss_purged(const fetched_records& got) const;
  /// Call after each change of the state, with the in-sync replicas before it.
  void note_in_sync(const std::vector<broker_id>& before);
  [[nodiscard]] bool may_repair() const;
  rt::task<void> repair();
  /// Runs a task that shortens the log, and logs why. The caller holds `changing_`.
  rt::task<result<void>> shorten(rt::task<result<void>> change, std::string why);
  void on_confirmed(broker_id follower);
  /// Up to where all in sync have come.
  void find_high_watermark();
  void advance_high_watermark(offset to);
  void propose(std::optional<std::vector<isr_proposal::member>> in_sync,
               std::optional<broker_id> successor = std::nullopt);
  /// Answers the controller's request for a handover, when the successor has caught up or the time is over.
  void continue_handover();
  void wake_all();
  void wake_fetches();
  void arm(rt::time_point deadline);
  [[nodiscard]] bool is_current(const follower_position& asked) const;
  /// Call before truncating to a leader whose log shares nothing with this one from `shared_end` on.
  [[nodiscard]] result<void> check_keeps_committed(offset shared_end);
  rt::task<result<void>> save_intact();
  /// Appends the sound batches before the leader's damage, or else this replica's own that a repair has set aside.
  /// Returns `why` if there are none.
  rt::task<result<void>> take_around_damage(follower_position asked, shared_bytes fetched, error why);
  rt::task<result<void>> part_ways(storage::epoch_end leaders);
  void leave();
  /// The caller holds `changing_`.
  void begin_leading(offset epoch_start);
  void set_remote(std::shared_ptr<const metadata::remote_log> now);
  [[nodiscard]] offset start_with_remote(offset local) const;
  [[nodiscard]] offset stable_offset_with_remote() const;
  [[nodiscard]] storage::epoch_cache all_epochs() const;

  rt::world& world_;
  storage::log& log_;
  topic_id_partition id_;
  const surroundings& around_;
  leadership leadership_;
  bool has_role_ = false;
  bool leads_ = false;
  bool has_failed_ = false;
  bool serves_as_follower_ = true;
  /// Since which epoch without a break.
  leader_epoch leads_since_{0};
  storage::offset_gate committed_;
  rt::callback_list readers_;
  rt::callback_list followers_;
  /// A replica may have deleted records, or isn't waited for any more.
  rt::event low_watermark_news_;
  /// Held while a follower's log is changed in steps, or its role.
  storage::async_mutex changing_;
  /// How many truncations are under way or wait for `changing_`.
  unsigned truncations_ = 0;
  std::uint64_t copy_id_;
  offset leader_high_watermark_ = no_offset;
  leader_epoch ahead_in_ = no_leader_epoch;
  std::shared_ptr<const metadata::remote_log> remote_;
  std::uint64_t remote_news_ = 0;
  /// In this epoch, the log has to restart at the remote log's end.
  leader_epoch restart_in_ = no_leader_epoch;
  /// All records of the log came from the present leader, in one copy that began empty and hasn't caught up yet.
  bool is_fresh_copy_ = false;
  /// The log ends with set-aside batches, whose history no fetch has compared with the leader's yet.
  bool has_unchecked_batches_ = false;
  bool is_keeping_tombstones_ = false;
  std::unique_ptr<rt::timer> timer_;
  rt::time_point timer_at_ = rt::time_point::max();
  /// The end of the last records that were appended with acks=1.
  offset acknowledged_end_{0};
  /// The partition epoch in which such records were last announced. Another program's controller ignores that.
  std::int32_t announced_in_ = -1;
  /// Set while the controller waits for a successor.
  std::unique_ptr<rt::timer> handover_timer_;
  bool is_handover_overdue_ = false;
  std::size_t uses_ = 0;
  rt::completion<bool>* last_use_ = nullptr;
  bool closed_ = false;
};

}  // namespace moldau::replica
