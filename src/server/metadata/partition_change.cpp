#include "server/metadata/partition_change.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/metadata/partition_change_record.hpp"
#include "server/metadata/handover.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {

namespace {

using broker_list = std::vector<broker_id>;

/// What a record holds while the leader stays.
constexpr broker_id no_leader_change{-2};
/// `LeaderRecoveryState.RECOVERING`
constexpr std::int8_t state_recovering = 1;
constexpr std::int8_t state_recovered = 0;

/// Works on the target state step by step, in Kafka's order: the election depends on the ELR, the record's ELR on the
/// election.
class builder {
 public:
  explicit builder(const partition_change& change)
      : change_(change),
        before_(*change.before),
        assigned_(change.replicas ? *change.replicas : replica_set::of(before_)),
        isr_(change.isr),
        elr_(before_.eligible_leader_replicas),
        last_known_(before_.last_known_eligible_leader_replicas) {}

  std::optional<shared_bytes> build() {
    record_.topic_id = change_.topic;
    record_.partition_id = before_.id;
    keeper_ = change_.successor && may_lead(*change_.successor) ? *change_.successor : before_.leader;
    is_planned_ = may_lead(keeper_) && change_.hands_over(keeper_);
    const bool completes = change_.completes_reassignment();
    const bool completion_waits = completes && is_planned_ && has_replica(assigned_.removing, keeper_);
    if (completes && !completion_waits) {
      isr_ = without_replicas(isr_, assigned_.removing);
      assigned_ = {.replicas = assigned_.target()};
    }
    MOLDAU_ASSERT(std::ranges::all_of(isr_, [&](broker_id id) { return is_replica(id); }));
    choose_eligible();
    elect();
    // A new epoch fences the fetches of a replica that was removed.
    const bool removes = !std::ranges::all_of(before_.replicas, [&](broker_id id) { return is_replica(id); });
    if ((change_.new_epoch || removes) && record_.leader == no_leader_change) record_.leader = before_.leader;
    write_eligible();
    if (!record_.isr && (!isr_.empty() || change_.elr) && isr_ != before_.isr) record_.isr = isr_;
    write_replicas();
    bump_epoch_of_old_versions();
    write_last_known();
    if (change_.recovering && *change_.recovering != before_.recovering) {
      record_.leader_recovery_state = *change_.recovering ? state_recovering : state_recovered;
    }
    const bool is_handing_over = completion_waits || election_waits();
    if (is_handing_over) record_.unknown_tags.push_back({.tag = handover_tag, .data = {}});
    const early_records early = find_early_records();
    if (early != early_records::none) {
      record_.unknown_tags.push_back({.tag = early_records_tag, .data = std::as_bytes(std::span(&early, 1))});
    }
    // A leader's answer must end its partition epoch, or a delayed copy of that request could still move the lead.
    const bool must_write = change_.successor || (is_handing_over && change_.election == election::preferred);
    const bool has_same_tags = is_handing_over == before_.is_handing_over && early == before_.early_records;
    if (unchanged() && has_same_tags && !must_write) return std::nullopt;
    return encode_record(record_, partition_change_record_version(change_.metadata_version));
  }

 private:
  /// With so many in sync the high watermark moves on, and the other replicas fall behind it.
  [[nodiscard]] bool can_commit(const broker_list& isr) const {
    return isr.size() >=
           in_sync_needed(change_.min_insync_replicas, assigned_.replicas.size(), assigned_.adding.size());
  }

  [[nodiscard]] bool is_replica(broker_id id) const { return has_replica(assigned_.replicas, id); }

  void write_replicas() {
    if (assigned_.replicas != before_.replicas) record_.replicas = assigned_.replicas;
    if (assigned_.adding != before_.adding_replicas) record_.adding_replicas = assigned_.adding;
    if (assigned_.removing != before_.removing_replicas) record_.removing_replicas = assigned_.removing;
    if (!has_directories(change_.metadata_version) || (!change_.directories && !record_.replicas)) return;
    // `change_.directories` still includes the replicas that a completed reassignment has removed.
    const broker_list& listed = change_.replicas ? change_.replicas->replicas : before_.replicas;
    std::vector<directory_id> directories;
    for (const broker_id id : assigned_.replicas) {
      const auto index = static_cast<std::size_t>(std::ranges::find(listed, id) - listed.begin());
      directories.push_back(change_.directories ? change_.directories->at(index) : before_.directory_of(id));
    }
    if (directories != before_.directories) record_.directories = std::move(directories);
  }

