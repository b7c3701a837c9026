#include "core/values/quick_typed_json.hpp"

#include <gtest/gtest.h>

#include <string>

#include "connect/converters/json_converter.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

const schema measured = schema::structure("measured")
                            .field("id", schema::int64())
                            .field("small", schema::int8())
                            .field("share", schema::float64())
                            .field("name", schema::string().optional())
                            .field("price", schema::decimal(2))
                            .field("day", schema::date())
                            .field("seen", schema::timestamp())
                            .field("is_new", schema::boolean())
                            .field("raw", schema::bytes())
                            .field("inner", schema::structure().field("x", schema::float32()));

value a_measurement(std::string_view name) {
  return value::structure(measured, {std::int64_t{-7}, std::int8_t{3}, 0.25, name, parse_decimal("-12.50").value(),
                                     value::date(19000), value::timestamp(1'700'000'000'123), true,
                                     value::bytes(as_bytes("\1\2")), value::structure(measured.field_type(9), {1.5F})});
}

TEST(QuickJson, ReadsWhatTheConverterWrites) {
  json_converter json;
  ASSERT_TRUE(json.configure(settings(json_converter::definition(), {}), false));
  // The first message is read the ordinary way, the others by what it taught.
  for (const char* name : {"Ada", "Grüße 😀", "", "a \"quoted\"\n\\ one"}) {
    const auto bytes = json.to_bytes("t", measured, a_measurement(name)).value();
    const auto got = json.from_bytes("t", *bytes).value();
    EXPECT_EQ(got.schema, measured) << name;
    EXPECT_EQ(got.value, a_measurement(name)) << name;
  }
}

TEST(QuickJson, LeavesWhatIsUnusualToTheOrdinaryReader) {
  const schema row = schema::structure().field("a", schema::int32()).field("b", schema::float64().optional());
  values::quick_typed_json quick;
  ASSERT_TRUE(quick.read(row, R"({"a":1,"b":2.5})"));
  EXPECT_EQ(quick.read(row, R"({"a":1,"b":null})"), value::structure(row, {1, {}}));
  for (const char* text : {R"({"b":2.5,"a":1})", R"({"a":1})", R"({"a":1,"b":2.5,"c":3})", R"({"a": 1,"b":2.5})",
                           R"({"a":1.0,"b":2.5})", R"({"a":3000000000,"b":2.5})", R"({"a":01,"b":2.5})",
                           R"({"a":1,"b":2.})", R"({"a":1,"b":-0.0})", R"({"a":1,"b":nan})", R"({"a":null,"b":2.5})",
                           R"({"a":1,"b":2.5)", R"({"a":1,"b":2.5}})", R"({"a":"1","b":2.5})", ""}) {
    EXPECT_FALSE(quick.read(row, text)) << text;
  }
  EXPECT_FALSE(quick.read(schema::string(), "\"\xff\""));
  EXPECT_FALSE(quick.read(schema::string(), R"("a\"b")"));
}

TEST(QuickJson, AMessageWithAnotherSchemaIsReadByItsOwn) {
  json_converter json;
  ASSERT_TRUE(json.configure(settings(json_converter::definition(), {}), false));
  for (const std::string type : {"int32", "int64", "int64", "int32"}) {
    const std::string text = R"({"schema":{"type":")" + type + R"("},"payload":5})";
    EXPECT_EQ(json.from_bytes("t", as_bytes(text)).value().value.kind(),
              type == "int32" ? value_kind::int32 : value_kind::int64);
  }
  // More than the two parts isn't allowed, whatever came before.
  EXPECT_FALSE(json.from_bytes("t", as_bytes(R"({"schema":{"type":"int32"},"payload":5,"more":1})")));
}

TEST(QuickJson, ARepeatedSchemaMemberDoesNotChangeLaterMessages) {
  json_converter json;
  ASSERT_TRUE(json.configure(settings(json_converter::definition(), {}), false));
  const std::string beginning = R"({"schema":{"type":"int32"},"payload":5)";
  EXPECT_EQ(json.from_bytes("t", as_bytes(beginning + R"(,"schema":{"type":"int64"}})")).value().value,
            value(std::int64_t{5}));
  EXPECT_EQ(json.from_bytes("t", as_bytes(beginning + "}")).value().value, value(5));
}

TEST(QuickJson, AnEscapeInANameIsNotTakenLiterally) {
  const schema row = schema::structure().field(R"(a\nb)", schema::int32());
  EXPECT_FALSE(values::quick_typed_json().read(row, R"({"a\nb":1})"));
}

}  // namespace
}  // namespace moldau::connect
