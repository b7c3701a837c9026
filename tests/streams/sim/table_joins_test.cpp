#include "moldau/streams/table_joins.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "moldau/streams/queries.hpp"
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
  builder flow_{{.watermarks = false}};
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

TEST(LoadFirst, ARecordWaitsForAnEarlierChangeOnAnotherBroker) {
  using namespace std::chrono_literals;
  for (const bool has_watermarks : {false, true}) {
    moldau::testing::sim::simulator world(1);
    streams_world cluster(world, 3);
    simulated_instance& instance = cluster.add_instance();
    cluster.get(cluster.admin().create_topics({{.name = "orders", .assignments = {{broker_id(1)}}},
                                               {.name = "out", .assignments = {{broker_id(1)}}},
                                               {.name = "products", .assignments = {{broker_id(2)}}}}));
    builder flow({.watermarks = has_watermarks});
    const auto products = flow.table<std::string, std::string>("products");
    flow.stream<std::string, std::string>("orders").join(products, std::plus<std::string>()).to("out");
    load_first(flow, "products");
    cluster.write("products", {{"k", "old"}});
    instance.start(flow, cluster.options());
    // The table becomes idle.
    cluster.live(20s);
    world.net().block(cluster.brokers().at(1).host(), instance.host());
    cluster.write("products", {{"k", "new"}});
    cluster.write("orders", {{"k", "order "}});
    cluster.live(500ms);
    world.net().heal_all();
    ASSERT_TRUE(cluster.await([&] { return !cluster.read("out").empty(); }));
    EXPECT_EQ(cluster.read("out").front().value, "order new") << has_watermarks;
  }
}

/// A product changes every two hours, and is then deleted. Its orders reach the join only after all of that.
class BacklogJoin : public ::testing::Test {
 protected:
  using text = std::string;

