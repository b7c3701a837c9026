// A cordon reaches the controller by a heartbeat, so it takes effect after the property does.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>

#include "core/wire/protocol/describe_log_dirs_request.hpp"
#include "core/wire/protocol/describe_log_dirs_response.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/node.hpp"
#include "server/storage/log_manager.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/session.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// The fourth broker is no controller.
class Cordon : public ::testing::Test {
 protected:
  void SetUp() override { brokers_.start(); }
  void TearDown() override {
    EXPECT_THAT(found_.first(), ::testing::IsEmpty());
    for (const auto& host : world_.hosts()) host->kill();
  }

  const broker::node& node() { return *brokers_.at(3).node(); }
  rt::world& client() { return operator_.host().core(); }

  /// Ends as soon as the broker shows the property.
  rt::task<errc> set_cordon(bool wanted) {
    const metadata::config_resource broker{metadata::config_resource_type::broker, "4"};
    auto change = operator_.set_config(broker, "cordoned.log.dirs", wanted ? "*" : "");
    const errc code = co_await std::move(change);
    while (code == errc::none && node().view().config->is_cordoned("/data") != wanted)
      co_await client().sleep_for(50us);
    co_return code;
  }

  rt::task<errc> set_and_describe(bool wanted, std::optional<bool>& described) {
    session connection("operator", client(), {brokers_.at(3).host().name(), 9092}, found_);
    if (const auto made = co_await connection.connect(); !made) co_return made.error().code;
    if (const errc code = co_await set_cordon(wanted); code != errc::none) co_return code;
    const wire::protocol::describe_log_dirs_request request;
    const auto got = co_await connection.call<wire::protocol::describe_log_dirs_response>(request, 5);
    if (!got) co_return got.error().code;
    described = got->message.results.at(0).is_cordoned;
    co_return errc::none;
  }

  testing::sim::simulator world_{7, testing::sim::calm()};
  verdict found_;
  broker_group brokers_{world_, 4, "broker.heartbeat.interval.ms=200\n", found_};
  cluster_operator operator_{world_, brokers_, found_};
};

TEST_F(Cordon, IsDescribedAsSoonAsThePropertyIs) {
  for (const bool wanted : {true, false, true, false}) {
    std::optional<bool> described;
    ASSERT_EQ(operator_.perform(set_and_describe(wanted, described)), errc::none);
    EXPECT_EQ(described, wanted);
  }
}

TEST_F(Cordon, IsSentAtOnceEvenIfAHeartbeatIsUnderWay) {
  bool wanted = false;
  for (rt::duration pause = 130ms; pause < 160ms; pause += 100us) {
    wanted = !wanted;
    ASSERT_EQ(operator_.perform(set_cordon(wanted)), errc::none);
    brokers_.live(50ms);
    ASSERT_EQ(node().directories().is_cordoned(brokers_.at(3).node()->logs().directory_ids().at(0)), wanted)
        << pause.count();
    brokers_.live(pause);
  }
}

}  // namespace
}  // namespace moldau::scenarios
