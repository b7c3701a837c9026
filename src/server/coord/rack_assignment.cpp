#include "server/coord/rack_assignment.hpp"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "core/base/assert.hpp"
#include "server/coord/min_cost_flow.hpp"

namespace moldau::coord {
namespace {

/// The assignment as a flow from partitions to members. A partition outside its member's rack costs more than moving
/// all partitions would, and each move costs 1.
///
/// Interchangeable partitions share a node (a kind). Members with equal subscriptions and racks get their new
/// partitions through a common node (a pool). So the graph grows with members times kinds, not times partitions.
class rack_flow {
 public:
  rack_flow(std::span<const assignable_member> members, const std::vector<partition_set>& assigned)
      : members_(members), assigned_(assigned) {}

  /// Returns whether racks make a difference.
  bool classify(const rack_lookup& racks_of) {
    std::map<std::vector<topic_id>, std::size_t> class_ids;
    std::map<topic_id, std::vector<std::size_t>> subscribers;
    std::set<std::string_view> member_racks;
    std::map<topic_id_partition, std::size_t> copies;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      const auto [id, is_new] = class_ids.try_emplace(members_[i].topics, classes_.size());
      if (is_new) {
        classes_.emplace_back();
        for (const topic_id& topic : members_[i].topics) subscribers[topic].push_back(id->second);
      }
      classes_[id->second].pools[members_[i].rack].members.push_back(i);
      member_racks.insert(members_[i].rack);
      for (const topic_id_partition& partition : assigned_[i]) ++copies[partition];
      units_ += assigned_[i].size();
    }
    // A partition with several members is a kind by itself, so that no member gets it twice.
    std::map<std::tuple<std::vector<std::size_t>, std::set<std::string_view>, std::optional<topic_id_partition>>,
             std::size_t>
        kind_ids;
    bool racks_matter = false;
    for (const auto& [partition, count] : copies) {
      std::set<std::string_view> racks;
      for (const std::string_view rack : racks_of(partition)) {
        if (!rack.empty() && member_racks.contains(rack)) racks.insert(rack);
      }
      racks_matter = racks_matter || (!racks.empty() && racks.size() < member_racks.size());
      const std::vector<std::size_t>& classes = subscribers.at(partition.topic);
      const auto [id, is_new] =
          kind_ids.try_emplace({classes, racks, count > 1 ? std::optional(partition) : std::nullopt}, kinds_.size());
      if (is_new) kinds_.push_back({.classes = classes, .racks = std::move(racks), .copies = count});
      kinds_[id->second].partitions.push_back(partition);
      kind_of_[partition] = id->second;
    }
    return racks_matter;
  }

  std::vector<partition_set> solve(load_rule rule) && {
    member_nodes_.resize(members_.size());
    for (subscription_class& each : classes_) connect_members(each, rule);
    note_previous_owners();
    for (kind& each : kinds_) {
      each.node = flow_.add_node();
      flow_.add_edge(min_cost_flow::source, each.node, each.partitions.size() * each.copies);
      each.copies > 1 ? connect_shared(each) : connect_exclusive(each);
    }
    const std::size_t placed = flow_.solve();
    // The given assignment is one such flow.
    MOLDAU_ASSERT(placed == units_);
    std::vector<partition_set> out(members_.size());
    for (const kind& each : kinds_) distribute(each, out);
    for (const subscription_class& each : classes_) {
      for (const auto& [rack, group] : each.pools) {
        deal(group.received, group.to_members,
             [&](std::size_t member, const topic_id_partition& partition) { out[member].insert(partition); });
      }
    }
    return out;
  }

 private:
  template <typename Receiver>
  using edges_to = std::vector<std::pair<Receiver, min_cost_flow::edge>>;

  struct pool {
    std::vector<std::size_t> members;
    min_cost_flow::node node = 0;
    edges_to<std::size_t> to_members;
    partition_set received;
  };
  struct subscription_class {
    /// By rack.
    std::map<std::string_view, pool> pools;
  };
  struct kind {
    std::vector<std::size_t> classes;
    std::set<std::string_view> racks;
    /// The number of members for each partition.
    std::size_t copies = 1;
    std::vector<topic_id_partition> partitions = {};
    /// The partitions that each member could keep.
    std::map<std::size_t, std::vector<topic_id_partition>> previous = {};
    min_cost_flow::node node = 0;
    edges_to<std::size_t> to_members = {};
    edges_to<pool*> to_pools = {};
  };

