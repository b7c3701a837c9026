#include <fmt/format.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "server/storage/log_manager.hpp"
#include "server/storage/meta_properties.hpp"
#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

/// A log manager with enough journaled logs for bulk syncs, each with an idempotent producer.
class many_logs_rig {
 public:
  explicit many_logs_rig(std::uint64_t seed = 1, int count = 64)
      : simulator(seed, sim::calm()), host(simulator.add_host("broker")), acknowledged(count) {
    options.storage.journal_bytes = 4U << 20U;
    options.defaults.index_interval_bytes = 100;
    options.is_replicated = [](const topic_id&, partition_id) { return true; };
    const meta_properties meta{.cluster_id = "AAAAAAAAAAAAAAAAAAAAAw", .node_id = broker_id(1)};
    host.disk().put("/data/meta.properties", as_bytes(meta.encode()));
    start();
    for (int p = 0; p < count; ++p) EXPECT_TRUE(simulator.run(host, manager->create("t", partition_id(p), id)));
    write_to_all(4);
  }
  many_logs_rig(const many_logs_rig&) = delete;
  many_logs_rig& operator=(const many_logs_rig&) = delete;
  ~many_logs_rig() { host.kill(); }

  void start() {
    manager = std::make_unique<log_manager>(host.core(0), options);
    const auto loaded = simulator.run(host, manager->load());
    ASSERT_TRUE(loaded) << loaded.error().message;
  }
  void cut_power(const sim::power_cut& how = sim::power_cut::lose_all()) {
    if (host.running()) host.crash(how);
    manager.reset();
    host.restart();
  }
  /// Runs `work` with a power cut at that change of the disk. Returns false if it ended before.
  bool is_interrupted(rt::task<result<void>> work, std::uint64_t point) {
    bool is_done = false;
    host.disk().crash_at_change(point);
    host.spawn([](rt::task<result<void>> what, bool& done) -> rt::task<void> {
      EXPECT_TRUE(co_await std::move(what));
      done = true;
    }(std::move(work), is_done));
    EXPECT_TRUE(simulator.run_until([&] { return is_done || !host.running(); }, std::chrono::minutes(1)));
    host.disk().disarm();
    return !is_done;
  }

  void write_to_all(int rounds) {
    for (int round = 0; round < rounds; ++round) {
      for (int p = 0; p < std::ssize(acknowledged); ++p) host.spawn(write(p));
      simulator.run_for(std::chrono::seconds(1));
    }
    records_each += rounds;
  }
  [[nodiscard]] log& at(int p) const { return *manager->find(0, {id, partition_id(p)}); }
  [[nodiscard]] std::ptrdiff_t count_files(std::string_view part) const {
    return std::ranges::count_if(host.disk().files(), [&](const std::string& path) { return path.contains(part); });
  }

  /// Checks the segments, the time indexes and the producers' state.
  void expect_all_records() {
    for (int p = 0; p < std::ssize(acknowledged); ++p) {
      SCOPED_TRACE(p);
      ASSERT_EQ(host.disk().content_of(fmt::format("/data/t-{}/00000000000000000000.log", p)), acknowledged[p]);
      ASSERT_EQ(at(p).integrity(), log_integrity::intact);
      ASSERT_EQ(at(p).log_end(), offset(records_each));
      ASSERT_EQ(at(p).describe_producers().at(0).last_sequence, records_each - 1);
      const auto found = simulator.run(host, at(p).offset_for_timestamp(first_timestamp_ms + records_each - 2));
      ASSERT_TRUE(found && *found);
      ASSERT_EQ((*found)->offset, offset(records_each - 2));
    }
  }

  sim::simulator simulator;
  sim::host& host;
  manager_options options{.directories = {"/data"}, .acks_synced = true};
  topic_id id = *uuid::parse("AAAAAAAAAAAAAAAAAAAAAg");
  std::unique_ptr<log_manager> manager;
  std::vector<std::string> acknowledged;
  int records_each = 0;

 private:
  static constexpr std::int64_t first_timestamp_ms = 1'700'000'000'000;

  rt::task<void> write(int p) {
    const auto sequence = static_cast<std::int32_t>(at(p).log_end().value());
    const shared_bytes batch = make_batch({.values = {"value"},
                                           .timestamp_ms = first_timestamp_ms + sequence,
                                           .producer_id = producer_id(7),
                                           .producer_epoch = producer_epoch(0),
                                           .base_sequence = sequence});
    EXPECT_TRUE(at(p).append_as_leader(batch, leader_epoch(0)));
    EXPECT_TRUE(co_await at(p).await_synced(at(p).log_end()));
    acknowledged[p] += as_text(batch);
  }
};

TEST(ManyLogs, AStopAndAStartAfterAPowerCutTakeFewSyncs) {
  many_logs_rig rig;
  ASSERT_EQ(rig.count_files(".moldau-journal-0-"), 64);
  rig.cut_power();
  rig.host.disk().fail_nth(sim::disk_op::sync, 16);
  rig.host.disk().fail_nth(sim::disk_op::sync_directory, 16);
  rig.start();
  EXPECT_EQ(rig.host.disk().failures_to_come(), 2);
  rig.host.disk().forget_failures();
  // The start has made its repairs durable.
  rig.cut_power();
  EXPECT_EQ(rig.count_files(".moldau-journal"), 0);
  rig.start();
  rig.expect_all_records();

  rig.write_to_all(4);
  rig.host.disk().fail_nth(sim::disk_op::sync, 16);
  rig.host.disk().fail_nth(sim::disk_op::sync_directory, 16);
  EXPECT_TRUE(rig.simulator.run(rig.host, rig.manager->stop(1)));
  EXPECT_EQ(rig.host.disk().failures_to_come(), 2);
}

