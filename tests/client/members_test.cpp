#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <semaphore>
#include <string>
#include <vector>

#include "moldau/client/group_member.hpp"
#include "tests/client/playground.hpp"

/// Members of groups of any kind whose work, or whose brokers, don't do their part.
namespace moldau::client {
namespace {

using namespace std::chrono_literals;

/// Work that does nothing, and that a test can make worse.
class worker final : public group_work {
 public:
  [[nodiscard]] std::vector<group_protocol> protocols() override {
    return {{.name = "one", .metadata = shared_bytes::copy_of(as_bytes("worker"))}};
  }
  async<std::map<std::string, shared_bytes>> lead(std::string, std::vector<group_peer>) override {
    ++led;
    if (refusals > 0 && refuses_to == task::lead) return refuse();
    return std::map<std::string, shared_bytes>();
  }
  result<void> joined(const group_part&) override {
    if (refusals > 0 && refuses_to == task::join) return refuse();
    ++rounds;
    return {};
  }
  async<void> revoke(const group_metadata& of) override {
    if (!holds_on) return group_work::revoke(of);
    auto out = revoked.emplace_back().get_async();
    is_revoking.release();
    return out;
  }

  enum class task : std::uint8_t { lead, join };
  task refuses_to = task::lead;
  int refusals = 0;
  int led = 0;
  int rounds = 0;
  /// Whether what it holds is given up only when the test says so.
  bool holds_on = false;
  std::vector<promise<void>> revoked;
  std::counting_semaphore<> is_revoking{0};

