#include "core/security/login_throttle.hpp"

#include <algorithm>
#include <utility>

namespace moldau::security {

rt::duration login_throttle::delay(const std::string& address, rt::time_point now) const {
  const auto found = clients_.find(address);
  if (found == clients_.end()) return {};
  const rt::duration allowance = failure_cost * static_cast<int>(free_failures - 1);
  return std::max<rt::duration>(found->second.forgiven_at - now - allowance, {});
}

bool login_throttle::has_failed_before(const std::string& address, const std::string& digest) const {
  const auto found = clients_.find(address);
  return found != clients_.end() && std::ranges::count(found->second.recent_digests, digest) > 0;
}

void login_throttle::record_failure(const std::string& address, std::string digest, rt::time_point now) {
  if (clients_.size() >= addresses_max && !clients_.contains(address)) {
    clients_.erase(std::ranges::min_element(clients_, {}, [](const auto& one) { return one.second.forgiven_at; }));
  }
  client& failed = clients_[address];
  failed.forgiven_at = std::max(failed.forgiven_at, now) + failure_cost;
  if (failed.recent_digests.size() == free_failures) failed.recent_digests.erase(failed.recent_digests.begin());
  failed.recent_digests.push_back(std::move(digest));
}

}  // namespace moldau::security
