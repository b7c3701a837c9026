// The plain mirror between simulated clusters. tests/cli/test_mirror.py covers its options and its output.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "testing/sim/seeds.hpp"
#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {
namespace {

using plain_writing = backup::cluster_client::writing;

const topic_partition plain_orders{"orders", partition_id(0)};

std::vector<backup::plain_record> read_without_offsets(simulated_site& at, const topic_partition& from = plain_orders) {
  std::vector<backup::plain_record> out;
  for (const auto& [position, record] : at.client->read(from)) out.push_back(record);
  return out;
}

service_options plain_mirror(plain_options options = {}) {
  return {.copied = {.topics = {"orders"}}, .plain = std::move(options)};
}

class PlainMirror : public ::testing::Test {
 protected:
  void start(std::size_t brokers, std::vector<broker_id> replicas = {broker_id(1)},
             const std::string& properties = {}) {
    sites.emplace(world, brokers, properties);
    east().all(east().admin().create_topics(
        {{.name = "orders",
          .assignments = {std::move(replicas)},
          .configs = {{"min.insync.replicas", "1"}, {"unclean.leader.election.enable", "true"}}}}));
    sites->time.sleep_ms(1000);
  }
  backup::cluster_client& east() { return *sites->east.client; }
  backup::cluster_client& west() { return *sites->west.client; }
  testing::sim::host& source_host(std::size_t id) { return sites->east.brokers[id - 1]->host(); }
  mirror_process& start_mirror(plain_options options = {}) {
    mirror_process& out = sites->start_mirror(sites->east, sites->west, plain_mirror(std::move(options)));
    sites->time.sleep_ms(5000);
    return out;
  }
  result<void> mirror_once(plain_options options = {}) {
    return sites->mirror_once(sites->east, sites->west, plain_mirror(std::move(options)));
  }
  void await_end(std::int64_t end) {
    sites->await(
        "the records are copied", [&] { return west().end_of(plain_orders) == end; }, std::chrono::seconds(30));
  }

  testing::sim::simulator world{1};
  std::optional<two_sites> sites;
};

TEST_F(PlainMirror, ReadsAndWritesTheReleasedResumePoints) {
  start(1);
  const topic_id id = east().all(east().admin().describe_topics({"orders"})).at("orders")->id;
  const std::string cluster = must(sites->time.wait(east().admin().describe_cluster())).id;
  const auto metadata = [&](int end) {
    return fmt::format("moldau-mirror-1 cluster={} topic={} end={}", cluster, id.to_string(), end);
  };
  east().write(plain_orders, {{"a", "1"}, {"b", "2"}, {"c", "3"}});
  const topic_id copy_id = west().create("orders", 1);
  west().write(plain_orders, {{"b", "2"}});
  west().all(west().admin().alter_group_offsets("moldau-mirror",
                                                {{plain_orders, {.offset = offset(2), .metadata = metadata(1)}}}));
  must(mirror_once());
  EXPECT_EQ(west().read(plain_orders), (backup::record_map{{0, {"b", "2"}}, {1, {"c", "3"}}}));
  const auto stored = must(sites->time.wait(west().admin().group_offsets("moldau-mirror"))).at(plain_orders);
  EXPECT_EQ(stored.offset, offset(3));
  EXPECT_THAT(stored.metadata, ::testing::StartsWith(metadata(2) + " copy=" + copy_id.to_string() + " "));
}

TEST_F(PlainMirror, GoesOnAfterItsSourceAndItsCopyHaveMoved) {
  start(1);
  east().write(plain_orders, {{"a", "deleted"}, {"b", "deleted"}});
  east().all(east().admin().delete_records({{plain_orders, offset(2)}}));
  sites->restart_with(sites->east, 0, "");
  east().write(plain_orders, {{"c", "1"}});
  must(sites->mirror_once(sites->east, sites->east, plain_mirror({.prefix = "copy."})));
  must(sites->mirror_once(sites->east, sites->west));
  must(sites->promote(&sites->east, sites->west));
  west().write(plain_orders, {{"d", "2"}});
  must(sites->mirror_once(sites->west, sites->west, plain_mirror({.prefix = "copy."})));
  EXPECT_EQ(read_without_offsets(sites->west, {"copy.orders", partition_id(0)}), read_without_offsets(sites->west));
}

class PlainMirrorSchemas : public PlainMirror {
 protected:
  void SetUp() override {
    start(1);
    east().create("_schemas", 1, {{"cleanup.policy", "compact"}});
  }
  void add_schema(backup::cluster_client& at, int id, const std::string& type) const {
    at.write(schemas, {{type, fmt::format(R"({{"id":{},"schema":"{}"}})", id, type)}});
  }
  result<void> mirror_all(plain_options options = {}) {
    return sites->mirror_once(sites->east, sites->west, {.plain = std::move(options)});
  }

