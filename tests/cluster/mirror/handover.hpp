#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <set>
#include <string>

#include "moldau/client/transaction.hpp"
#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {

using backup::read_acl;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;

/// Two clusters with authorizers, for moves and failovers from east to west.
class MirrorHandover : public ::testing::Test {
 protected:
  using writing = backup::cluster_client::writing;

  void start(std::size_t brokers = 1, const std::string& properties = {}) {
    sites.emplace(world, brokers, backup::authorizer_properties + properties);
    orders_id = east().create("orders", 1);
    east().create("payments", 1);
  }
  void TearDown() override {
    open.reset();
    if (slow) must(sites->time.wait(slow->close()));
  }
  backup::cluster_client& east() { return *sites->east.client; }
  backup::cluster_client& west() { return *sites->west.client; }
  result<void> mirror_once(scope copied = {}) {
    return sites->mirror_once(sites->east, sites->west, {.copied = std::move(copied)});
  }
  promotion_report promote(std::vector<std::string> topics = {}) {
    return must(sites->promote(&sites->east, sites->west, {.topics = std::move(topics), .wait_ms = 10'000}));
  }
  topic_status status_of(const std::string& topic) { return sites->status_of(sites->west).topics.at(topic); }
  void begin_transaction() {
    slow.emplace(must(client::producer::make(
        {.client = east().options(), .transactional_id = "slow", .transaction_timeout_ms = 600'000})));
    must(must(sites->time.wait(slow->init_transactions().nested())));
    open.emplace(must(slow->begin_transaction()));
  }
  /// Without the batches in memory, fetches get ranges of files.
  void restart(simulated_site& site) { static_cast<void>(sites->snapshot(site)); }

  const topic_partition orders{"orders", partition_id(0)};
  const topic_partition payments{"payments", partition_id(0)};
  testing::sim::simulator world{1};
  std::optional<two_sites> sites;
  topic_id orders_id;
  std::optional<client::producer> slow;
  std::optional<client::transaction> open;
};

}  // namespace moldau::mirror
