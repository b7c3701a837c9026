// Recovery checks batches that are larger than its buffer in pieces.
#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

constexpr std::string_view large_batch_segment = "/data/orders-0/00000000000000000000.log";

/// A log with a large batch between two small ones, all of which the next start has to check.
class LargeBatchRecovery : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(rig.open());
    for (const std::string& value : values) ASSERT_TRUE(rig.append_synced(one_record(value)));
    rig.kill();
    rig.options.recovery_point = offset(0);
  }

  const std::vector<std::string> values{"first", std::string(1'300'000, 'x'), "last"};
  const std::size_t large_position = one_record(values[0]).size();
  const std::size_t large_end = large_position + one_record(values[1]).size();
  log_rig rig;
};

TEST_F(LargeBatchRecovery, KeepsAWholeBatchAlsoWhenItIsWrittenAgain) {
  const auto before = rig.host.disk().content_of(large_batch_segment);
  rig.options.rewrite = true;
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(3));
  EXPECT_TRUE(rig.host.disk().content_of(large_batch_segment) == before);
}

TEST_F(LargeBatchRecovery, CutsAtABatchWhoseLastPieceIsDamaged) {
  ASSERT_TRUE(rig.host.disk().corrupt(large_batch_segment, large_end - 1));
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(1));
}

TEST_F(LargeBatchRecovery, CorrectsABaseOffset) {
  const auto before = rig.host.disk().content_of(large_batch_segment);
  ASSERT_TRUE(rig.host.disk().corrupt(large_batch_segment, large_position + 1));
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(3));
  EXPECT_TRUE(rig.host.disk().content_of(large_batch_segment) == before);
}

}  // namespace
}  // namespace moldau::storage::tests
