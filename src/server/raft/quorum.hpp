#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/wire/record_batch.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/raft/batches.hpp"
#include "server/raft/control_state.hpp"
#include "server/raft/quorum_messages.hpp"
#include "server/raft/quorum_state.hpp"
#include "server/raft/refill_guard.hpp"
#include "server/raft/voters.hpp"

namespace moldau::wire {
class arena;
}
namespace moldau::wire::protocol {
struct describe_quorum_request;
struct describe_quorum_response;
}  // namespace moldau::wire::protocol

namespace moldau::raft {

/// The properties `controller.quorum.*.ms`, in milliseconds.
struct quorum_times {
  std::int64_t election_timeout_ms = 1000;
  std::int64_t fetch_timeout_ms = 2000;
  std::int64_t election_backoff_max_ms = 1000;
  std::int64_t retry_backoff_ms = 20;
};

struct quorum_options {
  /// This node, with the id of its metadata log directory (zero if meta.properties has none).
  replica_key self;
  /// This node's advertised controller listeners, in the order of `controller.listener.names`.
  std::vector<endpoint> endpoints;
  /// `controller.quorum.voters`; empty when the voters live in the log (kraft.version 1).
  voter_set static_voters;
  quorum_times times;
  /// For election timeouts. Without it they are the shortest.
  std::function<std::uint64_t()> random;
};

/// The replica's files, as far as the quorum needs them at its start.
struct stored_replica {
  /// The quorum-state file; none for a fresh node.
  std::optional<quorum_state> state;
  log_end end;
  control_history control;
  /// An earlier process began with an empty log and never saw `quorum_effects::refilled`. Implied by an empty log.
  bool is_refilling = false;
  /// Without a cluster id, a majority of empty voters may found a new cluster (`refill_guard`).
  bool has_cluster_id = true;
  /// The last result of `quorum::voter_ids_to_store`.
  std::set<broker_id> voter_ids;
  /// The end of a log that is known to be committed. While it refills, the replica helps no shorter log to lead.
  log_end committed;
};

enum class quorum_role : std::uint8_t { unattached, follower, prospective, candidate, leader, resigned };
[[nodiscard]] std::string_view name(quorum_role role);

/// What the caller has to do, in this order.
struct quorum_effects {
  /// The new text of `quorum-state`: durable before anything below is done, and before the answer that comes with it is
  /// sent.
  std::optional<std::string> quorum_state;
  /// The log has turned out to be an old copy: later starts need `stored_replica::is_refilling`.
  bool began_refilling = false;
  /// Everything from here on goes from the log.
  std::optional<offset> truncate_to;
  /// The snapshot given to `install` replaces the log and all older snapshots.
  std::optional<snapshot_id> install;
  /// To append to the metadata log as they are: base offset, epoch and CRC are in them. Report with `log_synced`.
  std::vector<shared_bytes> appends;
  /// The high watermark moved here: everything below is to be applied.
  std::optional<offset> high_watermark;
  /// This node leads from now on, in `epoch()`: activate the controller once everything up to `end_offset()` at this
  /// moment is committed (`high_watermark` tells).
  bool became_leader = false;
  /// This node led until now: nothing that isn't committed yet may be answered.
  bool lost_lead = false;
  /// The log that began empty is complete: later starts need no `stored_replica::is_refilling`.
  bool refilled = false;
  /// To send. Report with `answered` or `unanswered`.
  std::vector<peer_request> requests;
};

/// One replica of the KRaft quorum, without clock, disk or network.
///
/// Events go in, effects come out; the caller carries them out in order and on one core, and calls `tick` when
/// `next_tick_ms` has come. Times are milliseconds of a clock that never steps. A quorum of one takes the same path as
/// any: it votes for itself, persists that, writes the leader change, and counts a record as committed once its own
/// disk has it.
///
/// Followers and observers fetch the log: the caller asks `fetch_target` for whom and `next_fetch` for what, and
/// reports with `fetched`, `append_fetched`, `truncate` or `install`.
///
/// A failed write or sync of the log or of `quorum-state` is final: the caller stops the node and calls nothing more.
class quorum {
 public:
  explicit quorum(quorum_options options);

