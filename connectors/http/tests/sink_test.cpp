#include "../sink.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <mutex>

#include "common/tests/random_values.hpp"
#include "common/tests/scripted_server.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::http {
namespace {

using connect::value;
using test_support::scripted_server;
using testing::ElementsAre;
using testing::HasSubstr;

/// The server refuses bodies with the word "bad", and otherwise responds with `planned_` in turn, then with 200.
class HttpSink : public testing::Test {
 protected:
  connect::settings settings_with(const std::string& path, connect::properties given) const {
    given["http.api.url"] = server_.url() + path;
    return {sink_definition(), given};
  }
  void start(const std::string& path, const connect::properties& given = {}) {
    ASSERT_TRUE(task_.start(settings_with(path, given), context_));
  }
  void plan(std::deque<scripted_server::response> responses) {
    const std::lock_guard held(mutex_);
    planned_ = std::move(responses);
  }
  std::string put(const std::vector<value>& values, const std::vector<value>& keys = {}) {
    std::vector<connect::record> records;
    for (std::size_t i = 0; i < values.size(); ++i) {
      records.push_back({.topic = "t",
                         .key = i < keys.size() ? keys[i] : value(),
                         .value = values[i],
                         .original_topic = "t",
                         .original_partition = 0,
                         .original_offset = static_cast<std::int64_t>(i)});
    }
    const auto done = task_.put(records);
    if (done) return "ok";
    return (done.error().retriable() ? "retry: " : "fatal: ") + done.error().message;
  }
  /// "METHOD TARGET BODY" of each request that got a 200.
  std::vector<std::string> accepted() {
    const std::lock_guard held(mutex_);
    return std::exchange(accepted_, {});
  }
  std::vector<std::int64_t> reported() {
    std::vector<std::int64_t> out;
    for (const auto& [one, why] : std::exchange(worker_.reported, {})) out.push_back(one.original_offset);
    return out;
  }

