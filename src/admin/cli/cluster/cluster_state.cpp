#include "admin/cli/cluster/cluster_state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace moldau::cli {
namespace {

constexpr std::int64_t quorum_probe_timeout_ms = 4'000;

}  // namespace

result<client::admin> connect_to_cluster(const context& in) {
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  return client::admin::make(std::move(options));
}

result<std::vector<broker_id>> choose_brokers(client::admin& admin, const std::vector<std::int32_t>& named) {
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  std::vector<broker_id> out;
  for (const client::cluster_node& node : cluster.nodes) {
    if (!node.is_fenced && (named.empty() || std::ranges::count(named, node.id.value()) > 0)) out.push_back(node.id);
  }
  for (const std::int32_t id : named) {
    if (std::ranges::count(out, broker_id(id)) > 0) continue;
    return fail(errc::invalid_argument,
                fmt::format("node {} isn't a running broker: see 'moldau cluster describe'", id));
  }
  std::ranges::sort(out);
  return out;
}

result<client::described_quorum> probe_quorum(const context& in) {
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  options.api_timeout_ms = std::min(options.api_timeout_ms, quorum_probe_timeout_ms);
  options.request_timeout_ms = std::min(options.request_timeout_ms, options.api_timeout_ms);
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(std::move(options)));
  return admin.describe_quorum().get();
}

}  // namespace moldau::cli
