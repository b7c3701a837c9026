#include "moldau/testing/fake_broker.hpp"

#include <gtest/gtest.h>

#include <future>
#include <string>

#include "core/real_world/loop_thread.hpp"
#include "core/rt/spawn.hpp"

namespace moldau::testing {
namespace {

/// Asks a broker which versions it speaks. Returns how many bytes of an answer came, at most one.
rt::task<std::size_t> ask(rt::world& on, std::uint16_t port) {
  const auto peer = *co_await on.net().connect({.host = "127.0.0.1", .port = port}, 5000);
  // Length, ApiVersions in version 0, correlation id, no client id.
  const std::string request("\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff", 14);
  std::vector<rt::chunk> chunks;
  chunks.emplace_back(shared_bytes::copy_of(as_bytes(request)));
  EXPECT_TRUE(co_await peer->write(std::move(chunks)));
  std::byte first{};
  co_return (co_await peer->read_some({&first, 1})).value_or(0);
}

TEST(FakeBroker, MayBeStoppedWhileItAnswers) {
  auto cluster = fake_broker::start().value();
  cluster.inject({.what = fault::kind::change, .of = api::api_versions, .change = [&](auto&) {
                    EXPECT_TRUE(cluster.stop_broker(broker_id(1)));
                  }});
  const std::string address = cluster.bootstrap_servers().front();
  const auto port = static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)));
  std::promise<std::size_t> came;
  const auto client = real_world::start_loop_thread({});
  client->world().post([&] {
    rt::spawn([](rt::world& on, std::uint16_t at, std::promise<std::size_t>& to) -> rt::task<void> {
      to.set_value(co_await ask(on, at));
    }(client->world(), port, came));
  });
  EXPECT_EQ(came.get_future().get(), 0U);
}

}  // namespace
}  // namespace moldau::testing
