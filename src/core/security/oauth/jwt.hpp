#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/security/oauth/token.hpp"
#include "moldau/core/result.hpp"

/// Signed JSON Web Tokens (RFC 7519). Errors are `sasl_authentication_failed`, and never quote the token.
namespace moldau::security::oauth {

/// A token taken apart. Nothing in it is verified.
struct jwt {
  std::string algorithm;
  std::string key_id;
  std::string signed_text;
  std::string signature;
  /// JSON text.
  std::string claims;
};
[[nodiscard]] result<jwt> parse_jwt(std::string_view text);

/// Kafka's `sasl.oauthbearer.*` properties of the same names.
struct claim_rules {
  /// Empty accepts any issuer.
  std::string expected_issuer;
  /// The token must name one of these. If there are none, it must name no audience (RFC 7519, 4.1.3).
  std::vector<std::string> expected_audience;
  std::string sub_claim_name = "sub";
  std::int64_t clock_skew_seconds = 30;
};
/// Checks the claims of a token whose signature is verified.
[[nodiscard]] result<token_owner> check_claims(const jwt& verified, const claim_rules& rules, std::int64_t now_ms);

/// The `exp` claim, for a client that plans its refresh. Nothing if `text` isn't a JWT.
[[nodiscard]] std::optional<std::int64_t> unverified_expiry_ms(std::string_view text);

[[nodiscard]] std::optional<std::string> from_base64url(std::string_view text);

}  // namespace moldau::security::oauth
