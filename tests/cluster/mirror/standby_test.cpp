// A standby as its clients and its operator see it.
#include "tests/cluster/mirror/handover.hpp"

namespace moldau::mirror {
namespace {

TEST_F(MirrorHandover, ConsumersGetNoBatchWithoutRecords) {
  start();
  east().write(orders, {{"a", "1"}}, writing::committed);
  for (int i = 0; i < 3; ++i) {
    east().write(orders, {{"b", "aborted"}}, writing::aborted);
    must(mirror_once());
  }
  EXPECT_FALSE(west().serves_empty_batches(orders));
  promote();
  // A copy of an older release has no origin.
  west().all(west().admin().alter_configs(
      {{{.name = "orders"}, {{"moldau.origin", client::config_change::operation::remove}}}}));
  restart(sites->west);
  EXPECT_FALSE(west().serves_empty_batches(orders));
  EXPECT_EQ(west().read(orders), east().read(orders));

  // After the way back, placeholders follow the topic's own batches.
  must(sites->rejoin(sites->west, sites->east, false));
  for (int i = 0; i < 2; ++i) {
    west().write(orders, {{"c", "aborted"}}, writing::aborted);
    must(sites->mirror_once(sites->west, sites->east));
  }
  must(sites->promote(&sites->west, sites->east));
  restart(sites->east);
  EXPECT_FALSE(east().serves_empty_batches(orders));
}

TEST_F(MirrorHandover, LargeCopiesAreReadWholeFromFiles) {
  start();
  for (int i = 0; i < 6; ++i) {
    east().write(orders, {{"a", std::string(400'000, 'x')}}, i == 4 ? writing::aborted : writing::committed);
    if (i >= 3) must(mirror_once());
  }
  restart(sites->west);
  backup::batch_client reader(west().options(), sites->time);
  backup::read_position at;
  std::vector<std::byte> batches;
  const offset end(east().end_of(orders));
  while (at.next < end) must(copy::take_committed(must(reader.fetch(orders, at.next, 8 << 20)), at, end, batches));
  EXPECT_EQ(batches.size() / 400'000, 5U);
  EXPECT_FALSE(west().serves_empty_batches(orders));
}

TEST_F(MirrorHandover, NewProducersGetNoIdOfTheSource) {
  start();
  west().create("own", 1);
  // The standby's broker holds a block of low ids from here on.
  EXPECT_EQ(west().write_with_new_producer({"own", partition_id(0)}), east().write_with_new_producer(orders));
  must(mirror_once());
  must(sites->promote(nullptr, sites->west));
  const producer_id at_standby = west().write_with_new_producer(orders);
  EXPECT_GT(at_standby, producer_id(INT32_MAX));
  must(sites->rejoin(sites->west, sites->east, true));
  must(sites->mirror_once(sites->west, sites->east));
  must(sites->promote(&sites->west, sites->east));
  EXPECT_GT(std::abs(east().write_with_new_producer(orders).value() - at_standby.value()), INT32_MAX);
}

TEST_F(MirrorHandover, ATopicThatIsTakenOverWithFewerReplicasIsNamed) {
  start(3);
  west().all(west().admin().create_topics({{.name = "orders", .partitions = 1, .replication_factor = 1}}));
  must(mirror_once());
  EXPECT_TRUE(sites->has_noted("'orders' has 1 replica(s) in place of 3"));
  EXPECT_FALSE(sites->has_noted("'payments' has"));
}

TEST_F(MirrorHandover, AFullStandbyShowsItsLagAndGoesOnWhenTheSourceDeletesRecords) {
  start();
  east().all(east().admin().alter_configs({{{.name = "orders"}, {{.name = "segment.bytes", .value = "1048576"}}}}));
  sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(5000);
  testing::sim::disk& disk = sites->west.brokers.front()->host().disk();
  disk.faults().capacity_bytes = disk.image().allocated() + 8'000'000;
  sites->time.sleep_ms(2000);
  for (int i = 0; i < 24; ++i) {
    east().write(orders, {{"a", std::string(400'000, 'x')}});
    sites->time.sleep_ms(1000);
  }
  sites->time.sleep_ms(90'000);
  ASSERT_LT(west().end_of(orders), 24);
  EXPECT_NE(status_of("orders").lag_records(), 0);
  east().all(east().admin().delete_records({{orders, offset(12)}}));
  sites->await("the mirror goes on", [&] { return west().end_of(orders) == 24; });
}

TEST_F(MirrorHandover, TheLagIsUnknownWithoutAMirror) {
  start();
  must(mirror_once());
  must(mirror_once({.topics = {"orders"}}));
  EXPECT_EQ(status_of("orders").lag_records(), 0);
  EXPECT_EQ(status_of("payments").state_name(), "unfollowed");
  EXPECT_EQ(status_of("payments").lag_records(), std::nullopt);
  sites->time.sleep_ms(70'000);
  EXPECT_EQ(status_of("orders").lag_records(), std::nullopt);
}

}  // namespace
}  // namespace moldau::mirror
