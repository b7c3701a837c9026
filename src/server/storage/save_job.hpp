#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

/// Writes the files that describe a segment's batches: its indexes, and the producers' snapshot that follows them.
/// A log plans it on its core, and a worker runs it.
struct save_job {
  std::shared_ptr<segment> of;
  /// The offset and the bytes of the segment that the files describe.
  offset end{0};
  std::uint64_t size_bytes = 0;
  /// If they are complete, the segment's reserved space is given back too.
  index_write indexes;
  /// Empty: there is one at `end` already.
  std::vector<std::byte> snapshot;
  /// The older snapshots that stay, and the paths of those to remove after `run`.
  std::vector<offset> kept_snapshots = {};
  std::vector<std::string> obsolete_files = {};

  /// Blocks.
  [[nodiscard]] result<void> run(rt::file_system& files) const;
};

}  // namespace moldau::storage
