#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <iostream>
#include <map>
#include <random>

#include "tests/streams/sim/streams_world.hpp"

/// Foreign-key joins and versioned tables on several partitions, with crashes.
namespace moldau::streams {
namespace {

using namespace std::chrono_literals;

class SimulatedTables : public ::testing::Test {
 protected:
  using text = std::string;
  using rows = std::map<text, text>;

  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(60);
  }

  /// An order's value begins with its customer's letter, or with a dash for none.
  static std::optional<text> customer_of(const text& order) {
    return order.front() == '-' ? std::nullopt : std::optional(order.substr(0, 1));
  }
  static text invoice(const text& order, const text* customer) {
    return order + "+" + (customer != nullptr ? *customer : "nobody");
  }

  static text concatenate(const text& left, const text& right) { return left + "+" + right; }

  static builder invoices() {
    builder flow;
    const auto orders = flow.table<text, text>("orders", {.name = "orders"});
    const auto customers = flow.table<text, text>("customers", {.name = "customers"});
    orders.left_join(customers, customer_of, invoice, {.step = "all"}).to_stream().to("all");
    const auto known = orders.join(customers, customer_of,
                                   [](const text& order, const text& customer) { return invoice(order, &customer); },
                                   {.step = "known"});
    known.to_stream().to("known");
    // An update that is applied twice or not at all would leave this count wrong.
    known.group_by([](const text& value) { return std::pair(text("invoices"), value); })
        .count({.name = "total"})
        .to_stream()
        .map_values([](std::int64_t count) { return std::to_string(count); })
        .to("total");
    return flow;
  }

  /// Joins by key into "joined". "filtered" gets the results with "yes", and "known" a foreign-key join of them all.
  builder inner_join() {
    for (const char* topic : {"left", "right", "customers", "joined", "filtered", "known"}) cluster_.create(topic, 1);
    builder flow({.watermarks = false});
    const auto joined = flow.table<text, text>("left").join(flow.table<text, text>("right"), concatenate);
    joined.to_stream().to("joined");
    joined.filter([](const text& row) { return row.ends_with("yes"); }).to_stream().to("filtered");
    joined.join(flow.table<text, text>("customers"), customer_of, concatenate).to_stream().to("known");
    return flow;
  }

  void change(const text& topic, rows& model, const text& key, std::optional<text> value) {
    model.erase(key);
    if (value) model[key] = *value;
    cluster_.send(topic, {.key = key, .value = std::move(value)});
  }

  void change_some_rows() {
    for (int i = 0; i < 25; ++i) {
      const bool is_customer = random_() % 4 == 0;
      const char letter = "abcde-"[random_() % (is_customer ? 5 : 6)];
      std::optional<text> value;
      if (random_() % 4 != 0) value = fmt::format("{}{}", letter, random_() % 3);
      if (is_customer) {
        change("customers", customers_, text(1, letter), value);
      } else {
        change("orders", orders_, fmt::format("o{}", random_() % 12), value);
      }
    }
    cluster_.flush();
  }

  [[nodiscard]] rows expected_invoices(join_kind kind) const {
    rows out;
    for (const auto& [key, order] : orders_) {
      const auto customer = customers_.find(customer_of(order).value_or(""));
      const bool is_known = customer != customers_.end();
      if (is_known || kind == join_kind::left) out[key] = invoice(order, is_known ? &customer->second : nullptr);
    }
    return out;
  }

