#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <stdexcept>
#include <string>
#include <utility>

#include "moldau/streams/record_processor.hpp"
#include "streams/topology/former_layout.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// What an application does when its program has no option.
namespace moldau::streams {
namespace {
namespace defaults {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using text = std::string;

text take_right(const text&, const text& right) {
  return right;
}

text mistakes_of(const builder& flow) {
  const result<void> checked = flow.graph()->check();
  return checked ? "" : checked.error().message;
}

/// Counts the views of each country in an hour.
builder views_by_country(const builder_options& options, time_windows windows = tumbling(1h).grace(0s)) {
  builder flow(options);
  flow.stream<text, text>("views")
      .join(flow.table<text, text>("users", {.name = "users"}), take_right)
      .group_by([](const text& country) { return country; })
      .windowed(windows)
      .count({.name = "s"})
      .to_stream()
      .map([](const windowed<text>& key, std::int64_t views) { return std::pair(key.key, std::to_string(views)); })
      .to("out");
  return flow;
}

TEST(StreamsDefaults, TheEditionChangesNothing) {
  EXPECT_EQ(views_by_country({.edition = 2027}).describe(), views_by_country({}).describe());
  EXPECT_EQ(mistakes_of(views_by_country({.edition = 2027})), "");
  EXPECT_THAT(mistakes_of(views_by_country({.edition = 2026})), HasSubstr("there is no edition 2026"));
}

TEST(StreamsDefaults, LoadsOnlyTablesFirstThatAStreamCanWaitFor) {
  builder flow;
  const auto in = flow.stream<text, text>("in");
  const source_options timed{.timestamp_of = [](const record_view&, std::int64_t) { return std::int64_t{1}; }};
  in.join(flow.table<text, text>("versioned", {.name = "v", .history_ms = 1'000}), take_right).to("out");
  in.join(flow.table<text, text>("timed", {.name = "t"}, timed), take_right).to("out");
  const auto own = flow.table<text, text>("own", {.name = "o"});
  own.to_stream().join(own, take_right).to("out");
  const auto regrouped = flow.table<text, text>("regrouped", {.name = "r"})
                             .group_by([](const text& value) { return std::pair(value, value); })
                             .reduce(take_right, take_right, {.name = "g"});
  in.join(regrouped, take_right).to("out");
  read_all_inputs_directly(*flow.graph());
  EXPECT_THAT(flow.graph()->parts().topics_loaded_first, IsEmpty());

  const auto by_foreign_key =
      flow.table<text, text>("left", {.name = "l"})
          .join(flow.table<text, text>("right", {.name = "f"}), [](const text& value) { return value; }, take_right);
  in.join(by_foreign_key, take_right).to("out");
  read_all_inputs_directly(*flow.graph());
  EXPECT_THAT(flow.graph()->parts().topics_loaded_first, ElementsAre("left", "right"));
  EXPECT_EQ(mistakes_of(flow), "");
}

class Defaults : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"views", "users", "out"}) cluster_.create(topic, 1);
  }
  [[nodiscard]] bool counts(const text& views) {
    return cluster_.await([&] { return cluster_.read_table("out") == std::map<text, text>{{"CZ", views}}; });
  }
  /// A transaction's marker takes an offset.
  [[nodiscard]] bool has_transactions() {
    return cluster_.ends("out").begin()->second.value() > std::ssize(cluster_.read("out"));
  }

