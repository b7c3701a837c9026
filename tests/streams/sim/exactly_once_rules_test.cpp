#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <iostream>

#include "moldau/testing/fake_broker.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// Exactly once, one fault at a time. The fake broker strikes single requests.
namespace moldau::streams {
namespace {

using namespace std::chrono_literals;
using moldau::testing::api;
using moldau::testing::fake_broker;
using moldau::testing::fault;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// Emits a record every second, without any input or state.
class heartbeat final : public record_processor<std::string, std::string> {
  void init() override {
    every(1s, time_kind::wall_clock, [this](std::int64_t) { forward("beat", "1"); });
  }
  void on_record(const record<std::string, std::string>&) override {}
};

class ExactlyOnce : public ::testing::Test {
 protected:
  using text = std::string;

  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(80);
  }

  static builder count() {
    builder flow;
    flow.stream<text, text>("in")
        .group_by_key()
        .count({.name = "s"})
        .to_stream()
        .map_values([](std::int64_t number) { return std::to_string(number); })
        .to("out");
    return flow;
  }
  void launch(client::properties more = {}, const builder& flow = count()) {
    more.insert({{"application.id", "app"},
                 {"processing.guarantee", "exactly_once_v2"},
                 {"request.timeout.ms", "2000"},
                 {"max.block.ms", "3000"}});
    application_options options = application_options::from_properties(more).value();
    options.bootstrap_servers = cluster_.bootstrap_servers();
    instance_.start(flow, std::move(options));
  }
  void start(client::properties more = {}, const builder& flow = count()) {
    launch(std::move(more), flow);
    ASSERT_TRUE(eventually([&] { return instance_.is(application_state::running); }));
  }
  void close() {
    static_cast<void>(instance_.app().close());
    ASSERT_TRUE(eventually([&] { return instance_.has_ended(); }));
    EXPECT_EQ(instance_.failure(), "");
  }
  [[nodiscard]] bool eventually(const std::function<bool()>& holds) { return world_.run_until(holds, 2min); }
  void write(const text& key, const text& value = "v") { cluster_.append(in_, {.key = key, .value = value}).value(); }
  /// As "key=value".
  [[nodiscard]] std::vector<text> results() const {
    std::vector<text> out;
    for (const auto& each : cluster_.committed_records(out_)) out.push_back(*each.key + "=" + *each.value);
    return out;
  }
  [[nodiscard]] bool commits() {
    return eventually([&] { return cluster_.committed("app")[in_] == cluster_.end_offset(in_); });
  }
  /// The metrics are a second old at most.
  [[nodiscard]] std::uint64_t restored() {
    world_.run_for(2s);
    return instance_.app().metrics().records.restored;
  }
  [[nodiscard]] text transactional_id() { return fmt::format("app-{}-1", instance_.folder().process_id.to_string()); }

