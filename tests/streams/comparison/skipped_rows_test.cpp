#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <random>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "moldau/streams_testing/topology_driver.hpp"

namespace moldau::streams::skipped_rows {

/// A number whose serde can't write "unwritable" and can't read "unreadable".
struct fragile {
  std::string text;
};

}  // namespace moldau::streams::skipped_rows

template <>
struct moldau::serde<moldau::streams::skipped_rows::fragile> {
  void write(const streams::skipped_rows::fragile& value, std::vector<std::byte>& out) const {
    if (value.text == "unwritable") throw std::runtime_error("can't write");
    serde<std::string>().write(value.text, out);
  }
  [[nodiscard]] result<streams::skipped_rows::fragile> read(bytes_view from) const {
    if (as_text(from) == "unreadable") return fail(errc::malformed, "can't read");
    return streams::skipped_rows::fragile{std::string(as_text(from))};
  }
};

/// The updates of a table that follow one which the error handler has skipped.
namespace moldau::streams::skipped_rows {
namespace {

using streams_testing::topology_driver;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using text = std::string;

/// Throws unless the row is a number.
std::int64_t parse(const text& row) {
  return std::stoll(row);
}

/// Writes the sums of the rows to "out".
void sum_up(const grouped_table<text, fragile>& rows) {
  rows.aggregate(
          std::int64_t{0}, [](std::int64_t& sum, const fragile& row) { sum += parse(row.text); },
          [](std::int64_t& sum, const fragile& row) { sum -= parse(row.text); })
      .to_stream()
      .to("out");
}

grouped_table<text, fragile> group_all(const table<text, text>& rows) {
  return rows.group_by([](const text& row) { return std::pair(text("all"), fragile{row}); });
}

text check_number(const text& row) {
  return std::to_string(parse(row));
}

class SkippedRows : public ::testing::Test {
 protected:
  void start() {
    driver_.emplace(flow_, streams_testing::topology_driver_options{.on_error = [this](const failed_record&) {
                      ++skipped_;
                      return on_error::skip;
                    }});
  }
  void send(const text& key, std::optional<text> row, const char* topic = "in") {
    driver_->send_bytes(topic, {.key = key, .value = std::move(row), .timestamp_ms = 1});
  }
  std::vector<text> take_rows() {
    std::vector<text> out;
    for (const auto& each : driver_->take_bytes("out")) out.push_back(each.value.value_or("null"));
    return out;
  }

  /// After each random update, the sum must be that of the good rows. The handler must hear of the bad ones only.
  void expect_sum_of_good_rows(const text& bad) {
    start();
    for (const char* key : {"a", "b", "c"}) {
      if (has_other_) send(key, "other", "other");
    }
    std::mt19937 random(1);  // NOLINT(cert-msc51-cpp)
    std::map<text, std::int64_t> good;
    std::int64_t sum = 0;
    int bad_rows = 0;
    for (int i = 0; i < 100; ++i) {
      const text key(1, static_cast<char>('a' + (random() % 3)));
      const auto kind = random() % 4;
      good[key] = kind < 2 ? 0 : i;
      bad_rows += kind == 0 ? 1 : 0;
      send(key, kind == 0 ? bad : kind == 1 ? std::optional<text>() : std::to_string(i));
      if (i % 30 == 29) driver_->restart();
      for (const auto& each : driver_->take<text, std::optional<std::int64_t>>("out")) sum = each.value.value_or(0);
      ASSERT_EQ(sum, good["a"] + good["b"] + good["c"]) << "update " << i;
      ASSERT_EQ(skipped_, bad_rows) << "update " << i;
    }
  }

  table<text, text> read_other() {
    has_other_ = true;
    return flow_.table<text, text>("other");
  }

