#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <ranges>

#include "../../common/tests/random_values.hpp"
#include "../../common/tests/scripted_server.hpp"
#include "../../common/topic_lookup.hpp"
#include "../aiven.hpp"
#include "../sink.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::search {
namespace {

using test_support::scripted_server;

using namespace connect;  // NOLINT(google-build-using-namespace)

record document(std::int64_t offset, const value& key, const value& body) {
  return {.topic = "Orders",
          .partition = 0,
          .key = key,
          .value = body,
          .timestamp_ms = 5,
          .offset = offset,
          .original_topic = "Orders",
          .original_partition = 0,
          .original_offset = offset};
}

/// Dates are numbers, unless `given` says otherwise.
search_options options_with(properties given) {
  given.emplace("moldau.typed.values", "false");
  return search_options::from(settings(search_definition(), given));
}

std::string lines_of(const record& one, const properties& given) {
  const auto item = item_for(one, options_with(given));
  return item ? item->lines : "refused: " + item.error().message;
}

/// A bulk answer with one status an item.
std::string bulk_answer(const std::vector<int>& statuses) {
  std::string out = "{\"errors\":true,\"items\":[";
  for (std::size_t i = 0; i < statuses.size(); ++i) {
    out += std::string(i == 0 ? "" : ",") + "{\"index\":{\"status\":" + std::to_string(statuses[i]);
    if (statuses[i] >= 300) out += R"(,"error":{"type":"mapper_parsing_exception","reason":"no number"})";
    out += "}}";
  }
  return out + "]}";
}

class SearchSink : public testing::Test {
 protected:
  void start(const std::string& url, const properties& more = {}) {
    properties given = {{"connection.url", url}, {"schema.ignore", "true"}};
    for (const auto& [name, text] : more) given[name] = text;
    ASSERT_TRUE(task_.start(settings(search_definition(), given), context_));
  }

