#include "server/storage/recovery/header_scan.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <ranges>
#include <utility>

#include "core/wire/record_batch.hpp"
#include "server/storage/batch_walk.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/locate.hpp"

namespace moldau::storage {
namespace {

/// Calls `visit` for the batches from the last index entry at or below `from` on, as long as it returns true.
result<void> visit_headers(rt::file_system& files, segment& in, offset from,
                           const std::function<bool(const wire::batch_view&)>& visit) {
  std::uint64_t position = 0;
  if (from > in.base) {
    MOLDAU_TRY_ASSIGN(const offset_position floor, sealed_floor(files, in, access::blocking, from, in.size));
    position = floor.position;
    in.offset_file.close();
    in.log_file.close();
  }
  MOLDAU_TRY_ASSIGN(const auto file, files.open(in.path(names::log), rt::open_mode::read));
  batch_walk walk(*file, position, in.size);
  while (true) {
    auto batch = walk.next_header();
    if (!batch && batch.error().code != errc::corrupt_message) return std::unexpected<error>(std::move(batch).error());
    if (!batch || !*batch || !visit(**batch)) return {};
  }
}

result<std::optional<leader_epoch>> find_first_epoch(rt::file_system& files, segment& in) {
  std::optional<leader_epoch> out;
  MOLDAU_TRY(visit_headers(files, in, in.base, [&](const wire::batch_view& batch) {
    out = batch.leader_epoch();
    return false;
  }));
  return out;
}

}  // namespace

result<std::optional<batch_epoch>> find_last_epoch(rt::file_system& files, segment_span segments) {
  std::optional<batch_epoch> out;
  for (const auto& one : std::views::reverse(segments)) {
    if (one->size == 0) continue;
    const offset farthest = one->base + std::numeric_limits<std::int32_t>::max();
    MOLDAU_TRY(visit_headers(files, *one, farthest, [&](const wire::batch_view& batch) {
      out = {.epoch = batch.leader_epoch(), .last = batch.last_offset()};
      return true;
    }));
    if (out) break;
  }
  return out;
}

result<epoch_cache> read_epochs_from_batches(rt::file_system& files, segment_span segments) {
  epoch_cache out;
  for (std::size_t i = 0; i < segments.size(); ++i) {
    std::optional<leader_epoch> next;
    if (i + 1 < segments.size()) {
      MOLDAU_TRY_ASSIGN(next, find_first_epoch(files, *segments[i + 1]));
    }
    MOLDAU_TRY(visit_headers(files, *segments[i], segments[i]->base, [&](const wire::batch_view& batch) {
      out.assign(batch.leader_epoch(), batch.base_offset());
      return batch.leader_epoch() != next;
    }));
  }
  return out;
}

result<bool> lacks_batches_from(rt::file_system& files, segment_span segments, offset from) {
  bool lacks = false;
  for (std::size_t i = 0; i < segments.size() && !lacks; ++i) {
    if (i + 1 < segments.size() && segments[i + 1]->base <= from) continue;
    if (segments[i]->base > from) return true;
    MOLDAU_TRY(visit_headers(files, *segments[i], from, [&](const wire::batch_view& batch) {
      if (batch.last_offset() < from) return true;
      lacks = batch.base_offset() > from || (batch.is_control() && batch.header().record_count == 0);
      from = batch.next_offset();
      return !lacks;
    }));
  }
  return lacks;
}

}  // namespace moldau::storage
