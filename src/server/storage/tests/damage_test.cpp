// What is done about files that aren't as they were left.

#include <algorithm>
#include <map>

#include "server/storage/file_names.hpp"
#include "server/storage/log_recovery.hpp"
#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

/// A log of several segments, one record a second, closed in order.
class damaged_log : public ::testing::Test {
 protected:
  static constexpr int records = 60;

  damaged_log() {
    rig.options.options.segment_bytes = 1000;
    rig.options.options.index_interval_bytes = 100;
    rig.options.options.retention_ms = -1;
    begun_ms = rig.host.wall_ms();
    EXPECT_TRUE(rig.open());
    for (int i = 0; i < records; ++i) {
      written.push_back("value-" + std::to_string(i));
      EXPECT_TRUE(rig.append_synced(one_record(written.back(), begun_ms + i * 1000)));
    }
    EXPECT_TRUE(rig.close());
    rig.options.clean_shutdown = true;
  }

  /// The files of one kind, the oldest segment's first.
  std::vector<std::string> paths(std::string_view suffix) const {
    std::vector<std::string> out = rig.host.disk().files();
    std::erase_if(out, [&](const std::string& path) { return !path.ends_with(suffix); });
    std::ranges::sort(out);
    return out;
  }
  std::size_t size_of(const std::string& path) const { return rig.host.disk().content_of(path)->size(); }
  void append_to(const std::string& path, const std::string& what) {
    rig.host.disk().put(path, as_bytes(*rig.host.disk().content_of(path) + what));
  }

  void expect_everything() {
    EXPECT_EQ(rig.all_values(), written);
    for (int i = 0; i < records; ++i) {
      EXPECT_EQ(rig.values(offset(i), offset(i + 1)), std::vector{written[static_cast<std::size_t>(i)]}) << i;
    }
    EXPECT_TRUE(rig.append_synced(one_record("more", begun_ms + records * 1000)));
    written.emplace_back("more");
    EXPECT_EQ(rig.all_values(), written);
  }
  offset found_at(int second) {
    const auto found = rig.run(rig.log->offset_for_timestamp(begun_ms + second * 1000));
    return found && *found ? (*found)->offset : no_offset;
  }

  log_rig rig;
  std::int64_t begun_ms = 0;
  std::vector<std::string> written;
};

TEST_F(damaged_log, RemembersALossOverRestartsUntilItIsInSyncAgain) {
  rig.options.replicated = true;
  const std::string last = paths(".log").back();
  ASSERT_TRUE(rig.host.disk().corrupt(last, size_of(last) - 2));
  rig.options.clean_shutdown = false;
  rig.options.recovery_point = offset(0);
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->integrity(), log_integrity::incomplete);
  ASSERT_TRUE(rig.close());
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->integrity(), log_integrity::incomplete);
  rig.host.core().post([&] { rig.log->mark_intact(); });
  rig.simulator.run_for(std::chrono::seconds(1));
  rig.crash(sim::power_cut::lose_all());
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->integrity(), log_integrity::intact);
}

TEST_F(damaged_log, TellsAnUnfinishedWriteFromDamage) {
  rig.options.replicated = true;
  rig.options.clean_shutdown = false;
  append_to(paths(".log").back(),
            std::string(as_text(make_batch({.values = {"x"}, .base = offset(records)}))).substr(0, 40));
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->integrity(), log_integrity::torn);
  expect_everything();
}

TEST_F(damaged_log, DoesNotTakeAFlippedLengthForAnUnfinishedWrite) {
  rig.options.replicated = true;
  rig.options.clean_shutdown = false;
  rig.options.recovery_point = offset(0);
  ASSERT_TRUE(rig.host.disk().corrupt(paths(".log").back(), 9));
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->integrity(), log_integrity::incomplete);
}

