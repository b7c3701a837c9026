#include <gtest/gtest.h>

#include <cstdlib>
#include <nlohmann/json.hpp>

#include "../../common/tests/guide.hpp"
#include "../../common/tests/scripted_server.hpp"
#include "../../common/topic_lookup.hpp"
#include "../sink.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::search {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// Run by tests/connect/connectors/test_search.py, which starts the server.
TEST(SearchSinkAgainstOpenSearch, DocumentsAreWrittenMergedDeletedAndReported) {
  const char* const url = std::getenv("MOLDAU_OPENSEARCH_URL");
  ASSERT_NE(url, nullptr) << "OpenSearch is missing: set MOLDAU_OPENSEARCH_URL, or run `ctest -R connectors.search`";
  test_worker worker;
  sink_context context(worker.host());
  http_client client({.urls = {url}});
  const auto found = [&](const std::string& path) {
    const auto answer = client.send("GET", path);
    return answer ? nlohmann::json::parse(answer->body, nullptr, false) : nlohmann::json(answer.error().message);
  };
  const auto put = [&](const properties& more, const std::vector<record>& records) {
    properties given = {{"connection.url", url}, {"connection.compression", "true"}};
    for (const auto& [name, text] : more) given[name] = text;
    EXPECT_TRUE(check_search(settings(search_definition(), given)).empty());
    search_sink_task task;
    ASSERT_TRUE(task.start(settings(search_definition(), given), context));
    const auto done = task.put(records);
    ASSERT_TRUE(done) << done.error().message;
  };
  const schema person = schema::structure("person")
                            .field("name", schema::string().optional())
                            .field("age", schema::int32().optional())
                            .field("born", schema::date().optional())
                            .field("paid", schema::decimal(2).optional());
  const auto record_of = [&](std::int64_t offset, const value& key, const value& content) {
    return record{.topic = "People",
                  .partition = 0,
                  .key = key,
                  .value_schema = content.kind() == value_kind::structure ? person : schema(),
                  .value = content,
                  .offset = offset,
                  .original_topic = "People",
                  .original_partition = 0,
                  .original_offset = offset};
  };
  const value ada = value::structure(person, {"Ada", 36, value::date(365), parse_decimal("12.50").value()});

  // The schema becomes the mapping; an older record doesn't replace a newer one.
  put({}, {record_of(5, "a/b", ada), record_of(6, "bob", value::structure(person, {"Bob", 40}))});
  put({}, {record_of(4, "a/b", value::structure(person, {"old"}))});
  EXPECT_EQ(found("/people/_mapping")["people"]["mappings"]["properties"]["age"]["type"], "integer");
  EXPECT_EQ(found("/people/_mapping")["people"]["mappings"]["properties"]["born"]["type"], "date");
  EXPECT_EQ(found("/people/_doc/a%2Fb")["_source"],
            nlohmann::json::parse(R"({"name":"Ada","age":36,"born":31536000000,"paid":12.5})"));

  // Deletes, by tombstones: the guide's example.
  properties example = test_support::guide_example("search.md", "people-search.properties");
  example["connection.url"] = url;
  put(example, {record_of(7, "bob", value()), record_of(7, "fay", value::map({{"name", "Fay"}}))});
  EXPECT_EQ(found("/people/_doc/fay")["_source"]["name"], "Fay");
  EXPECT_EQ(found("/people/_doc/bob")["found"], false);

  // Merged fields, without a schema.
  const properties merged = {{"write.method", "UPSERT"}, {"schema.ignore", "true"}};
  put(merged, {record_of(8, "cem", value::map({{"name", "Cem"}})), record_of(9, "cem", value::map({{"age", 7}}))});
  EXPECT_EQ(found("/people/_doc/cem")["_source"], nlohmann::json::parse(R"({"name":"Cem","age":7})"));

  // One that the mapping refuses, between others.
  put({{"schema.ignore", "true"}},
      {record_of(10, "dee", value::map({{"age", "not a number"}})), record_of(11, "eva", value::map({{"age", 5}}))});
  ASSERT_EQ(worker.reported.size(), 1U);
  EXPECT_NE(worker.reported[0].second.message.find("People-0 offset 10"), std::string::npos);
  EXPECT_EQ(found("/people/_doc/eva")["found"], true);

  // An index that is blocked or closed is waited for; its documents aren't bad.
  search_sink_task task;
  const settings waiting(search_definition(), {{"connection.url", url}, {"max.retries", "1"}});
  ASSERT_TRUE(task.start(waiting, context));
  const auto survives = [&](const char* method, const std::string& begin, const std::string& end, std::int64_t offset,
                            const std::string& begin_body = {}, const std::string& end_body = {}) {
    SCOPED_TRACE(begin);
    const std::vector<record> records = {record_of(offset, "gil", value::map({{"age", offset}}))};
    ASSERT_EQ(client.send(method, begin, begin_body).value().status, 200);
    const auto refused = task.put(records);
    ASSERT_FALSE(refused);
    EXPECT_TRUE(refused.error().retriable()) << refused.error().message;
    ASSERT_EQ(client.send(method, end, end_body).value().status, 200);
    EXPECT_TRUE(task.put(records));
    EXPECT_EQ(found("/people/_doc/gil")["_source"]["age"], offset);
  };
  survives("PUT", "/people/_settings", "/people/_settings", 12, R"({"index.blocks.write":true})",
           R"({"index.blocks.write":false})");
  survives("POST", "/people/_close", "/people/_open", 13);
  EXPECT_EQ(worker.reported.size(), 1U);
}

