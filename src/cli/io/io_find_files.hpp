#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::cli::io {

struct found_files {
  std::vector<std::string> matching = {};
  /// The folders' other regular files.
  std::vector<std::string> skipped = {};
};

/// Replaces each folder by the files below it that have one of the extensions, such as ".YAML", in any case. Hidden
/// entries are left out. Links are followed, and each file comes once. Errors: `io_error`, with the path.
[[nodiscard]] result<found_files> find_files(const std::vector<std::string>& paths,
                                             const std::set<std::string>& extensions);

/// The nearest regular file of that name in the folder of `path` or above it, up to the root of a git repository.
[[nodiscard]] std::optional<std::string> find_file_above(const std::string& path, std::string_view name);

/// The absolute path without links; empty for anything but a regular file.
[[nodiscard]] std::string real_file_path(const std::string& path);

enum class overflow : unsigned char { refuse, keep_end };
/// Reads a file, or standard input for "-". `keep_end` drops the first lines of a longer one.
/// Errors: `io_error`, `invalid_argument`.
[[nodiscard]] result<std::string> read_bounded(const std::string& path, std::size_t bytes_max, overflow rule);

}  // namespace moldau::cli::io
