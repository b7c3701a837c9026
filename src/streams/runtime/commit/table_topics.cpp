#include "streams/runtime/commit/table_topics.hpp"

#include <algorithm>
#include <ranges>
#include <set>

namespace moldau::streams {
namespace {

/// Returns false if a stream's topic is among them.
bool collect_table_topics(const topology_parts& parts, const node_spec& node, std::set<std::string>& seen,
                          std::set<std::string>& topics) {
  if (!seen.insert(node.name).second) return true;
  if (node.pattern) return false;
  std::vector<std::string> before = node.parents;
  before.insert(before.end(), node.time_peers.begin(), node.time_peers.end());
  for (const std::string& topic : node.source.topics) {
    if (!parts.is_internal(topic)) {
      if (!parts.table_topics.contains(topic)) return false;
      topics.insert(topic);
      continue;
    }
    for (const auto& [name, sink] : parts.nodes) {
      if (sink.sink.topic == topic) before.push_back(name);
    }
  }
  return std::ranges::all_of(
      before, [&](const std::string& name) { return collect_table_topics(parts, parts.at(name), seen, topics); });
}

/// Empty for a store that is rebuilt from its topic, as a global table is.
std::set<std::string> find_table_topics(const topology_parts& parts, const store_spec& store) {
  // The node that writes a store comes before the joins that read it.
  const auto writer = std::ranges::find_if(
      parts.order, [&](const std::string& name) { return std::ranges::count(parts.at(name).stores, store.name) > 0; });
  if (writer == parts.order.end() || !store.source_topic.empty()) return {};
  std::set<std::string> seen;
  std::set<std::string> topics;
  if (!collect_table_topics(parts, parts.at(*writer), seen, topics)) topics.clear();
  return topics;
}

std::optional<replaced_topic> compare_topics(const std::string& store, const std::set<std::string>& topics,
                                             const store_facts& committed, const std::set<std::string>& read_topics) {
  std::set<name_id> former(std::from_range, committed.table_topics);
  if (former.empty()) return std::nullopt;
  std::string added;
  for (const std::string& topic : topics) {
    if (former.erase(id_of(topic)) == 0) added = topic;
  }
  // A join that is only added or removed is a change of steps.
  if (!added.empty() && !former.empty()) return replaced_topic{.store = store, .topic = added};
  if (topics.size() != 1 || read_topics.contains(*topics.begin())) return std::nullopt;
  if (!former.empty() || committed.changelog_end == 0) return std::nullopt;
  return replaced_topic{.store = store, .topic = *topics.begin(), .is_recreated = true};
}

}  // namespace

std::vector<name_id> find_table_topic_ids(const topology_parts& parts, const store_spec& store) {
  return {std::from_range, find_table_topics(parts, store) | std::views::transform(id_of)};
}

std::optional<replaced_topic> find_replaced_topic(const topology_parts& parts, const group_commits& commits) {
  std::set<std::string> read_topics;
  std::vector<program_facts> each_commit;
  for (const auto& [partition, commit] : commits) {
    read_topics.insert(partition.topic);
    const task_commit read = read_commit(parts, partition.topic, commit.metadata);
    if (!read.accepts_state_loss) each_commit.push_back(read.program);
  }
  for (const std::string& node : parts.order) {
    for (const std::string& store : parts.at(node).stores) {
      const std::set<std::string> topics = find_table_topics(parts, parts.stores.at(store));
      for (const program_facts& committed : each_commit) {
        if (auto found = compare_topics(store, topics, committed.of(store), read_topics)) return found;
      }
    }
  }
  return std::nullopt;
}

}  // namespace moldau::streams
