#include "admin/mirror/handover/rejoin.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/copy/acl_scope.hpp"
#include "admin/copy/applier.hpp"
#include "admin/copy/messages.hpp"
#include "admin/mirror/group_settings.hpp"
#include "admin/mirror/groups.hpp"
#include "admin/mirror/handover/divergence.hpp"
#include "admin/mirror/handover/seal.hpp"
#include "admin/mirror/state_log.hpp"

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
        copy::name_of(of), source_start.value(), now.start.value() - 1);
  }
  if (source_start == now.start || now.is_empty()) return std::nullopt;
  return fmt::format("{} still has the offsets {} to {}, which the source has deleted, and will follow it",
                     copy::name_of(of), now.start.value(), std::min(source_start, now.end).value() - 1);
}

class rejoin_run {
 public:
  rejoin_run(site& source, site& destination, name_filter chosen)
      : source_(source),
        site_(destination),
        chosen_(std::move(chosen)),
        source_log_(source),
        log_(destination),
        sealed_(destination) {}

  rt::task<result<rejoin_plan>> run(std::function<bool(const rejoin_plan&)> confirm) {
    MOLDAU_CO_TRY(co_await describe_source());
    MOLDAU_CO_TRY(read_first_direction());
    MOLDAU_CO_TRY_ASSIGN(copies_, co_await describe_topics(site_, chosen_));
    MOLDAU_CO_TRY(co_await log_.catch_up());
    for (const auto& [name, copy] : copies_) {
      if (sources_.contains(name)) MOLDAU_CO_TRY(co_await plan_topic(name, sources_.at(name), copy));
    }
    MOLDAU_CO_TRY(name_left_out_topics());
    MOLDAU_CO_TRY(co_await find_moved_acls());
    MOLDAU_CO_TRY(co_await name_returning_grants());
    std::set<std::string> topics;
    for (const auto& [name, shared] : promotions_) topics.insert(name);
    MOLDAU_CO_TRY_ASSIGN(const group_snapshot at_source, co_await read_groups(source_, topics, false));
    if (!at_source.failures.empty()) co_return fail(errc::timed_out, copy::join_some(at_source.failures, "; "));
    MOLDAU_CO_TRY(co_await name_discarded_offsets(at_source));
    if (needs_consent_ && !confirm(plan_)) co_return fail(errc::cancelled, "nothing was changed");
    MOLDAU_CO_TRY(co_await log_.create());
    if (auto held = co_await seal_topics(); !held) {
      MOLDAU_CO_TRY(co_await sealed_.open());
      co_return std::unexpected(std::move(held).error());
    }
    MOLDAU_CO_TRY_ASSIGN(const group_snapshot groups, co_await read_groups(site_, topics, true));
    if (!groups.failures.empty()) {
      co_return fail(errc::operation_not_attempted,
                     copy::join_some(groups.failures, "; ") +
                         ". If its offsets are in an open transaction, end that with 'moldau transaction fence'. Then "
                         "run the rejoin again");
    }
    for (const copy::mode how : {copy::mode::end_rehearsal, copy::mode::go_back}) {
      MOLDAU_CO_TRY_ASSIGN(const copy::plan offsets, plan_offsets(how, at_source, groups));
      MOLDAU_CO_TRY(co_await apply_offsets(offsets));
    }
    MOLDAU_CO_TRY(co_await log_.write([this](const stored_state& state, state_changes& changes) -> result<void> {
      restore_lost_layouts(state, changes);
      for (const auto& [name, shared] : promotions_)
        changes.set_layout(name, copy::layout_of(copies_.at(name), source_.id()));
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
        [&](const stored_state& state, state_changes& changes) { return record_rejoin(state, changes); }));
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
      if (std::ranges::none_of(sources_, is_outdated)) break;
    } while (co_await timer.wait());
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
    if (here != nullptr) copied_from_source_.insert(name);
    if (shared == here) rehearsed_.insert(name);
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

  /// Whether the first direction has left the group out, or the group read the destination's copy with its own offsets
  /// before that was promoted.
  [[nodiscard]] bool is_own_group(const std::string& group, const std::string& topic) const {
    const bool is_left_out =
        first_direction_ && !(first_direction_->has_groups && copied_groups_.includes(group).value_or(false));
    if (is_left_out && !rehearsed_.contains(topic)) return true;
    const stored_state& state = log_.state();
    if (!state.is_promoted(topic, source_.id()) || !state.promotions.at(topic).own_groups.contains(group)) return false;
    // A group that had failed over early has since moved back.
    return rehearsed_.contains(topic) || !state.groups.contains(group_key(topic, group));
  }

  /// The ledger and the filters are those of the site that was promoted last.
  [[nodiscard]] result<copy::plan> plan_offsets(copy::mode how, const group_snapshot& at_source,
                                                const group_snapshot& present) const {
    const bool is_rehearsal = how == copy::mode::end_rehearsal;
    const stored_state& state = (is_rehearsal ? log_ : source_log_).state();
    const std::string& origin = (is_rehearsal ? source_ : site_).id();
    const copy::description from{.parts = {copy::part::offsets}, .groups = at_source.groups};
    copy::description to{.parts = {copy::part::offsets}, .groups = present.groups};
    copy::ledger before = state.make_ledger(origin);
    for (const auto& [topic, promoted] : promotions_) {
      if (rehearsed_.contains(topic) == is_rehearsal) to.topics.try_emplace(topic);
      if (is_rehearsal && !promoted.knows_own_groups) before.unknown_readers.insert(topic);
    }
    for (const auto& [name, group] : present.groups) {
      for (const auto& [at, position] : group.offsets) {
        if (is_own_group(name, at.topic)) before.own_offsets[name].insert(at.topic);
        std::vector<offset>& written = before.offsets[name][at];
        if (written.empty()) continue;
        // The promotion has rewound the group to its safe offset.
        const auto& safe = state.groups.at(group_key(at.topic, name)).safe;
        if (const auto found = safe.find(at.partition.value()); found != safe.end())
          written.back() = std::min(written.back(), found->second.position);
      }
    }
    return copy::make_plan(
        {from, to, before, state.links.contains(origin) ? state.links.at(origin).copied : scope(), how});
  }

  rt::task<result<void>> apply_offsets(const copy::plan& planned) {
    for (const auto& [name, changes] : planned.offsets) {
      // Only the commits are retried, since a deletion can't be repeated once it has removed the group.
      const copy::offset_changes deletions{.is_share_group = changes.is_share_group, .deletions = changes.deletions};
      const copy::offset_changes commits{.is_share_group = changes.is_share_group, .commits = changes.commits};
      MOLDAU_CO_TRY(co_await copy::apply_offsets(site_, name, deletions));
      MOLDAU_CO_TRY(co_await commit_sealed_offsets(site_, name, commits));
      claims_[name].insert(changes.claims.begin(), changes.claims.end());
    }
    plan_.group_notes.insert(plan_.group_notes.end(), planned.reports.begin(), planned.reports.end());
    co_return result<void>();
  }

  /// Reads the filters of the mirror that has filled the source from the destination.
  result<void> read_first_direction() {
    const stored_state& theirs = source_log_.state();
    const auto link = theirs.links.find(site_.id());
    if (link == theirs.links.end() || link->second.is_way_back) return {};
    scope& filters = first_direction_.emplace(link->second.copied);
    MOLDAU_TRY_ASSIGN(const name_filter last_wave, name_filter::make(filters));
    // The link has only the last wave's filters, and the topics of earlier waves must go back too.
    for (const auto& [name, record] : theirs.promotions) {
      MOLDAU_TRY_ASSIGN(const bool is_included, last_wave.includes(name));
      if (is_included || record.source_cluster != site_.id()) continue;
      if (!filters.topics.empty() || !filters.patterns.empty()) filters.topics.push_back(name);
      std::erase_if(filters.excluded, [&, &topic = name](const std::string& pattern) {
        return !name_filter::make({.topics = {topic}, .excluded = {pattern}});
      });
      // That wave may have chosen other groups.
      filters.groups.clear();
    }
    MOLDAU_TRY_ASSIGN(copied_groups_, name_filter::of_groups(filters));
    return {};
  }

  /// A link that a mirror has created keeps its own filters.
  [[nodiscard]] bool inherits_filters(const stored_state& state) const {
    return first_direction_ && (!state.links.contains(source_.id()) || state.links.at(source_.id()).is_way_back);
  }

  /// Topics that the first direction has excluded are each cluster's own, and need no mention.
  result<void> name_left_out_topics() {
    const scope filters = first_direction_.value_or(scope());
    const bool inherits = inherits_filters(log_.state());
    if (!inherits && filters != scope() && !promotions_.empty() && copied_from_source_.empty()) {
      plan_.notes.push_back(
          "a mirror has already run in this direction, so the next one doesn't inherit the first direction's filters. "
          "To keep them, start it with " +
          copy::describe_scope(filters));
    }
    MOLDAU_TRY_ASSIGN(const name_filter mirrored, name_filter::make_preferring_names(inherits ? filters : scope()));
    std::vector<std::string> only_here;
    for (const auto& [name, topic] : copies_) {
      MOLDAU_TRY_ASSIGN(const bool is_mirrored, mirrored.includes(name));
      if (!is_mirrored) std::erase(plan_.unrelated, name);
      if (is_mirrored && !topic.marker && !sources_.contains(name)) only_here.push_back(name);
    }
    if (!only_here.empty()) {
      plan_.notes.push_back(
          fmt::format("only the destination has these topics, and it keeps them: {}. Delete them there if they are no "
                      "longer wanted",
                      copy::join_some(only_here)));
    }
    return {};
  }

  /// Whether the ACL concerns the topics of this rejoin.
  [[nodiscard]] result<bool> is_chosen_acl(const client::acl_binding& acl) const {
    if (acl.resource != client::acl_resource::topic) return true;
    if (std::ranges::any_of(sources_, [&](const auto& topic) { return copy::covers_topic(acl, topic.first); }))
      return true;
    return chosen_.includes(acl.name);
  }

  /// The grants that a mirror between the two clusters would copy.
  [[nodiscard]] result<acl_set> find_mirrored_grants(const std::vector<client::acl_binding>& acls) const {
    const auto& links = log_.state().links;
    const scope filters =
        first_direction_.value_or(links.contains(source_.id()) ? links.at(source_.id()).copied : scope());
    acl_set out;
    if (!filters.has_acls) return out;
    MOLDAU_TRY_ASSIGN(const name_filter principals, name_filter::of_principals(filters));
    MOLDAU_TRY_ASSIGN(const name_filter mirrored, name_filter::make_preferring_names(filters));
    topic_table topics;
    for (const auto& [name, topic] : sources_) {
      MOLDAU_TRY_ASSIGN(const bool is_mirrored, mirrored.includes(name));
      if (is_mirrored) topics.try_emplace(name);
    }
    const copy::acl_scope in_charge(mirrored, topics, {}, site_.id());
    for (const client::acl_binding& one : acls) {
      MOLDAU_TRY_ASSIGN(const bool is_chosen, is_chosen_acl(one));
      MOLDAU_TRY_ASSIGN(const bool is_copied, principals.includes(one.principal));
      MOLDAU_TRY_ASSIGN(const copy::acl_scope::role role, in_charge.role_of(one));
      if (!copy::denies(one) && is_chosen && is_copied && role == copy::acl_scope::role::followed) out.insert(one);
    }
    return out;
  }

  /// A mirror revokes only the ACLs that a mirror has copied, and the last revocations before a disaster may not have
  /// arrived. So a grant that only one cluster has may be new there, or may have been revoked at the other one.
  rt::task<result<void>> name_returning_grants() {
    const auto there = co_await source_.wait(source_.admin().describe_acls());
    const auto here = co_await site_.wait(site_.admin().describe_acls());
    // The mirror reports ACLs that it can't read.
    if (!there || !here) co_return result<void>();
    const acl_set at_source(there->begin(), there->end());
    const acl_set present(here->begin(), here->end());
    MOLDAU_CO_TRY_ASSIGN(const acl_set coming, find_mirrored_grants(*there));
    for (const client::acl_binding& one : at_source) {
      if (copy::denies(one) || present.contains(one)) continue;
      if (moved_acls_.contains(one)) {
        plan_.notes.push_back(
            "the destination no longer has this ACL, but gets it back unless you remove it at the source: " +
            copy::describe_acl(one));
      } else if (coming.contains(one)) {
        plan_.notes.push_back("only the source has this ACL, and the destination gets it too: " +
                              copy::describe_acl(one));
      }
    }
    // Only a way back ends with a mirror from the destination to the source.
    if (!first_direction_) co_return result<void>();
    const acl_set copied = log_.state().make_ledger(source_.id()).acls;
    MOLDAU_CO_TRY_ASSIGN(const acl_set staying, find_mirrored_grants(*here));
    for (const client::acl_binding& one : staying) {
      if (at_source.contains(one) || moved_acls_.contains(one) || copied.contains(one)) continue;
      plan_.notes.push_back(
          "only the destination has this ACL, and keeps it. If you have revoked it at the source, remove it at the "
          "destination too: " +
          copy::describe_acl(one));
    }
    co_return result<void>();
  }

  /// A deletion takes the topic's offsets with it, and the mirror brings only the source's back.
  rt::task<result<void>> name_discarded_offsets(const group_snapshot& at_source) {
    std::set<std::string> topics;
    for (const auto& [name, differences] : plan_.discarded) topics.insert(name);
    if (topics.empty()) co_return result<void>();
    MOLDAU_CO_TRY_ASSIGN(const group_snapshot present, co_await read_groups(site_, std::move(topics), false));
    for (auto& [topic, differences] : plan_.discarded) {
      const std::set<std::string> one{topic};
      for (const auto& [name, group] : present.groups) {
        const std::string offsets = describe_offsets(name, group, one);
        const bool comes_back = at_source.groups.contains(name) && !is_own_group(name, topic) &&
                                !describe_offsets(name, at_source.groups.at(name), one).empty();
        if (!offsets.empty() && !comes_back)
          differences.push_back(
              fmt::format("the group {} would lose these offsets. Reset it once the topic is copied again", offsets));
      }
    }
    co_return result<void>();
  }

  /// Each ACL has one direction, so this leaves out those of other topics, and those that the source still follows.
  rt::task<result<void>> find_moved_acls() {
    const stored_state& theirs = source_log_.state();
    if (!theirs.copied_acls.contains(site_.id())) co_return result<void>();
    const name_filter all;
    MOLDAU_CO_TRY_ASSIGN(topic_table followed, co_await describe_topics(source_, all));
    std::erase_if(followed, [this](const auto& topic) { return !topic.second.mirrors(site_.id()); });
    const copy::acl_scope forward(all, followed, theirs.make_ledger(site_.id()), source_.id());
    const bool has_ended = theirs.links.contains(site_.id()) && theirs.links.at(site_.id()).is_promoted;
    for (const client::acl_binding& one : theirs.copied_acls.at(site_.id())) {
      MOLDAU_CO_TRY_ASSIGN(const bool is_chosen, is_chosen_acl(one));
      if (is_chosen && (has_ended || forward.role_of(one) == copy::acl_scope::role::handed_over))
        moved_acls_.insert(one);
    }
    co_return result<void>();
  }

  /// A destination that was rebuilt knows its topics' replicas only from the source's record of their originals.
  void restore_lost_layouts(const stored_state& state, state_changes& changes) const {
    for (const auto& [name, topic] : sources_) {
      const topic_progress* original = source_log_.state().find_progress(name, topic.id);
      if (original == nullptr || original->source_replicas == 0 || state.find_layout(name, source_.id()) != nullptr)
        continue;
      topic_layout layout{.source_cluster = source_.id(),
                          .replicas = std::min(original->source_replicas, site_.broker_count())};
      if (!original->source_minimum.empty()) layout.settings["min.insync.replicas"] = original->source_minimum;
      if (!copies_.contains(name)) changes.set_layout(name, layout);
    }
  }

  rt::task<result<void>> seal_topics() {
    for (const auto& [name, shared] : promotions_) {
      const config::mirror_marker marker{.source_topic = sources_.at(name).id, .source_cluster = source_.id()};
      MOLDAU_CO_TRY(co_await sealed_.seal(name, copies_.at(name).partitions, marker));
    }
    const auto tails = co_await sealed_.read_final_tails();
    for (const auto& [partition, tail] : tails) {
      MOLDAU_CO_TRY(tail);
      if (tail->end == ends_.at(partition)) continue;
      co_return fail(errc::invalid_update_version,
                     fmt::format("{} has got records at the destination meanwhile, so nothing was changed. Stop its "
                                 "producers first",
                                 copy::name_of(partition)));
    }
    co_return result<void>();
  }

  result<void> record_rejoin(const stored_state& state, state_changes& changes) const {
    std::set<std::string> still_promoted;
    for (const auto& [name, record] : state.promotions) {
      if (record.source_cluster != source_.id()) continue;
      MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen_.includes(name));
      // The record of an earlier way back would make mirrors and promotions skip a topic that has failed over again.
      const stored_state& theirs = source_log_.state();
      const bool is_outdated =
          theirs.is_promoted(name, site_.id()) && theirs.promotions.at(name).time_ms > record.time_ms;
      if (is_chosen || is_outdated) {
        changes.set_promotion(name, std::nullopt);
      } else {
        still_promoted.insert(name);
      }
    }
    if (state.handed_over_acls.contains(source_.id())) {
      std::set<client::acl_binding> acls = state.handed_over_acls.at(source_.id());
      std::erase_if(acls, [&](const client::acl_binding& one) {
        return one.resource == client::acl_resource::topic ? !copy::covers_any(one, still_promoted)
                                                           : still_promoted.empty();
      });
      changes.set_handed_over_acls(source_.id(), acls);
    }
    for (const std::string& name : plan_.kept) {
      topic_progress progress{.id = copies_.at(name).id};
      const topic_progress* earlier = state.find_progress(name, progress.id);
      for (const topic_partition& one : partitions_of(name, copies_.at(name).partitions)) {
        const std::size_t index = progress.partitions.size();
        const bool is_known =
            copied_from_source_.contains(name) && earlier != nullptr && index < earlier->partitions.size();
        progress.partitions.push_back(
            {.end = ends_.at(one), .foreign_end = is_known ? earlier->partitions[index].foreign_end : ends_.at(one)});
      }
      changes.set_progress(name, progress);
    }
    for (const auto& [name, offsets] : claims_) claim_offsets(name, offsets, site_.world().wall_ms(), state, changes);
    link_record link = state.links.contains(source_.id()) ? state.links.at(source_.id()) : link_record();
    if (inherits_filters(state)) {
      link.is_way_back = true;
      link.copied = link.inherited = *first_direction_;
    }
    link.is_promoted = false;
    link.passed_partitions.clear();
    for (const auto& [name, differences] : plan_.discarded)
      link.problems["topic " + name] = "a rejoin has discarded it, and no mirror has copied it again";
    changes.set_link(source_.id(), link);
    claim_group_settings(source_log_.state(), source_.id(), state, site_.id(), changes);
    // The ACLs that the source once got from here now follow it, so those that it has revoked since are deleted.
    if (!moved_acls_.empty()) {
      std::set<client::acl_binding> acls = moved_acls_;
      if (const auto own = state.copied_acls.find(source_.id()); own != state.copied_acls.end())
        acls.insert(own->second.begin(), own->second.end());
      changes.set_acls(source_.id(), acls);
    }
    return {};
  }

