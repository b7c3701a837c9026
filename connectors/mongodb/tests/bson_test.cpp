#include <gtest/gtest.h>

#include "common/tests/random_values.hpp"
#include "mongodb/bson/from_connect.hpp"
#include "mongodb/bson/schema_inference.hpp"
#include "mongodb/bson/to_connect.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr std::string_view every_type = R"({a: 1, b: NumberLong(2), c: 0.5, d: "ä\u0000😀", e: [null, true, {}],
    f: ObjectId("65a1b2c3d4e5f60718293a4b"), g: ISODate("1969-12-31T23:59:59.999Z"), h: NumberDecimal("1.10"),
    i: BinData(2, "AP8="), j: /a/i, k: Timestamp(4294967295, 1), l: MinKey, m: MaxKey, n: undefined,
    o: {$code: "f", $scope: {x: 1}}, p: {$symbol: "s"},
    q: {$dbPointer: {$ref: "c", $id: {$oid: "65a1b2c3d4e5f60718293a4b"}}}})";

void expect_round_trip(const std::string& document) {
  const auto text = to_json(bson_view::of(document), {.mode = json_mode::canonical});
  ASSERT_TRUE(text);
  EXPECT_EQ(parse_json_document(*text).value_or(""), document) << *text;
}

TEST(MongoBson, EveryTypeSurvivesCanonicalJson) {
  expect_round_trip(parse_json_document(every_type).value());
}

TEST(MongoBson, RandomValuesAreRefusedOrSurviveJsonAndInference) {
  test_support::for_each_seed([](test_support::random_values& random) {
    schema_inference inference(inference_style::mongodb);
    int accepted = 0;
    for (int i = 0; i < 300; ++i) {
      const auto document = to_document(value::map({{"v", random.any()}}));
      if (!document) {
        EXPECT_EQ(document.error().code, errc::invalid_record);
        continue;
      }
      ++accepted;
      ASSERT_TRUE(is_valid_bson(*document));
      expect_round_trip(*document);
      const schema type = inference.infer(bson_view::of(*document), "default").value();
      EXPECT_TRUE(to_value(type, bson_view::of(*document), json_mode::canonical));
    }
    EXPECT_GT(accepted, 100);
  });
}

TEST(MongoBson, DamagedInputIsRefusedOrReadWithinItsBounds) {
  test_support::for_each_seed([](test_support::random_values& random) {
    std::mt19937_64 dice(std::hash<std::string>()(random.number_text() + random.number_text()));
    const std::string original = parse_json_document(every_type).value();
    for (int i = 0; i < 1000; ++i) {
      std::string bytes = original;
      bytes[dice() % bytes.size()] = static_cast<char>(dice() % (i % 2 == 0 ? 20 : 256));
      if (is_valid_bson(bytes)) static_cast<void>(to_json(bson_view::of(bytes)));
      std::string text(every_type.substr(0, i % 2 == 0 ? every_type.size() : 1 + dice() % every_type.size()));
      text[dice() % text.size()] = "\"'\\{}[](),:/$0u"[dice() % 15];
      if (const auto parsed = parse_json_document(text)) {
        EXPECT_TRUE(is_valid_bson(*parsed)) << text;
      }
    }
  });
}

TEST(MongoBson, JsonThatWouldChangeIsRefused) {
  for (const char* text :
       {"{a: 12345678901234567890123456789012345}", "{a: 0.12345678901234567890123456789012345}", "{a: 1e999}",
        "{a: 1} x", R"({a: "\ud800"})", R"({"a\u0000": 1})", "{a: {$numberInt: '2147483648'}}", "{a: {$oid: '12'}}",
        "{a: {$date: 'soon'}}", "[1]", "{a: NumberDecimal('1.00000000000000000000000000000000001')}", "{a: 1 b: 2}",
        "{a: '\xff'}"}) {
    EXPECT_FALSE(parse_json_document(text)) << text;
  }
  EXPECT_FALSE(parse_json_value(std::string(100'000, '[')));
}

TEST(MongoBson, ALongNumberKeepsItsDigits) {
  for (const std::string text :
       {"0.12345678901234567890123", "123456789012345678901234567890", "9223372036854775808"}) {
    EXPECT_EQ(to_json(parse_json_value(text).value().view()).value(), R"({"$numberDecimal": ")" + text + "\"}");
  }
  for (const char* text :
       {"0.30000000000000004", "0.10000000000000001", "1.7976931348623157E308", "1.50000000000000000"}) {
    EXPECT_EQ(parse_json_value(text).value().type, bson_type::float64) << text;
  }
}

TEST(MongoBson, NumbersOfAnArrayAreWidenedIfNoneChanges) {
  for (const inference_style style : {inference_style::mongodb, inference_style::debezium}) {
    schema_inference inference(style);
    const auto items_of = [&](const std::string& json) -> value {
      const std::string document = parse_json_document("{a: " + json + "}").value();
      const auto type = inference.infer(bson_view::of(document), "default");
      return type ? to_value(*type, bson_view::of(document), json_mode::relaxed).value()["a"] : value();
    };
    EXPECT_EQ(items_of("[-73, 40.7]"), value::array({-73.0, 40.7}));
    EXPECT_EQ(items_of("[1, 1099511627776]"), value::array({std::int64_t{1}, std::int64_t{1} << 40U}));
    EXPECT_EQ(items_of("[[1], [], [3.5]]").items()[0].items()[0], value(1.0));
    EXPECT_EQ(items_of("[1099511627776, 0.5]"), value::array({0x1p40, 0.5}));
    EXPECT_EQ(items_of("[9007199254740993, 0.5]"),
              style == inference_style::debezium ? value() : value::array({value("9007199254740993"), value("0.5")}));
  }
}

TEST(MongoBson, ANumberMustFitItsSchema) {
  const auto convert = [](const schema& type, const char* json) {
    return to_value(type, parse_json_value(json).value().view(), json_mode::relaxed);
  };
  EXPECT_EQ(convert(schema::int32(), "2.0").value(), value(2));
  EXPECT_FALSE(convert(schema::int32(), "2147483648"));
  EXPECT_FALSE(convert(schema::int64(), "2.5"));
  EXPECT_FALSE(convert(schema::int64(), "NaN"));
  EXPECT_FALSE(convert(schema::float64(), "9007199254740993"));
}

}  // namespace
}  // namespace moldau::connectors::mongodb
