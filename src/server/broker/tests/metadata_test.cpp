#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/wire/protocol/api_versions_request.hpp"
#include "core/wire/protocol/api_versions_response.hpp"
#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/describe_cluster_request.hpp"
#include "core/wire/protocol/describe_cluster_response.hpp"
#include "core/wire/protocol/describe_configs_request.hpp"
#include "core/wire/protocol/describe_configs_response.hpp"
#include "core/wire/protocol/describe_topic_partitions_request.hpp"
#include "core/wire/protocol/describe_topic_partitions_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/list_config_resources_request.hpp"
#include "core/wire/protocol/list_config_resources_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "server/broker/dispatch.hpp"
#include "server/broker/tests/broker_fixture.hpp"

namespace moldau::broker {
namespace {

using testing::broker_fixture;
using ::testing::ElementsAre;
using testing::test_client;
namespace protocol = wire::protocol;

constexpr std::uint16_t controller_port = 9093;

class ApiVersionsTest : public broker_fixture {
 protected:
  static protocol::api_versions_request request(std::string_view name = "test", std::string_view version = "1.0") {
    protocol::api_versions_request out;
    out.client_software_name = name;
    out.client_software_version = version;
    return out;
  }
};

TEST_F(ApiVersionsTest, AnnouncesWhatIsServed) {
  start();
  const auto reply = ask<protocol::api_versions_response>(request(), 4);
  std::map<std::int16_t, std::pair<std::int16_t, std::int16_t>> told;
  for (const auto& api : reply.message.api_keys) told[api.api_key] = {api.min_version, api.max_version};
  std::map<std::int16_t, std::pair<std::int16_t, std::int16_t>> served;
  for (const api_entry& api : served_apis()) {
    if (!protocol::info(api.key).broker) continue;
    served[static_cast<std::int16_t>(api.key)] = {api.min_version(), api.max_version};
  }
  served[static_cast<std::int16_t>(protocol::api_key::produce)].first = 0;
  EXPECT_EQ(told, served);
}

TEST_F(ApiVersionsTest, AnnouncesToControllersClientsWhatControllersServe) {
  start();
  const auto reply = ask<protocol::api_versions_response>(request(), 4, controller_port);
  std::set<std::int16_t> told;
  for (const auto& api : reply.message.api_keys) told.insert(api.api_key);
  for (const std::int16_t key : told) {
    EXPECT_TRUE(protocol::info(static_cast<protocol::api_key>(key)).controller) << key;
  }
  EXPECT_FALSE(told.contains(protocol::metadata_request::api_key));
  EXPECT_TRUE(told.contains(protocol::create_topics_request::api_key));
}

TEST_F(ApiVersionsTest, ServesOnTheControllersListenerOnlyWhatControllersServe) {
  start();
  EXPECT_TRUE(is_closed_by(protocol::metadata_request{}, 9, controller_port));
}

TEST_F(ApiVersionsTest, SendsAClientThatExpectsAnotherBrokerBackToItsBootstrapServers) {
  start();
  const auto expecting = [&](std::optional<std::string_view> cluster, std::int32_t node, std::uint16_t port = 9092) {
    auto asked = request();
    asked.cluster_id = cluster;
    asked.node_id = broker_id(node);
    return ask<protocol::api_versions_response>(asked, 5, port).message.error_code;
  };
  const std::string cluster = node_->cluster_id();
  EXPECT_EQ(expecting(std::nullopt, -1), errc::none);
  EXPECT_EQ(expecting(cluster, 1), errc::none);
  EXPECT_EQ(expecting(cluster, 2), errc::rebootstrap_required);
  EXPECT_EQ(expecting("another", 1), errc::rebootstrap_required);
  EXPECT_EQ(expecting("another", 1, controller_port), errc::none);
  EXPECT_EQ(expecting(cluster, -1), errc::invalid_request);
  EXPECT_EQ(expecting(std::nullopt, 1), errc::invalid_request);
}

TEST_F(ApiVersionsTest, AnswersAnUnknownVersionInVersionZero) {
  start();
  const auto answer = on_client([](ApiVersionsTest& test) -> rt::task<result<protocol::api_versions_response>> {
    auto client = co_await test_client::connect(test.client_.core(), {"broker", 9092});
    // A header and nothing else: what a client from the future would send can't be known.
    shared_bytes frame = shared_bytes::allocate(15);
    bytes::store_be(frame.writable().data(), std::int32_t{11});
    bytes::store_be(frame.writable().data() + 4, std::int16_t{18});
    bytes::store_be(frame.writable().data() + 6, std::int16_t{99});
    bytes::store_be(frame.writable().data() + 8, std::int32_t{7});
    bytes::store_be(frame.writable().data() + 12, std::int16_t{-1});
    frame.writable()[14] = std::byte{0};
    EXPECT_TRUE(co_await client->send(std::move(frame)));
    auto reply = co_await client->receive<protocol::api_versions_response>(0);
    if (!reply) co_return std::unexpected<error>(reply.error());
    co_return reply->message;
  }(*this));
  ASSERT_TRUE(answer) << answer.error().message;
  EXPECT_EQ(answer->error_code, errc::unsupported_version);
  ASSERT_EQ(answer->api_keys.size(), 1U);
  EXPECT_EQ(answer->api_keys[0].api_key, 18);
  EXPECT_EQ(answer->api_keys[0].max_version, protocol::info(protocol::api_key::api_versions).max_version);
}

TEST_F(ApiVersionsTest, WantsSoftwareNamesOfLettersAndDigits) {
  start();
  EXPECT_EQ(ask<protocol::api_versions_response>(request("a b"), 4).message.error_code, errc::invalid_request);
  EXPECT_EQ(ask<protocol::api_versions_response>(request("kafka-go", "-1"), 4).message.error_code,
            errc::invalid_request);
}

TEST_F(ApiVersionsTest, TellsFeatures) {
  start();
  const auto reply = ask<protocol::api_versions_response>(request(), 4);
  const auto& supported = reply.message.supported_features;
  EXPECT_TRUE(std::ranges::any_of(supported, [](const auto& f) { return f.name == "metadata.version"; }));
  EXPECT_TRUE(std::ranges::any_of(supported, [](const auto& f) { return f.min_version == 0; }));
  EXPECT_TRUE(std::ranges::any_of(reply.message.finalized_features, [](const auto& f) {
    return f.name == "metadata.version" && f.max_version_level > 0;
  }));
  EXPECT_GE(reply.message.finalized_features_epoch, 0);
}

TEST_F(ApiVersionsTest, LeavesOutRangesThatOldClientsCannotRead) {
  start();
  const auto reply = ask<protocol::api_versions_response>(request(), 3);
  EXPECT_FALSE(std::ranges::any_of(reply.message.supported_features, [](const auto& f) { return f.min_version == 0; }));
}

TEST_F(ApiVersionsTest, ClosesTheConnectionOnAVersionOfAnythingElseThatIsNotServed) {
  start();
  EXPECT_TRUE(on_client([](ApiVersionsTest& test) -> rt::task<bool> {
    auto client = co_await test_client::connect(test.client_.core(), {"broker", 9092});
    shared_bytes frame = test_client::frame_of(protocol::metadata_request{}, 12, 1);
    bytes::store_be(frame.writable().data() + 6, std::int16_t{99});
    EXPECT_TRUE(co_await client->send(std::move(frame)));
    co_return !co_await client->receive_frame();
  }(*this)));
}

class MetadataTest : public broker_fixture {
 protected:
  using topic = protocol::metadata_response::metadata_response_topic;
  test_client::reply<protocol::metadata_response> ask_for(std::string_view name, bool auto_create,
                                                          std::int16_t version = 12) {
    protocol::metadata_request request;
    request.allow_auto_topic_creation = auto_create;
    request.topics->push_back({.topic_id = {}, .name = name});
    return ask<protocol::metadata_response>(request, version);
  }
};

TEST_F(MetadataTest, TellsBrokersAndCluster) {
  start();
  protocol::metadata_request request;
  const auto reply = ask<protocol::metadata_response>(request, 12);
  ASSERT_EQ(reply.message.brokers.size(), 1U);
  EXPECT_EQ(reply.message.brokers[0].host, "broker");
  EXPECT_EQ(reply.message.brokers[0].port, 9092);
  EXPECT_EQ(reply.message.controller_id, broker_id(1));
  EXPECT_TRUE(reply.message.cluster_id);
  EXPECT_TRUE(reply.message.topics.empty());
}

TEST_F(MetadataTest, ListsThisBrokerWhenAllAreFenced) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  protocol::broker_heartbeat_request fence;
  fence.broker_id = node_->id();
  fence.broker_epoch = node_->broker_epoch();
  fence.want_fence = true;
  ASSERT_TRUE(ask<protocol::broker_heartbeat_response>(fence, 1, controller_port).message.is_fenced);
  ASSERT_TRUE(world_.run_until([&] { return node_->shard_of(1).image().find_broker(node_->id())->fenced; }, patience));
  const auto reply = ask_for("orders", false);
  EXPECT_EQ(reply.message.topics.at(0).partitions.at(0).leader_id, no_broker);
  ASSERT_EQ(reply.message.brokers.size(), 1U);
  EXPECT_EQ(reply.message.brokers[0].node_id, broker_id(1));
  EXPECT_EQ(reply.message.brokers[0].host, "broker");
  EXPECT_EQ(reply.message.brokers[0].port, 9092);
}

class BusyStartTest : public broker_fixture {
 protected:
  BusyStartTest() : broker_fixture({.event_cost_max = std::chrono::milliseconds(10)}) {}
};

TEST_F(BusyStartTest, AcceptsClientsOnlyWhenEveryCoreKnowsThatTheBrokerIsUp) {
  start();
  ASSERT_EQ(create_topic("orders", 4), errc::none);
  for (int restart = 0; restart < 10; ++restart) {
    stop();
    start();
    for (unsigned core = 0; core < node_->core_count(); ++core) {
      const auto* self = node_->shard_of(core).image().find_broker(node_->id());
      ASSERT_TRUE(self != nullptr && !self->fenced) << "restart " << restart << ", core " << core;
    }
  }
}

TEST_F(MetadataTest, MakesATopicThatAClientAsksFor) {
  start("num.partitions=3\n");
  const auto reply = ask_for("orders", true);
  ASSERT_EQ(reply.message.topics.size(), 1U);
  EXPECT_EQ(reply.message.topics[0].error_code, errc::none);
  EXPECT_EQ(reply.message.topics[0].partitions.size(), 3U);
  EXPECT_EQ(reply.message.topics[0].partitions[0].leader_id, broker_id(1));
}

TEST_F(MetadataTest, MakesATopicThatIsAskedForTwice) {
  start();
  protocol::metadata_request request;
  request.topics.emplace().resize(2);
  for (auto& topic : *request.topics) topic.name = "orders";
  const auto reply = ask<protocol::metadata_response>(request, 9);
  ASSERT_EQ(reply.message.topics.size(), 1U);
  EXPECT_EQ(reply.message.topics[0].error_code, errc::none);
}

TEST_F(MetadataTest, MakesNoTopicWhereTheClientDoesNotWantIt) {
  start();
  EXPECT_EQ(ask_for("orders", false).message.topics[0].error_code, errc::unknown_topic_or_partition);
}

TEST_F(MetadataTest, MakesNoTopicWhereTheBrokerDoesNotWantIt) {
  start("auto.create.topics.enable=false\n");
  EXPECT_EQ(ask_for("orders", true).message.topics[0].error_code, errc::unknown_topic_or_partition);
}

TEST_F(MetadataTest, MakesNoTopicOfABadName) {
  start();
  EXPECT_EQ(ask_for("a b", true).message.topics[0].error_code, errc::invalid_topic_exception);
}

TEST_F(MetadataTest, KnowsNoTopicWithoutAName) {
  start();
  for (std::int16_t version = 0; version <= 13; ++version) {
    const auto reply = ask_for("", version >= 4, version);
    ASSERT_EQ(reply.message.topics.size(), 1U) << version;
    EXPECT_EQ(reply.message.topics[0].error_code, errc::invalid_topic_exception) << version;
    EXPECT_EQ(reply.message.topics[0].name, "") << version;
  }
}

TEST_F(MetadataTest, TellsATopicOnceThatIsAskedForTwiceByItsId) {
  start();
  ASSERT_EQ(create_topic("a"), errc::none);
  const topic_id id = ask_for("a", false).message.topics[0].topic_id;
  protocol::metadata_request request;
  for (int i = 0; i < 2; ++i) request.topics->push_back({.topic_id = id, .name = std::nullopt});
  EXPECT_EQ(ask<protocol::metadata_response>(request, 12).message.topics.size(), 1U);
}

TEST_F(MetadataTest, MakesInternalTopicsAsTheirPropertiesSay) {
  start("offsets.topic.num.partitions=7\n");
  const auto reply = ask_for("__consumer_offsets", true);
  EXPECT_EQ(reply.message.topics[0].error_code, errc::none);
  EXPECT_EQ(reply.message.topics[0].partitions.size(), 7U);
  EXPECT_TRUE(reply.message.topics[0].is_internal);
}

TEST_F(MetadataTest, MakesTheTopicOfTransactionsFitForThem) {
  start(
      "transaction.state.log.num.partitions=3\ntransaction.state.log.replication.factor=1\n"
      "transaction.state.log.min.isr=1\ntransaction.state.log.segment.bytes=2000000\n");
  EXPECT_EQ(ask_for("__transaction_state", true).message.topics[0].partitions.size(), 3U);
  EXPECT_EQ(node_->view().image->config_of(metadata::config_resource_type::topic, "__transaction_state"),
            (metadata::config_map{{"cleanup.policy", "compact"},
                                  {"compression.type", "uncompressed"},
                                  {"min.insync.replicas", "1"},
                                  {"segment.bytes", "2000000"},
                                  {"unclean.leader.election.enable", "false"}}));
}

TEST_F(MetadataTest, FindsTopicsByTheirIds) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  const auto by_name = ask_for("orders", false);
  protocol::metadata_request request;
  request.allow_auto_topic_creation = false;
  request.topics->push_back({.topic_id = by_name.message.topics[0].topic_id, .name = std::nullopt});
  request.topics->push_back({.topic_id = uuid(std::array<std::byte, 16>{std::byte{9}}), .name = std::nullopt});
  const auto reply = ask<protocol::metadata_response>(request, 12);
  ASSERT_EQ(reply.message.topics.size(), 2U);
  EXPECT_EQ(reply.message.topics[0].name, "orders");
  EXPECT_EQ(reply.message.topics[1].error_code, errc::unknown_topic_id);
}

