// Starts on a journal that is missing, belongs to another run, or has lost its newest records.
#include "server/storage/journal/format.hpp"
#include "server/storage/tests/journal_rig.hpp"

namespace moldau::storage::tests {
namespace {

constexpr std::string_view acceptance_path = "/data/accept-journal-loss";

/// The message with which a start is refused.
std::string refusal_of(journal_rig& rig) {
  rig.manager = std::make_unique<log_manager>(rig.host.core(0), rig.options);
  const auto loaded = rig.simulator.run(rig.host, rig.manager->load());
  rig.end_process(sim::power_cut::keep_all());
  return loaded ? "it started" : loaded.error().message;
}

std::string lane_of(const journal_rig& rig) {
  return *rig.host.disk().content_of(first_lane);
}

void expect_every_record(const journal_rig& rig) {
  for (int p = 0; p < journaled_logs; ++p) {
    EXPECT_EQ(rig.stored(p), rig.acknowledged.at(p));
    EXPECT_EQ(rig.at(p).integrity(), log_integrity::intact);
  }
}

/// Zeroes the blocks that have changed since the lane held `earlier`.
void zero_newer_blocks(journal_rig& rig, const std::string& earlier) {
  std::string lane = lane_of(rig);
  for (std::size_t at = 0; at < earlier.size(); at += journal_block_bytes) {
    if (lane.compare(at, journal_block_bytes, earlier, at, journal_block_bytes) == 0) continue;
    lane.replace(at, journal_block_bytes, journal_block_bytes, '\0');
  }
  rig.host.disk().put(first_lane, as_bytes(lane));
}

TEST(JournalLoss, AMissingJournalStopsTheStartUntilItIsBack) {
  for (const bool is_replicated : {false, true}) {
    journal_rig rig;
    rig.options.is_replicated = [=](const topic_id&, partition_id) { return is_replicated; };
    rig.start_journaling();
    rig.end_process(sim::power_cut::lose_all());
    const std::string lane = lane_of(rig);
    rig.host.disk().image().unlink(first_lane);
    for (int attempt = 0; attempt < 2; ++attempt) {
      const std::string refusal = refusal_of(rig);
      EXPECT_TRUE(refusal.contains(first_lane) && refusal.contains(acceptance_path)) << refusal;
    }
    rig.host.disk().put(first_lane, as_bytes(lane));
    rig.start();
    expect_every_record(rig);
  }
}

TEST(JournalLoss, AnAcceptanceHoldsForOneStartAndTheLossIsNoted) {
  journal_rig rig;
  rig.start_journaling();
  rig.end_process(sim::power_cut::lose_all());
  rig.host.disk().image().unlink(first_lane);
  rig.host.disk().put(acceptance_path, {});
  rig.start();
  EXPECT_EQ(rig.at(0).integrity(), log_integrity::unsynced);
  EXPECT_FALSE(rig.host.disk().content_of(acceptance_path));
}

TEST(JournalLoss, TheJournalOfAnEarlierRunCountsAsMissing) {
  journal_rig rig;
  rig.start_journaling();
  rig.end_process(sim::power_cut::lose_all());
  const std::string earlier = lane_of(rig);
  rig.start_journaling();
  rig.end_process(sim::power_cut::lose_all());
  const std::string current = lane_of(rig);
  rig.host.disk().put(first_lane, as_bytes(earlier));
  EXPECT_TRUE(refusal_of(rig).contains("from another directory or run"));
  rig.host.disk().put(first_lane, as_bytes(current));
  rig.start();
  expect_every_record(rig);
}

TEST(JournalLoss, AFolderThatWasMovedIntoACleanDirectoryNeedsItsJournal) {
  journal_rig crashed;
  crashed.start_journaling();
  crashed.end_process(sim::power_cut::lose_all());
  journal_rig clean(2);
  clean.host.disk().put("/data/.kafka_cleanshutdown", {});
  for (const std::string& path : crashed.host.disk().files()) {
    if (!path.starts_with("data/t-0/") || path.ends_with("index")) continue;
    clean.host.disk().put(path, as_bytes(*crashed.host.disk().content_of(path)));
  }
  EXPECT_TRUE(refusal_of(clean).contains(first_lane));
  clean.host.disk().put(first_lane, as_bytes(lane_of(crashed)));
  clean.start();
  EXPECT_EQ(clean.stored(0), crashed.acknowledged[0]);
}

TEST(JournalLoss, ZeroedNewestRecordsAreNoticedInEveryLap) {
  // The lane has 16 blocks.
  for (int kept = 0; kept < 36; ++kept) {
    SCOPED_TRACE(kept);
    journal_rig rig;
    rig.start_journaling();
    for (int i = 0; i < kept; ++i) rig.append(0, std::string(i % 3 == 0 ? 5000 : 10, 'k'));
    const std::string earlier = lane_of(rig);
    for (int i = 0; i <= kept % 3; ++i) rig.append(0, "acknowledged");
    rig.end_process(sim::power_cut::lose_all());
    ASSERT_NE(lane_of(rig), earlier);
    zero_newer_blocks(rig, earlier);
    rig.start();
    EXPECT_EQ(rig.at(0).integrity(), log_integrity::unsynced);
  }
}

TEST(JournalLoss, AZeroedJournalStopsTheStartOfALogWithoutReplicas) {
  journal_rig rig;
  rig.options.is_replicated = nullptr;
  rig.start_journaling();
  rig.end_process(sim::power_cut::lose_all());
  const std::string lane = lane_of(rig);
  rig.host.disk().put(first_lane, as_bytes(std::string(lane.size(), '\0')));
  EXPECT_TRUE(refusal_of(rig).contains("is damaged"));
  rig.host.disk().put(first_lane, as_bytes(lane));
  rig.start();
  expect_every_record(rig);
}

TEST(JournalLoss, ValuesOfZerosAreNotTakenForDamage) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    journal_rig rig(seed);
    rig.options.storage.journal_bytes = seed % 2 == 0 ? 64U << 10U : 132U << 10U;
    rig.start_journaling();
    for (std::uint64_t i = 0; i < 15 + seed; ++i)
      rig.append(0, std::string(rig.simulator.random().below(12'000), '\0'));
    rig.restart();
    expect_every_record(rig);
  }
}

TEST(JournalLoss, AJournalWithoutFillerAndWithEmptyMarkersIsReplayed) {
  journal_rig rig;
  rig.start_journaling();
  rig.end_process(sim::power_cut::lose_all());
  // As release 0.4 leaves them.
  std::string lane = lane_of(rig);
  for (std::size_t at = 0; at < lane.size(); at += journal_block_bytes) {
    if (lane.compare(at, 4, "MJL1") != 0) lane.replace(at, journal_block_bytes, journal_block_bytes, '\0');
  }
  for (const std::string& path : rig.journal_files()) rig.host.disk().put(path, {});
  rig.host.disk().put(first_lane, as_bytes(lane));
  ASSERT_NE(rig.stored(0), rig.acknowledged[0]);
  rig.start();
  expect_every_record(rig);
}

}  // namespace
}  // namespace moldau::storage::tests
