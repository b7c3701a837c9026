#include "core/values/logical_types.hpp"

#include <gtest/gtest.h>

#include <random>

#include "core/values/json.hpp"

namespace moldau::values {
namespace {

using connect::schema;
using connect::value;

std::string readable_time(const std::string& name, const value& one) {
  const schema type = schema::of(static_cast<connect::schema_type>(one.kind())).named("io.debezium.time." + name);
  return std::string(to_readable(type, one).text());
}

TEST(LogicalTypes, TakeTheirUnitFromTheSchema) {
  const std::int64_t count = 1'700'000'000'123;
  EXPECT_EQ(readable_time("Timestamp", count), "2023-11-14T22:13:20.123");
  EXPECT_EQ(readable_time("MicroTimestamp", count), "1970-01-20T16:13:20.000123");
  EXPECT_EQ(readable_time("NanoTimestamp", count), "1970-01-01T00:28:20.000000123");
  EXPECT_EQ(readable_time("Date", -1), "1969-12-31");
  EXPECT_EQ(readable_time("MicroTime", std::int64_t{-90'000'500'000}), "-25:00:00.500");
  EXPECT_EQ(readable_time("ZonedTimestamp", "2024-03-01T00:30:00.25+01:00"), "2024-02-29T23:30:00.250Z");
  EXPECT_EQ(readable_time("IsoDate", "2024-02-29Z"), "2024-02-29");
  EXPECT_EQ(readable_time("MicroTimestamp", std::int64_t{-9'223'372'036'832'400'000}), "-infinity");
  EXPECT_EQ(to_readable(schema::int64(), count), value(count));
  EXPECT_FALSE(read_time(logical_type_of(schema::int64()), count));
}

TEST(LogicalTypes, RefuseInvalidTimesAndLostDigits) {
  for (const char* text :
       {"", "2023-02-29T00:00:00Z", "2024-01-01T00:00:00", "2024-01-01T00:61:00Z", "2024-01-01T00:00:00.1234567891Z"}) {
    EXPECT_FALSE(read_time({logical_kind::instant, 9}, text)) << text;
  }
  EXPECT_EQ((exact_time{1, 1}).count(6), std::nullopt);
  EXPECT_EQ((exact_time{10'000'000'000}).count(9), std::nullopt);
}

TEST(LogicalTypes, KeepEveryTimestampThroughItsText) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 3000; ++i) {
    const logical_type type{logical_kind::instant, 3 + (3 * (i % 3))};
    const std::int64_t count = static_cast<std::int64_t>(random()) >> (i % 50);
    const std::string text = time_text(type.kind, read_time(type, count).value());
    ASSERT_EQ(read_time(type, text).value().count(type.fraction_digits), count) << text;
  }
}

TEST(LogicalTypes, ShowNestedDecimalsOfVariableScale) {
  const schema type = schema::structure("io.debezium.data.VariableScaleDecimal")
                          .field("scale", schema::int32())
                          .field("value", schema::bytes());
  const value price = value::structure(type, {2, value::bytes(as_bytes("\x04\xe2"))});
  EXPECT_EQ(to_json(to_readable(schema::array(type), value::array({price, {}}))), "[12.50,null]");
  EXPECT_FALSE(read_decimal(value::structure(type, {2})));
}

}  // namespace
}  // namespace moldau::values
