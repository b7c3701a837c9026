#include "admin/cli/connection_advice.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "core/rt/transport.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

result<client::described_cluster> describe_through(client::properties through, const std::string& servers) {
  through["bootstrap.servers"] = servers;
  through["default.api.timeout.ms"] = "2000";
  through["request.timeout.ms"] = "2000";
  MOLDAU_TRY_ASSIGN(auto options, client::client_options::from_properties(through));
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(std::move(options)));
  return admin.describe_cluster().get();
}

std::string advice_on_connecting(const context& in) {
  const auto through = in.client_properties();
  if (!through) return {};
  const std::string& servers = through->at("bootstrap.servers");
  const auto about = describe_through(*through, servers);
  if (!about && !in.is_bootstrap_given && in.file_properties && in.file_properties->contains("bootstrap.servers")) {
    return fmt::format("is the broker running? Its address is from {}", in.config_file);
  }
  if (!about) return "is the broker running, and is --bootstrap-server its address?";
  for (const client::cluster_node& node : about->nodes) {
    if (node.is_fenced) continue;
    const std::string address = rt::endpoint{node.host, node.port}.to_string();
    if (describe_through(*through, address)) continue;
    // Without a majority of voters, nobody fences a broker that has died.
    const std::string advice =
        about->nodes.size() == 1
            ? "see the broker's advertised.listeners"
            : fmt::format("is broker {} running? If so, see its advertised.listeners", node.id.value());
    return fmt::format("{} answers, but sends clients to {}, which can't be reached: {}", servers, address, advice);
  }
  return {};
}

error with_known_brokers(client::admin& admin, error why) {
  if (why.code != errc::broker_not_available) return why;
  const auto about = admin.describe_cluster().get();
  if (!about) return why;
  std::vector<std::int32_t> ids;
  for (const client::cluster_node& node : about->nodes) {
    if (!node.is_fenced) ids.push_back(node.id.value());
  }
  std::ranges::sort(ids);
  return {errc::resource_not_found, fmt::format("{}: {}", why.message, fmt::join(ids, ", "))};
}

}  // namespace moldau::cli
