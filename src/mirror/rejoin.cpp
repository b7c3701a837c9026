#include "mirror/rejoin.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backup/workers.hpp"
#include "mirror/divergence.hpp"
#include "mirror/groups.hpp"
#include "mirror/seal.hpp"
#include "mirror/state_log.hpp"

namespace moldau::mirror {
namespace {

/// The promotion of `promoted`, if it had mirrored `origin` of that cluster.
const promotion* find_promotion(const stored_state& state, const std::string& name, const topic_facts& promoted,
                                const std::string& origin_cluster, const topic_facts& origin) {
  if (!state.is_promoted(name, origin_cluster)) return nullptr;
  const promotion& found = state.promotions.at(name);
  return found.id == promoted.id && !are_different_topics(found.source_topic, origin.id) ? &found : nullptr;
}

/// A line if the logs start at different offsets.
std::optional<std::string> describe_starts(const topic_partition& of, offset source_start, const log_tail& now) {
  if (source_start < now.start) {
    return fmt::format(
        "{} has deleted the offsets {} to {}, which the source still has; only a full copy brings them back",
        backup::name_of(of), source_start.value(), now.start.value() - 1);
  }
  if (source_start == now.start || now.is_empty()) return std::nullopt;
  return fmt::format("{} still has the offsets {} to {}, which the source has deleted, and will follow it",
                     backup::name_of(of), now.start.value(), std::min(source_start, now.end).value() - 1);
}

class rejoin_run {
 public:
  rejoin_run(site& source, site& destination, topic_filter chosen)
      : source_(source),
        site_(destination),
        chosen_(std::move(chosen)),
        source_log_(source),
        log_(destination),
        sealed_(destination) {}

  rt::task<result<rejoin_plan>> run(std::function<bool(const rejoin_plan&)> confirm) {
    MOLDAU_CO_TRY(co_await describe_source());
    MOLDAU_CO_TRY_ASSIGN(copies_, co_await describe_topics(site_, chosen_));
    MOLDAU_CO_TRY(co_await log_.catch_up());
    for (const auto& [name, copy] : copies_) {
      if (sources_.contains(name)) MOLDAU_CO_TRY(co_await plan_topic(name, sources_.at(name), copy));
    }
    if (needs_consent_ && !confirm(plan_)) co_return fail(errc::cancelled, "nothing was changed");
    MOLDAU_CO_TRY(co_await log_.create());
    if (auto held = co_await seal_topics(); !held) {
      MOLDAU_CO_TRY(co_await sealed_.open());
      co_return std::unexpected(std::move(held).error());
    }
    std::set<std::string> topics;
    for (const auto& [name, shared] : promotions_) topics.insert(name);
    MOLDAU_CO_TRY_ASSIGN(const group_snapshot groups, co_await read_groups(site_, std::move(topics), true));
    if (!groups.failures.empty()) co_return fail(errc::timed_out, backup::join_some(groups.failures, "; "));
    MOLDAU_CO_TRY(co_await log_.write([this](const stored_state&, state_changes& changes) -> result<void> {
      for (const auto& [name, shared] : promotions_)
        changes.set_layout(name, layout_of(copies_.at(name), source_.id()));
      return {};
    }));
    std::vector<topic_id> discarded;
    for (const auto& [name, differences] : plan_.discarded) {
      discarded.push_back(copies_.at(name).id);
      sealed_.forget(name);
    }
    if (!discarded.empty()) MOLDAU_CO_TRY(co_await site_.wait_for_all(site_.admin().delete_topics_by_id(discarded)));
    // Before the record: a promotion at the destination is the only evidence for its sealed topics.
    MOLDAU_CO_TRY(co_await sealed_.hand_to_mirror());
    MOLDAU_CO_TRY(co_await log_.write(
        [&](const stored_state& state, state_changes& changes) { return record_rejoin(groups, state, changes); }));
    co_return std::move(plan_);
  }

 private:
  /// A broker that lags still describes a promoted topic as a mirror, so such a description is asked for again.
  rt::task<result<void>> describe_source() {
    const auto is_outdated = [this](const auto& topic) {
      const auto& marker = topic.second.marker;
      return marker && marker->source_cluster == site_.id() && source_log_.state().is_promoted(topic.first, site_.id());
    };
    client::retry_timer timer(*source_.cluster(), source_.cluster()->options().api_timeout_ms);
    do {
      MOLDAU_CO_TRY_ASSIGN(sources_, co_await describe_topics(source_, chosen_));
      MOLDAU_CO_TRY(co_await source_log_.catch_up());
    } while (std::ranges::any_of(sources_, is_outdated) && co_await timer.wait());
    co_return result<void>();
  }

  rt::task<result<void>> plan_topic(const std::string& name, const topic_facts& source, const topic_facts& copy) {
    for (const topic_facts* one : {&source, &copy}) {
      if (one->failure) co_return fail(one->failure->code, fmt::format("'{}': {}", name, one->failure->message));
    }
    if (source.marker && source.marker->source_cluster == site_.id()) {
      co_return fail(errc::invalid_argument,
                     fmt::format("the source's '{}' still mirrors the destination: promote it, or exclude it", name));
    }
    const bool is_from_source = copy.marker && copy.marker->source_cluster == source_.id();
    const promotion* there = find_promotion(source_log_.state(), name, source, site_.id(), copy);
    const promotion* here = find_promotion(log_.state(), name, copy, source_.id(), source);
    if (is_from_source && !copy.marker->is_sealed && here == nullptr) co_return result<void>();
    const auto tails = co_await read_tails(site_, partitions_of(name, copy.partitions), persistence::until_timeout);
    MOLDAU_CO_TRY(client::first_failure(tails));
    const promotion* shared = here == nullptr || (there != nullptr && there->time_ms > here->time_ms) ? there : here;
    if (shared == nullptr || (copy.marker && !is_from_source)) {
      if (copy.marker || std::ranges::any_of(tails, [](const auto& one) { return one.second->end > offset(0); }))
        plan_.unrelated.push_back(name);
      co_return result<void>();
    }
    promotions_[name] = *shared;
    co_return co_await compare_topic(name, tails);
  }

