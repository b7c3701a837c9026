#include "admin/console/sessions.hpp"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>
#include <vector>

#include "core/rt/event.hpp"
#include "core/security/sasl/scram_keys.hpp"

namespace moldau::console {
namespace {

constexpr std::chrono::hours session_lifetime{12};
constexpr std::chrono::hours session_idle_max{2};
constexpr std::chrono::minutes sampling_idle_max{10};
constexpr std::chrono::seconds password_check_interval{60};
constexpr std::chrono::seconds renewal_retry_interval{5};
constexpr std::ptrdiff_t sessions_per_user_max = 8;

std::unexpected<error> session_ended() {
  return fail(errc::sasl_authentication_failed, "You are not logged in.");
}

/// The token that the clients' threads read while the core replaces it.
struct shared_token {
  std::mutex guard;
  client::oauth_token value;

  client::oauth_token get() {
    const std::scoped_lock held(guard);
    return value;
  }
};

}  // namespace

struct sessions::session {
  std::string user;
  client::sasl_mechanism mechanism = client::sasl_mechanism::oauthbearer;
  std::string password;
  std::shared_ptr<shared_token> token;
  std::string refresh_token;

  rt::time_point began;
  rt::time_point used;
  rt::time_point renew_at;
  bool is_renewing = false;
  rt::event renewed;
  /// Null while the session is idle.
  std::shared_ptr<workspace> active;

  void take_tokens(oidc_tokens tokens, const rt::world& home) {
    const std::int64_t left_ms = std::clamp<std::int64_t>(tokens.expires_at_ms - home.wall_ms(), 0, 86'400'000);
    renew_at = home.now() + std::chrono::milliseconds(left_ms / 2);
    refresh_token = std::move(tokens.refresh_token);
    const std::scoped_lock held(token->guard);
    token->value = {.value = std::move(tokens.token), .expires_at_ms = tokens.expires_at_ms};
  }
  [[nodiscard]] bool has_expired_token(const rt::world& home) const {
    return token != nullptr && token->get().expires_at_ms <= home.wall_ms();
  }
  void stop_sampling() {
    if (const auto stopped = std::exchange(active, nullptr)) stopped->stop();
  }
};

sessions::sessions(rt::world& home, const options& chosen) : home_(home), options_(chosen) {}

std::string sessions::key_of(const std::string& id) {
  return security::sasl::digest(security::sasl::mechanism::scram_sha_256, id);
}

options sessions::options_for(const std::shared_ptr<session>& of) const {
  options out = options_;
  for (const auto& [key, other] : all_) {
    const auto sample = other->active != nullptr ? other->active->cluster().current() : nullptr;
    if (sample != nullptr) out = add_bootstrap_servers(std::move(out), *sample);
  }
  client::security_options& security = out.consumer.client.security;
  std::erase_if(security.properties, [](const auto& one) { return one.first.starts_with("sasl."); });
  security.mechanism = of->mechanism;
  if (of->token != nullptr) {
    security.token_provider = [token = of->token]() -> result<client::oauth_token> { return token->get(); };
  } else {
    security.username = of->user;
    security.password = of->password;
  }
  if (!options_.login.registry) return out;
  out.registry = [given = *options_.login.registry, token = of->token, basic = of->user + ":" + of->password] {
    schema::registry_client::properties with_login = given;
    with_login[token != nullptr ? "bearer.auth.token" : "basic.auth.user.info"] =
        token != nullptr ? token->get().value : basic;
    auto made = schema::registry_client::make(with_login);
    return made ? std::optional(*std::move(made)) : std::nullopt;
  };
  return out;
}

rt::task<result<void>> sessions::verify(std::shared_ptr<session> of) {
  const client::client_options chosen = options_for(of).consumer.client;
  // A new connection, because the cluster leaves open ones alone when a password changes.
  co_return co_await home_.offload([&]() -> result<void> {
    MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(chosen));
    MOLDAU_TRY(admin.describe_cluster().get());
    return {};
  });
}

rt::task<result<std::string>> sessions::log_in(std::string user, std::string password) {
  const auto wrong = fail(errc::sasl_authentication_failed, "The user name or password is wrong.");
  if (user.empty() || password.empty() || user.contains('\0') || password.contains('\0')) co_return wrong;
  const auto added = std::make_shared<session>();
  added->user = std::move(user);
  added->password = std::move(password);
  added->renew_at = home_.now() + password_check_interval;
  std::optional<error> unsupported;
  bool was_refused = false;
  for (const client::sasl_mechanism mechanism : options_.login.password_mechanisms) {
    added->mechanism = mechanism;
    const auto verified = co_await verify(added);
    if (verified) co_return add(added);
    if (verified.error().code == errc::unsupported_sasl_mechanism) {
      unsupported = verified.error();
    } else if (verified.error().code == errc::sasl_authentication_failed) {
      was_refused = true;
    } else if (!was_refused) {
      co_return std::unexpected(verified.error());
    }
  }
  co_return was_refused || !unsupported ? wrong : std::unexpected(*unsupported);
}

