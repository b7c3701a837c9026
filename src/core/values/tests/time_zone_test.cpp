#include "core/values/time_zone.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <random>
#include <set>
#include <string>

#include "core/values/zone_file.hpp"
#include "core/values/zone_rule.hpp"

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
                                 "Europe/../Europe/Berlin", "localtime", "right/Europe/Berlin"})
    EXPECT_FALSE(time_zone::find(name)) << name;
}

TEST(TimeZone, ReadsZonesFromTheFolderInTzdir) {
  setenv("TZDIR", "/usr/share/zoneinfo/Asia", 1);
  const auto kolkata = time_zone::find("Kolkata");
  const auto berlin = time_zone::find("Europe/Berlin");
  unsetenv("TZDIR");
  EXPECT_EQ(kolkata.value().offset_text(0), "+05:30");
  ASSERT_FALSE(berlin);
  EXPECT_TRUE(berlin.error().message.contains("folder /usr/share/zoneinfo/Asia")) << berlin.error().message;
}

TEST(ZoneRule, AgreesWithTheCLibraryOnEveryRuleOfTheDatabase) {
  std::set<std::string> rules = {"AAA-3:30BBB,J79/24,J263/24", "AAA4BBB3:30:15,59/1:30,300/-3", "AAA-9BBB,J300,J59"};
  const std::filesystem::path folder = "/usr/share/zoneinfo";
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
    const auto file = read_zone_file(entry.path().lexically_relative(folder).string());
    if (file && file->footer.contains(',')) rules.insert(file->footer);
  }
  ASSERT_GT(rules.size(), 20U);
  for (const std::string& text : rules) {
    const zone_rule rule = zone_rule::parse(text).value();
    setenv("TZ", text.c_str(), 1);
    tzset();
    // Both sides of every half hour in the leap year 2040, and in 2041.
    for (std::time_t half_hour = 2'208'988'800; half_hour < 2'272'147'200 && !HasFailure(); half_hour += 1800) {
      for (const std::time_t at : {half_hour - 1, half_hour}) {
        std::tm local{};
        localtime_r(&at, &local);
        EXPECT_EQ(rule.offset_s(at), local.tm_gmtoff) << text << " at " << at;
      }
    }
  }
  unsetenv("TZ");
  tzset();
}

TEST(ZoneRule, SummerTimeCanLastAllYear) {
  const zone_rule rule = zone_rule::parse("EST5EDT,0/0,J365/25").value();
  for (std::int64_t at = 2'208'902'400; at < 2'209'075'200; at += 1800) EXPECT_EQ(rule.offset_s(at), -4 * 3600) << at;
}

TEST(ZoneRule, RefusesMalformedText) {
  const std::string whole = "<-02>2<-01>,M3.5.0/-1,M10.5.0";
  EXPECT_TRUE(zone_rule::parse(whole));
  for (std::size_t size = 0; size < whole.size(); ++size) EXPECT_FALSE(zone_rule::parse(whole.substr(0, size))) << size;
  for (const char* const text : {"CET-1CEST,M13.5.0,M10.5.0", "CET-1CEST,M3.0.0,M10.5.0", "CET-1CEST,J0,J100",
                                 "CET-1CEST,1/168,100", "CET-1,1,100", "CETCEST,1,100", "CET-1CEST,1,100,200"})
    EXPECT_FALSE(zone_rule::parse(text)) << text;
}

TEST(ZoneFile, RefusesTruncatedFilesAndUnknownTypes) {
  using namespace std::string_literals;
  const std::string start = "TZif2" + std::string(27, '\0');
  // One transition, at second 256, from +01:00 to -01:00.
  const std::string times = start + std::string(12, '\0') + start + "\0\0\0\1\0\0\0\2\0\0\0\0\0\0\0\0\0\0\1\0"s;
  const std::string types = "\0\0\x0e\x10\0\0\xff\xff\xf1\xf0\0\0\n<-01>1\n"s;
  const std::string whole = times + '\1' + types;
  const zone_file parsed = parse_zone_file(whole).value();
  EXPECT_EQ(parsed.transitions_s, std::vector<std::int64_t>{256});
  EXPECT_EQ(parsed.offsets_s, (std::vector{3600, -3600}));
  EXPECT_EQ(parsed.footer, "<-01>1");
  for (std::size_t size = 0; size < whole.size(); ++size) EXPECT_FALSE(parse_zone_file(whole.substr(0, size))) << size;
  EXPECT_FALSE(parse_zone_file(times + '\2' + types));
}

}  // namespace
}  // namespace moldau::values
