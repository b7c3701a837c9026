#include "server/broker/reports/user_meters.hpp"

#include <gtest/gtest.h>

#include <chrono>

namespace moldau::broker {
namespace {

TEST(UserMeters, AtTheLimitOnlyAUserWithoutConnectionsForAnHourGivesWay) {
  base::metrics registry;
  user_meters users(registry, 1, 2);
  const auto name_at = [&](std::string_view user, int minute) {
    return users.find(user, rt::time_point() + std::chrono::minutes(minute))->name();
  };
  const auto connected = users.find("steady", rt::time_point());
  EXPECT_EQ(name_at("gone", 0), "gone");
  EXPECT_EQ(name_at("new", 59), user_meters::others);
  EXPECT_EQ(name_at("new", 61), "new");
  EXPECT_EQ(name_at("gone", 62), user_meters::others);
  EXPECT_EQ(users.find("steady", rt::time_point() + std::chrono::hours(3)), connected);
}

TEST(UserMeters, ALabelIsShortAndAlwaysUtf8) {
  EXPECT_EQ(user_label("User:CN=a:b"), "CN=a:b");
  EXPECT_EQ(user_label("User:\xff"), "%FF");
  EXPECT_EQ(user_label("User:" + std::string(1000, 'a')).size(), 256U);
}

}  // namespace
}  // namespace moldau::broker
