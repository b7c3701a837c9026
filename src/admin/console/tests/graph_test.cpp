#include "admin/console/graph.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/console/trends.hpp"

namespace moldau::console {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

/// A cluster whose topics have one partition.
class Pipeline : public ::testing::Test {
 protected:
  void set_end(const std::string& topic, count end) { raw_.topics[topic].partitions[partition_id(0)].end_offset = end; }
  void commit(const std::string& group, const std::string& topic, std::int64_t at, const std::string& member = "m") {
    raw_.groups[group].has_offsets = true;
    raw_.groups[group].state = member.empty() ? "Empty" : "Stable";
    raw_.groups[group].inputs[topic].partitions[partition_id(0)] = {.committed = at, .member = member};
  }
  void sample_at(std::int64_t seconds) {
    cluster_sample next = raw_;
    next.taken_ms = seconds * 1000;
    add_trends(next, last_);
    last_ = std::move(next);
  }
  [[nodiscard]] graph whole() const {
    return build_graph(last_, {nullptr, std::make_shared<connect_sample>(connectors_)});
  }

  static std::vector<std::string> edges_of(const graph& pipeline) {
    std::vector<std::string> out;
    for (const graph_edge& edge : pipeline.edges) {
      out.push_back(fmt::format("{} > {} rate {} lag {}{}", pipeline.nodes.at(edge.from).name,
                                pipeline.nodes.at(edge.to).name, edge.rate ? fmt::format("{}", *edge.rate) : "?",
                                edge.lag ? std::to_string(*edge.lag) : "?", edge.has_trouble ? " !" : ""));
    }
    return out;
  }

