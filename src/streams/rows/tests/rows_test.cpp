#include "moldau/streams/rows.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "moldau/streams_testing/topology_driver.hpp"
#include "streams/rows/row_decoder.hpp"

namespace moldau::streams {
namespace {

using streams_testing::topology_driver;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

std::string decode(const std::string& bytes, row_part part = row_part::value) {
  row_decoder decoder({.part = part});
  const auto got = decoder.decode(as_bytes(bytes));
  if (!got) return "error: " + got.error().message;
  return std::string(as_text(got->value_or(as_bytes("null"))));
}

std::string event(const std::string& operation, const std::string& after) {
  return R"({"source":{"connector":"postgresql"},"op":")" + operation + R"(","before":null,"after":)" + after + "}";
}

constexpr const char* key_seven =
    R"({"schema":{"type":"struct","fields":[{"field":"id","type":"int32"}]},"payload":{"id":7}})";

TEST(RowDecoder, GivesDecimalsAndTimesTheirMeaning) {
  EXPECT_EQ(decode(R"({"schema":{"type":"struct","fields":[
      {"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},
      {"field":"at","type":"int64","name":"io.debezium.time.MicroTime"},
      {"field":"note","type":"string","optional":true,"default":"x"}]},
      "payload":{"price":"BOI=","at":3600000001,"note":null}})"),
            R"({"price":12.50,"at":"01:00:00.000001","note":null})");
}

TEST(RowDecoder, OpensChangeEventsAndDocuments) {
  EXPECT_EQ(decode(event("u", R"({"id":7,"long":"__debezium_unavailable_value"})")), R"({"id":7})");
  EXPECT_EQ(decode(event("d", "null")), "null");
  EXPECT_EQ(decode(R"({"id":7,"__deleted":"true"})"), "null");
  EXPECT_EQ(decode(R"({"schema":{"type":"bytes"},"payload":"eyJhIjoxfQ=="})"), R"({"a":1})");
  EXPECT_EQ(decode(R"({"_id":{},"ns":{},"operationType":"delete"})"), "null");
  EXPECT_EQ(decode(R"({"_id":{},"ns":{},"operationType":"insert","fullDocument":
                       {"_id":{"$oid":"ab"},"n":[{"$numberDecimal":"1.50"}],"at":{"$date":{"$numberLong":"-1000"}}}})"),
            R"({"_id":"ab","n":[1.50],"at":"1969-12-31T23:59:59Z"})");
}

TEST(RowDecoder, RefusesOtherRecordsWithARemedy) {
  EXPECT_THAT(decode("1,tea"), HasSubstr("format=csv"));
  EXPECT_THAT(decode(event("t", "null")), HasSubstr("truncated"));
  EXPECT_THAT(decode(std::string("\0\0\0\0\1a", 6)), HasSubstr("option registry"));
  EXPECT_THAT(decode(R"({"_id":{},"ns":{},"operationType":"update"})"), HasSubstr("updateLookup"));
  EXPECT_THAT(decode(R"({"a":)"), HasSubstr("error"));
}

TEST(RowDecoder, GivesAKeyTheTextThatARowsColumnsGive) {
  for (const char* key : {key_seven, "7", R"({"id":"7"})", R"({"_id":{"$oid":"7"}})", R"({"id":"{\"$oid\":\"7\"}"})"}) {
    EXPECT_EQ(decode(key, row_part::text_key), "7") << key;
  }
  const std::string pair = R"({"a":7,"b":"tea"})";
  EXPECT_EQ(decode(pair, row_part::text_key), row::parse(pair).value().key({"a", "b"}));
  EXPECT_EQ(decode(key_seven, row_part::json_key), R"({"id":7})");
}