rt::task<result<std::string>> sessions::log_in(oidc_tokens tokens) {
  const auto added = std::make_shared<session>();
  MOLDAU_CO_TRY_ASSIGN(added->user, user_in_token(*options_.login.oidc, tokens.token));
  added->token = std::make_shared<shared_token>();
  added->take_tokens(std::move(tokens), home_);
  const auto verified = co_await verify(added);
  if (verified) co_return add(added);
  co_return fail(verified.error().code, "The cluster didn't accept the token: " + verified.error().message);
}

result<std::string> sessions::add(std::shared_ptr<session> verified) {
  if (is_stopping_) return fail(errc::closed, "The console is stopping.");
  const auto is_own = [&](const auto& one) { return one.second->user == verified->user; };
  const bool replaces_own = std::ranges::count_if(all_, is_own) >= sessions_per_user_max;
  if (replaces_own || all_.size() >= count_max) {
    const auto rank = [&](const auto& one) { return std::pair(replaces_own && !is_own(one), one.second->used); };
    remove(std::string(std::ranges::min_element(all_, {}, rank)->first));
  }
  verified->began = verified->used = home_.now();
  const std::string id = security::sasl::random_text(home_);
  all_[key_of(id)] = std::move(verified);
  return id;
}

void sessions::remove(const std::string& key) {
  if (auto ended = all_.extract(key)) ended.mapped()->stop_sampling();
}

void sessions::log_out(const std::string& id) {
  remove(key_of(id));
}

std::string sessions::user_of(const std::string& id) const {
  const auto found = all_.find(key_of(id));
  return found == all_.end() ? std::string() : found->second->user;
}

rt::task<result<void>> sessions::renew(std::shared_ptr<session> of) {
  if (of->token == nullptr) {
    of->renew_at = home_.now() + password_check_interval;
    co_return co_await verify(of);
  }
  of->renew_at = home_.now() + renewal_retry_interval;
  if (of->refresh_token.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(oidc_tokens tokens, co_await refresh_tokens(home_, *options_.login.oidc, of->refresh_token));
  if (user_in_token(*options_.login.oidc, tokens.token) != of->user) co_return session_ended();
  // Its clients have been refused since the expiry.
  if (of->has_expired_token(home_)) of->stop_sampling();
  of->take_tokens(std::move(tokens), home_);
  co_return result<void>();
}

rt::task<void> sessions::renew_or_end(std::string key, std::shared_ptr<session> of) {
  // An outage of the cluster or of the provider logs nobody out.
  const auto renewed = co_await renew(of);
  if (!renewed && renewed.error().code == errc::sasl_authentication_failed) remove(key);
  of->is_renewing = false;
  of->renewed.notify_all();
}

rt::task<result<std::shared_ptr<workspace>>> sessions::use(std::string id) {
  const std::string key = key_of(id);
  if (!all_.contains(key)) co_return session_ended();
  const std::shared_ptr<session> own = all_.at(key);
  own->used = home_.now();
  if (!own->is_renewing && home_.now() >= own->renew_at) {
    own->is_renewing = true;
    sampling_.spawn(renew_or_end(key, own));
  }
  while (own->is_renewing && (own->token == nullptr || own->has_expired_token(home_))) co_await own->renewed.wait();
  if (own->has_expired_token(home_)) remove(key);
  if (!all_.contains(key)) co_return session_ended();
  if (own->active == nullptr) {
    MOLDAU_CO_TRY_ASSIGN(own->active, workspace::make(home_, options_for(own), own->user));
    sampling_.spawn(workspace::run(own->active));
  }
  co_return own->active;
}

void sessions::start() {
  // Posted, because `sweep` replaces the timer that would be calling it.
  sweep_timer_ = home_.post_at(home_.now() + std::chrono::seconds(30), [this] { home_.post([this] { sweep(); }); });
}

void sessions::sweep() {
  std::vector<std::string> ended;
  for (const auto& [key, one] : all_) {
    const rt::duration idle = home_.now() - one->used;
    if (idle > session_idle_max || home_.now() - one->began > session_lifetime) ended.push_back(key);
    if (idle > sampling_idle_max || one->has_expired_token(home_)) one->stop_sampling();
  }
  for (const std::string& key : ended) remove(key);
  if (!is_stopping_) start();
}

rt::task<void> sessions::stop() {
  is_stopping_ = true;
  sweep_timer_.reset();
  for (const auto& [key, one] : std::exchange(all_, {})) one->stop_sampling();
  co_await sampling_.drained();
}

}  // namespace moldau::console
