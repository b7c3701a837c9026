#include "server/broker/authentication/authenticator.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>
#include <variant>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/security/sasl/gssapi.hpp"
#include "core/security/sasl/messages.hpp"
#include "core/security/tls/connection.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "core/wire/protocol/api_versions_response.hpp"
#include "core/wire/protocol/sasl_authenticate_request.hpp"
#include "core/wire/protocol/sasl_authenticate_response.hpp"
#include "core/wire/protocol/sasl_handshake_request.hpp"
#include "core/wire/protocol/sasl_handshake_response.hpp"
#include "server/broker/auditing/events.hpp"
#include "server/broker/authentication/login_trial.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/authentication/secure_listener.hpp"
#include "server/broker/connection.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/scram.hpp"

namespace moldau::broker {
namespace {

namespace sasl = security::sasl;

sasl::scram_lookup find_scram_user(const metadata::image& image, sasl::mechanism of, std::string_view user) {
  const auto users = image.scram->find(metadata::scram_type_of(of));
  if (users == image.scram->end() || users->second.empty()) return {};
  const auto found = users->second.find(user);
  const bool is_known = found != users->second.end();
  const metadata::scram_credential& stored = is_known ? found->second : users->second.begin()->second;
  return {.credential = {.salt = stored.salt,
                         .stored_key = stored.stored_key,
                         .server_key = stored.server_key,
                         .iterations = stored.iterations},
          .is_known = is_known};
}

answer bare_message(std::string_view message) {
  shared_bytes frame = shared_bytes::allocate(4 + message.size());
  bytes::store_be(frame.writable().data(), static_cast<std::int32_t>(message.size()));
  std::ranges::copy(as_bytes(message), frame.writable().begin() + 4);
  answer out;
  out.frame.size_bytes = out.frame.message_bytes = frame.size();
  out.frame.chunks.emplace_back(std::move(frame));
  return out;
}

}  // namespace

std::unique_ptr<authenticator> authenticator::guard(shard& at, std::string_view listener,
                                                    std::unique_ptr<rt::connection>& socket) {
  const auto secure = at.owner().security().listener(listener);
  if (secure == nullptr) return nullptr;
  auto out = std::make_unique<authenticator>(at, secure);
  if (secure->tls != nullptr) {
    auto wrapped = std::make_unique<security::tls::connection>(at.world(), std::move(socket), secure->tls);
    out->tls_ = wrapped.get();
    socket = std::move(wrapped);
  }
  return out;
}

authenticator::authenticator(shard& at, std::shared_ptr<const secure_listener> listener)
    : shard_(at), listener_(std::move(listener)) {}

authenticator::~authenticator() = default;

rt::task<bool> authenticator::open(connection& owner, peer_info& peer) {
  owner_ = &owner;
  peer_ = &peer;
  peer.login = this;
  rt::world& world = shard_.world();
  const rt::time_point deadline = world.now() + std::chrono::milliseconds(listener_->timeout_ms);
  if (!listener_->refusal.empty()) {
    note_failure(listener_->refusal);
    co_return false;
  }
  if (tls_ != nullptr && !co_await open_tls()) co_return false;
  if (listener_->mechanisms.empty()) {
    is_authenticated_ = true;
    shard_.owner().security().logins().count(world, login_event::succeeded);
    audit_login(shard_, peer, {.principal = peer.principal, .mechanism = "SSL"});
    co_return true;
  }
  time_limit_ = world.post_at(deadline, [this] {
    note_failure(
        fmt::format("it didn't log in within {} ms (moldau.authentication.timeout.ms)", listener_->timeout_ms));
    // Closing may end the connection, and this object with it.
    owner_->shared_from_this()->close();
  });
  co_return true;
}

rt::task<bool> authenticator::open_tls() {
  if (const auto done = co_await tls_->handshake(listener_->timeout_ms); !done) {
    // Health checks connect and leave.
    const bool has_left = done.error().code == errc::closed || done.error().message.contains("closed the connection");
    if (!has_left) note_failure(done.error().message);
    co_return false;
  }
  const auto subject = tls_->peer_name();
  if (!subject || !listener_->mechanisms.empty()) co_return true;
  const auto user = listener_->principals.user_of(*subject);
  if (!user) {
    note_failure(fmt::format("its certificate is for '{}', but {}", sasl::printable(*subject), user.error().message));
    co_return false;
  }
  peer_->principal = "User:" + *user;
  co_return true;
}

client_credentials authenticator::credentials() const {
  client_credentials out;
  if (tls_ != nullptr) out.certificates = tls_->peer_certificates();
  if (const auto mechanism = sasl::parse_mechanism(peer_->sasl_mechanism)) {
    sasl::client_settings& who = out.sasl.emplace();
    who.mechanism = *mechanism;
    who.username = peer_->principal.substr(peer_->principal.find(':') + 1);
    who.password = secret_;
    who.kerberos.principal = peer_->kerberos_principal;
  }
  return out;
}

bool authenticator::admits_frame(std::size_t size_bytes) {
  if (size_bytes > listener_->request_max_bytes) {
    note_failure(
        fmt::format("it announced a request of more than {} bytes before its login", listener_->request_max_bytes));
  }
  return !has_failed_;
}

rt::task<answer> authenticator::handle(request& what) {
  using wire::protocol::api_key;
  const auto key = static_cast<api_key>(what.api_key);
  if (has_failed_) return reject(what);
  if (exchange_ != nullptr && (is_bare_ || key == api_key::sasl_authenticate)) return authenticate(what);
  const bool may_log_in = exchange_ == nullptr && (!is_authenticated_ || session_end_.has_value());
  if (key == api_key::sasl_handshake && may_log_in) return handshake(what);
  const bool is_allowed = is_authenticated_ ? !session_end_ || what.received <= *session_end_
                                            : key == api_key::api_versions && exchange_ == nullptr;
  return is_allowed ? shard_.handle(what) : reject(what);
}

rt::task<answer> authenticator::reject(const request& what) {
  const std::string_view api = wire::protocol::info(static_cast<wire::protocol::api_key>(what.api_key)).name;
  if (is_authenticated_) {
    login_monitor& logins = shard_.owner().security().logins();
    logins.count(shard_.world(), login_event::expired);
    logins.log_failure(shard_.world(),
                       fmt::format("disconnected {} at {}: its session had expired (connections.max.reauth.ms, or the "
                                   "token's lifetime), and it didn't authenticate again",
                                   sasl::printable(peer_->principal), peer_->host));
    audit_login(shard_, *peer_,
                {.principal = peer_->principal, .is_reauthentication = true, .failure = "the session has expired"});
    is_authenticated_ = false;
    has_failed_ = true;
  } else if (exchange_ != nullptr) {
    note_failure(fmt::format("it sent {} in the middle of its login", api));
    const auto& versions = wire::protocol::info(wire::protocol::api_key::api_versions);
    if (api == versions.name && what.api_version >= 0 && what.api_version <= versions.max_version) {
      co_await close_after_response();
      wire::protocol::api_versions_response out;
      out.error_code = errc::illegal_sasl_state;
      co_return answer_with(shard_, what, encode_response(what, out));
    }
  } else {
    note_failure(fmt::format("it sent {} without logging in: its security.protocol must be {}", api,
                             tls_ != nullptr ? "SASL_SSL" : "SASL_PLAINTEXT"));
  }
  co_return answer::close_connection();
}

rt::task<answer> authenticator::handshake(request& what) {
  const auto message = what.api_version == 0 || what.api_version == 1
                           ? decode_request<wire::protocol::sasl_handshake_request>(shard_, what)
                           : std::nullopt;
  if (!message || (is_authenticated_ && what.api_version == 0)) {
    note_failure("its SaslHandshake is malformed, or has a wrong version");
    co_return answer::close_connection();
  }
  const std::string_view earlier = chosen_ != nullptr ? name(chosen_->mechanism) : std::string_view();
  // A renewal goes by today's users and mechanisms.
  chosen_ = nullptr;
  listener_ = shard_.owner().security().listener(peer_->listener);
  wire::protocol::sasl_handshake_response out;
  for (const mechanism_settings& each : listener_->mechanisms) {
    if (!earlier.empty() && name(each.mechanism) != earlier) continue;
    out.mechanisms.push_back(name(each.mechanism));
    if (name(each.mechanism) == message->mechanism) chosen_ = &each;
  }
  if (chosen_ == nullptr) {
    note_failure(fmt::format("it asked for the SASL mechanism '{}', but may use only {}",
                             sasl::printable(message->mechanism, 40), fmt::join(out.mechanisms, ", ")));
    out.error_code = errc::unsupported_sasl_mechanism;
    co_await close_after_response();
  } else {
    is_bare_ = what.api_version == 0;
    exchange_ = start_exchange();
  }
  co_return answer_with(shard_, what, encode_response(what, out));
}

std::unique_ptr<sasl::server_exchange> authenticator::start_exchange() {
  const sasl::mechanism of = chosen_->mechanism;
  if (of == sasl::mechanism::plain) return sasl::make_plain_server(chosen_->users);
  if (of == sasl::mechanism::gssapi) return sasl::make_gssapi_server(shard_.world(), chosen_->kerberos);
  if (of == sasl::mechanism::oauthbearer) {
    return sasl::make_bearer_server([this](const std::string& token) {
      secret_ = token;
      return shard_.world().task_on(0, [this, token] { return listener_->tokens->validate(token); });
    });
  }
  return sasl::make_scram_server(shard_.world(), of, [this, of](std::string_view user) {
    const auto own = listener_->node_credentials.find(of);
    const bool has_own = own != listener_->node_credentials.end();
    if (has_own && user == listener_->node_user) return sasl::scram_lookup{.credential = own->second, .is_known = true};
    sasl::scram_lookup found = find_scram_user(shard_.image(), of, user);
    // Without a model, anybody could compute the decoys, and so find the node's user.
    if (has_own && found.credential.server_key.empty()) found.credential = own->second;
    return found;
  });
}

rt::task<answer> authenticator::authenticate(request& what) {
  std::string received;
  if (is_bare_) {
    received = as_text(what.body);
  } else {
    const auto& api = wire::protocol::info(wire::protocol::api_key::sasl_authenticate);
    const auto message = what.api_version >= 0 && what.api_version <= api.max_version
                             ? decode_request<wire::protocol::sasl_authenticate_request>(shard_, what)
                             : std::nullopt;
    if (!message) {
      note_failure("its SaslAuthenticate is malformed, or has a wrong version");
      co_return answer::close_connection();
    }
    received = as_text(message->auth_bytes);
  }
  sasl::server_step step = co_await exchange_->step(std::move(received));
  if (has_failed_) co_return answer::close_connection();
  if (const auto* more = std::get_if<sasl::challenge>(&step)) co_return reply(what, more->message, 0);
  exchange_.reset();
  if (auto* why = std::get_if<sasl::refused>(&step)) co_return co_await refuse(what, std::move(*why));
  const auto& login = std::get<sasl::accepted>(step);
  if (is_authenticated_ && "User:" + login.user != peer_->principal) {
    const std::string cause = "a connection can't change its user when it authenticates again";
    co_return co_await refuse(what, {.sentence = "Authentication failed: " + cause, .cause = cause});
  }
  const std::int64_t lifetime_ms = begin_session(login);
  // Kafka sends no bare frame after Kerberos' last message.
  if (is_bare_ && chosen_->mechanism == sasl::mechanism::gssapi) co_return answer::nothing();
  co_return reply(what, login.message, lifetime_ms);
}

std::int64_t authenticator::begin_session(const sasl::accepted& login) {
  rt::world& world = shard_.world();
  shard_.owner().security().logins().count(world, is_authenticated_ ? login_event::renewed : login_event::succeeded);
  peer_->principal = "User:" + login.user;
  peer_->sasl_mechanism = name(chosen_->mechanism);
  peer_->kerberos_principal = login.kerberos_principal;
  if (chosen_->mechanism == sasl::mechanism::plain || login.user == listener_->node_user) {
    if (const auto own = chosen_->users.find(login.user); own != chosen_->users.end()) secret_ = own->second;
  }
  audit_login(
      shard_, *peer_,
      {.principal = peer_->principal, .mechanism = name(chosen_->mechanism), .is_reauthentication = is_authenticated_});
  is_authenticated_ = true;
  time_limit_.reset();
  std::int64_t lifetime_ms = chosen_->session_ms;
  if (login.expires_at_ms) {
    lifetime_ms = std::clamp<std::int64_t>(*login.expires_at_ms - world.wall_ms(), 1,
                                           lifetime_ms > 0 ? lifetime_ms : config::longest_wait_ms);
  }
  session_end_.reset();
  if (lifetime_ms > 0) session_end_ = world.now() + std::chrono::milliseconds(lifetime_ms);
  return lifetime_ms;
}

answer authenticator::reply(const request& to, std::string_view message, std::int64_t lifetime_ms) {
  if (is_bare_) return bare_message(message);
  wire::protocol::sasl_authenticate_response out;
  out.error_message.reset();
  out.auth_bytes = as_bytes(message);
  out.session_lifetime_ms = lifetime_ms;
  return answer_with(shard_, to, encode_response(to, out));
}

rt::task<answer> authenticator::refuse(const request& to, sasl::refused why) {
  note_failure(fmt::format("{}: {}", name(chosen_->mechanism), why.cause), why.user);
  co_await close_after_response();
  if (is_bare_) co_return answer::close_connection();
  wire::protocol::sasl_authenticate_response out;
  out.error_code = errc::sasl_authentication_failed;
  out.error_message = why.sentence;
  co_return answer_with(shard_, to, encode_response(to, out));
}

void authenticator::note_failure(std::string_view cause, std::string_view user) {
  if (std::exchange(has_failed_, true)) return;
  const std::string claimed = user.empty() ? "" : fmt::format("User:{}", user);
  audit_login(shard_, *peer_,
              {.principal = is_authenticated_ ? peer_->principal : claimed,
               .mechanism = chosen_ != nullptr ? name(chosen_->mechanism) : "",
               .is_reauthentication = is_authenticated_,
               .failure = cause});
  login_monitor& logins = shard_.owner().security().logins();
  logins.count(shard_.world(),
               std::exchange(is_authenticated_, false) ? login_event::renewal_failed : login_event::failed);
  logins.log_failure(shard_.world(), fmt::format("failed authentication of a client at {} on listener {}: {}",
                                                 peer_->host, peer_->listener, cause));
}

rt::task<void> authenticator::close_after_response() {
  if (!peer_->gone && !shard_.stopping()) {
    rt::world& world = shard_.world();
    // Both ends of the wait go through the timer, so that this frame never ends inside a callback that it owns.
    rt::completion<bool> over;
    const auto end_at = [&](rt::time_point at) { return world.post_at(at, [&over] { over.set(true); }); };
    auto timer = end_at(world.now() + std::chrono::milliseconds(listener_->failure_delay_ms));
    rt::callback on_gone([&] { timer = end_at(world.now()); });
    peer_->on_gone.add(on_gone);
    co_await over;
  }
  owner_->stop_reading();
}

}  // namespace moldau::broker