  /// Two instances; each crashes once in the middle of its work, and one loses its disk.
  void run_with_crashes(const client::properties& settings) {
    const builder flow = invoices();
    cluster_.create("orders", 3);
    cluster_.create("customers", 2);
    for (const char* topic : {"all", "known", "total"}) cluster_.create(topic, 1);
    simulated_instance& first = cluster_.add_instance();
    simulated_instance& second = cluster_.add_instance();
    first.start(flow, cluster_.options(settings));
    second.start(flow, cluster_.options(settings));
    for (simulated_instance* victim : {&first, &second}) {
      change_some_rows();
      ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("orders"); }));
      change_some_rows();
      cluster_.live(150ms);
      change_some_rows();
      victim->kill();
      if (victim == &second) victim->replace_disk();
      change_some_rows();
      victim->start(flow, cluster_.options(settings));
    }
    ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("orders") && cluster_.is_committed("customers"); }));
    // The open transaction of the instance that lost its disk holds back the internal topics until its timeout.
    EXPECT_TRUE(cluster_.await([&] {
      return cluster_.read_table("all") == expected_invoices(join_kind::left) &&
             cluster_.read_table("known") == expected_invoices(join_kind::inner);
    }));
    // No late response may change the results again.
    cluster_.live(3s);
    EXPECT_TRUE(first.is(application_state::running) && second.is(application_state::running));
    EXPECT_EQ(cluster_.ends("app-all-subscription-registration-topic").size(), 2U);
    EXPECT_EQ(cluster_.ends("app-all-subscription-response-topic").size(), 3U);
    EXPECT_EQ(cluster_.read_table("all"), expected_invoices(join_kind::left));
    EXPECT_EQ(cluster_.read_table("known"), expected_invoices(join_kind::inner));
  }

  moldau::testing::sim::simulator world_{5};
  streams_world cluster_{world_, 1};
  std::mt19937 random_{11};  // NOLINT(cert-msc51-cpp)
  rows orders_;
  rows customers_;
};

TEST_F(SimulatedTables, ForeignKeyJoinsSurviveCrashesExactlyOnce) {
  ASSERT_NO_FATAL_FAILURE(
      run_with_crashes({{"processing.guarantee", "exactly_once_v2"}, {"transaction.timeout.ms", "10000"}}));
  const std::size_t count = expected_invoices(join_kind::inner).size();
  ASSERT_GT(count, 0U);
  EXPECT_EQ(cluster_.read_table("total"), (rows{{"invoices", std::to_string(count)}}));
}

TEST_F(SimulatedTables, ForeignKeyJoinsSurviveCrashesAtLeastOnce) {
  run_with_crashes({});
}

TEST_F(SimulatedTables, AReplayInAnotherOrderDeletesTheResultOfTheFirstRun) {
  for (const char* topic : {"orders", "customers", "all", "known", "total"}) cluster_.create(topic, 1);
  const std::int64_t start_ms = cluster_.wall_ms() - 10'000;
  cluster_.write("customers", {{"a", "Anna", start_ms}});
  cluster_.write("orders", {{"o1", "a1", start_ms + 2}});
  simulated_instance& instance = cluster_.add_instance();
  instance.start(invoices(), cluster_.options({{"commit.interval.ms", "200000"}}));
  ASSERT_TRUE(cluster_.await([&] { return cluster_.read_table("known").size() == 1; }));
  instance.kill();
  ASSERT_EQ(cluster_.committed("app-known-subscription-registration-topic"), 0);
  cluster_.write("customers", {{"a", std::nullopt, start_ms + 1}});
  instance.start(invoices(), cluster_.options());
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("customers"); }));
  cluster_.live(5s);
  EXPECT_THAT(cluster_.read_table("known"), ::testing::IsEmpty());
}

TEST_F(SimulatedTables, AnInnerJoinKeepsNoResultOfARunThatCrashed) {
  const builder flow = inner_join();
  const std::int64_t start_ms = cluster_.wall_ms() - 10'000;
  cluster_.write("customers", {{"l", "Lea", start_ms}});
  cluster_.write("right", {{"deleted", "yes", start_ms}, {"changed", "yes", start_ms}});
  cluster_.write("left", {{"deleted", "l", start_ms + 2}, {"changed", "l", start_ms + 2}});
  simulated_instance& instance = cluster_.add_instance();
  instance.start(flow, cluster_.options({{"commit.interval.ms", "200000"}}));
  ASSERT_TRUE(cluster_.await(
      [&] { return cluster_.read_table("filtered").size() == 2 && cluster_.read_table("known").size() == 2; }));
  instance.kill();
  ASSERT_EQ(cluster_.committed("left"), 0);
  // The replay takes these before the left rows.
  cluster_.write("right", {{"deleted", std::nullopt, start_ms + 1}, {"changed", "no", start_ms + 1}});
  instance.start(flow, cluster_.options());
  ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("left") && cluster_.is_committed("right"); }));
  EXPECT_EQ(cluster_.read_table("joined"), (rows{{"changed", "l+no"}}));
  EXPECT_THAT(cluster_.read_table("filtered"), ::testing::IsEmpty());
  EXPECT_TRUE(cluster_.await([&] { return cluster_.read_table("known") == rows{{"changed", "l+no+Lea"}}; }));
}

