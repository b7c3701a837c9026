#include "server/storage/compaction.hpp"

#include <limits>
#include <map>
#include <optional>

#include "core/bytes/endian.hpp"
#include "core/wire/record_control.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/locate.hpp"
#include "server/storage/offset_map.hpp"
#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {
namespace {

constexpr std::int64_t start_ms = 1'700'000'000'000;

void put_in_transaction(log_rig& rig, const std::string& key, const std::string& value, std::int32_t sequence) {
  ASSERT_TRUE(rig.append_synced(make_batch({.values = {value},
                                            .timestamp_ms = start_ms,
                                            .producer_id = producer_id(5),
                                            .producer_epoch = producer_epoch(0),
                                            .base_sequence = sequence,
                                            .transactional = true,
                                            .keys = {key}})));
}

void end_transaction(log_rig& rig, wire::control_record_type how) {
  wire::batch_builder builder;
  wire::codec_context codecs;
  ASSERT_TRUE(rig.append(*wire::end_txn_batch({.type = how, .coordinator_epoch = 0}, producer_id(5), producer_epoch(0),
                                              start_ms, builder, codecs),
                         leader_epoch(0), append_origin::coordinator));
}

void roll(log_rig& rig) {
  rig.run([](log& of) -> rt::task<bool> {
    of.roll();
    co_return true;
  }(*rig.log));
}

/// A message of magic 1, as Kafka wrote them before 0.11.
shared_bytes old_message(offset at, std::string_view key, bytes_view value, wire::codec codec = wire::codec::none) {
  namespace layout = wire::legacy_layout;
  shared_bytes out = shared_bytes::allocate(layout::key_v1 + 8 + key.size() + value.size());
  std::byte* const to = out.writable().data();
  bytes::store_be(to + layout::offset, at.value());
  bytes::store_be(to + layout::length, static_cast<std::int32_t>(out.size() - wire::batch_layout::log_overhead));
  bytes::store_be(to + layout::magic, wire::magic_v1);
  bytes::store_be(to + layout::attributes, static_cast<std::int8_t>(codec));
  bytes::store_be(to + layout::timestamp, start_ms);
  std::byte* rest = to + layout::key_v1;
  for (const bytes_view field : {as_bytes(key), value}) {
    bytes::store_be(rest, static_cast<std::int32_t>(field.size()));
    std::memcpy(rest + 4, field.data(), field.size());
    rest += 4 + field.size();
  }
  bytes::store_be(to + layout::crc, wire::batch_view(out.view()).computed_crc());
  return out;
}

template <typename T>
T all_of(cleaner_job<T> job) {
  while (job.go_on()) {
  }
  return job.take();
}

class compacted_log : public ::testing::Test {
 protected:
  compacted_log() {
    rig.options.options.segment_bytes = 600;
    rig.options.options.cleanup_compact = true;
    rig.options.options.cleanup_delete = false;
    rig.options.options.file_delete_delay_ms = 0;
    EXPECT_TRUE(rig.open());
  }
  void put(const std::string& key, const std::string& value) {
    ASSERT_TRUE(rig.append_synced(make_batch({.values = {value}, .timestamp_ms = start_ms, .keys = {key}})));
    if (value == "~") {
      expected.erase(key);
    } else {
      expected[key] = value;
    }
  }
  void settle() {
    ASSERT_TRUE(rig.run(rig.log->flush()));
    rig.log->set_high_watermark(rig.log->log_end());
  }
  offset compact(offset cleaned_to = offset(0)) {
    settle();
    const auto need = rig.run(rig.log->compaction_needed(cleaned_to));
    EXPECT_TRUE(need);
    const auto reached = rig.run(rig.log->compact(*need));
    EXPECT_TRUE(reached) << reached.error().message;
    return reached.value_or(no_offset);
  }
  /// What a reader that starts at the beginning ends up with.
  std::map<std::string, std::string> state() {
    std::map<std::string, std::string> out;
    offset from = rig.log->log_start();
    while (from < rig.log->log_end()) {
      auto part = rig.read_bytes({.from = from, .upper_bound = rig.log->log_end()});
      EXPECT_TRUE(part);
      if (!part || part->empty()) break;
      wire::batch_iterator batches(as_bytes(*part));
      wire::codec_context codecs;
      while (const auto batch = *batches.next()) {
        EXPECT_TRUE(batch->is_crc_ok());
        auto records = *wire::record_reader::open(*batch, codecs);
        record_view record;
        while (*records.next(record)) {
          if (batch->is_control()) continue;
          ++seen;
          const std::string key(as_text(*record.key));
          if (record.value) {
            out[key] = as_text(*record.value);
          } else {
            out.erase(key);
            ++tombstones;
          }
        }
        from = batch->next_offset();
      }
    }
    return out;
  }