class SearchProofsAgainstOpenSearch : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(url_, nullptr); }

  /// Writes the documents of a topic from offset 0, in a new task. Returns the task's error, if any.
  std::string replay(const std::string& topic, properties given, const std::vector<std::pair<value, value>>& documents,
                     std::int64_t timestamp_ms = 1000) {
    given.insert({{"connection.url", url_}, {"schema.ignore", "true"}});
    std::vector<record> records;
    for (const auto& [key, content] : documents) {
      const std::int64_t offset = std::ssize(records);
      records.push_back({.topic = route_.empty() ? topic : route_,
                         .partition = 0,
                         .key = key,
                         .value = content.is_null() ? value() : value::map({{"n", content}}),
                         .timestamp_ms = timestamp_ms,
                         .offset = offset,
                         .original_topic = topic,
                         .original_partition = 0,
                         .original_offset = offset});
    }
    worker_.store(topic_lookup::query("end_offset", topic, 0), std::int64_t{std::ssize(records)});
    search_sink_task task;
    EXPECT_TRUE(task.start(settings(search_definition(), given), context_));
    const auto done = task.put(records);
    return done ? "" : done.error().message;
  }
  nlohmann::json send(const char* method, const std::string& path, const std::string& body = {}) {
    const http_response response = http_client({.urls = {url_}}).send(method, path, body).value();
    EXPECT_LT(response.status, 300) << response.body;
    return nlohmann::json::parse(response.body);
  }

  const char* url_ = std::getenv("MOLDAU_OPENSEARCH_URL");
  std::string route_;
  test_worker worker_;
  sink_context context_{worker_.host()};
};

TEST_F(SearchProofsAgainstOpenSearch, AnotherTopicsRecordsAreWrittenOrFailTheTask) {
  for (int run = 0; run < 2; ++run) EXPECT_EQ(replay("stock", {}, {{"a", 1}, {"b", 2}, {"a", 3}}), "");
  EXPECT_EQ(send("GET", "/stock/_doc/a")["_source"]["n"], 3);
  EXPECT_EQ(replay("stock", {}, {{"c", 4}, {"b", 5}}), "");
  EXPECT_EQ(send("GET", "/stock/_doc/b")["_source"]["n"], 5);
  EXPECT_TRUE(replay("stock", {}, {{"a", 6}}).contains("document.versions=none"));
  EXPECT_TRUE(replay("stock", {}, {{"a", 6}, {"d", 7}, {"e", 8}}).contains("document.versions=none"));
  EXPECT_EQ(replay("stock", {{"document.versions", "none"}}, {{"a", 6}}), "");
  EXPECT_EQ(send("GET", "/stock/_doc/a")["_source"]["n"], 6);
}

