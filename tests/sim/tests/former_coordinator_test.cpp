// A group's coordinator that may have a successor, while its disk hangs or its network fails.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/wire/protocol/offset_fetch_request.hpp"
#include "core/wire/protocol/offset_fetch_response.hpp"
#include "moldau/client/admin.hpp"
#include "server/broker/node.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/disk_faults.hpp"
#include "tests/sim/session.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// Node 3 is no controller. It leads the offsets topic, and has the only replica of "t".
class FormerCoordinator : public ::testing::Test {
 protected:
  void SetUp() override {
    brokers_.start();
    ASSERT_EQ(operator_.perform(operator_.create_topic("t", {3}, {})), errc::none);
    ASSERT_NO_FATAL_FAILURE(commit(1));
    move_coordinators({3, 0, 1});
    ASSERT_TRUE(wait(connect(0).elect_leaders(client::election::preferred)));
    brokers_.live(1s);
    ASSERT_EQ(brokers_.newest_image()->find_partition("__consumer_offsets", partition_id(0))->leader, broker_id(4));
  }
  void TearDown() override {
    admins_.clear();
    world_.run_for(1s);
    for (const auto& host : world_.hosts()) host->kill();
  }

  client::admin& connect(std::size_t node) {
    return admins_.emplace_back(client::admin::make({.bootstrap_servers = {brokers_.addresses().at(node)},
                                                     .world = moldau::world(operator_.host().core())})
                                    .value());
  }
  template <typename T>
  result<T> wait(async<T> call) {
    if (!world_.run_until([&] { return call.is_ready(); })) return fail(errc::timed_out);
    result<T> out = fail(errc::timed_out);
    std::move(call).then([&](result<T> value) { out = std::move(value); });
    return out;
  }
  void commit(int position) {
    const auto done = wait(connect(0).alter_group_offsets("g", {{partition_, {.offset = offset(position)}}}));
    ASSERT_TRUE(done && done->at(partition_));
  }
  void move_coordinators(const std::vector<std::size_t>& to) {
    for (int i = 0; i < broker_group::offsets_partitions; ++i)
      ASSERT_EQ(operator_.perform(operator_.reassign({"__consumer_offsets", partition_id(i)}, to)), errc::none);
    brokers_.live(3s);
  }
  rt::task<errc> fetch_offsets_from(std::size_t node) {
    rt::endpoint broker{brokers_.at(node).host().name(), 9092};
    session connection("operator", operator_.host().core(), std::move(broker), found_);
    if (const auto made = co_await connection.connect(); !made) co_return made.error().code;
    wire::protocol::offset_fetch_request request{.group_id = "g"};
    request.topics.reset();
    const auto got = co_await connection.call<wire::protocol::offset_fetch_response>(request, 7);
    co_return got ? got->message.error_code : got.error().code;
  }
  void cut_off_coordinator(std::initializer_list<std::size_t> from) {
    for (const std::size_t node : from) world_.net().partition(brokers_.at(3).host(), brokers_.at(node).host());
  }
  bool await_successor() {
    return brokers_.live_until(
        [&] {
          return brokers_.newest_image()->find_partition("__consumer_offsets", partition_id(1))->leader != broker_id(4);
        },
        20s);
  }
  /// A follower of the offsets topic that isn't the active controller.
  std::size_t follower_without_quorum_lead() const {
    return brokers_.active_controller()->id() == broker_id(1) ? 1 : 0;
  }

  const topic_partition partition_{"t", partition_id(0)};
  testing::sim::simulator world_{5, testing::sim::calm()};
  verdict found_;
  broker_group brokers_{world_, 4, std::string(several_directories_property) + "offsets.topic.replication.factor=3\n",
                        found_};
  cluster_operator operator_{world_, brokers_, found_};
  std::vector<client::admin> admins_;
};

