#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.hpp"
#include "storage/batch_walk.hpp"
#include "storage/folder_scan.hpp"
#include "storage/locate.hpp"
#include "storage/log.hpp"
#include "storage/log_recovery.hpp"
#include "storage/segment.hpp"

namespace moldau::storage {

namespace {

/// A tiered log's active segment that is beyond the local retention is rolled after such a time without appends.
constexpr std::int64_t idle_before_roll_ms_min = 1000;
constexpr std::int64_t idle_before_roll_ms_max = 60'000;

/// Checks the headers by which a cut at `end` is found, and which the log reads when it opens again. `segment_end` is
/// the offset behind the segment. Blocks. Errors: `corrupt_message` for damage.
result<void> check_headers_up_to(rt::file_system& files, segment& in, offset end, offset segment_end) {
  MOLDAU_TRY_ASSIGN(const auto file, in.log_file.open(files, in.path(names::log), rt::open_mode::write));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
  batch_walk walk(*file, 0, size);
  offset next = in.base;
  // One batch more: only that shows whether the offsets of the one before are too high.
  for (bool is_behind_cut = false; !is_behind_cut && walk.next_position() < size;) {
    is_behind_cut = next > end;
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next_header());
    if (!batch) return fail(errc::corrupt_message, "a batch reaches past the end of its segment");
    if (batch->base_offset() < next || batch->last_offset() >= segment_end) {
      return fail(errc::corrupt_message, "a batch's offset is wrong");
    }
    next = batch->next_offset();
  }
  return {};
}

/// Cuts a segment's files so that no batch reaches `end`. Its indexes are in their files. Blocks.
result<void> cut_segment(rt::file_system& files, segment& in, offset end) {
  MOLDAU_TRY_ASSIGN(const auto file, in.log_file.open(files, in.path(names::log), rt::open_mode::write));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
  // A segment that is emptied isn't read: it may be damaged.
  std::optional<batch_info> beyond = batch_info{.base = in.base, .last = in.base};
  if (end > in.base) {
    MOLDAU_TRY_ASSIGN(const offset_position floor, sealed_floor(files, in, access::blocking, end - 1, size));
    MOLDAU_TRY_ASSIGN(beyond, seek_batch(*file, access::blocking, floor.position, size, end));
  }
  if (!beyond) return {};
  MOLDAU_TRY(file->truncate(beyond->position));
  MOLDAU_TRY(file->sync_data());

  MOLDAU_TRY_ASSIGN(const auto offsets, read_index_file(files, in.path(names::offset_index), offset_index::entry_size));
  MOLDAU_TRY_ASSIGN(const auto times, read_index_file(files, in.path(names::time_index), time_index::entry_size));
  index_write kept;
  auto positions = offset_index::parse(offsets, in.base, beyond->position);
  positions.truncate(end - 1, beyond->position);
  kept.offsets = positions.encode();
  kept.times = time_index::parse(times, in.base, end).encode();
  const auto first_gone = std::ranges::lower_bound(in.aborted, beyond->base, {}, &aborted_entry::last_offset);
  kept.aborted_at = static_cast<std::uint64_t>(first_gone - in.aborted.begin()) * aborted_entry::size;
  return write_indexes(files, in, kept);
}

struct segment_times {
  time_position largest;
  /// The first batch's; nothing if there is none, or a damaged one.
  std::optional<std::int64_t> first_ms;
};

/// The timestamps of a segment whose indexes are in their files. A wrong byte in a time index could have retention
/// delete the segment before its time, so its last entry is compared with the batch that it names. An index that was
/// cut short has a valid last entry (KAFKA-20979): the later batches are read too, unless the summary agrees. Blocks.
result<segment_times> times_in(rt::file_system& files, segment& in, const base::logger& log) {
  MOLDAU_TRY_ASSIGN(const auto file, in.log_file.open(files, in.path(names::log), rt::open_mode::write));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
  segment_times out;
  const auto first = read_batch_info(*file, access::blocking, 0, size);
  if (first && *first) out.first_ms = (*first)->max_timestamp_ms;
  MOLDAU_TRY_ASSIGN(const auto told, sealed_time_floor(files, in, std::numeric_limits<std::int64_t>::max(), size));
  const bool has_entry = told && told->entry.timestamp_ms >= 0;
  time_position& found = out.largest;
  found = has_entry ? told->entry : time_position{.timestamp_ms = -1, .offset = in.base};
  if (has_entry && found.timestamp_ms == in.summarized_max_timestamp_ms) return out;
  const std::int64_t indexed_ms = found.timestamp_ms;
  batch_walk walk(*file, has_entry ? told->position : 0, size);
  while (true) {
    const auto batch = walk.next_header();
    if (!batch && batch.error().code != errc::corrupt_message) return std::unexpected<error>(batch.error());
    // Damage in the log itself is told to who reads it.
    if (!batch || !*batch) break;
    if ((*batch)->max_timestamp_ms() > found.timestamp_ms) {
      found = {(*batch)->max_timestamp_ms(), (*batch)->last_offset()};
    }
  }
  if (found.timestamp_ms > indexed_ms)
    log.warn("{} contradicts its log, from which the timestamps are read instead", in.path(names::time_index));
  return out;
}

/// Removes whole segments, each durably before the next lower one, so that a power cut leaves no gap. Blocks.
result<void> remove_from_the_top(rt::file_system& files, const std::vector<std::shared_ptr<segment>>& all,
                                 offset above) {
  for (auto one = all.rbegin(); one != all.rend() && (*one)->base > above; ++one) {
    MOLDAU_TRY(take_segment_away(files, (*one)->directory(), (*one)->base,
                                 [&](const std::string& path) { return files.remove(path); }));
  }
  return {};
}

/// Until they are needed again: who has thousands of segments needs the descriptors.
void close_files(segment& of) {
  of.log_file.close();
  of.offset_file.close();
  of.time_file.close();
}

result<void> remove_snapshots_above(rt::file_system& files, const std::string& directory, offset end) {
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(directory));
  std::vector<std::string> gone;
  for (const auto& entry : entries) {
    const auto at = parse_segment_file_name(entry.name, names::snapshot);
    if (at && *at > end) gone.push_back(rt::join_path(directory, entry.name));
  }
  return remove_files(files, gone);
}

}  // namespace

