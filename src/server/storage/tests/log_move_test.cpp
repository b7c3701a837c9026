#include <gmock/gmock.h>

#include "server/storage/log_manager.hpp"
#include "server/storage/tests/rig.hpp"
#include "server/storage/tests/slow_syncs.hpp"

namespace moldau::storage::tests {
namespace {

using namespace std::chrono_literals;

/// One log of several segments in /a, and an empty /b.
class move_rig {
 public:
  explicit move_rig(std::uint64_t seed = 1) : simulator(seed, sim::calm()), host(simulator.add_host("broker")) {
    options.defaults.segment_bytes = 400;
    options.defaults.retention_ms = -1;
    options.defaults.file_delete_delay_ms = 0;
    options.is_dispensable = [](const std::string&) { return true; };
    for (const auto& [path, id] : {std::pair("/a", id_a), std::pair("/b", id_b)}) {
      host.disk().put(fmt::format("{}/meta.properties", path),
                      as_bytes(fmt::format("version=1\ncluster.id=c\nnode.id=1\ndirectory.id={}\n", id.to_string())));
    }
    EXPECT_TRUE(load());
    EXPECT_TRUE(run(manager->create("orders", key.partition, key.topic)));
    append(12, "old");
  }
  move_rig(const move_rig&) = delete;
  move_rig& operator=(const move_rig&) = delete;
  ~move_rig() { host.kill(); }

  template <typename T>
  T run(rt::task<T> what) {
    return simulator.run(host, std::move(what));
  }
  result<void> load() {
    manager = std::make_unique<log_manager>(host.core(), options);
    return run(manager->load());
  }
  result<void> restart() {
    if (host.running()) host.kill();
    manager.reset();
    host.restart();
    return load();
  }
  log& open_log() { return *manager->find(0, key); }
  void append(int count, const std::string& prefix) {
    for (int i = 0; i < count; ++i) {
      values.push_back(fmt::format("{}-{}", prefix, values.size()));
      run([](log& to, std::string value) -> rt::task<void> {
        EXPECT_TRUE(to.append_as_leader(one_record(std::move(value)), leader_epoch(3)));
        EXPECT_TRUE(co_await to.await_synced(to.log_end()));
        to.set_high_watermark(to.log_end());
      }(open_log(), values.back()));
    }
    simulator.run_for(1s);
  }
  rt::task<result<void>> move_to_b() {
    MOLDAU_CO_TRY(co_await manager->begin_move(key, 1));
    while (!manager->find_future(key)->is_caught_up) MOLDAU_CO_TRY(co_await manager->continue_move(key, 500));
    MOLDAU_CO_TRY(co_await manager->finish_move(key));
    co_return result<void>{};
  }
  /// The values, each once and in order, are in the segments of the open log.
  void expect_values(std::size_t from = 0) {
    ASSERT_NE(manager->find(0, key), nullptr);
    EXPECT_EQ(open_log().log_end(), offset(std::ssize(values)));
    EXPECT_EQ(open_log().log_start(), offset(static_cast<std::int64_t>(from)));
    EXPECT_EQ(open_log().latest_epoch(), leader_epoch(3));
    std::string bytes;
    for (const std::string& path : host.disk().files()) {
      if (("/" + path).starts_with(open_log().directory() + "/") && path.ends_with(".log")) {
        bytes += *host.disk().durable_content_of(path);
      }
    }
    std::size_t at = 0;
    for (std::size_t i = from; i < values.size(); ++i)
      ASSERT_NE(at = bytes.find(values[i], at), bytes.npos) << values[i];
  }
  void copy_folder_to_b() {
    for (const std::string& path : host.disk().files()) {
      if (path.starts_with("a/orders-0/"))
        host.disk().put("/b" + path.substr(1), as_bytes(*host.disk().content_of(path)));
    }
  }
  bool has_file(std::string_view part) {
    return std::ranges::any_of(host.disk().files(), [&](const std::string& path) { return path.contains(part); });
  }

