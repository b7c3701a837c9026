#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/base/assert.hpp"
#include "core/base/metrics.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/lifecycle.hpp"

namespace moldau::storage {
struct manager_options;
}  // namespace moldau::storage

namespace moldau::broker {

class admin_port;
class controller_membership;
class directory_reporter;
class directory_space;
class metadata_recorder;
struct prepared_directories;
class remote_storage;
class rollback_guard;

/// A whole node: broker, controller, or both, on the cores of one host. It owns the parts, wires them, and starts and
/// stops them in order.
///
/// Made and called on core 0. Only the program and tests include this header: the parts and the handlers get
/// `node_services` or `control_plane`.
class node final : public control_plane {
 public:
  struct options {
    /// The host's worlds, in the order of its cores. They outlive the node.
    std::vector<rt::world*> cores;
    std::shared_ptr<const config::broker_config> config;
    /// What an empty advertised host stands for.
    std::string host_name = "localhost";
    /// How clients are told a log directory: the same relative path is another one wherever the broker is started.
    /// Without it, as it stands.
    std::function<std::string(const std::string& path)> full_path;
    /// Something has failed that only a restart mends (the metadata's disk, or the last one): called once, on core 0,
    /// with a sentence. The caller abandons the node and ends the process.
    std::function<void(const error&)> on_fatal;
    /// Called on each core of a broker whose configuration `has_tiering`.
    std::function<std::unique_ptr<remote_storage>(shard&)> make_remote_storage = {};
    /// The node is ending, but `start`, `stop` or `abandon` can't return because a disk hangs: called once, on core 0.
    /// The caller ends the process without running destructors.
    std::function<void()> on_stop_blocked = {};
  };

  explicit node(options chosen);
  ~node() override;

  /// Formats fresh directories, joins the metadata quorum, registers, opens the logs and then the listeners. Returns
  /// when clients are served, which takes a majority of the quorum's voters.
  /// Errors: a sentence that says what stands in the way and what to do. Call `abandon` then.
  [[nodiscard]] rt::task<result<void>> start();
  /// A start that waits for other nodes fails soon.
  void give_up();
  /// `stop` or `abandon` will follow. From now on a hung disk leads to `on_stop_blocked`.
  void expect_stop() { life_.request_stop(); }
  /// A clean stop: answers what is in flight, closes the logs, marks the directories clean.
  [[nodiscard]] rt::task<void> stop();
  /// After `on_fatal` or a failed start: ends everything without writing any more.
  [[nodiscard]] rt::task<void> abandon();

  /// Whether `start` has founded a cluster of this node alone, in directories that were empty.
  [[nodiscard]] bool is_new_cluster() const;
  [[nodiscard]] const admin_port& admin() const { return *admin_; }
  void set_schema_lookup(schema_lookup lookup) { schema_lookup_ = std::move(lookup); }

  // node_services
  [[nodiscard]] broker_id id() const override { return options_.config->node_id(); }
  [[nodiscard]] const std::string& cluster_id() const override;
  [[nodiscard]] const config::broker_config& static_config() const override { return *options_.config; }
  [[nodiscard]] const std::vector<advertised_listener>& listeners() const override;
  [[nodiscard]] std::int64_t broker_epoch() const override;
  [[nodiscard]] std::int16_t kraft_version() const override;
  [[nodiscard]] bool are_acls_loaded() const override;
  [[nodiscard]] bool has_pending_roles() const override { return has_pending_roles_; }
  [[nodiscard]] rt::world& main_world() override { return *options_.cores.front(); }
  [[nodiscard]] unsigned core_count() const override { return static_cast<unsigned>(options_.cores.size()); }
  [[nodiscard]] shard& shard_of(unsigned core) override { return *shards_[core]; }
  [[nodiscard]] const base::logger& log() const override { return log_; }
  [[nodiscard]] base::metrics& registry() override { return registry_; }
  [[nodiscard]] node_security& security() override { return *security_; }
  [[nodiscard]] security::audit::log* audit_log() override { return audit_log_.get(); }
  [[nodiscard]] broker::refusals& refusals() override { return *refusals_; }
  [[nodiscard]] const std::shared_ptr<const connection_factory>& connections() const override { return connections_; }
  [[nodiscard]] broker::quota_usage& quota_usage() override { return *quota_usage_; }
  [[nodiscard]] user_meters& users() override { return *users_; }
  [[nodiscard]] replication_throttle& throttle() override { return *throttle_; }
  [[nodiscard]] disk_monitor& disks() override;
  [[nodiscard]] const disk_watchdog& watchdog() const override;

