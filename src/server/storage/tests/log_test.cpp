#include "server/storage/log.hpp"

#include "server/storage/offset_index.hpp"
#include "server/storage/tests/rig.hpp"
#include "server/storage/time_index.hpp"

namespace moldau::storage::tests {
namespace {

using ::testing::Test;

std::vector<std::string> numbered_batch(int from, int to) {
  std::vector<std::string> out;
  for (int i = from; i < to; ++i) out.push_back("value-" + std::to_string(i));
  return out;
}

TEST(PartitionLog, StartsEmptyWithKafkasFiles) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(0));
  EXPECT_EQ(rig.host.disk().durable_content_of("/data/orders-0/partition.metadata"),
            "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAg");
  EXPECT_TRUE(rig.host.disk().durable_content_of("/data/orders-0/00000000000000000000.log"));
  EXPECT_TRUE(rig.host.disk().durable_content_of("/data/orders-0/00000000000000000000.index"));
  EXPECT_TRUE(rig.host.disk().durable_content_of("/data/orders-0/00000000000000000000.timeindex"));
}

TEST(PartitionLog, AnswersASyncedAppendOnlyWhenItIsOnTheDisk) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  const auto info = rig.append_synced(make_batch({.values = {"a", "b"}}), leader_epoch(3));
  ASSERT_TRUE(info);
  EXPECT_EQ(info->first_offset, offset(0));
  EXPECT_EQ(info->last_offset, offset(1));
  const auto durable = rig.host.disk().durable_content_of("/data/orders-0/00000000000000000000.log");
  ASSERT_TRUE(durable);
  const auto batch = wire::first_batch(as_bytes(*durable));
  ASSERT_TRUE(batch);
  EXPECT_EQ(batch->leader_epoch(), leader_epoch(3));
  EXPECT_TRUE(batch->is_crc_ok());
}

TEST(PartitionLog, GathersWhatIsAppendedTogetherIntoOneRound) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  rig.run([](log_rig& r) -> rt::task<void> {
    for (const std::string& v : numbered_batch(0, 100)) {
      EXPECT_TRUE(r.log->append_as_leader(one_record(v), leader_epoch(0)));
    }
    EXPECT_TRUE(co_await r.log->await_synced(offset(100)));
  }(rig));
  EXPECT_EQ(rig.sync->stats().sync_rounds, 1U);
  EXPECT_EQ(rig.all_values(), numbered_batch(0, 100));
}

TEST(PartitionLog, EndsAFlushThoughSegmentsAreRolledFasterThanThat) {
  static constexpr int records = 500;
  log_rig rig;
  ASSERT_TRUE(rig.open());
  rig.run([](log_rig& r) -> rt::task<void> {
    r.host.spawn([](log_rig& to) -> rt::task<void> {
      for (int i = 0; i < records; ++i) {
        EXPECT_TRUE(to.log->append_as_leader(one_record("value"), leader_epoch(0)));
        to.log->roll();
        co_await to.world().sleep_for(std::chrono::milliseconds(1));
      }
    }(r));
    co_await r.world().sleep_for(std::chrono::milliseconds(5));
    const offset end = r.log->log_end();
    EXPECT_TRUE(co_await r.log->flush());
    EXPECT_GE(r.log->recovery_point(), end);
  }(rig));
  EXPECT_LT(rig.log->log_end(), offset(records));
}

TEST(PartitionLog, ReadsFromTheFileWhatTheCacheHasForgotten) {
  log_rig rig;
  rig.storage.tail_cache_bytes = 200;
  ASSERT_TRUE(rig.open());
  for (const std::string& v : numbered_batch(0, 300)) ASSERT_TRUE(rig.append(one_record(v)));
  EXPECT_EQ(rig.all_values(500), numbered_batch(0, 300));
  EXPECT_EQ(rig.values(offset(123), offset(130), 10), numbered_batch(123, 130));
}

