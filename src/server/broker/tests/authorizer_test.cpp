#include "server/broker/access/authorizer.hpp"

#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/broker/access/client_address.hpp"
#include "server/broker/access/client_quotas.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::broker {
namespace {
namespace authorizer_tests {

using namespace std::chrono_literals;
using metadata::acl_operation;
using metadata::acl_pattern;
using metadata::acl_permission;
using enum metadata::acl_operation;

struct topic_acl {
  std::string name;
  acl_operation operation = read;
  acl_permission permission = acl_permission::allow;
  acl_pattern pattern = acl_pattern::literal;
  std::string principal = "User:alice";
  std::string host = "*";
};

class rule_set {
 public:
  rule_set(std::initializer_list<topic_acl> acls, config::access_settings settings = {},
           std::int16_t metadata_version = 30) {
    metadata::image image;
    image.features.edit()["metadata.version"] = metadata_version;
    std::array<std::byte, 16> id{};
    for (const topic_acl& one : acls) {
      id[0] = static_cast<std::byte>(image.acls->size() + 1);
      image.acls.edit()[uuid(id)] = {.resource_type = std::to_underlying(metadata::acl_resource::topic),
                                     .resource_name = one.name,
                                     .pattern_type = std::to_underlying(one.pattern),
                                     .principal = one.principal,
                                     .host = one.host,
                                     .operation = std::to_underlying(one.operation),
                                     .permission = std::to_underlying(one.permission)};
    }
    image.seal();
    rules_ = std::make_unique<authorizer>(std::move(settings), image);
  }

  [[nodiscard]] bool allows(acl_operation operation, std::string_view topic, std::string_view principal = "User:alice",
                            std::string_view address = "10.0.0.1") const {
    return rules_->decide({principal, address, operation, metadata::acl_resource::topic, topic}).allowed;
  }
  [[nodiscard]] bool allows_any(acl_operation operation) const {
    return rules_->allows_any({"User:alice", "10.0.0.1", operation, metadata::acl_resource::topic, {}});
  }

