#include "connect/plain_trace.hpp"

#include <gtest/gtest.h>

namespace moldau::connect {
namespace {

TEST(PlainTrace, BeginsWithTheCause) {
  const std::string java = "org.apache.kafka.connect.errors.ConnectException: ";
  EXPECT_EQ(plain_trace(java + with_kafka_wording("no column [a]", "Tolerance exceeded") + "\n"), "no column [a]\n");
  EXPECT_EQ(plain_trace("db.example.org: refused"), "db.example.org: refused");
  const std::string stack = java + "Exiting\n\tat A\nCaused by: " + java + "no table\n\tat B";
  EXPECT_EQ(plain_trace(stack), "no table\n\n" + stack);
}

}  // namespace
}  // namespace moldau::connect
