#include "admin/console/oidc.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/console/json.hpp"
#include "core/security/oauth/jwt.hpp"
#include "core/security/oauth/token_source.hpp"
#include "core/security/oauth/url.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "core/values/base64.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::console {
namespace {

namespace oauth = security::oauth;

std::string_view without_final_slash(std::string_view url) {
  return url.ends_with('/') ? url.substr(0, url.size() - 1) : url;
}

rt::task<result<http::response>> ask_provider(rt::world& home, const oidc_options& provider, std::string url,
                                              http::outgoing_request request) {
  auto parsed = oauth::parse_url(url);
  if (!parsed || parsed->scheme == oauth::url_scheme::file) {
    co_return fail(errc::malformed, fmt::format("The identity provider's address {:?} isn't valid.", url));
  }
  auto response = co_await oauth::fetch(home, *parsed, std::move(request), provider.http);
  if (response) co_return response;
  co_return fail(errc::network_exception,
                 fmt::format("The identity provider at {} failed: {}", parsed->shown, response.error().message));
}

/// One of the addresses in the provider's discovery document.
rt::task<result<std::string>> discover_endpoint(rt::world& home, const oidc_options& provider, std::string name) {
  const std::string url = fmt::format("{}/.well-known/openid-configuration", without_final_slash(provider.issuer));
  MOLDAU_CO_TRY_ASSIGN(const http::response response, co_await ask_provider(home, provider, url, {}));
  const json document = json::parse(response.body, nullptr, false);
  std::string endpoint = text_member(document, name);
  const auto parsed = oauth::parse_url(endpoint);
  if (response.status != 200 || !parsed || parsed->scheme == oauth::url_scheme::file) {
    co_return fail(errc::malformed, fmt::format("{} names no {} (HTTP status {}).", url, name, response.status));
  }
  if (const std::string issuer = text_member(document, "issuer");
      without_final_slash(issuer) != without_final_slash(provider.issuer)) {
    co_return fail(errc::malformed, fmt::format("{} names another issuer, {:?}.", url, issuer));
  }
  co_return endpoint;
}

rt::task<result<oidc_tokens>> request_tokens(rt::world& home, const oidc_options& provider, std::string form) {
  MOLDAU_CO_TRY_ASSIGN(std::string endpoint, co_await discover_endpoint(home, provider, "token_endpoint"));
  http::outgoing_request request{.verb = http::method::post,
                                 .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
                                 .body = std::move(form)};
  const std::string client_id = values::percent_encode(provider.client_id);
  if (provider.client_secret.empty()) {
    request.body += "&client_id=" + client_id;
  } else {
    request.headers.push_back(
        security::basic_authorization(client_id + ":" + values::percent_encode(provider.client_secret)));
  }
  MOLDAU_CO_TRY_ASSIGN(const http::response response,
                       co_await ask_provider(home, provider, std::move(endpoint), std::move(request)));
  const auto parsed = oauth::parse_token_response(response.status, response.body, home.wall_ms());
  if (!parsed) co_return fail(parsed.error().code, "The identity provider gave no token: " + parsed.error().message);
  const json body = json::parse(response.body, nullptr, false);
  oidc_tokens out{.token = provider.uses_id_token ? text_member(body, "id_token") : parsed->value,
                  .refresh_token = text_member(body, "refresh_token")};
  const auto expiry_ms = oauth::unverified_expiry_ms(out.token);
  if (!expiry_ms) {
    co_return fail(errc::sasl_authentication_failed,
                   "The identity provider's token isn't a JWT with an expiry: set audience, or token=id.");
  }
  out.expires_at_ms = *expiry_ms;
  co_return out;
}

}  // namespace

std::string oidc_attempt::challenge() const {
  std::string out =
      values::to_base64(as_bytes(security::sasl::digest(security::sasl::mechanism::scram_sha_256, verifier)));
  std::ranges::replace(out, '+', '-');
  std::ranges::replace(out, '/', '_');
  std::erase(out, '=');
  return out;
}

rt::task<result<std::string>> authorization_url(rt::world& home, const oidc_options& provider, oidc_attempt attempt) {
  MOLDAU_CO_TRY_ASSIGN(const std::string endpoint,
                       co_await discover_endpoint(home, provider, "authorization_endpoint"));
  co_return fmt::format(
      "{0}{1}response_type=code&client_id={2}&redirect_uri={3}&scope={4}&state={5}&code_challenge={5}"
      "&code_challenge_method=S256{6}",
      endpoint, endpoint.contains('?') ? '&' : '?', values::percent_encode(provider.client_id),
      values::percent_encode(attempt.redirect_url), values::percent_encode(provider.scope), attempt.challenge(),
      provider.audience.empty() ? "" : "&audience=" + values::percent_encode(provider.audience));
}

rt::task<result<oidc_tokens>> redeem_code(rt::world& home, const oidc_options& provider, oidc_attempt attempt,
                                          std::string code) {
  return request_tokens(home, provider,
                        fmt::format("grant_type=authorization_code&code={}&redirect_uri={}&code_verifier={}",
                                    values::percent_encode(code), values::percent_encode(attempt.redirect_url),
                                    values::percent_encode(attempt.verifier)));
}

rt::task<result<oidc_tokens>> refresh_tokens(rt::world& home, const oidc_options& provider, std::string refresh_token) {
  const std::string form = "grant_type=refresh_token&refresh_token=" + values::percent_encode(refresh_token);
  MOLDAU_CO_TRY_ASSIGN(oidc_tokens out, co_await request_tokens(home, provider, form));
  if (out.refresh_token.empty()) out.refresh_token = std::move(refresh_token);
  co_return out;
}

result<std::string> user_in_token(const oidc_options& provider, std::string_view token) {
  MOLDAU_TRY_ASSIGN(const oauth::jwt parsed, oauth::parse_jwt(token));
  std::string name = text_member(json::parse(parsed.claims, nullptr, false), provider.user_claim);
  if (!name.empty()) return name;
  return fail(errc::sasl_authentication_failed, fmt::format("The token has no claim '{}'.", provider.user_claim));
}

}  // namespace moldau::console
