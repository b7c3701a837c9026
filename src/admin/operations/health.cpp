#include "admin/operations/health.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/operations/fenced_nodes.hpp"
#include "admin/operations/largest_topics.hpp"
#include "admin/operations/quorum.hpp"
#include "admin/operations/risks.hpp"
#include "admin/operations/tiering_health.hpp"
#include "moldau/client/admin.hpp"
#include "server/balance/plan.hpp"

namespace moldau::operations {
namespace {

/// A broker that has died but isn't fenced yet must not hold up the report.
constexpr auto disk_probe_timeout = std::chrono::seconds(3);

result<void> check_quorum_health(result<client::described_quorum> quorum, health_report& out) {
  if (quorum) {
    out.problems = quorum_problems(*quorum);
    out.outline.voters = quorum->voters.size();
    out.outline.spare_voters = spare_voters(*quorum);
    out.outline.running_voters = running_voters(*quorum);
    out.quorum = *std::move(quorum);
  } else if (is_leaderless(quorum.error())) {
    out.problems.emplace_back(leaderless_quorum_problem);
  } else if (quorum.error().code != errc::unsupported_version) {
    return std::unexpected(quorum.error());
  }
  return {};
}

result<void> check_partition_health(client::admin& admin, health_report& out) {
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_topics().get());
  std::vector<std::string> names;
  names.reserve(listed.size());
  for (const client::listed_topic& topic : listed) names.push_back(topic.name);
  out.has_offsets_topic = std::ranges::count(names, "__consumer_offsets") > 0;
  if (names.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_topics(std::move(names)).get());
  // Only the controller knows them, so they aren't asked for without one. If that fails, new replicas count as missing.
  std::map<topic_partition, client::reassignment> moving;
  if (out.quorum) moving = admin.list_reassignments().get().value_or(moving);
  for (const auto& [name, topic] : described) {
    if (!topic) {
      // It may have been deleted since the listing.
      if (topic.error().code == errc::unknown_topic_or_partition) continue;
      out.problems.push_back(fmt::format("topic {} can't be described: {}", name, topic.error().message));
      continue;
    }
    for (const client::described_partition& partition : topic->partitions) {
      ++out.partitions;
      out.outline.add_partition(name, partition);
      if (partition.replicas.size() == 1) ++out.single_replica_partitions;
      const auto move = moving.find({name, partition.id});
      if (partition.leader == no_broker) {
        out.offline.push_back(fmt::format("{}-{}", name, partition.id.value()));
      } else if (is_under_replicated(partition, move == moving.end() ? nullptr : &move->second)) {
        out.under_replicated.push_back(fmt::format("{}-{}", name, partition.id.value()));
      }
    }
  }
  if (!out.offline.empty()) {
    out.problems.push_back(fmt::format(
        "offline: {}. Start their brokers; if those are lost for good, 'moldau cluster elect --unclean TOPIC' goes on "
        "with a replica that may lack records",
        name_some(out.offline)));
  }
  if (!out.under_replicated.empty()) out.problems.push_back("under-replicated: " + name_some(out.under_replicated));
  return {};
}

std::optional<std::int64_t> find_number(const std::vector<client::config_entry>& entries, std::string_view name) {
  const auto entry = std::ranges::find(entries, name, &client::config_entry::name);
  if (entry == entries.end() || !entry->value) return std::nullopt;
  const std::string& text = *entry->value;
  std::int64_t number = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec != std::errc()) return std::nullopt;
  return number;
}

void add_directory_findings(broker_id broker, const client::described_log_dir& directory, broker_findings& out) {
  if (directory.state != errc::none) {
    out.problems.push_back(
        fmt::format("broker {}: the log directory {} is offline. Repair or replace its disk, and restart the broker",
                    broker.value(), directory.path));
  }
  for (const std::string& text : directory.problems)
    out.problems.push_back(fmt::format("broker {}: {}", broker.value(), text));
  for (const std::string& text : directory.warnings)
    out.warnings.push_back(fmt::format("broker {}: {}", broker.value(), text));
}

/// Whether a call for one broker got no response. A refusal is a response.
template <typename Outcomes>
bool is_unanswered(const result<Outcomes>& call) {
  if (call && (call->empty() || call->begin()->second)) return false;
  const errc code = call ? call->begin()->second.error().code : call.error().code;
  return code == errc::timed_out || code == errc::request_timed_out || code == errc::network_exception ||
         code == errc::broker_not_available;
}

/// Skips the disks of brokers whose configuration this user may not read.
void check_disk_health(client::admin& admin, const std::vector<client::cluster_node>& nodes, health_report& out) {
  struct disk_probe {
    broker_id broker;
    decltype(admin.describe_configs({})) configs;
    decltype(admin.describe_log_dirs({})) directories;
  };
  // One call for each broker, so that a timeout doesn't discard the others' responses.
  std::vector<disk_probe> probes;
  for (const client::cluster_node& node : nodes) {
    if (node.is_fenced) continue;
    const client::config_resource broker{.type = client::resource_type::broker,
                                         .name = std::to_string(node.id.value())};
    probes.push_back({.broker = node.id,
                      .configs = admin.describe_configs({broker}).within(disk_probe_timeout),
                      .directories = admin.describe_log_dirs({node.id}).within(disk_probe_timeout)});
  }
  for (disk_probe& probe : probes) {
    const auto configs = std::move(probe.configs).get();
    const auto directories = std::move(probe.directories).get();
    if (is_unanswered(configs) && is_unanswered(directories)) {
      out.problems.push_back(fmt::format(
          "broker {} didn't respond within {} s. Check that it runs, and that its advertised address can be "
          "reached from here",
          probe.broker.value(), disk_probe_timeout.count()));
    } else {
      out.outline.brokers.push_back(probe.broker);
    }
    if (!directories || directories->empty() || !directories->begin()->second) continue;
    const bool has_settings = configs && !configs->empty() && configs->begin()->second;
    const auto settings = has_settings ? *configs->begin()->second : std::vector<client::config_entry>();
    const broker_findings found = judge_broker(probe.broker, *directories->begin()->second, settings);
    out.problems.insert(out.problems.end(), found.problems.begin(), found.problems.end());
    out.warnings.insert(out.warnings.end(), found.warnings.begin(), found.warnings.end());
    for (const client::described_log_dir& directory : *directories->begin()->second) {
      if (directory.total_bytes > 0)
        out.outline.disks.push_back({probe.broker, directory.path, directory.usable_bytes, directory.total_bytes});
    }
    if (!out.has_offsets_topic) add_group_warning(settings, out.brokers, out.warnings);
  }
}

}  // namespace

