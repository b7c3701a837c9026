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
                     std::optional<std::int64_t> timestamp_ms = 1000) {
    given.insert({{"connection.url", url_}, {"schema.ignore", "true"}});
    std::vector<record> records;
    for (const auto& [key, content] : documents) {
      const std::int64_t offset = std::ssize(records);
      records.push_back({.topic = topic,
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
}

TEST_F(SearchProofsAgainstOpenSearch, ACopyOfTheTopicDoesNotReplaceDocumentsWhoseIdsAreOffsets) {
  worker_.store(topic_lookup::query("topic_id", "views", 0), "original");
  EXPECT_EQ(replay("views", {{"key.ignore", "true"}}, {{{}, 1}}), "");
  worker_.store(topic_lookup::query("own_topic_id", "views", 0), "copy");
  EXPECT_TRUE(replay("views", {{"key.ignore", "true"}}, {{{}, 2}}).contains("use.autogenerated.ids=true"));
  EXPECT_EQ(send("GET", "/views/_doc/views%2B0%2B0")["_source"]["n"], 1);
}

TEST_F(SearchProofsAgainstOpenSearch, LaterRecordsAtReusedOffsetsDoNotReplaceDocumentsWhoseIdsAreOffsets) {
  properties given = {{"key.ignore", "true"}};
  const auto stored = [&] { return send("GET", "/visits/_doc/visits%2B0%2B0")["_source"]["n"]; };
  EXPECT_EQ(replay("visits", given, {{{}, 1}}), "");
  // The same record, as after a change of a transform.
  EXPECT_EQ(replay("visits", given, {{{}, 2}}), "");
  EXPECT_EQ(stored(), 2);
  // A document that was edited in the index is no reason to fail.
  send("POST", "/visits/_update/visits%2B0%2B0", R"({"doc":{"n":3}})");
  EXPECT_EQ(replay("visits", given, {{{}, 2}}), "");
  EXPECT_TRUE(replay("visits", given, {{{}, 4}}, 1001).contains("use.autogenerated.ids=true"));
  EXPECT_EQ(stored(), 3);
  given["document.versions"] = "none";
  EXPECT_EQ(replay("visits", given, {{{}, 4}}, 1001), "");
  EXPECT_EQ(stored(), 4);
}

TEST_F(SearchProofsAgainstOpenSearch, EarlierRecordsAtReusedOffsetsKeepTheOldDocuments) {
  send("PUT", "/rolled-1", R"({"aliases":{"rolled":{}}})");
  send("PUT", "/rolled-2", R"({"aliases":{"rolled":{"is_write_index":true}}})");
  for (const auto& [topic, index] : properties{{"backfill", "backfill"}, {"rolled", "rolled-2"}}) {
    SCOPED_TRACE(topic);
    properties given = {{"key.ignore", "true"}, {"behavior.on.null.values", "delete"}};
    EXPECT_EQ(replay(topic, given, {{{}, 1}}), "");
    EXPECT_TRUE(replay(topic, given, {{{}, 2}}, 999).contains("use.autogenerated.ids=true"));
    EXPECT_TRUE(replay(topic, given, {{{}, 2}}, std::nullopt).contains("use.autogenerated.ids=true"));
    EXPECT_EQ(replay(topic, given, {{"tombstone", {}}}, 999), "");
    given["use.autogenerated.ids"] = "true";
    EXPECT_EQ(replay(topic, given, {{{}, 2}}, 999), "");
    EXPECT_EQ(send("GET", "/" + index + "/_doc/" + topic + "%2B0%2B0")["_source"]["n"], 1);
    send("POST", "/" + index + "/_refresh");
    EXPECT_EQ(send("GET", "/" + index + "/_count")["count"], 2);
  }
  EXPECT_TRUE(worker_.lines.empty()) << worker_.lines.front();
}

TEST_F(SearchProofsAgainstOpenSearch, DocumentsWithoutTimeVersionsAreComparedByContent) {
  // Release 0.5 and the Java connectors set no version.
  send("PUT", "/older/_doc/older%2B0%2B0", R"({"n":1})");
  EXPECT_TRUE(replay("older", {{"key.ignore", "true"}}, {{{}, 2}}).contains("document.versions=none"));
  EXPECT_EQ(send("GET", "/older/_doc/older%2B0%2B0")["_source"]["n"], 1);
  EXPECT_EQ(replay("older", {{"key.ignore", "true"}}, {{{}, 1}, {{}, 2}}), "");

  properties upserts = {{"key.ignore", "true"}, {"write.method", "upsert"}};
  EXPECT_EQ(replay("merged", upserts, {{{}, 1}}), "");
  send("POST", "/merged/_update/merged%2B0%2B0", R"({"doc":{"label":"read"}})");
  EXPECT_EQ(replay("merged", upserts, {{{}, 1}}), "");
  EXPECT_TRUE(replay("merged", upserts, {{{}, value::map({{"a", 2}})}}).contains("the write method to insert"));
  EXPECT_TRUE(replay("merged", upserts, {{{}, 2}}).contains("document.versions=none"));
  EXPECT_EQ(send("GET", "/merged/_doc/merged%2B0%2B0")["_source"]["n"], 1);
  upserts["document.versions"] = "none";
  EXPECT_EQ(replay("merged", upserts, {{{}, 2}}), "");
  EXPECT_EQ(send("GET", "/merged/_doc/merged%2B0%2B0")["_source"]["n"], 2);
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