TEST_F(SearchProofsAgainstOpenSearch, AnotherTopicDoesNotReplaceDocumentsWhoseIdsAreOffsets) {
  send("PUT", "/clicks", R"({"mappings":{"_meta":{"owner":"web"}}})");
  worker_.store(topic_lookup::query("topic_id", "clicks", 0), "first");
  for (int run = 0; run < 2; ++run) EXPECT_EQ(replay("clicks", {{"key.ignore", "true"}}, {{{}, 1}}), "");
  worker_.store(topic_lookup::query("topic_id", "clicks", 0), "second");
  EXPECT_TRUE(replay("clicks", {{"key.ignore", "true"}}, {{{}, 2}}).contains("use.autogenerated.ids=true"));
  EXPECT_EQ(send("GET", "/clicks/_doc/clicks%2B0%2B0")["_source"]["n"], 1);
  EXPECT_EQ(send("GET", "/clicks/_mapping")["clicks"]["mappings"]["_meta"]["owner"], "web");
  send("DELETE", "/clicks/_doc/clicks%2B0%2B0");
  EXPECT_EQ(replay("clicks", {{"key.ignore", "true"}}, {{{}, 2}}), "") << "an empty index has nothing to lose";
}

TEST_F(SearchProofsAgainstOpenSearch, ACopyOfTheTopicDoesNotReplaceDocumentsWhoseIdsAreOffsets) {
  worker_.store(topic_lookup::query("topic_id", "views", 0), "original");
  EXPECT_EQ(replay("views", {{"key.ignore", "true"}}, {{{}, 1}}), "");
  worker_.store(topic_lookup::query("own_topic_id", "views", 0), "copy");
  EXPECT_TRUE(replay("views", {{"key.ignore", "true"}}, {{{}, 2}}).contains("use.autogenerated.ids=true"));
  EXPECT_EQ(send("GET", "/views/_doc/views%2B0%2B0")["_source"]["n"], 1);
}

TEST_F(SearchProofsAgainstOpenSearch, AReplayReplacesTheDocumentsOfEachReleaseAndARestoreWarns) {
  // Only release 0.6 set such a version.
  send("PUT", "/visits/_doc/visits%2B0%2B0?version=8999999999995000&version_type=external_gte", R"({"n":0})");
  send("PUT", "/visits/_doc/visits%2B0%2B1", R"({"n":0})");
  for (const std::string method : {"insert", "upsert"}) {
    const int n = method.front();
    send("PUT", "/visits/_settings", R"({"index.blocks.read":true})");
    EXPECT_EQ(replay("visits", {{"key.ignore", "true"}, {"write.method", method}}, {{{}, n}, {{}, n}}), "");
    send("PUT", "/visits/_settings", R"({"index.blocks.read":false})");
    for (const std::string at : {"0", "1"})
      EXPECT_EQ(send("GET", "/visits/_doc/visits%2B0%2B" + at)["_source"]["n"], n);
  }
  EXPECT_EQ(replay("visits", {{"key.ignore", "true"}}, {{{}, 1}, {{}, 1}}), "");
  EXPECT_TRUE(worker_.lines.back().contains("as in a replay"));
  EXPECT_EQ(replay("visits", {{"key.ignore", "true"}}, {{{}, 2}}), "");
  EXPECT_TRUE(worker_.lines.back().contains("as after a restore"));
}

