#include "server/broker/node_listeners.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/base/assert.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t host_limit_resolve_timeout_ms = 5'000;

/// Sets only sizes that differ from Kafka's defaults, which Kafka's own server.properties spells out. Without a size,
/// the kernel's buffers grow with the traffic. A small buffer is empty again before the broker wakes up to fill it.
rt::socket_buffers socket_buffers_of(const config::broker_config& config) {
  const auto size_of = [&](std::string_view property) {
    constexpr std::int32_t default_bytes = 102400;
    const std::int32_t bytes = config.int32(property);
    return bytes == default_bytes ? -1 : bytes;
  };
  return {.send_bytes = size_of("socket.send.buffer.bytes"), .receive_bytes = size_of("socket.receive.buffer.bytes")};
}

/// The stored logins may have been replaced while this node was down. It then can't fetch their replacement.
rt::task<void> watch_stored_logins(control_plane& node, lifecycle& life, const std::optional<offset>& in_use,
                                   std::shared_ptr<const config::broker_config> stored) {
  rt::world& world = node.main_world();
  auto other = std::make_shared<const config::broker_config>(node.static_config());
  for (bool has_warned = false;;) {
    const rt::time_point due = world.now() + std::chrono::seconds(5);
    while (in_use && !life.has_given_up() && world.now() < due) co_await life.pause(due - world.now());
    if (!in_use || life.has_given_up()) co_return;
    if (node.metadata().quorum().has_live_leader()) continue;
    if (!std::exchange(has_warned, true)) {
      node.log().warn(
          "no controller is reached with the TLS and SASL properties that were set at run time. If those are out of "
          "date, start once with moldau.security.ignore.dynamic=true");
    }
    // A controller's listener is open, and must not admit revoked logins. A broker tries both in turn.
    if (node.static_config().is_controller()) co_return;
    std::swap(stored, other);
    co_await node.security().reconfigure(stored);
  }
}

}  // namespace

node_listeners::node_listeners(control_plane& node, lifecycle& life, std::string host_name,
                               std::function<void()> on_change)
    : node_(node),
      life_(life),
      host_name_(std::move(host_name)),
      on_change_(std::move(on_change)),
      admission_(node),
      acceptor_(node.main_world(), admission_.extend(make_limits()), socket_buffers_of(node.static_config()),
                std::bind_front(&node_listeners::pass_to_shard, this)) {}

std::int32_t node_listeners::connections_max_of(std::string_view address) const {
  const auto own = connections_of_host_max_.find(address);
  return own != connections_of_host_max_.end() ? own->second : node_.view().config->int32("max.connections.per.ip");
}

accept_limits node_listeners::make_limits() {
  const cluster_view& view = node_.view();
  return {.connections_max = [&view] { return view.config->int32("max.connections"); },
          .per_listener_max =
              [&view](std::string_view listener) { return view.config->limit_on(listener, "max.connections"); },
          .per_host_max = std::bind_front(&node_listeners::connections_max_of, this),
          .rate_max = [&view] { return view.config->int32("max.connection.creation.rate"); },
          .per_listener_rate_max =
              [&view](std::string_view listener) {
                return view.config->limit_on(listener, "max.connection.creation.rate");
              }};
}

void node_listeners::pass_to_shard(unsigned core, std::unique_ptr<rt::connection> socket, const std::string& listener) {
  const std::uint64_t ticket = admission_.begin_login(listener, core);
  // The closure owns the socket until the other core takes it.
  node_.main_world().on_core(core).post(
      [&there = node_.shard_of(core), ticket, held = std::move(socket), name = listener]() mutable {
        there.serve(std::move(held), std::move(name), ticket);
      });
}

result<void> node_listeners::bind_group(const std::vector<config::endpoint>& bound,
                                        const std::vector<config::endpoint>& advertised, bool controller) {
  for (const config::endpoint& at : bound) {
    MOLDAU_TRY_ASSIGN(const rt::endpoint local, acceptor_.listen(at.listener, {at.host, at.port}, !controller));
    const auto told = std::ranges::find(advertised, at.listener, &config::endpoint::listener);
    const config::endpoint& from = told == advertised.end() ? at : *told;
    configured_.push_back({.name = at.listener,
                           .host = from.host.empty() ? host_name_ : from.host,
                           .port = from.port == 0 ? local.port : from.port,
                           .controller = controller,
                           .bound = {at.host, local.port},
                           .protocol = at.protocol});
  }
  return {};
}

