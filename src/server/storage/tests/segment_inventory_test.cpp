#include "server/storage/segment_inventory.hpp"

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "server/storage/checked_numbers.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

/// A compacted log with a single replica. Every third record has a key of its own; the others share one.
class SegmentInventory : public ::testing::Test {
 protected:
  SegmentInventory() { fill(rig); }

  static void fill(log_rig& on) {
    on.options.checks_segments = true;
    on.options.options.segment_bytes = 600;
    on.options.options.cleanup_compact = true;
    on.options.options.cleanup_delete = false;
    EXPECT_TRUE(on.open());
    append(on, 80);
  }
  static void append(log_rig& on, int count) {
    for (int i = 0; i < count; ++i) {
      EXPECT_TRUE(on.append_synced(make_batch({.values = {"value"}, .keys = {std::to_string(i % 3 == 0 ? i : -1)}})));
    }
    EXPECT_TRUE(on.run(on.log->flush()));
    on.log->set_high_watermark(on.log->log_end());
  }
  static rt::task<void> compact(log& of) {
    const auto need = co_await of.compaction_needed(offset(0));
    const bool is_compacted = need && co_await of.compact(*need);
    EXPECT_TRUE(is_compacted);
  }
  /// The second round merges the segments that the first has shrunk.
  void compact_twice() {
    const std::size_t before = rig.log->segment_count();
    for (int round = 0; round < 2; ++round) rig.run(compact(*rig.log));
    ASSERT_LT(rig.log->segment_count(), before);
    ASSERT_GT(rig.log->segment_count(), 3);
  }
  std::vector<offset> bases() {
    std::vector<offset> out;
    for (const std::string& path : rig.host.disk().files()) {
      if (const auto base = parse_segment_file_name(path.substr(path.rfind('/') + 1), names::log)) out.push_back(*base);
    }
    return out;
  }
  std::string path_of(offset base) const { return segment_paths(rig.options.directory, base).front(); }
  std::string inventory_path() const { return rt::join_path(rig.options.directory, names::inventory); }
  void remove_segment(offset base) {
    ASSERT_TRUE(remove_files(rig.world().files(), segment_paths(rig.options.directory, base)));
  }
  bool is_damaged_after_restart() {
    rig.kill();
    EXPECT_TRUE(rig.open());
    return rig.log->is_damaged();
  }

  log_rig rig;
};

TEST_F(SegmentInventory, ReportsMissingSegmentsAtEachStartUntilAllAreBack) {
  compact_twice();
  const auto all = bases();
  const std::string first = rig.host.disk().content_of(path_of(all[1])).value();
  const std::string second = rig.host.disk().content_of(path_of(all[2])).value();
  remove_segment(all[1]);
  remove_segment(all[2]);
  EXPECT_TRUE(is_damaged_after_restart());
  EXPECT_TRUE(rig.simulator.logs().contains(
      "broker",
      "lacks its segments from offset " + std::to_string(all[1].value()) + " to " + std::to_string(all[3].value())));
  append(rig, 20);
  EXPECT_TRUE(is_damaged_after_restart());
  rig.host.disk().put(path_of(all[1]), as_bytes(first));
  EXPECT_TRUE(is_damaged_after_restart());
  rig.host.disk().put(path_of(all[2]), as_bytes(second));
  EXPECT_FALSE(is_damaged_after_restart());
}

TEST_F(SegmentInventory, ForgetsAGapThatTheLogStartHasPassed) {
  const auto all = bases();
  remove_segment(all[1]);
  ASSERT_TRUE(is_damaged_after_restart());
  rig.log->set_high_watermark(rig.log->log_end());
  ASSERT_TRUE(rig.run(rig.log->delete_records(all[2])));
  EXPECT_FALSE(rig.log->is_damaged());
  EXPECT_FALSE(is_damaged_after_restart());
}

TEST_F(SegmentInventory, ACompactedLogWithAGapIsFetchedAgainFromItsStart) {
  remove_segment(bases()[3]);
  ASSERT_TRUE(is_damaged_after_restart());
  ASSERT_TRUE(rig.run(rig.log->discard_damaged()));
  EXPECT_EQ(rig.log->log_end(), offset(0));
  EXPECT_FALSE(rig.log->is_damaged());
  append(rig, 80);
  EXPECT_FALSE(is_damaged_after_restart());
}