  /// Everything on disk has been read. `wall_ms` stamps the control batch. Errors: `malformed`.
  [[nodiscard]] result<quorum_effects> start(stored_replica stored, std::int64_t now_ms, std::int64_t wall_ms);
  /// No role's timeout ends before that time. It replaces the time of an earlier call.
  void hold_timeouts_until(std::int64_t at_ms) { held_until_ms_ = at_ms; }
  /// Timeouts and repetitions.
  [[nodiscard]] quorum_effects tick(std::int64_t now_ms, std::int64_t wall_ms);
  [[nodiscard]] std::int64_t next_tick_ms() const;
  /// This node stops: a leader hands over, and nobody is helped into the lead any more.
  [[nodiscard]] quorum_effects resign(std::int64_t now_ms);
  /// Whether a leader that resigned has been heard by all voters.
  [[nodiscard]] bool handed_over() const;

  struct appended {
    /// Of the first and the last record.
    offset first;
    offset last;
    quorum_effects effects;
  };
  /// As the leader: makes batches of `records` (values, already framed) at the log's end. Not atomic: a list past
  /// Kafka's 8 MiB becomes several batches, and the controller puts a transaction around what must stay together.
  ///
  /// Errors: `not_controller` until this node leads and has a high watermark; `record_list_too_large` when one record
  /// alone is too large.
  [[nodiscard]] result<appended> append(const std::vector<shared_bytes>& records, std::int64_t wall_ms);
  /// The log is synced below `end`.
  [[nodiscard]] quorum_effects log_synced(offset end);

  /// This replica's files are an old copy, so it may have forgotten votes and acknowledged records. It votes as an
  /// empty replica does, unless it has caught up since its start.
  [[nodiscard]] quorum_effects distrust_log();

  // What the other voters say. The answer goes out when the effects' quorum-state is durable.
  [[nodiscard]] peer_answer answer(const peer_request& request, std::int64_t now_ms, quorum_effects& effects);
  [[nodiscard]] quorum_effects answered(const peer_request& request, const peer_answer& answer, std::int64_t now_ms,
                                        std::int64_t wall_ms);
  /// The request couldn't be sent, or had no answer.
  [[nodiscard]] quorum_effects unanswered(const peer_request& request, std::int64_t now_ms);

  // As the leader.
  /// A replica reads the log from `request.end` on, which its log agrees with: it has everything before.
  [[nodiscard]] quorum_effects fetched_by(const log_request& request, std::int64_t now_ms);
  /// A voter tells its directory, its listeners and the kraft.version that it can be raised to (KIP-853). Errors: as
  /// `check_epoch`; `voter_not_found`; `invalid_request`, when it can't take part; `request_timed_out` while the last
  /// change of the voters isn't committed.
  [[nodiscard]] errc update_voter(const voter& told, leader_epoch epoch, std::int64_t wall_ms, quorum_effects& out);
  /// From voters in every node's configuration to voters in the log: kraft.version 1, once all have said where they
  /// are. Errors: `invalid_update_version`, with a sentence; then nothing has changed.
  [[nodiscard]] result<quorum_effects> raise_kraft_version(bool validate_only, std::int64_t wall_ms);
  /// AddRaftVoter and RemoveRaftVoter. A change is complete once `are_voters_committed`; a leader that removed itself
  /// resigns then. Errors, each with a sentence: `not_leader_or_follower`; `unsupported_version` at kraft.version 0;
  /// `request_timed_out` while another change is open or the new voter lags; `duplicate_voter`; `voter_not_found`;
  /// `invalid_request`, also when the remaining voters would have no running majority.
  [[nodiscard]] result<quorum_effects> add_voter(const voter& added, std::int64_t now_ms, std::int64_t wall_ms);
  [[nodiscard]] result<quorum_effects> remove_voter(const replica_key& removed, std::int64_t now_ms,
                                                    std::int64_t wall_ms);
  /// The checks of `add_voter` that don't need the voter's listeners.
  [[nodiscard]] result<void> check_new_voter(const replica_key& key, std::int64_t now_ms) const;
  /// It is alive, though it takes a snapshot or truncates.
  void contacted_by(const replica_key& replica, std::int64_t now_ms);

