#include "streams/topology/time_flow.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "streams/state/saturated.hpp"

namespace moldau::streams {
namespace {

/// Whether `sink` writes an internal topic that `source` reads.
bool writes_to_source(const topology_parts& parts, const node_spec& sink, const node_spec& source) {
  return parts.is_internal(sink.sink.topic) && std::ranges::count(source.source.topics, sink.sink.topic) > 0;
}

/// Finds the longest sum of delays on any path to a node.
class delay_search {
 public:
  /// With `step_margin_ms`, paths cross internal topics, and each delay is longer by that much.
  delay_search(const topology_parts& parts, std::optional<std::int64_t> step_margin_ms)
      : parts_(parts), step_margin_ms_(step_margin_ms) {}

  std::int64_t delay_after(const node_spec& node) {
    // The entry also ends the cycle of a foreign-key join.
    const auto [known, is_new] = delays_ms_.try_emplace(&node, 0);
    if (!is_new) return known->second;
    std::int64_t longest_ms = 0;
    for (const std::string& parent : node.parents) longest_ms = std::max(longest_ms, delay_after(parts_.at(parent)));
    if (step_margin_ms_ && node.kind == node_kind::source) {
      for (const auto& [name, sink] : parts_.nodes) {
        if (writes_to_source(parts_, sink, node)) longest_ms = std::max(longest_ms, delay_after(sink));
      }
    }
    if (node.result_delay_ms > 0) {
      longest_ms = add_saturated(longest_ms, add_saturated(node.result_delay_ms, step_margin_ms_.value_or(0)));
    }
    return known->second = longest_ms;
  }

 private:
  const topology_parts& parts_;
  std::optional<std::int64_t> step_margin_ms_;
  std::map<const node_spec*, std::int64_t> delays_ms_;
};

}  // namespace

std::int64_t result_delay_before(const topology_parts& parts, const std::string& node) {
  // The node is missing if it is of another builder, which is a mistake.
  const auto found = parts.nodes.find(node);
  return found == parts.nodes.end() ? 0 : delay_search(parts, std::nullopt).delay_after(found->second);
}

std::int64_t wall_clock_lag_ms(const topology_parts& parts, const subtopology& of) {
  // An earlier task closes its windows only once it is idle.
  delay_search search(parts, parts.watermark_idle_ms.value_or(0));
  std::int64_t longest_ms = 0;
  for (const std::string& name : of.nodes) {
    const node_spec& node = parts.at(name);
    if (node.kind == node_kind::source) longest_ms = std::max(longest_ms, search.delay_after(node));
  }
  return add_saturated(parts.wall_clock_delay_ms.value(), longest_ms);
}

bool feeds_event_time_windows(const topology_parts& parts, const std::string& node) {
  const auto extracts_time = [](const auto& each) { return static_cast<bool>(each.second.source.timestamp_of); };
  if (!parts.watermark_idle_ms && std::ranges::none_of(parts.nodes, extracts_time)) return false;
  std::set<const node_spec*> seen;
  for (std::vector<const node_spec*> next{&parts.at(node)}; !next.empty();) {
    const node_spec& each = *next.back();
    next.pop_back();
    if (each.closes_windows) return true;
    if (!seen.insert(&each).second) continue;
    for (const std::string& child : each.children) next.push_back(&parts.at(child));
    for (const auto& [name, source] : parts.nodes) {
      if (writes_to_source(parts, each, source)) next.push_back(&source);
    }
  }
  return false;
}

}  // namespace moldau::streams