rt::task<result<void>> log::reload(offset log_start) {
  const log_open_options again{.directory = directory_,
                               .partition = partition_,
                               .topic_id = topic_id_,
                               .options = options_,
                               .clean_shutdown = true,
                               .log_start = log_start,
                               .checks_segments = checks_segments_,
                               .is_reload = true};
  const std::int64_t now_ms = world_.wall_ms();
  auto loaded =
      co_await world_.offload([&] { return load_log(world_.files(), again, storage_, now_ms, world_.log()); });
  if (!loaded) co_return std::unexpected<error>(fail_directory(loaded.error()));
  const bool has_lost_more = loaded->truncated_bytes > 0;
  adopt(*std::move(loaded));
  recovery_point_max_.reset();
  truncated_to_ = std::min(truncated_to_.value_or(log_end_), log_end_);
  if (damaged_near_ >= log_end_) damaged_near_.reset();
  if (has_lost_more) report_damage(log_end_, "records before the point of a truncation can't be read");
  // The checkpoint on disk may still say more than there is now: what is appended next must not hide below it.
  if (context_checkpoint_) MOLDAU_CO_TRY(co_await context_checkpoint_());
  co_return result<void>{};
}

rt::task<result<void>> log::truncate_to(offset end) {
  if (end >= log_end_) {
    MOLDAU_CO_TRY(usable());
    // No record goes, but an epoch without records may begin here. A follower that kept it would name it in its next
    // fetch, and be told to truncate for ever (KAFKA-10706).
    if (epochs_.truncate_from_end(end)) {
      epochs_dirty_ = true;
      sync_.mark_dirty(*this);
    }
    co_return result<void>{};
  }
  if (end < segments_.begin()->first) co_return co_await truncate_fully_and_start_at(end);
  co_return co_await cut_files(end, cut_at::batch);
}

