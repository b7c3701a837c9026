#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tests/streams/sim/streams_world.hpp"

/// A join of topics that other clients have partitioned finds its rows, or stops and names the cause.
namespace moldau::streams {
namespace {
namespace partitioners {

using client::partitioner;
using text = std::string;

text concatenate(const text& left, const text& right) {
  return left + right;
}

class Partitioners : public ::testing::Test {
 protected:
  static constexpr std::int32_t partitions = 4;
  static constexpr std::size_t users = 20;

  void SetUp() override {
    for (const char* topic : {"users", "orders", "out"}) cluster_.create(topic, partitions);
  }

  /// Each value is its key.
  void write(const text& topic, partitioner how, std::int32_t shift = 0) {
    for (std::size_t i = 0; i < users; ++i) {
      const text key = "user" + std::to_string(i);
      const std::int32_t partition = client::partition_of_key(how, as_bytes(key), partitions).value().value();
      cluster_.send(topic, {key, key}, partition_id((partition + shift) % partitions));
    }
    cluster_.flush();
    cluster_.live(std::chrono::milliseconds(10));
  }

  static builder join_orders(bool is_rekeyed, const builder_options& options = {.watermarks = false}) {
    builder flow(options);
    const auto orders = flow.stream<text, text>("orders");
    const auto keyed = is_rekeyed ? orders.select_key([](const text& user) { return user; }) : orders;
    keyed.join(flow.table<text, text>("users", {.name = "users"}), concatenate).to("out");
    return flow;
  }

