#include <fmt/format.h>
#include <gtest/gtest.h>

#include <random>

#include "core/values/json.hpp"
#include "moldau/connect/decimal.hpp"
#include "sql/query/column_buffer.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/numbers.hpp"

namespace moldau::sql {
namespace {

connect::value parsed(std::string_view json) {
  return values::parse_json(json, values::json_fractions::decimal).value();
}

/// `json` is an array of the sampled values.
column infer(std::string_view json) {
  type_inference types;
  const connect::value values = parsed(json);
  for (const connect::value& one : values.items()) types.add({}, one);
  return types.to_column();
}

std::string random_value(std::mt19937& random, unsigned kind, int depth) {
  static constexpr std::array numbers = {"0",
                                         "-0.0",
                                         "12",
                                         "11.50",
                                         "1e3",
                                         "1e-7",
                                         "0.30000000000000004",
                                         "1e300",
                                         "9007199254740993",
                                         "-9223372036854775809",
                                         "0.1234567890123456789012345"};
  const auto inner = [&] { return random_value(random, kind / 4, depth + 1); };
  if (random() % 20 == 0) return std::array{"null", "true", "\"x\"", "[]", "{}"}[random() % 5];
  if (depth > 2 || kind % 4 < 2) return numbers[random() % numbers.size()];
  if (kind % 4 == 2) return fmt::format("[{},{}]", inner(), inner());
  return fmt::format(R"({{"a":{},"{}":{}}})", inner(), "Abc"[random() % 3], inner());
}

TEST(SqlInference, ChoosesTypesThatKeepEveryDigit) {
  for (const auto& [json, type] : std::vector<std::pair<std::string, std::string>>{
           {"[12, null]", "BIGINT"},
           {"[12, 11.5, 0.25, -0.0]", "DECIMAL(22,2)"},
           {"[1, 18446744073709551615]", "DECIMAL(20,0)"},
           {"[0.30000000000000004, 2]", "DOUBLE"},
           {"[0.30000000000000004, 9007199254740993]", "DECIMAL(37,17)"},
           {"[1e300, 9007199254740993]", "JSON"},
           {R"([1, "1"])", "JSON"},
           {"[[], [true]]", "BOOLEAN[]"},
           {R"([{"id": 1}, {"ID": "x", "": {}}])", R"(STRUCT("id" BIGINT, "ID_1" VARCHAR, "_1" JSON))"}}) {
    EXPECT_EQ(type_text(infer(json)), type) << json;
  }
}

TEST(SqlInference, EverySampledValueFitsItsColumn) {
  for (unsigned seed = 0; seed < 500; ++seed) {
    std::mt19937 random(seed);
    std::vector<std::string> values(1 + (random() % 4));
    for (std::string& one : values) one = random_value(random, seed, 0);
    const column type = infer(fmt::format("[{}]", fmt::join(values, ",")));
    column_buffer buffer(type);
    for (const std::string& one : values)
      ASSERT_TRUE(buffer.append({}, parsed(one))) << one << " in " << type_text(type);
  }
}

TEST(SqlColumnBuffer, RefusesValuesThatItWouldChange) {
  for (const auto& [sample, json] :
       std::vector<std::pair<std::string, std::string>>{{"[1]", "1.5"},
                                                        {"[1]", "9223372036854775808"},
                                                        {"[1]", "\"1\""},
                                                        {"[1]", "true"},
                                                        {"[1.5]", "1.25"},
                                                        {"[1.5]", "1e20"},
                                                        {"[1e300]", "9007199254740993"},
                                                        {"[\"a\"]", "1"},
                                                        {R"([{"a":1}])", R"({"a":1,"b":2})"}}) {
    const column type = infer(sample);
    EXPECT_FALSE(column_buffer(type).append({}, parsed(json))) << json << " in " << type_text(type);
  }
}

TEST(SqlColumnBuffer, TruncateRemovesAHalfWrittenRow) {
  const column type = infer(R"([{"tags": ["a"], "n": 1}])");
  column_buffer buffer(type);
  ASSERT_TRUE(buffer.append({}, parsed(R"({"tags": ["a"]})")));
  ASSERT_FALSE(buffer.append({}, parsed(R"({"tags": [null, "lost"], "n": "bad"})")));
  buffer.truncate(1);
  ASSERT_TRUE(buffer.append({}, parsed(R"({"tags": ["b"], "n": 2})")));
  const column_buffer& tags = buffer.children()[0].children()[0];
  EXPECT_EQ(tags.content(), "ab");
  EXPECT_EQ(tags.size(), 2U);
  EXPECT_TRUE(tags.null_rows().empty());
}

TEST(SqlNumbers, UnscalingAgreesWithConnectsDecimals) {
  std::mt19937 random(1);
  for (int i = 0; i < 3000; ++i) {
    const std::string text = fmt::format("{}{}.{:04}e{:+}", i % 2 == 0 ? "" : "-", random() % 3 * (random() % 1000),
                                         random() % 3 * 50, static_cast<int>(random() % 45) - 6);
    const auto scale = static_cast<int>(random() % 6);
    const auto exact = connect::parse_decimal(text, scale);
    std::string expected = exact ? connect::decimal_text(connect::value::decimal(exact->bytes(), 0)) : "";
    if (expected.size() > (expected.starts_with('-') ? 39U : 38U)) expected.clear();
    const auto got = to_unscaled(text, 38, scale);
    ASSERT_EQ(got ? fmt::format("{}", *got) : "", expected) << text << " at scale " << scale;
  }
}

}  // namespace
}  // namespace moldau::sql