  log_rig rig;
  std::map<std::string, std::string> expected;
  std::size_t seen = 0;
  std::size_t tombstones = 0;
};

TEST_F(compacted_log, KeepsTheLastValueOfEachKey) {
  for (int i = 0; i < 200; ++i) put("key-" + std::to_string(i % 7), "value-" + std::to_string(i));
  const std::uint64_t before = rig.log->size_bytes();
  const offset reached = compact();
  EXPECT_GT(reached, offset(180));
  EXPECT_LT(rig.log->size_bytes(), before / 5);
  EXPECT_EQ(rig.log->log_end(), offset(200));
  EXPECT_EQ(state(), expected);
  EXPECT_LT(seen, 30U);
}

TEST_F(compacted_log, KeepsAValueThatADamagedKeyWouldReplace) {
  put("key-0", "only");
  put("key-1", "other");
  roll(rig);
  settle();
  const std::string path = rt::join_path(rig.options.directory, segment_file_name(offset(0), names::log));
  ASSERT_TRUE(rig.host.disk().corrupt(path, rig.host.disk().content_of(path)->find("key-1") + 4, std::byte{1}));
  const std::string damaged = *rig.host.disk().content_of(path);
  ASSERT_FALSE(damaged.contains("key-1"));

  const auto reached = rig.run(rig.log->compact(*rig.run(rig.log->compaction_needed(offset(0)))));
  ASSERT_FALSE(reached);
  EXPECT_EQ(reached.error().code, errc::corrupt_message);
  EXPECT_EQ(rig.host.disk().content_of(path), damaged);
}

TEST_F(compacted_log, GrowsItsActiveSegmentWhileThereAreNoInodes) {
  std::shared_ptr<void> permit;
  rig.storage.admit_segment = [&](std::string_view) { return permit; };
  const auto has_rolled = [&] {
    const auto files = *rig.world().files().list(rig.options.directory);
    return std::ranges::count_if(files, [](const auto& one) { return one.name.ends_with(names::log); }) > 1;
  };
  for (int i = 0; i < 20; ++i) put("key", "value");
  EXPECT_FALSE(has_rolled());
  permit = std::make_shared<int>();
  put("key", "last");
  settle();
  EXPECT_TRUE(has_rolled());
  EXPECT_EQ(permit.use_count(), 1);
  EXPECT_EQ(state(), expected);
}

TEST_F(compacted_log, ReadsTheSameAfterAKillAndAgainCompacted) {
  for (int i = 0; i < 100; ++i) put("key-" + std::to_string(i % 5), "value-" + std::to_string(i));
  const offset reached = compact();
  for (int i = 100; i < 200; ++i) put("key-" + std::to_string(i % 9), "value-" + std::to_string(i));
  rig.kill();
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(state(), expected);
  compact(reached);
  EXPECT_EQ(state(), expected);
  EXPECT_LT(seen, 200U);
}

TEST_F(compacted_log, HasIndexesOfWhatIsLeft) {
  rig.options.options.index_interval_bytes = 1;
  rig.options.options.segment_bytes = 3000;
  rig.kill();
  ASSERT_TRUE(rig.open());
  for (int i = 0; i < 200; ++i) put("key-" + std::to_string(i % 50), "value-" + std::to_string(i));
  compact();
  const auto load = [](const std::string& from, std::size_t at, auto zero) {
    return bytes::load_be<decltype(zero)>(as_bytes(from).data() + at);
  };
  std::size_t entries = 0;
  for (const auto& file : *rig.world().files().list(rig.options.directory)) {
    if (!file.name.ends_with(names::offset_index)) continue;
    const std::string base = file.name.substr(0, file.name.size() - names::offset_index.size());
    const std::string path = rt::join_path(rig.options.directory, base);
    const std::string index = *rig.host.disk().content_of(path + std::string(names::offset_index));
    const std::string log = *rig.host.disk().content_of(path + std::string(names::log));
    for (std::size_t at = 0; at + 8 <= index.size(); at += 8, ++entries) {
      const auto position = static_cast<std::size_t>(load(index, at + 4, std::int32_t{}));
      ASSERT_LT(position + 8, log.size()) << file.name;
      // Each batch here holds one record.
      EXPECT_EQ(load(log, position, std::int64_t{}), std::stoll(base) + load(index, at, std::int32_t{})) << file.name;
    }
  }
  EXPECT_GT(entries, 20U);
}

TEST_F(compacted_log, KeepsATombstoneForItsTimeOnly) {
  put("gone", "once");
  put("gone", "~");
  for (int i = 0; i < 60; ++i) put("key-" + std::to_string(i % 3), "value-" + std::to_string(i));
  compact();
  EXPECT_EQ(state(), expected);
  EXPECT_EQ(tombstones, 1U);
  rig.host.step_clock(rig.options.options.delete_retention_ms + 1000);
  for (int i = 0; i < 60; ++i) put("key-" + std::to_string(i % 3), "more-" + std::to_string(i));
  compact();
  tombstones = 0;
  EXPECT_EQ(state(), expected);
  EXPECT_EQ(tombstones, 0U);
}

/// Stands for the replica layer.
struct purge_switch final : log_listener {
  void on_written() override {}
  void on_synced() override {}
  void on_failed(const error& /*why*/) override {}
  [[nodiscard]] bool may_purge() const override { return checks_left-- > 0; }
  void on_purge_held() override { was_held = true; }

