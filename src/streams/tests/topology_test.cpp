#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "moldau/streams/builder.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {
namespace {
namespace topologies {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using text = std::string;

template <typename T>
std::string error_of(const result<T>& outcome) {
  return outcome ? "" : outcome.error().message;
}

TEST(Mermaid, ShowsSubTopologiesTopicsAndStores) {
  builder flow;
  flow.stream_matching<text, text>("in.*", {.step = "read"})
      .repartition("again")
      .group_by_key()
      .count({.name = "my_counts", .step = "count"})
      .to_stream("changes")
      .to_topic_of([](const text& key, std::int64_t) { return key; }, "write");
  EXPECT_EQ(flow.mermaid(), R"text(flowchart TB
  subgraph g0["Sub-topology 0"]
    n0("read")
    n1("again-repartition-filter")
    n2("again-repartition-sink")
  end
  subgraph g1["Sub-topology 1"]
    n3("again-repartition-source")
    n4("count")
    n5("changes")
    n6("write")
  end
  pn0[["in#46;#42;"]]
  t0["again-repartition"]
  s0[("my_counts")]
  pn6[["a topic for each record"]]
  pn0 --> n0
  n0 --> n1
  n1 --> n2
  n2 --> t0
  t0 --> n3
  n3 --> n4
  n4 --> n5
  n4 -.- s0
  n5 --> n6
  n6 --> pn6
)text");
}

TEST(Mermaid, NamesStayText) {
  builder flow;
  flow.stream<text, text>("_a_", {.step = "\"]\nend <b>`é` #1; %%"}).to("www.b.c", "direction LR");
  EXPECT_THAT(flow.mermaid(), HasSubstr("n0(\"#34;#93;#10;end#32;#60;b#62;#96;é#96;#32;#35;1#59;#32;#37;#37;\")\n"));
  EXPECT_THAT(flow.mermaid(), HasSubstr("n1(\"direction#32;LR\")\n"));
  EXPECT_THAT(flow.mermaid(), HasSubstr("t0[\"#95;a#95;\"]\n  t1[\"www#46;b.c\"]\n"));
}

TEST(TopicPatterns, ThePlanCountsMatchingTopicsButNeverInternalOnes) {
  builder flow;
  static_cast<void>(flow.stream_matching<text, text>(".*[^x]").repartition("r").group_by_key().count({.name = "s"}));
  const auto plan = plan_application(
      flow.graph(), "app",
      {{"a", 2}, {"b", 3}, {"x", 7}, {"__consumer_offsets", 50}, {"app-s-changelog", 8}, {"app-r-repartition", 9}});
  ASSERT_TRUE(plan) << plan.error().message;
  EXPECT_THAT(plan->task_counts, ElementsAre(3, 3));
  EXPECT_EQ(plan->input_of("a").value().partitions, 2);
  EXPECT_EQ(plan->input_of("newer").value().partitions, 0);
  EXPECT_EQ(plan->input_of("app-r-repartition").value().subtopology, 1);
  for (const char* topic : {"x", "__consumer_offsets", "app-s-changelog"}) EXPECT_FALSE(plan->input_of(topic)) << topic;
  EXPECT_THAT(error_of(plan_application(flow.graph(), "app", {{"x", 1}})), HasSubstr("no topic matches the pattern"));
}

TEST(TopicPatterns, ATopicHasOnlyOneSource) {
  builder flow;
  flow.stream_matching<text, text>("a.*").to("out");
  flow.stream_matching<text, text>(".*z").to("out");
  EXPECT_THAT(plan_application(flow.graph(), "app", {}).value().task_counts, ElementsAre(0, 0));
  EXPECT_THAT(error_of(plan_application(flow.graph(), "app", {{"az", 1}})),
              HasSubstr("topic az matches both the patterns a.* and .*z"));
  flow.stream<text, text>("ab", {.step = "named"}).to("out");
  flow.stream_matching<text, text>("(").to("out");
  EXPECT_THAT(error_of(flow.graph()->check()), HasSubstr("topic ab is read by named and also matches the pattern a.*"));
  EXPECT_THAT(error_of(flow.graph()->check()), HasSubstr("'(' isn't a regular expression"));
}

TEST(Cogroup, NeedsTopicsWithEquallyManyPartitions) {
  builder flow({.watermarks = false});
  const auto add = [](text& sum, const text& value) { sum += value; };
  const auto left = flow.stream<text, text>("left").group_by_key();
  static_cast<void>(
      left.cogroup<text>(add).cogroup(flow.stream<text, text>("right").group_by_key(), add).aggregate(""));
  EXPECT_THAT(error_of(plan_application(flow.graph(), "app", {{"left", 2}, {"right", 3}})),
              HasSubstr("left has 2, right has 3"));
}

}  // namespace topologies
}  // namespace
}  // namespace moldau::streams
