#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "moldau/streams_testing/topology_driver.hpp"

/// Cases from Kafka Streams' bug reports and from common configurations, in the topology driver.
namespace moldau::streams {
namespace {
namespace reported_cases {

using namespace std::chrono_literals;
using streams_testing::topology_driver;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;
using text = std::string;

void put(topology_driver& to, const char* topic, const text& key, std::optional<text> value, std::int64_t time_ms = 1) {
  to.send_bytes(topic, {.key = key, .value = std::move(value), .timestamp_ms = time_ms});
}

std::map<text, text> rows_of(topology_driver& from, const char* store) {
  std::map<text, text> out;
  for (const auto& each : from.rows_bytes(store)) out[each.key.value()] = each.value.value();
  return out;
}

/// An order begins with its customer's letter, or with "-" for none.
std::optional<text> customer_of(const text& order) {
  if (order.empty() || order == "bad") throw std::runtime_error("no order");
  return order[0] == '-' ? std::nullopt : std::optional(order.substr(0, 1));
}

/// The results are in the stores "inner" and "left".
void join_customers(builder& flow, const table<text, text>& orders) {
  const auto customers = flow.table<text, text>("customers");
  const auto inner = [](const text& order, const text& name) { return order + "," + name; };
  const auto left = [](const text& order, const text* name) { return order + "," + (name != nullptr ? *name : "?"); };
  static_cast<void>(orders.join(customers, customer_of, inner, {.name = "inner"}));
  static_cast<void>(orders.left_join(customers, customer_of, left, {.name = "left"}));
}

/// KAFKA-16394, KAFKA-16407 and KAFKA-16434.
TEST(ForeignKeyReports, AForeignKeyChangesToAndFromNull) {
  builder flow({.watermarks = false});
  join_customers(flow, flow.table<text, text>("orders"));
  topology_driver driver(flow);
  put(driver, "customers", "a", "Ann");
  put(driver, "orders", "o", "-1");
  put(driver, "orders", "o", "a2");
  EXPECT_THAT(rows_of(driver, "inner"), ElementsAre(Pair("o", "a2,Ann")));
  put(driver, "orders", "o", "-3");
  put(driver, "customers", "a", "Anna");
  EXPECT_THAT(rows_of(driver, "inner"), IsEmpty());
  EXPECT_THAT(rows_of(driver, "left"), ElementsAre(Pair("o", "-3,?")));
  put(driver, "orders", "o", std::nullopt);
  EXPECT_THAT(rows_of(driver, "left"), IsEmpty());
}

TEST(ForeignKeyReports, TheUpdateAfterASkippedRowIsJoined) {
  for (const std::optional<text>& next : std::vector<std::optional<text>>{"b2", "x2", "-2", std::nullopt}) {
    SCOPED_TRACE(next.value_or("deletion"));
    builder flow({.watermarks = false});
    join_customers(flow, flow.table<text, text>("orders"));
    std::vector<std::int64_t> skipped;
    topology_driver driver(flow, {.on_error = [&](const failed_record& record) {
                             skipped.push_back(record.offset.value());
                             return on_error::skip;
                           }});
    put(driver, "customers", "a", "Ann");
    put(driver, "customers", "b", "Bob");
    put(driver, "orders", "o", "a1");
    put(driver, "orders", "o", "bad");
    put(driver, "orders", "o", next);
    std::map<text, text> inner;
    std::map<text, text> left;
    if (next == "b2") inner["o"] = "b2,Bob";
    if (next) left["o"] = next == "b2" ? "b2,Bob" : *next + ",?";
    EXPECT_EQ(rows_of(driver, "inner"), inner);
    // The first row's subscription is still there, and must change nothing.
    put(driver, "customers", "a", "Anna");
    put(driver, "customers", "a", std::nullopt);
    EXPECT_EQ(rows_of(driver, "inner"), inner);
    EXPECT_EQ(rows_of(driver, "left"), left);
    EXPECT_THAT(skipped, ElementsAre(1, 1));
  }
}

TEST(ForeignKeyReports, TheInitialValueOfAnAggregateNeedsNoForeignKey) {
  builder flow({.watermarks = false});
  const auto append = [](text& order, const text& part) { order += part; };
  join_customers(flow, flow.stream<text, text>("parts").group_by_key().aggregate(text(), append));
  topology_driver driver(flow);
  put(driver, "customers", "a", "Ann");
  put(driver, "parts", "o", "a1");
  EXPECT_THAT(rows_of(driver, "inner"), ElementsAre(Pair("o", "a1,Ann")));
}

/// KIP-889 and KIP-923: an order gets the price of its own time, even if that price comes later.
TEST(VersionedReports, WaitingRecordsMeetLatePricesAndDeletionsAfterARestart) {
  builder flow({.watermarks = false});
  const auto price = [](const text& order, const text* cents) { return order + (cents != nullptr ? *cents : "?"); };
  flow.stream<text, text>("orders")
      .left_join(flow.table<text, text>("prices", {.history_ms = 100}), price, join_grace(50ms))
      .to("out");
  topology_driver driver(flow);
  put(driver, "prices", "tea", "8", 10);
  put(driver, "prices", "tea", "9", 40);
  for (const std::int64_t time_ms : {45, 15, 35, 25}) put(driver, "orders", "tea", "=", time_ms);
  driver.restart();
  put(driver, "prices", "tea", "7", 20);
  put(driver, "prices", "tea", std::nullopt, 30);
  put(driver, "orders", "tea", "=", 95);
  std::vector<text> prices;
  for (const auto& each : driver.take_bytes("out")) prices.push_back(each.value.value());
  EXPECT_THAT(prices, ElementsAre("=8", "=7", "=?", "=9"));
}

text pattern_mistake(const text& pattern) {
  builder flow({.watermarks = false});
  flow.stream_matching<text, text>(pattern).to("out");
  const result<void> checked = flow.graph()->check();
  return checked ? "" : checked.error().message;
}

TEST(PatternReports, JavaSyntaxIsAcceptedWithoutBackReferences) {
  for (const char* each : {R"(\Qshop.\E.*)", R"(\Ashop.*\z)", R"(\pL+)", R"(shop\h)", "[a-z&&[^x]]+", "[a-c[x-z]]+"}) {
    EXPECT_EQ(pattern_mistake(each), "") << each;
  }
  EXPECT_THAT(pattern_mistake(R"((a+)\1)"), HasSubstr("back-reference"));
  for (const char* each :
       {R"(^shop\.\w+\-\d{2}$)", R"((?!test).*\b)", R"(a\\Q)", "[[:alpha:]_]+[0-9]", R"([\[a][b])"}) {
    EXPECT_EQ(pattern_mistake(each), "") << each;
  }
}

TEST(ReportedCases, ASuppressedTableTakesBackTheRowThatItSentLast) {
  builder flow({.watermarks = false});
  static_cast<void>(flow.table<text, text>("in")
                        .suppress(until_time_limit(10ms))
                        .group_by([](const text& value) { return std::pair(text("all"), value); })
                        .aggregate(
                            text(), [](text& all, const text& row) { all += "+" + row; },
                            [](text& all, const text& row) { all += "-" + row; }, {.name = "changes"}));
  topology_driver driver(flow);
  std::int64_t now_ms = 0;
  for (const char* value : {"a", "b", "c", "d", "e", "f"}) put(driver, "in", "k", value, now_ms += 5);
  EXPECT_THAT(rows_of(driver, "changes"), ElementsAre(Pair("all", "+c-c+f")));
}

/// Keys that differ only in trailing spaces are equal.
struct trimmed_text {
  void write(const text& value, std::vector<std::byte>& out) const { serde<text>().write(value, out); }
  [[nodiscard]] result<text> read(bytes_view from) const {
    return text(as_text(from).substr(0, as_text(from).find(' ')));
  }
};

TEST(ReportedCases, ATableThatIsRestoredFromItsTopicHoldsKeysAsItsSerdeWritesThem) {
  builder flow({.watermarks = false});
  static_cast<void>(flow.table<text, text>("in", trimmed_text(), serde<text>(), {.name = "rows"}));
  flow.optimize();
  topology_driver driver(flow);
  put(driver, "in", "k", "first");
  put(driver, "in", "k ", "second");
  driver.restart();
  EXPECT_THAT(rows_of(driver, "rows"), ElementsAre(Pair("k", "second")));
}

}  // namespace reported_cases
}  // namespace
}  // namespace moldau::streams
