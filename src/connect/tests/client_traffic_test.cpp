#include "connect/client_traffic.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <optional>

namespace moldau::connect {
namespace {

void report_traffic(const client::client_options& of, std::uint64_t sent_bytes, std::uint64_t connections) {
  client::statistics counted;
  counted.kind = "producer";
  counted.client_id = "twin";
  counted.brokers = {{.connections = connections, .sent_bytes = sent_bytes - 1}, {.sent_bytes = 1}};
  of.on_statistics(counted);
}

std::string twins_traffic() {
  for (const client_traffic& each : observed_traffic()) {
    if (each.client_id == "twin") return fmt::format("{} connections, {} bytes", each.connections, each.sent_bytes);
  }
  return "none";
}

TEST(ClientTraffic, SumsClientsWithOneIdAndKeepsTheBytesOfAClosedOne) {
  std::optional<client::client_options> first = client::client_options();
  observe_traffic(*first);
  std::optional<client::client_options> second = first;
  report_traffic(*first, 10, 3);
  report_traffic(*first, 30, 2);
  report_traffic(*second, 100, 1);
  EXPECT_EQ(twins_traffic(), "3 connections, 130 bytes");
  first.reset();
  EXPECT_EQ(twins_traffic(), "1 connections, 130 bytes");
  second.reset();
  EXPECT_EQ(twins_traffic(), "none");
}

}  // namespace
}  // namespace moldau::connect
