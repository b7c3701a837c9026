#pragma once

#include <string_view>

namespace moldau::config {

/// The assignor that an entry of `group.consumer.assignors` names, by its own name or by Kafka's class; empty if moldau
/// doesn't have it.
[[nodiscard]] constexpr std::string_view group_assignor_name(std::string_view entry) {
  if (entry == "uniform" || entry == "org.apache.kafka.coordinator.group.assignor.UniformAssignor") return "uniform";
  if (entry == "range" || entry == "org.apache.kafka.coordinator.group.assignor.RangeAssignor") return "range";
  return {};
}

}  // namespace moldau::config
