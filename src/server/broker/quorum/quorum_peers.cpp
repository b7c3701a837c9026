#include "server/broker/quorum/quorum_peers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace moldau::broker {

peer::connection_options quorum_peers::connection_options() const {
  return {.client_id = fmt::format("raft-client-{}", options_.quorum.self.id.value()),
          .connect_timeout_ms = options_.request_timeout_ms,
          .request_timeout_ms = options_.request_timeout_ms,
          .traffic = options_.traffic};
}

lazy_connection& quorum_peers::connection_to(broker_id voter) {
  auto& out = voters_[voter];
  if (out == nullptr) {
    out = std::make_unique<lazy_connection>(world_, options_.connections, node_role::controller, connection_options());
    if (is_closed_) out->close();
  }
  return *out;
}

void quorum_peers::close() {
  is_closed_ = true;
  for (auto& [id, connection] : voters_) connection->close();
}

rt::endpoint quorum_peers::address_of(const std::vector<raft::endpoint>& listeners) const {
  const auto named = std::ranges::find(listeners, options_.listener, &raft::endpoint::name);
  const raft::endpoint& at = named != listeners.end() ? *named : listeners.front();
  return {at.host, at.port};
}

std::vector<rt::endpoint> quorum_peers::other_controllers() const {
  std::vector<rt::endpoint> out;
  const auto add = [&](const rt::endpoint& at) {
    const auto is_own = [&](const raft::endpoint& own) { return own.host == at.host && own.port == at.port; };
    if (std::ranges::none_of(options_.quorum.endpoints, is_own) && std::ranges::find(out, at) == out.end()) {
      out.push_back(at);
    }
  };
  for (const rt::endpoint& at : options_.others) add(at);
  for (const raft::voter& voter : quorum_.voters()) {
    if (voter.key.id != options_.quorum.self.id && !voter.endpoints.empty()) add(address_of(voter.endpoints));
  }
  return out;
}

}  // namespace moldau::broker
