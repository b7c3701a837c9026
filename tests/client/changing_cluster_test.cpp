#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "tests/client/playground.hpp"

/// Clients on a cluster that changes. Metadata never expires by age here.
namespace moldau::client {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr std::size_t always = 1'000'000;

topic_partition partition(int id) {
  return {"t", partition_id(id)};
}

/// Four brokers. Partition n has its replicas on brokers n + 1 to n + 3, the first of which leads it.
class ChangingCluster : public ::testing::Test {
 protected:
  client_options options() {
    client_options out = in.to_cluster();
    out.request_timeout_ms = 30'000;
    out.metadata_max_age_ms = std::chrono::milliseconds(24h).count();
    out.log = [this](log_severity, std::string_view line) { lines.emplace_back(line); };
    return out;
  }
  producer make_producer(producer_options chosen = {}) {
    chosen.client = options();
    chosen.linger_ms = 0;
    chosen.idempotence = chosen.acks == acks::all;
    return producer::make(std::move(chosen)).value();
  }
  consumer make_reader(const std::vector<topic_partition>& partitions, std::string rack = {}) {
    consumer_options chosen{.client = options(), .offset_reset = offset_reset::earliest};
    chosen.rack = std::move(rack);
    auto out = consumer::make(std::move(chosen)).value();
    EXPECT_TRUE(wait(out.assign(partitions)));
    return out;
  }
  /// Its coordinator is broker 4, which has no replica of partition 0.
  consumer make_member() {
    EXPECT_TRUE(in.cluster().move_coordinator("g", broker_id(4)));
    auto out = consumer::make({.client = options(),
                               .group_id = "g",
                               .offset_reset = offset_reset::earliest,
                               .auto_commit_interval_ms = 600'000,
                               .session_timeout_ms = 10'000,
                               .heartbeat_interval_ms = 1'000})
                   .value();
    rebalance_listener listener;
    listener.on_lost = [this](const std::vector<topic_partition>&) { ++losses; };
    EXPECT_TRUE(wait(out.subscribe(std::vector<std::string>{"t"}, std::move(listener))));
    return out;
  }
  template <typename T>
  result<T> wait(async<T> what) {
    return in.run([](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
  }
  result<delivery> send(producer& by, int to) {
    return wait(by.send({.topic = "t", .partition = partition_id(to), .value = as_bytes("v")}));
  }
  void append(int to, std::string value) {
    ASSERT_TRUE(in.cluster().append(partition(to), {.value = std::move(value)}));
  }
  /// The first records that come within that time.
  std::vector<std::string> read(consumer& from, rt::duration within) {
    std::vector<std::string> out;
    for (const auto until = now() + within; out.empty() && now() < until;) {
      const polled got = wait(from.poll(100ms)).value();
      for (const auto& batch : got.batches) {
        for (const auto& record : batch) out.emplace_back(as_text(record.value.value_or(bytes_view())));
      }
    }
    return out;
  }
  /// The broker accepts connections and responds to nothing.
  void freeze(int id) { in.cluster().inject({.what = fault::kind::hang, .on = broker_id(id), .times = always}); }
  void stop(std::initializer_list<int> ids) {
    for (const int id : ids) ASSERT_TRUE(in.cluster().stop_broker(broker_id(id)));
  }
  rt::time_point now() { return in.world().now(); }

  std::vector<std::string> lines;
  int losses = 0;
  playground in{{.brokers = 4, .topics = {{.name = "t", .partitions = 4}}, .racks = {{broker_id(2), "near"}}}};
};

TEST_F(ChangingCluster, AFrozenBootstrapServerDelaysTheStartByLessThanASecond) {
  freeze(1);
  auto p = make_producer();
  const auto before = now();
  EXPECT_TRUE(send(p, 1));
  EXPECT_LT(now() - before, 1s);
}

TEST_F(ChangingCluster, TheConnectionTimeoutCoversApiVersions) {
  auto by = admin::make(options()).value();
  freeze(3);
  const auto before = now();
  const auto dirs = wait(by.describe_log_dirs({})).value();
  EXPECT_LT(now() - before, 11s);
  EXPECT_TRUE(dirs.at(broker_id(4)));
  ASSERT_FALSE(dirs.at(broker_id(3)));
  EXPECT_EQ(dirs.at(broker_id(3)).error().code, errc::timed_out);
}

TEST_F(ChangingCluster, AProducerWithoutAcksRefreshesMetadataAfterADisconnect) {
  auto p = make_producer({.acks = acks::none});
  ASSERT_TRUE(send(p, 0));
  in.simulator().run_for(10ms);
  ASSERT_TRUE(in.cluster().move_leader(partition(0), broker_id(2)));
  in.cluster().disconnect_all();
  in.simulator().run_for(10ms);
  ASSERT_TRUE(send(p, 0));
  in.simulator().run_for(10ms);
  EXPECT_EQ(in.cluster().end_offset(partition(0)), offset(2));
}

TEST_F(ChangingCluster, AProducerWithoutAcksLeavesAFrozenLeader) {
  auto p = make_producer({.acks = acks::none});
  ASSERT_TRUE(send(p, 1));
  in.simulator().run_for(10ms);
  freeze(2);
  ASSERT_TRUE(in.cluster().move_leader(partition(1), broker_id(3)));
  for (int i = 0; i < 31; ++i) {
    ASSERT_TRUE(send(p, 1));
    in.simulator().run_for(1s);
  }
  EXPECT_GT(in.cluster().end_offset(partition(1)), offset(1));
}

TEST_F(ChangingCluster, AFrozenLeaderCostsAProducerOneTimeout) {
  auto p = make_producer();
  ASSERT_TRUE(send(p, 0));
  freeze(1);
  ASSERT_TRUE(in.cluster().move_leader(partition(0), broker_id(2)));
  const auto before = now();
  EXPECT_TRUE(send(p, 0));
  EXPECT_LT(now() - before, 31s);
}

TEST_F(ChangingCluster, RecordsWithoutAKeyAvoidALeaderlessPartitionUntilItHasALeader) {
  for (const partitioner kind : {partitioner::java, partitioner::round_robin, partitioner::random}) {
    stop({1, 2, 3});
    producer_options chosen{.batch_bytes = 1};
    chosen.partitioner = kind;
    auto p = make_producer(std::move(chosen));
    const auto count_in_first = [&] {
      int count = 0;
      for (int i = 0; i < 40; ++i) {
        const delivery sent = wait(p.send({.topic = "t", .value = as_bytes("v")})).value();
        if (sent.partition == partition_id(0)) ++count;
      }
      return count;
    };
    EXPECT_EQ(count_in_first(), 0);
    ASSERT_TRUE(in.cluster().start_broker(broker_id(1)));
    in.simulator().run_for(1s);
    EXPECT_GT(count_in_first(), 0);
  }
}

TEST_F(ChangingCluster, ADeliveryTimeoutNamesItsLastCause) {
  auto p = make_producer({.delivery_timeout_ms = 40'000});
  in.cluster().inject({.of = api::produce, .times = always, .code = errc::not_enough_replicas});
  EXPECT_THAT(send(p, 0).error().message, HasSubstr("min.insync.replicas"));
  EXPECT_EQ(std::ranges::count_if(lines, [](const auto& line) { return line.contains("min.insync.replicas"); }), 1);
  in.cluster().clear_faults();
  stop({1, 2, 3});
  EXPECT_THAT(send(p, 0).error().message, HasSubstr("partition 0 of 't' has no leader"));
  freeze(4);
  EXPECT_THAT(send(p, 3).error().message, HasSubstr("didn't answer"));
}

TEST_F(ChangingCluster, AFrozenLeaderDelaysOnlyItsOwnPartitionsFirstOffset) {
  freeze(2);
  append(2, "a");
  auto c = make_reader({partition(1), partition(2)});
  EXPECT_THAT(read(c, 1s), ElementsAre("a"));
}

TEST_F(ChangingCluster, AFrozenLeaderCostsAConsumerOneTimeout) {
  append(0, "a");
  auto c = make_reader({partition(0)});
  ASSERT_THAT(read(c, 1s), ElementsAre("a"));
  freeze(1);
  in.simulator().run_for(1s);
  ASSERT_TRUE(in.cluster().move_leader(partition(0), broker_id(2)));
  append(0, "b");
  EXPECT_THAT(read(c, 32s), ElementsAre("b"));
}

TEST_F(ChangingCluster, AFailedValidationRefreshesMetadata) {
  append(0, "a");
  auto c = make_reader({partition(0)});
  ASSERT_THAT(read(c, 1s), ElementsAre("a"));
  in.cluster().inject(
      {.what = fault::kind::hang, .of = api::offset_for_leader_epoch, .on = broker_id(2), .times = always});
  ASSERT_TRUE(in.cluster().move_leader(partition(0), broker_id(2)));
  ASSERT_THAT(read(c, 2s), IsEmpty());
  ASSERT_TRUE(in.cluster().move_leader(partition(0), broker_id(3)));
  append(0, "b");
  EXPECT_THAT(read(c, 31s), ElementsAre("b"));
}

TEST_F(ChangingCluster, AConsumerReadsBesideALeaderlessPartitionAndReportsIt) {
  stop({1, 2, 3});
  append(1, "a");
  auto c = make_reader({partition(0), partition(1)});
  EXPECT_THAT(read(c, 1s), ElementsAre("a"));
  EXPECT_THAT(read(c, 1s), IsEmpty());
  EXPECT_THAT(lines, Contains(HasSubstr("partition 0 of 't' has no leader")));
  append(0, "b");
  ASSERT_TRUE(in.cluster().start_broker(broker_id(1)));
  EXPECT_THAT(read(c, 1s), ElementsAre("b"));
}

TEST_F(ChangingCluster, TheLeaderServesAConsumerThatCannotReachTheReplicaInItsRack) {
  freeze(2);
  append(0, "a");
  auto c = make_reader({partition(0)}, "near");
  ASSERT_THAT(read(c, 11s), ElementsAre("a"));
  for (int i = 0; i < 5; ++i) {
    in.cluster().forget_requests();
    ASSERT_THAT(read(c, 5s), IsEmpty());
    EXPECT_LT(in.cluster().requests().size(), 50U);
    append(0, "b");
    EXPECT_THAT(read(c, 1s), ElementsAre("b"));
  }
}

TEST_F(ChangingCluster, AConsumerAsksTheLeaderAgainWhenItsReplicaHasNoRecords) {
  append(0, "a");
  auto c = make_reader({partition(0)}, "near");
  ASSERT_THAT(read(c, 1s), ElementsAre("a"));
  in.cluster().forget_requests();
  ASSERT_THAT(read(c, 31s), IsEmpty());
  const auto is_at_leader = [](const auto& seen) { return seen.api == api::fetch && seen.on == broker_id(1); };
  EXPECT_EQ(std::ranges::count_if(in.cluster().requests(), is_at_leader), 1);
}

TEST_F(ChangingCluster, AMemberFindsTheSuccessorOfAFrozenCoordinatorWithinItsSession) {
  append(0, "a");
  auto c = make_member();
  ASSERT_THAT(read(c, 5s), ElementsAre("a"));
  const auto generation = in.cluster().group("g").generation;
  freeze(4);
  ASSERT_TRUE(in.cluster().move_coordinator("g", broker_id(3)));
  ASSERT_THAT(read(c, 20s), IsEmpty());
  append(0, "b");
  EXPECT_THAT(read(c, 1s), ElementsAre("b"));
  EXPECT_EQ(losses, 0);
  EXPECT_EQ(in.cluster().group("g").generation, generation);
}

TEST_F(ChangingCluster, AMemberStopsReadingWhenItsSessionMayHaveExpired) {
  append(0, "a");
  auto c = make_member();
  ASSERT_THAT(read(c, 5s), ElementsAre("a"));
  freeze(4);
  ASSERT_THAT(read(c, 10s), IsEmpty());
  append(0, "b");
  EXPECT_THAT(read(c, 5s), IsEmpty());
  EXPECT_EQ(losses, 1);
  EXPECT_THAT(lines, Contains(HasSubstr("the session has expired")));
  EXPECT_EQ(wait(c.close()).error().code, errc::unknown_member_id) << "it has read a record that isn't committed";
}

TEST_F(ChangingCluster, AMemberThatWasFrozenGivesOutNoPrefetchedRecords) {
  append(0, "a");
  auto c = make_member();
  ASSERT_THAT(read(c, 5s), ElementsAre("a"));
  append(0, "b");
  in.simulator().run_for(1s);
  freeze(4);
  in.app().pause(11s);
  EXPECT_THAT(wait(c.poll(0ms)).value().batches, IsEmpty());
}

TEST_F(ChangingCluster, ACoordinatorThatFreezesDuringAJoinDoesNotCostTheRebalanceTimeout) {
  append(0, "a");
  in.cluster().inject({.what = fault::kind::hang, .of = api::join_group, .on = broker_id(4)});
  auto c = make_member();
  ASSERT_THAT(read(c, 3s), IsEmpty());
  freeze(4);
  ASSERT_TRUE(in.cluster().move_coordinator("g", broker_id(3)));
  EXPECT_THAT(read(c, 10s), ElementsAre("a"));
}

TEST_F(ChangingCluster, AGroupLeaderKeepsAskingForAMissingTopic) {
  append(0, "a");
  auto c = make_member();
  ASSERT_THAT(read(c, 5s), ElementsAre("a"));
  ASSERT_TRUE(wait(c.commit()));
  ASSERT_TRUE(in.cluster().delete_topic("t"));
  ASSERT_THAT(read(c, 5s), IsEmpty());
  ASSERT_TRUE(in.cluster().create_topic({.name = "t"}));
  append(0, "b");
  EXPECT_THAT(read(c, 5s), ElementsAre("b"));
}

TEST_F(ChangingCluster, CloseCommitsThroughACoordinatorFailover) {
  append(0, "a");
  auto c = make_member();
  ASSERT_THAT(read(c, 5s), ElementsAre("a"));
  stop({4});
  in.cluster().inject({.of = api::find_coordinator, .times = 15, .code = errc::coordinator_not_available});
  EXPECT_TRUE(wait(c.close()));
  EXPECT_EQ(in.cluster().committed("g").at(partition(0)), offset(1));
  EXPECT_EQ(in.cluster().group("g").state, "Empty");
}

TEST_F(ChangingCluster, CloseFailsWithTheCauseIfItCannotCommit) {
  append(0, "a");
  auto c = make_member();
  ASSERT_THAT(read(c, 5s), ElementsAre("a"));
  in.cluster().inject({.of = api::offset_commit, .times = always, .code = errc::coordinator_load_in_progress});
  const auto closed = wait(c.close());
  ASSERT_FALSE(closed);
  EXPECT_THAT(closed.error().message, HasSubstr("its last commit failed"));
  EXPECT_THAT(closed.error().message, HasSubstr("still loading its state"));
}

TEST_F(ChangingCluster, AMemberLeavesAtACoordinatorThatHasJustMoved) {
  append(0, "a");
  auto c = make_member();
  ASSERT_THAT(read(c, 5s), ElementsAre("a"));
  ASSERT_TRUE(wait(c.commit()));
  ASSERT_TRUE(in.cluster().move_coordinator("g", broker_id(3)));
  EXPECT_TRUE(wait(c.close()));
  EXPECT_EQ(in.cluster().group("g").state, "Empty");
}

TEST_F(ChangingCluster, AnAdminOutlivesItsOnlyBootstrapServer) {
  client_options chosen = options();
  chosen.bootstrap_servers.resize(1);
  auto by = admin::make(std::move(chosen)).value();
  ASSERT_TRUE(wait(by.list_topics()));
  stop({1});
  EXPECT_TRUE(wait(by.list_topics()));
}

TEST_F(ChangingCluster, AFrozenCoordinatorCostsAnAdminOneTimeout) {
  ASSERT_TRUE(in.cluster().move_coordinator("g", broker_id(1)));
  auto by = admin::make(options()).value();
  ASSERT_TRUE(wait(by.group_offsets("g")));
  freeze(1);
  ASSERT_TRUE(in.cluster().move_coordinator("g", broker_id(2)));
  const auto before = now();
  EXPECT_TRUE(wait(by.group_offsets("g")));
  EXPECT_LT(now() - before, 31s);
}

TEST_F(ChangingCluster, ABrokerThatIsDownHidesOnlyItsOwnGroups) {
  append(0, "a");
  auto c = make_member();
  ASSERT_THAT(read(c, 5s), ElementsAre("a"));
  auto by = admin::make(options()).value();
  freeze(2);
  const auto listed = wait(by.list_groups_by_broker()).value();
  EXPECT_EQ(listed.at(broker_id(4)).value().size(), 1U);
  EXPECT_FALSE(listed.at(broker_id(2)));
  EXPECT_THAT(wait(by.list_groups()).error().message, HasSubstr("groups of broker 2"));
  auto again = by.list_groups();
  in.simulator().run_for(5s);
  stop({2});
  EXPECT_EQ(wait(std::move(again)).value().size(), 1U);
}

TEST_F(ChangingCluster, AnAdminReadsFromTheBrokerThatHandledItsChange) {
  auto by = admin::make(options()).value();
  ASSERT_TRUE(wait(by.describe_log_dirs({}))) << "it is connected to all brokers";
  in.cluster().forget_requests();
  ASSERT_TRUE(wait(by.create_topics({{.name = "new"}})).value().at("new"));
  for (int i = 0; i < 4; ++i) EXPECT_TRUE(wait(by.describe_topics({"new"})).value().at("new"));
  const auto requests = in.cluster().requests();
  for (const auto& seen : requests) EXPECT_EQ(seen.on, requests.front().on);
}

TEST_F(ChangingCluster, ACreationEndsWhenTheBrokerShowsTheTopic) {
  auto by = admin::make(options()).value();
  ASSERT_TRUE(wait(by.list_topics()));
  in.cluster().inject({.of = api::metadata, .times = 3, .code = errc::unknown_topic_or_partition});
  ASSERT_TRUE(wait(by.create_topics({{.name = "new"}})).value().at("new"));
  EXPECT_EQ(in.cluster().faults_left(), 0U);
}

TEST_F(ChangingCluster, SettingOffsetsIsRetriedUntilTheCoordinatorKnowsThePartition) {
  auto by = admin::make(options()).value();
  in.cluster().inject({.of = api::offset_commit, .times = 3, .code = errc::unknown_topic_or_partition});
  EXPECT_TRUE(wait(by.alter_group_offsets("g", {{partition(0), {.offset = offset(5)}}})).value().at(partition(0)));
  EXPECT_EQ(in.cluster().count(api::offset_commit), 4U);

  const auto missing = wait(by.alter_group_offsets("g", {{partition(4), {.offset = offset(5)}}})).value();
  ASSERT_FALSE(missing.at(partition(4)));
  EXPECT_EQ(missing.at(partition(4)).error().code, errc::unknown_topic_or_partition);
  EXPECT_EQ(in.cluster().count(api::offset_commit), 5U) << "a partition that doesn't exist isn't retried";
}

TEST_F(ChangingCluster, AConfigChangeEndsWhenTheBrokerShowsIt) {
  auto by = admin::make(options()).value();
  in.cluster().inject({.of = api::describe_configs, .times = 3, .code = errc::unknown_topic_or_partition});
  const config_resource topic{resource_type::topic, "t"};
  const auto before = now();
  ASSERT_TRUE(wait(by.alter_configs({{topic, {{.name = "retention.ms", .value = "5"}}}})).value().at(topic));
  EXPECT_EQ(in.cluster().count(api::describe_configs), 4U);
  EXPECT_LT(now() - before, 1s);
}

}  // namespace
}  // namespace moldau::client
