#include "core/values/quick_json_reader.hpp"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/json.hpp"
#include "core/values/tests/random_json.hpp"
#include "core/values/written_numbers.hpp"

namespace moldau::values {
namespace {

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

constexpr json_number_rules all_rules[] = {{.keeps_notation = true}, {}, {.fractions = json_fractions::decimal}};

/// Only the general parser skips a byte-order mark.
std::string outcome_of_general_parser(json_number_rules rules, const std::string& text) {
  return outcome_of(quick_json_reader(rules).parse("\xef\xbb\xbf" + text));
}

TEST(QuickJsonReader, AgreesWithTheGeneralParserOnValidAndDamagedText) {
  for (const json_number_rules rules : all_rules) {
    std::mt19937 random(1);
    quick_json_reader reader(rules);
    int quickly_read = 0;
    for (int round = 0; round < 30'000; ++round) {
      std::string text = random_json(random, round % 4);
      if (round % 3 == 0) damage_json(random, text);
      ASSERT_EQ(outcome_of(reader.parse(text)), outcome_of_general_parser(rules, text)) << text;
      quickly_read += reader.read(text) ? 1 : 0;
    }
    EXPECT_GT(quickly_read, 10'000);
  }
}

TEST(QuickJsonReader, AgreesWithTheGeneralParserOnRecordsThatResembleEarlierOnes) {
  std::mt19937 random(2);
  const json_number_rules rules = all_rules[0];
  quick_json_reader reader(rules);
  for (int round = 0; round < 120; ++round) {
    const std::string usual = R"({"n1":)" + random_json(random, 2) + R"(,"n2":)" + random_json(random, 2) + "}";
    for (int repeat = 0; repeat < 60; ++repeat) {
      std::string text = usual;
      if (repeat >= 30) damage_json(random, text);
      ASSERT_EQ(outcome_of(reader.parse(text)), outcome_of_general_parser(rules, text)) << text;
    }
  }
}

TEST(QuickJsonReader, ReadsRecordsThatDepartFromTheLearnedNames) {
  for (const char* const text :
       {R"({})", R"({"a":1})", R"({"a":1,"b":{"c":2},"d":3})", R"({"b":{"c":2},"a":1})", R"({"a":1,"a":2})",
        R"({"a":1,"b":2,"a":3})", R"({"a":1,"bb":2})", R"({"a":1,"\u0062":2})",
        R"({"a":1,"b":[{"c":2},{"c":3,"e":4},{}]})", R"( { "a" : 1 , "b" : { "c" : 2 } } )"}) {
    quick_json_reader reader({});
    for (int i = 0; i < 5; ++i) ASSERT_TRUE(reader.read(R"({"a":1,"b":{"c":2}})"));
    EXPECT_EQ(outcome_of(reader.parse(text)), outcome_of_general_parser({}, text)) << text;
  }
}

TEST(QuickJsonReader, DoesNotExpectANameThatNeedsAnEscape) {
  quick_json_reader reader({});
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(reader.read(R"({"a\\n":1})"));
  EXPECT_EQ(reader.parse(R"({"a\n":1})").value().map_key(0).text(), "a\n");
}

TEST(QuickJsonReader, SharedNamesOutliveTheReaderAndTheirMaps) {
  std::vector<connect::value> rows;
  {
    quick_json_reader reader({});
    for (int i = 0; i < 10; ++i) rows.push_back(reader.parse(R"({"id":1,"inner":[{"name":"x"}]})").value());
  }
  EXPECT_EQ(rows[8].map_key(0).text().data(), rows[9].map_key(0).text().data());
  const connect::value inner = rows[9]["inner"].items()[0];
  EXPECT_EQ(inner.map_key(0).text().data(), rows[8]["inner"].items()[0].map_key(0).text().data());
  const connect::value name = rows[9].map_key(0);
  rows.clear();
  EXPECT_EQ(to_json(inner), R"({"name":"x"})");
  EXPECT_EQ(name.text(), "id");
  EXPECT_EQ(name.raw().body->references, 1);
}

TEST(QuickJsonReader, ReleasesOldNamesAfterLearningMany) {
  quick_json_reader reader({});
  connect::value name;
  for (int i = 0; i < 10; ++i) name = reader.parse(R"({"a":{"old":1},"b":1})").value()["a"].map_key(0);
  EXPECT_GT(name.raw().body->references, 1);
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(reader.read(R"({"a":1,"b":{")" + std::string(50'000, 'x') + std::to_string(i) + R"(":1}})"));
  }
  EXPECT_EQ(name.raw().body->references, 1);
}

TEST(QuickJsonReader, FindsARepeatedNameInAWideObject) {
  std::string text = "{";
  for (int i = 0; i < 200; ++i) text += "\"n" + std::to_string(i) + "\":1,";
  quick_json_reader reader({});
  EXPECT_EQ(reader.read(text + R"("last":2})").value().map_size(), 201U);
  const connect::value repeated = reader.parse(text + R"("n77":2})").value();
  EXPECT_EQ(repeated.map_size(), 200U);
  EXPECT_EQ(repeated["n77"].integer(), 2);
}

}  // namespace
}  // namespace moldau::values
