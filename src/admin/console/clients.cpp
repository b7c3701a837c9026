#include "admin/console/clients.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

namespace moldau::console {
namespace {

constexpr std::int64_t traffic_interval_ms = 5'000;
/// A broker's rates show a burst for up to 20 s.
constexpr std::int64_t lasting_traffic_ms = 30'000;

sentences lasting_findings(const traffic_sample& sample, const std::string& user) {
  const auto found = sample.lasting_from_ms.find(user);
  if (found == sample.lasting_from_ms.end() || found->second > sample.taken_ms) return {};
  return operations::judge_user(sample.traffic.users.at(user));
}

sentences describe_missing_traffic(const operations::cluster_traffic& traffic) {
  sentences out;
  for (const auto& [id, reason] : traffic.silent)
    out.push_back(fmt::format("The clients of broker {} are unknown: {}", id.value(), reason));
  for (const auto& [id, omitted] : traffic.omitted_clients)
    out.push_back(fmt::format("The {} least busy clients of broker {} are left out.", omitted, id.value()));
  return out;
}

}  // namespace

traffic_sample follow_traffic(operations::cluster_traffic traffic, std::int64_t now_ms, const traffic_sample* before) {
  traffic_sample out{.taken_ms = now_ms, .traffic = std::move(traffic)};
  for (const auto& [user, rates] : out.traffic.users) {
    if (operations::judge_user(rates).empty()) continue;
    out.lasting_from_ms[user] = before == nullptr                        ? now_ms
                                : before->lasting_from_ms.contains(user) ? before->lasting_from_ms.at(user)
                                                                         : now_ms + lasting_traffic_ms;
  }
  return out;
}

std::shared_ptr<const traffic_sample> sample_traffic(client::admin& admin, const cluster_sample& cluster,
                                                     std::shared_ptr<const traffic_sample> before) {
  if (before != nullptr && cluster.taken_ms - before->taken_ms < traffic_interval_ms) return before;
  std::vector<broker_id> brokers;
  for (const auto& [id, node] : cluster.nodes) {
    if (node.is_broker && node.state == "up") brokers.push_back(id);
  }
  return std::make_shared<const traffic_sample>(
      follow_traffic(operations::read_traffic(admin, brokers), cluster.taken_ms, before.get()));
}

json clients_view(const cluster_sample& cluster) {
  json out = {{"users", json::array()}, {"clients", json::array()}};
  if (cluster.traffic == nullptr) {
    out["warnings"] = sentences{"The clients are unknown, because this user lacks Describe on the cluster."};
    return out;
  }
  const operations::cluster_traffic& traffic = cluster.traffic->traffic;
  out["warnings"] = describe_missing_traffic(traffic);
  for (const auto& [name, one] : traffic.users) {
    out["users"].push_back({{"name", name},
                            {"written_bytes_per_second", one.written_bytes_per_second},
                            {"read_bytes_per_second", one.read_bytes_per_second},
                            {"requests_per_minute", one.requests_per_minute},
                            {"throttled_ms_per_second", one.throttled_ms_per_second},
                            {"producer_ids_per_minute", one.producer_ids_per_minute},
                            {"findings", lasting_findings(*cluster.traffic, name)}});
  }
  for (const auto& [who, total] : traffic.clients) {
    out["clients"].push_back({{"user", who.principal.substr(who.principal.find(':') + 1)},
                              {"client_id", who.client_id},
                              {"address", who.address},
                              {"software", or_null(who.software)},
                              {"connections", total.traffic.connections},
                              {"written_bytes_per_second", total.traffic.written_bytes_per_second},
                              {"read_bytes_per_second", total.traffic.read_bytes_per_second},
                              {"throttled_ms_per_second", total.traffic.throttled_ms_per_second}});
  }
  return out;
}

json user_findings_view(const cluster_sample& cluster) {
  json out = json::array();
  if (cluster.traffic == nullptr) return out;
  for (const auto& [user, from_ms] : cluster.traffic->lasting_from_ms) {
    for (const std::string& text : lasting_findings(*cluster.traffic, user))
      out.push_back({{"user", user}, {"text", text}});
  }
  return out;
}

}  // namespace moldau::console
