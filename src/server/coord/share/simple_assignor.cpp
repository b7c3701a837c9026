#include "server/coord/share/simple_assignor.hpp"

#include <algorithm>
#include <tuple>

#include "server/coord/rack_assignment.hpp"

namespace moldau::coord {
namespace {

struct share_subscriber {
  const partition_set* before;
  partition_set* target;
  std::string_view rack;
  std::size_t of_this_topic = 0;
};

void assign_share_topic(const topic_id& topic, const std::set<partition_id>& partitions,
                        std::vector<share_subscriber>& subscribers) {
  const std::size_t sharing = (subscribers.size() + partitions.size() - 1) / partitions.size();
  const std::size_t quota = sharing * partitions.size() / subscribers.size();
  std::map<partition_id, std::size_t> holders;
  const auto give = [&](share_subscriber& to, partition_id partition) {
    to.target->insert({topic, partition});
    ++to.of_this_topic;
    ++holders[partition];
  };
  const auto keep_up_to = [&](std::size_t limit, std::size_t budget) {
    for (share_subscriber& one : subscribers) {
      for (auto had = one.before->lower_bound({topic, partition_id(0)});
           had != one.before->end() && had->topic == topic && one.of_this_topic < limit && budget > 0; ++had) {
        if (!partitions.contains(had->partition) || holders[had->partition] == sharing || one.target->contains(*had))
          continue;
        give(one, had->partition);
        if (one.of_this_topic > quota) --budget;
      }
    }
  };
  keep_up_to(quota, SIZE_MAX);
  // The remainder of the division: so many members get one more.
  keep_up_to(quota + 1, sharing * partitions.size() % subscribers.size());
  for (const partition_id partition : partitions) {
    const auto load = [&](const share_subscriber& one) {
      return std::tuple(one.target->contains({topic, partition}), one.of_this_topic, one.target->size());
    };
    while (holders[partition] < sharing) give(*std::ranges::min_element(subscribers, {}, load), partition);
  }
}

void prefer_local_shares(const topic_id& topic, const std::vector<share_subscriber>& subscribers,
                         const rack_lookup& racks_of, load_rule rule) {
  const auto of_topic = [&](const partition_set& all) {
    return std::pair(all.lower_bound({topic, partition_id(0)}), all.upper_bound({topic, partition_id(INT32_MAX)}));
  };
  std::vector<assignable_member> members;
  std::vector<partition_set> previous;
  std::vector<partition_set> assigned;
  previous.reserve(subscribers.size());
  for (const share_subscriber& one : subscribers) {
    const auto [had, had_end] = of_topic(*one.before);
    members.push_back({.topics = {topic}, .previous = &previous.emplace_back(had, had_end), .rack = one.rack});
    const auto [has, has_end] = of_topic(*one.target);
    assigned.emplace_back(has, has_end);
    one.target->erase(has, has_end);
  }
  prefer_local_replicas(members, racks_of, rule, assigned);
  for (std::size_t i = 0; i < subscribers.size(); ++i) subscribers[i].target->merge(assigned[i]);
}

}  // namespace

share_targets assign_simple(const share_group& group, const stored_partitions::topics& topics,
                            const rack_lookup& racks_of) {
  static const partition_set none;
  share_targets out;
  for (const auto& [id, member] : group.members) out[id];
  for (const auto& [id, topic] : topics) {
    std::vector<share_subscriber> subscribers;
    for (const auto& [name, member] : group.members) {
      if (!member.subscription.topics.contains(topic.name)) continue;
      const auto before = group.targets.find(name);
      const auto& rack = member.subscription.rack;
      subscribers.push_back({before == group.targets.end() ? &none : &before->second, &out[name],
                             rack ? std::string_view(*rack) : std::string_view()});
    }
    if (subscribers.empty() || topic.partitions.empty()) continue;
    assign_share_topic(id, topic.partitions, subscribers);
    // The larger shares of several topics are spread over the members, and racks must not gather them again.
    prefer_local_shares(id, subscribers, racks_of, topics.size() == 1 ? load_rule::exchange : load_rule::keep);
  }
  return out;
}

}  // namespace moldau::coord
