#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::audit {

/// A file of lines that is renamed to `<path>.1` when it is full, while `<path>.1` becomes `<path>.2`, and so on.
/// It is opened for each append, so another program may move, empty or delete it.
struct rotating_file {
  std::string path;
  /// Only a single longer line exceeds it.
  std::uint64_t size_max_bytes = 0;
  /// With the current one; at least 2.
  std::int32_t files_max = 0;
  bool syncs = false;

  /// Appends whole lines, and removes them from `lines`. After an error the rest is still there. Blocks.
  [[nodiscard]] result<void> append(rt::file_system& files, std::string_view& lines) const;
};

}  // namespace moldau::security::audit
