#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <span>

#include "admin/cli/io/io_thread.hpp"
#include "moldau/client/share_consumer.hpp"

namespace moldau::cli {

/// Renews the locks of a share consumer's records while its thread is blocked, as it is by a full pipe.
class lock_renewer {
 public:
  /// `consumer` must outlive it.
  explicit lock_renewer(client::share_consumer& consumer)
      : consumer_(consumer), thread_([this] { renew_until_stopped(); }) {}
  lock_renewer(const lock_renewer&) = delete;
  lock_renewer& operator=(const lock_renewer&) = delete;
  ~lock_renewer();

  /// Calls `work`, and renews the records' locks whenever a third of their time has passed. No renewal follows its
  /// return, so the caller can then acknowledge the records.
  [[nodiscard]] result<void> hold_during(std::span<const client::share_record> records,
                                         const std::function<result<void>()>& work);

 private:
  void set_records(std::span<const client::share_record> records);
  void renew_until_stopped();

  client::share_consumer& consumer_;
  std::mutex guard_;
  std::condition_variable changed_;
  std::span<const client::share_record> records_;
  /// Rises with each change of `records_`.
  std::uint64_t version_ = 0;
  bool is_stopped_ = false;
  /// Last, because it uses the others.
  io::background thread_;
};

}  // namespace moldau::cli
