#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "tests/streams/sim/streams_world.hpp"

/// Totals stay right after kills and changes of the input topics, or the application says why they don't.
namespace moldau::streams {
namespace {
namespace right_totals {

using namespace std::chrono_literals;
using client::partitioner;
using ::testing::HasSubstr;
using text = std::string;
using rows = std::map<text, text>;

constexpr int accounts = 40;

text account(int number) {
  return "account-" + std::to_string(number);
}

rows all_accounts(const text& total) {
  rows out;
  for (int i = 0; i < accounts; ++i) out[account(i)] = total;
  return out;
}

void write_counts(const table<text, std::int64_t>& counts) {
  counts.to_stream().map_values([](std::int64_t number) { return std::to_string(number); }).to("out");
}

builder count_by_key() {
  builder flow;
  write_counts(flow.stream<text, text>("in").group_by_key().count({.name = "s"}));
  return flow;
}

builder count_after_repartition(std::optional<std::int32_t> partitions = {}) {
  builder flow;
  write_counts(flow.stream<text, text>("in").repartition("by-key", partitions).group_by_key().count({.name = "s"}));
  return flow;
}

builder copy_table() {
  builder flow;
  flow.table<text, text>("in", {.name = "s"}).to_stream().to("out");
  return flow;
}

class RightTotals : public ::testing::Test {
 protected:
  void SetUp() override { cluster_.create("out", 1); }

