#include "server/http_produce/requests.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "server/http_produce/json_parts.hpp"
#include "server/http_produce/json_syntax.hpp"
#include "server/http_produce/responses.hpp"

namespace moldau::http_produce {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr const char* v2_json = "application/vnd.kafka.json.v2+json";

http::request post(std::string type, std::string body, std::vector<http::name_value> query = {}) {
  return {.verb = http::method::post,
          .query = std::move(query),
          .headers = {{"Content-Type", std::move(type)}, {"X-Event", "push"}},
          .body = std::move(body)};
}

int status_of(const outcome<parsed_request>& parsed) {
  return parsed ? 200 : parsed.error().status();
}

/// A random document, and the same with white space between its tokens.
std::pair<std::string, std::string> random_json(std::mt19937& random, int depth) {
  const std::vector<std::string> scalars = {"-0.0", "1E400",   "12345678901234567890.10",  "null",
                                            "true", R"("\\")", R"("a \" ] } , : \u00e9")", R"("")"};
  if (depth == 0 || random() % 3 == 0) {
    const std::string& chosen = scalars[random() % scalars.size()];
    return {chosen, chosen};
  }
  const bool is_object = random() % 2 == 0;
  std::string compact = is_object ? "{" : "[";
  std::string spaced = compact;
  for (unsigned i = 0, count = random() % 4; i < count; ++i) {
    const auto [inner, inner_spaced] = random_json(random, depth - 1);
    compact += std::string(i > 0 ? "," : "") + (is_object ? R"("{ k":)" : "") + inner;
    spaced += std::string(i > 0 ? "\t,\r\n" : " ") + (is_object ? R"("{ k" : )" : "") + inner_spaced;
  }
  return {compact + (is_object ? "}" : "]"), spaced + (is_object ? " }" : "\n]")};
}

TEST(JsonParts, KeepEveryTokenOfRandomDocuments) {
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    const auto [compact, spaced] = random_json(random, 4);
    const std::string object = R"({"a" :)" + spaced + R"( ,"\u0062":)" + compact + "}";
    EXPECT_EQ(find_json_error(object), std::nullopt) << seed;
    EXPECT_TRUE(find_json_error(object.substr(0, random() % object.size()))) << seed;
    const auto members = json_members(object);
    EXPECT_EQ(compact_json(members.at("a")), compact) << seed;
    EXPECT_EQ(members.at("b"), compact) << seed;
    const std::string several = object + object + "\n" + spaced;
    EXPECT_THAT(split_json(several), ElementsAre(object, object, spaced)) << seed;
  }
}

TEST(JsonSyntax, FollowsTheGrammar) {
  for (const char* text : {R"({"a":"\ud83d"})", "1e400", " [[], {}, -0.5E+1] ", "\"é\""}) {
    EXPECT_EQ(find_json_error(text), std::nullopt) << text;
  }
  for (const char* text : {"", "01", "1.", "-", "1e", "[1,]", "[1}", "{1:2}", R"({"a"})", R"({"a":1,})", "tru", "1 2",
                           R"("\x")", R"("\u12g4")", "\"\n\"", "\"\xff\"", "[,1]", "]"}) {
    EXPECT_TRUE(find_json_error(text)) << text;
  }
}

TEST(RestRequests, EqualJsonKeysHaveTheRestProxysBytes) {
  for (const std::string key : {R"("é/€😀\n\u001f\"A")", R"("\u00e9\/\u20ac\ud83d\ude00\u000a\u001F\u0022\u0041")"}) {
    const std::string expected = R"("é/€\uD83D\uDE00\n\u001F\"A")";
    EXPECT_EQ(parse_topic_request(post(v2_json, R"({"records":[{"key":)" + key + "}]}"))->records.at(0).key.data,
              expected);
    const auto v3 = parse_v3_request(post("application/json", R"({"key":{"type":"JSON","data":)" + key + "}}"));
    EXPECT_EQ(v3->records.at(0).key.data, expected);
  }
}

TEST(RestRequests, V2KeepsDigitsAndTheOrderOfMembers) {
  const auto parsed = parse_topic_request(post(
      v2_json,
      R"({"records": [{"key": "k", "value": {"z": 1.10, "a": 9007199254740993}, "partition": 2}, {"value": null}]})"));
  ASSERT_TRUE(parsed);
  const record& first = parsed->records.at(0);
  EXPECT_EQ(first.key.data, R"("k")");
  EXPECT_EQ(first.value.data, R"({"z":1.10,"a":9007199254740993})");
  EXPECT_EQ(first.partition, 2);
  EXPECT_EQ(parsed->records.at(1).value.data, std::nullopt);
}

TEST(RestRequests, V2RefusesBodiesThatWouldChangeData) {
  for (const char* body :
       {R"({"records": [{"vlaue": 1}]})", R"({"records": []})", R"({"records": [1]})", R"([])",
        R"({"records": [{"value": 1, "partition": 1.5}]})", R"({"records": [{}], "value_schema_id": 1})"}) {
    EXPECT_EQ(status_of(parse_topic_request(post(v2_json, body))), 422) << body;
  }
  const auto binary =
      parse_topic_request(post("application/vnd.kafka.binary.v2+json", R"({"records": [{"value": {}}]})"));
  EXPECT_THAT(binary.error().message, HasSubstr(v2_json));
  const auto avro = parse_topic_request(post("application/vnd.kafka.avro.v2+json", R"({"records": [{"value": 1}]})"));
  EXPECT_EQ(avro.error().code, error_code::no_value_schema);
}

TEST(RestRequests, PlainJsonIsOneRecordWithItsOwnBytes) {
  const std::string body = "{ \"records\": [{\"id\": 1}] }\n";
  const auto parsed = parse_topic_request(post("Application/JSON; charset=utf-8", "\xEF\xBB\xBF" + body,
                                               {{"key_header", "x-event"}, {"header", "X-Event"}}));
  ASSERT_TRUE(parsed);
  EXPECT_EQ(parsed->records.at(0).value.data, body);
  EXPECT_EQ(parsed->records.at(0).key.data, "push");
  EXPECT_EQ(parsed->records.at(0).headers.begin()->second, "push");
}

TEST(RestRequests, DoesNotGuessTheMeaningOfABody) {
  const char* const envelope = R"({"records": [{"value": "dGVzdA=="}]})";
  EXPECT_EQ(status_of(parse_topic_request(post("application/json", envelope))), 415);
  EXPECT_EQ(parse_topic_request(post("application/vnd.kafka.v1+json", envelope))->records.at(0).value.data, "test");
  EXPECT_EQ(status_of(parse_topic_request(post("application/x-www-form-urlencoded", "{}"))), 415);
  EXPECT_EQ(status_of(parse_topic_request(post("application/json", "{} {}"))), 400);
  EXPECT_EQ(status_of(parse_topic_request(post("application/json", "{}", {{"kye", "a"}}))), 400);
  EXPECT_EQ(parse_raw_request(post("application/json", envelope, {{"hmac", "a"}}))->records.at(0).value.data, envelope);
}

TEST(RestRequests, JsonLinesAreRecordsUpToTheLimit) {
  const auto parsed = parse_topic_request(post("application/x-ndjson", "1\r\n\r\n{\"a\": 2}"));
  ASSERT_EQ(parsed->records.size(), 2U);
  EXPECT_EQ(parsed->records[1].value.data, R"({"a": 2})");
  std::string many;
  for (std::size_t i = 0; i < 100'000; ++i) many += "1\n";
  EXPECT_EQ(status_of(parse_topic_request(post("application/x-ndjson", many))), 200);
  EXPECT_EQ(status_of(parse_topic_request(post("application/x-ndjson", many + "1"))), 413);
  EXPECT_THAT(parse_topic_request(post("application/jsonl", "1\n2\n{]")).error().message, HasSubstr("line 3"));
}

TEST(RestRequests, V3FailsOnlyTheWrongRecordAndSaysSoInTheStatus) {
  const auto parsed = parse_v3_request(post("application/json", R"(
      {"value": {"type": "STRING", "data": "é\n"}, "headers": [{"name": "h", "value": "AP8="}, {"name": "h"}],
       "timestamp": "2021-02-05T20:14:42.5+01:00"}{"value": {"type": "STRING", "data": 7}})"));
  ASSERT_TRUE(parsed);
  const record& first = parsed->records.at(0);
  EXPECT_FALSE(first.failure);
  EXPECT_EQ(first.value.data, "é\n");
  EXPECT_EQ(first.headers.begin()->second, std::string("\0\xff", 2));
  EXPECT_EQ(first.headers.begin()[1].second, std::nullopt);
  EXPECT_EQ(first.timestamp_ms, 1'612'552'482'500);
  EXPECT_TRUE(parsed->records.at(1).failure);
  EXPECT_EQ(produce_response(*parsed, "c").status, 400);
  EXPECT_EQ(status_of(parse_v3_request(post("application/json", R"({} {"value": )"))), 400);
}

TEST(RestResponses, AShipperIsToldToRetryOnlyIfThatMayHelp) {
  parsed_request done = *parse_lines_request(post("text/plain", "a\nb\nc"));
  done.records[0].failure = refusal{error_code::too_large, "long"};
  EXPECT_EQ(produce_response(done, "c").status, 413) << "the record is stored nowhere";
  done.records[0].is_dead_letter = true;
  EXPECT_EQ(produce_response(done, "c").status, 200);
  done.records[1].failure = refusal{error_code::retriable, "late"};
  EXPECT_EQ(produce_response(done, "c").status, 500);
}

TEST(RestTimestamps, InvalidOnesAreRefused) {
  for (const std::string text :
       {"", "2026-02-30T00:00:00Z", "2026-01-01T24:00:00Z", "2026-01-01T00:00:00", "1969-12-31T23:59:59Z"}) {
    const auto parsed = parse_v3_request(
        post("application/json", R"({"value": {"type": "STRING", "data": "a"}, "timestamp": ")" + text + "\"}"));
    EXPECT_TRUE(parsed.value().records.at(0).failure) << text;
  }
}

}  // namespace
}  // namespace moldau::http_produce
