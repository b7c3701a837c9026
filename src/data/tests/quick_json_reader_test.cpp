#include "data/quick_json_reader.hpp"

#include <gtest/gtest.h>

#include <array>
#include <random>
#include <string>
#include <string_view>

#include "data/json.hpp"
#include "data/written_numbers.hpp"

namespace moldau::data {
namespace {

constexpr std::array<std::string_view, 30> json_leaves = {"0",
                                                          "-0",
                                                          "-0.0",
                                                          "7",
                                                          "-12",
                                                          "1.50",
                                                          "1e3",
                                                          "2E-07",
                                                          "0.10000000000000001",
                                                          "0.1234567890123456789012",
                                                          "9223372036854775807",
                                                          "9223372036854775808",
                                                          "-9223372036854775809",
                                                          "1e400",
                                                          "1e-400",
                                                          "4.9e-324",
                                                          "true",
                                                          "false",
                                                          "null",
                                                          R"("")",
                                                          R"("plain text of some length")",
                                                          R"("a\"b\\c\/\n\t")",
                                                          R"("\u00e9")",
                                                          "\"\xc3\xa9\\n\xf0\x9f\x99\x82\"",
                                                          "\"\xed\xa0\x80\"",
                                                          "\"\xc0\x80\"",
                                                          "\"\x7f\"",
                                                          "[]",
                                                          "{ }",
                                                          "\"\xf4\x90\x80\x80\""};

std::string random_json(std::mt19937& random, int depth) {
  const unsigned kind = depth == 0 ? 0 : random() % 3;
  if (kind == 0) return std::string(json_leaves[random() % json_leaves.size()]);
  std::string out = kind == 1 ? "[" : "{";
  for (unsigned left = 1 + random() % 3; left > 0; --left) {
    if (kind == 2) out += "\"n" + std::to_string(random() % 9) + "\" :";
    out += random_json(random, depth - 1) + (left > 1 ? ",\n" : "");
  }
  return out + (kind == 1 ? "]" : " }");
}

/// Each value's kind and text, or "refused".
std::string outcome_of(const result<connect::value>& read) {
  if (!read) return "refused";
  std::string out = std::to_string(static_cast<int>(read->kind())) + to_json(*read);
  if (read->kind() == connect::value_kind::array) {
    for (const connect::value& item : read->items()) out += outcome_of(item);
  }
  if (read->kind() == connect::value_kind::map) {
    for (std::size_t i = 0; i < read->map_size(); ++i) out += outcome_of(read->map_value(i));
  }
  return out;
}

TEST(QuickJsonReader, AgreesWithTheGeneralParserOnValidAndDamagedText) {
  std::mt19937 random(1);
  constexpr std::string_view damage = "\"\\{}[],:.-+eE01 \t\x01\xc3tn";
  int quickly_read = 0;
  for (int round = 0; round < 30'000; ++round) {
    std::string text = random_json(random, round % 4);
    if (round % 3 == 0)
      text.replace(random() % text.size(), random() % 2, random() % 2, damage[random() % damage.size()]);
    // Only the general parser skips a byte-order mark.
    const std::string marked = "\xef\xbb\xbf" + text;
    ASSERT_EQ(outcome_of(parse_record_json(text)), outcome_of(parse_record_json(marked))) << text;
    for (const auto fractions : {json_fractions::float64, json_fractions::decimal}) {
      ASSERT_EQ(outcome_of(parse_json(text, fractions)), outcome_of(parse_json(marked, fractions))) << text;
    }
    quickly_read +=
        quick_json_reader(text, [](std::string_view) { return std::optional<connect::value>(0); }).read() ? 1 : 0;
  }
  EXPECT_GT(quickly_read, 10'000);
}

}  // namespace
}  // namespace moldau::data
