#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::cli::io {

struct found_files {
  std::vector<std::string> matching = {};
  /// The folders' other regular files.
  std::vector<std::string> skipped = {};
  /// Links to nothing, and the empty folders of git's submodules.
  std::vector<std::string> missing = {};
};

/// Replaces each folder by the files below it that have one of the extensions, such as ".YAML", in any case. Hidden
/// entries are left out. Links are followed, and each file comes once. Errors: `io_error`, with the path.
[[nodiscard]] result<found_files> find_files(const std::vector<std::string>& paths,
                                             const std::set<std::string>& extensions);

/// The folder of `path` and those above it, the nearest first, up to the root of a git repository.
[[nodiscard]] std::vector<std::string> list_folders_above(const std::string& path);

/// The other folders of the git repository that `folder` is in, or without one, the folders beside it. Hidden ones,
/// links and other repositories are left out.
[[nodiscard]] std::vector<std::string> list_nearby_folders(const std::string& folder);

/// The files of this folder alone that have one of the extensions. Errors are ignored.
[[nodiscard]] std::vector<std::string> list_own_files(const std::string& folder,
                                                      const std::set<std::string>& extensions);

/// The absolute path without links; empty for anything but a regular file.
[[nodiscard]] std::string real_file_path(const std::string& path);

enum class overflow : unsigned char { refuse, keep_end };
/// Reads a file, or standard input for "-". `keep_end` drops the first lines of a longer one.
/// Errors: `io_error`, `invalid_argument`.
[[nodiscard]] result<std::string> read_bounded(const std::string& path, std::size_t bytes_max, overflow rule);

}  // namespace moldau::cli::io
