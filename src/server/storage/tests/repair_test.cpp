// A repair keeps every sound batch, consumers get no damaged one, and a bad sector costs a start only its log.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "server/storage/file_names.hpp"
#include "server/storage/sound_prefix.hpp"
#include "server/storage/tests/journal_rig.hpp"

namespace moldau::storage::tests {
namespace {

/// A replicated log of several segments with one record a batch, closed in order.
class Repair : public ::testing::Test {
 protected:
  static constexpr int records = 40;
  static constexpr std::uint64_t length_byte = 10;
  static constexpr std::uint64_t value_byte = 70;

  void SetUp() override {
    rig.options.options.segment_bytes = 1000;
    rig.options.replicated = rig.options.checks_segments = true;
    ASSERT_TRUE(rig.open());
    for (int i = 0; i < records; ++i) {
      values.push_back("value-" + std::to_string(100 + i));
      batches.push_back(one_record(values.back()));
      ASSERT_TRUE(rig.append_synced(batches.back()));
    }
    ASSERT_TRUE(rig.close());
    rig.options.clean_shutdown = true;
  }

  [[nodiscard]] std::vector<std::string> files_with(std::string_view part) const {
    std::vector<std::string> out = rig.host.disk().files();
    std::erase_if(out, [&](const std::string& path) { return !path.contains(part); });
    return out;
  }
  void flip(int record, std::uint64_t byte) {
    for (const std::string& path : files_with(".log")) {
      const std::size_t at = rig.host.disk().content_of(path)->find(as_text(batches.at(record)));
      if (at == std::string::npos) continue;
      ASSERT_TRUE(rig.host.disk().corrupt(path, at + byte));
      return;
    }
    FAIL() << "no segment has the record " << record;
  }
  void discard_from(int record) {
    rig.host.core().post([&] { rig.log->report_damage(offset(record), "a test's damage"); });
    rig.simulator.run_for(std::chrono::milliseconds(1));
    ASSERT_TRUE(rig.run(rig.log->discard_damaged()));
  }
  /// Fetches up to `end` from a leader whose copy of one batch is damaged.
  void refill(int leaders_damage, int end = records) {
    while (rig.log->log_end() < offset(end)) {
      const auto next = rig.log->log_end().value();
      const shared_bytes got = next == leaders_damage ? rig.run(rig.log->read_set_aside()) : batches.at(next);
      ASSERT_FALSE(got.empty());
      ASSERT_TRUE(rig.append_as_follower(got));
      rig.simulator.run_for(std::chrono::milliseconds(100));
    }
  }
  result<std::string> consume(int from) {
    return rig.read_bytes(
        {.from = offset(from), .upper_bound = offset(records), .may_hold_memory = false, .verifies = true});
  }

