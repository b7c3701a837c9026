// The operator's rules on topics, on each of the protocol's routes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "core/wire/protocol/alter_configs_request.hpp"
#include "core/wire/protocol/alter_configs_response.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/broker/tests/quorum_cluster.hpp"

namespace moldau::broker {
namespace {
namespace topic_rule_tests {

using namespace wire::protocol;
using ::testing::HasSubstr;
using testing::quorum_cluster;

/// "ok", the message of a POLICY_VIOLATION, or another code's name.
template <typename Part>
std::string verdict_of(const Part& part) {
  if (part.error_code == errc::none) return "ok";
  return std::string(part.error_code == errc::policy_violation ? part.error_message.value() : name(part.error_code));
}

class TopicRulesTest : public testing::broker_fixture {
 protected:
  std::string create(create_topics_request::creatable_topic topic, bool validate_only = false) {
    create_topics_request asked;
    asked.topics.push_back(std::move(topic));
    asked.validate_only = validate_only;
    return verdict_of(ask<create_topics_response>(asked, 7).message.topics.at(0));
  }
  std::string create(std::string_view topic, std::int32_t partitions, settings configs = {}) {
    create_topics_request::creatable_topic asked{.name = topic, .num_partitions = partitions, .replication_factor = -1};
    for (const auto& [key, value] : configs) asked.configs.push_back({.name = key, .value = value});
    return create(std::move(asked));
  }
  std::string alter(std::string_view topic, std::string_view key, std::int8_t operation, std::string_view value = "") {
    incremental_alter_configs_request asked;
    asked.resources.push_back({.resource_type = 2,
                               .resource_name = topic,
                               .configs = {{.name = key, .config_operation = operation, .value = value}}});
    return verdict_of(ask<incremental_alter_configs_response>(asked, 1).message.responses.at(0));
  }
  static constexpr std::int8_t set = 0;
  static constexpr std::int8_t remove = 1;
  static constexpr std::int8_t append = 2;
};

TEST_F(TopicRulesTest, BoundNewTopics) {
  start(
      "moldau.topic.rules.name.pattern=shop[.][a-z]+\nmoldau.topic.rules.partitions.min=2\n"
      "moldau.topic.rules.partitions.max=4\nmoldau.topic.rules.exempt.pattern=.*-changelog\n");
  EXPECT_EQ(create("shop.orders2", 2),
            "Topic 'shop.orders2' would break the rule moldau.topic.rules.name.pattern (shop[.][a-z]+): its name "
            "doesn't match.");
  EXPECT_THAT(create("shop.orders", 5), HasSubstr("partitions.max (4): its number of partitions would be 5"));
  EXPECT_THAT(create("shop.orders", -1), HasSubstr("partitions.min (2): its number of partitions would be 1"));
  EXPECT_THAT(create({.name = "shop.orders", .num_partitions = 5, .replication_factor = 1}, true),
              HasSubstr("partitions.max"));
  EXPECT_THAT(create({.name = "shop.orders",
                      .num_partitions = -1,
                      .replication_factor = -1,
                      .assignments = {{.partition_index = partition_id(0), .broker_ids = {broker_id(1)}}}}),
              HasSubstr("partitions.min"));
  EXPECT_EQ(node_->view().image->find_topic("shop.orders"), nullptr);
  EXPECT_EQ(create("shop.orders", 2), "ok");
  EXPECT_EQ(create("shop.orders", 9), "TOPIC_ALREADY_EXISTS") << "programs that create their topics rely on this";
  EXPECT_EQ(create("app-store-changelog", 9), "ok");

  create_partitions_request growth;
  growth.topics.push_back({.name = "shop.orders", .count = 5, .assignments = std::nullopt});
  EXPECT_THAT(verdict_of(ask<create_partitions_response>(growth, 3).message.results.at(0)),
              HasSubstr("partitions.max"));
  growth.topics[0].count = 4;
  EXPECT_EQ(verdict_of(ask<create_partitions_response>(growth, 3).message.results.at(0)), "ok");
}

TEST_F(TopicRulesTest, ApplyToAutomaticCreationButNotToTheClustersOwnTopics) {
  start(
      "moldau.topic.rules.name.pattern=shop.*\nmoldau.topic.rules.replication.factor.min=3\n"
      "moldau.topic.rules.settings=cleanup.policy=delete\noffsets.topic.num.partitions=1\n");
  metadata_request asked;
  asked.topics->push_back({.name = "shop"});
  EXPECT_EQ(ask<metadata_response>(asked, 12).message.topics.at(0).error_code, errc::policy_violation);
  EXPECT_TRUE(world_.logs().contains("broker", "replication.factor.min (3): its replication factor would be 1"));
  ask<find_coordinator_response>(find_coordinator_request{.coordinator_keys = {"g"}}, 4);
  EXPECT_NE(node_->view().image->find_topic("__consumer_offsets"), nullptr);
  EXPECT_EQ(create("_schemas", 1, {{"cleanup.policy", "compact"}}), "ok");
}

TEST_F(TopicRulesTest, BoundTheSettingsInEffect) {
  start("moldau.topic.rules.settings=retention.ms<=86400000, cleanup.policy=delete, min.cleanable.dirty.ratio>=0.25\n");
  EXPECT_THAT(create("t", 1), HasSubstr("(retention.ms<=86400000): its retention.ms would be 604800000, by default"));
  EXPECT_THAT(create("t", 1, {{"retention.ms", "-1"}}), HasSubstr("would be -1 (unlimited)"));
  ASSERT_EQ(create("t", 1, {{"retention.ms", "86400000"}}), "ok");
  EXPECT_THAT(alter("t", "retention.ms", set, " 86400001"), HasSubstr("retention.ms<=86400000"));
  EXPECT_THAT(alter("t", "retention.ms", remove), HasSubstr("by default"));
  EXPECT_THAT(alter("t", "cleanup.policy", append, "compact"), HasSubstr("cleanup.policy=delete"));
  EXPECT_THAT(alter("t", "min.cleanable.dirty.ratio", set, "0.2"), HasSubstr("ratio>=0.25"));
  EXPECT_EQ(alter("t", "retention.ms", set, "1000"), "ok");
  // The older request deletes what it doesn't name.
  alter_configs_request replacement;
  replacement.resources.push_back(
      {.resource_type = 2, .resource_name = "t", .configs = {{.name = "segment.ms", .value = "60000"}}});
  EXPECT_THAT(verdict_of(ask<alter_configs_response>(replacement, 2).message.responses.at(0)), HasSubstr("by default"));
  ASSERT_EQ(set_broker_config("", "log.retention.ms", "3600000"), errc::none);
  EXPECT_EQ(verdict_of(ask<alter_configs_response>(replacement, 2).message.responses.at(0)), "ok");
}

TEST_F(TopicRulesTest, ChangeAtRunTimeAndLeaveOlderTopicsManageable) {
  start();
  ASSERT_EQ(create("old", 1, {{"retention.ms", "-1"}}), "ok");
  constexpr std::string_view rule = "moldau.topic.rules.settings";
  ASSERT_EQ(set_broker_config("", rule, "retention.ms<=1000,local.retention.ms<=1000"), errc::none);
  EXPECT_EQ(alter("old", "segment.ms", set, "60000"), "ok");
  EXPECT_THAT(alter("old", "retention.ms", set, "2000"), HasSubstr(rule));
  EXPECT_EQ(alter("old", "retention.ms", set, "1000"), "ok");
  EXPECT_EQ(set_broker_config("1", rule, "retention.ms<=5"), errc::invalid_request) << "only for the whole cluster";
  EXPECT_EQ(set_broker_config("", rule, "retention.ms<5"), errc::invalid_request);
  EXPECT_EQ(set_broker_config("", "moldau.topic.rules.partition.max", "5"), errc::invalid_request);
  EXPECT_EQ(set_broker_config("", "moldau.topic.rules.name.pattern", "("), errc::invalid_request);
  EXPECT_THAT(create("new", 1), HasSubstr("retention.ms<=1000")) << "a refused change leaves the rules as they were";
  ASSERT_EQ(set_broker_config("", rule, ""), errc::none);
  EXPECT_EQ(create("new", 1), "ok");
}

TEST(TopicRulesInAFile, StopTheStartIfTheyCannotBeUsed) {
  const auto errors = [](std::string property, std::string value) {
    return config::to_text(config::broker_config::default_standalone({{property, value}}).errors, "test");
  };
  const std::string rule = "moldau.topic.rules.settings";
  EXPECT_THAT(errors(rule, "retension.ms<=5"), HasSubstr("the nearest is retention.ms"));
  EXPECT_THAT(errors(rule, "retention.ms<=a week"), HasSubstr("Not a number"));
  EXPECT_THAT(errors(rule, "cleanup.policy>=delete"), HasSubstr("isn't a number"));
  EXPECT_THAT(errors(rule, "cleanup.policy=compact,delete"), HasSubstr("NAME=VALUE|VALUE"));
  EXPECT_THAT(errors(rule, "compression.type=zstd|brotli"), HasSubstr("brotli"));
  EXPECT_EQ(errors(rule, "compression.type = zstd | lz4, preallocate=false"), "");
  EXPECT_THAT(errors("moldau.topic.rules.exempt.pattern", "*-changelog"), HasSubstr("exempt.pattern"));
  EXPECT_THAT(errors("create.topic.policy.class.name", "a.B"), HasSubstr("moldau.topic.rules."));
  EXPECT_THAT(errors("alter.config.policy.class.name", "a.B"), HasSubstr("moldau.topic.rules."));
}

TEST(ClusterTopicRules, CheckTheDefaultsOfEveryBrokerAndNotTheControllers) {
  quorum_cluster cluster("controller.quorum.voters=1@node1:9093\n");
  cluster.launch(
      1,
      "process.roles=controller\nlisteners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://node1:9093\n"
      "log.retention.ms=-1\nmoldau.topic.rules.settings=retention.ms<=2592000000\n");
  cluster.launch(2, quorum_cluster::broker_only(2));
  ASSERT_TRUE(cluster.serve({1, 2}));
  EXPECT_EQ(cluster.create_topic(2, "a-week"), errc::none);

  cluster.launch(3, quorum_cluster::broker_only(3) + "log.retention.hours=8760\nmoldau.schema.registry.topic=own\n");
  ASSERT_TRUE(cluster.serve({3}));
  const auto alter = [&](std::int8_t type, std::string_view of, std::string_view name, std::string_view value) {
    const auto operation = static_cast<std::int8_t>(value.empty() ? 1 : 0);
    incremental_alter_configs_request asked;
    asked.resources.push_back({.resource_type = type,
                               .resource_name = of,
                               .configs = {{.name = name, .config_operation = operation, .value = value}}});
    return verdict_of(cluster.ask<incremental_alter_configs_response>(2, asked, 1)->message.responses.at(0));
  };
  EXPECT_EQ(cluster.create_topic(2, "new"), errc::policy_violation);
  EXPECT_EQ(cluster.create_topic(2, "own"), errc::none) << "the registry's topic is exempt";
  ASSERT_EQ(alter(2, "a-week", "retention.ms", "1000"), "ok");
  EXPECT_THAT(alter(2, "a-week", "retention.ms", ""), HasSubstr("would be 31536000000, by default on broker 3"));
  ASSERT_EQ(alter(4, "", "log.retention.ms", "1000"), "ok");
  EXPECT_EQ(alter(2, "a-week", "retention.ms", ""), "ok");
  ASSERT_EQ(alter(4, "2", "log.retention.ms", "-1"), "ok");
  EXPECT_EQ(cluster.create_topic(2, "new"), errc::policy_violation);
}

TEST(ClusterTopicRules, BoundReassignmentsThatChangeTheFactor) {
  quorum_cluster cluster;
  ASSERT_TRUE(cluster.start());
  ASSERT_EQ(cluster.create_topic(1, "old"), errc::none);
  incremental_alter_configs_request rules;
  rules.resources.push_back({.resource_type = 4,
                             .resource_name = "",
                             .configs = {{.name = "moldau.topic.rules.replication.factor.min", .value = "2"},
                                         {.name = "moldau.topic.rules.replication.factor.max", .value = "2"}}});
  ASSERT_EQ(verdict_of(cluster.ask<incremental_alter_configs_response>(1, rules, 1)->message.responses.at(0)), "ok");
  const auto move_to = [&](const std::vector<int>& ids) {
    std::vector<broker_id> replicas;
    for (const int id : ids) replicas.emplace_back(id);
    alter_partition_reassignments_request asked;
    asked.topics.push_back({.name = "old", .partitions = {{.partition_index = partition_id(0), .replicas = replicas}}});
    const auto got = cluster.ask<alter_partition_reassignments_response>(2, asked, 0);
    std::string verdict = verdict_of(got.value().message.responses.at(0).partitions.at(0));
    EXPECT_TRUE(verdict != "ok" || cluster.await([&] {
      return cluster.at(2).running->view().image->find_partition("old", partition_id(0))->replicas == replicas;
    }));
    return verdict;
  };
  EXPECT_EQ(move_to({3}), "ok") << "a broker can be drained";
  EXPECT_THAT(move_to({1, 2, 3}), HasSubstr("replication.factor.max (2)"));
  EXPECT_EQ(move_to({1, 2}), "ok");
  EXPECT_THAT(move_to({1}), HasSubstr("replication.factor.min (2)"));
}

}  // namespace topic_rule_tests
}  // namespace
}  // namespace moldau::broker
