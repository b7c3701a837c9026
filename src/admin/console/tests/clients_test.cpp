#include "admin/console/clients.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>

namespace moldau::console {
namespace {

/// Takes the next sample, and returns the overview's findings.
json follow_one_user(cluster_sample& cluster, std::int64_t seconds, std::int64_t producer_ids_per_minute) {
  const operations::cluster_traffic traffic{.users = {{"ads", {.producer_ids_per_minute = producer_ids_per_minute}}}};
  cluster.traffic =
      std::make_shared<const traffic_sample>(follow_traffic(traffic, seconds * 1000, cluster.traffic.get()));
  return user_findings_view(cluster);
}

TEST(ConsoleClients, ALastingFloodOfProducersIsNamedButNoBurst) {
  cluster_sample cluster;
  for (const std::int64_t seconds : {0, 60}) {
    EXPECT_TRUE(follow_one_user(cluster, seconds, 3).empty());
    EXPECT_TRUE(follow_one_user(cluster, seconds + 5, 300).empty());
    EXPECT_TRUE(follow_one_user(cluster, seconds + 25, 150).empty());
  }
  const json findings = follow_one_user(cluster, 95, 102);
  ASSERT_EQ(findings.size(), 1U);
  EXPECT_EQ(findings[0]["user"], "ads");
  EXPECT_EQ(findings[0]["text"], "creates 102 producers a minute, instead of reusing them");
  EXPECT_TRUE(follow_one_user(cluster, 100, 3).empty());
}

TEST(ConsoleClients, TheFirstSampleNamesAUserAtOnce) {
  cluster_sample cluster;
  EXPECT_EQ(follow_one_user(cluster, 0, 102).size(), 1U);
}

}  // namespace
}  // namespace moldau::console