TEST_F(MetadataTest, TellsAllTopicsToThoseWhoAskForNone) {
  start();
  ASSERT_EQ(create_topic("b"), errc::none);
  ASSERT_EQ(create_topic("a"), errc::none);
  protocol::metadata_request request;
  request.topics = std::nullopt;
  const auto reply = ask<protocol::metadata_response>(request, 12);
  ASSERT_EQ(reply.message.topics.size(), 2U);
  EXPECT_EQ(reply.message.topics[0].name, "a");
}

TEST_F(MetadataTest, TellsATopicOnceThatIsAskedForTwice) {
  start();
  ASSERT_EQ(create_topic("a"), errc::none);
  protocol::metadata_request request;
  for (int i = 0; i < 2; ++i) request.topics->push_back({.topic_id = {}, .name = "a"});
  EXPECT_EQ(ask<protocol::metadata_response>(request, 12).message.topics.size(), 1U);
}

TEST_F(MetadataTest, TellsWhatMayBeDoneWhereNothingIsForbiddenToThoseWhoAsk) {
  start();
  ASSERT_EQ(create_topic("a"), errc::none);
  EXPECT_EQ(ask_for("a", false).message.topics[0].topic_authorized_operations, INT32_MIN);
  // Kafka's own bits: operations 3 to 8, 10 and 11 of a topic, 5 and 7 to 12 of a cluster.
  constexpr std::int32_t topic_bits = 0xdf8;
  constexpr std::int32_t cluster_bits = 0x1fa0;
  protocol::metadata_request request;
  request.topics->push_back({.topic_id = {}, .name = "a"});
  request.include_topic_authorized_operations = true;
  request.include_cluster_authorized_operations = true;
  const auto reply = ask<protocol::metadata_response>(request, 10);
  EXPECT_EQ(reply.message.topics[0].topic_authorized_operations, topic_bits);
  EXPECT_EQ(reply.message.cluster_authorized_operations, cluster_bits);
  protocol::describe_cluster_request cluster;
  EXPECT_EQ(ask<protocol::describe_cluster_response>(cluster, 1).message.cluster_authorized_operations, INT32_MIN);
  cluster.include_cluster_authorized_operations = true;
  EXPECT_EQ(ask<protocol::describe_cluster_response>(cluster, 1).message.cluster_authorized_operations, cluster_bits);
}

