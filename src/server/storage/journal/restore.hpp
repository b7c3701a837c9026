#pragma once

// The replay of a whole log directory, as a start and `moldau log replay` run it. Functions block unless they
// return a task.

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/journal/replay.hpp"

namespace moldau::storage {

struct restored_journal {
  /// The bytes that the segments lacked.
  std::uint64_t restored_bytes = 0;
  /// The folders that may still lack records. They keep their markers, so that a later replay can complete them.
  std::vector<replayed_folder> unresolved;
};

/// The paths of the partitions' folders in a log directory.
[[nodiscard]] result<std::vector<std::string>> list_partition_folders(rt::file_system& files,
                                                                      const std::string& directory);

/// Replays the journal into `folders`, and durably removes the markers of those that are whole now. The lanes stay.
/// The caller has locked the directory. It can be repeated after a crash.
/// Errors: `io_error`, `disk_full`, `would_block`.
[[nodiscard]] result<restored_journal> restore_from_journal(rt::file_system& files, const std::string& directory,
                                                            std::span<const std::string> folders);

/// The same on several workers, and with a `bulk_sync` if there are many markers.
[[nodiscard]] rt::task<result<restored_journal>> restore_in_parallel(rt::world& world, std::string directory,
                                                                     std::vector<std::string> folders);

/// Says which folders may lack acknowledged records, why, and how to get them back. `folders` isn't empty.
[[nodiscard]] std::string describe_journal_loss(const std::string& directory, std::span<const replayed_folder> folders);

/// Refuses a start that would load these `folders`, because that ends their chance of a replay. It passes if there are
/// none, or if the operator has created `names::accept_journal_loss`. Errors: `kafka_storage_error`, with advice.
[[nodiscard]] result<void> check_loss_is_accepted(rt::file_system& files, const std::string& directory,
                                                  std::span<const replayed_folder> folders);

}  // namespace moldau::storage