TEST_F(damaged_log, DoesNotTakeAFlippedBitForAnUnfinishedWriteWhenTheLastSectorHoldsOnlyZeros) {
  // The batch's last byte, its count of headers, begins a sector.
  std::string batch;
  for (std::string value; batch.size() != 513; value += 'x') {
    ASSERT_LT(value.size(), 513U);
    batch = as_text(make_batch({.values = {value}}));
  }
  const std::string path = "/one-batch";
  const auto is_torn = [&] {
    const auto file = rig.world().files().open(path, rt::open_mode::read);
    return looks_torn(**file, 0, batch.size()).value();
  };
  for (const std::uint64_t position : {16U, 18U, 21U, 300U, 511U}) {
    rig.host.disk().put(path, as_bytes(batch));
    ASSERT_TRUE(rig.host.disk().corrupt(path, position, std::byte{4}));
    EXPECT_FALSE(is_torn()) << position;
  }
  batch = as_text(make_batch({.values = {std::string(600, 'x')}}));
  std::fill(batch.begin() + 512, batch.end(), '\0');
  rig.host.disk().put(path, as_bytes(batch));
  EXPECT_TRUE(is_torn());
}

TEST_F(damaged_log, ReportsADamagedHeaderAtATruncationAndKeepsItsRecordsUntilTheRepair) {
  const std::string second = paths(".log").at(1);
  const offset base(std::stoll(second.substr(second.rfind('/') + 1)));
  // Of the segment's first batch: base offset, length, magic and last offset.
  for (const std::uint64_t position : {4U, 9U, 16U, 24U}) {
    ASSERT_TRUE(rig.host.disk().corrupt(second, position));
    ASSERT_TRUE(rig.open());
    const auto cut = rig.run(rig.log->truncate_to(base + 2));
    ASSERT_FALSE(cut) << position;
    EXPECT_EQ(cut.error().code, errc::corrupt_message) << position;
    EXPECT_TRUE(rig.log->is_damaged());
    EXPECT_EQ(rig.log->log_end(), offset(records));
    ASSERT_TRUE(rig.close());
    ASSERT_TRUE(rig.host.disk().corrupt(second, position));
  }
  ASSERT_TRUE(rig.host.disk().corrupt(second, 16));
  ASSERT_TRUE(rig.open());
  ASSERT_FALSE(rig.run(rig.log->truncate_to(base + 2)));
  ASSERT_TRUE(rig.run(rig.log->discard_damaged()));
  EXPECT_EQ(rig.log->log_end(), base);
}

TEST_F(damaged_log, IsIncompleteIfItEndsBelowItsRecordedEnd) {
  rig.options.replicated = true;
  rig.options.recorded_end = offset(records + 1);
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->integrity(), log_integrity::incomplete);
}

TEST_F(damaged_log, DoesNotSkipTheRestOfASegmentForAWrongLength) {
  ASSERT_TRUE(rig.host.disk().corrupt(paths(".log").front(), 9));
  ASSERT_TRUE(rig.open());
  const auto read = rig.read_bytes({.from = offset(0), .upper_bound = offset(records)});
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, errc::corrupt_message);
}

TEST_F(damaged_log, VerifiesARangeThatIsReadTwiceAndDiscardsItsSegment) {
  const std::string second = paths(".log").at(1);
  const offset base(std::stoll(second.substr(second.rfind('/') + 1)));
  ASSERT_TRUE(rig.host.disk().corrupt(second, size_of(second) - 2));
  ASSERT_TRUE(rig.open());
  const auto read_at = [&](offset from) {
    rig.host.core().post([&] { rig.log->verify_if_repeated(from, 1000); });
    rig.simulator.run_for(std::chrono::seconds(2));
  };
  for (const offset from : {offset(0), offset(0), base + 1}) read_at(from);
  EXPECT_FALSE(rig.log->is_damaged());
  read_at(base + 1);
  ASSERT_TRUE(rig.log->is_damaged());
  ASSERT_TRUE(rig.run(rig.log->discard_damaged()));
  EXPECT_FALSE(rig.log->is_damaged());
  EXPECT_EQ(rig.log->integrity(), log_integrity::incomplete);
  written.resize(static_cast<std::size_t>(base.value()));
  EXPECT_EQ(rig.all_values(), written);
}