  mutable int checks_left = 0;
  bool was_held = false;
};

TEST_F(compacted_log, KeepsExpiredTombstonesAndMarkersWhileAReplicaNeedsThem) {
  const auto count_first_batches = [&] {
    const std::string all = rig.read_bytes({.from = offset(0), .upper_bound = offset(4)}).value();
    int count = 0;
    for (wire::batch_iterator batches(as_bytes(all)); *batches.next();) ++count;
    return count;
  };
  purge_switch replicas;
  rig.log->set_listener(&replicas);
  put("gone", "once");
  put("gone", "~");
  put_in_transaction(rig, "aborted", "value", 0);
  end_transaction(rig, wire::control_record_type::abort);
  put_in_transaction(rig, "later", "value", 1);
  end_transaction(rig, wire::control_record_type::commit);
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 20; ++i) put("key", "value");
    compact();
    rig.host.step_clock(rig.options.options.delete_retention_ms + 1000);
  }
  EXPECT_EQ(count_first_batches(), 2);
  EXPECT_TRUE(replicas.was_held);
  // A replica begins to copy while the first segment is cleaned.
  replicas.checks_left = 2;
  compact();
  EXPECT_EQ(count_first_batches(), 2);
  replicas.checks_left = 1000;
  compact();
  EXPECT_EQ(count_first_batches(), 0);
  rig.log->set_listener(nullptr);
}

TEST_F(compacted_log, BringsNoKeyBackWhenTheCleanersCheckpointIsTooHigh) {
  put("gone", "once");
  put("gone", "~");
  for (int round = 0; round < 3; ++round) {
    const offset cleaned_to = rig.log->log_end();
    for (int i = 0; i < 20; ++i) put("key", "value");
    compact(cleaned_to);
    rig.host.step_clock(rig.options.options.delete_retention_ms + 1000);
  }
  EXPECT_EQ(state(), expected);
  EXPECT_EQ(tombstones, 0U);
}

TEST_F(compacted_log, ReopensNoTransactionWhoseMarkerIsGoneWhenItsNewerSnapshotsAreLost) {
  put("first", std::string(400, 'v'));
  put_in_transaction(rig, "aborted", "value", 0);
  roll(rig);
  const offset base = rig.log->log_end();
  put("second", std::string(400, 'v'));
  wire::batch_builder builder;
  wire::codec_context codecs;
  ASSERT_TRUE(rig.append(*wire::end_txn_batch({.type = wire::control_record_type::abort, .coordinator_epoch = 0},
                                              producer_id(5), producer_epoch(1), start_ms, builder, codecs),
                         leader_epoch(0), append_origin::coordinator));
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 20; ++i) put("key", "value");
    compact();
    rig.host.step_clock(rig.options.options.delete_retention_ms + 1000);
  }
  ASSERT_TRUE(rig.close());
  const std::string kept = "data/orders-0/" + segment_file_name(base, names::snapshot);
  ASSERT_TRUE(rig.host.disk().content_of(kept));
  for (const std::string& path : rig.host.disk().files()) {
    if (path.ends_with(names::snapshot) && path > kept) rig.host.disk().image().unlink(path);
  }
  ASSERT_TRUE(rig.open());
  EXPECT_FALSE(rig.log->producers().has_open_transactions());
}

