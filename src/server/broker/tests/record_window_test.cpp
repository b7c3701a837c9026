#include "server/broker/share/record_window.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <random>

namespace moldau::broker {
namespace {

using enum acknowledgement_type;

/// A log of batches of 16 records.
class RecordWindowTest : public ::testing::Test {
 public:
  record_claim claim(lock_holder holder, std::int64_t count, bool is_exact = false) {
    record_claim out{.holder = holder, .records_left = count, .is_exact = is_exact};
    for (offset next = window_->start(); out.records_left > 0;) {
      const auto wanted = window_->next_deliverable(next, out);
      if (!wanted || wanted->first >= log_end_) break;
      const offset base(wanted->first.value() / 16 * 16);
      window_->acquire(base, base + 15, out, now_ms_);
      next = base + 16;
    }
    window_->finish(out);
    return out;
  }
  /// "FIRST-LAST/COUNT " for each range.
  std::string fetch(lock_holder holder, std::int64_t count, bool is_exact = false) {
    std::string out;
    for (const acquired_range& one : claim(holder, count, is_exact).acquired) {
      out += fmt::format("{}-{}/{} ", one.first.value(), one.last.value(), one.delivery_count);
    }
    return out;
  }
  bool acknowledge(lock_holder holder, std::int64_t first, std::int64_t last, acknowledgement_type type) {
    const acknowledgement range{offset(first), offset(last), type};
    return window_->acknowledge(holder, {&range, 1}, now_ms_).has_value();
  }
  void pass(std::int64_t ms) { window_->expire(now_ms_ += ms); }

