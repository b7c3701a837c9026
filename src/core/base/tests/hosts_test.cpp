#include "core/base/hosts.hpp"

#include <gtest/gtest.h>

namespace moldau::base {
namespace {

TEST(Hosts, TellsLoopbackAddressesFromNamesThatResembleThem) {
  for (const char* host : {"127.0.0.1", "127.8.9.10", "::1", "localhost", "LocalHost"}) {
    EXPECT_TRUE(is_loopback(host)) << host;
  }
  for (const char* host :
       {"", "0.0.0.0", "::", "10.0.0.1", "127.example.org", "127.0.0.1.example.org", "127.0.0.256"}) {
    EXPECT_FALSE(is_loopback(host)) << host;
  }
}

TEST(Hosts, FindsTheDnsNameInAHostHeader) {
  for (const char* header : {"localhost", "localhost:8083", "10.0.0.1:80", "[::1]", "[::1]:8083"}) {
    EXPECT_FALSE(dns_name_in_host_header(header)) << header;
  }
  EXPECT_EQ(dns_name_in_host_header("example.org:8083"), "example.org");
  EXPECT_EQ(dns_name_in_host_header("127.0.0.1.example.org"), "127.0.0.1.example.org");
  EXPECT_EQ(dns_name_in_host_header("localhost:http"), "localhost:http");
}

}  // namespace
}  // namespace moldau::base
