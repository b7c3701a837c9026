#include <fmt/ranges.h>

#include <algorithm>

#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/group_offsets.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"
#include "core/config/text.hpp"

namespace moldau::kafka_tools {
namespace {

result<std::vector<client::listed_group>> consumer_groups(client::admin& admin, client::group_filter filter) {
  MOLDAU_TRY_ASSIGN(auto groups, admin.list_groups(std::move(filter)).get());
  std::erase_if(groups, [](const auto& one) { return !one.protocol_type.empty() && one.protocol_type != "consumer"; });
  std::ranges::sort(groups, {}, &client::listed_group::id);
  return groups;
}

result<void> list_groups(const arguments& given, client::admin& admin) {
  MOLDAU_TRY_ASSIGN(const auto groups,
                    consumer_groups(admin, {.states = config::split_list(given.value("state").value_or("")),
                                            .types = config::split_list(given.value("type").value_or(""))}));
  table_rows rows;
  const auto add_row = [&](std::string group, std::string type, std::string state) {
    rows.push_back({std::move(group)});
    if (given.has("type")) rows.back().push_back(std::move(type));
    if (given.has("state")) rows.back().push_back(std::move(state));
  };
  if (given.has("state type")) add_row("GROUP", "TYPE", "STATE");
  for (const client::listed_group& group : groups) {
    add_row(group.id,
            group.type.empty() ? "Unknown" : config::upper_case(group.type.substr(0, 1)) + group.type.substr(1),
            group.state);
  }
  if (!rows.empty()) print_table(rows);
  return {};
}

result<table_rows> offset_rows(client::admin& admin, const client::described_group& group) {
  MOLDAU_TRY_ASSIGN(const auto committed, admin.group_offsets(group.id).get());
  std::map<topic_partition, const client::group_member_info*> owners;
  for (const auto& entry : committed) owners[entry.first] = nullptr;
  for (const client::group_member_info& member : group.members) {
    for (const topic_partition& at : member.assignment) owners[at] = &member;
  }
  std::vector<topic_partition> partitions;
  for (const auto& entry : owners) partitions.push_back(entry.first);
  MOLDAU_TRY_ASSIGN(const auto ends, list_offsets(admin, partitions, client::offset_spec::latest()));
  table_rows rows{
      {"GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}};
  for (const auto& [at, owner] : owners) {
    const auto current = committed.find(at);
    const bool has_current = current != committed.end();
    const auto& end = ends.at(at);
    rows.push_back({group.id, at.topic, std::to_string(at.partition.value()),
                    has_current ? std::to_string(current->second.offset.value()) : "-",
                    end ? std::to_string(end->offset.value()) : "-",
                    has_current && end ? std::to_string(end->offset - current->second.offset) : "-",
                    owner != nullptr ? owner->id : "-", owner != nullptr ? owner->host : "-",
                    owner != nullptr ? owner->client_id : "-"});
  }
  return rows;
}

table_rows member_rows(const client::described_group& group) {
  table_rows rows{{"GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS"}};
  for (const client::group_member_info& member : group.members) {
    rows.push_back({group.id, member.id, member.host, member.client_id, std::to_string(member.assignment.size())});
  }
  return rows;
}

result<table_rows> state_rows(client::admin& admin, const client::described_group& group) {
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  const auto node = std::ranges::find(cluster.nodes, group.coordinator, &client::cluster_node::id);
  const std::string address = node == cluster.nodes.end() ? "-" : fmt::format("{}:{}", node->host, node->port);
  return table_rows{{"GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS"},
                    {group.id, fmt::format("{}  ({})", address, group.coordinator.value()),
                     group.protocol.empty() ? "-" : group.protocol, group.state, std::to_string(group.members.size())}};
}

result<void> describe_groups(const arguments& given, client::admin& admin, const std::vector<std::string>& ids) {
  if (given.values("offsets members state").size() > 1) MOLDAU_TRY(given.one_of("offsets members state"));
  MOLDAU_TRY_ASSIGN(const auto groups, admin.describe_groups(ids).get());
  for (const auto& [id, group] : groups) {
    if (group ? group->state == "Dead" : group.error().code == errc::group_id_not_found) {
      print_out("\nError: Consumer group '{}' does not exist.\n", id);
      continue;
    }
    if (!group) return std::unexpected(group.error());
    if (group->state == "Empty") {
      cli::io::tell(fmt::format("\nConsumer group '{}' has no active members.\n", id));
    } else if (group->state != "Stable") {
      cli::io::tell(fmt::format("\nWarning: Consumer group '{}' is rebalancing.\n", id));
    }
    result<table_rows> rows = member_rows(*group);
    if (!given.has("members")) rows = given.has("state") ? state_rows(admin, *group) : offset_rows(admin, *group);
    if (!rows) return std::unexpected(rows.error());
    print_out("\n");
    print_table(*rows);
  }
  return {};
}

result<void> delete_groups(client::admin& admin, const std::vector<std::string>& ids) {
  MOLDAU_TRY_ASSIGN(const auto outcomes, admin.delete_groups(ids).get());
  std::vector<std::string> deleted;
  std::string failures;
  for (const auto& [id, done] : outcomes) {
    if (done) {
      deleted.push_back(id);
    } else if (done.error().code == errc::group_id_not_found || done.error().code == errc::non_empty_group) {
      failures += fmt::format("* Group '{}' could not be deleted due to: {}\n", id, message_of(done.error()));
    } else {
      return done;
    }
  }
  if (!failures.empty()) print_out("\nError: Deletion of some consumer groups failed:\n{}", failures);
  if (!deleted.empty())
    print_out("Deletion of requested consumer groups ('{}') was successful.\n", fmt::join(deleted, "', '"));
  return {};
}

/// As in Kafka, a group that is missing or still has members gets an error message, but the exit code 0.
result<void> run_consumer_groups(const arguments& given, const environment&) {
  MOLDAU_TRY_ASSIGN(const std::string action, given.one_of("list describe delete reset-offsets delete-offsets"));
  if (action != "reset-offsets") MOLDAU_TRY(given.forbid("dry-run export all-topics", action));
  if (action != "reset-offsets" && action != "delete-offsets") MOLDAU_TRY(given.forbid("topic", action));
  if (action != "list") MOLDAU_TRY(given.forbid("type", action));
  if (action != "list" && action != "describe") MOLDAU_TRY(given.forbid("state", action));
  MOLDAU_TRY_ASSIGN(auto settings, client_settings(given));
  MOLDAU_TRY_ASSIGN(settings.timeout_ms, given.number("timeout", settings.timeout_ms));
  MOLDAU_TRY_ASSIGN(auto admin, connect_admin(settings));
  if (action == "list") return list_groups(given, admin);
  MOLDAU_TRY(given.one_of("group all-groups"));
  std::vector<std::string> ids = given.values("group");
  if (action == "delete-offsets") {
    if (ids.size() != 1) return usage_error("--delete-offsets needs one --group");
    return delete_offsets(given, admin, ids.front());
  }
  if (given.has("all-groups")) {
    MOLDAU_TRY_ASSIGN(const auto all, consumer_groups(admin, {}));
    for (const client::listed_group& group : all) ids.push_back(group.id);
    if (ids.empty()) return {};
  }
  if (action == "describe") return describe_groups(given, admin, ids);
  return action == "delete" ? delete_groups(admin, ids) : reset_offsets(given, admin, ids);
}

}  // namespace

const tool consumer_groups_tool{
    .name = "kafka-consumer-groups",
    .options = {.flags = "list describe delete reset-offsets delete-offsets all-groups all-topics offsets members "
                         "to-earliest to-latest to-current execute dry-run export",
                .single = "bootstrap-server command-config timeout to-offset to-datetime by-duration shift-by",
                .repeated = "group topic",
                .optional = "state type"},
    .run = run_consumer_groups,
    .error_prefix = "\nError: Executing consumer group command failed due to "};

}  // namespace moldau::kafka_tools
