#include "admin/operations/traffic.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "admin/operations/risks.hpp"

namespace moldau::operations {

cluster_traffic read_traffic(client::admin& admin, const std::vector<broker_id>& brokers) {
  cluster_traffic out;
  for (const auto& [id, found] : read_node_reports(admin, brokers, {}, true)) {
    if (!found) {
      out.silent[id] = found.error().message;
      continue;
    }
    for (const auto& [name, traffic] : found->users) out.users[name].add(traffic);
    if (found->omitted_clients > 0) out.omitted_clients[id] = found->omitted_clients;
    for (const auto& [who, traffic] : found->clients) {
      out.clients[who].traffic.add(traffic);
      out.clients[who].brokers.push_back(id.value());
    }
  }
  // Connections pause at the same time, and their sum can exceed the second.
  const auto limit = [](std::int64_t& ms_per_second) { ms_per_second = std::min<std::int64_t>(ms_per_second, 1000); };
  for (auto& [name, traffic] : out.users) limit(traffic.throttled_ms_per_second);
  for (auto& [who, total] : out.clients) limit(total.traffic.throttled_ms_per_second);
  return out;
}

std::vector<std::string> judge_user(const wire::user_traffic& traffic) {
  constexpr std::int64_t producer_ids_per_minute_max = 60;
  constexpr std::int64_t throttled_ms_per_second_max = 500;
  std::vector<std::string> out;
  if (traffic.producer_ids_per_minute > producer_ids_per_minute_max)
    out.push_back(
        fmt::format("creates {} producers a minute, instead of reusing them", traffic.producer_ids_per_minute));
  if (traffic.throttled_ms_per_second > throttled_ms_per_second_max) out.emplace_back("is slowed down by a quota");
  return out;
}

}  // namespace moldau::operations
