#include "server/balance/plan.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <random>

#include "server/balance/throttles.hpp"

namespace moldau::balance {
namespace {

using testing::HasSubstr;

constexpr std::int64_t mib = std::int64_t{1} << 20U;

/// Broker n is in rack n % `racks`.
cluster with_brokers(std::int32_t count, std::int32_t racks = 1) {
  cluster out;
  for (std::int32_t id = 1; id <= count; ++id)
    out.brokers.push_back({.id = broker_id(id), .rack = std::to_string(id % racks)});
  return out;
}

void add_partition(cluster& to, const std::vector<std::int32_t>& replicas, std::int64_t size_bytes) {
  partition one{.name = {"t", partition_id(static_cast<std::int32_t>(to.partitions.size()))}, .size_bytes = size_bytes};
  for (const std::int32_t id : replicas) one.replicas.emplace_back(id);
  to.partitions.push_back(std::move(one));
}

void fill_three(cluster& to, std::int32_t partitions, std::int64_t size_bytes) {
  for (std::int32_t i = 0; i < partitions; ++i)
    add_partition(to, {1 + i % 3, 1 + (i + 1) % 3, 1 + (i + 2) % 3}, size_bytes);
}

cluster after(cluster of, const plan& done) {
  for (const move& one : done.moves) {
    partition& moved = *std::ranges::find(of.partitions, one.name, &partition::name);
    EXPECT_EQ(moved.replicas, one.from);
    EXPECT_EQ(std::set(one.to.begin(), one.to.end()).size(), one.to.size());
    moved.replicas = one.to;
  }
  return of;
}

std::int64_t spread(const plan& of, std::int64_t load::* measure) {
  const auto [least, most] =
      std::ranges::minmax(of.brokers, {}, [&](const broker_load& one) { return one.after.*measure; });
  return most.after.*measure - least.after.*measure;
}

std::size_t racks_of(const cluster& in, const std::vector<broker_id>& replicas) {
  std::set<std::string> racks;
  for (const broker_id id : replicas) racks.insert(std::ranges::find(in.brokers, id, &broker::id)->rack);
  return racks.size();
}

std::int64_t copied(const plan& of) {
  std::int64_t out = 0;
  for (const move& one : of.moves) out += one.copied_bytes();
  return out;
}

/// Partitions of very different sizes, a fifth of them empty, on the first `used` brokers.
void fill_randomly(cluster& to, std::mt19937& random, std::size_t used, std::size_t partitions) {
  std::vector<std::int32_t> ids(used);
  std::iota(ids.begin(), ids.end(), 1);
  for (std::size_t i = 0; i < partitions; ++i) {
    std::ranges::shuffle(ids, random);
    const auto size_bytes = static_cast<std::int64_t>(random() % 5 == 0 ? 0 : (mib + random() % mib) << (random() % 7));
    add_partition(to, {ids.begin(), ids.begin() + 1 + static_cast<std::ptrdiff_t>(random() % 3)}, size_bytes);
  }
}

TEST(PlanBalance, FillsNewBrokersWithTheFewestCopies) {
  cluster of = with_brokers(5);
  fill_three(of, 30, 100 * mib);
  const plan made = plan_balance(of, {}).value();
  EXPECT_EQ(spread(made, &load::bytes), 0);
  EXPECT_EQ(spread(made, &load::leaders), 0);
  EXPECT_EQ(copied(made), 36 * (100 * mib));
  EXPECT_TRUE(made.notes.empty());
}

TEST(PlanBalance, OnlyReordersWhereOnlyLeadersAreUneven) {
  cluster of = with_brokers(3);
  for (int i = 0; i < 9; ++i) add_partition(of, {1, 2, 3}, mib);
  const plan made = plan_balance(of, {}).value();
  EXPECT_EQ(made.moves.size(), 6U);
  EXPECT_EQ(copied(made), 0);
  EXPECT_EQ(spread(made, &load::leaders), 0);
}

TEST(PlanBalance, LeavesAGiantPartitionWhereItIs) {
  cluster of = with_brokers(4);
  add_partition(of, {1}, 10'000 * mib);
  for (int i = 0; i < 30; ++i) add_partition(of, {2 + i % 3}, 10 * mib);
  EXPECT_TRUE(plan_balance(of, {}).value().moves.empty());
}

TEST(PlanBalance, GivesNothingToACordonedOrFullBroker) {
  cluster of = with_brokers(5);
  fill_three(of, 30, mib);
  of.brokers[3].is_cordoned = true;
  of.brokers[4].add_directory({.total_bytes = 1000 * mib, .usable_bytes = 99 * mib});
  of.brokers[4].add_directory({.total_bytes = 1000 * mib, .usable_bytes = 99 * mib});
  const plan made = plan_balance(of, {}).value();
  EXPECT_EQ(of.brokers[4].space->total_bytes, 1000 * mib);
  EXPECT_TRUE(made.moves.empty());
  EXPECT_THAT(made.notes, testing::ElementsAre(HasSubstr("free space"), HasSubstr("broker 4 is cordoned")));
}

TEST(PlanBalance, IsRefusedWhileABrokerWithReplicasIsDown) {
  cluster of = with_brokers(4);
  fill_three(of, 3, mib);
  of.brokers[1].is_up = false;
  EXPECT_THAT(plan_balance(of, {}).error().message, HasSubstr("broker 2 is down"));
}

TEST(PlanBalance, EvensOutRandomClustersWithFewCopiesAndThenRests) {
  for (std::uint32_t seed = 0; seed < 40; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const std::size_t count = 4 + random() % 5;
    cluster of = with_brokers(static_cast<std::int32_t>(count));
    fill_randomly(of, random, 3 + random() % (count - 3), 100 + random() % 100);
    const plan made = plan_balance(of, {}).value();
    std::int64_t mean = 0;
    for (const broker_load& one : made.brokers) mean += one.before.bytes / std::ssize(made.brokers);
    std::int64_t lacking = 0;
    for (const broker_load& one : made.brokers) lacking += std::max<std::int64_t>(mean - one.before.bytes, 0);
    EXPECT_LE(spread(made, &load::bytes), mean / 20 + 2);
    EXPECT_LE(spread(made, &load::replicas), 1);
    EXPECT_LE(spread(made, &load::leaders), 1);
    EXPECT_LE(copied(made), lacking * 5 / 4);
    EXPECT_TRUE(plan_balance(after(of, made), {}).value().moves.empty());
  }
}

TEST(PlanBalance, SpreadsRandomClustersOverRacksWithinTheFreeSpace) {
  for (std::uint32_t seed = 0; seed < 60; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const std::size_t racks = 2 + random() % 2;
    cluster of = with_brokers(static_cast<std::int32_t>(5 + random() % 4), static_cast<std::int32_t>(racks));
    fill_randomly(of, random, 4, 1 + random() % 80);
    const std::int64_t room = static_cast<std::int64_t>(random() % 300) * mib;
    const bool is_short = seed % 2 == 0;
    if (is_short) of.brokers.back().add_directory({.total_bytes = 1000 * mib, .usable_bytes = 100 * mib + room});
    const plan made = plan_balance(of, {}).value();
    if (is_short) EXPECT_LE(made.brokers.back().after.bytes, room);
    const cluster done = after(of, made);
    for (std::size_t i = 0; i < done.partitions.size(); ++i) {
      const std::vector<broker_id>& replicas = done.partitions[i].replicas;
      EXPECT_EQ(replicas.size(), of.partitions[i].replicas.size());
      EXPECT_EQ(racks_of(of, replicas), std::min(racks, replicas.size()));
    }
    if (!is_short) EXPECT_TRUE(plan_balance(done, {}).value().moves.empty());
  }
}

TEST(PlanDrain, MovesOnlyTheReplicasOfTheLeavingBrokersAndKeepsTheRestEven) {
  for (std::uint32_t seed = 0; seed < 20; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    cluster of = with_brokers(6);
    fill_randomly(of, random, 6, 150);
    of = after(of, plan_balance(of, {}).value());
    of.brokers[4].is_up = false;
    plan made = plan_drain(of, {broker_id(5), broker_id(6)}, {}).value();
    after(of, made);
    EXPECT_EQ(made.brokers[4].after.replicas + made.brokers[5].after.replicas, 0);
    EXPECT_EQ(copied(made), made.brokers[4].before.bytes + made.brokers[5].before.bytes);
    made.brokers.resize(4);
    EXPECT_LE(spread(made, &load::bytes), made.brokers[0].after.bytes / 10);
  }
}

TEST(PlanDrain, KeepsReplicasInTheirRackOrSaysThatItCannot) {
  cluster of = with_brokers(4, 3);
  fill_three(of, 3, mib);
  EXPECT_TRUE(plan_drain(of, {broker_id(1)}, {}).value().notes.empty());
  EXPECT_THAT(plan_drain(of, {broker_id(2)}, {}).value().notes.at(0),
              HasSubstr("3 partition(s) will be in fewer racks"));
}

TEST(PlanDrain, ReplacesUnregisteredBrokersOfThePartitionsThatItMoves) {
  cluster of = with_brokers(4);
  add_partition(of, {1, 2, 9}, mib);
  add_partition(of, {1, 3, 9}, mib);
  const plan made = plan_drain(of, {broker_id(2)}, {}).value();
  ASSERT_EQ(made.moves.size(), 1U);
  EXPECT_THAT(made.moves[0].to, testing::UnorderedElementsAre(broker_id(1), broker_id(3), broker_id(4)));
}

TEST(PlanDrain, RefusesImpossiblePlansWithTheReason) {
  cluster of = with_brokers(4);
  fill_three(of, 3, 10 * mib);
  const auto refusal = [&](const std::set<broker_id>& leaving) { return plan_drain(of, leaving, {}).error().message; };
  EXPECT_THAT(refusal({broker_id(7)}), HasSubstr("no broker 7"));
  EXPECT_THAT(refusal({broker_id(1), broker_id(2)}), HasSubstr("needs 3 replica(s), but only 2 broker(s)"));
  of.brokers[3].add_directory({.total_bytes = 1000 * mib, .usable_bytes = 125 * mib});
  EXPECT_THAT(refusal({broker_id(1)}), HasSubstr("no broker has room"));
  const plan partial = plan_drain(of, {broker_id(1)}, {.skips_impossible = true}).value();
  EXPECT_EQ(partial.moves.size(), 2U);
  EXPECT_THAT(partial.notes.at(0), HasSubstr("1 partition(s) can't move"));
  for (partition& one : of.partitions) one.has_leader = false;
  EXPECT_THAT(refusal({broker_id(1)}), HasSubstr("has no leader"));
}

TEST(PlanReplication, SpreadsASingleNodesPartitionsAndLeadersOverThree) {
  cluster of = with_brokers(3);
  for (int i = 0; i < 12; ++i) add_partition(of, {1}, i * mib);
  const plan made = plan_replication(of, 3, {}, {}).value();
  EXPECT_EQ(made.moves.size(), 12U);
  EXPECT_EQ(spread(made, &load::bytes), 0);
  EXPECT_EQ(spread(made, &load::leaders), 0);
  EXPECT_TRUE(plan_replication(after(of, made), 2, {"t"}, {}).value().moves.empty());
  EXPECT_THAT(plan_replication(of, 4, {}, {}).error().message, HasSubstr("needs 4 replica(s)"));
  EXPECT_THAT(plan_replication(of, 2, {"other"}, {}).error().message, HasSubstr("no topic other"));
}

TEST(ThrottleLists, NameOldReplicasAsLeadersAndNewOnesAsFollowers) {
  const std::vector<move> moves{
      {.name = {"t", partition_id(7)}, .from = {broker_id(1), broker_id(2)}, .to = {broker_id(3), broker_id(2)}},
      {.name = {"u", partition_id(0)}, .from = {broker_id(1), broker_id(2)}, .to = {broker_id(2), broker_id(1)}}};
  const auto lists = throttle_lists(moves);
  ASSERT_EQ(lists.size(), 1U);
  EXPECT_EQ(lists.at("t").at(leader_throttled_replicas), "7:1,7:2");
  EXPECT_EQ(lists.at("t").at(follower_throttled_replicas), "7:3");
  EXPECT_EQ(join_throttle_lists("7:1,0:2", "7:1,7:3"), "0:2,7:1,7:3");
}

TEST(PlanDrain, TellsEqualDisksApartByTheirFileSystems) {
  const auto fits_on = [](const std::vector<disk_space>& directories) {
    cluster of = with_brokers(2);
    for (int i = 0; i < 4; ++i) add_partition(of, {1}, 300 * mib);
    for (const disk_space& directory : directories) of.brokers[1].add_directory(directory);
    return plan_drain(of, {broker_id(1)}, {}).has_value();
  };
  EXPECT_TRUE(fits_on({{1000 * mib, 1000 * mib, "8:1"}, {1000 * mib, 1000 * mib, "8:17"}}));
  EXPECT_FALSE(fits_on({{1000 * mib, 1000 * mib, "8:1"}, {1000 * mib, 990 * mib, "8:1"}})) << "one busy disk";
  EXPECT_FALSE(fits_on({{1000 * mib, 1000 * mib, "zfs:a"}, {1100 * mib, 1000 * mib, "zfs:a"}})) << "one pool";
  EXPECT_FALSE(fits_on({{1000 * mib, 1000 * mib, ""}, {1000 * mib, 1000 * mib, ""}})) << "without ids";
}

TEST(PlanDrain, RefusesAReplicaThatFitsOnNoSingleDisk) {
  cluster of = with_brokers(2);
  add_partition(of, {1}, 500 * mib);
  of.brokers[1].add_directory({.total_bytes = 1000 * mib, .usable_bytes = 450 * mib});
  of.brokers[1].add_directory({.total_bytes = 1000 * mib, .usable_bytes = 550 * mib});
  EXPECT_FALSE(plan_drain(of, {broker_id(1)}, {}));
  of.partitions[0].size_bytes = 400 * mib;
  EXPECT_TRUE(plan_drain(of, {broker_id(1)}, {}));
}

TEST(PlanReduction, RemovesLaggingReplicasFirstAndKeepsTheBrokersEven) {
  cluster of = with_brokers(3);
  fill_three(of, 6, mib);
  const auto even = plan_reduction(of, 2, {"t"}, {});
  ASSERT_TRUE(even);
  EXPECT_EQ(even->moves.size(), 6U);
  EXPECT_EQ(spread(*even, &load::replicas), 0);
  for (partition& one : of.partitions) one.out_of_sync = {broker_id(2)};
  const auto lagging = plan_reduction(of, 2, {"t"}, {});
  ASSERT_TRUE(lagging);
  EXPECT_EQ(lagging->brokers[1].after.replicas, 0);
  for (const move& one : lagging->moves) EXPECT_THAT(one.added(), testing::IsEmpty());
}

}  // namespace
}  // namespace moldau::balance
