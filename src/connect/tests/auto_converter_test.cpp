#include "connect/converters/auto_converter.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace moldau::connect {
namespace {

class AutoConverter : public ::testing::Test {
 protected:
  void SetUp() override { configure({}, false); }
  void configure(properties given, bool is_key) {
    ASSERT_TRUE(by_.emplace().configure(settings(auto_converter::definition(), std::move(given)), is_key));
  }
  /// The value as JSON, or the error's message.
  std::string read(std::string_view topic, std::string_view bytes) {
    const auto got = by_->from_bytes(topic, as_bytes(bytes));
    return got ? values::to_json(got->value) : got.error().message;
  }

  std::optional<auto_converter> by_;
};

TEST_F(AutoConverter, ReadsAllThatJsonConverterReadsInTheSameWay) {
  const properties replacing = {{"replace.null.with.default", "true"}};
  configure(replacing, false);
  json_converter json;
  ASSERT_TRUE(json.configure(settings(json_converter::definition(), replacing), false));
  for (const std::string_view text :
       {R"({"schema":{"type":"int8","optional":true,"default":7},"payload":null})",
        R"({"schema":{"type":"int8","default":7},"payload":null})", R"( {"payload":{"a":1.50},"schema":null})", ""}) {
    // The first record of a topic takes another path than the later ones.
    for (int i = 0; i < 2; ++i) {
      EXPECT_EQ(by_->from_bytes(text, as_bytes(text)).value(), json.from_bytes(text, as_bytes(text)).value()) << text;
    }
  }
}

TEST_F(AutoConverter, KeepsOneFormForEachTopic) {
  const std::string envelope = R"({"schema":{"type":"int8"},"payload":7})";
  EXPECT_EQ(read("plain", R"({"a":1.50})"), R"({"a":1.50})");
  EXPECT_EQ(read("plain", "12.50"), "12.50");
  EXPECT_EQ(read("typed", envelope), "7");
  EXPECT_THAT(read("plain", envelope), ::testing::HasSubstr("earlier values had the form json"));
  EXPECT_THAT(read("typed", "{}"), ::testing::HasSubstr("earlier values had the form envelope"));
  by_->expect_bad_records();
  EXPECT_EQ(read("plain", envelope), "7");
}

TEST_F(AutoConverter, TakesATopicOfLinesForTextUnlessBadRecordsAreSkipped) {
  EXPECT_EQ(read("log", "a line"), R"("a line")");
  EXPECT_EQ(read("log", "12"), R"("12")");
  EXPECT_EQ(read("json", "{}"), "{}");
  EXPECT_THAT(read("json", "damaged"), ::testing::StartsWith("the value isn't JSON"));
  by_->expect_bad_records();
  EXPECT_THAT(read("skipping", "damaged"), ::testing::StartsWith("the value isn't JSON"));
}

TEST_F(AutoConverter, TakesTextForAKeyButNotDamagedJsonForAValue) {
  EXPECT_THAT(read("t", R"({"cut":)"), ::testing::StartsWith("the value isn't JSON"));
  configure({}, true);
  EXPECT_EQ(read("t", "12"), R"("12")");
  EXPECT_EQ(read("t", "Müller"), R"("Müller")");
}

TEST_F(AutoConverter, WritesItsConfiguredFormOrRefuses) {
  configure({{"form", "json"}}, false);
  EXPECT_EQ(as_text(by_->to_bytes("t", schema::date(), value::date(1)).value()->view()), R"("1970-01-02")");
  configure({{"form", "windowed"}}, false);
  EXPECT_FALSE(by_->to_bytes("t", schema::string(), "a"));
}

}  // namespace
}  // namespace moldau::connect
