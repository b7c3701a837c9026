#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <string_view>

#include "core/security/sasl/scram_keys.hpp"
#include "core/wire/protocol/alter_configs_request.hpp"
#include "core/wire/protocol/alter_configs_response.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/broker/tests/quorum_cluster.hpp"
#include "server/metadata/image.hpp"
#include "testing/certificates/certificates.hpp"

namespace moldau::broker::testing {
namespace {

namespace sasl = security::sasl;
using namespace std::chrono_literals;
using moldau::testing::identity;
using ::testing::HasSubstr;

/// Three nodes that replicate over TLS with certificates, and whose quorum uses TLS and SCRAM.
class SecuredClusterTest : public ::testing::Test {
 protected:
  void launch(int id, std::string_view password = "node-secret", std::string_view more = {}) {
    const identity own = moldau::testing::issue(
        authority, {.subject = {{"CN", "node"}}, .alternative_names = fmt::format("DNS:node{}", id)});
    cluster.at(id).machine->disk().put("/key.pem", as_bytes(own.key + own.certificate));
    cluster.at(id).machine->disk().put("/ca.pem", as_bytes(authority.certificate));
    cluster.launch(
        id, fmt::format(
                "listeners=PLAINTEXT://:9092,CONTROLLER://:9093,IN://:9094\n"
                "advertised.listeners=IN://node{0}:9094,CONTROLLER://node{0}:9093\ninter.broker.listener.name=IN\n"
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL,IN:SASL_SSL\n"
                "ssl.keystore.location=/key.pem\nssl.truststore.location=/"
                "ca.pem\nlistener.name.in.ssl.client.auth=required\n"
                "sasl.enabled.mechanisms=SCRAM-SHA-256\nconnections.max.reauth.ms=20000\n"
                "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\nsasl.mechanism.controller.protocol=SCRAM-SHA-256\n"
                "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=node "
                "password={1};\nmoldau.initial.user=node\nmoldau.initial.password=node-secret\n"
                "replica.lag.time.max.ms=5000\n{2}",
                id, password, more));
  }
  static std::string scram_entry(std::string_view user, std::string_view password) {
    return fmt::format("org.apache.kafka.common.security.scram.ScramLoginModule required username={} password={};",
                       user, password);
  }
  /// Gives a node another login on both listeners. These return the error message.
  std::string set_login(int id, std::string_view user, std::string_view password) {
    const std::string entry = scram_entry(user, password);
    const std::string name = std::to_string(id);
    protocol::alter_configs_request request;
    request.resources.push_back({.resource_type = 4,
                                 .resource_name = name,
                                 .configs = {{"listener.name.controller.scram-sha-256.sasl.jaas.config", entry},
                                             {"listener.name.in.scram-sha-256.sasl.jaas.config", entry}}});
    const auto got = cluster.ask<protocol::alter_configs_response>(id, request, 2).value();
    cluster.world.run_for(3s);
    return std::string(got.message.responses.at(0).error_message.value_or(""));
  }
  /// A null password deletes the user.
  std::string set_user(int through, std::string_view user, const char* password) {
    const std::string salted = sasl::salt_password(sasl::mechanism::scram_sha_256, password ? password : "", "s", 4096);
    protocol::alter_user_scram_credentials_request request;
    if (password == nullptr) {
      request.deletions.push_back({.name = user, .mechanism = 1});
    } else {
      request.upsertions.push_back({user, 1, 4096, as_bytes("s"), as_bytes(salted)});
    }
    const auto got = cluster.ask<protocol::alter_user_scram_credentials_response>(through, request, 0).value();
    cluster.world.run_for(1s);
    return std::string(got.message.results.at(0).error_message.value_or(""));
  }
  std::size_t in_sync(int as_seen_by) {
    const auto* found = cluster.at(as_seen_by).running->view().image->find_partition("t", partition_id(0));
    return found == nullptr ? 0 : found->isr.size();
  }
  errc produce_to_leader(int as_seen_by) {
    const shared_bytes batch = batch_of({"value"}, 1);
    const auto leader = cluster.at(as_seen_by).running->view().image->find_partition("t", partition_id(0))->leader;
    const auto got =
        cluster.ask<protocol::produce_response>(leader.value(), broker_fixture::produce_request("t", batch), 9);
    return got ? broker_fixture::outcome_of(got->message).error : got.error().code;
  }

