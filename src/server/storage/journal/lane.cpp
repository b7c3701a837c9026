#include "server/storage/journal/lane.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/base/assert.hpp"
#include "core/rt/direct_writes.hpp"

namespace moldau::storage {
namespace {

static_assert(journal_block_bytes % rt::direct_writes::alignment_bytes == 0);

/// A lane begins with this share of its largest size, and doubles.
constexpr std::uint64_t first_size_share = 16;
/// A lane grows only while the disk has this many times its new size free.
constexpr std::uint64_t free_space_factor = 32;
/// A sync costs about as much as writing this much filler.
constexpr std::uint64_t filler_bytes_per_sync = 256U << 10U;
constexpr std::uint64_t syncs_until_retry = 256;

/// `size` aligned bytes of `storage`, which grows as needed.
mutable_bytes aligned_part(std::vector<std::byte>& storage, std::size_t size) {
  if (storage.size() < size + journal_block_bytes) {
    storage = std::vector<std::byte>(std::bit_ceil(size) + journal_block_bytes);
  }
  void* start = storage.data();
  std::size_t space = storage.size();
  return {static_cast<std::byte*>(std::align(journal_block_bytes, size, start, space)), size};
}

std::uint64_t whole_blocks(std::uint64_t bytes) {
  return bytes / journal_block_bytes * journal_block_bytes;
}

/// A record's header uses an odd number of blocks as a flag.
std::uint64_t even_blocks(std::uint64_t bytes) {
  return 2 * whole_blocks(bytes / 2);
}

}  // namespace

journal_lane::journal_lane(rt::file_system& files, std::string path, std::uint64_t size_bytes_max, std::uint64_t random)
    : files_(files),
      path_(std::move(path)),
      size_bytes_max_(even_blocks(std::min(size_bytes_max, journal_lane_bytes_max))),
      id_(random >> 2U),
      syncs_until_growth_(std::clamp<std::uint64_t>(size_bytes_max / filler_bytes_per_sync, 1, syncs_until_retry)) {
  MOLDAU_ASSERT(size_bytes_max >= journal_lane_bytes_min);
}

void journal_lane::count_missed_syncs(std::uint64_t count) {
  syncs_until_growth_ -= std::min(syncs_until_growth_, count);
}

std::uint64_t journal_lane::wanted_size() const {
  if (is_useless_ || syncs_until_growth_ > 0 || size_bytes_ == size_bytes_max_) return 0;
  if (size_bytes_ == 0) return std::max(journal_lane_bytes_min, even_blocks(size_bytes_max_ / first_size_share));
  const bool is_due = filled_bytes_ > size_bytes_ || head_.position >= size_bytes_ / 4;
  return is_due ? std::min(2 * size_bytes_, size_bytes_max_) : 0;
}

result<journal_lane::growth> journal_lane::grow(std::uint64_t to_bytes) {
  const auto space = files_.space_of(rt::parent_path(path_));
  if (!space || space->usable_bytes / free_space_factor < to_bytes) return growth::postponed;
  auto grown = append_filler(to_bytes);
  if (grown || (grown.error().code != errc::disk_full && grown.error().code != errc::would_block)) return grown;
  if (file_ != nullptr) MOLDAU_TRY(file_->truncate(size_bytes_));
  return grown.error().code == errc::disk_full ? growth::disk_full : growth::postponed;
}

result<journal_lane::growth> journal_lane::append_filler(std::uint64_t to_bytes) {
  if (file_ == nullptr) {
    MOLDAU_TRY_ASSIGN(file_, files_.open(path_, rt::open_mode::create_empty));
    if (auto* const direct = dynamic_cast<rt::direct_writes*>(file_.get())) {
      if (direct->is_in_memory()) {
        file_.reset();
        MOLDAU_TRY(files_.remove(path_));
        return growth::useless;
      }
      direct->bypass_cache();
    }
  }
  std::vector<std::byte> storage;
  const mutable_bytes filler = aligned_part(storage, std::min(filler_bytes_per_sync, to_bytes - filled_bytes_));
  encode_journal_filler(id_, filler);
  MOLDAU_TRY(file_->write_at(filled_bytes_, filler));
  if (filled_bytes_ + filler.size() < to_bytes) return growth::unfinished;
  // After a failed sync the file can't be trusted, whatever the cause.
  if (const auto synced = file_->sync(); !synced) return fail(errc::io_error, synced.error().message);
  if (size_bytes_ == 0) MOLDAU_TRY(files_.sync_directory(rt::parent_path(path_)));
  return growth::done;
}

void journal_lane::end_growth(std::uint64_t to_bytes, growth outcome) {
  if (outcome == growth::done) size_bytes_ = to_bytes;
  filled_bytes_ = outcome == growth::unfinished ? filled_bytes_ + filler_bytes_per_sync : size_bytes_;
  if (outcome == growth::postponed || outcome == growth::disk_full) syncs_until_growth_ = syncs_until_retry;
  is_useless_ = outcome == growth::useless;
}

std::uint64_t journal_lane::record_bytes_max() const {
  return std::clamp(whole_blocks(size_bytes_ / journal_record_share), journal_block_bytes, journal_record_bytes_max);
}

// The head stays a block away from the oldest needed record: equal positions mean that the lane is empty.
std::uint64_t journal_lane::free_at_head() const {
  const bool has_wrapped = head_.position < announced_.position;
  return (has_wrapped ? announced_.position - journal_block_bytes : size_bytes_) - head_.position;
}

std::uint64_t journal_lane::free_at_start() const {
  const bool has_wrapped = head_.position < announced_.position;
  return has_wrapped || announced_.position == 0 ? 0 : announced_.position - journal_block_bytes;
}

std::uint64_t journal_lane::room_bytes() const {
  // One block is kept for the record that announces a release.
  const std::uint64_t free = std::max(free_at_head(), free_at_start());
  if (free <= journal_block_bytes) return 0;
  return std::min(free - journal_block_bytes, record_bytes_max()) - journal_header_bytes;
}

journal_record_header journal_lane::begin_record(std::span<const journal_write> writes) {
  const std::uint64_t size = journal_record_size(writes);
  const std::uint64_t needed = writes.empty() ? size : size + journal_block_bytes;
  const bool wraps = needed > free_at_head();
  MOLDAU_ASSERT(!wraps || needed <= free_at_start());
  seal_ = {.first_sequence = id_, .lane_bytes = size_bytes_};
  const journal_record_header out{
      .sequence = head_.sequence, .first_needed = released_.sequence, .position = wraps ? 0 : head_.position};
  // Journal rule 6: a record has whole blocks, and overwrites none that a durable record still calls needed.
  const bool is_before_needed = wraps || head_.position < announced_.position;
  MOLDAU_ASSERT(out.position % journal_block_bytes == 0);
  MOLDAU_ASSERT(out.position + needed <= (is_before_needed ? announced_.position : size_bytes_));
  head_ = {.sequence = out.sequence + 1, .position = out.position + size, .total_bytes = head_.total_bytes + size};
  announced_ = released_;
  return out;
}

result<void> journal_lane::write(const journal_record_header& header, std::span<const journal_write> writes) {
  const mutable_bytes record = aligned_part(buffer_, journal_record_size(writes));
  const std::size_t first_block = header.position / journal_block_bytes;
  const std::size_t block_count = record.size() / journal_block_bytes;
  starts_with_zeros_.resize(seal_.lane_bytes / journal_block_bytes + 1);
  seal_.is_followed_by_zeros = starts_with_zeros_[first_block + block_count];
  encode_journal_record(header, seal_, writes, record);
  for (std::size_t i = 0; i < block_count; ++i) {
    starts_with_zeros_[first_block + i] = starts_with_zero_sector(record.subspan(i * journal_block_bytes));
  }
  if (auto* const direct = dynamic_cast<rt::direct_writes*>(file_.get())) {
    return direct->write_durably(header.position, record);
  }
  MOLDAU_TRY(file_->write_at(header.position, record));
  return file_->sync_data();
}

bool journal_lane::wants_release() const {
  if (size_bytes_ == 0 || has_unannounced_release() || head_.sequence == released_.sequence) return false;
  // A lane that has grown while it was wrapped can be full before half of it is used.
  return head_.total_bytes - released_.total_bytes >= size_bytes_ / 2 || room_bytes() < room_bytes_max();
}

void journal_lane::release(const cursor& end) {
  MOLDAU_ASSERT(released_.sequence <= end.sequence && end.sequence <= head_.sequence);
  released_ = end;
}

}  // namespace moldau::storage