  test_worker worker_;
  sink_context context_{worker_.host()};
  search_sink_task task_;
};

TEST(SearchDocuments, GeneratedValuesGiveLinesOfJsonOrAreRefused) {
  std::vector<search_options> variants(4, options_with({}));
  variants[1].upserts = true;
  variants[2].has_compact_maps = false;
  variants[3].data_stream = "logs";
  variants[3].timestamp_fields = {"a", "b"};
  test_support::for_each_seed([&](test_support::random_values& random) {
    std::size_t written = 0;
    for (int i = 0; i < 60; ++i) {
      const value key = i % 4 == 0 ? random.any() : value("k");
      const record one = document(i, key, random.any());
      for (const search_options& options : variants) {
        const auto item = item_for(one, options);
        EXPECT_TRUE(item || item.error().code == errc::invalid_record);
        if (!item) continue;
        ++written;
        const std::string_view lines = item->lines;
        ASSERT_EQ(std::ranges::count(lines, '\n'), one.value.is_null() ? 1 : 2);
        const std::size_t end = lines.find('\n');
        EXPECT_TRUE(values::parse_json(lines.substr(0, end))) << lines;
        if (one.value.is_null()) continue;
        EXPECT_TRUE(values::parse_json(lines.substr(end)).value_or(value()).kind() == value_kind::map) << lines;
        // A configured field replaces the record's own time.
        if (!options.timestamp_fields.empty() && one.value.find("@timestamp") != nullptr) continue;
        std::string json;
        ASSERT_TRUE(values::append_json(json, one.value, {.has_dates_in_ms = true}));
        EXPECT_TRUE(lines.contains(json.substr(1))) << lines;
      }
    }
    EXPECT_GT(written, 0U);
  });
}

TEST(SearchDocuments, IdsVersionsAndTextFollowTheRecord) {
  const value body = value::map({{"a\"b", "x\ny"}, {"n", parse_decimal("1.50").value()}, {"d", value::date(1)}});
  EXPECT_EQ(lines_of(document(7, "k\"1", body), {}),
            "{\"index\":{\"_index\":\"orders\",\"_id\":\"k\\\"1\",\"version\":7,\"version_type\":\"external_gte\"}}\n"
            "{\"a\\\"b\":\"x\\ny\",\"n\":1.50,\"d\":86400000}\n");
  EXPECT_EQ(lines_of(document(7, value(), body), {{"key.ignore", "true"}}).substr(0, 50),
            "{\"index\":{\"_index\":\"orders\",\"_id\":\"Orders+0+7\"}}\n{");
  EXPECT_EQ(lines_of(document(7, std::int32_t{5}, value::map({{"a", 1}})), {{"write.method", "upsert"}}),
            "{\"update\":{\"_index\":\"orders\",\"_id\":\"5\",\"retry_on_conflict\":5}}\n"
            "{\"doc\":{\"a\":1},\"doc_as_upsert\":true}\n");
  EXPECT_EQ(lines_of(document(7, "k", value()), {}),
            "{\"delete\":{\"_index\":\"orders\",\"_id\":\"k\",\"version\":7,\"version_type\":\"external_gte\"}}\n");
  EXPECT_EQ(lines_of(document(7, "k", value::map({{"a", 1}})),
                     {{"data.stream.type", "LOGS"}, {"data.stream.dataset", "shop"}}),
            "{\"create\":{\"_index\":\"logs-shop-orders\",\"_id\":\"k\"}}\n{\"@timestamp\":5,\"a\":1}\n");
  EXPECT_TRUE(lines_of(document(7, value(), body), {}).starts_with("refused: The record has no key"));
  EXPECT_TRUE(lines_of(document(7, "k", "text"), {}).starts_with("refused: The value is no structure"));
}

TEST(SearchConfig, AllMistakesAreReportedAtOnce) {
  const properties given = {{"connection.url", "http://127.0.0.1:1"},
                            {"elastic.security.protocol", "ssl"},
                            {"elastic.https.ssl.truststore.location", "a.jks"},
                            {"kerberos.user.principal", "me"},
                            {"data.stream.type", "LOGS"}};
  EXPECT_EQ(check_search(settings(search_definition(), given)).size(), 4U);
}

TEST_F(SearchSink, ABusyClusterGetsOnlyWhatItRefusedAndNothingIsLost) {
  std::vector<std::string> bodies;
  const scripted_server server([&](const scripted_server::request& asked) -> std::pair<int, std::string> {
    if (asked.line.find("_bulk") == std::string::npos) return {200, "{}"};
    bodies.push_back(asked.body);
    if (bodies.size() == 1) return {429, "{}"};
    if (bodies.size() == 2) return {200, bulk_answer({201, 429, 201})};
    return {200, bulk_answer({201})};
  });
  start(server.url());
  std::vector<record> records;
  for (std::int64_t i = 0; i < 3; ++i) records.push_back(document(i, std::to_string(i), value::map({{"n", i}})));
  const auto done = task_.put(records);
  ASSERT_TRUE(done) << done.error().message;
  ASSERT_EQ(bodies.size(), 3U);
  EXPECT_EQ(bodies[0], bodies[1]);
  EXPECT_NE(bodies[2].find("\"_id\":\"1\""), std::string::npos);
  EXPECT_EQ(std::ranges::count(bodies[2], '\n'), 2);
  EXPECT_GT(worker_.waited_ms, 0);
}

TEST_F(SearchSink, AClusterThatStaysBusyMakesTheWorkerKeepTheRecords) {
  int requests = 0;
  bool is_busy_now = true;
  const scripted_server server([&](const scripted_server::request& asked) -> std::pair<int, std::string> {
    if (asked.line.find("_bulk") == std::string::npos) return {200, "{}"};
    ++requests;
    if (!is_busy_now) return {200, bulk_answer({201})};
    return {200, requests == 1 ? bulk_answer({201, 429}) : bulk_answer({429})};
  });
  start(server.url(), {{"max.retries", "2"}});
  const std::vector<record> records = {document(0, "a", value::map({{"n", 1}})),
                                       document(1, "b", value::map({{"n", 2}}))};
  const auto refused = task_.put(records);
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().retriable());
  EXPECT_GT(worker_.retry_after_ms, 0);
  is_busy_now = false;
  EXPECT_TRUE(task_.put(records)) << "only the one that was refused goes out again";
  EXPECT_EQ(requests, 4);
}