  builder flow_{{.watermarks = false}};
  table<text, text> in_ = flow_.table<text, text>("in");
  bool has_other_ = false;
  int skipped_ = 0;
  std::optional<topology_driver> driver_;
};

TEST_F(SkippedRows, OfMapValuesCountAsAbsent) {
  sum_up(group_all(in_.map_values(check_number)));
  expect_sum_of_good_rows("bad");
}

TEST_F(SkippedRows, OfAFilterCountAsAbsent) {
  sum_up(group_all(in_.filter([](const text& row) { return parse(row) >= 0; })));
  expect_sum_of_good_rows("bad");
}

TEST_F(SkippedRows, OfGroupByCountAsAbsent) {
  sum_up(in_.group_by([](const text& row) { return std::pair(text("all"), fragile{check_number(row)}); }));
  expect_sum_of_good_rows("bad");
}

TEST_F(SkippedRows, OfAnAdderCountAsAbsent) {
  sum_up(group_all(in_));
  expect_sum_of_good_rows("bad");
}

TEST_F(SkippedRows, ThatCannotBeWrittenToTheRepartitionTopicCountAsAbsent) {
  sum_up(group_all(in_));
  expect_sum_of_good_rows("unwritable");
}

TEST_F(SkippedRows, ThatCannotBeReadFromTheRepartitionTopicCountAsAbsent) {
  sum_up(group_all(in_));
  expect_sum_of_good_rows("unreadable");
}

TEST_F(SkippedRows, OfAJoinCountAsAbsent) {
  sum_up(group_all(in_.join(read_other(), [](const text& row, const text&) { return check_number(row); })));
  expect_sum_of_good_rows("bad");
}

TEST_F(SkippedRows, DoNotFailTheUpdatesOfAJoinedTable) {
  read_other()
      .left_join(in_.map_values(check_number),
                 [](const text& other, const text* row) { return other + (row != nullptr ? *row : "-"); })
      .to_stream()
      .to("out");
  start();
  send("k", "1");
  send("k", "a", "other");
  send("k", "bad");
  send("k", "b", "other");
  send("k", "2");
  EXPECT_THAT(take_rows(), ElementsAre("a1", "a-", "b-", "b2"));
  EXPECT_EQ(skipped_, 1);
}

TEST_F(SkippedRows, SendNoTombstoneIfNoStepDependsOnTheTable) {
  static_cast<void>(group_all(in_));
  in_.filter([](const text& row) { return parse(row) > 0; }).to_stream().to("out");
  start();
  for (const char* row : {"1", "bad", "2", "bad", "-1", "-2"}) send("k", row);
  EXPECT_THAT(take_rows(), ElementsAre("1", "2", "null"));
  EXPECT_EQ(skipped_, 2);
}

TEST_F(SkippedRows, AStoredRowThatCannotBeReadIsReplaced) {
  const auto stored = in_.map_values([](const text& row) { return fragile{row}; }, {.name = "stored"});
  stored.to_stream().to("out");
  start();
  for (const char* row : {"unreadable", "1", "2"}) send("k", row);
  EXPECT_THAT(take_rows(), ElementsAre("unreadable", "1", "2"));
}

TEST_F(SkippedRows, ASubtractorThatFailsForAnAddedRowReachesTheHandler) {
  group_all(in_)
      .aggregate(
          std::int64_t{0}, [](std::int64_t& sum, const fragile&) { ++sum; },
          [](std::int64_t&, const fragile&) { throw std::runtime_error("can't subtract"); })
      .to_stream()
      .to("out");
  start();
  send("k", "1");
  send("k", "2");
  EXPECT_EQ(skipped_, 1);
}

TEST_F(SkippedRows, ARowThatOnlyTheAdderRefusesStopsTheTask) {
  group_all(in_)
      .aggregate(
          std::int64_t{0}, [](std::int64_t& sum, const fragile& row) { sum += parse(row.text); },
          [](std::int64_t& sum, const fragile&) { --sum; })
      .to_stream()
      .to("out");
  for (const bool replaces_a_row : {false, true}) {
    start();
    if (replaces_a_row) send("k", "1");
    EXPECT_THAT([&] { send("k", "bad"); },
                ::testing::ThrowsMessage<std::runtime_error>(HasSubstr("make both functions refuse the same rows")));
  }
  EXPECT_EQ(skipped_, 0);
}

TEST_F(SkippedRows, WithoutAHandlerAFailureForTheOldRowStopsTheTask) {
  sum_up(group_all(in_.map_values([calls = 0](const text& row) mutable {
    if (row == "1" && ++calls > 1) throw std::runtime_error("fails now and then");
    return row;
  })));
  driver_.emplace(flow_);
  send("k", "1");
  EXPECT_THAT([&] { send("k", "2"); }, ::testing::ThrowsMessage<std::runtime_error>(HasSubstr("fails now and then")));
}

}  // namespace
}  // namespace moldau::streams::skipped_rows