  cluster_sample raw_;
  cluster_sample last_;
  connect_sample connectors_;
};

TEST_F(Pipeline, JoinsConnectorsTopicsAndApplicationsWithRateAndLag) {
  connectors_ = {{.name = "in", .topics = {"orders"}},
                 {.name = "out", .group = "connect-out", .dead_letter_topic = "dead"}};
  for (const std::int64_t second : {1, 3}) {
    set_end("orders", 100 * second);
    set_end("app-sums-changelog", 10 * second);
    set_end("dead", second);
    set_end("idle", 5);
    commit("app", "orders", 40 * second);
    raw_.groups["app"].kind = group_kind::streams;
    commit("connect-out", "orders", 90 * second);
    sample_at(second);
  }
  const graph pipeline = whole();
  EXPECT_THAT(edges_of(pipeline), UnorderedElementsAre("in > orders rate 100 lag ?", "orders > out rate 90 lag 30",
                                                       "out > dead rate 1 lag ? !", "orders > app rate 40 lag 180",
                                                       "app > app-sums-changelog rate 10 lag ?"));
  EXPECT_EQ(pipeline.nodes.at("group:app").kind, "streams");
  EXPECT_EQ(pipeline.nodes.at("connector:1:out").kind, "sink");
  EXPECT_FALSE(pipeline.nodes.contains("group:connect-out"));
  EXPECT_EQ(pipeline.idle_topics, 1);
}

TEST_F(Pipeline, ShowsAViewWithItsInputsAndWithoutItsState) {
  connectors_ = {{.name = "totals", .class_name = "MaterializedView", .state = "RUNNING", .topics = {"sums"}}};
  for (const std::int64_t second : {1, 3}) {
    set_end("orders", 100 * second);
    set_end("sums", second);
    set_end("_moldau-view-sums-state", second);
    raw_.views["sums"].inputs["orders"].partitions[partition_id(0)].committed = 40 * second;
    sample_at(second);
  }
  EXPECT_THAT(edges_of(whole()), ElementsAre("orders > totals rate 40 lag 180", "totals > sums rate 1 lag ?"));
  EXPECT_EQ(whole().nodes.size(), 3);
  EXPECT_EQ(whole().nodes.at("connector:1:totals").kind, "view");
  EXPECT_EQ(whole().nodes.at("connector:1:totals").state, "LOADING");

  // The view hasn't seen this partition yet.
  raw_.topics["orders"].partitions[partition_id(1)] = {.start_offset = 0, .end_offset = 7};
  raw_.views["sums"].is_loaded = true;
  sample_at(5);
  EXPECT_EQ(whole().edges.front().lag, 187);
  EXPECT_EQ(whole().nodes.at("connector:1:totals").state, "RUNNING");
}

TEST_F(Pipeline, FocusFollowsTheFlowInBothDirectionsAndPrefersTheWorstLag) {
  connectors_ = {{.name = "in", .topics = {"orders"}}};
  for (const char* topic : {"orders", "sums", "idle"}) set_end(topic, 10);
  commit("app", "orders", 9);
  commit("audit", "orders", 1);
  commit("report", "sums", 10);
  raw_.groups["app"].outputs = {"sums"};
  sample_at(1);
  const auto around = [&](const std::string& id, std::size_t limit) {
    graph part = whole();
    focus_graph(part, last_, id, limit);
    std::string names;
    for (const auto& [key, node] : part.nodes) names += node.name + " ";
    return names + std::to_string(part.omitted_nodes);
  };
  EXPECT_EQ(around("group:app", 10), "in app report orders sums 0");
  EXPECT_EQ(around("topic:orders", 2), "audit orders 4");
  EXPECT_EQ(around("topic:idle", 10), "idle 0");
  EXPECT_EQ(around("group:gone", 10), "0");
}

TEST_F(Pipeline, ShowsUnknownNumbersAsUnknown) {
  connectors_ = {{.name = "a", .topics = {"t"}}};
  set_end("t", 10);
  commit("g", "t", 8);
  sample_at(1);
  EXPECT_THAT(edges_of(whole()), ElementsAre("a > t rate ? lag ?", "t > g rate ? lag 2"));
  set_end("t", std::nullopt);
  commit("g", "t", 0);
  sample_at(2);
  EXPECT_THAT(edges_of(whole()), ElementsAre("a > t rate ? lag ?", "t > g rate ? lag ?"));
  EXPECT_EQ(last_.groups.at("g").lag, std::nullopt);

  connectors_.push_back({.name = "b", .topics = {"t"}});
  for (const std::int64_t second : {3, 4}) {
    set_end("t", 10 * second);
    sample_at(second);
  }
  EXPECT_THAT(edges_of(whole()), ElementsAre("a > t rate ? lag ?", "b > t rate ? lag ?", "t > g rate 0 lag 40"));
  EXPECT_EQ(whole().nodes.at("topic:t").rate, 10);
}

TEST_F(Pipeline, MarksOnlyGroupsThatAreStuck) {
  const auto in_trouble = [&] {
    std::vector<std::string> out;
    for (const auto& [id, node] : whole().nodes) {
      if (!node.problems.empty()) out.push_back(node.name);
    }
    return out;
  };
  connectors_ = {{.name = "paused", .state = "PAUSED", .group = "connect-paused"}};
  for (const std::int64_t second : {1, 20, 100}) {
    set_end("busy", 100 * second);
    set_end("quiet", 50);
    commit("slow", "busy", second);
    commit("stuck", "busy", 0);
    commit("connect-paused", "busy", 0);
    commit("dead", "busy", 0, "");
    commit("retired", "quiet", 0, "");
    commit("before-a-marker", "quiet", 49);
    sample_at(second);
    if (second == 20) EXPECT_THAT(in_trouble(), ElementsAre("dead"));
  }
  EXPECT_THAT(in_trouble(), ElementsAre("dead", "stuck"));
}

TEST_F(Pipeline, LagCountsAllRecordsWithoutACommitAndLeavesOutDeletedOnes) {
  for (const std::int64_t second : {1, 2, 100}) {
    set_end("t", 10);
    commit("g", "t", 10);
    raw_.topics["t"].partitions[partition_id(1)] = {.start_offset = 0, .end_offset = 500 + second};
    raw_.groups["g"].inputs["t"].partitions[partition_id(1)].member = "m";
    raw_.topics["purged"].partitions[partition_id(0)] = {.start_offset = 1000, .end_offset = 1000};
    commit("h", "purged", 10);
    sample_at(second);
    EXPECT_EQ(last_.groups["g"].lag, 500 + second);
    EXPECT_EQ(last_.groups["g"].problems.empty(), second < 100);
  }
  EXPECT_EQ(last_.groups["h"].lag, 0);
  EXPECT_THAT(last_.groups["h"].problems, ElementsAre());
}

TEST_F(Pipeline, AResetIsNoRateButConsumersWithoutMembershipHaveOne) {
  for (const std::int64_t second : {1, 2, 3}) {
    set_end("t", 1000);
    commit("reset", "t", second == 1 ? 0 : 1000, "");
    commit("assigning", "t", 10 * second, "");
    sample_at(second);
    if (second > 1) EXPECT_EQ(last_.groups["reset"].rate, 0);
  }
  EXPECT_GT(last_.groups["assigning"].rate, 0);
}

TEST_F(Pipeline, AViewWhoseInputViewWasDeletedHasAProblem) {
  connectors_ = {{.name = "top", .class_name = "MaterializedView", .state = "RUNNING", .topics = {"top"}},
                 {.name = "base", .class_name = "MaterializedView", .state = "RUNNING", .topics = {"base"}}};
  raw_.views["top"] = {.inputs = {{"base", {}}}, .input_views = {"base"}};
  sample_at(1);
  const auto problems = [&] {
    return build_graph(last_, {std::make_shared<connect_sample>(connectors_)}).nodes.at("connector:0:top").problems;
  };
  EXPECT_THAT(problems(), ElementsAre());
  connectors_.pop_back();
  EXPECT_THAT(problems(), ElementsAre(::testing::HasSubstr("the view 'base'")));
  // The workers that don't respond may run it.
  EXPECT_THAT(whole().nodes.at("connector:1:top").problems, ElementsAre());
}

TEST_F(Pipeline, KeepsTroubleWhenItIsNarrowed) {
  for (int i = 0; i < 100; ++i) {
    set_end(fmt::format("t{:02}", i), 1);
    commit(fmt::format("g{:02}", i), fmt::format("t{:02}", i), 1);
  }
  raw_.topics["t99"].problems = {"offline"};
  sample_at(1);
  graph pipeline = whole();
  narrow_graph(pipeline, "", 4);
  EXPECT_THAT(edges_of(pipeline), ElementsAre("t00 > g00 rate ? lag 0", "t99 > g99 rate ? lag 0"));
  EXPECT_EQ(pipeline.omitted_nodes, 196);
  pipeline = whole();
  narrow_graph(pipeline, "G42", 4);
  EXPECT_THAT(edges_of(pipeline), ElementsAre("t42 > g42 rate ? lag 0"));
  EXPECT_EQ(pipeline.omitted_nodes, 0);
}

TEST_F(Pipeline, GivesInternalTopicsAndTransactionsToTheRightApplication) {
  for (const char* name : {"app", "app-two"}) raw_.groups[name] = {.kind = group_kind::streams, .state = "Stable"};
  raw_.groups["plain"].state = "Stable";
  for (const char* name : {"app-x-changelog", "app-two-x-repartition", "plain-x-changelog", "app-output"})
    set_end(name, 0);
  sample_at(1);
  EXPECT_THAT(last_.groups["app"].outputs, ElementsAre("app-x-changelog"));
  EXPECT_THAT(last_.groups["app-two"].outputs, ElementsAre("app-two-x-repartition"));
  EXPECT_THAT(last_.groups["plain"].outputs, ElementsAre());
  EXPECT_EQ(find_transaction_owner(last_, "app-two-0b6e4a52-7c1d-4f0e-9a55-3d2f8e1c6b70-12"), &last_.groups["app-two"]);
  EXPECT_EQ(find_transaction_owner(last_, "app-q1w2e3r4-5y6u7i8o9p0aA-1"), &last_.groups["app"]);
  for (const char* id : {"app-service-1", "app", "", "7", "-1"})
    EXPECT_EQ(find_transaction_owner(last_, id), nullptr) << id;
}

TEST_F(Pipeline, BoundsTheLagHistoryAndMarksGaps) {
  set_end("t", 10);
  commit("g", "t", 3);
  sample_at(1);
  lag_history history;
  for (int time_ms = 0; time_ms < 2000; ++time_ms) history.add(last_, time_ms);
  history.add_gap(2000);
  const auto points = history.of("g");
  ASSERT_EQ(points.size(), 1800);
  EXPECT_EQ(points.front().lag, 7);
  EXPECT_EQ(points.back().lag, std::nullopt);
  history.add({.warnings = {"a coordinator is down"}}, 2001);
  EXPECT_EQ(history.of("g").size(), 1800);
  history.add({}, 2002);
  EXPECT_TRUE(history.of("g").empty());
}

}  // namespace
}  // namespace moldau::console