TEST(PartitionLog, WritesWhileMoreReadersThanWorkersWaitForTheDisk) {
  sim::options cold = sim::calm();
  cold.workers_per_host = 8;
  cold.disk.resident = 0;
  log_rig rig(1, cold);
  ASSERT_TRUE(rig.open());
  ASSERT_TRUE(rig.append_synced(one_record("old")));
  constexpr int readers = 20;
  int served = 0;
  rig.host.disk().faults().latency = {std::chrono::minutes(1), std::chrono::minutes(1)};
  for (int i = 0; i < readers; ++i) {
    rig.host.spawn([](log& from, int& count) -> rt::task<void> {
      EXPECT_TRUE(co_await from.read({.from = offset(0), .upper_bound = offset(1), .may_hold_memory = false}));
      ++count;
    }(*rig.log, served));
  }
  rig.simulator.run_for(std::chrono::seconds(1));
  rig.host.disk().faults().latency = {};
  ASSERT_TRUE(rig.append_synced(one_record("new")));
  EXPECT_EQ(served, 0) << "half of the workers are left to writes";
  EXPECT_TRUE(rig.simulator.run_until([&] { return served == readers; }));
}

TEST(PartitionLog, GivesNothingAtOrAboveTheUpperBound) {
  for (const std::uint64_t cache : {std::uint64_t{1}, std::uint64_t{1} << 20U}) {
    log_rig rig;
    rig.storage.tail_cache_bytes = cache;
    ASSERT_TRUE(rig.open());
    for (const std::string& v : numbered_batch(0, 300)) ASSERT_TRUE(rig.append(one_record(v)));
    for (const int upper : {1, 7, 150, 299}) EXPECT_EQ(rig.values(offset(0), offset(upper)), numbered_batch(0, upper));
    EXPECT_EQ(rig.read_bytes({.from = offset(5), .upper_bound = offset(5)}), "");
  }
}

TEST(PartitionLog, RefusesToReadOutsideOfItsOffsets) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  ASSERT_TRUE(rig.append(one_record("a")));
  EXPECT_EQ(rig.read_bytes({.from = offset(2), .upper_bound = offset(2)}).error().code, errc::offset_out_of_range);
  EXPECT_EQ(rig.read_bytes({.from = offset(1), .upper_bound = offset(1)}), "");
}

TEST(PartitionLog, RollsBySizeAndReadsAcrossSegments) {
  log_rig rig;
  rig.options.options.segment_bytes = 1000;
  rig.storage.tail_cache_bytes = 1;
  ASSERT_TRUE(rig.open());
  for (const std::string& v : numbered_batch(0, 100)) ASSERT_TRUE(rig.append_synced(one_record(v)));
  EXPECT_GT(rig.log->segment_count(), 5U);
  EXPECT_EQ(rig.all_values(), numbered_batch(0, 100));
  EXPECT_GT(rig.log->recovery_point(), offset(50));
}

TEST(PartitionLog, ComesBackAfterACleanStop) {
  log_rig rig;
  rig.options.options.segment_bytes = 2000;
  ASSERT_TRUE(rig.open());
  for (const std::string& v : numbered_batch(0, 100)) ASSERT_TRUE(rig.append(one_record(v), leader_epoch(2)));
  ASSERT_TRUE(rig.close());
  rig.options.clean_shutdown = true;
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(100));
  EXPECT_EQ(rig.log->recovery_point(), offset(100));
  EXPECT_EQ(rig.log->latest_epoch(), leader_epoch(2));
  EXPECT_EQ(rig.all_values(), numbered_batch(0, 100));
  ASSERT_TRUE(rig.append(one_record("value-100"), leader_epoch(2)));
  EXPECT_EQ(rig.all_values(), numbered_batch(0, 101));
}

