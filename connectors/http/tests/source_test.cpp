#include "../source.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <random>
#include <set>

#include "../stored_link.hpp"
#include "common/tests/scripted_server.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::http {
namespace {

using connect::properties;
using test_support::scripted_server;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

/// A source task and an API whose state the test may change between polls.
class HttpSource : public testing::Test {
 protected:
  connect::settings settings_with(properties given) const {
    given["url"] = server_.url() + "/list";
    given.insert({{"topic", "t"}, {"request.interval.ms", "1"}});
    return {source_definition(), given};
  }
  void serve(scripted_server::script script) {
    const std::lock_guard held(mutex_);
    script_ = std::move(script);
  }
  /// Responds with these in turn, and then repeats the last.
  void serve_in_turn(const std::vector<scripted_server::response>& responses) {
    serve([responses, at = std::size_t{0}](const auto&) mutable {
      return responses[std::min(at++, responses.size() - 1)];
    });
  }
  void start(const properties& given) {
    task_ = std::make_unique<http_source_task>();
    ASSERT_TRUE(task_->start(settings_with(given), context_));
  }
  /// Returns the values as JSON, or the error. Only the first `delivered_max` records count as delivered.
  std::vector<std::string> poll(std::size_t delivered_max = 1000) {
    const auto got = task_->poll();
    if (!got) return {(got.error().retriable() ? "retry: " : "fatal: ") + got.error().message};
    std::vector<std::string> out;
    for (const connect::record& one : std::span(*got).first(std::min(delivered_max, got->size()))) {
      if (!one.topic.empty()) out.push_back(values::to_json(one.value));
      worker_.store(one.source_partition, one.source_offset);
    }
    return out;
  }
  /// The pause lasts two polls, of which the first sends no request.
  void start_with_pauses(properties given) {
    given["request.interval.ms"] = "1000";
    start(given);
  }
  /// Returns all values up to the next pause, after `start_with_pauses`.
  std::vector<std::string> poll_until_pause() {
    std::vector<std::string> out;
    for (int polls = 0; polls < 20; ++polls) {
      for (std::string& one : poll()) out.push_back(std::move(one));
      if (requests().empty()) return out;
    }
    ADD_FAILURE() << "The task doesn't pause";
    return out;
  }
  std::vector<scripted_server::request> requests() {
    const std::lock_guard held(mutex_);
    return std::exchange(requests_, {});
  }
  std::string mistakes(const properties& given) const {
    std::string out;
    for (const auto& one : check_source(settings_with(given))) out += one.name + ": " + one.message + "\n";
    return out;
  }

  const properties by_cursor_ = {{"http.offset.mode", "CURSOR_PAGINATION"},
                                 {"http.request.parameters", "after=${offset}&n=2"},
                                 {"http.response.data.json.pointer", "/data"},
                                 {"http.next.page.json.pointer", "/meta/next"}};
  std::mutex mutex_;
  scripted_server::script script_;
  std::vector<scripted_server::request> requests_;
  scripted_server server_{[this](const scripted_server::request& got) {
    const std::lock_guard held(mutex_);
    requests_.push_back(got);
    return script_(got);
  }};
  connect::test_worker worker_;
  connect::source_context context_{worker_.host()};
  std::unique_ptr<http_source_task> task_;
};

TEST_F(HttpSource, KeepsEveryDigitOfValuesAndCursors) {
  serve_in_turn({{200, R"({"data":[12345678901234567890123,0.10000000000000000001],"meta":{"next":9007199254740993}})"},
                 {200, R"({"data":[],"meta":{"next":"a+b/&c"}})"}});
  start(by_cursor_);
  EXPECT_THAT(poll(), ElementsAre("12345678901234567890123", "0.10000000000000000001"));
  EXPECT_THAT(poll(), ElementsAre());
  // The cursor of an empty page is stored too.
  start(by_cursor_);
  poll();
  const auto got = requests();
  EXPECT_EQ(got.at(0).target(), "/list?n=2");
  EXPECT_EQ(got.at(1).target(), "/list?after=9007199254740993&n=2");
  EXPECT_EQ(got.at(2).target(), "/list?after=a%2Bb%2F%26c&n=2");
}

TEST_F(HttpSource, ResumesInsideAPageUnlessItHasChanged) {
  serve_in_turn({{200, "[1,1,2,3]"}, {200, "[1,1,2,3]"}, {200, "[1,1,2,3,1]"}, {200, "[0,1,1,2,3,1]"}});
  start({});
  EXPECT_THAT(poll(1), ElementsAre("1"));
  start({});
  EXPECT_THAT(poll(), ElementsAre("1", "2", "3"));
  EXPECT_THAT(poll(), ElementsAre("1"));
  start({});
  EXPECT_THAT(poll(), ElementsAre("0", "1", "1", "2", "3", "1"));
  EXPECT_THAT(poll(), ElementsAre());
}

TEST_F(HttpSource, AnExpiredCursorFailsOrRestartsAsConfigured) {
  serve([](const scripted_server::request& got) -> scripted_server::response {
    if (got.line.contains("after")) return 410;
    return {200, R"({"data":[1],"meta":{"next":"x"}})"};
  });
  start(by_cursor_);
  poll();
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("fatal: The position in the list has expired")));
  properties restarting = by_cursor_;
  restarting["behavior.on.expired.cursor"] = "restart";
  start(restarting);
  EXPECT_THAT(poll(), ElementsAre());
  EXPECT_THAT(poll(), ElementsAre("1"));
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("Starting at the first page")));
}

