#include <gtest/gtest.h>

#include "core/bytes/crc32c.hpp"
#include "server/tiering/manifest.hpp"
#include "server/tiering/object_keys.hpp"
#include "server/tiering/rate_limit.hpp"
#include "server/tiering/retention.hpp"

namespace moldau::tiering {
namespace {

using namespace std::chrono_literals;

/// Offsets 0 to 300 are remote, in segments of 100 offsets and 1,000 bytes, written at the times 1, 2 and 3.
metadata::remote_log three_segments() {
  metadata::remote_log out;
  for (std::int64_t i = 0; i < 3; ++i) {
    out.segments.push_back(
        {.base = offset(100 * i), .end = offset(100 * i + 100), .size_bytes = 1000, .newest_ms = i + 1});
  }
  return out;
}

storage::segment_age local_segment(std::int64_t base, std::int64_t end, std::int64_t newest_ms) {
  return {.base = offset(base), .end = offset(end), .size_bytes = 1000, .newest_ms = newest_ms};
}

TEST(TieredRetention, CountsASegmentOnBothTiersOnce) {
  const auto remote = three_segments();
  const std::vector local{local_segment(100, 200, 2), local_segment(200, 300, 3), local_segment(300, 400, 4)};
  const auto expired = [&](std::int64_t bytes_max) {
    return find_expired_end(&remote, local, {.bytes_max = bytes_max, .high_watermark = offset(400)}).value();
  };
  EXPECT_EQ(expired(-1), 0);
  EXPECT_EQ(expired(3001), 0);
  EXPECT_EQ(expired(3000), 100);
  EXPECT_EQ(expired(1000), 300);
  EXPECT_EQ(expired(0), 400);
}

TEST(TieredRetention, KeepsTheNewestRecordsOfALeaderThatRolledElsewhere) {
  const auto remote = three_segments();
  const std::vector local{local_segment(250, 350, 4), local_segment(350, 450, 5)};
  EXPECT_EQ(find_expired_end(&remote, local, {.bytes_max = 3500, .high_watermark = offset(450)}), offset(0));
  EXPECT_EQ(find_expired_end(&remote, local, {.bytes_max = 1000, .high_watermark = offset(450)}), offset(300));
}

TEST(TieredRetention, ExpiresRecordsThatWereNeverUploadedButNoneAboveTheHighWatermark) {
  const std::vector local{local_segment(0, 100, 1), local_segment(100, 200, 2), local_segment(200, 300, 3)};
  EXPECT_EQ(find_expired_end(nullptr, local, {.age_max_ms = 10, .now_ms = 100, .high_watermark = offset(250)}),
            offset(200));
  EXPECT_EQ(find_expired_end(nullptr, local, {.age_max_ms = 10, .now_ms = 12, .high_watermark = offset(300)}),
            offset(100));
}

TEST(Manifest, RefusesEveryChangedByte) {
  const manifest written{.chunks = {{.position = 0, .size_bytes = 7, .end = offset(3), .max_timestamp_ms = 9, .crc = 1},
                                    {.position = 7, .size_bytes = 5, .end = offset(8), .crc = 2}},
                         .aborted = {{producer_id(4), offset(1), offset(6), offset(7)}},
                         .producers_bytes = 10,
                         .producers_crc = 11};
  shared_bytes content = written.encode();
  const metadata::remote_segment segment{.size_bytes = 12,
                                         .manifest_bytes = static_cast<std::uint32_t>(content.size()),
                                         .manifest_crc = bytes::crc32c(content)};
  EXPECT_EQ(manifest::decode(content, segment), written);
  for (std::byte& one : content.writable()) {
    one ^= std::byte{0x10};
    EXPECT_FALSE(manifest::decode(content, segment));
    one ^= std::byte{0x10};
  }
}

TEST(ObjectKeys, RecognisesOnlyThePartitionsOwnUploads) {
  const std::string folder = partition_folder("a/../b", "orders", {topic_id(), partition_id(1)});
  EXPECT_EQ(folder, "a____b/orders-AAAAAAAAAAAAAAAAAAAAAA/1/");
  const metadata::remote_segment segment{.number = 12, .attempt = 0xfedcba9876543210};
  EXPECT_EQ(parse_segment_key(folder, segment_folder(folder, segment) + "manifest"), segment);
  for (const char* foreign : {"notes.txt", "0000000012-fedcba987654321g/manifest",
                              "-000000012-fedcba9876543210/manifest", "0000000012-fedcba9876543210.bak/manifest"}) {
    EXPECT_FALSE(parse_segment_key(folder, folder + foreign)) << foreign;
  }
}

TEST(RateLimit, SpacesTransfersAndSavesNothingUp) {
  rate_limit limit;
  const rt::time_point start(1h);
  const auto begin_of = [&](rt::time_point now, std::uint64_t bytes) {
    return now + limit.time_left(now, limit.reserve(now, bytes, 1000), 1000);
  };
  EXPECT_EQ(begin_of(start, 2000), start);
  EXPECT_EQ(begin_of(start, 1000), start + 2s);
  EXPECT_EQ(begin_of(start + 1min, 1000), start + 1min);
  EXPECT_EQ(begin_of(start + 1min, 1000), start + 61s);
}

TEST(RateLimit, AppliesANewRateToWaitingTransfers) {
  rate_limit limit;
  const rt::time_point start(1h);
  static_cast<void>(limit.reserve(start, 1'000'100, 100));
  const rate_limit::ticket waiting = limit.reserve(start, 1, 100);
  EXPECT_EQ(limit.time_left(start + 1s, waiting, 100), 10'000s);
  EXPECT_EQ(limit.time_left(start + 1s, waiting, 1'000'000), 1s);
  EXPECT_EQ(limit.time_left(start + 2s, waiting, 1'000'000), 0s);
}

}  // namespace
}  // namespace moldau::tiering
