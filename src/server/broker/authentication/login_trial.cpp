#include "server/broker/authentication/login_trial.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "core/peer/connection.hpp"
#include "core/security/oauth/token_source.hpp"
#include "core/security/sasl/client.hpp"
#include "core/security/sasl/gssapi.hpp"
#include "core/security/tls/trial_handshake.hpp"
#include "core/wire/protocol/envelope_request.hpp"
#include "core/wire/protocol/envelope_response.hpp"
#include "server/metadata/scram.hpp"

namespace moldau::broker {
namespace {

namespace sasl = security::sasl;

/// `subject` is that of the verified certificate, if there is one.
rt::task<result<std::string>> try_login(rt::world& world, const secure_listener& at, const metadata::image& image,
                                        std::optional<std::string> subject, std::optional<sasl::client_settings> who) {
  if (!who) co_return subject ? at.principals.user_of(*subject) : std::string("ANONYMOUS");
  const auto offered = std::ranges::find(at.mechanisms, who->mechanism, &mechanism_settings::mechanism);
  if (offered == at.mechanisms.end()) {
    co_return fail(errc::invalid_config, fmt::format("{} wouldn't be enabled", name(who->mechanism)));
  }
  // An estimate for the request's header and the names, or for a ticket.
  const std::size_t login_bytes = (who->mechanism == sasl::mechanism::gssapi ? 2048 : 256) + who->password.size();
  if (at.request_max_bytes < login_bytes) {
    co_return fail(errc::invalid_config, "sasl.server.max.receive.size would be too small for a login");
  }
  if (who->mechanism == sasl::mechanism::oauthbearer) {
    const auto owner = co_await at.tokens->validate(who->password);
    if (!owner) co_return fail(errc::invalid_config, "the token would be refused: " + owner.error().message);
    co_return owner->name;
  }
  if (who->mechanism == sasl::mechanism::gssapi) {
    std::string principal = who->kerberos.principal;
    if (!principal.contains('@')) principal += "@" + offered->kerberos->default_realm;
    auto user = offered->kerberos->user_of(principal);
    if (!user) user.error().message = fmt::format("{} would have no user name: {}", principal, user.error().message);
    co_return user;
  }
  bool is_accepted = who->password.empty();
  if (who->mechanism == sasl::mechanism::plain || (who->username == at.node_user && !is_accepted)) {
    const auto known = offered->users.find(who->username);
    is_accepted = known != offered->users.end() && known->second == who->password;
  } else if (!is_accepted) {
    is_accepted = co_await world.offload([&] { return is_stored_password(image, *who); });
  }
  if (is_accepted) co_return who->username;
  co_return fail(errc::invalid_config, fmt::format("the user {} or its password would be unknown", who->username));
}

/// Runs both sides of a Kerberos login in memory.
rt::task<result<void>> exchange_tickets(sasl::client_exchange& client, sasl::server_exchange& server) {
  for (std::string received;;) {
    MOLDAU_CO_TRY_ASSIGN(std::optional<std::string> message, co_await client.step(received));
    const sasl::server_step step = co_await server.step(message.value_or(""));
    if (const auto* why = std::get_if<sasl::refused>(&step)) co_return fail(errc::invalid_config, why->cause);
    if (std::holds_alternative<sasl::accepted>(step)) co_return result<void>();
    received = std::get<sasl::challenge>(step).message;
  }
}

}  // namespace

bool is_stored_password(const metadata::image& image, const sasl::client_settings& who) {
  const auto users = image.scram->find(metadata::scram_type_of(who.mechanism));
  if (users == image.scram->end() || !users->second.contains(who.username)) return false;
  const metadata::scram_credential& stored = users->second.find(who.username)->second;
  const std::string salted = sasl::salt_password(who.mechanism, who.password, stored.salt, stored.iterations);
  return sasl::make_credential(who.mechanism, salted, stored.salt, stored.iterations).stored_key == stored.stored_key;
}

rt::task<result<std::string>> try_client_login(rt::world& world, const secure_listener& at,
                                               const metadata::image& image, const client_credentials& who) {
  std::optional<std::string> subject;
  if (at.tls != nullptr) {
    MOLDAU_CO_TRY_ASSIGN(subject, security::tls::try_client_certificates(*at.tls, who.certificates, world.wall_ms()));
  }
  co_return co_await try_login(world, at, image, std::move(subject), who.sasl);
}

rt::task<result<std::string>> try_node_login(rt::world& world, const secure_listener& at, const metadata::image& image,
                                             const loaded_listener& from, std::string host) {
  std::optional<std::string> subject;
  if (from.client_tls != nullptr && at.tls != nullptr) {
    MOLDAU_CO_TRY_ASSIGN(subject, security::tls::try_handshake(*from.client_tls, *at.tls));
  }
  auto who = from.client_login;
  if (who && who->mechanism == sasl::mechanism::oauthbearer) {
    const auto tokens = std::make_shared<security::oauth::token_source>(world, who->oauth);
    MOLDAU_CO_TRY_ASSIGN(security::oauth::token token, co_await tokens->get());
    who->password = std::move(token.value);
  }
  auto user = co_await try_login(world, at, image, std::move(subject), who);
  if (!user || !who || who->mechanism != sasl::mechanism::gssapi || host.empty()) co_return user;
  const auto login = sasl::make_gssapi_login(world, who->kerberos);
  const auto client = login->start(host);
  const auto server = sasl::make_gssapi_server(
      world, std::ranges::find(at.mechanisms, who->mechanism, &mechanism_settings::mechanism)->kerberos);
  const auto exchanged = co_await exchange_tickets(*client, *server);
  login->close();
  if (!exchanged) co_return std::unexpected(exchanged.error());
  co_return user;
}

rt::task<result<void>> try_remote_login(rt::world& world, const rt::endpoint& to, const loaded_listener& from) {
  constexpr std::int64_t timeout_ms = 5'000;
  peer::connection_options options{.connect_timeout_ms = timeout_ms, .request_timeout_ms = timeout_ms};
  options.security.tls = from.client_tls;
  if (from.client_login) {
    MOLDAU_CO_TRY_ASSIGN(options.security.login, sasl::login::create(world, *from.client_login));
  }
  const auto opened = co_await peer::connection::open(world, to, options);
  if (options.security.login != nullptr) options.security.login->close();
  if (!opened) co_return std::unexpected(opened.error());
  errc code = errc::none;
  if (from.inbound == nullptr) {
    // An empty Envelope does nothing, and is authorized before it is found invalid.
    const wire::protocol::envelope_request probe;
    const auto got = co_await (*opened)->call<wire::protocol::envelope_response>(probe, {.timeout_ms = timeout_ms});
    if (got) code = got->message.error_code;
  }
  (*opened)->close();
  if (code == errc::cluster_authorization_failed) co_return fail(code, "its user lacks ClusterAction on the cluster");
  co_return result<void>();
}

}  // namespace moldau::broker
