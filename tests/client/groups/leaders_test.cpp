#include <gmock/gmock.h>

#include "moldau/client/admin.hpp"
#include "tests/client/groups/playground.hpp"

/// What the leader of a group looks after between its rounds.
namespace moldau::client {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

using change = std::function<void(consumer_options&)>;

void use_cooperative(consumer_options& options) {
  options.assignors = {cooperative_sticky_assignor()};
}

/// One that may be away for a while without a round.
change instance(std::string id, const change& more = {}) {
  return [id, more](consumer_options& options) {
    options.instance_id = id;
    options.session_timeout_ms = 60'000;
    options.client.metadata_max_age_ms = 2'000;
    if (more) more(options);
  };
}

class GroupLeaders : public Groups {
 protected:
  /// The process ends without a word, and another takes its place in the group.
  reader& replace(reader& old, const std::string& name, const change& chosen) {
    old.host().kill();
    old.owned.clear();
    return add_reader(name, chosen);
  }
  std::int32_t generation(reader& of) { return await(of.host(), of.client().group_metadata()).value().generation; }
};

TEST_F(GroupLeaders, DivideOnceMoreWhatAMemberGaveUpAndNobodyGot) {
  create_topic("other", 1);
  create_topic("t", 2);
  reader& leader = add_reader("leader", use_cooperative);
  leader.subscribe({"other"});
  ASSERT_TRUE(until([&] { return leader.owned.size() == 1; }));
  reader& giver = add_reader("giver", instance("giver", use_cooperative));
  giver.subscribe({"t"});
  ASSERT_TRUE(until([&] { return giver.owned.size() == 2; }));
  giver.stop_polling();
  world.run_for(1s);

  // A round in which one of them is to go over: its owner has yet to give it up and to say so by joining again.
  reader& taker = add_reader("taker", use_cooperative);
  taker.subscribe({"t"});
  ASSERT_TRUE(until([&] { return !taker.told.empty(); }));
  ASSERT_THAT(taker.told, ElementsAre("+"));
  reader& back = replace(giver, "back", instance("giver", use_cooperative));
  back.subscribe({"t"});
  ASSERT_TRUE(until([&] { return back.owned.size() == 1; }, 4s));
  ASSERT_THAT(taker.owned, IsEmpty());

  EXPECT_TRUE(until([&] { return taker.owned.size() == 1; }, 20s));
  EXPECT_TRUE(settles("t", 2));
}

/// Keeps the last partition of every topic to itself.
class keeps_one_back final : public assignor {
 public:
  [[nodiscard]] std::string_view name() const override { return "keeps-one-back"; }
  [[nodiscard]] rebalance_protocol protocol() const override { return rebalance_protocol::cooperative; }
  async<group_assignments> assign(assignable_topics topics, group_subscriptions members) override {
    group_assignments out;
    for (const auto& [topic, of] : topics) {
      for (std::size_t p = 0; p + 1 < of.partitions(); ++p) {
        out[members.begin()->first].partitions.push_back({topic, partition_id(static_cast<std::int32_t>(p))});
      }
    }
    return out;
  }
};

TEST_F(GroupLeaders, DivideOnlyOnceMoreWhatTheAssignorLeavesOut) {
  create_topic("t", 3);
  reader& a =
      add_reader("a", [](consumer_options& options) { options.assignors = {std::make_shared<keeps_one_back>()}; });
  a.subscribe({"t"});
  ASSERT_TRUE(until([&] { return a.owned.size() == 2; }));
  const std::int32_t before = generation(a);
  world.run_for(1min);
  EXPECT_EQ(generation(a), before + 1);
}

/// Members that took the place of a static leader, which leads to no round: they were never told to divide anything.
class GroupSuccessors : public GroupLeaders {};

TEST_F(GroupSuccessors, DivideATopicThatHasGrown) {
  create_topic("t", 1);
  reader& first = add_reader("first", instance("one"));
  first.subscribe({"t"});
  ASSERT_TRUE(until([&] { return first.owned.size() == 1; }));
  const std::int32_t before = generation(first);
  reader& second = replace(first, "second", instance("one"));
  second.subscribe({"t"});
  ASSERT_TRUE(until([&] { return second.owned.size() == 1; }));
  ASSERT_EQ(generation(second), before);

  auto tool = admin::make(options(tools).client).value();
  ASSERT_TRUE(await(tools, tool.create_partitions({{"t", {.total = 2}}})));
  EXPECT_TRUE(until([&] { return second.owned.size() == 2; }, 20s));
}

TEST_F(GroupSuccessors, DivideATopicOfAnotherMemberThatComesLate) {
  create_topic("t", 1);
  reader& first = add_reader("first", instance("one"));
  first.subscribe({"t"});
  ASSERT_TRUE(until([&] { return first.owned.size() == 1; }));
  reader& follower = add_reader("follower");
  follower.subscribe({"late"});
  ASSERT_TRUE(until([&] { return !follower.told.empty() && first.owned.size() == 1; }));
  const std::int32_t before = generation(follower);
  reader& second = replace(first, "second", instance("one"));
  second.subscribe({"t"});
  ASSERT_TRUE(until([&] { return second.owned.size() == 1; }));
  ASSERT_EQ(generation(follower), before);

  create_topic("late", 1);
  EXPECT_TRUE(until([&] { return follower.owned.size() == 1; }, 20s));
}

TEST_F(GroupSuccessors, DivideATopicThatComesToMatchTheirPattern) {
  create_topic("orders-a", 1);
  reader& first = add_reader("first", instance("one"));
  first.subscribe_matching("orders-.*");
  ASSERT_TRUE(until([&] { return first.owned.size() == 1; }));
  reader& second = replace(first, "second", instance("one"));
  second.subscribe_matching("orders-.*");
  ASSERT_TRUE(until([&] { return second.owned.size() == 1; }));

  create_topic("orders-b", 2);
  EXPECT_TRUE(until([&] { return second.owned.size() == 3; }, 20s));
}

TEST_F(GroupSuccessors, DivideWhatTheOneBeforeHadKeptBack) {
  create_topic("t", 2);
  reader& first = add_reader("first", instance("one", use_cooperative));
  first.subscribe({"t"});
  ASSERT_TRUE(until([&] { return first.owned.size() == 2; }));
  first.stop_polling();
  world.run_for(1s);
  reader& taker = add_reader("taker", use_cooperative);
  taker.subscribe({"t"});
  ASSERT_TRUE(until([&] { return !taker.told.empty(); }));

  const auto short_session = [](consumer_options& options) {
    use_cooperative(options);
    options.session_timeout_ms = 6'000;
  };
  reader& second = replace(first, "second", instance("one", short_session));
  second.subscribe({"t"});
  ASSERT_TRUE(until([&] { return second.owned.size() == 1; }, 4s));
  ASSERT_THAT(taker.owned, IsEmpty());
  EXPECT_TRUE(until([&] { return taker.owned.size() == 1; }, 20s));
}

}  // namespace
}  // namespace moldau::client
