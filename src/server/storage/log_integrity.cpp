#include "server/storage/log_integrity.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <string_view>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/record_batch.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/recovery/batch_pieces.hpp"

namespace moldau::storage {
namespace {

constexpr std::array<std::string_view, 4> integrity_words{"intact\n", "torn\n", "unsynced\n", "incomplete\n"};
constexpr std::uint64_t sector_bytes = 512;

/// Whether the batch at `position`, whose length reaches past `size`, is whole but for one bit of that length.
result<bool> has_flipped_length(rt::file& segment, std::uint64_t position, std::uint64_t size, std::uint32_t length) {
  // More would be a batch that no broker accepts.
  constexpr std::uint64_t batch_bytes_max = 128U << 20U;
  for (std::uint32_t bit = 1; bit != 0; bit <<= 1U) {
    const std::uint64_t whole = wire::batch_layout::log_overhead + (length & ~bit);
    if (whole < wire::batch_layout::header_size || whole > std::min(size - position, batch_bytes_max)) continue;
    MOLDAU_TRY_ASSIGN(const bool is_whole, has_valid_checksum(segment, position, whole));
    if (is_whole) return true;
  }
  return false;
}

/// Whether the batch between `position` and `end` is whole but for one bit. A batch ends with zeros, which may be all
/// that its last sector holds.
result<bool> has_flipped_bit(rt::file& segment, std::uint64_t position, std::uint64_t end) {
  // In a larger batch, too many checksums can be explained by one bit.
  constexpr std::uint64_t batch_bytes_max = 8U << 20U;
  constexpr std::uint32_t crc32c_polynomial = 0x82f63b78;
  if (end - position < wire::batch_layout::header_size || end - position > batch_bytes_max) return false;
  MOLDAU_TRY_ASSIGN(const std::uint32_t difference, checksum_difference(segment, position, end - position));
  if (std::popcount(difference) <= 1) return true;
  // A CRC is linear: each bit, counted from the end, changes it by a pattern of its own.
  std::uint32_t pattern = 1;
  for (std::size_t bit = 0; bit < (end - position) * 8; ++bit) {
    pattern = (pattern >> 1U) ^ ((pattern & 1U) != 0 ? crc32c_polynomial : 0);
    if (pattern == difference) return true;
  }
  return false;
}

}  // namespace

result<log_integrity> read_integrity(rt::file_system& files, const std::string& directory) {
  const std::string path = rt::join_path(directory, names::integrity);
  if (!files.exists(path)) return log_integrity::intact;
  MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path));
  for (const log_integrity state : {log_integrity::torn, log_integrity::unsynced}) {
    if (as_text(content) == integrity_words.at(static_cast<std::size_t>(state))) return state;
  }
  return log_integrity::incomplete;
}

result<void> write_integrity(rt::file_system& files, const std::string& directory, log_integrity state) {
  const std::string path = rt::join_path(directory, names::integrity);
  if (state != log_integrity::intact) {
    return files.write_file_atomically(path, as_bytes(integrity_words.at(static_cast<std::size_t>(state))));
  }
  if (!files.exists(path)) return {};
  MOLDAU_TRY(files.remove(path));
  return files.sync_directory(directory);
}

result<void> lower_integrity(rt::file_system& files, const std::string& directory, log_integrity state) {
  MOLDAU_TRY_ASSIGN(const log_integrity noted, read_integrity(files, directory));
  return noted < state ? write_integrity(files, directory, state) : result<void>();
}

result<bool> looks_torn(rt::file& segment, std::uint64_t position, std::uint64_t size) {
  constexpr std::uint64_t prefix_bytes = wire::batch_layout::prefix_size;
  constexpr std::uint64_t length_at = 8;
  constexpr std::uint64_t length_end = 12;
  if (size - position < std::max(prefix_bytes, length_end)) return true;
  std::array<std::byte, length_end> prefix{};
  MOLDAU_TRY(segment.read_at(position, prefix));
  const auto length = bytes::load_be<std::uint32_t>(prefix.data() + length_at);
  const std::uint64_t end = position + length_end + length;
  if (end > size) {
    MOLDAU_TRY_ASSIGN(const bool is_flipped, has_flipped_length(segment, position, size, length));
    return !is_flipped;
  }
  // An unwritten sector is zero to its end. At the batch's start, a few zeros are the high bytes of its offset.
  std::vector<std::byte> sector;
  for (std::uint64_t at = position; at < end;) {
    const std::uint64_t next = std::min((at / sector_bytes + 1) * sector_bytes, size);
    sector.resize(next - at);
    MOLDAU_TRY(segment.read_at(at, sector));
    const bool is_zero = std::ranges::all_of(sector, [](std::byte one) { return one == std::byte{0}; });
    if (is_zero && (at > position || next - at >= length_at)) {
      MOLDAU_TRY_ASSIGN(const bool is_flipped, has_flipped_bit(segment, position, end));
      return !is_flipped;
    }
    at = next;
  }
  return false;
}

}  // namespace moldau::storage