  /// Empty if the application runs.
  text refusal_of(const builder& flow) {
    a_.start(flow, cluster_.default_options());
    cluster_.live(10s);
    return a_.has_ended() ? a_.failure() : "";
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& a_ = cluster_.add_instance();
  std::int64_t hour_ms_ = cluster_.wall_ms() / 3'600'000 * 3'600'000;
};

TEST_F(Defaults, AnApplicationWithoutWatermarksKeepsItsStateAndGetsTransactions) {
  cluster_.write("users", {{"anna", "CZ", hour_ms_}});
  cluster_.write("views", {{"anna", "/", hour_ms_ + 1}});
  a_.start(views_by_country({.watermarks = false}), cluster_.options());
  ASSERT_TRUE(counts("1"));
  ASSERT_EQ(cluster_.close(a_), "");
  EXPECT_FALSE(has_transactions());

  // The row is newer than the view, so only a table that is loaded first has it.
  cluster_.write("views", {{"ben", "/", hour_ms_ + 2}});
  cluster_.write("users", {{"ben", "CZ", hour_ms_ + 3}});
  a_.start(views_by_country({}), cluster_.default_options());
  ASSERT_TRUE(counts("2"));
  EXPECT_TRUE(has_transactions());
  EXPECT_FALSE(a_.has_warned("reset"));
}

TEST_F(Defaults, ANewWindowMustStateItsGraceAndAnExistingOneKeepsNone) {
  cluster_.write("users", {{"anna", "CZ", hour_ms_}});
  cluster_.write("views", {{"anna", "/", hour_ms_ + 1}});
  EXPECT_THAT(refusal_of(views_by_country({}, tumbling(1h))), HasSubstr("store s must say how long it waits"));
  builder pairs;
  pairs.stream<text, text>("views").join(pairs.stream<text, text>("users"), take_right, within(1s)).to("out");
  EXPECT_THAT(refusal_of(pairs), HasSubstr("add .grace(30s)"));
  const auto topics = cluster_.get(cluster_.admin().list_topics());
  for (const client::listed_topic& each : topics) EXPECT_FALSE(each.name.starts_with("app-")) << each.name;

  a_.start(views_by_country({}), cluster_.default_options());
  ASSERT_TRUE(counts("1"));
  ASSERT_EQ(cluster_.close(a_), "");
  cluster_.write("views", {{"anna", "/", hour_ms_ + 2}});
  a_.start(views_by_country({}, tumbling(1h)), cluster_.default_options());
  EXPECT_TRUE(counts("2"));
}

TEST_F(Defaults, AProcessorsStoreNeedsARepartitionAfterAChangeOfTheKey) {
  class idle_processor final : public record_processor<text, text> {
    void on_record(const record<text, text>&) override {}
  };
  cluster_.create("in", 2);
  for (const bool repartitions : {false, true}) {
    builder flow;
    flow.add_store(make_key_value_store("s"));
    const auto by_value = flow.stream<text, text>("in").select_key([](const text& value) { return value; });
    (repartitions ? by_value.repartition() : by_value).process<idle_processor>({"s"}).to("out");
    EXPECT_EQ(refusal_of(flow).contains("call repartition() before it"), !repartitions);
  }
}

std::int64_t time_in_value(const record_view& record, std::int64_t) {
  return std::stoll(text(as_text(record.value.value())));
}

builder views_by_own_time(const builder_options& options) {
  builder flow(options);
  flow.stream<text, text>("views", {.timestamp_of = time_in_value})
      .group_by([](const text&) { return text("CZ"); })
      .windowed(tumbling(1h).grace(0s))
      .count({.name = "s"})
      .to_stream()
      .map([](const windowed<text>& key, std::int64_t views) { return std::pair(key.key, std::to_string(views)); })
      .to("out");
  return flow;
}

TEST_F(Defaults, ATimeFromTheFutureIsAReadErrorThatCanBeSkipped) {
  const text now = std::to_string(hour_ms_);
  cluster_.write("views", {{"a", now}, {"a", std::to_string(hour_ms_ + 7'800'000)}, {"a", now}});
  a_.start(views_by_own_time({}), cluster_.exactly_once_options());
  ASSERT_TRUE(cluster_.await([&] { return a_.has_ended(); }));
  EXPECT_THAT(a_.failure(), HasSubstr("minutes ahead of this machine's clock"));

  application_options skipping = cluster_.exactly_once_options();
  skipping.on_read_error = on_error::skip;
  cluster_.add_instance().start(views_by_own_time({}), skipping);
  EXPECT_TRUE(counts("2"));
}

TEST_F(Defaults, AResultThatTheBrokersRefuseStopsAtOnceWithItsOwnReason) {
  for (int i = 0; i < 300; ++i) cluster_.send("views", {"a", std::to_string(hour_ms_ + (i == 50 ? 7'800'000 : 0))});
  cluster_.flush();
  builder flow({.refuse_future_times = false});
  flow.stream<text, text>("views", {.timestamp_of = time_in_value}).to("out");
  // Small batches follow the refused one at once.
  a_.start(flow, cluster_.exactly_once_options({{"producer.batch.size", "200"}}));
  ASSERT_TRUE(cluster_.await([&] { return a_.has_ended(); }));
  EXPECT_THAT(a_.failure(), HasSubstr("raise the topic's message.timestamp.after.max.ms"));
  EXPECT_FALSE(a_.has_warned("resume at their last commit"));
}

/// The rows come without keys, as from a file. Each is a user's initial and a country.
builder views_with_rows_of_stream(int repartitions) {
  builder flow;
  auto rows = flow.stream<text, text>("rows");
  for (int i = 0; i < repartitions; ++i)
    rows = rows.select_key([](const text& row) { return row.substr(0, 1); }).repartition();
  flow.stream<text, text>("visits")
      .select_key([](const text& user) { return user; })
      .left_join(rows.to_table({.name = "rows"}), [](const text&, const text* row) { return row ? *row : "none"; })
      .to("out");
  return flow;
}

class SnapshotOfStream : public Defaults, public ::testing::WithParamInterface<int> {};

TEST_P(SnapshotOfStream, IsLoadedFirstAtEveryStartAndKeepsTheOrderOfTime) {
  for (const char* topic : {"rows", "visits"}) cluster_.create(topic, 2);
  std::map<text, text> expected;
  for (const text user : {"a", "b"}) {
    const std::int64_t now_ms = cluster_.wall_ms();
    cluster_.send("visits", {"", user, now_ms - 500});
    // Without a repartition, a key's rows must be in its partition.
    const auto partition = [&](int number) {
      return GetParam() == 0 ? partition_of_key(as_bytes(user), 2) : partition_id(number);
    };
    for (int i = 0; i < 100; ++i) cluster_.send("rows", {user, user + "-old", now_ms - 800 + i}, partition(1));
    cluster_.send("rows", {user, user + "-new", now_ms - 600}, partition(0));
    cluster_.send("rows", {user, user + "-later", now_ms - 400}, partition(1));
    cluster_.flush();
    expected[user] = user + "-new";
    a_.start(views_with_rows_of_stream(GetParam()), cluster_.exactly_once_options());
    ASSERT_TRUE(cluster_.await([&] { return cluster_.read_table("out").contains(user); }));
    EXPECT_EQ(cluster_.read_table("out"), expected);
    ASSERT_EQ(cluster_.close(a_), "");
  }
}

INSTANTIATE_TEST_SUITE_P(Repartitions, SnapshotOfStream, ::testing::Values(0, 1, 2));

TEST_F(Defaults, RecordsThatWaitForAWatermarkCountAsLag) {
  cluster_.create("rows", 2);
  for (int i = 0; i < 5; ++i) cluster_.send("rows", {"a", std::to_string(i)}, partition_id(0));
  cluster_.flush();
  builder flow;
  flow.use_watermarks(10s);
  flow.stream<text, text>("rows").repartition().group_by_key().reduce(take_right).to_stream().to("out");
  a_.start(flow, cluster_.exactly_once_options());
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("rows"); }));
  // The empty partition isn't idle yet.
  cluster_.live(4s);
  ASSERT_THAT(cluster_.read("out"), IsEmpty());
  EXPECT_GE(a_.app().metrics().lag(), 5);
  EXPECT_TRUE(cluster_.await([&] { return cluster_.read("out").size() == 5 && a_.app().metrics().lag() < 5; }));
}