TEST_F(MetadataTest, EachListenerTellsOfItsOwnKindOfNodes) {
  start();
  protocol::describe_cluster_request controllers;
  controllers.endpoint_type = 2;
  const auto told = ask<protocol::describe_cluster_response>(controllers, 1, controller_port);
  EXPECT_EQ(told.message.endpoint_type, 2);
  EXPECT_EQ(told.message.controller_id, broker_id(1));
  ASSERT_EQ(told.message.brokers.size(), 1U);
  EXPECT_EQ(told.message.brokers[0].host, "broker");
  EXPECT_EQ(told.message.brokers[0].port, 9093);
  EXPECT_EQ(ask<protocol::describe_cluster_response>(controllers, 1).message.error_code,
            errc::mismatched_endpoint_type);
  const protocol::describe_cluster_request brokers{};
  EXPECT_EQ(ask<protocol::describe_cluster_response>(brokers, 1, controller_port).message.error_code,
            errc::mismatched_endpoint_type);
  EXPECT_EQ(ask<protocol::describe_cluster_response>(brokers, 0, controller_port).message.error_code,
            errc::invalid_request);
}

class DescribeTopicPartitionsTest : public broker_fixture {
 protected:
  test_client::reply<protocol::describe_topic_partitions_response> describe(
      std::int32_t limit, std::optional<std::pair<std::string_view, std::int32_t>> cursor = {},
      std::vector<std::string_view> names = {}) {
    protocol::describe_topic_partitions_request request;
    request.response_partition_limit = limit;
    for (const auto name : names) request.topics.push_back({.name = name});
    if (cursor) {
      request.cursor.emplace().topic_name = cursor->first;
      request.cursor->partition_index = partition_id(cursor->second);
    }
    return ask<protocol::describe_topic_partitions_response>(request, 0);
  }
  static std::vector<std::string> partitions_of(const protocol::describe_topic_partitions_response& response) {
    std::vector<std::string> out;
    for (const auto& topic : response.topics) {
      for (const auto& one : topic.partitions) {
        out.push_back(std::string(*topic.name) + "-" + std::to_string(one.partition_index.value()));
      }
    }
    return out;
  }
  void start_with_topics() {
    start();
    ASSERT_EQ(create_topic("a", 2), errc::none);
    ASSERT_EQ(create_topic("b", 3), errc::none);
  }
};

