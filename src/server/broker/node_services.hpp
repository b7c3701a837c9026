#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/config/broker_config.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "server/broker/advertised_listener.hpp"

namespace moldau::security::audit {
class log;
}  // namespace moldau::security::audit

namespace moldau::broker {

class connection_factory;
class disk_monitor;
class disk_watchdog;
class node_security;
class quota_usage;
class refusals;
struct replication_throttle;
class shard;
class user_meters;

/// The facts and parts of a node that any core may use. Callers include the headers of the parts that they need.
class node_services {
 public:
  virtual ~node_services() = default;

  [[nodiscard]] virtual broker_id id() const = 0;
  /// Empty until the cluster has told it, which it has when a listener for clients is open.
  [[nodiscard]] virtual const std::string& cluster_id() const = 0;
  /// The node's own properties, without the dynamic ones.
  [[nodiscard]] virtual const config::broker_config& static_config() const = 0;
  /// The listeners of those properties. They are fixed before a connection is served.
  [[nodiscard]] virtual const std::vector<advertised_listener>& listeners() const = 0;
  /// -1 while the broker isn't registered.
  [[nodiscard]] virtual std::int64_t broker_epoch() const = 0;
  /// The quorum's feature level, which stands in control records and not in the image.
  [[nodiscard]] virtual std::int16_t kraft_version() const = 0;
  /// Whether every core has all the ACLs that were committed before this process joined the cluster.
  [[nodiscard]] virtual bool are_acls_loaded() const = 0;
  /// Whether a replica may still wait for the role that the published metadata gives it.
  [[nodiscard]] virtual bool has_pending_roles() const = 0;

  [[nodiscard]] virtual rt::world& main_world() = 0;
  [[nodiscard]] virtual unsigned core_count() const = 0;
  /// A shard is used on its own core.
  [[nodiscard]] virtual shard& shard_of(unsigned core) = 0;
  [[nodiscard]] virtual const base::logger& log() const = 0;
  [[nodiscard]] virtual base::metrics& registry() = 0;

  [[nodiscard]] virtual node_security& security() = 0;
  /// Null unless `moldau.audit.dir` is set.
  [[nodiscard]] virtual security::audit::log* audit_log() = 0;
  [[nodiscard]] virtual broker::refusals& refusals() = 0;
  [[nodiscard]] virtual const std::shared_ptr<const connection_factory>& connections() const = 0;
  [[nodiscard]] virtual broker::quota_usage& quota_usage() = 0;
  [[nodiscard]] virtual user_meters& users() = 0;
  [[nodiscard]] virtual replication_throttle& throttle() = 0;
  /// For `disk_monitor::admit`, once the logs are open.
  [[nodiscard]] virtual disk_monitor& disks() = 0;
  [[nodiscard]] virtual const disk_watchdog& watchdog() const = 0;
};

}  // namespace moldau::broker
