#include <gtest/gtest.h>

#include "admin/cli/mirror/mirror.hpp"

namespace moldau::cli::mirroring {
namespace {

mirror_arguments between_two_clusters() {
  mirror_arguments out;
  out.source = "a:1";
  out.destination = "b:1";
  return out;
}

TEST(MirrorOptions, AFullBufferWaitsForTheDestinationAsLongAsARecordDoes) {
  mirror_arguments told = between_two_clusters();
  const auto usual = mirror_options::make({}, told);
  ASSERT_TRUE(usual) << usual.error().message;
  EXPECT_EQ(usual->producer.delivery_timeout_ms, 600'000);
  EXPECT_EQ(usual->producer.max_block_ms, 600'000);
  told.destination_properties = {"delivery.timeout.ms=3600000"};
  const auto patient = mirror_options::make({}, told);
  ASSERT_TRUE(patient) << patient.error().message;
  EXPECT_EQ(patient->producer.max_block_ms, 3'600'000);
}

TEST(MirrorOptions, LargeRequestsAndAnswersHaveTimeOnASlowLine) {
  mirror_arguments told = between_two_clusters();
  const auto usual = mirror_options::make({}, told);
  ASSERT_TRUE(usual) << usual.error().message;
  EXPECT_EQ(usual->producer.client.request_timeout_ms, 120'000);
  EXPECT_LT(usual->source.fetch_max_bytes, 5'000'000);
  told.destination_properties = {"request.timeout.ms=20000"};
  const auto own = mirror_options::make({}, told);
  ASSERT_TRUE(own) << own.error().message;
  EXPECT_EQ(own->producer.client.request_timeout_ms, 20'000);
}

}  // namespace
}  // namespace moldau::cli::mirroring