TEST_F(DescribeTopicPartitionsTest, TellsAllByName) {
  start_with_topics();
  const auto reply = describe(100);
  EXPECT_THAT(partitions_of(reply.message), ElementsAre("a-0", "a-1", "b-0", "b-1", "b-2"));
  EXPECT_FALSE(reply.message.next_cursor);
}

TEST_F(DescribeTopicPartitionsTest, StopsAtTheLimitAndSaysWhereToGoOn) {
  start_with_topics();
  const auto reply = describe(3);
  EXPECT_THAT(partitions_of(reply.message), ElementsAre("a-0", "a-1", "b-0"));
  ASSERT_TRUE(reply.message.next_cursor);
  EXPECT_EQ(reply.message.next_cursor->topic_name, "b");
  EXPECT_EQ(reply.message.next_cursor->partition_index, partition_id(1));
}

TEST_F(DescribeTopicPartitionsTest, GoesOnFromTheCursor) {
  start_with_topics();
  EXPECT_THAT(partitions_of(describe(100, {{"b", 1}}).message), ElementsAre("b-1", "b-2"));
}

TEST_F(DescribeTopicPartitionsTest, GoesOnWithTheTopicAfterOneThatIsGone) {
  start_with_topics();
  EXPECT_THAT(partitions_of(describe(100, {{"aa", 7}}).message), ElementsAre("b-0", "b-1", "b-2"));
}

