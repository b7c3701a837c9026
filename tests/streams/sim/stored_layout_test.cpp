// A step that has a name, or follows one, keeps its state when an earlier step is added. An application goes on with
// the stores and topics that it has.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "streams/topology/former_layout.hpp"
#include "streams/topology/step_names.hpp"
#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {
namespace stored_layouts {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using text = std::string;
using add_steps = void (*)(builder&, const stream<text, text>&);

text same(const text& value) {
  return value;
}

void suppress_counts(builder&, const stream<text, text>& in) {
  in.group_by(same)
      .windowed(tumbling(1s).grace(0s))
      .count({.name = "counts"})
      .suppress(until_window_closes())
      .to_stream()
      .map([](const windowed<text>& of, std::int64_t) { return std::pair(of.key, of.key); })
      .to("out");
}

void join_with_step_name(builder& flow, const stream<text, text>& in) {
  const auto keep_left = [](const text& left, const text*) { return left; };
  in.left_join(flow.stream<text, text>("other"), keep_left, within(1s).grace(0s), {.step = "j"}).to("out");
}

void join_with_store_name(builder& flow, const stream<text, text>& in) {
  const auto other = flow.stream<text, text>("other").select_key(same);
  in.select_key(same).join(other, std::plus<text>(), within(1s).grace(0s), {.store = "j"}).to("out");
}

void join_table_twice(builder& flow, const stream<text, text>& in) {
  const auto other = flow.table<text, text>("other", {.name = "other"});
  const auto rekeyed = in.select_key(same);
  for (int i = 0; i < 2; ++i) rekeyed.join(other, std::plus<text>()).to("out");
}

void join_by_foreign_key(builder& flow, const stream<text, text>& in) {
  in.select_key(same)
      .to_table({.name = "rows"})
      .join(flow.table<text, text>("other", {.name = "other"}), same, std::plus<text>(), {.name = "joined"})
      .to_stream()
      .to("out");
}

void join_streams_directly(builder& flow, const stream<text, text>& in) {
  in.join(flow.stream<text, text>("other"), std::plus<text>(), within(1h).grace(0s)).to("out");
}

/// The first count gets a repartition topic, whose nodes move the numbers of the second.
void count_several_topics(builder& flow, const stream<text, text>& in) {
  const auto several = flow.stream<text, text>(std::vector<text>{"other", "third"});
  static_cast<void>(several.group_by_key().count());
  in.group_by(same)
      .windowed(tumbling(24h).grace(0s))
      .reduce(std::plus<text>())
      .to_stream()
      .select_key([](const windowed<text>& of, const text&) { return of.key; })
      .to("out");
}

builder build(add_steps steps, const builder_options& options, bool has_filter) {
  builder flow(options);
  const auto in = flow.stream<text, text>("in");
  steps(flow, has_filter ? in.filter([](const text&) { return true; }) : in);
  return flow;
}

/// With the stores and topics that Kafka Streams has, as applications had by default up to release 0.8.
builder build_with_former_layout(add_steps steps) {
  builder flow = build(steps, {.watermarks = false}, false);
  use_numbered_names(*flow.graph(), is_generated_name);
  return flow;
}

std::set<text> stores_and_topics_of(const builder& flow) {
  EXPECT_TRUE(flow.graph()->check());
  std::set<text> out;
  for (const auto& [name, store] : flow.graph()->parts().stores) out.insert(name);
  for (const auto& [name, topic] : flow.graph()->parts().internal_topics) out.insert(name);
  return out;
}

class DerivedNames : public ::testing::TestWithParam<add_steps> {};

TEST_P(DerivedNames, StayWhenAFilterIsAdded) {
  EXPECT_EQ(stores_and_topics_of(build(GetParam(), {}, false)), stores_and_topics_of(build(GetParam(), {}, true)));
}

INSTANTIATE_TEST_SUITE_P(Steps, DerivedNames,
                         ::testing::Values(suppress_counts, join_with_step_name, join_with_store_name, join_table_twice,
                                           join_by_foreign_key));

/// One application, whose versions each get one record in every input.
class application_history {
 public:
  application_history() {
    for (const char* topic : {"in", "other", "third", "out"}) cluster_.create(topic, 2);
  }
  /// Returns why the version has failed, or nothing.
  text run(const builder& flow) {
    app_.start(flow, cluster_.exactly_once_options());
    cluster_.live(3s);
    for (const char* topic : {"other", "third", "in"}) cluster_.write(topic, {{"k", "k"}});
    cluster_.live(12s);
    return app_.has_ended() ? app_.failure() : cluster_.close(app_);
  }
  /// Without the changelogs that only watermarks need.
  std::set<text> topics() {
    std::set<text> out;
    for (const client::listed_topic& each : cluster_.get(cluster_.admin().list_topics())) {
      if (!each.name.contains("-waiting-records-") && !each.name.contains("-replaced-rows-")) out.insert(each.name);
    }
    return out;
  }
  std::vector<text> results() {
    std::vector<text> out;
    for (const text_record& each : cluster_.read("out")) out.push_back(each.key + "=" + each.value.value_or("null"));
    return out;
  }
  [[nodiscard]] bool has_warned(std::string_view words) const { return app_.has_warned(words); }

