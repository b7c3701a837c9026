#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

/// Files that the tool keeps for its user. Errors: `io_error`, with the path.
namespace moldau::cli::io {

[[nodiscard]] bool path_exists(const std::string& path);
/// Without a slash at its end.
[[nodiscard]] std::string absolute_path(const std::string& path);
/// The sorted names in a folder; none if it is missing.
[[nodiscard]] result<std::vector<std::string>> names_in_folder(const std::string& path);
/// Replaces the file as a whole, with one that only its owner can read. Creates missing folders.
[[nodiscard]] result<void> write_private_file(const std::string& path, std::string_view content);
[[nodiscard]] result<void> make_readable_by_all(const std::string& path);
/// A missing file is no error.
[[nodiscard]] result<void> remove_file(const std::string& path);

}  // namespace moldau::cli::io