TEST_F(HttpSource, WaitsAsLongAsRetryAfterSaysAndRetriesBrokenResponses) {
  serve_in_turn({{429, "", "Retry-After: 120\r\n"}, {503}, {0}, {200, "[1,"}, {200, "[1]"}, {400, "no"}});
  start({});
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("retry: ")));
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("status 503")));
  EXPECT_EQ(worker_.waited_ms, 120'000);
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("retry: ")));
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("can't be read")));
  EXPECT_THAT(poll(), ElementsAre("1"));
  EXPECT_THAT(poll(), ElementsAre(testing::AllOf(HasSubstr("fatal: "), HasSubstr("status 400: no"))));
}

TEST_F(HttpSource, RenewsAnOAuthTokenThatTheApiRefuses) {
  serve([issued = 0, uses = 0](const scripted_server::request& got) mutable -> scripted_server::response {
    if (got.target() == "/token") {
      if (!got.has("Authorization: Basic aWQ6c2VjcmV0")) return {401, R"({"error":"invalid_client"})"};
      EXPECT_EQ(got.body, "grant_type=client_credentials&scope=a%20b");
      uses = 0;
      return {200, R"({"expires_in":3600,"access_token":"t)" + std::to_string(++issued) + "\"}"};
    }
    if (!got.has("Authorization: Bearer t" + std::to_string(issued)) || ++uses > 2) return 401;
    return {200, "[" + std::to_string(issued * 10 + uses) + "]"};
  });
  properties given = {{"auth.type", "oauth2"},
                      {"oauth2.token.url", server_.url() + "/token"},
                      {"oauth2.client.id", "id"},
                      {"oauth2.client.secret", "secret"},
                      {"oauth2.client.scope", "a b"}};
  start(given);
  for (const char* expected : {"11", "12", "21"}) EXPECT_THAT(poll(), ElementsAre(expected));
  given["oauth2.client.secret"] = "wrong";
  EXPECT_THAT(mistakes(given),
              HasSubstr("auth.type: The OAuth2 token endpoint responded with status 401 and the error invalid_client"));
}

TEST_F(HttpSource, SendsCredentialsButNotToAnotherServer) {
  const scripted_server other([](const auto&) {
    ADD_FAILURE() << "The other server got a request";
    return scripted_server::response(200);
  });
  serve_in_turn({{200, "[1]", "Link: <" + other.url() + "/2>; rel=\"next\"\r\n"},
                 {302, "", "Location: " + other.url() + "\r\n"}});
  start({{"http.offset.mode", "LINK"}, {"auth.type", "BEARER"}, {"bearer.token", "t"}});
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("on another server")));
  start({{"auth.type", "BASIC"}, {"connection.user", "id"}, {"connection.password", "secret"}});
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("redirects aren't followed")));
  const auto got = requests();
  EXPECT_TRUE(got.at(0).has("Authorization: Bearer t"));
  EXPECT_TRUE(got.at(1).has("Authorization: Basic aWQ6c2VjcmV0"));
}

