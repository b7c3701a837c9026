#include "moldau/client/share_consumer.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <moldau/testing/fake_broker.hpp>

#include <algorithm>
#include <stdexcept>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::client {
namespace {

using namespace std::chrono_literals;
using moldau::testing::api;
using moldau::testing::fake_broker;
using moldau::testing::fault;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

const topic_partition jobs{"jobs", partition_id(0)};
const topic_partition other_jobs{"jobs", partition_id(1)};

/// "value/delivery count" of each record.
std::vector<std::string> deliveries(const polled_share& of) {
  std::vector<std::string> out;
  out.reserve(of.records.size());
  for (const share_record& one : of.records)
    out.push_back(fmt::format("{}/{}", as_text(*one.value), one.delivery_count));
  return out;
}

struct ShareConsumer : ::testing::Test {
  testing::sim::simulator s{1};
  testing::sim::host& kafka{s.add_host("kafka")};
  testing::sim::host& app{s.add_host("app")};
  fake_broker cluster = fake_broker::start({.brokers = 2,
                                            .topics = {{.name = "jobs", .partitions = 2}},
                                            .world = moldau::world(kafka.core()),
                                            .host = kafka.name(),
                                            .share_from_earliest = true})
                            .value();
  std::shared_ptr<std::string> logged = std::make_shared<std::string>();
  client_options to{.bootstrap_servers = cluster.bootstrap_servers(),
                    .request_timeout_ms = 2'000,
                    .world = moldau::world(app.core()),
                    .log = [lines = logged](log_severity, std::string_view line) { *lines += line; }};
  admin tool = admin::make(to).value();

  template <typename T>
  result<T> wait(async<T> what) {
    return s.run(app,
                 [](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
  }
  void sleep(rt::duration time) {
    s.run(app, [](rt::world& in, rt::duration length) -> rt::task<void> {
      co_await in.sleep_for(length);
    }(app.core(), time));
  }
  void append(std::string_view values, const topic_partition& in = jobs) {
    for (const char value : values) ASSERT_TRUE(cluster.append(in, {.value = std::string(1, value)}));
  }
  share_consumer join(share_consumer_options options = {}) {
    options.client = to;
    options.group_id = "workers";
    auto out = share_consumer::make(std::move(options)).value();
    EXPECT_TRUE(wait(out.subscribe({"jobs"})));
    return out;
  }
  polled_share poll(share_consumer& by) { return wait(by.poll(5s)).value(); }
  errc commit(share_consumer& by) {
    const result<void> outcome = wait(by.commit()).value().at(jobs);
    return outcome ? errc::none : outcome.error().code;
  }
  share_offset progress() { return wait(tool.share_group_offsets("workers")).value().at(jobs).value(); }
};

TEST_F(ShareConsumer, ImplicitModeAcceptsAtTheNextPollAndCloseReleasesTheRest) {
  append("ab");
  auto c = join();
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/1", "b/1"));
  append("c");
  sleep(1s);
  EXPECT_EQ(progress().lag, 3);
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("c/1"));
  EXPECT_TRUE(wait(c.close()));
  EXPECT_THAT(cluster.group("workers").members, IsEmpty());
  EXPECT_EQ(wait(c.poll(0ms)).error().code, errc::closed);
  auto next = join();
  EXPECT_THAT(deliveries(poll(next)), ElementsAre("c/2"));
}

TEST_F(ShareConsumer, ExplicitModeNeedsAnOutcomeForEveryRecord) {
  append("abc");
  auto c = join({.explicit_acknowledgement = true});
  const auto got = poll(c).records;
  ASSERT_EQ(got.size(), 3U);
  c.reject(got[2]);
  c.accept(got[0]);
  EXPECT_THAT(wait(c.poll(1s)).error().message, HasSubstr("offset 1 of partition 0 of 'jobs' is left"));
  c.release(got[1]);
  EXPECT_EQ(commit(c), errc::none);
  c.accept(got[0]);
  EXPECT_EQ(commit(c), errc::invalid_argument);
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("b/2"));
}

TEST_F(ShareConsumer, SendsAcknowledgementsWithoutAFurtherCall) {
  append("a");
  auto c = join();
  c.accept(poll(c).records.at(0));
  sleep(200ms);
  EXPECT_EQ(progress().start, offset(1));
}

TEST_F(ShareConsumer, ReturnsTheRecordsOfAnUntakenPollAgainInsteadOfAcceptingThem) {
  append("a");
  auto c = join();
  static_cast<void>(c.poll(5s));
  sleep(5s);
  EXPECT_THAT(wait(c.commit()).value(), IsEmpty());
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/1"));
}

TEST_F(ShareConsumer, AcquiresNothingBetweenPollsAndNoMoreThanTheRecordLimit) {
  append("abc");
  append("xyz", other_jobs);
  auto c = join({.poll_records_max = 2});
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/1", "b/1"));
  sleep(5s);
  EXPECT_EQ(cluster.count(api::share_fetch), 1U);
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("x/1", "y/1"));
}

