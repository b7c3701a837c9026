#include "server/storage/journal/format.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/crc32c.hpp"
#include "core/bytes/endian.hpp"
#include "server/storage/checked_numbers.hpp"
#include "server/storage/file_names.hpp"

namespace moldau::storage {
namespace {

constexpr std::string_view journal_prefix = ".moldau-journal-";
/// "MJL1".
constexpr std::uint32_t journal_magic = 0x4d4a4c31;
/// "MJF1".
constexpr std::uint32_t filler_magic = 0x4d4a4631;
/// A disk writes at least this much atomically.
constexpr std::size_t atomic_write_bytes = 512;
/// No lane gets as many records as this.
constexpr std::uint64_t records_per_lane_max = std::uint64_t{1} << 48U;
/// The position's field has the lane's size in blocks above these bits.
constexpr unsigned position_bits = 36;

namespace header_field {
constexpr std::size_t checksum = 4;
constexpr std::size_t sequence = 8;
constexpr std::size_t first_needed = 16;
constexpr std::size_t position = 24;
constexpr std::size_t record_size = 32;
constexpr std::size_t entry_count = 36;
}  // namespace header_field

namespace entry_field {
constexpr std::size_t segment_position = 8;
constexpr std::size_t size = 16;
constexpr std::size_t checksum = 20;
}  // namespace entry_field

/// Removes a number and the text that must follow it from the front of `text`.
template <typename Number>
bool take_number(std::string_view& text, Number& into, int radix, std::string_view follows) {
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), into, radix);
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  if (failure != std::errc() || !text.starts_with(follows)) return false;
  text.remove_prefix(follows.size());
  return true;
}

bool starts_entry(std::span<const journal_write> writes, std::size_t index) {
  if (index == 0) return true;
  const journal_write& before = writes[index - 1];
  return writes[index].marker_id != before.marker_id ||
         writes[index].segment_position != before.segment_position + before.bytes.size();
}

std::uint32_t header_checksum(bytes_view record, std::uint64_t entry_count) {
  const std::uint64_t end = journal_header_bytes + entry_count * journal_entry_bytes;
  return bytes::crc32c(record.first(end).subspan(header_field::sequence));
}

struct parsed_record {
  journal_record_header header;
  std::uint64_t size_bytes = 0;
  std::uint64_t lane_bytes = 0;
  std::vector<journal_entry> entries;
};

/// The record at the front of `rest`, which has at least a block and begins at `position` of the file.
std::optional<parsed_record> parse_journal_record(bytes_view rest, std::uint64_t position) {
  const std::byte* const at = rest.data();
  if (bytes::load_be<std::uint32_t>(at) != journal_magic) return std::nullopt;
  const auto place = bytes::load_be<std::uint64_t>(at + header_field::position);
  parsed_record out{.header = {.sequence = bytes::load_be<std::uint64_t>(at + header_field::sequence),
                               .first_needed = bytes::load_be<std::uint64_t>(at + header_field::first_needed),
                               .position = place % (std::uint64_t{1} << position_bits)},
                    .size_bytes = bytes::load_be<std::uint32_t>(at + header_field::record_size),
                    .lane_bytes = (place >> position_bits) * journal_block_bytes,
                    .entries = {}};
  const std::uint64_t count = bytes::load_be<std::uint32_t>(at + header_field::entry_count);
  std::uint64_t end = journal_header_bytes + count * journal_entry_bytes;
  if (out.header.position != position || out.header.first_needed > out.header.sequence) return std::nullopt;
  if (out.size_bytes % journal_block_bytes != 0 || end > out.size_bytes) return std::nullopt;
  if (out.size_bytes > journal_record_bytes_max || end > rest.size()) return std::nullopt;
  if (bytes::load_be<std::uint32_t>(at + header_field::checksum) != header_checksum(rest, count)) return std::nullopt;
  for (std::uint64_t i = 0; i < count; ++i) {
    const std::byte* const entry = at + journal_header_bytes + i * journal_entry_bytes;
    out.entries.push_back({.marker_id = bytes::load_be<std::uint64_t>(entry),
                           .segment_position = bytes::load_be<std::uint64_t>(entry + entry_field::segment_position),
                           .size_bytes = bytes::load_be<std::uint32_t>(entry + entry_field::size),
                           .checksum = bytes::load_be<std::uint32_t>(entry + entry_field::checksum),
                           .journal_position = position + end});
    end += out.entries.back().size_bytes;
  }
  if (end > out.size_bytes) return std::nullopt;
  return out;
}