bool is_under_replicated(const client::described_partition& partition, const client::reassignment* move) {
  return std::ranges::any_of(partition.replicas, [&](broker_id broker) {
    return std::ranges::count(partition.in_sync_replicas, broker) == 0 &&
           (move == nullptr || std::ranges::count(move->adding, broker) == 0);
  });
}

std::string describe_fenced_broker(broker_id broker) {
  return fmt::format(
      "broker {0} is fenced. Start it; if it has lost its disk, start it with the same properties and an empty "
      "directory. To remove it from a cluster that has enough other brokers: moldau cluster drain {0}, then moldau "
      "cluster unregister {0}",
      broker.value());
}

/// A node that is only unregistered stays a voter, and the cluster stays unhealthy.
std::string describe_fenced_node(broker_id broker, const client::described_quorum* quorum) {
  if (quorum == nullptr) return describe_fenced_broker(broker);
  const auto voter = std::ranges::find(quorum->voters, broker, &client::quorum_replica::id);
  if (voter == quorum->voters.end()) return describe_fenced_broker(broker);
  // Only the voters of a dynamic quorum have directory ids.
  if (voter->directory.is_zero()) {
    return fmt::format(
        "broker {} is fenced. Start it; if it has lost its disk or its machine, start a node with the same properties, "
        "the same address and an empty directory. A node with another id can't replace it, because "
        "controller.quorum.voters lists it",
        broker.value());
  }
  return fmt::format("{}. It is a voter too, so also run moldau cluster remove-voter {}",
                     describe_fenced_broker(broker), broker.value());
}

broker_findings judge_broker(broker_id broker, const std::vector<client::described_log_dir>& directories,
                             const std::vector<client::config_entry>& settings) {
  broker_findings out;
  add_tiering_problem(broker, directories, out.problems);
  for (const client::described_log_dir& directory : directories) add_directory_findings(broker, directory, out);
  const auto configured = find_number(settings, "moldau.log.reserve.bytes");
  // Apache Kafka keeps no reserve.
  if (!configured) return out;
  for (const client::described_log_dir& directory : directories) {
    if (directory.state != errc::none || directory.total_bytes <= 0) continue;
    const std::int64_t reserve = *configured >= 0 ? *configured : balance::default_write_reserve(directory.total_bytes);
    if (directory.usable_bytes >= reserve) continue;
    out.problems.push_back(
        fmt::format("broker {} refuses producers: {} has {} free, less than its reserve of {}. Lower a topic's "
                    "retention.ms, delete a topic, or enlarge the disk{}",
                    broker.value(), directory.path, balance::format_bytes(directory.usable_bytes),
                    balance::format_bytes(reserve), name_largest_topics(directory)));
  }
  return out;
}

void add_group_warning(const std::vector<client::config_entry>& settings, std::size_t brokers,
                       std::vector<std::string>& warnings) {
  constexpr std::string_view property = "offsets.topic.replication.factor";
  // By default, the topic fits the cluster.
  const auto entry = std::ranges::find(settings, property, &client::config_entry::name);
  if (entry == settings.end() || entry->source == client::config_source::default_value) return;
  const auto replicas = find_number(settings, property);
  if (!replicas || std::cmp_less_equal(*replicas, brokers)) return;
  std::string warning = fmt::format(
      "consumer groups don't work: offsets.topic.replication.factor is {}, but the cluster has {} {}. Lower it, or "
      "start more brokers",
      *replicas, brokers, brokers == 1 ? "broker" : "brokers");
  if (std::ranges::count(warnings, warning) == 0) warnings.push_back(std::move(warning));
}

result<health_report> check_health(client::admin& admin, const client::described_cluster& cluster,
                                   result<client::described_quorum> quorum) {
  health_report out;
  MOLDAU_TRY(check_quorum_health(std::move(quorum), out));
  out.brokers = cluster.nodes.size();
  for (const client::cluster_node& node : cluster.nodes) {
    if (!node.is_fenced) continue;
    out.fenced.push_back(node.id.value());
    out.problems.push_back(describe_fenced_node(node.id, out.quorum ? &*out.quorum : nullptr));
  }
  MOLDAU_TRY(check_partition_health(admin, out));
  check_disk_health(admin, cluster.nodes, out);
  cluster_risks risks = find_risks(admin, out.outline);
  out.warnings.insert(out.warnings.end(), risks.warnings.begin(), risks.warnings.end());
  out.unknown = std::move(risks.unknown);
  return out;
}

}  // namespace moldau::operations
