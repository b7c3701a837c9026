#include "start_rest.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/hosts.hpp"
#include "http_listener.hpp"
#include "http_producer.hpp"
#include "server/broker/node.hpp"
#include "server/http_produce/service.hpp"
#include "server/registry/service.hpp"

namespace moldau::app {
namespace {

constexpr http_listener_properties rest_properties{
    .listener = "moldau.rest.listener",
    .users_file = "moldau.rest.users.file",
    .ssl = {"moldau.rest.ssl.keystore.location", "moldau.rest.ssl.keystore.password", "moldau.rest.ssl.key.password",
            "moldau.rest.ssl.truststore.location", "moldau.rest.ssl.truststore.password",
            "moldau.rest.ssl.client.auth"}};

std::unexpected<error> bad_rest_setting(std::string_view why) {
  return fail(errc::invalid_config, fmt::format("cannot start the HTTP producer listener: {}", why));
}

/// By default the port is never more open than the node's Kafka listeners.
bool admits_anonymous(const config::broker_config& config, const http_listener& own, bool is_node_open) {
  const std::string& chosen = config.string("moldau.rest.anonymous");
  if (chosen != "auto") return chosen == "true";
  const auto is_local = [](const auto& one) { return base::is_loopback(one.host); };
  return own.users.empty() && is_node_open &&
         (base::is_loopback(own.url.server.host) || !std::ranges::all_of(config.broker_listeners(), is_local));
}

}  // namespace

struct rest_port::state {
  http_listener listener;
  http_produce::service::options options = {};
  std::unique_ptr<http_produce::service> service = {};
};

rest_port::rest_port() = default;
rest_port::~rest_port() = default;

result<void> rest_port::configure(rt::world& world, const config::broker_config& config) {
  const auto listener = read_http_listener(world, config, rest_properties);
  if (!listener) return bad_rest_setting(listener.error().message);
  if (!*listener) return {};
  state_ = std::make_unique<state>(**listener);
  const http_listener& own = state_->listener;
  state_->options = {.secure = own.secure,
                     .users = own.users,
                     .request_bytes_max = static_cast<std::size_t>(config.int32("moldau.rest.max.request.bytes")),
                     .timeout_ms = config.int32("moldau.rest.timeout.ms")};
  if (!admits_anonymous(config, own, has_only_plaintext_listeners(config)) && !own.url.is_https &&
      !base::is_loopback(own.url.server.host)) {
    world.log().named("rest").warn("moldau.rest.listener needs a login, and passwords cross the network unencrypted");
  }
  return {};
}

result<void> rest_port::start(broker::node& node, registry_port& registry) {
  if (state_ == nullptr) return {};
  if (registry::service* const schemas = registry.service_for_producers()) {
    state_->options.registry = std::bind_front(&registry::service::serve_for, schemas);
  }
  state_->options.admits_anonymous = [&node, &own = state_->listener] {
    return admits_anonymous(*node.view().config, own, is_open_to_anonymous_clients(node));
  };
  // The port refuses every POST of a web page, so webhooks may come through a reverse proxy with a name of its own.
  state_->options.guard_login = [&node, &own = state_->listener](http::login_check login) {
    return unless_rebound(node, own, std::move(login), false);
  };
  state_->options.writer =
      std::make_unique<http_producer>(node, state_->options.request_bytes_max, state_->options.timeout_ms);
  auto made = std::make_unique<http_produce::service>(node, std::move(state_->options));
  const rt::endpoint& at = state_->listener.url.server;
  if (const auto opened = made->listen(at); !opened) {
    return bad_rest_setting(fmt::format("{}. Change moldau.rest.listener, or stop the program that listens on {}.",
                                        opened.error().message, at.to_string()));
  }
  state_->service = std::move(made);
  return {};
}

rt::task<void> rest_port::stop() {
  if (state_ == nullptr || state_->service == nullptr) co_return;
  co_await state_->service->stop();
  state_->service.reset();
}

std::string rest_port::address() const {
  if (state_ == nullptr || state_->service == nullptr) return {};
  return state_->listener.address_at(state_->service->local());
}

}  // namespace moldau::app
