#include "server/storage/sound_prefix.hpp"

#include <algorithm>
#include <optional>

#include "core/wire/record_batch.hpp"
#include "server/storage/batch_walk.hpp"

namespace moldau::storage {
namespace {

/// A checksum doesn't cover the base offset, so a batch's neighbours have to confirm it.
struct batch_sequence {
  /// The offset that the reader asked for. A batch that begins above it, and above `next`, follows a gap.
  offset from;
  offset next;
  checked_range out;
  /// The last batch's position, if it follows a gap: its offset is the wrong one if the next batch overlaps it.
  std::optional<std::uint64_t> gap_at;

  bool check_order(offset base) {
    if (base >= next) return true;
    out = {.sound_bytes = gap_at.value_or(out.sound_bytes), .fault = "a batch's offset is wrong"};
    return false;
  }

  bool add(const wire::batch_view& batch) {
    if (!batch.is_crc_ok()) {
      out.fault = "a batch's checksum is wrong";
      return false;
    }
    if (!check_order(batch.base_offset())) return false;
    gap_at = batch.base_offset() > std::max(from, next) ? std::optional(out.sound_bytes) : std::nullopt;
    next = batch.next_offset();
    out.sound_bytes += batch.size_bytes();
    return true;
  }
};

}  // namespace

result<checked_range> check_batches_in(const rt::file_range& range, offset from, offset segment_end,
                                       std::uint64_t segment_bytes) {
  batch_walk walk(*range.source, range.position, range.position + range.size_bytes);
  batch_sequence sequence{.from = from, .next = offset(0)};
  while (true) {
    const auto batch = walk.next();
    if (!batch && batch.error().code != errc::corrupt_message) return std::unexpected<error>(batch.error());
    if (batch && !*batch) break;
    if (!batch || (*batch)->base_offset() >= segment_end || (*batch)->last_offset() >= segment_end) {
      return checked_range{.sound_bytes = sequence.out.sound_bytes, .fault = "a batch's header is wrong"};
    }
    if (!sequence.add(**batch)) return sequence.out;
  }
  if (sequence.gap_at) {
    const auto behind = read_batch_info(*range.source, access::blocking, walk.next_position(), segment_bytes);
    if (!behind && behind.error().code != errc::corrupt_message) return std::unexpected<error>(behind.error());
    if (behind && *behind && !sequence.check_order((*behind)->base)) return sequence.out;
  }
  return checked_range{.sound_bytes = range.size_bytes};
}

shared_bytes sound_prefix(const shared_bytes& batches, offset log_end) {
  wire::batch_iterator walk(batches);
  batch_sequence sequence{.from = log_end, .next = log_end};
  while (true) {
    const auto batch = walk.next();
    if (!batch || !*batch || !sequence.add(**batch)) break;
  }
  return sequence.out.sound_bytes > 0 ? batches.slice(0, sequence.out.sound_bytes) : shared_bytes();
}

}  // namespace moldau::storage