  void connect_members(subscription_class& of, load_rule rule) {
    std::size_t total = 0;
    std::size_t count = 0;
    for (const auto& [rack, group] : of.pools) {
      for (const std::size_t member : group.members) total += assigned_[member].size();
      count += group.members.size();
    }
    const min_cost_flow::node remainder = flow_.add_node();
    flow_.add_edge(remainder, min_cost_flow::sink, total % count);
    for (auto& [rack, group] : of.pools) {
      group.node = flow_.add_node();
      for (const std::size_t member : group.members) {
        const min_cost_flow::node node = member_nodes_[member] = flow_.add_node();
        group.to_members.emplace_back(member, flow_.add_edge(group.node, node, units_));
        flow_.add_edge(node, min_cost_flow::sink, rule == load_rule::keep ? assigned_[member].size() : total / count);
        if (rule == load_rule::exchange) flow_.add_edge(node, remainder, 1);
      }
    }
  }

  void note_previous_owners() {
    partition_set claimed;
    for (std::size_t i = 0; i < members_.size(); ++i) {
      if (members_[i].previous == nullptr) continue;
      for (const topic_id_partition& partition : *members_[i].previous) {
        const auto found = kind_of_.find(partition);
        if (found == kind_of_.end() || !std::ranges::binary_search(members_[i].topics, partition.topic)) continue;
        kind& of = kinds_[found->second];
        if (of.copies > 1 || claimed.insert(partition).second) of.previous[i].push_back(partition);
      }
    }
  }

  [[nodiscard]] std::int64_t cost_of(const kind& what, std::string_view rack, bool is_move) const {
    return (what.racks.contains(rack) ? 0 : static_cast<std::int64_t>(units_) + 1) + (is_move ? 1 : 0);
  }

  void connect_exclusive(kind& from) {
    for (const auto& [member, had] : from.previous) {
      const std::int64_t cost = cost_of(from, members_[member].rack, false);
      from.to_members.emplace_back(member, flow_.add_edge(from.node, member_nodes_[member], had.size(), cost));
    }
    for (const std::size_t id : from.classes) {
      for (auto& [rack, group] : classes_[id].pools) {
        from.to_pools.emplace_back(&group, flow_.add_edge(from.node, group.node, units_, cost_of(from, rack, true)));
      }
    }
  }

  void connect_shared(kind& from) {
    for (const std::size_t id : from.classes) {
      for (const auto& [rack, group] : classes_[id].pools) {
        for (const std::size_t member : group.members) {
          const std::int64_t cost = cost_of(from, rack, !from.previous.contains(member));
          from.to_members.emplace_back(member, flow_.add_edge(from.node, member_nodes_[member], 1, cost));
        }
      }
    }
  }

  /// Turns the flow out of a kind into partitions of members and pools.
  void distribute(const kind& from, std::vector<partition_set>& out) const {
    partition_set rest(from.partitions.begin(), from.partitions.end());
    for (const auto& [member, edge] : from.to_members) {
      const std::vector<topic_id_partition>& choice = from.copies > 1 ? from.partitions : from.previous.at(member);
      const std::size_t count = flow_.flow_on(edge);
      // Evenly spaced, so that the member keeps a share of each topic.
      for (std::size_t i = 0; i < count; ++i) {
        const topic_id_partition& partition = choice[i * choice.size() / count];
        out[member].insert(partition);
        rest.erase(partition);
      }
    }
    deal(rest, from.to_pools, [](pool* to, const topic_id_partition& partition) { to->received.insert(partition); });
  }

  /// Gives each receiver as many partitions as flow on its edge. They take turns, which spreads each topic over them.
  template <typename Receiver, typename Give>
  void deal(const partition_set& partitions, const edges_to<Receiver>& receivers, Give give) const {
    std::deque<std::pair<Receiver, std::size_t>> turns;
    for (const auto& [receiver, edge] : receivers) {
      if (flow_.flow_on(edge) > 0) turns.emplace_back(receiver, flow_.flow_on(edge));
    }
    for (const topic_id_partition& partition : partitions) {
      MOLDAU_ASSERT(!turns.empty());
      const auto [receiver, left] = turns.front();
      turns.pop_front();
      give(receiver, partition);
      if (left > 1) turns.emplace_back(receiver, left - 1);
    }
    MOLDAU_ASSERT(turns.empty());
  }

  std::span<const assignable_member> members_;
  const std::vector<partition_set>& assigned_;
  std::size_t units_ = 0;
  std::vector<subscription_class> classes_;
  std::vector<kind> kinds_;
  std::map<topic_id_partition, std::size_t> kind_of_;
  min_cost_flow flow_;
  std::vector<min_cost_flow::node> member_nodes_;
};

}  // namespace

void prefer_local_replicas(std::span<const assignable_member> members, const rack_lookup& racks_of, load_rule rule,
                           std::vector<partition_set>& assigned) {
  if (!racks_of || std::ranges::all_of(members, [](const assignable_member& one) { return one.rack.empty(); })) return;
  rack_flow problem(members, assigned);
  if (problem.classify(racks_of)) assigned = std::move(problem).solve(rule);
}

}  // namespace moldau::coord
