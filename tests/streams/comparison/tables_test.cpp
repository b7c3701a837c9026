#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <random>
#include <sstream>

#include "moldau/streams_testing/topology_driver.hpp"
#include "streams/topology/plan.hpp"
#include "tests/streams/comparison/known_topologies.hpp"

/// Foreign-key joins and versioned tables, where a run of Kafka Streams can't say what is right.
namespace moldau::streams {
namespace {

using streams_testing::topology_driver;
using text_rows = std::map<std::string, std::string>;
using text_change = streams_testing::typed_record<text, text>;

/// Turns one record into several updates, so that they are in flight together. Each is a word: the table's letter,
/// a digit as key, a digit that is added to the timestamp, and the value.
class update_script final : public record_processor<text, text> {
  void on_record(const record<text, text>& in) override {
    std::istringstream words(in.value.value());
    for (std::string word; words >> word;) {
      forward(word.substr(0, 2), word.size() > 3 ? text(word.substr(3)) : text(), in.timestamp_ms + word[2] - '0');
    }
  }
};

table<text, text> scripted_table(const stream<text, text>& updates, char letter) {
  return updates.filter([letter](const text& key, const text&) { return key.value().front() == letter; }).to_table();
}

/// A left value begins with the digit of its right row, or with a dash.
text scripted_foreign_key(const text& value, char letter) {
  return value.value().front() == '-' ? text() : text(std::string{letter, value.value().front()});
}

/// The left table is L. The right one is R, or L again.
builder scripted_join(join_kind kind, char right_letter = 'R') {
  builder flow({.watermarks = false});
  const auto updates = read(flow, "script").process<update_script>();
  const auto left = scripted_table(updates, 'L');
  const auto right = right_letter == 'L' ? left : scripted_table(updates, right_letter);
  const auto choose = [right_letter](const text& value) { return scripted_foreign_key(value, right_letter); };
  (kind == join_kind::inner ? left.join(right, choose, plus) : left.left_join(right, choose, plus))
      .to_stream()
      .to("out");
  return flow;
}

void apply_results(topology_driver& driver, text_rows& to) {
  for (const text_change& each : driver.take<text, text>("out")) {
    if (each.value) {
      to[each.key.value()] = *each.value;
    } else {
      to.erase(each.key.value());
    }
  }
}

void check_random_scripts(join_kind kind, char right_letter) {
  topology_driver driver(scripted_join(kind, right_letter));
  std::mt19937 random(7);  // NOLINT(cert-msc51-cpp)
  text_rows tables;
  text_rows results;
  for (std::int64_t round = 0; round < 200; ++round) {
    std::string script;
    for (auto left = 2 + random() % 5; left > 0; --left) {
      const std::string key = fmt::format("{}{}", random() % 3 == 0 ? right_letter : 'L', random() % 2);
      std::string value;
      tables.erase(key);
      if (random() % 3 != 0) {
        value = {"012-"[random() % 4], "xy"[random() % 2]};
        tables[key] = value;
      }
      script += fmt::format("{}{}{} ", key, random() % 4, value);
    }
    driver.send<text, text>("script", {}, script, round * 10);
    if (round % 50 == 49) driver.restart();
    text_rows expected;
    for (const auto& [key, value] : tables) {
      if (key.front() != 'L') continue;
      const auto right = tables.find(scripted_foreign_key(value, right_letter).value_or(""));
      if (right != tables.end()) expected[key] = value + "+" + right->second;
      if (right == tables.end() && kind == join_kind::left) expected[key] = value + "+null";
    }
    apply_results(driver, results);
    ASSERT_EQ(results, expected) << "round " << round << ": " << script;
  }
}

TEST(ForeignKeyJoin, InnerJoinConvergesWhileUpdatesOvertakeResponses) {
  check_random_scripts(join_kind::inner, 'R');
}

TEST(ForeignKeyJoin, LeftJoinConvergesWhileUpdatesOvertakeResponses) {
  check_random_scripts(join_kind::left, 'R');
}

TEST(ForeignKeyJoin, JoinsATableWithItself) {
  check_random_scripts(join_kind::inner, 'L');
}

TEST(ForeignKeyJoin, DropsStaleResponses) {
  topology_driver driver(scripted_join(join_kind::inner));
  driver.send<text, text>("script", {}, "R00zero R10one", 0);
  driver.send<text, text>("script", {}, "L000x L001x", 10);
  EXPECT_THAT((driver.take<text, text>("out")), ::testing::ElementsAre(text_change{"L0", "1x+one", 10}));
}

TEST(ForeignKeyJoin, DeletesAResultWhoseDeletingResponseWasStale) {
  for (const char* script : {"L001x L001y", "L00 L001x", "L00-x L00-y", "L00-x L00", "R00 L000y"}) {
    topology_driver driver(scripted_join(join_kind::inner));
    text_rows results;
    driver.send<text, text>("script", {}, "R00zero L000x", 0);
    apply_results(driver, results);
    ASSERT_EQ(results, (text_rows{{"L0", "0x+zero"}}));
    driver.send<text, text>("script", {}, script, 10);
    apply_results(driver, results);
    EXPECT_THAT(results, ::testing::IsEmpty()) << script;
  }
}

TEST(ForeignKeyJoin, TellsAnEmptyRightValueFromAMissingRow) {
  builder flow({.watermarks = false});
  const auto left = flow.table<text, text>("left");
  left.join(flow.table<text, text>("right"), first_letter, plus).to_stream().to("out");
  topology_driver driver(flow);
  driver.send<text, text>("right", "a", "", 1);
  driver.send<text, text>("left", "k", "a1", 2);
  EXPECT_THAT((driver.take<text, text>("out")), ::testing::ElementsAre(text_change{"k", "a1+", 2}));
}

/// Writes other bytes than it has read.
struct unpadding_serde {
  void write(const std::string& value, std::vector<std::byte>& out) const { serde<std::string>().write(value, out); }
  result<std::string> read(bytes_view from) const {
    return std::string(as_text(from).substr(as_text(from).starts_with(' ') ? 1 : 0));
  }
};

TEST(ForeignKeyJoin, MatchesRowsThatChangeTheirBytesInTheStore) {
  builder flow({.watermarks = false});
  flow.table<std::string, std::string>("left", serde<std::string>(), unpadding_serde())
      .join(
          flow.table<std::string, std::string>("right"), [](const std::string&) { return std::string("a"); },
          [](const std::string& left, const std::string& right) { return left + "+" + right; })
      .to_stream()
      .to("out");
  topology_driver driver(flow);
  driver.send<text, text>("right", "a", "r", 1);
  driver.send<text, text>("left", "k", "  l", 2);
  EXPECT_THAT((driver.take<text, text>("out")), ::testing::ElementsAre(text_change{"k", "l+r", 2}));
}

TEST(ForeignKeyJoin, RefusesLeftRowsThatChangeAtEachRead) {
  builder flow({.watermarks = false});
  const auto calls = std::make_shared<int>(0);
  flow.table<text, text>("left")
      .map_values([calls](const text& value) { return text(value.value() + std::to_string(++*calls)); })
      .left_join(flow.table<text, text>("right"), first_letter, plus)
      .to_stream()
      .to("out");
  topology_driver driver(flow);
  EXPECT_THAT(([&] { driver.send<text, text>("left", "k", "a", 1); }),
              ::testing::ThrowsMessage<std::runtime_error>(::testing::HasSubstr("must be deterministic")));
}

TEST(ForeignKeyJoin, PartitionsEachTopicLikeTheTableThatReadsIt) {
  builder flow({.watermarks = false});
  const auto orders = flow.table<text, text>("orders", {.name = "orders"});
  const auto joined =
      orders.join(flow.table<text, text>("customers", {.name = "customers"}), first_letter, plus, {.step = "a"})
          .join(flow.table<text, text>("shops", {.name = "shops"}), first_letter, plus, {.name = "all", .step = "b"});
  read(flow, "clicks").select_key(first_letter).join(joined, plus, "c").to("out");
  read(flow, "views").join(joined, plus).to("out");
  std::map<std::string, std::int32_t> inputs{
      {"orders", 3}, {"customers", 5}, {"shops", 2}, {"clicks", 7}, {"views", 3}};
  const auto plan = plan_application(flow.graph(), "app", inputs);
  ASSERT_TRUE(plan) << plan.error().message;
  std::map<std::string, std::int32_t> counts;
  for (const planned_topic& topic : plan->internal_topics) counts[topic.name] = topic.partitions;
  using ::testing::Pair;
  EXPECT_THAT(counts,
              ::testing::IsSupersetOf(
                  {Pair("app-a-subscription-registration-topic", 5), Pair("app-a-subscription-response-topic", 3),
                   Pair("app-a-subscription-store-changelog", 5), Pair("app-b-subscription-registration-topic", 2),
                   Pair("app-b-subscription-response-topic", 3), Pair("app-c-repartition", 3)}));
  inputs["views"] = 4;
  const auto refused = plan_application(flow.graph(), "app", inputs);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, ::testing::HasSubstr("orders has 3, views has 4"));
}

TEST(VersionedTable, KeepsItsOwnChangelogWhenOptimized) {
  builder flow({.watermarks = false});
  static_cast<void>(flow.table<text, text>("prices", {.name = "prices", .history_ms = 100}));
  flow.optimize();
  const auto plan = plan_application(flow.graph(), "app", {{"prices", 1}});
  ASSERT_TRUE(plan) << plan.error().message;
  ASSERT_EQ(plan->internal_topics.size(), 1);
  EXPECT_EQ(plan->internal_topics[0].name, "app-prices-changelog");
  EXPECT_EQ(plan->internal_topics[0].settings, (text_rows{{"cleanup.policy", "compact"}}));
}

TEST(VersionedTable, GraceKeepsEqualRecordsAndTheirHeadersOverARestart) {
  builder flow({.watermarks = false});
  const auto left = read(flow, "left");
  left.left_join(flow.table<text, text>("right", {.history_ms = 1'000}), plus,
                 join_grace(std::chrono::milliseconds(100)))
      .to("out");
  topology_driver driver(flow);
  driver.send_bytes("left", {.key = "k", .value = "1", .timestamp_ms = 50, .headers = {{"trace", "t"}}});
  driver.restart();
  driver.send<text, text>("left", "k", "2", 50);
  driver.send<text, text>("left", {}, "keyless", 60);
  driver.send<text, text>("right", "k", "later", 51);
  driver.send<text, text>("right", "k", "valid", 40);
  driver.send<text, text>("left", "other", "3", 150);
  using streams_testing::topic_record;
  EXPECT_THAT(driver.take_bytes("out"), ::testing::ElementsAre(topic_record{{}, "keyless+null", 60},
                                                               topic_record{"k", "1+valid", 50, {{"trace", "t"}}},
                                                               topic_record{"k", "2+valid", 50}));
}

TEST(VersionedTable, InvalidCombinationsAreRefused) {
  using std::chrono::milliseconds;
  builder flow({.watermarks = false});
  const auto events = read(flow, "events");
  const auto versions = flow.table<text, text>("versions", {.history_ms = 100});
  const auto plain = flow.table<text, text>("plain");
  events.join(plain, plus, join_grace(milliseconds(1))).to("out");
  events.join(versions, plus, join_grace(milliseconds(101))).to("out");
  events.join(versions, plus, join_grace(milliseconds(-1))).to("out");
  static_cast<void>(versions.map_values(first_letter).suppress(until_time_limit(milliseconds(1))));
  static_cast<void>(plain.map_values(first_letter, {.history_ms = 1}));
  static_cast<void>(flow.global_table<text, text>("global", {.history_ms = 1}));
  static_cast<void>(events.to_table({.history_ms = -1}));
  static_cast<void>(events.group_by_key().windowed(tumbling(milliseconds(5))).count({.history_ms = 1}));
  struct no_serde {};
  static_cast<void>(plain.join(versions.map_values([](const text&) { return no_serde(); }), first_letter,
                               [](const text& left, const no_serde&) { return left; }));
  const result<void> checked = flow.graph()->check();
  ASSERT_FALSE(checked);
  for (const char* sentence :
       {"a grace period needs a versioned table",
        "the grace period of 101 ms is longer than the table's history of 100", "the grace period can't be negative",
        "can't suppress a versioned table", "history_ms needs a store", "a global table has no changelog",
        "the history_ms of store", "history_ms is for tables without windows",
        "needs serdes for the values of both tables"}) {
    EXPECT_THAT(checked.error().message, ::testing::HasSubstr(sentence));
  }
}

}  // namespace
}  // namespace moldau::streams
