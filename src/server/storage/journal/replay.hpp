#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/journal/format.hpp"
#include "server/storage/log_integrity.hpp"

namespace moldau::storage {

class bulk_sync;

/// A marker in a partition's folder.
struct marked_folder {
  std::string path;
  journal_marker marker;
  std::optional<std::uint64_t> lane_id;
};

/// The result of a replay for a partition's folder that has a journal marker.
struct replayed_folder {
  std::string path;
  journal_marker marker;
  /// The bytes of entries that the segment lacked.
  std::uint64_t restored_bytes = 0;
  /// `torn`: the segment lacks an entry of an interrupted write. `unsynced`: the journal is missing or damaged, so
  /// the segment may lack entries. `incomplete`: it does lack some that can't be restored.
  log_integrity integrity = log_integrity::intact;
  /// The marker's lane isn't in the directory, or another lane has its name. The operator may still have the right one.
  bool is_journal_missing = false;

  [[nodiscard]] bool may_lack_acknowledged_records() const { return integrity > log_integrity::torn; }
};

enum class replay_mode : std::uint8_t {
  /// Writes the entries to their segments, and syncs those.
  restore,
  /// Changes nothing.
  inspect,
};

/// Replays the journal of a log directory into those of its partitions' `folders` that have a marker. Call it before a
/// log is loaded, which removes its marker. It can be repeated after a crash. Blocks.
/// Errors: `io_error`, `disk_full`, `would_block`.
[[nodiscard]] result<std::vector<replayed_folder>> replay_journal(rt::file_system& files, const std::string& directory,
                                                                  std::span<const std::string> folders,
                                                                  replay_mode mode);

// The two steps of `replay_journal`.
[[nodiscard]] result<std::vector<marked_folder>> find_markers(rt::file_system& files, const std::string& folder);
/// With `deferred`, the segments that it covers aren't synced: the caller does that before it removes a marker.
[[nodiscard]] result<std::vector<replayed_folder>> replay_marked(rt::file_system& files, const std::string& directory,
                                                                 std::span<const marked_folder> folders,
                                                                 replay_mode mode, const bulk_sync* deferred = nullptr);

/// Durably removes all lanes. No open or loadable log may have a marker. Blocks.
[[nodiscard]] result<void> remove_journal(rt::file_system& files, const std::string& directory);

}  // namespace moldau::storage