TEST_F(ShareConsumer, PollsWithoutATimeoutMakeProgress) {
  append("a");
  auto c = join();
  polled_share got;
  for (int i = 0; i < 50 && got.records.empty(); ++i) {
    sleep(50ms);
    got = wait(c.poll(0ms)).value();
  }
  EXPECT_THAT(deliveries(got), ElementsAre("a/1"));
}

TEST_F(ShareConsumer, RenewalKeepsARecordAndAnExpiredLockIsReported) {
  append("ab");
  auto c = join({.explicit_acknowledgement = true});
  const auto got = poll(c).records;
  ASSERT_EQ(got.size(), 2U);
  sleep(20s);
  c.renew(got[0]);
  sleep(20s);
  c.accept(got[1]);
  const polled_share again = poll(c);
  EXPECT_EQ(again.failed_acknowledgements.at(jobs).code, errc::invalid_record_state);
  EXPECT_THAT(*logged, HasSubstr("acknowledging in partition 0 of 'jobs' failed"));
  EXPECT_THAT(deliveries(again), ElementsAre("b/2"));
  c.accept(got[0]);
  EXPECT_EQ(commit(c), errc::none);
  c.accept(got[1]);
  EXPECT_EQ(wait(c.close()).error().code, errc::invalid_record_state);
}

TEST_F(ShareConsumer, KeepsAnIdleConnectionThroughALongJob) {
  auto patient = fake_broker::start({.topics = {{.name = "jobs"}},
                                     .world = moldau::world(s.add_host("patient").core()),
                                     .host = "patient",
                                     .share_lock_duration_ms = 630'000,
                                     .share_from_earliest = true})
                     .value();
  to.bootstrap_servers = patient.bootstrap_servers();
  for (const char* value : {"a", "b"}) ASSERT_TRUE(patient.append(jobs, {.value = value}));
  auto c = join();
  // The second job starts with nearly a whole lock too.
  c.process(poll(c), [&](const share_record& job) { sleep(job.offset == offset(0) ? 1min : 10min); });
  EXPECT_EQ(commit(c), errc::none);
  EXPECT_THAT(*logged, ::testing::Not(HasSubstr("max.poll.interval.ms")));
}

TEST_F(ShareConsumer, AcknowledgesATransactionMarkerAsAGap) {
  ASSERT_TRUE(cluster.append(jobs, {.value = "a", .producer_id = producer_id(7), .is_transactional = true}));
  ASSERT_TRUE(cluster.end_transaction(jobs, producer_id(7), true));
  append("b");
  auto c = join();
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/1", "b/1"));
  EXPECT_EQ(commit(c), errc::none);
  EXPECT_EQ(progress().start, offset(3));
}

TEST_F(ShareConsumer, ReleasesOnlyACorruptBatch) {
  append("a~c");
  const auto damage = [](std::vector<std::byte>& bytes) {
    const std::array pattern{std::byte{2}, std::byte{'~'}, std::byte{0}};
    std::ranges::search(bytes, pattern)[1] = std::byte{'?'};
  };
  cluster.inject({.what = fault::kind::change, .of = api::share_fetch, .on = cluster.leader(jobs), .change = damage});
  auto c = join();
  EXPECT_EQ(wait(c.poll(5s)).error().code, errc::corrupt_message);
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/1", "c/1"));
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("~/2"));
}

TEST_F(ShareConsumer, ReportsLostLocksAndGoesOn) {
  const std::vector<std::pair<std::function<void()>, errc>> faults{
      {[&] { EXPECT_TRUE(cluster.move_leader(jobs, broker_id(2))); }, errc::not_leader_or_follower},
      {[&] { cluster.disconnect_all(); }, errc::share_session_not_found},
      {[&] { cluster.inject({.of = api::share_acknowledge, .code = errc::invalid_share_session_epoch}); },
       errc::invalid_share_session_epoch},
      {[&] { EXPECT_TRUE(cluster.stop_broker(broker_id(2))); }, errc::share_session_not_found}};
  auto c = join();
  for (const auto& [strike, code] : faults) {
    append("a");
    EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/1"));
    strike();
    sleep(1s);
    EXPECT_EQ(commit(c), code);
    EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/2"));
    EXPECT_EQ(commit(c), errc::none);
  }
}

TEST_F(ShareConsumer, RetriesAnAcknowledgementThatTheBrokerCouldNotStore) {
  append("a");
  auto c = join();
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/1"));
  cluster.inject({.of = api::share_acknowledge, .times = 3, .code = errc::coordinator_not_available});
  EXPECT_EQ(commit(c), errc::none);
  EXPECT_EQ(progress().lag, 0);
}