  log_rig rig;
  std::vector<std::string> values;
  std::vector<shared_bytes> batches;
};

TEST_F(Repair, RestoresABatchOfALaterSegmentAfterAPowerCut) {
  flip(3, value_byte);
  ASSERT_TRUE(rig.open());
  discard_from(3);
  EXPECT_EQ(rig.log->log_end(), offset(0));
  rig.crash(sim::power_cut::lose_all());
  ASSERT_TRUE(rig.open());
  const std::size_t kept = files_with(".aside-").size();
  refill(30, 20);
  EXPECT_EQ(files_with(".aside-").size(), kept - 1);
  refill(30);
  EXPECT_EQ(rig.all_values(), values);
  ASSERT_TRUE(rig.run(rig.log->save_intact()));
  EXPECT_TRUE(files_with(".aside-").empty());
}

TEST_F(Repair, RestoresABatchBehindADamagedLengthInTheSameSegment) {
  flip(3, length_byte);
  ASSERT_TRUE(rig.open());
  discard_from(3);
  refill(7);
  EXPECT_EQ(rig.all_values(), values);
}

TEST_F(Repair, NeverSkipsABatchThatIsDamagedInBothCopies) {
  for (const bool is_compacted : {false, true}) {
    rig.options.options.cleanup_compact = is_compacted;
    if (!is_compacted) flip(3, value_byte);
    ASSERT_TRUE(rig.open());
    if (!is_compacted) discard_from(3);
    refill(3, 3);
    EXPECT_TRUE(rig.run(rig.log->read_set_aside()).empty());
    ASSERT_TRUE(rig.close());
  }
}

TEST_F(Repair, KeepsTheBatchesBehindTheCutOfAStart) {
  flip(3, value_byte);
  rig.options.clean_shutdown = false;
  rig.options.recovery_point = offset(0);
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(3));
  refill(4, 20);
  refill(30);
  EXPECT_EQ(rig.all_values(), values);
}

TEST_F(Repair, KeepsTheFirstCopyThroughASecondRepair) {
  ASSERT_TRUE(rig.open());
  discard_from(3);
  refill(7, 5);
  discard_from(3);
  refill(7);
  EXPECT_EQ(rig.all_values(), values);
}

TEST_F(Repair, ForgetsAHistoryThatTheLeaderRejects) {
  ASSERT_TRUE(rig.open());
  discard_from(3);
  refill(5, 6);
  ASSERT_TRUE(rig.run(rig.log->truncate_to(offset(5))));
  EXPECT_TRUE(rig.run(rig.log->read_set_aside()).empty());
  EXPECT_TRUE(files_with(".aside-").empty());
}

TEST_F(Repair, LeavesItsRecordsToTheOperatorIfItIsElectedFirst) {
  ASSERT_TRUE(rig.open());
  discard_from(3);
  const std::size_t kept = files_with(".aside-").size();
  rig.host.core().post([&] { rig.log->mark_intact(); });
  rig.simulator.run_for(std::chrono::seconds(1));
  EXPECT_EQ(files_with("/lost-").size(), kept);
  EXPECT_TRUE(rig.run(rig.log->read_set_aside()).empty());
}

TEST_F(Repair, AConsumerGetsOnlyTheBatchesBeforeTheDamage) {
  // A byte of the base offset, which no checksum covers, of the length, and of the value.
  for (const std::uint64_t byte : {std::uint64_t{3}, length_byte + 1, value_byte}) {
    SCOPED_TRACE(byte);
    const std::string path = std::ranges::min(files_with(".log"));
    const std::string intact = *rig.host.disk().content_of(path);
    flip(3, byte);
    ASSERT_TRUE(rig.open());
    const auto before = consume(0);
    ASSERT_TRUE(before);
    EXPECT_EQ(*before, intact.substr(0, 3 * batches.front().size()));
    EXPECT_TRUE(rig.log->is_damaged());
    EXPECT_FALSE(consume(3));
    ASSERT_TRUE(rig.close());
    rig.host.disk().put(path, as_bytes(intact));
  }
}

TEST_F(Repair, AConsumerDoesNotSkipABatchWhoseOffsetIsTooLow) {
  const std::string path = std::ranges::min(files_with(".log"));
  std::string damaged = *rig.host.disk().content_of(path);
  damaged.at((3 * batches.front().size()) + 7) = 1;
  rig.host.disk().put(path, as_bytes(damaged));
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(consume(0).value_or("").size(), 3 * batches.front().size());
  EXPECT_FALSE(consume(3));
}

TEST_F(Repair, AConsumerWaitsForNoCheckOfBytesThatThisProcessWrote) {
  ASSERT_TRUE(rig.open());
  const auto is_served_at_once = [&](int from) {
    return rig.run([](log& in, offset at) -> rt::task<bool> {
      co_return in.try_read({.from = at, .upper_bound = at + 1, .may_hold_memory = false, .verifies = true})
          .has_value();
    }(*rig.log, offset(from)));
  };
  EXPECT_FALSE(is_served_at_once(records - 1));
  ASSERT_TRUE(consume(records - 1));
  EXPECT_TRUE(is_served_at_once(records - 1));
  ASSERT_TRUE(rig.append_synced(one_record("new")));
  EXPECT_TRUE(is_served_at_once(records));
}

TEST_F(Repair, ASecondPassOverTheLogFindsAWrongByteInThePageCache) {
  ASSERT_TRUE(rig.open());
  flip(30, value_byte);
  for (int pass = 0; pass < 2; ++pass) {
    EXPECT_FALSE(rig.log->is_damaged());
    for (int from = 0; from < records; from += 5) {
      rig.host.core().post([&] { rig.log->verify_if_repeated(offset(from), 500); });
      rig.simulator.run_for(std::chrono::milliseconds(50));
    }
  }
  EXPECT_TRUE(rig.log->is_damaged());
}

TEST(SoundPrefix, EndsBeforeABatchWhoseOffsetTheNextOneContradicts) {
  const auto prefix_of = [](const std::vector<std::int64_t>& bases) {
    std::string all;
    for (const std::int64_t base : bases) all += as_text(make_batch({.values = {"x"}, .base = offset(base)}));
    return sound_prefix(shared_bytes::copy_of(as_bytes(all)), offset(5)).size() / (all.size() / bases.size());
  };
  EXPECT_EQ(prefix_of({5, 6, 9, 10}), 4U);
  EXPECT_EQ(prefix_of({5, 6, 71, 8}), 2U);
  EXPECT_EQ(prefix_of({5, 6, 3, 8}), 2U);
  EXPECT_EQ(prefix_of({4, 6}), 0U);
}

class BadSectorAtTheStart : public ::testing::Test, public journal_rig {
 protected:
  void write_and_kill() {
    start_journaling();
    end_process(sim::power_cut::keep_all());
  }
  result<void> load() {
    manager = std::make_unique<log_manager>(host.core(0), options);
    return simulator.run(host, manager->load());
  }
};

TEST_F(BadSectorAtTheStart, CostsAReplicatedLogOnlyItsOwnReplica) {
  write_and_kill();
  host.disk().set_unreadable({{.path_prefix = first_segment(0), .path_suffix = ".log"}});
  start();
  EXPECT_FALSE(has_failed);
  EXPECT_EQ(at(0).integrity(), log_integrity::incomplete);
  EXPECT_EQ(at(0).log_end(), offset(0));
  EXPECT_EQ(as_text(simulator.run(host, at(0).read_set_aside())), acknowledged.at(0));
  EXPECT_EQ(at(1).integrity(), log_integrity::intact);
  EXPECT_EQ(stored(1), acknowledged.at(1));
}

TEST_F(BadSectorAtTheStart, KeepsTheOnlyReplicaOfflineAndWhole) {
  options.is_replicated = nullptr;
  write_and_kill();
  host.disk().set_unreadable({{.path_prefix = first_segment(0), .path_suffix = ".log"}});
  for (int starts = 0; starts < 2; ++starts) {
    ASSERT_TRUE(load());
    EXPECT_FALSE(has_failed);
    const auto refused = simulator.run(host, manager->create("t", partition_id(0), id));
    ASSERT_FALSE(refused);
    EXPECT_TRUE(refused.error().message.contains("with a backup"));
    append(1, "more");
    ASSERT_TRUE(simulator.run(host, manager->stop(1)));
    end_process(sim::power_cut::keep_all());
  }
  host.disk().set_unreadable(std::nullopt);
  start();
  EXPECT_EQ(at(0).log_end(), offset(4));
  EXPECT_EQ(stored(0), acknowledged.at(0));
  EXPECT_FALSE(at(0).has_lost_records());
}

TEST_F(BadSectorAtTheStart, OfThreeLogsFailsTheDirectory) {
  write_and_kill();
  host.disk().set_unreadable({{.path_prefix = "/data/t-", .path_suffix = ".log"}});
  EXPECT_FALSE(load());
}

}  // namespace
}  // namespace moldau::storage::tests
