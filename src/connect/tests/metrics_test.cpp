#include "connect/metrics.hpp"

#include <gtest/gtest.h>

namespace moldau::connect {
namespace {

TEST(MetricLabel, PercentEncodesOnlyANameThatIsNotUtf8) {
  EXPECT_EQ(metric_label("caf\xE9 \"1\""), "caf%E9%20%221%22");
  EXPECT_EQ(metric_label("caf\xC3\xA9 \"1\""), "caf\xC3\xA9 \\\"1\\\"");
}

}  // namespace
}  // namespace moldau::connect
