#include "admin/console/guard.hpp"

#include <gtest/gtest.h>

#include "admin/console/parameters.hpp"

namespace moldau::console {
namespace {

/// 0 if the request is served.
int refusal_status(const access_options& rules, std::vector<http::name_value> headers,
                   std::string path = "/api/topics") {
  const auto refusal = check_access(rules, {.path = std::move(path), .headers = std::move(headers)});
  return refusal ? refusal->status : 0;
}

TEST(Guard, RefusesForeignHostNames) {
  const access_options rules{.host_names = {"console.example"}};
  for (const char* host :
       {"localhost", "LocalHost:1", "127.0.0.1:80", "10.1.2.3:80", "[::1]", "[::1]:80", "Console.example:1"}) {
    EXPECT_EQ(refusal_status(rules, {{"host", host}}), 0) << host;
  }
  for (const char* host :
       {"", "evil.example", "localhost.evil.example", "127.0.0.1.evil.example:80", "a.console.example",
        "localhost:80@evil.example", "[evil.example]", "[::1].evil.example", "1.2.3.a"}) {
    EXPECT_EQ(refusal_status(rules, {{"Host", host}}), 403) << host;
  }
  EXPECT_EQ(refusal_status(rules, {}), 403);
}

TEST(Guard, RefusesForeignOrigins) {
  const auto status = [](const char* origin, bool is_https) {
    return refusal_status({.is_https = is_https}, {{"Host", "localhost:8080"}, {"Origin", origin}});
  };
  EXPECT_EQ(status("http://localhost:8080", false), 0);
  EXPECT_EQ(status("https://localhost:8080", true), 0);
  EXPECT_EQ(status("http://localhost:8080", true), 403);
  for (const char* origin :
       {"null", "", "http://localhost:8081", "http://localhost", "http://localhost:8080.evil.example"}) {
    EXPECT_EQ(status(origin, false), 403) << origin;
  }
}

TEST(Guard, WorksBehindAProxyThatDropsThePort) {
  const auto status = [](const char* origin, const char* site) {
    return refusal_status({}, {{"Host", "localhost"}, {"Origin", origin}, {"Sec-Fetch-Site", site}});
  };
  EXPECT_EQ(status("https://localhost:8443", "same-origin"), 0);
  EXPECT_EQ(status("https://localhost:8443", "same-site"), 403);
  EXPECT_EQ(status("https://evil.example:8443", "same-origin"), 403);
}

TEST(Guard, LetsOtherSitesLinkToTheFrontPageOnly) {
  for (const char* site : {"cross-site", "same-site"}) {
    EXPECT_EQ(refusal_status({}, {{"Host", "localhost"}, {"Sec-Fetch-Site", site}}, "/"), 0);
    EXPECT_EQ(refusal_status({}, {{"Host", "localhost"}, {"Sec-Fetch-Site", site}}), 403);
  }
}

TEST(Parameters, KeepAllDigitsAndRefuseEverythingElse) {
  const auto offset_in = [](std::string body) -> result<std::int64_t> {
    MOLDAU_TRY_ASSIGN(const parameters given,
                      parameters::read({.verb = http::method::post, .body = std::move(body)}, {"offset"}));
    return given.number("offset", 0, INT64_MAX);
  };
  EXPECT_EQ(offset_in(R"({"offset": "9007199254740993"})").value(), 9'007'199'254'740'993);
  EXPECT_EQ(offset_in(R"({"offset": 7})").value(), 7);
  for (const char* body : {"", "[]", "{}", R"({"offset": 1.5})", R"({"offset": "-1"})", R"({"offset": [1]})",
                           R"({"offset": "9223372036854775808"})", R"({"offset": 1, "ofset": 2})"}) {
    EXPECT_FALSE(offset_in(body)) << body;
  }
}

}  // namespace
}  // namespace moldau::console