rt::task<result<void>> log::cut_files(offset end, cut_at where) {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(co_await save_locked(index_sync::always));
  MOLDAU_CO_TRY(co_await leave_journal());
  MOLDAU_CO_TRY(usable());
  const auto all = segment_list();
  // Retention may have deleted segments while this waited.
  end = std::max(end, all.front()->base);
  const auto behind = std::ranges::upper_bound(all, end, {}, [](const auto& one) { return one->base; });
  segment& last = **std::prev(behind);
  if (where == cut_at::segment) end = last.base;
  if (end > last.base) {
    const offset segment_end = behind == all.end() ? log_end_ : (*behind)->base;
    const auto sound =
        co_await world_.offload([&] { return check_headers_up_to(world_.files(), last, end, segment_end); });
    if (!sound && sound.error().code != errc::corrupt_message) {
      co_return std::unexpected<error>(fail_directory(sound.error()));
    }
    if (!sound) {
      // Nothing is cut yet: the replica may still count as in sync, and must keep its committed records until then.
      report_damage(last.base, sound.error().message);
      co_return fail(errc::corrupt_message,
                     fmt::format("{} is damaged: {}", last.path(names::log), sound.error().message));
    }
  }
  const bool lowers_start = end < log_start_;
  // After a crash, a log that ends below its saved recovery point counts as incomplete and can't lead. So the point is
  // lowered first, to the segment's base, because the cut may fall inside a batch. A cut that discards damaged records,
  // or lowers the log's start, does leave the log incomplete if it is interrupted.
  if (where == cut_at::batch && !lowers_start && context_checkpoint_) {
    recovery_point_max_ = last.base;
    MOLDAU_CO_TRY(co_await context_checkpoint_());
    MOLDAU_CO_TRY(usable());
  }
  const auto done = co_await world_.offload([&]() -> result<void> {
    // First of all, or they would tell a later start of batches that are gone.
    if (lowers_start) MOLDAU_TRY(remove_files(world_.files(), {rt::join_path(directory_, names::summary)}));
    MOLDAU_TRY(remove_snapshots_above(world_.files(), directory_, end));
    MOLDAU_TRY(world_.files().sync_directory(directory_));
    MOLDAU_TRY(remove_from_the_top(world_.files(), all, end));
    return cut_segment(world_.files(), last, end);
  });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  co_return co_await reload(std::min(log_start_, end));
}

rt::task<result<void>> log::truncate_fully_and_start_at(offset start, std::vector<std::byte> producers) {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(co_await leave_journal());
  MOLDAU_CO_TRY(usable());
  rolled_.clear();
  unsynced_.clear();
  const auto all = segment_list();
  const auto done = co_await world_.offload([&]() -> result<void> {
    MOLDAU_TRY(remove_files(
        world_.files(), {rt::join_path(directory_, names::leader_epochs), rt::join_path(directory_, names::summary)}));
    MOLDAU_TRY(remove_from_the_top(world_.files(), all, no_offset));
    MOLDAU_TRY(remove_snapshots_above(world_.files(), directory_, no_offset));
    if (!producers.empty()) {
      // The snapshot comes first: after a crash, a segment at `start` must not be found without it.
      MOLDAU_TRY(world_.files().write_file_atomically(
          rt::join_path(directory_, segment_file_name(start, names::snapshot)), producers));
      segment first(directory_, start);
      MOLDAU_TRY(create_segment_files(world_.files(), first));
    }
    return world_.files().sync_directory(directory_);
  });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  // The reload raises it. Until then readers see the old records, which may never have been committed.
  high_watermark_ = std::min(high_watermark_, start);
  damaged_near_.reset();
  missing_from_.reset();
  co_return co_await reload(start);
}

rt::task<result<void>> log::delete_records(offset start) {
  MOLDAU_CO_TRY(usable());
  if (start > high_watermark_) {
    co_return fail(errc::offset_out_of_range,
                   fmt::format("can't delete records below {}: the high watermark of {} is {}", start.value(),
                               directory_, high_watermark_.value()));
  }
  if (start <= log_start_) co_return result<void>{};
  move_start(start);
  const auto held = co_await changing_.lock();
  co_return co_await delete_below_start();
}

void log::move_start(offset start) {
  if (start <= log_start_) return;
  MOLDAU_ASSERT(start <= log_end_);
  log_start_ = start;
  is_summary_outdated_ = true;
  missing_from_.reset();
  std::erase_if(gaps_, [&](const segment_gap& gap) { return gap.to <= start; });
  high_watermark_ = std::max(high_watermark_, log_start_);
  producers_.on_log_start(start);
  if (epochs_.truncate_from_start(start)) {
    epochs_dirty_ = true;
    sync_.mark_dirty(*this);
  }
  if (listener_ != nullptr) listener_->on_start_moved();
}

rt::task<result<void>> log::delete_below_start() {
  std::vector<std::shared_ptr<segment>> gone;
  for (auto it = segments_.begin(); std::next(it) != segments_.end(); ++it) {
    if (std::next(it)->first > log_start_) break;
    gone.push_back(it->second);
  }
  co_return co_await remove_segments(std::move(gone), "they lie below the log start");
}