TEST(Row, ConvertsAColumnExactlyOrRefusesIt) {
  const row one = row::parse(R"({"n":"-3","p":12.5,"big":1e19,"none":null,"in":{"a":1},"ok":true,
                                 "at":"1970-01-01 01:00:00.0019+01:00","day":"1970-01-02"})")
                      .value();
  EXPECT_EQ(one.integer("n"), -3);
  EXPECT_EQ(one.decimal("p", 2), 1250);
  EXPECT_EQ(one.number("p"), 12.5);
  EXPECT_TRUE(one.boolean("ok"));
  EXPECT_TRUE(one.has("in.a"));
  EXPECT_EQ(one.timestamp_ms("at"), 1);
  EXPECT_EQ(one.timestamp_ms("day"), 86'400'000);
  EXPECT_FALSE(one.has("none"));
  for (const char* column : {"p", "big", "none", "missing", "day"}) {
    EXPECT_THAT([&] { return one.integer(column); }, ThrowsMessage<record_refused>(HasSubstr(column)));
  }
  EXPECT_THROW(static_cast<void>(one.timestamp_ms("n")), record_refused);
  EXPECT_EQ(row().with_integer("a", 1).with_decimal("b", -5, 2).with_text("a", "\"").with_json("c", "null").json(),
            R"({"a":"\"","b":-0.05,"c":null})");
}

TEST(RowTable, FollowsUpdatesAndDeletions) {
  for (const bool is_global : {false, true}) {
    builder flow;
    const auto orders = row_stream(flow, "orders", {.timestamp_column = "day"});
    const auto customer_of = [](const row& order) { return order.text("customer"); };
    const auto name_of = [](const row&, const row& customer) { return customer.text("name"); };
    (is_global ? orders.join(global_row_table(flow, "customers"), customer_of, name_of)
               : orders.select_key(customer_of).join(row_table(flow, "customers"), name_of))
        .to("out");
    topology_driver driver(flow);
    for (const auto& change : {event("r", R"({"name":"Ada"})"), event("u", R"({"name":"Bo"})"), event("d", "null")}) {
      driver.send_bytes("customers", {.key = key_seven, .value = change, .timestamp_ms = 1});
      if (!is_global) driver.restart();
      driver.send_bytes("orders", {.key = {}, .value = R"({"customer":7,"day":"1970-01-02"})", .timestamp_ms = 1});
    }
    const auto joined = driver.take_bytes("out");
    ASSERT_EQ(joined.size(), 2);
    EXPECT_EQ(joined[0].value, "Ada");
    EXPECT_EQ(joined[1].value, "Bo");
    EXPECT_EQ(joined[1].timestamp_ms, 86'400'000);
    const auto send_without_key = [&] {
      driver.send_bytes("customers", {.key = {}, .value = "{}", .timestamp_ms = 1});
    };
    EXPECT_THAT(send_without_key, ThrowsMessage<std::runtime_error>(HasSubstr("ValueToKey")));
  }
}

TEST(RowTable, ATruncationFailsWithARemedyThatWorks) {
  for (const bool is_global : {false, true}) {
    builder flow;
    const auto orders = row_stream(flow, "orders");
    const auto customer_of = [](const row& order) { return order.text("customer"); };
    const auto name_of = [](const row&, const row& customer) { return customer.text("name"); };
    (is_global ? orders.join(global_row_table(flow, "customers"), customer_of, name_of)
               : orders.select_key(customer_of).join(row_table(flow, "customers"), name_of))
        .to("out");
    const auto truncate = [](topology_driver& driver, const char* topic) {
      driver.send_bytes(topic, {.key = {}, .value = event("t", "null"), .timestamp_ms = 1});
    };
    topology_driver strict(flow);
    // A stream has no rows that could become stale.
    truncate(strict, "orders");
    EXPECT_THAT([&] { truncate(strict, "customers"); },
                ThrowsMessage<std::runtime_error>(HasSubstr("set on_read_error to skip")));

    topology_driver driver(flow, {.on_error = [](const failed_record&) { return on_error::skip; }});
    driver.send_bytes("customers", {.key = key_seven, .value = event("r", R"({"name":"Ada"})"), .timestamp_ms = 1});
    truncate(driver, "customers");
    truncate(driver, "orders");
    driver.send_bytes("orders", {.key = {}, .value = R"({"customer":7})", .timestamp_ms = 1});
    const auto joined = driver.take_bytes("out");
    ASSERT_EQ(joined.size(), 1);
    EXPECT_EQ(joined[0].value, "Ada");
  }
}

}  // namespace
}  // namespace moldau::streams