TEST_F(DescribeTopicPartitionsTest, SaysOfEachTopicWhetherItIsThere) {
  start_with_topics();
  const auto reply = describe(100, {}, {"b", "nothing"});
  ASSERT_EQ(reply.message.topics.size(), 2U);
  EXPECT_EQ(reply.message.topics[0].error_code, errc::none);
  EXPECT_EQ(reply.message.topics[1].error_code, errc::unknown_topic_or_partition);
}

class DescribeConfigsTest : public broker_fixture {
 protected:
  using config_result = protocol::describe_configs_response::describe_configs_result;
  static constexpr std::int8_t topic_type = 2;
  static constexpr std::int8_t broker_type = 4;
  static constexpr std::int8_t logger_type = 8;
  static constexpr std::int8_t metrics_type = 16;
  static constexpr std::int8_t group_type = 32;

  static std::vector<std::string> synonyms_of(
      const protocol::describe_configs_response::describe_configs_resource_result& config) {
    std::vector<std::string> out;
    for (const auto& one : config.synonyms) {
      out.push_back(std::string(one.name) + "=" + std::string(one.value.value_or("")) + "/" +
                    std::to_string(one.source));
    }
    return out;
  }

  test_client::reply<protocol::describe_configs_response> describe(std::int8_t type, std::string_view resource,
                                                                   std::vector<std::string_view> keys) {
    protocol::describe_configs_request request;
    auto& to = request.resources.emplace_back();
    to.resource_type = type;
    to.resource_name = resource;
    to.configuration_keys = std::move(keys);
    request.include_synonyms = true;
    request.include_documentation = true;
    return ask<protocol::describe_configs_response>(request, 4);
  }
  std::string root_level() {
    const auto reply = describe(logger_type, "1", {});
    const auto& result = reply.message.results.front();
    EXPECT_EQ(result.configs.size(), 1U) << result.error_message.value_or("");
    if (result.configs.empty()) return {};
    EXPECT_EQ(result.configs[0].name, "root");
    EXPECT_EQ(result.configs[0].config_source, 6);
    return std::string(result.configs[0].value.value_or(""));
  }
  /// What comes of one operation on a logger of broker `of`: the code, and the sentence.
  std::string alter_logger(std::string_view of, std::string_view logger, std::int8_t operation,
                           std::string_view level) {
    protocol::incremental_alter_configs_request request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = logger_type;
    resource.resource_name = of;
    resource.configs.push_back({.name = logger, .config_operation = operation, .value = level});
    const auto reply = ask<protocol::incremental_alter_configs_response>(request, 1);
    const auto& told = reply.message.responses.front();
    return std::string(name(told.error_code)) + ": " + std::string(told.error_message.value_or(""));
  }
};