TEST(PartitionLog, KeepsEverySyncedRecordThroughAPowerCut) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    log_rig rig(seed);
    rig.options.options.segment_bytes = 1500;
    ASSERT_TRUE(rig.open());
    for (const std::string& v : numbered_batch(0, 40)) ASSERT_TRUE(rig.append_synced(one_record(v)));
    for (const std::string& v : numbered_batch(40, 60)) ASSERT_TRUE(rig.append(one_record(v)));
    rig.simulator.run_for(std::chrono::microseconds(seed * 20));
    rig.crash(seed % 2 == 0 ? sim::power_cut{} : sim::power_cut::tear_all());
    ASSERT_TRUE(rig.open()) << seed;
    ASSERT_GE(rig.log->log_end(), offset(40)) << seed;
    EXPECT_EQ(rig.all_values(), numbered_batch(0, static_cast<int>(rig.log->log_end().value()))) << seed;
  }
}

TEST(PartitionLog, CutsATornTailAndGoesOnThere) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  for (const std::string& v : numbered_batch(0, 10)) ASSERT_TRUE(rig.append_synced(one_record(v)));
  const std::string path = "/data/orders-0/00000000000000000000.log";
  rig.remember();
  rig.host.kill();
  const std::string whole = *rig.host.disk().content_of(path);
  rig.host.disk().put(path, as_bytes(whole + whole.substr(0, 40)));
  rig.again();
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(10));
  EXPECT_EQ(rig.host.disk().content_of(path)->size(), whole.size());
  ASSERT_TRUE(rig.append_synced(one_record("value-10")));
  EXPECT_EQ(rig.all_values(), numbered_batch(0, 11));
}

TEST(PartitionLog, ChecksOnlyFromTheRecoveryPoint) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  for (const std::string& v : numbered_batch(0, 10)) ASSERT_TRUE(rig.append_synced(one_record(v)));
  ASSERT_TRUE(rig.run(rig.log->flush()));
  ASSERT_TRUE(rig.append_synced(one_record("value-10")));
  rig.remember();
  rig.host.kill();
  // Damage below the recovery point isn't looked at; damage above it is.
  rig.host.disk().corrupt("/data/orders-0/00000000000000000000.log", 70);
  rig.again();
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(11));
}

TEST(PartitionLog, AnswersNothingAfterAFailedSync) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  ASSERT_TRUE(rig.append_synced(one_record("a")));
  rig.host.disk().fail_nth(sim::disk_op::sync, 1);
  const auto info = rig.append_synced(one_record("b"));
  ASSERT_FALSE(info);
  EXPECT_EQ(info.error().code, errc::kafka_storage_error);
  EXPECT_TRUE(rig.failure);
  EXPECT_EQ(rig.append(one_record("c")).error().code, errc::kafka_storage_error);
  rig.run(rig.log->abandon());
}

TEST(PartitionLog, KeepsThroughAPowerCutWhatItRecoveredAfterAFailedSync) {
  // Chance says what of a failed sync is gone for good, though the page cache goes on showing it.
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    log_rig rig(seed);
    ASSERT_TRUE(rig.open());
    ASSERT_TRUE(rig.append_synced(one_record("a")));
    rig.host.disk().fail_nth(sim::disk_op::sync, 1);
    ASSERT_FALSE(rig.append_synced(one_record(std::string(4000, 'b'))));
    rig.run(rig.log->abandon());
    rig.kill();
    rig.options.rewrite = true;
    ASSERT_TRUE(rig.open());
    const auto recovered = rig.all_values();
    rig.crash(sim::power_cut::lose_all());
    ASSERT_TRUE(rig.open());
    EXPECT_EQ(rig.all_values(), recovered) << "seed " << seed;
    rig.run(rig.log->abandon());
  }
}

