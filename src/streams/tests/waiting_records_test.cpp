#include "streams/state/waiting_records.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "streams/state/storage.hpp"

namespace moldau::streams {
namespace {

class WaitingRecords : public ::testing::Test {
 protected:
  void restart(waiting_records::place taken) { records_.emplace(store_parts{.rows = rows_, .log = log_}).start(taken); }

  rows_in_memory rows_;
  no_change_log log_;
  std::optional<waiting_records> records_;
};

TEST_F(WaitingRecords, LeaveInTheOrderOfTimeAcrossRestarts) {
  std::mt19937_64 random(1);
  std::map<waiting_records::place, std::string> expected;
  restart({});
  for (std::int64_t number = 0; number < 6'000 || !expected.empty(); ++number) {
    if (random() % 1'000 == 0) restart(records_->last_taken());
    // The store grows far beyond the rows that it keeps at hand, and shrinks again.
    if (number < 6'000 && (expected.empty() || random() % 3 > 0)) {
      const waiting_records::place at{
          records_->last_taken().time_ms + 1 + static_cast<std::int64_t>(random() % 500),
          {static_cast<std::int64_t>(random() % 2), static_cast<std::int64_t>(random() % 2)},
          number};
      expected[at] = std::to_string(number) + std::string(random() % 100 == 0 ? 70'000 : 0, 'x');
      records_->add(at, "in", {.value = as_bytes(expected[at])});
      continue;
    }
    ASSERT_EQ(records_->size(), std::ssize(expected));
    ASSERT_EQ(records_->first_ms(), expected.begin()->first.time_ms);
    const waiting_records::taken_record taken = records_->take_first();
    ASSERT_EQ(as_text(taken.record.value.value()), expected.extract(expected.begin()).mapped());
    if (random() % 2 == 0) records_->erase(taken.at);
  }
  EXPECT_TRUE(records_->is_empty());
  restart(records_->last_taken());
  EXPECT_EQ(rows_.totals().rows, 0);
}

TEST_F(WaitingRecords, KeepNullsHeadersAndOrigin) {
  const std::vector<header_view> headers{{.key = "a", .value = {}}, {.key = "", .value = as_bytes("b")}};
  restart({});
  records_->add({7, {}, 0}, "in", {.offset = offset(3), .timestamp_ms = 5, .value = bytes_view(), .headers = headers});
  restart({});
  const waiting_records::taken_record taken = records_->take_first();
  EXPECT_EQ(taken.topic, "in");
  EXPECT_EQ(taken.record.offset, offset(3));
  EXPECT_EQ(taken.record.timestamp_ms, 5);
  EXPECT_FALSE(taken.record.key.has_value());
  EXPECT_TRUE(taken.record.value.value().empty());
  ASSERT_EQ(taken.record.headers.size(), 2);
  EXPECT_FALSE(taken.record.headers[0].value.has_value());
  EXPECT_EQ(as_text(taken.record.headers[1].value.value()), "b");
}

}  // namespace
}  // namespace moldau::streams
