#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "base/log.hpp"

namespace moldau::storage {

class bulk_sync;

/// Syncs a log directory's whole file system for the bulk rounds of all cores. Cores that wait together share a call.
/// Thread safe.
class shared_sync {
 public:
  /// Call it before any round, and only if the file system's sync is reliable. `calls` outlives the rounds.
  void enable(const bulk_sync& calls) { calls_.store(&calls, std::memory_order_release); }
  [[nodiscard]] bool is_enabled() const { return calls_.load(std::memory_order_acquire) != nullptr; }

  /// Makes all earlier writes durable, and returns the calls that adopt each file. Null means that the caller has to
  /// sync file by file. Blocks.
  [[nodiscard]] const bulk_sync* sync(const base::logger& log);

 private:
  std::atomic<const bulk_sync*> calls_ = nullptr;
  /// The number of calls that have begun. It changes under `mutex_`, which is held during a call.
  std::atomic<std::uint64_t> begun_ = 0;
  std::mutex mutex_;
};

}  // namespace moldau::storage
