#include "admin/console/views.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/operations/connect_cluster.hpp"
#include "admin/operations/record_counts.hpp"

namespace moldau::console {
namespace {

json broker_view(broker_id id) {
  return id == no_broker ? json() : json(id.value());
}

json brokers_view(const std::vector<broker_id>& ids) {
  json out = json::array();
  for (const broker_id id : ids) out.push_back(id.value());
  return out;
}

json node_view(broker_id id, const node_sample& node) {
  json disks = json::array();
  for (const disk_sample& disk : node.disks) {
    disks.push_back({{"path", disk.path},
                     {"error", or_null(disk.error)},
                     {"total_bytes", or_null(disk.total_bytes)},
                     {"usable_bytes", or_null(disk.usable_bytes)},
                     {"size_bytes", disk.error.empty() ? json(disk.size_bytes) : json()}});
  }
  return {{"id", id.value()},
          {"host", node.address ? json(node.address->host) : json()},
          {"port", node.address ? json(node.address->port) : json()},
          {"rack", node.address ? or_null(node.address->rack) : json()},
          {"state", node.state},
          {"is_broker", node.is_broker},
          {"is_voter", node.is_voter},
          {"leaders", node.leaders},
          {"replicas", node.replicas},
          {"problems", node.problems},
          {"disks", std::move(disks)}};
}

json topic_summary(const std::string& name, const topic_sample& topic) {
  count size_bytes = 0;
  for (const auto& [id, partition] : topic.partitions) size_bytes = sum(size_bytes, partition.size_bytes);
  json out;
  out["name"] = name;
  out["internal"] = topic.is_internal;
  out["records"] = or_null(records_in(topic));
  out["size_bytes"] = or_null(size_bytes);
  out["rate"] = or_null(topic.rate.per_second());
  out["problems"] = topic.problems;
  out["replication_factor"] = topic.partitions.empty() ? 0 : topic.partitions.begin()->second.placement.replicas.size();
  return out;
}

std::set<std::string> sink_groups(const connect_samples& connect) {
  std::set<std::string> out;
  for (const auto& sample : connect) {
    if (sample == nullptr) continue;
    for (const connector_sample& connector : *sample) {
      if (!connector.group.empty()) out.insert(connector.group);
    }
  }
  return out;
}

json group_summary(const std::string& name, const group_sample& group, const std::set<std::string>& sinks) {
  const char* const kind = sinks.contains(name)                ? "sink"
                           : group.kind == group_kind::streams ? "streams"
                           : group.kind == group_kind::share   ? "share"
                           : group.kind == group_kind::other   ? "other"
                                                               : "group";
  return {{"name", name},
          {"kind", kind},
          {"state", or_null(group.state)},
          {"lag", or_null(group.lag)},
          {"rate", or_null(group.rate)},
          {"problems", group.problems}};
}

const char* source_name(client::config_source source) {
  switch (source) {
    case client::config_source::topic:
      return "topic";
    case client::config_source::broker:
      return "broker";
    case client::config_source::cluster:
      return "cluster";
    case client::config_source::file:
      return "file";
    case client::config_source::default_value:
      return "default";
    default:
      return "unknown";
  }
}

}  // namespace

count records_in(const topic_sample& topic) {
  std::int64_t records = 0;
  for (const auto& [id, partition] : topic.partitions) {
    if (!partition.start_offset || !partition.end_offset) return std::nullopt;
    records += operations::count_records(*partition.start_offset, *partition.end_offset, partition.gaps.get());
  }
  return records;
}

json graph_view(const graph& pipeline) {
  json nodes = json::array();
  for (const auto& [id, node] : pipeline.nodes) {
    nodes.push_back({{"id", id},
                     {"kind", node.kind},
                     {"name", node.name},
                     {"state", or_null(node.state)},
                     {"problems", node.problems},
                     {"connect", or_null(node.connect)},
                     {"rate", or_null(node.rate)}});
  }
  json edges = json::array();
  for (const graph_edge& edge : pipeline.edges) {
    edges.push_back({{"from", edge.from},
                     {"to", edge.to},
                     {"kind", edge.kind},
                     {"rate", or_null(edge.rate)},
                     {"lag", or_null(edge.lag)},
                     {"trouble", edge.has_trouble}});
  }
  return {{"nodes", std::move(nodes)},
          {"edges", std::move(edges)},
          {"omitted_nodes", pipeline.omitted_nodes},
          {"idle_topics", pipeline.idle_topics}};
}

json nodes_view(const cluster_sample& cluster) {
  json nodes = json::array();
  std::vector<broker_id> voters;
  for (const auto& [id, node] : cluster.nodes) {
    nodes.push_back(node_view(id, node));
    if (node.is_voter) voters.push_back(id);
  }
  json moves = json::array();
  for (const auto& [which, move] : cluster.moves) {
    moves.push_back({{"topic", which.topic},
                     {"partition", which.partition.value()},
                     {"replicas", brokers_view(move.replicas.replicas)},
                     {"adding", brokers_view(move.replicas.adding)},
                     {"removing", brokers_view(move.replicas.removing)},
                     {"size_bytes", or_null(move.size_bytes)},
                     {"copied_bytes", or_null(move.copied_bytes)}});
  }
  json quorum;
  if (cluster.has_quorum) quorum = {{"leader", broker_view(cluster.controller)}, {"voters", brokers_view(voters)}};
  return {{"cluster_id", cluster.id},
          {"controller", broker_view(cluster.controller)},
          {"problems", cluster.problems},
          {"partitions", cluster.partitions},
          {"offline_partitions", cluster.offline_partitions},
          {"under_replicated_partitions", cluster.under_replicated_partitions},
          {"quorum", std::move(quorum)},
          {"nodes", std::move(nodes)},
          {"moves", std::move(moves)}};
}

json topics_view(const cluster_sample& cluster) {
  json topics = json::array();
  for (const auto& [name, topic] : cluster.topics) {
    topics.push_back(topic_summary(name, topic));
    topics.back()["partitions"] = topic.partitions.size();
  }
  return {{"topics", std::move(topics)}};
}

result<json> topic_view(const cluster_sample& cluster, const std::string& name) {
  const auto found = cluster.topics.find(name);
  if (found == cluster.topics.end()) return fail(errc::not_found, fmt::format("There is no topic '{}'.", name));
  json out = topic_summary(name, found->second);
  json& partitions = out["partitions"] = json::array();
  for (const auto& [id, partition] : found->second.partitions) {
    partitions.push_back({{"partition", id.value()},
                          {"leader", broker_view(partition.placement.leader)},
                          {"replicas", brokers_view(partition.placement.replicas)},
                          {"in_sync_replicas", brokers_view(partition.placement.in_sync_replicas)},
                          {"start_offset", exact(partition.start_offset)},
                          {"end_offset", exact(partition.end_offset)},
                          {"size_bytes", or_null(partition.size_bytes)},
                          {"remote_bytes", or_null(partition.remote_bytes)},
                          {"upload_lag_bytes", or_null(partition.upload_lag_bytes)}});
  }
  json& groups = out["groups"] = json::array();
  for (const auto& [id, group] : cluster.groups) {
    const auto input = group.inputs.find(name);
    if (input != group.inputs.end()) groups.push_back({{"name", id}, {"lag", or_null(input->second.lag)}});
  }
  return out;
}

json groups_view(const cluster_sample& cluster, const connect_samples& connect) {
  const std::set<std::string> sinks = sink_groups(connect);
  json groups = json::array();
  for (const auto& [name, group] : cluster.groups) {
    groups.push_back(group_summary(name, group, sinks));
    groups.back()["members"] = group.description ? json(group.description->members.size()) : json();
    groups.back()["topics"] = group.inputs.size();
  }
  return {{"groups", std::move(groups)}};
}

result<json> group_view(const cluster_sample& cluster, const connect_samples& connect, const lag_history& history,
                        const std::string& name) {
  const auto found = cluster.groups.find(name);
  if (found == cluster.groups.end()) return fail(errc::not_found, fmt::format("There is no group '{}'.", name));
  const group_sample& group = found->second;
  const client::described_group description = group.description.value_or(client::described_group());
  json out = group_summary(name, group, sink_groups(connect));
  out["protocol"] = or_null(description.protocol);
  out["coordinator"] = broker_view(description.coordinator);
  out["rebalances"] = group.rebalances;
  json& members = out["members"] = json::array();
  for (const client::group_member_info& one : description.members) {
    members.push_back({{"id", one.id},
                       {"instance_id", or_null(one.instance_id)},
                       {"client_id", one.client_id},
                       {"host", one.host},
                       {"partitions", one.assignment.size()}});
  }
  json& partitions = out["partitions"] = json::array();
  for (const auto& [topic, input] : group.inputs) {
    for (const auto& [id, position] : input.partitions) {
      partitions.push_back({{"topic", topic},
                            {"partition", id.value()},
                            {"committed_offset", exact(position.committed)},
                            {"end_offset", exact(position.end_offset)},
                            {"lag", or_null(position.lag)},
                            {"member", or_null(position.member)}});
    }
  }
  json& points = out["history"] = json::array();
  for (const lag_history::point& one : history.of(name)) points.push_back(json::array({one.time_ms, or_null(one.lag)}));
  return out;
}

void add_cluster_facts(json& connector, const cluster_sample& cluster) {
  const std::string group = text_member(connector, "group");
  if (!group.empty() && cluster.groups.contains(group)) {
    auto topics = connector.at("topics").get<std::set<std::string>>();
    for (const auto& [topic, input] : cluster.groups.at(group).inputs) topics.insert(topic);
    connector["topics"] = topics;
  }
  const auto letters = cluster.topics.find(text_member(connector.at("dead_letters"), "topic"));
  if (letters != cluster.topics.end()) connector["dead_letters"]["records"] = or_null(records_in(letters->second));
}

json connectors_view(const connect_samples& connect) {
  json connectors = json::array();
  for (std::size_t i = 0; i < connect.size(); ++i) {
    if (connect[i] == nullptr) continue;
    for (const connector_sample& connector : *connect[i])
      connectors.push_back(operations::connector_view(i, connector));
  }
  return {{"connectors", std::move(connectors)}};
}

json settings_view(std::vector<client::config_entry> entries) {
  std::ranges::sort(entries, {}, &client::config_entry::name);
  json settings = json::array();
  for (const client::config_entry& entry : entries) {
    settings.push_back({{"name", entry.name},
                        {"value", entry.is_sensitive ? json() : or_null(entry.value)},
                        {"source", source_name(entry.source)},
                        {"sensitive", entry.is_sensitive}});
  }
  return {{"settings", std::move(settings)}};
}

}  // namespace moldau::console
