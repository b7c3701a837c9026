#include "moldau/streams_testing/topology_driver.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace moldau::streams_testing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using counted = typed_record<std::string, std::int64_t>;
using text_record = typed_record<std::string, std::string>;

TEST(TopologyDriver, RunsPartsThatATopicConnects) {
  streams::builder flow;
  flow.stream<std::string, std::string>("words")
      .group_by([](const std::string& word) { return word; })
      .count({.name = "counts"})
      .to_stream()
      .to("counts");
  topology_driver driver(flow);
  driver.send<std::string, std::string>("words", "", "moldau", 5);
  driver.send<std::string, std::string>("words", "", "elbe", 6);
  driver.send<std::string, std::string>("words", "", "moldau", 3);
  EXPECT_THAT((driver.take<std::string, std::int64_t>("counts")),
              ElementsAre(counted{"moldau", 1, 5}, counted{"elbe", 1, 6}, counted{"moldau", 2, 5}));
  EXPECT_THAT((driver.take<std::string, std::int64_t>("counts")), IsEmpty());
  EXPECT_THAT((driver.rows<std::string, std::int64_t>("counts")),
              ElementsAre(counted{"elbe", 1, 6}, counted{"moldau", 2, 5}));
  EXPECT_THAT(driver.topics(), ElementsAre("counts", "test-counts-changelog", "test-counts-repartition"));
  EXPECT_EQ(driver.take_bytes("test-counts-changelog").size(), 3U);
}

TEST(TopologyDriver, WarnsOnceOfADroppedRecordAndOfAMisspeltTopic) {
  streams::builder flow;
  flow.stream<std::string, std::int64_t>("in").group_by_key().count().to_stream().to("counts");
  topology_driver driver(flow);
  ::testing::internal::CaptureStderr();
  for (int i = 0; i < 2; ++i) {
    driver.send_bytes("in", {.key = {}, .value = std::string(8, '1'), .timestamp_ms = 1});
    EXPECT_THAT(driver.take_bytes("counts"), IsEmpty());
    EXPECT_THAT(driver.take_bytes("cuonts"), IsEmpty());
  }
  EXPECT_THAT(::testing::internal::GetCapturedStderr(),
              ::testing::MatchesRegex("[^\n]*dropped a record: its key[^\n]*\n[^\n]*doesn't write the topic cuonts\n"));
  driver.send("in", "k", std::int64_t{5}, 2);
  EXPECT_THAT((driver.take<std::string, std::int64_t>("counts")), ElementsAre(counted{"k", 1, 2}));
}

TEST(TopologyDriver, ThrowsWhatWouldStopTheApplication) {
  streams::builder flow;
  flow.stream<std::string, std::int64_t>("numbers").to("out");
  topology_driver driver(flow);
  EXPECT_THROW((driver.send<std::string, std::string>("numbers", "a", "no number", 5)), std::runtime_error);
  EXPECT_THROW((driver.send<std::string, std::string>("others", "a", "", 5)), std::invalid_argument);
  EXPECT_THROW(topology_driver{streams::builder()}, std::invalid_argument);
}

TEST(TopologyDriver, SendsRefusedRecordsToTheDeadLetterTopic) {
  streams::builder flow;
  flow.stream<std::string, std::int64_t>("numbers").to("out");
  topology_driver driver(
      flow, {.on_error = [](const auto&) { return streams::on_error::dead_letter; }, .dead_letter_topic = "dead"});
  driver.send<std::string, std::string>("numbers", "a", "no number", 5);
  EXPECT_THAT((driver.take<std::string, std::string>("dead")), ElementsAre(text_record{"a", "no number", 5}));
}

TEST(TopologyDriver, RestoresStoresFromTheirChangelogs) {
  streams::builder flow;
  const auto names = flow.global_table<std::string, std::string>("names", {.name = "names"});
  flow.stream<std::string, std::string>("words")
      .group_by_key()
      .count({.name = "counts"})
      .to_stream()
      .join(
          names, [](const std::string& key, std::int64_t) { return key; },
          [](std::int64_t count, const std::string& name) { return name + std::to_string(count); })
      .to("out");
  topology_driver driver(flow);
  driver.send<std::string, std::string>("names", "a", "Anna ", 1);
  driver.send<std::string, std::string>("words", "a", "", 2);
  static_cast<void>(driver.take_bytes("test-counts-changelog"));
  driver.restart();
  driver.send<std::string, std::string>("words", "a", "", 3);
  EXPECT_THAT((driver.take<std::string, std::string>("out")),
              ElementsAre(text_record{"a", "Anna 1", 2}, text_record{"a", "Anna 2", 3}));
}

TEST(TopologyDriver, MovesTheWallClockForPunctuations) {
  struct ticker final : streams::processor {
    void init() override {
      here().schedule(std::chrono::seconds(1), streams::time_kind::wall_clock, [this](std::int64_t now_ms) {
        const std::string text = "tick";
        forward({.key = &text, .value = &text, .timestamp_ms = now_ms});
      });
    }
    void process(const streams::untyped_record&) override {}
  };
  streams::builder flow;
  const auto in = flow.stream<std::string, std::string>("in");
  flow.graph()->add_processor("ticker", [] { return std::make_unique<ticker>(); }, {in.position().node});
  flow.graph()->add_sink(
      "sink", {.topic = "out", .key = streams::make_serde<std::string>(), .value = streams::make_serde<std::string>()},
      {"ticker"});
  topology_driver driver(flow, {.start_ms = 10'000});
  driver.advance_wall_clock(std::chrono::milliseconds(999));
  EXPECT_THAT((driver.take<std::string, std::string>("out")), IsEmpty());
  driver.advance_wall_clock(std::chrono::milliseconds(2'001));
  EXPECT_THAT((driver.take<std::string, std::string>("out")), ElementsAre(text_record{"tick", "tick", 13'000}));
}

}  // namespace
}  // namespace moldau::streams_testing