  rt::task<result<void>> compare_topic(const std::string& name, const partition_outcomes<log_tail>& tails) {
    const topic_facts& source = sources_.at(name);
    const topic_facts& copy = copies_.at(name);
    const std::vector<log_tail>& shared = promotions_.at(name).partitions;
    const std::vector<topic_partition> originals = partitions_of(name, source.partitions);
    const auto starts =
        co_await list_offsets(source_, originals, client::offset_spec::earliest(), persistence::until_timeout);
    MOLDAU_CO_TRY(client::first_failure(starts));
    const auto ends =
        co_await list_offsets(source_, originals, client::offset_spec::latest(), persistence::until_timeout);
    MOLDAU_CO_TRY(client::first_failure(ends));
    std::vector<std::string> differences;
    if (copy.partitions > source.partitions) {
      differences.push_back(fmt::format("'{}' has more partitions", name));
      needs_consent_ = true;
    }
    for (const auto& [partition, tail] : tails) {
      ends_[partition] = tail->end;
      rejoined_partition compared{
          .name = partition, .now = *tail, .is_compacted = source.is_compacted() || copy.is_compacted()};
      if (const auto index = static_cast<std::size_t>(partition.partition.value()); index < shared.size())
        compared.shared = shared[index];
      if (ends.contains(partition)) {
        compared.source_end = *ends.at(partition);
        if (auto line = describe_starts(partition, *starts.at(partition), *tail))
          plan_.other_starts.push_back(*std::move(line));
      }
      MOLDAU_CO_TRY_ASSIGN(const auto found, co_await find_divergence(source_, site_, std::move(compared)));
      if (!found) continue;
      differences.push_back(found->description);
      // The promotion's own record is no loss.
      const bool is_reservation = promotions_.at(name).reserves_schema_ids && promotions_.at(name).id == copy.id &&
                                  found->records == 1 && tail->end == shared.front().end + 1;
      if (is_reservation) differences.back() = fmt::format("'{}' differs only by the promotion's gap in the ids", name);
      if (is_reservation) continue;
      plan_.lost_records += found->records;
      needs_consent_ = true;
    }
    if (differences.empty()) {
      plan_.kept.push_back(name);
    } else {
      plan_.discarded[name] = std::move(differences);
    }
    co_return result<void>();
  }

  rt::task<result<void>> seal_topics() {
    for (const auto& [name, shared] : promotions_) {
      const config::mirror_marker marker{.source_topic = sources_.at(name).id, .source_cluster = source_.id()};
      MOLDAU_CO_TRY(co_await sealed_.seal(name, copies_.at(name).partitions, marker));
    }
    for (const auto& [partition, tail] : co_await sealed_.read_final_tails()) {
      MOLDAU_CO_TRY(tail);
      if (tail->end == ends_.at(partition)) continue;
      co_return fail(errc::invalid_update_version,
                     fmt::format("{} has got records at the destination meanwhile, so nothing was changed. Stop its "
                                 "producers first",
                                 backup::name_of(partition)));
    }
    co_return result<void>();
  }

  result<void> record_rejoin(const group_snapshot& groups, const stored_state& state, state_changes& changes) const {
    for (const auto& [name, record] : state.promotions) {
      MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen_.includes(name));
      if (is_chosen && record.source_cluster == source_.id()) changes.set_promotion(name, std::nullopt);
    }
    for (const std::string& name : plan_.kept) {
      topic_progress progress{.id = copies_.at(name).id};
      for (const topic_partition& one : partitions_of(name, copies_.at(name).partitions))
        progress.partitions.push_back({.end = ends_.at(one)});
      changes.set_progress(name, progress);
    }
    for (const auto& [name, group] : groups.groups)
      claim_offsets(name, group.offsets, site_.world().wall_ms(), state, changes);
    link_record link = state.links.contains(source_.id()) ? state.links.at(source_.id()) : link_record();
    link.is_promoted = false;
    link.withdrawn_acls.clear();
    link.passed_partitions.clear();
    changes.set_link(source_.id(), link);
    // The ACLs that the source once got from here now follow it, so those that it has revoked since are deleted.
    if (const auto& theirs = source_log_.state().copied_acls; theirs.contains(site_.id())) {
      std::set<client::acl_binding> acls = theirs.at(site_.id());
      if (const auto own = state.copied_acls.find(source_.id()); own != state.copied_acls.end())
        acls.insert(own->second.begin(), own->second.end());
      changes.set_acls(source_.id(), acls);
    }
    return {};
  }

  site& source_;
  site& site_;
  topic_filter chosen_;
  state_log source_log_;
  state_log log_;
  sealed_topics sealed_;
  topic_table sources_;
  topic_table copies_;
  /// Of the topics that are kept or discarded.
  std::map<std::string, promotion> promotions_;
  std::map<topic_partition, offset> ends_;
  rejoin_plan plan_;
  bool needs_consent_ = false;
};

}  // namespace

rt::task<result<rejoin_plan>> rejoin(site& source, site& destination, scope topics,
                                     std::function<bool(const rejoin_plan&)> confirm) {
  MOLDAU_CO_TRY_ASSIGN(topic_filter chosen, topic_filter::make(topics));
  rejoin_run work(source, destination, std::move(chosen));
  co_return co_await work.run(std::move(confirm));
}

}  // namespace moldau::mirror