rt::task<result<std::size_t>> log::apply_retention() {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(usable());
  const std::int64_t now_ms = world_.wall_ms();
  if (now_ms - producers_expired_ms_ >= storage_.producer_id_expiration_check_interval_ms) {
    producers_expired_ms_ = now_ms;
    producers_.expire(now_ms, storage_.producer_id_expiration_ms);
  }
  // Every segment was open once, to be written, and some have been read since. Kept open for as long as they are kept,
  // they would leave no descriptors to clients and to new topics after some weeks.
  for (const auto& one : segments_) {
    if (one.second->indexes == nullptr) close_files(*one.second);
  }
  std::size_t before = segments_.size();
  MOLDAU_CO_TRY(co_await delete_below_start());
  if (options_.cleanup_delete || options_.is_tiered) {
    MOLDAU_CO_TRY(co_await load_times());
    const bool is_tiered = options_.is_tiered;
    const std::int64_t bytes_max = is_tiered ? options_.local_retention_bytes : options_.retention_bytes;
    const std::int64_t age_max_ms = is_tiered ? options_.local_retention_ms : options_.retention_ms;
    const auto is_too_old = [&](const segment& one) {
      // A timestamp in the future must not keep uploaded segments on the disk.
      const std::int64_t newest_ms = is_tiered ? std::min(one.newest_ms(), one.modified_ms) : one.newest_ms();
      return age_max_ms >= 0 && now_ms - newest_ms > age_max_ms;
    };
    // Only a finished segment can be uploaded. One that is being written to isn't rolled: records with old timestamps
    // would get a segment at each check.
    const std::int64_t idle_ms = now_ms - active_->modified_ms;
    const bool is_idle_and_old =
        is_too_old(*active_) && idle_ms > std::clamp(age_max_ms, idle_before_roll_ms_min, idle_before_roll_ms_max);
    const bool is_idle_and_large =
        bytes_max >= 0 && std::cmp_greater(active_->size, bytes_max) && idle_ms > idle_before_roll_ms_max;
    if (is_tiered && (is_idle_and_old || is_idle_and_large)) {
      before += active_->size > 0 ? 1 : 0;
      roll();
    }
    // Oldest first, as long as one may go: a segment is kept once any of the next has to be.
    std::vector<std::shared_ptr<segment>> gone;
    auto excess = bytes_max < 0 ? std::int64_t{-1} : static_cast<std::int64_t>(size_bytes()) - bytes_max;
    const auto all = segment_list();
    std::string why;
    for (std::size_t i = 0; i < all.size(); ++i) {
      const segment& one = *all[i];
      const bool last = i + 1 == all.size();
      const offset upper = last ? log_end_ : all[i + 1]->base;
      if (high_watermark_ < upper || (last && one.size == 0) || (is_tiered && uploaded_end_ < upper)) break;
      const bool too_large = excess - static_cast<std::int64_t>(one.size) >= 0;
      const bool too_old = is_too_old(one);
      if (!too_large && !too_old) break;
      // Also where it went for its age: what is gone isn't too much.
      excess -= static_cast<std::int64_t>(one.size);
      why = too_old ? "retention.ms has passed" : "the log is larger than retention.bytes";
      if (is_tiered) why = "they are in the object store, and beyond the local retention";
      gone.push_back(all[i]);
    }
    if (!gone.empty()) {
      if (gone.size() == all.size()) {
        roll();
        ++before;
        MOLDAU_CO_TRY(co_await save_locked(index_sync::always));
      }
      // Leaves at least the active segment, which holds the log end.
      std::erase_if(gone, [&](const auto& one) { return one.get() == active_; });
      if (const auto first_kept = segments_.upper_bound(gone.back()->base); first_kept != segments_.end()) {
        move_start(first_kept->first);
      }
      MOLDAU_CO_TRY(co_await remove_segments(std::move(gone), std::move(why)));
    }
  }
  co_return before > segments_.size() ? before - segments_.size() : 0;
}

rt::task<result<void>> log::lock_and_load_times() {
  // A truncation removes files before it drops their segments, which would look like a failed disk.
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(usable());
  co_return co_await load_times();
}

