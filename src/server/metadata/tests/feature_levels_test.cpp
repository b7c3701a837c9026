// The feature levels of Kafka 4.4: raising them, and the requests that they allow.
#include <gmock/gmock.h>

#include "cluster.hpp"
#include "core/wire/protocol/controller_registration_request.hpp"
#include "core/wire/protocol/controller_registration_response.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/unregister_controller_request.hpp"
#include "core/wire/protocol/unregister_controller_response.hpp"
#include "core/wire/protocol/update_features_request.hpp"
#include "core/wire/protocol/update_features_response.hpp"
#include "server/metadata/address_range.hpp"
#include "server/metadata/loader.hpp"
#include "server/raft/snapshot.hpp"

namespace moldau::metadata {
namespace {

class FeatureLevels : public cluster {
 protected:
  /// Returns the error message.
  std::string set_level(std::string_view feature, std::int16_t level) {
    wire::protocol::update_features_request request;
    const std::int8_t type = level < controller_->latest().feature_level(feature) ? 2 : 1;
    request.feature_updates.push_back({.feature = feature, .max_version_level = level, .upgrade_type = type});
    return std::string(append(controller_->update_features(request, 2, 0, arena_)).response.error_message.value_or(""));
  }
  void add_controller(std::int32_t id) {
    wire::protocol::controller_registration_request request{.controller_id = broker_id(id)};
    request.features.push_back({.name = "metadata.version", .min_supported_version = 7, .max_supported_version = 33});
    ASSERT_EQ(append(controller_->register_controller(request, 0, arena_)).response.error_code, errc::none);
  }
  errc unregister(std::int32_t id) {
    return append(controller_->unregister_controller({.controller_id = broker_id(id)}, 0, arena_)).response.error_code;
  }
  errc allow_host(std::string_view host) {
    wire::protocol::create_acls_request request;
    request.creations.push_back({2, "t", 3, "User:ann", host, 3, 3});
    return append(controller_->create_acls(request, 0, arena_)).response.results.at(0).error_code;
  }
};

TEST_F(FeatureLevels, ANewClusterAdmitsABrokerOfKafka43WhichThenHoldsTheLevels) {
  auto older = registration(2);
  for (auto& feature : older.features) {
    if (feature.name == "metadata.version") feature.max_supported_version = 30;
    if (feature.name == "share.version") feature.max_supported_version = 1;
  }
  ASSERT_EQ(append(controller_->register_broker(older, 0)).response.error_code, errc::none);
  EXPECT_THAT(set_level("metadata.version", 33), testing::HasSubstr("Broker 2 only supports versions 7-30"));
  EXPECT_THAT(set_level("share.version", 2), testing::HasSubstr("Broker 2 only supports versions 0-1"));
}

TEST_F(FeatureLevels, OnlyTheLevelWithoutNewMetadataCanBeLoweredAgain) {
  EXPECT_EQ(set_level("metadata.version", 31), "");
  EXPECT_EQ(set_level("metadata.version", 30), "");
  for (const std::int16_t level : {std::int16_t{32}, std::int16_t{33}}) {
    EXPECT_EQ(set_level("metadata.version", level), "");
    EXPECT_THAT(set_level("metadata.version", static_cast<std::int16_t>(level - 1)),
                testing::HasSubstr("might delete"));
  }
  EXPECT_THAT(set_level("metadata.version", 34), testing::HasSubstr("only supports versions 7-33"));
}

TEST_F(FeatureLevels, AControllerOutsideTheQuorumCanBeUnregisteredFromLevel33) {
  is_voter_ = [](broker_id id) { return id.value() <= 2; };
  start({});
  for (const std::int32_t id : {1, 2, 3}) add_controller(id);
  EXPECT_EQ(unregister(3), errc::unsupported_version);
  ASSERT_EQ(set_level("metadata.version", 33), "");
  EXPECT_EQ(unregister(1), errc::invalid_request);
  EXPECT_EQ(unregister(2), errc::invalid_request);
  EXPECT_EQ(unregister(3), errc::none);
  EXPECT_FALSE(controller_->latest().controllers->contains(broker_id(3)));
  EXPECT_EQ(unregister(3), errc{136});
}

TEST_F(FeatureLevels, AclsTakeAddressRangesFromLevel32) {
  EXPECT_EQ(allow_host("10.0.0.0/8"), errc::unsupported_version);
  ASSERT_EQ(set_level("metadata.version", 32), "");
  for (const char* host : {"10.0.0.0/8", "0.0.0.0/0", "2001:db8::/32"}) EXPECT_EQ(allow_host(host), errc::none) << host;
  for (const char* host : {"10.0.0.0/33", "10.0.0/8", "10.0.0.256/8", "10.0.0.0/", "/8", "10.0.0.0/8/8", "::/129",
                           "db.example/8", "::ffff:10.0.0.0/104", "10.0.0.0/-1"}) {
    EXPECT_EQ(allow_host(host), errc::invalid_request) << host;
  }
}

TEST_F(FeatureLevels, ARunningBrokerThatRegistersOtherListenersKeepsItsState) {
  add_broker(2);
  const wire::protocol::broker_heartbeat_request cordon{
      .broker_id = broker_id(2),
      .broker_epoch = controller_->latest().find_broker(broker_id(2))->epoch,
      .cordoned_log_dirs = registration(2).log_dirs};
  append(controller_->heartbeat(cordon, 0, arena_));
  broker_registration expected = *controller_->latest().find_broker(broker_id(2));
  ASSERT_TRUE(expected.cordoned_directories);
  auto again = registration(2);
  again.listeners.push_back({.name = "NEW", .host = "h", .port = 1});
  expected.listeners.push_back({.name = "NEW", .host = "h", .port = 1});
  append(controller_->register_broker(again, 0));
  EXPECT_EQ(*controller_->latest().find_broker(broker_id(2)), expected);
}

TEST(AddressRange, ContainsTheAddressesWithItsPrefix) {
  const auto contains = [](std::string_view range, std::string_view address) {
    return address_range::parse(range).value().contains(address);
  };
  EXPECT_TRUE(contains("10.1.2.3/23", "10.1.2.0"));
  EXPECT_TRUE(contains("010.1.2.3/23", "10.1.3.255"));
  EXPECT_FALSE(contains("10.1.2.3/23", "10.1.4.0"));
  EXPECT_FALSE(contains("10.1.2.3/32", "10.1.2.2"));
  EXPECT_TRUE(contains("0.0.0.0/0", "200.0.0.1"));
  EXPECT_FALSE(contains("0.0.0.0/0", "0:0:0:0:0:0:0:1"));
  EXPECT_FALSE(contains("::/0", "10.0.0.1"));
  EXPECT_TRUE(contains("2001:db8::/33", "2001:db8:7fff:0:0:0:0:1"));
  EXPECT_FALSE(contains("2001:db8::/33", "2001:db8:8000:0:0:0:0:1"));
}

TEST(BootstrapSnapshot, HoldsRecordsThatAreNotCommittedYet) {
  raft::snapshot_writer writer({.id = raft::bootstrap_snapshot_id}, 0);
  writer.append(default_bootstrap_records());
  std::string file;
  for (const shared_bytes& part : writer.finish()) file += as_text(part);
  loader first;
  ASSERT_TRUE(first.load_snapshot(raft::bootstrap_snapshot_id, as_bytes(file)));
  EXPECT_EQ(first.publish().value().image->metadata_version(), 0);
}

}  // namespace
}  // namespace moldau::metadata
