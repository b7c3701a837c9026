#pragma once

#include <memory>
#include <span>
#include <string>

#include "core/rt/file.hpp"
#include "core/rt/file_system_sync.hpp"
#include "moldau/core/result.hpp"

namespace moldau::storage {

/// Syncs the file system of a log directory with one call, in place of several for each of its logs. Only starts and
/// stops use it, because it also waits for other programs' files. All calls block, and any worker may make them.
class bulk_sync {
 public:
  /// Open it before the writes that it is to sync. Null if the directory has no `meta.properties`. Errors: `io_error`.
  [[nodiscard]] static result<std::unique_ptr<bulk_sync>> open(rt::file_system& files, const std::string& directory);

  /// Whether `sync` covers these partitions' folders reliably, and is faster than syncing them file by file.
  [[nodiscard]] bool suits(std::span<const std::string> folders) const;
  /// Makes all changes so far durable. Errors: `io_error`, which must fail the directory, though it may concern another
  /// program's file: after a failed write to ext4's journal, each file's own sync succeeds without making it durable.
  [[nodiscard]] result<void> sync() const;
  /// False for a file that is a link to another file system, or is missing.
  [[nodiscard]] bool covers(const std::string& path) const { return calls_.shares_file_system(path); }
  /// Takes the place of syncing a segment: it reports its failed writes, also those of an earlier process, and
  /// syncs only a file that `sync` doesn't cover. Errors: `io_error`, `disk_full`.
  [[nodiscard]] result<void> adopt(rt::file& segment, const std::string& path) const;

  bulk_sync(std::unique_ptr<rt::file> file, rt::file_system_sync& calls) : file_(std::move(file)), calls_(calls) {}

 private:
  std::unique_ptr<rt::file> file_;
  /// Of `file_`.
  rt::file_system_sync& calls_;
};

}  // namespace moldau::storage
