#include "admin/operations/risks.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <utility>

#include "admin/operations/largest_topics.hpp"
#include "client/admin/node_reports.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::operations {
namespace {

constexpr auto node_report_timeout = std::chrono::seconds(3);

std::string name_nodes(const std::vector<std::int32_t>& ids) {
  return fmt::format("{} {}", ids.size() == 1 ? "node" : "nodes", fmt::join(ids, ", "));
}

result<std::size_t> find_min_in_sync(const result<std::vector<client::config_entry>>& settings) {
  if (!settings) return std::unexpected(settings.error());
  for (const client::config_entry& one : *settings) {
    if (one.name != "min.insync.replicas" || !one.value) continue;
    std::size_t out = 0;
    if (std::from_chars(one.value->data(), one.value->data() + one.value->size(), out).ec == std::errc()) return out;
  }
  return fail(errc::not_found, "the broker doesn't report that property");
}

void add_topic_risks(client::admin& admin, const cluster_outline& cluster, cluster_risks& out) {
  std::vector<std::string> names;
  for (const auto& [name, replicas] : cluster.replicas) names.push_back(name);
  std::vector<std::string> tight;
  std::vector<std::string> unread;
  for (const auto& [name, needed] : read_min_in_sync(admin, names)) {
    if (needed && *needed >= cluster.replicas.at(name)) tight.push_back(name);
    if (!needed && needed.error().code != errc::unknown_topic_or_partition) unread.push_back(name);
  }
  if (!tight.empty()) {
    out.warnings.push_back(fmt::format(
        "these topics refuse writes with acks=all as soon as one of their brokers stops, because they have no more "
        "replicas than min.insync.replicas: {}. Add replicas with 'moldau cluster replicate', or lower that property",
        name_some(tight)));
  }
  if (!unread.empty()) out.unknown.push_back("min.insync.replicas of " + name_some(unread));
}

void add_security_differences(const node_reports& reports, cluster_risks& out) {
  std::map<std::string, std::map<std::string, std::vector<std::int32_t>>> nodes_by_setting;
  for (const auto& [id, report] : reports) {
    if (!report) continue;
    for (const auto& [name, value] : report->security) nodes_by_setting[name][value].push_back(id.value());
  }
  for (const auto& [name, nodes_by_value] : nodes_by_setting) {
    if (nodes_by_value.size() < 2) continue;
    std::vector<std::string> parts;
    for (const auto& [value, ids] : nodes_by_value)
      parts.push_back(fmt::format("{} on {}", value.empty() ? "not set" : "'" + value + "'", name_nodes(ids)));
    out.warnings.push_back(
        fmt::format("the nodes' security settings differ: {} is {}", name, fmt::join(parts, ", but ")));
  }
}

/// Names the node. A warning about a disk begins with its path, and gets the largest topics there.
std::string complete_node_warning(client::admin& admin, broker_id id, const std::vector<disk_space>& disks,
                                  const std::string& text) {
  std::string out = fmt::format("node {}: {}", id.value(), text);
  const auto is_named = [&](const auto& disk) { return text.starts_with(disk.path + " has "); };
  if (std::ranges::none_of(disks, [&](const disk_space& disk) { return disk.broker == id && is_named(disk); }))
    return out;
  const auto described = admin.describe_log_dirs({id}).within(node_report_timeout).get();
  if (!described || !described->contains(id) || !described->at(id)) return out;
  for (const client::described_log_dir& directory : *described->at(id)) {
    if (is_named(directory)) out += name_largest_topics(directory);
  }
  return out;
}

void add_node_risks(client::admin& admin, const node_reports& reports, const std::vector<disk_space>& disks,
                    cluster_risks& out) {
  std::vector<std::int32_t> silent;
  std::vector<std::int32_t> denied;
  for (const auto& [id, report] : reports) {
    if (report) {
      for (const std::string& text : report->warnings)
        out.warnings.push_back(complete_node_warning(admin, id, disks, text));
      if (report->security.empty()) denied.push_back(id.value());
      continue;
    }
    silent.push_back(id.value());
    for (const disk_space& disk : disks) {
      if (disk.broker != id || disk.usable_bytes >= disk.total_bytes / 10) continue;
      out.warnings.push_back(complete_node_warning(admin, id, disks, disk.path + " has less than 10% free"));
    }
  }
  if (!silent.empty()) {
    out.unknown.push_back(fmt::format("the certificates, security settings and disk growth of {}, which gave no report",
                                      name_nodes(silent)));
  }
  if (!denied.empty()) {
    out.unknown.push_back(fmt::format(
        "the security settings of {}, because this user lacks DescribeConfigs on the cluster", name_nodes(denied)));
  }
}

}  // namespace

