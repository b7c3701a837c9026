#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/describe_quorum_request.hpp"
#include "core/wire/protocol/describe_quorum_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "server/broker/fetch_ahead.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/broker/tests/quorum_cluster.hpp"
#include "server/metadata/acls.hpp"

namespace moldau::broker {
namespace {
namespace access_tests {

using namespace std::chrono_literals;
using namespace wire::protocol;
using metadata::acl_operation;
using metadata::acl_permission;
using metadata::acl_resource;
using testing::quorum_cluster;
using testing::test_client;

constexpr std::string_view with_authorizer =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";
constexpr std::string_view open_by_default = "allow.everyone.if.no.acl.found=true\n";

/// For the clients of these tests, which don't authenticate.
create_acls_request acl_for(acl_resource resource, std::string_view name, acl_operation operation,
                            acl_permission permission = acl_permission::allow, std::string_view host = "*") {
  return {.creations = {{.resource_type = std::to_underlying(resource),
                         .resource_name = name,
                         .resource_pattern_type = std::to_underlying(metadata::acl_pattern::literal),
                         .principal = anonymous_principal,
                         .host = host,
                         .operation = std::to_underlying(operation),
                         .permission_type = std::to_underlying(permission)}}};
}

class AccessTest : public testing::broker_fixture {
 protected:
  /// Every resource is open until it has an ACL.
  void start_open(std::string_view more = {}) { start(fmt::format("{}{}{}", with_authorizer, open_by_default, more)); }
  void add(const create_acls_request& acl) {
    ASSERT_EQ(ask<create_acls_response>(acl, 3).message.results.at(0).error_code, errc::none);
  }
  errc set_quota(std::string_view key, double value) {
    alter_client_quotas_request change;
    change.entries.push_back({.entity = {{.entity_type = "user", .entity_name = "ANONYMOUS"}},
                              .ops = {{.key = key, .value = value, .remove = value < 0}}});
    return ask<alter_client_quotas_response>(change, 1).message.entries.at(0).error_code;
  }
  static fetch_request fetch_of(std::string_view topic, offset from = offset(0)) {
    fetch_request out;
    out.topics.push_back({.topic = topic, .partitions = {{.fetch_offset = from, .partition_max_bytes = 1 << 20}}});
    return out;
  }
  /// Over one connection that stays open.
  template <typename Response, typename Request>
  test_client::reply<Response> ask_again(const Request& message, std::int16_t version) {
    if (!kept_) kept_.emplace(on_client(test_client::connect(client_.core(), {"broker", 9092})).value());
    return on_client(kept_->call<Response>(message, version)).value();
  }
  rt::time_point now() { return client_.core().now(); }

