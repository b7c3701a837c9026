#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <tuple>

#include "streams/state/held_changes.hpp"
#include "streams/topology/former_layout.hpp"
#include "streams/topology/step_names.hpp"
#include "tests/streams/comparison/known_topologies.hpp"
#include "tests/streams/comparison/recorded_run.hpp"

namespace moldau::streams {
namespace {

using records = std::vector<streams_testing::topic_record>;

/// By the part of its name before the first dot: a topology may have several runs.
const known_topology* find_topology(std::string_view name) {
  static const std::vector<known_topology> all = [] {
    std::vector<known_topology> out;
    for (const topology_family::list list : topology_family::all()) {
      const std::vector<known_topology> family = list();
      out.insert(out.end(), family.begin(), family.end());
    }
    return out;
  }();
  const auto found = std::ranges::find(all, name.substr(0, name.find('.')), &known_topology::name);
  return found == all.end() ? nullptr : &*found;
}

/// Names the first record that differs, and what led there.
void expect_equal(const records& ours, const records& theirs, const std::string& where) {
  const auto [at, other] = std::ranges::mismatch(ours, theirs);
  if (at == ours.end() && other == theirs.end()) return;
  std::string before;
  for (auto i = at - std::min<std::ptrdiff_t>(at - ours.begin(), 3); i != at; ++i)
    before += "\n  both   " + line_of(*i);
  ADD_FAILURE() << where << ", record " << at - ours.begin() << " of " << theirs.size() << before << "\n  ours   "
                << (at == ours.end() ? "none" : line_of(*at)) << "\n  Kafka's "
                << (other == theirs.end() ? "none" : line_of(*other));
}

/// Internal topics are recorded from their beginning, perhaps not to their end.
records first_of(records all, std::size_t count) {
  all.resize(std::min(all.size(), count));
  return all;
}

/// Those of one key stay in their order.
records by_key(const records& rows) {
  std::map<std::optional<std::string>, records> sorted;
  for (const auto& row : rows) sorted[row.key].push_back(row);
  records out;
  for (const auto& [key, each] : sorted) out.insert(out.end(), each.begin(), each.end());
  return out;
}

/// Without its cache, Kafka Streams gives an aggregate's first update the starting value as its old row, and a session
/// that is overwritten no old row. Fresh runs show that in the changelog of a suppression; the kept ones are corrected.
records without_old_rows(records changelog) {
  for (streams_testing::topic_record& each : changelog) {
    if (!each.value) continue;
    const held_change held = read_held_record(as_bytes(*each.value));
    const std::string due_ms = each.value->substr(each.value->size() - sizeof(std::int64_t));
    each.value = ::testing::PrintToString(std::tuple(held.value, held.timestamp_ms, held.topic, held.offset, due_ms));
  }
  return changelog;
}

void compare(const std::filesystem::path& file) {
  const recorded_run run = read_run(file);
  const known_topology* known = find_topology(run.name);
  ASSERT_NE(known, nullptr) << run.name;
  builder flow({.watermarks = false});
  known->build(flow);
  use_numbered_names(*flow.graph(), is_generated_name);
  EXPECT_EQ(flow.describe(), run.describe);
  streams_testing::topology_driver driver(flow, {.application_id = "cases"});
  for (const auto& [topic, record] : run.input) {
    driver.advance_wall_clock(std::chrono::seconds(1));
    driver.send_bytes(topic, record);
  }
  std::map<std::string, records> before;
  for (const auto& [store, expected] : run.rows) before[store] = driver.rows_bytes(store);
  for (const auto& [topic, expected] : run.output) expect_equal(driver.take_bytes(topic), expected, topic);
  for (const auto& [store, expected] : run.rows) {
    records rows = driver.rows_bytes(store);
    // Some runs tell no timestamps of rows.
    if (expected.front().timestamp_ms < 0) {
      for (auto& row : rows) row.timestamp_ms = -1;
    }
    expect_equal(by_key(rows), by_key(expected), store);
  }
  const bool has_wrong_old_rows =
      run.name.starts_with("cogroup_hopping.") || run.name.starts_with("suppress_sessions.");
  for (auto [topic, expected] : run.logs) {
    records written = driver.take_bytes(topic);
    if (has_wrong_old_rows && topic.contains("-SUPPRESS-")) {
      written = without_old_rows(std::move(written));
      expected = without_old_rows(std::move(expected));
    }
    // Kafka Streams writes what suppress held at a commit in the order of a hash table.
    if (topic.find("-SUPPRESS-") != std::string::npos && written.size() == expected.size()) {
      expect_equal(by_key(written), by_key(expected), topic);
    } else {
      expect_equal(first_of(std::move(written), expected.size()), expected, topic);
    }
  }
  driver.restart();
  for (const auto& [store, rows] : before) expect_equal(driver.rows_bytes(store), rows, store + " after a restart");
}

class RecordedRun : public ::testing::TestWithParam<std::filesystem::path> {};

/// Those that are kept here, or those that make.py has just made.
std::vector<std::filesystem::path> run_files() {
  const char* made = std::getenv("MOLDAU_STREAMS_RUNS");
  const auto folder =
      made != nullptr ? std::filesystem::path(made) : std::filesystem::path(__FILE__).parent_path() / "runs";
  std::vector<std::filesystem::path> out;
  for (const auto& each : std::filesystem::directory_iterator(folder)) out.push_back(each.path());
  std::ranges::sort(out);
  return out;
}

TEST_P(RecordedRun, GivesTheResultsOfKafkaStreams) {
  compare(GetParam());
}

INSTANTIATE_TEST_SUITE_P(KafkaStreams, RecordedRun, ::testing::ValuesIn(run_files()), [](const auto& each) {
  std::string name = each.param.stem().string();
  std::ranges::replace(name, '.', '_');
  return name;
});

}  // namespace
}  // namespace moldau::streams
