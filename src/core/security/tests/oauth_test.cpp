#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "core/http/server.hpp"
#include "core/security/oauth/token_source.hpp"
#include "core/security/oauth/validator.hpp"
#include "core/security/tests/token_samples.hpp"
#include "core/security/tls/https.hpp"
#include "testing/certificates/certificates.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::security::oauth {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

TEST(KeySet, VerifiesEachFamilyAndNothingAltered) {
  const auto keys =
      key_set::parse(samples::key_set_of(samples::rsa_key + ",7," + samples::ec_key + "," + samples::ed25519_key))
          .value();
  for (const auto& text : {samples::rs256_token, samples::ps384_token, samples::es256_token, samples::eddsa_token}) {
    const jwt token = parse_jwt(text).value();
    EXPECT_TRUE(keys.verify(token)) << token.algorithm;
    jwt altered = token;
    altered.signed_text.back() ^= 1;
    EXPECT_EQ(keys.verify(altered).error().message, "the token's signature is wrong");
    for (const char* algorithm : {"none", "HS256", "RS512", "ES384", ""}) {
      altered = token;
      altered.algorithm = algorithm;
      EXPECT_FALSE(keys.verify(altered)) << algorithm;
    }
  }
}

TEST(KeySet, HonoursAKeysAlgorithmAndUse) {
  const auto with = [](const std::string& field) {
    return key_set::parse(samples::key_set_of("{" + field + "," + samples::rsa_key.substr(1)));
  };
  EXPECT_TRUE(with(R"("alg":"RS256")")->verify(parse_jwt(samples::rs256_token).value()));
  EXPECT_FALSE(with(R"("alg":"RS256")")->verify(parse_jwt(samples::ps384_token).value()));
  EXPECT_FALSE(with(R"("use":"enc")"));
  EXPECT_FALSE(key_set::parse(samples::key_set_of(R"({"kty":"RSA","n":"AQAB","e":"AQAB"},{"kty":"oct","k":"AQAB"})")));
}

TEST(Claims, AreCheckedForTimeIssuerAudienceAndSubject) {
  const auto verdict = [](const std::string& fields, const claim_rules& rules = {}) {
    const auto owner = check_claims({.claims = "{" + fields + "}"}, rules, 1'000'000);
    return owner ? owner->name + " " + std::to_string(owner->expires_at_ms) : owner.error().message;
  };
  const std::string good = R"("sub":"a","exp":2000)";
  EXPECT_EQ(verdict(good), "a 2000000");
  EXPECT_EQ(verdict(R"("sub":"a","exp":980)"), "a 1010000");
  EXPECT_EQ(verdict(R"("sub":"a","exp":970)"), "the token expired 30 s ago");
  EXPECT_THAT(verdict(R"("sub":"a","exp":"2000")"), HasSubstr("no expiry"));
  EXPECT_EQ(verdict(good + R"(,"nbf":1030)"), "a 2000000");
  EXPECT_THAT(verdict(good + R"(,"nbf":1031)"), HasSubstr("isn't valid yet"));
  EXPECT_THAT(verdict(good, {.expected_issuer = "i"}), HasSubstr("issuer"));
  EXPECT_EQ(verdict(good + R"(,"iss":"i")", {.expected_issuer = "i"}), "a 2000000");
  EXPECT_THAT(verdict(good, {.expected_audience = {"k"}}), HasSubstr("audience"));
  EXPECT_THAT(verdict(good + R"(,"aud":"k")"), HasSubstr("has no sasl.oauthbearer.expected.audience"));
  EXPECT_EQ(verdict(good + R"(,"aud":[1,"k"])", {.expected_audience = {"j", "k"}}), "a 2000000");
  EXPECT_THAT(verdict(good, {.sub_claim_name = "client"}), HasSubstr("no claim 'client'"));
}

/// An identity provider whose every response is `status` and `body`.
class ProviderTest : public ::testing::Test {
 protected:
  ProviderTest() {
    provider.start([this](testing::sim::host& on) -> rt::task<void> {
      http::server server(on.core(), {});
      const auto respond = [this](const http::request& asked) -> rt::task<http::response> {
        requests.push_back(asked);
        co_return http::response{.status = status, .body = body};
      };
      server.route(http::method::post, "/token", respond);
      server.route(http::method::get, "/keys", respond);
      EXPECT_TRUE(server.listen({.host = "", .port = 80}));
      const auto own = testing::issue(authority, {.subject = {{"CN", "idp"}}, .alternative_names = "DNS:idp"});
      const auto context = tls::context::load(
          on.core().files(), {.key_pem = own.key, .certificate_pem = own.certificate}, tls::side::server);
      http::server secure(on.core(), {.secure = tls::https(context.value())});
      secure.route(http::method::get, "/keys", respond);
      EXPECT_TRUE(secure.listen({.host = "", .port = 443}));
      co_await on.core().sleep_for(1000h);
    });
    sim.run_for(1s);
  }