TEST_F(SearchSink, ADocumentThatIsRefusedIsReportedWithItsReason) {
  const scripted_server server([&](const scripted_server::request& asked) -> std::pair<int, std::string> {
    return {200, asked.line.find("_bulk") == std::string::npos ? "{}" : bulk_answer({400, 201})};
  });
  start(server.url());
  const std::vector<record> records = {document(0, "a", value::map({{"n", "x"}})),
                                       document(1, "b", value::map({{"n", 2}}))};
  EXPECT_TRUE(task_.put(records));
  ASSERT_EQ(worker_.reported.size(), 1U);
  EXPECT_NE(worker_.reported[0].second.message.find("Orders-0 offset 0: the index orders refuses the document: status "
                                                    "400, mapper_parsing_exception: no number"),
            std::string::npos)
      << worker_.reported[0].second.message;
}

TEST_F(SearchSink, WarnsOfTopicsThatBecomeOneIndex) {
  const scripted_server server(
      [](const scripted_server::request&) -> std::pair<int, std::string> { return {200, "{}"}; });
  start(server.url(), {{"topics", "Orders,payments,orders"}});
  ASSERT_EQ(worker_.lines.size(), 1U);
  EXPECT_TRUE(worker_.lines[0].contains("Orders and orders both become the index orders")) << worker_.lines[0];
}

TEST_F(SearchSink, ARequestThatIsTooLargeIsHalved) {
  const scripted_server server([&](const scripted_server::request& asked) -> std::pair<int, std::string> {
    if (asked.line.find("_bulk") == std::string::npos) return {200, "{}"};
    const auto lines = std::ranges::count(asked.body, '\n');
    if (lines > 2) return {413, ""};
    return {200, bulk_answer({201})};
  });
  start(server.url());
  std::vector<record> records;
  for (std::int64_t i = 0; i < 5; ++i) records.push_back(document(i, std::to_string(i), value::map({{"n", i}})));
  const auto done = task_.put(records);
  EXPECT_TRUE(done) << done.error().message;
}

TEST_F(SearchSink, WithoutAClusterTheTaskFailsAfterItsRetries) {
  std::string url;
  {
    const scripted_server gone([](const scripted_server::request&) { return std::pair<int, std::string>(200, "{}"); });
    url = gone.url();
  }
  start(
      url,
      {{"max.retries", "1"}, {"external.resource.usage", "INDEX"}, {"topic.to.external.resource.mapping", "Orders:o"}});
  const std::vector<record> records = {document(0, "a", value::map({{"n", 1}}))};
  const auto done = task_.put(records);
  ASSERT_FALSE(done);
  EXPECT_FALSE(done.error().retriable());
  EXPECT_NE(done.error().message.find("max.retries"), std::string::npos) << done.error().message;
}

/// An item's error, and how the sink has to treat it.
struct item_case {
  int status;
  const char* type;
  const char* reason;
  enum { retried, reported, fails, done } expected;
};

TEST(SearchRefusals, OnlyADocumentsOwnFaultsAreReported) {
  const item_case cases[] = {
      {429, "rejected_execution_exception", "queue is full", item_case::retried},
      {503, "unavailable_shards_exception", "primary shard is not active", item_case::retried},
      {403, "cluster_block_exception", "index write (api)", item_case::retried},
      {429, "cluster_block_exception", "flood-stage watermark", item_case::retried},
      {400, "index_closed_exception", "closed", item_case::retried},
      {400, "illegal_argument_exception", "no write index is defined for alias [a]", item_case::retried},
      {400, "validation_exception", "this cluster currently has [1000]/[1000] maximum shards open", item_case::retried},
      {500, "node_closed_exception", "node closed", item_case::retried},
      {400, "mapper_parsing_exception", "no number", item_case::reported},
      {400, "illegal_argument_exception", "Limit of total fields", item_case::reported},
      {400, "some_future_exception", "about the document", item_case::reported},
      {403, "security_exception", "no permissions", item_case::fails},
      {404, "index_not_found_exception", "no such index", item_case::fails},
      {400, "invalid_index_name_exception", "must be lowercase", item_case::fails},
      {400, "illegal_argument_exception", "pipeline with id [p] does not exist", item_case::fails},
      {500, "i_o_exception", "disk", item_case::fails},
      {409, "version_conflict_engine_exception", "current version [9] is higher", item_case::done}};
  for (const item_case& one : cases) {
    SCOPED_TRACE(std::string(one.type) + ": " + one.reason);
    const scripted_server server([&](const scripted_server::request&) -> std::pair<int, std::string> {
      return {200, R"({"items":[{"index":{"status":)" + std::to_string(one.status) + R"(,"error":{"type":")" +
                       one.type + R"(","reason":")" + one.reason + R"("}}}]})"};
    });
    test_worker worker;
    sink_context context(worker.host());
    search_sink_task task;
    ASSERT_TRUE(
        task.start(settings(search_definition(), {{"connection.url", server.url()}, {"max.retries", "0"}}), context));
    const std::vector<record> records = {document(0, "a", value::map({{"n", 1}}))};
    const auto done = task.put(records);
    EXPECT_EQ(worker.reported.size(), one.expected == item_case::reported ? 1U : 0U);
    EXPECT_EQ(worker.lines.size(), one.expected == item_case::done ? 1U : 0U);
    ASSERT_EQ(done.has_value(), one.expected == item_case::reported || one.expected == item_case::done);
    if (done) continue;
    EXPECT_EQ(done.error().retriable(), one.expected == item_case::retried);
    EXPECT_TRUE(done.error().message.contains(one.reason)) << done.error().message;
  }
}

