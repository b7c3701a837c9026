#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "quorum_network.hpp"

namespace moldau::raft {
namespace {

constexpr std::uint64_t seeds = 12;

/// Until the newest leader has committed something in its epoch.
bool elects(quorum_network& all, std::int64_t within_ms) {
  return all.run_until(
      [&] {
        const auto* leader = all.leader();
        return leader != nullptr && leader->raft->high_watermark().has_value();
      },
      within_ms);
}

TEST(QuorumOfSeveral, ElectsALeaderWellBelowASecondAfterAFreshStart) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    quorum_network all(3 + static_cast<int>(seed % 3), seed);
    EXPECT_TRUE(elects(all, 800)) << "seed " << seed;
  }
}

TEST(QuorumOfSeveral, HasAnotherLeaderWellBelowASecondAfterItsLeadersProcessDied) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    quorum_network all(3, seed);
    ASSERT_TRUE(elects(all, 2000)) << "seed " << seed;
    all.append("before");
    all.run_for(500);
    auto& dead = *all.leader();
    all.kill(dead);
    EXPECT_TRUE(elects(all, 1000)) << "seed " << seed;
    all.start(dead);
    all.run_for(300);
    EXPECT_EQ(dead.raft->role(), quorum_role::follower) << "seed " << seed;
    EXPECT_EQ(dead.end().end, all.leader()->end().end) << "seed " << seed;
  }
}

