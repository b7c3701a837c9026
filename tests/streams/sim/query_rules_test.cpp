#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <iostream>

#include "moldau/streams/queries.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// Queries and global tables, one rule at a time.
namespace moldau::streams {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class QueryRules : public ::testing::Test {
 protected:
  using text = std::string;
  using text_reader = key_value_reader<text, text>;

  void TearDown() override {
    if (HasFailure()) std::cerr << world_.report(60);
  }

  static builder table(store_options options = {.name = "s"}) {
    builder flow;
    static_cast<void>(flow.table<text, text>("in", std::move(options)));
    return flow;
  }
  static builder global(const text& topic = "table", bool in_memory = false) {
    builder flow;
    static_cast<void>(flow.global_table<text, text>(topic, {.name = "s", .in_memory = in_memory}));
    return flow;
  }

  void start(simulated_instance& on, const builder& flow, client::properties more = {}) {
    on.start(flow, cluster_.options(std::move(more)));
    ASSERT_TRUE(cluster_.await([&] { return on.is(application_state::running); }));
  }
  void write_and_commit(const std::vector<text_record>& records) {
    cluster_.write("in", records);
    ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in"); }));
  }
  static text_reader reader_on(simulated_instance& on, reader_options<text> options = {}) {
    return text_reader::open(on.app(), "s", std::move(options)).value();
  }
  template <typename T>
  result<T> outcome_of(async<T> query) {
    if (!world_.run_until([&] { return query.is_ready(); }, 10s)) throw std::runtime_error("a query hangs");
    return query.get();
  }
  template <typename T>
  error error_of(async<T> query) {
    const result<T> outcome = outcome_of(std::move(query));
    return outcome ? error{errc::none, "no error"} : outcome.error();
  }
  /// The value, "none", or the error's message.
  text find(const text_reader& reader, const text& key) {
    const auto found = outcome_of(reader.find(key));
    return found ? found->value_or("none") : found.error().message;
  }
  std::vector<text> keys_on(simulated_instance& on) {
    std::vector<text> out;
    for (const auto& each : cluster_.get(reader_on(on).all()).rows) out.push_back(each.key);
    return out;
  }