TEST_F(compacted_log, KeepsATombstoneForGoodWhereItsTimeNeverEnds) {
  rig.options.options.delete_retention_ms = std::numeric_limits<std::int64_t>::max();
  rig.log->set_options(rig.options.options);
  put("gone", "once");
  put("gone", "~");
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 60; ++i) put("key-" + std::to_string(i % 3), "value-" + std::to_string(i));
    compact();
    tombstones = 0;
    EXPECT_EQ(state(), expected) << round;
    EXPECT_EQ(tombstones, 1U) << round;
  }
}

TEST_F(compacted_log, KeepsCompressedBatchesWithTheirOffsets) {
  for (int i = 0; i < 60; ++i) {
    batch_spec spec{.values = {"a-" + std::to_string(i), "b-" + std::to_string(i)},
                    .timestamp_ms = start_ms,
                    .codec = wire::codec::zstd,
                    .keys = {"same", "key-" + std::to_string(i % 4)}};
    ASSERT_TRUE(rig.append_synced(make_batch(spec)));
    expected["same"] = spec.values[0];
    expected[spec.keys[1]] = spec.values[1];
  }
  compact();
  EXPECT_EQ(state(), expected);
}

TEST_F(compacted_log, KeepsTheSequenceOfAProducerWhoseRecordsAreGone) {
  ASSERT_TRUE(rig.append_synced(make_batch({.values = {"x"},
                                            .timestamp_ms = start_ms,
                                            .producer_id = producer_id(5),
                                            .producer_epoch = producer_epoch(0),
                                            .base_sequence = 41,
                                            .keys = {"key-0"}})));
  for (int i = 0; i < 60; ++i) put("key-" + std::to_string(i % 3), "value-" + std::to_string(i));
  compact();
  EXPECT_EQ(state(), expected);
  // Without any snapshot the state has to come from the batches alone.
  rig.remember();
  rig.host.kill();
  for (const std::string& path : rig.host.disk().files()) {
    if (path.ends_with(".snapshot")) rig.host.disk().corrupt(path, 0);
  }
  rig.again();
  ASSERT_TRUE(rig.open());
  const auto* known = rig.log->producers().find(producer_id(5));
  ASSERT_NE(known, nullptr);
  EXPECT_EQ(known->last_sequence(), 41);
}

TEST_F(compacted_log, DropsWhatAnAbortedTransactionWrote) {
  put("key", "committed");
  put_in_transaction(rig, "key", "aborted", 0);
  end_transaction(rig, wire::control_record_type::abort);
  for (int i = 0; i < 40; ++i) put("other-" + std::to_string(i % 3), "value-" + std::to_string(i));
  compact();
  EXPECT_EQ(state(), expected);
}

TEST_F(compacted_log, KeepsWhatATransactionOverwroteThatIsAbortedInALaterSegment) {
  put("key", "committed");
  put_in_transaction(rig, "key", "aborted", 0);
  roll(rig);
  end_transaction(rig, wire::control_record_type::abort);
  EXPECT_EQ(compact(), offset(2));
  EXPECT_EQ(state(), expected);
}

TEST_F(compacted_log, CleansWhatAProducerWroteAfterATransactionThatWasAborted) {
  put_in_transaction(rig, "other", "aborted", 0);
  end_transaction(rig, wire::control_record_type::abort);
  put("key", "old");
  roll(rig);
  const offset cleaned = compact();
  put_in_transaction(rig, "key", "new", 1);
  end_transaction(rig, wire::control_record_type::commit);
  roll(rig);
  compact(cleaned);
  // Or the old value would come back once a tombstone in the place of the new one has gone.
  EXPECT_EQ(rig.all_values(), std::vector<std::string>{"new"});
}