TEST_F(damaged_log, CutsWhatFollowsTheLastBatchAfterACleanStop) {
  for (const std::string& garbage : {std::string(300, '\0'), std::string(300, 'x'), std::string(7, 'y')}) {
    append_to(paths(".log").back(), garbage);
    ASSERT_TRUE(rig.open());
    EXPECT_EQ(rig.log->log_end(), offset(static_cast<std::int64_t>(written.size())));
    EXPECT_EQ(rig.all_values(), written);
    ASSERT_TRUE(rig.close());
  }
  ASSERT_TRUE(rig.open());
  expect_everything();
}

TEST_F(damaged_log, ChecksOnlyTheLastSegmentAfterACleanStop) {
  rig.host.disk().corrupt(paths(".log").front(), 70);
  append_to(paths(".log").back(), "torn");
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->log_end(), offset(records));
}

TEST_F(damaged_log, OpensThoughAllThatWasDeletedIsDamagedAndLacksItsIndex) {
  const std::string first = paths(".log").front();
  const std::string second = paths(".log")[1];
  rig.host.disk().put(first, as_bytes(std::string(size_of(first), '\0')));
  ASSERT_TRUE(rig.host.core().files().remove(paths(".index").front()));
  const auto begins = offset(std::stoll(second.substr(second.rfind('/') + 1)));
  for (const bool clean : {true, false}) {
    rig.options.clean_shutdown = clean;
    rig.options.log_start = begins;
    const auto opened = rig.open();
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_EQ(rig.log->log_start(), begins);
    EXPECT_EQ(rig.values(begins, offset(records)).size(), static_cast<std::size_t>(records - begins.value()));
    EXPECT_EQ(found_at(0), begins);
    ASSERT_TRUE(rig.close());
    ASSERT_TRUE(rig.host.core().files().remove(paths(".index").front()));
  }
}

TEST_F(damaged_log, OpensWithoutAnIndexWhereTheLastBatchIsTorn) {
  for (const bool clean : {false, true}) {
    append_to(paths(".log").back(), std::string(300, 'x'));
    ASSERT_TRUE(rig.host.core().files().remove(paths(".index").back()));
    rig.options.clean_shutdown = clean;
    // Within the last segment.
    rig.options.recovery_point = offset(records - 1);
    const auto opened = rig.open();
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_EQ(rig.log->log_end(), offset(records));
    EXPECT_EQ(rig.all_values(), written);
    ASSERT_TRUE(rig.close());
  }
}

TEST_F(damaged_log, MissesNothingForAWrongByteInAnOffsetIndex) {
  for (const std::string& path : paths(".index")) {
    for (std::size_t at = 0; at < size_of(path); ++at) {
      rig.host.disk().corrupt(path, at);
      ASSERT_TRUE(rig.open()) << path << " " << at;
      EXPECT_EQ(rig.all_values(), written) << path << " " << at;
      EXPECT_EQ(found_at(17), offset(17)) << path << " " << at;
      ASSERT_TRUE(rig.close());
      rig.host.disk().corrupt(path, at);
    }
  }
}

TEST_F(damaged_log, TruncatesThroughADamagedOffsetIndex) {
  const std::string path = paths(".index").front();
  for (std::size_t at = 7; at < size_of(path); at += 8) rig.host.disk().corrupt(path, at);
  ASSERT_TRUE(rig.open());
  ASSERT_TRUE(rig.run(rig.log->truncate_to(offset(10))));
  EXPECT_EQ(rig.all_values(), std::vector(written.begin(), written.begin() + 10));
}

TEST_F(damaged_log, FindsTimesThoughATimeIndexIsEmpty) {
  for (const std::string& path : paths(".timeindex")) rig.host.disk().put(path, {});
  ASSERT_TRUE(rig.open());
  for (int i = 0; i < records; ++i) EXPECT_EQ(found_at(i), offset(i));
}