TEST_F(SegmentInventory, AcceptsTheGapsOfALogThatIsNoLongerCompacted) {
  compact_twice();
  rig.options.options.cleanup_compact = false;
  rig.options.replicated = true;
  EXPECT_FALSE(is_damaged_after_restart());
}

TEST_F(SegmentInventory, AcceptsTheGapsThatAFollowerCopies) {
  for (std::int64_t base = 100; base < 1000; base += 30) {
    ASSERT_TRUE(rig.append_as_follower(make_batch({.values = {"v"}, .base = offset(base), .epoch = leader_epoch(0)})));
  }
  ASSERT_TRUE(rig.run(rig.log->flush()));
  EXPECT_FALSE(is_damaged_after_restart());
}

TEST_F(SegmentInventory, AcceptsOtherSegmentBoundariesAfterATruncation) {
  ASSERT_TRUE(rig.run(rig.log->truncate_to(offset(11))));
  ASSERT_TRUE(rig.append_synced(make_batch({.values = std::vector<std::string>(40, "v")})));
  append(rig, 30);
  EXPECT_FALSE(is_damaged_after_restart());
}

TEST_F(SegmentInventory, AcceptsTheChangesOfAProgramThatRemovedItAndThenStartsAnew) {
  const auto all = bases();
  rig.options.replicated = true;
  static_assert(names::inventory.ends_with(names::deleted));
  ASSERT_TRUE(rig.world().files().remove(inventory_path()));
  remove_segment(all[0]);
  remove_segment(all[2]);
  EXPECT_FALSE(is_damaged_after_restart());
  remove_segment(all[4]);
  EXPECT_TRUE(is_damaged_after_restart());
}

TEST_F(SegmentInventory, IsIgnoredWhenItIsDamaged) {
  // The second entry becomes a base that never existed.
  ASSERT_TRUE(rig.host.disk().corrupt(inventory_path(), 2));
  EXPECT_FALSE(is_damaged_after_restart());
}

TEST_F(SegmentInventory, IsRemovedWhenAFullDiskPreventsItsUpdate) {
  rig.host.disk().fail_nth(sim::disk_op::write, 1, errc::disk_full);
  EXPECT_FALSE(write_inventory(rig.world().files(), rig.options.directory, {}).value());
  EXPECT_FALSE(rig.host.disk().content_of(inventory_path()));
}

TEST_F(SegmentInventory, RaisesNoAlarmAfterAPowerCutAtAnyStepOfACompaction) {
  rig.run(compact(*rig.log));
  const std::uint64_t before = rig.host.disk().changes();
  rig.run(compact(*rig.log));
  const std::uint64_t steps = rig.host.disk().changes() - before;
  for (std::uint64_t step = 1; step <= steps; step += 2) {
    log_rig other(step);
    fill(other);
    other.run(compact(*other.log));
    other.remember();
    other.host.disk().crash_at_change(step);
    other.host.spawn(compact(*other.log));
    ASSERT_TRUE(other.simulator.run_until([&] { return !other.host.running(); }, std::chrono::seconds(10))) << step;
    other.again();
    ASSERT_TRUE(other.open());
    EXPECT_FALSE(other.log->is_damaged()) << step;
  }
}

TEST(CheckedNumbers, AreReadBackUnlessAnyByteIsChangedOrCutOff) {
  const std::vector<std::int64_t> numbers{0, 17, 9'000'000'000};
  const std::string text = encode_checked_numbers(numbers);
  EXPECT_EQ(parse_checked_numbers(text), numbers);
  EXPECT_EQ(parse_checked_numbers(encode_checked_numbers({})), std::vector<std::int64_t>());
  for (std::size_t at = 0; at < text.size(); ++at) {
    std::string changed = text;
    changed[at] = static_cast<char>(changed[at] ^ 1);
    EXPECT_FALSE(parse_checked_numbers(changed)) << at;
    EXPECT_FALSE(parse_checked_numbers(text.substr(0, at))) << at;
  }
}

}  // namespace
}  // namespace moldau::storage::tests