TEST_F(compacted_log, BringsNoRecordOfAnOldFormatBackWhenItsTombstoneGoes) {
  const std::string inner = std::string(as_text(old_message(offset(0), "gone", as_bytes("once")))) +
                            std::string(as_text(old_message(offset(1), "kept", as_bytes("once"))));
  wire::codec_context codecs;
  shared_bytes packed = shared_bytes::allocate(wire::compress_bound(wire::codec::gzip, inner.size()));
  const std::size_t size =
      *wire::compress(wire::compression::of(wire::codec::gzip), as_bytes(inner), packed.writable(), codecs);
  ASSERT_TRUE(rig.append_as_follower(old_message(offset(1), "", packed.view().first(size), wire::codec::gzip)));
  expected["kept"] = "once";
  put("gone", "~");
  for (int i = 0; i < 60; ++i) put("key-" + std::to_string(i % 3), "value-" + std::to_string(i));
  compact();
  EXPECT_EQ(state(), expected);
  rig.host.step_clock(rig.options.options.delete_retention_ms + 1000);
  for (int i = 0; i < 60; ++i) put("key-" + std::to_string(i % 3), "more-" + std::to_string(i));
  compact();
  EXPECT_EQ(state(), expected);
}

TEST_F(compacted_log, FindsAnOffsetInACleanedSegmentWhoseFilesHaveNotGotTheirNamesYet) {
  rig.options.options.segment_bytes = 1U << 20U;
  rig.options.options.index_interval_bytes = 1;
  rig.log->set_options(rig.options.options);
  for (int i = 0; i < 100; ++i) put("key-" + std::to_string(i < 50 ? 0 : i), "value");
  roll(rig);
  settle();
  const auto old = std::make_shared<segment>(rig.options.directory, offset(0));
  old->size = old->written = rig.host.disk().content_of(old->path(names::log))->size();
  const compaction_plan plan{.segments = {old},
                             .first_dirty = offset(0),
                             .end = offset(100),
                             .options = rig.options.options,
                             .now_ms = start_ms,
                             .last_of_producer = {},
                             .aborted = {}};
  rt::file_system& files = rig.world().files();
  offset_map map(24 * 1000, 0.9, 7);
  const offset mapped_end = *all_of(fill_offset_map(files, plan, map));
  compaction_state carried(plan);
  const std::shared_ptr<segment> cleaned = *all_of(clean_group(files, plan, {old}, map, mapped_end, carried));
  const auto found = sealed_floor(files, *cleaned, access::blocking, offset(90), cleaned->size);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->offset, offset(90));
  ASSERT_TRUE(swap_in(files, *cleaned, {old}));
  EXPECT_EQ(sealed_floor(files, *cleaned, access::blocking, offset(90), cleaned->size), found);
}

TEST_F(compacted_log, CleansInSeveralRoundsWhenTheMapIsFull) {
  rig.storage.cleaner_dedupe_buffer_bytes = 24 * 20;
  for (int i = 0; i < 200; ++i) put("key-" + std::to_string(i % 50), "value-" + std::to_string(i));
  offset cleaned(0);
  for (int round = 0; round < 30; ++round) {
    const offset reached = compact(cleaned);
    if (reached == cleaned) break;
    cleaned = reached;
    EXPECT_EQ(state(), expected) << round;
  }
  EXPECT_GT(cleaned, offset(180));
}

/// Twenty segments of 100 kB, of which little can go, on a disk with a reserve of 400 kB.
class compacted_log_on_small_disk : public compacted_log {
 protected:
  static constexpr std::uint64_t reserve_bytes = 400'000;