TEST_F(HttpSource, ValidationNamesTheCause) {
  serve_in_turn({{200, R"({"result":{"items":[{"id":1}]}})", "Link: </2>; rel=next\r\n"}});
  EXPECT_THAT(mistakes(by_cursor_),
              HasSubstr("nothing at /data (http.response.data.json.pointer), but it has a list at '/result/items'"));
  EXPECT_THAT(mistakes({}), HasSubstr("Set http.offset.mode=LINK"));
  EXPECT_THAT(mistakes({{"http.offset.mode", "PAGE_NUMBER"}}), HasSubstr("needs ${offset}"));
  EXPECT_THAT(mistakes({{"http.offset.mode", "PAGE_NUMBER"}}), HasSubstr("needs http.record.id.json.pointer"));
  EXPECT_THAT(mistakes({{"bearer.token", "t"}}), HasSubstr("bearer.token needs auth.type=BEARER"));
  EXPECT_EQ(mistakes({{"http.offset.mode", "LINK"}, {"http.response.data.json.pointer", "/result/items"}}), "");
}

TEST_F(HttpSource, ChainingFailsWhereItWouldSkipRecords) {
  const properties given = {{"http.offset.mode", "CHAINING"},
                            {"http.request.parameters", "since=${offset}"},
                            {"http.offset.json.pointer", "/0"},
                            {"http.page.size", "2"}};
  serve_in_turn({{200, "[[2],[1]]"}, {200, "[[5,1],[5,2]]"}});
  start(given);
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("aren't in ascending order")));
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("A full page doesn't lead past the offset 5")));
}

TEST_F(HttpSource, ChainingRefusesDescendingNumbersAndTimesOfAnyFormat) {
  const properties given = {{"http.offset.mode", "CHAINING"},
                            {"http.request.parameters", "since=${offset}"},
                            {"http.offset.json.pointer", "/0"},
                            {"http.page.size", "3"}};
  const std::pair<std::string, std::string> ascending[] = {{"2026-03-01T12:00:00+00:00", "2026-03-01T12:00:01+00:00"},
                                                           {"2026-10-25T02:30:00+02:00", "2026-10-25T02:10:00+0100"},
                                                           {"2026-03-01T12:00:00Z", "2026-03-01T12:00:00.000001Z"},
                                                           {"2026-03-01T12:00:00", "2026-03-01T12:01:00"},
                                                           {"2026-03-01 12:00:00 UTC", "2026-03-01 13:00:00 UTC"},
                                                           {"2026-02-28", "2026-03-01"},
                                                           {"1772366400.000100", "1772366400.000200"},
                                                           {"9007199254740992", "9007199254740993"},
                                                           {"9", "10"}};
  const auto first_poll = [&](const std::string& first, const std::string& second) {
    serve_in_turn({{200, "[[\"" + first + "\"],[\"" + second + "\"]]"}});
    worker_.stored.clear();
    start(given);
    return poll();
  };
  for (const auto& [earlier, later] : ascending) {
    EXPECT_EQ(first_poll(earlier, later).size(), 2U) << later;
    EXPECT_THAT(first_poll(later, earlier), ElementsAre(HasSubstr("aren't in ascending order"))) << later;
  }
}

TEST_F(HttpSource, ChainingNoticesPagesThatTheServerLimits) {
  const properties given = {{"http.offset.mode", "CHAINING"},
                            {"http.request.parameters", "after=${offset}"},
                            {"http.offset.json.pointer", "/0"},
                            {"http.page.size", "1000"}};
  serve_in_turn({{200, "[[1],[2],[3]]"}, {200, "[[3],[4],[5,1]]"}, {200, "[[5,1],[5,2],[5,3]]"}});
  start(given);
  poll();
  poll();
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("fatal: A full page doesn't lead past the offset 5")));
  // A new task can't tell the limit from the end of the list.
  start(given);
  poll();
  EXPECT_THAT(worker_.lines, Contains(HasSubstr("A page of 3 records doesn't lead past the offset 5")));
}

TEST_F(HttpSource, AStoredLinkFollowsTheConfiguredQuery) {
  serve_in_turn({{200, "[1]", "Link: </list?token=a%7Cb&after=x>; rel=next\r\n"}, {200, "[2]"}});
  start({{"http.offset.mode", "LINK"}, {"http.request.parameters", "token=a|b"}});
  EXPECT_THAT(poll(), ElementsAre("1"));
  start({{"http.offset.mode", "LINK"}, {"http.request.parameters", "token=new&state=open"}});
  EXPECT_THAT(poll(), ElementsAre("2"));
  EXPECT_EQ(requests().at(1).target(), "/list?token=new&after=x&state=open");
}

