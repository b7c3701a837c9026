#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "cluster.hpp"
#include "core/wire/metadata/config_record.hpp"
#include "core/wire/metadata/feature_level_record.hpp"
#include "core/wire/protocol/alter_configs_request.hpp"
#include "core/wire/protocol/alter_configs_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/update_features_request.hpp"
#include "core/wire/protocol/update_features_response.hpp"
#include "record_ids.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr int clear_elr = 28;
// Operations and resource types as requests number them.
constexpr std::int8_t set = 0;
constexpr std::int8_t remove = 1;
constexpr std::int8_t append_op = 2;
constexpr std::int8_t subtract = 3;
constexpr std::int8_t topic_type = 2;
constexpr std::int8_t broker_type = 4;
constexpr std::int8_t logger_type = 8;
constexpr std::int8_t metrics_type = 16;
constexpr std::int8_t group_type = 32;

class ControllerConfigs : public cluster {
 protected:
  ControllerConfigs() {
    add_broker(1);
    create({asked_topic("orders")});
  }

  /// Changes one key; the error's sentence, or "".
  std::string alter(std::int8_t type, std::string_view name, std::string_view key, std::int8_t op,
                    std::optional<std::string_view> value, errc code = errc::none, bool validate_only = false) {
    wire::protocol::incremental_alter_configs_request r;
    r.validate_only = validate_only;
    auto& resource = r.resources.emplace_back();
    resource.resource_type = type;
    resource.resource_name = name;
    auto& c = resource.configs.emplace_back();
    c.name = key;
    c.config_operation = op;
    c.value = value;
    const auto out = append(controller_->incremental_alter_configs(r, 0, arena_)).response.responses.at(0);
    EXPECT_EQ(out.error_code, code) << key << ": " << out.error_message.value_or("");
    return std::string(out.error_message.value_or(""));
  }

  const config_map& orders() { return controller_->latest().config_of(config_resource_type::topic, "orders"); }
};

TEST_F(ControllerConfigs, SetsAndDeletesAKey) {
  alter(topic_type, "orders", "retention.ms", set, "1000");
  EXPECT_THAT(last_, ElementsAre(config_record));
  EXPECT_EQ(orders(), (config_map{{"retention.ms", "1000"}}));
  alter(topic_type, "orders", "retention.ms", remove, std::nullopt);
  EXPECT_TRUE(orders().empty());
}

TEST_F(ControllerConfigs, WritesATopicsKeyOnlyWhenItChangesButABrokersAlways) {
  alter(topic_type, "orders", "retention.ms", set, "1000");
  alter(topic_type, "orders", "retention.ms", set, "1000");
  EXPECT_THAT(last_, IsEmpty());
  alter(broker_type, "1", "log.cleaner.threads", set, "2");
  alter(broker_type, "1", "log.cleaner.threads", set, "2");
  EXPECT_THAT(last_, ElementsAre(config_record));
}

TEST_F(ControllerConfigs, AppendsToAListAndSubtractsFromIt) {
  alter(topic_type, "orders", "cleanup.policy", append_op, "compact");
  EXPECT_EQ(orders().at("cleanup.policy"), "delete,compact");
  alter(topic_type, "orders", "cleanup.policy", subtract, "delete");
  EXPECT_EQ(orders().at("cleanup.policy"), "compact");
}

TEST_F(ControllerConfigs, ClearsEligibleLeadersWhenTheMinimumOfTheIsrChanges) {
  alter(topic_type, "orders", "min.insync.replicas", set, "2");
  EXPECT_THAT(last_, ElementsAre(config_record, clear_elr));
  alter(broker_type, "", "min.insync.replicas", set, "2");
  EXPECT_THAT(last_, ElementsAre(config_record, clear_elr));
}

TEST_F(ControllerConfigs, OnlyLooksWhenAskedToValidate) {
  alter(topic_type, "orders", "retention.ms", set, "1000", errc::none, true);
  EXPECT_THAT(last_, IsEmpty());
  EXPECT_TRUE(orders().empty());
}

TEST_F(ControllerConfigs, KeepsWhatGroupsAndMetricsAreTold) {
  alter(group_type, "g", "consumer.session.timeout.ms", set, "50000");
  alter(metrics_type, "m", "interval.ms", set, "60000");
  EXPECT_EQ(controller_->latest().config_of(config_resource_type::group, "g").size(), 1U);
  EXPECT_EQ(controller_->latest().config_of(config_resource_type::client_metrics, "m").size(), 1U);
}