TEST_F(SearchSink, OneDocumentThatSpoilsARequestIsFoundAndTheOthersAreWritten) {
  std::ptrdiff_t written = 0;
  {
    const scripted_server server([&](const scripted_server::request& asked) -> std::pair<int, std::string> {
      if (!asked.line.contains("_bulk")) return {200, "{}"};
      if (asked.body.contains("spoiler")) return {400, R"({"error":{"type":"action_request_validation_exception"}})"};
      const auto count = std::ranges::count(asked.body, '\n') / 2;
      written += count;
      return {200, bulk_answer(std::vector<int>(static_cast<std::size_t>(count), 201))};
    });
    start(server.url());
    std::vector<record> records;
    for (const std::string& key : std::vector<std::string>{"a", std::string(513, 'k'), "b", "spoiler", "\xff", "c"}) {
      records.push_back(document(std::ssize(records), key, value::map({{"n", 1}})));
    }
    EXPECT_TRUE(task_.put(records));
  }
  EXPECT_EQ(written, 3);
  EXPECT_EQ(worker_.reported.size(), 3U);
}

TEST_F(SearchSink, AnUnknownErrorIsTheDocumentsFaultIfItsShardTakesOtherWrites) {
  for (const bool refuses_request : {false, true}) {
    std::ptrdiff_t written = 0;
    {
      const scripted_server server([&](const scripted_server::request& asked) -> std::pair<int, std::string> {
        if (!asked.line.contains("_bulk")) return {200, "{}"};
        if (asked.body.contains("if_seq_no")) return {200, bulk_answer({409})};
        if (refuses_request && asked.body.contains("spoiler")) return {403, "<html>Request blocked</html>"};
        std::vector<int> statuses;
        for (const auto line : std::views::split(asked.body, '\n')) {
          const std::string_view text(line);
          if (text.starts_with("{\"n\"")) statuses.push_back(text.contains("spoiler") ? 500 : 201);
        }
        written += std::ranges::count(statuses, 201);
        return {200, bulk_answer(statuses)};
      });
      start(server.url());
      const std::vector<record> records = {document(0, "a", value::map({{"n", "spoiler"}})),
                                           document(1, "b", value::map({{"n", 1}}))};
      const auto done = task_.put(records);
      ASSERT_TRUE(done) << done.error().message;
    }
    EXPECT_EQ(written, 1);
    ASSERT_EQ(worker_.reported.size(), 1U);
    EXPECT_EQ(std::exchange(worker_.reported, {})[0].first.offset, 0);
  }
}

