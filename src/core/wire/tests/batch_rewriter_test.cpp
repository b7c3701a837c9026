#include "core/wire/batch_rewriter.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "core/wire/batch_builder.hpp"
#include "core/wire/tests/batch_samples.hpp"

namespace moldau::wire {
namespace {

using testing::owned_record;

std::optional<bytes_view> view_of_field(const std::optional<std::string>& field) {
  return field ? std::optional(as_bytes(*field)) : std::nullopt;
}

shared_bytes build_records(const batch_options& options, const std::vector<owned_record>& records, offset last) {
  batch_builder builder;
  codec_context codecs;
  builder.begin(options);
  for (const owned_record& one : records) {
    std::vector<header_view> headers;
    for (const auto& [key, value] : one.headers) headers.push_back({key, view_of_field(value)});
    EXPECT_TRUE(builder.append_at(offset(one.offset), one.timestamp_ms, view_of_field(one.key),
                                  view_of_field(one.value), headers));
  }
  builder.set_last_offset(last);
  return *builder.finish(codecs);
}

/// Keeps the records with odd offsets.
result<std::vector<std::byte>> rewrite_odd_records(batch_view batch, std::optional<std::int64_t> horizon_ms) {
  codec_context codecs;
  rewrite_plan plan(batch, horizon_ms);
  const auto for_each_kept = [&](const auto& visit) -> result<void> {
    MOLDAU_TRY_ASSIGN(record_scanner scanner, record_scanner::open(batch, codecs));
    for (record_head record;;) {
      MOLDAU_TRY_ASSIGN(const bool more, scanner.next(record));
      if (!more) return {};
      if (record.offset.value() % 2 == 1) MOLDAU_TRY(visit(record, scanner));
    }
  };
  MOLDAU_TRY(for_each_kept([&](const record_head& record, record_scanner&) { return plan.add(record); }));
  std::vector<std::byte> out;
  batch_rewriter rewriter(plan, codecs, [&](std::size_t position, bytes_view piece) -> result<void> {
    EXPECT_LT(piece.size(), std::size_t{1} << 20U);
    out.resize(std::max(out.size(), position + piece.size()));
    std::ranges::copy(piece, out.data() + position);
    return {};
  });
  MOLDAU_TRY(
      for_each_kept([&](const record_head& record, record_scanner& from) { return rewriter.append(record, from); }));
  MOLDAU_TRY_ASSIGN(const batch_header header, rewriter.finish());
  EXPECT_EQ(header.size_bytes(), out.size());
  return out;
}

std::vector<owned_record> random_records(std::mt19937& random, std::size_t field_bytes_max) {
  const auto field = [&]() -> std::optional<std::string> {
    if (random() % 8 == 0) return std::nullopt;
    std::string out(random() % field_bytes_max, 'x');
    for (std::size_t i = 0; i < out.size(); i += 1 + random() % 64) out[i] = static_cast<char>(random());
    return out;
  };
  std::vector<owned_record> out;
  for (std::int64_t at = 70; at < 77; ++at) {
    out.push_back({at, testing::sample_time_ms + static_cast<std::int64_t>(random() % 300), field(), field(), {}});
    if (random() % 2 == 0) out.back().headers.emplace_back(field().value_or(""), field());
  }
  return out;
}

TEST(BatchRewriter, WritesTheSameBatchAsTheBuilderWithEveryCodecAndSize) {
  constexpr offset last(76);
  for (unsigned seed = 0; seed < 4 * codec_count; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const bool is_large = seed / codec_count % 2 == 1;
    std::vector<owned_record> records = random_records(random, is_large ? 400'000 : 100);
    batch_options options{.compression = compression::of(static_cast<codec>(seed % codec_count)),
                          .base_offset = offset(70),
                          .leader_epoch = leader_epoch(5),
                          .producer_id = producer_id(9),
                          .producer_epoch = producer_epoch(3),
                          .base_sequence = 11,
                          .is_transactional = seed % 3 == 0};
    const shared_bytes original = build_records(options, records, last);
    if (seed >= 2 * codec_count) options.delete_horizon_ms = 2 * testing::sample_time_ms;
    const auto rewritten = rewrite_odd_records(batch_view(original), options.delete_horizon_ms);
    ASSERT_TRUE(rewritten) << rewritten.error().message;

    std::erase_if(records, [](const owned_record& one) { return one.offset % 2 == 0; });
    const batch_view got{bytes_view(*rewritten)};
    codec_context codecs;
    EXPECT_TRUE(got.is_crc_ok());
    EXPECT_EQ(testing::read_all(got, codecs).value(), records);
    const shared_bytes built = build_records(options, records, last);
    batch_header expected = batch_view(built).header();
    if (is_large) {
      // A codec may choose other matches when its input comes in pieces.
      expected.length = got.header().length;
      expected.crc = got.header().crc;
    }
    EXPECT_EQ(got.header(), expected);
  }
}

TEST(RecordScanner, AcceptsTheSameDamagedBatchesAsTheReader) {
  const shared_bytes original = build_records({.base_offset = offset(70)}, testing::sample_records(), offset(73));
  codec_context codecs;
  for (std::size_t at = batch_layout::record_count; at < original.size(); ++at) {
    for (const unsigned flipped : {0x01U, 0x02U, 0x10U, 0x80U}) {
      shared_bytes damaged = shared_bytes::copy_of(original);
      damaged.writable()[at] ^= static_cast<std::byte>(flipped);
      record_scanner scanner = record_scanner::open(batch_view(damaged), codecs).value();
      record_head record;
      result<bool> more = true;
      while (more && *more) more = scanner.next(record);
      ASSERT_EQ(more.has_value(), testing::read_all(batch_view(damaged), codecs).has_value()) << at << " " << flipped;
    }
  }
}

}  // namespace
}  // namespace moldau::wire
