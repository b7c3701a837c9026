#pragma once

#include <cstddef>
#include <string>
#include <vector>

/// The texts of a secured cluster's properties files.
namespace moldau::cli::setup {

struct cluster_plan {
  /// Absolute.
  std::string folder;
  /// One for each node. The first also runs the worker and the console.
  std::vector<std::string> hosts = {};
  /// The first nodes are the voters.
  std::size_t voters = 0;
  /// The files name the Debian package's folders.
  bool is_for_package = false;
  std::string admin_password = {};
  std::string worker_password = {};
};

/// `index` counts from 0, and a node's id from 1.
[[nodiscard]] std::string node_properties(const cluster_plan& plan, std::size_t index);
[[nodiscard]] std::string worker_properties(const cluster_plan& plan);
[[nodiscard]] std::string console_tls_properties(const cluster_plan& plan);
[[nodiscard]] std::string admin_properties(const cluster_plan& plan);

}  // namespace moldau::cli::setup