  // control_plane
  [[nodiscard]] const lifecycle& life() const override { return life_; }
  [[nodiscard]] const cluster_view& view() const override;
  [[nodiscard]] metadata_publisher& publisher() override { return *publisher_; }
  [[nodiscard]] const directory_health& directories() const override { return *health_; }
  [[nodiscard]] node_listeners& ports() override { return *ports_; }
  [[nodiscard]] const schema_lookup& find_schemas() const override { return schema_lookup_; }
  [[nodiscard]] metadata_service& metadata() override { return made(metadata_); }
  [[nodiscard]] controller_channel& controllers() override { return made(controllers_); }
  [[nodiscard]] const broker_membership& membership() const override { return made(membership_); }
  [[nodiscard]] quorum_meter& meter() override { return made(meter_); }
  [[nodiscard]] const peer::traffic& quorum_traffic() const override { return *quorum_traffic_; }
  [[nodiscard]] storage::log_manager& logs() override { return made(logs_); }
  [[nodiscard]] partition_roles& roles() override { return made(roles_); }
  [[nodiscard]] directory_mover& mover() override { return made(mover_); }
  [[nodiscard]] producer_ids& ids() override { return made(producer_ids_); }

 private:
  template <typename Part>
  [[nodiscard]] static Part& made(const std::unique_ptr<Part>& part) {
    MOLDAU_ASSERT(part != nullptr);
    return *part;
  }

  // The steps of the start, in their order.
  rt::task<result<void>> start_parts();
  rt::task<result<void>> prepare_directories();
  rt::task<result<void>> join_quorum();
  rt::task<result<void>> start_broker();
  rt::task<result<void>> load_logs();
  rt::task<result<void>> assign_roles(cluster_view loaded_with);

  [[nodiscard]] storage::manager_options manager_options();
  rt::task<void> run_controller_duties();
  rt::task<void> checkpoint_high_watermarks();
  /// Everything of a stop that follows the handover.
  rt::task<void> shut_down(bool clean);

  options options_;
  base::logger log_;
  base::metrics registry_;
  lifecycle life_;
  std::atomic<bool> has_pending_roles_ = false;
  schema_lookup schema_lookup_;
  std::unique_ptr<prepared_directories> directories_;
  std::map<std::string, error> replay_failures_;
  std::unique_ptr<node_security> security_;
  std::shared_ptr<const connection_factory> connections_;
  std::unique_ptr<broker::quota_usage> quota_usage_;
  std::unique_ptr<user_meters> users_;
  std::unique_ptr<broker::refusals> refusals_;
  std::unique_ptr<replication_throttle> throttle_;
  std::shared_ptr<peer::traffic> quorum_traffic_;
  std::unique_ptr<base::counter> unclean_elections_;
  std::unique_ptr<metadata_publisher> publisher_;
  std::unique_ptr<directory_health> health_;
  std::unique_ptr<directory_reporter> reporter_;

  // The start makes most of these. A node that is only a controller has no recorder, logs or parts that use them.
  std::unique_ptr<security::audit::log> audit_log_;
  std::unique_ptr<admin_port> admin_;
  std::unique_ptr<directory_space> space_;
  std::unique_ptr<metadata_recorder> recorder_;
  // Before the shards, whose partitions use the logs to the end.
  std::unique_ptr<storage::log_manager> logs_;
  std::vector<std::unique_ptr<shard>> shards_;
  std::unique_ptr<partition_roles> roles_;
  std::unique_ptr<directory_mover> mover_;
  std::unique_ptr<node_listeners> ports_;
  std::unique_ptr<metadata_service> metadata_;
  std::unique_ptr<quorum_meter> meter_;
  std::unique_ptr<controller_channel> controllers_;
  std::unique_ptr<broker_membership> membership_;
  std::unique_ptr<controller_membership> controller_membership_;
  std::unique_ptr<rollback_guard> rollback_;
  std::unique_ptr<producer_ids> producer_ids_;
};

}  // namespace moldau::broker
