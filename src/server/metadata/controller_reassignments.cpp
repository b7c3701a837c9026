// Starts, changes, cancels and lists reassignments (KIP-455). `partition_change` completes them.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "core/wire/arena.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/list_partition_reassignments_request.hpp"
#include "core/wire/protocol/list_partition_reassignments_response.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/partition_change.hpp"
#include "server/metadata/placement.hpp"
#include "server/metadata/topic_checks.hpp"

namespace moldau::metadata {

namespace {

/// Kafka's bound for the records of one request.
constexpr std::size_t max_reassignments_per_request = 10'000;

/// Whether an election may rely on that replica to hold every committed record.
bool is_relied_on(const partition& p, broker_id id) {
  return has_replica(p.isr, id) || has_replica(p.eligible_leader_replicas, id) ||
         has_replica(p.last_known_eligible_leader_replicas, id);
}

/// The replicas on the way to `target`, which may replace the target of a reassignment in progress.
replica_set replicas_on_way_to(const partition& p, const std::vector<broker_id>& target) {
  replica_set out{.replicas = target};
  for (const broker_id id : target) {
    if (!has_replica(p.replicas, id) || has_replica(p.adding_replicas, id)) out.adding.push_back(id);
  }
  for (const broker_id id : without_replicas(p.replicas, target)) {
    // An unfinished copy for the earlier target goes at once, so that a cancellation can't make it permanent.
    if (!has_replica(p.adding_replicas, id) || is_relied_on(p, id)) out.removing.push_back(id);
  }
  std::ranges::sort(out.adding);
  std::ranges::sort(out.removing);
  out.replicas.insert(out.replicas.end(), out.removing.begin(), out.removing.end());
  return out;
}

}  // namespace

result<void> controller::start_reassignment(const topic& t, const partition& p, const std::vector<broker_id>& target,
                                            bool may_change_factor, record_list& out) const {
  MOLDAU_TRY(check_manual_assignment(target, std::nullopt));
  if (const std::size_t factor = replica_set::of(p).target().size(); !may_change_factor && factor != target.size()) {
    return fail(errc::invalid_replication_factor,
                fmt::format("The replication factor is changed from {} to {}", factor, target.size()));
  }
  const broker_change nobody_moves;
  partition_change next = change_of_partition(t.id, t, p, nobody_moves);
  // A reassignment never gives records up, and an empty new replica mustn't win an election by it.
  next.election = election::online;
  next.replicas = replicas_on_way_to(p, target);
  // An in-sync copy for an earlier target counts as an old replica from now on, which may raise the minimum.
  const std::size_t needed =
      in_sync_needed(next.min_insync_replicas, next.replicas->replicas.size(), next.replicas->adding.size());
  if (p.isr.size() >= in_sync_needed(next.min_insync_replicas, p) && p.isr.size() < needed &&
      !next.completes_reassignment()) {
    return fail(errc::invalid_replica_assignment,
                fmt::format("Unable to change the reassignment of {}:{} because it would leave fewer than "
                            "min.insync.replicas in sync.",
                            t.name, p.id.value()));
  }
  next.directories.emplace();
  for (const broker_id id : next.replicas->replicas) {
    next.directories->push_back(has_replica(p.replicas, id) ? p.directory_of(id)
                                                            : directory_for_new_replica(*latest_.find_broker(id)));
  }
  if (auto record = next.build()) out.push_back(*std::move(record));
  return {};
}

result<void> controller::cancel_reassignment(const topic& t, const partition& p, record_list& out) const {
  if (!is_reassigning(p)) {
    return fail(errc::no_reassignment_in_progress, "No partition reassignment is in progress.");
  }
  const auto refuse = [&](std::string_view why) {
    return fail(errc::invalid_replica_assignment,
                fmt::format("Unable to revert partition assignment for {}:{} because {}.", t.name, p.id.value(), why));
  };
  const broker_change nobody_moves;
  partition_change next = change_of_partition(t.id, t, p, nobody_moves);
  const std::vector<broker_id> original = replica_set::of(p).original();
  if (original.empty()) return refuse("all of its replicas are new");
  next.replicas = replica_set{.replicas = original};
  if (p.is_handing_over) next.successor = no_broker;
  next.isr = without_replicas(p.isr, p.adding_replicas);
  const bool relies_on_new = std::ranges::any_of(p.adding_replicas, [&](broker_id id) { return is_relied_on(p, id); });
  const std::size_t needed = in_sync_needed(next.min_insync_replicas, p);
  if (relies_on_new && next.isr.empty()) {
    if (next.election != election::unclean || std::ranges::none_of(original, next.acceptable)) {
      return refuse("it would require an unclean leader election");
    }
  } else if (relies_on_new &&
             next.isr.size() + without_replicas(p.eligible_leader_replicas, p.adding_replicas).size() < needed) {
    // Eligible replicas exist only while too few are in sync already; they hold the committed records too.
    return refuse("it would leave fewer than min.insync.replicas in sync");
  }
  if (has_replica(p.adding_replicas, p.leader) && !next.isr.empty() && next.hands_over(p.leader)) {
    // A new replica that leads already stays until it has handed over.
    next.replicas->replicas.push_back(p.leader);
    next.replicas->removing = {p.leader};
    next.isr.push_back(p.leader);
  }
  if (auto record = next.build()) out.push_back(*std::move(record));
  return {};
}

outcome<wire::protocol::alter_partition_reassignments_response> controller::alter_reassignments(
    const wire::protocol::alter_partition_reassignments_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::alter_partition_reassignments_response response;
  response.error_message.reset();
  response.allow_replication_factor_change = request.allow_replication_factor_change;
  record_list out;
  std::set<topic_id_partition> seen;
  const config::topic_rules rules = topic_rules_in_effect(options_, latest_);
  const auto alter = [&](std::string_view name, const auto& asked) -> result<void> {
    const topic* t = latest_.find_topic(name);
    if (t == nullptr) {
      // Cut, because each partition of the request repeats it.
      return fail(errc::unknown_topic_or_partition, fmt::format("Unable to find a topic named {:.249}.", name));
    }
    const partition* p = t->find(asked.partition_index);
    if (p == nullptr) {
      return fail(errc::unknown_topic_or_partition,
                  fmt::format("Unable to find partition {}:{}.", name, asked.partition_index.value()));
    }
    // The second change would be built from the state before the first.
    if (!seen.insert({t->id, p->id}).second) return fail(errc::invalid_request, "Duplicate partition in request.");
    if (out.size() >= max_reassignments_per_request) {
      return fail(errc::policy_violation, "Excessively large number of partitions per request.");
    }
    if (!asked.replicas) return cancel_reassignment(*t, *p, out);
    // A move that keeps the factor, or returns to the original one, is allowed for a topic that is older than the rule.
    const std::size_t factor = asked.replicas->size();
    const replica_set present = replica_set::of(*p);
    if (factor > 0 && factor != present.target().size() && factor != present.original().size()) {
      MOLDAU_TRY(rules.check_replication_factor(t->name, static_cast<std::int64_t>(factor)));
    }
    return start_reassignment(*t, *p, *asked.replicas, request.allow_replication_factor_change, out);
  };
  for (const auto& asked_topic : request.topics) {
    auto& to_topic = response.responses.emplace_back();
    to_topic.name = arena.store(asked_topic.name);
    for (const auto& asked : asked_topic.partitions) {
      auto& to = to_topic.partitions.emplace_back();
      to.partition_index = asked.partition_index;
      to.error_message.reset();
      if (const auto done = alter(asked_topic.name, asked); !done) {
        to.error_code = done.error().code;
        to.error_message = arena.store(std::string_view(done.error().message));
      }
    }
  }
  return finish(std::move(response), std::move(out), now_ms);
}

outcome<wire::protocol::list_partition_reassignments_response> controller::list_reassignments(
    const wire::protocol::list_partition_reassignments_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::list_partition_reassignments_response response;
  response.error_message.reset();
  std::set<std::pair<std::string_view, partition_id>> wanted;
  if (request.topics) {
    for (const auto& asked : *request.topics) {
      for (const partition_id id : asked.partition_indexes) wanted.emplace(asked.name, id);
    }
  }
  index_.any(partition_index::reassigning, latest_, [&](const topic& t, const partition& p) {
    if (request.topics && !wanted.contains({t.name, p.id})) return false;
    if (response.topics.empty() || response.topics.back().name != t.name) {
      response.topics.push_back({.name = arena.store(std::string_view(t.name))});
    }
    response.topics.back().partitions.push_back({.partition_index = p.id,
                                                 .replicas = p.replicas,
                                                 .adding_replicas = p.adding_replicas,
                                                 .removing_replicas = p.removing_replicas});
    return false;
  });
  return finish(std::move(response), record_list{}, now_ms);
}

bool controller::has_reassignments() const {
  return index_.any(partition_index::reassigning, latest_, [](const topic&, const partition&) { return true; });
}

void controller::complete_reassignments(record_list& out) const {
  index_.any(partition_index::reassigning, latest_, [&](const topic& t, const partition& p) {
    const broker_change nobody_moves;
    const partition_change next = change_of_partition(t.id, t, p, nobody_moves);
    if (!next.completes_reassignment()) return false;
    if (auto record = next.build()) out.push_back(*std::move(record));
    return out.size() >= max_reassignments_per_request;
  });
}

}  // namespace moldau::metadata
