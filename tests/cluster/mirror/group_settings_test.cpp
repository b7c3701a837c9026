// The settings of groups follow the source, also their removal, until a promotion hands them over.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {
namespace {

class MirrorGroupSettings : public ::testing::Test {
 protected:
  using values = std::vector<std::string>;

  void SetUp() override {
    for (const char* name : {"orders", "payments"}) east().create(name, 1);
    east().commit("queue", orders, 0);
    for (const char* group : {"queue", "queue-unstarted"}) set_limit(east(), group, "7");
    mirror_once();
  }
  backup::cluster_client& east() { return *sites.east.client; }
  backup::cluster_client& west() { return *sites.west.client; }
  void mirror_once() { must(sites.mirror_once(sites.east, sites.west)); }
  void mirror_back() { must(sites.mirror_once(sites.west, sites.east)); }

  /// Without a value, it removes the setting.
  static void set_limit(backup::cluster_client& at, const std::string& group, std::optional<std::string> value) {
    using operation = client::config_change::operation;
    const client::config_change change{"share.delivery.count.limit", value ? operation::set : operation::remove,
                                       value.value_or("")};
    at.all(at.admin().alter_configs({{{client::resource_type::group, group}, {change}}}));
  }
  static void remove_limits(backup::cluster_client& at) {
    for (const char* group : {"queue", "queue-unstarted"}) set_limit(at, group, std::nullopt);
  }
  /// Of both groups.
  static values own_values(backup::cluster_client& at) {
    values out;
    for (const auto& [group, entries] : at.all(at.admin().describe_configs(
             {{client::resource_type::group, "queue"}, {client::resource_type::group, "queue-unstarted"}}))) {
      for (const client::config_entry& one : *entries) {
        if (one.source == client::config_source::group) out.push_back(*one.value);
      }
    }
    return out;
  }

  const topic_partition orders{"orders", partition_id(0)};
  testing::sim::simulator world{1};
  /// With Kafka's values, a new group has no settings apart from those of the tests.
  two_sites sites{
      world, 1,
      "moldau.share.initial.auto.offset.reset=latest\nmoldau.share.initial.isolation.level=read_uncommitted\n"};
};

TEST_F(MirrorGroupSettings, AChangeAndARemovalAreCopiedAndTheDestinationsOwnStay) {
  set_limit(east(), "queue-unstarted", "8");
  mirror_once();
  EXPECT_EQ(own_values(west()), (values{"7", "8"}));
  west().all(west().admin().alter_configs(
      {{{client::resource_type::group, "queue"}, {{.name = "share.auto.offset.reset", .value = "earliest"}}}}));
  remove_limits(east());
  mirror_once();
  EXPECT_EQ(own_values(west()), values{"earliest"});
}

TEST_F(MirrorGroupSettings, APlannedPromotionCopiesTheLastRemoval) {
  remove_limits(east());
  must(sites.promote(&sites.east, sites.west));
  EXPECT_EQ(own_values(west()), values{});
}

TEST_F(MirrorGroupSettings, CleaningUpTheSourceLeavesMovedGroupsAlone) {
  must(sites.promote(&sites.east, sites.west, {.topics = {"orders"}}));
  west().commit("queue-unstarted", orders, 0);
  east().all(east().admin().delete_share_group_offsets("queue", {"orders"}));
  remove_limits(east());
  mirror_once();
  EXPECT_EQ(own_values(west()), (values{"7", "7"}));
}

TEST_F(MirrorGroupSettings, ARemovalAtTheStandbyComesAlongOnTheWayBack) {
  must(sites.promote(nullptr, sites.west));
  remove_limits(west());
  must(sites.rejoin(sites.west, sites.east, false));
  mirror_back();
  EXPECT_EQ(own_values(east()), values{});
}

TEST_F(MirrorGroupSettings, ARemovedOneDoesNotComeBackThroughTheReverseMirror) {
  west().create("stock", 1);
  mirror_back();
  remove_limits(east());
  mirror_back();
  mirror_once();
  EXPECT_EQ(own_values(east()), values{});
  EXPECT_EQ(own_values(west()), values{});
}

}  // namespace
}  // namespace moldau::mirror