TEST_F(ShareConsumer, RejoinsAfterFencingACoordinatorMoveAndAPause) {
  auto c = join({.max_poll_interval_ms = 10'000});
  poll(c);
  const std::string id = cluster.group("workers").members.at(0).id;
  cluster.remove_member("workers", id);
  ASSERT_TRUE(cluster.move_coordinator("workers", broker_id(3 - cluster.coordinator("workers").value())));
  poll(c);
  EXPECT_EQ(cluster.group("workers").members.at(0).id, id);
  cluster.inject({.of = api::share_group_heartbeat, .code = errc::fenced_member_epoch});
  sleep(11s);
  EXPECT_THAT(cluster.group("workers").members, IsEmpty());
  append("a");
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("a/1"));
}

TEST_F(ShareConsumer, PollFailsWhenTheGroupRefusesTheMember) {
  cluster.inject({.of = api::share_group_heartbeat, .times = 100, .code = errc::group_max_size_reached});
  auto c = join();
  EXPECT_EQ(wait(c.poll(5s)).error().code, errc::group_max_size_reached);
}

TEST_F(ShareConsumer, CloseReportsAcknowledgementsThatMissItsDeadline) {
  append("a");
  auto c = join({.close_timeout_ms = 500});
  c.accept(poll(c).records.at(0));
  cluster.inject({.what = fault::kind::hang, .of = api::share_acknowledge});
  const auto began = s.now();
  EXPECT_THAT(wait(c.close()).error().message, HasSubstr("acknowledging in partition 0"));
  EXPECT_LT(s.now() - began, 600ms);
}

TEST_F(ShareConsumer, AdminDescribesAltersAndDeletesTheGroup) {
  append("abc");
  auto c = join();
  poll(c);
  const described_group group = wait(tool.describe_groups({"workers"})).value().at("workers").value();
  EXPECT_EQ(group.type, "share");
  EXPECT_THAT(group.members.at(0).assignment, Contains(jobs));
  EXPECT_EQ(wait(tool.list_groups()).value().at(0).type, "share");
  EXPECT_EQ(wait(tool.alter_share_group_offsets("workers", {{jobs, offset(2)}})).error().code, errc::non_empty_group);
  ASSERT_TRUE(wait(c.close()));
  EXPECT_TRUE(wait(tool.alter_share_group_offsets("workers", {{jobs, offset(2)}})).value().at(jobs));
  EXPECT_EQ(progress().lag, 1);
  EXPECT_TRUE(wait(tool.delete_share_group_offsets("workers", {"jobs"})).value().at("jobs"));
  EXPECT_THAT(wait(tool.share_group_offsets("workers")).value(), IsEmpty());
  EXPECT_TRUE(wait(tool.delete_groups({"workers"})).value().at("workers"));
  EXPECT_EQ(cluster.group("workers").state, "Dead");
}

TEST_F(ShareConsumer, ProcessingRenewsTheLocksOfRecordsBehindSlowOnes) {
  append("abcde");
  append("x", other_jobs);
  cluster.inject({.what = fault::kind::delay, .of = api::share_fetch, .on = cluster.leader(other_jobs), .by = 1s});
  auto c = join({.record_limit = false});
  c.process(poll(c), [&](const share_record&) { sleep(12s); });
  EXPECT_EQ(commit(c), errc::none);
  EXPECT_EQ(progress().lag, 0);
  EXPECT_THAT(deliveries(poll(c)), ElementsAre("x/1"));
}

TEST(ShareConsumerThread, RunAcknowledgesByTheHandlersOutcomeUntilAWakeup) {
  auto cluster = fake_broker::start({.topics = {{.name = "jobs"}}, .share_from_earliest = true}).value();
  for (const char* value : {"good", "flaky", "bad", "stop", "unseen"})
    ASSERT_TRUE(cluster.append(jobs, {.value = value}));
  std::string logged;
  auto c = share_consumer::make({.client = {.bootstrap_servers = cluster.bootstrap_servers(),
                                            .log = [&](log_severity, std::string_view line) { logged += line; }},
                                 .group_id = "workers"})
               .value();
  ASSERT_TRUE(c.subscribe({"jobs"}).get());
  EXPECT_TRUE(c.run([&](const share_record& record) {
    const std::string_view value = as_text(*record.value);
    if (value == "flaky") throw std::runtime_error("try later");
    if (value == "bad") c.reject(record);
    if (value == "stop") c.wakeup();
  }));
  EXPECT_THAT(deliveries(c.poll(30s).get().value()), ElementsAre("flaky/2", "unseen/2"));
  EXPECT_TRUE(c.close().get());
  EXPECT_THAT(logged,
              HasSubstr("releasing offset 1 of partition 0 of 'jobs': the handler threw an exception: try later"));
}

TEST(ShareConsumerOptions, TakeJavasNamesAndRefuseThoseOfConsumerGroups) {
  properties given{{"bootstrap.servers", "localhost:9092"},
                   {"share.acknowledgement.mode", "explicit"},
                   {"share.acquire.mode", "batch_optimized"}};
  const auto options = share_consumer_options::from_properties(given).value();
  EXPECT_TRUE(options.explicit_acknowledgement && !options.record_limit);
  EXPECT_EQ(share_consumer::make(options).error().message, "group.id is missing");
  given["auto.offset.reset"] = "earliest";
  EXPECT_THAT(share_consumer_options::from_properties(given).error().message, HasSubstr("share.auto.offset.reset"));
}

}  // namespace
}  // namespace moldau::client
