#pragma once

#include <string>
#include <vector>

#include "admin/cli/context.hpp"

namespace moldau::cli {

struct stray_arguments {
  /// Log directories, or single stray folders.
  std::vector<std::string> paths;
  /// Removes the folders whose records the cluster has.
  bool remove = false;
  /// Removes all, without asking the cluster.
  bool force = false;
};

/// `moldau log strays`. Fails if a folder was to be removed, but is kept.
int log_strays(const context& in, const stray_arguments& told);

}  // namespace moldau::cli
