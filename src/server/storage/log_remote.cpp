// The log's side of tiered storage: it hands out finished segments, and restarts behind remote ones.
#include <algorithm>
#include <utility>

#include "server/storage/batch_walk.hpp"
#include "server/storage/log.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {
namespace {

/// False if the file is missing or damaged. Blocks.
result<bool> load_snapshot_at(rt::file_system& files, const std::string& directory, offset at, producer_state& into) {
  const std::string path = rt::join_path(directory, segment_file_name(at, names::snapshot));
  if (!files.exists(path)) return false;
  MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path));
  return into.load_snapshot(content, at, 0, std::numeric_limits<std::int64_t>::max()).has_value();
}

/// The producers at the segment's end: from their snapshot, or else from the one before and the batches. Blocks.
result<std::vector<std::byte>> producers_after(rt::file_system& files, const std::string& directory,
                                               const finished_segment& one) {
  producer_state producers;
  MOLDAU_TRY_ASSIGN(const bool is_saved, load_snapshot_at(files, directory, one.end, producers));
  if (is_saved) return producers.encode_snapshot();
  MOLDAU_TRY(load_snapshot_at(files, directory, one.base, producers));
  batch_walk walk(*one.file, 0, one.size_bytes);
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next_header());
    if (!batch) return producers.encode_snapshot();
    producers.update(*batch);
  }
}

}  // namespace

rt::task<result<std::optional<finished_segment>>> log::open_finished(offset from, offset end_max) {
  MOLDAU_CO_TRY(usable());
  const auto held = co_await changing_.lock();
  MOLDAU_CO_TRY(usable());
  const auto next = segments_.upper_bound(std::max(from, log_start_));
  if (next == segments_.end() || next->first > end_max) co_return std::nullopt;
  const std::shared_ptr<segment> in = std::prev(next)->second;
  if (in->indexes != nullptr) co_return std::nullopt;
  finished_segment out{.base = in->base,
                       .end = next->first,
                       .size_bytes = in->size,
                       .modified_ms = in->modified_ms,
                       .timestamp_min_ms = options_.timestamp_min_ms(in->modified_ms),
                       .aborted = in->aborted};
  const auto opened = co_await world_.offload([&]() -> result<void> {
    MOLDAU_TRY_ASSIGN(out.file, world_.files().open(in->path(names::log), rt::open_mode::read));
    MOLDAU_TRY_ASSIGN(out.producers, producers_after(world_.files(), directory_, out));
    return {};
  });
  report_read(opened, in->base);
  MOLDAU_CO_TRY(opened);
  co_return out;
}

rt::task<result<std::vector<segment_age>>> log::segment_ages() {
  MOLDAU_CO_TRY(co_await lock_and_load_times());
  std::vector<segment_age> out;
  for (auto it = first_live(); it != segments_.end(); ++it) {
    out.push_back({.base = it->first,
                   .end = std::next(it) == segments_.end() ? log_end_ : std::next(it)->first,
                   .size_bytes = it->second->size,
                   .newest_ms = it->second->newest_ms(options_)});
  }
  co_return out;
}

}  // namespace moldau::storage
