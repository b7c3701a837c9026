#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "../quickstarts.hpp"
#include "../source.hpp"
#include "../text_pattern.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/test_worker.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::datagen {
namespace {

using connect::properties;
using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::MatchesRegex;
using testing::UnorderedElementsAre;

std::string schema_with(const std::string& type) {
  return R"({"type":"record","name":"r","fields":[{"name":"f","type":)" + type + "}]}";
}

std::string annotate(const std::string& type, const std::string& annotations) {
  return R"({"type":)" + type + R"(,"arg.properties":{)" + annotations + "}}";
}

/// As JSON.
std::vector<std::string> values_of(const std::string& type, std::uint64_t count, std::uint64_t first_position = 0) {
  auto generator = record_generator::make(schema_with(type), first_position);
  if (!generator) return {generator.error().message};
  std::vector<std::string> out;
  for (std::uint64_t seed = 0; seed < count; ++seed) {
    const auto made = generator->next(seed);
    out.push_back(made ? values::to_json((*made)["f"]) : made.error().message);
  }
  return out;
}

std::set<std::string> distinct_values_of(const std::string& type) {
  const std::vector<std::string> all = values_of(type, 300);
  return {all.begin(), all.end()};
}

std::string mistake_in(const properties& given) {
  const auto mistakes = datagen_source::check({datagen_source::definition(), given});
  return mistakes.empty() ? "" : mistakes[0].name + ": " + mistakes[0].message;
}

TEST(DatagenPattern, TextsMatchTheirRegex) {
  for (const char* regex : {"User_[1-9]{0,2}", "^(ab|c)+[^a-z]?x*$", "[a-c-]{3,}[.]\\.", "(a|)(b{2}c){1,3}", "..?"}) {
    const text_pattern pattern = text_pattern::parse(regex).value();
    random_source random(1);
    for (int i = 0; i < 200; ++i) {
      std::string text;
      std::size_t steps = 1000;
      ASSERT_TRUE(pattern.generate(random, 5, steps, text));
      ASSERT_THAT(text, MatchesRegex(regex));
    }
  }
}

TEST(DatagenPattern, EscapesAndCharactersBeyondAsciiWork) {
  EXPECT_THAT(distinct_values_of(annotate(R"("string")", R"("regex":"[é-ê]€😀")")),
              UnorderedElementsAre("\"é€😀\"", "\"ê€😀\""));
  EXPECT_THAT(values_of(annotate(R"("string")", R"("regex":"\\d\\s[\\d_]\\D")"), 50),
              Each(MatchesRegex("\"[0-9] [0-9_][^0-9]+\"")));
}

TEST(DatagenPattern, UnsupportedSyntaxIsRefused) {
  for (const char* regex :
       {"(a", "a)", "[a", "[z-a]", "a{2,1}", "a{", "*", "a**", "(?=a)", "\\1", "\\p{L}", "a\\", "[^ -~]"}) {
    EXPECT_FALSE(text_pattern::parse(regex)) << regex;
  }
}

TEST(DatagenValues, RangesExcludeTheirMaximum) {
  EXPECT_THAT(distinct_values_of(annotate(R"("int")", R"("range":{"min":-1,"max":2})")),
              UnorderedElementsAre("-1", "0", "1"));
  EXPECT_THAT(distinct_values_of(annotate(R"("long")", R"("range":{"min":9223372036854775806})")),
              UnorderedElementsAre("9223372036854775806", "9223372036854775807"));
  EXPECT_THAT(distinct_values_of(annotate(R"("bytes","logicalType":"decimal","precision":4,"scale":2)",
                                          R"("range":{"min":-0.01,"max":0.02})")),
              UnorderedElementsAre("-0.01", "0.00", "0.01"));
  EXPECT_THAT(values_of(annotate(R"("float")", R"("range":{"min":2,"max":3})"), 50), Each(MatchesRegex("2[.][0-9]+")));
}

TEST(DatagenValues, IterationsWrapAndResume) {
  const std::string wrapping = annotate(R"("int")", R"("iteration":{"start":10,"restart":15,"step":2,"initial":12})");
  EXPECT_THAT(values_of(wrapping, 5), ElementsAre("12", "14", "11", "13", "10"));
  EXPECT_THAT(values_of(wrapping, 2, 3), ElementsAre("13", "10"));
  EXPECT_THAT(values_of(annotate(R"("long")", R"("iteration":{"start":1,"restart":-1})"), 3),
              ElementsAre("1", "0", "1"));
  EXPECT_THAT(values_of(annotate(R"("int")", R"("iteration":{"start":2147483646})"), 3),
              ElementsAre("2147483646", "2147483647", "2147483646"));
  EXPECT_THAT(values_of(annotate(R"("double")", R"("iteration":{"start":0,"restart":1,"step":0.5})"), 3),
              ElementsAre("0.0", "0.5", "0.0"));
  EXPECT_THAT(values_of(annotate(R"("boolean")", R"("iteration":{"start":true})"), 2), ElementsAre("true", "false"));
  EXPECT_THAT(values_of(annotate(R"("string")", R"("iteration":{"start":7},"prefix":"<","suffix":">")"), 2),
              ElementsAre("\"<7>\"", "\"<8>\""));
}

TEST(DatagenValues, CollectionsUnionsAndLengthsFollowTheirAnnotations) {
  EXPECT_THAT(distinct_values_of(R"(["null",{"type":"enum","name":"e","symbols":["A","B"]}])"),
              UnorderedElementsAre("null", "\"A\"", "\"B\""));
  EXPECT_THAT(distinct_values_of(annotate(R"("bytes")", R"("options":["","abc"])")),
              UnorderedElementsAre("\"\"", "\"YWJj\""));
  const std::string yes = annotate(R"("boolean")", R"("odds":1)");
  EXPECT_THAT(distinct_values_of(annotate(R"("array","items":)" + yes, R"("length":{"max":3})")),
              UnorderedElementsAre("[]", "[true]", "[true,true]"));
  EXPECT_THAT(distinct_values_of(annotate(R"("map","values":)" + yes, R"("length":5,"keys":{"options":["k"]})")),
              UnorderedElementsAre(R"({"k":true})"));
  EXPECT_THAT(distinct_values_of(annotate(R"("string")", R"("regex":"a*","length":{"min":2,"max":4})")),
              UnorderedElementsAre("\"aa\"", "\"aaa\""));
}

TEST(DatagenSettings, MistakesNameTheirField) {
  const auto mistake_of = [](const std::string& type) { return mistake_in({{"schema.string", schema_with(type)}}); };
  EXPECT_EQ(mistake_of(annotate(R"("int")", R"("range":{"min":2,"max":2})")),
            "schema.string: r.f: range needs a min below its max");
  EXPECT_THAT(mistake_of(annotate(R"("int")", R"("range":{"min":0,"max":3000000000})")), HasSubstr("must lie within"));
  EXPECT_THAT(mistake_of(annotate(R"("int")", R"("options":["a"])")), HasSubstr("doesn't fit"));
  EXPECT_THAT(mistake_of(annotate(R"("int")", R"("iteration":{"start":1,"restart":5,"step":-1})")), HasSubstr("step"));
  EXPECT_THAT(mistake_of(annotate(R"("string")", R"("regex":"a","length":5)")), HasSubstr("wanted length"));
  EXPECT_THAT(mistake_of(annotate(R"("string")", R"("regex":"((a{9999}){9999}){9999}")")), HasSubstr("too large"));
  EXPECT_THAT(mistake_of(R"(["null","r"])"), HasSubstr("recursive"));
  EXPECT_THAT(mistake_in({}), HasSubstr("exactly one"));
  EXPECT_THAT(mistake_in({{"quickstart", "users"}, {"schema.string", "{}"}}), HasSubstr("exactly one"));
  EXPECT_THAT(mistake_in({{"quickstart", "user"}}), HasSubstr("pageviews"));
  EXPECT_THAT(mistake_in({{"quickstart", "Users"}, {"schema.keyfield", "id"}}), HasSubstr("schema.keyfield: "));
  EXPECT_THAT(mistake_in({{"schema.filename", "/dev/zero"}}), HasSubstr("Can't read"));
}

TEST(DatagenSettings, CommentsAreSkippedAndUselessAnnotationsWarn) {
  const auto generator = record_generator::make(
      "\xef\xbb\xbf// a\r\n" + schema_with(annotate(R"("string" /* " */)", R"("regex":"\"//","range":{"min":1})")));
  ASSERT_TRUE(generator) << generator.error().message;
  EXPECT_THAT(generator->warnings(), ElementsAre("r.f ignores range"));
}

TEST(DatagenQuickstarts, AllAreValidAndUseAllTheirAnnotations) {
  for (const quickstart& one : quickstarts()) {
    ASSERT_EQ(mistake_in({{"quickstart", one.name}}), "") << one.name;
    EXPECT_THAT(record_generator::make(one.schema_text).value().warnings(), ElementsAre()) << one.name;
  }
}

TEST(DatagenTask, ARestartContinuesWithTheSameRecordsAndStopsAtTheLimit) {
  const auto run = [](connect::test_worker& worker, const char* iterations, const char* task) {
    const properties given = {{"kafka.topic", "t"},  {"quickstart", "orders"},   {"random.seed", "7"},
                              {"max.interval", "0"}, {"iterations", iterations}, {"task.id", task}};
    connect::source_context context(worker.host());
    datagen_task source;
    EXPECT_TRUE(source.start({datagen_source::definition(), given}, context));
    std::string out;
    for (int polls = 0; polls < 3; ++polls) {
      const auto records = source.poll().value();
      for (const connect::record& one : records) {
        EXPECT_EQ(one.key, one.value["orderid"]);
        out += values::to_json(one.value) + "\n";
        worker.store(one.source_partition, one.source_offset);
      }
    }
    return out;
  };
  connect::test_worker steady;
  connect::test_worker restarted;
  const std::string all = run(steady, "600", "0");
  EXPECT_EQ(std::ranges::count(all, '\n'), 600);
  const std::string first = run(restarted, "123", "0");
  EXPECT_EQ(first + run(restarted, "600", "0"), all);
  EXPECT_EQ(run(restarted, "600", "0"), "");
  EXPECT_NE(run(steady, "600", "1"), all);
}

}  // namespace
}  // namespace moldau::connectors::datagen
