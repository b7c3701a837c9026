#include <gtest/gtest.h>

#include <filesystem>

#include "tests/streams/comparison/known_topologies.hpp"
#include "tests/streams/comparison/recorded_run.hpp"

namespace moldau::streams {
namespace {

void replay_with_restarts(const known_topology& known) {
  SCOPED_TRACE(known.name);
  const recorded_run run =
      read_run(std::filesystem::path(__FILE__).parent_path() / "runs" / (std::string(known.name) + ".txt"));
  builder flow({.watermarks = false});
  known.build(flow);
  streams_testing::topology_driver driver(flow, {.application_id = "cases"});
  std::size_t sent = 0;
  for (const auto& [topic, record] : run.input) {
    driver.send_bytes(topic, record);
    if (++sent % 17 == 0) driver.restart();
  }
  ASSERT_FALSE(run.output.empty());
  for (const auto& [topic, expected] : run.output) {
    const std::vector<streams_testing::topic_record> written = driver.take_bytes(topic);
    ASSERT_EQ(written.size(), expected.size());
    for (std::size_t i = 0; i < written.size(); ++i) ASSERT_EQ(line_of(written[i]), line_of(expected[i])) << i;
  }
}

TEST(StreamsRestart, LeavesTheResultsOfForeignKeyJoinsAndVersionedTablesUnchanged) {
  int replayed = 0;
  for (const topology_family::list family : topology_family::all()) {
    for (const known_topology& known : family()) {
      if (!known.name.starts_with("foreign_key_") && !known.name.starts_with("versioned_")) continue;
      replay_with_restarts(known);
      ++replayed;
    }
  }
  EXPECT_EQ(replayed, 12);
}

}  // namespace
}  // namespace moldau::streams