  /// Runs a new instance until it has read the users, and closes it.
  simulated_instance& run(bool is_rekeyed, const client::properties& properties = {}) {
    simulated_instance& instance = cluster_.add_instance();
    instance.start(join_orders(is_rekeyed), cluster_.options(properties));
    EXPECT_TRUE(cluster_.await([&] {
      return instance.is(application_state::running) && cluster_.is_committed("users") &&
             cluster_.is_committed("orders");
    }));
    cluster_.live(std::chrono::seconds(3));
    EXPECT_EQ(cluster_.close(instance), "");
    return instance;
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
};

TEST_F(Partitioners, TopicsOfOneClientMeetWithoutAWarning) {
  write("users", partitioner::consistent_random);
  write("orders", partitioner::consistent_random);
  EXPECT_FALSE(run(false).has_warned("miss rows"));
  EXPECT_EQ(cluster_.read("out").size(), users);
}

TEST_F(Partitioners, TopicsWithOneUnknownPartitionerMeetWithoutAWarning) {
  write("users", partitioner::java, 1);
  write("orders", partitioner::java, 1);
  EXPECT_FALSE(run(false).has_warned("miss rows"));
  EXPECT_EQ(cluster_.read("out").size(), users);
}

TEST_F(Partitioners, EveryJoinTakesAnyPartitionersAndNumbersOfPartitions) {
  write("users", partitioner::consistent_random);
  write("orders", partitioner::java);
  cluster_.get(cluster_.admin().create_partitions({{"orders", {.total = partitions + 1}}}));
  using flow_stream = stream<text, text>;
  const auto same = [](const text& user) { return user; };
  const auto last = [](const text&, const text& value) { return value; };
  const auto orders = [](builder& flow) { return flow.stream<text, text>("orders"); };
  const auto table_of = [](builder& flow, const char* topic) { return flow.table<text, text>(topic); };
  const auto append = [](text& all, const text& value) { all += value; };
  const std::vector<std::function<flow_stream(builder&)>> joins{
      [&](builder& flow) { return orders(flow).join(table_of(flow, "users"), concatenate); },
      [&](builder& flow) { return orders(flow).select_key(same).join(table_of(flow, "users"), concatenate); },
      [&](builder& flow) {
        return orders(flow).join(flow.stream<text, text>("users").group_by_key().reduce(last), concatenate);
      },
      [&](builder& flow) {
        return orders(flow).join(flow.stream<text, text>("users"), concatenate,
                                 within(std::chrono::minutes(1)).grace(std::chrono::seconds(0)));
      },
      [&](builder& flow) { return table_of(flow, "orders").join(table_of(flow, "users"), concatenate).to_stream(); },
      [&](builder& flow) {
        return table_of(flow, "orders").join(table_of(flow, "users"), same, concatenate).to_stream();
      },
      [&](builder& flow) {
        const auto others = flow.stream<text, text>("users").group_by_key();
        return orders(flow).group_by_key().cogroup<text>(append).cogroup(others, append).aggregate("").to_stream();
      }};
  std::map<text, text> expected;
  for (std::size_t i = 0; i < users; ++i) {
    const text user = "user" + std::to_string(i);
    expected[user] = user + user;
  }
  for (std::size_t number = 0; number < joins.size(); ++number) {
    application_options options = cluster_.exactly_once_options();
    options.application_id = "join" + std::to_string(number);
    const text out = "out" + std::to_string(number);
    cluster_.create(out, 1);
    builder flow;
    joins[number](flow).to(out);
    simulated_instance& instance = cluster_.add_instance();
    instance.start(flow, options);
    EXPECT_TRUE(cluster_.await([&] { return cluster_.read_table(out) == expected; })) << number;
    EXPECT_EQ(cluster_.close(instance), "") << number;
    EXPECT_FALSE(instance.has_warned(" ")) << number;
  }
}

TEST_F(Partitioners, ATableWithAKeyInTwoPartitionsIsStillReported) {
  for (const partitioner how : {partitioner::consistent_random, partitioner::java}) write("users", how);
  simulated_instance& instance = cluster_.add_instance();
  instance.start(join_orders(true, {}), cluster_.options());
  EXPECT_TRUE(cluster_.await([&] { return instance.has_warned("one key are in several partitions of users"); }));
}

TEST_F(Partitioners, WithoutWatermarksAJoinThatMissesRowsStops) {
  write("users", partitioner::consistent_random);
  write("orders", partitioner::java);
  for (const bool is_rekeyed : {false, true}) {
    simulated_instance& instance = cluster_.add_instance();
    application_options options = cluster_.exactly_once_options();
    options.application_id = is_rekeyed ? "rekeyed" : "plain";
    instance.start(join_orders(is_rekeyed, {.watermarks = false}), options);
    ASSERT_TRUE(cluster_.await([&] { return instance.has_ended(); })) << is_rekeyed;
    EXPECT_THAT(instance.failure(), ::testing::ContainsRegex("miss rows.*moldau streams reset"));
  }
  EXPECT_THAT(cluster_.read("out"), ::testing::IsEmpty());

  simulated_instance& instance = cluster_.add_instance();
  instance.start(join_orders(true, {.watermarks = false}),
                 cluster_.exactly_once_options({{"partitioner", "consistent_random"}}));
  EXPECT_TRUE(cluster_.await([&] { return cluster_.read("out").size() == users; }));
}

TEST_F(Partitioners, WithoutWatermarksAForeignKeyJoinThatMissesRowsStops) {
  for (const char* topic : {"users", "orders"}) write(topic, partitioner::consistent_random);
  builder flow({.watermarks = false});
  flow.table<text, text>("orders", {.name = "orders"})
      .join(
          flow.table<text, text>("users", {.name = "users"}), [](const text& user) { return user; }, concatenate)
      .to_stream()
      .to("out");
  simulated_instance& instance = cluster_.add_instance();
  instance.start(flow, cluster_.options());
  ASSERT_TRUE(cluster_.await([&] { return instance.has_ended(); }));
  EXPECT_THAT(instance.failure(), ::testing::HasSubstr("joins of users with re-keyed records miss rows"));

  application_options options = cluster_.options({{"partitioner", "consistent_random"}});
  options.application_id = "reset";
  cluster_.add_instance().start(flow, options);
  EXPECT_TRUE(cluster_.await([&] { return cluster_.read_table("out").size() == users; }));
}

}  // namespace partitioners
}  // namespace
}  // namespace moldau::streams