  std::mutex mutex_;
  std::deque<scripted_server::response> planned_;
  std::vector<std::string> accepted_;
  std::string last_headers_;
  scripted_server server_{[this](const scripted_server::request& got) {
    const std::lock_guard held(mutex_);
    if (got.body.contains("bad")) return scripted_server::response(422, "no");
    scripted_server::response out = planned_.empty() ? 200 : planned_.front();
    if (!planned_.empty()) planned_.pop_front();
    if (out.status == 200) accepted_.push_back(got.line.substr(0, got.line.rfind(' ') + 1) + got.body);
    last_headers_ = got.headers;
    return out;
  }};
  connect::test_worker worker_;
  connect::sink_context context_{worker_.host()};
  http_sink_task task_;
};

TEST_F(HttpSink, BatchesByCountSizeAndUrl) {
  start("/${key}", {{"batch.max.size", "2"}, {"batch.max.bytes", "10"}});
  EXPECT_EQ(put({1, 2, 3, 4, "long text", value(), 5}, {"a", "a", "a", "b", "b", "b", "b"}), "ok");
  EXPECT_THAT(accepted(),
              ElementsAre("POST /a [1,2]", "POST /a [3]", "POST /b [4]", "POST /b [\"long text\"]", "POST /b [5]"));
}

TEST_F(HttpSink, SendsLinesAndRefusesValuesThatWouldSplit) {
  start("/", {{"batch.max.size", "9"},
              {"batch.separator", "\n"},
              {"request.body.format", "string"},
              {"request.method", "put"}});
  EXPECT_EQ(put({"a", *values::parse_json(R"({"n":12345678901234567890})"), "b\nc"}), "ok");
  EXPECT_THAT(accepted(), ElementsAre("PUT / a\n{\"n\":12345678901234567890}"));
  EXPECT_THAT(reported(), ElementsAre(2));
}

TEST_F(HttpSink, ValuesStayTextInUrlsAndHeaders) {
  start("/users/${key}?k=${key}", {{"headers", "X-Key: ${key}|X-Fixed: 1"}});
  EXPECT_EQ(put({0, 1, 2, 3, 4, 5}, {"..", "", value(), "a\r\nX: y", " a", "a/b?c&d#${topic}"}), "ok");
  EXPECT_THAT(accepted(), ElementsAre("POST /users/a%2Fb%3Fc%26d%23%24%7Btopic%7D?k=a%2Fb%3Fc%26d%23%24%7Btopic%7D 5"));
  EXPECT_THAT(last_headers_,
              HasSubstr("\r\nX-Key: a/b?c&d#${topic}\r\nX-Fixed: 1\r\nContent-Type: application/json\r\n"));
  EXPECT_THAT(reported(), ElementsAre(0, 1, 2, 3, 4));
}

TEST_F(HttpSink, OnlyRefusedRecordsAreReportedAndARetryRepeatsNothing) {
  start("/", {{"batch.max.size", "4"}});
  plan({200, {429, "", "Retry-After: 30\r\n"}});
  const std::vector<value> values = {0, "bad", 2, 3, 4};
  EXPECT_THAT(put(values), HasSubstr("retry: "));
  EXPECT_EQ(worker_.retry_after_ms, 30'000);
  EXPECT_EQ(put(values), "ok");
  EXPECT_THAT(accepted(), ElementsAre("POST / [0]", "POST / [2,3,4]"));
  EXPECT_THAT(reported(), ElementsAre(1));
}

TEST_F(HttpSink, FaultsOfTheServerNeverMakeDeadLetters) {
  start("/", {{"max.retries", "1"}});
  for (const int status : {301, 401, 403, 404, 405, 415}) {
    plan({status});
    EXPECT_THAT(put({1}), HasSubstr("fatal: t-0 offset 0")) << status;
  }
  plan({0, 500});
  EXPECT_THAT(put({1}), HasSubstr("retry: "));
  EXPECT_THAT(put({1}), HasSubstr("giving up after 1 retries"));
  EXPECT_THAT(reported(), ElementsAre());
}

TEST_F(HttpSink, TombstonesDeleteAndMissingResourcesRefuseTheRecord) {
  start("/${key}", {{"behavior.on.null.values", "delete"}, {"batch.max.size", "9"}});
  plan({200, 200, 404, 404});
  EXPECT_EQ(put({1, value(), value(), 2}, {7, 7, 7, 7}), "ok");
  EXPECT_THAT(accepted(), ElementsAre("POST /7 [1]", "DELETE /7 "));
  EXPECT_THAT(reported(), ElementsAre(3));
}

TEST_F(HttpSink, GeneratedValuesArriveOrAreRefused) {
  start("/", {{"batch.max.size", "100"}});
  const record_template placeholders = record_template::parse("/${key}/${key.a}/${value.a.b}").value();
  test_support::for_each_seed([&](test_support::random_values& random) {
    std::vector<value> values(40);
    for (value& one : values) one = random.any();
    ASSERT_EQ(put(values), "ok");
    const std::vector<std::int64_t> refused = reported();
    std::string expected;
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (!values[i].is_null() && std::ranges::count(refused, static_cast<std::int64_t>(i)) == 0) {
        expected += expected.empty() ? "" : ",";
        ASSERT_TRUE(values::append_json(expected, values[i]));
      }
      const connect::record one{.topic = "t", .key = random.any(), .value = values[i]};
      EXPECT_EQ(placeholders.to_url(one).value_or("").find_first_of(" \r\n?#"), std::string::npos);
      EXPECT_TRUE(is_header_value(placeholders.to_header(one).value_or("")));
    }
    // A refused record ends a batch.
    std::string arrived;
    for (const std::string& request : accepted()) {
      const std::size_t start = request.find('[') + 1;
      arrived += (arrived.empty() ? "" : ",") + request.substr(start, request.size() - start - 1);
    }
    EXPECT_EQ(arrived, expected);
  });
}

TEST_F(HttpSink, ValidationTriesTheConnectionAndKeepsTheHostFixed) {
  plan({501, 0});
  EXPECT_TRUE(check_sink(settings_with("/x", {})).empty());
  EXPECT_THAT(check_sink(settings_with("/x", {{"max.retries", "0"}})).at(0).message, HasSubstr("Could not connect"));
  EXPECT_EQ(check_sink(settings_with("/x", {{"behavior.on.null.values", "delete"}})).size(), 1U);
  EXPECT_EQ(check_sink(settings_with("/x", {{"headers", "X: ${nothing}"}})).at(0).name, "headers");
  for (const char* path : {"${key}", "/${nothing}", "/a b"}) {
    EXPECT_FALSE(connect::validate(sink_definition(), settings_with(path, {}).all()).at(0).errors.empty()) << path;
  }
}

}  // namespace
}  // namespace moldau::connectors::http
