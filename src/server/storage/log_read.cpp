#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "server/storage/batch_walk.hpp"
#include "server/storage/disk_scheduler.hpp"
#include "server/storage/locate.hpp"
#include "server/storage/log.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/sound_prefix.hpp"

namespace moldau::storage {
namespace {

constexpr std::uint64_t probe_piece_bytes = 256U << 10U;

/// Finds the range, and brings it into the page cache. Blocks.
result<std::optional<located_range>> locate_and_load(rt::file_system& files, const locate_request& request) {
  MOLDAU_TRY_ASSIGN(auto range, locate(files, request, access::blocking));
  if (!range || range->size == 0) return range;
  range->file->make_resident(range->position, range->size);
  if (range->file->is_resident(range->position, range->size)) return range;
  // That call reports no error, and a socket that met it could only close its connection.
  std::vector<std::byte> piece(std::min(range->size, probe_piece_bytes));
  for (std::uint64_t done = 0; done < range->size; done += piece.size()) {
    piece.resize(std::min(range->size - done, probe_piece_bytes));
    MOLDAU_TRY(range->file->read_at(range->position + done, piece));
  }
  return range;
}

struct loaded_range {
  std::optional<located_range> range;
  /// Whether a page of the segment was missing from the page cache.
  bool was_evicted = false;
  bool is_verified = false;
  /// Not empty if the range has been cut before a damaged batch.
  std::string_view fault;
  /// A verified range begins above the offset that was asked for.
  bool follows_gap = false;
};

/// The whole segment counts, because the kernel reads ahead of every read. Blocks.
result<bool> has_evicted_pages(rt::file_system& files, const locate_request& request) {
  segment& in = *request.in;
  if (in.log_file.get() == nullptr) MOLDAU_TRY(check_descriptors(files.open_files()));
  MOLDAU_TRY_ASSIGN(const auto file, in.log_file.open(files, in.path(names::log), rt::open_mode::write));
  return !file->is_resident(0, request.limit);
}

/// Loads the range. If it `verifies`, it does so unless the range begins at or above `suspect_end` in a segment that
/// is wholly in the page cache. Blocks.
result<loaded_range> load_and_verify(rt::file_system& files, const locate_request& request, bool verifies,
                                     std::uint64_t suspect_end) {
  loaded_range out;
  if (suspect_end < request.limit) {
    MOLDAU_TRY_ASSIGN(out.was_evicted, has_evicted_pages(files, request));
  }
  MOLDAU_TRY_ASSIGN(out.range, locate_and_load(files, request));
  out.is_verified = verifies && out.range && (out.was_evicted || out.range->position < suspect_end);
  if (!out.is_verified) return out;
  const rt::file_range range{out.range->file, out.range->position, out.range->size};
  MOLDAU_TRY_ASSIGN(const checked_range checked,
                    check_batches_in(range, request.from, request.segment_end, request.limit));
  if (checked.sound_bytes == 0 && !checked.fault.empty())
    return fail(errc::corrupt_message, std::string(checked.fault));
  out.range->size = checked.sound_bytes;
  out.fault = checked.fault;
  MOLDAU_TRY_ASSIGN(const auto first, read_batch_info(*range.source, access::blocking, range.position, request.limit));
  out.follows_gap = first && first->base > request.from;
  return out;
}

void note_loaded(segment& in, const loaded_range& loaded, std::uint64_t limit) {
  if (loaded.was_evicted) in.reloaded = std::max(in.reloaded, limit);
  const bool is_verified = loaded.is_verified && loaded.range;
  in.verified_from = is_verified ? loaded.range->position : 0;
  in.verified_to = is_verified ? loaded.range->position + loaded.range->size : 0;
}

}  // namespace

std::uint64_t log::suspect_end(const segment& in) const {
  return damaged_near_ ? in.size : std::max(in.reloaded, in.evicted);
}

result<void> log::check_range(offset from) const {
  MOLDAU_TRY(usable());
  if (from >= log_start_ && from <= log_end_) return {};
  return fail(errc::offset_out_of_range, fmt::format("offset {} was requested, but {} has the offsets {} to {}",
                                                     from.value(), directory_, log_start_.value(), log_end_.value()));
}

result<read_result> log::read_tail(const read_options& options, const tail_cache::entry& first) {
  read_result out;
  const auto& entries = tail_.entries();
  for (std::size_t i = tail_.index_of(&first); i < entries.size(); ++i) {
    const tail_cache::entry& batch = entries[i];
    if (batch.last >= options.upper_bound) break;
    const bool must = out.chunks.empty() && options.min_one_batch;
    if (out.size_bytes + batch.bytes.size() > options.max_bytes && !must) break;
    out.size_bytes += batch.bytes.size();
    out.chunks.emplace_back(batch.bytes);
  }
  return out;
}

locate_request log::prepare(const read_options& options, const std::shared_ptr<segment>& from) const {
  const auto next = segments_.upper_bound(from->base);
  locate_request request{.in = from,
                         .limit = from->written,
                         .from = options.from,
                         .upper = options.upper_bound,
                         .segment_end = next == segments_.end() ? log_end_ : next->first,
                         .max_bytes = options.max_bytes,
                         .min_one_batch = options.min_one_batch,
                         .from_floor = std::nullopt,
                         .upper_floor = std::nullopt};
  if (from->indexes != nullptr) {
    request.from_floor = from->indexes->offsets.floor(options.from);
    request.upper_floor = from->indexes->offsets.floor(options.upper_bound - 1);
  }
  return request;
}

result<read_result> log::try_read(const read_options& asked) {
  MOLDAU_TRY(check_range(asked.from));
  segments_.active().has_readers = true;
  read_options options = asked;
  options.upper_bound = std::min(options.upper_bound, log_end_);
  if (options.from >= options.upper_bound) return read_result{};
  if (options.may_hold_memory) {
    if (const auto* first = tail_.find(options.from)) return read_tail(options, *first);
  }
  for (auto it = segments_.floor(options.from); it != segments_.end(); ++it) {
    MOLDAU_TRY_ASSIGN(auto found, locate(world_.files(), prepare(options, it->second), access::resident));
    // What is queued, but neither in the file yet nor in the cache any more, has to be waited for.
    if (!found && it->second->written < it->second->size) return fail(errc::would_block);
    if (!found) continue;
    read_result out;
    if (found->size == 0) return out;
    if (!found->file->is_resident(found->position, found->size)) return fail(errc::would_block);
    const segment& in = *it->second;
    const bool is_verified = found->position >= in.verified_from && found->position + found->size <= in.verified_to;
    if (options.verifies && found->position < suspect_end(in) && !is_verified) return fail(errc::would_block);
    out.size_bytes = found->size;
    out.chunks.emplace_back(rt::file_range{std::move(found->file), found->position, found->size});
    return out;
  }
  return read_result{};
}

rt::task<result<read_result>> log::read(read_options asked) {
  std::optional<cold_read_limit::place> place;
  while (true) {
    auto at_once = try_read(asked);
    if (at_once || at_once.error().code != errc::would_block) co_return at_once;
    read_options options = asked;
    options.upper_bound = std::min(options.upper_bound, log_end_);
    const std::shared_ptr<segment> in = segments_.floor(options.from)->second;
    if (in->written < in->size && writer_.written_end() <= options.from) {
      MOLDAU_CO_TRY(co_await writer_.await_written(options.from + 1));
      continue;
    }
    if (scheduler_ != nullptr && !place) {
      place.emplace(co_await scheduler_->take_worker(world_));
      // The log may have changed meanwhile, or another reader brought in the same.
      continue;
    }
    const locate_request request = prepare(options, in);
    const rt::time_point begun = world_.now();
    const std::uint64_t suspect = suspect_end(*in);
    auto found =
        co_await world_.offload([&] { return load_and_verify(world_.files(), request, asked.verifies, suspect); });
    report_read(found, options.from);
    if (scheduler_ != nullptr && asked.is_background) scheduler_->note_job(begun, world_.now());
    // The segment was deleted or compacted meanwhile, so its name may have led to no file, or to the compacted one.
    if (!holds(segments_, in)) continue;
    if (!found) {
      MOLDAU_CO_TRY(usable());
      // Damage is the same error whether the file was in the page cache or not.
      if (found.error().code == errc::corrupt_message) {
        if (asked.verifies) report_damage(options.from, found.error().message);
        co_return std::unexpected<error>(found.error());
      }
      if (found.error().code == errc::io_error) co_return fail(errc::corrupt_message, found.error().message);
      co_return std::unexpected<error>(read_failure(world_, found.error()));
    }
    if (!found->fault.empty()) report_damage(options.from, found->fault);
    // The search has passed a batch whose base offset is too low.
    if (found->follows_gap && damaged_near_ && !options_.cleanup_compact) {
      co_return fail(errc::corrupt_message, "a batch's offset is wrong");
    }
    note_loaded(*in, *found, request.limit);
    read_result out;
    if (auto& range = found->range) {
      out.size_bytes = range->size;
      if (out.size_bytes > 0)
        out.chunks.emplace_back(rt::file_range{std::move(range->file), range->position, range->size});
      co_return out;
    }
    if (request.segment_end >= options.upper_bound) co_return out;
    asked.from = request.segment_end;
  }
}

}  // namespace moldau::storage
