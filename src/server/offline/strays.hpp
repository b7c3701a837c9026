#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::offline {

/// A partition's folder that a broker has renamed to `-stray`. No broker opens it again.
struct stray_folder {
  std::string path;
  /// A long topic name is cut short in the folder's name.
  topic_partition partition;
  std::optional<moldau::topic_id> topic_id;
  std::uint64_t size_bytes = 0;
  /// Behind its last record; 0 without records, and nothing if the last segment is damaged.
  std::optional<offset> end;
};

/// The stray folders in a log directory, or `path` itself if it is one. Blocks. Errors: those of the file system.
[[nodiscard]] result<std::vector<stray_folder>> find_strays(rt::file_system& files, std::string path);

}  // namespace moldau::offline