TEST_F(DescribeConfigsTest, TellsATopicsValueAndWhereItComesFrom) {
  start("log.retention.hours=5\n");
  ASSERT_EQ(create_topic("orders", 1, {{"retention.ms", "77"}}), errc::none);
  const auto reply = describe(topic_type, "orders", {"retention.ms"});
  const auto& configs = reply.message.results.front().configs;
  ASSERT_EQ(configs.size(), 1U);
  EXPECT_EQ(configs[0].value, "77");
  EXPECT_EQ(configs[0].config_source, 1);
  EXPECT_FALSE(configs[0].documentation->empty());
  EXPECT_THAT(synonyms_of(configs[0]), ElementsAre("retention.ms=77/1"))
      << "hours are named only beside log.retention.ms";
}

TEST_F(DescribeConfigsTest, TellsABrokersLayers) {
  start("message.max.bytes=3000\n");
  ASSERT_EQ(set_broker_config("", "message.max.bytes", "4000"), errc::none);
  ASSERT_EQ(set_broker_config("1", "message.max.bytes", "5000"), errc::none);
  const auto reply = describe(broker_type, "1", {"message.max.bytes"});
  const auto& configs = reply.message.results.front().configs;
  ASSERT_EQ(configs.size(), 1U);
  EXPECT_EQ(configs[0].value, "5000");
  std::vector<std::string> synonyms;
  for (const auto& one : configs[0].synonyms) {
    synonyms.push_back(std::string(one.value.value_or("")) + "/" + std::to_string(one.source));
  }
  EXPECT_THAT(synonyms, ElementsAre("5000/2", "4000/3", "3000/4", "1048588/5"));
}

