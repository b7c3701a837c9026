#include "core/security/oauth/jwt.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/security/oauth/json_fields.hpp"
#include "core/security/sasl/messages.hpp"
#include "core/values/base64.hpp"

namespace moldau::security::oauth {
namespace {

constexpr std::size_t token_bytes_max = 64 * 1024;

std::unexpected<error> reject_token(std::string why) {
  return fail(errc::sasl_authentication_failed, std::move(why));
}

result<void> check_audience(const nlohmann::json& claims, const std::vector<std::string>& expected) {
  const auto audience = claims.find("aud");
  if (expected.empty()) {
    if (audience == claims.end()) return {};
    return reject_token("the token names an audience, but the server has no sasl.oauthbearer.expected.audience");
  }
  const auto is_expected = [&](const nlohmann::json& one) {
    return one.is_string() && std::ranges::count(expected, one.get_ref<const std::string&>()) > 0;
  };
  if (audience != claims.end()) {
    if (is_expected(*audience)) return {};
    if (audience->is_array() && std::any_of(audience->begin(), audience->end(), is_expected)) return {};
  }
  return reject_token("the token's audience isn't one of sasl.oauthbearer.expected.audience");
}

}  // namespace

std::optional<std::string> from_base64url(std::string_view text) {
  if (text.find_first_of("+/") != std::string_view::npos) return std::nullopt;
  std::string standard(text);
  std::ranges::replace(standard, '-', '+');
  std::ranges::replace(standard, '_', '/');
  return values::from_base64(standard);
}

result<jwt> parse_jwt(std::string_view text) {
  if (text.size() > token_bytes_max) return reject_token(fmt::format("the token exceeds {} bytes", token_bytes_max));
  if (std::ranges::count(text, '.') != 2) return reject_token("the token isn't a signed JWT");
  const std::size_t first = text.find('.');
  const std::size_t second = text.rfind('.');
  const auto header_text = from_base64url(text.substr(0, first));
  auto claims = from_base64url(text.substr(first + 1, second - first - 1));
  auto signature = from_base64url(text.substr(second + 1));
  if (!header_text || !claims || !signature) return reject_token("the token isn't a signed JWT");
  const auto header = nlohmann::json::parse(*header_text, nullptr, false);
  if (!header.is_object()) return reject_token("the token's header isn't a JSON object");
  if (header.contains("crit"))
    return reject_token("the token's header has critical extensions, which aren't supported");
  return jwt{.algorithm = text_field(header, "alg"),
             .key_id = text_field(header, "kid"),
             .signed_text = std::string(text.substr(0, second)),
             .signature = *std::move(signature),
             .claims = *std::move(claims)};
}

result<token_owner> check_claims(const jwt& verified, const claim_rules& rules, std::int64_t now_ms) {
  const auto claims = nlohmann::json::parse(verified.claims, nullptr, false);
  if (!claims.is_object()) return reject_token("the token's claims aren't a JSON object");
  const std::int64_t skew_ms = rules.clock_skew_seconds * 1000;
  const auto expires_at_ms = seconds_field_ms(claims, "exp");
  if (!expires_at_ms) return reject_token("the token has no expiry time (exp)");
  if (now_ms >= *expires_at_ms + skew_ms) {
    return reject_token(fmt::format("the token expired {} s ago", (now_ms - *expires_at_ms) / 1000));
  }
  if (claims.contains("nbf")) {
    const auto start_ms = seconds_field_ms(claims, "nbf");
    if (!start_ms || now_ms + skew_ms < *start_ms) return reject_token("the token isn't valid yet (nbf)");
  }
  if (const std::string issuer = text_field(claims, "iss");
      !rules.expected_issuer.empty() && issuer != rules.expected_issuer) {
    return reject_token(
        fmt::format("the token's issuer '{}' isn't sasl.oauthbearer.expected.issuer", sasl::printable(issuer)));
  }
  MOLDAU_TRY(check_audience(claims, rules.expected_audience));
  std::string name = text_field(claims, rules.sub_claim_name);
  if (name.empty())
    return reject_token(fmt::format("the token has no claim '{}' to name its user", rules.sub_claim_name));
  // A token that only the allowed skew saves gets a session for the rest of that allowance.
  return token_owner{.name = std::move(name),
                     .expires_at_ms = *expires_at_ms + (now_ms >= *expires_at_ms ? skew_ms : 0)};
}

std::optional<std::int64_t> unverified_expiry_ms(std::string_view text) {
  const auto parsed = parse_jwt(text);
  if (!parsed) return std::nullopt;
  return seconds_field_ms(nlohmann::json::parse(parsed->claims, nullptr, false), "exp");
}

}  // namespace moldau::security::oauth
