// Rounds of many logs, and the eviction of followers' copies from the page cache.

#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

TEST(SyncRound, EveryLogOfALargeRoundSurvivesAPowerCut) {
  constexpr int log_count = 20;
  log_rig rig;
  ASSERT_TRUE(rig.open());
  std::vector<std::unique_ptr<log>> logs;
  for (int i = 0; i < log_count; ++i) {
    auto elsewhere = rig.options;
    elsewhere.directory = "/data/invoices-" + std::to_string(i);
    logs.push_back(*rig.run(log::open(rig.context(), elsewhere)));
  }
  const auto rounds_before = rig.sync->stats().sync_rounds;
  rig.run([](std::vector<std::unique_ptr<log>>& all) -> rt::task<void> {
    for (const auto& one : all) EXPECT_TRUE(one->append_as_leader(one_record(one->directory()), leader_epoch(0)));
    for (const auto& one : all) EXPECT_TRUE(co_await one->await_synced(offset(1)));
  }(logs));
  EXPECT_EQ(rig.sync->stats().sync_rounds, rounds_before + 1);
  rig.host.crash({});
  logs.clear();
  rig.again();
  for (int i = 0; i < log_count; ++i) {
    rig.options.directory = "/data/invoices-" + std::to_string(i);
    ASSERT_TRUE(rig.open());
    EXPECT_EQ(rig.all_values(), std::vector{rig.options.directory});
    ASSERT_TRUE(rig.close());
  }
}

class evicting_log : public ::testing::Test {
 protected:
  static constexpr int batch_count = 12;

  /// Appends 6 MiB, each batch in a sync of its own.
  void fill(bool as_follower) {
    for (int i = 0; i < batch_count; ++i) {
      shared_bytes batch = make_batch({.values = {value}, .base = offset(i), .epoch = leader_epoch(0)});
      ASSERT_TRUE(as_follower ? rig.append_as_follower(std::move(batch)) : rig.append(std::move(batch)));
      ASSERT_TRUE(rig.run(
          [](log& of) -> rt::task<result<void>> { co_return co_await of.await_synced(of.log_end()); }(*rig.log)));
    }
  }
  bool is_cached(int at) {
    const read_options asked{.from = offset(at), .upper_bound = offset(at + 1), .may_hold_memory = false};
    return rig.run(
        [](log& of, read_options how) -> rt::task<bool> { co_return of.try_read(how).has_value(); }(*rig.log, asked));
  }

  log_rig rig;
  const std::string value = std::string(std::size_t{512} * 1024, 'v');
};

TEST_F(evicting_log, AFollowerKeepsOnlyItsNewestBytesCached) {
  ASSERT_TRUE(rig.open());
  fill(true);
  EXPECT_FALSE(is_cached(0));
  EXPECT_TRUE(is_cached(batch_count - 4));
  EXPECT_EQ(rig.values(offset(0), offset(1)), std::vector{value});
}

TEST_F(evicting_log, ALeaderKeepsAllCached) {
  ASSERT_TRUE(rig.open());
  fill(false);
  EXPECT_TRUE(is_cached(0));
}

TEST_F(evicting_log, AFollowerWithReadersKeepsAllCached) {
  ASSERT_TRUE(rig.open());
  EXPECT_TRUE(is_cached(0));
  fill(true);
  EXPECT_TRUE(is_cached(0));
}

TEST_F(evicting_log, ACompactedFollowerKeepsAllCached) {
  rig.options.options.cleanup_compact = true;
  ASSERT_TRUE(rig.open());
  fill(true);
  EXPECT_TRUE(is_cached(0));
}

}  // namespace
}  // namespace moldau::storage::tests
