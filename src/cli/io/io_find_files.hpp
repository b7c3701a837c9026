#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::cli::io {

/// Replaces each folder by the files below it that have one of the extensions, such as ".YAML", in any case. Hidden
/// entries are left out. Links are followed, and each file comes once. Errors: `io_error`, with the path.
[[nodiscard]] result<std::vector<std::string>> find_files(const std::vector<std::string>& paths,
                                                          const std::set<std::string>& extensions);

enum class overflow : unsigned char { refuse, keep_end };
/// Reads a file, or standard input for "-". `keep_end` drops the first lines of a longer one.
/// Errors: `io_error`, `invalid_argument`.
[[nodiscard]] result<std::string> read_bounded(const std::string& path, std::size_t bytes_max, overflow rule);

}  // namespace moldau::cli::io