 private:
  std::optional<test_client> kept_;
};

TEST_F(AccessTest, ARevokedPermissionEndsReadsInAnOpenFetchSession) {
  start_open();
  ASSERT_EQ(create_topic("orders"), errc::none);
  ASSERT_EQ(produce_values("orders", {"a"}).error, errc::none);
  fetch_request first = fetch_of("orders");
  first.session_epoch = 0;
  const auto before = ask_again<fetch_response>(first, 12);
  ASSERT_FALSE(before.message.responses.at(0).partitions.at(0).records.bytes().empty());
  add(acl_for(acl_resource::topic, "orders", acl_operation::write));
  const auto after =
      ask_again<fetch_response>(fetch_request{.session_id = before.message.session_id, .session_epoch = 1}, 12);
  const auto& partition = after.message.responses.at(0).partitions.at(0);
  EXPECT_EQ(partition.error_code, errc::topic_authorization_failed);
  EXPECT_TRUE(partition.records.bytes().empty());
  EXPECT_EQ(partition.high_watermark, no_offset);
  EXPECT_TRUE(world_.logs().contains("broker", R"(denied Read on Topic "orders" to "User:ANONYMOUS" at 10.0.0.)"));
}

TEST_F(AccessTest, AclsThatCouldNeverMatchAreRefused) {
  start_open();
  const auto outcome = [&](std::string_view principal, std::string_view host, std::string_view topic,
                           acl_operation operation = acl_operation::read) {
    create_acls_request acl = acl_for(acl_resource::topic, topic, operation, acl_permission::deny, host);
    acl.creations.front().principal = principal;
    return ask<create_acls_response>(acl, 3).message.results.at(0).error_code;
  };
  for (const char* principal : {"system:serviceaccount:shop:till", "user:ann", "Group:staff", "User:"}) {
    EXPECT_EQ(outcome(principal, "*", "t"), errc::invalid_request) << principal;
  }
  for (const char* host : {"", "db.example", "10.0.0.*", "10.0.0", "[::1]", "::ffff:10.0.0.7"}) {
    EXPECT_EQ(outcome("User:ann", host, "t"), errc::invalid_request) << host;
  }
  EXPECT_EQ(outcome("User:ann", "10.0.0.0/8", "t"), errc::unsupported_version);
  for (const char* topic : {"logs-*", "a,b"}) EXPECT_EQ(outcome("User:ann", "*", topic), errc::invalid_request);
  EXPECT_EQ(outcome("User:ann", "*", "t", acl_operation::cluster_action), errc::invalid_request);
  for (const char* host : {"*", "10.0.0.7", "::1", "fe80::1%eth0"}) {
    EXPECT_EQ(outcome("User:system:serviceaccount:shop:till", host, "*"), errc::none) << host;
  }
}

TEST_F(AccessTest, AnAclThatAllowsAHostNameIsStoredWithAWarningAndAllowsNothing) {
  start_open();
  ASSERT_EQ(create_topic("orders"), errc::none);
  add(acl_for(acl_resource::topic, "orders", acl_operation::all, acl_permission::allow, "client"));
  EXPECT_TRUE(world_.logs().contains("broker", R"(on the host "client" allows nothing)"));
  EXPECT_EQ(produce_values("orders", {"a"}).error, errc::topic_authorization_failed);
}

TEST_F(AccessTest, AFollowersFetchNeedsClusterAction) {
  start_open();
  ASSERT_EQ(create_topic("orders"), errc::none);
  add(acl_for(acl_resource::cluster, "kafka-cluster", acl_operation::alter));
  fetch_request as_follower = fetch_of("orders");
  as_follower.replica_id = broker_id(2);
  EXPECT_EQ(ask<fetch_response>(as_follower, 12).message.responses.at(0).partitions.at(0).error_code,
            errc::topic_authorization_failed);
  EXPECT_EQ(ask<fetch_response>(as_follower, 12, 9093).message.error_code, errc::cluster_authorization_failed);
}

TEST_F(AccessTest, AFollowersSyncReportNeedsClusterAction) {
  start_open();
  const auto field = sync_report{.wants_response = true, .partitions = {}}.encode();
  fetch_request request;
  request.replica_state.replica_id = broker_id(2);
  request.unknown_tags.push_back({.tag = sync_report_tag, .data = field});
  EXPECT_FALSE(is_closed_by(request, 15));
  add(acl_for(acl_resource::cluster, "kafka-cluster", acl_operation::alter));
  EXPECT_TRUE(is_closed_by(request, 15));
}

TEST_F(AccessTest, AutoCreationNeedsCreate) {
  start_open();
  add(acl_for(acl_resource::topic, "wanted", acl_operation::write));
  add(acl_for(acl_resource::cluster, "kafka-cluster", acl_operation::alter));
  metadata_request asked;
  asked.topics->push_back({.name = "wanted"});
  EXPECT_EQ(ask<metadata_response>(asked, 12).message.topics.at(0).error_code, errc::topic_authorization_failed);
  EXPECT_EQ(node_->view().image->find_topic("wanted"), nullptr);
  add(acl_for(acl_resource::topic, "wanted", acl_operation::create));
  EXPECT_EQ(ask<metadata_response>(asked, 12).message.topics.at(0).error_code, errc::none);
}

TEST_F(AccessTest, AclsHoldFromTheFirstRequestAfterARestart) {
  constexpr std::string_view snapshots = "metadata.log.max.record.bytes.between.snapshots=1\n";
  start_open(snapshots);
  ASSERT_EQ(create_topic("orders"), errc::none);
  add(acl_for(acl_resource::topic, "orders", acl_operation::write, acl_permission::deny));
  world_.run_for(2s);
  stop();
  start_open(snapshots);
  EXPECT_EQ(produce_values("orders", {"a"}).error, errc::topic_authorization_failed);
}

TEST_F(AccessTest, AProducerAboveItsQuotaIsMuted) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  ASSERT_EQ(set_quota("producer_byte_rate", 1'000), errc::none);
  const std::string value(5'000, 'x');
  const shared_bytes batch = testing::batch_of({value}, client_.core().wall_ms());
  const auto send = [&] {
    return ask_again<produce_response>(produce_request("orders", batch), 9).message.throttle_time_ms;
  };
  const rt::time_point begun = now();
  EXPECT_EQ(send(), 0) << "within the burst";
  // This client ignores the throttle time. 51 kB, less 10 kB of burst and the last request, take 36 seconds.
  for (int i = 0; i < 9; ++i) EXPECT_GT(send(), 0);
  EXPECT_GT(now() - begun, 35s);
  EXPECT_LT(now() - begun, 38s);
  ASSERT_EQ(set_quota("producer_byte_rate", -1), errc::none);
  EXPECT_EQ(send(), 0);
}

TEST_F(AccessTest, AConsumerCannotEvadeItsQuotaByReconnecting) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  const std::string value(4'000, 'x');
  for (int i = 0; i < 10; ++i) ASSERT_EQ(produce_values("orders", {value}).error, errc::none);
  ASSERT_EQ(set_quota("consumer_byte_rate", 1'000), errc::none);
  std::size_t total = 0;
  std::int32_t throttle_ms = 0;
  for (int i = 0; i < 10; ++i) {
    const auto got = ask<fetch_response>(fetch_of("orders"), 12);
    const std::size_t bytes = got.message.responses.at(0).partitions.at(0).records.bytes().size();
    EXPECT_LE(bytes, 10'000U) << "one burst";
    total += bytes;
    throttle_ms = got.message.throttle_time_ms;
  }
  EXPECT_GT(total, 10'000U);
  EXPECT_LE(total, 30'000U);
  EXPECT_GT(throttle_ms, 10'000);
}

TEST_F(AccessTest, UnknownQuotasAndBadByteRatesAreRefused) {
  start();
  EXPECT_EQ(set_quota("request_rate", 50), errc::invalid_request);
  EXPECT_EQ(set_quota("producer_byte_rate", 0), errc::invalid_request);
  EXPECT_EQ(set_quota("producer_byte_rate", 1.5), errc::invalid_request);
  EXPECT_TRUE(node_->view().image->client_quotas->empty());
}

TEST(ClusterAccess, TheControllerAuthorizesTheClientOfAForwardedRequest) {
  quorum_cluster cluster(fmt::format("controller.quorum.voters=1@node1:9093\n{}{}", with_authorizer, open_by_default));
  cluster.launch(1);
  cluster.launch(4, quorum_cluster::broker_only(4));
  ASSERT_TRUE(cluster.serve({1, 4}));
  // The simulator numbers its hosts in the order of their creation.
  constexpr std::string_view client_address = "10.0.0.1";
  constexpr std::string_view broker_address = "10.0.0.5";
  create_acls_request acls;
  for (const auto& one :
       {acl_for(acl_resource::cluster, "kafka-cluster", acl_operation::all, acl_permission::allow, broker_address),
        acl_for(acl_resource::topic, "locked", acl_operation::all, acl_permission::allow, broker_address),
        acl_for(acl_resource::topic, "open", acl_operation::all, acl_permission::allow, client_address)}) {
    acls.creations.push_back(one.creations.front());
  }
  ASSERT_EQ(cluster.ask<create_acls_response>(4, acls, 3).value().message.results.at(0).error_code, errc::none);
  EXPECT_EQ(cluster.create_topic(4, "locked"), errc::topic_authorization_failed);
  EXPECT_EQ(cluster.create_topic(4, "open"), errc::none);
  EXPECT_TRUE(cluster.said(1, R"(denied Create on Topic "locked")"));
}

TEST(ClusterAccess, AQuorumFormsOnlyOfSuperUsersAndSaysSo) {
  quorum_cluster cluster(fmt::format("{}{}{}", quorum_cluster::three_voters, with_authorizer, open_by_default));
  for (const int id : {1, 2, 3}) cluster.launch(id);
  ASSERT_TRUE(cluster.await([&] { return cluster.said(1, "serves only super.users on early.start.listeners"); }));
  EXPECT_FALSE(cluster.ask<describe_quorum_response>(1, describe_quorum_request{}, 2, 9093));
  for (const int id : {1, 2, 3}) cluster.kill(id);
  cluster.common += "super.users=User:ANONYMOUS\n";
  ASSERT_TRUE(cluster.start());
  for (const int id : {1, 2, 3}) EXPECT_EQ(cluster.create_topic(id, fmt::format("t{}", id)), errc::none);
}

TEST(ClusterAccess, AStandbyControllerUsesNoAclsBeforeItHasCaughtUp) {
  // One batch a fetch, so that catching up takes many steps.
  quorum_cluster cluster(fmt::format("{}{}super.users=User:ANONYMOUS\ncontroller.quorum.fetch.max.bytes=1\n",
                                     quorum_cluster::three_voters, with_authorizer));
  const auto launch = [&](int id) {
    cluster.launch(
        id,
        fmt::format(
            "process.roles=controller\nlisteners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://node{}:9093\n",
            id));
  };
  for (const int id : {1, 2, 3}) launch(id);
  ASSERT_TRUE(cluster.serve({1, 2, 3}));
  ASSERT_TRUE(cluster.await([&] { return cluster.leader() != 0; }));
  const int active = cluster.leader();
  const int standby = active % 3 + 1;
  cluster.world.run_for(2s);
  cluster.kill(standby);
  constexpr std::size_t count = 20;
  for (std::size_t i = 0; i < count; ++i) {
    const std::string topic = fmt::format("t{}", i);
    const auto made =
        cluster.ask<create_acls_response>(active, acl_for(acl_resource::topic, topic, acl_operation::read), 3, 9093);
    ASSERT_EQ(made.value().message.results.at(0).error_code, errc::none);
  }
  launch(standby);
  const auto& restarted = cluster.at(standby);
  ASSERT_TRUE(cluster.await([&] { return restarted.running != nullptr && restarted.running->are_acls_loaded(); }));
  EXPECT_EQ(restarted.running->view().image->acls->size(), count);
}

}  // namespace access_tests
}  // namespace
}  // namespace moldau::broker
