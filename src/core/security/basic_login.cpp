#include "core/security/basic_login.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "core/rt/event.hpp"
#include "core/security/login_throttle.hpp"
#include "core/security/password_hash.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "core/values/base64.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::security {
namespace {

/// "name:password"; empty if the request has none.
std::string basic_credentials(const http::request& request) {
  constexpr std::string_view scheme = "basic ";
  std::string_view header = request.header("Authorization").value_or("");
  if (!values::equal_ignoring_case(header.substr(0, scheme.size()), scheme)) return {};
  header.remove_prefix(scheme.size());
  while (header.starts_with(' ')) header.remove_prefix(1);
  std::string given = values::from_base64(header).value_or("");
  return given.contains(':') ? given : std::string();
}

http::login_refusal wrong_login(std::string known_user = {}) {
  return {.message = "The user name or password is wrong or missing",
          .headers = {{"WWW-Authenticate", R"(Basic realm="moldau", charset="UTF-8")"}},
          .user = std::move(known_user)};
}

http::login_refusal throttled_login(rt::duration delay) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(delay).count();
  return {.status = 429,
          .message = fmt::format("Too many logins from this address have failed; retry in {} s", seconds),
          .headers = {{"Retry-After", std::to_string(seconds)}}};
}

class basic_login_state {
 public:
  basic_login_state(rt::world& world, const basic_users& users, std::function<bool(const http::request&)> is_exempt,
                    password_store store = {})
      : world_(world), is_exempt_(std::move(is_exempt)), store_(std::move(store)) {
    std::map<std::string, std::string> latest;
    for (const auto& [name, secret] : users) {
      latest[name] = secret;
      key_ = digest_of(secret);
    }
    if (store_) key_ = digest_of(sasl::random_text(world));
    for (const auto& [name, secret] : latest) {
      names_.insert(name);
      if (resembles_password_hash(secret)) {
        hashes_.emplace(name, secret);
      } else if (!secret.empty()) {
        accepted_.insert(digest_of(fmt::format("{}:{}", name, secret)));
      }
    }
  }

  rt::task<std::optional<http::login_refusal>> check(http::request& head, std::string address) {
    if (is_exempt_ && is_exempt_(head)) co_return std::nullopt;
    const std::string credentials = basic_credentials(head);
    if (credentials.empty()) co_return wrong_login();
    const std::string name = credentials.substr(0, credentials.find(':'));
    // One hash at a time: the workers have other jobs, and parallel guesses must see each other's failures.
    while (is_hashing_) co_await hashed_.wait();
    const stored_password stored = store_ && !names_.contains(name) ? store_(name) : stored_password();
    // With the version in it, earlier verdicts end when the password changes.
    const std::string digest = digest_of(credentials) + stored.version;
    // An unknown name isn't logged: it may be a password in the wrong field.
    const std::string known_user = names_.contains(name) || stored.is_known ? name : "";
    if (throttle_.has_failed_before(address, digest)) co_return wrong_login(known_user);
    // A correct password is refused too, or the responses would still tell a guesser which one it is.
    const rt::duration delay = throttle_.delay(address, world_.now());
    if (delay > rt::duration::zero()) co_return throttled_login(delay);
    bool is_correct = accepted_.contains(digest);
    if (!is_correct && (stored.matches || !hashes_.empty())) {
      is_hashing_ = true;
      is_correct = co_await world_.offload([&] {
        return stored.matches ? stored.matches(credentials.substr(name.size() + 1)) : matches_a_hash(credentials);
      });
      is_hashing_ = false;
    }
    if (is_correct) {
      accepted_.insert(digest);
    } else {
      record_failure(address, digest);
    }
    hashed_.notify_all();
    if (!is_correct) co_return wrong_login(known_user);
    head.user = name;
    co_return std::nullopt;
  }

 private:
  /// Keyed by the users' secrets, so the time of a lookup tells a client nothing.
  [[nodiscard]] std::string digest_of(std::string_view text) const {
    return sasl::hmac(sasl::mechanism::scram_sha_256, key_, text);
  }

  /// An unknown user takes as long as a wrong password.
  [[nodiscard]] bool matches_a_hash(const std::string& credentials) const {
    const std::size_t colon = credentials.find(':');
    const auto own = hashes_.find(credentials.substr(0, colon));
    const bool is_known = own != hashes_.end();
    return matches_password_hash(credentials.substr(colon + 1), (is_known ? own : hashes_.begin())->second) && is_known;
  }

  void record_failure(const std::string& address, const std::string& digest) {
    const rt::time_point now = world_.now();
    throttle_.record_failure(address, digest, now);
    if (throttle_.delay(address, now) == rt::duration::zero() || now < next_warning_) return;
    next_warning_ = now + std::chrono::minutes(1);
    world_.log().named("http").warn("throttling logins from {}: too many have failed", address);
  }

  rt::world& world_;
  std::function<bool(const http::request&)> is_exempt_;
  password_store store_;
  std::set<std::string> names_;
  std::string key_;
  /// By user name.
  std::map<std::string, std::string> hashes_;
  /// Digests of the correct credentials. Those of a hashed password are added at its first login.
  std::set<std::string> accepted_;
  login_throttle throttle_;
  rt::time_point next_warning_ = {};
  bool is_hashing_ = false;
  rt::event hashed_;
};

}  // namespace

result<void> check_password_hashes(const basic_users& users) {
  for (const auto& [name, secret] : users) {
    if (!resembles_password_hash(secret) || is_password_hash(secret)) continue;
    return fail(errc::invalid_config,
                fmt::format("the password of '{}' looks like a damaged or unsupported hash: make one with "
                            "`openssl passwd -6`",
                            name));
  }
  return {};
}

http::login_check basic_login(rt::world& world, const basic_users& users,
                              std::function<bool(const http::request&)> is_exempt) {
  if (users.empty()) return {};
  return [state = std::make_shared<basic_login_state>(world, users, std::move(is_exempt))](
             http::request& head, std::string address) { return state->check(head, std::move(address)); };
}

http::login_check basic_login_with(rt::world& world, const basic_users& users, password_store store) {
  return [state = std::make_shared<basic_login_state>(world, users, nullptr, std::move(store))](
             http::request& head, std::string address) { return state->check(head, std::move(address)); };
}

}  // namespace moldau::security
