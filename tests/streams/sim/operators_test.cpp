#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <iostream>

#include "moldau/testing/fake_broker.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// Operators whose behaviour depends on commits and on the brokers, with both guarantees.
namespace moldau::streams {
namespace {
namespace running_operators {

using namespace std::chrono_literals;
using moldau::testing::fake_broker;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using text = std::string;

builder route_by_value() {
  builder flow;
  flow.stream<text, text>("in").to_topic_of([](const text& value) { return value; });
  return flow;
}

builder final_counts() {
  builder flow;
  flow.stream<text, text>("in")
      .group_by_key()
      .windowed(tumbling(10ms).grace(0s))
      .emit_on_close()
      .count({.name = "s", .retention_ms = 1'000})
      .to_stream()
      .map([](const windowed<text>& of, std::int64_t count) {
        return std::pair(of.key + "@" + std::to_string(of.start_ms), std::to_string(count));
      })
      .to("out");
  return flow;
}

class RunningOperators : public ::testing::TestWithParam<const char*> {
 protected:
  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(80);
  }

  void start(const builder& flow, on_error on_write_error = on_error::fail) {
    application_options options = application_options::from_properties({{"application.id", "app"},
                                                                        {"processing.guarantee", GetParam()},
                                                                        {"commit.interval.ms", "1000"},
                                                                        {"session.timeout.ms", "6000"},
                                                                        {"heartbeat.interval.ms", "1000"}})
                                      .value();
    options.bootstrap_servers = cluster_.bootstrap_servers();
    options.on_write_error = on_write_error;
    options.dead_letter_topic = "dead";
    instance_.start(flow, std::move(options));
  }
  [[nodiscard]] bool eventually(const std::function<bool()>& holds) { return world_.run_until(holds, 2min); }
  void write(const text& key, const text& value, std::int64_t time_ms = 1) {
    cluster_.append(in_, {.timestamp_ms = time_ms, .key = key, .value = value}).value();
  }
  /// As "key=value".
  [[nodiscard]] std::vector<text> read(const text& topic) const {
    std::vector<text> out;
    for (const auto& each : cluster_.committed_records({topic, partition_id(0)})) {
      out.push_back(*each.key + "=" + *each.value);
    }
    return out;
  }
  [[nodiscard]] bool commits() {
    const bool is_done = eventually([&] { return cluster_.committed("app")[in_] == cluster_.end_offset(in_); });
    // The markers of a transaction follow its commit.
    world_.run_for(100ms);
    return is_done;
  }

  const topic_partition in_{"in", partition_id(0)};
  moldau::testing::sim::simulator world_{1};
  fake_broker cluster_ =
      fake_broker::start(
          {.topics = {{.name = "in"}, {.name = "out"}, {.name = "dead"}, {.name = "wide", .partitions = 5}},
           .world = moldau::world(world_.add_host("kafka").core()),
           .host = "kafka"})
          .value();
  simulated_instance instance_{world_, "instance"};
};

TEST_P(RunningOperators, AMissingTopicStopsTheApplicationAndItsRecordIsWrittenOnceTheTopicExists) {
  write("a", "later");
  start(route_by_value());
  ASSERT_TRUE(eventually([&] { return instance_.has_ended(); }));
  EXPECT_THAT(instance_.failure(), HasSubstr("in-0 at offset 0: no record for later: the topic doesn't exist"));
  ASSERT_TRUE(cluster_.create_topic({.name = "later"}));
  write("b", "out");
  start(route_by_value());
  ASSERT_TRUE(commits());
  EXPECT_THAT(read("later"), ElementsAre("a=later"));
  EXPECT_THAT(read("out"), ElementsAre("b=out"));
}

TEST_P(RunningOperators, RecordsWithoutATopicBecomeDeadLettersAndTheOthersKeepTheirOrder) {
  write("a", "out");
  write("b", "later");
  write("c", "not valid");
  write("d", "out");
  start(route_by_value(), on_error::dead_letter);
  ASSERT_TRUE(commits());
  ASSERT_TRUE(cluster_.create_topic({.name = "later"}));
  write("e", "later");
  ASSERT_TRUE(commits());
  EXPECT_THAT(read("out"), ElementsAre("a=out", "d=out"));
  EXPECT_THAT(read("dead"), ElementsAre("b=later", "c=not valid"));
  EXPECT_THAT(read("later"), ElementsAre("e=later"));
}

TEST_P(RunningOperators, AllWindowsOfAKeyGoToOnePartitionOfAChosenTopic) {
  builder flow;
  flow.stream<text, text>("in")
      .group_by_key()
      .windowed(tumbling(1ms).grace(0s))
      .count()
      .to_stream()
      .to_topic_of([](std::int64_t) { return "wide"; });
  for (std::int64_t time_ms = 1; time_ms <= 8; ++time_ms) write("key", "v", time_ms);
  start(flow);
  ASSERT_TRUE(commits());
  EXPECT_EQ(cluster_.committed_records({"wide", partition_of_key(as_bytes("key"), 5)}).size(), 8);
}

TEST_P(RunningOperators, FinalResultsAreNeitherLostNorRepeatedAfterACrash) {
  write("a", "v", 1);
  write("a", "v", 2);
  write("b", "v", 11);
  start(final_counts());
  ASSERT_TRUE(commits());
  EXPECT_THAT(read("out"), ElementsAre("a@0=2"));
  // First on the same disk, then restored from the changelog.
  write("b", "v", 12);
  start(final_counts());
  ASSERT_TRUE(commits());
  instance_.kill();
  instance_.replace_disk();
  write("a", "v", 5'000);
  start(final_counts());
  ASSERT_TRUE(commits());
  EXPECT_THAT(read("out"), ElementsAre("a@0=2", "b@10=2"));
}

TEST_P(RunningOperators, AFinalResultThatFindsNoTopicIsItsOwnDeadLetter) {
  builder flow;
  flow.stream<text, text>("in")
      .group_by_key()
      .windowed(tumbling(10ms).grace(0s))
      .emit_on_close()
      .reduce([](const text& sum, const text& next) { return sum + next; })
      .to_stream()
      .to_topic_of([](const text&) { return "missing"; });
  write("a", "x", 1);
  write("a", "y", 2);
  write("b", "trigger", 11);
  start(flow, on_error::dead_letter);
  ASSERT_TRUE(commits());
  EXPECT_THAT(read("dead"), ElementsAre("a" + text(8, '\0') + "=xy"));
}

TEST_P(RunningOperators, AFinalResultThatWasNotCommittedIsSentAgain) {
  write("a", "v", 1);
  start(final_counts());
  ASSERT_TRUE(commits());
  EXPECT_THAT(read("out"), IsEmpty());
  write("a", "v", 5'000);
  ASSERT_TRUE(eventually([&] { return !cluster_.records({"out", partition_id(0)}).empty(); }));
  ASSERT_EQ(cluster_.committed("app")[in_], offset(1));
  start(final_counts());
  ASSERT_TRUE(commits());
  EXPECT_EQ(read("out"), std::vector<text>(text(GetParam()) == "at_least_once" ? 2 : 1, "a@0=1"));
}

INSTANTIATE_TEST_SUITE_P(Guarantees, RunningOperators, ::testing::Values("at_least_once", "exactly_once_v2"),
                         [](const auto& each) { return text(each.param); });

}  // namespace running_operators
}  // namespace
}  // namespace moldau::streams
