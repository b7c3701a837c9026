#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "moldau/streams_testing/topology_driver.hpp"

namespace moldau::streams {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using text_result = streams_testing::typed_record<std::string, std::string>;

TEST(StreamsRestart, KeepsRecordsThatWaitForAPartner) {
  builder flow({.watermarks = false});
  const auto orders = flow.stream<std::string, std::string>("orders");
  orders
      .left_join(
          flow.stream<std::string, std::string>("payments"),
          [](const std::string& order, const std::string* payment) {
            return order + (payment == nullptr ? " unpaid" : " paid by " + *payment);
          },
          within(milliseconds(100)))
      .to("out");
  streams_testing::topology_driver driver(flow);
  const auto send = [&](const char* topic, const char* key, const char* value, std::int64_t time_ms) {
    driver.send<std::string, std::string>(topic, key, value, time_ms);
  };
  send("orders", "a", "tea", 10);
  send("orders", "b", "ink", 20);
  driver.restart();
  send("payments", "b", "card", 50);
  EXPECT_THAT((driver.take<std::string, std::string>("out")), ElementsAre(text_result{"b", "ink paid by card", 50}));
  driver.restart();
  send("payments", "c", "card", 111);
  EXPECT_THAT((driver.take<std::string, std::string>("out")), ElementsAre(text_result{"a", "tea unpaid", 10}));
}

TEST(StreamsRestart, KeepsResultsThatWaitForTheirWindowToClose) {
  using count_result = streams_testing::typed_record<windowed<std::string>, std::int64_t>;
  builder flow({.watermarks = false});
  flow.stream<std::string, std::string>("clicks")
      .group_by_key()
      .windowed(tumbling(milliseconds(100)))
      .count()
      .suppress(until_window_closes())
      .to_stream()
      .to("out");
  streams_testing::topology_driver driver(flow);
  const serde<windowed<std::string>> keys{.size_ms = 100};
  driver.send<std::string, std::string>("clicks", "a", "", 10);
  driver.send<std::string, std::string>("clicks", "a", "", 20);
  driver.restart();
  EXPECT_THAT((driver.take<windowed<std::string>, std::int64_t>("out", keys)), IsEmpty());
  driver.send<std::string, std::string>("clicks", "b", "", 100);
  EXPECT_THAT((driver.take<windowed<std::string>, std::int64_t>("out", keys)),
              ElementsAre(count_result{{"a", 0, 100}, 2, 20}));
}

TEST(StreamsRestart, KeepsClosedWindowsClosed) {
  builder flow({.watermarks = false});
  const auto clicks = flow.stream<std::string, std::string>("clicks").group_by_key();
  clicks.windowed(tumbling(milliseconds(100))).count().to_stream().to("out");
  clicks.windowed(sliding(milliseconds(100))).count().to_stream().to("out");
  clicks.windowed(sessions(milliseconds(100))).count().to_stream().to("out");
  streams_testing::topology_driver driver(flow);
  driver.send<std::string, std::string>("clicks", "a", "", 1'000);
  driver.send<std::string, std::string>("clicks", "a", "", 9'000);
  EXPECT_EQ(driver.take_bytes("out").size(), 6);
  driver.restart();
  driver.restart();
  driver.send<std::string, std::string>("clicks", "a", "", 1'010);
  EXPECT_THAT(driver.take_bytes("out"), IsEmpty());
}

}  // namespace
}  // namespace moldau::streams