 private:
  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& app_ = cluster_.add_instance();
};

class StoredLayout : public ::testing::TestWithParam<add_steps> {};

TEST_P(StoredLayout, AnApplicationGoesOnWithItsStoresAndTopics) {
  std::vector<text> expected;
  {
    application_history unchanged;
    for (int i = 0; i < 3; ++i) ASSERT_EQ(unchanged.run(build_with_former_layout(GetParam())), "");
    expected = unchanged.results();
  }
  application_history upgraded;
  ASSERT_EQ(upgraded.run(build_with_former_layout(GetParam())), "");
  const std::set<text> topics = upgraded.topics();
  for (int i = 0; i < 2; ++i) ASSERT_EQ(upgraded.run(build(GetParam(), {}, false)), "");
  EXPECT_EQ(upgraded.topics(), topics);
  EXPECT_THAT(expected, ::testing::Not(::testing::IsEmpty()));
  EXPECT_EQ(upgraded.results(), expected);
  EXPECT_FALSE(upgraded.has_warned("is new"));
}

INSTANTIATE_TEST_SUITE_P(Steps, StoredLayout,
                         ::testing::Values(suppress_counts, join_with_step_name, join_with_store_name, join_table_twice,
                                           join_by_foreign_key, join_streams_directly, count_several_topics));

TEST(ChangedLayout, AStepBeforeANumberedStoreIsRefused) {
  application_history app;
  ASSERT_EQ(app.run(build_with_former_layout(join_with_step_name)), "");
  EXPECT_THAT(app.run(build(join_with_step_name, {}, true)), HasSubstr("its rows would be lost"));
}

TEST(ChangedLayout, AJoinThatIsAddedToANewApplicationGetsItsRepartitionTopics) {
  application_history app;
  ASSERT_EQ(app.run(build([](builder&, const stream<text, text>& in) { in.to("out"); }, {}, false)), "");
  ASSERT_EQ(app.run(build(join_streams_directly, {}, false)), "");
  EXPECT_THAT(app.topics(), ::testing::IsSupersetOf({"app-in-input-repartition", "app-other-input-repartition"}));
}

TEST(DerivedName, ASecondStepWithTheSameNameKeepsItsNumber) {
  builder flow;
  const auto other = flow.table<text, text>("other", {.name = "other"});
  for (int i = 0; i < 2; ++i) flow.stream<text, text>("in").select_key(same).join(other, std::plus<text>()).to("out");
  EXPECT_THAT(stores_and_topics_of(flow), ::testing::Contains("in-joins-other-repartition"));
  EXPECT_THAT(stores_and_topics_of(flow), ::testing::Contains(::testing::StartsWith("KSTREAM-KEY-SELECT-")));
}

}  // namespace stored_layouts
}  // namespace
}  // namespace moldau::streams
