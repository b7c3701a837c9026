#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/http/server.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::http {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

/// A connection to a server that echoes documents, each of which ends with a 0.
struct stream_client {
  rt::world& world;
  server& under_test;
  std::unique_ptr<rt::connection> peer;

  rt::task<void> send(std::string text) {
    std::vector<rt::chunk> chunks;
    chunks.emplace_back(shared_bytes::copy_of(as_bytes(text)));
    EXPECT_TRUE(co_await peer->write(std::move(chunks)));
  }
  rt::task<void> begin() { return send("POST /stream HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"); }
  rt::task<void> send_chunk(std::string_view text) { return send(fmt::format("{:x}\r\n{}\r\n", text.size(), text)); }
  /// Until the text ends so, or the server closes the connection.
  rt::task<std::string> read_until(std::string end) {
    std::string out;
    std::byte one{};
    while (!out.ends_with(end)) {
      if ((co_await peer->read_some({&one, 1})).value_or(0) != 1) break;
      out += static_cast<char>(one);
    }
    co_return out;
  }
};

rt::task<void> serve_one_stream(rt::world& world, server::options chosen,
                                const std::function<rt::task<void>(stream_client&)>& body) {
  server under_test(world, std::move(chosen));
  under_test.route(method::post, "/stream",
                   [](const request& asked) -> rt::task<response> {
                     co_return response{.status = asked.body.contains("bad") ? 400 : 200, .body = asked.body};
                   },
                   {.find_boundary = [](std::string_view piece) { return piece.rfind('0') + 1; },
                    .may_continue = [](const response& part) { return part.status == 200; }});
  EXPECT_TRUE(under_test.listen({.host = "", .port = 8080}));
  stream_client client{world, under_test, *co_await world.net().connect({.host = "localhost", .port = 8080}, 5000)};
  co_await client.begin();
  co_await body(client);
  const rt::time_point before = world.now();
  co_await under_test.stop();
  EXPECT_LT(world.now() - before, std::chrono::seconds(2));
  EXPECT_EQ(under_test.connection_count(), 0U);
}

void with_stream(const server::options& chosen, const std::function<rt::task<void>(stream_client&)>& body) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    testing::sim::options settings = testing::sim::calm();
    settings.network.short_read = 0.3;
    testing::sim::simulator simulator(seed, settings);
    auto& machine = simulator.add_host("machine");
    simulator.run(machine, serve_one_stream(machine.core(), chosen, body));
  }
}

TEST(HttpStream, RespondsToEachDocumentWhileTheBodyOutlastsTheLimitsOfARequest) {
  with_stream({.max_body_bytes = 20}, [](stream_client& client) -> rt::task<void> {
    co_await client.send_chunk("first0sec");
    const std::string first = co_await client.read_until("first0\r\n");
    EXPECT_THAT(first, AllOf(StartsWith("HTTP/1.1 200 "), HasSubstr("Transfer-Encoding: chunked"),
                             Not(HasSubstr("Content-Length"))));
    co_await client.send_chunk("ond0");
    EXPECT_EQ(co_await client.read_until("second0\r\n"), "7\r\nsecond0\r\n");
    for (int i = 0; i < 10; ++i) {
      co_await client.world.sleep_for(std::chrono::seconds(50));
      // The data looks like a last chunk.
      co_await client.send_chunk("more");
      co_await client.send_chunk("0");
      EXPECT_EQ(co_await client.read_until("more0\r\n"), "5\r\nmore0\r\n");
    }
    co_await client.send_chunk("");
    EXPECT_EQ(co_await client.read_until("\r\n\r\n"), "0\r\n\r\n");
    co_await client.send("GET /next HTTP/1.1\r\n\r\n");
    EXPECT_THAT(co_await client.read_until("\r\n"), StartsWith("HTTP/1.1 404 "));
  });
}

TEST(HttpStream, ABodyWithoutAPauseGetsOneResponseWithItsStatus) {
  with_stream({}, [](stream_client& client) -> rt::task<void> {
    for (const char* chunk : {"good0", "bad0", ""}) {
      co_await client.send_chunk(chunk);
      co_await client.world.sleep_for(std::chrono::milliseconds(10));
    }
    EXPECT_THAT(co_await client.read_until("good0bad0"),
                AllOf(StartsWith("HTTP/1.1 400 "), HasSubstr("Content-Length: 9")));
  });
}

TEST(HttpStream, EndsWithTheReasonAtARefusalALargeDocumentOrSilence) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"bad0", "bad0"}, {std::string(30, 'x'), "more than 20 bytes\n"}, {"half", "for 60000 ms\n"}};
  for (const auto& one : cases) {
    with_stream({.max_body_bytes = 20}, [&one](stream_client& client) -> rt::task<void> {
      co_await client.send_chunk("good0");
      co_await client.read_until("good0\r\n");
      co_await client.send_chunk(one.first);
      EXPECT_THAT(co_await client.read_until("the connection's end"), EndsWith(one.second + "\r\n0\r\n\r\n"));
    });
  }
}

TEST(HttpStream, EndsWithItsLogin) {
  bool is_valid = true;
  const auto check = [&](request&, const std::string&) -> rt::task<std::optional<login_refusal>> {
    co_return is_valid ? std::nullopt : std::optional(login_refusal{.message = "expired"});
  };
  with_stream({.check_login = check}, [&](stream_client& client) -> rt::task<void> {
    co_await client.send_chunk("good0");
    co_await client.read_until("good0\r\n");
    is_valid = false;
    co_await client.send_chunk("late0");
    EXPECT_EQ(co_await client.read_until("the connection's end"), "8\r\nexpired\n\r\n0\r\n\r\n");
    is_valid = true;
  });
}

TEST(HttpStream, AnIdleOneDoesNotDelayAStop) {
  with_stream({}, [](stream_client& client) -> rt::task<void> {
    co_await client.send_chunk("good0");
    EXPECT_THAT(co_await client.read_until("good0\r\n"), EndsWith("good0\r\n"));
  });
}

}  // namespace
}  // namespace moldau::http
