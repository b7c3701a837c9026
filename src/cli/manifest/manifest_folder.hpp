#pragma once

#include "cli/manifest/manifest_commands.hpp"
#include "manifest/resources.hpp"

namespace moldau::cli {

/// Reads the given files and folders, with the binding of a folder above them. Errors: `invalid_argument`, `io_error`.
[[nodiscard]] result<manifest::resources> read_manifest_paths(const manifest_arguments& given);

}  // namespace moldau::cli
