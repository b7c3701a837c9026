#include "server/coord/consumer_reconcile.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "server/coord/consumer_assignors.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord {
namespace {

bool may_own_any(const owned_partitions& owned, const partition_epochs& partitions) {
  if (partitions.empty()) return false;
  return !owned || std::ranges::any_of(*owned, [&](const topic_id_partition& one) { return partitions.contains(one); });
}

}  // namespace

std::string_view assignor_of(const consumer_group& group, const consumer_settings& settings) {
  const auto found = std::ranges::find(settings.assignors, group.preferred_assignor().value_or(""));
  return found == settings.assignors.end() ? settings.assignors.front() : *found;
}

void consumer_reconciler::replace_member(const consumer_member& old, std::string_view new_id) {
  consumer_member next = old;
  const partition_set target = group_.target_of(old.id);
  next.current.epoch = 0;
  next.current.previous_epoch = 0;
  edit_.remove_member(next.id);
  edit_.set_subscription(new_id, next.subscription);
  edit_.set_target(new_id, target);
  edit_.set_current(new_id, next.current);
}

result<void> consumer_reconciler::subscribe(std::string_view member, const consumer_subscription& next,
                                            const topic_rights& rights) {
  static const consumer_subscription none;
  const consumer_member* known = group_.find(member);
  const consumer_subscription& before = known == nullptr ? none : known->subscription;
  const bool has_regex_changed = before.regex != next.regex;
  has_subscription_changed_ = has_regex_changed || before.topics != next.topics;
  // A first expression that matches nothing yet changes no assignment.
  const bool has_other_matches =
      has_regex_changed && (!before.regex.empty() || !group_.topics_matching(next.regex).empty());
  if (has_other_matches || before.topics != next.topics || before.assignor != next.assignor ||
      before.rack != next.rack) {
    needs_epoch_ = true;
  }
  edit_.set_subscription(member, next);
  if (has_regex_changed) edit_.remove_unused_regexes();
  if (next.regex.empty()) return {};
  return match_regex(next.regex, rights);
}

result<void> consumer_reconciler::match_regex(const std::string& expression, const topic_rights& rights) {
  auto& versions = group_.checks().names_versions;
  const auto checked = versions.find(expression);
  if (checked != versions.end() && checked->second == topics_.names_version()) return {};
  const auto pattern = regex::compile(expression);
  if (!pattern) {
    return fail(errc::invalid_regular_expression,
                fmt::format("SubscribedTopicRegex `{:.200}` is not a valid regular expression: {:.200}.", expression,
                            pattern.error().message));
  }
  const name_set matching = topics_.match(*pattern, rights);
  const bool has_changed = matching != group_.topics_matching(expression);
  if (has_changed || !group_.regexes().contains(expression)) {
    edit_.set_regex(expression, matching, topics_.image().provenance.last_offset.value(), wall_ms_);
  }
  if (has_changed) needs_epoch_ = true;
  if (!rights.is_stale) versions[expression] = topics_.names_version();
  return {};
}

void consumer_reconciler::remove_member(std::string_view member) {
  edit_.remove_member(member);
  edit_.remove_unused_regexes();
  needs_epoch_ = true;
}

void consumer_reconciler::update_epoch() {
  if (!needs_epoch_ && group_.checks().topics_version == topics_.topics_version()) return;
  const std::int64_t hash = topics_.hash(group_.subscribed_topics());
  if (std::exchange(needs_epoch_, false) || hash != group_.metadata_hash()) {
    edit_.set_epoch(std::clamp(group_.epoch(), 0, INT32_MAX - 1) + 1, hash);
  }
  edit_.remove_legacy_metadata();
  group_.checks().topics_version = topics_.topics_version();
}

