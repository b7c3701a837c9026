#include "admin/operations/min_in_sync.hpp"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

namespace moldau::operations {
namespace {

constexpr std::string_view min_in_sync_property = "min.insync.replicas";

client::config_entry entry_named(const std::vector<client::config_entry>& entries, std::string_view name) {
  const auto found = std::ranges::find(entries, name, &client::config_entry::name);
  return found == entries.end() ? client::config_entry{} : *found;
}

/// Whether the topic's minimum is `value` only because of the number of replicas that it had when it was created.
bool has_unchosen_minimum(const std::string& topic, const client::config_entry& minimum,
                          const std::vector<client::config_entry>& of_broker, std::string_view value) {
  if (minimum.value != value) return false;
  const auto is_default = [&](std::string_view name) {
    return entry_named(of_broker, name).source == client::config_source::default_value;
  };
  // The brokers store a minimum with these two topics, whether or not somebody has chosen it.
  if (topic == "__transaction_state") return is_default("transaction.state.log.min.isr");
  if (topic == "__share_group_state") return is_default("share.coordinator.state.topic.min.isr");
  // The controller stores a minimum of 2 with the topic, and leaves 1 to the default.
  return (minimum.source == client::config_source::topic) == (value == "2") &&
         !std::ranges::contains(minimum.synonyms, client::config_source::file, &client::config_synonym::source);
}

/// Applies `change` to the topics whose minimum is `from` without anybody's choice.
result<std::vector<std::string>> change_default_minimum(client::admin& admin, broker_id broker,
                                                        const std::set<std::string>& topics, std::string_view from,
                                                        const client::config_change& change) {
  std::vector<std::string> changed;
  const client::config_resource node{.type = client::resource_type::broker, .name = std::to_string(broker.value())};
  std::vector<client::config_resource> resources{node};
  for (const std::string& name : topics) resources.push_back({.name = name});
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_configs(std::move(resources)).get());
  MOLDAU_TRY(described.at(node));
  const std::vector<client::config_entry>& of_broker = *described.at(node);
  // The controller turns this off when somebody sets the cluster's minimum to 1.
  if (entry_named(of_broker, "moldau.min.insync.replicas.auto").value != "true") return changed;

  std::map<client::config_resource, std::vector<client::config_change>> changes;
  for (const std::string& name : topics) {
    const auto& entries = described.at({.name = name});
    if (!entries && entries.error().code == errc::unknown_topic_or_partition) continue;
    MOLDAU_TRY(entries);
    if (!has_unchosen_minimum(name, entry_named(*entries, min_in_sync_property), of_broker, from)) continue;
    changes[{.name = name}] = {change};
  }
  if (changes.empty()) return changed;
  MOLDAU_TRY_ASSIGN(const auto outcomes, admin.alter_configs(std::move(changes)).get());
  for (const auto& [topic, outcome] : outcomes) {
    if (!outcome && outcome.error().code == errc::unknown_topic_or_partition) continue;
    MOLDAU_TRY(outcome);
    changed.push_back(topic.name);
  }
  return changed;
}

}  // namespace

result<std::vector<std::string>> raise_default_min_in_sync(client::admin& admin, broker_id broker,
                                                           const std::set<std::string>& topics) {
  return change_default_minimum(admin, broker, topics, "1", {.name = std::string(min_in_sync_property), .value = "2"});
}

result<std::vector<std::string>> lower_default_min_in_sync(client::admin& admin, broker_id broker,
                                                           const std::set<std::string>& topics) {
  return change_default_minimum(
      admin, broker, topics, "2",
      {.name = std::string(min_in_sync_property), .what = client::config_change::operation::remove});
}

}  // namespace moldau::operations
