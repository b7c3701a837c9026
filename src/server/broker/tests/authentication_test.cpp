#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/security/sasl/client.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "core/security/tests/token_samples.hpp"
#include "core/security/tls/connection.hpp"
#include "core/wire/protocol/alter_configs_request.hpp"
#include "core/wire/protocol/alter_configs_response.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "core/wire/protocol/api_versions_request.hpp"
#include "core/wire/protocol/api_versions_response.hpp"
#include "core/wire/protocol/describe_configs_request.hpp"
#include "core/wire/protocol/describe_configs_response.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_request.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "core/wire/protocol/sasl_authenticate_request.hpp"
#include "core/wire/protocol/sasl_authenticate_response.hpp"
#include "core/wire/protocol/sasl_handshake_request.hpp"
#include "core/wire/protocol/sasl_handshake_response.hpp"
#include "server/broker/authentication/principal_mapper.hpp"
#include "server/broker/connection.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/metadata/image.hpp"
#include "testing/certificates/certificates.hpp"

namespace moldau::broker::testing {
namespace {

namespace sasl = security::sasl;
namespace tls = security::tls;
using namespace std::chrono_literals;
using moldau::testing::identity;
using ::testing::HasSubstr;

const std::string plain_module = "org.apache.kafka.common.security.plain.PlainLoginModule required ";
const std::string plain_users =
    "sasl.enabled.mechanisms=PLAIN\nlistener.name.out.plain.sasl.jaas.config=" + plain_module +
    "user_alice=\"hunter2\" user_bob=\"b\";\n";

/// A broker whose listener OUT, on port 9094, is secured. The fixture's own calls go to the plain listener.
class AuthenticationTest : public broker_fixture {
 protected:
  void start_with(std::string_view security_protocol, const std::string& more) {
    start(
        fmt::format("listeners=PLAINTEXT://:9092,CONTROLLER://:9093,OUT://:9094\n"
                    "advertised.listeners=PLAINTEXT://broker:9092,CONTROLLER://broker:9093,OUT://broker:9094\n"
                    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUT:{}\n{}",
                    security_protocol, more));
  }

  identity certificate_for(const std::string& name, const std::string& hosts = "DNS:broker") const {
    return moldau::testing::issue(authority_, {.subject = {{"O", "Shop"}, {"CN", name}}, .alternative_names = hosts});
  }
  void put_file(const std::string& path, const std::string& text) { broker_.disk().put(path, as_bytes(text)); }
  void put_key_store(const identity& own, const std::string& path = "/key.pem") {
    put_file(path, own.key + own.certificate);
  }

