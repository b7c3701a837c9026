#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "streams/tests/one_task.hpp"

namespace moldau::streams {
namespace {

using testing::ElementsAre;

TEST(Streams, FiltersAndMapsRecords) {
  builder flow;
  flow.stream<std::string, std::string>("in")
      .filter([](const std::string& value) { return value.size() > 1; })
      .map([](const std::string& key, const std::string& value) { return std::pair(value, key); })
      .to("out");
  one_task running(flow.graph());
  running.pipe("in", "a", "x", 1);
  running.pipe("in", "a", "xy", 2);
  running.pipe("in", {}, "yz", 3);
  EXPECT_THAT(running.sent, ElementsAre(sent_record{"out", "xy", "a", 2}, sent_record{"out", "yz", "", 3}));
}

TEST(Streams, CountsByKeyWithTheLatestTimestamp) {
  builder flow;
  flow.stream<std::string, std::string>("in")
      .group_by_key()
      .count()
      .map_values([](std::int64_t count) { return std::to_string(count); })
      .to_stream()
      .to("out");
  one_task running(flow.graph());
  running.pipe("in", "a", "x", 5);
  running.pipe("in", "a", "x", 2);
  running.pipe("in", {}, "x", 7);
  EXPECT_THAT(running.sent, ElementsAre(sent_record{"out", "a", "1", 5}, sent_record{"out", "a", "2", 5}));
  EXPECT_THAT(running.dropped, ElementsAre("KSTREAM-AGGREGATE-0000000002"));
}

TEST(Streams, OnlyFunctionsThatTakeAnOptionalSeeNullValues) {
  builder flow;
  const auto in = flow.stream<std::string, std::string>("in");
  in.map_values([](const std::string& value) { return value + "!"; }).to("passed on");
  in.filter([](const std::string&) { return true; }).to("dropped");
  in.map_values([](const std::optional<std::string>& value) { return value.value_or("none"); }).to("seen");
  one_task running(flow.graph());
  running.pipe("in", "a", {}, 5);
  EXPECT_THAT(running.sent, ElementsAre(sent_record{"passed on", "a", "-", 5}, sent_record{"seen", "a", "none", 5}));
  EXPECT_THAT(running.dropped, ElementsAre("KSTREAM-FILTER-0000000003"));
}

TEST(Streams, ARecordThatFailsGoesToTheDeadLetterTopicAsItCame) {
  builder flow;
  flow.stream<std::string, std::string>("in")
      .map_values([](const std::string& value) { return std::to_string(std::stoi(value) + 1); })
      .to("out");
  one_task running(flow.graph());
  running.decision = on_error::dead_letter;
  running.pipe("in", "a", "one", 5);
  running.pipe("in", "a", "1", 6);
  EXPECT_THAT(running.sent, ElementsAre(sent_record{"dead", "a", "one", 5}, sent_record{"out", "a", "2", 6}));
}

/// Forwards each key's first record, and every 100 ms how many keys there are.
class first_of_each final : public record_processor<std::string, std::string> {
 public:
  void init() override {
    seen_ = store<std::string, std::int64_t>("seen");
    every(std::chrono::milliseconds(100), time_kind::stream, [this](std::int64_t now_ms) {
      std::int64_t keys = 0;
      seen_.for_each([&](const std::string&, std::int64_t) { ++keys; });
      forward("keys", std::to_string(keys), now_ms);
    });
  }
  void on_record(const record<std::string, std::string>& in) override {
    const std::int64_t count = seen_.get(in.key).value_or(0) + 1;
    seen_.put(in.key, count);
    if (count == 1) forward(in.key, in.value);
  }

 private:
  store_view<std::string, std::int64_t> seen_;
};

TEST(Streams, AProcessorOfOnesOwnHasStoresAndPunctuations) {
  builder flow({.watermarks = false});
  flow.add_store(make_key_value_store("seen"));
  flow.stream<std::string, std::string>("in").process<first_of_each>({"seen"}).to("out");
  one_task running(flow.graph());
  running.pipe("in", "a", "x", 5);
  running.pipe("in", "a", "y", 50);
  running.pipe("in", "b", "z", 250);
  EXPECT_THAT(running.sent, ElementsAre(sent_record{"out", "a", "x", 5}, sent_record{"out", "keys", "1", 5},
                                        sent_record{"out", "b", "z", 250}, sent_record{"out", "keys", "2", 250}));
}

TEST(Streams, BranchesTakeTheFirstConditionThatHolds) {
  builder flow;
  const auto [large, a, rest] = flow.stream<std::string, std::string>("in").branch(
      [](const std::string& value) { return value.size() > 1; },
      [](const std::string& key, const std::string&) { return key == "a"; }, otherwise);
  large.to("large");
  a.to("a");
  rest.to("rest");
  one_task running(flow.graph());
  running.pipe("in", "a", "xy", 1);
  running.pipe("in", "a", "x", 2);
  running.pipe("in", "b", "x", 3);
  EXPECT_THAT(running.sent, ElementsAre(sent_record{"large", "a", "xy", 1}, sent_record{"a", "a", "x", 2},
                                        sent_record{"rest", "b", "x", 3}));
}

TEST(Streams, TheDefaultBranchTakesNullValues) {
  builder flow;
  const auto [chosen, rest] = flow.stream<std::string, std::string>("in").branch(
      [](const std::string& key, const std::optional<std::string>&) { return key == "x"; }, otherwise);
  chosen.to("chosen");
  rest.to("rest");
  one_task running(flow.graph());
  running.pipe("in", "x", {}, 1);
  running.pipe("in", "y", {}, 2);
  EXPECT_THAT(running.sent, ElementsAre(sent_record{"chosen", "x", "-", 1}, sent_record{"rest", "y", "-", 2}));
}

}  // namespace
}  // namespace moldau::streams
