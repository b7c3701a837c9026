#include "server/storage/writer/sync_job.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/rt/cache_hints.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {
namespace {

/// A multiple of the largest folio, since only whole ones are evicted.
constexpr std::uint64_t eviction_step_bytes = 2U << 20U;

/// A follower's copy that nobody reads leaves the page cache, apart from its last steps, which consumers ask for after
/// a failover. That keeps the cache for the leaders' logs, and reused pages cost less than fresh ones.
void plan_eviction(segment& of, const log_options& options) {
  // The cleaner and the coordinators read compacted logs from their start.
  if (!of.is_fetched || of.has_readers || options.cleanup_compact || of.synced < eviction_step_bytes) return;
  of.evicted = std::max(of.evicted, (of.synced / eviction_step_bytes - 1) * eviction_step_bytes);
}

}  // namespace

void sync_job::cover(const std::shared_ptr<segment>& one, std::uint64_t size_bytes, const log_options& options) {
  if (const auto known = std::ranges::find(parts_, one, &part::of); known != parts_.end()) {
    known->to = size_bytes;
    return;
  }
  const std::uint64_t evict_from = one->evicted;
  plan_eviction(*one, options);
  parts_.push_back(
      {.of = one, .from = one->synced, .to = size_bytes, .evict_from = evict_from, .evict_to = one->evicted});
}

void sync_job::start_writeback() const {
  for (const part& one : parts_) {
    const auto file = one.of->log_file.get();
    if (auto* const hints = dynamic_cast<rt::cache_hints*>(file.get())) {
      hints->start_writeback(one.from, one.to - one.from);
    }
  }
}

result<void> sync_job::run() {
  for (part& one : parts_) {
    const auto file = one.of->log_file.get();
    one.was_closed = file == nullptr;
    if (one.was_closed) continue;
    MOLDAU_TRY(file->sync_data());
    if (one.evict_to == one.evict_from) continue;
    if (auto* const hints = dynamic_cast<rt::cache_hints*>(file.get())) {
      hints->evict(one.evict_from, one.evict_to - one.evict_from);
    }
  }
  return {};
}

void sync_job::finish() {
  for (const part& one : parts_) {
    // A sync covers only bytes that were written before it.
    MOLDAU_ASSERT(one.to <= one.of->written);
    // A segment's file is closed only after another sync has covered all of it.
    MOLDAU_ASSERT(!one.was_closed || one.to <= one.of->synced || one.of->is_synced_by_roll);
    one.of->synced = std::max(one.of->synced, one.to);
  }
  parts_.clear();
}

}  // namespace moldau::storage
