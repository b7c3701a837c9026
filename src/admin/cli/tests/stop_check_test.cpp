#include "admin/cli/cluster/stop_check.hpp"

#include <gtest/gtest.h>

#include <bit>
#include <cstddef>
#include <set>
#include <vector>

namespace moldau::cli {
namespace {

/// Node n is in the list if bit n is set.
std::vector<broker_id> nodes_in(unsigned bits) {
  std::vector<broker_id> out;
  for (int id = 0; bits != 0; ++id, bits >>= 1U) {
    if ((bits & 1U) != 0) out.emplace_back(id);
  }
  return out;
}

std::set<broker_id> node_set(unsigned bits) {
  const std::vector<broker_id> ids = nodes_in(bits);
  return {ids.begin(), ids.end()};
}

stop_facts with_partition(unsigned replicas, unsigned in_sync, std::size_t min_in_sync, unsigned running = 0b1111) {
  return {
      .running_brokers = node_set(running),
      .partitions = {
          {.topic = "t",
           .placement = {.id = partition_id(0), .replicas = nodes_in(replicas), .in_sync_replicas = nodes_in(in_sync)},
           .min_in_sync = min_in_sync}}};
}

bool first_may_stop(const stop_facts& cluster, const stop_rules& rules = {}) {
  return check_stop(broker_id(0), cluster, rules).obstacles.empty();
}

TEST(StopCheck, AVoterMayStopExactlyIfTheOtherWorkingVotersAreAMajority) {
  for (const unsigned voters : {0b1U, 0b11U, 0b111U, 0b1111U, 0b11111U}) {
    for (unsigned working = 0; working <= voters; ++working) {
      EXPECT_EQ(first_may_stop({.voters = node_set(voters), .working_voters = node_set(working)}),
                2 * std::popcount(working >> 1U) > std::popcount(voters))
          << voters << ' ' << working;
    }
  }
}

TEST(StopCheck, AnInSyncReplicaMayStopExactlyIfEnoughOthersRunAndAreInSync) {
  for (const unsigned replicas : {0b1U, 0b11U, 0b111U, 0b1111U}) {
    for (unsigned in_sync = 1; in_sync <= replicas; in_sync += 2) {
      for (unsigned running = 0; running <= replicas; ++running) {
        for (const int least : {1, 2, 3}) {
          EXPECT_EQ(first_may_stop(with_partition(replicas, in_sync, static_cast<std::size_t>(least), running)),
                    std::popcount((in_sync & running) >> 1U) >= least)
              << replicas << ' ' << in_sync << ' ' << running << ' ' << least;
        }
      }
    }
  }
}

TEST(StopCheck, AnAllowedOutageDoesNotCoverAnotherNodesFailure) {
  const stop_rules all{.allowed_outages = {outage::single_replica, outage::blocked_writes, outage::quorum}};
  EXPECT_TRUE(first_may_stop(with_partition(0b1, 0b1, 2), all));
  EXPECT_TRUE(first_may_stop(with_partition(0b11, 0b11, 2), all));
  EXPECT_FALSE(first_may_stop(with_partition(0b11, 0b01, 2), all));
  EXPECT_TRUE(first_may_stop({.voters = node_set(0b11), .working_voters = node_set(0b11)}, all));
  EXPECT_FALSE(first_may_stop({.voters = node_set(0b111), .working_voters = node_set(0b011)}, all));
}

TEST(StopCheck, StrictRequiresAllOthersButLetsALaggingNodeRestart) {
  EXPECT_FALSE(first_may_stop(with_partition(0b111, 0b011, 1), {.is_strict = true}));
  EXPECT_TRUE(first_may_stop(with_partition(0b111, 0b010, 2), {.is_strict = true}));
  EXPECT_FALSE(first_may_stop({.voters = node_set(0b11111), .working_voters = node_set(0b01111)}, {.is_strict = true}));
}

TEST(StopCheck, WaitsForAReplicaThatIsBeingAdded) {
  stop_facts cluster = with_partition(0b11, 0b01, 2);
  EXPECT_TRUE(check_stop(broker_id(0), cluster, {}).is_final);
  cluster.partitions.front().adding = 1;
  EXPECT_FALSE(check_stop(broker_id(0), cluster, {}).is_final);
  EXPECT_FALSE(first_may_stop(cluster));
}

}  // namespace
}  // namespace moldau::cli
