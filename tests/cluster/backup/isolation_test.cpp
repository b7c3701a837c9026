// Backups that begin at a broker that is cut off from its cluster, but still responds to clients.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/cluster/backup/rig.hpp"

namespace moldau::backup {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

/// The parameter is the number of isolated brokers, from broker 5 down. A client sends its metadata requests to two
/// brokers in turn, so one isolated broker may go unnoticed only in some requests, but two in all.
class BackupIsolatedBroker : public ::testing::TestWithParam<int> {
 protected:
  void SetUp() override {
    client::client_options options = sites.source->options();
    options.bootstrap_servers = {"broker-1:9092"};
    majority.emplace(sites.time, options);
    options.bootstrap_servers = {"broker-5:9092"};
    sites.source.emplace(sites.time, std::move(options));
  }
  void TearDown() override { majority.reset(); }

  void create(const std::string& topic, std::vector<broker_id> replicas) {
    majority->all(majority->admin().create_topics({{.name = topic, .assignments = {std::move(replicas)}}}));
  }
  void move_coordinators(const std::vector<broker_id>& to) {
    const auto described = majority->all(majority->admin().describe_topics({"__consumer_offsets"}));
    for (const client::described_partition& one : described.begin()->second->partitions)
      majority->all(majority->admin().alter_reassignments({{{"__consumer_offsets", one.id}, to}}));
    world.run_for(5s);
    must(sites.time.wait(majority->admin().elect_leaders(client::election::preferred)));
    world.run_for(1s);
  }
  testing::sim::host& host(int broker) { return sites.source_brokers.at(static_cast<std::size_t>(broker - 1)).host(); }
  void isolate() {
    world.run_for(1s);
    for (int cut = last_connected + 1; cut <= 5; ++cut) {
      for (int other = 1; other <= last_connected; ++other) world.net().partition(host(cut), host(other));
    }
    world.run_for(20s);
    const client::client_options options = majority->options();
    majority.emplace(sites.time, options);
  }
  /// A backup must either fail and name `subject`, or be whole. After the network has healed, it must be whole.
  void expect_whole_backup_or_refusal(const std::string& subject) {
    if (const auto made = sites.back_up(); !made) {
      EXPECT_THAT(made.error().message, HasSubstr(subject));
      world.net().heal_all();
      world.run_for(20s);
      must(sites.back_up());
    }
    must(sites.restore());
  }

  const int last_connected = 5 - GetParam();
  const std::vector<broker_id> mixed_brokers{broker_id(5), broker_id(1), broker_id(2)};
  const std::vector<broker_id> other_brokers{broker_id(1), broker_id(2)};
  const topic_partition orders{"orders", partition_id(0)};
  testing::sim::simulator world{1};
  rig sites{world, 5, authorizer_properties, authorizer_properties};
  std::optional<cluster_client> majority;
};

TEST_P(BackupIsolatedBroker, DoesNotHideRecordsOfTheNewLeader) {
  create("orders", mixed_brokers);
  majority->write(orders, {{"a", "1"}});
  isolate();
  majority->write(orders, {{"b", "2"}});
  expect_whole_backup_or_refusal("orders-0");
  EXPECT_EQ(sites.target->read(orders), majority->read(orders));
}

TEST_P(BackupIsolatedBroker, IsNotTrustedWhileTheOtherBrokersAreUnreachable) {
  create("orders", mixed_brokers);
  majority->write(orders, {{"a", "1"}});
  isolate();
  majority->write(orders, {{"b", "2"}});
  for (int other = 1; other <= last_connected; ++other) world.net().partition(sites.home, host(other));
  EXPECT_FALSE(sites.back_up());
}

TEST_P(BackupIsolatedBroker, DoesNotHideANewPartition) {
  create("orders", other_brokers);
  isolate();
  majority->all(majority->admin().create_partitions({{"orders", {.total = 2, .assignments = {other_brokers}}}}));
  const topic_partition added{"orders", partition_id(1)};
  majority->write(added, {{"a", "1"}});
  expect_whole_backup_or_refusal("'orders'");
  EXPECT_EQ(sites.target->read(added), majority->read(added));
}

TEST_P(BackupIsolatedBroker, DoesNotHideARecreatedTopic) {
  create("orders", mixed_brokers);
  majority->write(orders, {{"a", "old"}});
  isolate();
  majority->all(majority->admin().delete_topics({"orders"}));
  create("orders", other_brokers);
  majority->write(orders, {{"a", "new"}});
  expect_whole_backup_or_refusal("'orders'");
  EXPECT_EQ(sites.target->read(orders), majority->read(orders));
}

TEST_P(BackupIsolatedBroker, DoesNotHideOffsetsOfTheNewCoordinator) {
  create("orders", other_brokers);
  majority->write(orders, {{"a", "1"}});
  majority->commit("billing", orders, 0);
  move_coordinators(mixed_brokers);
  ASSERT_EQ(majority->all(majority->admin().describe_groups({"billing"})).at("billing")->coordinator, broker_id(5));
  isolate();
  majority->commit("billing", orders, 1);
  expect_whole_backup_or_refusal("__consumer_offsets");
  EXPECT_EQ(sites.target->offsets_of("billing"), majority->offsets_of("billing"));
}

TEST_P(BackupIsolatedBroker, DoesNotHideADenialOrASetting) {
  create("orders", other_brokers);
  isolate();
  majority->add_acls({read_acl("leaver", "orders", false)});
  majority->all(majority->admin().alter_configs({{{.name = "orders"}, {{.name = "retention.ms", .value = "-1"}}}}));
  must(sites.back_up());
  must(sites.restore());
  EXPECT_EQ(sites.target->acls(), majority->acls());
  EXPECT_EQ(sites.target->setting("orders", "retention.ms"), "-1");
}

TEST_P(BackupIsolatedBroker, DoesNotPreventABackupThroughTheOtherBrokers) {
  create("orders", mixed_brokers);
  majority->write(orders, {{"a", "1"}});
  isolate();
  majority->write(orders, {{"b", "2"}});
  sites.source.emplace(sites.time, majority->options());
  EXPECT_EQ(must(sites.back_up()).partition(orders).end, offset(2));
}

INSTANTIATE_TEST_SUITE_P(Each, BackupIsolatedBroker, ::testing::Values(1, 2));

}  // namespace
}  // namespace moldau::backup
