#include "server/tiering/chunk_receiver.hpp"

#include <gtest/gtest.h>

#include <string>

#include "core/bytes/crc32c.hpp"

namespace moldau::tiering {
namespace {

constexpr std::string_view range = "firstsecond3";

std::vector<chunk> three_chunks() {
  return {{.position = 100, .size_bytes = 5, .crc = bytes::crc32c(as_bytes("first"))},
          {.position = 105, .size_bytes = 6, .crc = bytes::crc32c(as_bytes("second"))},
          {.position = 111, .size_bytes = 1, .crc = bytes::crc32c(as_bytes("3"))}};
}

void send(chunk_receiver& to, std::string_view content, std::size_t piece_bytes) {
  for (std::size_t at = 0; at < content.size(); at += piece_bytes)
    to.receive(at, as_bytes(content.substr(at, piece_bytes)));
}

TEST(ChunkReceiver, SplitsPiecesOfAnySizeAfterAnyInterruptedAttempt) {
  for (std::size_t piece_bytes = 1; piece_bytes <= range.size(); ++piece_bytes) {
    for (std::size_t interrupted_at = 0; interrupted_at <= range.size(); ++interrupted_at) {
      chunk_receiver receiver(three_chunks(), chunk_receiver::mode::keep);
      send(receiver, std::string(interrupted_at, 'x'), piece_bytes);
      send(receiver, range, piece_bytes);
      EXPECT_EQ(as_text(receiver.take(0)), "first");
      EXPECT_EQ(as_text(receiver.take(1)), "second");
      EXPECT_EQ(as_text(receiver.take(2)), "3");
    }
  }
}

TEST(ChunkReceiver, FindsAWrongOrMissingByteInItsChunkOnly) {
  for (const auto how : {chunk_receiver::mode::keep, chunk_receiver::mode::check_only}) {
    chunk_receiver receiver(three_chunks(), how);
    send(receiver, "firstsecOnd3", 4);
    EXPECT_TRUE(receiver.is_intact(0) && !receiver.is_intact(1) && receiver.is_intact(2));
    send(receiver, "firstsecond", 4);
    EXPECT_TRUE(receiver.is_intact(0) && receiver.is_intact(1) && !receiver.is_intact(2));
  }
}

}  // namespace
}  // namespace moldau::tiering
