#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>

#include "admin/kafka_tools/client_configs.hpp"
#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"
#include "core/config/text.hpp"

namespace moldau::kafka_tools {
namespace {

/// Indexed by `config_source`.
constexpr std::array<std::string_view, 9> source_names{"UNKNOWN",
                                                       "DYNAMIC_TOPIC_CONFIG",
                                                       "DYNAMIC_BROKER_CONFIG",
                                                       "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                                       "STATIC_BROKER_CONFIG",
                                                       "DEFAULT_CONFIG",
                                                       "DYNAMIC_BROKER_LOGGER_CONFIG",
                                                       "DYNAMIC_CLIENT_METRICS_CONFIG",
                                                       "DYNAMIC_GROUP_CONFIG"};

bool is_client_type(const config_entity& entity) {
  return entity.type == "users" || entity.type == "clients" || entity.type == "ips";
}

std::string_view singular(const config_entity& entity) {
  return std::string_view(entity.type).substr(0, entity.type.size() - 1);
}

/// The nth `--entity-name` or `--entity-default` belongs to the nth `--entity-type`.
result<std::vector<config_entity>> named_entities(const arguments& given) {
  std::vector<config_entity> out;
  for (const std::string& type : given.values("entity-type")) out.push_back({.type = type});
  std::size_t named = 0;
  for (const auto& [option, value] : given.entries()) {
    if (option != "entity-name" && option != "entity-default") continue;
    if (named == out.size()) return usage_error(fmt::format("--{} needs an --entity-type", option));
    out[named++].name = value;
  }
  for (const std::string option : {"topic", "broker", "group", "user", "client", "ip"}) {
    if (given.has(option)) out.push_back({option + "s", given.value(option)});
    if (given.has(option + "-defaults")) out.push_back({option + "s", ""});
  }
  // An unset shell variable must not select the default entity.
  if (std::ranges::count(given.values("entity-name topic broker group user client ip"), "") != 0) {
    return usage_error("an entity's name can't be empty: --entity-default selects the default");
  }
  const bool is_pair =
      out.size() == 2 && std::ranges::all_of(out, is_client_type) && out.front().type != out.back().type;
  if (out.size() != 1 && !is_pair) return usage_error("give one --entity-type, or both users and clients");
  const config_entity& first = out.front();
  if (first.type == "topics" || first.type == "groups") {
    if (first.name == "") return usage_error(fmt::format("{} have no default entity", first.type));
  } else if (first.type != "brokers" && !is_client_type(first)) {
    return unsupported("the entity type " + first.type);
  }
  return out;
}

client::resource_type resource_type_of(const config_entity& entity) {
  if (entity.type == "topics") return client::resource_type::topic;
  return entity.type == "brokers" ? client::resource_type::broker : client::resource_type::group;
}

result<std::vector<std::string>> existing_names(client::admin& admin, const config_entity& entity) {
  if (entity.type == "topics") return matching_topics(admin, "", false);
  std::vector<std::string> out;
  if (entity.type == "brokers") {
    MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
    for (const client::cluster_node& node : cluster.nodes) {
      if (!node.is_fenced) out.push_back(std::to_string(node.id.value()));
    }
    out.emplace_back();
    return out;
  }
  std::set<std::string> groups;
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_groups().get());
  for (const client::listed_group& group : listed) groups.insert(group.id);
  MOLDAU_TRY_ASSIGN(const auto configured, admin.list_config_resources({client::resource_type::group}).get());
  for (const client::config_resource& group : configured) groups.insert(group.name);
  out.assign(groups.begin(), groups.end());
  return out;
}

void print_config_entry(const client::config_entry& entry) {
  std::vector<std::string> synonyms;
  for (const client::config_synonym& one : entry.synonyms) {
    const auto source = static_cast<std::size_t>(one.source);
    synonyms.push_back(fmt::format("{}:{}={}", source_names[source < source_names.size() ? source : 0], one.name,
                                   one.value.value_or("null")));
  }
  print_out("  {}={} sensitive={} synonyms={{{}}}\n", entry.name, entry.value.value_or("null"), entry.is_sensitive,
            fmt::join(synonyms, ", "));
}

result<void> describe_resource(client::admin& admin, const config_entity& entity, const std::string& name, bool all) {
  using client::config_source;
  const client::config_resource resource{resource_type_of(entity), name};
  MOLDAU_TRY_ASSIGN(auto described, all_values(admin.describe_configs({resource}).get()));
  config_source own = entity.type == "topics" ? config_source::topic : config_source::group;
  if (entity.type == "brokers") own = name.empty() ? config_source::cluster : config_source::broker;
  if (name.empty()) {
    print_out("Default configs for brokers in the cluster are:\n");
  } else {
    print_out("{} configs for {} {} are:\n", all ? "All" : "Dynamic", singular(entity), name);
  }
  auto& entries = described.at(resource);
  std::ranges::sort(entries, {}, &client::config_entry::name);
  for (const client::config_entry& entry : entries) {
    if (all || entry.source == own) print_config_entry(entry);
  }
  return {};
}

result<void> describe_resources(client::admin& admin, const config_entity& entity, bool all) {
  MOLDAU_TRY_ASSIGN(const auto names, existing_names(admin, entity));
  if (!entity.name) {
    for (const std::string& name : names) MOLDAU_TRY(describe_resource(admin, entity, name, all));
    return {};
  }
  if (std::ranges::count(names, *entity.name) != 0) return describe_resource(admin, entity, *entity.name, all);
  print_out("The {} '{}' doesn't exist and doesn't have dynamic config.\n", singular(entity), *entity.name);
  return {};
}

result<void> alter_entities(const arguments& given, client::admin& admin, const std::vector<config_entity>& entities) {
  if (!std::ranges::all_of(entities, [](const auto& one) { return one.name.has_value(); })) {
    return usage_error("--alter needs --entity-name or --entity-default");
  }
  MOLDAU_TRY_ASSIGN(property_map added, parse_config_list(given.value("add-config").value_or("")));
  MOLDAU_TRY_ASSIGN(property_map from_file, given.properties("add-config-file", ""));
  added.merge(from_file);
  std::vector<std::string> deleted;
  for (const std::string& list : given.values("delete-config")) {
    for (std::string& name : config::split_list(list)) deleted.push_back(std::move(name));
  }
  if (added.empty() && deleted.empty()) {
    return usage_error("--alter needs --add-config, --add-config-file or --delete-config");
  }
  const config_entity& entity = entities.front();
  if (is_client_type(entity)) {
    MOLDAU_TRY(alter_client_configs(admin, entities, added, deleted));
  } else {
    std::vector<client::config_change> changes;
    for (const auto& [name, value] : added) changes.push_back({.name = name, .value = value});
    for (const std::string& name : deleted) changes.push_back({name, client::config_change::operation::remove});
    const client::config_resource resource{resource_type_of(entity), *entity.name};
    MOLDAU_TRY(first_error(admin.alter_configs({{resource, changes}}).get()));
  }
  // Of a user and a client, Kafka names the first --entity-type, or else the client.
  const config_entity& shown = given.has("entity-type") ? entity : entities.back();
  if (shown.name->empty()) {
    print_out("Completed updating default config for {} in the cluster.\n", shown.type);
  } else {
    print_out("Completed updating config for {} {}.\n", singular(shown), *shown.name);
  }
  return {};
}

result<void> run_configs(const arguments& given, const environment&) {
  MOLDAU_TRY_ASSIGN(const std::string action, given.one_of("describe alter"));
  MOLDAU_TRY_ASSIGN(const auto entities, named_entities(given));
  MOLDAU_TRY_ASSIGN(auto admin, connect_admin(given));
  if (action == "alter") return alter_entities(given, admin, entities);
  MOLDAU_TRY(given.forbid("add-config add-config-file delete-config", action));
  if (is_client_type(entities.front())) return describe_client_configs(admin, entities);
  return describe_resources(admin, entities.front(), given.has("all"));
}

}  // namespace

const tool configs_tool{
    .name = "kafka-configs",
    .options = {.flags = "describe alter all entity-default broker-defaults user-defaults client-defaults ip-defaults",
                .single =
                    "bootstrap-server command-config add-config add-config-file topic broker group user client ip",
                .repeated = "entity-type entity-name delete-config"},
    .run = run_configs};

}  // namespace moldau::kafka_tools