TEST_F(SearchProofsAgainstOpenSearch, ARenamedTopicKeepsItsReleasedIdsAndASecondOneGetsItsOwn) {
  send("PUT", "/all", R"({"mappings":{"_meta":{"moldau_topic_ids":{"old":"old"}}}})");
  send("PUT", "/all/_doc/all%2B0%2B0", R"({"n":"released"})");
  route_ = "all";
  for (const char* const topic : {"new", "old", "new"}) {
    worker_.store(topic_lookup::query("topic_id", topic, 0), topic);
    EXPECT_EQ(replay(topic, {{"key.ignore", "true"}}, {{{}, topic}}), "");
  }
  EXPECT_EQ(send("GET", "/all/_doc/all%2B0%2B0")["_source"]["n"], "old");
  EXPECT_EQ(send("GET", "/all/_doc/new%2B0%2B0")["_source"]["n"], "new");
}

TEST_F(SearchProofsAgainstOpenSearch, MergedTopicsKeepTheirDocumentsBehindAnAliasThatHasRolledOver) {
  send("PUT", "/rolled-1", R"({"aliases":{"rolled":{}}})");
  send("PUT", "/rolled-2", R"({"aliases":{"rolled":{"is_write_index":true}}})");
  route_ = "rolled";
  for (const char* const key : {"topics", "topics.regex"}) {
    for (const char* const topic : {"eu", "us"}) {
      worker_.store(topic_lookup::query("topic_id", topic, 0), topic);
      const char* const both = key == std::string_view("topics") ? "eu,us" : "eu|us";
      EXPECT_EQ(replay(topic, {{"key.ignore", "true"}, {key, both}}, {{{}, topic}}), "");
    }
    send("POST", "/rolled/_refresh");
    EXPECT_EQ(send("GET", "/rolled/_count")["count"], 2);
  }
}

TEST_F(SearchProofsAgainstOpenSearch, ARenamedTopicKeepsItsReleasedIdsBehindAnAliasAndASecondOneGetsItsOwn) {
  send("PUT", "/sales-1", R"({"aliases":{"sales":{}}})");
  send("PUT", "/sales-2", R"({"aliases":{"sales":{"is_write_index":true}}})");
  send("PUT", "/sales/_doc/sales%2B0%2B0?refresh", R"({"n":"eu.sales","added":1})");
  route_ = "sales";
  for (const auto& [topic, count] : {std::pair("eu.sales", 1), {"us.sales", 2}, {"eu.sales", 2}, {"us.sales", 2}}) {
    worker_.store(topic_lookup::query("topic_id", topic, 0), topic);
    EXPECT_EQ(replay(topic, {{"key.ignore", "true"}, {"topics.regex", ".*"}}, {{{}, topic}}), "");
    send("POST", "/sales/_refresh");
    EXPECT_EQ(send("GET", "/sales/_count")["count"], count) << topic;
  }
}

TEST_F(SearchProofsAgainstOpenSearch, TwoConnectorsKeepTheirIdsWhileAnAliasGainsAndLosesAnIndex) {
  route_ = "sessions";
  const auto count_after_replays = [&] {
    for (const char* const topic : {"web", "app"}) {
      worker_.store(topic_lookup::query("topic_id", topic, 0), topic);
      EXPECT_EQ(replay(topic, {{"key.ignore", "true"}, {"topics", topic}}, {{{}, topic}}), "");
      send("POST", "/sessions/_refresh");
    }
    return send("GET", "/sessions/_count")["count"].get<int>();
  };
  send("PUT", "/sessions-2", R"({"aliases":{"sessions":{"is_write_index":true}}})");
  for (int round = 0; round < 2; ++round) {
    send("PUT", "/sessions-1", R"({"aliases":{"sessions":{}}})");
    EXPECT_EQ(count_after_replays(), 2);
    send("DELETE", "/sessions-1");
    EXPECT_EQ(count_after_replays(), 2);
  }
}

TEST_F(SearchProofsAgainstOpenSearch, ATopicDoesNotReplaceTheDocumentsOfOneThatWasRenamedToIt) {
  send("PUT", "/taken", R"({"mappings":{"_meta":{"moldau_topic_ids":{"old":"old"}}}})");
  send("PUT", "/taken/_doc/taken%2B0%2B0", R"({"n":1})");
  worker_.store(topic_lookup::query("topic_id", "taken", 0), "new");
  EXPECT_TRUE(replay("taken", {{"key.ignore", "true"}}, {{{}, 2}}).contains("use.autogenerated.ids=true"));
  EXPECT_EQ(send("GET", "/taken/_doc/taken%2B0%2B0")["_source"]["n"], 1);
}

