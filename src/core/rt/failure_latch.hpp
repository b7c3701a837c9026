#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <utility>

#include "moldau/core/result.hpp"

namespace moldau::rt {

/// Keeps the write errors of one open file, real or simulated. Thread safe.
///
/// Linux may report a lost write to only one call. So after a failed writeback, every read, write and sync fails. After
/// a failed sync, every sync does. A failed read loses nothing, and isn't kept.
class failure_latch {
 public:
  /// Whether a writeback has failed. Never blocks.
  [[nodiscard]] bool has_failed() const { return has_failed_.load(std::memory_order_acquire); }
  /// Call it before each read. Errors: `kafka_storage_error`, because `io_error` would mean an unreadable sector.
  [[nodiscard]] result<void> check_read() const {
    if (has_failed()) return fail(errc::kafka_storage_error, failure_->message);
    return {};
  }
  /// Call it before each write. Errors: `io_error`.
  [[nodiscard]] result<void> check() const {
    if (has_failed()) return std::unexpected<error>(*failure_);
    return {};
  }

  /// `call` starts a writeback and returns a `result<void>`. It doesn't wait for a running sync.
  template <typename Call>
  void run_writeback(Call call) {
    const std::lock_guard lock(writeback_mutex_);
    auto started = call();
    if (started || failure_) return;
    failure_ = error{errc::io_error, std::move(started).error().message};
    has_failed_.store(true, std::memory_order_release);
  }

  /// Syncs take turns, because only one of two concurrent ones would see an error.
  template <typename Call>
  [[nodiscard]] result<void> run_sync(Call call) {
    const std::lock_guard lock(sync_mutex_);
    MOLDAU_TRY(check());
    if (synced_) synced_ = call();
    if (!synced_) return synced_;
    // A concurrent writeback may have discarded pages that this sync was meant for.
    const std::lock_guard after_writeback(writeback_mutex_);
    return check();
  }

 private:
  std::mutex sync_mutex_;
  result<void> synced_;
  std::mutex writeback_mutex_;
  /// Constant once `has_failed_` is set.
  std::optional<error> failure_;
  std::atomic<bool> has_failed_ = false;
};

}  // namespace moldau::rt
