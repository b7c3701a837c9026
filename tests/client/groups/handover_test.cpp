#include <gmock/gmock.h>

#include "moldau/client/admin.hpp"
#include "tests/client/groups/playground.hpp"

// Commits, warnings and static members while partitions change their owner, with each of the three protocols.
namespace moldau::client {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class Handover : public Groups, public ::testing::WithParamInterface<rebalancing> {
 protected:
  reader& add_member(const std::function<void(consumer_options&)>& more = {}) {
    reader& added = add_reader("m" + std::to_string(readers.size()), [&](consumer_options& chosen) {
      use(GetParam(), chosen);
      chosen.client.log = [lines = warnings](log_severity severity, std::string_view line) {
        if (severity >= log_severity::warn) lines->emplace_back(line);
      };
      if (more) more(chosen);
    });
    added.poll_timeout = 1s;
    return added;
  }
  reader& start_static(const std::string& id, std::vector<std::string> topics) {
    reader& added = add_member([&](consumer_options& chosen) {
      chosen.instance_id = id;
      chosen.session_timeout_ms = 45'000;
      chosen.client.metadata_max_age_ms = 10'000;
    });
    added.subscribe(std::move(topics));
    return added;
  }
  /// Two static members with a partition of "t" each. The first one leads a classic group.
  std::pair<reader*, reader*> start_static_pair() {
    create_topic("t", 2);
    reader& leader = start_static("a", {"t"});
    EXPECT_TRUE(until([&] { return leader.owned.size() == 2; }));
    reader& follower = start_static("b", {"t"});
    EXPECT_TRUE(until([&] { return follower.owned.size() == 1 && leader.owned.size() == 1; }));
    return {&leader, &follower};
  }
  void stop(reader& which) {
    which.close();
    ASSERT_TRUE(until([&] { return which.is_closed(); }));
  }