TEST(StoredLink, HasNoConfiguredValueAndGivesTheSameLinkBack) {
  const std::string url = "http://u:secret@h/l?key=secret&tag=a&tag=b&page=1&status=any";
  const std::string link = "http://u:secret@h/l?page=2&key=secret&tag=a&tag=b";
  const std::string stored = to_stored_link(link, url);
  EXPECT_EQ(stored, "http://h/l?page=2&key=${url}&tag=${url}&tag=${url}#without=status");
  EXPECT_EQ(from_stored_link(stored, url), link);
  EXPECT_EQ(from_stored_link(stored, "http://h/l?tag=c"), "http://h/l?page=2&tag=c");
}

TEST_F(HttpSource, EncodesTheOAuthSecretUnlessTheServerRefusesThat) {
  // "id:a%2Bb" and "id:a+b".
  for (const std::string login : {"aWQ6YSUyQmI=", "aWQ6YSti"}) {
    serve([&](const scripted_server::request& got) -> scripted_server::response {
      if (got.target() != "/token") return {200, "[1]"};
      if (!got.has("Authorization: Basic " + login)) return {401, R"({"error":"invalid_client"})"};
      return {200, R"({"access_token":"t"})"};
    });
    EXPECT_EQ(mistakes({{"auth.type", "OAUTH2"},
                        {"oauth2.token.url", server_.url() + "/token"},
                        {"oauth2.client.id", "id"},
                        {"oauth2.client.secret", "a+b"}}),
              "");
  }
  EXPECT_EQ(requests().size(), 5U);
}

TEST_F(HttpSource, WaitsUntilARateLimitIsReset) {
  // The year 2286, so the wait is the longest one.
  serve_in_turn({{403, "", "X-RateLimit-Remaining: 0\r\nX-RateLimit-Reset: 9999999999\r\n"},
                 {429, "", "RateLimit-Remaining: 0\r\nRateLimit-Reset: 90\r\n"},
                 {403, "", "X-RateLimit-Remaining: 7\r\nX-RateLimit-Reset: 9999999999\r\n"}});
  start({{"max.retries", "0"}});
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("retrying in 86400000 ms")));
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("retrying in 90000 ms")));
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("fatal: ")));
}

