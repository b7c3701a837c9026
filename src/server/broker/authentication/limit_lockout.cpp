#include "server/broker/authentication/limit_lockout.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

using limits_by_address = std::map<std::string, std::int32_t>;

rt::task<std::vector<std::string>> addresses_of_host(rt::world& world, std::string host) {
  constexpr std::int64_t timeout_ms = 5'000;
  const auto found = co_await world.net().resolve(host, timeout_ms);
  co_return found.value_or(std::vector<std::string>());
}

rt::task<limits_by_address> resolve_overrides(rt::world& world, const config::broker_config& config) {
  limits_by_address out;
  bool is_complete = true;
  for (const auto& [host, count] : config.max_connections_of_hosts()) {
    const auto addresses = co_await addresses_of_host(world, host);
    for (const std::string& address : addresses) out[address] = count;
    is_complete &= !addresses.empty();
  }
  // A node ignores a list with an unknown host, so only its refusals are assumed.
  if (!is_complete) std::erase_if(out, [](const auto& one) { return one.second > 0; });
  co_return out;
}

bool admits_connection(const config::broker_config& config, const limits_by_address& overrides,
                       const std::string& listener, const std::string& address) {
  const bool is_exempt = listener == config.inter_broker_listener() && config.broker_listeners().size() > 1;
  const auto own = overrides.find(address);
  return (is_exempt || config.int32("max.connections") > 0) && config.limit_on(listener, "max.connections") > 0 &&
         (own != overrides.end() ? own->second : config.int32("max.connections.per.ip")) > 0;
}

}  // namespace

bool has_zero_connection_limit(const config::broker_config& config, const peer_info& caller) {
  return !admits_connection(config, {}, caller.listener, {}) ||
         !admits_connection(config, {}, config.inter_broker_listener(), {}) ||
         std::ranges::any_of(config.max_connections_of_hosts(), [](const auto& one) { return one.second == 0; });
}

rt::task<result<void>> check_connection_limits(shard& at, const peer_info& caller, const config::broker_config& present,
                                               const config::broker_config& next) {
  const auto image = at.view().image;
  const limits_by_address before = co_await resolve_overrides(at.world(), present);
  const limits_by_address after = co_await resolve_overrides(at.world(), next);
  const auto check = [&](std::string_view whom, const std::string& listener,
                         const std::string& address) -> result<void> {
    if (!admits_connection(present, before, listener, address) || admits_connection(next, after, listener, address))
      return {};
    return fail(errc::invalid_request,
                fmt::format("The change would lock {} out of the listener {}: it allows no connection from {}.", whom,
                            listener, address));
  };
  // The controllers' listeners have no limits.
  if (!caller.controller) MOLDAU_CO_TRY(check("you", caller.listener, caller.address));
  for (const auto& [id, broker] : *image->brokers) {
    const metadata::listener* const own = broker->find_listener(next.inter_broker_listener());
    if (own == nullptr || broker->fenced) continue;
    const auto addresses = co_await addresses_of_host(at.world(), own->host);
    // A broker connects from only one of its addresses.
    const auto is_admitted = [&](const std::string& one) { return admits_connection(next, after, own->name, one); };
    if (addresses.empty() || std::ranges::any_of(addresses, is_admitted)) continue;
    MOLDAU_CO_TRY(check(fmt::format("broker {}", id.value()), own->name, addresses.front()));
  }
  co_return result<void>();
}

}  // namespace moldau::broker