  test_client& dial() {
    return *clients_.emplace_back(
        std::make_unique<test_client>(on_client(test_client::connect(client_.core(), {"broker", 9094})).value()));
  }
  /// Null if the handshake fails.
  test_client* dial_tls(const identity& own = {}, const identity* trusted = nullptr) {
    const tls::settings chosen{.key_pem = own.key,
                               .certificate_pem = own.certificate,
                               .truststore_pem = (trusted != nullptr ? *trusted : authority_).certificate};
    auto secure = std::make_unique<tls::connection>(
        client_.core(), on_client(client_.core().net().connect({"broker", 9094}, 1000)).value(),
        tls::context::load(client_.core().files(), chosen, tls::side::client).value(), "broker");
    if (!on_client(secure->handshake(10'000))) return nullptr;
    return clients_.emplace_back(std::make_unique<test_client>(std::move(secure))).get();
  }

  errc shake_hands(test_client& from, std::string_view mechanism, std::int16_t version = 1) {
    protocol::sasl_handshake_request request;
    request.mechanism = mechanism;
    const auto got = on_client(from.call<protocol::sasl_handshake_response>(request, version));
    return got ? got->message.error_code : errc::closed;
  }

  /// Returns "ok", or the reason of the refusal.
  std::string log_in(test_client& from, sasl::client_settings who, std::int16_t handshake_version = 1) {
    if (const errc code = shake_hands(from, sasl::name(who.mechanism), handshake_version); code != errc::none) {
      return std::string(name(code));
    }
    const auto exchange = sasl::login::create(client_.core(), std::move(who)).value()->start();
    for (std::string received;;) {
      const auto message = on_client(exchange->step(received));
      if (!message) return message.error().message;
      if (!*message) return "ok";
      if (handshake_version == 0) {
        const auto got = on_client(from.exchange(framed(**message, (*message)->size())));
        if (!got) return "closed";
        received = as_text(got->view());
        continue;
      }
      protocol::sasl_authenticate_request request;
      request.auth_bytes = as_bytes(**message);
      const auto got = on_client(from.call<protocol::sasl_authenticate_response>(request, 2));
      if (!got) return "closed";
      if (got->message.error_code != errc::none) return std::string(got->message.error_message.value());
      received = as_text(got->message.auth_bytes);
      lifetime_ms_ = got->message.session_lifetime_ms;
    }
  }
  static sasl::client_settings plain(const char* user, const char* password) {
    return {.username = user, .password = password};
  }
  static sasl::client_settings scram(const char* user, const char* password) {
    return {.mechanism = sasl::mechanism::scram_sha_512, .username = user, .password = password};
  }
  static sasl::client_settings bearer(const std::string& token) {
    return {.mechanism = sasl::mechanism::oauthbearer,
            .oauth = {.provider = [token] { return security::oauth::token{.value = token}; }}};
  }

  static shared_bytes framed(std::string_view body, std::size_t claimed) {
    std::string frame = "...." + std::string(body);
    bytes::store_be(reinterpret_cast<std::byte*>(frame.data()), static_cast<std::int32_t>(claimed));
    return shared_bytes::copy_of(as_bytes(frame));
  }
  bool is_served(test_client* from) {
    return from != nullptr && on_client(from->call<protocol::metadata_response>(protocol::metadata_request{}, 4));
  }
  bool has_connection_of(std::string_view principal) {
    bool found = false;
    for (unsigned core = 0; core < node_->core_count(); ++core) {
      node_->shard_of(core).for_each_connection(
          [&](const connection& one) { found |= one.peer().principal == principal; });
    }
    return found;
  }
  bool logged(std::string_view text) { return world_.logs().contains("broker", text); }

  /// Sets properties of the listener OUT, and returns the error message.
  std::string change_through(test_client& from, const std::map<std::string, std::string>& properties) {
    std::map<std::string, std::string> prefixed;
    for (const auto& [name, value] : properties) prefixed["listener.name.out." + name] = value;
    protocol::alter_configs_request request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = 4;
    resource.resource_name = "1";
    for (const auto& [name, value] : prefixed) resource.configs.push_back({name, value});
    const auto got = on_client(from.call<protocol::alter_configs_response>(request, 2)).value();
    return std::string(got.message.responses.at(0).error_message.value_or(""));
  }

  /// A null password deletes the credential.
  errc alter_user(std::string_view user, const char* password, std::int32_t iterations = 4096, std::int8_t type = 2) {
    const std::string salted =
        sasl::salt_password(sasl::mechanism::scram_sha_512, password ? password : "", "salt", iterations);
    protocol::alter_user_scram_credentials_request request;
    if (password == nullptr) {
      request.deletions.push_back({.name = user, .mechanism = type});
    } else {
      request.upsertions.push_back({user, type, iterations, as_bytes("salt"), as_bytes(salted)});
    }
    return ask<protocol::alter_user_scram_credentials_response>(request, 0).message.results.at(0).error_code;
  }

  const identity authority_ = moldau::testing::make_authority();
  std::vector<std::unique_ptr<test_client>> clients_;
  std::int64_t lifetime_ms_ = -1;
};

TEST_F(AuthenticationTest, PlainSetsThePrincipalWithEitherHandshakeVersion) {
  start_with("SASL_PLAINTEXT", plain_users);
  test_client& alice = dial();
  EXPECT_EQ(log_in(alice, plain("alice", "hunter2")), "ok");
  EXPECT_EQ(lifetime_ms_, 0);
  EXPECT_TRUE(is_served(&alice));
  EXPECT_EQ(shake_hands(alice, "PLAIN"), errc::illegal_sasl_state);
  test_client& bob = dial();
  EXPECT_EQ(log_in(bob, plain("bob", "b"), 0), "ok");
  EXPECT_TRUE(is_served(&bob));
  EXPECT_TRUE(has_connection_of("User:alice") && has_connection_of("User:bob"));
  EXPECT_EQ(log_in(dial(), plain("bob", "wrong"), 0), "closed");
}

TEST_F(AuthenticationTest, AWrongPasswordIsDelayedLoggedAndEndsTheConnection) {
  start_with("SASL_PLAINTEXT", plain_users + "connection.failed.authentication.delay.ms=2000\n");
  test_client& from = dial();
  const rt::duration before = world_.now();
  EXPECT_EQ(log_in(from, plain("alice", "hunter3")), "Authentication failed: Invalid username or password");
  EXPECT_GE(world_.now() - before, 2s);
  EXPECT_EQ(shake_hands(from, "PLAIN"), errc::closed);
  EXPECT_TRUE(logged("on listener OUT: PLAIN: wrong password for user 'alice'"));
  EXPECT_FALSE(logged("hunter"));
  EXPECT_THAT(node_->registry().text(), HasSubstr("failed_authentication_total 1\n"));
  EXPECT_EQ(log_in(dial(), scram("alice", "hunter2")), "UNSUPPORTED_SASL_MECHANISM");
  EXPECT_TRUE(logged("mechanism 'SCRAM-SHA-512', but may use only PLAIN"));
}

TEST_F(AuthenticationTest, NoRequestIsServedBeforeTheLoginHasSucceeded) {
  start_with("SASL_PLAINTEXT", plain_users);
  ASSERT_EQ(create_topic("t"), errc::none);
  EXPECT_FALSE(is_served(&dial()));
  EXPECT_TRUE(logged("it sent Metadata without logging in: its security.protocol must be SASL_PLAINTEXT"));
  test_client& halfway = dial();
  ASSERT_EQ(shake_hands(halfway, "PLAIN"), errc::none);
  EXPECT_FALSE(is_served(&halfway));

  // A produce that is sent behind the login, without waiting, counts only if the login does.
  const shared_bytes batch = batch_of({std::string(200'000, 'x')}, client_.wall_ms());
  for (const char* password : {"wrong", "hunter2"}) {
    test_client& from = dial();
    ASSERT_EQ(shake_hands(from, "PLAIN"), errc::none);
    const std::string message = std::string("\0alice\0", 7) + password;
    protocol::sasl_authenticate_request request;
    request.auth_bytes = as_bytes(message);
    ASSERT_TRUE(on_client(from.send(test_client::frame_of(request, 2, 1))));
    static_cast<void>(on_client(from.send(test_client::frame_of(produce_request("t", batch), 9, 2))));
    world_.run_for(5s);
  }
  EXPECT_EQ(produce_values("t", {"next"}).base, offset(1));
}

TEST_F(AuthenticationTest, ApiVersionsAfterTheHandshakeGetsAnErrorAndEndsTheLogin) {
  start_with("SASL_PLAINTEXT", plain_users);
  test_client& halfway = dial();
  ASSERT_EQ(shake_hands(halfway, "PLAIN"), errc::none);
  const auto got = on_client(halfway.call<protocol::api_versions_response>(protocol::api_versions_request{}, 0));
  ASSERT_TRUE(got);
  EXPECT_EQ(got->message.error_code, errc::illegal_sasl_state);
  EXPECT_EQ(shake_hands(halfway, "PLAIN"), errc::closed);
}

TEST_F(AuthenticationTest, AnonymousConnectionsGetLittleMemoryAndTime) {
  start_with("SASL_PLAINTEXT", plain_users + "moldau.authentication.timeout.ms=5000\n");
  EXPECT_FALSE(on_client(dial().exchange(framed("", 1'000'000))));
  EXPECT_TRUE(logged("a request of more than 98304 bytes before its login"));
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(on_client(dial().send(framed("slow", 90'000))));
  test_client& slow = *clients_.back();
  test_client& alice = dial();
  const rt::duration before = world_.now();
  EXPECT_EQ(log_in(alice, plain("alice", "hunter2")), "ok");
  EXPECT_LT(world_.now() - before, 1s);
  for (unsigned core = 0; core < 2; ++core) {
    EXPECT_EQ(node_->shard_of(core).budget().left_bytes(), node_->shard_of(core).budget().limit_bytes());
  }
  EXPECT_FALSE(on_client(slow.receive_frame()));
  EXPECT_LT(world_.now() - before, 6s);
  EXPECT_TRUE(logged("didn't log in within 5000 ms"));
  world_.run_for(10s);
  EXPECT_TRUE(is_served(&alice));
}

TEST_F(AuthenticationTest, ASessionIsRenewedOnlyByItsUserAndEndsOtherwise) {
  start_with("SASL_PLAINTEXT", plain_users + "listener.name.out.plain.connections.max.reauth.ms=10000\n");
  test_client& renewing = dial();
  test_client& idle = dial();
  test_client& changing = dial();
  for (test_client* each : {&renewing, &idle, &changing}) ASSERT_EQ(log_in(*each, plain("alice", "hunter2")), "ok");
  EXPECT_EQ(lifetime_ms_, 10'000);
  EXPECT_THAT(log_in(changing, plain("bob", "b")), HasSubstr("can't change its user"));
  EXPECT_FALSE(is_served(&changing));
  world_.run_for(11s);
  EXPECT_EQ(log_in(renewing, plain("alice", "hunter2")), "ok");
  EXPECT_TRUE(is_served(&renewing));
  EXPECT_FALSE(is_served(&idle));
  EXPECT_TRUE(logged("its session had expired"));
  // A renewal that is only begun doesn't extend the session.
  ASSERT_EQ(shake_hands(renewing, "PLAIN"), errc::none);
  world_.run_for(11s);
  EXPECT_FALSE(is_served(&renewing));
}

TEST_F(AuthenticationTest, ScramUsersAreCreatedChangedDeletedAndKept) {
  const std::string properties =
      "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\nmoldau.initial.user=admin\nmoldau.initial.password=first\n";
  start_with("SASL_PLAINTEXT", properties);
  EXPECT_EQ(log_in(dial(), scram("admin", "first"), 0), "ok");
  EXPECT_EQ(log_in(dial(), scram("alice", "a")), log_in(dial(), scram("admin", "wrong")));
  EXPECT_EQ(alter_user("alice", "a", 8192), errc::none);
  EXPECT_EQ(log_in(dial(), scram("alice", "a")), "ok");
  EXPECT_EQ(alter_user("admin", "second"), errc::none);

  EXPECT_EQ(alter_user("", "a"), errc::unacceptable_credential);
  EXPECT_EQ(alter_user("bob", "a", 4095), errc::unacceptable_credential);
  EXPECT_EQ(alter_user("bob", "a", 16385), errc::unacceptable_credential);
  EXPECT_EQ(alter_user("bob", "a", 4096, 1), errc::unacceptable_credential) << "a hash of the other mechanism";
  EXPECT_EQ(alter_user("bob", "a", 4096, 3), errc::unsupported_sasl_mechanism);
  EXPECT_EQ(alter_user("bob", nullptr), errc::resource_not_found);

  protocol::describe_user_scram_credentials_request asked;
  asked.users = {{{"admin"}, {"admin"}, {"alice"}, {"bob"}}};
  const auto told = ask<protocol::describe_user_scram_credentials_response>(asked, 0);
  ASSERT_EQ(told.message.results.size(), 3U);
  EXPECT_EQ(told.message.results[0].error_code, errc::duplicate_resource);
  EXPECT_EQ(told.message.results[1].credential_infos.at(0).iterations, 8192);
  EXPECT_EQ(told.message.results[2].error_code, errc::resource_not_found);

  EXPECT_EQ(alter_user("alice", nullptr), errc::none);
  stop();
  start_with("SASL_PLAINTEXT", properties);
  EXPECT_EQ(log_in(dial(), scram("admin", "second")), "ok");
  EXPECT_THAT(log_in(dial(), scram("admin", "first")), HasSubstr("Invalid username or password"));
  EXPECT_THAT(log_in(dial(), scram("alice", "a")), HasSubstr("Invalid username or password"));
}

TEST_F(AuthenticationTest, TokensAreCheckedAgainstAKeyFileOnEveryCore) {
  put_file("/keys.json", security::samples::key_set_of(security::samples::ec_key));
  start_with("SASL_PLAINTEXT",
             "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=file:///keys.json\n");
  for (int core = 0; core < 2; ++core) EXPECT_EQ(log_in(dial(), bearer(security::samples::es256_token)), "ok");
  EXPECT_TRUE(has_connection_of("User:alice"));
  EXPECT_NEAR(static_cast<double>(broker_.wall_ms() + lifetime_ms_), 4'102'444'800'000, 1000);
  EXPECT_THAT(log_in(dial(), bearer(security::samples::rs256_token)),
              HasSubstr("key 'r' isn't in the server's key set"));
  EXPECT_THAT(log_in(dial(), bearer("eyJhbGciOiJub25lIn0.e30.")), HasSubstr("algorithm 'none' isn't accepted"));
}

TEST_F(AuthenticationTest, ADynamicOauthUrlMustBeAllowed) {
  for (const char* path : {"/keys.json", "/next.json", "/other.json"}) {
    put_file(path, security::samples::key_set_of(security::samples::ec_key));
  }
  start_with("SASL_PLAINTEXT",
             "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=file:///keys.json\n"
             "moldau.oauth.allowed.urls=file:///keys.json,file:///next.json\n");
  constexpr std::string_view property = "listener.name.out.sasl.oauthbearer.jwks.endpoint.url";
  EXPECT_EQ(set_broker_config("1", property, "file:///other.json"), errc::invalid_request);
  EXPECT_EQ(set_broker_config("1", property, "file:///next.json"), errc::none);
}

TEST_F(AuthenticationTest, AChangeMustKeepTheCallersPassword) {
  start_with("SASL_PLAINTEXT", plain_users);
  test_client& alice = dial();
  ASSERT_EQ(log_in(alice, plain("alice", "hunter2")), "ok");
  const auto set_users = [&](const std::string& users) {
    return change_through(alice, {{"plain.sasl.jaas.config", plain_module + users}});
  };
  EXPECT_THAT(set_users("user_alice=hunter3 user_bob=b;"), HasSubstr("lock you out of the listener OUT"));
  EXPECT_EQ(set_users("user_alice=hunter2 user_bob=next;"), "");
  EXPECT_EQ(log_in(dial(), plain("bob", "next")), "ok");
}

TEST_F(AuthenticationTest, AChangeMustKeepTheCallersToken) {
  put_file("/keys.json", security::samples::key_set_of(security::samples::ec_key));
  put_file("/next.json", security::samples::key_set_of(security::samples::ec_key));
  put_file("/other.json", security::samples::key_set_of(security::samples::rsa_key));
  start_with("SASL_PLAINTEXT",
             "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=file:///keys.json\n");
  test_client& alice = dial();
  ASSERT_EQ(log_in(alice, bearer(security::samples::es256_token)), "ok");
  const std::string url = "sasl.oauthbearer.jwks.endpoint.url";
  EXPECT_THAT(change_through(alice, {{url, "file:///other.json"}}), HasSubstr("the token would be refused"));
  EXPECT_THAT(change_through(alice, {{url, "http://broker:1/keys"}}), HasSubstr("can't load the signing keys"));
  EXPECT_THAT(change_through(alice, {{"sasl.oauthbearer.expected.audience", "shop"}}), HasSubstr("lock you out"));
  EXPECT_EQ(change_through(alice, {{url, "file:///next.json"}}), "");
}

TEST_F(AuthenticationTest, AChangeMustKeepTheCallersCertificate) {
  const std::string other = moldau::testing::make_authority("Other").certificate;
  put_key_store(certificate_for("broker"));
  put_file("/ca.pem", authority_.certificate);
  put_file("/other.pem", other);
  put_file("/both.pem", other + authority_.certificate);
  start_with("SSL",
             "ssl.keystore.location=/key.pem\nssl.truststore.location=/ca.pem\nssl.client.auth=requested\n"
             "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
             "super.users=User:ANONYMOUS;User:CN=alice,O=Shop\n");
  test_client* const alice = dial_tls(certificate_for("alice"));
  test_client* const anonymous = dial_tls();
  ASSERT_TRUE(is_served(alice) && is_served(anonymous));
  EXPECT_THAT(change_through(*anonymous, {{"ssl.client.auth", "required"}}), HasSubstr("has no client certificate"));
  EXPECT_THAT(change_through(*alice, {{"ssl.truststore.location", "/other.pem"}}),
              HasSubstr("the client certificate would be refused"));
  EXPECT_THAT(change_through(*alice, {{"ssl.principal.mapping.rules", "RULE:CN=(.*),.*/$1/"}}),
              HasSubstr("you would be User:alice, who lacks AlterConfigs"));
  EXPECT_EQ(change_through(*alice, {{"ssl.truststore.location", "/both.pem"}, {"ssl.client.auth", "required"}}), "");
  EXPECT_FALSE(is_served(dial_tls()));
}

TEST_F(AuthenticationTest, AChangeMustKeepTheUserOfTheNodesCertificate) {
  put_key_store(certificate_for("broker"));
  put_file("/ca.pem", authority_.certificate);
  start_with(
      "SSL",
      "ssl.keystore.location=/key.pem\nssl.truststore.location=/ca.pem\nssl.client.auth=required\n"
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
      "inter.broker.listener.name=OUT\nsuper.users=User:CN=broker,O=Shop\nallow.everyone.if.no.acl.found=true\n");
  constexpr std::string_view rules = "listener.name.out.ssl.principal.mapping.rules";
  EXPECT_EQ(set_broker_config("1", rules, "RULE:^CN=app-(.*)$/$1/"), errc::invalid_request);
  EXPECT_EQ(set_broker_config("1", "listener.name.out.ssl.client.auth", "none"), errc::invalid_request);
  EXPECT_EQ(set_broker_config("1", rules, "RULE:^CN=app-(.*)$/$1/,DEFAULT"), errc::none);
}

TEST_F(AuthenticationTest, AChangeMustLeaveRoomForAHandshakeAndALogin) {
  put_key_store(certificate_for("broker"));
  start_with("SASL_SSL", plain_users + "ssl.keystore.location=/key.pem\n");
  test_client* const alice = dial_tls();
  ASSERT_NE(alice, nullptr);
  ASSERT_EQ(log_in(*alice, plain("alice", "hunter2")), "ok");
  EXPECT_THAT(change_through(*alice, {{"sasl.server.max.receive.size", "10"}}), HasSubstr("too small for a login"));
  EXPECT_THAT(change_through(*alice, {{"ssl.enabled.protocols", "TLSv1.2"},
                                      {"ssl.cipher.suites", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}}),
              HasSubstr("lock clients out"));
  EXPECT_EQ(change_through(*alice, {{"ssl.enabled.protocols", "TLSv1.2"}}), "");
}

TEST_F(AuthenticationTest, ConnectionLimitsMustAdmitTheCallerAndTheBrokers) {
  start_with("PLAINTEXT", "inter.broker.listener.name=OUT\n");
  constexpr std::string_view overrides = "max.connections.per.ip.overrides";
  for (const char* node : {"", "1"}) {
    EXPECT_EQ(set_broker_config(node, overrides, "client:0"), errc::invalid_request);
    EXPECT_EQ(set_broker_config(node, overrides, "broker:0"), errc::invalid_request);
    EXPECT_EQ(set_broker_config(node, "max.connections", "0"), errc::invalid_request);
  }
  EXPECT_EQ(set_broker_config("1", "listener.name.out.max.connections", "0"), errc::invalid_request);
  EXPECT_EQ(set_broker_config("1", overrides, "client:9,broker:9,nowhere:0"), errc::none);
  EXPECT_EQ(set_broker_config("1", "max.connections.per.ip", "0"), errc::invalid_request) << "the list has no effect";
  EXPECT_EQ(set_broker_config("1", overrides, "client:99,broker:99"), errc::none);
  EXPECT_EQ(set_broker_config("1", "max.connections.per.ip", "0"), errc::none);
  EXPECT_EQ(set_broker_config("1", overrides, "broker:9"), errc::invalid_request);
}

TEST_F(AuthenticationTest, AScramUserCannotDeleteItsOwnLogin) {
  start_with("SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512\n");
  for (const char* user : {"alice", "bob"}) ASSERT_EQ(alter_user(user, "a"), errc::none);
  test_client& alice = dial();
  ASSERT_EQ(log_in(alice, scram("alice", "a")), "ok");
  protocol::alter_user_scram_credentials_request request;
  request.deletions = {{.name = "alice", .mechanism = 2}, {.name = "bob", .mechanism = 2}};
  const auto got = on_client(alice.call<protocol::alter_user_scram_credentials_response>(request, 0)).value();
  std::map<std::string_view, errc> codes;
  for (const auto& one : got.message.results) codes[one.user] = one.error_code;
  EXPECT_EQ(codes, (std::map<std::string_view, errc>{{"alice", errc::invalid_request}, {"bob", errc::none}}));
  EXPECT_EQ(log_in(dial(), scram("alice", "a")), "ok");
  EXPECT_NE(log_in(dial(), scram("bob", "a")), "ok");
}

TEST_F(AuthenticationTest, CertificatesNameThePrincipal) {
  put_key_store(certificate_for("broker"));
  put_file("/ca.pem", authority_.certificate);
  start_with("SSL",
             "ssl.keystore.location=/key.pem\nssl.truststore.location=/ca.pem\nssl.client.auth=required\n"
             "ssl.principal.mapping.rules=RULE:^CN=(A.*),O=Shop$/$1/L\nmoldau.authentication.timeout.ms=5000\n");
  test_client& silent = dial();
  EXPECT_TRUE(is_served(dial_tls(certificate_for("Alice"))));
  EXPECT_TRUE(has_connection_of("User:alice"));
  EXPECT_FALSE(is_served(dial_tls(certificate_for("Bob"))));
  EXPECT_FALSE(is_served(dial_tls()));
  EXPECT_FALSE(
      is_served(dial_tls(moldau::testing::issue(authority_, {.subject = {{"CN", "Al"}}, .not_after = 1'000'000'000}))));
  ASSERT_TRUE(on_client(dial().send(test_client::frame_of(protocol::metadata_request{}, 4, 1))));
  EXPECT_FALSE(on_client(silent.receive_frame()));
  for (const char* cause : {"'CN=Bob,O=Shop', but no rule", "sent no certificate", "'CN=Al' expired on 2001",
                            "doesn't speak TLS", "didn't finish the TLS handshake"}) {
    EXPECT_TRUE(logged(cause)) << cause;
  }
}

TEST_F(AuthenticationTest, CertificatesAreReplacedWithoutARestart) {
  put_key_store(certificate_for("broker"));
  start_with("SASL_SSL", plain_users + "ssl.keystore.location=/key.pem\n");
  test_client* early = dial_tls();
  ASSERT_NE(early, nullptr);
  ASSERT_EQ(log_in(*early, plain("alice", "hunter2")), "ok");

  put_file("/key.pem", "half written");
  world_.run_for(11s);
  EXPECT_TRUE(logged("it keeps its earlier certificates"));
  put_key_store(certificate_for("broker", "DNS:elsewhere"));
  world_.run_for(11s);
  EXPECT_TRUE(logged("the new certificate lacks DNS:broker"));
  EXPECT_NE(dial_tls(), nullptr);

  const identity other = moldau::testing::make_authority("Other");
  put_key_store(
      moldau::testing::issue(other, {.subject = {{"O", "Shop"}, {"CN", "broker"}}, .alternative_names = "DNS:broker"}));
  world_.run_for(11s);
  EXPECT_EQ(dial_tls(), nullptr);
  EXPECT_NE(dial_tls({}, &other), nullptr);

  constexpr std::string_view property = "listener.name.out.ssl.keystore.location";
  EXPECT_EQ(set_broker_config("1", property, "/missing.pem"), errc::invalid_request);
  put_key_store(certificate_for("intruder"), "/next.pem");
  EXPECT_EQ(set_broker_config("1", property, "/next.pem"), errc::invalid_request);
  put_key_store(certificate_for("broker"), "/next.pem");
  EXPECT_EQ(set_broker_config("1", property, "/next.pem"), errc::none);
  EXPECT_NE(dial_tls(), nullptr);
  EXPECT_TRUE(is_served(early));

  stop();
  put_key_store(certificate_for("retired", "DNS:retired"));
  start_with("SASL_SSL", plain_users + "ssl.keystore.location=/key.pem\n");
  EXPECT_NE(dial_tls(), nullptr) << "the dynamic property holds from the first connection";
}

TEST_F(AuthenticationTest, DynamicSettingsThatCannotBeHonouredAdmitNobody) {
  const std::string properties = plain_users + "ssl.keystore.location=/key.pem\n";
  put_key_store(certificate_for("broker"));
  put_key_store(certificate_for("broker"), "/next.pem");
  start_with("SASL_SSL", properties);
  constexpr std::string_view users = "listener.name.out.plain.sasl.jaas.config";
  const std::string module = "org.apache.kafka.common.security.plain.PlainLoginModule required ";
  EXPECT_EQ(set_broker_config("1", users, module + "user_bob=\"${file:/secrets:bob}\";"), errc::invalid_request);
  EXPECT_EQ(set_broker_config("1", "listener.name.out.ssl.client.auht", "required"), errc::invalid_request);
  ASSERT_EQ(set_broker_config("1", users, module + "user_bob=\"secret\";"), errc::none);
  ASSERT_EQ(set_broker_config("1", "listener.name.out.ssl.keystore.location", "/next.pem"), errc::none);

  stop();
  put_file("/next.pem", "damaged");
  start_with("SASL_SSL", properties);
  EXPECT_EQ(dial_tls(), nullptr) << "the static settings would admit alice again";
  EXPECT_TRUE(logged("it refuses new connections"));

  put_key_store(certificate_for("broker"), "/next.pem");
  world_.run_for(11s);
  test_client* bob = dial_tls();
  ASSERT_NE(bob, nullptr);
  EXPECT_EQ(log_in(*bob, plain("bob", "secret")), "ok");
}

TEST_F(AuthenticationTest, AFailedReloadKeepsNoRemovedAuthority) {
  const identity other = moldau::testing::make_authority("Other");
  const identity alice = certificate_for("alice");
  const identity bob = moldau::testing::issue(other, {.subject = {{"CN", "bob"}}});
  put_key_store(certificate_for("broker"));
  put_file("/ca.pem", authority_.certificate);
  start_with("SSL", "ssl.keystore.location=/key.pem\nssl.truststore.location=/ca.pem\nssl.client.auth=required\n");
  const auto admitted_with = [&](const std::string& trust_store) {
    put_file("/ca.pem", trust_store);
    world_.run_for(11s);
    const std::string first = is_served(dial_tls(alice)) ? "alice" : "";
    return first + (is_served(dial_tls(bob)) ? "bob" : "");
  };
  EXPECT_EQ(admitted_with(""), "");
  EXPECT_TRUE(logged("it refuses new connections"));
  EXPECT_EQ(admitted_with(authority_.certificate), "alice");
  put_key_store(certificate_for("renamed"));
  EXPECT_EQ(admitted_with(other.certificate), "bob");
  put_file("/key.pem", "damaged");
  EXPECT_EQ(admitted_with("damaged"), "");
  EXPECT_EQ(admitted_with(authority_.certificate), "alice");
}

TEST_F(AuthenticationTest, AFailedReloadKeepsNoRemovedUser) {
  put_key_store(certificate_for("broker"));
  put_file("/jaas", "KafkaServer {" + plain_module + "user_a=x;};");
  start_with("SASL_SSL", "sasl.enabled.mechanisms=PLAIN\nmoldau.jaas.file=/jaas\nssl.keystore.location=/key.pem\n");
  put_file("/key.pem", "damaged");
  put_file("/jaas", "KafkaServer {" + plain_module + "user_b=x;};");
  world_.run_for(11s);
  for (const std::string user : {"a", "b"}) {
    test_client* from = dial_tls();
    ASSERT_NE(from, nullptr);
    EXPECT_EQ(log_in(*from, plain(user.c_str(), "x")) == "ok", user == "b");
  }
}

TEST_F(AuthenticationTest, AlterConfigsHasTheChecksOfIncrementalAlterConfigs) {
  put_key_store(certificate_for("broker"));
  put_key_store(certificate_for("broker"), "/next.pem");
  put_key_store(certificate_for("broker", "DNS:elsewhere"), "/other.pem");
  start_with("SSL", "ssl.keystore.location=/key.pem\n");
  const auto replace = [&](std::string_view name, std::string_view value, std::size_t times = 1) {
    protocol::alter_configs_request request;
    request.resources.assign(times, {.resource_type = 4, .resource_name = "1", .configs = {{name, value}}});
    const auto got = ask<protocol::alter_configs_response>(request, 2);
    EXPECT_EQ(got.message.responses.size(), times);
    return got.message.responses.back().error_code;
  };
  constexpr std::string_view key_store = "listener.name.out.ssl.keystore.location";
  const std::map<std::string_view, std::string_view> bad{{key_store, "/other.pem"},
                                                         {"listener.name.out.ssl.truststore.location", "/missing.pem"},
                                                         {"listener.name.uot.ssl.client.auth", "required"},
                                                         {"cordoned.log.dirs", "/missing"}};
  for (const auto& [name, value] : bad) {
    EXPECT_EQ(set_broker_config("1", name, value), errc::invalid_request) << name;
    EXPECT_EQ(replace(name, value), errc::invalid_request) << name;
    EXPECT_EQ(replace(name, value, 2), errc::invalid_request) << name;
  }
  EXPECT_EQ(replace(key_store, "/next.pem"), errc::none);
  put_file("/key.pem", "damaged");
  EXPECT_EQ(replace("log.retention.ms", "1000000"), errc::invalid_request)
      << "it would remove the key store's property";
  EXPECT_TRUE(is_served(dial_tls()));
}

TEST_F(AuthenticationTest, AJaasFileIsReadAndFollowed) {
  put_file("/jaas", "KafkaServer {" + plain_module + "user_a=x;};\nout.KafkaServer {" + plain_module + "user_b=x;};");
  start_with("SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN\nmoldau.jaas.file=/jaas\n");
  EXPECT_NE(log_in(dial(), plain("a", "x")), "ok");
  EXPECT_EQ(log_in(dial(), plain("b", "x")), "ok");
  put_file("/jaas", "KafkaServer {" + plain_module + "user_a=x;};");
  world_.run_for(11s);
  EXPECT_EQ(log_in(dial(), plain("a", "x")), "ok");
  EXPECT_NE(log_in(dial(), plain("b", "x")), "ok");
}

TEST_F(AuthenticationTest, DescribeConfigsHidesSecrets) {
  start_with("SASL_PLAINTEXT", plain_users +
                                   "moldau.initial.user=a\nmoldau.initial.password=hunter2\n"
                                   "listener.name.out.ssl.key.password=hunter2\n");
  protocol::describe_configs_request request;
  request.include_synonyms = true;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = 4;
  resource.resource_name = "1";
  resource.configuration_keys.reset();
  const auto told = ask<protocol::describe_configs_response>(request, 4);
  EXPECT_TRUE(as_text(told.frame.view()).contains("listener.name.out.plain.sasl.jaas.config"));
  EXPECT_FALSE(as_text(told.frame.view()).contains("hunter2"));
}

TEST_F(AuthenticationTest, UnsupportedSettingsStopTheStart) {
  put_key_store(certificate_for("broker"));
  const std::string keys = "ssl.keystore.location=/key.pem\n";
  const auto refusal = [&](std::string_view security_protocol, const std::string& more) {
    start_error_.reset();
    start_with(security_protocol, more);
    if (!start_error_) stop();
    EXPECT_TRUE(world_.run_until([&] { return !broker_.running(); }));
    return start_error_ ? start_error_->message : "it started";
  };
  EXPECT_THAT(refusal("SASL_PLAINTEXT", ""), HasSubstr("listener OUT: sasl.enabled.mechanisms has GSSAPI"));
  EXPECT_THAT(refusal("SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN\n"), HasSubstr("PLAIN has no users"));
  EXPECT_THAT(refusal("SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER\n"), HasSubstr("unsigned tokens"));
  EXPECT_THAT(
      refusal("SASL_PLAINTEXT", plain_users + "listener.name.out.plain.sasl.server.callback.handler.class=a.B\n"),
      HasSubstr("Java class a.B"));
  EXPECT_THAT(refusal("SASL_PLAINTEXT", plain_users + "inter.broker.listener.name=OUT\n"),
              HasSubstr("set sasl.mechanism.inter.broker.protocol"));
  EXPECT_THAT(refusal("SASL_PLAINTEXT",
                      plain_users + "inter.broker.listener.name=OUT\nsasl.mechanism.inter.broker.protocol=PLAIN\n"),
              HasSubstr("this node needs a login"));
  EXPECT_THAT(refusal("SSL", ""), HasSubstr("ssl.keystore"));
  EXPECT_THAT(refusal("SSL", keys + "ssl.client.auth=required\n"), HasSubstr("needs ssl.truststore.location"));
  EXPECT_THAT(refusal("SSL", keys + "ssl.engine.factory.class=a.B\n"), HasSubstr("isn't supported"));
  EXPECT_THAT(refusal("SSL", keys + "ssl.principal.mapping.rules=RULE:a\n"), HasSubstr("each rule must be"));
}

TEST(PrincipalMapper, AppliesTheFirstRuleThatMatches) {
  const auto rules = principal_mapper::parse(
                         R"(RULE:^CN=(.*?),OU=Services.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=a\/b$/$1@$2/U ,
                            RULE:^.*[Cc][Nn]=([a-zA-Z.]*),C=DE$/$1/L,DEFAULT)")
                         .value();
  EXPECT_EQ(rules.user_of("CN=Orders,OU=Services,O=x"), "Orders");
  EXPECT_EQ(rules.user_of("CN=duke,OU=Java,O=a/b"), "DUKE@JAVA");
  EXPECT_EQ(rules.user_of("OU=x,cn=Ada.L,C=DE"), "ada.l");
  EXPECT_FALSE(rules.user_of("CN=jörg,OU=Java,O=a/b"));
  EXPECT_EQ(rules.user_of("CN=other"), "CN=other");
  for (const char* bad : {"", "default", "RULE:(/a/", "RULE:a/b", "RULE:a/b/X", "DEFAULT DEFAULT", "RULE:a/b\\"}) {
    EXPECT_FALSE(principal_mapper::parse(bad)) << bad;
  }
}

}  // namespace
}  // namespace moldau::broker::testing