TEST_F(HttpSource, NamesAValueThatNoRecordCanHold) {
  serve_in_turn({{200, R"(["\ud83d\ude00 \\ud800 1e400","cut \ud83d"])"}, {200, "[1,-1e400]"}, {200, R"(["\ud83d)"}});
  start({});
  EXPECT_THAT(poll(), ElementsAre(testing::AllOf(HasSubstr("fatal: "), HasSubstr("surrogate \\ud83d at byte 36"))));
  EXPECT_THAT(poll(), ElementsAre(testing::AllOf(HasSubstr("fatal: "), HasSubstr("64-bit float at byte 5"))));
  EXPECT_THAT(poll(), ElementsAre(HasSubstr("retry: ")));
}

TEST_F(HttpSource, AnErrorWithTheStatus200FailsValidation) {
  const properties given = {{"http.response.data.json.pointer", "/data"}};
  serve_in_turn({{200, R"({"ok":false,"error":"invalid_auth"})"},
                 {200, R"({"data":null,"errors":["denied"]})"},
                 {200, R"({"ok":true,"errors":[]})"}});
  EXPECT_THAT(mistakes(given), HasSubstr("invalid_auth"));
  EXPECT_THAT(mistakes(given), HasSubstr("denied"));
  // Some APIs leave out an empty list.
  EXPECT_EQ(mistakes(given), "");
}

TEST_F(HttpSource, RequestsAPartialPageAgainUnlessToldToAcceptIt) {
  for (const std::string flag :
       {R"("errors":[{"message":"timeout"}])", R"("error":true)", R"("ok":false)", R"("success":false)",
        R"("status":"error")", R"("timed_out":true)", R"("incomplete_results":true)", R"("_shards":{"failed":1})"}) {
    SCOPED_TRACE(flag);
    const scripted_server::response partial{200, R"({"data":[1],"meta":{"next":"x"},)" + flag + "}"};
    serve_in_turn(
        {partial, {200, R"({"data":[1,2],"errors":[],"error":null,"ok":true,"_shards":{"failed":0}})"}, partial});
    worker_.stored.clear();
    start(by_cursor_);
    EXPECT_THAT(poll(), ElementsAre(HasSubstr("retry: The response may lack records")));
    EXPECT_THAT(poll(), ElementsAre("1", "2"));
    EXPECT_EQ(requests().back().target(), "/list?n=2");

    properties accepting = by_cursor_;
    accepting["behavior.on.partial.response"] = "accept";
    worker_.stored.clear();
    start(accepting);
    EXPECT_THAT(poll(), ElementsAre("1"));
    EXPECT_THAT(std::exchange(worker_.lines, {}), Contains(HasSubstr("It is accepted")));
  }
}

TEST_F(HttpSource, ErrorsCanBeTheRecords) {
  serve_in_turn({{200, R"({"errors":[1]})"}});
  start({{"http.response.data.json.pointer", "/errors"}});
  EXPECT_THAT(poll(), ElementsAre("1"));
  start({});
  EXPECT_THAT(poll(), ElementsAre(R"({"errors":[1]})"));
}

TEST_F(HttpSource, PausesWhenCursorsGoInACircleAndStillFindsNewRecords) {
  std::atomic<int> size = 8;
  // The last page leads to the cursor 0, which is the first page.
  serve([&](const scripted_server::request& got) -> scripted_server::response {
    const int first = got.line.contains("after=") ? std::stoi(got.line.substr(got.line.find('=') + 1)) : 0;
    const int end = std::min(first + 3, size.load());
    std::string items;
    for (int i = first; i < end; ++i) items += (i == first ? "" : ",") + std::to_string(i);
    return {200, R"({"data":[)" + items + R"(],"meta":{"next":)" + std::to_string(end < size ? end : 0) + "}}"};
  });
  start_with_pauses(by_cursor_);
  EXPECT_THAT(poll_until_pause(), ElementsAre("0", "1", "2", "3", "4", "5", "6", "7"));
  EXPECT_THAT(worker_.lines, ElementsAre(HasSubstr("lead back to an earlier page")));
  EXPECT_THAT(poll_until_pause(), ElementsAre());
  size = 9;
  std::vector<std::string> later = poll_until_pause();
  for (const std::string& one : poll_until_pause()) later.push_back(one);
  EXPECT_THAT(later, ElementsAre("8"));
}

TEST_F(HttpSource, PausesWhenAPageIsRepeatedUnderNewCursors) {
  serve([count = 0](const auto&) mutable -> scripted_server::response {
    return {200, R"({"data":[{"id":1}],"meta":{"next":)" + std::to_string(++count) + "}}"};
  });
  properties given = by_cursor_;
  given["http.record.id.json.pointer"] = "/id";
  start_with_pauses(given);
  EXPECT_THAT(poll_until_pause(), ElementsAre(R"({"id":1})"));
  EXPECT_THAT(worker_.lines, ElementsAre(HasSubstr("repeats a page under a new cursor")));
}

TEST_F(HttpSource, PausesWhenPageNumbersOrLinksWrapAround) {
  std::atomic<int> pages = 0;
  serve([&](const scripted_server::request& got) -> scripted_server::response {
    const int number = got.line.contains('=') ? std::stoi(got.line.substr(got.line.find('=') + 1)) : 1;
    return {200, "[[" + std::to_string((number - 1) % pages + 1) + "]]",
            "Link: <?page=" + std::to_string(number % pages + 1) + ">; rel=next\r\n"};
  });
  for (const auto& [mode, query] : {std::pair("PAGE_NUMBER", "page=${offset}"), {"LINK", ""}}) {
    SCOPED_TRACE(mode);
    pages = 3;
    start_with_pauses(
        {{"http.offset.mode", mode}, {"http.request.parameters", query}, {"http.record.id.json.pointer", "/0"}});
    EXPECT_THAT(poll_until_pause(), ElementsAre("[1]", "[2]", "[3]"));
    pages = 4;
    std::vector<std::string> later = poll_until_pause();
    for (const std::string& one : poll_until_pause()) later.push_back(one);
    EXPECT_THAT(later, ElementsAre("[4]"));
  }
}

TEST_F(HttpSource, ChainingPausesWhenTheApiRoundsTheOffsetDown) {
  serve_in_turn({{200, "[[5.1],[5.2]]"}});
  start_with_pauses({{"http.offset.mode", "CHAINING"},
                     {"http.request.parameters", "since=${offset}"},
                     {"http.offset.json.pointer", "/0"},
                     {"http.page.size", "100"}});
  EXPECT_THAT(poll_until_pause(), ElementsAre("[5.1]", "[5.2]"));
  EXPECT_THAT(poll_until_pause(), ElementsAre());
}

TEST(PageHistory, FindsACycleThatIsLongerThanItsTable) {
  page_history history(4);
  std::uint64_t count = 0;
  while (count < 1000 && history.add(count < 10 ? count : 10 + count % 50, {})) ++count;
  EXPECT_GE(count, 60U);
  EXPECT_LT(count, 200U);
}

TEST_F(HttpSource, TheFirstRequestHasNoCursor) {
  const std::pair<const char*, const char*> bodies[] = {
      {R"({"after": "${offset}", "n": 2})", R"({ "n": 2})"},
      {R"({"n":2,"after":${offset}})", R"({"n":2})"},
      {R"({"query":"a \":","variables":{"after":"${offset}"}})", R"({"query":"a \":","variables":{}})"},
      {R"({"a":"${offset}","search_after":["${offset}"],"q":"id>${offset}"})", R"({"q":"id>"})"},
      {R"({"query":"{a(after: \"${offset}\"){id}}"})", R"({"query":"{a(after: null){id}}"})"},
      {"after=${offset}&n=2", "n=2"},
      {"SELECT a WHERE b=${offset}", "SELECT a WHERE b="}};
  serve_in_turn({{200, R"({"data":[1],"meta":{"next":"7"}})"}});
  for (const auto& [body, first_body] : bodies) {
    properties given = by_cursor_;
    given.insert(
        {{"http.request.method", "POST"}, {"http.request.body", body}, {"http.request.headers", "X-After: ${offset}"}});
    worker_.stored.clear();
    start(given);
    poll();
    poll();
    const auto got = requests();
    EXPECT_EQ(got.at(0).body, first_body);
    EXPECT_FALSE(got.at(0).headers.contains("X-After"));
    EXPECT_EQ(got.at(1).body, with_offset(body, "7"));
    EXPECT_TRUE(got.at(1).has("X-After: 7"));
  }
}

TEST(LinkHeader, FindsTheNextPage) {
  EXPECT_EQ(next_link_in(R"(<a>; rel="prev"; title="next", <b?x=1,2>; REL="last next", <c>; rel=next)"), "b?x=1,2");
  EXPECT_EQ(next_link_in("<a>;rel=next"), "a");
  EXPECT_EQ(next_link_in(R"(<a>; rel="next-archive")"), "");
}

/// A list that is served in every style of paging, and that changes between any two requests.
struct changing_list {
  static constexpr std::size_t page_size = 4;

  std::mt19937 random;
  bool deletes = false;
  bool is_newest_first = false;
  std::vector<int> ids = {};
  int next_id = 0;
  int changes_left = 60;

  void change() {
    for (; changes_left > 0 && (ids.size() < 10 || random() % 2 == 0); --changes_left) {
      if (deletes && ids.size() > 10 && random() % 3 == 0) {
        ids.erase(ids.begin() + static_cast<std::ptrdiff_t>(random() % ids.size()));
      } else {
        ids.insert(is_newest_first ? ids.begin() : ids.end(), next_id++);
      }
    }
  }
  /// Three records share each time.
  static std::string json_of(int id) {
    return R"({"id":)" + std::to_string(id) + R"(,"time":)" + std::to_string(id / 3) + "}";
  }

  scripted_server::response operator()(const scripted_server::request& got) {
    change();
    const std::string target = got.target();
    const int number = target.contains('=') ? std::stoi(target.substr(target.find('=') + 1)) : -1;
    const auto first_with = [&](auto holds) {
      return static_cast<std::size_t>(std::ranges::find_if(ids, holds) - ids.begin());
    };
    std::size_t first = 0;
    if (target.contains("page=")) first = static_cast<std::size_t>(number - 1) * page_size;
    if (target.contains("skip=")) first = static_cast<std::size_t>(number);
    if (target.contains("after=")) first = first_with([&](int id) { return id > number; });
    if (target.contains("later=")) first = first_with([&](int id) { return id / 3 > number; });
    if (target.contains("since=")) first = first_with([&](int id) { return id / 3 >= number; });
    const std::size_t end = std::min(ids.size(), first + page_size);
    std::string body = R"({"data":[)";
    for (std::size_t i = first; i < end; ++i) body += (i == first ? "" : ",") + json_of(ids[i]);
    if (end == ids.size()) return {200, body + R"(],"meta":{"next":null}})"};
    return {200, body + R"(],"meta":{"next":)" + std::to_string(ids[end - 1]) + "}}",
            "Link: <?page=" + std::to_string(first / page_size + 2) + ">; rel=\"next\"\r\n"};
  }
};

TEST_F(HttpSource, NoRecordIsSkippedWhileTheListChangesAndTheTaskIsKilled) {
  const properties chaining = {
      {"http.offset.mode", "CHAINING"}, {"http.offset.json.pointer", "/time"}, {"http.page.size", "4"}};
  const std::vector<std::pair<std::string, properties>> styles = {
      {"page=${offset}", {{"http.offset.mode", "PAGE_NUMBER"}, {"http.record.id.json.pointer", "/id"}}},
      {"skip=${offset}", {{"http.offset.mode", "SIMPLE_INCREMENTING"}, {"http.record.id.json.pointer", "/id"}}},
      {"", {{"http.offset.mode", "LINK"}, {"http.record.id.json.pointer", "/id"}}},
      {"after=${offset}", by_cursor_},
      {"later=${offset}", chaining},
      {"since=${offset}", chaining}};
  for (auto [query, given] : styles) {
    given["http.request.parameters"] = query;
    given["http.response.data.json.pointer"] = "/data";
    for (const unsigned seed : {1U, 2U, 3U, 6U, 7U}) {
      SCOPED_TRACE(query + " seed " + std::to_string(seed));
      const bool kills = seed % 2 == 1;
      changing_list list{.random = std::mt19937(seed),
                         .deletes = seed >= 2,
                         .is_newest_first = seed >= 6 && given.contains("http.record.id.json.pointer")};
      serve(std::ref(list));
      worker_.stored.clear();
      start(given);
      std::mt19937 random(seed);
      std::multiset<std::string> sent;
      // Time for two passes after the last change.
      for (int quiet_polls = 0; quiet_polls < 40;) {
        const bool is_killed = kills && quiet_polls == 0 && random() % 4 == 0;
        for (const std::string& one : poll(is_killed ? random() % 4 : 1000)) sent.insert(one);
        if (is_killed) start(given);
        const std::lock_guard held(mutex_);
        quiet_polls += list.changes_left == 0 ? 1 : 0;
      }
      serve({});
      for (const int id : list.ids) EXPECT_TRUE(sent.contains(changing_list::json_of(id))) << id;
      for (const std::string& one : sent) {
        EXPECT_TRUE(one.starts_with('{') && (kills || sent.count(one) == 1)) << one;
      }
    }
  }
}

TEST_F(HttpSource, ARescanGoesPastEmptyPagesAfterAPause) {
  serve_in_turn({{200, R"({"data":[],"meta":{"next":"x"}})"}, {200, R"({"data":[{"id":2}]})"}});
  properties given = by_cursor_;
  given.insert({{"http.rescan", "true"}, {"http.record.id.json.pointer", "/id"}});
  start(given);
  EXPECT_THAT(poll(), ElementsAre());
  EXPECT_THAT(poll(), ElementsAre(R"({"id":2})"));
  EXPECT_EQ(requests().at(1).target(), "/list?after=x&n=2");
  EXPECT_GT(worker_.waited_ms, 0);
}

TEST_F(HttpSource, ARescanSendsOnlyNewAndChangedRecords) {
  serve_in_turn({{200, R"({"data":[{"id":1,"v":1}],"meta":{"next":"x"}})"},
                 {200, R"({"data":[{"id":2}]})"},
                 {200, R"({"data":[{"id":3},{"id":1,"v":2}],"meta":{"next":"x"}})"},
                 {200, R"({"data":[{"id":2}]})"}});
  properties given = by_cursor_;
  given.insert({{"http.rescan", "true"}, {"http.record.id.json.pointer", "/id"}});
  start(given);
  poll();
  poll();
  EXPECT_THAT(poll(), ElementsAre(R"({"id":3})", R"({"id":1,"v":2})"));
  EXPECT_THAT(poll(), ElementsAre());
  EXPECT_EQ(requests().at(2).target(), "/list?n=2");
}

}  // namespace
}  // namespace moldau::connectors::http