  std::shared_ptr<std::vector<std::string>> warnings = std::make_shared<std::vector<std::string>>();
  admin tool = admin::make(options(tools).client).value();
};

TEST_P(Handover, WaitsForCommitsThatNobodyAwaits) {
  create_topic("t", 2);
  for (int p = 0; p < 2; ++p) produce("t", p, std::vector<std::string>(200, "old"));
  const auto manual = [](consumer_options& chosen) { chosen.auto_commit = false; };
  reader& a = add_member(manual);
  a.subscribe({"t"});
  ASSERT_TRUE(until([&] { return a.seen.size() == 400; }));
  a.stop_polling();
  world.run_for(2s);
  reader& b = add_member(manual);
  b.subscribe({"t"});
  world.run_for(6s);
  int succeeded = 0;
  for (const topic_partition& partition : of("t", {0, 1})) {
    for (int next = 1; next <= 200; ++next) {
      a.client().commit({{partition, committed_offset{.offset = offset(next)}}}).then([&](const result<void>& done) {
        succeeded += done ? 1 : 0;
      });
    }
  }
  a.start_polling();
  ASSERT_TRUE(until([&] { return b.owned.size() == 1; }));
  world.run_for(3s);
  EXPECT_EQ(succeeded, 400);
  EXPECT_THAT(a.seen, SizeIs(400));
  EXPECT_THAT(b.seen, IsEmpty());
  EXPECT_THAT(*warnings, IsEmpty());
}

TEST_P(Handover, OversizedMetadataFailsOnlyItsOwnCommit) {
  create_topic("t", 1);
  reader& a = add_member([](consumer_options& chosen) { chosen.auto_commit = false; });
  a.subscribe({"t"});
  ASSERT_TRUE(until([&] { return !a.owned.empty(); }));
  const auto commit = [&](int next, std::size_t metadata_bytes) {
    const committed_offset at{.offset = offset(next), .metadata = std::string(metadata_bytes, 'x')};
    return a.client().commit({{of("t", {0}).front(), at}});
  };
  static_cast<void>(commit(1, 0));
  auto fine = commit(2, 0);
  EXPECT_EQ(await(a.host(), commit(3, 5'000)).error().code, errc::offset_metadata_too_large);
  EXPECT_TRUE(await(a.host(), std::move(fine)));
  EXPECT_EQ(await(tools, tool.group_offsets("g")).value().begin()->second.offset, offset(2));
}

TEST_P(Handover, TheSameSubscriptionAgainNeitherRebalancesNorPutsOffCommits) {
  create_topic("t", 1);
  produce("t", 0, {"a"});
  reader& a = add_member();
  for (int i = 0; i < 10; ++i) {
    a.subscribe({"t"});
    world.run_for(1s);
  }
  EXPECT_THAT(a.told, ElementsAre("+t-0"));
  EXPECT_THAT(await(tools, tool.group_offsets("g")).value(), SizeIs(1));
}

TEST_P(Handover, AnIdlePartitionsOffsetOutlivesARestart) {
  broker.host().kill();
  broker.reconfigure(broker_properties() + "offsets.retention.minutes=1\noffsets.retention.check.interval.ms=1000\n");
  broker.restart();
  ASSERT_TRUE(until([&] { return broker.ready(); }));
  create_topic("t", 1);
  produce("t", 0, {"a"});
  reader& a = add_member();
  a.subscribe({"t"});
  world.run_for(80s);
  stop(a);
  world.run_for(10s);
  EXPECT_THAT(await(tools, tool.group_offsets("g")).value(), SizeIs(1));
}

TEST_P(Handover, ALatePollIsReportedOnce) {
  create_topic("t", 1);
  reader& a = add_member([](consumer_options& chosen) { chosen.max_poll_interval_ms = 5'000; });
  a.subscribe({"t"});
  ASSERT_TRUE(until([&] { return !a.owned.empty(); }));
  a.stop_polling();
  world.run_for(10s);
  a.start_polling();
  ASSERT_TRUE(until([&] { return a.told.size() == 3; }));
  stop(a);
  EXPECT_THAT(*warnings, ElementsAre(HasSubstr("lost its partitions: max.poll.interval.ms has passed")));
}

TEST_P(Handover, AMemberThatTheCoordinatorRemovedReportsIt) {
  create_topic("t", 1);
  reader& a = start_static("a", {"t"});
  ASSERT_TRUE(until([&] { return !a.owned.empty(); }));
  ASSERT_TRUE(await(tools, tool.remove_members("g", {{.instance_id = "a"}})));
  ASSERT_TRUE(until([&] { return a.told.size() == 3; }));
  EXPECT_THAT(*warnings, ElementsAre(HasSubstr("group 'g': this member has lost its partitions: ")));
}

TEST_P(Handover, AStaticLeaderReadsATopicThatItsRestartAdded) {
  create_topic("u", 1);
  stop(*start_static_pair().first);
  reader& again = start_static("a", {"t", "u"});
  EXPECT_TRUE(until([&] { return again.owned.contains(of("u", {0}).front()); }, 15s));
}

TEST_P(Handover, AStaticFollowerReadsATopicThatItsRestartAdded) {
  create_topic("u", 1);
  stop(*start_static_pair().second);
  reader& again = start_static("b", {"t", "u"});
  EXPECT_TRUE(until([&] { return again.owned.contains(of("u", {0}).front()); }, 15s));
}

TEST_P(Handover, AStaticFollowerReadsAnAddedTopicThatIsCreatedLater) {
  stop(*start_static_pair().second);
  reader& again = start_static("b", {"t", "u"});
  ASSERT_TRUE(until([&] { return !again.owned.empty(); }));
  world.run_for(3s);
  create_topic("u", 1);
  EXPECT_TRUE(until([&] { return again.owned.contains(of("u", {0}).front()); }, 15s));
}

TEST_P(Handover, APartitionThatWasAddedWhileTheStaticLeaderRestartedIsRead) {
  stop(*start_static_pair().first);
  ASSERT_TRUE(await(tools, tool.create_partitions({{"t", {.total = 3}}})));
  start_static("a", {"t"});
  EXPECT_TRUE(until([&] { return covers("t", 3); }, 15s));
}

TEST_P(Handover, AnUnchangedStaticFollowerCausesNoRebalance) {
  const auto [leader, follower] = start_static_pair();
  const auto generation = [this](reader& of) { return await(tools, of.client().group_metadata()).value().generation; };
  const std::int32_t before = generation(*leader);
  stop(*follower);
  reader& again = start_static("b", {"t"});
  world.run_for(25s);
  EXPECT_THAT(again.owned, SizeIs(1));
  EXPECT_EQ(generation(*leader), before);
}

TEST_P(Handover, AStaticMemberUnsubscribesWhileAnotherHoldsUpTheRound) {
  const auto [leader, follower] = start_static_pair();
  // An eager leader then waits for a poll before it joins.
  leader->stop_polling();
  world.run_for(2s);
  create_topic("u", 1);
  follower->subscribe({"t", "u"});
  world.run_for(3s);
  const auto unsubscribed = follower->client().unsubscribe();
  EXPECT_TRUE(until([&] { return unsubscribed.is_ready(); }, 2s));
}

INSTANTIATE_TEST_SUITE_P(, Handover, all_protocols, ::testing::PrintToStringParamName());

}  // namespace
}  // namespace moldau::client
