#include <gtest/gtest.h>

#include <chrono>

#include "admin/mirror/plain/resume_store.hpp"

namespace moldau::mirror {
namespace {

record_view record(std::int64_t timestamp_ms, std::string_view value) {
  return {.timestamp_ms = timestamp_ms, .value = as_bytes(value)};
}

record_view keyed(std::string_view key, std::string_view value) {
  return {.timestamp_ms = 1, .key = as_bytes(key), .value = as_bytes(value)};
}

delivery_tracker fresh() {
  return delivery_tracker({.source_next = offset(100), .target_end = offset(7)});
}

TEST(CopiedTail, FindsARecordAsOftenAsItIsThere) {
  copied_tail tail;
  tail.add(record(1, "x"));
  tail.add(record(1, "x"));
  EXPECT_TRUE(tail.take(record(1, "x")));
  EXPECT_TRUE(tail.take(record(1, "x")));
  EXPECT_FALSE(tail.take(record(1, "x")));
  EXPECT_TRUE(tail.empty());
}

TEST(CopiedTail, TellsRecordsApartByAllThatACopyKeeps) {
  const header_view header{"h", as_bytes("1")};
  const header_view other{"h", std::nullopt};
  const record_view whole{.timestamp_ms = 1, .key = as_bytes("k"), .value = as_bytes("v"), .headers = {&header, 1}};
  const auto is_found = [&](const record_view& looked_for) {
    copied_tail tail;
    tail.add(whole);
    return tail.take(looked_for);
  };
  for (auto change : {+[](record_view& r) { r.timestamp_ms = 2; }, +[](record_view& r) { r.key.reset(); },
                      +[](record_view& r) { r.value = as_bytes(""); }, +[](record_view& r) { r.headers = {}; }}) {
    record_view changed = whole;
    change(changed);
    EXPECT_FALSE(is_found(changed));
  }
  record_view changed = whole;
  changed.headers = {&other, 1};
  EXPECT_FALSE(is_found(changed));
  EXPECT_TRUE(is_found(whole));
}

TEST(CopiedTail, CopiesAllBehindAMissingRecordAgain) {
  copied_tail tail;
  tail.add(record(1, "x"));
  tail.add(record(3, "z"));
  EXPECT_TRUE(tail.take(record(1, "x")));
  EXPECT_FALSE(tail.take(record(2, "y")));
  EXPECT_FALSE(tail.take(record(3, "z"))) << "otherwise y would stand behind z";
}

TEST(CopiedTail, CopiesAllOfAKeyBehindWhatACompactedCopyLacks) {
  copied_tail tail(true);
  tail.add(keyed("a", "newest"));
  tail.add(keyed("b", "only"));
  EXPECT_FALSE(tail.take(keyed("a", "compacted away")));
  // It is there, but no longer behind the older one.
  EXPECT_FALSE(tail.take(keyed("a", "newest")));
  EXPECT_TRUE(tail.take(keyed("b", "only")));
  EXPECT_TRUE(tail.empty());
}

TEST(CopiedTail, KnowsWhatACompactedCopyStillHas) {
  copied_tail tail(true);
  for (const auto* value : {"1", "2", "1"}) tail.add(keyed("a", value));
  for (const auto* value : {"1", "2", "1"}) EXPECT_TRUE(tail.take(keyed("a", value)));
  EXPECT_FALSE(tail.take(keyed("a", "1")));
}

TEST(CopiedTail, KeepsTheNewestOfACompactedCopyThatHadAnOlderOneAgain) {
  copied_tail tail(true);
  // As a mirror leaves it that was killed between the two.
  tail.add(keyed("a", "newest"));
  tail.add(keyed("a", "older"));
  EXPECT_TRUE(tail.take(keyed("a", "older")));
  EXPECT_FALSE(tail.take(keyed("a", "newest")));
}

TEST(WrittenPoints, AreDueWhenChangedAndOnceAnHour) {
  const topic_partition target{"b", partition_id(0)};
  const resume_point point{.source_next = offset(5), .target_end = offset(7)};
  const std::int64_t hour = std::chrono::nanoseconds(std::chrono::hours(1)).count();
  written_points kept;
  // How old one is that an earlier run has written isn't known.
  EXPECT_TRUE(kept.is_due(target, point, 3));
  kept.wrote(target, point, 3);
  EXPECT_FALSE(kept.is_due(target, point, hour + 2));
  EXPECT_TRUE(kept.is_due(target, point, hour + 3));
  EXPECT_TRUE(kept.is_due(target, {.source_next = offset(6), .target_end = offset(7)}, 4));
  EXPECT_TRUE(kept.is_due(target, {.source_next = offset(5), .target_end = offset(8)}, 4));
}

TEST(DeliveryTracker, StaysWhereItIsWhenARecordLandsBelowItsResumePoint) {
  delivery_tracker of = fresh();
  of.sent(1);
  of.finished_batch(offset(101));
  EXPECT_FALSE(of.delivered(offset(0)));
  EXPECT_EQ(of.reached().source_next, offset(100));
}

TEST(DeliveryTracker, ComesAsFarAsWholeBatchesAreDelivered) {
  delivery_tracker of = fresh();
  of.sent(1);
  of.sent(1);
  of.finished_batch(offset(102));
  of.delivered(offset(7));
  EXPECT_EQ(of.reached().source_next, offset(100));
  of.delivered(offset(8));
  EXPECT_EQ(of.reached().source_next, offset(102));
  EXPECT_EQ(of.reached().target_end, offset(9));
  EXPECT_EQ(of.position(), offset(102));
}

TEST(DeliveryTracker, NeverTellsACopysEndPastWhatTheSourcesOffsetCovers) {
  delivery_tracker of = fresh();
  of.sent(1);
  of.finished_batch(offset(101));
  of.sent(1);
  of.sent(1);
  of.finished_batch(offset(103));
  of.delivered(offset(7));
  of.delivered(offset(8));
  EXPECT_EQ(of.reached().source_next, offset(101));
  EXPECT_EQ(of.reached().target_end, offset(8));
}

TEST(DeliveryTracker, NeverComesPastARecordThatFailed) {
  delivery_tracker of = fresh();
  of.sent(1);
  of.finished_batch(offset(101));
  of.sent(1);
  of.sent(1);
  of.finished_batch(offset(103));
  of.sent(1);
  of.finished_batch(offset(104));
  of.delivered(offset(7));
  of.failed();
  // As many as the second batch has, but not those.
  of.delivered(offset(8));
  of.delivered(offset(9));
  EXPECT_EQ(of.reached().source_next, offset(101));
  EXPECT_EQ(of.reached().target_end, offset(8));
}

TEST(DeliveryTracker, AnOffsetThatIsNotToldLeavesTheCopysEndWhereItWas) {
  delivery_tracker of = fresh();
  of.sent(1);
  of.finished_batch(offset(101));
  of.delivered(no_offset);
  EXPECT_EQ(of.reached().source_next, offset(101));
  EXPECT_EQ(of.reached().target_end, offset(7));
}

TEST(DeliveryTracker, SkipsWhatTheCopyHasAndThenKnowsItsEnd) {
  delivery_tracker of = fresh();
  copied_tail tail;
  tail.add(record(1, "x"));
  tail.add(record(2, "y"));
  of.set_tail(std::move(tail), offset(9), offset(102));
  EXPECT_TRUE(of.is_copied(record(1, "x")));
  of.skipped();
  EXPECT_EQ(of.reached().target_end, offset(7));
  EXPECT_TRUE(of.is_copied(record(2, "y")));
  of.skipped();
  of.finished_batch(offset(102));
  EXPECT_EQ(of.reached().source_next, offset(102));
  EXPECT_EQ(of.reached().target_end, offset(9));
}

TEST(DeliveryTracker, StaysWhereItWasWhileTheCopysEndHoldsWhatIsStillToCome) {
  delivery_tracker of = fresh();
  copied_tail tail;
  tail.add(record(1, "x"));
  tail.add(record(3, "z"));
  of.set_tail(std::move(tail), offset(9), offset(103));
  EXPECT_TRUE(of.is_copied(record(1, "x")));
  of.finished_batch(offset(101));
  // The source has deleted a record.
  of.finished_batch(offset(102));
  EXPECT_EQ(of.reached().source_next, offset(100));
  EXPECT_EQ(of.reached().target_end, offset(7));
  EXPECT_TRUE(of.is_copied(record(3, "z")));
  // In the middle of a batch nothing can be told either.
  EXPECT_EQ(of.reached().target_end, offset(7));
  of.finished_batch(offset(103));
  EXPECT_EQ(of.reached().source_next, offset(103));
  EXPECT_EQ(of.reached().target_end, offset(9));
}

TEST(DeliveryTracker, ForgetsWhatTheSourceCanNoLongerBring) {
  delivery_tracker of = fresh();
  copied_tail tail;
  tail.add(record(1, "compacted away at the source"));
  of.set_tail(std::move(tail), offset(8), offset(150));
  of.finished_batch(offset(150));
  EXPECT_FALSE(of.is_copied(record(1, "compacted away at the source")));
}

TEST(DeliveryTracker, GapsOfTheSourceArePassed) {
  delivery_tracker of = fresh();
  of.finished_batch(offset(500));
  EXPECT_EQ(of.reached().source_next, offset(500));
  of.finished_batch(offset(600));
  EXPECT_EQ(of.reached().source_next, offset(600));
}

}  // namespace
}  // namespace moldau::mirror
