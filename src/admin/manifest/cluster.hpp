#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "admin/copy/timing.hpp"
#include "admin/manifest/planner.hpp"
#include "admin/manifest/resources.hpp"
#include "admin/manifest/selection.hpp"
#include "admin/operations/connectors.hpp"

/// Reads and changes a running cluster, moldau's or Apache Kafka's. All calls block.
namespace moldau::manifest {

/// The brokers are contacted only for topics and users, and the worker only for connectors.
struct endpoints {
  client::admin& admin;
  copy::timing time;
  /// It must turn every status but 2xx into an error, and 404 into `not_found`.
  operations::worker_transport worker = {};
  std::int64_t timeout_ms = 0;
  std::function<void(const std::string&)> warn = [](const std::string&) {};
};

/// The chosen resources. One that can't be read is an error. The warnings name the facts that an export would lack.
[[nodiscard]] result<resources> read_cluster(const endpoints& at, const selection& chosen);

/// Fills each connector's `compared`, for the masked settings whose text stands in the files.
void compare_masked_settings(const endpoints& at, const resources& files, const secret_lookup& find_secret,
                             resources& cluster);

/// Fills `cluster.essential` and `reading_groups`, for the resources that `prune` includes and the files lack.
/// `login` is the caller's name.
void find_essential(const endpoints& at, const client::client_options& reader, const std::string& login,
                    const resources& files, const selection& prune, resources& cluster);

/// Has the cluster validate the changes, and returns its refusals, each with file and line. Nothing changes.
/// Without `needs_rights`, a check that the caller isn't allowed to make is skipped.
[[nodiscard]] result<std::vector<std::string>> check_changes(const endpoints& at, const change_set& changes,
                                                             const resources& files, bool needs_rights);

/// Stops after the first step that fails. Topics are deleted last. A change that somebody else has made meanwhile is no
/// failure, so the caller should compare again.
[[nodiscard]] result<void> apply_changes(const endpoints& at, const change_set& changes, const resources& files);

}  // namespace moldau::manifest
