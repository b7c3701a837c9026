#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "balance/plan.hpp"
#include "cli/cluster/cluster_commands.hpp"
#include "cli/cluster/cluster_state.hpp"
#include "cli/io/io_progress.hpp"
#include "cli/text/json_text.hpp"
#include "cli/text/table.hpp"
#include "operations/risks.hpp"

namespace moldau::cli {
namespace {

struct client_total {
  wire::client_traffic traffic;
  std::vector<std::int32_t> brokers;
};

void print_clients(const context& in, const std::map<wire::client_identity, client_total>& clients,
                   const std::vector<std::int32_t>& unknown_brokers) {
  std::vector<std::pair<wire::client_identity, client_total>> rows(clients.begin(), clients.end());
  std::ranges::sort(rows, [](const auto& a, const auto& b) {
    return std::tie(b.second.traffic, a.first) < std::tie(a.second.traffic, b.first);
  });
  json shown = json::array();
  table out({"USER", "CLIENT", "ADDRESS", "SOFTWARE", "BROKERS", "CONNECTIONS", "WRITES", "READS"});
  for (const auto& [who, total] : rows) {
    shown.push_back({{"principal", who.principal},
                     {"client_id", who.client_id},
                     {"address", who.address},
                     {"software", who.software.empty() ? json() : json(who.software)},
                     {"brokers", total.brokers},
                     {"connections", total.traffic.connections},
                     {"written_bytes_per_second", total.traffic.written_bytes_per_second},
                     {"read_bytes_per_second", total.traffic.read_bytes_per_second}});
    out.add({who.principal, who.client_id.empty() ? "-" : who.client_id, who.address,
             who.software.empty() ? "unknown" : who.software, fmt::format("{}", fmt::join(total.brokers, ",")),
             std::to_string(total.traffic.connections),
             balance::format_bytes(total.traffic.written_bytes_per_second) + "/s",
             balance::format_bytes(total.traffic.read_bytes_per_second) + "/s"});
  }
  if (in.output == output_form::json) {
    print_json({{"clients", std::move(shown)}, {"unknown_brokers", unknown_brokers}});
  } else if (!rows.empty()) {
    fmt::print("{}", out.to_text());
  }
}

}  // namespace

int cluster_clients(const context& in, const cluster_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto brokers = choose_brokers(*admin, told.brokers);
  if (!brokers) return report(in, brokers.error());
  std::map<wire::client_identity, client_total> clients;
  std::vector<std::int32_t> unknown;
  for (const auto& [id, found] : operations::read_node_reports(*admin, *brokers, {}, true)) {
    if (!found) {
      io::note(fmt::format("the clients of broker {} are unknown: {}", id.value(), found.error().message));
      unknown.push_back(id.value());
      continue;
    }
    if (found->omitted_clients > 0)
      io::note(fmt::format("the {} least busy clients of broker {} are left out", found->omitted_clients, id.value()));
    for (const auto& [who, traffic] : found->clients) {
      clients[who].traffic.add(traffic);
      clients[who].brokers.push_back(id.value());
    }
  }
  print_clients(in, clients, unknown);
  return unknown.empty() ? exit_ok : exit_failed;
}

}  // namespace moldau::cli
