#include "core/values/json_cursor.hpp"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "core/values/json_nesting.hpp"
#include "core/values/tests/random_json.hpp"

namespace moldau::values {
namespace {

/// Reads from a block of the text's exact size, so that the address sanitizer finds a read past its end.
bool is_one_value(const std::string& text, std::size_t depth_max = 100) {
  const std::vector<char> exact(text.begin(), text.end());
  json_cursor in({exact.data(), exact.size()});
  return !in.take_value(depth_max).empty() && in.is_at_end();
}

/// Replaces the numbers and surrogates that the grammar allows and nlohmann's parser refuses.
std::string within_library_limits(std::string text) {
  const auto is_digit = [&](std::size_t at) { return at < text.size() && text[at] >= '0' && text[at] <= '9'; };
  json_nesting nesting;
  for (std::size_t i = 0; i + 1 < text.size(); ++i) {
    if (nesting.add(text[i]) && (text[i] | 0x20) == 'e') {
      for (std::size_t at = i + (text[i + 1] == '+' ? 2 : 1); is_digit(at); ++at) text[at] = '0';
    }
    if (text[i] == 'u' && (text[i + 1] | 0x20) == 'd') text[i + 1] = '0';
  }
  return text;
}

TEST(JsonCursor, AcceptsTheSameTextsAsTheLibrary) {
  std::mt19937 random(3);
  int valid = 0;
  for (int round = 0; round < 30'000; ++round) {
    std::string text = random_json(random, round % 4);
    if (round % 3 == 0) damage_json(random, text);
    if (round % 7 == 0) text.resize(random() % (text.size() + 1));
    const bool is_valid = nlohmann::json::accept(within_library_limits(text));
    ASSERT_EQ(is_one_value(text), is_valid) << text;
    valid += is_valid ? 1 : 0;
  }
  EXPECT_GT(valid, 10'000);
  EXPECT_LT(valid, 25'000);
}

TEST(JsonCursor, ChecksEveryByteAtEveryPositionOfAString) {
  for (int byte = 0; byte < 256; ++byte) {
    for (std::size_t at = 1; at < 20; ++at) {
      std::string text = '"' + std::string(19, 'x') + '"';
      text[at] = static_cast<char>(byte);
      ASSERT_EQ(is_one_value(text), byte >= ' ' && byte < 128 && byte != '"' && byte != '\\') << byte << " at " << at;
    }
  }
}

TEST(JsonCursor, StopsAtTheFirstWrongByte) {
  const std::pair<const char*, const char*> cases[] = {
      {"[1,]", "]"},   {"[1 2]", "2]"},       {"{1:2}", "1:2}"},           {"[1.e]", "e]"},
      {" tru", "tru"}, {R"("a\x")", R"(x")"}, {R"("\u12g4")", R"(12g4")"}, {"\"a\xff\"", "\xff\""}};
  for (const auto& [text, rest] : cases) {
    json_cursor in(text);
    EXPECT_EQ(in.take_value(), "") << text;
    EXPECT_EQ(in.rest(), rest) << text;
  }
}

TEST(JsonCursor, LimitsTheDepthOnRequest) {
  EXPECT_TRUE(is_one_value(R"([{"a":[]}])", 3));
  EXPECT_FALSE(is_one_value(R"([{"a":[]}])", 2));
  EXPECT_TRUE(is_one_value(std::string(100'000, '[') + std::string(100'000, ']'), 100'000));
}

TEST(JsonNesting, IgnoresBracketsInStrings) {
  const std::string object = R"({"a\\":["]}\",[",{}],"b":1})";
  EXPECT_EQ(enclosed_json_length(object + "{}"), object.size());
  EXPECT_EQ(enclosed_json_length(R"("\"" 1)"), 4U);
  EXPECT_EQ(enclosed_json_length(R"([["]]")"), 6U);
  EXPECT_EQ(measure_json(object).depth, 3U);
  EXPECT_EQ(measure_json(object).values, 6U);
  EXPECT_EQ(measure_json("]]]][[").depth, 2U);
}

}  // namespace
}  // namespace moldau::values
