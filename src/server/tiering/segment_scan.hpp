#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "server/storage/batch_walk.hpp"
#include "server/storage/log.hpp"
#include "server/storage/segment.hpp"
#include "server/tiering/manifest.hpp"

namespace moldau::tiering {

/// Checks a local segment's batches, and makes the manifest and Kafka's indexes for those from an offset on. Replicas
/// roll at different offsets, so a new leader's first upload may begin inside a segment.
class segment_scan {
 public:
  /// `source` must outlive the scan.
  segment_scan(const storage::finished_segment& source, offset from, std::uint32_t index_interval_bytes);

  /// Reads some megabytes, and returns whether there is more. Blocks. Errors: `corrupt_message`, `io_error`.
  [[nodiscard]] result<bool> step();

  struct outcome {
    /// Without its number and attempt.
    metadata::remote_segment segment;
    /// Where the uploaded bytes begin in the local file.
    std::uint64_t position = 0;
    std::vector<chunk> chunks;
    /// Names and contents of all objects but the batches.
    std::vector<std::pair<std::string, shared_bytes>> files;
  };
  [[nodiscard]] outcome finish();

 private:
  void add(const wire::batch_view& batch);

  const storage::finished_segment& source_;
  offset from_;
  std::uint32_t index_interval_bytes_;
  storage::batch_walk walk_;
  offset next_;
  /// Made at the first batch that counts.
  std::optional<storage::segment> indexed_;
  manifest manifest_;
};

}  // namespace moldau::tiering
