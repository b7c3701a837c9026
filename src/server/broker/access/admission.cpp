#include "server/broker/access/admission.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/broker/access/client_address.hpp"
#include "server/broker/access/client_quotas.hpp"
#include "server/broker/access/quota_meter.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

constexpr auto login_grace = std::chrono::seconds(2);
/// An evicted connection normally frees its place at once, and wakes the acceptor.
constexpr auto eviction_recheck = std::chrono::milliseconds(100);
constexpr auto eviction_warning_interval = std::chrono::minutes(1);
constexpr std::int64_t broker_resolve_timeout_ms = 5'000;

/// Few enough that a core finishes all their handshakes within the grace period, and that logs keep their descriptors.
std::size_t pending_logins_max(rt::world& world) {
  constexpr std::size_t per_core = 512;
  return std::clamp<std::size_t>(world.files().open_files().max / 8, 16, per_core * world.core_count());
}

}  // namespace

admission::admission(control_plane& owner)
    : node_(owner),
      evicted_(owner.registry().make_counter("moldau_connections_evicted_total",
                                             "Connections closed before their login to make room for others")) {}

accept_limits admission::extend(accept_limits limits) {
  limits.is_protected = [this](std::string_view listener) {
    const config::broker_config& config = *node_.view().config;
    return listener == config.inter_broker_listener() && config.broker_listeners().size() > 1;
  };
  limits.charge_host = std::bind_front(&admission::charge_connection, this);
  limits.has_too_many_logins = [this](std::string_view listener) {
    const auto found = logins_.find(listener);
    return found != logins_.end() && found->second.size() >= logins_max_;
  };
  limits.make_room = std::bind_front(&admission::evict_overdue_login, this);
  return limits;
}

rt::duration admission::charge_connection(std::string_view listener, std::string_view host) {
  const cluster_view& view = node_.view();
  if (view.quotas == nullptr) return {};
  const std::string address = canonical_address(host);
  const auto quota = view.quotas->find_for_address(address);
  if (!quota || (listener == view.config->inter_broker_listener() && broker_addresses_.contains(address))) return {};
  const rt::duration pause = node_.quota_usage().try_record(*quota, 1, node_.main_world().now());
  node_.shard_of(0).quota_meter().note_pause(*quota, pause);
  return pause;
}

std::uint64_t admission::begin_login(const std::string& listener, unsigned core) {
  if (node_.security().listener(listener) == nullptr) return 0;
  if (logins_max_ == 0) logins_max_ = pending_logins_max(node_.main_world());
  logins_[listener].emplace(++last_ticket_, pending_login{.core = core, .since = node_.main_world().now()});
  return last_ticket_;
}

bool admission::end_login(const std::string& listener, std::uint64_t ticket) {
  return logins_[listener].erase(ticket) > 0;
}

std::optional<rt::time_point> admission::evict_overdue_login(std::string_view listener) {
  decltype(logins_)::value_type* oldest = nullptr;
  for (auto& one : logins_) {
    if (one.second.empty() || (!listener.empty() && one.first != listener)) continue;
    if (oldest == nullptr || one.second.begin()->first < oldest->second.begin()->first) oldest = &one;
  }
  if (oldest == nullptr) return std::nullopt;
  auto& [name, queue] = *oldest;
  const std::uint64_t ticket = queue.begin()->first;
  const pending_login login = queue.begin()->second;
  rt::world& world = node_.main_world();
  const rt::time_point now = world.now();
  if (now < login.since + login_grace) return login.since + login_grace;
  queue.erase(ticket);
  evicted_->add();
  if (now >= warning_due_) {
    warning_due_ = now + eviction_warning_interval;
    node_.log().warn("closing connections on {} that haven't logged in within {} s, because others wait for a place",
                     name, login_grace.count());
  }
  world.on_core(login.core).post([&there = node_.shard_of(login.core), ticket] { there.evict_login(ticket); });
  return now + eviction_recheck;
}

bool admission::lacks_broker_addresses() const {
  const cluster_view& view = node_.view();
  return view.quotas != nullptr && view.quotas->limits_connections() &&
         !(resolved_brokers_ && resolved_brokers_->same_as(view.image->brokers));
}

rt::task<void> admission::learn_broker_addresses() {
  const cluster_view view = node_.view();
  resolved_brokers_ = view.image->brokers;
  decltype(broker_addresses_) found;
  for (const auto& [id, broker] : *view.image->brokers) {
    const auto* endpoint = broker->find_listener(view.config->inter_broker_listener());
    if (id == node_.id() || endpoint == nullptr) continue;
    const auto addresses = co_await node_.main_world().net().resolve(endpoint->host, broker_resolve_timeout_ms);
    // A newer list of brokers has its own lookup.
    if (!resolved_brokers_->same_as(view.image->brokers)) co_return;
    // Replication reports a host without an address.
    if (!addresses) continue;
    for (const std::string& address : *addresses) found.insert(canonical_address(address));
  }
  broker_addresses_ = std::move(found);
}

}  // namespace moldau::broker
