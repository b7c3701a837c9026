#include "admin/cli/text/timestamps.hpp"

#include <gtest/gtest.h>

namespace moldau::cli {
namespace {

TEST(Timestamps, AcceptEachFormThatDatePrints) {
  for (const char* text : {"2026-01-31T12:00:00Z", "2026-01-31T12:00:00", "2026-01-31T13:00:00+01:00",
                           "2026-01-31T06:30-05:30", "2026-01-31T14+02:00", "2026-01-31 12:00:00.000000999+00:00",
                           "2026-02-01T00:00:00,000000000+1200", "2026-01-31T09:00:00-03", "1769860800000"}) {
    EXPECT_EQ(show_timestamp(parse_timestamp(text).value_or(-1)), "2026-01-31T12:00:00.000Z") << text;
  }
  EXPECT_EQ(parse_timestamp("1970-01-02").value(), 86'400'000);
  EXPECT_EQ(parse_timestamp("1970-01-01T00:00:01.5Z").value(), 1500);
}

TEST(Timestamps, RefuseTextThatNamesNoTime) {
  for (const char* text : {"", "2026-02-30", "2026-01-31T", "2026-01-31T24:00:00", "2026-01-31T12:00:00+",
                           "2026-01-31T12:00:00.", "2026-01-31T12:00:00 CET", "31.01.2026"}) {
    EXPECT_FALSE(parse_timestamp(text)) << text;
  }
}

TEST(Timestamps, RefuseOtherUnitsAndDatesThatLookLikeNumbers) {
  for (const char* text : {"1769860800", "20260131", "202601311200", "20260131120000", "1769860800000000",
                           "1769860800000000000", "-3600000", "-1", "26-01-31"}) {
    EXPECT_FALSE(parse_timestamp(text)) << text;
  }
  for (const std::int64_t ms : {0L, 1000L, 946'684'800'000L, INT64_MAX})
    EXPECT_EQ(parse_timestamp(std::to_string(ms)), ms);
}

}  // namespace
}  // namespace moldau::cli
