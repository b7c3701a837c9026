// SASL messages, JAAS configurations, tokens, key sets, URLs and principal mapping rules: any text is parsed or
// refused, and what is parsed keeps its promises.

#include <string>
#include <string_view>

#include "core/security/oauth/jwt.hpp"
#include "core/security/oauth/key_set.hpp"
#include "core/security/oauth/token_source.hpp"
#include "core/security/oauth/url.hpp"
#include "core/security/sasl/client_settings.hpp"
#include "core/security/sasl/jaas.hpp"
#include "core/security/sasl/messages.hpp"
#include "fuzz.hpp"
#include "server/broker/authentication/principal_mapper.hpp"

namespace {

namespace oauth = moldau::security::oauth;
namespace sasl = moldau::security::sasl;

void check_messages(std::string_view text) {
  if (const auto plain = sasl::parse_plain(text)) {
    MOLDAU_ASSERT(plain->authorization_id + '\0' + plain->username + '\0' + plain->password == text);
  }
  if (const auto first = sasl::parse_client_first(text)) {
    MOLDAU_ASSERT(first->header + first->bare == text);
    MOLDAU_ASSERT(first->bare.starts_with("n=" + sasl::escape_name(first->username) + ",r=" + first->nonce));
  }
  if (const auto last = sasl::parse_client_final(text)) MOLDAU_ASSERT(text.starts_with(last->without_proof + ",p="));
  if (const auto first = sasl::parse_server_first(text)) MOLDAU_ASSERT(!first->nonce.empty());
  if (const auto bearer = sasl::parse_bearer(text)) MOLDAU_ASSERT(text.contains(bearer->token + '\1'));
  static_cast<void>(sasl::parse_server_final(text));
}

void check_jaas(std::string_view text) {
  if (const auto entries = sasl::parse_jaas_entries(text)) {
    const auto again = sasl::parse_jaas_entries(sasl::to_string(entries->front()));
    MOLDAU_ASSERT(again && again->front() == entries->front());
  }
  static_cast<void>(sasl::parse_jaas_file(text));
  static_cast<void>(sasl::read_client_settings({{"sasl.mechanism", "OAUTHBEARER"},
                                                {"sasl.jaas.config", std::string(text)},
                                                {"sasl.oauthbearer.extensions", std::string(text)}}));
}

void check_tokens(std::string_view text) {
  static const auto ed25519 = oauth::key_set::parse(
      R"({"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]})");
  if (const auto token = oauth::parse_jwt(text)) MOLDAU_ASSERT(!ed25519->verify(*token));
  if (const auto keys = oauth::key_set::parse(text)) {
    for (const char* algorithm : {"RS256", "PS512", "ES256", "none"}) {
      MOLDAU_ASSERT(!keys->verify({.algorithm = algorithm, .signed_text = "a.b", .signature = std::string(64, 'x')}));
    }
  }
  if (const auto owner =
          oauth::check_claims({.claims = std::string(text)}, {.expected_audience = {"kafka"}}, 1'000'000)) {
    MOLDAU_ASSERT(!owner->name.empty() && owner->expires_at_ms > 1'000'000);
  }
  if (const auto token = oauth::parse_token_response(200, text, 1'000'000)) MOLDAU_ASSERT(!token->value.empty());
  if (const auto url = oauth::parse_url(text); url && url->scheme != oauth::url_scheme::file) {
    MOLDAU_ASSERT(url->path.starts_with('/') && url->path.find_first_of(" \r\n") == std::string::npos);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  check_messages(text);
  check_jaas(text);
  check_tokens(text);
  if (const auto rules = moldau::broker::principal_mapper::parse(text)) static_cast<void>(rules->user_of("CN=a,O=b/c"));
  return 0;
}