  // As a follower or observer.
  enum class fetch_from : std::uint8_t { nobody, leader, anybody };
  /// Whom to ask for the log: the leader (`leader_endpoints`), any voter to learn who leads, or nobody for now.
  [[nodiscard]] fetch_from fetch_target() const;
  [[nodiscard]] const std::vector<endpoint>& leader_endpoints() const { return leader_endpoints_; }
  [[nodiscard]] log_request next_fetch() const;
  /// What an answer says of leader and epoch. Whether what came with it may be taken is `follows(request)`, asked
  /// afterwards.
  [[nodiscard]] quorum_effects fetched(const log_request& request, const log_answer& answer, std::int64_t now_ms);
  /// Whether this node is still a follower at the place where it sent that request.
  [[nodiscard]] bool follows(const log_request& request) const;
  /// Batches as the leader sent them, perhaps none; a last one that is cut short is left out. Errors: `malformed`.
  [[nodiscard]] result<quorum_effects> append_fetched(const shared_bytes& batches, offset leaders_high_watermark);
  /// The leader's log parted from this one at `to`. Errors: `malformed`, when that would drop committed records.
  [[nodiscard]] result<quorum_effects> truncate(log_end to);
  /// A snapshot from the leader takes the place of the log. Errors: as `truncate`.
  [[nodiscard]] result<quorum_effects> install(const snapshot_contents& snapshot);
  /// The leader's port refuses, or an observer had no answer: no need to wait until it has been silent for long.
  [[nodiscard]] quorum_effects leader_is_gone(std::int64_t now_ms);

  [[nodiscard]] quorum_role role() const { return role_; }
  [[nodiscard]] bool is_leader() const { return role_ == quorum_role::leader; }
  [[nodiscard]] bool is_voter() const { return voters().contains(options_.self); }
  [[nodiscard]] bool are_voters_committed() const;
  /// Whether this node leads, or has fetched from a leader that isn't known to be gone.
  [[nodiscard]] bool has_live_leader() const;
  /// Whether the log began empty and may still lack committed records.
  [[nodiscard]] bool is_refilling() const { return guard_.is_active(); }
  /// The voters that a refilling replica must hear from before it votes.
  [[nodiscard]] std::vector<broker_id> unheard_voters() const { return guard_.unheard(voters()); }
  /// Whether no voter has the log up to `stored_replica::committed`.
  [[nodiscard]] bool has_lost_committed() const { return guard_.is_required_lost(end_, voters()); }
  /// Who leads, or `no_broker`.
  [[nodiscard]] broker_id leader() const { return leader_; }
  [[nodiscard]] leader_epoch epoch() const { return epoch_; }
  /// In this epoch; `no_broker` if it has given no vote.
  [[nodiscard]] broker_id voted_for() const { return voted_.id; }
  /// Whether this node can answer, as the leader of `asked`, who knows of that epoch: `none`, `fenced_leader_epoch`,
  /// `unknown_leader_epoch`, `not_leader_or_follower`.
  [[nodiscard]] errc check_epoch(leader_epoch asked) const;
  /// One past the last record that was handed out for appending.
  [[nodiscard]] offset end_offset() const { return end_.end; }
  /// Where this leader's epoch began: all that is committed above it, this controller has written.
  [[nodiscard]] offset epoch_start() const { return epoch_start_; }
  /// Nothing until it is known: for a leader, until the first record of its epoch is committed (as in Kafka).
  [[nodiscard]] std::optional<offset> high_watermark() const { return high_watermark_; }
  [[nodiscard]] std::int16_t kraft_version() const { return control_.current().kraft_version; }
  [[nodiscard]] const control_state& control() const { return control_.current(); }
  /// For the header of a snapshot that ends at `end`.
  [[nodiscard]] const control_state& control_at(offset end) const { return control_.at(end); }
  /// Who votes now: those of the log, or the configured ones.
  [[nodiscard]] const voter_set& voters() const;
  /// The voters that may have committed records together with this replica; empty while they are configured. Store a
  /// change outside the log before the next append or fetch. `stored` is the last result.
  [[nodiscard]] std::set<broker_id> voter_ids_to_store(std::set<broker_id> stored) const;

  /// Answers DescribeQuorum for every partition asked. Text goes into `arena`.
  [[nodiscard]] wire::protocol::describe_quorum_response describe(
      const wire::protocol::describe_quorum_request& request, std::int64_t now_ms, std::int64_t wall_ms,
      wire::arena& arena) const;

 private:
  /// What is on its way to a voter, in this role.
  struct peer_state {
    bool is_asked = false;
    bool has_answered = false;
    std::int64_t ask_at_ms = 0;
    /// In a row.
    int failures = 0;
  };
  /// What a leader knows of a replica.
  struct progress {
    offset end = no_offset;
    std::int64_t last_fetch_ms = -1;
    std::int64_t last_caught_up_ms = -1;
    /// The leader's end at the last fetch.
    offset end_then = no_offset;
  };