TEST_F(damaged_log, LooksForATimeBehindWhatADamagedTimeIndexSays) {
  const std::string path = paths(".timeindex").front();
  // The first entry's offset: far behind the segment.
  rig.host.disk().corrupt(path, 9);
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(found_at(3), offset(3));
}

TEST_F(damaged_log, FindsEveryTimeWhateverBitOfTheActiveTimeIndexIsWrong) {
  rig.options.checks_segments = true;
  // The segment's largest timestamp isn't in its last batches.
  ASSERT_TRUE(rig.open());
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(rig.append_synced(one_record("late", begun_ms)));
  ASSERT_TRUE(rig.close());
  const std::string path = paths(".timeindex").back();
  std::map<std::string, std::string> intact;
  for (const std::string& each : paths("")) intact[each] = *rig.host.disk().content_of(each);
  ASSERT_GE(size_of(path), 3 * time_index::entry_size);
  for (const bool is_clean : {true, false}) {
    rig.options.clean_shutdown = is_clean;
    for (std::size_t bit = 0; bit < 8 * intact.at(path).size(); ++bit) {
      SCOPED_TRACE(std::string(is_clean ? "clean stop" : "crash") + ", bit " + std::to_string(bit));
      for (const auto& [each, content] : intact) rig.host.disk().put(each, as_bytes(content));
      rig.host.disk().corrupt(path, bit / 8, std::byte{1} << (bit % 8));
      ASSERT_TRUE(rig.open());
      for (int i = records - 10; i < records; ++i) ASSERT_EQ(found_at(i), offset(i));
      ASSERT_TRUE(rig.close());
    }
  }
}

TEST_F(damaged_log, RetentionDoesNotBelieveADamagedTimeIndex) {
  const std::string path = paths(".timeindex").front();
  // A high byte of the last timestamp: its records seem to be decades old.
  rig.host.disk().corrupt(path, size_of(path) - 10, std::byte{0x01});
  ASSERT_TRUE(rig.open());
  rig.log->set_high_watermark(offset(records));
  log_options options = rig.options.options;
  options.retention_ms = 7 * 24 * 3'600'000LL;
  rig.log->set_options(options);
  EXPECT_EQ(*rig.run(rig.log->apply_retention()), 0U);
  expect_everything();
}

// The checksum doesn't cover it.
TEST_F(damaged_log, PutsBackABatchWhoseOffsetIsWrong) {
  const std::string path = paths(".log").back();
  const std::string content = *rig.host.disk().content_of(path);
  std::vector<std::uint64_t> batches;
  for (std::uint64_t at = 0; at < content.size();
       at += wire::first_batch(as_bytes(content).subspan(at))->size_bytes()) {
    batches.push_back(at);
  }
  ASSERT_GT(batches.size(), 4U);
  const offset first = parse_segment_file_name(path.substr(path.rfind('/') + 1), names::log).value();
  struct start {
    bool clean = false;
    offset recovery_point;
    offset must_reach;
  };
  const start starts[] = {{.clean = false, .recovery_point = offset(0), .must_reach = offset(0)},
                          {.clean = false, .recovery_point = first, .must_reach = offset(records)},
                          {.clean = false, .recovery_point = first + 3, .must_reach = offset(0)},
                          {.clean = true, .recovery_point = offset(records), .must_reach = offset(0)}};
  for (const start& how : starts) {
    // After a crash, nobody can tell that the last one is too high.
    for (std::size_t i = 0; i + (how.clean ? 0 : 1) < batches.size(); ++i) {
      for (std::uint64_t byte = 0; byte < 8; ++byte) {
        for (const int flipped : {1, 0x80}) {
          SCOPED_TRACE(::testing::Message() << "clean " << how.clean << ", from " << how.recovery_point.value()
                                            << ", batch " << i << ", byte " << byte << ", flipped " << flipped);
          rig.host.disk().corrupt(path, batches[i] + byte, static_cast<std::byte>(flipped));
          rig.options.clean_shutdown = how.clean;
          rig.options.recovery_point = how.recovery_point;
          rig.options.must_reach = how.must_reach;
          const auto opened = rig.open();
          ASSERT_TRUE(opened) << opened.error().message;
          ASSERT_EQ(rig.log->log_end(), offset(records));
          ASSERT_TRUE(rig.close());
          // What is below the recovery point isn't looked at.
          if (!how.clean && how.recovery_point <= first) ASSERT_EQ(rig.host.disk().content_of(path), content);
          rig.host.disk().put(path, as_bytes(content));
        }
      }
    }
  }
  rig.options.clean_shutdown = true;
  ASSERT_TRUE(rig.open());
  expect_everything();
}

