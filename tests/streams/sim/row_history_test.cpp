#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "moldau/streams/record_processor.hpp"
#include "streams/topology/former_layout.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// A record gets the row of its time and a key keeps its last value, or the application reports it.
namespace moldau::streams {
namespace {
namespace row_history {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using text = std::string;

constexpr const char* uncertain_row = "may not have the row of that time";
constexpr const char* older_record = "after a later one of the same key";

text describe_match(const text& order, const text* row) {
  return order + ":" + (row != nullptr ? *row : "none");
}

text own_value(const text& value) {
  return value;
}

class RowHistory : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* topic : {"orders", "rows", "out"}) cluster_.create(topic, 1);
  }
  void join(const table<text, text>& rows) {
    flow_.stream<text, text>("orders").left_join(rows, describe_match).to("out");
  }
  void join_topic(const text& topic = "rows") { join(flow_.table<text, text>(topic, {.name = "prices"})); }
  void run() {
    app_.start(flow_, cluster_.exactly_once_options());
    cluster_.live(30s);
  }
  std::vector<text> results() {
    std::vector<text> out;
    for (const text_record& each : cluster_.read("out")) out.push_back(each.value.value_or("null"));
    return out;
  }
  /// One row follows its order after 50 ms, and another after 3 s.
  void write_orders_and_rows() {
    cluster_.write("orders", {{"a", "1"}, {"b", "2"}});
    cluster_.live(50ms);
    cluster_.write("rows", {{"a", "together"}});
    cluster_.live(3s);
    cluster_.write("rows", {{"b", "later"}});
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& app_ = cluster_.add_instance();
  std::int64_t past_ms_ = cluster_.wall_ms() - 600'000;
  builder flow_;
};

class NewRows : public RowHistory, public ::testing::WithParamInterface<int> {
 protected:
  void SetUp() override {
    RowHistory::SetUp();
    const auto rows = [&] { return flow_.stream<text, text>("rows"); };
    if (GetParam() == 0) return join_topic();
    join((GetParam() == 1 ? rows() : rows().repartition()).to_table({.name = "prices"}));
  }
};

TEST_P(NewRows, JoinLiveRecordsOnlyIfTheyWereWrittenTogether) {
  run();
  write_orders_and_rows();
  cluster_.live(30s);
  EXPECT_THAT(results(), ElementsAre("1:together", "2:none"));
}

TEST_P(NewRows, JoinABacklogAlikeOnAnotherDisk) {
  run();
  ASSERT_EQ(cluster_.close(app_), "");
  app_.replace_disk();
  write_orders_and_rows();
  run();
  EXPECT_THAT(results(), ElementsAre("1:together", "2:none"));
  EXPECT_FALSE(app_.has_warned(uncertain_row));
}

TEST_P(NewRows, OfTheFirstSnapshotJoinEarlierRecordsWithTheirFirstVersion) {
  cluster_.write("rows",
                 {{"a", "once", past_ms_ + 60'000}, {"b", "CZ", past_ms_ + 60'000}, {"b", "DE", past_ms_ + 90'000}});
  cluster_.write("orders", {{"a", "1", past_ms_}});
  run();
  EXPECT_FALSE(app_.has_warned(uncertain_row));
  ASSERT_EQ(cluster_.close(app_), "");
  cluster_.write("orders", {{"b", "2", past_ms_}});
  run();
  EXPECT_THAT(results(), ElementsAre("1:once", "2:CZ"));
  EXPECT_TRUE(app_.has_warned("prices joined 1 record with a table that may not have"));
}

INSTANTIATE_TEST_SUITE_P(TopicOrStream, NewRows, ::testing::Values(0, 1, 2));

enum class table_kind : std::uint8_t { plain, versioned, own_times, of_stream, aggregated, regrouped };

class EveryTable : public RowHistory, public ::testing::WithParamInterface<std::tuple<table_kind, bool>> {
 protected:
  void join_table_of(const text& topic) {
    join(make_table(topic));
    choose_layout();
  }
  /// An application that has joined its topics directly goes on doing so.
  void choose_layout() {
    if (!std::get<1>(GetParam())) read_all_inputs_directly(*flow_.graph());
  }
  table<text, text> make_table(const text& topic) {
    const auto last = [](const text&, const text& row) { return row; };
    const auto own_ms = [](const record_view& row, std::int64_t) { return row.timestamp_ms; };
    switch (std::get<0>(GetParam())) {
      case table_kind::versioned:
        return flow_.table<text, text>(topic, {.name = "prices", .history_ms = 3'600'000});
      case table_kind::own_times:
        return flow_.table<text, text>(topic, {.name = "prices"}, {.timestamp_of = own_ms});
      case table_kind::of_stream:
        return flow_.stream<text, text>(topic).to_table({.name = "prices"});
      case table_kind::aggregated:
        return flow_.stream<text, text>(topic).group_by_key().reduce(last, {.name = "prices"});
      case table_kind::regrouped:
        return flow_.table<text, text>(topic)
            .group_by([](const text& key, const text& row) { return std::pair(key, row); })
            .reduce(last, last, {.name = "prices"});
      default:
        return flow_.table<text, text>(topic, {.name = "prices"});
    }
  }
};

INSTANTIATE_TEST_SUITE_P(KindsAndRepartitions, EveryTable,
                         ::testing::Combine(::testing::Values(table_kind::plain, table_kind::versioned,
                                                              table_kind::own_times, table_kind::of_stream,
                                                              table_kind::aggregated, table_kind::regrouped),
                                            ::testing::Bool()));

TEST_P(EveryTable, ReportsACompactedTopic) {
  cluster_.create("compacted", 1,
                  {{"cleanup.policy", "compact"}, {"segment.ms", "1000"}, {"min.cleanable.dirty.ratio", "0.01"}});
  cluster_.write("compacted", {{"other", "0"}});
  for (const char* price : {"1", "2", "3"}) {
    cluster_.write("compacted", {{"k", price}});
    cluster_.live(1s);
    if (*price != '3') cluster_.write("orders", {{"k", price}});
    cluster_.live(2s);
  }
  cluster_.write("compacted", {{"last", "0"}});
  ASSERT_TRUE(cluster_.await([&] { return cluster_.read("compacted").size() == 3; }));
  join_table_of("compacted");
  run();
  if (std::get<0>(GetParam()) == table_kind::plain) EXPECT_THAT(results(), ElementsAre("1:3", "2:3"));
  ASSERT_EQ(cluster_.close(app_), "");
  EXPECT_TRUE(app_.has_warned(uncertain_row));
}

class DeletedRow : public RowHistory {
 protected:
  void run_backlog() {
    cluster_.write("rows", {{"k", "row", past_ms_}, {"k", std::nullopt, past_ms_ + 9'000}});
    cluster_.write("orders", {{"k", "k", past_ms_ + 1'000}, {"k", "k", past_ms_ + 10'000}});
    run();
  }
};

TEST_F(DeletedRow, OfAGlobalTableIsReported) {
  const auto rows = flow_.global_table<text, text>("rows", {.in_memory = true});
  flow_.stream<text, text>("orders").left_join(rows, [](const text& key) { return key; }, describe_match).to("out");
  run_backlog();
  EXPECT_TRUE(app_.has_warned("joined 1 record with a table that may not have the row of that time"));
}

TEST_F(RowHistory, AGlobalTableThatWasFilledOnceIsReportedOnlyForRowsAfterTheFirstStart) {
  cluster_.write("rows", {{"a", "row"}});
  cluster_.write("orders", {{"a", "a", past_ms_}});
  const auto rows = flow_.global_table<text, text>("rows", {.in_memory = true});
  flow_.stream<text, text>("orders").left_join(rows, [](const text& key) { return key; }, describe_match).to("out");
  run();
  ASSERT_EQ(cluster_.close(app_), "");
  EXPECT_THAT(results(), ElementsAre("a:row"));
  EXPECT_FALSE(app_.has_warned(uncertain_row));
  write_orders_and_rows();
  cluster_.write("orders", {{"b", "b", past_ms_}});
  run();
  EXPECT_TRUE(app_.has_warned(uncertain_row));
}

class GlobalRows : public RowHistory {
 protected:
  /// The table gets the row of `a` after its order, although that row is older. The row of `b` is newer than its order.
  void write_rows_after_orders() {
    run();
    const std::int64_t now_ms = cluster_.wall_ms();
    cluster_.write("orders", {{"a", "a", now_ms}, {"b", "b", now_ms}});
    cluster_.live(1s);
    cluster_.write("rows", {{"a", "earlier", now_ms - 1}, {"b", "later", now_ms + 900}, {"c", "other", now_ms - 1}});
    cluster_.live(30s);
  }
  global_table<text, text> rows_ = flow_.global_table<text, text>("rows", {.name = "prices", .in_memory = true});
};

TEST_F(GlobalRows, ThatFollowAMissOfAnInnerJoinAreReported) {
  flow_.stream<text, text>("orders").join(rows_, own_value, std::plus<text>()).to("out");
  write_rows_after_orders();
  EXPECT_TRUE(app_.has_warned("prices got 2 records too late for a join"));
}

TEST_F(GlobalRows, ThatALeftJoinHasOvertakenAreReported) {
  flow_.stream<text, text>("orders").left_join(rows_, own_value, describe_match).to("out");
  write_rows_after_orders();
  EXPECT_TRUE(app_.has_warned("prices got 1 record too late for a join"));
}

TEST_F(DeletedRow, OfAStoredJoinOfTablesIsStillFound) {
  cluster_.create("sellers", 1);
  cluster_.write("sellers", {{"k", "seller", past_ms_}});
  join(flow_.table<text, text>("rows").join(flow_.table<text, text>("sellers"), std::plus<text>(), {.name = "both"}));
  run_backlog();
  EXPECT_THAT(results(), ElementsAre("k:rowseller", "k:none"));
  EXPECT_FALSE(app_.has_warned(uncertain_row));
}

TEST_F(RowHistory, EveryWindowWithALastValueReportsAnOlderRecordOfAKey) {
  const auto orders = flow_.stream<text, text>("orders").group_by_key();
  const auto last = [](const text&, const text& order) { return order; };
  const auto add = [](std::int64_t& sum, const text& order) { sum += std::stoi(order); };
  static_cast<void>(orders.windowed(hopping(1h, 10min).grace(1min)).reduce(last, {.name = "hopping"}));
  static_cast<void>(orders.windowed(sliding(1h).grace(1min)).reduce(last, {.name = "sliding"}));
  static_cast<void>(orders.windowed(sessions(1min).grace(1min)).reduce(last, {.name = "sessions"}));
  static_cast<void>(orders.windowed(hopping(1h, 10min).grace(1min)).aggregate(std::int64_t{0}, add, {.name = "sum"}));
  cluster_.write("orders", {{"a", "1", past_ms_ + 3'000}, {"a", "2", past_ms_}});
  run();
  for (const text store : {"hopping", "sliding", "sessions"})
    EXPECT_TRUE(app_.has_warned(store + " processed 1 record after a later one of the same key")) << store;
  EXPECT_FALSE(app_.has_warned("sum processed"));
}

TEST_F(RowHistory, EveryStepWithALastValueReportsAnOlderRecordOfAKey) {
  class idle_processor final : public record_processor<text, text> {
    void on_record(const record<text, text>&) override {}
  };
  static_cast<void>(flow_.table<text, text>("rows", {.name = "table"}));
  const auto orders = flow_.stream<text, text>("orders");
  static_cast<void>(orders.to_table({.name = "copy"}));
  static_cast<void>(orders.group_by_key().reduce([](const text&, const text& last) { return last; }, {.name = "last"}));
  static_cast<void>(orders.group_by_key().count({.name = "count"}));
  flow_.add_store(make_key_value_store("own"));
  orders.process<idle_processor>({"own"}).to("out");
  const auto write = [&](const text& key, std::int64_t time_ms) {
    for (const char* topic : {"rows", "orders"}) cluster_.write(topic, {{key, "", past_ms_ + time_ms}});
  };
  write("a", 9'000);
  write("a", 8'990);
  write("b", 3'000);
  run();
  EXPECT_FALSE(app_.has_warned(older_record));
  write("b", 0);
  cluster_.live(5s);
  for (const text store : {"table", "copy", "last", "own"})
    EXPECT_TRUE(app_.has_warned(store + " processed 1 record after a later one of the same key, by up to 3000 ms"))
        << store;
  EXPECT_FALSE(app_.has_warned("count processed"));
}

TEST_F(RowHistory, ASumIsNotReportedForAnOlderRecordOfAKey) {
  const auto orders = flow_.stream<text, text>("orders").group_by_key();
  const auto add = [](std::int64_t sum, const text& amount) -> std::int64_t { return sum + std::stoi(amount); };
  orders.aggregate(std::int64_t{0}, add, {.name = "sum"})
      .to_stream()
      .map_values([](std::int64_t sum) { return std::to_string(sum); })
      .to("out");
  static_cast<void>(orders.reduce(std::plus<text>(), {.name = "list"}));
  cluster_.write("orders", {{"a", "1", past_ms_}, {"a", "1", past_ms_ - 1'000}, {"a", "5", past_ms_ - 2'000}});
  run();
  EXPECT_THAT(results(), ElementsAre("1", "2", "7"));
  EXPECT_FALSE(app_.has_warned("sum processed"));
  EXPECT_TRUE(app_.has_warned("list processed"));
}

TEST_F(RowHistory, AJoinWithoutAnyMatchIsNamedByItsTopicsEvenForOneRecord) {
  cluster_.write("rows", {{"a", "row"}});
  cluster_.write("orders", {{"A", "order"}});
  flow_.stream<text, text>("orders").join(flow_.table<text, text>("rows"), std::plus<text>()).to("out");
  run();
  EXPECT_TRUE(
      app_.has_warned("the join of orders with rows (KSTREAM-JOIN-0000000004) found no row in its table for 1 of 1"));
}

TEST_F(RowHistory, ANullForeignKeyIsNoDroppedRecord) {
  cluster_.write("orders", {{"a", "order"}});
  const auto none = [](const text&) { return std::optional<text>(); };
  flow_.table<text, text>("orders")
      .join(flow_.table<text, text>("rows"), none, std::plus<text>())
      .to_stream()
      .to("out");
  run();
  ASSERT_TRUE(cluster_.is_committed("orders"));
  EXPECT_FALSE(app_.has_warned("dropped"));
}

TEST_F(RowHistory, ARepartitionBeforeAnOutputSortsABacklog) {
  cluster_.create("events", 3);
  for (int i = 0; i < 300; ++i) cluster_.send("events", {"", "k", past_ms_ + (i * 20L)}, partition_id(i % 3));
  cluster_.flush();
  flow_.stream<text, text>("events").select_key([](const text& key) { return key; }).repartition().to("out");
  run();
  const std::vector<text_record> written = cluster_.read("out");
  EXPECT_EQ(written.size(), 300);
  EXPECT_TRUE(std::ranges::is_sorted(written, {}, &text_record::timestamp_ms));
}

/// Every other order is paid, so the left join sends the results of a backlog out of order.
class BehindALeftJoin : public RowHistory {
 protected:
  static constexpr int orders = 41;

  stream<text, text> join_payments() {
    for (int i = 0; i < orders; ++i) {
      const text id = std::to_string(i);
      cluster_.write("orders", {{id, id, past_ms_ + (i * 1'000L)}});
      if (i % 2 == 0) cluster_.write("rows", {{id, "paid", past_ms_ + (i * 1'000L)}});
    }
    for (const char* topic : {"orders", "rows"}) cluster_.write(topic, {{"end", "end", past_ms_ + 300'000}});
    return flow_.stream<text, text>("orders")
        .left_join(flow_.stream<text, text>("rows"), describe_match, within(5s).grace(0s))
        .filter([](const text& order) { return !order.starts_with("end"); });
  }
  static text shop_of(const text&) { return "shop"; }
  void run_last_value(const stream<text, text>& of_shop) {
    const auto take_last = [](const text&, const text& last) { return last; };
    of_shop.group_by_key().reduce(take_last, {.name = "last"}).to_stream().to("out");
    run();
  }
  void expect_last_order() {
    ASSERT_FALSE(results().empty());
    EXPECT_EQ(results().back(), "40:paid");
    EXPECT_FALSE(app_.has_warned(older_record));
  }
};

TEST_F(BehindALeftJoin, AReduceByAnotherKeyGetsItsRecordsInOrder) {
  run_last_value(join_payments().select_key(shop_of));
  expect_last_order();
}

TEST_F(BehindALeftJoin, AReduceInTheSameTaskIsRefused) {
  run_last_value(join_payments());
  EXPECT_THAT(app_.failure(), ::testing::HasSubstr("out of order: call repartition() before the grouping"));
}

TEST_F(BehindALeftJoin, ARepartitionSortsTheInputOfAReduce) {
  run_last_value(join_payments().repartition().select_key(shop_of));
  expect_last_order();
}

TEST_F(BehindALeftJoin, ARepartitionSortsAnOutput) {
  join_payments().select_key(shop_of).repartition().to("out");
  run();
  const std::vector<text_record> written = cluster_.read("out");
  EXPECT_EQ(written.size(), orders);
  EXPECT_TRUE(std::ranges::is_sorted(written, {}, &text_record::timestamp_ms));
}

/// The table has each key's count of its last closed minute.
class TableOfFinalResults : public RowHistory {
 protected:
  table<text, text> count_minutes(const store_options& store) {
    for (const auto time : {0s, 1s, 60s, 200s}) cluster_.write("rows", {{"a", "", minute_ms_ + (time / 1ms)}});
    for (const auto time : {30s, 300s}) cluster_.write("orders", {{"a", "order", minute_ms_ + (time / 1ms)}});
    return flow_.stream<text, text>("rows")
        .group_by_key()
        .windowed(tumbling(1min).grace(0s))
        .emit_on_close()
        .count()
        .to_stream()
        .map(
            [](const windowed<text>& minute, std::int64_t rows) { return std::pair(minute.key, std::to_string(rows)); })
        .to_table(store);
  }

  std::int64_t minute_ms_ = past_ms_ - (past_ms_ % 60'000);
};

TEST_F(TableOfFinalResults, IsRefusedInAJoinThatCannotWaitForIt) {
  join(count_minutes({.name = "minutes"}));
  run();
  EXPECT_THAT(app_.failure(), ::testing::HasSubstr("give the table a history, and the join a grace period"));
}

TEST_F(TableOfFinalResults, GivesTheRowOfTheRecordsTimeWithAHistoryAndAGracePeriod) {
  const auto minutes = count_minutes({.name = "minutes", .history_ms = 3'600'000});
  flow_.stream<text, text>("orders").left_join(minutes, describe_match, join_grace(0s)).to("out");
  run();
  EXPECT_THAT(results(), ElementsAre("order:2"));
}

TEST_P(EveryTable, AnInnerJoinReportsARowThatFollowsItsRecord) {
  const table<text, text> rows = make_table("rows");
  flow_.stream<text, text>("orders").join(rows, std::plus<text>()).to("out");
  choose_layout();
  run();
  cluster_.write("orders", {{"a", "1"}, {"b", "2"}, {"c", "3"}, {"d", "4"}});
  cluster_.live(1s);
  cluster_.write("rows", {{"a", "soon"}, {"d", std::nullopt}});
  cluster_.live(30s);
  EXPECT_THAT(results(), ::testing::IsEmpty());
  EXPECT_TRUE(app_.has_warned("prices got 1 record too late for a join"));
  cluster_.write("rows", {{"b", "in time"}});
  cluster_.live(40s);
  cluster_.write("rows", {{"c", "much later"}});
  cluster_.live(90s);
  EXPECT_TRUE(app_.has_warned("prices got 1 record too late for a join"));
  EXPECT_TRUE(app_.has_warned("prices got 1 record (2 since the start) too late for a join"));
  EXPECT_FALSE(app_.has_warned("3 since the start"));
}

TEST_F(RowHistory, AJoinWithAnEmptyTopicRestartsWithoutAWarning) {
  flow_.stream<text, text>("orders")
      .left_join(flow_.stream<text, text>("rows"), describe_match, within(1s).grace(1s), {.store = "pairs"})
      .to("out");
  for (const text order : {"", "1", "2"}) {
    if (!order.empty()) cluster_.write("orders", {{"a", order}});
    run();
    ASSERT_EQ(cluster_.close(app_), "");
  }
  EXPECT_FALSE(app_.has_warned("lacks the records"));
}

TEST_F(RowHistory, AnAddedPartitionReportsTheRecordsThatItSkips) {
  cluster_.create("wide", 3);
  flow_.stream<text, text>("wide", {.offset_reset = client::offset_reset::latest}).to("out");
  for (std::int32_t i = 0; i < 3; ++i) cluster_.send("wide", {"a", "old"}, partition_id(i));
  cluster_.flush();
  run();
  ASSERT_EQ(cluster_.close(app_), "");
  EXPECT_FALSE(app_.has_warned("skips"));
  cluster_.get(cluster_.admin().create_partitions({{"wide", {.total = 4}}}));
  cluster_.send("wide", {"a", "new"}, partition_id(3));
  cluster_.flush();
  run();
  EXPECT_TRUE(app_.has_warned("wide-3 has no committed offset, so the application skips its first 1 offsets"));
}

TEST_F(RowHistory, AJoinOfTablesFindsARowThatFollowsItsRecord) {
  const auto rows = flow_.table<text, text>("rows");
  flow_.stream<text, text>("orders").to_table().join(rows, own_value, std::plus<text>()).to_stream().to("out");
  run();
  cluster_.write("orders", {{"1", "a"}});
  cluster_.live(1s);
  cluster_.write("rows", {{"a", ":new"}});
  cluster_.live(30s);
  EXPECT_THAT(results(), ElementsAre("a:new"));
}

/// A join of two streams, of two tables, and by a foreign key. The parameter's second part is a prefix of one side's
/// keys.
class BothSides : public RowHistory, public ::testing::WithParamInterface<std::tuple<int, text>> {};

TEST_P(BothSides, KeysThatNeverMatchAreReported) {
  const auto& [kind, prefix] = GetParam();
  if (kind == 0) {
    const join_windows windows{.before_ms = 60'000, .after_ms = 60'000, .grace_ms = 0};
    flow_.stream<text, text>("orders").join(flow_.stream<text, text>("rows"), std::plus<text>(), windows).to("out");
  } else {
    const auto orders = flow_.table<text, text>("orders");
    const auto rows = flow_.table<text, text>("rows");
    (kind == 1 ? orders.join(rows, std::plus<text>()) : orders.join(rows, own_value, std::plus<text>()))
        .to_stream()
        .to("out");
  }
  for (int i = 0; i < 30; ++i) cluster_.write("orders", {{std::to_string(i), std::to_string(i)}});
  for (int i = 0; i < 30; ++i) cluster_.write("rows", {{prefix + std::to_string(i), "row"}});
  run();
  EXPECT_EQ(results().empty(), !prefix.empty());
  EXPECT_EQ(app_.has_warned("found no partner for any of 30 records"), !prefix.empty());
  EXPECT_FALSE(app_.has_warned("found no row"));
}

INSTANTIATE_TEST_SUITE_P(Joins, BothSides, ::testing::Combine(::testing::Range(0, 3), ::testing::Values("", "\"")));

TEST_P(EveryTable, ReportsARowThatARecordOfItsKeyHasPassed) {
  join_table_of("rows");
  cluster_.write("rows", {{"a", "old"}, {"b", "old"}});
  run();
  const std::int64_t changed_ms = cluster_.wall_ms();
  cluster_.live(3s);
  cluster_.write("orders", {{"a", "1"}});
  cluster_.live(15s);
  ASSERT_THAT(results(), ElementsAre("1:old"));
  cluster_.write("rows", {{"b", "new", changed_ms}});
  cluster_.live(15s);
  EXPECT_FALSE(app_.has_warned("too late for a join"));
  cluster_.write("rows", {{"a", "new", changed_ms}});
  cluster_.live(15s);
  EXPECT_TRUE(app_.has_warned("prices got 1 record too late for a join"));
}

TEST_F(RowHistory, ALeftJoinWarnsOfMissesOnlyIfNoRecordFindsARow) {
  cluster_.create("others", 1);
  cluster_.write("rows", {{"0", "row"}});
  for (int i = 0; i < 30; ++i) cluster_.write("orders", {{std::to_string(i), "order"}});
  const auto orders = flow_.stream<text, text>("orders");
  for (const char* topic : {"rows", "others"})
    orders.left_join(flow_.table<text, text>(topic), describe_match).to("out");
  run();
  EXPECT_TRUE(app_.has_warned("found no row in its table for 30 of 30"));
  EXPECT_FALSE(app_.has_warned("found no row in its table for 29 of 30"));
}

/// An order's value is the time of its creation.
class OrdersWithOwnTimes : public RowHistory {
 protected:
  stream<text, text> read_orders() {
    const auto created_ms = [](const record_view& order, std::int64_t) {
      return std::int64_t{std::stoll(text(as_text(*order.value)))};
    };
    return flow_.stream<text, text>("orders", {.timestamp_of = created_ms}).map_values([](const text&) {
      return text("order");
    });
  }
  /// One row is written between the orders' creation and their sending, and another after both.
  void run_backlog(const stream<text, text>& orders) {
    run_backlog(orders, flow_.table<text, text>("rows", {.name = "prices"}));
  }
  void run_backlog(const stream<text, text>& orders, const table<text, text>& rows) {
    orders.left_join(rows, describe_match).to("out");
    run();
    ASSERT_EQ(cluster_.close(app_), "");
    const text created = std::to_string(cluster_.wall_ms());
    cluster_.live(500ms);
    cluster_.write("rows", {{"a", "before"}});
    cluster_.live(1s);
    cluster_.write("orders", {{"a", created}, {"b", created}});
    cluster_.live(1s);
    cluster_.write("rows", {{"b", "after"}});
    run();
  }
};

TEST_F(OrdersWithOwnTimes, FindARowThatWasWrittenBeforeThem) {
  run_backlog(read_orders());
  EXPECT_THAT(results(), ElementsAre("order:before", "order:none"));
  EXPECT_FALSE(app_.has_warned("found no row"));
}

TEST_F(OrdersWithOwnTimes, FindItInTheTableOfAStream) {
  run_backlog(read_orders(), flow_.stream<text, text>("rows").to_table({.name = "prices"}));
  EXPECT_THAT(results(), ElementsAre("order:before", "order:none"));
}

TEST_F(OrdersWithOwnTimes, FindItBehindRepartitionTopicsToo) {
  run_backlog(read_orders().repartition().select_key([](const text& key, const text&) { return key; }));
  EXPECT_THAT(results(), ElementsAre("order:before", "order:none"));
  for (const text_record& each : cluster_.read("out")) EXPECT_TRUE(each.headers.empty());
}

}  // namespace row_history
}  // namespace
}  // namespace moldau::streams