TEST_F(DescribeConfigsTest, TellsOfAllBrokersOnlyWhatIsSetForAll) {
  start();
  ASSERT_EQ(set_broker_config("", "message.max.bytes", "4000"), errc::none);
  const auto reply = describe(broker_type, "", {});
  std::map<std::string_view, std::string_view> told;
  for (const auto& one : reply.message.results.front().configs) {
    EXPECT_EQ(one.config_source, 3);
    told[one.name] = one.value.value_or("");
  }
  EXPECT_EQ(told["message.max.bytes"], "4000");
  EXPECT_FALSE(told.contains("log.dirs"));
}

TEST_F(DescribeConfigsTest, TellsAGroupsValueOverTheBrokers) {
  start("group.consumer.heartbeat.interval.ms=6000\n");
  ASSERT_EQ(set_config(group_type, "g", "consumer.session.timeout.ms", "50000"), errc::none);
  const auto reply = describe(
      group_type, "g", {"consumer.heartbeat.interval.ms", "consumer.session.timeout.ms", "share.isolation.level"});
  const auto& configs = reply.message.results.front().configs;
  ASSERT_EQ(configs.size(), 3U);
  EXPECT_EQ(configs[0].value, "6000");
  EXPECT_EQ(configs[0].config_source, 4);
  EXPECT_EQ(configs[1].value, "50000");
  EXPECT_EQ(configs[1].config_source, 8);
  EXPECT_THAT(synonyms_of(configs[1]),
              ElementsAre("consumer.session.timeout.ms=50000/8", "group.consumer.session.timeout.ms=45000/5"));
  EXPECT_THAT(synonyms_of(configs[2]), ElementsAre("share.isolation.level=read_uncommitted/5"));
}

TEST_F(DescribeConfigsTest, TellsASubscriptionToClientMetrics) {
  start();
  ASSERT_EQ(set_config(metrics_type, "m", "interval.ms", "1000"), errc::none);
  const auto reply = describe(metrics_type, "m", {});
  const auto& configs = reply.message.results.front().configs;
  ASSERT_EQ(configs.size(), 3U);
  EXPECT_THAT(synonyms_of(configs[0]), ElementsAre("interval.ms=1000/7"));
  EXPECT_EQ(configs[0].config_source, 7);
  EXPECT_EQ(configs[1].value, "");
  EXPECT_EQ(configs[1].config_source, 5);
}

TEST_F(DescribeConfigsTest, ChangesTheLogsLevelUntilTheBrokerEnds) {
  start();
  const std::string before = root_level();
  ASSERT_NE(before, "DEBUG");
  ASSERT_EQ(set_config(logger_type, "1", "root", "DEBUG"), errc::none);
  EXPECT_EQ(root_level(), "DEBUG");
  EXPECT_TRUE(node_->shard_of(1).log().on(base::log_level::debug));
  stop();
  start();
  EXPECT_EQ(root_level(), before);
}

