#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <variant>

#include "core/security/sasl/client.hpp"
#include "core/security/sasl/messages.hpp"
#include "core/security/sasl/server.hpp"
#include "core/values/base64.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::security::sasl {
namespace {

using ::testing::HasSubstr;

class SaslTest : public ::testing::Test {
 protected:
  struct outcome {
    server_step server;
    result<std::optional<std::string>> client;
  };

  std::unique_ptr<client_exchange> client(mechanism of, std::string user, std::string password) {
    return login::create(host.core(), {.mechanism = of, .username = std::move(user), .password = std::move(password)})
        .value()
        ->start();
  }

  std::unique_ptr<server_exchange> scram(mechanism of) {
    return make_scram_server(host.core(), of, [this](std::string_view user) {
      const auto found = users.find(std::string(user));
      if (found != users.end()) return scram_lookup{.credential = found->second, .is_known = true};
      return users.empty() ? scram_lookup{} : scram_lookup{.credential = users.begin()->second};
    });
  }

  void add_user(mechanism of, const std::string& user, std::string_view password, std::int32_t iterations = 4096) {
    const std::string salt = random_text(host.core());
    users[user] = make_credential(of, salt_password(of, password, salt, iterations), salt, iterations);
  }

  server_step to(server_exchange& server, std::string message) {
    return sim.run(host, server.step(std::move(message)));
  }
  auto to(client_exchange& from, std::string message) { return sim.run(host, from.step(std::move(message))); }
  std::string challenge_for(server_exchange& server, std::string message) {
    return std::get<challenge>(to(server, std::move(message))).message;
  }

  outcome converse(client_exchange& from, server_exchange& server) {
    outcome out{.client = to(from, "")};
    while (out.client && *out.client) {
      out.server = to(server, **out.client);
      if (std::holds_alternative<refused>(out.server)) break;
      const auto* more = std::get_if<challenge>(&out.server);
      out.client = to(from, more != nullptr ? more->message : std::get<accepted>(out.server).message);
    }
    return out;
  }

