// With edition 2027, a step that has a name, or follows one, keeps its state when an earlier step is added.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "streams/topology/topology_parts.hpp"
#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {
namespace derived_names {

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

builder build(add_steps steps, const builder_options& options, bool has_filter) {
  builder flow(options);
  const auto in = flow.stream<text, text>("in");
  steps(flow, has_filter ? in.filter([](const text&) { return true; }) : in);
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
  const builder_options derived{.edition = 2027};
  EXPECT_EQ(stores_and_topics_of(build(GetParam(), derived, false)),
            stores_and_topics_of(build(GetParam(), derived, true)));
  const builder_options numbered{.edition = 2027, .derive_names = false};
  EXPECT_NE(stores_and_topics_of(build(GetParam(), numbered, false)),
            stores_and_topics_of(build(GetParam(), numbered, true)));
  EXPECT_EQ(build(GetParam(), derived, false).graph()->parts().next_number,
            build(GetParam(), numbered, false).graph()->parts().next_number);
}

TEST_P(DerivedNames, AreRefusedForAnApplicationWithNumberedOnesAndTheAdviceWorks) {
  moldau::testing::sim::simulator world(1);
  streams_world cluster(world, 1);
  simulated_instance& app = cluster.add_instance();
  for (const char* topic : {"in", "other", "out"}) cluster.create(topic, 1);
  const auto run = [&](const builder_options& options) {
    app.start(build(GetParam(), options, false), cluster.options());
    for (const char* topic : {"other", "in"}) cluster.write(topic, {{"k", "k"}});
    cluster.live(30s);
    return app.has_ended() ? app.failure() : cluster.close(app);
  };
  ASSERT_EQ(run({}), "");
  EXPECT_THAT(run({.edition = 2027, .repartition_joins = false}), HasSubstr("goes on with .derive_names = false"));
  EXPECT_EQ(run({.edition = 2027, .repartition_joins = false, .derive_names = false}), "");
  EXPECT_FALSE(app.has_warned("is new"));
}

INSTANTIATE_TEST_SUITE_P(Steps, DerivedNames,
                         ::testing::Values(suppress_counts, join_with_step_name, join_with_store_name, join_table_twice,
                                           join_by_foreign_key));

TEST(DerivedName, ASecondStepWithTheSameNameKeepsItsNumber) {
  builder flow({.edition = 2027});
  const auto other = flow.table<text, text>("other", {.name = "other"});
  for (int i = 0; i < 2; ++i) flow.stream<text, text>("in").select_key(same).join(other, std::plus<text>()).to("out");
  EXPECT_THAT(stores_and_topics_of(flow), ::testing::Contains("in-joins-other-repartition"));
  EXPECT_THAT(stores_and_topics_of(flow), ::testing::Contains(::testing::StartsWith("KSTREAM-KEY-SELECT-")));
}

}  // namespace derived_names
}  // namespace
}  // namespace moldau::streams
