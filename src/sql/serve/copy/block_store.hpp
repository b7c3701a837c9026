#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::serve {

/// Keeps the rows of all copies: in memory up to a budget, and beyond it in mapped files. The files have no name, so
/// they go with the process. Any thread may call it. It must outlive its blocks.
class block_store {
 public:
  /// The bytes last as long as the pointer.
  using block = std::shared_ptr<const char[]>;

  block_store(std::int64_t memory_bytes_max, std::string folder)
      : memory_bytes_max_(memory_bytes_max), folder_(std::move(folder)) {}

  /// Errors: `io_error`, with the remedy.
  [[nodiscard]] result<block> store(std::string_view bytes);
  /// Counts memory that can't go to disk, such as an index. A negative size releases it.
  void charge(std::int64_t size_bytes) { memory_bytes_ += size_bytes; }
  /// Whether a cache may take this much. A quarter of the budget stays free for new rows.
  [[nodiscard]] bool can_spare(std::int64_t size_bytes) const {
    return memory_bytes_ + size_bytes <= memory_bytes_max_ / 4 * 3;
  }

  [[nodiscard]] std::int64_t memory_bytes() const { return memory_bytes_; }
  [[nodiscard]] std::int64_t disk_bytes() const { return disk_bytes_; }

 private:
  struct mapped_file;

  [[nodiscard]] result<block> store_on_disk(std::string_view bytes);

  const std::int64_t memory_bytes_max_;
  const std::string folder_;
  std::atomic<std::int64_t> memory_bytes_ = 0;
  std::atomic<std::int64_t> disk_bytes_ = 0;
  std::mutex mutex_;
  std::shared_ptr<mapped_file> file_;
};

}  // namespace moldau::serve
