#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "tests/streams/sim/streams_world.hpp"

/// An application must not go on from its offsets with stores that lack committed rows.
namespace moldau::streams {
namespace {

using ::testing::HasSubstr;

/// The parameter is the processing guarantee. The key "k" has been counted once.
class LostChangelog : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    cluster_.create("in", 1);
    cluster_.create("out", 1);
    start(first_);
    cluster_.write("in", {{"k", "v"}});
    ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in"); }));
  }

  void start(simulated_instance& on) {
    builder flow;
    flow.stream<std::string, std::string>("in")
        .group_by_key()
        .count({.name = "s"})
        .to_stream()
        .map_values([](std::int64_t number) { return std::to_string(number); })
        .to("out");
    on.start(flow, cluster_.options({{"processing.guarantee", GetParam()}}));
  }
  void delete_changelog() { cluster_.get(cluster_.admin().delete_topics({"app-s-changelog"})); }
  /// Writes "k" again, and returns the instance's failure.
  std::string count_again(simulated_instance& on) {
    cluster_.write("in", {{"k", "v"}});
    EXPECT_TRUE(cluster_.await([&] { return on.has_ended() || cluster_.is_committed("in"); }));
    return on.has_ended() ? on.failure() : "it goes on";
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& first_ = cluster_.add_instance();
  simulated_instance& second_ = cluster_.add_instance();
};

TEST_P(LostChangelog, StopsEveryStartWithOrWithoutLocalState) {
  EXPECT_EQ(cluster_.close(first_), "");
  delete_changelog();
  for (simulated_instance* const each : {&first_, &second_}) {
    start(*each);
    EXPECT_THAT(count_again(*each), HasSubstr("app-s-changelog-0 ends at offset 0"));
  }
  EXPECT_EQ(cluster_.read("out").size(), 1);
}

TEST_P(LostChangelog, IsNoticedAfterARunThatChangedNoRow) {
  EXPECT_EQ(cluster_.close(first_), "");
  start(second_);
  cluster_.write("in", {{"k", std::nullopt}});
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in"); }));
  EXPECT_EQ(cluster_.close(second_), "");
  delete_changelog();
  start(second_);
  EXPECT_THAT(count_again(second_), HasSubstr("app-s-changelog-0 ends at offset 0"));
}

TEST_P(LostChangelog, StopsARunningTaskIfTheTopicIsCreatedAgain) {
  delete_changelog();
  cluster_.create("app-s-changelog", 1, {{"cleanup.policy", "compact"}});
  EXPECT_THAT(count_again(first_), HasSubstr("has lost rows"));
  EXPECT_EQ(cluster_.committed("in"), 1);
  // The row of the failed commit has made the new changelog as long as the old one.
  start(second_);
  EXPECT_THAT(count_again(second_), HasSubstr("was deleted or truncated during an earlier run"));
}

INSTANTIATE_TEST_SUITE_P(Guarantees, LostChangelog, ::testing::Values("at_least_once", "exactly_once_v2"),
                         [](const auto& info) { return std::string(info.param); });

}  // namespace
}  // namespace moldau::streams
