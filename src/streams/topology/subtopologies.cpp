#include <algorithm>
#include <numeric>
#include <set>

#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

/// Sets that grow together; each is known by its earliest member.
class joined_sets {
 public:
  explicit joined_sets(std::size_t size) : up_(size) { std::iota(up_.begin(), up_.end(), std::size_t{0}); }
  std::size_t find(std::size_t of) {
    while (up_[of] != of) of = up_[of] = up_[up_[of]];
    return of;
  }
  void join(std::size_t a, std::size_t b) {
    a = find(a);
    b = find(b);
    up_[std::max(a, b)] = std::min(a, b);
  }

 private:
  std::vector<std::size_t> up_;
};

bool leads_to_wanted_null_keys(const topology_parts& parts, const std::string& from, std::set<std::string>& seen) {
  if (!seen.insert(from).second) return false;
  const node_spec& node = parts.at(from);
  if (node.wants_null_keys) return true;
  for (const std::string& child : node.children) {
    if (leads_to_wanted_null_keys(parts, child, seen)) return true;
  }
  if (node.kind != node_kind::sink || !parts.is_internal(node.sink.topic)) return false;
  // The topic's readers are downstream as well.
  return std::ranges::any_of(parts.nodes, [&](const auto& each) {
    const auto& topics = each.second.source.topics;
    return std::ranges::find(topics, node.sink.topic) != topics.end() &&
           leads_to_wanted_null_keys(parts, each.first, seen);
  });
}

}  // namespace

std::set<std::string> input_topics_of(const topology_parts& parts, const std::string& node) {
  std::set<std::string> out;
  std::set<std::string> seen;
  for (std::vector<std::string> next{node}; !next.empty();) {
    const node_spec& each = parts.at(next.back());
    next.pop_back();
    if (!seen.insert(each.name).second) continue;
    next.insert(next.end(), each.parents.begin(), each.parents.end());
    for (const std::string& topic : each.source.topics) {
      if (!parts.is_internal(topic)) out.insert(topic);
      for (const auto& [name, writer] : parts.nodes) {
        if (writer.sink.topic == topic && parts.is_internal(topic)) next.push_back(name);
      }
    }
  }
  return out;
}

std::vector<subtopology> subtopologies_of(const topology_parts& parts) {
  std::map<std::string, std::size_t, std::less<>> numbers;
  for (const std::string& name : parts.order) numbers.emplace(name, numbers.size());
  std::set<std::string, std::less<>> global_stores;
  std::set<std::string, std::less<>> global_nodes;
  for (const global_store_spec& each : parts.globals) {
    global_stores.insert(each.store);
    global_nodes.insert(each.source);
  }

  joined_sets groups(parts.order.size());
  std::map<std::string, std::size_t> first_with_store;
  for (const std::string& name : parts.order) {
    const std::size_t number = numbers.find(name)->second;
    const node_spec& node = parts.at(name);
    for (const std::string& parent : node.parents) groups.join(number, numbers.find(parent)->second);
    for (const std::string& store : node.stores) {
      if (global_stores.contains(store)) continue;
      groups.join(number, first_with_store.emplace(store, number).first->second);
    }
  }

  std::map<std::size_t, subtopology> found;
  for (const std::string& name : parts.order) {
    subtopology& group = found[groups.find(numbers.find(name)->second)];
    group.nodes.push_back(name);
    group.is_global |= global_nodes.contains(name);
  }
  std::vector<subtopology> out;
  for (auto& [first, group] : found) out.push_back(std::move(group));
  return out;
}

void settle(const topology_parts& parts) {
  for (const auto& [name, node] : parts.nodes) {
    if (!node.drops_null_keys) continue;
    std::set<std::string> seen;
    const bool drops = !leads_to_wanted_null_keys(parts, name, seen);
    // Running tasks read it, so a repeated call must not write.
    if (*node.drops_null_keys != drops) *node.drops_null_keys = drops;
  }
}

}  // namespace moldau::streams
