#include "server/broker/refusals.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/describe_delegation_token_request.hpp"
#include "core/wire/protocol/describe_delegation_token_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"

namespace moldau::broker {
namespace {

using testing::test_client;
namespace sim = moldau::testing::sim;

/// Sends what the broker can't answer, and reads its log.
class RefusalsTest : public testing::broker_fixture {
 public:
  /// Sends `text` as it is. The broker has to disconnect.
  void send_refused(std::string_view text) {
    const bool answered = on_client([](sim::host& from, std::string_view what) -> rt::task<bool> {
      auto client = co_await test_client::connect(from.core(), {"broker", 9092});
      EXPECT_TRUE(client);
      co_return (co_await client->exchange(shared_bytes::copy_of(as_bytes(what)))).has_value();
    }(client_, text));
    EXPECT_FALSE(answered);
  }
  /// A request that ends behind its header.
  void send_request(std::int16_t api_key, std::int16_t version, std::string_view client_id) {
    std::string frame(14 + client_id.size(), '\0');
    auto* at = reinterpret_cast<std::byte*>(frame.data());
    bytes::store_be(at, static_cast<std::int32_t>(frame.size() - 4));
    bytes::store_be(at + 4, api_key);
    bytes::store_be(at + 6, version);
    bytes::store_be(at + 12, static_cast<std::int16_t>(client_id.size()));
    std::ranges::copy(client_id, frame.begin() + 14);
    send_refused(frame);
  }
  [[nodiscard]] std::ptrdiff_t warnings(std::string_view with) {
    return std::ranges::count_if(world_.logs().lines(), [&](const sim::log_line& line) {
      return line.level == base::log_level::warn && line.message.find(with) != std::string::npos;
    });
  }
};

TEST_F(RefusalsTest, AClientFromBeforeKafka21IsNamedOnceInTheLog) {
  start();
  for (int i = 0; i < 3; ++i) send_request(0, 2, "telegraf");
  EXPECT_EQ(warnings("\"telegraf\""), 1) << world_.report();
  EXPECT_EQ(warnings("it sent Produce in version 2, but versions 3 to 13 are served. Update the client, or set the "
                     "Kafka version in its settings to 2.1 or later"),
            1)
      << world_.report();
}

TEST_F(RefusalsTest, AClientsNameCannotForgeALineOfTheLog) {
  start();
  send_request(0, 2, "a\nb");
  EXPECT_EQ(warnings("\n"), 0);
  EXPECT_EQ(warnings(R"(client "a\nb" at)"), 1) << world_.report();
}

TEST_F(RefusalsTest, OtherProtocolsAreNamedInTheLog) {
  start();
  send_refused(std::string_view("\x16\x03\x01\x02\x00\x01\x00\x01", 8));
  EXPECT_EQ(warnings("it began a TLS handshake, but listener PLAINTEXT isn't encrypted"), 1) << world_.report();
  send_refused("GET / HTTP/1.1\r\n\r\n");
  EXPECT_EQ(warnings("it sent an HTTP request, but listener PLAINTEXT speaks Kafka's protocol"), 1) << world_.report();
  send_refused("\x7f\xff\xff\xff");
  EXPECT_EQ(warnings("a request of 2147483647 bytes; socket.request.max.bytes is 104857600"), 1) << world_.report();
}

TEST_F(RefusalsTest, AMissingApiIsNamedInTheLog) {
  start();
  // Key 72, version 0, the client id "new", and no tagged fields.
  send_refused(std::string_view("\0\0\0\16\0\110\0\0\0\0\0\1\0\3new\0", 18));
  EXPECT_EQ(warnings("it asked for PushTelemetry"), 1) << world_.report();
}

TEST_F(RefusalsTest, ARequestForDelegationTokensGetsKafkasError) {
  start();
  const wire::protocol::describe_delegation_token_request request;
  EXPECT_EQ(ask<wire::protocol::describe_delegation_token_response>(request, 3).message.error_code,
            errc::delegation_token_request_not_allowed);
}

TEST(Refusals, StopAfterSoManyReasons) {
  sim::simulator world(1);
  refusals under_test(world.add_host("host").core().log());
  for (std::size_t i = 0; i < 2 * refusals::reasons_max; ++i) under_test.tell(std::to_string(i));
  EXPECT_EQ(world.logs().lines().size(), refusals::reasons_max + 1);
}

}  // namespace
}  // namespace moldau::broker
