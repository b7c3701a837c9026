#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <string>

#include "quorum_network.hpp"

namespace moldau::raft {
namespace {

using replica = quorum_network::node;

/// `MOLDAU_RAFT_SEEDS` makes a longer run.
std::uint64_t random_run_seeds() {
  const char* wanted = std::getenv("MOLDAU_RAFT_SEEDS");
  return wanted != nullptr ? std::stoull(wanted) : 6;
}

/// Whether a new record reaches every running node.
bool replicates(quorum_network& all) {
  for (int attempt = 0; attempt < 30; ++attempt) {
    const auto end = all.append("probe");
    const auto has_it = [&](const auto& one) { return !one.second.up || one.second.committed >= *end; };
    if (all.run_until([&] { return end && std::ranges::all_of(all.nodes(), has_it); }, 1000)) return true;
  }
  return false;
}

void replace_disk(quorum_network& all, replica& one) {
  if (one.up) all.kill(one);
  all.wipe(one);
}

void put_voters_into_log(quorum_network& all) {
  ASSERT_TRUE(replicates(all));
  const voter_set voters = all.leader()->raft->voters();
  for (const voter& one : voters) ASSERT_EQ(all.present(one.key.id.value()), errc::none);
  ASSERT_TRUE(all.raise_kraft_version());
  ASSERT_TRUE(replicates(all));
}

replica& other_than(quorum_network& all, const replica& first, const replica* second = nullptr) {
  return std::ranges::find_if(all.nodes(),
                              [&](const auto& one) { return &one.second != &first && &one.second != second; })
      ->second;
}

/// One random kill, start, cut or healing.
void disturb(quorum_network& all, replica& one, const replica& other) {
  const std::uint64_t choice = all.random(8);
  if (choice == 0 && one.up) all.kill(one);
  if (choice >= 1 && choice <= 3 && !one.up) all.start(one);
  if (choice == 4 && one.id != other.id) all.lose(one.id, other.id, 1 + static_cast<unsigned>(all.random(2)));
  if (choice == 5) all.heal();
}

void restore(quorum_network& all) {
  all.heal();
  for (auto& [id, one] : all.nodes()) {
    if (!one.up) all.start(one);
  }
}

TEST(RefillGuard, TwoEmptyVotersElectTheOneWithData) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    quorum_network all(1, seed);
    ASSERT_TRUE(replicates(all));
    all.kill(all.at(1));
    all.configure_voters(3);
    all.add(broker_id(2));
    all.add(broker_id(3));
    all.run_for(seed == 1 ? 20'000 : static_cast<std::int64_t>(all.random(500)));
    EXPECT_EQ(all.leader(), nullptr);
    all.start(all.at(1));
    ASSERT_TRUE(replicates(all)) << "seed " << seed;
    EXPECT_EQ(all.leader(), &all.at(1));
  }
}

TEST(RefillGuard, AMajorityWithoutClusterIdFoundsAfterADelay) {
  quorum_network all(3, 1);
  for (auto& [id, one] : all.nodes()) {
    all.kill(one);
    one.has_cluster_id = false;
  }
  all.start(all.at(1));
  all.start(all.at(2));
  all.run_for(9'000);
  EXPECT_EQ(all.leader(), nullptr);
  EXPECT_EQ(all.at(1).raft->unheard_voters(), std::vector{broker_id(3)});
  EXPECT_TRUE(replicates(all));
  all.start(all.at(3));
  EXPECT_TRUE(replicates(all));
}

TEST(RefillGuard, HoldsAcrossARestartWithAPartialLog) {
  quorum_network all(3, 2);
  ASSERT_TRUE(replicates(all));
  replica& leader = *all.leader();
  replica& stale = other_than(all, leader);
  replica& wiped = other_than(all, leader, &stale);
  all.kill(stale);
  ASSERT_TRUE(replicates(all));
  replace_disk(all, wiped);
  all.kill(leader);
  wiped.batches = stale.batches;
  wiped.synced = stale.synced;
  wiped.is_refilling = true;
  all.start(wiped);
  all.start(stale);
  all.run_for(15'000);
  EXPECT_EQ(all.leader(), nullptr);
  all.start(leader);
  EXPECT_TRUE(replicates(all));
}

TEST(RefillGuard, DoesNotHelpALeaderThatItHadReplaced) {
  quorum_network all(3, 4);
  ASSERT_TRUE(replicates(all));
  replica& old = *all.leader();
  for (auto& [id, one] : all.nodes()) all.lose(id, old.id, 1);
  ASSERT_TRUE(all.run_until([&] { return all.leader() != &old && all.leader()->raft->high_watermark(); }, 2900));
  replica& successor = *all.leader();
  replica& wiped = other_than(all, old, &successor);
  all.kill(successor);
  replace_disk(all, wiped);
  ASSERT_TRUE(old.raft->is_leader());
  const offset committed = old.committed;
  all.heal();
  all.start(wiped);
  ASSERT_TRUE(all.append("would contradict the successor's log"));
  all.run_for(5'000);
  EXPECT_EQ(old.committed, committed);
  all.start(successor);
  EXPECT_TRUE(replicates(all));
}

TEST(RefillGuard, WaitsForAVoterThatItsCutLogHasForgotten) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    quorum_network all(2, seed);
    replica& added = all.add(broker_id(3));
    put_voters_into_log(all);
    replica& damaged = *all.leader();
    replica& stale = other_than(all, damaged);
    const std::size_t before_the_change = damaged.batches.size();
    ASSERT_EQ(all.add_voter(added.id), errc::none);
    ASSERT_TRUE(replicates(all));
    all.kill(stale);
    ASSERT_TRUE(replicates(all));
    all.kill(added);
    all.kill(damaged);
    quorum_network::cut(damaged, before_the_change);
    all.start(damaged);
    all.start(stale);
    all.run_for(15'000);
    EXPECT_EQ(all.leader(), nullptr) << "seed " << seed;
    EXPECT_EQ(damaged.raft->unheard_voters(), std::vector{added.id});
    all.start(added);
    EXPECT_TRUE(replicates(all)) << "seed " << seed;
  }
}

TEST(RefillGuard, DoesNotWaitForARemovedVoterThatItsCutLogStillNames) {
  quorum_network all(3, 1);
  put_voters_into_log(all);
  replica& whole = *all.leader();
  replica& damaged = other_than(all, whole);
  replica& removed = other_than(all, whole, &damaged);
  const std::size_t before_the_change = damaged.batches.size();
  all.kill(removed);
  ASSERT_EQ(all.remove_voter(removed.id), errc::none);
  ASSERT_TRUE(replicates(all));
  all.kill(whole);
  all.kill(damaged);
  quorum_network::cut(damaged, before_the_change);
  all.start(damaged);
  all.start(whole);
  EXPECT_TRUE(replicates(all));
}

TEST(RefillGuard, WaitsForAVoterWhoseRemovalIsNotCommitted) {
  quorum_network all(3, 1);
  put_voters_into_log(all);
  replica& damaged = *all.leader();
  replica& stale = other_than(all, damaged);
  replica& removed = other_than(all, damaged, &stale);
  const std::size_t shared = stale.batches.size();
  all.kill(stale);
  ASSERT_TRUE(replicates(all));
  ASSERT_EQ(all.remove_voter(removed.id), errc::none);
  all.kill(removed);
  all.kill(damaged);
  quorum_network::cut(damaged, shared);
  all.start(damaged);
  all.start(stale);
  all.run_for(15'000);
  EXPECT_EQ(all.leader(), nullptr);
  all.start(removed);
  EXPECT_TRUE(replicates(all));
}

/// A follower of node 1 in epoch 9, with a log that began empty.
quorum refilling_follower() {
  quorum out({.self = {.id = broker_id(2)}, .static_voters = *voter_set::parse("1@a:1,2@b:1,3@c:1", "CONTROLLER")});
  EXPECT_TRUE(out.start({.state = quorum_state{.leader = broker_id(1), .epoch = leader_epoch(9)}}, 0, 0));
  return out;
}

bool grants_pre_vote(quorum& voter, log_end candidate) {
  quorum_effects effects;
  const peer_request request{
      .what = peer_request::kind::pre_vote, .from = {.id = broker_id(3)}, .epoch = leader_epoch(9), .end = candidate};
  return voter.answer(request, 0, effects).granted;
}

TEST(RefillGuard, RefusesALogThatIsShorterThanItsEpoch) {
  quorum voter = refilling_follower();
  EXPECT_FALSE(grants_pre_vote(voter, {.end = offset(5), .epoch = leader_epoch(8)}));
}

TEST(RefillGuard, BeginsWhenTheLogTurnsOutToBeAnOldCopy) {
  quorum voter({.self = {.id = broker_id(2)}, .static_voters = *voter_set::parse("1@a:1,2@b:1,3@c:1", "CONTROLLER")});
  ASSERT_TRUE(voter.start({.end = {.end = offset(5), .epoch = leader_epoch(8)}}, 0, 0));
  const log_end longer{.end = offset(7), .epoch = leader_epoch(8)};
  EXPECT_TRUE(grants_pre_vote(voter, longer));
  EXPECT_TRUE(voter.distrust_log().began_refilling);
  EXPECT_FALSE(grants_pre_vote(voter, longer));
  EXPECT_EQ(voter.unheard_voters(), std::vector{broker_id(1)});
}

TEST(SecondLeaderOfAnEpoch, IsFollowedOnlyWhileTheFirstDoesNotAnswer) {
  for (const bool is_first_alive : {false, true}) {
    quorum voter({.self = {.id = broker_id(2)}, .static_voters = *voter_set::parse("1@a:1,2@b:1,3@c:1", "CONTROLLER")});
    const leader_epoch epoch(9);
    ASSERT_TRUE(voter.start(
        {.state = quorum_state{.leader = broker_id(1), .epoch = epoch}, .end = {offset(5), leader_epoch(8)}}, 0, 0));
    if (is_first_alive)
      static_cast<void>(voter.fetched(voter.next_fetch(), {.leader = broker_id(1), .epoch = epoch}, 0));
    quorum_effects effects;
    const peer_request request{.what = peer_request::kind::begin_epoch, .from = {.id = broker_id(3)}, .epoch = epoch};
    EXPECT_EQ(voter.answer(request, 0, effects).leader, broker_id(is_first_alive ? 1 : 3));
  }
}

TEST(RefillGuard, EndsAtTheLeadersHighWatermarkAndNotAtASnapshot) {
  quorum voter = refilling_follower();
  EXPECT_FALSE(voter.install({.id = {.end_offset = offset(50), .epoch = leader_epoch(8)}})->refilled);
  EXPECT_FALSE(grants_pre_vote(voter, {.end = offset(50), .epoch = leader_epoch(8)}));
  const std::vector<shared_bytes> value{shared_bytes::copy_of(as_bytes(std::string_view("x")))};
  const shared_bytes batch = make_batch(value, {.base = offset(50), .epoch = leader_epoch(9)});
  EXPECT_FALSE(voter.append_fetched(batch, offset(51))->refilled) << "it isn't synced yet";
  EXPECT_TRUE(voter.log_synced(offset(51)).refilled);
}

TEST(RefillGuard, LosesNothingWhileDisksAreReplacedOneAtATime) {
  for (std::uint64_t seed = 1; seed <= random_run_seeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    const std::uint64_t size = seed % 3 == 0 ? 5 : 3;
    quorum_network all(static_cast<int>(size), seed);
    for (int step = 0; step < 60; ++step) {
      all.append("record " + std::to_string(step));
      replica& one = all.at(1 + static_cast<int>(all.random(size)));
      const auto is_intact = [&](const auto& other) {
        return &other.second == &one || (!other.second.is_refilling && !other.second.batches.empty());
      };
      if (all.random(6) == 0 && std::ranges::all_of(all.nodes(), is_intact)) {
        replace_disk(all, one);
        if (all.random(2) == 0) all.start(one);
      } else {
        disturb(all, one, all.at(1 + static_cast<int>(all.random(size))));
      }
      all.run_for(static_cast<std::int64_t>(all.random(all.random(2) == 0 ? 30 : 900)));
    }
    restore(all);
    EXPECT_TRUE(replicates(all));
  }
}

TEST(CommittedLog, IsNotTruncatedAfterARestart) {
  quorum_network all(3, 1);
  ASSERT_TRUE(replicates(all));
  replica& follower = other_than(all, *all.leader());
  all.kill(follower);
  all.start(follower);
  ASSERT_FALSE(follower.raft->high_watermark());
  EXPECT_EQ(follower.raft->truncate({}).error().code, errc::malformed);
}

TEST(VoterChanges, AreRefusedUnlessTheyAreSafe) {
  quorum_network all(3, 1);
  all.add(broker_id(4));
  ASSERT_TRUE(replicates(all));
  EXPECT_EQ(all.add_voter(broker_id(4)), errc::unsupported_version);
  put_voters_into_log(all);
  replica& leader = *all.leader();
  replica& dead = other_than(all, leader);
  replica& alive = other_than(all, leader, &dead);
  EXPECT_EQ(all.add_voter(alive.id), errc::duplicate_voter);
  EXPECT_EQ(all.remove_voter(broker_id(4)), errc::voter_not_found);
  all.kill(dead);
  all.kill(all.at(4));
  all.run_for(2'500);
  EXPECT_EQ(all.add_voter(broker_id(4)), errc::request_timed_out) << "it is down";
  EXPECT_EQ(all.remove_voter(alive.id), errc::invalid_request) << "one of two would run";
  EXPECT_EQ(all.remove_voter(dead.id), errc::none);
  EXPECT_EQ(all.remove_voter(alive.id), errc::request_timed_out) << "one change at a time";
  ASSERT_TRUE(replicates(all));
  EXPECT_EQ(all.remove_voter(alive.id), errc::none);
  ASSERT_TRUE(replicates(all));
  EXPECT_EQ(all.remove_voter(leader.id), errc::voter_not_found) << "it is the last";
}

TEST(VoterChanges, ALeaderThatRemovesItselfHandsOver) {
  for (const int size : {2, 3}) {
    quorum_network all(size, 3);
    put_voters_into_log(all);
    replica& old = *all.leader();
    ASSERT_EQ(all.remove_voter(old.id), errc::none);
    EXPECT_TRUE(all.run_until([&] { return all.leader() != nullptr && all.leader() != &old; }, 500));
    EXPECT_TRUE(replicates(all));
    EXPECT_FALSE(old.raft->is_voter());
  }
}

TEST(VoterChanges, ALeaderThatAloneKnowsOfItsRemovalStillStands) {
  quorum_network all(2, 3);
  put_voters_into_log(all);
  replica& old = *all.leader();
  all.lose(broker_id(1), broker_id(2), 1);
  all.run_for(100);
  ASSERT_EQ(all.remove_voter(old.id), errc::none);
  all.run_for(100);
  all.kill(old);
  restore(all);
  EXPECT_TRUE(replicates(all));
}

TEST(VoterChanges, LoseNothingUnderKillsAndCuts) {
  for (std::uint64_t seed = 1; seed <= random_run_seeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    quorum_network all(3, seed);
    all.add(broker_id(4));
    all.add(broker_id(5));
    put_voters_into_log(all);
    int changes = 0;
    for (int step = 0; step < 60; ++step) {
      all.append("record " + std::to_string(step));
      const broker_id id(1 + static_cast<int>(all.random(5)));
      if (step == 0 || all.random(2) == 0) {
        changes += all.add_voter(id) == errc::none || all.remove_voter(id) == errc::none ? 1 : 0;
      }
      all.run_for(static_cast<std::int64_t>(all.random(20)));
      disturb(all, all.at(1 + static_cast<int>(all.random(5))), all.nodes().at(id));
      all.run_for(static_cast<std::int64_t>(all.random(700)));
    }
    restore(all);
    EXPECT_TRUE(replicates(all));
    EXPECT_GT(changes, 0);
  }
}

}  // namespace
}  // namespace moldau::raft