  moldau::testing::sim::simulator world_{1};
  streams_world cluster_{world_, 1};
  simulated_instance& a_ = cluster_.add_instance();
  simulated_instance& b_ = cluster_.add_instance();
};

TEST_F(QueryRules, MistakesAreRefusedWithTheirReasons) {
  cluster_.create("in", 2);
  a_.start(table(), cluster_.options());
  const text_reader reader = reader_on(a_);
  EXPECT_EQ(error_of(reader.find("k")).code, query_errc::try_again);
  write_and_commit({{"k", "text"}});
  EXPECT_EQ(find(reader, "k"), "text");
  EXPECT_EQ(find(reader, "other"), "none");

  EXPECT_EQ(text_reader::open(a_.app(), "t").error().message, "the topology has no store called t; it has [s]");
  EXPECT_EQ((window_reader<text, text>::open(a_.app(), "s").error().message),
            "store s needs a key_value_reader, not a window_reader");
  EXPECT_FALSE(text_reader::open(a_.app(), "s", {.timeout_ms = 0}));
  EXPECT_THAT(error_of(key_value_reader<text, std::int64_t>::open(a_.app(), "s")->find("k")).message,
              HasSubstr("can't be read with the reader's types"));
  EXPECT_THAT(error_of(reader.range("b", "a")).message, HasSubstr("begins after its end"));
  EXPECT_THAT(error_of(reader.all({.limit = 0})).message, HasSubstr("limit"));
  EXPECT_THAT(error_of(reader.all({.limit = page_rows_max + 1})).message, HasSubstr("limit"));
  EXPECT_THAT(error_of(reader.all({.after = "k"})).message, HasSubstr("must be the `next` of a page"));
  EXPECT_THAT(error_of(reader.in_partition(partition_id(2)).all()).message, HasSubstr("has no partition 2"));
  EXPECT_THAT(
      find(reader_on(a_, {.partitioner = [](const text&, std::int32_t all) { return partition_id(all); }}), "k"),
      HasSubstr("chose partition 2"));

  EXPECT_EQ(cluster_.close(a_), "");
  EXPECT_EQ(error_of(reader.find("k")).code, errc::closed);
  EXPECT_EQ(reader.hosts().error().code, errc::closed);
  for (const char* address : {"host", ":80", "host:0", "host:65536", "host:80/", "a b:80"}) {
    application_options options = cluster_.options();
    options.application_server = address;
    EXPECT_THROW(a_.start(table(), options), std::runtime_error) << address;
  }
}

TEST_F(QueryRules, TwoInstancesNameEachOtherAndRefuseRangesThatTheyHoldInPart) {
  cluster_.create("in", 2);
  start(a_, table(), {{"application.server", "a:1"}, {"num.standby.replicas", "1"}});
  start(b_, table(), {{"application.server", "b:2"}, {"num.standby.replicas", "1"}});
  write_and_commit({{"k", "v"}});
  ASSERT_TRUE(cluster_.await([&] { return a_.app().metrics().is_balanced && b_.app().metrics().is_balanced; }));
  cluster_.live(2s);

  const partition_hosts hosts = reader_on(a_).host_of("k").value();
  simulated_instance& owner = hosts.is_local ? a_ : b_;
  simulated_instance& other = hosts.is_local ? b_ : a_;
  EXPECT_EQ(hosts.active, hosts.is_local ? "a:1" : "b:2");
  EXPECT_THAT(hosts.standbys, ElementsAre(hosts.is_local ? "b:2" : "a:1"));
  EXPECT_EQ(find(reader_on(owner), "k"), "v");
  const error refusal = error_of(reader_on(other).find("k"));
  EXPECT_EQ(refusal.code, query_errc::other_instance);
  EXPECT_FALSE(refusal.retriable());
  EXPECT_THAT(refusal.message, HasSubstr(hosts.active.value()));
  EXPECT_EQ(find(reader_on(other, {.allow_stale = true}), "k"), "v");
  EXPECT_EQ(error_of(reader_on(owner).all()).code, query_errc::other_instance);
  EXPECT_EQ(cluster_.get(reader_on(owner).in_partition(hosts.partition).all()).rows.size(), 1);

  // The restart is quicker than the session, so the group has no reason of its own to rebalance.
  start(owner, table(), {{"application.server", "c:3"}, {"num.standby.replicas", "1"}});
  EXPECT_TRUE(cluster_.await([&] { return reader_on(other).host_of("k").value_or(hosts).active == "c:3"; }, 20s));
}

TEST_F(QueryRules, AnInstanceWithoutContactToItsGroupAnswersNothing) {
  cluster_.create("in", 1);
  start(a_, table());
  write_and_commit({{"k", "v"}});
  world_.net().isolate(a_.host());
  cluster_.live(7s);
  const error refusal = error_of(reader_on(a_).find("k"));
  EXPECT_EQ(refusal.code, query_errc::try_again);
  EXPECT_TRUE(refusal.retriable());
}

TEST_F(QueryRules, ExactlyOnceAQueryBringsTheCommitForwardAndFailsIfThereIsNone) {
  cluster_.create("in", 1);
  start(a_, table(), {{"processing.guarantee", "exactly_once_v2"}, {"commit.interval.ms", "9000"}});
  const text_reader reader = reader_on(a_, {.timeout_ms = 2'000});
  cluster_.write("in", {{"k", "committed"}});
  cluster_.live(500ms);
  ASSERT_EQ(cluster_.committed("in"), 0);
  EXPECT_EQ(find(reader, "k"), "committed");
  EXPECT_EQ(cluster_.committed("in"), 1);

  cluster_.write("in", {{"k", "open"}});
  cluster_.live(500ms);
  world_.net().isolate(a_.host());
  EXPECT_THAT(find(reader, "k"), HasSubstr("didn't answer within 2000 ms"));
}

TEST_F(QueryRules, KeysAreFoundWithThePartitionerThatPlacedThem) {
  cluster_.create("in", 5);
  builder flow;
  static_cast<void>(flow.stream<text, text>("in")
                        .group_by([](const text& value) { return value; })
                        .reduce([](const text&, const text& last) { return last; }, {.name = "s"}));
  start(a_, flow, {{"producer.partitioner", "consistent"}});
  const auto crc = [](const text& key, std::int32_t partitions) {
    return client::partition_of_key(client::partitioner::consistent, as_bytes(key), partitions).value();
  };
  int misplaced = 0;
  for (const text key : {"a", "b", "c", "d"}) {
    cluster_.write("in", {{"k", key}});
    EXPECT_TRUE(cluster_.await([&] { return find(reader_on(a_), key) == key; }, 5s)) << key;
    EXPECT_EQ(find(reader_on(a_, {.partitioner = crc}), key), key);
    EXPECT_EQ(reader_on(a_).host_of(key).value().partition, crc(key, 5));
    misplaced += crc(key, 5) != partition_of_key(as_bytes(key), 5) ? 1 : 0;
  }
  EXPECT_GT(misplaced, 0);
}

TEST_F(QueryRules, LookupsFollowAKnownPartitionerAndWarnOfAnUnknownOne) {
  for (const char* topic : {"in", "orders", "out"}) cluster_.create(topic, 4);
  const auto crc = [](const text& key, std::int32_t partitions) {
    return client::partition_of_key(client::partitioner::consistent, as_bytes(key), partitions).value();
  };
  for (const text key : {"a", "b", "c", "d", "e", "f"}) cluster_.send("in", {key, "row"}, crc(key, 4));
  builder flow({.watermarks = false});
  flow.stream<text, text>("orders")
      .join(flow.table<text, text>("in", {.name = "s"}), [](const text&, const text& row) { return row; })
      .to("out");
  start(a_, flow);
  write_and_commit({});
  EXPECT_EQ(find(reader_on(a_, {.partitioner = crc}), "a"), "row");
  EXPECT_FALSE(a_.has_warned("lookups in store s"));

  // The next instance reads no record of the table's topic.
  ASSERT_EQ(cluster_.close(a_), "");
  start(b_, flow);
  for (const text key : {"a", "b", "c", "d", "e", "f"}) EXPECT_EQ(find(reader_on(b_), key), "row") << key;
  EXPECT_FALSE(b_.has_warned("lookups in store s"));

  cluster_.send("in", {"g", "row"}, partition_id((crc("g", 4).value() + 1) % 4));
  write_and_commit({});
  find(reader_on(b_), "a");
  EXPECT_TRUE(b_.has_warned("lookups in store s miss rows, because in isn't partitioned by murmur2"));
}

TEST_F(QueryRules, AKeyWhosePartitionIsUnknownIsRefused) {
  cluster_.create("in", 2);
  cluster_.create("more", 3);
  builder flow({.watermarks = false});
  static_cast<void>(flow.stream<text, text>(std::vector<text>{"in", "more"}).to_table({.name = "s"}));
  start(a_, flow);
  write_and_commit({{"k", "v"}});
  EXPECT_THAT(find(reader_on(a_), "k"), HasSubstr("different numbers of partitions"));
  EXPECT_EQ(find(reader_on(a_).in_partition(partition_of_key(as_bytes("k"), 2)), "k"), "v");
  EXPECT_THAT(keys_on(a_), ElementsAre("k"));
}

TEST_F(QueryRules, APrefixScanPagesThroughItsKeysAlone) {
  cluster_.create("in", 2);
  start(a_, table());
  write_and_commit(
      {{"a", "v"}, {"b", "v"}, {"b1", "v"}, {"b\xff\xff", "v"}, {"c", "v"}, {"\xff", "v"}, {"\xff!", "v"}});
  const auto keys_with = [&](const text& prefix) {
    std::vector<text> out;
    page_request paging{.limit = 2};
    do {
      const auto found = cluster_.get(reader_on(a_).with_prefix(prefix, paging));
      for (const auto& each : found.rows) out.push_back(each.key);
      paging.after = found.next;
    } while (!paging.after.empty());
    return out;
  };
  EXPECT_THAT(keys_with("b"), ElementsAre("b", "b1", "b\xff\xff"));
  EXPECT_THAT(keys_with("b\xff"), ElementsAre("b\xff\xff"));
  EXPECT_THAT(keys_with("\xff"), ElementsAre("\xff", "\xff!"));
  EXPECT_EQ(keys_with("").size(), 7);
}

TEST_F(QueryRules, AVersionedTableAnswersAsOfATime) {
  cluster_.create("in", 2);
  start(a_, table({.name = "s", .history_ms = 60'000}));
  const std::int64_t now_ms = cluster_.wall_ms();
  write_and_commit({{"k", "new", now_ms}, {"k", "old", now_ms - 20}, {"k", std::nullopt, now_ms - 10}});
  const auto versions = versioned_reader<text, text>::open(a_.app(), "s").value();
  EXPECT_EQ(cluster_.get(versions.find("k")).value().value, "new");
  EXPECT_EQ(cluster_.get(versions.find("k", now_ms - 11)).value().timestamp_ms, now_ms - 20);
  EXPECT_FALSE(cluster_.get(versions.find("k", now_ms - 10)));
  std::vector<text> history;
  for (const auto& each : cluster_.get(versions.history("k")).rows) history.push_back(each.value.value_or("deleted"));
  EXPECT_THAT(history, ElementsAre("new", "deleted", "old"));
  EXPECT_EQ(find(reader_on(a_), "k"), "new");
  EXPECT_THAT(keys_on(a_), ElementsAre("k"));
}

TEST_F(QueryRules, AGlobalTableResumesWhereItWasSaved) {
  cluster_.create("table", 2);
  cluster_.write("table", {{"a", "1"}, {"b", "1"}, {"c", "1"}});
  start(a_, global());
  EXPECT_TRUE(reader_on(a_).host_of("a").value().is_local);
  cluster_.write("table", {{"d", "1"}});
  cluster_.live(12s);
  a_.kill();
  // The saved rows are the only source of the first records now.
  cluster_.get(cluster_.admin().delete_records(cluster_.ends("table")));
  cluster_.write("table", {{"b", std::nullopt}, {"e", "1"}});
  start(a_, global());
  EXPECT_THAT(keys_on(a_), ElementsAre("a", "c", "d", "e"));
  EXPECT_EQ(find(reader_on(a_), "d"), "1");
  EXPECT_FALSE(a_.has_warned("from the beginning"));
  start(a_, global("table", /*in_memory=*/true));
  EXPECT_THAT(keys_on(a_), ElementsAre("e"));
}

TEST_F(QueryRules, AGlobalTableIsReadAnewIfItsSavedRowsMayDifferFromItsTopic) {
  for (const char* topic : {"table", "other"}) cluster_.create(topic, 1);
  const auto keys_after_restart = [&](const text& topic) {
    start(a_, global(topic));
    std::vector<text> keys = keys_on(a_);
    EXPECT_EQ(cluster_.close(a_), "");
    return keys;
  };
  cluster_.write("table", {{"a", "1"}});
  EXPECT_THAT(keys_after_restart("table"), ElementsAre("a"));

  // A deletion is trimmed before the instance has read it.
  cluster_.write("table", {{"a", std::nullopt}});
  cluster_.get(cluster_.admin().delete_records(cluster_.ends("table")));
  cluster_.write("table", {{"b", "1"}});
  EXPECT_THAT(keys_after_restart("table"), ElementsAre("b"));

  cluster_.write("other", {{"c", "1"}, {"c", "2"}, {"c", "3"}, {"c", "4"}});
  EXPECT_THAT(keys_after_restart("other"), ElementsAre("c"));

  cluster_.get(cluster_.admin().delete_topics({"other"}));
  cluster_.create("other", 1, {{"cleanup.policy", "compact"}, {"delete.retention.ms", "10000"}});
  cluster_.write("other", {{"d", "1"}, {"d", "2"}, {"d", "3"}, {"d", "4"}, {"d", "5"}});
  EXPECT_THAT(keys_after_restart("other"), ElementsAre("d"));

  cluster_.write("other", {{"d", std::nullopt}, {"e", "1"}});
  cluster_.live(10s);
  EXPECT_THAT(keys_after_restart("other"), ElementsAre("e"));
  EXPECT_TRUE(a_.has_warned("compaction may have removed deletions"));
}

}  // namespace
}  // namespace moldau::streams