  const directory_id id_a = *uuid::parse("aAAAAAAAAAAAAAAAAAAAAg");
  const directory_id id_b = *uuid::parse("bAAAAAAAAAAAAAAAAAAAAg");
  const topic_id_partition key{*uuid::parse("tAAAAAAAAAAAAAAAAAAAAg"), partition_id(0)};
  sim::simulator simulator;
  sim::host& host;
  manager_options options{.directories = {"/a", "/b"}};
  std::unique_ptr<log_manager> manager;
  std::vector<std::string> values;
};

TEST(LogMove, IsRefusedIfTheTargetsDiskWasUnmounted) {
  move_rig rig;
  rig.host.disk().image().unlink("/b");
  const auto begun = rig.run(rig.manager->begin_move(rig.key, 1));
  ASSERT_FALSE(begun);
  EXPECT_EQ(begun.error().code, errc::kafka_storage_error);
  EXPECT_TRUE(rig.manager->has_failed(1));
  EXPECT_FALSE(rig.has_file("b/orders-0"));
  rig.expect_values();
}

TEST(LogCreation, AvoidsADiskThatWasUnmounted) {
  move_rig rig;
  rig.host.disk().image().unlink("/b");
  const topic_id_partition second{rig.key.topic, partition_id(1)};
  ASSERT_TRUE(rig.run(rig.manager->create("orders", second.partition, second.topic)));
  EXPECT_EQ(rig.manager->logs().at(second).directory, 0U);
  EXPECT_TRUE(rig.manager->has_failed(1));
  EXPECT_FALSE(rig.has_file("b/orders-1"));
}

TEST(LogMove, TakesAlongWhatIsAppendedCutAndDeletedMeanwhile) {
  move_rig rig;
  ASSERT_TRUE(rig.run(rig.manager->begin_move(rig.key, 1)));
  ASSERT_TRUE(rig.run(rig.manager->continue_move(rig.key, 1U << 20U)));
  // As long as before, so that sizes alone can't tell.
  ASSERT_TRUE(rig.run(rig.open_log().truncate_to(offset(7))));
  rig.values.resize(7);
  rig.append(5, "new");
  ASSERT_TRUE(rig.run(rig.manager->continue_move(rig.key, 1U << 20U)));
  ASSERT_TRUE(rig.run(rig.open_log().truncate_to(offset(11))));
  rig.values.resize(11);
  rig.append(6, "end");
  ASSERT_TRUE(rig.run(rig.open_log().delete_records(offset(6))));
  ASSERT_TRUE(rig.run(rig.manager->finish_move(rig.key)));
  EXPECT_EQ(rig.open_log().directory(), "/b/orders-0");
  EXPECT_EQ(rig.open_log().high_watermark(), offset(17));
  rig.expect_values(6);
  rig.append(1, "moved");
  EXPECT_FALSE(rig.has_file("a/orders-0"));
  EXPECT_FALSE(rig.has_file("b/orders-0/00000000000000000000.log"));
  rig.host.crash(sim::power_cut::lose_all());
  ASSERT_TRUE(rig.restart());
  rig.expect_values(6);
}

TEST(LogMove, WaitsForItsTurnAtADiskWithSlowSyncs) {
  move_rig rig;
  ASSERT_TRUE(rig.run(rig.manager->begin_move(rig.key, 1)));
  rig.simulator.run_for(5s);
  report_slow_syncs(rig.simulator, rig.host, *rig.open_log().scheduler());
  const rt::duration begun = rig.simulator.now();
  ASSERT_TRUE(rig.run(rig.manager->continue_move(rig.key, 500)));
  EXPECT_GT(rig.simulator.now() - begun, 900ms);
}

TEST(LogMove, KeepsEveryRecordThroughACrashAtAnyPoint) {
  for (std::uint64_t point = 1;; ++point) {
    SCOPED_TRACE(point);
    move_rig rig(point);
    ASSERT_TRUE(rig.run(rig.open_log().delete_records(offset(1))));
    ASSERT_TRUE(rig.run(rig.manager->checkpoint(false)));
    rig.host.disk().crash_at_change(point, point % 3 == 0 ? sim::ending::killed : sim::ending::power_cut);
    rig.host.spawn([](move_rig& on) -> rt::task<void> { static_cast<void>(co_await on.move_to_b()); }(rig));
    rig.simulator.run_for(10s);
    if (rig.host.running()) {
      EXPECT_GT(point, 50U);
      return;
    }
    ASSERT_TRUE(rig.restart());
    rig.expect_values(1);
    rig.append(1, "later");
    if (rig.open_log().directory() != "/b/orders-0") ASSERT_TRUE(rig.run(rig.move_to_b()));
    ASSERT_TRUE(rig.restart());
    rig.expect_values(1);
    EXPECT_EQ(rig.open_log().directory(), "/b/orders-0");
    EXPECT_FALSE(rig.has_file("-stray"));
    EXPECT_FALSE(rig.has_file("-future"));
  }
}

TEST(LogTruncation, IsNotTakenForALossAfterACrashAtAnyPoint) {
  for (const offset end : {offset(3), offset(11)}) {
    for (std::uint64_t point = 1;; ++point) {
      SCOPED_TRACE(fmt::format("end {}, change {}", end.value(), point));
      move_rig rig(point);
      rig.options.is_replicated = [](const topic_id&, partition_id) { return true; };
      ASSERT_TRUE(rig.run(rig.manager->checkpoint(true)));
      rig.host.disk().crash_at_change(point, point % 3 == 0 ? sim::ending::killed : sim::ending::power_cut);
      rig.host.spawn([](log& cut, offset to) -> rt::task<void> { static_cast<void>(co_await cut.truncate_to(to)); }(
                                                 rig.open_log(), end));
      rig.simulator.run_for(10s);
      if (rig.host.running()) {
        EXPECT_GT(point, 5U);
        EXPECT_EQ(rig.open_log().recovery_point(), end - 1);
        break;
      }
      ASSERT_TRUE(rig.restart());
      EXPECT_GE(rig.open_log().log_end(), end);
      EXPECT_NE(rig.open_log().integrity(), log_integrity::incomplete);
    }
  }
}

TEST(LogMove, KeepsEveryRecordThroughAFailedWriteAtAnyPoint) {
  for (const sim::disk_op op : {sim::disk_op::sync, sim::disk_op::rename, sim::disk_op::sync_directory}) {
    for (std::uint64_t point = 1;; ++point) {
      SCOPED_TRACE(fmt::format("{} {}", static_cast<int>(op), point));
      move_rig rig(point);
      rig.options.directory_of = [&](const topic_id&, partition_id) { return rig.id_a; };
      rig.host.disk().fail_nth(op, point);
      const auto moved = rig.run(rig.move_to_b());
      if (rig.host.disk().failures_to_come() > 0) break;
      EXPECT_TRUE(rig.manager->has_failed(0) || rig.manager->has_failed(1));
      rig.simulator.run_for(1s);
      const bool is_online = !rig.manager->has_failed(rig.manager->logs().at(rig.key).directory);
      if (is_online) rig.append(1, "later");
      if (const auto loaded = rig.restart(); !loaded) {
        // The source couldn't be renamed, and the copy has been written to since.
        EXPECT_TRUE(moved);
        EXPECT_THAT(loaded.error().message, ::testing::HasSubstr("hold the same partition"));
        continue;
      }
      rig.expect_values();
    }
  }
}

TEST(TwoFoldersOfAPartition, AreRefilledFromOtherReplicasIfTheMetadataNamesNeither) {
  move_rig rig;
  rig.copy_folder_to_b();
  rig.options.directory_of = [&](const topic_id&, partition_id) { return directory_id{}; };
  EXPECT_THAT(rig.restart().error().message, ::testing::HasSubstr("hold the same partition"));
  rig.options.is_replicated = [](const topic_id&, partition_id) { return true; };
  ASSERT_TRUE(rig.restart());
  EXPECT_EQ(rig.open_log().integrity(), log_integrity::incomplete);
  EXPECT_TRUE(rig.has_file("-stray/00000000000000000000.log"));
}

TEST(TwoFoldersOfAPartition, AreDecidedByTheMetadataIfOtherReplicasCanMakeUpForAMistake) {
  move_rig rig;
  rig.copy_folder_to_b();
  rig.options.directory_of = [&](const topic_id&, partition_id) { return rig.id_b; };
  EXPECT_THAT(rig.restart().error().message, ::testing::HasSubstr("hold the same partition"));
  rig.options.is_replicated = [](const topic_id&, partition_id) { return true; };
  ASSERT_TRUE(rig.restart());
  EXPECT_EQ(rig.open_log().directory(), "/b/orders-0");
  EXPECT_EQ(rig.open_log().integrity(), log_integrity::incomplete);
  EXPECT_TRUE(rig.has_file("-stray/00000000000000000000.log"));
}

TEST(LogMove, WhoseSourceIsGoneIsKeptAsStray) {
  move_rig rig;
  ASSERT_TRUE(rig.run(rig.manager->begin_move(rig.key, 1)));
  ASSERT_TRUE(rig.run(rig.manager->continue_move(rig.key, 500)));
  rig.host.disk().set_dead_directory("/a");
  ASSERT_TRUE(rig.restart());
  EXPECT_TRUE(rig.manager->has_failed(0));
  EXPECT_TRUE(rig.manager->logs().empty());
  EXPECT_TRUE(rig.has_file("-stray/00000000000000000000.log"));
}

TEST(Checkpoints, AreWrittenOnlyWhereARowHasChanged) {
  move_rig rig;
  ASSERT_TRUE(rig.run(rig.manager->checkpoint(true)));
  const auto changes_of_checkpoint = [&] {
    const std::uint64_t before = rig.host.disk().changes();
    EXPECT_TRUE(rig.run(rig.manager->checkpoint(false)));
    return rig.host.disk().changes() - before;
  };
  EXPECT_EQ(changes_of_checkpoint(), 0U);
  ASSERT_TRUE(rig.run(rig.open_log().delete_records(offset(1))));
  rig.simulator.run_for(1s);
  // Create, write, sync, rename and sync the directory: one file.
  EXPECT_EQ(changes_of_checkpoint(), 5U);
  EXPECT_EQ(rig.host.disk().durable_content_of("/a/log-start-offset-checkpoint"), "0\n1\norders 0 1\n");
  rig.append(1, "new");
  EXPECT_GT(changes_of_checkpoint(), 0U);
  EXPECT_EQ(rig.host.disk().durable_content_of("/a/replication-offset-checkpoint"), "0\n1\norders 0 13\n");
}

}  // namespace
}  // namespace moldau::storage::tests
