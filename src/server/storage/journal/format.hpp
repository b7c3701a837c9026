#pragma once

// The names and bytes of the journal. docs/internals/journal.md describes them, and the rules that make a replay safe.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::storage {

/// Records begin at multiples of this, so no write touches a sector of an earlier record.
inline constexpr std::uint64_t journal_block_bytes = 4096;
inline constexpr std::uint64_t journal_record_bytes_max = 1U << 20U;
/// A record takes at most this share of its lane, so that a lane without room is more than half used.
inline constexpr std::uint64_t journal_record_share = 8;
inline constexpr std::uint64_t journal_header_bytes = 40;
inline constexpr std::uint64_t journal_entry_bytes = 24;
inline constexpr std::uint64_t journal_lane_bytes_min = 64U << 10U;
/// A record's header has 36 bits for a position in its lane.
inline constexpr std::uint64_t journal_lane_bytes_max = std::uint64_t{32} << 30U;

/// The file of one core's lane in a log directory: ".moldau-journal-3".
[[nodiscard]] std::string journal_file_name(unsigned lane);
[[nodiscard]] std::optional<unsigned> parse_journal_file_name(std::string_view name);

/// A file in a partition's folder that ties journal entries to one segment. Entries count only while it exists.
/// Its name ends in ".deleted", so every broker, Apache Kafka included, removes it before it changes the log.
struct journal_marker {
  unsigned lane = 0;
  offset segment_base{0};
  /// Random, and never used again.
  std::uint64_t id = 0;

  [[nodiscard]] std::string file_name() const;
  [[nodiscard]] static std::optional<journal_marker> parse(std::string_view file_name);
};

/// The content of a marker's file: the id of its lane, which is `journal_seal::first_sequence`.
[[nodiscard]] std::string encode_marker_content(std::uint64_t lane_id);
/// Nothing for an unfinished marker, and for one of release 0.4, whose lanes have no id and are filled with zeros.
[[nodiscard]] std::optional<std::uint64_t> parse_marker_content(std::string_view content);

/// Makes whole blocks into filler for the unused part of a lane. It isn't zeros, so that zeroed records are noticed.
void encode_journal_filler(std::uint64_t lane_id, mutable_bytes blocks);
/// Whether the first sector of a block holds only zeros.
[[nodiscard]] bool starts_with_zero_sector(bytes_view block);

/// Bytes for a position in the segment that a marker names.
struct journal_write {
  std::uint64_t marker_id = 0;
  std::uint64_t segment_position = 0;
  bytes_view bytes;
};

struct journal_record_header {
  /// Counts the lane's records from 0.
  std::uint64_t sequence = 0;
  /// The segments have synced the entries of all records below this.
  std::uint64_t first_needed = 0;
  /// Where the record begins in its file.
  std::uint64_t position = 0;
};

/// Ties a record to its lane, so that a replay notices forged headers and a truncated file.
struct journal_seal {
  /// Random and below 2^62. A client can't guess it, so its bytes from an earlier lap can't pass for a header.
  std::uint64_t first_sequence = 0;
  /// The durable size of the lane's file, an even number of blocks.
  std::uint64_t lane_bytes = 0;
  /// The block behind the record starts with zeros of an older record, so they don't mean damage.
  bool is_followed_by_zeros = false;
};

/// The size of the record with these writes, in whole blocks. Adjacent writes to one segment share an entry.
[[nodiscard]] std::uint64_t journal_record_size(std::span<const journal_write> writes);
/// `into` has `journal_record_size(writes)` bytes.
void encode_journal_record(const journal_record_header& header, const journal_seal& seal,
                           std::span<const journal_write> writes, mutable_bytes into);

/// An entry as its record's header lists it. Its bytes haven't been checked.
struct journal_entry {
  std::uint64_t marker_id = 0;
  std::uint64_t segment_position = 0;
  std::uint32_t size_bytes = 0;
  std::uint32_t checksum = 0;
  std::uint64_t journal_position = 0;
  /// A crash may have interrupted the write of the newest record, and of no other.
  bool is_in_newest_record = false;
};

struct journal_contents {
  /// The entries that segments may lack, oldest first.
  std::vector<journal_entry> entries;
  /// Damage has destroyed the header of a needed record.
  bool lacks_records = false;
  /// Zeros lie where a record newer than `entries` would begin. That means damage in a lane that has filler.
  bool has_zeroed_blocks = false;
  /// The newest sequence number, or else the filler's id. Nothing if the file shows neither.
  std::optional<std::uint64_t> last_sequence;

  /// Whether the file shows that it isn't the lane with this id.
  [[nodiscard]] bool is_other_lane_than(std::uint64_t lane_id) const;
};

/// Reads the headers of a lane's file, whatever it holds. Blocks. Errors: `io_error`.
[[nodiscard]] result<journal_contents> read_journal(rt::file& lane);

}  // namespace moldau::storage
