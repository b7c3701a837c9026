#include "server/tiering/manifest.hpp"

#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/crc32c.hpp"
#include "core/wire/reader.hpp"
#include "core/wire/writer.hpp"

namespace moldau::tiering {
namespace {

constexpr std::int8_t manifest_version = 1;
constexpr std::size_t manifest_head_bytes = 17;
constexpr std::size_t chunk_row_bytes = 24;

}  // namespace

shared_bytes manifest::encode() const {
  const std::vector<std::byte> transactions = storage::encode_txn_index(aborted);
  shared_bytes out =
      shared_bytes::allocate(manifest_head_bytes + chunks.size() * chunk_row_bytes + transactions.size());
  wire::writer to(out.writable());
  to.i8(manifest_version);
  to.u32(producers_bytes);
  to.u32(producers_crc);
  to.array_count(chunks.size(), false);
  for (const chunk& one : chunks) {
    to.u32(one.size_bytes);
    to.i64(one.end.value());
    to.i64(one.max_timestamp_ms);
    to.u32(one.crc);
  }
  to.bytes(transactions, false);
  MOLDAU_ASSERT(to.status());
  return out;
}

result<manifest> manifest::decode(bytes_view content, const metadata::remote_segment& of) {
  if (content.size() != of.manifest_bytes || bytes::crc32c(content) != of.manifest_crc) {
    return fail(errc::corrupt_message, "its checksum is wrong");
  }
  auto out = parse(content, of.base);
  if (out && out->size_bytes() != of.size_bytes) return fail(errc::corrupt_message, "it doesn't fit its segment");
  return out;
}

result<manifest> manifest::parse(bytes_view content, offset base) {
  wire::reader in(content);
  if (in.i8() != manifest_version) return fail(errc::corrupt_message, "a newer moldau wrote it");
  manifest out;
  out.producers_bytes = in.u32();
  out.producers_crc = in.u32();
  out.chunks.resize(in.array_count(false, chunk_row_bytes));
  std::uint64_t position = 0;
  offset end = base;
  for (chunk& one : out.chunks) {
    one = {.position = static_cast<std::uint32_t>(position),
           .size_bytes = in.u32(),
           .end = offset(in.i64()),
           .max_timestamp_ms = in.i64(),
           .crc = in.u32()};
    position += one.size_bytes;
    // Readers search the chunks by offset, and go on at a chunk's end.
    if (one.size_bytes == 0 || one.end <= std::exchange(end, one.end)) in.fail("a chunk is empty or out of order");
  }
  out.aborted = storage::parse_txn_index(in.bytes(false));
  if (!in.ok() || position > UINT32_MAX) return fail(errc::corrupt_message, "it doesn't fit its segment");
  return out;
}

}  // namespace moldau::tiering
