#pragma once

#include <map>
#include <string>

#include "moldau/core/result.hpp"

namespace moldau::cli::io {

/// Writes a new .tar.gz that only its owner can read. `files` has the contents by name, and a name is shorter than 100
/// bytes. Errors: `io_error`, also if the path exists.
[[nodiscard]] result<void> write_archive(const std::string& path, const std::map<std::string, std::string>& files);

}  // namespace moldau::cli::io
