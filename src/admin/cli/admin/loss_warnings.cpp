#include "admin/cli/admin/loss_warnings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "admin/cli/io/io_progress.hpp"
#include "admin/operations/redrive_progress.hpp"
#include "admin/operations/service_topics.hpp"
#include "admin/operations/setting_effects.hpp"
#include "core/config/definition.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::cli {
namespace {

/// The topic property whose default a broker property is; empty if there is none.
std::string topic_property_behind(const std::string& broker_property) {
  for (const config::definition* one : config::topic_definitions()) {
    if (std::ranges::count(config::topic_synonyms(one->name), broker_property) > 0) return std::string(one->name);
  }
  return {};
}

/// The defaults that a broker with these properties gives to the changed topic properties.
std::vector<client::config_entry> present_defaults(const std::vector<client::config_entry>& of_broker,
                                                   const std::vector<client::config_change>& changes) {
  std::vector<client::config_entry> out;
  for (const client::config_change& change : changes) {
    // The value that a removal uncovers isn't known here.
    if (change.what != client::config_change::operation::set) continue;
    for (const std::string_view name : config::topic_synonyms(change.name)) {
      const auto found = std::ranges::find(of_broker, name, &client::config_entry::name);
      if (found == of_broker.end() || !found->value) continue;
      out.push_back({.name = change.name, .value = found->value});
      const double unit_ms = name.ends_with(".hours") ? 3'600'000 : name.ends_with(".minutes") ? 60'000 : 0;
      const auto count = moldau::connect::detail::parse<double>(*found->value);
      if (count && unit_ms > 0) out.back().value = fmt::format("{}", *count * unit_ms);
      break;
    }
  }
  return out;
}

/// The properties of each broker that a change of `of` affects; empty ones for a broker that doesn't tell.
std::vector<std::vector<client::config_entry>> affected_broker_settings(client::admin& admin,
                                                                        const client::config_resource& of) {
  std::vector<client::config_resource> brokers;
  if (!of.name.empty()) {
    brokers.push_back(of);
  } else if (const auto cluster = admin.describe_cluster().get()) {
    for (const client::cluster_node& node : cluster->nodes) {
      if (!node.is_fenced) brokers.push_back({of.type, std::to_string(node.id.value())});
    }
  }
  std::vector<std::vector<client::config_entry>> out;
  if (const auto described = admin.describe_configs(std::move(brokers)).within(std::chrono::seconds(3)).get()) {
    for (const auto& [broker, entries] : *described)
      out.push_back(entries.value_or(std::vector<client::config_entry>()));
  }
  if (out.empty()) out.emplace_back();
  return out;
}

std::vector<std::string> broker_warnings(client::admin& admin, const client::config_resource& of,
                                         const std::vector<client::config_change>& changes) {
  std::vector<client::config_change> of_topics;
  for (const client::config_change& one : changes) {
    if (std::string name = topic_property_behind(one.name); !name.empty())
      of_topics.push_back({std::move(name), one.what, one.value});
  }
  if (operations::describe_losses({}, of_topics).empty()) return {};
  std::set<std::string> out;
  for (const auto& settings : affected_broker_settings(admin, of)) {
    // Each topic has its own other settings, so this assumes the worst of those.
    for (const std::string& one : operations::describe_losses(present_defaults(settings, of_topics), of_topics))
      out.insert("for the topics that use this default: " + one);
  }
  return {out.begin(), out.end()};
}

}  // namespace

std::vector<std::string> config_warnings(const context& in, client::admin& admin, const client::config_resource& of,
                                         const std::vector<client::config_change>& changes) {
  if (of.type == client::resource_type::broker) return broker_warnings(admin, of, changes);
  if (of.type != client::resource_type::topic || operations::describe_losses({}, changes).empty()) return {};
  std::vector<std::string> out = operations::describe_losses(operations::try_topic_settings(admin, of.name), changes);
  if (out.empty()) return out;
  for (std::string& one : out) one = fmt::format("{}: {}", of.name, one);
  auto of_service = service_topic_warnings(in, admin, {of.name});
  for (std::string& one : of_service[of.name]) out.push_back(std::move(one));
  return out;
}

std::map<std::string, std::vector<std::string>> service_topic_warnings(const context& in, client::admin& admin,
                                                                       const std::vector<std::string>& topics) {
  std::map<std::string, std::vector<std::string>> out;
  const auto client = in.client_options();
  const auto described = admin.describe_topics(topics).get();
  if (!client || !described) return out;
  for (const auto& [name, topic] : *described) {
    if (!topic || topic->is_internal) continue;
    if (name == operations::redrive_progress::topic_name)
      out[name].push_back(name + ": Without its records, 'group redrive' may send dead letters again.");
    const auto use = operations::describe_service_topic(admin, {.client = *client}, *topic,
                                                        operations::try_topic_settings(admin, name));
    if (use) out[name].push_back(fmt::format("{}: {}", name, *use));
  }
  return out;
}

std::string deleted_topic_warning(const std::string& topic) {
  return fmt::format("{}: All its records are deleted for good.", topic);
}

void print_warnings(const std::vector<std::string>& warnings) {
  for (const std::string& one : warnings) io::note("warning: " + one);
}

}  // namespace moldau::cli