  const topic_partition schemas{"_schemas", partition_id(0)};
};

TEST_F(PlainMirrorSchemas, NamesASchemaThatIsRegisteredWhileItRuns) {
  start_mirror();
  EXPECT_FALSE(sites->has_noted("schemas"));
  add_schema(east(), 7, "int");
  sites->await("the schema is named", [&] { return sites->has_noted("lacks the schemas with the ids 7"); });
}

TEST_F(PlainMirrorSchemas, CopiesAllSchemasWhereverTheOtherTopicsBegin) {
  add_schema(east(), 1, "int");
  east().write(plain_orders, {{"a", "1"}});
  must(mirror_all({.from = client::offset_spec::latest()}));
  EXPECT_EQ(west().read(schemas), east().read(schemas));
  EXPECT_EQ(west().end_of(plain_orders), 0);
  must(mirror_all({.restarts = true}));
  EXPECT_FALSE(sites->has_noted("warning"));
}

TEST_F(PlainMirrorSchemas, DoesNotRestartIntoTheDestinationsOwnSchemas) {
  west().create("_schemas", 1, {{"cleanup.policy", "compact"}});
  add_schema(east(), 1, "int");
  add_schema(west(), 1, "long");
  for (const bool restarts : {false, true}) {
    const auto refused = mirror_all({.restarts = restarts});
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message, ::testing::HasSubstr("--exclude _schemas"));
  }
  EXPECT_EQ(west().end_of(schemas), 1);
}

TEST_F(PlainMirrorSchemas, NamesAnIdThatBothRegistriesGaveOutAlsoAfterItIsCopied) {
  must(mirror_all());
  add_schema(east(), 1, "int");
  add_schema(west(), 1, "long");
  for (int run = 0; run < 2; ++run) {
    sites->notes.clear();
    must(mirror_all());
    EXPECT_TRUE(sites->has_noted("under the ids 1"));
  }
}

class PlainMirrorTable : public PlainMirror {
 protected:
  void SetUp() override {
    sites.emplace(world, 1);
    east().create("orders", 1,
                  {{"cleanup.policy", "compact"},
                   {"segment.ms", "1"},
                   {"min.cleanable.dirty.ratio", "0"},
                   {"delete.retention.ms", "60000"}});
  }
  void compact_away(const backup::record_map& written) {
    const auto is_gone = [&] {
      sites->time.sleep_ms(2000);
      east().write(plain_orders, {{"filler", "x"}});
      return !east().read(plain_orders).contains(written.begin()->first);
    };
    sites->await("compaction", is_gone, std::chrono::seconds(300));
  }
};