  // quorum_roles.cpp
  void become_unattached(leader_epoch epoch, broker_id leader, std::int64_t now_ms);
  void become_follower(leader_epoch epoch, broker_id leader, std::vector<endpoint> endpoints, std::int64_t now_ms);
  void become_prospective(std::int64_t now_ms);
  void become_candidate(std::int64_t now_ms);
  void become_leader(quorum_effects& out, std::int64_t now_ms, std::int64_t wall_ms);
  void become_resigned(std::int64_t now_ms);
  void enter(quorum_role role);
  /// A message of another node names that epoch, and perhaps its leader.
  void hear_of(leader_epoch epoch, broker_id leader, std::vector<endpoint> endpoints, std::int64_t now_ms);
  void count_votes(quorum_effects& out, std::int64_t now_ms, std::int64_t wall_ms);
  [[nodiscard]] errc give_vote(const peer_request& request, std::int64_t now_ms, bool& granted);
  void end_of_epoch(const peer_request& request, std::int64_t now_ms);
  void ask_voters(quorum_effects& out, std::int64_t now_ms);
  [[nodiscard]] peer_request request_for(const voter& to) const;
  [[nodiscard]] std::vector<replica_key> successors() const;
  /// Whether it belongs to what this node does now.
  [[nodiscard]] bool is_current(const peer_request& request) const;
  [[nodiscard]] bool has_timeouts() const;
  void ask_later(peer_state& peer, std::int64_t now_ms) const;
  /// Compares with what was written last, and says what this event has changed.
  void settle(quorum_effects& out, quorum_role before, std::int64_t now_ms);
  [[nodiscard]] std::size_t majority() const { return voters().size() / 2 + 1; }
  [[nodiscard]] std::int64_t election_wait() const;
  /// A turn of its own for each voter, much sooner than `election_wait`.
  [[nodiscard]] std::int64_t short_wait() const;
  [[nodiscard]] std::int64_t random_below(std::int64_t bound) const;

  // quorum_voters.cpp
  /// Whether this node stands in elections.
  [[nodiscard]] bool may_lead() const;
  [[nodiscard]] result<void> check_voter_change() const;
  [[nodiscard]] quorum_effects write_voters(voter_set next, std::int64_t now_ms, std::int64_t wall_ms);

  // quorum.cpp
  /// Null if that voter hasn't fetched from this leader.
  [[nodiscard]] const progress* progress_of(const voter& of) const;
  [[nodiscard]] bool is_recent(std::int64_t at_ms, std::int64_t now_ms) const {
    return at_ms >= 0 && now_ms - at_ms <= options_.times.fetch_timeout_ms;
  }
  [[nodiscard]] result<void> check_keeps_committed(offset end) const;
  void check_refilled(quorum_effects& out);
  void count_replicas(quorum_effects& out);
  void follow_high_watermark(quorum_effects& out, offset leaders);
  void queue(quorum_effects& out, shared_bytes batch, std::int32_t records);
  /// Behind `records`, in one batch at the log's end. They count from their append on.
  void queue_control(quorum_effects& out, std::vector<control_record> records, std::optional<control_state> next,
                     std::int64_t wall_ms);

  quorum_options options_;
  control_history control_;
  refill_guard guard_;
  quorum_role role_ = quorum_role::unattached;
  leader_epoch epoch_{0};
  broker_id leader_ = no_broker;
  std::vector<endpoint> leader_endpoints_;
  replica_key voted_;
  quorum_state written_;

  /// The end of the election timeout, or of a follower's patience with its leader, or of a leader's with its voters.
  std::int64_t deadline_ms_ = 0;
  std::int64_t held_until_ms_ = 0;
  std::map<broker_id, peer_state> peers_;
  std::set<broker_id> granted_;
  std::set<broker_id> refused_;
  /// As a follower: since this epoch's leader was found.
  bool has_fetched_ = false;
  bool is_leader_gone_ = false;
  /// The leader has said so itself; an answer that was on its way doesn't change that.
  bool is_epoch_over_ = false;
  bool is_stopping_ = false;

  log_end end_;
  offset synced_{0};
  offset epoch_start_{0};
  std::optional<offset> high_watermark_;
  /// Those who fetch from this leader, voters and observers.
  std::map<replica_key, progress> replicas_;
  /// What voters have told this leader of themselves.
  std::map<broker_id, voter> told_;
  /// Those who did since a majority was complete the last time.
  std::set<broker_id> contacted_;
};

}  // namespace moldau::raft
