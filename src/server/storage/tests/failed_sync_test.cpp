#include <chrono>
#include <cstdint>
#include <string>

#include "server/storage/tests/journal_rig.hpp"

namespace moldau::storage::tests {
namespace {

TEST(FailedSync, TheNextStartServesOnlyDurableBytesThoughTheDiskRefusedTheMark) {
  // A failed sync loses each write by chance.
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    journal_rig rig(seed);
    rig.start_journaling();
    rig.host.disk().fail_nth(sim::disk_op::sync, 1);
    rig.host.disk().fail_nth(sim::disk_op::create, 1);
    // Too large for the journal.
    ASSERT_FALSE(rig.simulator.run(rig.host, rig.write(0, std::string(200'000, 'x'))));
    rig.simulator.run_for(std::chrono::seconds(1));
    ASSERT_TRUE(rig.has_failed);
    ASSERT_FALSE(rig.host.disk().content_of("/data/.moldau-failed-sync"));

    rig.host.kill();
    rig.restart();
    const std::string served = rig.stored(0);
    EXPECT_TRUE(served.starts_with(rig.acknowledged.at(0)));
    rig.restart(sim::power_cut::lose_all());
    EXPECT_TRUE(rig.stored(0) == served);
  }
}

TEST(FailedSync, TheNextStartServesOnlyDurableBytesAfterAKillBeforeTheMark) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    journal_rig rig(seed);
    rig.start_journaling();
    rig.host.disk().fail_nth(sim::disk_op::sync, 1);
    ASSERT_FALSE(rig.simulator.run(rig.host, rig.write(0, std::string(200'000, 'x'))));
    rig.host.kill();
    ASSERT_FALSE(rig.host.disk().content_of("/data/.moldau-failed-sync"));

    rig.restart();
    const std::string served = rig.stored(0);
    EXPECT_TRUE(served.starts_with(rig.acknowledged.at(0)));
    rig.restart(sim::power_cut::lose_all());
    EXPECT_TRUE(rig.stored(0) == served);
  }
}

}  // namespace
}  // namespace moldau::storage::tests
