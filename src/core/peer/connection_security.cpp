// A connection's TLS handshake, its SASL authentication, and re-authentication (KIP-368).

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "core/peer/connection.hpp"
#include "core/rt/spawn.hpp"
#include "core/security/sasl/client.hpp"
#include "core/security/tls/connection.hpp"
#include "core/wire/protocol/sasl_authenticate_request.hpp"
#include "core/wire/protocol/sasl_authenticate_response.hpp"
#include "core/wire/protocol/sasl_handshake_request.hpp"
#include "core/wire/protocol/sasl_handshake_response.hpp"

namespace moldau::peer {
namespace {

/// Brokers refuse a re-authentication within a second of the last one.
constexpr auto reauthentication_interval_min = std::chrono::milliseconds(1100);
/// Keeps a session's end within the clock's range.
constexpr std::int64_t session_lifetime_max_ms = 10LL * 365 * 24 * 3'600'000;
/// Version 0 of SaslHandshake is followed by unframed tokens.
constexpr call_options framed_sasl{.version_min = 1};

}  // namespace

rt::task<result<std::unique_ptr<rt::connection>>> connection::start_tls(rt::world& world,
                                                                        std::unique_ptr<rt::connection> socket,
                                                                        const rt::endpoint& to,
                                                                        const connection_options& options) {
  auto secure = std::make_unique<security::tls::connection>(world, std::move(socket), options.security.tls, to.host);
  const std::int64_t timeout_ms =
      options.connect_timeout_ms > 0 ? options.connect_timeout_ms : options.request_timeout_ms;
  const auto shaken = co_await secure->handshake(timeout_ms);
  if (shaken) co_return std::unique_ptr<rt::connection>(std::move(secure));
  if (shaken.error().code != errc::network_exception) co_return std::unexpected(shaken.error());

  // A plain listener just closes, as a stopping broker does. An ApiVersions request, with nothing of the user's in it,
  // tells them apart.
  connection_options plain;
  plain.connect_timeout_ms = plain.request_timeout_ms = std::min<std::int64_t>(timeout_ms, 2000);
  const auto probe = co_await open(world, to, std::move(plain));
  if (!probe) co_return std::unexpected(shaken.error());
  (*probe)->close();
  co_return fail(security::tls::refused,
                 "the broker doesn't speak TLS on this port: use its TLS port, or security.protocol=PLAINTEXT or "
                 "SASL_PLAINTEXT");
}

rt::task<result<void>> connection::refuse_if_sasl_is_needed() {
  using namespace wire::protocol;
  sasl_handshake_request request;
  const auto response = co_await call<sasl_handshake_response>(request, framed_sasl);
  if (response && (*response)->error_code == errc::unsupported_sasl_mechanism && !(*response)->mechanisms.empty()) {
    co_return fail(errc::sasl_authentication_failed,
                   fmt::format("{} requires a login: set security.protocol={} and sasl.mechanism to one of {}",
                               remote_.to_string(), options_.security.tls ? "SASL_SSL" : "SASL_PLAINTEXT",
                               fmt::join((*response)->mechanisms, ", ")));
  }
  if (failure_) co_return std::unexpected(*failure_);
  co_return result<void>();
}

rt::task<result<void>> connection::choose_mechanism(std::int64_t timeout_ms) {
  using namespace wire::protocol;
  const std::string_view mechanism = name(options_.security.login->mechanism());
  sasl_handshake_request request{.mechanism = mechanism};
  const call_options how{.timeout_ms = timeout_ms, .version_min = framed_sasl.version_min};
  const auto response = co_await call<sasl_handshake_response>(request, how);
  if (!response && response.error().code != errc::unsupported_version) co_return std::unexpected(response.error());
  const errc code = response ? (*response)->error_code : errc::illegal_sasl_state;
  if (code == errc::none) co_return result<void>();
  if (code == errc::unsupported_sasl_mechanism) {
    co_return fail(code, fmt::format("{} doesn't offer sasl.mechanism {}, only {}", remote_.to_string(), mechanism,
                                     fmt::join((*response)->mechanisms, ", ")));
  }
  co_return fail(errc::illegal_sasl_state,
                 fmt::format("{} doesn't use SASL on this port: use its SASL port, or security.protocol={}",
                             remote_.to_string(), options_.security.tls ? "SSL" : "PLAINTEXT"));
}

rt::task<result<void>> connection::authenticate(std::int64_t timeout_ms) {
  using namespace wire::protocol;
  const auto failed = [this](errc code, std::string_view why) {
    return fail(code, fmt::format("can't log in at {}: {}", remote_.to_string(), why));
  };
  const auto dialogue = options_.security.login->start(remote_.host);
  // First, because fetching a token may take longer than the broker waits between two messages.
  auto message = co_await dialogue->step(std::string());
  if (!message) co_return failed(message.error().code, message.error().message);
  const auto chosen = co_await choose_mechanism(timeout_ms);
  if (!chosen) co_return chosen;

  std::int64_t lifetime_ms = 0;
  rt::time_point began{};
  const call_options how{.timeout_ms = timeout_ms};
  while (*message) {
    began = world_.now();
    sasl_authenticate_request request{.auth_bytes = as_bytes(**message)};
    const auto response = co_await call<sasl_authenticate_response>(std::move(request), how);
    if (!response) co_return std::unexpected(response.error());
    if (const errc code = (*response)->error_code; code != errc::none) {
      const std::string_view why = (*response)->error_message.value_or("");
      co_return failed(code, why.empty() ? std::string_view("the broker refused the credentials") : why);
    }
    lifetime_ms = std::min((*response)->session_lifetime_ms, session_lifetime_max_ms);
    std::string received(as_text((*response)->auth_bytes));
    message = co_await dialogue->step(std::move(received));
    if (!message) co_return failed(message.error().code, message.error().message);
  }
  // Between 80 and 90 per cent of the session, so that a client's connections don't all ask at once.
  renew_at_ = rt::time_point::max();
  if (lifetime_ms > 0) {
    const auto permille = 800 + static_cast<std::int64_t>(world_.random() % 100);
    renew_at_ = began + std::chrono::milliseconds(lifetime_ms * permille / 1000);
  }
  if (failure_) co_return std::unexpected(*failure_);
  co_return result<void>();
}

/// A broker checks the session only when a request arrives, so an idle connection renews it before its next request.
rt::task<void> connection::reauthenticate(std::shared_ptr<connection> self, std::int64_t timeout_ms) {
  if (world_.now() < next_reauthentication_) co_await world_.sleep_until(next_reauthentication_);
  const auto renewed = co_await authenticate(timeout_ms);
  if (!renewed) {
    // The held requests weren't sent, so they may be retried. The next connection shows whether the refusal lasts.
    shut({errc::network_exception, fmt::format("re-authentication failed: {}", renewed.error().message)});
    co_return;
  }
  next_reauthentication_ = world_.now() + reauthentication_interval_min;
  std::ranges::move(held_.chunks, std::back_inserter(outgoing_));
  held_ = {};
  self->wake_writer();
}

}  // namespace moldau::peer
