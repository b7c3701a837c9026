// The manifests of tiered storage: the chunks of an accepted one cover its segment in order, and it survives a round
// trip.

#include "core/bytes/crc32c.hpp"
#include "fuzz.hpp"
#include "server/tiering/manifest.hpp"

namespace {

using moldau::tiering::manifest;

/// With the right checksum, so that the fields behind it are reached.
moldau::result<manifest> decode_manifest(moldau::bytes_view content, std::uint32_t segment_bytes) {
  return manifest::decode(content, {.size_bytes = segment_bytes,
                                    .manifest_bytes = static_cast<std::uint32_t>(content.size()),
                                    .manifest_crc = moldau::bytes::crc32c(content)});
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  moldau::fuzz::input in(data, size);
  const std::uint32_t segment_bytes = in.u32();
  const auto decoded = decode_manifest(in.rest(), segment_bytes);
  if (!decoded) return 0;
  std::uint64_t position = 0;
  moldau::offset end(0);
  for (const moldau::tiering::chunk& one : decoded->chunks) {
    MOLDAU_ASSERT(one.position == position && one.size_bytes > 0 && one.end > end);
    position += one.size_bytes;
    end = one.end;
  }
  MOLDAU_ASSERT(position == segment_bytes);
  MOLDAU_ASSERT(decode_manifest(decoded->encode(), segment_bytes) == *decoded);
  return 0;
}
