#include "streams/topology/table_loads.hpp"

#include <algorithm>
#include <set>

#include "moldau/streams/table_joins.hpp"
#include "streams/state/replaced_rows.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

/// The topics from which an internal topic is written. Empty if a step in between depends on the order of time.
std::set<std::string> topics_before(const topology_parts& parts, const std::string& topic) {
  std::set<std::string> out;
  for (const auto& [name, sink] : parts.nodes) {
    if (sink.sink.topic != topic) continue;
    for (const node_spec* node : ancestors_of(parts, sink)) {
      if (node->pattern || node->closes_windows || !node->joined_table.empty()) return {};
      out.insert(node->source.topics.begin(), node->source.topics.end());
    }
  }
  return out;
}

/// Appends the topic behind its stages. False if some of its records come from no table with `load_first`.
bool append_stages(const topology_parts& parts, const std::string& topic, std::set<std::string>& seen,
                   std::vector<std::string>& to) {
  // A topic that was seen but isn't appended yet lies on a cycle.
  if (!seen.insert(topic).second) return std::ranges::count(to, topic) > 0;
  if (!is_loaded_first(parts, topic)) {
    if (!parts.is_internal(topic)) return false;
    const std::set<std::string> before = topics_before(parts, topic);
    const auto append = [&](const std::string& each) { return append_stages(parts, each, seen, to); };
    if (before.empty() || !std::ranges::all_of(before, append)) return false;
  }
  to.push_back(topic);
  return true;
}

/// Whether the topic's tasks read another topic too, or are about to because `table_node` is being joined.
bool meets_other_input(const topology_parts& parts, const std::string& topic, const std::string& table_node) {
  return std::ranges::any_of(subtopologies_of(parts), [&](const subtopology& group) {
    std::set<std::string> inputs;
    for (const std::string& name : group.nodes) {
      inputs.insert(parts.at(name).source.topics.begin(), parts.at(name).source.topics.end());
    }
    return inputs.contains(topic) && (inputs.size() > 1 || std::ranges::count(group.nodes, table_node) > 0);
  });
}

}  // namespace

void load_joined_table_first(topology& in, const std::string& stream_node, const std::string& table_node) {
  const topology_parts& parts = in.parts();
  if (!parts.watermark_idle_ms || !parts.mistakes.empty()) return;
  const std::set<std::string> of_stream = input_topics_of(parts, stream_node);
  for (const std::string& topic : input_topics_of(parts, table_node)) {
    const auto table = parts.table_topics.find(topic);
    if (table == parts.table_topics.end() || !table->second.may_load_first || of_stream.contains(topic)) continue;
    if (parts.input_copies.contains(topic) || meets_other_input(parts, topic, table_node)) load_first(in, topic);
  }
}

bool is_loaded_first(const topology_parts& parts, const std::string& topic) {
  return parts.topics_loaded_first.contains(topic) ||
         std::ranges::any_of(parts.repartitioned_tables, [&](const auto& each) { return each.second == topic; });
}

bool is_joined(const topology_parts& parts, const node_spec* stream, const node_spec* table) {
  return std::ranges::any_of(parts.nodes, [&](const auto& each) {
    const node_spec& join = each.second;
    return !join.joined_table.empty() && (stream == nullptr || ancestors_of(parts, join).contains(stream)) &&
           (table == nullptr || ancestors_of(parts, parts.at(join.joined_table)).contains(table));
  });
}

bool limits_later_rows(const topology_parts& parts, const std::string& store) {
  return parts.watermark_idle_ms && parts.stores.contains(replaced_rows_name(store)) &&
         !parts.stores_with_all_versions.contains(store);
}

bool joins_snapshot_of_stream(const topology_parts& parts, const node_spec& join) {
  if (!parts.watermark_idle_ms || join.joined_table.empty()) return false;
  const node_spec* table = &parts.at(join.joined_table);
  while (table->changes_rows) table = &parts.at(table->parents.front());
  const auto is_versioned = [&](const std::string& store) { return parts.stores.at(store).history_ms.has_value(); };
  if (!table->depends_on_order || table->is_user_processor || std::ranges::any_of(table->stores, is_versioned))
    return false;
  const auto is_table_topic = [&](const std::string& topic) {
    return parts.table_topics.contains(topic) || parts.row_table_topics.contains(topic);
  };
  const std::set<const node_spec*> of_stream = upstream_of(parts, join);
  return std::ranges::none_of(upstream_of(parts, *table), [&](const node_spec* each) {
    // A table's topic has its own setting, and an aggregate's updates are no rows that existed before.
    return std::ranges::any_of(each->source.topics, is_table_topic) || each->source.timestamp_of || each->results ||
           each->closes_windows || of_stream.contains(each);
  });
}

bool reads_snapshot_of_stream(const topology_parts& parts, const node_spec& source) {
  return std::ranges::any_of(parts.nodes, [&](const auto& each) {
    if (!joins_snapshot_of_stream(parts, each.second)) return false;
    const std::set<const node_spec*> side = ancestors_of(parts, parts.at(each.second.joined_table));
    const auto waits_only_for_side = [&](const node_spec* node) {
      return std::ranges::all_of(node->order.awaited_sources,
                                 [&](const auto& awaited) { return side.contains(&parts.at(awaited.first)); });
    };
    return side.contains(&source) && std::ranges::all_of(side, waits_only_for_side);
  });
}

std::map<std::string, std::vector<std::string>> find_table_loads(const topology_parts& parts) {
  std::map<std::string, std::vector<std::string>> out;
  for (const auto& [topic, origin] : parts.repartitioned_tables) out[topic] = {origin};
  std::vector<std::string> next;
  for (const auto& [name, join] : parts.nodes) {
    if (join.joined_table.empty()) continue;
    for (const node_spec* node : ancestors_of(parts, parts.at(join.joined_table))) {
      next.insert(next.end(), node->source.topics.begin(), node->source.topics.end());
    }
  }
  while (!next.empty()) {
    const std::string topic = next.back();
    next.pop_back();
    std::set<std::string> seen;
    std::vector<std::string> stages;
    if (is_loaded_first(parts, topic) || out.contains(topic) || !append_stages(parts, topic, seen, stages)) continue;
    stages.pop_back();
    next.insert(next.end(), stages.begin(), stages.end());
    out[topic] = stages;
  }
  return out;
}

}  // namespace moldau::streams