TEST_F(damaged_log, LeavesNothingDamagedBeforeWhatIsAppendedNext) {
  const std::string path = paths(".log").back();
  std::string content = *rig.host.disk().content_of(path);
  const std::size_t last = content.rfind("value-" + std::to_string(records - 1));
  content.replace(last, content.size() - last, content.size() - last, '\0');
  rig.host.disk().put(path, as_bytes(content + std::string(500, '\0')));
  rig.options.clean_shutdown = false;
  rig.options.recovery_point = offset(records);
  ASSERT_TRUE(rig.open());
  const offset checkpoint = rig.log->recovery_point();
  written.pop_back();
  EXPECT_EQ(rig.all_values(), written);
  for (const std::string& more : {"a", "b", "c"}) {
    ASSERT_TRUE(rig.append_synced(one_record(more)));
    written.push_back(more);
  }
  rig.kill();
  rig.options.recovery_point = checkpoint;
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.all_values(), written);
}

// A file that was put together from two, or blocks of an older one: what is in them was there before, or never.
TEST_F(damaged_log, TakesNoBatchesTwice) {
  const std::string path = paths(".log").back();
  const std::string content = *rig.host.disk().content_of(path);
  rig.host.disk().put(path, as_bytes(content + content));
  rig.options.clean_shutdown = false;
  rig.options.recovery_point = offset(0);
  ASSERT_TRUE(rig.open());
  expect_everything();
}

TEST_F(damaged_log, BelievesTheBatchesWhereTheirEpochBeganEarlier) {
  rig.host.disk().put(rig.options.directory + "/leader-epoch-checkpoint", as_bytes("0\n1\n0 7\n"));
  rig.options.clean_shutdown = false;
  rig.options.recovery_point = offset(0);
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.log->epochs().entries(), (std::vector<epoch_entry>{{leader_epoch(0), offset(0)}}));
  expect_everything();
}

TEST_F(damaged_log, RefusesToCutWhatMustBeThere) {
  rig.options.clean_shutdown = false;
  rig.options.recovery_point = offset(0);
  rig.options.must_reach = offset(records);
  const std::string path = paths(".log").back();
  const auto before = rig.host.disk().content_of(path);
  rig.host.disk().corrupt(path, 70);
  const auto refused = rig.open();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, errc::corrupt_message);
  rig.host.disk().corrupt(path, 70);
  EXPECT_EQ(rig.host.disk().content_of(path), before);
  append_to(path, "torn");
  ASSERT_TRUE(rig.open());
  expect_everything();
}

// Otherwise a start would put the log aside as nobody's, and begin an empty one in its place.
TEST_F(damaged_log, LacksATopicIdOnlyWhereItsFolderCanBeRead) {
  rt::file_system& files = rig.world().files();
  ASSERT_TRUE(files.remove(rt::join_path(rig.options.directory, names::partition_metadata)));
  rig.host.disk().fail_nth(sim::disk_op::read, 1);
  EXPECT_FALSE(read_topic_id(files, rig.options.directory));
  const auto id = read_topic_id(files, rig.options.directory);
  ASSERT_TRUE(id);
  EXPECT_FALSE(id->has_value());
}

}  // namespace
}  // namespace moldau::storage::tests
