#include "server/coord/consumer_assignors.hpp"

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <set>
#include <utility>

#include "server/coord/rack_assignment.hpp"

namespace moldau::coord {
namespace {

/// One run of the uniform assignor. Members with equal subscriptions form a class, so that finding the least loaded
/// subscriber of a topic costs one look for each class, and most groups have a single class.
class uniform_assignment {
 public:
  uniform_assignment(std::span<const assignable_member> members, const partition_counts& counts)
      : members_(members), counts_(counts), assigned_(members.size()), last_moved_(members.size()) {
    for (std::size_t i = 0; i < members.size(); ++i) {
      const auto [at, is_new] = classes_.try_emplace(members[i].topics);
      class_of_.push_back(&at->second);
      if (!is_new) continue;
      for (const topic_id& topic : at->first) subscribers_[topic].push_back(&at->second);
    }
  }

  std::vector<partition_set> run(const rack_lookup& racks_of) && {
    assign_unowned(keep_previous());
    // Among different subscriptions, an exchange for racks may allow another move that improves the balance.
    do {
      while (move_to_lighter_members()) {
      }
      exchange_for_racks(racks_of);
    } while (move_to_lighter_members());
    return std::move(assigned_);
  }

 private:
  /// A member's number of partitions, and its index.
  using load = std::pair<std::size_t, std::size_t>;
  using loads = std::set<load>;

  [[nodiscard]] load load_of(std::size_t member) const { return {assigned_[member].size(), member}; }

  void give(std::size_t member, const topic_id_partition& partition) {
    class_of_[member]->erase(load_of(member));
    assigned_[member].insert(partition);
    class_of_[member]->insert(load_of(member));
  }
  void take(std::size_t member, const topic_id_partition& partition) {
    class_of_[member]->erase(load_of(member));
    assigned_[member].erase(partition);
    class_of_[member]->insert(load_of(member));
  }

  partition_set keep_previous() {
    partition_set kept;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      if (members_[i].previous != nullptr) {
        for (const topic_id_partition& one : *members_[i].previous) {
          if (!std::ranges::binary_search(members_[i].topics, one.topic)) continue;
          const bool exists = one.partition.value() >= 0 && one.partition.value() < counts_.at(one.topic);
          if (exists && kept.insert(one).second) assigned_[i].insert(one);
        }
      }
      class_of_[i]->insert(load_of(i));
    }
    return kept;
  }

  /// Topics with few subscribers go first, as they leave the least choice.
  void assign_unowned(const partition_set& kept) {
    std::set<std::pair<std::size_t, topic_id>> topics;
    for (const auto& [topic, classes] : subscribers_) {
      std::size_t count = 0;
      for (const loads* one : classes) count += one->size();
      topics.emplace(count, topic);
    }
    for (const auto& [count, topic] : topics) {
      const std::vector<loads*>& classes = subscribers_.at(topic);
      for (partition_id partition{0}; partition.value() < counts_.at(topic); ++partition) {
        if (kept.contains({topic, partition})) continue;
        const loads* lightest = std::ranges::min(classes, {}, [](const loads* one) { return *one->begin(); });
        give(lightest->begin()->second, {topic, partition});
      }
    }
  }

  void exchange_for_racks(const rack_lookup& racks_of) {
    prefer_local_replicas(members_, racks_of, load_rule::exchange, assigned_);
    for (auto& [topics, members] : classes_) members.clear();
    for (std::size_t i = 0; i < members_.size(); ++i) class_of_[i]->insert(load_of(i));
  }

  /// A partition of the donor in one of these topics. Successive moves take different topics in turn.
  [[nodiscard]] std::optional<topic_id_partition> find_movable(std::size_t donor,
                                                               const std::vector<topic_id>& topics) const {
    const auto first = static_cast<std::size_t>(std::ranges::upper_bound(topics, last_moved_[donor]) - topics.begin());
    for (std::size_t i = 0; i < topics.size(); ++i) {
      const topic_id& topic = topics[(first + i) % topics.size()];
      const auto found = assigned_[donor].lower_bound({topic, partition_id(0)});
      if (found != assigned_[donor].end() && found->topic == topic) return *found;
    }
    return std::nullopt;
  }

  /// Returns whether a partition moved. Each move lowers the sum of the squared loads, so the passes end.
  bool move_to_lighter_members() {
    loads donors;
    for (std::size_t i = 0; i < members_.size(); ++i) donors.insert(load_of(i));
    bool has_moved = false;
    while (!donors.empty()) {
      const auto [size, donor] = donors.extract(std::prev(donors.end())).value();
      std::optional<std::pair<load, topic_id_partition>> best;
      for (const auto& [topics, members] : classes_) {
        const load lightest = *members.begin();
        if (lightest.first + 2 > size || (best && best->first < lightest)) continue;
        if (const auto partition = find_movable(donor, topics)) best.emplace(lightest, *partition);
      }
      if (!best) continue;
      const std::size_t receiver = best->first.second;
      donors.erase(best->first);
      take(donor, best->second);
      give(receiver, best->second);
      last_moved_[donor] = best->second.topic;
      donors.insert({load_of(donor), load_of(receiver)});
      has_moved = true;
    }
    return has_moved;
  }

  std::span<const assignable_member> members_;
  const partition_counts& counts_;
  std::vector<partition_set> assigned_;
  std::vector<topic_id> last_moved_;
  std::map<std::vector<topic_id>, loads> classes_;
  std::vector<loads*> class_of_;
  std::map<topic_id, std::vector<loads*>> subscribers_;
};

}  // namespace

std::vector<partition_set> assign_uniform(std::span<const assignable_member> members, const partition_counts& counts,
                                          const rack_lookup& racks_of) {
  return uniform_assignment(members, counts).run(racks_of);
}

std::vector<partition_set> assign_ranges(std::span<const assignable_member> members, const partition_counts& counts) {
  std::vector<std::size_t> order(members.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::sort(order, {}, [&](std::size_t i) {
    return std::pair(!members[i].instance_id, members[i].instance_id.value_or(members[i].id));
  });
  std::map<topic_id, std::vector<std::size_t>> subscribers;
  for (const std::size_t i : order) {
    for (const topic_id& topic : members[i].topics) subscribers[topic].push_back(i);
  }
  std::vector<partition_set> out(members.size());
  for (const auto& [topic, indexes] : subscribers) {
    const auto count = static_cast<std::size_t>(counts.at(topic));
    partition_id next{0};
    for (std::size_t rank = 0; rank < indexes.size(); ++rank) {
      const std::size_t share = (count / indexes.size()) + (rank < count % indexes.size() ? 1 : 0);
      for (std::size_t i = 0; i < share; ++i, ++next) out[indexes[rank]].insert({topic, next});
    }
  }
  return out;
}

}  // namespace moldau::coord
