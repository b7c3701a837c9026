#pragma once

#include <string>
#include <vector>

#include "admin/cli/manifest/manifest_commands.hpp"
#include "admin/manifest/resources.hpp"

namespace moldau::cli {

/// Reads the given files and folders, with the binding of a folder above them. Errors: `invalid_argument`, `io_error`.
[[nodiscard]] result<manifest::resources> read_manifest_paths(const manifest_arguments& given);

/// The folders near this binding's that are bound to the same cluster. One that can't be read declares nothing.
[[nodiscard]] std::vector<manifest::neighbour> find_neighbours(const manifest::binding& own,
                                                               const std::string& cluster_id);

}  // namespace moldau::cli
