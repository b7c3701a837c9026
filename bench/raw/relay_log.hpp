#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>

#include "moldau/core/bytes.hpp"

namespace moldau::bench {

/// A relay node's only file. The bytes of all partitions are collected in a buffer, and become durable with one
/// direct, synchronous write to preallocated space. It has no index, and nothing reads it.
class relay_log {
 public:
  explicit relay_log(const std::string& path);
  relay_log(const relay_log&) = delete;
  relay_log& operator=(const relay_log&) = delete;
  ~relay_log();

  /// Free space in the buffer, never empty. Call `commit` with the number of bytes that were put there.
  [[nodiscard]] mutable_bytes prepare();
  void commit(std::size_t size) { buffered_ += size; }
  void append(bytes_view bytes);
  void sync();

  /// Without padding. Any thread may call this.
  [[nodiscard]] std::uint64_t synced_bytes() const { return synced_bytes_; }

 private:
  int fd_;
  std::unique_ptr<std::byte, decltype(&std::free)> buffer_;
  std::size_t buffered_ = 0;
  std::size_t end_ = 0;
  std::size_t allocated_ = 0;
  std::atomic<std::uint64_t> synced_bytes_ = 0;
};

}  // namespace moldau::bench
