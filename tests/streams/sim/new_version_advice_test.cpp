// A new version of a program inherits the open windows and the waiting records of the last one.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <utility>

#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {
namespace new_version_advice {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;
using text = std::string;

constexpr const char* unsent_results = "store s no longer holds its results back";
constexpr const char* earlier_version = "If an earlier version of the program wrote it";

enum class results : std::uint8_t { each_update, on_close, suppressed };

builder count_in_windows(results kind) {
  builder flow;
  auto windows = flow.stream<text, text>("in").group_by_key().windowed(tumbling(1h).grace(0s));
  const auto counts = (kind == results::on_close ? windows.emit_on_close() : windows).count({.name = "s"});
  (kind == results::suppressed ? counts.suppress(until_window_closes()) : counts)
      .to_stream()
      .map([](const windowed<text>& of, std::int64_t) { return std::pair(of.key, of.key); })
      .to("out");
  return flow;
}

class NewVersionAdvice : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"in", "out"}) cluster_.create(topic, 1);
  }
  /// Returns the failure, if any.
  text run(const builder& flow) {
    app_.start(flow, cluster_.exactly_once_options());
    cluster_.write("in", {{"k", "v"}});
    cluster_.live(30s);
    return app_.has_ended() ? app_.failure() : cluster_.close(app_);
  }
  void expect_warning_only_after_removal(results kind) {
    for (int i = 0; i < 2; ++i) ASSERT_EQ(run(count_in_windows(kind)), "");
    EXPECT_FALSE(app_.has_warned(unsent_results));
    ASSERT_EQ(run(count_in_windows(results::each_update)), "");
    EXPECT_TRUE(app_.has_warned(unsent_results));
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& app_ = cluster_.add_instance();
};

TEST_F(NewVersionAdvice, NamesTheOpenWindowsOfARemovedEmitOnClose) {
  expect_warning_only_after_removal(results::on_close);
}

TEST_F(NewVersionAdvice, NamesTheOpenWindowsOfARemovedSuppress) {
  expect_warning_only_after_removal(results::suppressed);
}

TEST_F(NewVersionAdvice, ExplainsAFailureOnlyBehindARepartitionTopic) {
  const auto failing = [](bool is_repartitioned) {
    builder flow;
    const auto in = flow.stream<text, text>("in");
    (is_repartitioned ? in.repartition() : in).for_each([](const text&) { throw std::runtime_error("no such field"); });
    return flow;
  };
  EXPECT_THAT(run(failing(false)), ::testing::AllOf(HasSubstr("no such field"), Not(HasSubstr(earlier_version))));
  EXPECT_THAT(run(failing(true)), HasSubstr(earlier_version));
}

}  // namespace new_version_advice
}  // namespace
}  // namespace moldau::streams
