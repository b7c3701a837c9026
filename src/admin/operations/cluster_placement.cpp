#include "admin/operations/cluster_placement.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "moldau/client/admin.hpp"

namespace moldau::operations {
namespace {

std::vector<broker_id> brokers_without(std::vector<broker_id> all, const std::vector<broker_id>& unwanted) {
  std::erase_if(all, [&](broker_id id) { return std::ranges::count(unwanted, id) > 0; });
  return all;
}

void add_log_dirs(disk_usage& to, balance::broker& broker, const std::vector<client::described_log_dir>& directories) {
  broker.is_cordoned = true;
  for (const client::described_log_dir& directory : directories) {
    for (const client::log_dir_replica& replica : directory.replicas) {
      if (replica.is_future) continue;
      to.replica_bytes[replica.partition][broker.id] = replica.size_bytes;
      if (directory.total_bytes <= 0) continue;
      to.replica_disks[{replica.partition, broker.id}] = {.total_bytes = directory.total_bytes,
                                                          .usable_bytes = directory.usable_bytes};
    }
    if (directory.state != errc::none || directory.is_cordoned) continue;
    broker.is_cordoned = false;
    if (directory.total_bytes > 0) {
      broker.add_directory({.total_bytes = directory.total_bytes,
                            .usable_bytes = directory.usable_bytes,
                            .file_system_id = directory.file_system_id});
    }
  }
}

}  // namespace

std::int64_t disk_usage::size_of(const topic_partition& partition) const {
  std::int64_t out = 0;
  if (const auto found = replica_bytes.find(partition); found != replica_bytes.end()) {
    for (const auto& [id, bytes] : found->second) out = std::max(out, bytes);
  }
  return out;
}

std::int64_t disk_usage::missing_bytes(const topic_partition& partition, broker_id on) const {
  const auto found = replica_bytes.find(partition);
  const bool has_some = found != replica_bytes.end() && found->second.contains(on);
  return size_of(partition) - (has_some ? found->second.at(on) : 0);
}

bool is_temporary(const error& why) {
  return why.retriable() || why.code == errc::timed_out || why.code == errc::closed ||
         why.code == errc::broker_not_available || why.code == errc::io_error;
}

std::string format_brokers(const std::vector<broker_id>& ids) {
  std::string out;
  for (const broker_id id : ids) out += fmt::format("{}{}", out.empty() ? "" : ",", id.value());
  return out;
}

result<disk_usage> read_disk_usage(client::admin& admin) {
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  std::vector<broker_id> running;
  for (const client::cluster_node& node : cluster.nodes) {
    if (!node.is_fenced) running.push_back(node.id);
  }
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_log_dirs(std::move(running)).get());
  disk_usage out;
  for (const client::cluster_node& node : cluster.nodes) {
    balance::broker& broker = out.brokers.emplace_back(balance::broker{.id = node.id, .rack = node.rack.value_or("")});
    const auto told = described.find(node.id);
    broker.is_up = told != described.end() && told->second.has_value();
    if (broker.is_up) {
      add_log_dirs(out, broker, *told->second);
    } else if (told != described.end() && !is_temporary(told->second.error())) {
      return std::unexpected(told->second.error());
    }
  }
  return out;
}

result<std::vector<std::string>> read_topic_names(client::admin& admin) {
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_topics().get());
  std::vector<std::string> names;
  names.reserve(listed.size());
  for (const client::listed_topic& topic : listed) names.push_back(topic.name);
  return names;
}

result<placement> read_placement(client::admin& admin) {
  // First, so that a move that ends meanwhile is known by its target, also to a broker with older metadata.
  MOLDAU_TRY_ASSIGN(const auto moving, admin.list_reassignments().get());
  placement out;
  MOLDAU_TRY_ASSIGN(out.disks, read_disk_usage(admin));
  out.cluster.brokers = out.disks.brokers;
  MOLDAU_TRY_ASSIGN(auto names, read_topic_names(admin));
  if (names.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto topics, admin.describe_topics(std::move(names)).get());
  for (const auto& [name, topic] : topics) {
    // It may have been deleted since the listing.
    if (!topic && topic.error().code == errc::unknown_topic_or_partition) continue;
    if (!topic) return std::unexpected(topic.error());
    for (const client::described_partition& described : topic->partitions) {
      balance::partition& one = out.cluster.partitions.emplace_back(balance::partition{
          .name = {name, described.id}, .replicas = described.replicas, .has_leader = described.leader != no_broker});
      one.out_of_sync = brokers_without(described.replicas, described.in_sync_replicas);
      one.size_bytes = out.disks.size_of(one.name);
      const auto move = moving.find(one.name);
      if (move == moving.end()) continue;
      one.replicas = brokers_without(move->second.replicas, move->second.removing);
      out.ongoing.push_back({.name = one.name,
                             .from = brokers_without(move->second.replicas, move->second.adding),
                             .to = one.replicas,
                             .size_bytes = one.size_bytes});
      for (balance::broker& broker : out.cluster.brokers) {
        if (!broker.space || std::ranges::count(move->second.adding, broker.id) == 0) continue;
        broker.space->usable_bytes -= out.disks.missing_bytes(one.name, broker.id);
      }
    }
  }
  return out;
}

}  // namespace moldau::operations
