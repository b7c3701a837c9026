// Mirrors and planned promotions that use a source broker that is cut off from its cluster, but still responds to
// clients.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"
#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {
namespace {

using ::testing::HasSubstr;

class MirrorIsolatedBroker : public ::testing::Test {
 protected:
  /// Broker 1 leads `orders`, which is copied. The mirror's commands begin at that broker.
  void SetUp() override {
    backup::cluster_client& east = *sites.east.client;
    east.all(
        east.admin().create_topics({{.name = "orders", .assignments = {{broker_id(1), broker_id(2), broker_id(3)}}}}));
    east.write(orders, {{"a", "1"}});
    must(sites.mirror_once(sites.east, sites.west));
    client::client_options options = east.options();
    options.bootstrap_servers = {sites.east.addresses[1]};
    majority.emplace(sites.time, std::move(options));
    sites.east.addresses.resize(1);
  }
  void TearDown() override { majority.reset(); }

  void isolate_leader() {
    const auto& brokers = sites.east.brokers;
    world.net().partition(brokers[0]->host(), brokers[1]->host());
    world.net().partition(brokers[0]->host(), brokers[2]->host());
    sites.await("broker 2 leads", [&] {
      const auto image = brokers[1]->node()->view().image;
      return image->find_partition(orders.topic, orders.partition)->leader == broker_id(2);
    });
  }
  void create_refunds() {
    majority->all(
        majority->admin().create_topics({{.name = "refunds", .assignments = {{broker_id(2), broker_id(3)}}}}));
    majority->write(refunds, {{"a", "1"}});
  }
  std::string refusal() {
    const auto done = sites.promote(&sites.east, sites.west, {.wait_ms = 5000});
    return done ? "promoted" : done.error().message;
  }
  void expect_whole_copy_after_healing(const topic_partition& of) {
    world.net().heal_all();
    sites.start_mirror(sites.east, sites.west);
    must(sites.promote(&sites.east, sites.west));
    EXPECT_EQ(sites.west.client->read(of), majority->read(of));
  }

  const topic_partition orders{"orders", partition_id(0)};
  const topic_partition refunds{"refunds", partition_id(0)};
  testing::sim::simulator world{1};
  two_sites sites{world, 3};
  std::optional<backup::cluster_client> majority;
};

TEST_F(MirrorIsolatedBroker, DoesNotHideRecordsOfTheNewLeader) {
  isolate_leader();
  majority->write(orders, {{"b", "2"}});
  ASSERT_THAT(refusal(), HasSubstr("orders-0"));
  expect_whole_copy_after_healing(orders);
}

TEST_F(MirrorIsolatedBroker, DoesNotHideANewTopic) {
  isolate_leader();
  create_refunds();
  ASSERT_THAT(refusal(), HasSubstr("'refunds'"));
  expect_whole_copy_after_healing(refunds);
}

TEST_F(MirrorIsolatedBroker, IsNotTrustedWhileTheOtherBrokersAreUnreachable) {
  isolate_leader();
  majority->write(orders, {{"b", "2"}});
  world.net().partition(sites.home, sites.east.brokers[1]->host());
  world.net().partition(sites.home, sites.east.brokers[2]->host());
  ASSERT_THAT(refusal(), HasSubstr("doesn't respond"));
  expect_whole_copy_after_healing(orders);
}

TEST_F(MirrorIsolatedBroker, DoesNotPreventThePromotionOfAWholeCopy) {
  isolate_leader();
  EXPECT_EQ(must(sites.promote(&sites.east, sites.west)).topics.at("orders").at(0).end, offset(1));
}

TEST_F(MirrorIsolatedBroker, DoesNotShortenASingleRun) {
  isolate_leader();
  majority->write(orders, {{"b", "2"}});
  must(sites.mirror_once(sites.east, sites.west));
  EXPECT_EQ(sites.west.client->read(orders), majority->read(orders));
}

TEST_F(MirrorIsolatedBroker, DoesNotHideANewTopicFromASingleRun) {
  isolate_leader();
  create_refunds();
  const auto done = sites.mirror_once(sites.east, sites.west, {.copied = {.has_groups = false}});
  if (done) {
    EXPECT_EQ(sites.west.client->read(refunds), majority->read(refunds));
  } else {
    EXPECT_THAT(done.error().message, HasSubstr("'refunds'"));
  }
}

TEST_F(MirrorIsolatedBroker, DoesNotHoldUpARunningMirror) {
  sites.start_mirror(sites.east, sites.west, {.copied = {.has_groups = false}});
  majority->write(orders, {{"a", "2"}});
  sites.await("the mirror runs", [&] { return sites.west.client->end_of(orders) == 2; });
  isolate_leader();
  majority->write(orders, {{"b", "2"}});
  sites.await("the record is copied", [&] { return sites.west.client->end_of(orders) == 3; }, std::chrono::seconds(10));
}

}  // namespace
}  // namespace moldau::mirror
