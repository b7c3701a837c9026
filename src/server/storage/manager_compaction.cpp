#include <algorithm>
#include <set>
#include <utility>

#include "server/storage/file_names.hpp"
#include "server/storage/log_manager.hpp"
#include "server/storage/manager_internal.hpp"

namespace moldau::storage {

// One log at a time, so that the offset maps together stay within their bound.

rt::task<void> log_manager::compact_all() {
  for (const auto& directory : directories_) {
    // Failures are handled for each log.
    [[maybe_unused]] const auto done =
        co_await unless_hung(directory->index, [this, &in = *directory]() -> rt::task<result<void>> {
          std::set<topic_id_partition> left_out = in.uncompactable;
          while (!stopping_ && !in.failed) {
            if (!co_await compact_dirtiest(in.index, left_out)) break;
          }
          co_return result<void>{};
        });
  }
}

rt::task<bool> log_manager::compact_dirtiest(std::size_t directory, std::set<topic_id_partition>& left_out) {
  directory_state& in = *directories_[directory];
  struct candidate {
    topic_id_partition key;
    topic_partition partition;
    unsigned core = 0;
    offset cleaned_to;
    log::compaction_need need;
  };
  std::optional<candidate> dirtiest;
  for (unsigned i = 0; i < cores_.size(); ++i) {
    std::vector<candidate> here;
    for (const auto& [key, one] : known_) {
      if (one.core != i || one.directory != directory || left_out.contains(key)) continue;
      // Each compaction would make the move start again.
      if (moves_.contains(key)) continue;
      const auto cleaned = in.checkpoints.cleaner_offsets.find(one.partition);
      here.push_back({.key = key,
                      .partition = one.partition,
                      .core = i,
                      .cleaned_to = cleaned == in.checkpoints.cleaner_offsets.end() ? offset(0) : cleaned->second});
    }
    std::ranges::sort(here, {}, &candidate::key);
    co_await world_.call_on(i, [&, i]() -> rt::task<void> {
      for (candidate& each : here) {
        log* const one = find(i, each.key);
        if (one == nullptr || !one->options().cleanup_compact || one->is_damaged()) continue;
        const auto need = co_await one->compaction_needed(each.cleaned_to);
        if (!need || !need->due) continue;
        if (dirtiest && dirtiest->need.dirty_ratio() >= need->dirty_ratio()) continue;
        each.need = *need;
        dirtiest = std::move(each);
      }
    });
  }
  if (!dirtiest) co_return false;
  const auto reached = co_await world_.call_on(dirtiest->core, [&]() -> rt::task<result<offset>> {
    log* const one = find(dirtiest->core, dirtiest->key);
    if (one == nullptr) co_return fail(errc::closed);
    auto done = co_await one->compact(dirtiest->need);
    if (!done && done.error().code == errc::corrupt_message) {
      // The log may have been deleted meanwhile.
      if (log* const still = find(dirtiest->core, dirtiest->key)) {
        still->report_damage(still->log_start(), done.error().message);
      }
    }
    co_return done;
  });
  if (!reached || *reached <= dirtiest->need.first_dirty) left_out.insert(dirtiest->key);
  if (!reached && reached.error().code == errc::closed) co_return true;
  if (!reached) {
    // Where there is no room, or a segment is damaged, the log is as it was. A disk that fails fails appends, too.
    const errc code = reached.error().code;
    if (code == errc::io_error) fail_directory(directory, reached.error());
    // There may be room, or a descriptor, the next time, and retention may have deleted a segment meanwhile. A damaged
    // log is skipped until it is repaired.
    if (code != errc::disk_full && code != errc::would_block && code != errc::not_found &&
        code != errc::corrupt_message) {
      in.uncompactable.insert(dirtiest->key);
    }
    world_.log().warn("{}-{} could not be compacted: {}", dirtiest->partition.topic,
                      dirtiest->partition.partition.value(), reached.error().message);
    co_return true;
  }
  const auto held = co_await in.checkpointing.lock();
  // It may have moved meanwhile, or its topic was deleted and made again.
  const auto known = known_.find(dirtiest->key);
  if (known == known_.end() || known->second.directory != directory) co_return true;
  directory_checkpoints now = in.checkpoints;
  now.cleaner_offsets[dirtiest->partition] = *reached;
  const auto written = co_await replace_checkpoints(in, std::move(now));
  if (!written) fail_directory(directory, written.error());
  co_return true;
}

}  // namespace moldau::storage