TEST_F(PlainMirrorTable, WarnsOnlyIfATombstoneMayHaveExpiredBeforeItWasCopied) {
  east().write(plain_orders, {{"a", "1"}});
  compact_away(east().write(plain_orders, {{"never copied", std::nullopt}}));
  must(mirror_once());
  sites->time.sleep_ms(70'000);
  must(mirror_once());
  compact_away(east().write(plain_orders, {{"filler", "x"}}));
  must(mirror_once());
  EXPECT_FALSE(sites->has_noted("tombstones"));
  compact_away(east().write(plain_orders, {{"a", std::nullopt}}));
  must(mirror_once());
  EXPECT_TRUE(sites->has_noted("may have missed tombstones"));
}

TEST_F(PlainMirror, ACopyKeepsTheRecordsThatTheSourcesBrokersKeep) {
  start(1);
  sites->restart_with(sites->east, 0, "log.retention.hours=8760\nlog.retention.bytes=1000000\n");
  must(mirror_once());
  EXPECT_EQ(west().setting("orders", "retention.ms"), "31536000000");
  EXPECT_EQ(west().setting("orders", "retention.bytes"), "-1");
  west().create("short.orders", 1);
  must(mirror_once({.prefix = "short."}));
  EXPECT_TRUE(
      sites->has_noted("'short.orders' at the destination may delete records that the source keeps with retention.ms"));
}

TEST_F(PlainMirror, RefusesACopyThatWouldReplaceTheTimestamps) {
  start(1);
  east().write(plain_orders, {{"a", "1"}});
  west().create("orders", 1, {{"message.timestamp.type", "LogAppendTime"}});
  const auto refused = mirror_once();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, ::testing::HasSubstr("message.timestamp.type"));
  EXPECT_EQ(west().end_of(plain_orders), 0);
}

TEST_F(PlainMirror, NamesTheFirstRecordWhoseTimestampWasReplaced) {
  start(1);
  east().write(plain_orders, {{"a", "1"}});
  service_options options = plain_mirror();
  options.refresh_interval_ms = 600'000;
  const mirror_process& mirror = sites->start_mirror(sites->east, sites->west, std::move(options));
  sites->time.sleep_ms(5000);
  west().all(west().admin().alter_configs(
      {{{.name = "orders"}, {{.name = "message.timestamp.type", .value = "LogAppendTime"}}}}));
  east().write(plain_orders, {{"b", "2"}});
  sites->await("the mirror stops", [&] { return mirror.outcome.has_value(); });
  ASSERT_FALSE(*mirror.outcome);
  EXPECT_THAT(mirror.outcome->error().message, ::testing::HasSubstr("replaced the timestamps from offset 1"));
}

TEST_F(PlainMirror, CopiesATieredTopicToAClusterWithoutTiering) {
  start(1, {broker_id(1)}, "remote.log.storage.system.enable=true\nmoldau.tiering.url=simulated\n");
  east().all(
      east().admin().alter_configs({{{.name = "orders"}, {{.name = "remote.storage.enable", .value = "true"}}}}));
  sites->restart_with(sites->west, 0, "remote.log.storage.system.enable=false\n");
  east().write(plain_orders, {{"a", "1"}});
  must(mirror_once());
  EXPECT_EQ(west().end_of(plain_orders), 1);
  EXPECT_TRUE(sites->has_noted("'orders' is created without tiering"));
}

TEST_F(PlainMirror, StopsWhenItsCopyIsDeletedAndTheNextRunCopiesAllOfIt) {
  start(1);
  east().write(plain_orders, {{"a", "1"}, {"b", "2"}});
  for (const bool is_created_again : {false, true}) {
    const mirror_process& mirror = start_mirror();
    west().all(west().admin().delete_topics({"orders"}));
    if (is_created_again) west().create("orders", 1);
    sites->await("the mirror stops", [&] { return mirror.outcome.has_value(); });
    ASSERT_FALSE(*mirror.outcome);
    EXPECT_THAT(mirror.outcome->error().message, ::testing::HasSubstr("has deleted 'orders'"));
    east().write(plain_orders, {{"c", "3"}});
    must(mirror_once());
    EXPECT_EQ(read_without_offsets(sites->west), read_without_offsets(sites->east));
  }
}