rt::task<result<void>> log::load_times() {
  std::vector<std::shared_ptr<segment>> unknown;
  for (const auto& one : segments_) {
    // One that has its indexes in memory and no time is empty, and its files may not be there yet.
    if (!one.second->largest_time && one.second->indexes == nullptr) unknown.push_back(one.second);
  }
  std::vector<segment_times> found(unknown.size());
  if (unknown.empty()) co_return result<void>{};
  const auto done = co_await world_.offload([&]() -> result<void> {
    for (std::size_t i = 0; i < unknown.size(); ++i) {
      MOLDAU_TRY_ASSIGN(found[i], times_in(world_.files(), *unknown[i], world_.log()));
      close_files(*unknown[i]);
    }
    return {};
  });
  if (!done) {
    const bool all_there = std::ranges::all_of(unknown, [&](const auto& one) { return holds(segments_, one); });
    // A segment that was deleted or compacted meanwhile is no error of the disk.
    if (!all_there) co_return co_await load_times();
    // Nor is one that couldn't be opened for want of descriptors.
    if (done.error().code == errc::would_block) co_return std::unexpected<error>(read_failure(world_, done.error()));
    co_return std::unexpected<error>(fail_directory(done.error()));
  }
  for (std::size_t i = 0; i < unknown.size(); ++i) {
    if (!unknown[i]->largest_time) unknown[i]->largest_time = found[i].largest;
    if (!unknown[i]->first_timestamp_ms) unknown[i]->first_timestamp_ms = found[i].first_ms;
  }
  co_return result<void>{};
}

rt::task<result<void>> log::remove_segments(std::vector<std::shared_ptr<segment>> gone, std::string why) {
  if (gone.empty()) co_return result<void>{};
  // The snapshot at its end is all that will tell what producers wrote to them.
  while (!rolled_.empty() && rolled_.front()->base <= gone.back()->base) {
    MOLDAU_CO_TRY(co_await finish_oldest_rolled());
  }
  // Otherwise a start after a crash would take these segments for lost ones.
  co_await sync_.until([this] {
    // An epoch that has just begun waits for its first batch, unless it is asked for.
    if (epochs_dirty_) sync_.mark_dirty(*this);
    return !epochs_dirty_ && !writing_epochs_;
  });
  MOLDAU_CO_TRY(usable());
  // The name of the first segment that stays is all that says where the log begins and, if it is empty, where it ends:
  // its file has to be there before the others go.
  if (active_->size > 0) {
    MOLDAU_CO_TRY(co_await written_.wait(log_end_));
  } else {
    co_await sync_.idle(*this);
    MOLDAU_CO_TRY(usable());
  }
  for (const auto& one : gone) {
    MOLDAU_ASSERT(one.get() != active_ && one->base < log_start_);
    segments_.erase(one->base);
    std::erase(rolled_, one);
    std::erase(unsynced_, one);
  }
  world_.log().info("{} segments of {} up to offset {} are deleted: {}", gone.size(), directory_,
                    gone.back()->base.value(), why);
  std::vector<std::string> renamed;
  // Oldest first, each durably before the next, so that a power cut leaves no gap.
  const auto done = co_await world_.offload([&]() -> result<void> {
    for (const auto& one : gone) {
      MOLDAU_TRY(take_segment_away(world_.files(), directory_, one->base, [&](const std::string& path) {
        renamed.push_back(path + std::string(names::deleted));
        return world_.files().rename(path, renamed.back());
      }));
    }
    return {};
  });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  doomed_.push_back(
      {.paths = std::move(renamed), .due = world_.now() + std::chrono::milliseconds(options_.file_delete_delay_ms)});
  schedule_purge();
  co_return result<void>{};
}

void log::schedule_purge() {
  if (doomed_.empty() || purge_timer_ != nullptr || closed_) return;
  purge_timer_ = world_.post_at(doomed_.front().due, [this] {
    purge_timer_.reset();
    background_.spawn(purge_deleted());
  });
}

rt::task<void> log::purge_deleted() {
  while (!doomed_.empty() && doomed_.front().due <= world_.now()) {
    const std::vector<std::string> paths = std::move(doomed_.front().paths);
    doomed_.erase(doomed_.begin());
    // A job each, for large ones take their time: with many logs that delete much, writes find no worker otherwise.
    for (const std::string& path : paths) {
      // The next start, or who deletes the folder, does the rest.
      if (closed_) co_return;
      const auto done = co_await world_.offload([&] { return remove_files(world_.files(), {path}); });
      // It is out of use already; the next start tries again.
      if (!done) world_.log().warn("{}", done.error().message);
    }
  }
  schedule_purge();
}

}  // namespace moldau::storage