  const identity authority = moldau::testing::make_authority();
  quorum_cluster cluster;
};

TEST_F(SecuredClusterTest, ABrokerRefusesAnotherBrokersUntestedStore) {
  for (const int id : {1, 2, 3}) launch(id);
  ASSERT_TRUE(cluster.serve({1, 2, 3}));
  cluster.world.run_for(5s);
  protocol::alter_configs_request request;
  request.resources.push_back({.resource_type = 4,
                               .resource_name = "2",
                               .configs = {{"listener.name.in.ssl.truststore.location", "/missing.pem"}}});
  const auto got = cluster.ask<protocol::alter_configs_response>(1, request, 2).value();
  EXPECT_THAT(std::string(got.message.responses.at(0).error_message.value_or("")), HasSubstr("Only broker 2 can test"));
  request.resources.front().configs.clear();
  EXPECT_EQ(cluster.ask<protocol::alter_configs_response>(1, request, 2).value().message.responses.at(0).error_code,
            errc::none);
}

TEST_F(SecuredClusterTest, RefusesAChangeThatWouldLockTheNodeOut) {
  for (const int id : {1, 2, 3}) launch(id);
  ASSERT_TRUE(cluster.serve({1, 2, 3}));
  cluster.world.run_for(5s);
  const std::string other = moldau::testing::make_authority("Other").certificate;
  cluster.at(1).machine->disk().put("/other.pem", as_bytes(other));
  cluster.at(1).machine->disk().put("/both.pem", as_bytes(other + authority.certificate));
  const auto refusal_of = [&](std::string_view name, std::string_view value) {
    protocol::alter_configs_request request;
    request.resources.push_back({.resource_type = 4, .resource_name = "1", .configs = {{name, value}}});
    const auto got = cluster.ask<protocol::alter_configs_response>(1, request, 2).value();
    return std::string(got.message.responses.at(0).error_message.value_or(""));
  };
  EXPECT_THAT(refusal_of("listener.name.in.ssl.truststore.location", "/other.pem"),
              HasSubstr("lock this node out of the listener IN: the TLS handshake would fail"));
  EXPECT_THAT(refusal_of("listener.name.controller.ssl.truststore.location", "/other.pem"),
              HasSubstr("lock this node out of the listener CONTROLLER"));
  EXPECT_THAT(refusal_of("listener.name.in.scram-sha-256.sasl.jaas.config",
                         "org.apache.kafka.common.security.scram.ScramLoginModule required username=node password=x;"),
              HasSubstr("the user node or its password would be unknown"));
  EXPECT_EQ(refusal_of("listener.name.in.ssl.truststore.location", "/both.pem"), "");
}

TEST_F(SecuredClusterTest, KeepsTheScramUsersOfItsNodes) {
  for (const int id : {1, 2, 3}) launch(id);
  ASSERT_TRUE(cluster.serve({1, 2, 3}));
  EXPECT_THAT(set_user(2, "node", nullptr), HasSubstr("Node 2 logs in as node"));
  EXPECT_THAT(set_user(2, "node", "other"), HasSubstr("Node 2 logs in as node"));
  EXPECT_EQ(set_user(2, "node", "node-secret"), "");

  for (const char* user : {"four", "next"}) ASSERT_EQ(set_user(1, user, "x"), "");
  launch(4, "",
         "process.roles=broker\nlisteners=PLAINTEXT://:9092,IN://:9094\nadvertised.listeners=IN://node4:9094\n"
         "sasl.jaas.config=" +
             scram_entry("four", "x"));
  ASSERT_TRUE(cluster.serve({4}));
  cluster.world.run_for(1s);
  EXPECT_THAT(set_user(1, "four", nullptr), HasSubstr("Node 4 logs in as four"));
  EXPECT_THAT(set_user(1, "four", "y"), HasSubstr("only that node can test it"));
  EXPECT_EQ(set_user(4, "four", "x"), "");
  EXPECT_THAT(set_login(4, "next", "typo"), HasSubstr("lock this node out of the listener CONTROLLER: a login at"));
  ASSERT_EQ(set_login(4, "next", "x"), "");
  EXPECT_EQ(set_user(1, "four", nullptr), "");
  cluster.kill(4);
  cluster.world.run_for(20s);
  EXPECT_THAT(set_user(1, "next", nullptr), HasSubstr("or unregister it"));
}

TEST_F(SecuredClusterTest, ANodeRestartsWithTheLoginThatWasSetAtRunTime) {
  for (const int id : {1, 2, 3}) launch(id);
  ASSERT_TRUE(cluster.serve({1, 2, 3}));
  ASSERT_EQ(set_user(1, "next", "x"), "");
  EXPECT_THAT(set_login(1, "node", "other"), HasSubstr("lock the other nodes out of the listener CONTROLLER"));
  for (const int id : {1, 2, 3}) ASSERT_EQ(set_login(id, "next", "x"), "");
  ASSERT_EQ(set_user(1, "node", nullptr), "");
  cluster.kill(3);
  launch(3);
  EXPECT_TRUE(cluster.serve({3}));
  EXPECT_FALSE(cluster.said(3, "Invalid username or password"));
}

TEST_F(SecuredClusterTest, ReplicatesRenewsSessionsAndRestartsAsAWhole) {
  for (const int id : {1, 2, 3}) launch(id);
  ASSERT_TRUE(cluster.serve({1, 2, 3}));
  cluster.world.run_for(5s);
  protocol::create_topics_request request;
  request.timeout_ms = 10'000;
  request.topics.push_back({.name = "t", .num_partitions = 1, .replication_factor = 3});
  ASSERT_EQ(
      cluster.ask<protocol::create_topics_response>(cluster.leader() % 3 + 1, request, 7)->message.topics[0].error_code,
      errc::none);
  cluster.world.run_for(65s);
  EXPECT_EQ(produce_to_leader(1), errc::none);
  EXPECT_EQ(in_sync(1), 3U);
  for (const auto& registered : cluster.at(1).running->view().image->find_broker(broker_id(2))->listeners) {
    EXPECT_EQ(registered.security_protocol, registered.name == "IN" ? 3 : 0);
  }
  for (const int id : {1, 2, 3}) {
    EXPECT_FALSE(cluster.said(id, "failed authentication") || cluster.said(id, "session had expired")) << id;
    cluster.kill(id);
  }

  for (const int id : {1, 2}) launch(id);
  launch(3, "outdated");
  ASSERT_TRUE(cluster.serve({1, 2}));
  EXPECT_TRUE(cluster.await([&] { return cluster.said(3, "Invalid username or password"); }, 40s));
  EXPECT_FALSE(cluster.at(3).serves);
  cluster.kill(3);
  launch(3);
  ASSERT_TRUE(cluster.serve({3}));
  EXPECT_TRUE(cluster.await([&] { return in_sync(1) == 3; }));
}

}  // namespace
}  // namespace moldau::broker::testing
