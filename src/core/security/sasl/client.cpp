#include "core/security/sasl/client.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <utility>

#include "core/base/assert.hpp"
#include "core/security/oauth/token_source.hpp"
#include "core/security/sasl/gssapi.hpp"
#include "core/security/sasl/messages.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "core/values/base64.hpp"

namespace moldau::security::sasl {
namespace {

using next_message = result<std::optional<std::string>>;

/// Bounds the work that a server can demand, at about a second.
constexpr std::int32_t client_iterations_max = 1'000'000;

class shared_login final : public login, public std::enable_shared_from_this<shared_login> {
 public:
  shared_login(rt::world& on, client_settings chosen) : home(on), settings(std::move(chosen)) {
    if (settings.mechanism == sasl::mechanism::oauthbearer) {
      tokens = std::make_shared<oauth::token_source>(home, settings.oauth);
    }
  }

  [[nodiscard]] sasl::mechanism mechanism() const override { return settings.mechanism; }
  [[nodiscard]] std::unique_ptr<client_exchange> start(std::string_view host) override;
  void close() override {
    if (tokens) tokens->close();
  }

  rt::task<std::string> salted_password(std::string salt, std::int32_t iterations) {
    if (iterations == cached_iterations_ && salt == cached_salt_) co_return cached_password_;
    const auto derive = [&] { return salt_password(settings.mechanism, settings.password, salt, iterations); };
    std::string derived = co_await home.offload(derive);
    cached_password_ = derived;
    cached_salt_ = salt;
    cached_iterations_ = iterations;
    co_return derived;
  }

  rt::world& home;
  const client_settings settings;
  std::shared_ptr<oauth::token_source> tokens;

 private:
  std::string cached_salt_;
  std::int32_t cached_iterations_ = 0;
  std::string cached_password_;
};

class plain_client final : public client_exchange {
 public:
  explicit plain_client(std::shared_ptr<shared_login> owner) : login_(std::move(owner)) {}

  rt::task<next_message> step(std::string /*received*/) override {
    if (std::exchange(sent_, true)) co_return std::nullopt;
    co_return '\0' + login_->settings.username + '\0' + login_->settings.password;
  }

 private:
  std::shared_ptr<shared_login> login_;
  bool sent_ = false;
};

class scram_client final : public client_exchange {
 public:
  explicit scram_client(std::shared_ptr<shared_login> owner) : login_(std::move(owner)) {}

  rt::task<next_message> step(std::string received) override {
    const state before = std::exchange(state_, state::ended);
    MOLDAU_ASSERT(before != state::ended);
    if (before == state::initial) co_return first_message();
    if (before == state::sent_final) co_return check_signature(received);
    co_return co_await final_message(std::move(received));
  }

 private:
  enum class state : unsigned char { initial, sent_first, sent_final, ended };

  [[nodiscard]] std::unexpected<error> refuse(std::string_view why) const {
    return fail(errc::sasl_authentication_failed, fmt::format("{}: {}", name(login_->mechanism()), why));
  }

  next_message first_message() {
    nonce_ = random_text(login_->home);
    first_bare_ = fmt::format("n={},r={}", escape_name(login_->settings.username), nonce_);
    state_ = state::sent_first;
    return "n,," + first_bare_;
  }

  rt::task<next_message> final_message(std::string received) {
    const auto challenge = parse_server_first(received);
    if (!challenge) co_return refuse("the server's first message is malformed");
    if (!challenge->nonce.starts_with(nonce_) || challenge->nonce == nonce_) {
      co_return refuse("the server's nonce doesn't extend the client's");
    }
    if (challenge->iterations < scram_iterations_min || challenge->iterations > client_iterations_max) {
      co_return refuse(fmt::format("the server asks for {} iterations, outside {} to {}", challenge->iterations,
                                   scram_iterations_min, client_iterations_max));
    }
    const std::string salted = co_await login_->salted_password(challenge->salt, challenge->iterations);
    const sasl::mechanism of = login_->mechanism();
    const std::string without_proof = "c=biws,r=" + challenge->nonce;
    const std::string signed_text = fmt::format("{},{},{}", first_bare_, received, without_proof);
    const std::string client_key = hmac(of, salted, "Client Key");
    const std::string proof = exclusive_or(client_key, hmac(of, digest(of, client_key), signed_text));
    server_signature_ = hmac(of, hmac(of, salted, "Server Key"), signed_text);
    state_ = state::sent_final;
    co_return without_proof + ",p=" + values::to_base64(as_bytes(proof));
  }

  [[nodiscard]] next_message check_signature(std::string_view received) const {
    if (received.starts_with("e=")) return refuse("the server refused the login: " + printable(received.substr(2)));
    const auto signature = parse_server_final(received);
    if (!signature || !secrets_equal(*signature, server_signature_)) {
      return refuse("the server's signature is wrong, so it doesn't know this user's password");
    }
    return std::nullopt;
  }

  std::shared_ptr<shared_login> login_;
  state state_ = state::initial;
  std::string nonce_;
  std::string first_bare_;
  std::string server_signature_;
};

class bearer_client final : public client_exchange {
 public:
  explicit bearer_client(std::shared_ptr<shared_login> owner) : login_(std::move(owner)) {}

  rt::task<next_message> step(std::string received) override {
    if (!rejection_.empty()) {
      co_return fail(errc::sasl_authentication_failed, "OAUTHBEARER: the server rejected the token: " + rejection_);
    }
    if (token_.empty()) co_return co_await first_message();
    if (received.empty()) co_return std::nullopt;
    // RFC 7628: the client acknowledges the server's error, and then the server fails the exchange.
    rejection_ = printable(received);
    login_->tokens->discard(token_);
    co_return std::string(1, '\1');
  }

 private:
  rt::task<next_message> first_message() {
    auto current = co_await login_->tokens->get();
    if (!current) co_return std::unexpected(std::move(current).error());
    token_ = current->value;
    std::string out = "n,,\1auth=Bearer " + token_ + '\1';
    for (const auto& [key, value] : current->extensions) out += fmt::format("{}={}\1", key, value);
    co_return out + '\1';
  }

  std::shared_ptr<shared_login> login_;
  std::string token_;
  std::string rejection_;
};

std::unique_ptr<client_exchange> shared_login::start(std::string_view /*host*/) {
  if (is_scram(settings.mechanism)) return std::make_unique<scram_client>(shared_from_this());
  if (tokens) return std::make_unique<bearer_client>(shared_from_this());
  return std::make_unique<plain_client>(shared_from_this());
}

}  // namespace

result<std::shared_ptr<login>> login::create(rt::world& home, client_settings settings) {
  MOLDAU_TRY(check(settings));
  if (settings.mechanism == sasl::mechanism::gssapi) return make_gssapi_login(home, std::move(settings.kerberos));
  return std::make_shared<shared_login>(home, std::move(settings));
}

}  // namespace moldau::security::sasl
