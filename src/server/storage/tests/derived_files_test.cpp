// Every file that can be made from the segments is deleted, cut short or replaced by an older copy.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/wire/record_control.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/log_recovery.hpp"
#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

enum class file_fault : std::uint8_t { deleted, emptied, cut_in_half, cut_by_two_bytes, stale };
constexpr std::array all_file_faults{file_fault::deleted, file_fault::emptied, file_fault::cut_in_half,
                                     file_fault::cut_by_two_bytes, file_fault::stale};

using file_contents = std::map<std::string, std::string>;

/// A log of several segments and epochs, with a record a second. Each segment has aborted transactions, one
/// transaction is open, and the log starts inside a segment.
class derived_log {
 public:
  explicit derived_log(bool has_transactions = true) : has_transactions_(has_transactions) {
    rig.options.checks_segments = true;
    rig.options.options = {.segment_bytes = 2000, .segment_index_bytes = 1200, .index_interval_bytes = 100};
    EXPECT_TRUE(rig.open());
    append(70);
    older = contents();
    append(rounds - 70);
    EXPECT_TRUE(rig.run(rig.log->delete_records(offset(3))));
    EXPECT_TRUE(rig.run(rig.log->flush()));
  }

  void end_process(bool is_clean) {
    const offset start = rig.log->log_start();
    if (is_clean) {
      EXPECT_TRUE(rig.close());
    } else {
      rig.kill();
    }
    rig.options.clean_shutdown = is_clean;
    rig.options.log_start = start;
  }

  file_contents contents() {
    file_contents out;
    for (const std::string& path : rig.host.disk().files()) out["/" + path] = rig.host.disk().content_of(path).value();
    return out;
  }

  void strike(std::string_view suffix, file_fault how) {
    for (auto [path, content] : contents()) {
      if (!path.ends_with(suffix)) continue;
      if (how == file_fault::deleted || (how == file_fault::stale && !older.contains(path))) {
        rig.host.disk().image().unlink(path);
        continue;
      }
      // The active segment's indexes end in zeros.
      const std::size_t used = content.find_last_not_of('\0') + 1;
      if (how == file_fault::emptied) content.clear();
      if (how == file_fault::cut_in_half) content.resize(used / 2);
      if (how == file_fault::cut_by_two_bytes) content.resize(used < 2 ? 0 : used - 2);
      rig.host.disk().put(path, as_bytes(how == file_fault::stale ? older.at(path) : content));
    }
  }

  /// Everything that the log takes from derived files.
  std::string describe() {
    log& of = *rig.log;
    of.set_high_watermark(of.log_end());
    std::string out = fmt::format("{} {} {}\n{}", of.log_start().value(), of.last_stable_offset().value(),
                                  of.topic_id().to_string(), of.epochs().encode());
    for (const auto& one : rig.run(of.aborted_transactions(of.log_start(), of.log_end())).value()) {
      out += fmt::format("aborted {} {}\n", one.producer_id.value(), one.first_offset.value());
    }
    for (const auto& one : of.describe_producers()) {
      out += fmt::format("producer {} {}\n", one.producer_id.value(), one.last_sequence);
    }
    for (int i = 0; i < rounds; i += 3) {
      const auto found = rig.run(of.offset_for_timestamp(time_of(i))).value();
      out += fmt::format("{} ", found.value_or(timestamp_offset{}).offset.value());
    }
    return out + fmt::format("{} records", rig.all_values().size());
  }

  bool has_logged(std::string_view text) { return rig.simulator.logs().contains(rig.host.name(), text); }
  [[nodiscard]] std::int64_t time_of(int round) const { return begun_ms_ + std::int64_t{round} * 1000; }

  static constexpr int rounds = 85;
  log_rig rig;
  file_contents older;

