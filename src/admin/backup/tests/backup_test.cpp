#include <gtest/gtest.h>

#include "admin/backup/catalog.hpp"
#include "admin/copy/log/batches.hpp"
#include "core/wire/record_batch.hpp"

namespace moldau::backup {
namespace {

TEST(BackupCatalog, KeepsAnyBytesAndRefusesDamage) {
  catalog written{.id = "20261229T111500.000Z", .began_ms = 5, .cluster_id = "100%", .selection = {"orders"}};
  written.topics["orders"] = {.replication_factor = 3,
                              .settings = {{"cleanup.policy", "compact"}},
                              .partitions = {{.start = offset(INT64_MAX - 2),
                                              .end = offset(INT64_MAX - 1),
                                              .pieces = {{.key = "records/a", .records = 1, .crc = UINT32_MAX}}}}};
  written.groups["gr\xff\n\"oup%41"].offsets[{"orders", partition_id(0)}] = {.offset = offset(7),
                                                                             .metadata = std::string("\0\xc3", 2)};
  written.groups.begin()->second.topics = {"orders"};
  written.topics["orders"].partitions[0].last_batch = {.base = offset(3), .end = offset(5), .crc = UINT32_MAX};
  written.topics["orders"].partitions[0].is_gapless = true;
  written.topic_defaults = {{"segment.ms", "5"}};
  written.excluded = {"tmp-.*"};
  written.group_settings["qu\xffue"] = {{"share.isolation.level", "read_committed"}};
  written.quotas[{{"user", "zoë"}, {"client-id", std::nullopt}}] = {{"producer_byte_rate", 0x1p63}, {"other", 0.1}};
  written.users = {{"zoë", "SCRAM-SHA-512"}};
  written.left_out = {"100%"};
  written.acls.push_back({.name = "*", .principal = "User:Zoë"});
  std::string content = written.encode();
  EXPECT_EQ(catalog::decode(content), written);
  EXPECT_FALSE(catalog::decode(content.substr(0, content.size() / 2)));
  content[content.find("compact")] = 'C';
  EXPECT_EQ(catalog::decode(content).error().code, errc::corrupt_message);
}

TEST(BackupCatalog, RefusesImpossibleContentDespiteARightChecksum) {
  catalog valid;
  valid.topics["orders"].partitions = {{.end = offset(9), .pieces = {{.base = offset(0), .end = offset(9)}}}};
  const topic_partition first{"orders", partition_id(0)};
  ASSERT_TRUE(catalog::decode(valid.encode()));
  std::vector<catalog> broken(4, valid);
  broken[0].partition(first).start = offset(10);
  broken[1].partition(first).pieces[0].size_bytes = UINT64_MAX;
  broken[2].partition(first).pieces.push_back({.base = offset(3), .end = offset(9)});
  broken[3].groups["billing"].offsets[{"orders", partition_id(1)}] = {.offset = offset(0)};
  for (const catalog& one : broken) EXPECT_FALSE(catalog::decode(one.encode())) << one.encode();
}

/// Only the headers matter: one record at each offset.
std::string batch_at(std::int64_t at, std::int64_t producer, std::int16_t attributes) {
  std::vector<std::byte> out(wire::batch_layout::header_size);
  wire::batch_header{.base_offset = offset(at),
                     .leader_epoch = leader_epoch(3),
                     .attributes = {attributes},
                     .last_offset_delta = 0,
                     .producer_id = producer_id(producer),
                     .record_count = 1}
      .encode(out.data());
  wire::update_crc(out);
  return std::string(as_text(out));
}

TEST(BackupBatches, KeepOnlyCommittedRecordsWithoutTheirProducers) {
  constexpr std::int16_t data = wire::batch_attributes::transactional;
  constexpr std::int16_t marker = data | wire::batch_attributes::control;
  // Producer 7 aborts a transaction that began before the fetch, and commits the next.
  const std::string log = batch_at(10, 7, data) + batch_at(11, 8, data) + batch_at(12, 7, marker) +
                          batch_at(13, 7, data) + batch_at(14, -1, 0) + batch_at(15, 7, marker) + batch_at(16, -1, 0);
  const copy::fetched_batches got{.bytes = shared_bytes::copy_of(as_bytes(log)),
                                  .aborted = {{offset(4), producer_id(7)}}};
  copy::read_position at{.next = offset(10)};
  std::vector<std::byte> kept;
  ASSERT_TRUE(take_committed(got, at, offset(16), kept));
  EXPECT_EQ(at.next, offset(16));
  EXPECT_EQ(at.last_epoch, leader_epoch(3));
  EXPECT_FALSE(at.has_gap);
  std::vector<std::int64_t> offsets;
  wire::batch_iterator walk(kept);
  while (const auto batch = walk.next().value()) {
    EXPECT_TRUE(batch->is_crc_ok() && !batch->has_producer_id() && !batch->is_transactional());
    offsets.push_back(batch->base_offset().value());
  }
  EXPECT_EQ(offsets, (std::vector<std::int64_t>{11, 13, 14}));
}

}  // namespace
}  // namespace moldau::backup