 private:
  std::unique_ptr<authorizer> rules_;
};

constexpr auto denied = acl_permission::deny;
constexpr auto allowed = acl_permission::allow;
constexpr auto prefix = acl_pattern::prefixed;

TEST(Authorizer, ARangeOfAddressesAlwaysDeniesButAllowsOnlyFromLevel32) {
  const std::initializer_list<topic_acl> acls{{.name = "ranged", .host = "10.0.0.0/24"},
                                              {.name = "open"},
                                              {.name = "open", .permission = denied, .host = "10.0.0.0/24"}};
  for (const std::int16_t level : {std::int16_t{31}, std::int16_t{32}}) {
    const rule_set rules(acls, {}, level);
    EXPECT_EQ(rules.allows(read, "ranged", "User:alice", "10.0.0.255"), level == 32);
    EXPECT_FALSE(rules.allows(read, "ranged", "User:alice", "10.0.1.0"));
    EXPECT_FALSE(rules.allows(read, "open", "User:alice", "10.0.0.255"));
    EXPECT_TRUE(rules.allows(read, "open", "User:alice", "10.0.1.0"));
  }
}

TEST(Authorizer, MatchesNamesPrefixesAndTheWildcard) {
  const rule_set rules{{"orders"}, {"logs-", read, allowed, prefix}, {"*", write}, {"*", alter, allowed, prefix}};
  EXPECT_TRUE(rules.allows(read, "orders"));
  EXPECT_FALSE(rules.allows(read, "orders2"));
  EXPECT_FALSE(rules.allows(read, "orders", "User:bob"));
  EXPECT_TRUE(rules.allows(read, "logs-"));
  EXPECT_TRUE(rules.allows(read, "logs-web"));
  EXPECT_FALSE(rules.allows(read, "logs"));
  EXPECT_TRUE(rules.allows(write, "anything"));
  EXPECT_FALSE(rules.allows(alter, "anything")) << "a prefix * is no wildcard";
}

TEST(Authorizer, DenyWinsOverAllowExceptForSuperUsers) {
  const rule_set rules({{"orders", all}, {"ord", write, denied, prefix, "User:*"}}, {.super_users = {"User:root"}});
  EXPECT_TRUE(rules.allows(read, "orders"));
  EXPECT_FALSE(rules.allows(write, "orders"));
  EXPECT_TRUE(rules.allows(write, "orders", "User:root"));
}

TEST(Authorizer, OnlyAllowingImpliesDescribe) {
  const rule_set rules{{"r", read},          {"w", write},    {"d", acl_operation::remove}, {"a", alter}, {"c", create},
                       {"x", alter_configs}, {"y", describe}, {"y", read, denied}};
  for (const std::string_view topic : {"r", "w", "d", "a", "y"}) EXPECT_TRUE(rules.allows(describe, topic)) << topic;
  EXPECT_FALSE(rules.allows(describe, "c"));
  EXPECT_FALSE(rules.allows(describe, "x"));
  EXPECT_TRUE(rules.allows(describe_configs, "x"));
  EXPECT_FALSE(rules.allows(describe_configs, "a"));
}

TEST(Authorizer, AnyAclOnAResourceEndsTheDefault) {
  const rule_set rules({{"orders", write, denied, acl_pattern::literal, "User:bob"}}, {.allow_if_no_acl = true});
  EXPECT_TRUE(rules.allows(read, "other"));
  EXPECT_FALSE(rules.allows(read, "orders"));
}

TEST(Authorizer, ComparesHostsAsAddresses) {
  const rule_set rules{{"v4", read, allowed, acl_pattern::literal, "User:alice", "10.0.0.2"},
                       {"v6", read, allowed, acl_pattern::literal, "User:alice", "0:0:0:0:0:0:0:1"},
                       {"short", read, allowed, acl_pattern::literal, "User:alice", "::1"}};
  EXPECT_FALSE(rules.allows(read, "v4"));
  EXPECT_TRUE(rules.allows(read, "v4", "User:alice", "10.0.0.2"));
  EXPECT_TRUE(rules.allows(read, "v6", "User:alice", canonical_address("::1")));
  EXPECT_TRUE(rules.allows(read, "short", "User:alice", canonical_address("::1")));
  EXPECT_EQ(address_text(address_bytes("10.0.0.2")), "10.0.0.2");
}

TEST(Authorizer, FindsAWritableTopicUnlessEveryGrantIsDenied) {
  EXPECT_FALSE(rule_set({{"a", read}}).allows_any(write));
  EXPECT_TRUE(rule_set({{"a", write}}).allows_any(write));
  EXPECT_FALSE(rule_set({{"a", write}, {"a", write, denied}}).allows_any(write));
  EXPECT_FALSE(rule_set({{"ab", write, allowed, prefix}, {"a", all, denied, prefix}}).allows_any(write));
  EXPECT_TRUE(rule_set({{"a", write, allowed, prefix}, {"a", write, denied}}).allows_any(write));
  EXPECT_FALSE(rule_set({{"a", write}, {"*", write, denied}}).allows_any(write));
}

TEST(QuotaTable, PicksTheMostSpecificEntityInKafkasOrder) {
  const std::optional<std::string> by_default;
  struct level {
    metadata::quota_entity entity;
    bool is_per_user;
    bool is_per_client;
  };
  const std::vector<level> levels{{{{"user", "ann"}, {"client-id", "app"}}, true, true},
                                  {{{"user", "ann"}, {"client-id", by_default}}, true, true},
                                  {{{"user", "ann"}}, true, false},
                                  {{{"user", by_default}, {"client-id", "app"}}, true, true},
                                  {{{"user", by_default}, {"client-id", by_default}}, true, true},
                                  {{{"user", by_default}}, true, false},
                                  {{{"client-id", "app"}}, false, true},
                                  {{{"client-id", by_default}}, false, true}};
  metadata::image image;
  for (std::size_t i = levels.size(); i-- > 0;) {
    image.client_quotas.edit()[levels[i].entity]["producer_byte_rate"] = static_cast<double>(i + 1);
    image.seal();
    const quota_table table(image);
    const auto found = table.find(quota_kind::produce, "ann", "app");
    ASSERT_TRUE(found);
    EXPECT_EQ(found->per_second, static_cast<double>(i + 1));
    EXPECT_EQ(found->user.has_value(), levels[i].is_per_user) << i;
    EXPECT_EQ(found->client_id.has_value(), levels[i].is_per_client) << i;
    EXPECT_FALSE(table.find(quota_kind::fetch, "ann", "app"));
  }
}

TEST(QuotaUsage, AllowsOneBurstAndThenTheRate) {
  quota_usage usage(10s);
  const client_quota ann{.per_second = 1000, .user = "ann"};
  const rt::time_point start{};
  EXPECT_EQ(usage.record(ann, 10'000, start), 0s);
  EXPECT_EQ(usage.record(ann, 2'000, start), 2s);
  EXPECT_EQ(usage.record({.per_second = 1000, .user = "bob"}, 1, start), 0s);
  EXPECT_EQ(usage.record(ann, 1'000, start + 2s), 1s);
  EXPECT_EQ(usage.record(ann, 11'000, start + 1h), 1s) << "a quiet hour saves one burst only";
  EXPECT_EQ(usage.record({.per_second = 2000, .user = "ann"}, 0, start + 1h), 0s) << "a raise applies at once";
}

TEST(QuotaUsage, ForgetsIdleClients) {
  quota_usage usage(10s);
  for (int i = 0; i < 5'000; ++i) {
    const std::string id = std::to_string(i);
    usage.record({.per_second = 1000, .client_id = id}, 100, rt::time_point{} + i * 1s);
  }
  EXPECT_LE(usage.buckets(), 1024U);
}

TEST(AuthorizerBuild, LetsOtherWorkRunAndKeepsEveryRule) {
  constexpr unsigned count = 5'000;
  metadata::image image;
  for (unsigned i = 0; i < count; ++i) {
    const std::array<std::byte, 16> id{static_cast<std::byte>(i >> 8U), static_cast<std::byte>(i & 0xffU)};
    image.acls.edit()[uuid(id)] = {.resource_type = std::to_underlying(metadata::acl_resource::topic),
                                   .resource_name = std::to_string(i),
                                   .pattern_type = std::to_underlying(acl_pattern::literal),
                                   .principal = "User:alice",
                                   .host = "*",
                                   .operation = std::to_underlying(read),
                                   .permission = std::to_underlying(acl_permission::allow)};
  }
  image.seal();
  moldau::testing::sim::simulator world{1, moldau::testing::sim::calm()};
  moldau::testing::sim::host& host = world.add_host("broker", 1);
  const auto begun = world.now();
  const auto rules = world.run(host, authorizer::build(host.core(), {}, image));
  EXPECT_GE(world.now() - begun, 1ms) << "simulated time passes only while the build is suspended";
  EXPECT_TRUE(rules->is_current(image));
  for (unsigned i = 0; i <= count; ++i) {
    const std::string topic = std::to_string(i);
    ASSERT_EQ(rules->decide({"User:alice", "10.0.0.1", read, metadata::acl_resource::topic, topic}).allowed, i < count);
  }
}

}  // namespace authorizer_tests
}  // namespace
}  // namespace moldau::broker