/// The proxy stands in for Confluent's role: create_index, read, write and view_index_metadata.
TEST_F(SearchProofsAgainstOpenSearch, ARoleWithoutClusterOrManagementRightsWrites) {
  http_client forward({.urls = {url_}});
  const test_support::scripted_server proxy([&](const auto& asked) -> std::pair<int, std::string> {
    const std::string method = asked.line.substr(0, asked.line.find(' '));
    if (asked.target() == "/" || asked.line.contains("_refresh") ||
        (method == "PUT" && asked.line.contains("_mapping")))
      return {403, R"({"error":{"type":"security_exception"}})"};
    const http_response response = forward.send(method.c_str(), asked.target(), asked.body).value();
    return {response.status, response.body};
  });
  const properties given = {
      {"connection.url", proxy.url()}, {"key.ignore", "true"}, {"behavior.on.null.values", "delete"}};
  EXPECT_TRUE(check_search(settings(search_definition(), given)).empty());
  worker_.store(topic_lookup::query("topic_id", "role", 0), "first");
  for (const int n : {1, 2}) EXPECT_EQ(replay("role", given, {{{}, n}, {"tombstone", {}}}), "");
  EXPECT_EQ(send("GET", "/role/_doc/role%2B0%2B0")["_source"]["n"], 2);
}

TEST_F(SearchProofsAgainstOpenSearch, ADataStreamSkipsOnlyTheDocumentsThatItHolds) {
  send("PUT", "/_index_template/logs", R"({"index_patterns":["logs-shop-*"],"data_stream":{}})");
  properties stream = {{"data.stream.type", "LOGS"}, {"data.stream.dataset", "shop"}};
  for (int run = 0; run < 2; ++run) EXPECT_EQ(replay("events", stream, {{"a", 1}}), "");
  stream["key.ignore"] = "true";
  for (int run = 0; run < 2; ++run) EXPECT_EQ(replay("events", stream, {{{}, 1}}), "");
  EXPECT_TRUE(worker_.reported.empty());
  EXPECT_EQ(replay("events", stream, {{{}, 2}}, 2000), "");
  stream.erase("key.ignore");
  EXPECT_EQ(replay("events", stream, {{"a", 2}}), "");
  ASSERT_EQ(worker_.reported.size(), 2U);
  for (const auto& [one, why] : worker_.reported) EXPECT_TRUE(why.message.contains("another document")) << why.message;
}

TEST_F(SearchProofsAgainstOpenSearch, TheProbeForAnUnknownErrorWritesNothing) {
  http_client forward({.urls = {url_}});
  const test_support::scripted_server proxy([&](const auto& asked) -> std::pair<int, std::string> {
    if (asked.body.contains("spoiler")) return {200, R"({"items":[{"index":{"status":500,"error":{"type":"new"}}}]})"};
    const http_response response = forward.send("POST", asked.target(), asked.body, "application/x-ndjson").value();
    return {response.status, response.body};
  });
  EXPECT_EQ(replay("probed", {}, {{"a", 1}}), "");
  const properties through_proxy = {{"connection.url", proxy.url()},
                                    {"batch.size", "1"},
                                    {"external.resource.usage", "INDEX"},
                                    {"topic.to.external.resource.mapping", "probed:probed"}};
  EXPECT_EQ(replay("probed", through_proxy, {{"a", "spoiler"}, {"b", 2}, {"c", "spoiler"}}), "");
  EXPECT_EQ(worker_.reported.size(), 2U);
  send("POST", "/probed/_refresh");
  EXPECT_EQ(send("GET", "/probed/_count")["count"], 2);
  EXPECT_EQ(send("GET", "/probed/_doc/a")["_source"]["n"], 1);
}

}  // namespace
}  // namespace moldau::connectors::search