TEST_F(ControllerConfigs, HoldsAGroupsPropertiesAgainstTheBrokersBounds) {
  const auto refused = [&](std::string_view key, std::string_view value) {
    return alter(group_type, "g", key, set, value, errc::invalid_config);
  };
  EXPECT_EQ(refused("bogus.thing", "1"), "Unknown group config name: bogus.thing");
  EXPECT_EQ(refused("consumer.session.timeout.ms", "soon"),
            "Invalid value soon for configuration consumer.session.timeout.ms: Not a number of type INT");
  EXPECT_EQ(refused("consumer.session.timeout.ms", "1000"),
            "consumer.session.timeout.ms must be greater than or equal to group.consumer.min.session.timeout.ms");
  EXPECT_EQ(
      refused("share.partition.max.record.locks", "4001"),
      "share.partition.max.record.locks must be less than or equal to group.share.max.partition.max.record.locks");
  EXPECT_EQ(refused("streams.num.standby.replicas", "3"),
            "streams.num.standby.replicas must be less than or equal to group.streams.max.standby.replicas");
  EXPECT_TRUE(controller_->latest().config_of(config_resource_type::group, "g").empty());
}

TEST_F(ControllerConfigs, WantsAGroupsSessionLongerThanItsHeartbeat) {
  start({{"group.consumer.max.heartbeat.interval.ms", "60000"}});
  EXPECT_EQ(alter(group_type, "g", "consumer.heartbeat.interval.ms", set, "45000", errc::invalid_config),
            "consumer.session.timeout.ms must be greater than consumer.heartbeat.interval.ms");
  alter(group_type, "g", "consumer.session.timeout.ms", set, "50000");
  alter(group_type, "g", "consumer.heartbeat.interval.ms", set, "45000");
}

TEST_F(ControllerConfigs, LetsAShareGroupStartAtATimeThatJavaReads) {
  for (const std::string_view good : {"earliest", "latest", "by_duration:P1D", "by_duration:PT1H30M",
                                      "by_duration:P2DT3H4M5.5S", "by_duration:pt0s"}) {
    alter(group_type, "g", "share.auto.offset.reset", set, good);
  }
  for (const std::string_view bad : {"none", "", "by_duration:", "by_duration:P", "by_duration:PT", "by_duration:P1DT",
                                     "by_duration:P1Y", "by_duration:PT-1H", "by_duration:PT1.5H"}) {
    alter(group_type, "g", "share.auto.offset.reset", set, bad, errc::invalid_config);
  }
}

TEST_F(ControllerConfigs, ChecksSubscriptionsToClientMetrics) {
  EXPECT_EQ(alter(metrics_type, "m", "bogus.thing", set, "1", errc::invalid_request),
            "Unknown client metrics configuration: bogus.thing");
  EXPECT_EQ(alter(metrics_type, "m", "interval.ms", set, "99", errc::invalid_request),
            "Invalid value 99 for interval.ms, interval must be between 100 and 3600000 (1 hour)");
  alter(metrics_type, "m", "interval.ms", set, "soon", errc::invalid_config);
  for (const std::string_view bad :
       {"client_id", "client_id=", "client_id=a=b", "name=a", "client_id=(", "client_id=["}) {
    EXPECT_EQ(alter(metrics_type, "m", "match", set, bad, errc::invalid_config),
              "Illegal client matching pattern: " + std::string(bad));
  }
  alter(metrics_type, "m", "match", set, "client_id = app-[(].*, client_software_version=(?i)3\\.(8|9)");
  alter(metrics_type, "m", "metrics", append_op, "org.apache.kafka.producer.");
  EXPECT_EQ(controller_->latest().config_of(config_resource_type::client_metrics, "m").size(), 2U);
}

TEST_F(ControllerConfigs, CordonsAnotherBrokersDirectoryThatItDoesNotHaveItself) {
  add_broker(2);
  alter(broker_type, "2", "cordoned.log.dirs", set, "/disk3");
  EXPECT_EQ(controller_->latest().config_of(config_resource_type::broker, "2"),
            (config_map{{"cordoned.log.dirs", "/disk3"}}));
  alter(broker_type, "1", "cordoned.log.dirs", set, "/disk3", errc::invalid_request);
}

