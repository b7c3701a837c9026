#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "admin/operations/secrets.hpp"
#include "admin/operations/service_topics.hpp"
#include "admin/operations/setting_effects.hpp"

namespace moldau::operations {
namespace {

using setting_values = std::map<std::string, std::string>;

bool can_delete(setting_values before, const setting_values& changes) {
  before.insert({{"cleanup.policy", "delete"}, {"retention.ms", "1000"}, {"retention.bytes", "-1"}});
  std::vector<client::config_entry> settings;
  for (const auto& [name, value] : before) settings.push_back({.name = name, .value = value});
  std::vector<client::config_change> list;
  for (const auto& [name, value] : changes) list.push_back({.name = name, .value = value});
  return !describe_losses(settings, list).empty();
}

TEST(SettingEffects, FollowTheDirectionOfAChangeAndThePolicy) {
  EXPECT_TRUE(can_delete({}, {{"retention.ms", "999"}}));
  EXPECT_TRUE(can_delete({}, {{"retention.bytes", "9000000000"}}));
  EXPECT_TRUE(can_delete({}, {{"cleanup.policy", "compact"}}));
  EXPECT_TRUE(can_delete({{"cleanup.policy", "compact"}}, {{"cleanup.policy", "compact,delete"}}));
  EXPECT_TRUE(
      can_delete({{"cleanup.policy", "compact"}, {"min.compaction.lag.ms", "5"}}, {{"min.compaction.lag.ms", "0"}}));
  EXPECT_TRUE(can_delete({{"cleanup.policy", "compact"}, {"segment.ms", "5"}}, {{"segment.ms", "1"}}));
  EXPECT_TRUE(can_delete({{"remote.storage.enable", "true"}}, {{"remote.storage.enable", "false"}}));
  EXPECT_TRUE(can_delete({}, {{"unclean.leader.election.enable", "TRUE"}}));
  EXPECT_TRUE(can_delete({}, {{"some.vendors.setting", "1"}}));

  EXPECT_FALSE(can_delete({}, {{"retention.ms", "1001"}, {"max.message.bytes", "1"}, {"segment.ms", "1"}}));
  EXPECT_FALSE(can_delete({}, {{"retention.ms", "-1"}, {"min.compaction.lag.ms", "0"}}));
  EXPECT_FALSE(can_delete({{"cleanup.policy", "compact"}}, {{"retention.ms", "1"}}));
  EXPECT_FALSE(can_delete({{"cleanup.policy", "compact,delete"}}, {{"cleanup.policy", "delete"}}));
  EXPECT_FALSE(can_delete({{"remote.storage.enable", "false"}}, {{"remote.storage.enable", "true"}}));
}

TEST(SettingEffects, CompareAResetWithTheBrokersValueAndAssumeTheWorstWithoutOne) {
  const std::vector<client::config_change> reset = {{"retention.ms", client::config_change::operation::remove}};
  const auto own = [](const char* value) {
    return std::vector<client::config_entry>{{.name = "retention.ms",
                                              .value = value,
                                              .source = client::config_source::topic,
                                              .synonyms = {{"retention.ms", value, client::config_source::topic},
                                                           {"log.retention.hours", "1", client::config_source::file}}}};
  };
  EXPECT_THAT(describe_losses(own("3600000"), reset), ::testing::IsEmpty());
  EXPECT_THAT(describe_losses(own("3600001"), reset), ::testing::SizeIs(1));
  EXPECT_THAT(describe_losses({}, reset), ::testing::SizeIs(1));
}

TEST(ServiceRecords, NeedTheMembersThatConnectWritesInAnyOrder) {
  const auto is_hidden = [](std::string_view key, std::string_view value) {
    return holds_connect_secrets({.key = as_bytes(key), .value = as_bytes(value)});
  };
  EXPECT_TRUE(is_hidden("connector-a", R"({"v":1, "properties": {"connector.class":"C"}})"));
  EXPECT_TRUE(is_hidden("task-a-0", R"({"properties":{"task.class":"T"}})"));
  EXPECT_TRUE(is_hidden("session-key", R"({"key":"k","algorithm":"a"})"));
  EXPECT_TRUE(is_hidden("status-task-a-0", R"({"state":"FAILED","trace":"t","worker_id":"w","generation":1})"));
  EXPECT_FALSE(is_hidden("status-task-a-0", R"({"state":"RUNNING","trace":null,"worker_id":"w","generation":1})"));
  EXPECT_FALSE(is_hidden("task-17", R"({"properties":{"title":"Buy tea"}})"));
  EXPECT_FALSE(is_hidden("status-task-17", R"({"trace":"4bf92f35"})"));
}

}  // namespace
}  // namespace moldau::operations
