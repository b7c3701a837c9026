#pragma once

#include <string>

#include "admin/cli/manifest/manifest_commands.hpp"
#include "admin/manifest/selection.hpp"
#include "moldau/client/admin.hpp"

/// Names the cluster and the worker of a run on standard error, and refuses those that the files aren't meant for.
/// The errors for that are `invalid_argument`.
namespace moldau::cli {

/// Returns the cluster's id. It is empty for an unbound run that needs only a worker.
[[nodiscard]] result<std::string> check_target_cluster(const context& in, client::admin& admin,
                                                       const manifest::resources& files,
                                                       const manifest::selection& chosen);

/// Takes that id, and returns it or else the one that the worker tells.
[[nodiscard]] result<std::string> check_target_worker(const context& in, client::admin& admin,
                                                      connector_arguments worker, const manifest::resources& files,
                                                      const manifest::selection& chosen, std::string cluster_id);

}  // namespace moldau::cli
