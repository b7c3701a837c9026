// Conversions and transforms that the recorded workload doesn't reach.

#include <gtest/gtest.h>

#include <random>

#include "cdc/postgres/postgres_text.hpp"
#include "cdc/transforms/outbox.hpp"
#include "cdc/transforms/unwrap.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/drop.hpp"

namespace moldau::connectors::cdc {
namespace {

std::string json_of(std::string_view text, field_type type, const type_modes& modes = {}, const text_form& form = {}) {
  const auto converted = from_postgres_text(text, {std::move(type), modes}, form);
  return converted ? values::to_json(*converted) : "refused";
}

TEST(CaptureValues, DecimalsOfEveryLengthKeepTheirDigits) {
  std::mt19937_64 random(1);
  for (int round = 0; round < 3000; ++round) {
    const auto scale = static_cast<std::int32_t>(random() % 5);
    // Numbers beside a power of two need one byte more or less.
    const std::uint64_t magnitude = (std::uint64_t{1} << (random() % 64)) + random() % 3 - 1;
    const std::string digits = (random() % 2 == 0 ? "-" : "") + std::to_string(magnitude);
    const value expected = connect::parse_decimal(digits + "e-" + std::to_string(scale), scale).value();
    const field_converter converter({.kind = field_kind::decimal, .scale = scale}, {});
    ASSERT_EQ(converter.from_number(connect::decimal_text(expected)).value(), expected) << digits;
  }
}

TEST(CaptureValues, EdgeValuesArriveUnchangedOrAreRefused) {
  EXPECT_EQ(json_of("100", {.kind = field_kind::variable_decimal}), R"({"scale":0,"value":"ZA=="})");
  EXPECT_EQ(json_of("100.00", {.kind = field_kind::variable_decimal}), R"({"scale":0,"value":"ZA=="})");
  EXPECT_EQ(json_of("(1.234,50 €)", {.kind = field_kind::decimal, .scale = 2}, {}, {.money_scale = 2}), "-1234.50");
  EXPECT_EQ(json_of("￥1,234", {.kind = field_kind::decimal, .scale = 2}, {}, {.money_scale = 0}), "1234.00");
  EXPECT_EQ(json_of("1.234", {.kind = field_kind::decimal, .scale = 2}, {}, {.money_scale = 3}), "refused");
  EXPECT_EQ(json_of("PT-0.5S", {.kind = field_kind::interval}), "-500000");
  EXPECT_EQ(json_of("P1MT1M", {.kind = field_kind::interval}), "2629860000000");
  EXPECT_EQ(json_of("P178000000Y", {.kind = field_kind::interval}), "refused");
  EXPECT_EQ(json_of("0001-01-01 00:00:00+00 BC", {.kind = field_kind::zoned_timestamp, .scale = 3}),
            R"("0000-01-01T00:00:00.000Z")");
  EXPECT_EQ(json_of("12000-01-01 00:00:00+00", {.kind = field_kind::zoned_timestamp}), R"("+12000-01-01T00:00:00Z")");
  EXPECT_EQ(json_of("infinity", {.kind = field_kind::date}), "2147483647");
  EXPECT_EQ(json_of("2300-01-01 00:00:00", {.kind = field_kind::timestamp}, {.times = time_mode::nanoseconds}),
            "refused");
  EXPECT_EQ(json_of("0101000020E6100000000000000000F03F0000000000000040",
                    {.kind = field_kind::geometry, .logical_name = "Geometry"}),
            R"({"wkb":"AQEAACDmEAAAAAAAAAAA8D8AAAAAAAAAQA==","srid":4326,"extensions":null})");
}

record change_of(const char* operation, const value& before, const value& after) {
  const schema row = (after.is_null() ? before : after).type();
  const schema type = schema::structure("p.t.Envelope")
                          .field("before", row)
                          .field("after", row)
                          .field("op", schema::string())
                          .field("ts_ms", schema::int64());
  return {.topic = "p.t",
          .value_schema = type,
          .value = value::structure(type, {before, after, operation, std::int64_t{5}})};
}

template <typename Transform>
result<std::optional<record>> transformed(const connect::properties& config, record in) {
  Transform transform;
  MOLDAU_TRY(transform.configure(settings(Transform::definition(), config)));
  return transform.apply(std::move(in));
}

TEST(UnwrapTransform, EachModeTreatsADeleteAndItsTombstone) {
  const value row = value::structure(schema::structure("p.t.Value").optional().field("id", schema::int32()), {1});
  const auto outcome = [&](const connect::properties& config) {
    std::string out;
    for (const record& in : {change_of("d", row, {}), record{.topic = "p.t"}}) {
      const auto made = transformed<unwrap_transform>(config, in).value();
      out += !made ? "- " : !made->value_schema ? "tombstone " : values::to_json(made->value) + " ";
    }
    return out;
  };
  const std::string mode = "delete.tombstone.handling.mode";
  EXPECT_EQ(outcome({}), "null - ");
  EXPECT_EQ(outcome({{mode, "drop"}}), "- - ");
  EXPECT_EQ(outcome({{mode, "delete-to-tombstone"}}), "tombstone - ");
  EXPECT_EQ(outcome({{mode, "rewrite-with-tombstone"}}), R"({"id":1,"__deleted":"true"} tombstone )");
  EXPECT_EQ(outcome({{"drop.tombstones", "false"}}), "- tombstone ");
  EXPECT_EQ(outcome({{"delete.handling.mode", "rewrite"}}), R"({"id":1,"__deleted":"true"} - )");
  EXPECT_FALSE(
      transformed<unwrap_transform>({{"add.fields", "op:id"}, {"add.fields.prefix", ""}}, change_of("c", {}, row)));
}

TEST(OutboxTransform, PlacesColumnsAndKeepsAPayloadThatNoSchemaHolds) {
  const schema type = schema::structure("p.t.Value")
                          .field("id", schema::int32())
                          .field("aggregatetype", schema::string())
                          .field("aggregateid", schema::string())
                          .field("payload", schema::string().optional())
                          .field("at", debezium_schema(schema_type::int64, "time.MicroTimestamp"));
  const auto row = [&](const value& payload) {
    return value::structure(type, {3, "order", "7", payload, std::int64_t{9000}});
  };
  const auto routed = [&](const connect::properties& config, const value& payload) {
    return transformed<outbox_transform>(config, change_of("c", {}, row(payload))).value().value();
  };
  const record placed = routed(
      {{"table.fields.additional.placement", "id:partition,id:envelope:number"}, {"table.field.event.timestamp", "at"}},
      "text");
  EXPECT_EQ(placed.topic, "outbox.event.order");
  EXPECT_EQ(placed.partition, 3);
  EXPECT_EQ(placed.timestamp_ms, 9);
  EXPECT_EQ(placed.value_schema.name(), "p.t.order.Value");
  EXPECT_EQ(values::to_json(placed.value), R"({"payload":"text","number":3})");
  EXPECT_FALSE(routed({{"route.tombstone.on.empty.payload", "true"}}, " ").value_schema);
  for (const char* const payload : {R"({"a":[1,"x"]})", R"({"a":123456789012345678901234567890})", "{", "1"}) {
    EXPECT_EQ(routed({{"table.expand.json.payload", "true"}}, payload).value, value(payload));
  }
  EXPECT_FALSE(transformed<outbox_transform>({{"table.field.event.key", "missing"}}, change_of("c", {}, row("x"))));
  const auto update_gives = [&](const connect::properties& config) {
    const auto made = transformed<outbox_transform>(config, change_of("u", {}, row("x")));
    return made ? errc::none : made.error().code;
  };
  EXPECT_EQ(update_gives({}), connect::dropped_with_warning);
  EXPECT_EQ(update_gives({{"table.op.invalid.behavior", "error"}}), connect::dropped_with_error);
  EXPECT_EQ(update_gives({{"table.op.invalid.behavior", "fatal"}}), errc::unknown_server_error);
}

TEST(CaptureTransforms, ADeleteWithoutItsOldRowBecomesATombstone) {
  const schema row = schema::structure("t.Value").field("id", schema::int32()).optional();
  const schema envelope =
      schema::structure("t.Envelope").field("before", row).field("after", row).field("op", schema::string());
  for (const char* const mode : {"tombstone", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"}) {
    unwrap_transform unwrap;
    ASSERT_TRUE(unwrap.configure({unwrap_transform::definition(), {{"delete.tombstone.handling.mode", mode}}}));
    const auto apply = [&](const char* operation) {
      return unwrap.apply({.topic = "t", .key = 1, .value = value::structure(envelope, {nullptr, nullptr, operation})})
          .value();
    };
    const std::optional<record> deleted = apply("d");
    ASSERT_TRUE(deleted) << mode;
    EXPECT_TRUE(deleted->value.is_null() && deleted->key == value(1)) << mode;
    EXPECT_FALSE(apply("t")) << mode;
  }
}

}  // namespace
}  // namespace moldau::connectors::cdc
