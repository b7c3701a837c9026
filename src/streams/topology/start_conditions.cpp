#include "streams/topology/start_conditions.hpp"

#include <fmt/format.h>

#include "moldau/streams/join_windows.hpp"

#include "streams/topology/step_names.hpp"

namespace moldau::streams {

std::int64_t settle_grace(topology_parts& parts, const std::string& store, std::int64_t grace_ms) {
  if (grace_ms != unstated_grace) return grace_ms;
  parts.stores_without_grace.push_back(store);
  return 0;
}

std::string describe_missing_grace(const topology_parts& parts, std::string_view store) {
  const bool is_python = parts.interpreter != nullptr;
  return fmt::format("the window of store {} must say how long it waits for late records: add {} to it, or {} for none",
                     store, is_python ? "grace=timedelta(seconds=30)" : ".grace(30s)",
                     is_python ? "grace=timedelta(0)" : ".grace(0s)");
}

std::string describe_changed_key(std::string_view node, std::string_view store) {
  return fmt::format(
      "{} uses store {} after a step that may have changed the key, so one key's records may reach different tasks, "
      "each with its own rows: call repartition() before it",
      node, store);
}

std::string describe_unordered_step(const topology_parts& parts) {
  for (const std::string& name : parts.order) {
    const std::string_view refusal = parts.at(name).order.refusal;
    if (!refusal.empty()) return explain_step_names(describe_steps(parts), fmt::format("{} {}", name, refusal));
  }
  return {};
}

std::vector<std::string> list_driver_warnings(const topology_parts& parts) {
  std::vector<std::string> out = parts.warnings;
  if (const std::string step = describe_unordered_step(parts); !step.empty())
    out.push_back("an application would refuse to start, because " + step);
  for (const std::string& store : parts.stores_without_grace)
    out.push_back("a new application would refuse to start, because " + describe_missing_grace(parts, store));
  for (const auto& [node, store] : parts.stores_after_changed_key)
    out.push_back("on several partitions, an application would refuse to start, because " +
                  describe_changed_key(node, store));
  return out;
}

}  // namespace moldau::streams
