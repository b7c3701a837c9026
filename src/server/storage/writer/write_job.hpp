#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/journal/format.hpp"
#include "server/storage/log_options.hpp"

namespace moldau::storage {

class segment;

/// Bytes for a position in a segment. Without bytes, it only creates the segment's files.
struct queued_write {
  std::shared_ptr<segment> to;
  std::uint64_t position = 0;
  shared_bytes bytes;
};

/// The file operations of one log in one round. The writer fills it on the core, a worker runs it, and the writer then
/// reads the outcome. They never use it at the same time.
struct write_job {
  std::vector<queued_write> writes;
  /// The new text of the leader epochs' file, which is saved before the batches.
  std::optional<std::string> epochs;
  /// Segments with unsynced bytes. They are synced before a new segment's files are created.
  std::vector<std::shared_ptr<segment>> unsynced;
  std::optional<journal_marker> marker_to_create;
  /// The id of that marker's lane.
  std::uint64_t lane_id = 0;
  /// Removed before the next segment is created.
  std::optional<journal_marker> marker_to_remove;
  /// The same bytes go to the journal, so the segment's sync comes much later.
  bool is_journaled = false;
  /// The job starts no writeback, which would lengthen a running sync.
  bool defers_writeback = false;
  /// The log's end once the job has run.
  offset end{0};

  /// Outcome: false if there was no disk space or no descriptor for the marker.
  bool is_marker_created = false;
  /// Outcome: segments of `unsynced` that weren't synced, because their files had been closed.
  std::vector<std::shared_ptr<segment>> found_closed;

  /// Blocks. Errors: those of the file system.
  [[nodiscard]] result<void> run(rt::file_system& files, const std::string& directory, const storage_options& storage);
  /// Empties it for the next round, but keeps the vectors' memory.
  void clear();
};

}  // namespace moldau::storage