TEST_F(Defaults, AddedPartitionsMoveNoKeyOfAStoreBehindAChangeOfTheKey) {
  cluster_.send("views", {"a", std::to_string(hour_ms_)});
  cluster_.flush();
  const client::properties prompt{{"metadata.max.age.ms", "1000"}};
  a_.start(views_by_own_time({}), cluster_.exactly_once_options(prompt));
  ASSERT_TRUE(counts("1"));
  for (const std::int32_t total : {2, 3}) {
    const bool is_stopped = total == 3;
    if (is_stopped) ASSERT_EQ(cluster_.close(a_), "");
    cluster_.get(cluster_.admin().create_partitions({{"views", {.total = total}}}));
    cluster_.send("views", {"a", std::to_string(hour_ms_)}, partition_id(total - 1));
    cluster_.flush();
    if (is_stopped) a_.start(views_by_own_time({}), cluster_.exactly_once_options(prompt));
    ASSERT_TRUE(counts(std::to_string(total)));
  }
}

TEST_F(Defaults, TheProgramsGuaranteeWins) {
  cluster_.write("users", {{"anna", "CZ", hour_ms_}});
  application_options assigned = cluster_.exactly_once_options();
  assigned.guarantee = guarantee::at_least_once;
  int views = 0;
  for (const application_options& options : {assigned, cluster_.options({{"processing.guarantee", "at_least_once"}})}) {
    cluster_.write("views", {{"anna", "/", hour_ms_ + 1}});
    a_.start(views_by_country({}), options);
    ASSERT_TRUE(counts(std::to_string(++views)));
    ASSERT_EQ(cluster_.close(a_), "");
    EXPECT_FALSE(has_transactions());
  }
}

