#pragma once

#include <set>
#include <string>
#include <vector>

#include "admin/manifest/resources.hpp"

namespace moldau::manifest {

struct source_file {
  std::string path;
  std::string text;
  /// A folder's file that isn't YAML by its name, or the kustomization beside a given file. It is only checked.
  bool is_skipped = false;
};

/// Reads Strimzi's resources. If the labels `strimzi.io/cluster` differ, `clusters` must choose among them.
/// Errors: `invalid_argument`, with a line "path:line: cause" for each mistake.
[[nodiscard]] result<resources> read_files(const std::vector<source_file>& files,
                                           const std::set<std::string>& clusters = {});

/// A cluster's resources as YAML documents in a fixed order. Masked passwords become references.
[[nodiscard]] std::string write_yaml(const resources& cluster);

}  // namespace moldau::manifest
