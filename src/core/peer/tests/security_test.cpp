#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/bytes/endian.hpp"
#include "core/peer/connection.hpp"
#include "core/security/sasl/client.hpp"
#include "core/security/sasl/server.hpp"
#include "core/security/tls/connection.hpp"
#include "core/wire/protocol/heartbeat_request.hpp"
#include "core/wire/protocol/heartbeat_response.hpp"
#include "core/wire/protocol/request_header.hpp"
#include "core/wire/protocol/sasl_authenticate_request.hpp"
#include "core/wire/protocol/sasl_authenticate_response.hpp"
#include "core/wire/protocol/sasl_handshake_response.hpp"
#include "testing/certificates/certificates.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::peer {
namespace {

using namespace std::chrono_literals;
using namespace wire::protocol;
using ::testing::HasSubstr;
namespace sasl = security::sasl;
namespace tls = security::tls;

/// A listener with Kafka's rules: it closes a connection at a request outside a session, or during an authentication.
struct secured_listener {
  std::shared_ptr<const tls::context> certificates;
  sasl::plain_users users;
  std::int64_t session_ms = 0;
  int logins = 0;
  std::vector<std::int32_t> generations;

  struct session {
    std::unique_ptr<sasl::server_exchange> login;
    rt::time_point ends{};
  };

  template <typename Message>
  static shared_bytes framed(std::int32_t correlation_id, const Message& message, std::int16_t version) {
    shared_bytes block = shared_bytes::allocate(8 + message.encoded_size(version));
    wire::writer out(block.writable());
    out.i32(static_cast<std::int32_t>(block.size() - 4));
    out.i32(correlation_id);
    message.encode(out, version);
    return block;
  }

  /// Returns nothing to close the connection.
  rt::task<shared_bytes> respond(rt::world& world, session& state, shared_bytes frame) {
    wire::reader in(frame);
    const request_header header = request_header::decode(in, 1).value();
    const auto respond_with = [&](const auto& message) {
      return framed(header.correlation_id, message, header.request_api_version);
    };
    if (header.request_api_key == 18) {
      api_versions_response versions;
      for (const std::int16_t key : std::initializer_list<std::int16_t>{12, 17, 36}) {
        versions.api_keys.push_back({.api_key = key, .min_version = 0, .max_version = 1});
      }
      co_return respond_with(versions);
    }
    if (header.request_api_key == 17) {
      sasl_handshake_response response;
      if (users.empty()) {
        response.error_code = errc::illegal_sasl_state;
      } else if (in.string(false) != "PLAIN") {
        response.error_code = errc::unsupported_sasl_mechanism;
        response.mechanisms = {"PLAIN"};
      }
      if (response.error_code == errc::none) state.login = sasl::make_plain_server(users);
      co_return respond_with(response);
    }
    if (header.request_api_key == 36) {
      const auto request = sasl_authenticate_request::decode(in, 1).value();
      const auto login = std::move(state.login);
      const auto step = co_await login->step(std::string(as_text(request.auth_bytes)));
      sasl_authenticate_response response{.session_lifetime_ms = session_ms};
      if (const auto* refusal = std::get_if<sasl::refused>(&step)) {
        response.error_code = errc::sasl_authentication_failed;
        response.error_message = refusal->sentence;
      } else {
        ++logins;
        state.ends = world.now() + (session_ms > 0 ? std::chrono::milliseconds(session_ms) : 1000h);
      }
      co_return respond_with(response);
    }
    if (state.login || (!users.empty() && world.now() >= state.ends)) co_return shared_bytes();
    generations.push_back(heartbeat_request::decode(in, 1).value().generation_id);
    co_return respond_with(heartbeat_response{});
  }

