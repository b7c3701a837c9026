#include "core/security/sasl/server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/security/sasl/messages.hpp"
#include "core/values/base64.hpp"

namespace moldau::security::sasl {
namespace {

/// Refuses for a cause that the client may know.
refused refuse_openly(std::string cause) {
  return {.sentence = "Authentication failed: " + cause, .cause = std::move(cause)};
}

refused refuse_credentials(std::string_view user, bool is_known) {
  // An unknown name isn't logged: it may be a password in the wrong field.
  return {.sentence = "Authentication failed: Invalid username or password",
          .cause = is_known ? fmt::format("wrong password for user '{}'", printable(user)) : "unknown user",
          .user = std::string(is_known ? user : "")};
}

refused refuse_authorization_id() {
  return refuse_openly("the authorization id differs from the user name");
}

class plain_server final : public server_exchange {
 public:
  explicit plain_server(const plain_users& users) : users_(users) {}

  rt::task<server_step> step(std::string received) override {
    auto message = parse_plain(received);
    if (!message) co_return refuse_openly("the PLAIN message is malformed");
    if (message->username.empty()) co_return refuse_openly("the user name is empty");
    if (message->password.empty()) co_return refuse_openly("the password is empty");
    const auto found = users_.find(message->username);
    const bool is_known = found != users_.end();
    const bool matches = secrets_equal(message->password, is_known ? found->second : std::string_view());
    if (!is_known || !matches) co_return refuse_credentials(message->username, is_known);
    if (!message->authorization_id.empty() && message->authorization_id != message->username) {
      co_return refuse_authorization_id();
    }
    co_return accepted{.user = std::move(message->username)};
  }

 private:
  const plain_users& users_;
};

/// A salt that stays the same for one name, and has the length and alphabet of the model's.
std::string decoy_salt(mechanism of, const scram_credential& model, std::string_view user) {
  constexpr std::string_view alphabet = "0123456789abcdefghijklmnopqrstuvwxyz";
  const std::size_t size = model.salt.empty() ? 26 : model.salt.size();
  std::string out;
  while (out.size() < size) out += hmac(of, model.server_key, fmt::format("decoy {} {}", out.size(), user));
  out.resize(size);
  if (model.salt.find_first_not_of(alphabet) == std::string::npos) {
    for (char& letter : out) letter = alphabet[static_cast<unsigned char>(letter) % alphabet.size()];
  }
  return out;
}

class scram_server final : public server_exchange {
 public:
  scram_server(rt::world& home, mechanism of, scram_finder find)
      : home_(home), mechanism_(of), find_(std::move(find)) {}

  rt::task<server_step> step(std::string received) override {
    const state before = std::exchange(state_, state::ended);
    MOLDAU_ASSERT(before != state::ended);
    co_return before == state::initial ? take_first(received) : take_final(received);
  }

 private:
  enum class state : unsigned char { initial, challenged, ended };
  /// Bounds what an unauthenticated client can make the server keep.
  static constexpr std::size_t first_message_bytes_max = 8192;

  server_step take_first(std::string_view received) {
    auto message = received.size() > first_message_bytes_max ? std::nullopt : parse_client_first(received);
    if (!message) return refuse_openly("the first SCRAM message is malformed");
    if (message->uses_delegation_token) return refuse_openly("delegation tokens aren't supported");
    if (!message->authorization_id.empty() && message->authorization_id != message->username) {
      return refuse_authorization_id();
    }
    first_ = *std::move(message);
    const scram_lookup found = find_(first_.username);
    // The decoy is computed for known users too, so that both take the same time.
    const std::string decoy = decoy_salt(mechanism_, found.credential, first_.username);
    nonce_ = first_.nonce + random_text(home_);
    challenge_ = fmt::format("r={},s={},i={}", nonce_,
                             values::to_base64(as_bytes(found.is_known ? found.credential.salt : decoy)),
                             found.credential.iterations);
    state_ = state::challenged;
    return challenge{challenge_};
  }

  server_step take_final(std::string_view received) {
    const auto message = parse_client_final(received);
    if (!message || message->proof.size() != digest_size(mechanism_) || message->header != first_.header) {
      return refuse_openly("the final SCRAM message is malformed");
    }
    // librdkafka before 2.6.1 repeats its own nonce in front. The proof covers the server's part either way.
    if (message->nonce != nonce_ && message->nonce != first_.nonce + nonce_) {
      return refuse_openly("the final SCRAM message has another nonce than the server's");
    }
    // Looked up again, so that a password that was changed or deleted meanwhile doesn't count.
    const scram_lookup found = find_(first_.username);
    const scram_credential& stored = found.credential;
    const std::string signed_text = fmt::format("{},{},{}", first_.bare, challenge_, message->without_proof);
    const std::string client_key = exclusive_or(message->proof, hmac(mechanism_, stored.stored_key, signed_text));
    const bool matches = secrets_equal(digest(mechanism_, client_key), stored.stored_key);
    if (!found.is_known || !matches) return refuse_credentials(first_.username, found.is_known);
    if (stored.iterations < scram_iterations_min) {
      return refuse_openly(fmt::format("the stored credential has fewer than {} iterations", scram_iterations_min));
    }
    return accepted{.message = "v=" + values::to_base64(as_bytes(hmac(mechanism_, stored.server_key, signed_text))),
                    .user = first_.username};
  }

  rt::world& home_;
  const mechanism mechanism_;
  const scram_finder find_;
  state state_ = state::initial;
  scram_client_first first_;
  std::string nonce_;
  std::string challenge_;
};

class bearer_server final : public server_exchange {
 public:
  explicit bearer_server(token_checker check) : check_(std::move(check)) {}

  rt::task<server_step> step(std::string received) override {
    if (rejection_) co_return *rejection_;
    auto message = parse_bearer(received);
    if (!message) co_return refuse_openly("the OAUTHBEARER message is malformed");
    auto owner = co_await check_(std::move(message->token));
    if (!owner) {
      // RFC 7628: the error goes out as a challenge, and the exchange fails when the client has acknowledged it.
      rejection_ = refuse_openly(owner.error().message);
      if (owner.error().code != errc::sasl_authentication_failed) {
        rejection_->sentence = "Authentication failed: the server can't check tokens now; its log has the cause";
      }
      co_return challenge{R"({"status":"invalid_token"})"};
    }
    if (!message->authorization_id.empty() && message->authorization_id != owner->name) {
      co_return refuse_authorization_id();
    }
    co_return accepted{.user = std::move(owner->name), .expires_at_ms = owner->expires_at_ms};
  }

 private:
  const token_checker check_;
  std::optional<refused> rejection_;
};

}  // namespace

std::unique_ptr<server_exchange> make_plain_server(const plain_users& users) {
  return std::make_unique<plain_server>(users);
}

std::unique_ptr<server_exchange> make_scram_server(rt::world& home, mechanism of, scram_finder find) {
  return std::make_unique<scram_server>(home, of, std::move(find));
}

std::unique_ptr<server_exchange> make_bearer_server(token_checker check) {
  return std::make_unique<bearer_server>(std::move(check));
}

}  // namespace moldau::security::sasl
