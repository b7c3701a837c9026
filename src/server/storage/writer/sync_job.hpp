#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log_options.hpp"

namespace moldau::storage {

class segment;

/// One sync of a log's segments. It is planned and finished on the core, and runs on a worker in between.
class sync_job {
 public:
  sync_job() = default;
  explicit sync_job(offset end) : end_(end) {}

  /// The offset below which the job makes the segments durable.
  [[nodiscard]] offset end() const { return end_; }
  [[nodiscard]] bool empty() const { return parts_.empty(); }

  /// Adds a segment's first `size_bytes`. They must be written before `run`.
  void cover(const std::shared_ptr<segment>& one, std::uint64_t size_bytes, const log_options& options);
  /// Starts the disk's writes without waiting for them. On a worker.
  void start_writeback() const;
  /// Blocks. Errors: `io_error`, `disk_full`.
  [[nodiscard]] result<void> run();
  /// Records in the segments that the covered bytes are synced, and empties the job. Call it after a successful `run`.
  void finish();

 private:
  struct part {
    std::shared_ptr<segment> of;
    /// The bytes that the job makes durable, and those that it then evicts from the page cache.
    std::uint64_t from = 0;
    std::uint64_t to = 0;
    std::uint64_t evict_from = 0;
    std::uint64_t evict_to = 0;
    /// `run` found the file closed, and so didn't sync it.
    bool was_closed = false;
  };

  std::vector<part> parts_;
  offset end_{0};
};

}  // namespace moldau::storage