result<void> node_listeners::bind() {
  MOLDAU_ASSERT(configured_.empty());
  const config::broker_config& config = node_.static_config();
  MOLDAU_TRY(bind_group(config.broker_listeners(), config.advertised_listeners(), false));
  MOLDAU_TRY(bind_group(config.controller_listeners(), config.advertised_controller_listeners(), true));
  open_.emplace(node_, acceptor_, host_name_, on_change_);
  return {};
}

rt::task<result<void>> node_listeners::accept_clients() {
  MOLDAU_ASSERT(life_.phase() == node_phase::joining && node_.are_acls_loaded());
  if (auto resolved = co_await resolve_host_limits(); !resolved) {
    // Only a running broker could correct a value that was set at run time.
    const auto from = node_.view().config->origin_of("max.connections.per.ip.overrides").source;
    if (from == config::config_source::static_broker) co_return resolved;
    node_.log().warn("{}; the overrides have no effect", resolved.error().message);
  }
  co_await open_->start();
  co_return result<void>{};
}

rt::task<void> node_listeners::freeze() {
  if (open_) co_await open_->stop();
}

void node_listeners::image_changed() {
  if (admission_.lacks_broker_addresses()) life_.spawn(admission_.learn_broker_addresses());
}

rt::task<void> node_listeners::config_changed() {
  acceptor_.limits_changed();
  // A lookup may be slow, so the metadata doesn't wait for it. Before this phase, `accept_clients` makes it.
  if (life_.phase() >= node_phase::joining && node_.static_config().is_broker()) life_.spawn(update_host_limits());
  if (!stored_logins_offset_) co_await update_logins();
  open_->config_changed();
}

rt::task<void> node_listeners::use_stored_logins(const metadata::image& stored) {
  constexpr auto of_broker = metadata::config_resource_type::broker;
  auto config = std::make_shared<config::broker_config>(node_.static_config());
  // The publisher reports the values that this leaves out.
  static_cast<void>(config->apply_dynamic(stored.config_of(of_broker, ""),
                                          stored.config_of(of_broker, std::to_string(node_.id().value()))));
  stored_logins_offset_ = stored.provenance.last_offset;
  const auto changed = co_await node_.security().reconfigure(config);
  if (!changed.empty()) life_.spawn(watch_stored_logins(node_, life_, stored_logins_offset_, config));
}

rt::task<void> node_listeners::image_published() {
  if (!stored_logins_offset_) co_return;
  // The log may have been truncated since the start.
  const offset last = std::min(*stored_logins_offset_, node_.metadata().log().log_end() - 1);
  if (node_.view().image->provenance.last_offset < last) co_return;
  stored_logins_offset_.reset();
  co_await update_logins();
}

rt::task<void> node_listeners::update_logins() {
  const std::vector<std::string> changed = co_await node_.security().reconfigure(node_.view().config);
  if (node_.are_acls_loaded()) co_return;
  // This node is still catching up, so it may have admitted clients that were revoked long ago.
  for (const std::string& listener : changed) co_await open_->close_connections(listener, true);
}

rt::task<void> node_listeners::update_host_limits() {
  const auto resolved = co_await resolve_host_limits();
  if (!resolved) node_.log().warn("{}; the limits weren't changed", resolved.error().message);
}

rt::task<result<void>> node_listeners::resolve_host_limits() {
  const auto config = node_.view().config;
  decltype(connections_of_host_max_) found;
  for (const auto& [host, count] : config->max_connections_of_hosts()) {
    const auto addresses = co_await node_.main_world().net().resolve(host, host_limit_resolve_timeout_ms);
    if (!addresses) {
      co_return fail(addresses.error().code,
                     fmt::format("max.connections.per.ip.overrides: {}", addresses.error().message));
    }
    for (const std::string& address : *addresses) found.insert_or_assign(address, count);
  }
  // A newer configuration has its own lookup.
  if (config == node_.view().config) connections_of_host_max_ = std::move(found);
  co_return result<void>{};
}

void node_listeners::connection_closed(const rt::world& from, const std::string& host, const std::string& listener) {
  if (from.core() == 0) {
    acceptor_.released(host, listener);
  } else {
    node_.main_world().post([this, host, listener] { acceptor_.released(host, listener); });
  }
}

void node_listeners::login_ended(const std::string& listener, std::uint64_t ticket) {
  node_.main_world().post([this, listener, ticket] {
    if (admission_.end_login(listener, ticket)) acceptor_.limits_changed();
  });
}

}  // namespace moldau::broker
