// The offsets of groups and the positions of Connect's sources.
#include "admin/mirror/groups.hpp"
#include "tests/cluster/mirror/handover.hpp"

namespace moldau::mirror {
namespace {

TEST_F(MirrorHandover, AQueueKeepsItsSettingsAlsoBeforeItsFirstJob) {
  start();
  const auto set = [](backup::cluster_client& at, const std::string& group, const std::string& name,
                      const char* value) {
    at.all(at.admin().alter_configs({{{client::resource_type::group, group}, {{.name = name, .value = value}}}}));
  };
  const auto copied = [&](const std::string& group) {
    const client::config_resource resource{client::resource_type::group, group};
    const auto described = west().all(west().admin().describe_configs({resource}));
    std::vector<std::string> out;
    for (const client::config_entry& one : *described.at(resource)) {
      if (one.source == client::config_source::group) out.push_back(*one.value);
    }
    return out;
  };
  for (const char* group : {"queue", "queue-new", "queue-elsewhere", "queue-excluded"})
    set(east(), group, "share.auto.offset.reset", "earliest");
  east().commit("queue", orders, 0);
  east().commit("queue-elsewhere", payments, 0);
  set(west(), "queue", "share.delivery.count.limit", "7");
  must(mirror_once({.topics = {"orders"}, .excluded_groups = {".*-excluded"}}));
  EXPECT_THAT(copied("queue"), UnorderedElementsAre("earliest", "7", "read_committed"));
  EXPECT_THAT(copied("queue-new"), ElementsAre("earliest"));
  for (const char* group : {"queue-elsewhere", "queue-excluded"}) EXPECT_TRUE(copied(group).empty()) << group;
  set(east(), "queue", "share.auto.offset.reset", "latest");
  promote();
  EXPECT_THAT(copied("queue"), UnorderedElementsAre("latest", "7", "read_committed"));
}

TEST_F(MirrorHandover, OffsetsGetTheirFullRetentionFromThePromotionOn) {
  start(1, "offsets.retention.minutes=2\noffsets.retention.check.interval.ms=1000\n");
  east().commit("billing", orders, 0);
  must(mirror_once());
  sites->time.sleep_ms(90'000);
  must(sites->promote(nullptr, sites->west));
  sites->time.sleep_ms(90'000);
  EXPECT_EQ(west().offsets_of("billing").size(), 1U);
  sites->time.sleep_ms(60'000);
  EXPECT_EQ(west().offsets_of("billing").size(), 0U);
}

TEST_F(MirrorHandover, ASourcesPositionIsNotCopiedBeforeItsRecords) {
  start();
  const topic_partition positions{"any-name", partition_id(0)};
  const topic_partition table{"table", partition_id(0)};
  for (const char* name : {"any-name", "table"}) east().create(name, 1, {{"cleanup.policy", "compact"}});
  const std::string key = R"(["source",{"table":"people"}])";
  east().write(positions, {{key, "0"}}, writing::committed);
  must(mirror_once());
  EXPECT_EQ(west().end_of(positions), east().end_of(positions));

  sites->start_mirror(sites->east, sites->west, {.bytes_per_second = 100'000});
  for (int i = 0; i < 20; ++i) east().write(orders, {{"a", std::string(100'000, 'x')}});
  east().write(positions, {{key, "20"}});
  east().write(table, {{"[1,2]", "no position"}});
  sites->await("the other table is copied", [&] { return west().end_of(table) == 1; });
  EXPECT_LT(west().end_of(orders), 20);
  sites->await("the position is copied", [&] { return west().end_of(positions) == east().end_of(positions); });
  EXPECT_EQ(west().end_of(orders), 20);
  EXPECT_EQ(promote().topics.size(), 4U);
}

TEST_F(MirrorHandover, OffsetsWaitForResultsInNewPartitionsAndTopics) {
  start();
  east().write(orders, {{"a", "1"}});
  sites->start_mirror(sites->east, sites->west, {.refresh_interval_ms = 600'000});
  sites->time.sleep_ms(5000);
  const topic_partition added{"payments", partition_id(1)};
  east().all(east().admin().create_partitions({{"payments", {.total = 2}}}));
  east().create("young", 1);
  for (const topic_partition& one : {added, topic_partition{"young", partition_id(0)}})
    east().write(one, {{"a", "result"}});
  east().commit("billing", orders, 1);
  sites->await("the offset is copied", [&] { return !west().offsets_of("billing").empty(); });
  EXPECT_EQ(west().end_of(added), 1);
  EXPECT_EQ(west().end_of({"young", partition_id(0)}), 1);
}

TEST_F(MirrorHandover, AnOffsetWithAnOldEpochStaysAtTheEndAndIsOtherwiseNamed) {
  start();
  east().write(orders, {{"a", "1"}});
  restart(sites->east);
  east().write(orders, {{"b", "2"}, {"c", "3"}});
  east().all(east().admin().alter_group_offsets("drained", {{orders, {offset(3), leader_epoch(0)}}}));
  east().all(east().admin().alter_group_offsets("behind", {{orders, {offset(2), leader_epoch(0)}}}));
  must(mirror_once());
  sites->notes.clear();
  promote();
  EXPECT_EQ(west().offsets_of("drained").at(orders), 3);
  EXPECT_EQ(west().offsets_of("behind").at(orders), 1);
  EXPECT_THAT(sites->notes, ElementsAre(HasSubstr("'behind' is moved back in orders-0 to offset 1")));
}

TEST_F(MirrorHandover, APromotionWaitsForTheDeadMembersOfAGroupAtTheDestination) {
  start();
  east().write(orders, {{"a", "1"}});
  must(mirror_once());
  testing::sim::host& host = world.add_host("consumer");
  auto member = must(client::consumer::make(
      {.client = {.bootstrap_servers = sites->west.addresses, .world = moldau::world(host.core())},
       .group_id = "billing",
       .auto_commit = false}));
  must(sites->time.wait(member.subscribe({"orders"})));
  must(sites->time.wait(member.poll(std::chrono::seconds(10))));
  world.net().partition(host, sites->west.brokers[0]->host());
  east().commit("billing", orders, 1);
  must(sites->promote(&sites->east, sites->west));
  EXPECT_EQ(west().offsets_of("billing"), east().offsets_of("billing"));
  static_cast<void>(sites->time.wait(member.close()));
}

TEST_F(MirrorHandover, AnUnchangedOffsetDoesNotAgeWhileTheSourceHasIt) {
  start();
  sites->restart_with(sites->west, 0, "offsets.retention.minutes=2\noffsets.retention.check.interval.ms=1000\n");
  east().commit("billing", orders, 0);
  const mirror_process& mirror = sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(110'000);
  mirror.host->kill();
  sites->time.sleep_ms(60'000);
  EXPECT_EQ(west().offsets_of("billing").size(), 1U);
}

TEST(MirroredQueue, StartsAtTheEndOnlyIfItHasNoLag) {
  const topic_partition jobs{"jobs", partition_id(0)};
  group_snapshot groups;
  groups.groups["drained"] = {.offsets = {{jobs, {.offset = offset(20)}}}, .lags = {{jobs, 0}}};
  groups.groups["busy"] = {.offsets = {{jobs, {.offset = offset(20)}}}, .lags = {{jobs, 3}}};
  std::vector<std::string> notes;
  skip_finished_jobs(groups, {{jobs, offset(30)}}, [&](const std::string& line) { notes.push_back(line); });
  EXPECT_EQ(groups.groups["drained"].offsets[jobs].offset, offset(30));
  EXPECT_EQ(groups.groups["busy"].offsets[jobs].offset, offset(20));
  EXPECT_THAT(notes, ElementsAre(HasSubstr("'busy' has unfinished jobs, and delivers up to 7")));
}

TEST_F(MirrorHandover, APositionAlsoWaitsForTheLaterRecordsOfItsTransaction) {
  start();
  const topic_partition positions{"offsets", partition_id(0)};
  east().create("offsets", 1, {{"cleanup.policy", "compact"}});
  const std::string key = R"(["source",{}])";
  const std::string row(100'000, 'x');
  east().write(positions, {{key, "0"}});
  begin_transaction();
  must(sites->time.wait(open->send({.topic = "offsets", .key = as_bytes(key), .value = as_bytes("20")})));
  const auto incomplete = mirror_once();
  ASSERT_FALSE(incomplete);
  EXPECT_THAT(incomplete.error().message, HasSubstr("holds back the last records of offsets-0"));

  sites->start_mirror(sites->east, sites->west, {.bytes_per_second = 100'000});
  sites->time.sleep_ms(10'000);
  for (int i = 0; i < 20; ++i) must(sites->time.wait(open->send({.topic = "orders", .value = as_bytes(row)})));
  must(must(sites->time.wait(open->commit().nested())));
  sites->await("the position is copied", [&] { return west().end_of(positions) > 1; });
  EXPECT_GE(west().end_of(orders), 20);
}

}  // namespace
}  // namespace moldau::mirror