TEST_F(SearchSink, ASkippedRecordHoldsItsOffsetUntilTheNewerOneArrives) {
  const scripted_server server([](const scripted_server::request& asked) -> std::pair<int, std::string> {
    if (!asked.body.contains("old")) return {200, bulk_answer({200})};
    return {200, R"({"items":[{"index":{"status":409,"error":{"reason":"[a]: current version [3] is higher"}}}]})"};
  });
  start(server.url());
  const auto put = [&](std::int64_t offset, const char* key, const char* text) {
    const auto done = task_.put(std::vector{document(offset, key, value::map({{"n", text}}))});
    if (!done) return done.error().message;
    return std::to_string(task_.pre_commit({{"Orders", 0, offset + 1}}).value()[0].offset);
  };
  const std::vector<topic_offset> partition = {{"Orders", 0, -1}};
  worker_.store(topic_lookup::query("end_offset", "Orders", 0), 4);
  EXPECT_EQ(put(1, "a", "old"), "1");
  EXPECT_EQ(put(2, "b", "new"), "1");
  EXPECT_EQ(put(3, "a", "new"), "4");

  // Another topic has another key at that offset, or a record that never reaches the task.
  task_.close(partition);
  EXPECT_EQ(put(1, "a", "old"), "1");
  EXPECT_TRUE(put(3, "b", "new").starts_with("Orders-0 offset 1 can't be written"));
  EXPECT_FALSE(task_.pre_commit({{"Orders", 0, 4}}));

  task_.close(partition);
  worker_.store(topic_lookup::query("end_offset", "Orders", 0), 3);
  EXPECT_TRUE(put(1, "a", "old").contains("Set document.versions=none"));
}

TEST(SearchDocuments, MillisecondsThatLookLikeAYearAreWrittenAsText) {
  const schema type = schema::structure().field("a", schema::date()).field("b", schema::date());
  const value row = value::structure(type, {value::date(-1), value::date(1)});
  const value mapping = values::parse_json(field_mapping_for(type)).value();
  const std::string lines = item_for(document(0, "k", row), options_with({}), {.mapping = mapping}).value().lines;
  EXPECT_TRUE(lines.contains(R"({"a":"1969-12-31","b":86400000})")) << lines;
}

