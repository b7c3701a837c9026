#include "moldau/client/consumer.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <moldau/testing/fake_broker.hpp>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "moldau/client/group_member.hpp"
#include "testing/sim/simulator.hpp"

/// Consumers and members of groups in clusters that change under them, in large ones, and over a long time.
namespace moldau::client {
namespace {

using namespace std::chrono_literals;
using moldau::testing::api;
using moldau::testing::fake_broker;
using moldau::testing::fault;
using ::testing::ElementsAre;

const topic_partition first{"t", partition_id(0)};

struct ConsumerInACluster : ::testing::Test {
  testing::sim::simulator s{1};
  testing::sim::host& kafka{s.add_host("kafka")};
  testing::sim::host& app{s.add_host("app")};
  fake_broker cluster = fake_broker::start({.brokers = 2,
                                            .topics = {{.name = "t"}},
                                            .racks = {{broker_id(1), "a"}, {broker_id(2), "b"}},
                                            .world = moldau::world(kafka.core()),
                                            .host = kafka.name()})
                            .value();
  client_options to{.bootstrap_servers = cluster.bootstrap_servers(),
                    .request_timeout_ms = 2'000,
                    .world = moldau::world(app.core())};

  template <typename T>
  result<T> wait(async<T> what) {
    return s.run(app,
                 [](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
  }
  consumer subscribe(std::vector<std::string> topics) {
    auto out = consumer::make(
                   {.client = to, .group_id = "readers", .offset_reset = offset_reset::earliest, .auto_commit = false})
                   .value();
    EXPECT_TRUE(wait(out.subscribe(std::move(topics))));
    return out;
  }
  /// Polls for so many seconds.
  void poll(consumer& by, int seconds) {
    for (const rt::duration end = s.now() + std::chrono::seconds(seconds); s.now() < end;) {
      ASSERT_TRUE(wait(by.poll(500ms)));
    }
  }
};

TEST_F(ConsumerInACluster, CommitsOnWhenOneOfItsTopicsIsDeleted) {
  ASSERT_TRUE(cluster.create_topic({.name = "u"}));
  ASSERT_TRUE(cluster.append(first, {.value = "a"}));
  auto c = subscribe({"t", "u"});
  poll(c, 3);
  ASSERT_EQ(wait(c.assignment()).value().size(), 2U);
  ASSERT_TRUE(cluster.delete_topic("u"));
  poll(c, 10);
  EXPECT_THAT(wait(c.assignment()).value(), ElementsAre(first));
  const auto committed = wait(c.commit());
  EXPECT_TRUE(committed) << committed.error().message;
  EXPECT_EQ(cluster.committed("readers").at(first), offset(1));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ConsumerInACluster, ReadsATopicThatWasMadeAnewFromItsStart) {
  to.metadata_max_age_ms = 500;
  for (const int seconds_without : {0, 5}) {
    SCOPED_TRACE(seconds_without);
    auto c = consumer::make({.client = to, .group_id = "late", .offset_reset = offset_reset::latest}).value();
    ASSERT_TRUE(wait(c.subscribe({"t"})));
    poll(c, 1);
    // So that its position isn't the new topic's start anyway.
    ASSERT_TRUE(cluster.append(first, {.value = "old"}));
    const offset last = cluster.append(first, {.value = "old"}).value();
    poll(c, 1);
    ASSERT_EQ(wait(c.position(first)).value(), last + 1);
    ASSERT_TRUE(cluster.delete_topic("t"));
    poll(c, seconds_without);
    ASSERT_TRUE(cluster.create_topic({.name = "t"}));
    for (const char* const value : {"0", "1"}) ASSERT_TRUE(cluster.append(first, {.value = value}));
    std::vector<std::string> read;
    for (int i = 0; i < 20; ++i) {
      const auto got = wait(c.poll(500ms));
      ASSERT_TRUE(got) << got.error().message;
      for (const record_batch& batch : got->batches) {
        for (const record_view& record : batch) read.emplace_back(as_text(*record.value));
      }
    }
    EXPECT_THAT(read, ElementsAre("0", "1"));
    EXPECT_TRUE(wait(c.close()));
  }
}

TEST_F(ConsumerInACluster, KeepsItsPartitionsWhileABrokerRestarts) {
  to.metadata_max_age_ms = 500;
  auto c = subscribe({"t"});
  poll(c, 3);
  const std::size_t joined = cluster.count(api::join_group);
  ASSERT_GE(joined, 1U);
  const broker_id other(cluster.coordinator("readers") == broker_id(1) ? 2 : 1);
  ASSERT_TRUE(cluster.stop_broker(other));
  poll(c, 5);
  ASSERT_TRUE(cluster.start_broker(other));
  poll(c, 5);
  EXPECT_EQ(cluster.count(api::join_group), joined);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ConsumerInACluster, AsksForNewsOfItsTopicsWithAPauseWhateverTheirAge) {
  to.metadata_max_age_ms = 0;
  auto c = subscribe({"t"});
  poll(c, 3);
  cluster.forget_requests();
  poll(c, 10);
  EXPECT_LE(cluster.count(api::metadata), 110U);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ConsumerInACluster, ALeaderOlderThanTheRecordsIsNotBelievedThatTheyAreGone) {
  for (const char* const value : {"0", "1"}) ASSERT_TRUE(cluster.append(first, {.value = value}));
  auto c =
      consumer::make({.client = to, .group_id = "readers", .offset_reset = offset_reset::latest, .auto_commit = false})
          .value();
  // Read from the next leader, of which the brokers that this consumer asks haven't heard.
  const std::map<topic_partition, committed_offset> read_by_others{
      {first, {.offset = offset(1), .leader_epoch = leader_epoch(3), .metadata = {}}}};
  ASSERT_TRUE(wait(c.commit(read_by_others)));
  cluster.inject({.what = fault::kind::change, .of = api::offset_for_leader_epoch, .change = [](auto& answer) {
                    // As Kafka's brokers answer for an epoch that they don't know: epoch and end offset are -1. Three
                    // bytes for tags follow.
                    ASSERT_GT(answer.size(), 15U);
                    std::fill(answer.end() - 15, answer.end() - 3, std::byte{0xff});
                  }});
  ASSERT_TRUE(wait(c.assign(std::vector{first})));
  std::vector<std::string> read;
  for (int i = 0; i < 20 && read.empty(); ++i) {
    const auto got = wait(c.poll(500ms));
    ASSERT_TRUE(got) << got.error().message;
    for (const record_batch& batch : got->batches) {
      for (const record_view& record : batch) read.emplace_back(as_text(*record.value));
    }
  }
  EXPECT_THAT(read, ElementsAre("1"));
  EXPECT_EQ(cluster.faults_left(), 0U);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ConsumerInACluster, AsksForManyTopicsAtOnce) {
  std::vector<topic_partition> all;
  for (int i = 0; i < 100; ++i) {
    all.push_back({"topic-" + std::to_string(i), partition_id(0)});
    ASSERT_TRUE(cluster.create_topic({.name = all.back().topic}));
  }
  auto c = consumer::make({.client = to}).value();
  ASSERT_TRUE(wait(c.assign(all)));
  EXPECT_LT(cluster.count(api::metadata), 5U);
  EXPECT_TRUE(wait(c.close()));
}

/// Work that does nothing.
class idle_work final : public group_work {
 public:
  [[nodiscard]] std::vector<group_protocol> protocols() override { return {{.name = "one"}}; }
  async<std::map<std::string, shared_bytes>> lead(std::string, std::vector<group_peer>) override {
    return std::map<std::string, shared_bytes>();
  }
  result<void> joined(const group_part&) override { return {}; }
};

TEST_F(ConsumerInACluster, AMemberOfAnotherKindStaysInItsGroupForYears) {
  constexpr std::chrono::hours day(24);
  const auto ms = [](std::chrono::milliseconds of) { return of.count(); };
  to.metadata_max_age_ms = ms(10 * day);
  auto member = group_member::make({.client = to,
                                    .group_id = "workers",
                                    .instance_id = {},
                                    .protocol_type = "work",
                                    .session_timeout_ms = ms(20 * day),
                                    .heartbeat_interval_ms = ms(day)},
                                   std::make_shared<idle_work>())
                    .value();
  ASSERT_TRUE(wait(member.join()));
  s.run_for(2 * 366 * day);
  EXPECT_EQ(cluster.group("workers").members.size(), 1U);
  EXPECT_TRUE(wait(member.close()));
}

/// On real sockets, as a loop over records blocks.
TEST(ConsumerLoop, ARecordStaysWhatItIsUntilTheLoopGoesOn) {
  auto cluster = fake_broker::start({.topics = {{.name = "t"}}}).value();
  ASSERT_TRUE(cluster.append(first, {.value = "first"}));
  auto c = consumer::make({.client = {.bootstrap_servers = cluster.bootstrap_servers()}}).value();
  ASSERT_TRUE(c.assign(std::map<topic_partition, offset>{{first, offset(0)}}).get());
  for (const consumed_record& record : c) {
    // From here on nobody else needs its batch, and what comes next may take its memory.
    ASSERT_TRUE(c.seek(first, offset(1)).get());
    ASSERT_TRUE(cluster.append(first, {.value = "other"}));
    for (std::size_t more = 0; more == 0;) {
      const auto next = c.poll(10s).get();
      ASSERT_TRUE(next);
      more = next->records();
    }
    EXPECT_EQ(as_text(*record.value), "first");
    EXPECT_EQ(record.topic, "t");
    break;
  }
}

}  // namespace
}  // namespace moldau::client