TEST_F(PlainMirror, CopiesAbortedRecordsOnlyWithReadUncommitted) {
  start(1);
  east().write(plain_orders, {{"a", "committed"}}, plain_writing::committed);
  east().write(plain_orders, {{"b", "aborted"}}, plain_writing::aborted);
  must(mirror_once());
  must(mirror_once({.prefix = "all.", .fetch = {.isolation = client::isolation::read_uncommitted}}));
  EXPECT_EQ(west().end_of(plain_orders), 1);
  EXPECT_EQ(west().end_of({"all.orders", partition_id(0)}), 2);
}

TEST_F(PlainMirror, WaitsForMemoryInTheMiddleOfABatch) {
  start(1);
  std::vector<backup::plain_record> records;
  for (int i = 0; i < 100; ++i) records.push_back({std::to_string(i), std::string(1000, 'x')});
  east().write(plain_orders, records);
  must(mirror_once({.producer = {.batch_bytes = 2000, .request_bytes_max = 4000, .buffer_memory_bytes = 8000}}));
  EXPECT_EQ(read_without_offsets(sites->west), records);
}

TEST_F(PlainMirror, LeavesALeaderThatIsCutOffFromItsCluster) {
  start(3, {broker_id(1), broker_id(2), broker_id(3)});
  client::client_options options = east().options();
  options.bootstrap_servers = {sites->east.addresses[1]};
  sites->east.addresses.resize(1);
  start_mirror();
  for (const std::size_t other : {2U, 3U}) world.net().partition(source_host(1), source_host(other));
  sites->time.sleep_ms(20'000);
  sites->east.client.emplace(sites->time, options);
  east().write(plain_orders, {{"a", "1"}});
  await_end(1);
}

TEST_F(PlainMirror, ReadsFromTheReplicaInItsRack) {
  start(3, {broker_id(1), broker_id(2)},
        "broker.rack=far\nreplica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector\n");
  sites->restart_with(sites->east, 1, "broker.rack=near\n");
  sites->time.sleep_ms(15'000);
  east().write(plain_orders, {{"a", "1"}});
  const mirror_process& mirror = start_mirror({.fetch = {.rack = "near"}});
  await_end(1);
  world.net().partition(*mirror.host, source_host(1));
  east().write(plain_orders, {{"b", "2"}});
  await_end(2);

  world.net().heal_all();
  source_host(2).kill();
  east().write(plain_orders, {{"c", "3"}});
  await_end(3);
}

TEST_F(PlainMirror, FailsWhenAnUncleanElectionHasReplacedCopiedRecords) {
  start(3, {broker_id(1), broker_id(2)});
  east().write(plain_orders, {{"a", "kept"}});
  const mirror_process& mirror = start_mirror();
  source_host(2).kill();
  east().write(plain_orders, {{"b", "lost"}});
  await_end(2);
  mirror.host->pause(std::chrono::minutes(10));
  source_host(1).kill();
  sites->east.brokers[1]->restart();
  sites->time.sleep_ms(400'000);
  east().write(plain_orders, {{"c", "replacement"}, {"d", "later"}});
  sites->await("the mirror ends", [&] { return mirror.outcome.has_value(); });
  ASSERT_FALSE(*mirror.outcome);
  EXPECT_THAT(mirror.outcome->error().message, ::testing::HasSubstr("has lost the offsets 1 to 1"));
  EXPECT_FALSE(mirror_once()) << "a restart must not turn the error into a skip";
  EXPECT_EQ(west().end_of(plain_orders), 2);
}

/// The source has a snapshot of its disk with one record, and a second record since. Both histories will have the same
/// leader epochs.
class PlainMirrorOfARestoredSource : public PlainMirror {
 protected:
  void SetUp() override {
    start(1);
    east().write(plain_orders, {{"a", "kept"}});
    testing::sim::disk& disk = source_host(1).disk();
    for (const std::string& path : disk.files()) snapshot_[path] = disk.content_of(path).value_or("");
    source_host(1).kill();
    restart_source();
    east().write(plain_orders, {{"b", "lost"}});
  }

  void restore() {
    source_host(1).kill();
    testing::sim::disk& disk = source_host(1).disk();
    disk.image() = {};
    for (const auto& [path, content] : snapshot_) disk.put("/" + path, as_bytes(content));
    restart_source();
  }
  /// With a new producer, since the source has forgotten the other's sequence numbers.
  void write_two(std::optional<std::int64_t> timestamp_ms = {}) {
    client::producer producer = must(client::producer::make({.client = east().options()}));
    for (const char* const key : {"c", "d"}) {
      must(sites->time.wait(producer.send({.topic = "orders", .key = as_bytes(key), .timestamp_ms = timestamp_ms})));
    }
  }
  std::string failure_of_run() {
    const result<void> outcome = mirror_once();
    return outcome ? "none" : outcome.error().message;
  }

 private:
  void restart_source() {
    sites->east.brokers[0]->restart();
    sites->time.sleep_ms(30'000);
  }

  std::map<std::string, std::string> snapshot_;
};

TEST_F(PlainMirrorOfARestoredSource, FailsUntilARestart) {
  must(mirror_once());
  restore();
  write_two();
  EXPECT_THAT(failure_of_run(), ::testing::HasSubstr("now has another record at offset 1"));
  EXPECT_THAT(failure_of_run(), ::testing::HasSubstr("as an earlier run has found"));
  must(mirror_once({.restarts = true}));
  must(mirror_once());
  EXPECT_EQ(west().end_of(plain_orders), 5);
}

TEST_F(PlainMirrorOfARestoredSource, RemembersALossWhoseEvidenceHasVanished) {
  must(mirror_once());
  const std::int64_t lost_ms =
      east()
          .all(east().admin().list_offsets({{plain_orders, client::offset_spec::max_timestamp()}}))
          .at(plain_orders)
          ->timestamp_ms;
  restore();
  EXPECT_THAT(failure_of_run(), ::testing::HasSubstr("ends at offset 1"));
  write_two(lost_ms);
  EXPECT_THAT(failure_of_run(), ::testing::HasSubstr("as an earlier run has found"));
}

TEST_F(PlainMirrorOfARestoredSource, NoticesTheLossAfterAnOutage) {
  const mirror_process& mirror = start_mirror();
  await_end(2);
  mirror.host->pause(std::chrono::minutes(1));
  // The last fetch gets its response, so that none fails.
  sites->time.sleep_ms(5000);
  restore();
  write_two();
  sites->await("the mirror ends", [&] { return mirror.outcome.has_value(); });
  EXPECT_THAT(failure_of_run(), ::testing::HasSubstr("as an earlier run has found"));
  EXPECT_EQ(west().end_of(plain_orders), 2);
}

TEST_F(PlainMirror, RemembersThatItsCopyHasLostRecordsThoughItsOwnWritesHideThat) {
  start(1);
  east().write(plain_orders, {{"a", "lost"}});
  const mirror_process& mirror = start_mirror();
  sites->time.sleep_ms(10'000);
  auto& destination = *sites->west.brokers[0];
  destination.stop();
  sites->await("the destination stops", [&] { return !destination.host().running(); });
  destination.host().disk().put("/data/orders-0/00000000000000000000.log", {});
  destination.restart();
  east().write(plain_orders, {{"c", "new"}, {"d", "new"}});
  sites->await("the mirror ends", [&] { return mirror.outcome.has_value(); });
  ASSERT_FALSE(*mirror.outcome);
  const result<void> again = mirror_once();
  ASSERT_FALSE(again) << mirror.outcome->error().message;
  EXPECT_THAT(again.error().message, ::testing::HasSubstr("the copy has lost records"));
}

TEST_F(PlainMirror, RemembersTheLossIfItsPositionsHaveGoneBackWithTheDestination) {
  start(1);
  east().write(plain_orders, {{"a", "kept"}});
  const mirror_process& mirror = start_mirror();
  sites->time.sleep_ms(10'000);
  auto& destination = *sites->west.brokers[0];
  testing::sim::disk& disk = destination.host().disk();
  std::map<std::string, std::string> snapshot;
  for (const std::string& path : disk.files()) snapshot[path] = disk.content_of(path).value_or("");
  east().write(plain_orders, {{"b", "lost"}});
  await_end(2);
  sites->time.sleep_ms(10'000);
  destination.host().kill();
  disk.image() = {};
  for (const auto& [path, content] : snapshot) disk.put("/" + path, as_bytes(content));
  destination.restart();
  east().write(plain_orders, {{"c", "new"}, {"d", "new"}});
  sites->await("the mirror ends", [&] { return mirror.outcome.has_value(); });
  ASSERT_FALSE(*mirror.outcome);
  EXPECT_THAT(mirror.outcome->error().message, ::testing::HasSubstr("the copy has lost records"));
  const result<void> again = mirror_once();
  ASSERT_FALSE(again);
  EXPECT_THAT(again.error().message, ::testing::HasSubstr("the copy has lost records"));
}

TEST_F(PlainMirror, NamesAPartitionThatMakesNoProgressAndGoesOnAfterwards) {
  start(1);
  const mirror_process& mirror = start_mirror();
  source_host(1).kill();
  sites->time.sleep_ms(120'000);
  EXPECT_TRUE(sites->has_noted("orders-0 makes no progress"));
  sites->revive(sites->east);
  east().write(plain_orders, {{"a", "1"}});
  await_end(1);
  EXPECT_FALSE(mirror.outcome);
}

TEST(PlainMirrorModel, CopiesEachCommittedRecordOnceAndInOrderThroughKills) {
  namespace sim = testing::sim;
  const auto run = [](sim::simulator& world) {
    two_sites sites(world, 3);
    sim::random_source& random = world.random();
    sites.east.client->create("orders", 2);
    mirror_process* mirror = &sites.start_mirror(sites.east, sites.west, plain_mirror());
    for (int round = 0; round < 20; ++round) {
      for (std::int32_t partition = 0; partition < 2; ++partition) {
        sites.east.client->write({"orders", partition_id(partition)},
                                 {{"a", std::to_string(round)}, {"b", std::nullopt}},
                                 static_cast<plain_writing>(random.between(0, 2)));
      }
      sites.time.sleep_ms(static_cast<std::int64_t>(random.between(0, 200)));
      ASSERT_FALSE(mirror->outcome) << mirror->outcome->error().message;
      if (random.chance(0.3)) {
        simulated_site& site = random.chance(0.5) ? sites.east : sites.west;
        site.brokers[random.between(0, 2)]->host().kill();
        sites.revive(site);
        sites.time.sleep_ms(15'000);
      } else if (random.chance(0.5)) {
        mirror->host->kill();
        // The guide excepts a request that arrives after the next mirror has started.
        sites.time.sleep_ms(1000);
        mirror = &sites.start_mirror(sites.east, sites.west, plain_mirror());
      }
    }
    mirror->host->kill();
    sites.time.sleep_ms(1000);
    must(sites.mirror_once(sites.east, sites.west, plain_mirror()));
    for (const topic_partition& one : partitions_of("orders", 2))
      EXPECT_EQ(read_without_offsets(sites.west, one), read_without_offsets(sites.east, one));
  };
  sim::for_each_seed({.count = 2,
                      .settings = [](std::uint64_t) { return sim::calm(); },
                      .failed = [] { return ::testing::Test::HasFailure(); },
                      .log_lines = 15},
                     run);
}

}  // namespace
}  // namespace moldau::mirror