TEST_F(ControllerConfigs, ChangesAVoterThatHasNotRegistered) {
  is_voter_ = [](broker_id node) { return node == broker_id(3000); };
  start({});
  alter(broker_type, "3000", "max.connections", set, "10");
  alter(broker_type, "3001", "max.connections", set, "10", errc::broker_id_not_registered);
}

TEST_F(ControllerConfigs, RefusesCordonsThatTheMetadataVersionCannotStore) {
  auto committed = std::make_shared<image>();
  for (const auto& record : log_) ASSERT_TRUE(apply_record(*committed, as_bytes(record), nullptr));
  const wire::metadata::feature_level_record older{.name = "metadata.version", .feature_level = 29};
  ASSERT_TRUE(apply_record(*committed, encode_record(older, 0), nullptr));
  committed->seal();
  activate(committed, offset(100));
  alter(broker_type, "1", "cordoned.log.dirs", set, "*", errc::invalid_config);
  alter(broker_type, "1", "cordoned.log.dirs", remove, std::nullopt);
}

TEST_F(ControllerConfigs, LeavesLoggersToTheirNode) {
  EXPECT_EQ(alter(logger_type, "1", "root", set, "DEBUG", errc::invalid_request), "Unknown resource type 8");
}

TEST_F(ControllerConfigs, RefusesInKafkasWords) {
  EXPECT_EQ(alter(topic_type, "orders", "foo", set, "1", errc::invalid_config), "Unknown topic config name: foo");
  EXPECT_EQ(alter(topic_type, "orders", "retention.ms", set, "x", errc::invalid_config),
            "Invalid value x for configuration retention.ms: Not a number of type LONG");
  EXPECT_EQ(alter(topic_type, "nope", "retention.ms", set, "1", errc::unknown_topic_or_partition),
            "The topic 'nope' does not exist.");
  EXPECT_EQ(alter(topic_type, "orders", "retention.ms", append_op, "5", errc::invalid_config),
            "Can't APPEND to key retention.ms because its type is not LIST.");
  EXPECT_EQ(alter(topic_type, "orders", "cleanup.policy", append_op, "bogus", errc::invalid_config),
            "Invalid value bogus for configuration cleanup.policy: String must be one of: compact, delete");
  EXPECT_EQ(alter(group_type, "", "consumer.session.timeout.ms", set, "5", errc::invalid_request),
            "Default group resources are not allowed.");
  EXPECT_EQ(alter(topic_type, "", "retention.ms", set, "5", errc::invalid_request),
            "Default topic resources are not allowed.");
  EXPECT_EQ(alter(broker_type, "abc", "log.cleaner.threads", set, "5", errc::invalid_request),
            "Unable to parse broker name as a base 10 number.");
  EXPECT_EQ(alter(broker_type, "7", "log.cleaner.threads", set, "5", errc::broker_id_not_registered),
            "No node with id 7 found.");
  EXPECT_EQ(alter(broker_type, "1", "min.insync.replicas", set, "2", errc::invalid_config),
            "Broker-level min.insync.replicas cannot be altered while ELR is enabled.");
  EXPECT_EQ(alter(broker_type, "", "min.insync.replicas", remove, std::nullopt, errc::invalid_config),
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.");
  alter(99, "x", "y", set, "z", errc::invalid_request);
  alter(topic_type, "orders", "retention.ms", 9, "5", errc::invalid_request);
  alter(topic_type, "orders", "retention.ms", set, std::nullopt, errc::invalid_request);
  EXPECT_TRUE(orders().empty());
}

TEST_F(ControllerConfigs, RefusesABrokersValueThatIsBadBesideTheOthers) {
  constexpr std::string_view hosts = "max.connections.per.ip.overrides";
  alter(broker_type, "", "log.retention.ms", set, "0", errc::invalid_request);
  alter(broker_type, "1", "max.connections.per.ip", set, "0", errc::invalid_request);
  EXPECT_THAT(last_, IsEmpty());
  alter(broker_type, "", hosts, set, "10.0.0.1:7");
  alter(broker_type, "1", "max.connections.per.ip", set, "0");
  EXPECT_EQ(alter(broker_type, "", hosts, remove, std::nullopt, errc::invalid_request),
            "max.connections.per.ip can be 0 only with max.connections.per.ip.overrides.");
}

TEST_F(ControllerConfigs, ChangesATopicWithAPropertyThatKafkaHasTakenAway) {
  image old;
  for (const std::string& record : log_) ASSERT_TRUE(apply_record(old, as_bytes(record), nullptr));
  wire::metadata::config_record gone;
  gone.resource_type = topic_type;
  gone.resource_name = "orders";
  gone.name = "message.format.version";
  gone.value = "2.8-IV1";
  ASSERT_TRUE(apply_record(old, encode_record(gone, 0), nullptr));
  old.seal();
  activate(std::make_shared<const image>(old), offset(100));
  alter(topic_type, "orders", "retention.ms", set, "1000");
  EXPECT_EQ(orders(), (config_map{{"message.format.version", "2.8-IV1"}, {"retention.ms", "1000"}}));
  alter(topic_type, "orders", "message.format.version", set, "3.0-IV1", errc::invalid_config);
}

TEST_F(ControllerConfigs, TellsOfANewTopicWhatItInheritsAtRunTime) {
  alter(broker_type, "", "log.retention.ms", set, "77000");
  const auto made = create({asked_topic("new")}).topics.at(0);
  const auto found =
      std::ranges::find(*made.configs, std::string_view("retention.ms"), [](const auto& c) { return c.name; });
  ASSERT_NE(found, made.configs->end());
  EXPECT_EQ(found->value, "77000");
  EXPECT_EQ(found->config_source, 3) << "set for all brokers";
}

TEST_F(ControllerConfigs, RefusesAValueThatNoRecordCanHold) {
  const std::string half = std::string(20'000, 'x');
  alter(metrics_type, "m", "metrics", set, half);
  EXPECT_EQ(alter(metrics_type, "m", "metrics", set, half + half, errc::invalid_config),
            "The configuration value cannot be added because it exceeds the maximum value size of 32767 bytes.");
}

TEST_F(ControllerConfigs, TheOlderRequestReplacesTheWholeSet) {
  alter(topic_type, "orders", "retention.ms", set, "1000");
  alter(topic_type, "orders", "segment.bytes", set, "1048576");
  wire::protocol::alter_configs_request r;
  auto& resource = r.resources.emplace_back();
  resource.resource_type = topic_type;
  resource.resource_name = "orders";
  auto& c = resource.configs.emplace_back();
  c.name = "retention.ms";
  c.value = "5";
  EXPECT_EQ(append(controller_->alter_configs(r, 0, arena_)).response.responses.at(0).error_code, errc::none);
  EXPECT_EQ(orders(), (config_map{{"retention.ms", "5"}}));
  EXPECT_THAT(last_, ElementsAre(config_record, config_record));
}

TEST_F(ControllerConfigs, OneBadKeyLeavesItsResourceAloneAndOthersGoOn) {
  create({asked_topic("other")});
  wire::protocol::incremental_alter_configs_request r;
  for (const std::string_view name : {"orders", "other"}) {
    auto& resource = r.resources.emplace_back();
    resource.resource_type = topic_type;
    resource.resource_name = name;
    auto& good = resource.configs.emplace_back();
    good.name = "retention.ms";
    good.value = "5";
  }
  auto& bad = r.resources[0].configs.emplace_back();
  bad.name = "foo";
  bad.value = "5";
  const auto out = append(controller_->incremental_alter_configs(r, 0, arena_)).response;
  EXPECT_EQ(out.responses.at(0).error_code, errc::invalid_config);
  EXPECT_EQ(out.responses.at(1).error_code, errc::none);
  EXPECT_TRUE(orders().empty());
  EXPECT_EQ(controller_->latest().config_of(config_resource_type::topic, "other").size(), 1U);
}

class ControllerFeatures : public cluster {
 protected:
  ControllerFeatures() { add_broker(1); }

  /// Updates one feature; the error's sentence without what all have in common, or "".
  std::string update(std::string_view name, std::int16_t level, std::int8_t type, bool validate_only = true) {
    constexpr std::string_view common = "The update failed for all features since the following feature had an error: ";
    wire::protocol::update_features_request r;
    r.validate_only = validate_only;
    auto& u = r.feature_updates.emplace_back();
    u.feature = name;
    u.max_version_level = level;
    u.upgrade_type = type;
    const auto out = append(controller_->update_features(r, 2, 0, arena_)).response;
    EXPECT_TRUE(out.results.empty());
    if (out.error_code == errc::none) return "";
    EXPECT_EQ(out.error_code, errc::invalid_update_version);
    EXPECT_TRUE(out.error_message->starts_with(common));
    return std::string(out.error_message->substr(common.size()));
  }
};

TEST_F(ControllerFeatures, RefusesInKafkasWords) {
  EXPECT_EQ(update("metadata.version", 34, 1),
            "Invalid update version 34 for feature metadata.version. Local controller 1 only supports versions 7-33");
  EXPECT_EQ(update("metadata.version", 29, 1),
            "Invalid update version 29 for feature metadata.version. Can't downgrade the version of this feature "
            "without setting the upgrade type to either safe or unsafe downgrade.");
  EXPECT_EQ(update("metadata.version", 29, 2),
            "Unsupported metadata.version downgrade from 30 to 29. Refusing to perform the requested downgrade because "
            "it might delete metadata information.");
  EXPECT_EQ(update("metadata.version", 6, 3),
            "Invalid update version 6 for feature metadata.version. Local controller 1 only supports versions 7-33");
  EXPECT_EQ(update("kraft.version", 0, 2),
            "Invalid update version 0 for feature kraft.version. Can't downgrade the version of this feature.");
  EXPECT_EQ(update("kraft.version", 2, 1),
            "Invalid update version 2 for feature kraft.version. Local controller 1 only supports versions 0-1");
  EXPECT_EQ(update("nope", 1, 1),
            "Invalid update version 1 for feature nope. Local controller 1 does not support this feature.");
  EXPECT_EQ(update("share.version", 9, 1),
            "Invalid update version 9 for feature share.version. Local controller 1 only supports versions 0-2");
  EXPECT_EQ(update("group.version", 0, 2), "");
  EXPECT_EQ(update("metadata.version", 30, 1), "");
  EXPECT_EQ(update("kraft.version", 1, 1), "");
  EXPECT_THAT(last_, IsEmpty());
}

TEST_F(ControllerFeatures, WritesTheNewLevel) {
  EXPECT_EQ(update("streams.version", 0, 2, false), "");
  EXPECT_THAT(last_, ElementsAre(feature_level));
  EXPECT_EQ(controller_->latest().feature_level("streams.version"), 0);
  EXPECT_EQ(update("streams.version", 1, 1, false), "");
  EXPECT_EQ(controller_->latest().feature_level("streams.version"), 1);
}

TEST_F(ControllerFeatures, RaisesAFeatureTogetherWithTheLevelThatItNeeds) {
  image old;
  old.features.edit().emplace("metadata.version", std::int16_t{21});
  old.seal();
  activate(std::make_shared<const image>(old), offset(3));
  add_broker(1);
  EXPECT_THAT(update("eligible.leader.replicas.version", 1, 1), testing::HasSubstr("depends on metadata.version"));

  constexpr std::array<std::pair<std::string_view, std::int16_t>, 2> release = {
      {{"eligible.leader.replicas.version", 1}, {"metadata.version", 30}}};
  wire::protocol::update_features_request r;
  for (const auto& [name, level] : release) {
    auto& u = r.feature_updates.emplace_back();
    u.feature = name;
    u.max_version_level = level;
  }
  const auto out = append(controller_->update_features(r, 2, 0, arena_)).response;
  EXPECT_EQ(out.error_code, errc::none) << out.error_message.value_or("");
  for (const auto& [name, level] : release) EXPECT_EQ(controller_->latest().feature_level(name), level);
}

TEST_F(ControllerFeatures, TellsOlderClientsByFeatureOnceAllAreChanged) {
  wire::protocol::update_features_request r;
  auto& streams = r.feature_updates.emplace_back();
  streams.feature = "streams.version";
  streams.max_version_level = 1;
  const auto done = append(controller_->update_features(r, 1, 0, arena_)).response;
  EXPECT_EQ(done.error_code, errc::none);
  ASSERT_EQ(done.results.size(), 1U);
  EXPECT_EQ(done.results[0].feature, "streams.version");
  EXPECT_EQ(done.results[0].error_code, errc::none);

  auto& unknown = r.feature_updates.emplace_back();
  unknown.feature = "nope";
  unknown.max_version_level = 1;
  const auto refused = append(controller_->update_features(r, 1, 0, arena_)).response;
  EXPECT_EQ(refused.error_code, errc::invalid_update_version) << "all or none";
  EXPECT_THAT(refused.results, IsEmpty()) << "the error may repeat a long name, and is told once";
  EXPECT_THAT(last_, IsEmpty());
}

}  // namespace
}  // namespace moldau::metadata
