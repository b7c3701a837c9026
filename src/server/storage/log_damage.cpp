// Damage that is found while a log is open: how it is detected, and how the damaged part is discarded.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "server/storage/batch_walk.hpp"
#include "server/storage/log.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/unreadable_logs.hpp"

namespace moldau::storage {
namespace {

/// Consumers that happen to read the same offsets cost at most one extra read in this time.
constexpr auto between_verifications = std::chrono::seconds(1);

/// Checks the whole batches of a range that a reader was given; the last one may be cut short. Blocks.
result<void> verify_range(const rt::file_range& range) {
  batch_walk walk(*range.source, range.position, range.position + range.size_bytes);
  offset next{0};
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next());
    if (!batch) return {};
    if (!batch->is_crc_ok()) return fail(errc::corrupt_message, "a batch's checksum is wrong");
    if (batch->base_offset() < next) return fail(errc::corrupt_message, "a batch's offset is wrong");
    next = batch->next_offset();
  }
}

}  // namespace

void log::report_damage(offset near, std::string_view why) {
  if (closed_ || (damaged_near_ && *damaged_near_ <= near)) return;
  damaged_near_ = near;
  world_.log().error("{} is damaged at or after offset {}: {}", directory_, near.value(), why);
  if (listener_ != nullptr) listener_->on_damaged();
}

void log::report_unreadable(offset near, const error& why) {
  if (unreadable_ == nullptr || sync_.failed()) return sync_.fail(why);
  const std::size_t logs = unreadable_->add(directory_, world_.now());
  if (logs > unreadable_logs::count_max) {
    return sync_.fail(
        {why.code, fmt::format("{}. Reads of {} partitions have failed on this disk", why.message, logs)});
  }
  if (logs > 0) {
    world_.log().error(
        "{}. Check the disk. Another replica repairs this one. If there is none, restore the file from a backup, or "
        "move consumers past it with 'moldau group reset'",
        why.message);
  }
  report_damage(near, why.message);
}

void log::verify_if_repeated(offset from, std::uint32_t max_bytes) {
  if (std::ranges::find(recent_reads_, from) == recent_reads_.end()) {
    std::shift_right(recent_reads_.begin(), recent_reads_.end(), 1);
    recent_reads_.front() = from;
    return;
  }
  if (closed_ || damaged_near_ || world_.now() < next_verification_) return;
  next_verification_ = world_.now() + between_verifications;
  background_.spawn(verify(from, max_bytes));
}

rt::task<void> log::verify(offset from, std::uint32_t max_bytes) {
  // A truncation at the same time would look like damage.
  const auto held = co_await changing_.lock();
  const auto found =
      co_await read({.from = from, .max_bytes = max_bytes, .upper_bound = written_end(), .may_hold_memory = false});
  result<void> checked;
  if (!found) {
    checked = std::unexpected<error>(found.error());
  } else if (!found->chunks.empty()) {
    checked = co_await world_.offload([&] { return verify_range(std::get<rt::file_range>(found->chunks.front())); });
  }
  report_read(checked, from);
  if (!checked && checked.error().code == errc::corrupt_message) report_damage(from, checked.error().message);
}

void log::mark_intact() {
  if (closed_ || integrity_ == log_integrity::intact) return;
  integrity_ = log_integrity::intact;
  // A failure has failed the directory. Until the note is gone, a crash only makes the replica look worse than it is.
  background_.spawn([](log& self) -> rt::task<void> { static_cast<void>(co_await self.save_integrity()); }(*this));
}

rt::task<result<void>> log::save_intact() {
  integrity_ = log_integrity::intact;
  return save_integrity();
}

rt::task<result<void>> log::save_integrity() {
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(usable());
  const auto done =
      co_await world_.offload([&, state = integrity_] { return write_integrity(world_.files(), directory_, state); });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  co_return result<void>{};
}

rt::task<result<void>> log::save_inventory(std::span<const std::shared_ptr<segment>> leaving) {
  if (!checks_segments_) co_return result<void>{};
  std::vector<offset> bases;
  for (const auto& [base, one] : segments_) {
    if (one->indexes == nullptr && std::ranges::find(leaving, one) == leaving.end()) bases.push_back(base);
  }
  for (const segment_gap& gap : gaps_) bases.insert(bases.end(), gap.bases.begin(), gap.bases.end());
  std::ranges::sort(bases);
  const auto done = co_await world_.offload([&] { return write_inventory(world_.files(), directory_, bases); });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  if (!*done) world_.log().warn("the disk is full: deleted segments of {} may go unnoticed", directory_);
  co_return result<void>{};
}

rt::task<result<void>> log::discard_all(offset start) {
  integrity_ = log_integrity::incomplete;
  MOLDAU_CO_TRY(co_await save_integrity());
  co_return co_await truncate_fully_and_start_at(start);
}

rt::task<result<void>> log::discard_damaged() {
  if (!is_damaged()) co_return result<void>{};
  integrity_ = log_integrity::incomplete;
  MOLDAU_CO_TRY(co_await save_integrity());
  if (missing_from_) co_return co_await truncate_fully_and_start_at(*missing_from_);
  if (!gaps_.empty()) {
    // The leader may have dropped the tombstones for keys in the older segments of a compacted log.
    const offset before_gap = options_.cleanup_compact ? first_segment_base() : gaps_.front().bases.front() - 1;
    damaged_near_ = std::min(damaged_near_.value_or(before_gap), before_gap);
  }
  if (!damaged_near_) co_return result<void>{};
  // Batch boundaries in a damaged segment can't be trusted, so the whole segment goes.
  co_return co_await cut_files(*std::exchange(damaged_near_, std::nullopt), segment_set::cut_at::segment);
}

}  // namespace moldau::storage
