#pragma once

// Turns a node's properties into the options of its parts.

#include <memory>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/security/audit/log.hpp"
#include "server/broker/access/client_quotas.hpp"
#include "server/broker/advertised_listener.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/directories.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {

class directory_health;
class disk_monitor;

[[nodiscard]] shard::options shard_options(const config::broker_config& config, unsigned cores);
[[nodiscard]] std::unique_ptr<quota_usage> make_quota_usage(const config::broker_config& config);
/// Without the callbacks into the node. `config` must outlive the result.
[[nodiscard]] metadata_service::options metadata_options(rt::world& world, const config::broker_config& config,
                                                         const prepared_directories& directories,
                                                         const std::vector<advertised_listener>& listeners);
/// The options that follow from the view. Their functions read `view` at each call, so it must outlive them.
[[nodiscard]] storage::manager_options log_manager_options(const cluster_view& view, unsigned cores,
                                                           disk_monitor& disks);
/// Null without `moldau.audit.dir`. Errors: that folder lies in a data directory, or can't be written.
[[nodiscard]] result<std::unique_ptr<security::audit::log>> open_audit_log(rt::world& world,
                                                                           const config::broker_config& config,
                                                                           const directory_health& directories,
                                                                           base::metrics& registry);
/// Warns of static properties that the cluster's metadata has made ineffective.
void warn_of_ineffective_properties(const config::broker_config& written, const cluster_view& view,
                                    const base::logger& log);

}  // namespace moldau::broker
