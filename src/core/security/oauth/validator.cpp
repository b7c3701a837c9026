#include "core/security/oauth/validator.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace moldau::security::oauth {
namespace {

/// Clients can name any key, so they must not be able to flood the provider.
constexpr std::chrono::seconds reload_interval_min{1};

result<key_set> keys_of(const result<http::response>& response) {
  if (!response) return std::unexpected(response.error());
  if (response->status != 200) {
    return fail(errc::network_exception, fmt::format("it responded with status {}", response->status));
  }
  return key_set::parse(response->body);
}

}  // namespace

validator::validator(rt::world& home, validator_settings settings) : home_(home), settings_(std::move(settings)) {}

void validator::close() {
  is_closed_ = true;
  loaded_.notify_all();
}

void validator::start_loading() {
  if (is_loading_ || is_closed_ || home_.now() < next_load_) return;
  is_loading_ = true;
  rt::spawn(load(shared_from_this()));
}

rt::task<void> validator::load(std::shared_ptr<validator> self) {
  const validator_settings& settings = self->settings_;
  http::outgoing_request request;
  const auto response = co_await fetch(self->home_, settings.jwks, std::move(request), settings.http);
  self->is_loading_ = false;
  if (self->is_closed_) co_return;
  const rt::time_point now = self->home_.now();
  if (auto keys = keys_of(response); keys) {
    self->keys_ = std::make_shared<const key_set>(*std::move(keys));
    self->failure_.reset();
    self->backoff_ms_ = 0;
    self->stale_at_ = now + std::chrono::milliseconds(settings.refresh_ms);
    self->next_load_ = std::min<rt::time_point>(now + reload_interval_min, self->stale_at_);
  } else {
    self->failure_ = keys.error();
    self->failure_->message =
        fmt::format("can't load the signing keys from {}: {}", settings.jwks.shown, keys.error().message);
    self->backoff_ms_ =
        std::min(std::max(2 * self->backoff_ms_, settings.retry_backoff_ms), settings.retry_backoff_max_ms);
    self->next_load_ = now + std::chrono::milliseconds(self->backoff_ms_);
    if (self->keys_) self->home_.log().named("oauth").warn("{}; the last keys stay in use", self->failure_->message);
  }
  self->loaded_.notify_all();
}

rt::task<result<void>> validator::load_keys() {
  const auto self = shared_from_this();
  start_loading();
  if (is_loading_ && !is_closed_) co_await loaded_.wait();
  if (is_closed_) co_return fail(errc::closed, "the server is stopping");
  if (failure_) co_return std::unexpected(*failure_);
  co_return result<void>();
}

rt::task<result<void>> validator::verify(const jwt& token) {
  const auto check = [&token, keys = keys_] { return keys->verify(token); };
  co_return co_await home_.offload(check);
}

rt::task<result<token_owner>> validator::validate(std::string token) {
  const auto self = shared_from_this();
  MOLDAU_CO_TRY_ASSIGN(const jwt parsed, parse_jwt(token));
  if (keys_ && failure_) {
    // Logins don't wait for a provider that is known to be down.
    start_loading();
  } else if (!keys_ || home_.now() >= stale_at_) {
    const auto loaded = co_await load_keys();
    if (!keys_) co_return std::unexpected(loaded.error());
  }
  auto verified = co_await verify(parsed);
  if (!verified && verified.error().code == errc::not_found) {
    // The provider may have rotated its keys. Wait out the interval: a client takes a refusal as final.
    if (!failure_ && home_.now() < next_load_) co_await home_.sleep_until(next_load_);
    const auto loaded = co_await load_keys();
    if (!loaded) co_return std::unexpected(loaded.error());
    verified = co_await verify(parsed);
  }
  if (!verified) co_return fail(errc::sasl_authentication_failed, verified.error().message);
  co_return check_claims(parsed, settings_.claims, home_.wall_ms());
}

}  // namespace moldau::security::oauth