TEST(QuorumOfSeveral, LosesNothingCommittedWhateverDiesAndIsCutOff) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const int voters = 3 + static_cast<int>(seed % 3);
    quorum_network all(voters, seed);
    all.add(broker_id(10));  // an observer
    for (int step = 0; step < 40; ++step) {
      all.append("record " + std::to_string(step));
      const auto a = broker_id(1 + static_cast<int>(all.random(static_cast<std::uint64_t>(voters))));
      const auto b = broker_id(1 + static_cast<int>(all.random(static_cast<std::uint64_t>(voters))));
      auto& one = all.nodes().at(a);
      switch (all.random(8)) {
        case 0:
          if (one.up) all.kill(one);
          break;
        case 1:
        case 2:
          if (!one.up) all.start(one);
          break;
        case 3:
          if (a != b) all.lose(a, b, 1 + static_cast<unsigned>(all.random(3)));
          break;
        case 4:
          all.heal();
          break;
        default:
          break;
      }
      all.run_for(static_cast<std::int64_t>(all.random(400)));
    }
    all.heal();
    for (auto& [id, one] : all.nodes()) {
      if (!one.up) all.start(one);
    }
    ASSERT_TRUE(elects(all, 10'000)) << "seed " << seed;
    const auto end = all.append("last");
    ASSERT_TRUE(all.run_until(
        [&] { return std::ranges::all_of(all.nodes(), [&](auto& one) { return one.second.committed >= *end; }); },
        10'000))
        << "seed " << seed;
  }
}

TEST(QuorumOfSeveral, FillsAWipedNodeWhichHelpsNoStaleVoterIntoTheLeadBefore) {
  quorum_network all(3, 7);
  ASSERT_TRUE(elects(all, 2000));
  // The third node misses a record that the other two have acknowledged; then one of those loses its disk, and the
  // other dies.
  auto& leader = *all.leader();
  auto& stale = all.at(leader.id == broker_id(3) ? 2 : 3);
  auto& wiped = all.at(6 - leader.id.value() - stale.id.value());
  all.append("everybody has it");
  all.run_for(200);
  all.kill(stale);
  all.append("two have it");
  all.run_for(200);
  all.kill(wiped);
  all.wipe(wiped);
  all.kill(leader);
  all.start(stale);
  all.start(wiped);
  all.run_for(10'000);
  EXPECT_EQ(all.leader(), nullptr) << "a record that was acknowledged would be lost";
  all.start(leader);
  ASSERT_TRUE(elects(all, 10'000));
  EXPECT_TRUE(all.run_until([&] { return wiped.committed == all.committed_end(); }, 3000));
}

TEST(QuorumOfSeveral, HasItsVotersInTheLogOnceAllHaveSaidWhereTheyAre) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    quorum_network all(3, seed);
    ASSERT_TRUE(elects(all, 2000)) << "seed " << seed;
    all.run_for(300);
    EXPECT_EQ(all.raise_kraft_version().error().code, errc::invalid_update_version) << "nobody has said anything";
    for (const int id : {1, 2, 3}) EXPECT_EQ(all.present(id), errc::none);
    ASSERT_TRUE(all.raise_kraft_version());
    all.append("after");
    all.run_for(500);
    for (const auto& [id, one] : all.nodes()) {
      EXPECT_EQ(one.raft->kraft_version(), 1);
      EXPECT_EQ(one.committed, all.leader()->end().end);
    }
    auto& dead = *all.leader();
    all.kill(dead);
    EXPECT_TRUE(elects(all, 1000)) << "seed " << seed;
    all.start(dead);
    all.append("later");
    all.run_for(500);
    EXPECT_EQ(dead.raft->role(), quorum_role::follower) << "seed " << seed;
    EXPECT_EQ(dead.committed, all.leader()->end().end) << "seed " << seed;
  }
}

TEST(QuorumOfSeveral, ElectsAgainWhenItsFirstLeaderLostTheLeadBeforeAnythingWasCommitted) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    quorum_network all(3, seed);
    ASSERT_TRUE(all.run_until([&] { return all.leader() != nullptr; }, 2000));
    ASSERT_EQ(all.committed_end(), offset(0));
    for (const auto& [a, b] : {std::pair(1, 2), std::pair(1, 3), std::pair(2, 3)})
      all.lose(broker_id(a), broker_id(b), 1);
    ASSERT_TRUE(all.run_until([&] { return all.leader() == nullptr; }, 10'000));
    all.heal();
    EXPECT_TRUE(elects(all, 10'000)) << "seed " << seed;
  }
}

TEST(QuorumOfSeveral, ResignsWhenItIsCutOffFromTheOthers) {
  quorum_network all(3, 3);
  ASSERT_TRUE(elects(all, 2000));
  auto& old = *all.leader();
  for (auto& [id, one] : all.nodes()) {
    if (id != old.id) all.lose(id, old.id, 1);
  }
  all.run_for(8000);
  EXPECT_FALSE(old.raft->is_leader());
  ASSERT_NE(all.leader(), nullptr);
  EXPECT_NE(all.leader(), &old);
  all.heal();
  all.run_for(3000);
  EXPECT_EQ(old.raft->role(), quorum_role::follower);
}

TEST(QuorumOfSeveral, HandsOverWithoutWaitingWhenItsLeaderStops) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    quorum_network all(3, seed);
    ASSERT_TRUE(elects(all, 2000));
    all.run_for(100);
    auto& old = *all.leader();
    all.stop(old);
    EXPECT_TRUE(all.run_until(
        [&] { return all.leader() != nullptr && all.leader() != &old && all.leader()->raft->high_watermark(); }, 300))
        << "seed " << seed;
    EXPECT_TRUE(old.raft->handed_over());
  }
}

TEST(QuorumOfSeveral, KeepsItsEpochWhenAStrangerWithAHigherOneAsksForVotes) {
  quorum_network all(3, 5);
  ASSERT_TRUE(elects(all, 2000));
  all.run_for(200);
  auto& leader = *all.leader();
  const leader_epoch before = leader.raft->epoch();
  quorum_effects effects;
  const auto answer = leader.raft->answer({.what = peer_request::kind::pre_vote,
                                           .to = {},
                                           .from = {.id = broker_id(99), .directory = {}},
                                           .epoch = before + 100,
                                           .end = {offset(1000), before + 99}},
                                          all.now(), effects);
  EXPECT_FALSE(answer.granted);
  EXPECT_EQ(leader.raft->epoch(), before);
  EXPECT_TRUE(leader.raft->is_leader());
}

}  // namespace
}  // namespace moldau::raft