TEST(PartitionLog, WritesIndexesAnewAfterAFailedSync) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    log_rig rig(seed);
    rig.options.options.index_interval_bytes = 1;
    ASSERT_TRUE(rig.open());
    for (int i = 0; i < 5; ++i) ASSERT_TRUE(rig.append_synced(one_record("value-" + std::to_string(i))));
    ASSERT_TRUE(rig.run(rig.log->write_out()));
    // The file that is synced next is the offset index, which hasn't been yet.
    rig.host.disk().fail_nth(sim::disk_op::sync, 1);
    ASSERT_FALSE(rig.run(rig.log->flush()));
    rig.run(rig.log->abandon());
    rig.kill();
    rig.options.rewrite = true;
    ASSERT_TRUE(rig.open());
    rig.options.rewrite = false;
    rig.run([](storage::log& of) -> rt::task<void> {
      of.roll();
      co_return;
    }(*rig.log));
    ASSERT_TRUE(rig.run(rig.log->flush()));
    rig.crash(sim::power_cut::lose_all());
    ASSERT_TRUE(rig.open());
    for (int i = 0; i < 5; ++i) {
      EXPECT_EQ(rig.values(offset(i), offset(i + 1)), std::vector{"value-" + std::to_string(i)}) << "seed " << seed;
    }
    const auto index = rig.host.disk().content_of("/data/orders-0/00000000000000000000.index");
    EXPECT_EQ(index->size(), 4 * offset_index::entry_size) << "seed " << seed;
    EXPECT_EQ(offset_index::parse(as_bytes(*index), offset(0), 10'000).size(), 4U) << "seed " << seed;
  }
}

TEST(PartitionLog, KeepsTheIndexesOfItsLastSegmentAtFullSizeAsKafkaDoes) {
  static constexpr std::size_t offsets_size = 10U << 20U;
  static constexpr std::size_t times_size = offsets_size / time_index::entry_size * time_index::entry_size;
  using sizes = std::pair<std::size_t, std::size_t>;
  log_rig rig;
  rig.options.options.index_interval_bytes = 1;
  const auto sizes_of = [&](int base) {
    const std::string path = "/data/orders-0/0000000000000000000" + std::to_string(base);
    return sizes(rig.host.disk().content_of(path + ".index")->size(),
                 rig.host.disk().content_of(path + ".timeindex")->size());
  };
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(sizes_of(0), sizes(offsets_size, times_size));
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(rig.append_synced(one_record("value-" + std::to_string(i), 1000 + i)));
  ASSERT_TRUE(rig.run(rig.log->write_out()));
  EXPECT_EQ(sizes_of(0), sizes(offsets_size, times_size));
  rig.run([](storage::log& of) -> rt::task<void> {
    of.roll();
    co_return;
  }(*rig.log));
  ASSERT_TRUE(rig.append_synced(one_record("value-4", 1004)));
  ASSERT_TRUE(rig.append_synced(one_record("value-5", 1005)));
  ASSERT_TRUE(rig.run(rig.log->flush()));
  EXPECT_EQ(sizes_of(0), sizes(3 * offset_index::entry_size, 3 * time_index::entry_size));
  EXPECT_EQ(sizes_of(4), sizes(offsets_size, times_size));

  rig.kill();
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.all_values(), numbered_batch(0, 6));
  EXPECT_EQ(sizes_of(4), sizes(offsets_size, times_size));
  ASSERT_TRUE(rig.append_synced(one_record("value-6", 1006)));
  ASSERT_TRUE(rig.close());
  EXPECT_EQ(sizes_of(4), sizes(2 * offset_index::entry_size, 2 * time_index::entry_size));
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(sizes_of(4), sizes(offsets_size, times_size));
  EXPECT_EQ(rig.all_values(), numbered_batch(0, 7));
}

TEST(PartitionLog, AnswersNothingOnAFullDisk) {
  log_rig rig;
  ASSERT_TRUE(rig.open());
  ASSERT_TRUE(rig.append_synced(one_record("a")));
  rig.host.disk().fail_nth(sim::disk_op::write, 1, errc::disk_full);
  EXPECT_EQ(rig.append_synced(one_record("b")).error().code, errc::kafka_storage_error);
  rig.run(rig.log->abandon());
}

}  // namespace
}  // namespace moldau::storage::tests
