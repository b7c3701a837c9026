#include "server/broker/wiring/incarnation_file.hpp"

#include <gtest/gtest.h>

#include <cstddef>
#include <vector>

#include "server/broker/wiring/random_uuid.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::broker {
namespace {

class IncarnationFile : public ::testing::Test {
 protected:
  static constexpr const char* path = "/data/.moldau-incarnations";

  IncarnationFile() {
    host.disk().put("/data/meta.properties", {});
    EXPECT_TRUE(record());
  }
  result<std::vector<std::byte>> record() {
    return record_incarnation(host.core().files(), {"/data"}, random_uuid(host.core()), host.core().log());
  }

  moldau::testing::sim::simulator world{1, moldau::testing::sim::calm()};
  moldau::testing::sim::host& host = world.add_host("broker", 1);
};

TEST_F(IncarnationFile, AFullDiskRemovesTheOutdatedListWithAWarning) {
  host.disk().fail_nth(moldau::testing::sim::disk_op::write, 1, errc::disk_full);
  EXPECT_TRUE(record());
  EXPECT_FALSE(host.disk().content_of(path));
  EXPECT_TRUE(world.logs().contains("broker", "won't be recognised as outdated"));
}

TEST_F(IncarnationFile, AnyOtherFailureRefusesTheStartAndKeepsTheList) {
  const auto before = host.disk().content_of(path);
  host.disk().fail_nth(moldau::testing::sim::disk_op::write, 1);
  EXPECT_FALSE(record());
  EXPECT_EQ(host.disk().content_of(path), before);
}

}  // namespace
}  // namespace moldau::broker