  void choose_eligible() {
    if (!change_.elr) return;
    // Other controllers don't clear this list when the ISR recovers.
    if (before_.isr.size() >= in_sync_needed(change_.min_insync_replicas, before_)) last_known_.clear();
    std::erase_if(last_known_, [&](broker_id id) { return !is_replica(id); });
    if (can_commit(isr_)) {
      elr_.clear();
      return;
    }
    // A replica that leaves the ISR below its minimum has every committed record, unless its log has suffered since.
    broker_list candidates = elr_;
    for (const broker_id id : before_.isr) {
      if (!has_replica(candidates, id)) candidates.push_back(id);
    }
    std::ranges::sort(candidates);
    elr_.clear();
    for (const broker_id id : candidates) {
      if (has_replica(isr_, id) || !is_replica(id)) continue;
      if (id != change_.unclean) {
        elr_.push_back(id);
      } else if (!has_replica(last_known_, id)) {
        last_known_.push_back(id);
      }
    }
  }

  [[nodiscard]] bool may_lead(broker_id id) const {
    return (has_replica(isr_, id) || (isr_.empty() && has_replica(elr_, id))) && change_.acceptable(id);
  }

  /// Whether the preferred replica is to lead, once the leader has handed over.
  [[nodiscard]] bool election_waits() const {
    const bool is_wanted = change_.election == election::preferred || (before_.is_handing_over && !change_.successor);
    return is_wanted && is_planned_ && assigned_.replicas.front() != keeper_ && may_lead(assigned_.replicas.front());
  }

  [[nodiscard]] early_records find_early_records() const {
    if (before_.early_records == early_records::none && !change_.has_early_records) return early_records::none;
    const bool was_only_on_leader = before_.early_records == early_records::only_on_leader && !elr_.empty();
    return was_only_on_leader || has_replica(elr_, change_.restarted) ? early_records::only_on_leader
                                                                      : early_records::written;
  }

  /// Returns the last leader if it may have the only copy of early records. A leader that has crashed isn't eligible,
  /// so nobody waits for it.
  [[nodiscard]] broker_id find_awaited_leader() const {
    if (!isr_.empty() || find_early_records() != early_records::only_on_leader) return no_broker;
    const broker_id last = before_.leader != no_broker || last_known_.empty() ? before_.leader : last_known_.front();
    return has_replica(elr_, last) ? last : no_broker;
  }

  /// The leader, and whether it may lack acknowledged records.
  [[nodiscard]] std::pair<broker_id, bool> elect_leader() const {
    const broker_list& replicas = assigned_.replicas;
    if (is_planned_) {
      MOLDAU_ASSERT(has_replica(replicas, keeper_));
      return {keeper_, false};
    }
    if (const broker_id awaited = find_awaited_leader(); awaited != no_broker) {
      if (may_lead(awaited)) return {awaited, false};
      if (change_.election != election::unclean) return {no_broker, false};
    }
    if (change_.election == election::preferred && !replicas.empty() && may_lead(replicas.front())) {
      return {replicas.front(), false};
    }
    if (may_lead(keeper_)) return {keeper_, false};
    for (const broker_id id : replicas) {
      if (may_lead(id)) return {id, false};
    }
    const log_comparison& compared = change_.compared;
    if (isr_.empty() && compared.decided) return {compared.best, !compared.lossless};
    // The only replica has no other log to be compared with.
    if (change_.elr && replicas.size() == 1 && last_known_ == replicas && change_.acceptable(last_known_.front())) {
      return {last_known_.front(), true};
    }
    if (change_.election == election::unclean) {
      if (compared.best != no_broker) return {compared.best, true};
      // Replicas that are being added come first in the list, but may still be empty.
      for (const broker_list& candidates : {assigned_.original(), assigned_.adding}) {
        for (const broker_id id : candidates) {
          if (change_.acceptable(id)) return {id, true};
        }
      }
    }
    return {no_broker, false};
  }

