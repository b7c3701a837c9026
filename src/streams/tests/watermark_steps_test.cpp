#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "streams/tests/one_task.hpp"

/// One watermark may make any number of results due. They leave in steps, so that commits can come in between.
namespace moldau::streams {
namespace {
namespace watermark_steps {

using namespace std::chrono_literals;
using text = std::string;

stream<text, text> two_inputs(builder& flow) {
  const auto in = flow.stream<text, text>("in");
  return in.merge(flow.stream<text, text>("slow"));
}

void expect_one_result_for_each_step(builder& flow) {
  flow.use_watermarks();
  one_task task(flow.graph());
  task.running().find_input("slow")->mark.hold_at(-1);
  task.running().update_watermarks();
  for (const std::int64_t time_ms : {0, 10, 20, 1'000}) task.pipe("in", "k", "v", time_ms);
  task.running().find_input("slow")->mark = {.limit_ms = 1'000, .live_limit_ms = -1};
  task.running().update_watermarks();
  for (std::size_t results = 1; results <= 3; ++results) {
    EXPECT_TRUE(task.running().announce_watermark());
    EXPECT_EQ(task.sent.size(), results);
  }
  EXPECT_FALSE(task.running().announce_watermark());
  EXPECT_EQ(task.sent.size(), 3);
}

TEST(WatermarkSteps, CloseOneWindowEach) {
  builder flow({.watermarks = false});
  two_inputs(flow).group_by_key().windowed(tumbling(10ms)).emit_on_close().count().to_stream().to("out");
  expect_one_result_for_each_step(flow);
}

TEST(WatermarkSteps, ReleaseOneSuppressedWindowEach) {
  builder flow({.watermarks = false});
  const auto counts = two_inputs(flow).group_by_key().windowed(tumbling(10ms)).count();
  counts.suppress(until_window_closes()).to_stream().to("out");
  expect_one_result_for_each_step(flow);
}

TEST(WatermarkSteps, ReleaseOneUnmatchedRecordEach) {
  builder flow({.watermarks = false});
  two_inputs(flow)
      .left_join(
          flow.stream<text, text>("other"), [](const text& left, const text*) { return left; }, within(5ms))
      .to("out");
  expect_one_result_for_each_step(flow);
}

}  // namespace watermark_steps
}  // namespace
}  // namespace moldau::streams