/// Whether `one` is more than a lap away from the record in the file's first block, which never holds a client's bytes.
/// It is then an old record, or an imitation inside an old value.
bool is_from_another_lap(const parsed_record& one, const parsed_record& first, std::uint64_t lane_bytes) {
  const auto [low, high] = std::minmax(one.header.sequence, first.header.sequence);
  return first.header.position == 0 && high - low > lane_bytes / journal_block_bytes;
}

/// The recent records with a valid header.
result<std::vector<parsed_record>> scan_journal(rt::file& lane, std::uint64_t size) {
  std::vector<parsed_record> out;
  std::vector<std::byte> window(std::min(size, 4 * journal_record_bytes_max));
  for (std::uint64_t position = 0; position + journal_block_bytes <= size;) {
    MOLDAU_TRY_ASSIGN(const std::size_t filled, lane.read_at(position, window));
    if (filled < journal_block_bytes) break;
    // A header that may reach past the window is left for the next one.
    const bool is_last = filled < window.size() || position + filled >= size;
    const std::uint64_t needed = is_last ? journal_block_bytes : journal_record_bytes_max;
    std::uint64_t at = 0;
    while (at + needed <= filled) {
      auto record = parse_journal_record(bytes_view(window).subspan(at, filled - at), position + at);
      if (record && !out.empty() && is_from_another_lap(*record, out.front(), size)) record.reset();
      at += record ? record->size_bytes : journal_block_bytes;
      if (record) out.push_back(*std::move(record));
    }
    position += at;
  }
  return out;
}

