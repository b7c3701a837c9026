// Single situations of backups and restores, in the simulator.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>

#include "moldau/client/consumer.hpp"
#include "moldau/client/transaction.hpp"
#include "tests/cluster/backup/rig.hpp"

namespace moldau::backup {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using positions = std::map<topic_partition, std::int64_t>;

class Backups : public ::testing::Test {
 protected:
  void start(std::size_t brokers = 1, const std::string& source_properties = {},
             const std::string& target_properties = {}) {
    rig_.emplace(world_, brokers, source_properties, target_properties);
  }
  cluster_client& source() { return *rig_->source; }
  cluster_client& target() { return *rig_->target; }

  void create_table(const std::string& tombstone_retention_ms = "86400000") {
    source().create("table", 1,
                    {{"cleanup.policy", "compact"},
                     {"segment.ms", "1"},
                     {"min.cleanable.dirty.ratio", "0"},
                     {"delete.retention.ms", tombstone_retention_ms}});
  }
  /// A batch for each key.
  void write_keys(const topic_partition& to, int first, int count, const std::optional<std::string>& value) {
    for (int i = first; i < first + count; ++i) source().write(to, {{fmt::format("key-{}", i), value}});
  }
  /// Closes segments and waits, until the cleaner has also removed short-lived tombstones.
  void compact() {
    for (int i = 0; i < 3; ++i) {
      source().write(table_, {{"filler", "x"}});
      world_.run_for(1s);
    }
  }
  /// Runs `action` once, when the backup writes its first piece.
  void at_first_piece(std::function<void()> action) {
    rig_->on_store_request = [pending = std::move(action)](const object_store::request& what) mutable {
      if (what.what == object_store::operation::put && pending) std::exchange(pending, nullptr)();
      return result<void>();
    };
  }
  void back_up_and_restore() {
    must(rig_->back_up());
    must(rig_->restore());
  }
  static std::map<std::string, std::string> values_of(const record_map& records) {
    std::map<std::string, std::string> out;
    for (const auto& [at, record] : records) out[record.key] = record.value.value_or("");
    std::erase_if(out, [](const auto& one) { return one.second.empty(); });
    return out;
  }

