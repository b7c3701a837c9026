#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "admin/manifest/files.hpp"
#include "admin/manifest/yaml.hpp"

/// Finds the signs that files stand for more resources than were read from them, which pruning would then delete.
/// `read_paths` has the `normal_path` of each file that is read as YAML. Each result begins with the file's path.
namespace moldau::manifest {

[[nodiscard]] std::string normal_path(const std::string& path);

[[nodiscard]] std::optional<std::string> check_skipped_file(const source_file& file,
                                                            const std::set<std::string>& read_paths);
[[nodiscard]] std::vector<std::string> find_gaps(const source_file& file, const std::vector<yaml_node>& documents,
                                                 const std::set<std::string>& read_paths);

/// The signs that applying these documents would do harm, also without pruning. `resource_paths` has the
/// `normal_path` of each file with Strimzi's resources. Of a skipped kustomization, only patches in those files count.
[[nodiscard]] std::vector<std::string> find_unrendered(const source_file& file, const std::vector<yaml_node>& documents,
                                                       const std::set<std::string>& resource_paths);
[[nodiscard]] bool is_kustomization_path(const std::string& path);
[[nodiscard]] bool mentions_strimzi_kind(std::string_view text);

}  // namespace moldau::manifest