TEST_F(Defaults, ALongCommitIntervalIsShortened) {
  cluster_.write("users", {{"anna", "CZ", hour_ms_}});
  cluster_.write("views", {{"anna", "/", hour_ms_ + 1}});
  a_.start(views_by_country({}), cluster_.exactly_once_options({{"commit.interval.ms", "30000"}}));
  EXPECT_TRUE(counts("1"));
  EXPECT_FALSE(a_.has_warned("resume at their last commit"));
}

TEST_F(Defaults, ASettingThatConflictsWithExactlyOnceIsRefusedWithTheRemedy) {
  for (const auto& [name, value] :
       {std::pair("isolation.level", "read_uncommitted"), {"enable.idempotence", "false"}}) {
    application_options options = cluster_.default_options();
    options.client_properties[name] = value;
    EXPECT_THAT([&] { a_.start(views_by_country({}), options); },
                ::testing::ThrowsMessage<std::runtime_error>(HasSubstr("processing.guarantee=at_least_once")));
  }
}

TEST_F(Defaults, ABadRecordsErrorNamesItsPlaceAndTheOptionThatKeepsIt) {
  cluster_.write("views", {{"a", "1"}, {"a", "one"}, {"a", "2"}});
  builder flow;
  flow.stream<text, text>("views").map_values([](const text& in) { return std::to_string(std::stoi(in)); }).to("out");
  EXPECT_THAT(refusal_of(flow), ::testing::ContainsRegex("views-0 at offset 1.*\n.*on_bad_record.*topic dlq.app"));
  application_options options = cluster_.default_options();
  options.on_bad_record = on_error::dead_letter;
  a_.start(flow, options);
  ASSERT_TRUE(cluster_.await([&] { return cluster_.read("out").size() == 2; }));
  EXPECT_THAT(cluster_.read("dlq.app"), ElementsAre(::testing::Field(&text_record::value, "one")));
}

}  // namespace defaults
}  // namespace
}  // namespace moldau::streams