  void start(const builder& flow, const client::properties& properties = {}) {
    a_.start(flow, cluster_.options(properties));
    ASSERT_TRUE(cluster_.await([&] { return a_.is(application_state::running) || a_.has_ended(); }));
  }
  void write(partitioner how, std::int32_t partitions, int keys = accounts, int first = 0) {
    for (int i = first; i < first + keys; ++i) {
      cluster_.send("in", {account(i), "v"}, client::partition_of_key(how, as_bytes(account(i)), partitions));
    }
    cluster_.flush();
  }
  void grow(std::int32_t partitions) {
    cluster_.get(cluster_.admin().create_partitions({{"in", {.total = partitions}}}));
  }
  /// The test's own producer would notice added partitions too late.
  void write_after_growth(std::int32_t partitions) {
    cluster_.live(301s);
    write(partitioner::java, partitions);
  }
  [[nodiscard]] bool reaches(const rows& expected) {
    return cluster_.await([&] { return cluster_.read_table("out") == expected; });
  }
  [[nodiscard]] bool warns(const text& words) {
    return cluster_.await([&] { return a_.has_warned(words); }, 30s);
  }
  void count_and_grow() {
    cluster_.create("in", 4);
    write(partitioner::java, 4);
    start(count_by_key());
    ASSERT_TRUE(reaches(all_accounts("1")));
    grow(6);
    ASSERT_TRUE(cluster_.await([&] { return a_.has_ended(); }, 10s));
    ASSERT_THAT(a_.failure(), HasSubstr("call repartition() with 4 partitions"));
    write_after_growth(6);
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& a_ = cluster_.add_instance();
};

TEST_F(RightTotals, AKillBetweenCommitsDoesNotSubtractATablesRowsTwice) {
  cluster_.create("in", 1);
  builder flow;
  write_counts(flow.table<text, text>("in", {.name = "bins"})
                   .group_by([](const text& article) { return std::pair(article, article); })
                   .count({.name = "stock"}));
  const client::properties rare_commits{{"commit.interval.ms", "600000"}};
  for (int i = 0; i < 20; ++i) cluster_.send("in", {account(i), "tea"});
  cluster_.flush();
  start(flow, rare_commits);
  ASSERT_TRUE(reaches({{"tea", "20"}}));
  ASSERT_EQ(cluster_.close(a_), "");

  start(flow, rare_commits);
  for (int i = 0; i < 20; ++i) cluster_.send("in", {account(i), std::nullopt});
  cluster_.flush();
  ASSERT_TRUE(reaches({{"tea", "0"}}));
  start(flow, rare_commits);
  cluster_.write("in", {{"last", "milk"}});
  EXPECT_TRUE(reaches({{"tea", "0"}, {"milk", "1"}}));
}

TEST_F(RightTotals, AFilterThatIsAddedBeforeATablesAggregateIsReported) {
  const auto count_rows = [](bool filters) {
    builder flow;
    auto bins = flow.table<text, text>("in", {.name = "bins"});
    if (filters) bins = bins.filter([](const text& article) { return article != "tea"; });
    write_counts(bins.group_by([](const text& article) { return std::pair(article, article); }).count({.name = "s"}));
    return flow;
  };
  cluster_.create("in", 1);
  for (const char* count : {"1", "2"}) {
    cluster_.write("in", {{count, "tea"}});
    start(count_rows(false));
    ASSERT_TRUE(reaches({{"tea", count}}));
    EXPECT_FALSE(a_.has_warned("have changed"));
    ASSERT_EQ(cluster_.close(a_), "");
  }
  start(count_rows(true));
  EXPECT_TRUE(warns("the steps before store s have changed"));
}

TEST_F(RightTotals, AfterAddedPartitionsTheAdviceToKeepTheStateGivesThem) {
  ASSERT_NO_FATAL_FAILURE(count_and_grow());
  start(count_after_repartition(4));
  EXPECT_TRUE(reaches(all_accounts("2")));
  EXPECT_FALSE(a_.has_warned("To get right results"));
}

TEST_F(RightTotals, AfterAddedPartitionsTheAdviceToStartOverGivesThem) {
  ASSERT_NO_FATAL_FAILURE(count_and_grow());
  start(count_after_repartition(), {{"application.id", "again"}});
  EXPECT_TRUE(reaches(all_accounts("2")));
  EXPECT_FALSE(a_.has_warned("To get right results"));
}

TEST_F(RightTotals, AfterAddedPartitionsAResetAloneIsWarnedOf) {
  ASSERT_NO_FATAL_FAILURE(count_and_grow());
  start(count_by_key(), {{"application.id", "again"}});
  EXPECT_TRUE(warns("s has partial results, because records of one key are in several partitions of in"));
}

TEST_F(RightTotals, AfterAddedPartitionsTheAdviceGivesATableItsNewestRows) {
  cluster_.create("in", 4);
  write(partitioner::java, 4);
  grow(6);
  cluster_.live(301s);
  for (int i = 0; i < accounts; ++i) cluster_.send("in", {account(i), "new"});
  cluster_.flush();
  builder flow;
  flow.stream<text, text>("in").repartition("by-key").to_table({.name = "s"}).to_stream().to("out");
  start(flow);
  ASSERT_TRUE(cluster_.await([&] { return std::ssize(cluster_.read("out")) == 2 * std::int64_t{accounts}; }));
  EXPECT_EQ(cluster_.read_table("out"), all_accounts("new"));
}

TEST_F(RightTotals, StateThatHasTakenAMovedKeyIsNotKept) {
  cluster_.create("in", 2);
  write(partitioner::java, 2, 400);
  const partition_id home = client::partition_of_key(partitioner::java, as_bytes(account(0)), 2).value();
  cluster_.send("in", {account(0), "v"}, partition_id(1 - home.value()));
  cluster_.flush();
  start(count_by_key());
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in"); }));
  ASSERT_EQ(cluster_.close(a_), "");
  start(count_after_repartition(2));
  ASSERT_TRUE(cluster_.await([&] { return a_.has_ended(); }));
  EXPECT_THAT(a_.failure(), HasSubstr("could reach other partitions"));
}

TEST_F(RightTotals, TwoPartitionersAreNoticedInATable) {
  cluster_.create("in", 4);
  write(partitioner::java, 4);
  start(copy_table());
  ASSERT_TRUE(reaches(all_accounts("v")));
  EXPECT_FALSE(a_.has_warned("repartition()"));
  write(partitioner::consistent_random, 4);
  EXPECT_TRUE(warns("s may miss rows, because records of one key are in several partitions of in"));
  EXPECT_TRUE(a_.has_warned("`moldau streams reset app --execute`"));
}

TEST_F(RightTotals, TwoPartitionersAreNoticedWithoutSeeingAKeyTwice) {
  cluster_.create("in", 4);
  write(partitioner::java, 4, 200);
  start(count_by_key());
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in"); }));
  EXPECT_FALSE(a_.has_warned("repartition()"));
  write(partitioner::consistent_random, 4, 10, 200);
  EXPECT_TRUE(warns("the keys of in were placed in two ways"));
}

TEST_F(RightTotals, ATableSaysThatItsTopicHadLostRecordsBeforeItReadThem) {
  cluster_.create("in", 1);
  cluster_.write("in", {{"a", "1"}, {"b", "2"}});
  start(copy_table());
  ASSERT_TRUE(reaches({{"a", "1"}, {"b", "2"}}));
  ASSERT_EQ(cluster_.close(a_), "");
  cluster_.get(cluster_.admin().delete_records({{{"in", partition_id(0)}, offset(1)}}));
  start(copy_table());
  EXPECT_FALSE(a_.has_warned("may lack rows"));
  start(copy_table(), {{"application.id", "again"}});
  EXPECT_TRUE(a_.has_warned("the table of in may lack rows: the topic isn't compacted"));

  builder global;
  static_cast<void>(global.global_table<text, text>("in", {.name = "all"}));
  for (const bool is_compacted : {false, true}) {
    if (is_compacted) cluster_.configure("in", "cleanup.policy", "compact");
    simulated_instance& other = cluster_.add_instance();
    other.start(global, cluster_.options({{"application.id", "global"}}));
    ASSERT_TRUE(cluster_.await([&] { return other.is(application_state::running); }));
    EXPECT_EQ(other.has_warned("may lack rows"), !is_compacted);
  }
}

TEST_F(RightTotals, RecordsAndRowsWithoutAGroupAreCounted) {
  cluster_.create("in", 1);
  builder flow;
  const auto group_of = [](const text& value) { return value == "none" ? std::nullopt : std::optional(value); };
  const auto in = flow.table<text, text>("in", {.name = "rows"});
  static_cast<void>(in.to_stream().group_by(group_of).count({.name = "of-records"}));
  static_cast<void>(
      in.group_by([=](const text& value) { return std::pair(group_of(value), value); }).count({.name = "of-rows"}));
  start(flow);
  cluster_.write("in", {{"a", "tea"}, {"b", "none"}});
  EXPECT_TRUE(cluster_.await([&] { return a_.app().metrics().records.dropped == 2; }));
}

}  // namespace right_totals
}  // namespace
}  // namespace moldau::streams
