#include "admin/operations/cluster_throttles.hpp"

#include <algorithm>

#include "admin/operations/cluster_placement.hpp"
#include "server/balance/throttles.hpp"

namespace moldau::operations {

result<void> move_throttles::load() {
  MOLDAU_TRY_ASSIGN(const auto names, read_topic_names(admin_));
  std::vector<client::config_resource> topics;
  topics.reserve(names.size());
  for (const std::string& name : names) topics.push_back({.name = name});
  if (topics.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto described, admin_.describe_configs(std::move(topics)).get());
  for (const auto& [topic, entries] : described) {
    if (!entries && entries.error().code == errc::unknown_topic_or_partition) continue;
    if (!entries) return std::unexpected(entries.error());
    for (const std::string_view property : balance::throttled_replicas) {
      const auto entry = std::ranges::find(*entries, property, &client::config_entry::name);
      if (entry == entries->end() || entry->value.value_or("").empty()) continue;
      (entry->value == "*" ? permanent_ : lists_).emplace(topic.name, property);
    }
  }
  return {};
}

result<void> move_throttles::set_lists(std::span<const balance::move> moves) {
  std::map<client::config_resource, std::vector<client::config_change>> changes;
  std::set<topic_property> wanted;
  for (const auto& [topic, lists] : balance::throttle_lists(moves)) {
    for (const auto& [property, list] : lists) {
      if (permanent_.contains({topic, property})) continue;
      wanted.emplace(topic, property);
      changes[{.name = topic}].push_back({.name = std::string(property), .value = list});
    }
  }
  for (const auto& [topic, property] : lists_) {
    if (wanted.contains({topic, property})) continue;
    changes[{.name = topic}].push_back(
        {.name = std::string(property), .what = client::config_change::operation::remove});
  }
  if (changes.empty()) return {};
  // A call that fails may have taken effect.
  lists_.insert(wanted.begin(), wanted.end());
  MOLDAU_TRY_ASSIGN(const auto done, admin_.alter_configs(std::move(changes)).get());
  for (const auto& [topic, outcome] : done) {
    if (!outcome && outcome.error().code != errc::unknown_topic_or_partition) return outcome;
  }
  lists_ = std::move(wanted);
  return {};
}

result<std::vector<broker_id>> move_throttles::set_rates(std::int64_t bytes_per_second) {
  std::vector<broker_id> unreached;
  if (!permanent_.empty()) return unreached;
  MOLDAU_TRY_ASSIGN(const auto cluster, admin_.describe_cluster().get());
  using operation = client::config_change::operation;
  std::map<client::config_resource, std::vector<client::config_change>> changes;
  std::map<std::string, broker_id> asked;
  for (const client::cluster_node& node : cluster.nodes) {
    const auto known = rates_.find(node.id);
    if (known != rates_.end() && known->second == bytes_per_second) continue;
    if (node.is_fenced) {
      if (known != rates_.end()) unreached.push_back(node.id);
      continue;
    }
    const std::string name = std::to_string(node.id.value());
    asked[name] = node.id;
    for (const std::string_view property : balance::throttled_rates) {
      changes[{.type = client::resource_type::broker, .name = name}].push_back(
          {.name = std::string(property),
           .what = bytes_per_second > 0 ? operation::set : operation::remove,
           .value = std::to_string(bytes_per_second)});
    }
  }
  if (changes.empty()) return unreached;
  MOLDAU_TRY_ASSIGN(const auto done, admin_.alter_configs(std::move(changes)).get());
  for (const auto& [broker, outcome] : done) {
    if (outcome) {
      rates_[asked.at(broker.name)] = bytes_per_second;
    } else if (is_temporary(outcome.error())) {
      unreached.push_back(asked.at(broker.name));
    } else {
      return std::unexpected(outcome.error());
    }
  }
  return unreached;
}

}  // namespace moldau::operations
