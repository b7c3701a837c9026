#include "server/metadata/replica_count.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/wire/protocol/controller_registration_request.hpp"
#include "core/wire/protocol/controller_registration_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "server/metadata/tests/cluster.hpp"

namespace moldau::metadata {
namespace {

class DefaultReplicas : public cluster {
 protected:
  void start_with_brokers(std::int32_t count, config::settings overrides = {}) {
    overrides.emplace(auto_min_in_sync_property, "true");
    start(std::move(overrides));
    for (std::int32_t id = 1; id <= count; ++id) add_broker(id);
  }
  void start_with_three_voters(std::int32_t brokers) {
    start_with_brokers(brokers, {{"controller.quorum.bootstrap.servers", ""},
                                 {"controller.quorum.voters", "1@127.0.0.1:9093,2@127.0.0.1:9095,3@127.0.0.1:9097"}});
  }
  void add_controller(std::int32_t id) {
    wire::protocol::controller_registration_request request;
    request.controller_id = broker_id(id);
    ASSERT_EQ(append(controller_->register_controller(request, now_ms_, arena_)).response.error_code, errc::none);
  }
  void set_cluster_minimum(std::string_view value) {
    wire::protocol::incremental_alter_configs_request request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<std::int8_t>(config_resource_type::broker);
    resource.configs.push_back({.name = "min.insync.replicas", .value = value});
    const auto done = append(controller_->incremental_alter_configs(request, now_ms_, arena_));
    ASSERT_EQ(done.response.responses.front().error_code, errc::none);
  }

  /// The new topic's replicas and its own minimum, such as "3/2" or "1", or the refusal.
  std::string create_next(std::int16_t replicas = -1, std::string_view minimum = "") {
    const std::string name = fmt::format("t{}", ++topics_);
    auto asked = asked_topic(name, 1, replicas);
    if (!minimum.empty()) asked.configs.push_back({.name = "min.insync.replicas", .value = minimum});
    const auto made = create({asked}).topics.front();
    if (made.error_code != errc::none) return std::string(made.error_message.value_or("refused"));
    const config_map& own = controller_->latest().config_of(config_resource_type::topic, name);
    const auto stored = own.find("min.insync.replicas");
    return fmt::format("{}{}", partition_of(name).replicas.size(), stored == own.end() ? "" : "/" + stored->second);
  }

 private:
  int topics_ = 0;
};

TEST_F(DefaultReplicas, FitTheCluster) {
  start_with_brokers(0);
  std::int32_t id = 0;
  for (const char* expected : {"1", "2", "3/2", "3/2"}) {
    add_broker(++id);
    EXPECT_EQ(create_next(), expected) << id << " brokers";
  }
}

TEST_F(DefaultReplicas, YieldToTheCreatorsValues) {
  start_with_brokers(3);
  EXPECT_EQ(create_next(2), "2");
  EXPECT_EQ(create_next(3), "3/2");
  EXPECT_EQ(create_next(-1, "1"), "3/1");
}

TEST_F(DefaultReplicas, YieldToTheFile) {
  start_with_brokers(3, {{"default.replication.factor", "1"}});
  EXPECT_EQ(create_next(), "1");
  start_with_brokers(3, {{"min.insync.replicas", "1"}});
  EXPECT_EQ(create_next(), "3");
}

TEST_F(DefaultReplicas, YieldToTheClustersMinimum) {
  for (const char* value : {"1", "3"}) {
    start_with_brokers(3);
    set_cluster_minimum(value);
    EXPECT_EQ(create_next(), "3") << value;
  }
}

TEST_F(DefaultReplicas, CountABrokerThatIsStoppingOrHasStopped) {
  start_with_brokers(3);
  ASSERT_EQ(create({asked_topic("led", 3, 3)}).topics.front().error_code, errc::none);
  ASSERT_FALSE(heartbeat(3, true).should_shut_down);
  EXPECT_EQ(create_next(), "3/2");
  EXPECT_THAT(partition_of("t1").isr, ::testing::UnorderedElementsAre(broker_id(1), broker_id(2)));
  heartbeat(1);
  heartbeat(2);
  ASSERT_TRUE(heartbeat(3, true).should_shut_down);
  EXPECT_EQ(create_next(), "3/2");
}

TEST_F(DefaultReplicas, WaitForAVoterThatHasNeverStarted) {
  start_with_three_voters(2);
  add_controller(1);
  add_controller(2);
  EXPECT_THAT(create_next(), ::testing::HasSubstr("still starting"));
  now_ms_ += late_broker_timeout.count();
  EXPECT_THAT(create_next(), ::testing::HasSubstr("Node 3 has never started"));
  EXPECT_EQ(create_next(2), "2");
  add_broker(3);
  EXPECT_EQ(create_next(), "3/2");
}

TEST_F(DefaultReplicas, StopWaitingForVotersThatAreOnlyControllers) {
  start_with_three_voters(1);
  for (const std::int32_t id : {1, 2, 3}) add_controller(id);
  EXPECT_THAT(create_next(), ::testing::HasSubstr("still starting"));
  now_ms_ += late_broker_timeout.count();
  EXPECT_EQ(create_next(), "1");
}

}  // namespace
}  // namespace moldau::metadata
