#include "streams/runtime/commit/table_topics.hpp"

#include <algorithm>
#include <set>
#include <vector>

#include "streams/runtime/commit/store_formats.hpp"

namespace moldau::streams {
namespace {

std::uint32_t table_topic_key(const std::string& store, std::size_t number) {
  return operator_key(store + " table topic " + std::to_string(number));
}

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
                                             const store_formats& committed, const std::set<std::string>& read_topics) {
  std::set<std::uint32_t> former;
  for (std::size_t number = 0; committed.contains(table_topic_key(store, number)); ++number) {
    former.insert(committed.at(table_topic_key(store, number)));
  }
  if (former.empty()) return std::nullopt;
  std::string added;
  for (const std::string& topic : topics) {
    if (former.erase(operator_key(topic)) == 0) added = topic;
  }
  // A join that is only added or removed is a change of steps.
  if (!added.empty() && !former.empty()) return replaced_topic{.store = store, .topic = added};
  if (topics.size() != 1 || read_topics.contains(*topics.begin())) return std::nullopt;
  if (!former.empty() || committed_changelog_end(store, committed) == 0) return std::nullopt;
  return replaced_topic{.store = store, .topic = *topics.begin(), .is_recreated = true};
}

}  // namespace

void add_table_topics(const topology_parts& parts, const store_spec& store, store_formats& to_commit) {
  std::size_t number = 0;
  for (const std::string& topic : find_table_topics(parts, store)) {
    to_commit[table_topic_key(store.name, number++)] = operator_key(topic);
  }
}

std::optional<replaced_topic> find_replaced_topic(const topology_parts& parts,
                                                  const std::map<topic_partition, client::committed_offset>& commits) {
  std::set<std::string> read_topics;
  std::vector<store_formats> each_commit;
  for (const auto& [partition, commit] : commits) {
    read_topics.insert(partition.topic);
    const offset_metadata metadata = read_offset_metadata(commit.metadata);
    if (!metadata.accepts_state_loss) each_commit.push_back(metadata.formats);
  }
  for (const std::string& node : parts.order) {
    for (const std::string& store : parts.at(node).stores) {
      const std::set<std::string> topics = find_table_topics(parts, parts.stores.at(store));
      for (const store_formats& committed : each_commit) {
        if (auto found = compare_topics(store, topics, committed, read_topics)) return found;
      }
    }
  }
  return std::nullopt;
}

}  // namespace moldau::streams
