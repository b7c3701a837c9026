#include "client/default_log.hpp"

#include <gtest/gtest.h>

#include <vector>

namespace moldau::client {
namespace {

TEST(DefaultLog, PrintsALastingFailureOnceAMinute) {
  warning_filter filter;
  std::vector<std::int64_t> printed_ms;
  for (std::int64_t now_ms = 0; now_ms < 130'000; now_ms += 500) {
    if (filter.admit("no connection after " + std::to_string(now_ms), true, now_ms)) printed_ms.push_back(now_ms);
  }
  EXPECT_EQ(printed_ms, (std::vector<std::int64_t>{3'000, 63'000, 123'000}));
}

TEST(DefaultLog, IgnoresBriefFailures) {
  warning_filter filter;
  for (const std::int64_t now_ms : {0, 100, 300, 700, 600'000, 600'100, 600'300}) {
    EXPECT_FALSE(filter.admit("not the leader", true, now_ms));
  }
}

TEST(DefaultLog, PrintsTenLinesAMinuteAtMost) {
  warning_filter filter;
  for (std::size_t i = 0; i < 20; ++i) EXPECT_EQ(filter.admit(std::string(i, 'x'), false, 0), i < 10);
  EXPECT_TRUE(filter.admit("later", false, 60'000));
}

}  // namespace
}  // namespace moldau::client
