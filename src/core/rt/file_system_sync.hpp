#pragma once

#include <cstddef>
#include <string>

#include "moldau/core/result.hpp"

namespace moldau::rt {

/// Optional calls of a `file` that sync the whole file system that holds it. They may block.
class file_system_sync {
 public:
  /// Whether `sync_file_system` is reliable here, and likely to be faster than syncing that many folders file by file.
  [[nodiscard]] virtual bool is_file_system_sync_useful(std::size_t folder_count) = 0;
  /// Whether `sync_file_system` covers that path. False if it doesn't exist.
  [[nodiscard]] virtual bool shares_file_system(const std::string& path) = 0;
  /// Makes all earlier changes of bytes and names durable. It fails if any write to the file system has failed since
  /// this file was opened, and may fail for older ones. After a failure, every later call fails.
  [[nodiscard]] virtual result<void> sync_file_system() = 0;
  /// Fails if a write of this file has failed in the background and no sync of the file has reported it. A sync of the
  /// file system misses such an error if an earlier one, of any program, has seen it. It flushes nothing.
  [[nodiscard]] virtual result<void> check_earlier_writes() = 0;

 protected:
  ~file_system_sync() = default;
};

}  // namespace moldau::rt
