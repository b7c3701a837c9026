#include "core/values/time_zone.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <random>
#include <string>

namespace moldau::values {
namespace {

constexpr std::int64_t zone_hour_us = 3'600'000'000;

TEST(TimeZone, AgreesWithTheCLibraryBeforeAndAfter2037) {
  std::mt19937_64 random(1);
  for (const char* const name :
       {"Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "America/Nuuk", "Asia/Jerusalem", "Europe/Dublin",
        "America/Santiago", "Asia/Kolkata", "Africa/Casablanca"}) {
    const time_zone zone = time_zone::find(name).value();
    setenv("TZ", name, 1);
    tzset();
    const auto expect_same = [&](std::time_t at) {
      std::tm local{};
      localtime_r(&at, &local);
      ASSERT_EQ(zone.offset_s(at * 1'000'000), local.tm_gmtoff) << name << " at " << at;
      const std::int64_t local_us = zone.to_local_us(at * 1'000'000);
      ASSERT_EQ(zone.to_local_us(zone.to_utc_us(local_us)), local_us) << name << " at " << at;
    };
    // Every hour of 2040, and samples from 1875 to 9999.
    for (std::time_t at = 2'208'988'800; at < 2'240'611'200 && !HasFailure(); at += 3600) expect_same(at);
    for (int i = 0; i < 400; ++i)
      expect_same(static_cast<std::time_t>(random() % (i % 2 == 0 ? 8'000'000'000 : 256'000'000'000)) - 3'000'000'000);
  }
  unsetenv("TZ");
  tzset();
}

TEST(TimeZone, ARepeatedHourIsTheLaterOneAndIsNotSettledBeforehand) {
  const time_zone berlin = time_zone::find("Europe/Berlin").value();
  const std::int64_t set_back_us = 1'729'990'800'000'000;  // 2024-10-27 01:00 UTC
  EXPECT_EQ(berlin.to_utc_us(berlin.to_local_us(set_back_us - 1)), set_back_us - 1 + zone_hour_us);
  EXPECT_EQ(berlin.settled_us(set_back_us - 2 * zone_hour_us), set_back_us - 2 * zone_hour_us);
  EXPECT_EQ(berlin.settled_us(set_back_us - 1), set_back_us - zone_hour_us);
  EXPECT_EQ(berlin.settled_us(set_back_us), set_back_us);
}

TEST(TimeZone, FindsOffsetsAndRefusesUnknownNames) {
  EXPECT_EQ(time_zone::find("GMT-3")->name(), "-03:00");
  EXPECT_EQ(time_zone::find("+0530")->name(), "+05:30");
  for (const char* const name : {"../../etc/passwd", "Mars/Base", "+19:00", "+1:x", "+", "Europe",
                                 "Europe/../Europe/Berlin", "localtime", "Factory", "right/Europe/Berlin"})
    EXPECT_FALSE(time_zone::find(name)) << name;
}

TEST(TimeZone, UsesTheSystemsDatabaseAndNotTheBuiltInOne) {
  std::string first_line;
  std::getline(std::ifstream("/usr/share/zoneinfo/tzdata.zi"), first_line);
  EXPECT_EQ("# version " + std::chrono::get_tzdb().version, first_line);
}

TEST(TimeZone, RefusesATzdirWithoutTheDatabase) {
  setenv("TZDIR", "/usr/share/zoneinfo/Asia", 1);
  const auto berlin = time_zone::find("Europe/Berlin");
  unsetenv("TZDIR");
  ASSERT_FALSE(berlin);
  EXPECT_TRUE(berlin.error().message.contains("/usr/share/zoneinfo/Asia, which lacks tzdata.zi"))
      << berlin.error().message;
}

TEST(TimeZone, EveryZoneAgreesWithTheCLibrary) {
  std::mt19937_64 random(1);
  for (const std::chrono::time_zone& each : std::chrono::get_tzdb().zones) {
    const std::string name(each.name());
    if (name == "Factory") continue;
    const time_zone zone = time_zone::find(name).value();
    setenv("TZ", name.c_str(), 1);
    tzset();
    // Samples from 1875 to 2128, and to 9999.
    for (int i = 0; i < 200 && !HasFailure(); ++i) {
      const auto at =
          static_cast<std::time_t>(random() % (i % 4 != 0 ? 8'000'000'000 : 256'000'000'000)) - 3'000'000'000;
      std::tm local{};
      localtime_r(&at, &local);
      EXPECT_EQ(zone.offset_s(at * 1'000'000), local.tm_gmtoff) << name << " at " << at;
    }
  }
  unsetenv("TZ");
  tzset();
}

}  // namespace
}  // namespace moldau::values