 private:
  void append(int count) {
    for (; count > 0; --count, ++round_) {
      const leader_epoch epoch(round_ / 20);
      const producer_id producer(round_ % 2);
      EXPECT_TRUE(rig.append_synced(make_batch({.values = {"value"},
                                                .timestamp_ms = time_of(round_),
                                                .producer_id = producer,
                                                .producer_epoch = producer_epoch(0),
                                                .base_sequence = round_ / 2,
                                                .transactional = has_transactions_}),
                                    epoch));
      if (has_transactions_ && round_ % 3 == 1) end_transaction(producer, epoch);
    }
    EXPECT_TRUE(rig.run(rig.log->flush()));
    rig.log->set_high_watermark(rig.log->log_end());
  }
  void end_transaction(producer_id producer, leader_epoch epoch) {
    wire::batch_builder builder;
    wire::codec_context codecs;
    const auto type = round_ % 9 == 4 ? wire::control_record_type::commit : wire::control_record_type::abort;
    auto marker = wire::end_txn_batch({.type = type, .coordinator_epoch = 0}, producer, producer_epoch(0),
                                      time_of(round_), builder, codecs);
    EXPECT_TRUE(rig.append(marker.value(), epoch, append_origin::coordinator));
  }

  bool has_transactions_;
  std::int64_t begun_ms_ = rig.host.wall_ms();
  int round_ = 0;
};

/// The second start shows that the first has left correct files.
void expect_rebuilt(const std::vector<std::string_view>& suffixes, file_fault how, bool is_clean,
                    std::optional<file_fault> of_summary = std::nullopt) {
  SCOPED_TRACE(fmt::format("{}, fault {}, clean {}, summary {}", suffixes.front(), static_cast<int>(how), is_clean,
                           of_summary ? static_cast<int>(*of_summary) : -1));
  derived_log one;
  const std::string expected = one.describe();
  one.end_process(is_clean);
  for (const std::string_view suffix : suffixes) one.strike(suffix, how);
  if (of_summary) one.strike(names::summary, *of_summary);
  for (int start = 0; start < 2; ++start) {
    ASSERT_TRUE(one.rig.open());
    EXPECT_EQ(one.describe(), expected);
    EXPECT_FALSE(one.rig.log->is_damaged());
    one.end_process(start == 0 && is_clean);
  }
}

class DerivedFile : public ::testing::TestWithParam<std::string_view> {};

TEST_P(DerivedFile, IsRebuiltWhenItIsDeletedCutShortOrStale) {
  for (const file_fault how : all_file_faults) {
    for (const bool is_clean : {true, false}) expect_rebuilt({GetParam()}, how, is_clean);
  }
}

TEST_P(DerivedFile, GivesNoWrongResultWhenTheSummaryIsLostOrStaleToo) {
  for (const file_fault how : {file_fault::deleted, file_fault::cut_in_half, file_fault::stale}) {
    expect_rebuilt({GetParam()}, how, true, file_fault::stale);
    if (GetParam() == names::partition_metadata && how == file_fault::cut_in_half) continue;
    expect_rebuilt({GetParam()}, how, how == file_fault::stale, file_fault::deleted);
  }
}

INSTANTIATE_TEST_SUITE_P(Kinds, DerivedFile,
                         ::testing::Values(names::offset_index, names::time_index, names::txn_index, names::snapshot,
                                           names::leader_epochs, names::partition_metadata, names::inventory,
                                           names::summary));

/// Fails each read of a start and the following stop in turn, on a new log that `prepare` has left closed.
void expect_no_ignored_read_error(const std::function<void(derived_log&)>& prepare) {
  for (std::uint64_t read = 1;; ++read) {
    derived_log one;
    prepare(one);
    one.rig.host.disk().fail_nth(sim::disk_op::read, read);
    const bool has_succeeded = one.rig.open() && one.rig.close();
    const bool has_met_error = one.rig.host.disk().failures_to_come() == 0;
    EXPECT_NE(has_succeeded, has_met_error) << "read " << read;
    if (has_met_error) continue;
    EXPECT_GT(read, 1U);
    return;
  }
}

TEST(ReadErrorInRecovery, IsReportedAfterAStop) {
  expect_no_ignored_read_error([](derived_log& one) { one.end_process(true); });
}

TEST(ReadErrorInRecovery, IsReportedAfterAKill) {
  expect_no_ignored_read_error([](derived_log& one) { one.end_process(false); });
}

TEST(ReadErrorInRecovery, IsReportedWhileIndexesAreRebuilt) {
  expect_no_ignored_read_error([](derived_log& one) {
    one.end_process(false);
    one.strike(names::summary, file_fault::deleted);
  });
}

TEST(ReadErrorInRecovery, IsReportedWhileABaseOffsetIsCorrected) {
  expect_no_ignored_read_error([](derived_log& one) {
    one.end_process(false);
    one.rig.options.recovery_point = offset(0);
    EXPECT_TRUE(one.rig.host.disk().corrupt("/data/orders-0/00000000000000000000.log", 5));
  });
}

