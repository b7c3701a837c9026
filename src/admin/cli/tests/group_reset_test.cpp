#include "admin/cli/admin/group_reset.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

namespace moldau::cli {
namespace {

/// Three partitions are committed at offset 5, and the first is reset.
class GroupResetCommits : public ::testing::Test {
 protected:
  using metadata = std::map<topic_partition, std::string>;

  metadata reset_to(const char* to, std::int64_t target, const streams_group_arguments& streams = {}) const {
    const client::committed_offset before{.offset = offset(5), .metadata = times_};
    const auto commits =
        plan_reset_commits({.names = {"app"}, .to = to}, streams,
                           {{first_, before}, {second_, before}, {internal_, before}}, {{first_, offset(target)}});
    metadata out;
    if (!commits) return out;
    for (const auto& [partition, commit] : *commits) {
      EXPECT_EQ(commit.offset.value(), partition == first_ ? target : 5);
      out[partition] = commit.metadata;
    }
    return out;
  }

  topic_partition first_{"in", partition_id(0)};
  topic_partition second_{"in", partition_id(1)};
  topic_partition internal_{"app-s-repartition", partition_id(1)};
  std::string times_ = "AgAAAAAAAAAAAAAAAAEA";
};

TEST_F(GroupResetCommits, SkippingAndStayingKeepTheTimesOfStreams) {
  EXPECT_EQ(reset_to("+1", 6), (metadata{{first_, times_}}));
  EXPECT_EQ(reset_to("+0", 5), (metadata{{first_, times_}}));
}

TEST_F(GroupResetCommits, MovingBackErasesTheTimesOfTheTaskAndThoseBehindIt) {
  EXPECT_EQ(reset_to("-1", 4), (metadata{{first_, ""}, {internal_, ""}}));
}

TEST_F(GroupResetCommits, TheOptionsReachAllPartitions) {
  const std::string noted = times_ + " accept-state-loss stream-time=86400000";
  EXPECT_EQ(reset_to("+0", 5, {.stream_time = "1970-01-02", .accepts_state_loss = true}),
            (metadata{{first_, noted}, {second_, noted}, {internal_, noted}}));
}

TEST_F(GroupResetCommits, OtherGroupsLoseTheirMetadataAndRefuseTheOptions) {
  times_ = "a consumer's note";
  EXPECT_EQ(reset_to("+1", 6), (metadata{{first_, ""}}));
  EXPECT_EQ(reset_to("+1", 6, {.accepts_state_loss = true}), metadata());
}

}  // namespace
}  // namespace moldau::cli
