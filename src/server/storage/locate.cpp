#include "server/storage/locate.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <utility>

#include "server/storage/batch_walk.hpp"

namespace moldau::storage {

namespace {

/// Readers leave this part of the descriptors to writes: half of what connections leave to files.
constexpr std::size_t share_of_writes = 16;

constexpr std::int64_t shortage_told_every_ms = 60'000;
std::atomic<std::int64_t> shortage_told_ms = 0;

result<std::shared_ptr<rt::file>> opened(rt::file_system& files, file_slot& slot, const segment& in,
                                         std::string_view suffix, access how) {
  if (auto there = slot.get()) return there;
  if (how == access::resident) return fail(errc::would_block);
  return slot.open(files, in.path(suffix), rt::open_mode::write);
}

/// The entry, if it names a batch that is really there; otherwise the segment's start: a damaged index costs time, not
/// data.
result<offset_position> sound(rt::file& file, access how, const segment& in, const offset_position& entry,
                              std::uint64_t limit) {
  const offset_position start{.offset = in.base, .position = 0};
  if (entry.position == 0 || entry.position >= limit) return start;
  auto batch = read_batch_info(file, how, entry.position, limit);
  if (!batch) {
    if (batch.error().code == errc::corrupt_message) return start;
    return std::unexpected<error>(std::move(batch).error());
  }
  // An append of several batches is indexed by its first position and its last offset.
  return batch->has_value() && (*batch)->last <= entry.offset ? entry : start;
}

/// As `seek_batch`, for a segment that ends with a whole batch. One that seems to reach past the end has a damaged
/// length: to take that for the end would make readers skip the rest of the segment.
result<std::optional<batch_info>> seek_whole_batch(rt::file& file, access how, std::uint64_t position,
                                                   std::uint64_t end, offset at) {
  while (position < end) {
    MOLDAU_TRY_ASSIGN(const auto batch, read_batch_info(file, how, position, end));
    if (!batch) return fail(errc::corrupt_message, "a batch reaches past the end of its segment");
    if (batch->last >= at) return batch;
    position = batch->end();
  }
  return std::nullopt;
}

}  // namespace

result<offset_position> sealed_floor(rt::file_system& files, segment& in, access how, offset at, std::uint64_t limit) {
  auto found = opened(files, in.offset_file, in, names::offset_index, how);
  // An index that is deleted while the log is open is rebuilt at the next start.
  if (!found && found.error().code == errc::not_found) return offset_position{.offset = in.base, .position = 0};
  MOLDAU_TRY_ASSIGN(const auto index, std::move(found));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, index->size());
  MOLDAU_TRY_ASSIGN(const offset_position floor, floor_in_file(*index, how, size, in.base, at));
  MOLDAU_TRY_ASSIGN(const auto file, opened(files, in.log_file, in, names::log, how));
  return sound(*file, how, in, floor, limit);
}

result<std::optional<located_time>> sealed_time_floor(rt::file_system& files, segment& in, std::int64_t timestamp_ms,
                                                      std::uint64_t limit) {
  auto found = in.time_file.open(files, in.path(names::time_index), rt::open_mode::write);
  if (!found && found.error().code == errc::not_found) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const auto index, std::move(found));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, index->size());
  MOLDAU_TRY_ASSIGN(const time_position entry,
                    time_floor_in_file(*index, access::blocking, size, in.base, timestamp_ms));
  if (entry.timestamp_ms < 0) return located_time{.entry = entry};
  MOLDAU_TRY_ASSIGN(const offset_position floor, sealed_floor(files, in, access::blocking, entry.offset, limit));
  MOLDAU_TRY_ASSIGN(const auto file, opened(files, in.log_file, in, names::log, access::blocking));
  const auto batch = seek_batch(*file, access::blocking, floor.position, limit, entry.offset);
  if (!batch && batch.error().code != errc::corrupt_message) return std::unexpected<error>(batch.error());
  if (!batch || !*batch || (*batch)->base > entry.offset || (*batch)->max_timestamp_ms != entry.timestamp_ms) {
    return std::nullopt;
  }
  return located_time{.entry = entry, .position = (*batch)->position};
}

result<std::optional<located_range>> locate(rt::file_system& files, const locate_request& request, access how) {
  segment& in = *request.in;
  const bool sealed = !request.from_floor;
  if (how == access::blocking && (in.log_file.get() == nullptr || (sealed && in.offset_file.get() == nullptr))) {
    MOLDAU_TRY(check_descriptors(files.open_files()));
  }
  MOLDAU_TRY_ASSIGN(auto file, opened(files, in.log_file, in, names::log, how));
  const auto floor_of = [&](offset at, const std::optional<offset_position>& known) {
    return known ? sound(*file, how, in, *known, request.limit) : sealed_floor(files, in, how, at, request.limit);
  };
  offset_position floor{.offset = in.base, .position = 0};
  if (request.from > in.base) {
    MOLDAU_TRY_ASSIGN(floor, floor_of(request.from, request.from_floor));
  }
  MOLDAU_TRY_ASSIGN(const auto first, seek_whole_batch(*file, how, floor.position, request.limit, request.from));
  if (!first) return std::nullopt;
  // Otherwise a base offset that is too high would look like the end of what the reader may see.
  if (first->last >= request.segment_end) return fail(errc::corrupt_message, "a batch's offset is wrong");
  located_range out{.file = file, .position = first->position, .size = 0};
  if (first->last >= request.upper) return out;

  std::uint64_t end = request.limit;
  if (request.upper < request.segment_end) {
    MOLDAU_TRY_ASSIGN(const offset_position below, floor_of(request.upper - 1, request.upper_floor));
    const std::uint64_t from = std::max<std::uint64_t>(first->end(), below.position);
    if (from < first->position + request.max_bytes) {
      MOLDAU_TRY_ASSIGN(const auto beyond, seek_batch(*file, how, from, request.limit, request.upper));
      if (beyond) end = beyond->position;
    }
  }
  out.size = std::min(request.max_bytes, end - first->position);
  if (out.size < first->size) out.size = request.min_one_batch ? first->size : 0;
  return out;
}

result<void> check_descriptors(rt::file_system::open_file_count open, std::size_t wanted) {
  if (open.left >= open.max / share_of_writes + wanted) return {};
  return fail(errc::would_block,
              fmt::format("only {} of {} file descriptors (ulimit -n) are left, and they are kept for writes",
                          open.left, open.max));
}

error read_failure(rt::world& world, const error& why) {
  if (why.code == errc::would_block) {
    const std::int64_t now_ms = world.wall_ms();
    if (std::abs(now_ms - shortage_told_ms.load(std::memory_order_relaxed)) >= shortage_told_every_ms) {
      shortage_told_ms.store(now_ms, std::memory_order_relaxed);
      world.log().warn("older records can't be read for now: {}", why.message);
    }
  }
  return {.code = errc::kafka_storage_error, .message = why.message};
}

}  // namespace moldau::storage