  const topic_partition in_{"in", partition_id(0)};
  const topic_partition out_{"out", partition_id(0)};
  const topic_partition changelog_{"app-s-changelog", partition_id(0)};
  moldau::testing::sim::simulator world_{1};
  fake_broker cluster_ =
      fake_broker::start({.topics = {{.name = "in"}, {.name = "out", .configs = {{"max.message.bytes", "1000"}}}},
                          .world = moldau::world(world_.add_host("kafka").core()),
                          .host = "kafka"})
          .value();
  simulated_instance instance_{world_, "instance"};
};

TEST_F(ExactlyOnce, ACrashKeepsTheStoreAndRestoresOnlyItsCommittedTail) {
  start({{"commit.interval.ms", "1000"}});
  for (int i = 0; i < 50; ++i) write(fmt::format("k{}", i));
  ASSERT_TRUE(eventually([&] { return instance_.folder().tasks[{}].stores["s"].totals().rows == 50; }));
  write("k1");
  write("k2");
  ASSERT_TRUE(commits());
  write("k1");
  ASSERT_TRUE(eventually([&] { return cluster_.records(out_).size() == 53; }));
  ASSERT_EQ(cluster_.transaction(transactional_id()).state, "Ongoing");
  const rt::duration killed_at = world_.now();
  start();
  ASSERT_TRUE(commits());
  EXPECT_LT(world_.now() - killed_at, 5s) << "the restart waited for the transaction's timeout";
  EXPECT_EQ(restored(), 2U);
  const std::vector<text> all = results();
  EXPECT_THAT(std::vector(all.begin() + 50, all.end()), ElementsAre("k1=2", "k2=2", "k1=3"));
}

TEST_F(ExactlyOnce, ACloseDuringARebalanceLeavesItsTransactionToTheNextOwner) {
  start({{"commit.interval.ms", "5000"}});
  write("a");
  ASSERT_TRUE(eventually([&] { return !cluster_.records(out_).empty(); }));
  cluster_.inject({.of = api::txn_offset_commit, .times = 1, .code = errc::illegal_generation});
  close();
  EXPECT_THAT(results(), IsEmpty());
  start();
  ASSERT_TRUE(commits());
  EXPECT_THAT(results(), ElementsAre("a=1"));
}

TEST_F(ExactlyOnce, AClosedStoreIsCompleteEvenAfterDays) {
  start();
  write("a");
  ASSERT_TRUE(commits());
  close();
  instance_.kill();
  world_.run_for(72h);
  start();
  write("a");
  ASSERT_TRUE(commits());
  EXPECT_EQ(restored(), 0U);
  EXPECT_THAT(results(), ElementsAre("a=1", "a=2"));
}

TEST_F(ExactlyOnce, AnUnknownOutcomeIsSettledBeforeTasksResume) {
  start();
  std::vector<text> expected;
  for (const bool is_carried_out : {true, false}) {
    const std::uint64_t restarts = instance_.app().metrics().task_restarts;
    cluster_.inject(
        {.of = api::end_txn, .times = 1'000, .code = errc::coordinator_not_available, .carried_out = is_carried_out});
    write("a");
    ASSERT_TRUE(eventually([&] { return instance_.app().metrics().task_restarts > restarts; }));
    cluster_.clear_faults();
    write("a");
    ASSERT_TRUE(commits());
    for (int i = 0; i < 2; ++i) expected.push_back(fmt::format("a={}", expected.size() + 1));
    EXPECT_EQ(results(), expected);
    world_.run_for(2s);
  }
  EXPECT_TRUE(instance_.has_warned("unknown whether the transaction was committed"));
}

TEST_F(ExactlyOnce, ATransactionThatTimedOutIsProcessedAgain) {
  start({{"commit.interval.ms", "5000"}});
  write("a");
  ASSERT_TRUE(eventually([&] { return !cluster_.records(out_).empty(); }));
  cluster_.expire_transaction(transactional_id()).value();
  write("a");
  ASSERT_TRUE(commits());
  EXPECT_THAT(results(), ElementsAre("a=1", "a=2"));
}

TEST_F(ExactlyOnce, ARestoreWaitsForAnOpenTransactionAndSkipsItsRecords) {
  cluster_.create_topic({.name = changelog_.topic, .configs = {{"cleanup.policy", "compact"}}}).value();
  const auto number = [](char low) { return text(7, '\0') + low; };
  const producer_id dead_owner(777);
  cluster_
      .append(changelog_, {.key = "a",
                           .value = number(90),
                           .producer_id = dead_owner,
                           .producer_epoch = producer_epoch(0),
                           .is_transactional = true})
      .value();
  cluster_.append(changelog_, {.key = "b", .value = number(5)}).value();
  write("a");
  write("b");
  launch();
  world_.run_for(20s);
  EXPECT_THAT(cluster_.records(out_), IsEmpty());
  cluster_.end_transaction(changelog_, dead_owner, false).value();
  ASSERT_TRUE(commits());
  EXPECT_THAT(results(), ElementsAre("a=1", "b=6"));
}

TEST_F(ExactlyOnce, AbortedInputIsSkippedAndLeavesNoLag) {
  start();
  const producer_id writer(777);
  for (const bool is_committed : {true, false}) {
    cluster_
        .append(in_, {.key = "a",
                      .value = "v",
                      .producer_id = writer,
                      .producer_epoch = producer_epoch(0),
                      .is_transactional = true})
        .value();
    cluster_.end_transaction(in_, writer, is_committed).value();
    ASSERT_TRUE(commits());
  }
  EXPECT_THAT(results(), ElementsAre("a=1"));
}

TEST_F(ExactlyOnce, ARefusedResultStopsTheApplicationWhateverTheHandlerSays) {
  builder flow;
  flow.stream<text, text>("in").to("out");
  start({{"production.exception.handler", "LogAndContinue"}, {"commit.interval.ms", "5000"}}, flow);
  write("small");
  ASSERT_TRUE(eventually([&] { return !cluster_.records(out_).empty(); }));
  write("large", text(2'000, 'x'));
  ASSERT_TRUE(eventually([&] { return instance_.has_ended(); }));
  EXPECT_THAT(instance_.failure(), HasSubstr("in-0 at offset 1"));
  EXPECT_THAT(results(), IsEmpty());
  EXPECT_EQ(cluster_.last_stable_offset(out_), cluster_.end_offset(out_)) << "the transaction was left open";
}

TEST_F(ExactlyOnce, APunctuatorsOutputIsCommittedOnlyByAMemberOfTheGroup) {
  builder flow;
  flow.stream<text, text>("in").process<heartbeat>().to("out");
  start({{"heartbeat.interval.ms", "14000"}}, flow);
  ASSERT_TRUE(eventually([&] { return results().size() == 2; }));
  cluster_.remove_member("app", cluster_.group("app").members.at(0).id);
  ASSERT_TRUE(eventually([&] { return instance_.has_warned("resume at their last commit"); }));
  EXPECT_EQ(cluster_.records(out_).size(), 3U);
  EXPECT_EQ(results().size(), 2U);
  EXPECT_TRUE(eventually([&] { return results().size() > 2; }));
}

TEST_F(ExactlyOnce, AnApplicationMayChangeItsGuaranteeAndKeepsItsState) {
  for (const char* guarantee : {"at_least_once", "exactly_once_v2", "at_least_once"}) {
    start({{"processing.guarantee", guarantee}, {"commit.interval.ms", "100"}});
    write("a");
    ASSERT_TRUE(commits());
    EXPECT_EQ(restored(), 0U);
    close();
  }
  EXPECT_THAT(results(), ElementsAre("a=1", "a=2", "a=3"));
}

TEST_F(ExactlyOnce, AMissingPermissionStopsTheApplication) {
  cluster_.inject({.of = api::init_producer_id, .times = 1'000, .code = errc::transactional_id_authorization_failed});
  launch();
  ASSERT_TRUE(eventually([&] { return instance_.has_ended(); }));
  EXPECT_THAT(instance_.failure(), HasSubstr("transactions can't be initialised"));
}

}  // namespace
}  // namespace moldau::streams
