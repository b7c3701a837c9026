#include "core/wire/node_report.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "server/broker/reports/byte_rate.hpp"
#include "server/broker/reports/space_forecast.hpp"

namespace moldau::broker {
namespace {

rt::time_point at_second(std::int64_t second) {
  return rt::time_point{} + std::chrono::seconds(second);
}

TEST(NodeReport, KeepsAnyTextAndSkipsALaterReleasesFields) {
  const wire::node_report sent{.release = "1.2.3",
                               .warnings = {"3:a", "b"},
                               .security = {{"a", ""}, {"b", "c"}},
                               .clients = {{{"User:a", std::string("\0:\xff", 3), "::1", ""}, {1, 2, 3}}},
                               .omitted_clients = 4,
                               .rebalances = {{"g", {.count = 5}}}};
  const std::string bytes = sent.encode();
  const auto got = wire::node_report::decode(bytes + "5:later");
  EXPECT_EQ(got.clients, sent.clients);
  EXPECT_EQ(got.encode(), bytes);
  EXPECT_EQ(got.omitted_clients, 4);
  // The last field is missing from every shorter text.
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_TRUE(wire::node_report::decode(bytes.substr(0, size)).rebalances.empty());
}

TEST(ByteRate, FollowsASteadyWriterAndFallsToZeroAfterIt) {
  byte_rate rate(at_second(0));
  for (int second = 0; second < 45; ++second) {
    rate.add(1000, at_second(second));
    EXPECT_EQ(rate.per_second(at_second(second + 1)), 1000);
  }
  EXPECT_EQ(rate.per_second(at_second(65)), 0);
}

TEST(SpaceForecast, ExtrapolatesSteadyGrowthUntilSpaceIsFreed) {
  space_forecast disk;
  for (int second = 0; second <= 1800; ++second) {
    EXPECT_EQ(disk.hours_to_fill(7200), std::nullopt);
    disk.add(100'000 - second, at_second(second));
  }
  EXPECT_DOUBLE_EQ(disk.hours_to_fill(7200).value(), 2);
  disk.add(100'000, at_second(1801));
  EXPECT_EQ(disk.hours_to_fill(7200), std::nullopt);
}

TEST(SpaceForecast, IgnoresRetentionsCycleAndASingleImport) {
  space_forecast disk;
  for (int second = 0; second < 20'000; ++second) {
    disk.add(100'000 - second % 300 * 100 - (second > 5000 ? 50'000 : 0), at_second(second));
    ASSERT_EQ(disk.hours_to_fill(1000), std::nullopt) << second;
  }
}

}  // namespace
}  // namespace moldau::broker
