#include "streams/topology/step_names.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace moldau::streams {
namespace {

/// The first entry whose text is in the node's name applies.
constexpr std::array<std::pair<std::string_view, std::string_view>, 22> operator_names{{
    {"FK-JOIN", "foreign-key join"},
    {"COGROUP", "cogroup"},
    {"JOIN", "join"},
    {"OUTER", "join"},
    {"WINDOWED", "join"},
    {"FLATMAPVALUES", "flat_map_values"},
    {"FLATMAP", "flat_map"},
    {"MAPVALUES", "map_values"},
    {"MAP", "map"},
    {"KEY-SELECT", "select_key or group_by"},
    {"SELECT", "group_by"},
    {"FILTER", "filter"},
    {"AGGREGATE", "aggregate"},
    {"REDUCE", "reduce"},
    {"PROCESS", "processor"},
    {"TOTABLE", "to_table"},
    {"BRANCH", "branch"},
    {"PEEK", "peek"},
    {"FOREACH", "for_each"},
    {"SUPPRESS", "suppress"},
    {"KTABLE-SOURCE", "table"},
    {"MERGE", "merge"},
}};

/// The topic of others from which the node's first input comes.
std::string first_topic_of(const topology_parts& parts, const node_spec& node) {
  if (!node.parents.empty()) return first_topic_of(parts, parts.at(node.parents.front()));
  if (node.source.topics.empty()) return node.source.pattern;
  const std::string& topic = node.source.topics.front();
  for (const std::string& name : parts.order) {
    // Only earlier writers, so that a cycle ends.
    if (name == node.name || !parts.is_internal(topic)) break;
    if (parts.at(name).sink.topic == topic) return first_topic_of(parts, parts.at(name));
  }
  return topic;
}

std::string describe_step(const topology_parts& parts, const node_spec& node) {
  const std::string topic = first_topic_of(parts, node);
  if (node.kind == node_kind::source) return "the reader of topic " + topic;
  if (node.drops_null_keys || parts.is_internal(node.sink.topic)) return "the repartition behind topic " + topic;
  if (!node.sink.topic.empty()) return "the writer of topic " + node.sink.topic;
  if (parts.nodes.contains(node.joined_table))
    return fmt::format("the join of {} with {}", topic, first_topic_of(parts, parts.at(node.joined_table)));
  // The node that stands for a join of two streams or of two tables is called a merge.
  if (node.joins_tables || (node.closes_windows && node.name.starts_with("KSTREAM-MERGE")))
    return "the join behind topic " + topic;
  const auto* const known =
      std::ranges::find_if(operator_names, [&](const auto& each) { return node.name.contains(each.first); });
  const bool has_named_store = !node.stores.empty() && !is_generated_name(node.stores.front());
  return fmt::format("the {}{} behind topic {}", known == operator_names.end() ? "step" : known->second,
                     has_named_store ? " with store " + node.stores.front() : "", topic);
}

}  // namespace

bool is_generated_name(std::string_view name) {
  return name.contains("-000000");
}

step_descriptions describe_steps(const topology_parts& parts) {
  step_descriptions out;
  for (const auto& [name, node] : parts.nodes) {
    if (is_generated_name(name)) out[name] = describe_step(parts, node);
  }
  return out;
}

std::string explain_step_names(const step_descriptions& steps, std::string_view message) {
  std::string out;
  while (!message.empty()) {
    // A name that is already in parentheses isn't found.
    const std::string_view word = message.substr(0, std::max<std::size_t>(message.find_first_of(" ,:;\n"), 1));
    const auto step = steps.find(word);
    out += step == steps.end() ? std::string(word) : fmt::format("{} ({})", step->second, word);
    message.remove_prefix(word.size());
  }
  return out;
}

}  // namespace moldau::streams