  void elect() {
    const auto [leader, unclean] = elect_leader();
    if (leader == before_.leader) return;
    record_.leader = leader;
    if (leader == no_broker) return;
    if (!has_replica(isr_, leader)) isr_ = {leader};
    std::erase(elr_, leader);
    if (!unclean) return;
    record_.isr = broker_list{leader};
    if (!before_.recovering) record_.leader_recovery_state = state_recovering;
    if (before_.replicas.size() > 1 && change_.on_unclean_election) change_.on_unclean_election(leader);
  }

  void write_eligible() {
    // `record_.isr` is set by an unclean election only: the new leader's log is the truth from now on.
    if (record_.isr || !change_.elr || can_commit(isr_)) {
      elr_.clear();
      last_known_.clear();
    }
    if (elr_ != before_.eligible_leader_replicas) record_.eligible_leader_replicas = elr_;
  }

  /// KAFKA-15021: before 3.6-IV0 (level 12) brokers counted on a new epoch when the ISR shrank.
  void bump_epoch_of_old_versions() {
    constexpr std::int16_t no_longer_needed = 12;
    if (change_.metadata_version >= no_longer_needed || record_.leader != no_leader_change || !record_.isr) return;
    const bool shrank = std::ranges::any_of(before_.isr, [&](broker_id id) { return !has_replica(*record_.isr, id); });
    if (shrank) record_.leader = before_.leader;
  }

  /// LastKnownElr holds the replicas that would be eligible but for a crash (KIP-966). Without a leader it begins with
  /// the last one, which is all that Apache Kafka keeps there.
  void write_last_known() {
    if (!change_.elr) return;
    const broker_id leader = record_.leader == no_leader_change ? before_.leader : record_.leader;
    if (leader != no_broker) {
      std::erase_if(last_known_, [&](broker_id id) { return has_replica(isr_, id) || has_replica(elr_, id); });
    } else if (is_replica(before_.leader)) {
      std::erase(last_known_, before_.leader);
      last_known_.insert(last_known_.begin(), before_.leader);
    }
    if (last_known_ != before_.last_known_eligible_leader_replicas) record_.last_known_elr = last_known_;
  }

  [[nodiscard]] bool unchanged() const {
    return !record_.isr && record_.leader == no_leader_change && !record_.eligible_leader_replicas &&
           !record_.last_known_elr && record_.leader_recovery_state < 0 && !record_.directories && !record_.replicas &&
           !record_.adding_replicas && !record_.removing_replicas;
  }

  const partition_change& change_;
  const partition& before_;
  replica_set assigned_;
  broker_list isr_;
  broker_list elr_;
  broker_list last_known_;
  /// The replica that has all acknowledged records: the leader, or the successor that it has named.
  broker_id keeper_ = no_broker;
  /// Nothing has happened to that replica, so it leads until it has handed over.
  bool is_planned_ = false;
  wire::metadata::partition_change_record record_;
};

}  // namespace

bool partition_change::completes_reassignment() const {
  if (replicas ? !replicas->is_reassigning() : !is_reassigning(*before)) return false;
  const replica_set assigned = replicas ? *replicas : replica_set::of(*before);
  const broker_list target = assigned.target();
  const broker_list staying = without_replicas(isr, assigned.removing);
  // Kafka's rule: all new replicas are in sync, and the whole target if the replicas become fewer.
  const broker_list& awaited = assigned.adding.size() < assigned.removing.size() ? target : assigned.adding;
  if (!without_replicas(awaited, staying).empty() || std::ranges::none_of(staying, acceptable)) return false;
  const std::size_t needed = in_sync_needed(min_insync_replicas, target.size(), 0);
  if (staying.size() >= needed) return true;
  // Below the minimum it ends only if that makes nothing worse: nothing could be committed anyway, and enough copies
  // of the committed records stay. So one of two dead replicas can be replaced.
  const broker_list eligible =
      without_replicas(without_replicas(before->eligible_leader_replicas, isr), assigned.removing);
  return staying.size() == isr.size() && staying.size() + eligible.size() >= needed && unclean == no_broker &&
         isr.size() < in_sync_needed(min_insync_replicas, assigned.replicas.size(), assigned.adding.size());
}

std::optional<shared_bytes> partition_change::build() const {
  return builder(*this).build();
}

}  // namespace moldau::metadata