node_reports read_node_reports(client::admin& admin, const std::vector<broker_id>& brokers,
                               const std::vector<broker_id>& controllers, bool with_clients) {
  const auto ask = [&](broker_id through, broker_id node) {
    return client::report_node(admin, through, {.node = node, .with_clients = with_clients})
        .within(node_report_timeout);
  };
  std::vector<std::pair<broker_id, async<wire::node_report>>> pending;
  for (const broker_id id : brokers) pending.emplace_back(id, ask(id, id));
  node_reports out;
  broker_id relay = no_broker;
  for (auto& [id, call] : pending) {
    out[id] = call.get();
    if (out[id]) relay = id;
  }
  for (const broker_id id : controllers) {
    if (out.contains(id)) continue;
    out[id] = fail(errc::unsupported_version, "no broker can ask this controller");
    if (relay != no_broker) out[id] = ask(relay, id).get();
  }
  return out;
}

client::outcomes<std::string, std::size_t> read_min_in_sync(client::admin& admin,
                                                            const std::vector<std::string>& topics) {
  constexpr std::size_t at_once = 100;
  client::outcomes<std::string, std::size_t> out;
  for (std::size_t from = 0; from < topics.size(); from += at_once) {
    std::vector<client::config_resource> resources;
    for (std::size_t i = from; i < std::min(from + at_once, topics.size()); ++i)
      resources.push_back({client::resource_type::topic, topics[i]});
    auto described = admin.describe_configs(resources).get();
    if (!described) {
      // Each further call would wait for the timeout again.
      for (std::size_t i = from; i < topics.size(); ++i) out[topics[i]] = std::unexpected(described.error());
      break;
    }
    for (const client::config_resource& one : resources) out[one.name] = find_min_in_sync((*described)[one]);
  }
  return out;
}

void cluster_outline::add_partition(const std::string& topic, const client::described_partition& partition) {
  if (partition.replicas.size() < 2) return;
  std::size_t& fewest = replicas.try_emplace(topic, partition.replicas.size()).first->second;
  fewest = std::min(fewest, partition.replicas.size());
}

cluster_risks find_risks(client::admin& admin, const cluster_outline& cluster) {
  cluster_risks out;
  // Nobody expects a cluster with one broker and one voter to survive a failure.
  if (cluster.voters > 0 && cluster.spare_voters == 0 && (cluster.voters > 1 || cluster.brokers.size() > 1)) {
    out.warnings.push_back(fmt::format(
        "the quorum has no spare voter: if one {}fails, no leader can be elected and no topic created. {}",
        cluster.voters < 3 ? "" : "more ", cluster.voters < 3 ? "Run three voters" : "Bring the missing voters back"));
  }
  add_topic_risks(admin, cluster, out);
  const node_reports reports = read_node_reports(admin, cluster.brokers, cluster.running_voters);
  add_node_risks(admin, reports, cluster.disks, out);
  add_security_differences(reports, out);
  return out;
}

std::string name_some(const std::vector<std::string>& names) {
  constexpr std::size_t shown = 10;
  if (names.size() <= shown) return fmt::format("{}", fmt::join(names, ", "));
  return fmt::format("{} and {} more", fmt::join(names.begin(), names.begin() + shown, ", "), names.size() - shown);
}

}  // namespace moldau::operations