  coord::delivery_settings settings_;
  std::int64_t now_ms_ = 1000;
  offset log_end_{16};
  std::optional<record_window> window_{std::in_place, settings_, coord::share_state{.start = offset(0)}, 0};
};

TEST_F(RecordWindowTest, RecordsThatKafkaStoredAsArchivingGetTheirDeadLetterAndNoDelivery) {
  settings_.dead_letter_topic = "dlq.jobs";
  const coord::share_state stored{.start = offset(0),
                                  .ranges = {{offset(0), offset(3), coord::record_state::archiving, 1}}};
  window_.emplace(settings_, stored, 0);
  const auto dead = window_->first_dead(offset(0), offset(15));
  ASSERT_TRUE(dead);
  EXPECT_EQ(dead->last, offset(3));
  EXPECT_TRUE(dead->was_rejected);
  EXPECT_EQ(fetch(1, 16), "4-15/1 ");
}

TEST_F(RecordWindowTest, RoundsUpToABatchUnlessTheLimitIsExact) {
  log_end_ = offset(48);
  EXPECT_EQ(fetch(1, 3), "0-15/1 ");
  EXPECT_EQ(fetch(2, 3, true), "16-18/1 ");
  EXPECT_EQ(fetch(3, 14), "19-47/1 ");
  EXPECT_EQ(fetch(3, 14), "");
}

TEST_F(RecordWindowTest, HalvesRedeliveriesAndDeliversTheLastAlone) {
  for (const std::string_view wanted : {"0-15/1 ", "0-15/2 ", "0-15/3 ", "0-7/4 ", "0-0/5 ", "1-1/5 "}) {
    EXPECT_EQ(fetch(1, 100), wanted);
    window_->release_all(1, now_ms_);
  }
  EXPECT_EQ(window_->start(), offset(2));
  EXPECT_EQ(window_->take_events().exhausted, 2);
}

TEST_F(RecordWindowTest, DeliversTheLastAloneWithALimitOfTwo) {
  settings_.delivery_limit = 2;
  EXPECT_EQ(fetch(1, 100), "0-15/1 ");
  window_->release_all(1, now_ms_);
  EXPECT_EQ(fetch(1, 100), "0-0/2 ");
}

TEST_F(RecordWindowTest, KeepsALastDeliveryApartFromOtherPartitions) {
  settings_.delivery_limit = 2;
  fetch(1, 100);
  window_->release_all(1, now_ms_);
  record_claim second{.holder = 1, .records_left = 100, .follows_others = true};
  EXPECT_FALSE(window_->acquire(offset(0), offset(15), second, now_ms_));
}

TEST_F(RecordWindowTest, RefusesALateAcknowledgementOfAFinishedRecord) {
  fetch(1, 16);
  pass(30'000);
  fetch(2, 16);
  ASSERT_TRUE(acknowledge(2, 0, 15, accept));
  EXPECT_FALSE(acknowledge(1, 0, 0, reject));
}

TEST_F(RecordWindowTest, AppliesAllRangesOrNone) {
  fetch(1, 4, true);
  fetch(2, 4, true);
  const std::array ranges{acknowledgement{offset(0), offset(1)}, acknowledgement{offset(3), offset(4)}};
  EXPECT_EQ(window_->acknowledge(1, ranges, now_ms_).error().code, errc::invalid_record_state);
  EXPECT_EQ(window_->start(), offset(0));
  EXPECT_FALSE(acknowledge(2, 7, 8, accept));
}

TEST_F(RecordWindowTest, RenewsLocksAndRefusesExpiredOnes) {
  fetch(1, 16);
  pass(29'999);
  EXPECT_TRUE(acknowledge(1, 0, 0, renew));
  pass(1);
  EXPECT_FALSE(acknowledge(1, 1, 1, accept));
  EXPECT_EQ(fetch(2, 16), "1-15/2 ");
  settings_.may_renew = false;
  EXPECT_FALSE(acknowledge(1, 0, 0, renew));
  EXPECT_TRUE(acknowledge(1, 0, 0, accept));
}

TEST_F(RecordWindowTest, DoublesTheRedeliveryDelayUpToItsLimit) {
  settings_.backoff_ms = 100;
  settings_.backoff_max_ms = 300;
  log_end_ = offset(1);
  fetch(1, 1, true);
  for (const int delay_ms : {100, 200, 300, 300}) {
    ASSERT_TRUE(acknowledge(1, 0, 0, release));
    pass(delay_ms - 1);
    EXPECT_EQ(fetch(1, 1, true), "");
    pass(1);
    EXPECT_NE(fetch(1, 1, true), "");
  }
}

TEST_F(RecordWindowTest, StopsAtTheLockLimitUntilTheOldestRecordIsFinished) {
  settings_.max_locks = 20;
  log_end_ = offset(64);
  EXPECT_EQ(fetch(1, 100, true), "0-19/1 ");
  ASSERT_TRUE(acknowledge(1, 1, 19, accept));
  EXPECT_EQ(fetch(2, 100), "");
  ASSERT_TRUE(acknowledge(1, 0, 0, accept));
  EXPECT_TRUE(window_->take_events().has_new_deliverable);
  EXPECT_EQ(fetch(2, 100, true), "20-39/1 ");
}

TEST_F(RecordWindowTest, StoresARejectionOnlyAfterItsDeadLetter) {
  settings_.dead_letter_topic = "dlq.t";
  fetch(1, 16);
  ASSERT_TRUE(acknowledge(1, 0, 1, reject));
  EXPECT_EQ(window_->changes_since(0).ranges,
            (std::vector<coord::state_range>{{offset(0), offset(1), coord::record_state::available, 1}}));
  ASSERT_TRUE(window_->first_dead());
  window_->archive_dead(offset(0), offset(1));
  EXPECT_EQ(window_->start(), offset(2));
}

TEST_F(RecordWindowTest, KeepsLockedRecordsThatRetentionDeletes) {
  log_end_ = offset(64);
  fetch(1, 4, true);
  window_->trim(offset(32));
  EXPECT_EQ(window_->take_events().deleted, 28);
  EXPECT_TRUE(acknowledge(1, 0, 3, accept));
  EXPECT_EQ(fetch(1, 16), "32-47/1 ");
}

/// Random calls, with a store that gets only the changes, and from which the window is loaded again now and then.
TEST_F(RecordWindowTest, NeverLocksTwiceNorForgetsAStoredOutcome) {
  for (unsigned seed = 0; seed < 25; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    settings_.max_locks = 40;
    log_end_ = offset(160);
    coord::share_state stored{.start = offset(0)};
    window_.emplace(settings_, stored, now_ms_);
    std::uint64_t stored_version = 0;
    std::map<std::int64_t, lock_holder> locks;
    std::map<std::int64_t, int> counts;
    std::set<std::int64_t> accepted;
    for (int step = 0; window_->start() < log_end_; ++step) {
      ASSERT_LT(step, 10'000);
      const lock_holder holder = 1 + (random() % 3);
      for (const acquired_range& range : claim(holder, 1 + (random() % 20), random() % 2 == 0).acquired) {
        for (std::int64_t at = range.first.value(); at <= range.last.value(); ++at) {
          ASSERT_TRUE(locks.emplace(at, holder).second) << at;
          ASSERT_FALSE(accepted.contains(at)) << at;
          ASSERT_EQ(range.delivery_count, ++counts[at]) << at;
        }
      }
      std::erase_if(locks, [&](const auto& lock) {
        if (random() % 2 == 0) return false;
        const bool accepts = random() % 3 == 0;
        EXPECT_FALSE(acknowledge(9, lock.first, lock.first, accept));
        EXPECT_TRUE(acknowledge(lock.second, lock.first, lock.first, accepts ? accept : release));
        if (accepts) accepted.insert(lock.first);
        return true;
      });
      const coord::share_state changes = window_->changes_since(std::exchange(stored_version, window_->version()));
      stored.start = changes.start;
      stored.ranges.insert(stored.ranges.end(), changes.ranges.begin(), changes.ranges.end());
      stored.ranges = coord::merge_ranges(stored.ranges, stored.start);
      if (random() % 10 != 0) continue;
      // Locks aren't stored, so their deliveries don't count.
      for (const auto& [at, by] : std::exchange(locks, {})) --counts[at];
      window_.emplace(settings_, stored, now_ms_);
      stored_version = 0;
    }
    for (std::int64_t at = 0; at < log_end_.value(); ++at) EXPECT_TRUE(accepted.contains(at) || counts[at] == 5) << at;
  }
}

}  // namespace
}  // namespace moldau::broker
