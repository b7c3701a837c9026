#pragma once

#include <cstddef>
#include <mutex>

#include "admin/backup/archive.hpp"

namespace moldau::backup {

/// Keeps the store's record of an unfinished backup up to date, so that the next run can resume it. Thread safe.
class checkpoint_writer {
 public:
  /// Replaces all that is known. No `add_piece` may run meanwhile.
  void reset(catalog progress);
  /// Notes a partition's new state. Writes a checkpoint if that adds little to the bytes copied since the last one.
  void add_piece(archive& store, const topic_partition& of, const saved_partition& now, std::size_t bytes);
  /// Writes a checkpoint if anything was copied since the last one.
  void flush(archive& store);

 private:
  std::mutex mutex_;
  catalog progress_;
  /// Partitions and pieces, which make up the size of a checkpoint.
  std::size_t entries_ = 0;
  std::size_t unsaved_bytes_ = 0;
};

}  // namespace moldau::backup
