#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "admin/cli/cluster/cluster_commands.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/operations/traffic.hpp"
#include "server/balance/plan.hpp"

namespace moldau::cli {
namespace {

using operations::client_total;

std::string throttled_text(std::int64_t ms_per_second) {
  return ms_per_second == 0 ? "-" : fmt::format("{}ms/s", ms_per_second);
}

/// Prints the table, or adds to the JSON.
void show_user_traffic(const context& in, const std::map<std::string, wire::user_traffic>& users, json& shown) {
  std::vector<std::pair<std::string, wire::user_traffic>> rows(users.begin(), users.end());
  std::ranges::sort(
      rows, [](const auto& a, const auto& b) { return std::tie(b.second, a.first) < std::tie(a.second, b.first); });
  table out({"USER", "WRITES", "READS", "REQUESTS", "THROTTLED", "NEW PRODUCER IDS"});
  for (const auto& [name, one] : rows) {
    shown.push_back({{"user", name},
                     {"written_bytes_per_second", one.written_bytes_per_second},
                     {"read_bytes_per_second", one.read_bytes_per_second},
                     {"requests_per_minute", one.requests_per_minute},
                     {"throttled_ms_per_second", one.throttled_ms_per_second},
                     {"producer_ids_per_minute", one.producer_ids_per_minute}});
    out.add({name, balance::format_bytes(one.written_bytes_per_second) + "/s",
             balance::format_bytes(one.read_bytes_per_second) + "/s", fmt::format("{}/min", one.requests_per_minute),
             throttled_text(one.throttled_ms_per_second), fmt::format("{}/min", one.producer_ids_per_minute)});
  }
  if (in.output != output_form::json && !rows.empty()) fmt::print("{}", out.to_text());
}

/// Prints the table, or adds to the JSON.
void show_clients(const context& in, const std::map<wire::client_identity, client_total>& clients, json& shown) {
  std::vector<std::pair<wire::client_identity, client_total>> rows(clients.begin(), clients.end());
  std::ranges::sort(rows, [](const auto& a, const auto& b) {
    return std::tie(b.second.traffic, a.first) < std::tie(a.second.traffic, b.first);
  });
  table out({"USER", "CLIENT", "ADDRESS", "SOFTWARE", "BROKERS", "CONNECTIONS", "WRITES", "READS", "THROTTLED"});
  for (const auto& [who, total] : rows) {
    shown.push_back({{"principal", who.principal},
                     {"client_id", who.client_id},
                     {"address", who.address},
                     {"software", who.software.empty() ? json() : json(who.software)},
                     {"brokers", total.brokers},
                     {"connections", total.traffic.connections},
                     {"written_bytes_per_second", total.traffic.written_bytes_per_second},
                     {"read_bytes_per_second", total.traffic.read_bytes_per_second},
                     {"throttled_ms_per_second", total.traffic.throttled_ms_per_second}});
    out.add({who.principal, who.client_id.empty() ? "-" : who.client_id, who.address,
             who.software.empty() ? "unknown" : who.software, fmt::format("{}", fmt::join(total.brokers, ",")),
             std::to_string(total.traffic.connections),
             balance::format_bytes(total.traffic.written_bytes_per_second) + "/s",
             balance::format_bytes(total.traffic.read_bytes_per_second) + "/s",
             throttled_text(total.traffic.throttled_ms_per_second)});
  }
  if (in.output != output_form::json && !rows.empty()) fmt::print("{}", out.to_text());
}

}  // namespace

int cluster_clients(const context& in, const cluster_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto brokers = choose_brokers(*admin, told.brokers);
  if (!brokers) return report(in, brokers.error());
  const operations::cluster_traffic traffic = operations::read_traffic(*admin, *brokers);
  std::vector<std::int32_t> unknown;
  for (const auto& [id, reason] : traffic.silent) {
    io::note(fmt::format("the clients of broker {} are unknown: {}", id.value(), reason));
    unknown.push_back(id.value());
  }
  json shown = json::array();
  if (told.by_user) {
    show_user_traffic(in, traffic.users, shown);
  } else {
    for (const auto& [id, count] : traffic.omitted_clients)
      io::note(fmt::format("the {} least busy clients of broker {} are left out", count, id.value()));
    show_clients(in, traffic.clients, shown);
  }
  if (in.output == output_form::json)
    print_json({{told.by_user ? "users" : "clients", std::move(shown)}, {"unknown_brokers", unknown}});
  return unknown.empty() ? exit_ok : exit_failed;
}

}  // namespace moldau::cli