 private:
  std::unexpected<error> refuse() {
    --refusals;
    return fail(errc::invalid_argument, "this worker can't");
  }
};

class ClientMember : public ::testing::Test {
 protected:
  template <typename T>
  result<T> wait(async<T> what) {
    return in.run([](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
  }
  static group_member_options options(client_options to) {
    return {.client = std::move(to),
            .group_id = "g",
            .instance_id = {},
            .protocol_type = "work",
            .session_timeout_ms = 10'000,
            .rebalance_timeout_ms = 20'000,
            .heartbeat_interval_ms = 1'000,
            .close_timeout_ms = 5'000};
  }
  [[nodiscard]] rt::duration now() { return in.simulator().now(); }

  playground in{{.brokers = 2}};
  std::shared_ptr<worker> work = std::make_shared<worker>();
  group_member member = group_member::make(options(in.to_cluster()), work).value();
};

TEST_F(ClientMember, ItsRoundGoesOnWithoutWorkThatNeverEnds) {
  ASSERT_TRUE(wait(member.join()));
  work->holds_on = true;
  ASSERT_TRUE(wait(member.rejoin("a test")));
  ASSERT_TRUE(in.simulator().run_until([&] { return !work->revoked.empty(); }, 10s));
  in.simulator().run_for(19s);
  EXPECT_EQ(work->rounds, 1);
  in.simulator().run_for(5s);
  EXPECT_EQ(work->rounds, 2);
}

TEST_F(ClientMember, ClosesBesideWorkThatNeverEnds) {
  ASSERT_TRUE(wait(member.join()));
  work->holds_on = true;
  ASSERT_TRUE(wait(member.rejoin("a test")));
  ASSERT_TRUE(in.simulator().run_until([&] { return !work->revoked.empty(); }, 10s));
  auto closing = member.close();
  ASSERT_TRUE(in.simulator().run_until([&] { return closing.is_ready(); }, 6s));
  EXPECT_TRUE(closing.get());
  EXPECT_TRUE(in.cluster().group("g").members.empty());
}

TEST_F(ClientMember, ClosesInItsTimeWhenNobodyAnswers) {
  client_options patient = in.to_cluster();
  patient.request_timeout_ms = 60'000;
  auto one = group_member::make(options(patient), work).value();
  ASSERT_TRUE(wait(one.join()));
  in.cluster().inject({.what = fault::kind::hang, .of = api::find_coordinator, .times = 1000});
  // The heartbeat after this one has to look for the coordinator.
  in.cluster().inject({.what = fault::kind::error, .of = api::heartbeat, .code = errc::not_coordinator});
  in.simulator().run_for(3s);
  auto closing = one.close();
  ASSERT_TRUE(in.simulator().run_until([&] { return closing.is_ready(); }, 6s));
  EXPECT_EQ(closing.get().error().code, errc::timed_out);
}

TEST_F(ClientMember, ClosesInItsTimeWhenTheBrokersAreGone) {
  ASSERT_TRUE(wait(member.join()));
  ASSERT_TRUE(in.cluster().stop_broker(broker_id(1)));
  ASSERT_TRUE(in.cluster().stop_broker(broker_id(2)));
  auto closing = member.close();
  ASSERT_TRUE(in.simulator().run_until([&] { return closing.is_ready(); }, 6s));
}

TEST_F(ClientMember, RemembersItsCoordinator) {
  ASSERT_TRUE(wait(member.join()));
  in.simulator().run_for(1s);
  in.cluster().forget_requests();
  in.simulator().run_for(10s);
  EXPECT_GE(in.cluster().count(api::heartbeat), 9U);
  EXPECT_EQ(in.cluster().count(api::find_coordinator), 0U);
}

TEST_F(ClientMember, LeavesThoughItIsClosedBeforeItKnowsItsId) {
  in.cluster().inject({.what = fault::kind::delay, .of = api::join_group, .by = 500ms});
  const auto joining = member.join();
  ASSERT_TRUE(in.simulator().run_until([&] { return in.cluster().count(api::join_group) == 1; }, 10s));
  EXPECT_TRUE(wait(member.close()));
  EXPECT_EQ(in.cluster().count(api::leave_group), 1U);
}

TEST_F(ClientMember, JoinsAnewAfterItsWorkHasFailed) {
  for (const auto task : {worker::task::lead, worker::task::join}) {
    const auto clumsy = std::make_shared<worker>();
    clumsy->refuses_to = task;
    clumsy->refusals = 1;
    auto one = group_member::make(options(in.to_cluster()), clumsy).value();
    const auto first = wait(one.join());
    ASSERT_FALSE(first);
    ASSERT_EQ(first.error().code, errc::invalid_argument);
    auto again = one.join();
    ASSERT_TRUE(in.simulator().run_until([&] { return again.is_ready(); }, 5s)) << static_cast<int>(task);
    EXPECT_TRUE(again.get());
    EXPECT_EQ(clumsy->rounds, 1);
    EXPECT_TRUE(wait(one.close()));
  }
}

TEST_F(ClientMember, BeatsAgainAfterAFailureDuringAHeartbeat) {
  work->refuses_to = worker::task::join;
  work->refusals = 1;
  // A heartbeat waits behind the answer with which this member fails.
  in.cluster().inject({.what = fault::kind::delay, .of = api::sync_group, .by = 1'500ms});
  ASSERT_FALSE(wait(member.join()));
  in.simulator().run_for(5s);
  ASSERT_EQ(in.cluster().count(api::heartbeat), 1U);
  ASSERT_TRUE(wait(member.join()));
  in.cluster().forget_requests();
  in.simulator().run_for(5s);
  EXPECT_GE(in.cluster().count(api::heartbeat), 4U);
}

TEST_F(ClientMember, EveryoneWhoWaitsToJoinHearsOfIt) {
  work->refuses_to = worker::task::join;
  work->refusals = 1;
  // What ran before the failure ends only with the heartbeat, whose answer never comes.
  in.cluster().inject({.what = fault::kind::delay, .of = api::sync_group, .by = 1'500ms});
  in.cluster().inject({.what = fault::kind::drop, .of = api::heartbeat});
  ASSERT_FALSE(wait(member.join()));
  auto first = member.join();
  auto second = member.join();
  ASSERT_TRUE(in.simulator().run_until([&] { return first.is_ready() && second.is_ready(); }, 10s));
  EXPECT_TRUE(first.get());
  EXPECT_TRUE(second.get());
}

/// max.poll.interval has passed while the coordinator owes an answer, so that nothing can be done about it.
TEST_F(ClientMember, WaitsQuietlyWhileTheCoordinatorOwesAnAnswer) {
  for (const api owed : {api::heartbeat, api::sync_group}) {
    const std::string group = owed == api::heartbeat ? "beats" : "syncs";
    ASSERT_TRUE(in.cluster().create_topic({.name = group}));
    in.cluster().inject({.what = fault::kind::delay, .of = owed, .by = 20s});
    client_options patient = in.to_cluster();
    patient.request_timeout_ms = 30'000;
    auto c = consumer::make({.client = patient,
                             .group_id = group,
                             .session_timeout_ms = 60'000,
                             .heartbeat_interval_ms = 1'000,
                             .max_poll_interval_ms = 5'000})
                 .value();
    ASSERT_TRUE(wait(c.subscribe(std::vector<std::string>{group})));
    ASSERT_TRUE(in.simulator().run_until([&] { return in.cluster().count(owed) > 0; }, 10s));
    const std::uint64_t before = in.simulator().events();
    const rt::duration end = now() + 15s;
    ASSERT_TRUE(
        in.simulator().run_until([&] { return now() > end || in.simulator().events() > before + 50'000; }, 20s));
    EXPECT_LT(in.simulator().events() - before, 50'000U) << group;
    EXPECT_TRUE(wait(c.close()));
  }
}

class ClientConsumerInAGroup : public ClientMember {
 protected:
  void SetUp() override {
    ASSERT_TRUE(in.cluster().create_topic({.name = "t"}));
    ASSERT_TRUE(in.cluster().append({"t", partition_id(0)}, {.value = "a"}));
  }
  consumer subscribe(consumer_options options, rebalance_listener listener = {}) {
    if (options.client.bootstrap_servers.empty()) options.client = in.to_cluster();
    options.group_id = "readers";
    options.offset_reset = offset_reset::earliest;
    auto out = consumer::make(std::move(options)).value();
    EXPECT_TRUE(wait(out.subscribe(std::vector<std::string>{"t"}, std::move(listener))));
    return out;
  }
  /// One that never lets go of what it is to give up.
  rebalance_listener holding() {
    rebalance_listener out;
    out.before_revoked = [this](const auto&) { return held.emplace_back().get_async(); };
    return out;
  }

  std::vector<promise<void>> held;
};

TEST_F(ClientConsumerInAGroup, IsToldThatACommitAfterItsTimeWasNone) {
  auto c = subscribe({.auto_commit = false, .max_poll_interval_ms = 5'000});
  ASSERT_EQ(wait(c.poll(3s)).value().records(), 1U);
  in.simulator().run_for(10s);
  const auto late = wait(c.commit());
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, errc::unknown_member_id);
  EXPECT_EQ(wait(c.poll(3s)).value().records(), 1U) << "it is a member again, and reads it again";
  EXPECT_TRUE(wait(c.commit()));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientConsumerInAGroup, KeepsWhatItHasWhenACommitCrossesARound) {
  auto c = subscribe({.assignors = {cooperative_sticky_assignor()}, .auto_commit = false});
  ASSERT_EQ(wait(c.poll(3s)).value().records(), 1U);
  // The group is in its next generation, and the consumer doesn't know yet.
  in.cluster().inject({.what = fault::kind::delay, .of = api::join_group, .by = 3s});
  in.cluster().rebalance("readers");
  const auto is_next = [&] { return in.cluster().group("readers").state == "CompletingRebalance"; };
  ASSERT_TRUE(in.simulator().run_until(is_next, 10s));
  EXPECT_TRUE(wait(c.commit())) << "it is sent again in the next generation";
  EXPECT_EQ(in.cluster().committed("readers").at({"t", partition_id(0)}), offset(1));
  in.simulator().run_for(5s);
  EXPECT_EQ(wait(c.poll(3s)).value().records(), 0U) << "it has lost nothing that would come again";
  EXPECT_TRUE(wait(c.commit()));
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientConsumerInAGroup, FinishesItsRoundForTheLastCommitWhenItIsClosed) {
  auto c = subscribe({.assignors = {cooperative_sticky_assignor()}});
  ASSERT_EQ(wait(c.poll(3s)).value().records(), 1U);
  in.cluster().inject({.what = fault::kind::delay, .of = api::join_group, .by = 3s});
  in.cluster().rebalance("readers");
  const auto is_next = [&] { return in.cluster().group("readers").state == "CompletingRebalance"; };
  ASSERT_TRUE(in.simulator().run_until(is_next, 10s));
  EXPECT_TRUE(wait(c.close()));
  EXPECT_EQ(in.cluster().committed("readers").at({"t", partition_id(0)}), offset(1));
  EXPECT_EQ(in.cluster().group("readers").state, "Empty");
}

TEST_F(ClientConsumerInAGroup, WaitsForAStuckCommitOnlyUntilTheRebalanceTimesOut) {
  auto c = subscribe({.auto_commit = false, .heartbeat_interval_ms = 500, .max_poll_interval_ms = 5'000});
  ASSERT_EQ(wait(c.poll(3s)).value().records(), 1U);
  in.cluster().inject({.of = api::offset_commit, .times = 1'000'000, .code = errc::coordinator_load_in_progress});
  auto stuck = c.commit();
  in.cluster().forget_requests();
  ASSERT_TRUE(wait(c.enforce_rebalance("a test")));
  ASSERT_TRUE(wait(c.poll(4s)));
  EXPECT_EQ(in.cluster().count(api::join_group), 0U);
  ASSERT_TRUE(wait(c.poll(2s)));
  EXPECT_EQ(in.cluster().count(api::join_group), 1U);
  in.cluster().clear_faults();
  EXPECT_FALSE(wait(std::move(stuck))) << "it was accepted for an earlier assignment";
  EXPECT_EQ(wait(c.poll(2s)).value().records(), 1U);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientConsumerInAGroup, ComesBackThoughItsListenerNeverLetsGo) {
  auto c = subscribe({.auto_commit = false, .max_poll_interval_ms = 5'000}, holding());
  ASSERT_EQ(wait(c.poll(3s)).value().records(), 1U);
  in.cluster().rebalance("readers");
  std::size_t again = 0;
  for (int i = 0; i < 20 && again == 0; ++i) again = wait(c.poll(1s)).value().records();
  EXPECT_EQ(held.size(), 1U);
  EXPECT_EQ(again, 1U) << "the group went on without it, and then it joined anew";
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientConsumerInAGroup, ReadsOnWhatItKeepsWhileTheRestIsGivenUp) {
  ASSERT_TRUE(in.cluster().create_topic({.name = "u"}));
  ASSERT_TRUE(in.cluster().append({"u", partition_id(0)}, {.value = "b"}));
  // What comes of "t" leaves no room for more.
  auto c = subscribe({.assignors = {cooperative_sticky_assignor()},
                      .auto_commit = false,
                      .partition_fetch_max_bytes = 1,
                      .prefetch_bytes_max = 1},
                     holding());
  ASSERT_TRUE(wait(c.subscribe({"t", "u"}, holding())));
  in.simulator().run_for(5s);
  ASSERT_EQ(wait(c.assignment()).value().size(), 2U);
  ASSERT_TRUE(wait(c.subscribe({"u"}, holding())));
  const auto got = wait(c.poll(5s)).value();
  EXPECT_EQ(held.size(), 1U);
  ASSERT_EQ(got.records(), 1U);
  EXPECT_EQ(got.batches[0].topic(), "u");
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientConsumerInAGroup, ReadsATopicThatWasMadeAnewFromItsBeginning) {
  auto c = subscribe({.auto_commit = false});
  ASSERT_EQ(wait(c.poll(3s)).value().records(), 1U);
  ASSERT_TRUE(in.cluster().delete_topic("t"));
  in.simulator().run_for(3s);
  ASSERT_TRUE(in.cluster().create_topic({.name = "t"}));
  for (const char* const value : {"b", "c"}) {
    ASSERT_TRUE(in.cluster().append({"t", partition_id(0)}, {.value = value}));
  }
  EXPECT_EQ(wait(c.poll(3s)).value().records(), 2U);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientConsumerInAGroup, AsksAGroupThatRefusesItNoMoreOftenThanItsBackoffSays) {
  client_options to = in.to_cluster();
  to.retry_backoff_ms = 100;
  auto c = subscribe({.client = to, .session_timeout_ms = 50, .heartbeat_interval_ms = 10});
  std::size_t refusals = 0;
  for (const rt::duration end = now() + 10s; now() < end;) {
    if (const auto got = wait(c.poll(10ms)); !got) {
      EXPECT_EQ(got.error().code, errc::invalid_session_timeout);
      ++refusals;
    }
  }
  EXPECT_GE(refusals, 10U);
  EXPECT_LE(in.cluster().count(api::join_group), 101U);
  EXPECT_TRUE(wait(c.close()));
}

TEST_F(ClientConsumerInAGroup, MayHaveAllTheTimeInTheWorld) {
  client_options to = in.to_cluster();
  to.metadata_max_age_ms = INT64_MAX;
  auto c = subscribe({.client = to,
                      .auto_commit_interval_ms = INT64_MAX,
                      .max_poll_interval_ms = INT64_MAX,
                      .close_timeout_ms = INT64_MAX});
  EXPECT_EQ(wait(c.poll(std::chrono::milliseconds::max())).value().records(), 1U);
  const std::uint64_t before = in.simulator().events();
  in.simulator().run_for(1min);
  EXPECT_LT(in.simulator().events() - before, 50'000U) << "nothing is looked at over and over";
  EXPECT_EQ(in.cluster().group("readers").members.size(), 1U);
  EXPECT_TRUE(wait(c.close()));
}

/// On a thread of its own, where the destructor waits.
TEST(ClientMemberOnAThread, GoesBesideWorkThatEndsLaterThanItself) {
  auto cluster = fake_broker::start().value();
  const auto work = std::make_shared<worker>();
  work->holds_on = true;
  {
    auto member = group_member::make({.client = {.bootstrap_servers = cluster.bootstrap_servers()},
                                      .group_id = "g",
                                      .instance_id = {},
                                      .protocol_type = "work"},
                                     work)
                      .value();
    static_cast<void>(member.join());
    work->is_revoking.acquire();
  }
  ASSERT_EQ(work->revoked.size(), 1U);
  EXPECT_TRUE(work->revoked.front().set({}));
}

}  // namespace
}  // namespace moldau::client