TEST(ManyLogs, ABulkCloseDurablyLeavesTheSameFilesAsSingleCloses) {
  many_logs_rig bulk;
  many_logs_rig single;
  for (many_logs_rig* rig : {&bulk, &single}) {
    ASSERT_TRUE(rig->simulator.run(rig->host, rig->manager->checkpoint(true)));
    rig->write_to_all(2);
    for (int p = 0; rig == &single && p < 64; ++p) ASSERT_TRUE(rig->simulator.run(rig->host, rig->at(p).close()));
    ASSERT_TRUE(rig->simulator.run(rig->host, rig->manager->stop(1)));
    rig->cut_power();
  }
  EXPECT_EQ(bulk.count_files(".kafka_cleanshutdown"), 1);
  EXPECT_EQ(bulk.count_files(".moldau-journal"), 0);
  ASSERT_EQ(bulk.host.disk().files(), single.host.disk().files());
  for (const std::string& path : bulk.host.disk().files()) {
    ASSERT_EQ(bulk.host.disk().content_of(path), single.host.disk().content_of(path)) << path;
  }
  bulk.start();
  bulk.expect_all_records();
}

TEST(ManyLogs, AFailedSyncOfTheFileSystemFailsTheStop) {
  for (const std::uint64_t nth : {1U, 2U}) {
    SCOPED_TRACE(nth);
    many_logs_rig rig;
    rig.host.disk().fail_nth(sim::disk_op::sync, nth);
    EXPECT_FALSE(rig.simulator.run(rig.host, rig.manager->stop(1)));
    EXPECT_EQ(rig.count_files(".kafka_cleanshutdown"), 0);
    rig.cut_power({});
    rig.start();
    rig.expect_all_records();
  }
}

TEST(ManyLogs, AFailedSyncOfTheFileSystemFailsTheStart) {
  // The replay and the recovery make two each.
  for (const std::uint64_t nth : {1U, 2U, 3U, 4U}) {
    SCOPED_TRACE(nth);
    many_logs_rig rig;
    rig.cut_power();
    rig.host.disk().fail_nth(sim::disk_op::sync, nth);
    rig.manager = std::make_unique<log_manager>(rig.host.core(0), rig.options);
    const auto loaded = rig.simulator.run(rig.host, rig.manager->load());
    ASSERT_FALSE(loaded);
    EXPECT_TRUE(loaded.error().message.contains("a sync of the whole file system failed")) << loaded.error().message;
    rig.cut_power({});
    rig.start();
    rig.expect_all_records();
  }
}

TEST(ManyLogs, AFailedWritebackFailsTheStopAndKeepsTheJournal) {
  many_logs_rig rig;
  rig.host.disk().fail_next_writeback();
  EXPECT_FALSE(rig.simulator.run(rig.host, rig.manager->stop(1)));
  rig.cut_power();
  rig.start();
  rig.expect_all_records();
}

TEST(ManyLogs, KeepAcknowledgedRecordsThroughPowerCutsInAStopAndInTheNextStart) {
  // The first two points are the first sync and the first write.
  for (std::uint64_t point = 1;; point += point == 1 ? 1 : 97) {
    SCOPED_TRACE(point);
    many_logs_rig rig(point);
    if (point % 2 == 0) {
      ASSERT_TRUE(rig.simulator.run(rig.host, rig.manager->checkpoint(true)));
      rig.write_to_all(3);
    }
    if (!rig.is_interrupted(rig.manager->stop(1), point)) break;
    rig.cut_power({});
    rig.manager = std::make_unique<log_manager>(rig.host.core(0), rig.options);
    rig.is_interrupted(rig.manager->load(), 1 + rig.simulator.random().below(400));
    rig.cut_power({});
    rig.start();
    rig.expect_all_records();
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(ManyLogs, ACheckpointOnlySyncsTheSegmentsOfLogsThatAreStillWritten) {
  many_logs_rig rig(1, 101);
  ASSERT_TRUE(rig.simulator.run(rig.host, rig.manager->checkpoint(true)));
  EXPECT_EQ(rig.count_files(".snapshot"), 0);
  EXPECT_EQ(rig.at(0).recovery_point(), offset(3));
  EXPECT_EQ(rig.host.disk().durable_content_of("/data/t-0/00000000000000000000.log"), rig.acknowledged[0]);
  rig.cut_power();
  rig.start();
  rig.expect_all_records();

  rig.write_to_all(1);
  rig.simulator.run_for(std::chrono::minutes(1));
  ASSERT_TRUE(rig.simulator.run(rig.host, rig.manager->checkpoint(true)));
  EXPECT_EQ(rig.count_files("5.snapshot"), 101);
  EXPECT_EQ(rig.at(0).recovery_point(), offset(5));
}

}  // namespace
}  // namespace moldau::storage::tests