TEST_F(FormerCoordinator, ReturnsNoOldOffsetsWhileADiskHangs) {
  // A move to a disk that has just begun to hang waits until that disk is given up.
  std::optional<std::string> unused;
  for (const std::string_view directory : several_directories) {
    const auto is_in_it = [&](const std::string& topic, int partition) {
      return brokers_.find_replica(3, topic, partition_id(partition))->log().directory().starts_with(directory);
    };
    if (directory != "/data" && !is_in_it("t", 0) && !is_in_it("__consumer_offsets", 1)) unused = directory;
  }
  ASSERT_TRUE(unused);
  brokers_.at(3).host().disk().set_hung_directory(*unused);
  operator_.host().spawn([](rt::task<errc> move) -> rt::task<void> {
    static_cast<void>(co_await std::move(move));
  }(operator_.move_log(3, partition_, *unused)));
  brokers_.live(100ms);
  move_coordinators({0, 1, 2});
  ASSERT_NO_FATAL_FAILURE(commit(2));
  const rt::duration begun = world_.now();
  EXPECT_EQ(operator_.perform(fetch_offsets_from(3)), errc::not_coordinator);
  EXPECT_LT(world_.now() - begun, 500ms);
  brokers_.live(1min);
  EXPECT_EQ(operator_.perform(fetch_offsets_from(3)), errc::not_coordinator);
  EXPECT_EQ(wait(connect(3).group_offsets("g")).value().at(partition_).offset, offset(2));
}

TEST_F(FormerCoordinator, ReturnsNoOldOffsetsWhileItIsCutOff) {
  ASSERT_EQ(operator_.perform(fetch_offsets_from(3)), errc::none);
  cut_off_coordinator({0, 1, 2});
  ASSERT_TRUE(await_successor());
  ASSERT_NO_FATAL_FAILURE(commit(2));
  ASSERT_TRUE(brokers_.find_replica(3, "__consumer_offsets", partition_id(1))->leads());
  EXPECT_EQ(operator_.perform(fetch_offsets_from(3)), errc::not_coordinator);
  EXPECT_TRUE(world_.logs().contains("broker-4", "another broker may have newer records"));
}

TEST_F(FormerCoordinator, ReturnsNoOldOffsetsIfOnlyTheControllerIsOutOfReach) {
  // The followers are the two standby controllers, so they can tell of the successor.
  const auto active = static_cast<std::size_t>(brokers_.active_controller()->id().value() - 1);
  const std::vector<std::size_t> standbys{(active + 1) % 3, (active + 2) % 3};
  move_coordinators({3, standbys[0], standbys[1]});
  cut_off_coordinator({active});
  ASSERT_TRUE(await_successor());
  ASSERT_NO_FATAL_FAILURE(commit(2));
  ASSERT_TRUE(brokers_.find_replica(3, "__consumer_offsets", partition_id(1))->leads());
  const rt::duration begun = world_.now();
  EXPECT_EQ(operator_.perform(fetch_offsets_from(3)), errc::not_coordinator);
  EXPECT_LT(world_.now() - begun, 500ms);
}

TEST_F(FormerCoordinator, RespondsAtOnceWithoutAnActiveControllerIfItsFollowersRespond) {
  for (std::size_t node = 0; node < 3; ++node) {
    world_.net().partition(brokers_.at(node).host(), brokers_.at((node + 1) % 3).host());
  }
  brokers_.live(5s);
  ASSERT_EQ(brokers_.active_controller(), nullptr);
  const rt::duration begun = world_.now();
  EXPECT_EQ(operator_.perform(fetch_offsets_from(3)), errc::none);
  EXPECT_LT(world_.now() - begun, 500ms);
}

TEST_F(FormerCoordinator, RespondsWithoutAFollowerIfItsMetadataIsCurrent) {
  cut_off_coordinator({follower_without_quorum_lead()});
  const rt::duration begun = world_.now();
  EXPECT_EQ(operator_.perform(fetch_offsets_from(3)), errc::none);
  EXPECT_LT(world_.now() - begun, 3s);
}

}  // namespace
}  // namespace moldau::scenarios
