#include "start_registry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/hosts.hpp"
#include "core/config/listener_security.hpp"
#include "core/config/text.hpp"
#include "core/security/basic_login.hpp"
#include "http_listener.hpp"
#include "server/broker/node.hpp"
#include "server/broker/schema_validator.hpp"
#include "server/broker/wiring/connection_factory.hpp"
#include "server/http_produce/cluster_users.hpp"
#include "server/registry/service.hpp"

namespace moldau::app {
namespace {

std::unexpected<error> bad_registry_setting(std::string_view why) {
  return fail(errc::invalid_config, fmt::format("cannot start the schema registry: {}", why));
}

bool is_every_address(const std::string& host) {
  return host.empty() || host == "0.0.0.0" || host == "::";
}

bool is_reachable_by_producers(const config::broker_config& config, const std::string& registry_host) {
  const auto producers = http::parse_url(config.string("moldau.rest.listener"));
  return is_every_address(registry_host) || (producers && producers->server.host == registry_host);
}

constexpr http_listener_properties registry_properties{
    .listener = "moldau.schema.registry.listener",
    .users_file = "moldau.schema.registry.users.file",
    .ssl = {"moldau.schema.registry.ssl.keystore.location", "moldau.schema.registry.ssl.keystore.password",
            "moldau.schema.registry.ssl.key.password", "moldau.schema.registry.ssl.truststore.location",
            "moldau.schema.registry.ssl.truststore.password", "moldau.schema.registry.ssl.client.auth"}};

rt::task<std::optional<http::login_refusal>> admit_without_login() {
  co_return std::nullopt;
}

/// Needs a login whenever the node's Kafka listeners may need one.
http::login_check login_as_on_the_broker(broker::node& node, bool has_acls) {
  const auto is_open = [&node] { return is_open_to_anonymous_clients(node); };
  return [has_acls, is_open, login = http_produce::cluster_login(node, {}, is_open)](http::request& head,
                                                                                     std::string address) {
    // An open broker without ACLs has no use for a name, so a client may keep another registry's credentials.
    if (!has_acls && is_open()) return admit_without_login();
    return login(head, std::move(address));
  };
}

/// The registry is a client of the inter-broker listener, with the node's own credentials.
registry::topic_options registry_topic(broker::node& node, const config::broker_config& config) {
  const std::string& name = config.inter_broker_listener();
  const auto listener = std::ranges::find(node.listeners(), name, &broker::advertised_listener::name);
  const auto configured = std::ranges::find(config.broker_listeners(), name, &config::endpoint::listener);
  MOLDAU_ASSERT(listener != node.listeners().end() && configured != config.broker_listeners().end());
  const rt::endpoint advertised{listener->host, listener->port};
  // A node in a container often can't reach its advertised address. It must if its certificate or principal names it.
  const bool uses_kerberos =
      config::uses_sasl(configured->protocol) &&
      config::equal_ignoring_case(config.string("sasl.mechanism.inter.broker.protocol"), "GSSAPI");
  rt::endpoint own = config::uses_tls(configured->protocol) || uses_kerberos ? advertised : listener->bound;
  if (is_every_address(own.host)) own.host = "localhost";
  std::int32_t replicas = config.int32("moldau.schema.registry.replication.factor");
  if (replicas == 0 && config.is_set("offsets.topic.replication.factor"))
    replicas = config.int32("offsets.topic.replication.factor");
  return {.name = config.string("moldau.schema.registry.topic"),
          .replication_factor = static_cast<std::int16_t>(replicas),
          .bootstrap = advertised,
          .connect = [&node, advertised, own](const rt::endpoint& to, peer::connection_options options) {
            return node.connections()->open(node.main_world(), broker::node_role::broker, to == advertised ? own : to,
                                            std::move(options));
          }};
}

}  // namespace

struct registry_port::state {
  /// Absent if this node doesn't serve the registry. Its first validation of a schema id then makes the service.
  std::optional<http_listener> listener = {};
  /// The registry has no login of its own, and `moldau.schema.registry.acls.enable` is `auto`.
  bool follows_broker = false;
  bool checks_acls = false;
  std::unique_ptr<registry::service> service = {};
  bool is_stopping = false;
  std::size_t lookups = 0;
  rt::event lookup_ended = {};