  const topic_partition orders_{"orders", partition_id(0)};
  const topic_partition table_{"table", partition_id(0)};
  testing::sim::simulator world_{1};
  std::optional<rig> rig_;
};

TEST_F(Backups, KeepKeysThatAreRewrittenAndCompactedMeanwhile) {
  start();
  create_table();
  write_keys(table_, 0, 20, "old");
  at_first_piece([&] {
    write_keys(table_, 10, 10, "new");
    compact();
  });
  back_up_and_restore();
  EXPECT_EQ(values_of(target().read(table_)), values_of(source().read(table_)));
}

TEST_F(Backups, EndOnATableThatIsCompactedInEveryRound) {
  start();
  create_table();
  write_keys(table_, 0, 12, "old");
  int rewrites = 0;
  rig_->on_store_request = [&](const object_store::request& what) {
    if (what.what == object_store::operation::put && what.key.ends_with(".log") && rewrites < 9) {
      write_keys(table_, 0, 12, fmt::format("new-{}", ++rewrites));
      compact();
    }
    return result<void>();
  };
  must(rig_->back_up());
  EXPECT_TRUE(rig_->has_noted("later state"));
  must(rig_->restore());
  EXPECT_EQ(values_of(target().read(table_)), values_of(source().read(table_)));
}

TEST_F(Backups, DoNotReviveAKeyWhoseTombstoneExpiresMeanwhile) {
  start();
  create_table("100");
  write_keys(table_, 0, 20, "old");
  at_first_piece([&] {
    write_keys(table_, 0, 1, std::nullopt);
    // This makes the backup go on beyond the tombstone.
    write_keys(table_, 19, 1, "new");
    compact();
    ASSERT_EQ(source().read(table_).count(20), 0U);
  });
  back_up_and_restore();
  EXPECT_EQ(values_of(target().read(table_)), values_of(source().read(table_)));
}

TEST_F(Backups, ARestoredTombstoneGetsItsFullRetentionAgain) {
  start();
  create_table("60000");
  write_keys(table_, 0, 1, std::nullopt);
  compact();
  must(rig_->back_up());
  world_.run_for(70s);
  must(rig_->restore());
  const auto has_tombstone_after = [&](std::chrono::seconds time) {
    for (; time > 0s; time -= 5s) {
      target().write(table_, {{"filler", "y"}});
      world_.run_for(5s);
    }
    return target().read(table_).contains(0);
  };
  EXPECT_TRUE(has_tombstone_after(35s));
  EXPECT_FALSE(has_tombstone_after(90s));
}

class BackupsAfterAPurge : public Backups, public ::testing::WithParamInterface<const char*> {};

/// The parameter is the topic's policy at both backups.
TEST_P(BackupsAfterAPurge, DoNotReviveTheDeletedKey) {
  start();
  create_table();
  const auto configure = [&](const char* policy, const char* retention_ms) {
    source().all(source().admin().alter_configs(
        {{{.name = "table"},
          {{.name = "cleanup.policy", .value = policy}, {.name = "delete.retention.ms", .value = retention_ms}}}}));
  };
  configure(GetParam(), "86400000");
  write_keys(table_, 0, 5, "old");
  must(rig_->back_up());
  write_keys(table_, 0, 1, std::nullopt);
  configure("compact", "100");
  compact();
  ASSERT_EQ(source().read(table_).count(5), 0U);
  configure(GetParam(), "86400000");
  back_up_and_restore();
  EXPECT_EQ(values_of(target().read(table_)), values_of(source().read(table_)));
}

INSTANTIATE_TEST_SUITE_P(Each, BackupsAfterAPurge, ::testing::Values("compact", "delete"));

TEST_F(Backups, ShareTheEarlierCopyOfATableWhoseKeysWereOnlyReplacedOrDeleted) {
  start();
  create_table();
  write_keys(table_, 0, 5, "old");
  const piece first = must(rig_->back_up()).pieces().at(0);
  for (const char* value : {"newer", "newest"}) write_keys(table_, 0, 2, value);
  write_keys(table_, 2, 1, std::nullopt);
  compact();
  ASSERT_EQ(source().read(table_).count(5), 0U);
  EXPECT_EQ(must(rig_->back_up()).pieces().at(0), first);
}

TEST_F(Backups, PruneCountsOnlyUsableOnes) {
  start();
  source().create("orders", 1);
  write_keys(orders_, 0, 2, "value");
  std::vector<catalog> made;
  for (int i = 0; i < 4; ++i) made.push_back(must(rig_->back_up({.is_full = true})));
  rig_->objects.at(made[2].pieces().at(0).key).writable().back() ^= std::byte{1};
  rig_->objects.erase(made[3].pieces().at(0).key);
  EXPECT_EQ(must(rig_->open_archive().prune(1)).backups, std::vector{made[0].id});
  for (const catalog& one : {made[2], made[3]}) EXPECT_TRUE(rig_->has_noted(one.id + " doesn't count"));
  must(rig_->restore({.id = made[1].id}));
  EXPECT_EQ(target().read(orders_), source().read(orders_));
}

TEST_F(Backups, ADamagedCatalogStopsNeitherPruneNorTheNextBackup) {
  start();
  source().create("orders", 1);
  write_keys(orders_, 0, 2, "value");
  const create_options options{.excluded = {"tmp.*"}};
  std::vector<std::string> ids;
  for (int i = 0; i < 3; ++i) ids.push_back(must(rig_->back_up(options)).id);
  for (const std::string& id : {ids[0], ids[2]}) rig_->objects.at("backups/" + id + ".json") = {};
  EXPECT_EQ(must(rig_->open_archive().prune(1)).backups, std::vector{ids[0]});
  EXPECT_THAT(rig_->restore().error().message, HasSubstr("--id"));
  must(rig_->back_up(options));
  EXPECT_TRUE(rig_->has_noted(ids[2]));
  EXPECT_EQ(rig_->copied_bytes, 0U);
  EXPECT_EQ(must(rig_->open_archive().prune(1)).backups, (std::vector{ids[1], ids[2]}));
  must(rig_->restore());
}

TEST_F(Backups, HaveTheLaterStateOfAPartitionWhoseRecordsAreDeletedMeanwhile) {
  start();
  source().create("orders", 1);
  write_keys(orders_, 0, 20, "old");
  source().commit("billing", orders_, 3);
  at_first_piece([&] {
    write_keys(orders_, 20, 10, "new");
    source().all(source().admin().delete_records({{orders_, offset(25)}}));
  });
  back_up_and_restore();
  EXPECT_EQ(target().read(orders_), source().read(orders_));
  EXPECT_EQ(target().offsets_of("billing"), (positions{{orders_, 25}}));
}

TEST_F(Backups, NameATopicThatIsDeletedMeanwhileAndKeepTheOthers) {
  start();
  source().create("orders", 1);
  create_table();
  write_keys(orders_, 0, 20, "old");
  write_keys(table_, 0, 2, "old");
  at_first_piece([&] { source().all(source().admin().delete_topics({"orders"})); });
  const catalog made = must(rig_->back_up());
  EXPECT_EQ(partitions_of(made.topics), std::vector{table_});
  EXPECT_TRUE(rig_->has_noted("'orders'"));
}

TEST_F(Backups, FailWhileACoordinatorIsOffline) {
  start(3, "offsets.topic.replication.factor=1\n");
  source().create("orders", 1);
  source().commit("billing", orders_, 0);
  const auto described = source().all(source().admin().describe_groups({"billing"}));
  auto& coordinator =
      rig_->source_brokers.at(static_cast<std::size_t>(described.at("billing")->coordinator.value() - 1));
  coordinator.host().kill();
  world_.run_for(20s);
  const auto made = rig_->back_up();
  ASSERT_FALSE(made);
  EXPECT_THAT(made.error().message, HasSubstr("__consumer_offsets"));
  coordinator.restart();
  EXPECT_TRUE(must(rig_->back_up()).groups.contains("billing"));
}

TEST_F(Backups, DoNotTakeTheTopicsOfABrokerWithOutdatedMetadataForAll) {
  start(3);
  const auto host = [&](std::size_t i) -> testing::sim::host& { return rig_->source_brokers.at(i).host(); };
  world_.net().partition(host(0), host(1));
  world_.net().partition(host(0), host(2));
  world_.run_for(20s);
  client::client_options options = source().options();
  options.bootstrap_servers = {"broker-2:9092"};
  rig_->source.emplace(rig_->time, options);
  source().all(source().admin().create_topics({{.name = "orders", .partitions = 1, .replication_factor = 2}}));
  options.bootstrap_servers = {"broker-1:9092"};
  rig_->source.emplace(rig_->time, options);
  const auto made = rig_->back_up();
  if (made) {
    EXPECT_TRUE(made->topics.contains("orders"));
  } else {
    EXPECT_THAT(made.error().message, HasSubstr("orders"));
  }
}

TEST_F(Backups, HaveTheReplicationFactorOfATopicThatIsBeingMoved) {
  start(3);
  source().all(source().admin().create_topics({{.name = "orders", .assignments = {{broker_id(1)}}}}));
  rig_->source_brokers.at(2).host().kill();
  world_.run_for(20s);
  source().all(source().admin().alter_reassignments({{orders_, std::vector{broker_id(3)}}}));
  world_.run_for(1s);
  EXPECT_EQ(must(rig_->back_up()).topics.at("orders").replication_factor, 1);
}

TEST_F(Backups, WaitForAShortTransactionAndNameALongOne) {
  start();
  source().create("orders", 1);
  client::producer producer = must(client::producer::make({.client = source().options(), .transactional_id = "slow"}));
  must(must(rig_->time.wait(producer.init_transactions().nested())));
  client::transaction open = must(producer.begin_transaction());
  must(rig_->time.wait(open.send({.topic = "orders", .key = as_bytes("key")})));
  write_keys(orders_, 0, 1, "behind it");
  const catalog cut = must(rig_->back_up());
  EXPECT_TRUE(cut.pieces().empty());
  EXPECT_TRUE(std::ranges::any_of(cut.left_out, is_about_records));
  EXPECT_TRUE(rig_->has_noted("open transaction: orders-0 at offset 0 of 2"));
  std::optional<rt::duration> commit_at = world_.now() + 1s;
  rig_->meanwhile = [&] {
    if (commit_at && world_.now() > *commit_at && std::exchange(commit_at, {}))
      must(must(rig_->time.wait(open.commit().nested())));
  };
  back_up_and_restore();
  EXPECT_EQ(target().read(orders_).size(), 2U);
  must(rig_->time.wait(producer.close()));
}

TEST_F(Backups, RideOutAStoreThatIsDownForMinutes) {
  start();
  source().create("orders", 1);
  write_keys(orders_, 0, 5, "value");
  const rt::duration back_at = world_.now() + 2min;
  rig_->on_store_request = [&](const object_store::request& what) -> result<void> {
    if (what.what == object_store::operation::put && world_.now() < back_at)
      return fail(errc::network_exception, "503");
    return {};
  };
  must(rig_->back_up());
  EXPECT_TRUE(rig_->has_noted("503; retrying"));
}

TEST_F(Backups, ResumeFromTheCheckpointOfARunThatHasLostItsStore) {
  start();
  source().create("orders", 1);
  write_keys(orders_, 0, 10, std::string(100'000, 'x'));
  for (const bool is_full : {false, true}) {
    int pieces = 0;
    rig_->on_store_request = [&](const object_store::request& what) -> result<void> {
      if (what.what == object_store::operation::put && what.key.ends_with(".log")) ++pieces;
      if (pieces > 7) return fail(errc::network_exception, "503");
      return {};
    };
    ASSERT_FALSE(rig_->back_up({.is_full = is_full}));
    rig_->on_store_request = nullptr;
    must(rig_->back_up({.is_full = is_full}));
    EXPECT_THAT(rig_->copied_bytes, ::testing::AllOf(::testing::Gt(300'000U), ::testing::Lt(510'000U)));
    EXPECT_TRUE(must(rig_->open_archive().list_checkpoints()).empty());
  }
  must(rig_->open_archive().prune(1));
  must(rig_->restore());
  EXPECT_EQ(target().read(orders_), source().read(orders_));
}

TEST_F(Backups, HaveGroupSettingsAndQuotasAndNameTheUsers) {
  start();
  const client::config_resource queue{client::resource_type::group, "queue"};
  const client::quota_entity alice{{"user", "alice"}, {"client-id", std::nullopt}};
  source().all(
      source().admin().alter_configs({{queue, {{.name = "share.isolation.level", .value = "read_committed"}}}}));
  source().all(source().admin().alter_client_quotas({{alice, {{"producer_byte_rate", 1000}}}}));
  source().all(source().admin().alter_users({{.user = "alice", .password = "secret"}}));
  world_.run_for(1s);
  back_up_and_restore();
  EXPECT_TRUE(rig_->has_noted("SCRAM users 'alice' (SCRAM-SHA-512)"));
  EXPECT_EQ(must(rig_->time.wait(target().admin().describe_client_quotas())),
            must(rig_->time.wait(source().admin().describe_client_quotas())));
  const auto entries = *target().all(target().admin().describe_configs({queue})).at(queue);
  EXPECT_EQ(std::ranges::find(entries, "share.isolation.level", &client::config_entry::name)->value, "read_committed");
}

using Restores = Backups;

TEST_F(Restores, StartAGroupAtTheBeginningOfAPartitionWithoutAnOffset) {
  start();
  source().create("orders", 1);
  write_keys(orders_, 0, 2, "value");
  for (const char* group : {"billing", "queue"}) source().commit(group, orders_, 2);
  source().all(source().admin().create_partitions({{"orders", {.total = 2}}}));
  const topic_partition added{"orders", partition_id(1)};
  write_keys(added, 0, 2, "value");
  client::consumer fresh =
      must(client::consumer::make({.client = source().options(), .group_id = "fresh", .auto_commit = false}));
  must(rig_->time.wait(fresh.subscribe({"orders"})));
  must(rig_->time.wait(fresh.poll(10s)));
  back_up_and_restore();
  for (const char* group : {"billing", "queue"})
    EXPECT_EQ(target().offsets_of(group), (positions{{orders_, 2}, {added, 0}}));
  EXPECT_EQ(target().offsets_of("fresh"), (positions{{orders_, 0}, {added, 0}}));
  must(rig_->time.wait(fresh.close()));
}

TEST_F(Restores, MoveBackAnOffsetFromATruncatedLog) {
  start();
  source().create("orders", 1);
  write_keys(orders_, 0, 2, "first epoch");
  rig_->source_brokers.at(0).restart();
  write_keys(orders_, 2, 4, "later epoch");
  // As if the group had read offsets 2 to 4 from the first leader.
  source().all(source().admin().alter_group_offsets("billing", {{orders_, {offset(5), leader_epoch(0)}}}));
  source().commit("audit", orders_, 100);
  back_up_and_restore();
  EXPECT_EQ(target().offsets_of("billing"), (positions{{orders_, 2}}));
  EXPECT_EQ(target().offsets_of("audit"), (positions{{orders_, 0}}));
}

TEST_F(Restores, ContinueAfterTransactionsAndRetentionAndKeepOnlyOffsetsThatAGroupHasMoved) {
  start();
  source().create("orders", 1);
  for (int day = 1; day <= 3; ++day) {
    source().write(orders_, {{"key", "aborted"}}, cluster_client::writing::aborted);
    const auto written = source().write(orders_, {{"a", "1"}, {"b", "2"}}, cluster_client::writing::committed);
    const std::int64_t first = written.begin()->first;
    for (const char* group : {"billing", "audit"}) source().commit(group, orders_, first);
    if (day == 3) source().all(source().admin().delete_records({{orders_, offset(first)}}));
    back_up_and_restore();
    EXPECT_EQ(target().read(orders_), source().read(orders_));
    EXPECT_EQ(target().offsets_of("billing"), (positions{{orders_, first}}));
    if (day == 1) target().commit("audit", orders_, 1);
    EXPECT_EQ(target().offsets_of("audit"), (positions{{orders_, day == 3 ? first : 1}}));
  }
}

TEST_F(Restores, RefuseOtherRecordsThatAreOlderThanTheBackupsStart) {
  start();
  source().create("orders", 1);
  write_keys(orders_, 0, 4, "value");
  source().all(source().admin().delete_records({{orders_, offset(3)}}));
  must(rig_->back_up());
  target().create("orders", 1);
  const record_map own = target().write(orders_, {{"key", "other"}});
  EXPECT_THAT(rig_->restore().error().message, HasSubstr("aren't the backup's"));
  EXPECT_EQ(target().read(orders_), own);
}

TEST_F(Restores, LeaveOutAndNameTheSettingsAndQuotasThatOnlyKafkaHas) {
  start();
  source().create("orders", 1, {{"retention.ms", "-1"}});
  write_keys(orders_, 0, 2, "value");
  catalog made = must(rig_->back_up());
  made.topics.at("orders").settings["message.format.version"] = "2.8-IV1";
  made.quotas[{{"user", "alice"}}] = {{"request_percentage", 50}, {"consumer_byte_rate", 1000}};
  made.quotas[{{"ip", "db.example"}}] = {{"connection_creation_rate", 5}};
  must(rig_->open_archive().write_catalog(made));
  EXPECT_EQ(rig_->restore({.settings = {{"retension.ms", "1"}}}).error().code, errc::invalid_config);
  must(rig_->restore());
  EXPECT_TRUE(rig_->has_noted("message.format.version is left out of 'orders'"));
  EXPECT_TRUE(rig_->has_noted("connection_creation_rate of ip 'db.example' isn't restored"));
  EXPECT_EQ(must(rig_->time.wait(target().admin().describe_client_quotas())).size(), 1U);
  EXPECT_EQ(target().read(orders_), source().read(orders_));
}

TEST_F(Restores, WaitForUploadsWhenATieredTopicIsLargerThanTheDisk) {
  start(1, {}, "remote.log.storage.system.enable=true\nmoldau.tiering.url=simulated\n");
  source().create("orders", 1);
  write_keys(orders_, 0, 24, std::string(400'000, 'x'));
  must(rig_->back_up());
  testing::sim::disk& disk = rig_->target_broker.host().disk();
  disk.faults().capacity_bytes = disk.image().allocated() + 5'000'000;
  world_.run_for(2s);
  must(rig_->restore(
      {.settings = {{"remote.storage.enable", "true"}, {"segment.bytes", "1048576"}, {"local.retention.bytes", "1"}}}));
  EXPECT_TRUE(rig_->has_noted("waiting for uploads"));
  EXPECT_TRUE(target().read(orders_) == source().read(orders_));
}

}  // namespace
}  // namespace moldau::backup
