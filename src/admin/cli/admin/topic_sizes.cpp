#include "admin/cli/admin/topic_sizes.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

#include "server/balance/plan.hpp"

namespace moldau::cli {

void stored_size::add(const stored_size& other) {
  local_bytes = local_bytes && other.local_bytes ? std::optional(*local_bytes + *other.local_bytes) : std::nullopt;
  if (other.remote_bytes) remote_bytes = remote_bytes.value_or(0) + *other.remote_bytes;
  if (!local_bytes) remote_bytes.reset();
}

std::string stored_size::to_text() const {
  if (!local_bytes) return "unknown";
  const std::string local = balance::format_bytes(*local_bytes);
  return remote_bytes ? local + " local, " + balance::format_bytes(*remote_bytes) + " remote" : local;
}

std::map<topic_partition, stored_size> read_partition_sizes(
    const context& in, client::admin& admin, const client::outcomes<std::string, client::described_topic>& topics) {
  std::map<broker_id, std::set<topic_partition>> by_leader;
  for (const auto& [name, topic] : topics) {
    if (!topic) continue;
    for (const client::described_partition& one : topic->partitions) {
      if (one.leader != no_broker) by_leader[one.leader].insert({name, one.id});
    }
  }
  if (by_leader.empty()) return {};
  const std::chrono::milliseconds timeout(in.is_timeout_given ? in.timeout_ms : 3'000);
  // The brokers would log a denial whenever an application's user describes its own topic.
  const auto cluster = admin.describe_cluster({.authorized_operations = true}).within(timeout).get();
  if (cluster && std::ranges::count(cluster->authorized_operations, client::acl_operation::describe) == 0) return {};
  // One call for each broker, so that a timeout doesn't discard the others' responses.
  std::vector<std::pair<broker_id, decltype(admin.describe_log_dirs({}))>> pending;
  for (const auto& [leader, led] : by_leader)
    pending.emplace_back(leader, admin.describe_log_dirs({leader}).within(timeout));
  std::map<topic_partition, stored_size> out;
  for (auto& [leader, call] : pending) {
    const auto found = call.get();
    if (!found || !found->at(leader)) continue;
    for (const client::described_log_dir& directory : *found->at(leader)) {
      for (const client::log_dir_replica& replica : directory.replicas) {
        if (replica.is_future || !by_leader.at(leader).contains(replica.partition)) continue;
        out[replica.partition].local_bytes = replica.size_bytes;
        if (replica.remote_bytes >= 0) out[replica.partition].remote_bytes = replica.remote_bytes;
      }
    }
  }
  return out;
}

}  // namespace moldau::cli