  rt::task<result<std::vector<std::string>>> look_up(broker::node& node, const config::broker_config& config,
                                                     std::vector<broker::schema_query> asked, rt::time_point deadline) {
    if (is_stopping) co_return fail(errc::closed, "This node is stopping.");
    if (service == nullptr) {
      service = std::make_unique<registry::service>(node.main_world(),
                                                    registry::service::options{.topic = registry_topic(node, config)});
    }
    std::vector<registry::registration_query> queries;
    for (const broker::schema_query& one : asked) {
      queries.push_back({.topic = one.topic,
                         .is_key = one.schema.is_key,
                         .strategy = one.strategy,
                         .id = one.schema.id,
                         .guid = one.schema.guid_text()});
    }
    ++lookups;
    auto reasons = co_await service->check_registrations(std::move(queries), deadline);
    --lookups;
    lookup_ended.notify_all();
    co_return reasons;
  }
};

registry_port::registry_port() = default;
registry_port::~registry_port() = default;

result<void> registry_port::configure(rt::world& world, const config::broker_config& config) {
  const auto read = read_http_listener(world, config, registry_properties);
  if (!read) return bad_registry_setting(read.error().message);
  state_ = std::make_unique<state>();
  if (!*read) return {};
  const http_listener& listener = **read;
  const std::string chosen = config::upper_case(config.string("moldau.schema.registry.acls.enable"));
  const bool has_authorizer = !config.string("authorizer.class.name").empty();
  if (chosen == "TRUE" && !has_authorizer) {
    return bad_registry_setting("moldau.schema.registry.acls.enable needs authorizer.class.name");
  }
  const bool has_own_login = !listener.users.empty() || listener.requires_certificate;
  const bool follows_broker = chosen == "AUTO" && !has_own_login;
  const bool checks_acls = chosen == "TRUE" || (follows_broker && has_authorizer);
  const bool needs_login = has_own_login || (follows_broker && !has_only_plaintext_listeners(config));
  if (!base::is_loopback(listener.url.server.host) && !needs_login && !checks_acls) {
    world.log()
        .named("registry")
        .warn("everybody who reaches {} may change and delete schemas: see moldau.schema.registry.users.file",
              listener.address_at(listener.url.server));
  }
  state_->listener = listener;
  state_->follows_broker = follows_broker;
  state_->checks_acls = checks_acls;
  return {};
}

result<void> registry_port::start(broker::node& node, const config::broker_config& config) {
  node.set_schema_lookup(std::bind_front(&state::look_up, state_.get(), std::ref(node), std::cref(config)));
  if (!state_->listener) return {};
  const http_listener& listener = *state_->listener;
  registry::service::options options{.topic = registry_topic(node, config),
                                     .secure = listener.secure,
                                     .metrics = &node.registry(),
                                     .audit = {node.audit_log(), &node.main_world(), "registry"}};
  options.default_compatibility = config.string("moldau.schema.registry.compatibility");
  if (state_->follows_broker) {
    options.login = login_as_on_the_broker(node, state_->checks_acls);
  } else if (state_->checks_acls) {
    options.login = http_produce::cluster_login(node, listener.users);
  } else {
    options.login = security::basic_login(node.main_world(), listener.users);
  }
  if (state_->checks_acls) {
    options.rights_of = [&node](const http::request& request) {
      return http_produce::rights_on_subjects({node, request});
    };
  }
  // Without a login, only its address guards the registry, and HTTP producers come through another port.
  if (!options.login && !is_reachable_by_producers(config, listener.url.server.host)) {
    options.rights_of_producer = [&node](const http::request& request, std::string topic) {
      return http_produce::rights_of_producer({node, request}, std::move(topic));
    };
  }
  options.login = unless_rebound(node, listener, http_produce::unless_blocked(node, std::move(options.login)));
  auto made = std::make_unique<registry::service>(node.main_world(), std::move(options));
  if (const auto opened = made->listen(listener.url.server); !opened) {
    return bad_registry_setting(fmt::format("{}. Change moldau.schema.registry.listener, or stop what listens on {}.",
                                            opened.error().message, listener.url.server.to_string()));
  }
  state_->service = std::move(made);
  return {};
}

registry::service* registry_port::service_for_producers() const {
  if (!state_->listener || (state_->listener->requires_certificate && !state_->checks_acls)) return nullptr;
  return state_->service.get();
}

rt::task<void> registry_port::stop() {
  if (state_ == nullptr) co_return;
  state_->is_stopping = true;
  if (state_->service == nullptr) co_return;
  co_await state_->service->stop();
  while (state_->lookups > 0) co_await state_->lookup_ended.wait();
  state_->service.reset();
}

std::string registry_port::address() const {
  if (!state_->listener || state_->service == nullptr) return {};
  return state_->listener->address_at(state_->service->local());
}

}  // namespace moldau::app
