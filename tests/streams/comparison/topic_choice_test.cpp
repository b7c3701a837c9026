#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "moldau/streams_testing/topology_driver.hpp"

namespace moldau::streams {
namespace {
namespace topic_choice {

using streams_testing::topology_driver;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(TopicPerRecord, ARecordWithoutAValidTopicGoesToTheWriteHandler) {
  builder flow({.watermarks = false});
  flow.stream<std::string, std::string>("in").to_topic_of([](const std::string& value) {
    if (value == "throw") throw std::runtime_error("no idea");
    return value;
  });
  std::vector<std::string> errors;
  topology_driver driver(flow, {.on_error = [&](const failed_record& record) {
                           EXPECT_EQ(record.at, failed_step::write);
                           errors.push_back(record.why.message);
                           return on_error::skip;
                         }});
  for (const char* value : {"good", "", "a b", "throw"}) driver.send<std::string, std::string>("in", "k", value, 1);
  driver.send_bytes("in", {.key = "k", .value = std::nullopt, .timestamp_ms = 1});
  EXPECT_THAT(driver.topics(), ElementsAre("good"));
  EXPECT_THAT(errors, ElementsAre(HasSubstr("the empty string is not allowed"), HasSubstr("'a b' contains"),
                                  "no topic for the record: no idea", HasSubstr("its value is null")));
}

TEST(TopicPerRecord, AFunctionThatTakesAnOptionalRoutesNullValues) {
  builder flow({.watermarks = false});
  flow.stream<std::string, std::string>("in").to_topic_of(
      [](const std::optional<std::string>& value) { return value ? std::string_view(*value) : "deleted"; },
      serde<std::string>{}, serde<std::string>{});
  topology_driver driver(flow);
  driver.send<std::string, std::string>("in", "k", "a-topic-with-a-rather-long-name", 1);
  driver.send_bytes("in", {.key = "k", .value = std::nullopt, .timestamp_ms = 1});
  EXPECT_THAT(driver.topics(), ElementsAre("a-topic-with-a-rather-long-name", "deleted"));
}

}  // namespace topic_choice
}  // namespace
}  // namespace moldau::streams