TEST(DerivedFiles, AreRebuiltWhenAllAreLostOrStaleTogether) {
  for (const file_fault how : all_file_faults) {
    expect_rebuilt({"index", names::snapshot, names::leader_epochs, names::inventory, names::summary}, how, true);
  }
}

TEST(DerivedFiles, OfFinishedSegmentsGetTheirBytesBack) {
  derived_log one;
  const std::string active = segment_file_name(one.rig.log->segment_extents().back().base, "");
  one.end_process(true);
  const file_contents before = one.contents();
  one.strike("index", file_fault::cut_in_half);
  one.strike(names::partition_metadata, file_fault::emptied);
  EXPECT_EQ(read_topic_id(one.rig.world().files(), one.rig.options.directory).value(), one.rig.options.topic_id);
  ASSERT_TRUE(one.rig.open());
  const file_contents after = one.contents();
  for (const auto& [path, content] : before) {
    if (!path.contains(active) && !path.ends_with(names::snapshot)) EXPECT_EQ(after.at(path), content) << path;
  }
}

TEST(DerivedFiles, ThatNameNoTopicAtAllAreRefused) {
  derived_log one;
  one.end_process(true);
  one.strike(names::partition_metadata, file_fault::cut_in_half);
  one.strike(names::summary, file_fault::deleted);
  EXPECT_EQ(one.rig.open().error().code, errc::malformed);
}

TEST(DerivedFiles, KeepDeletedRecordsAwayWhenTheCheckpointOfTheStartIsLost) {
  derived_log one;
  one.end_process(true);
  one.rig.options.log_start = one.rig.options.recovery_point = offset(0);
  ASSERT_TRUE(one.rig.open());
  EXPECT_EQ(one.rig.log->log_start(), offset(3));
}

TEST(DerivedFiles, IncludeNoSnapshotWithTheContentOfAnOlderOne) {
  derived_log one;
  const std::string expected = one.describe();
  const auto path_of = [&](offset at) { return "/data/orders-0/" + segment_file_name(at, names::snapshot); };
  const std::string newest = path_of(one.rig.log->log_end());
  const std::string older = one.contents().at(path_of(one.rig.log->segment_extents().at(1).base));
  one.end_process(true);
  one.rig.host.disk().put(newest, as_bytes(older));
  ASSERT_TRUE(one.rig.open());
  EXPECT_EQ(one.describe(), expected);
}

TEST(DerivedFiles, AreNotNeededForReadsWhenTheyAreDeletedFromAnOpenLog) {
  derived_log one;
  const std::string expected = one.describe();
  one.end_process(true);
  ASSERT_TRUE(one.rig.open());
  one.strike("index", file_fault::deleted);
  EXPECT_EQ(one.describe(), expected);
  EXPECT_TRUE(one.rig.run(one.rig.log->apply_retention()));
}

// KAFKA-20979. Without a summary or transactions, the start doesn't look at the indexes.
TEST(DerivedFiles, ThatAreCutShortDoNotMakeRetentionDeleteFreshSegments) {
  derived_log one(false);
  const offset second_base = one.rig.log->segment_extents().at(1).base;
  one.end_process(true);
  one.strike(names::summary, file_fault::deleted);
  one.strike(names::time_index, file_fault::cut_in_half);
  // Only the last record of the first segment is fresh.
  one.rig.options.options.retention_ms = 500;
  one.rig.host.step_clock(one.time_of(static_cast<int>(second_base.value()) - 1) - one.rig.host.wall_ms());
  ASSERT_TRUE(one.rig.open());
  one.rig.log->set_high_watermark(one.rig.log->log_end());
  EXPECT_EQ(one.rig.run(one.rig.log->apply_retention()).value(), 0U);
}

TEST(DerivedFiles, ThatAreWholeSpareAStartTheScanOfFinishedSegments) {
  for (const bool has_summary : {true, false}) {
    for (const bool is_clean : {true, false}) {
      derived_log one(has_summary);
      one.end_process(is_clean);
      if (!has_summary) one.strike(names::summary, file_fault::deleted);
      ASSERT_TRUE(one.rig.open());
      EXPECT_FALSE(one.has_logged("rebuilt")) << has_summary << is_clean;
    }
  }
}

}  // namespace
}  // namespace moldau::storage::tests