  site& source_;
  site& site_;
  name_filter chosen_;
  /// Empty unless this rejoin begins a way back.
  std::optional<scope> first_direction_;
  name_filter copied_groups_;
  state_log source_log_;
  state_log log_;
  sealed_topics sealed_;
  topic_table sources_;
  topic_table copies_;
  /// Of the topics that are kept or discarded.
  std::map<std::string, promotion> promotions_;
  /// Those of them that the destination has promoted last, so the source has none of the offsets since.
  std::set<std::string> rehearsed_;
  /// Those that the destination has mirrored before from the very topic that the source has now.
  std::set<std::string> copied_from_source_;
  /// The copied ACLs that the source's promotions have taken over.
  std::set<client::acl_binding> moved_acls_;
  std::map<topic_partition, offset> ends_;
  /// By group: the offsets that the next mirror may replace.
  std::map<std::string, copy::offset_map> claims_;
  rejoin_plan plan_;
  bool needs_consent_ = false;
};

}  // namespace

rt::task<result<rejoin_plan>> rejoin(site& source, site& destination, scope topics,
                                     std::function<bool(const rejoin_plan&)> confirm) {
  MOLDAU_CO_TRY_ASSIGN(name_filter chosen, name_filter::make(topics));
  rejoin_run work(source, destination, std::move(chosen));
  co_return co_await work.run(std::move(confirm));
}

}  // namespace moldau::mirror