TEST_F(DescribeConfigsTest, RefusesChangesOfLoggersInKafkasWords) {
  start();
  const std::string before = root_level();
  EXPECT_EQ(alter_logger("1", "kafka", 0, "DEBUG"), "INVALID_CONFIG: Logger kafka does not exist!");
  EXPECT_EQ(alter_logger("1", "root", 0, "debug"),
            "INVALID_CONFIG: Cannot set the log level of root to debug as it is not a supported log level. Valid log "
            "levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN");
  EXPECT_EQ(alter_logger("1", "root", 1, ""),
            "INVALID_REQUEST: Removing the log level of the root logger is not allowed");
  EXPECT_EQ(alter_logger("1", "root", 2, "DEBUG"),
            "INVALID_REQUEST: APPEND operation is not allowed for the BROKER_LOGGER resource");
  EXPECT_EQ(alter_logger("7", "root", 0, "DEBUG"), "INVALID_REQUEST: Unexpected node id. Expected 1, but received 7");
  EXPECT_EQ(root_level(), before);
  EXPECT_EQ(describe(logger_type, "7", {}).message.results.front().error_code, errc::invalid_request);
}

TEST_F(DescribeConfigsTest, ChangesALoggerAndATopicWithOneRequest) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  protocol::incremental_alter_configs_request request;
  request.resources.resize(2);
  request.resources[0].resource_type = logger_type;
  request.resources[0].resource_name = "1";
  request.resources[0].configs.push_back({.name = "root", .config_operation = 0, .value = "ERROR"});
  request.resources[1].resource_type = topic_type;
  request.resources[1].resource_name = "orders";
  request.resources[1].configs.push_back({.name = "retention.ms", .config_operation = 0, .value = "77"});
  const auto reply = ask<protocol::incremental_alter_configs_response>(request, 1);
  ASSERT_EQ(reply.message.responses.size(), 2U);
  for (const auto& one : reply.message.responses) EXPECT_EQ(one.error_code, errc::none) << one.resource_name;
  EXPECT_EQ(root_level(), "ERROR");
  EXPECT_EQ(describe(topic_type, "orders", {"retention.ms"}).message.results.front().configs.front().value, "77");
}

TEST_F(DescribeConfigsTest, ListsWhatHasProperties) {
  start();
  ASSERT_EQ(create_topic("orders", 1), errc::none);
  ASSERT_EQ(set_config(group_type, "g", "consumer.session.timeout.ms", "50000"), errc::none);
  ASSERT_EQ(set_config(metrics_type, "m", "interval.ms", "1000"), errc::none);
  const auto list = [&](std::vector<std::int8_t> types, std::int16_t version) {
    protocol::list_config_resources_request request;
    request.resource_types = std::move(types);
    std::set<std::string> out;
    const auto reply = ask<protocol::list_config_resources_response>(request, version);
    for (const auto& one : reply.message.config_resources) {
      out.insert(std::string(one.resource_name) + "/" + std::to_string(one.resource_type));
    }
    if (reply.message.error_code != errc::none) out.insert(std::string(name(reply.message.error_code)));
    return out;
  };
  EXPECT_THAT(list({}, 1), ElementsAre("1/4", "1/8", "g/32", "m/16", "orders/2"));
  EXPECT_THAT(list({group_type}, 1), ElementsAre("g/32"));
  EXPECT_THAT(list({}, 0), ElementsAre("m/16")) << "all that version 0 knows";
  EXPECT_THAT(list({99}, 1), ElementsAre(std::string(name(errc::unsupported_version))));
}

TEST_F(DescribeConfigsTest, KnowsNoOtherBrokerAndNoUnknownTopic) {
  start();
  EXPECT_EQ(describe(broker_type, "7", {}).message.results.front().error_code, errc::invalid_request);
  EXPECT_EQ(describe(topic_type, "nothing", {}).message.results.front().error_code, errc::unknown_topic_or_partition);
  EXPECT_EQ(describe(99, "x", {}).message.results.front().error_code, errc::invalid_request);
}

TEST_F(DescribeConfigsTest, RefusesToChangeWhatOnlyAStartCanChange) {
  start();
  EXPECT_EQ(set_broker_config("1", "log.dirs", "/elsewhere"), errc::invalid_request);
}

}  // namespace
}  // namespace moldau::broker