  void SetUp() override {
    for (const char* topic : {"orders", "products", "makers", "out"}) cluster_.create(topic, 2);
    cluster_.write("products", {{"k", "old", at_hour(0)}, {"k", "new", at_hour(2)}, {"k", std::nullopt, at_hour(4)}});
  }
  [[nodiscard]] std::int64_t at_hour(std::int64_t hour) const { return start_ms_ + (hour * 3'600'000); }
  void join_orders(const table<text, text>& products) {
    flow_.stream<text, text>("orders").repartition().join(products, std::plus<text>()).to("out");
  }
  std::vector<text> run(bool loses_disk = false) {
    instance_.start(flow_, cluster_.options());
    EXPECT_TRUE(cluster_.await([&] { return cluster_.is_committed("products"); }));
    EXPECT_EQ(cluster_.close(instance_), "");
    if (loses_disk) instance_.replace_disk();
    for (const int hour : {3, 1, 5, 2}) cluster_.write("orders", {{"k", std::to_string(hour), at_hour(hour)}});
    instance_.start(flow_, cluster_.options());
    cluster_.live(std::chrono::seconds(20));
    EXPECT_FALSE(instance_.has_warned("store"));
    std::vector<text> out;
    for (const text_record& each : cluster_.read("out")) out.push_back(each.value.value_or("null"));
    return out;
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& instance_ = cluster_.add_instance();
  std::int64_t start_ms_ = cluster_.wall_ms() - 200'000'000;
  builder flow_{{.watermarks = false}};
};

TEST_F(BacklogJoin, LoadFirstGivesEachRecordTheRowOfItsTime) {
  join_orders(flow_.table<text, text>("products"));
  load_first(flow_, "products");
  EXPECT_THAT(run(), ::testing::ElementsAre("3new", "1old", "2new"));
}

TEST_F(BacklogJoin, WatermarksGiveEachRecordTheRowOfItsTimeOnAnotherDisk) {
  join_orders(flow_.table<text, text>("products"));
  flow_.use_watermarks();
  flow_.graph()->optimize();
  EXPECT_THAT(run(/*loses_disk=*/true), ::testing::ElementsAre("3new", "1old", "2new"));
}

TEST_F(BacklogJoin, WatermarksGiveNoRowBeforeAKeysFirst) {
  cluster_.write("makers", {{"k", "maker", at_hour(3)}});
  join_orders(flow_.table<text, text>("makers"));
  flow_.use_watermarks();
  cluster_.write("orders", {{"k", "0", at_hour(0)}});
  instance_.start(flow_, cluster_.options());
  cluster_.write("orders", {{"k", "4", at_hour(4)}});
  cluster_.live(std::chrono::seconds(30));
  EXPECT_THAT(cluster_.read("out"), ::testing::ElementsAre(::testing::Field(&text_record::value, "4maker")));
}

TEST_F(BacklogJoin, AStreamWaitsForATableOfItsOwnRecordsOnlyBehindARepartitionTopic) {
  flow_.use_watermarks();
  const auto products = flow_.stream<text, text>("products");
  const auto latest = products.repartition().to_table();
  products.repartition().join(latest, std::plus<text>()).to("out");
  instance_.start(flow_, cluster_.options());
  cluster_.live(std::chrono::seconds(40));
  using ::testing::Field;
  EXPECT_THAT(cluster_.read("out"),
              ::testing::ElementsAre(Field(&text_record::value, "oldold"), Field(&text_record::value, "newnew")));
  instance_.kill();
  static_cast<void>(products.join(latest, std::plus<text>()));
  simulated_instance& next = cluster_.add_instance();
  next.start(flow_, cluster_.options());
  cluster_.live(std::chrono::seconds(5));
  EXPECT_THAT(next.failure(), ::testing::HasSubstr("own records: call repartition() on the stream before the join"));
}

TEST_F(BacklogJoin, AGlobalTableReportsThatItsRowWasLater) {
  cluster_.write("makers", {{"k", "first", at_hour(0)}, {"k", "maker", at_hour(3)}});
  const auto makers = flow_.global_table<text, text>("makers", {.in_memory = true});
  flow_.stream<text, text>("orders").join(makers, [](const text&) { return text("k"); }, std::plus<text>()).to("out");
  flow_.stream<text, text>("products").for_each([](const text&) {});
  EXPECT_THAT(run(), ::testing::SizeIs(4));
  EXPECT_TRUE(
      instance_.has_warned("joined 2 records with a table that may not have the row of that time: the key has a "
                           "change that is up to 7200000 ms later"));
}

TEST_F(BacklogJoin, AQueryForExpiredWindowsIsReported) {
  static_cast<void>(flow_.stream<text, text>("products")
                        .group_by_key()
                        .windowed(tumbling(std::chrono::minutes(1)).grace(std::chrono::seconds(0)))
                        .count({.name = "s"}));
  cluster_.write("products", {{"k", "back", at_hour(5)}});
  instance_.start(flow_, cluster_.options());
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("products"); }));
  const auto reader = window_reader<text, std::int64_t>::open(instance_.app(), "s").value();
  EXPECT_THAT(cluster_.get(reader.fetch("k", {.from_ms = at_hour(5) - 59'999})).rows, ::testing::SizeIs(1));
  EXPECT_FALSE(instance_.has_warned("no longer has"));
  EXPECT_THAT(cluster_.get(reader.fetch("k")).rows, ::testing::SizeIs(1));
  EXPECT_TRUE(instance_.has_warned("windows that store s no longer has"));
}

TEST_F(BacklogJoin, AJoinOfTablesCombinesEarlierRowsWithALaterSnapshot) {
  cluster_.write("makers", {{"k", "?", at_hour(8)}, {"k", "!", at_hour(9)}});
  load_first(flow_, "products");
  load_first(flow_, "makers");
  const auto products = flow_.table<text, text>("products").filter([](const text& row) { return row == "old"; });
  join_orders(products.join(flow_.table<text, text>("makers"), std::plus<text>()));
  EXPECT_THAT(run(), ::testing::ElementsAre("1old!"));
}

TEST_F(BacklogJoin, WithoutWatermarksARecordGetsTheNewestRowAsInKafkaStreams) {
  join_orders(flow_.table<text, text>("products"));
  EXPECT_THAT(run(), ::testing::IsEmpty());
}

}  // namespace
}  // namespace moldau::streams