  void fill(std::uint64_t free_bytes, std::uint32_t later_segment_bytes = 100'000) {
    rig.storage.write_reserve = [](std::uint64_t) { return reserve_bytes; };
    log_options options = rig.options.options;
    options.segment_bytes = 100'000;
    options.file_delete_delay_ms = 60'000;
    rig.log->set_options(options);
    for (int i = 0; i < 200; ++i) put("key-" + std::to_string(i % 190), std::string(9'900, 'v'));
    roll(rig);
    settle();
    options.segment_bytes = later_segment_bytes;
    rig.log->set_options(options);
    rig.host.disk().faults().capacity_bytes = rig.host.disk().image().allocated() + free_bytes;
  }
  /// Returns the least free space that the disk had meanwhile.
  std::uint64_t compact_and_watch() {
    const auto need = rig.run(rig.log->compaction_needed(offset(0)));
    rig.host.spawn([](log& of, log::compaction_need due, std::optional<result<offset>>& out) -> rt::task<void> {
      out = co_await of.compact(due);
    }(*rig.log, *need, outcome));
    std::uint64_t least = rig.host.disk().free_bytes();
    EXPECT_TRUE(rig.simulator.run_until([&] {
      least = std::min(least, rig.host.disk().free_bytes());
      return outcome.has_value();
    }));
    EXPECT_EQ(state(), expected);
    return least;
  }

  std::optional<result<offset>> outcome;
};

TEST_F(compacted_log_on_small_disk, NeedsRoomForOneSegmentAboveTheReserve) {
  fill(700'000);
  EXPECT_GE(compact_and_watch(), reserve_bytes);
  EXPECT_EQ(outcome, offset(200));
}

TEST_F(compacted_log_on_small_disk, MergesOnlyAsManySegmentsAsFit) {
  fill(700'000, 1U << 30U);
  EXPECT_GE(compact_and_watch(), reserve_bytes);
  EXPECT_EQ(outcome, offset(200));
}

TEST_F(compacted_log_on_small_disk, GivesUpRatherThanTakeTheProducersRoom) {
  fill(reserve_bytes + 20'000);
  EXPECT_GE(compact_and_watch(), reserve_bytes);
  ASSERT_FALSE(*outcome);
  EXPECT_EQ(outcome->error().code, errc::disk_full);
}

TEST_F(compacted_log_on_small_disk, MakesRoomWhenProducersAreRefusedAlready) {
  fill(reserve_bytes - 10'000);
  EXPECT_GE(compact_and_watch(), reserve_bytes / 2);
  EXPECT_EQ(outcome, offset(200));
  EXPECT_GT(rig.host.disk().free_bytes(), reserve_bytes);
}

TEST_F(compacted_log, IsNotDueBelowItsDirtyRatio) {
  for (int i = 0; i < 200; ++i) put("key-" + std::to_string(i % 7), "value-" + std::to_string(i));
  settle();
  EXPECT_TRUE(rig.run(rig.log->compaction_needed(offset(0)))->due);
  // Nearly all is clean already.
  EXPECT_FALSE(rig.run(rig.log->compaction_needed(offset(190)))->due);
}

TEST_F(compacted_log, IsNeverDueForADirtyRatioOfOne) {
  for (int i = 0; i < 20; ++i) put("key", "value-" + std::to_string(i));
  log_options options = rig.options.options;
  options.min_cleanable_dirty_ratio = 1;
  rig.log->set_options(options);
  settle();
  const auto need = rig.run(rig.log->compaction_needed(offset(0)));
  EXPECT_EQ(need->dirty_ratio(), 1);
  EXPECT_FALSE(need->due);
}

TEST_F(compacted_log, IsDueWhenItsOldestDirtyRecordHasWaitedForTheMaximumLag) {
  log_options options = rig.options.options;
  options.segment_bytes = 1U << 20U;
  options.min_cleanable_dirty_ratio = 1;
  options.max_compaction_lag_ms = 60'000;
  rig.log->set_options(options);
  const std::int64_t now_ms = rig.host.wall_ms();
  const auto put_at = [&](std::int64_t at_ms) {
    ASSERT_TRUE(rig.append_synced(make_batch({.values = {"value"}, .timestamp_ms = at_ms, .keys = {"key"}})));
  };
  put_at(now_ms);
  roll(rig);
  put_at(now_ms);
  put_at(now_ms + 50'000);
  EXPECT_EQ(rig.log->segment_count(), 2U);
  // Otherwise a partition that little is written to would hold it in its active segment for `segment.ms`.
  put_at(now_ms + 60'001);
  EXPECT_EQ(rig.log->segment_count(), 3U);
  rig.host.step_clock(50'000);
  settle();
  EXPECT_FALSE(rig.run(rig.log->compaction_needed(offset(1)))->due);
  rig.host.step_clock(11'000);
  EXPECT_TRUE(rig.run(rig.log->compaction_needed(offset(1)))->due);
  // So it is when the segment's times have to be read from its files.
  ASSERT_TRUE(rig.close());
  ASSERT_TRUE(rig.open());
  rig.log->set_options(options);
  rig.log->set_high_watermark(rig.log->log_end());
  EXPECT_TRUE(rig.run(rig.log->compaction_needed(offset(1)))->due);
}

TEST_F(compacted_log, LeavesRecordsAloneForTheMinimumLag) {
  log_options options = rig.options.options;
  options.min_compaction_lag_ms = 60'000;
  rig.log->set_options(options);
  const std::int64_t now_ms = rig.host.wall_ms();
  for (int i = 0; i < 60; ++i) {
    ASSERT_TRUE(rig.append_synced(make_batch({.values = {"value"}, .timestamp_ms = now_ms + i, .keys = {"key"}})));
  }
  settle();
  EXPECT_FALSE(rig.run(rig.log->compaction_needed(offset(0)))->due);
  rig.host.step_clock(59'000);
  EXPECT_FALSE(rig.run(rig.log->compaction_needed(offset(0)))->due);
  rig.host.step_clock(2'000);
  EXPECT_TRUE(rig.run(rig.log->compaction_needed(offset(0)))->due);
}

TEST_F(compacted_log, KeepsEveryRecordWhereOffsetsAreFarApart) {
  constexpr std::int64_t segment_span = std::int64_t{1} << 31U;
  std::vector<std::string> values;
  // The large ones begin a segment each. The second segment begins within the reach of the first and ends beyond it.
  for (const auto& [at, size] :
       {std::pair(std::int64_t{0}, 300), {segment_span / 2, 300}, {segment_span + 5, 1}, {2 * segment_span, 300}}) {
    values.emplace_back(size, 'v');
    ASSERT_TRUE(rig.append_as_follower(make_batch({.values = {values.back()},
                                                   .timestamp_ms = start_ms,
                                                   .base = offset(at),
                                                   .epoch = leader_epoch(0),
                                                   .keys = {"key-" + std::to_string(at)}})));
  }
  ASSERT_EQ(rig.log->segment_count(), 3U);
  rig.options.options.segment_bytes = 10'000;
  rig.log->set_options(rig.options.options);
  compact();
  EXPECT_EQ(rig.all_values(), values);
  rig.kill();
  rig.options.recovery_point = offset(0);
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.all_values(), values);
}

TEST_F(compacted_log, StaysAsItWasWhereABatchSeemsToBeCutShort) {
  for (int i = 0; i < 60; ++i) put("key-" + std::to_string(i % 3), "value-" + std::to_string(i));
  settle();
  const std::uint64_t size = rig.log->size_bytes();
  const auto need = *rig.run(rig.log->compaction_needed(offset(0)));
  // The first batch's length.
  ASSERT_TRUE(rig.host.disk().corrupt("/data/orders-0/00000000000000000000.log", 9));
  const auto reached = rig.run(rig.log->compact(need));
  ASSERT_FALSE(reached);
  EXPECT_EQ(reached.error().code, errc::corrupt_message);
  EXPECT_EQ(rig.log->size_bytes(), size);
}

TEST_F(compacted_log, IsCompactedNoFasterThanTheCleanerMayReadAndWrite) {
  for (int i = 0; i < 200; ++i) put("key-" + std::to_string(i % 7), "value-" + std::to_string(i));
  settle();
  rig.storage.cleaner_bytes_per_s_max = static_cast<double>(rig.log->size_bytes()) / 10;
  const rt::time_point before = rig.world().now();
  compact();
  const auto took = rig.world().now() - before;
  // Nearly all is read twice, and little of it written.
  EXPECT_GT(took, std::chrono::seconds(15));
  EXPECT_LT(took, std::chrono::seconds(25));
  EXPECT_EQ(state(), expected);
}

TEST_F(compacted_log, IsCompactedAsSoonAsTheCleanerMayReadAndWriteMore) {
  for (int i = 0; i < 200; ++i) put("key-" + std::to_string(i % 7), "value-" + std::to_string(i));
  settle();
  const auto need = *rig.run(rig.log->compaction_needed(offset(0)));
  rig.storage.cleaner_bytes_per_s_max = 0;
  std::optional<result<offset>> reached;
  rig.host.spawn([](log& of, log::compaction_need what, std::optional<result<offset>>& to) -> rt::task<void> {
    to = co_await of.compact(what);
  }(*rig.log, need, reached));
  rig.simulator.run_for(std::chrono::minutes(1));
  EXPECT_FALSE(reached);
  rig.storage.cleaner_bytes_per_s_max = 1e9;
  rig.simulator.run_for(std::chrono::seconds(10));
  ASSERT_TRUE(reached);
  EXPECT_TRUE(*reached);
}

TEST_F(compacted_log, IsNotGivenUpWhileCompactionUsesIt) {
  for (int i = 0; i < 200; ++i) put("key-" + std::to_string(i % 7), "value-" + std::to_string(i));
  settle();
  const auto need = *rig.run(rig.log->compaction_needed(offset(0)));
  ASSERT_TRUE(need.due);
  std::optional<result<offset>> reached;
  rig.host.spawn([](log& of, log::compaction_need what, std::optional<result<offset>>& to) -> rt::task<void> {
    to = co_await of.compact(what);
  }(*rig.log, need, reached));
  rig.run([](log& of) -> rt::task<bool> {
    co_await of.abandon();
    co_return true;
  }(*rig.log));
  ASSERT_TRUE(reached);
  ASSERT_FALSE(*reached);
  EXPECT_EQ(reached->error().code, errc::closed);
}

TEST(Compaction, LosesNothingWhereverThePowerGoes) {
  for (std::uint64_t change = 1; change < 60; ++change) {
    log_rig rig(change);
    rig.options.options.segment_bytes = 600;
    rig.options.options.cleanup_compact = true;
    rig.options.options.cleanup_delete = false;
    ASSERT_TRUE(rig.open());
    std::map<std::string, std::string> expected;
    for (int i = 0; i < 60; ++i) {
      const std::string key = "key-" + std::to_string(i % 7);
      expected[key] = "value-" + std::to_string(i);
      ASSERT_TRUE(rig.append_synced(make_batch({.values = {expected[key]}, .keys = {key}})));
    }
    ASSERT_TRUE(rig.run(rig.log->flush()));
    rig.log->set_high_watermark(rig.log->log_end());
    rig.remember();
    const auto need = *rig.run(rig.log->compaction_needed(offset(0)));
    rig.host.disk().crash_at_change(change);
    bool crashed = false;
    try {
      ASSERT_TRUE(rig.run(rig.log->compact(need)));
    } catch (const sim::task_not_ended&) {
      crashed = true;
    }
    rig.host.disk().disarm();
    if (!crashed) {
      EXPECT_GT(change, 10U);
      return;
    }
    rig.again();
    ASSERT_TRUE(rig.open()) << change;
    EXPECT_EQ(rig.log->log_end(), offset(60)) << change;
    std::map<std::string, std::string> state;
    wire::codec_context codecs;
    for (offset from(0); from < offset(60);) {
      const auto bytes = rig.read_bytes({.from = from, .upper_bound = offset(60)});
      ASSERT_TRUE(bytes && !bytes->empty()) << change;
      wire::batch_iterator batches(as_bytes(*bytes));
      while (const auto batch = *batches.next()) {
        auto records = *wire::record_reader::open(*batch, codecs);
        record_view record;
        while (*records.next(record)) state[std::string(as_text(*record.key))] = as_text(*record.value);
        from = batch->next_offset();
      }
    }
    EXPECT_EQ(state, expected) << change;
  }
}

TEST(Compaction, KnowsWhatWasAbortedWhereverThePowerGoes) {
  for (std::uint64_t change = 1; change < 60; ++change) {
    log_rig rig(change);
    rig.options.options.cleanup_compact = true;
    rig.options.options.cleanup_delete = false;
    ASSERT_TRUE(rig.open());
    put_in_transaction(rig, "key", "aborted", 0);
    end_transaction(rig, wire::control_record_type::abort);
    roll(rig);
    ASSERT_TRUE(rig.run(rig.log->flush()));
    rig.log->set_high_watermark(rig.log->log_end());
    rig.remember();
    const auto need = *rig.run(rig.log->compaction_needed(offset(0)));
    rig.host.disk().crash_at_change(change);
    bool crashed = false;
    try {
      ASSERT_TRUE(rig.run(rig.log->compact(need)));
    } catch (const sim::task_not_ended&) {
      crashed = true;
    }
    rig.host.disk().disarm();
    if (!crashed) {
      EXPECT_GT(change, 10U);
      return;
    }
    rig.again();
    ASSERT_TRUE(rig.open()) << change;
    const auto aborted = rig.run(rig.log->aborted_transactions(offset(0), rig.log->log_end()));
    ASSERT_TRUE(aborted) << change;
    EXPECT_TRUE(rig.all_values().empty() || aborted->size() == 1) << change;
  }
  FAIL() << "it never came to its end";
}

TEST(OffsetMap, KeepsTheLastOffsetAndStaysWithinItsBound) {
  offset_map map(24 * 100, 0.9, 7);
  int taken = 0;
  while (map.put(as_bytes("key-" + std::to_string(taken)), offset(taken))) ++taken;
  EXPECT_EQ(taken, 90);
  EXPECT_TRUE(map.put(as_bytes("key-3"), offset(1000)));
  EXPECT_EQ(map.get(as_bytes("key-3")), offset(1000));
  EXPECT_EQ(map.get(as_bytes("key-4")), offset(4));
  EXPECT_EQ(map.get(as_bytes("nobody")), std::nullopt);
}

}  // namespace
}  // namespace moldau::storage::tests