bool is_all_zeros(bytes_view bytes) {
  return bytes.empty() ||
         (bytes.front() == std::byte{0} && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

/// Whether the place for the record after `newest` has been zeroed. It held filler, a header or an old record's bytes.
result<bool> is_zeroed_behind(rt::file& lane, const parsed_record& newest) {
  const std::uint64_t head = newest.header.position + newest.size_bytes;
  std::uint64_t size = atomic_write_bytes;
  if (newest.lane_bytes / journal_block_bytes % 2 == 1) {
    // Zeros of old values follow. They span at most one record and the unused end of the ring, which is about as long.
    size = 3 * std::min(newest.lane_bytes / journal_record_share + journal_block_bytes, journal_record_bytes_max);
  }
  // Behind that size, an interrupted growth may have left zeros.
  if (head + size > newest.lane_bytes) return false;
  std::vector<std::byte> found(size);
  MOLDAU_TRY(lane.read_at(head, found));
  return is_all_zeros(found);
}

}  // namespace

std::string journal_file_name(unsigned lane) {
  return fmt::format("{}{}", journal_prefix, lane);
}

std::optional<unsigned> parse_journal_file_name(std::string_view name) {
  if (!name.starts_with(journal_prefix)) return std::nullopt;
  std::string_view rest = name.substr(journal_prefix.size());
  unsigned lane = 0;
  if (!take_number(rest, lane, 10, "") || name != journal_file_name(lane)) return std::nullopt;
  return lane;
}

std::string journal_marker::file_name() const {
  return fmt::format("{}{}-{}-{:016x}{}", journal_prefix, lane, segment_base.value(), id, names::deleted);
}

std::optional<journal_marker> journal_marker::parse(std::string_view file_name) {
  if (!file_name.starts_with(journal_prefix)) return std::nullopt;
  std::string_view rest = file_name.substr(journal_prefix.size());
  journal_marker out;
  std::int64_t base = 0;
  if (!take_number(rest, out.lane, 10, "-") || !take_number(rest, base, 10, "-") || base < 0 ||
      !take_number(rest, out.id, 16, names::deleted) || !rest.empty()) {
    return std::nullopt;
  }
  out.segment_base = offset(base);
  return out;
}

std::string encode_marker_content(std::uint64_t lane_id) {
  return encode_checked_numbers(std::array{static_cast<std::int64_t>(lane_id)});
}

std::optional<std::uint64_t> parse_marker_content(std::string_view content) {
  const auto numbers = parse_checked_numbers(content);
  if (!numbers || numbers->size() != 1) return std::nullopt;
  return static_cast<std::uint64_t>(numbers->front());
}

void encode_journal_filler(std::uint64_t lane_id, mutable_bytes blocks) {
  MOLDAU_ASSERT(blocks.size() % journal_block_bytes == 0);
  std::ranges::fill(blocks, std::byte{0});
  for (std::size_t at = 0; at < blocks.size(); at += journal_block_bytes) {
    bytes::store_be(blocks.data() + at, filler_magic);
    bytes::store_be(blocks.data() + at + header_field::sequence, lane_id);
  }
}

bool starts_with_zero_sector(bytes_view block) {
  return is_all_zeros(block.first(atomic_write_bytes));
}

bool journal_contents::is_other_lane_than(std::uint64_t lane_id) const {
  return last_sequence && *last_sequence - lane_id >= records_per_lane_max;
}

std::uint64_t journal_record_size(std::span<const journal_write> writes) {
  std::uint64_t size = journal_header_bytes;
  for (std::size_t i = 0; i < writes.size(); ++i) {
    size += writes[i].bytes.size() + (starts_entry(writes, i) ? journal_entry_bytes : 0);
  }
  return (size + journal_block_bytes - 1) / journal_block_bytes * journal_block_bytes;
}

void encode_journal_record(const journal_record_header& header, const journal_seal& seal,
                           std::span<const journal_write> writes, mutable_bytes into) {
  MOLDAU_ASSERT(seal.lane_bytes <= journal_lane_bytes_max && seal.lane_bytes % (2 * journal_block_bytes) == 0);
  MOLDAU_ASSERT(into.size() == journal_record_size(writes) && into.size() <= journal_record_bytes_max);
  std::uint32_t count = 0;
  for (std::size_t i = 0; i < writes.size(); ++i) count += starts_entry(writes, i) ? 1 : 0;
  std::byte* entry = into.data() + journal_header_bytes;
  std::byte* end = entry + count * journal_entry_bytes;
  for (std::size_t i = 0; i < writes.size(); entry += journal_entry_bytes) {
    bytes::store_be(entry, writes[i].marker_id);
    bytes::store_be(entry + entry_field::segment_position, writes[i].segment_position);
    const std::byte* const begin = end;
    do {
      end = std::copy_n(writes[i].bytes.data(), writes[i].bytes.size(), end);
    } while (++i < writes.size() && !starts_entry(writes, i));
    bytes::store_be(entry + entry_field::size, static_cast<std::uint32_t>(end - begin));
    bytes::store_be(entry + entry_field::checksum, bytes::crc32c(bytes_view(begin, end)));
  }
  std::fill(end, into.data() + into.size(), std::byte{0});
  bytes::store_be(into.data(), journal_magic);
  bytes::store_be(into.data() + header_field::sequence, seal.first_sequence + header.sequence);
  bytes::store_be(into.data() + header_field::first_needed, seal.first_sequence + header.first_needed);
  // An odd size is the flag. Release 0.4 accepts any size that isn't above the file's.
  const std::uint64_t lane_blocks = seal.lane_bytes / journal_block_bytes - (seal.is_followed_by_zeros ? 1 : 0);
  bytes::store_be(into.data() + header_field::position, header.position + (lane_blocks << position_bits));
  bytes::store_be(into.data() + header_field::record_size, static_cast<std::uint32_t>(into.size()));
  bytes::store_be(into.data() + header_field::entry_count, count);
  bytes::store_be(into.data() + header_field::checksum, header_checksum(into, count));
}

result<journal_contents> read_journal(rt::file& lane) {
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, lane.size());
  MOLDAU_TRY_ASSIGN(auto records, scan_journal(lane, size));
  journal_contents out;
  const auto saw_larger_file = [&](const parsed_record& one) { return one.lane_bytes > size; };
  out.lacks_records = size < journal_lane_bytes_min || std::ranges::any_of(records, saw_larger_file);
  // The first block always starts with filler or a header, even after a torn write.
  std::array<std::byte, atomic_write_bytes> first{};
  MOLDAU_TRY(lane.read_at(0, first));
  out.has_zeroed_blocks = is_all_zeros(first);
  if (!out.has_zeroed_blocks) out.last_sequence = bytes::load_be<std::uint64_t>(first.data() + header_field::sequence);
  if (records.empty()) return out;
  std::ranges::sort(records, {}, [](const parsed_record& one) { return one.header.sequence; });
  const journal_record_header newest = records.back().header;
  out.last_sequence = newest.sequence;
  MOLDAU_TRY_ASSIGN(const bool is_head_zeroed, is_zeroed_behind(lane, records.back()));
  out.has_zeroed_blocks |= is_head_zeroed;
  std::uint64_t expected = newest.first_needed;
  for (const parsed_record& one : records) {
    if (one.header.sequence < newest.first_needed) continue;
    out.lacks_records |= one.header.sequence != expected;
    expected = one.header.sequence + 1;
    for (journal_entry entry : one.entries) {
      entry.is_in_newest_record = one.header.sequence == newest.sequence;
      out.entries.push_back(entry);
    }
  }
  return out;
}

}  // namespace moldau::storage