TEST(SearchDocuments, TypedValuesAreTextAndNumbersUnlessTheMappingCannotReadThem) {
  const schema unscaled = schema::structure()
                              .named("io.debezium.data.VariableScaleDecimal")
                              .field("scale", schema::int32())
                              .field("value", schema::bytes());
  const schema type = schema::structure()
                          .field("day", schema::int32().named("io.debezium.time.Date"))
                          .field("at", schema::int64().named("io.debezium.time.MicroTime"))
                          .field("seen", schema::map(schema::string(), schema::array(schema::timestamp())))
                          .field("n", unscaled);
  const value row = value::structure(
      type, {1, std::int64_t{86'399'500'000}, value::map({{"k", value::array({value::timestamp(86'400'000)})}}),
             value::structure(unscaled, {0, value::bytes(parse_decimal("10").value().bytes())})});
  const auto written = [&](const value& content, const std::string& mapping) {
    const index_layout layout{.mapping = values::parse_json(mapping).value()};
    const auto options = options_with({{"moldau.typed.values", "true"}});
    const std::string lines = item_for(document(0, "k", content), options, layout).value().lines;
    return lines.substr(lines.find('\n') + 1);
  };
  const std::string times = R"({"day":"1970-01-02","at":"23:59:59.500","seen":{"k":["1970-01-02T00:00:00Z"]},)";
  EXPECT_EQ(written(row, "{}"), times + "\"n\":10.0}\n");
  EXPECT_EQ(written(row, field_mapping_for(type)), times + "\"n\":10}\n");
  EXPECT_TRUE(written(row, R"({"properties":{"day":{"type":"date","format":"epoch_millis"},"at":{"type":"long"}}})")
                  .starts_with(R"({"day":86400000,"at":86399500000,)"));
  EXPECT_EQ(written(value::map({{"a", 1}, {"day", value::date(1)}}), "{}"), "{\"a\":1,\"day\":\"1970-01-02\"}\n");
  EXPECT_TRUE(lines_of(document(0, "k", row), {}).contains(R"({"day":1,"at":86399500000,)"));
}

TEST(SearchDocuments, AKeyOfSeveralFieldsBecomesAnId) {
  const schema type = schema::structure().field("id", schema::int32()).field("day", schema::date());
  const record one = document(0, value::structure(type, {7, value::date(1)}), value::map({{"n", 1}}));

  const auto item = item_for(one, options_with({}));
  EXPECT_EQ(item.value().id, R"({"id":7,"day":"1970-01-02"})");
}

TEST(SearchDocuments, DebeziumsDatesFollowTheExistingMapping) {
  const schema day = schema::int32().named("io.debezium.time.Date");
  const value row = value::structure(schema::structure().field("a", day).field("b", day), {1, 1});
  const value mapping = values::parse_json(R"({"properties":{"a":{"type":"integer"},"b":{"type":"date"}}})").value();
  const std::string lines = item_for(document(0, "k", row), options_with({}), {.mapping = mapping}).value().lines;
  EXPECT_TRUE(lines.contains(R"({"a":1,"b":"1970-01-02"})")) << lines;
}

TEST(SearchDocuments, DebeziumsDatesFollowADynamicTemplate) {
  const schema day = schema::int32().named("io.debezium.time.Date");
  const value row = value::structure(schema::structure().field("a", day).field("b_on", day), {1, 1});
  const value mapping =
      values::parse_json(R"({"dynamic_templates":[{"days":{"match":"*_on","mapping":{"type":"date"}}}]})").value();
  const std::string lines = item_for(document(0, "k", row), options_with({}), {.mapping = mapping}).value().lines;
  EXPECT_TRUE(lines.contains(R"({"a":1,"b_on":"1970-01-02"})")) << lines;
}

TEST(SearchDocuments, TheConfiguredFieldBecomesTheTimestamp) {
  const properties given = {{"data.stream.type", "LOGS"}, {"data.stream.timestamp.field", "at"}};
  const std::string lines = lines_of(document(7, "k", value::map({{"@timestamp", 1}, {"at", 2}})), given);
  EXPECT_TRUE(lines.ends_with("\n{\"@timestamp\":2,\"at\":2}\n")) << lines;
}

TEST_F(SearchSink, ADataStreamKnowsItsDocumentAfterAPipelineHasSetTheTime) {
  const scripted_server server([](const scripted_server::request& asked) -> std::pair<int, std::string> {
    if (!asked.line.contains("_mget")) return {200, bulk_answer({409})};
    return {200, R"({"docs":[{"_source":{"@timestamp":"2024-01-01T00:00:00Z","n":1,"added":2}}]})"};
  });
  start(server.url(), {{"data.stream.type", "LOGS"}, {"key.ignore", "true"}});
  for (const int n : {1, 2}) {
    EXPECT_TRUE(task_.put(std::vector{document(0, value(), value::map({{"n", n}, {"removed", 3}}))}));
    EXPECT_EQ(std::ssize(worker_.reported), n - 1);
  }
}

TEST_F(SearchSink, ADataStreamsTimeInSecondsIsNoticed) {
  search_options options;
  options.data_stream = "logs";
  options.timestamp_fields = {"at"};
  const auto doubt_of = [&](std::int64_t at) {
    return item_for(document(0, "id", value::map({{"at", at}})), options).value().unlikely_time;
  };
  EXPECT_EQ(doubt_of(1'767'225'600'000), "");
  EXPECT_TRUE(doubt_of(1'767'225'600).ends_with("a time in 1970"));
}

TEST_F(SearchSink, MergedTopicsGetTheirOwnIdsAndAWarningWithoutANoteInTheIndex) {
  const scripted_server server([](const scripted_server::request& asked) {
    return std::pair(200, bulk_answer({201, asked.body.contains("Returns+0+0") ? 201 : 403}));
  });
  start(server.url(), {{"key.ignore", "true"}});
  std::vector<record> records(2, document(0, value(), value::map({{"n", 1}})));
  records[1].original_topic = "Returns";
  EXPECT_TRUE(task_.put(records));
  EXPECT_TRUE(worker_.lines.at(0).contains("Orders and Returns share the index"));
}

TEST_F(SearchSink, IgnoredDocumentsStillReachADeadLetterTopic) {
  const scripted_server server([](const scripted_server::request&) { return std::pair(200, bulk_answer({400})); });
  start(server.url(), {{"behavior.on.malformed.documents", "ignore"},
                       {"errors.tolerance", "all"},
                       {"errors.deadletterqueue.topic.name", "dead"}});
  const std::vector<record> records = {document(0, "a", value::map({{"n", "x"}}))};
  EXPECT_TRUE(task_.put(records));
  EXPECT_EQ(worker_.reported.size(), 1U);
}

TEST(SearchConnector, ARecreatedTopicIsRefusedWhileItsIndexDependsOnTheOldOffsets) {
  const scripted_server server([](const scripted_server::request& asked) {
    return std::pair<int, std::string>(asked.line.contains("/orders ") ? 200 : 404, "");
  });
  const auto outcome = [&](const char* topic, properties given) -> std::string {
    given.insert({{"connection.url", server.url()}, {"moldau.topic.recreated", "true"}});
    const std::vector<topic_offset> offsets = {{topic, 0, -1}};
    const auto done = search_sink().alter_offsets(settings(search_definition(), given), std::span(offsets));
    return done ? "accepted" : done.error().message;
  };
  EXPECT_TRUE(outcome("Orders", {}).contains("document.versions=none"));
  EXPECT_TRUE(outcome("Orders", {{"key.ignore", "true"}}).contains("use.autogenerated.ids=true"));
  EXPECT_TRUE(outcome("Other", {{"transforms", "route"}}).contains("document.versions=none"));
  EXPECT_EQ(outcome("Other", {}), "accepted");
  EXPECT_EQ(outcome("Orders", {{"document.versions", "none"}}), "accepted");
  EXPECT_EQ(outcome("Orders", {{"write.method", "upsert"}}), "accepted");
  EXPECT_EQ(outcome("Orders", {{"moldau.topic.recreated", "false"}}), "accepted");
}

TEST(SearchConfig, UnsupportedKeysAreRefusedByNameAndHarmlessOnesAreWarnedOf) {
  for (const std::string name :
       {"elastic.https.ssl.cipher.suites", "elastic.https.ssl.engine.factory.class",
        "elastic.https.ssl.enabled.protocols", "elastic.https.ssl.keystore.key", "kerberos.keytab.path"}) {
    const auto mistakes = check_search(settings(search_definition(), {{name, "x"}}));
    ASSERT_EQ(mistakes.size(), 1U) << name;
    EXPECT_TRUE(mistakes[0].message.contains(name)) << mistakes[0].message;
  }
  EXPECT_TRUE(ignored_search_keys(settings(search_definition(), {})).empty());
  const auto warnings = ignored_search_keys(settings(search_definition(), {{"linger.ms", "1000"}}));
  ASSERT_EQ(warnings.size(), 1U);
  EXPECT_TRUE(warnings[0].starts_with("linger.ms is ignored"));
}

TEST(SearchConfig, TheReferenceListsEveryKey) {
  std::ifstream in(std::filesystem::path(__FILE__).parent_path() / "../../../docs/reference/connectors/search-sink.md");
  const std::string page(std::istreambuf_iterator<char>(in), {});
  for (const config_key& key : search_definition()) {
    EXPECT_TRUE(page.contains("`" + key.name + "`")) << key.name;
  }
}

TEST(SearchConfig, MessagesNameTheServerWithoutItsPassword) {
  EXPECT_EQ(server_of("https://ada:p@ss/w@host:9200/a/_bulk?x=1"), "https://host:9200");
  EXPECT_EQ(server_of("ada:secret@host"), "host");
}

TEST(SearchConfig, AivensKeysAreTranslatedOrRefused) {
  const auto options = [](const properties& given) {
    return search_options::from(from_aiven(settings(aiven_sink::definition(), given)));
  };
  EXPECT_EQ(options({}).nulls, null_values::ignore);
  EXPECT_TRUE(options({{"index.write.method", "upsert"}}).upserts);
  EXPECT_EQ(options({{"connection.ssl.truststore.location", "ca.pem"}}).http.authorities, "ca.pem");
  EXPECT_EQ(options({{"behavior.on.malformed.documents", "report"}}).malformed, bad_documents::fail);
  EXPECT_TRUE(options({{"key.ignore", "true"}, {"key.ignore.id.strategy", "none"}}).has_generated_ids);
  EXPECT_FALSE(options({{"key.ignore.id.strategy", "none"}}).has_generated_ids);
  EXPECT_FALSE(options({{"key.ignore", "true"}, {"key.ignore.id.strategy", "record.key"}}).ignores_keys);
  for (const char* key : {"data.stream.enabled", "aws.access_key_id", "connection.ssl.cipher.suites"}) {
    EXPECT_EQ(aiven_sink::check(settings(aiven_sink::definition(), {{key, "true"}})).at(0).name, key);
  }
}

}  // namespace
}  // namespace moldau::connectors::search
