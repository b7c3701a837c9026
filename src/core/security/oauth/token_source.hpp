#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/security/oauth/token.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::oauth {

/// A client's current token. It is fetched when a login needs one and the last has used up its refresh window; logins
/// that come meanwhile share that fetch. Belongs to one core, and must be owned by a `shared_ptr`.
class token_source : public std::enable_shared_from_this<token_source> {
 public:
  token_source(rt::world& home, token_settings settings);

  /// If a refresh fails, the last token serves until it expires.
  /// Errors: `sasl_authentication_failed` (the provider refused), `network_exception`, `timed_out`, `closed`.
  [[nodiscard]] rt::task<result<token>> get();
  /// Forgets a token that a server has rejected.
  void discard(std::string_view value);
  /// Ends all waits, now and later, with `errc::closed`.
  void close();

 private:
  static rt::task<void> refresh(std::shared_ptr<token_source> self);
  rt::task<result<token>> obtain();
  result<void> accept(result<token> fresh);
  [[nodiscard]] std::int64_t refresh_delay_ms(std::int64_t lifetime_ms);

  rt::world& home_;
  const token_settings settings_;
  std::optional<token> current_;
  /// The last fetch's error; none if it succeeded.
  std::optional<error> failure_;
  rt::time_point next_fetch_{};
  std::int64_t backoff_ms_ = 0;
  bool is_fetching_ = false;
  bool is_closed_ = false;
  rt::event fetched_;
};

/// Reads a token endpoint's response (RFC 6749, 5.1 and 5.2). Errors: as `token_source::get`.
[[nodiscard]] result<token> parse_token_response(int status, std::string_view body, std::int64_t now_ms);

}  // namespace moldau::security::oauth