TEST_F(SimulatedTables, AnInnerJoinSendsNoExtraTombstonesOnItsFirstRunOrAfterAReplay) {
  const builder flow = inner_join();
  simulated_instance& instance = cluster_.add_instance();
  const auto write_rows = [&](const text& key) {
    cluster_.write("right", {{key, "no"}, {"alone", "yes"}, {"alone", std::nullopt}});
    cluster_.write("left", {{key, "l"}});
  };
  const auto is_committed = [&] { return cluster_.is_committed("left") && cluster_.is_committed("right"); };
  write_rows("a");
  instance.start(flow, cluster_.options());
  ASSERT_TRUE(cluster_.await(is_committed));
  instance.start(flow, cluster_.options());
  ASSERT_TRUE(cluster_.await([&] { return instance.is(application_state::running); }));
  write_rows("b");
  ASSERT_TRUE(cluster_.await(is_committed));
  EXPECT_EQ(cluster_.read("joined").size(), 2U);
  EXPECT_EQ(cluster_.read("filtered").size(), 0U);
}

TEST_F(SimulatedTables, AForeignKeyJoinFollowsTheRightTablesPartitioner) {
  cluster_.create("orders", 1);
  cluster_.create("customers", 3);
  cluster_.create("all", 1);
  const key_partitioner shifted = [](bytes_view key, std::int32_t partitions) {
    return partition_id((partition_of_key(key, partitions).value() + 1) % partitions);
  };
  builder flow;
  // Fills the right table's topic as a producer with that partitioner would.
  cluster_.create("new-customers", 1);
  flow.graph()->add_sink("shift",
                         {.topic = "customers",
                          .key = make_serde<text>(),
                          .value = make_serde<text>(),
                          .partition_of =
                              [shifted](const untyped_record& record, std::int32_t partitions) {
                                return shifted(as_bytes(value_at<text>(record.key)), partitions);
                              }},
                         {flow.stream<text, text>("new-customers").position().node});
  flow.table<text, text>("orders")
      .left_join(flow.table<text, text>("customers"), customer_of, invoice, {}, shifted)
      .to_stream()
      .to("all");
  cluster_.write("new-customers", {{"a", "Anna"}, {"b", "Ben"}});
  cluster_.write("orders", {{"o1", "a1"}, {"o2", "b1"}});
  cluster_.add_instance().start(flow, cluster_.options());
  EXPECT_TRUE(cluster_.await([&] { return cluster_.read_table("all") == rows{{"o1", "a1+Anna"}, {"o2", "b1+Ben"}}; }));
}

TEST_F(SimulatedTables, HistoryAndWaitingRecordsSurviveTheLossOfADisk) {
  for (const char* topic : {"orders", "prices", "out"}) cluster_.create(topic, 1);
  builder flow({.watermarks = false});
  flow.stream<text, text>("orders")
      .left_join(flow.table<text, text>("prices", {.name = "prices", .history_ms = 1'000}), invoice, join_grace(100ms))
      .to("out");
  const std::int64_t start_ms = cluster_.wall_ms() - 10'000;
  simulated_instance& instance = cluster_.add_instance();
  const auto process = [&](const text& topic, const std::vector<text_record>& records) {
    cluster_.write(topic, records);
    ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed(topic); }));
  };
  instance.start(flow, cluster_.options());
  process("prices", {{"tea", "1", start_ms},
                     {"tea", "2", start_ms + 10},
                     {"tea", "4", start_ms + 5'000},
                     {"tea", "3", start_ms + 4'500}});
  process("orders", {{"tea", "o1", start_ms + 4'400}});
  // The state row and three versions: the first has been removed from the changelog too.
  ASSERT_TRUE(cluster_.await([&] { return cluster_.read_table("app-prices-changelog").size() == 4; }));
  ASSERT_EQ(cluster_.close(instance), "");
  instance.replace_disk();
  instance.start(flow, cluster_.options());
  process("prices", {{"tea", "too old", start_ms + 3'999}});
  process("orders", {{"tea", "o2", start_ms + 4'600}, {"tea", "o3", start_ms + 5'000}});
  instance.start(flow, cluster_.options());
  process("orders", {{"ink", "o4", start_ms + 6'000}});
  std::vector<text> results;
  for (const text_record& each : cluster_.read("out")) results.push_back(each.value.value());
  EXPECT_THAT(results, ::testing::ElementsAre("o1+2", "o2+3", "o3+4"));
}

}  // namespace
}  // namespace moldau::streams