void consumer_reconciler::update_target() {
  if (group_.assignment_epoch() >= group_.epoch()) return;
  // A timestamp in the future comes from another node's clock, and must not hold the group up.
  const std::int64_t last_ms = group_.assigned_at_ms();
  const std::int32_t interval_ms = settings_.assignment_interval.of(topics_.image(), group_.id());
  if (last_ms != 0 && last_ms <= wall_ms_ && last_ms > wall_ms_ - interval_ms) return;

  partition_counts counts;
  std::vector<assignable_member> members;
  for (const auto& [id, member] : group_.members()) {
    std::set<topic_id> subscribed;
    for (const name_set* names : {&member.subscription.topics, &group_.topics_matching(member.subscription.regex)}) {
      for (const std::string& name : *names) {
        const metadata::topic* topic = topics_.image().find_topic(name);
        if (topic == nullptr) continue;
        subscribed.insert(topic->id);
        counts[topic->id] = static_cast<std::int32_t>(topic->partitions.size());
      }
    }
    members.push_back({.id = id,
                       .instance_id = member.subscription.instance_id,
                       .topics = {subscribed.begin(), subscribed.end()},
                       .previous = &group_.target_of(id)});
    if (member.subscription.rack) members.back().rack = *member.subscription.rack;
  }
  const auto racks_of = [this](const topic_id_partition& partition) { return topics_.racks_of(partition); };
  const std::vector<partition_set> targets = assignor_of(group_, settings_) == "range"
                                                 ? assign_ranges(members, counts)
                                                 : assign_uniform(members, counts, racks_of);
  for (std::size_t i = 0; i < members.size(); ++i) {
    const std::string_view id = members[i].id;
    if (!group_.targets().contains(id) || group_.target_of(id) != targets[i]) edit_.set_target(id, targets[i]);
  }
  edit_.set_assignment_epoch(group_.epoch(), wall_ms_);
}

bool consumer_reconciler::is_subscribed(const consumer_member& member, const topic_id& topic) const {
  const metadata::topic* found = topics_.image().find_topic(topic);
  return found != nullptr && (member.subscription.topics.contains(found->name) ||
                              group_.topics_matching(member.subscription.regex).contains(found->name));
}

void consumer_reconciler::reconcile(std::string_view id, const owned_partitions& owned) {
  const consumer_member* member = group_.find(id);
  MOLDAU_ASSERT(member != nullptr);
  const consumer_assignment& current = member->current;
  const bool is_settled = current.state == member_state::stable && current.epoch == group_.assignment_epoch();
  const bool is_revoking = current.state == member_state::unrevoked && may_own_any(owned, current.revoking);
  if ((is_settled || is_revoking) && !has_subscription_changed_) return;
  const consumer_assignment next =
      is_settled || is_revoking ? without_unsubscribed(*member, owned) : next_assignment(*member, owned);
  if (next != current) edit_.set_current(id, next);
}

/// The target may be older than the subscription, because of the assignment interval.
consumer_assignment consumer_reconciler::without_unsubscribed(const consumer_member& member,
                                                              const owned_partitions& owned) const {
  consumer_assignment next = member.current;
  partition_epochs revoking = next.revoking;
  for (const auto& [partition, epoch] : member.current.assigned) {
    if (!is_subscribed(member, partition.topic)) revoking.insert(next.assigned.extract(partition));
  }
  if (next.assigned.size() == member.current.assigned.size()) return next;
  next.previous_epoch = next.epoch;
  if (may_own_any(owned, revoking)) {
    next.state = member_state::unrevoked;
    next.revoking = std::move(revoking);
  }
  return next;
}

consumer_assignment consumer_reconciler::next_assignment(const consumer_member& member,
                                                         const owned_partitions& owned) const {
  const consumer_assignment& current = member.current;
  partition_set target = group_.target_of(member.id);
  std::erase_if(target, [&](const topic_id_partition& one) { return !is_subscribed(member, one.topic); });

  consumer_assignment next{.epoch = current.epoch, .previous_epoch = current.epoch};
  for (const auto& entry : current.assigned)
    (target.contains(entry.first) ? next.assigned : next.revoking).insert(entry);
  if (may_own_any(owned, next.revoking)) {
    next.state = member_state::unrevoked;
    return next;
  }
  next.revoking.clear();
  next.epoch = group_.assignment_epoch();
  for (const topic_id_partition& partition : target) {
    if (next.assigned.contains(partition)) continue;
    // The member may get back a partition that it has just given up.
    if (group_.is_owned(partition) && !current.revoking.contains(partition)) {
      next.state = member_state::unreleased;
    } else {
      next.assigned.emplace(partition, next.epoch);
    }
  }
  return next;
}

}  // namespace moldau::coord