  rt::task<void> serve(rt::world& world, std::unique_ptr<rt::connection> stream) {
    if (certificates) {
      auto secure = std::make_unique<tls::connection>(world, std::move(stream), certificates);
      if (!co_await secure->handshake(10'000)) co_return;
      stream = std::move(secure);
    }
    frame_reader frames(1 << 20);
    session state;
    while (true) {
      auto frame = frames.next();
      if (!frame) co_return;
      if (!*frame) {
        const auto got = co_await stream->read_some(frames.space());
        if (!got || *got == 0) co_return;
        frames.filled(*got);
        continue;
      }
      shared_bytes response = co_await respond(world, state, **frame);
      if (response.empty()) co_return;
      std::vector<rt::chunk> chunks;
      chunks.emplace_back(std::move(response));
      if (!co_await stream->write(std::move(chunks))) co_return;
    }
  }

  rt::task<void> accept_all(rt::world& world) {
    const auto listener = world.net().listen({"", 9092}).value();
    while (true) rt::spawn(serve(world, (co_await listener->accept()).value()));
  }
};

class SecuredConnection : public ::testing::Test {
 protected:
  void SetUp() override {
    const auto own = testing::issue(authority, {.subject = {{"CN", "server"}}});
    server_settings = {.key_pem = own.key, .certificate_pem = own.certificate, .truststore_pem = authority.certificate};
    server.spawn(listener.accept_all(server.core()));
    simulator.run_for(1s);
  }
  void listen_with_tls() {
    listener.certificates = tls::context::load(server.core().files(), server_settings, tls::side::server).value();
  }
  std::shared_ptr<const tls::context> trust() {
    return tls::context::load(client.core().files(), {.truststore_pem = authority.certificate}, tls::side::client)
        .value();
  }
  std::shared_ptr<sasl::login> login(std::string password, sasl::mechanism mechanism = sasl::mechanism::plain) {
    return sasl::login::create(client.core(),
                               {.mechanism = mechanism, .username = "alice", .password = std::move(password)})
        .value();
  }
  result<std::shared_ptr<connection>> open(security_options security) {
    return simulator.run(client, connection::open(client.core(), {"server", 9092}, {.security = std::move(security)}));
  }
  std::string refusal(security_options security) {
    const auto opened = open(std::move(security));
    if (opened) return "opened";
    EXPECT_TRUE(is_refusal(opened.error().code)) << opened.error().message;
    return opened.error().message;
  }
  static rt::task<result<void>> heartbeat(std::shared_ptr<connection> over, std::int32_t generation) {
    heartbeat_request request{.generation_id = generation};
    MOLDAU_CO_TRY(co_await over->call<heartbeat_response>(std::move(request)));
    co_return result<void>();
  }

  secured_listener listener;
  testing::sim::simulator simulator{1};
  testing::sim::host& client = simulator.add_host("client");
  testing::sim::host& server = simulator.add_host("server");
  testing::identity authority = testing::make_authority();
  tls::settings server_settings;
};

TEST_F(SecuredConnection, RenewsItsSessionWithoutReorderingRequests) {
  listen_with_tls();
  listener.users = {{"alice", "secret"}};
  listener.session_ms = 2000;
  const auto opened = open({.tls = trust(), .login = login("secret")}).value();
  std::vector<std::int32_t> sent;
  int answered = 0;
  for (int round = 0; round < 60; ++round) {
    for (int i = 0; i < 3; ++i) {
      sent.push_back(static_cast<std::int32_t>(sent.size()));
      client.spawn([](rt::task<result<void>> call, int& count) -> rt::task<void> {
        if (co_await std::move(call)) ++count;
      }(heartbeat(opened, sent.back()), answered));
    }
    // Once the connection lies idle for longer than its session.
    simulator.run_for(round == 30 ? 10'000ms : 150ms);
  }
  EXPECT_EQ(answered, 180);
  EXPECT_EQ(listener.generations, sent);
  EXPECT_THAT(listener.logins, ::testing::AllOf(::testing::Ge(5), ::testing::Le(7)));
}

TEST_F(SecuredConnection, FailedRenewalLeavesHeldRequestsUnsentAndRetriable) {
  listener.users = {{"alice", "secret"}};
  listener.session_ms = 2000;
  const auto opened = open({.login = login("secret")}).value();
  listener.users["alice"] = "changed";
  simulator.run_for(3s);
  const auto outcome = simulator.run(client, heartbeat(opened, 1));
  ASSERT_FALSE(outcome);
  EXPECT_TRUE(outcome.error().retriable());
  EXPECT_THAT(outcome.error().message, HasSubstr("re-authentication failed"));
  EXPECT_TRUE(listener.generations.empty());
}

TEST_F(SecuredConnection, NamesAWrongPasswordOrMechanism) {
  EXPECT_THAT(refusal({.login = login("secret")}), HasSubstr("server:9092 doesn't use SASL on this port"));
  EXPECT_EQ(refusal({.detect_sasl = true}), "opened");
  listener.users = {{"alice", "secret"}};
  EXPECT_THAT(refusal({.login = login("hunter2")}),
              ::testing::AllOf(HasSubstr("can't log in at server:9092"), HasSubstr("password"),
                               ::testing::Not(HasSubstr("hunter2"))));
  EXPECT_THAT(refusal({.login = login("secret", sasl::mechanism::scram_sha_512)}),
              HasSubstr("doesn't offer sasl.mechanism SCRAM-SHA-512, only PLAIN"));
  EXPECT_THAT(refusal({.detect_sasl = true}), HasSubstr("requires a login: set security.protocol=SASL_PLAINTEXT"));
}

TEST_F(SecuredConnection, NamesAWrongProtocolOrAMissingCertificate) {
  EXPECT_THAT(refusal({.tls = trust()}), HasSubstr("the broker doesn't speak TLS on this port"));
  server_settings.client_auth = tls::client_auth::required;
  listen_with_tls();
  EXPECT_THAT(refusal({}), HasSubstr("the broker expects TLS on this port"));
  EXPECT_THAT(refusal({.tls = trust()}), HasSubstr("requires a client certificate"));
}

}  // namespace
}  // namespace moldau::peer
