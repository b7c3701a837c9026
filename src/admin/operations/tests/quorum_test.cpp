#include "admin/operations/quorum.hpp"

#include <gtest/gtest.h>

#include <cstdint>

namespace moldau::operations {
namespace {

client::quorum_replica fetched_at(std::int32_t id, std::int64_t at_ms) {
  return {.id = broker_id(id), .last_fetch_ms = at_ms, .last_caught_up_ms = at_ms};
}

TEST(QuorumProblems, NameAReplacedVoterWhileItsOldDirectorysFetchIsStillRecent) {
  const client::described_quorum quorum{.leader = broker_id(1),
                                        .voters = {fetched_at(1, 9'000), fetched_at(2, 8'000), fetched_at(3, 8'900)},
                                        .observers = {fetched_at(2, 8'900)}};
  const auto problems = quorum_problems(quorum);
  ASSERT_EQ(problems.size(), 1U);
  EXPECT_TRUE(problems.front().starts_with("node 2 runs with a new directory")) << problems.front();
  EXPECT_EQ(spare_voters(quorum), 0);
}

TEST(QuorumProblems, IgnoreAnEarlierObserverEntryOfAVoter) {
  const client::described_quorum quorum{.leader = broker_id(1),
                                        .voters = {fetched_at(1, 9'000), fetched_at(2, 8'900), fetched_at(3, 8'900)},
                                        .observers = {fetched_at(2, 8'000), fetched_at(4, 9'000)}};
  EXPECT_TRUE(quorum_problems(quorum).empty());
  EXPECT_EQ(spare_voters(quorum), 1);
}

TEST(QuorumProblems, AllowARunningVoterTheTimeOfASlowSync) {
  client::described_quorum quorum{.leader = broker_id(1),
                                  .voters = {fetched_at(1, 20'000), fetched_at(2, 19'900), fetched_at(3, 19'000)}};
  quorum.voters.back().last_caught_up_ms = 15'000;
  EXPECT_TRUE(quorum_problems(quorum).empty());
  EXPECT_EQ(spare_voters(quorum), 1);
  quorum.voters.back().last_caught_up_ms = 5'000;
  EXPECT_EQ(quorum_problems(quorum).size(), 1U);
  quorum.voters.back() = fetched_at(3, 15'000);
  EXPECT_EQ(spare_voters(quorum), 0);
}

}  // namespace
}  // namespace moldau::operations
