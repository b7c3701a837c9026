#include "storage/shared_sync.hpp"

#include "storage/bulk_sync.hpp"

namespace moldau::storage {
namespace {

/// The call also waits for other programs' files. With more unwritten data, it could delay acknowledgements.
constexpr std::uint64_t shared_sync_unwritten_bytes_max = 128U << 20U;

}  // namespace

const bulk_sync* shared_sync::sync(const base::logger& log) {
  const std::uint64_t begun_before = begun_.load();
  const std::lock_guard lock(mutex_);
  const bulk_sync* const calls = calls_.load();
  // A call that has begun since this one arrived covers the caller's writes too.
  if (calls == nullptr || begun_.load() != begun_before) return calls;
  if (calls->unwritten_bytes() > shared_sync_unwritten_bytes_max) return nullptr;
  ++begun_;
  const auto synced = calls->sync();
  if (synced) return calls;
  // The error may concern another program's file. A segment's own sync reports its failed writes again.
  log.warn("a sync of the whole file system failed ({}): each log syncs its own files from now on",
           synced.error().message);
  calls_.store(nullptr);
  return nullptr;
}

}  // namespace moldau::storage