  testing::sim::simulator sim{1};
  testing::sim::host& host = sim.add_host("a");
  std::map<std::string, scram_credential> users;
};

TEST(ScramKeys, MatchTheExampleOfRfc7677) {
  constexpr auto of = mechanism::scram_sha_256;
  const std::string first = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
  const auto last = parse_client_final(
      "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
  const std::string salt = parse_server_first(first).value().salt;
  const auto stored = make_credential(of, salt_password(of, "pencil", salt, 4096), salt, 4096);
  const std::string signed_text = "n=user,r=rOprNGfwEbeRWgbNEkqO," + first + "," + last.value().without_proof;
  EXPECT_EQ(digest(of, exclusive_or(last->proof, hmac(of, stored.stored_key, signed_text))), stored.stored_key);
  EXPECT_EQ(hmac(of, stored.server_key, signed_text),
            parse_server_final("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
}

TEST_F(SaslTest, PlainAcceptsOnlyTheRightPassword) {
  const plain_users known{{"alice", "secret"}};
  const auto attempt = [&](const char* user, const char* password) {
    return converse(*client(mechanism::plain, user, password), *make_plain_server(known)).server;
  };
  EXPECT_EQ(std::get<accepted>(attempt("alice", "secret")).user, "alice");
  const auto wrong = std::get<refused>(attempt("alice", "secre"));
  const auto unknown = std::get<refused>(attempt("bob", "secret"));
  EXPECT_EQ(wrong.sentence, unknown.sentence);
  EXPECT_EQ(wrong.cause, "wrong password for user 'alice'");
  EXPECT_EQ(unknown.cause, "unknown user");
  using namespace std::string_literals;
  for (const auto& message : {"root\0alice\0secret"s, "\0bob\0"s, "\0alice\0secret\0"s, ""s}) {
    EXPECT_TRUE(std::holds_alternative<refused>(to(*make_plain_server(known), message)));
  }
}

TEST_F(SaslTest, ScramAuthenticatesBothSides) {
  for (const mechanism of : {mechanism::scram_sha_256, mechanism::scram_sha_512}) {
    add_user(of, "a,b=ü", "pässword");
    const outcome done = converse(*client(of, "a,b=ü", "pässword"), *scram(of));
    EXPECT_EQ(std::get<accepted>(done.server).user, "a,b=ü");
    EXPECT_EQ(done.client.value(), std::nullopt);
  }
}

TEST_F(SaslTest, ScramTreatsAnUnknownUserLikeAWrongPassword) {
  constexpr auto of = mechanism::scram_sha_512;
  add_user(of, "alice", "secret", 8192);
  // Even the password of the user whose credential is the decoy's model doesn't help.
  EXPECT_EQ(std::get<refused>(converse(*client(of, "bob", "secret"), *scram(of)).server).sentence,
            std::get<refused>(converse(*client(of, "alice", "wrong"), *scram(of)).server).sentence);
  const auto offered = [&](const std::string& user) {
    return parse_server_first(challenge_for(*scram(of), "n,,n=" + user + ",r=abc")).value();
  };
  EXPECT_EQ(offered("bob").salt, offered("bob").salt);
  EXPECT_NE(offered("bob").salt, offered("carol").salt);
  EXPECT_NE(offered("bob").nonce, offered("bob").nonce);
  EXPECT_THAT(offered("bob").salt, ::testing::MatchesRegex("[0-9a-z]{26}"));
  EXPECT_EQ(offered("bob").iterations, 8192);
  users.clear();
  EXPECT_TRUE(std::holds_alternative<refused>(converse(*client(of, "alice", "secret"), *scram(of)).server));
}

TEST_F(SaslTest, ScramRefusesAReplayAndAUserDeletedMeanwhile) {
  constexpr auto of = mechanism::scram_sha_256;
  add_user(of, "alice", "secret");
  const auto alice = client(of, "alice", "secret");
  const auto server = scram(of);
  const std::string first = to(*alice, "").value().value();
  const std::string last = to(*alice, challenge_for(*server, first)).value().value();
  const auto other = scram(of);
  challenge_for(*other, first);
  EXPECT_THAT(std::get<refused>(to(*other, last)).cause, HasSubstr("nonce"));
  users.clear();
  EXPECT_EQ(std::get<refused>(to(*server, last)).cause, "unknown user");
}

TEST_F(SaslTest, ScramClientRefusesABadServer) {
  const auto after = [&](bool extends_nonce, const std::string& iterations, const std::string& last) {
    const auto alice = client(mechanism::scram_sha_256, "alice", "secret");
    const std::string nonce = parse_client_first(to(*alice, "").value().value()).value().nonce;
    auto next = to(*alice, "r=" + (extends_nonce ? nonce : "") + "x,s=c2FsdA==,i=" + iterations);
    if (next) next = to(*alice, last);
    return next ? "accepted" : next.error().message;
  };
  EXPECT_THAT(after(false, "4096", ""), HasSubstr("nonce"));
  EXPECT_THAT(after(true, "1", ""), HasSubstr("1 iterations"));
  EXPECT_THAT(after(true, "2000000000", ""), HasSubstr("2000000000 iterations"));
  EXPECT_THAT(after(true, "4096", ""), HasSubstr("signature is wrong"));
  EXPECT_THAT(after(true, "4096", "v=c2FsdA=="), HasSubstr("signature is wrong"));
}

TEST_F(SaslTest, BearerClientFetchesANewTokenAfterARejection) {
  int calls = 0;
  const auto provider = [&]() -> result<oauth::token> {
    return oauth::token{.value = ++calls == 1 ? "old" : "new", .expires_at_ms = host.wall_ms() + 3'600'000};
  };
  const auto shared = login::create(host.core(), {.mechanism = mechanism::oauthbearer,
                                                  .oauth = {.provider = provider, .extensions = {{"pool", "a"}}}})
                          .value();
  const auto check = [](std::string token) -> rt::task<result<oauth::token_owner>> {
    if (token != "new") co_return fail(errc::sasl_authentication_failed, "the token expired");
    co_return oauth::token_owner{.name = "alice", .expires_at_ms = 7};
  };
  EXPECT_EQ(to(*shared->start(), "").value(), "n,,\1auth=Bearer old\1pool=a\1\1");
  EXPECT_EQ(std::get<refused>(converse(*shared->start(), *make_bearer_server(check)).server).cause,
            "the token expired");
  const auto done = std::get<accepted>(converse(*shared->start(), *make_bearer_server(check)).server);
  EXPECT_EQ(done.user, "alice");
  EXPECT_EQ(done.expires_at_ms, 7);
  EXPECT_EQ(calls, 2);
}

}  // namespace
}  // namespace moldau::security::sasl
