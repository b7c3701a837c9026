#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/security/oauth/jwt.hpp"
#include "core/security/oauth/key_set.hpp"
#include "core/security/oauth/url.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::oauth {

/// Kafka's `sasl.oauthbearer.jwks.endpoint.*`, and the rules for claims.
struct validator_settings {
  url jwks;
  http_settings http;
  std::int64_t refresh_ms = 3'600'000;
  std::int64_t retry_backoff_ms = 100;
  std::int64_t retry_backoff_max_ms = 10'000;
  claim_rules claims;
};

/// Validates tokens against an identity provider's keys. It loads them again when they are older than `refresh_ms`, and
/// when a token names an unknown key, at most once a second. While the provider is down, the last keys stay in use.
/// Belongs to one core, and must be owned by a `shared_ptr`.
class validator : public std::enable_shared_from_this<validator> {
 public:
  validator(rt::world& home, validator_settings settings);

  /// Loads the keys now, so that a wrong address shows at the start.
  [[nodiscard]] rt::task<result<void>> load_keys();
  /// Errors: `sasl_authentication_failed` for a bad token; any other if there are no keys.
  [[nodiscard]] rt::task<result<token_owner>> validate(std::string token);
  /// Ends all waits for keys.
  void close();

 private:
  void start_loading();
  static rt::task<void> load(std::shared_ptr<validator> self);
  rt::task<result<void>> verify(const jwt& token);

  rt::world& home_;
  const validator_settings settings_;
  std::shared_ptr<const key_set> keys_;
  /// The last load's error; none if it succeeded.
  std::optional<error> failure_;
  rt::time_point stale_at_{};
  rt::time_point next_load_{};
  std::int64_t backoff_ms_ = 0;
  bool is_loading_ = false;
  bool is_closed_ = false;
  rt::event loaded_;
};

}  // namespace moldau::security::oauth
