#include "admin/operations/units.hpp"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace moldau::operations {
namespace {

TEST(Units, ConvertExactlyOrNotAtAll) {
  for (const char* text : {"10G", "10g", "10GB", "10 GB", "10Gi", "10GiB"})
    EXPECT_EQ(to_bytes_text(text), "10737418240");
  EXPECT_EQ(to_bytes_text("1.5K"), "1536");
  EXPECT_EQ(to_milliseconds_text("7d"), "604800000");
  EXPECT_EQ(to_seconds_text("1.5m"), "90");
  for (const char* text : {"", "G", ".G", "-1", "-1G", "1.1K", "1.2.5K", "7d", "8388608T", "1,5G"})
    EXPECT_EQ(to_bytes_text(text), text);
  for (const char* text : {"1M", "10G", "1h30m", "500ms", "0.00000000000000000001s"})
    EXPECT_EQ(to_seconds_text(text), text);
}

TEST(Units, FollowThePropertysNameAndLeaveAPluginsValueAlone) {
  const std::map<std::string, std::string> expected{{"retention.ms", "60000"},
                                                    {"retention.bytes", "1048576"},
                                                    {"producer_byte_rate", "1024"},
                                                    {"plugin.wait.ms", "1m"}};
  std::map<std::string, std::string> typed{
      {"retention.ms", "1m"}, {"retention.bytes", "1m"}, {"producer_byte_rate", "1K"}, {"plugin.wait.ms", "1m"}};
  convert_units(typed);
  EXPECT_EQ(typed, expected);
}

}  // namespace
}  // namespace moldau::operations
