// Damage that is found while a log is open: how it is detected, and how the damaged part is discarded.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>
#include <variant>

#include "server/storage/log.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/sound_prefix.hpp"
#include "server/storage/unreadable_logs.hpp"

namespace moldau::storage {
namespace {

/// A log verifies this much a second in the background, and saves up unused time.
constexpr std::uint64_t verified_bytes_per_second = 1U << 20U;
constexpr auto verification_savings_max = std::chrono::seconds(16);
/// A small range counts as this much, for its job on a worker.
constexpr std::uint64_t verification_bytes_min = 256U << 10U;

}  // namespace

void log::report_damage(offset near, std::string_view why) {
  if (closed_ || (damaged_near_ && *damaged_near_ <= near)) return;
  damaged_near_ = near;
  for (const auto& [base, one] : segments_) one->verified_to = 0;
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

void log::verify_if_repeated(offset from, std::uint64_t size_bytes) {
  if (from > furthest_read_) {
    furthest_read_ = from;
    return;
  }
  const rt::time_point now = world_.now();
  if (closed_ || damaged_near_ || now < next_verification_) return;
  const auto cost_ms = std::max(size_bytes, verification_bytes_min) * 1000 / verified_bytes_per_second;
  next_verification_ = std::max<rt::time_point>(next_verification_, now - verification_savings_max) +
                       std::chrono::milliseconds(static_cast<std::int64_t>(cost_ms));
  background_.spawn(verify(from, static_cast<std::uint32_t>(size_bytes)));
}

rt::task<void> log::verify(offset from, std::uint32_t max_bytes) {
  // A truncation at the same time would look like damage.
  const auto held = co_await changing_.lock();
  const auto found =
      co_await read({.from = from, .max_bytes = max_bytes, .upper_bound = written_end(), .may_hold_memory = false});
  result<checked_range> checked;
  if (!found) {
    checked = std::unexpected<error>(found.error());
  } else if (!found->chunks.empty()) {
    const auto& range = std::get<rt::file_range>(found->chunks.front());
    const offset end = log_end_;
    checked =
        co_await world_.offload([&] { return check_batches_in(range, from, end, range.position + range.size_bytes); });
  }
  report_read(checked, from);
  if (checked && !checked->fault.empty()) report_damage(from, checked->fault);
  if (!checked && checked.error().code == errc::corrupt_message) report_damage(from, checked.error().message);
}

void log::mark_intact() {
  if (closed_ || integrity_ == log_integrity::intact) return;
  integrity_ = log_integrity::intact;
  // A failure has failed the directory. Until the note is gone, a crash only makes the replica look worse than it is.
  background_.spawn([](log& self) -> rt::task<void> {
    if (!self.set_aside_.empty()) {
      const auto held = co_await self.changing_.lock();
      if (self.integrity_ == log_integrity::intact) co_await self.abandon_set_aside();
    }
    static_cast<void>(co_await self.save_integrity());
  }(*this));
}

rt::task<result<void>> log::save_intact() {
  integrity_ = log_integrity::intact;
  if (!set_aside_.empty()) {
    const auto held = co_await changing_.lock();
    co_await remove_set_aside(offset(std::numeric_limits<std::int64_t>::max()));
  }
  co_return co_await save_integrity();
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
  const bool is_repair = !set_aside_.empty();
  co_return co_await remove_all(start, {}, is_repair);
}

rt::task<result<void>> log::discard_damaged() {
  if (!is_damaged()) co_return result<void>{};
  integrity_ = log_integrity::incomplete;
  MOLDAU_CO_TRY(co_await save_integrity());
  if (missing_from_) co_return co_await remove_all(*missing_from_, {}, true);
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
