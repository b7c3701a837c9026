#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>

#include "broker/shard.hpp"
#include "broker/tests/quorum_cluster.hpp"
#include "wire/protocol/incremental_alter_configs_request.hpp"
#include "wire/protocol/incremental_alter_configs_response.hpp"

namespace moldau::broker {
namespace {

TEST(ReplicaFetcher, UsesTheNumberOfFetchersThatWasSetAtRunTime) {
  testing::quorum_cluster all;
  ASSERT_TRUE(all.start());
  const auto connections_after_topic = [&](const char* name) {
    wire::protocol::create_topics_request request;
    request.timeout_ms = 10'000;
    auto& topic = request.topics.emplace_back();
    topic.name = name;
    topic.num_partitions = 48;
    topic.replication_factor = 3;
    EXPECT_TRUE(all.ask<wire::protocol::create_topics_response>(1, request, 7));
    all.world.run_for(std::chrono::seconds(2));
    node& leader = *all.at(1).running;
    std::size_t count = 0;
    for (unsigned core = 0; core < leader.core_count(); ++core) count += leader.shard_of(core).connections();
    return count;
  };
  const std::size_t before = connections_after_topic("first");

  wire::protocol::incremental_alter_configs_request request;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = 4;
  resource.configs.push_back({.name = "num.replica.fetchers", .config_operation = 0, .value = "4"});
  ASSERT_TRUE(all.ask<wire::protocol::incremental_alter_configs_response>(1, request, 1));
  EXPECT_GE(connections_after_topic("second"), before + 4);
}

}  // namespace
}  // namespace moldau::broker
