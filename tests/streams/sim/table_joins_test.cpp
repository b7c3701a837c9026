#include "moldau/streams/table_joins.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <string>

#include "tests/streams/sim/streams_world.hpp"

namespace moldau::streams {
namespace {

/// 30 orders are older than their products, as in a database's snapshot.
class SnapshotJoin : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"orders", "products", "out"}) cluster_.create(topic, 2);
    for (int i = 0; i < 30; ++i) {
      cluster_.send("orders", {std::to_string(i), "order", cluster_.wall_ms() - 1'000});
      cluster_.write("products", {{std::to_string(i), "product"}});
    }
    const auto orders = flow_.stream<std::string, std::string>("orders");
    orders.join(flow_.table<std::string, std::string>("products"), std::plus<std::string>()).to("out");
  }
  join_counts run() {
    // Each fetch brings one product.
    instance_.start(flow_, cluster_.options({{"max.partition.fetch.bytes", "1"}}));
    EXPECT_TRUE(cluster_.await([&] { return cluster_.is_committed("orders"); }));
    cluster_.live(std::chrono::seconds(2));
    return join_metrics(instance_.app()).begin()->second;
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& instance_ = cluster_.add_instance();
  builder flow_;
};

TEST_F(SnapshotJoin, MissesAreCountedAndReported) {
  EXPECT_EQ(run().misses, 30);
  EXPECT_TRUE(instance_.has_warned("found no row in its table"));
  EXPECT_THAT(to_prometheus(instance_.app()), ::testing::ContainsRegex("join_misses_total[^ ]+ 30\n"));
}

TEST_F(SnapshotJoin, ATableThatIsLoadedFirstHasEveryRow) {
  load_first(flow_, "products");
  EXPECT_EQ(run().lookups, 30);
  EXPECT_EQ(cluster_.read("out").size(), 30);
  EXPECT_FALSE(instance_.has_warned("found no row"));
}

TEST_F(SnapshotJoin, LoadFirstIsRefusedWhereItHasNoEffect) {
  load_first(flow_, "other");
  EXPECT_THAT(flow_.graph()->check().error().message, ::testing::HasSubstr("doesn't read"));
  flow_.stream<std::string, std::string>("other").to("out");
  EXPECT_THAT(flow_.graph()->check().error().message, ::testing::HasSubstr("read no other topic"));
}

}  // namespace
}  // namespace moldau::streams
