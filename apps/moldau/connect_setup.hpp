#pragma once

#include <memory>
#include <string>
#include <vector>

#include "admin/cli/run.hpp"
#include "connect/plugins.hpp"
#include "connect/worker_config.hpp"
#include "core/config/providers.hpp"

namespace moldau::app {

/// Loads plug-ins for the life of the process, because their own code frees the values that they made.
[[nodiscard]] connect::library_loader system_loader();
/// The folders in which an installation, and a build, have the stock connectors.
[[nodiscard]] std::vector<std::string> stock_folders();

/// Replaces references such as ${provider:path:key}. Unknown ones stay, as in Kafka Connect.
[[nodiscard]] result<connect::properties> resolve(const config::config_providers& by, const connect::properties& all);
/// Reads the worker's file and overrides, and sets `providers` to the config providers that they name.
[[nodiscard]] result<connect::worker_config> load_worker(const cli::connect_arguments& told,
                                                         std::shared_ptr<const config::config_providers>& providers);

}  // namespace moldau::app
