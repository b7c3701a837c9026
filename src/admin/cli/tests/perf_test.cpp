#include "admin/cli/perf/perf.hpp"

#include <gtest/gtest.h>

namespace moldau::cli::perf {
namespace {

TEST(PerfProducer, HasTimeToEmptyAFullBufferOverASlowLine) {
  context in;
  EXPECT_EQ(producer_properties(in, {}).value().at("delivery.timeout.ms"), "120000");
  in.timeout_ms = 300'000;
  EXPECT_EQ(producer_properties(in, {}).value().at("delivery.timeout.ms"), "300000");
  in.properties = {"delivery.timeout.ms=5000"};
  EXPECT_EQ(producer_properties(in, {}).value().at("delivery.timeout.ms"), "5000");
}

}  // namespace
}  // namespace moldau::cli::perf
