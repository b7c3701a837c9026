#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "moldau/streams/builder.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {
namespace {

/// Counts what `orders` and `payments` say, together.
std::shared_ptr<topology> two_inputs() {
  builder flow({.watermarks = false});
  const auto orders = flow.stream<std::string, std::string>("orders");
  const auto payments = flow.stream<std::string, std::string>("payments");
  static_cast<void>(
      orders.merge(payments).select_key([](const std::string& v) { return v; }).group_by_key().count({.name = "both"}));
  flow.graph()->copartition({orders.position().node, payments.position().node});
  return flow.graph();
}

TEST(Plan, InternalTopicsFollowTheLargestInput) {
  const auto plan = plan_application(two_inputs(), "app", {{"orders", 4}, {"payments", 4}});
  ASSERT_TRUE(plan) << plan.error().message;
  EXPECT_EQ(plan->task_counts, (std::vector<std::int32_t>{4, 4}));
  ASSERT_EQ(plan->internal_topics.size(), 2);
  EXPECT_EQ(plan->internal_topics[0].name, "app-both-repartition");
  EXPECT_EQ(plan->internal_topics[0].partitions, 4);
  EXPECT_EQ(plan->internal_topics[0].settings.at("retention.ms"), "-1");
  EXPECT_EQ(plan->internal_topics[1].name, "app-both-changelog");
  EXPECT_EQ(plan->internal_topics[1].settings, (std::map<std::string, std::string>{{"cleanup.policy", "compact"}}));
}

TEST(Plan, ASubTopologyMayReadATopicThatItWrites) {
  builder flow({.watermarks = false});
  const auto in = flow.stream<std::string, std::string>("in");
  in.select_key([](const std::string& v) { return v; }).repartition("again").merge(in).to("out");
  const auto plan = plan_application(flow.graph(), "app", {{"in", 4}});
  ASSERT_TRUE(plan) << plan.error().message;
  EXPECT_EQ(plan->internal_topics.at(0).partitions, 4);
}

TEST(Plan, JoinedTopicsWithDifferentNumbersOfPartitionsAreRefused) {
  const auto plan = plan_application(two_inputs(), "app", {{"orders", 4}, {"payments", 3}});
  ASSERT_FALSE(plan);
  EXPECT_EQ(plan.error().message,
            "topics that are joined need the same number of partitions, but orders has 4, payments has 3: put "
            "repartition() behind one of them");
}

TEST(Plan, OptimizedStepsShareOneTopicAndTablesNeedNoChangelog) {
  builder flow({.watermarks = false});
  const auto words = flow.stream<std::string, std::string>("lines").select_key([](const std::string& v) { return v; });
  static_cast<void>(words.group_by_key().count({.name = "first"}));
  static_cast<void>(words.group_by_key().count({.name = "second"}));
  static_cast<void>(flow.table<std::string, std::string>("users", {.name = "users"}));
  flow.optimize();
  const auto plan = plan_application(flow.graph(), "app", {{"lines", 1}, {"users", 1}});
  ASSERT_TRUE(plan) << plan.error().message;
  std::vector<std::string> names;
  for (const planned_topic& topic : plan->internal_topics) names.push_back(topic.name);
  EXPECT_THAT(names,
              ::testing::UnorderedElementsAre("app-first-repartition", "app-first-changelog", "app-second-changelog"));
}

}  // namespace
}  // namespace moldau::streams