  std::string token_of(token_source& source) {
    const auto got = sim.run(host, source.get());
    return got ? got->value : got.error().message;
  }
  std::string owner_by(validator& checker, const std::string& text) {
    const auto got = sim.run(host, checker.validate(text));
    return got ? got->name : got.error().message;
  }
  std::shared_ptr<token_source> make_source() {
    return std::make_shared<token_source>(
        host.core(),
        token_settings{.endpoint_url = "http://idp/token", .client_id = "id", .client_secret = "s", .scope = "a b&c"});
  }

  const testing::identity authority = testing::make_authority();
  int status = 200;
  std::string body;
  std::vector<http::request> requests;
  testing::sim::simulator sim{1};
  testing::sim::host& provider = sim.add_host("idp");
  testing::sim::host& host = sim.add_host("a");
};

TEST_F(ProviderTest, TokensAreSharedRefreshedAndOutliveAnOutage) {
  const auto source = make_source();
  body = R"({"access_token":"one","expires_in":3600})";
  host.spawn([](token_source& from) -> rt::task<void> { EXPECT_TRUE(co_await from.get()); }(*source));
  EXPECT_EQ(token_of(*source), "one");
  body = R"({"access_token":"two","expires_in":3600})";
  sim.run_for(45min);
  EXPECT_EQ(token_of(*source), "one");
  ASSERT_EQ(requests.size(), 1U);
  EXPECT_EQ(requests[0].header("Authorization"), "Basic aWQ6cw==");
  EXPECT_EQ(requests[0].body, "grant_type=client_credentials&scope=a%20b%26c");
  sim.run_for(7min);
  EXPECT_EQ(token_of(*source), "two");
  status = 503;
  sim.run_for(55min);
  EXPECT_EQ(token_of(*source), "two");
  sim.run_for(6min);
  EXPECT_EQ(sim.run(host, source->get()).error().code, errc::network_exception);
}

TEST_F(ProviderTest, ARefusedSecretIsNamedAndNotRetriedAtOnce) {
  const auto source = make_source();
  status = 401;
  body = R"({"error":"invalid_client"})";
  EXPECT_EQ(token_of(*source),
            "OAUTHBEARER: no token from http://idp/token: it responded with status 401 (invalid_client)");
  EXPECT_EQ(sim.run(host, source->get()).error().code, errc::sasl_authentication_failed);
  EXPECT_EQ(requests.size(), 1U);
}

TEST_F(ProviderTest, ClosingEndsAWaitForASilentProvider) {
  const auto source = make_source();
  provider.pause(1h);
  host.spawn([](rt::world& on, token_source& from) -> rt::task<void> {
    co_await on.sleep_for(1s);
    from.close();
  }(host.core(), *source));
  EXPECT_EQ(sim.run(host, source->get(), 0, 2s).error().code, errc::closed);
}

TEST_F(ProviderTest, KeysComeOnlyFromATrustedHttpsServer) {
  body = samples::key_set_of(samples::rsa_key);
  const auto trusting = [&](const testing::identity& trusted) {
    const validator_settings settings{.jwks = parse_url("https://idp/keys?secret").value(),
                                      .http = {.ssl_properties = {{"ssl.ca.pem", trusted.certificate}}}};
    return owner_by(*std::make_shared<validator>(host.core(), settings), samples::rs256_token);
  };
  EXPECT_EQ(trusting(authority), "alice");
  EXPECT_THAT(trusting(testing::make_authority("Other")),
              ::testing::AllOf(HasSubstr("from https://idp/keys: "), HasSubstr("isn't trusted")));
}

TEST_F(ProviderTest, KeysRotateAndOutliveAnOutage) {
  const auto checker =
      std::make_shared<validator>(host.core(), validator_settings{.jwks = parse_url("http://idp/keys").value()});
  status = 500;
  EXPECT_THAT(owner_by(*checker, samples::rs256_token), HasSubstr("can't load the signing keys from http://idp/keys"));
  sim.run_for(1s);
  status = 200;
  body = samples::key_set_of(samples::rsa_key);
  EXPECT_EQ(owner_by(*checker, samples::rs256_token), "alice");
  body = samples::key_set_of(samples::ec_key);
  EXPECT_EQ(owner_by(*checker, samples::es256_token), "alice");

  requests.clear();
  const rt::duration before = sim.now();
  for (int i = 0; i < 5; ++i) EXPECT_THAT(owner_by(*checker, samples::rs256_token), HasSubstr("key 'r' isn't in"));
  EXPECT_LE(requests.size() * 1s, sim.now() - before + 1s);

  status = 500;
  sim.run_for(2h);
  EXPECT_EQ(owner_by(*checker, samples::es256_token), "alice");
  status = 200;
  body = samples::key_set_of(samples::rsa_key);
  sim.run_for(1min);
  owner_by(*checker, samples::es256_token);
  sim.run_for(1s);
  EXPECT_THAT(owner_by(*checker, samples::es256_token), HasSubstr("key 'e' isn't in"));
}

}  // namespace
}  // namespace moldau::security::oauth
