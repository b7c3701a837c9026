#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/metrics.hpp"
#include "broker/cluster_view.hpp"
#include "broker/wiring/producer_ids.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "rt/event.hpp"
#include "rt/spawn.hpp"
#include "rt/task.hpp"
#include "rt/transport.hpp"
#include "rt/world.hpp"

namespace moldau::metadata {
struct image_changes;
struct image_update;
struct replica_report;
}  // namespace moldau::metadata
namespace moldau::peer {
struct traffic;
}  // namespace moldau::peer
namespace moldau::security::audit {
class log;
}  // namespace moldau::security::audit
namespace moldau::storage {
class log_manager;
struct log_options;
struct manager_options;
}  // namespace moldau::storage
namespace moldau::wire {
struct directory_status;
}  // namespace moldau::wire
namespace moldau::wire::protocol {
struct assign_replicas_to_dirs_request;
struct broker_registration_request;
}  // namespace moldau::wire::protocol

namespace moldau::broker {

class acceptor;
class admin_port;
class admission;
class applied_metadata;
class connection_factory;
class controller_channel;
class directory_mover;
class disk_monitor;
class disk_watchdog;
class listener_set;
class metadata_service;
class node_security;
class partition_roles;
struct prepared_directories;
class quorum_meter;
class quota_usage;
class refusals;
class remote_storage;
struct schema_query;
class shard;

/// Asks the schema registry, on core 0, until the deadline. The result has a text for each query: empty if the schema
/// is registered for its subject, and otherwise the reason. An error means that the registry can't tell now.
using schema_lookup =
    std::function<rt::task<result<std::vector<std::string>>>(std::vector<schema_query>, rt::time_point deadline)>;

/// A listener as it is bound and as clients are told of it.
struct advertised_listener {
  std::string name;
  std::string host;
  std::uint16_t port = 0;
  bool controller = false;
  /// The host as the properties name it, empty for every address; the port that the system chose for 0.
  rt::endpoint bound;
  config::security_protocol protocol = config::security_protocol::plaintext;
};

/// A whole node: broker, controller, or both, on the cores of one host.
///
/// Made and called on core 0; its shards live on their own cores. `start` formats fresh directories, takes part in the
/// metadata quorum, registers, opens the logs and then the listeners; `stop` is the way back, down to clean shutdown
/// markers.
///
/// Its parts are only named here: who uses one includes its header.
class node {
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

  explicit node(options options);
  ~node();

  /// Returns when clients are served, which takes a majority of the quorum's voters.
  /// Errors: a sentence that says what stands in the way and what to do.
  [[nodiscard]] rt::task<result<void>> start();
  /// A start that waits for other nodes fails soon.
  void give_up();
  /// `stop` or `abandon` will follow. From now on a hung disk leads to `on_stop_blocked`.
  void expect_stop() { is_ending_ = true; }
  /// A clean stop: answers what is in flight, closes the logs, marks the directories clean.
  [[nodiscard]] rt::task<void> stop();
  /// After `on_fatal`: ends everything without writing any more.
  [[nodiscard]] rt::task<void> abandon();

  [[nodiscard]] shard& shard_of(unsigned core) { return *shards_[core]; }
  [[nodiscard]] unsigned core_count() const { return static_cast<unsigned>(shards_.size()); }
  [[nodiscard]] const base::logger& log() const { return log_; }
  [[nodiscard]] rt::world& main_world() { return *options_.cores.front(); }
  /// Empty until the cluster has told it, which it has when a listener for clients is open.
  [[nodiscard]] const std::string& cluster_id() const;
  /// Whether `start` has founded a cluster of this node alone, in directories that were empty.
  [[nodiscard]] bool is_new_cluster() const;
  [[nodiscard]] broker_id id() const { return options_.config->node_id(); }
  /// -1 while it isn't registered. Any core.
  [[nodiscard]] std::int64_t broker_epoch() const { return broker_epoch_; }
  /// The quorum's feature level, which stands in control records and not in the image.
  [[nodiscard]] std::int16_t kraft_version() const { return kraft_version_.load(std::memory_order_relaxed); }
  /// The file's listeners; fixed before a connection is served. `open_listeners` has those of the moment.
  [[nodiscard]] const std::vector<advertised_listener>& listeners() const { return listeners_; }
  /// Where a listener is bound, with the port that the system chose for 0.
  [[nodiscard]] std::optional<rt::endpoint> bound(std::string_view listener) const;

  // On core 0 only.
  [[nodiscard]] const listener_set& open_listeners() const { return *open_listeners_; }
  [[nodiscard]] metadata_service& metadata() { return *metadata_; }
  /// The way to the active controller, here or elsewhere.
  [[nodiscard]] controller_channel& controllers() { return *controllers_; }
  [[nodiscard]] storage::log_manager& logs() { return *logs_; }
  [[nodiscard]] partition_roles& roles() { return *roles_; }
  [[nodiscard]] producer_ids& ids() { return *producer_ids_; }
  [[nodiscard]] quorum_meter& meter() { return *meter_; }
  [[nodiscard]] const peer::traffic& quorum_traffic() const { return *quorum_traffic_; }
  [[nodiscard]] directory_mover& mover() { return *mover_; }
  /// Empty until the program sets it. Meanwhile, topics with schema validation give a retriable error.
  [[nodiscard]] const schema_lookup& find_schemas() const { return schema_lookup_; }
  void set_schema_lookup(schema_lookup lookup) { schema_lookup_ = std::move(lookup); }
  /// `log.dirs` without those whose disks had failed before the start, in the log manager's order; and those.
  [[nodiscard]] const std::vector<std::string>& usable_directories() const;
  [[nodiscard]] const std::vector<std::string>& unusable_directories() const;
  /// Before the start or since.
  [[nodiscard]] std::size_t failed_directories() const;
  /// Of one of `usable_directories`, once the logs are open.
  [[nodiscard]] wire::directory_status directory_status(std::size_t directory) const;
  /// A sentence while the node waits for a hung disk that it can't spare; otherwise empty.
  [[nodiscard]] std::string describe_awaited_disk() const;
  /// Tells the controller which directories the logs lie in, where the metadata doesn't know; null: of all partitions.
  void tell_directories(const metadata::image_changes* changes);

  /// The newest image and configuration; the image is empty before the metadata log was read.
  [[nodiscard]] const cluster_view& view() const { return view_; }
  /// Whether the metadata says that this process is a registered broker that may serve.
  [[nodiscard]] bool is_unfenced() const;
  /// Whether the metadata says that this log directory gets no new partitions (KIP-1066).
  [[nodiscard]] bool is_cordoned(const directory_id& directory) const;
  /// A log directory as clients are told it.
  [[nodiscard]] std::string full_path(const std::string& log_dir) const {
    return options_.full_path ? options_.full_path(log_dir) : log_dir;
  }
  [[nodiscard]] const admin_port& admin() const { return *admin_; }
  [[nodiscard]] std::uint64_t connections_refused() const;

  /// Any core.
  [[nodiscard]] base::metrics& registry() { return registry_; }
  /// For `disk_monitor::admit`, once logs are open.
  [[nodiscard]] disk_monitor& disks() { return *disks_; }
  [[nodiscard]] const disk_watchdog& watchdog() const { return *watchdog_; }
  [[nodiscard]] node_security& security() { return *security_; }
  /// Null unless `moldau.audit.dir` is set.
  [[nodiscard]] security::audit::log* audit_log() { return audit_log_.get(); }
  [[nodiscard]] broker::refusals& refusals() { return *refusals_; }
  [[nodiscard]] const std::shared_ptr<const connection_factory>& connections() const { return connections_; }
  [[nodiscard]] broker::quota_usage& quota_usage() { return *quota_usage_; }
  /// Whether every core has all the ACLs that were committed before this process joined the cluster.
  [[nodiscard]] bool are_acls_loaded() const { return are_acls_loaded_; }
  void connection_closed(rt::world& from, const std::string& host, const std::string& listener);
  void login_ended(const std::string& listener, std::uint64_t ticket);

 private:
  rt::task<result<void>> prepare_directories();
  result<void> bind_listeners();
  void make_metadata();
  rt::task<result<void>> start_metadata();
  rt::task<result<void>> load_logs();
  /// Errors: the cluster has remote segments, and this broker has no tiered storage.
  [[nodiscard]] result<void> check_tiering() const;

  // node_membership.cpp: how the cluster knows this node.
  rt::task<result<void>> register_broker();
  [[nodiscard]] wire::protocol::broker_registration_request registration() const;
  /// Errors: there is nothing to wait for any more.
  [[nodiscard]] result<void> check_waiting() const;
  void end_waiting();
  rt::task<void> register_controller();
  /// With its logs open, this broker takes part.
  rt::task<result<void>> join();
  rt::task<result<void>> await_leader();
  /// Until news of the metadata, a heartbeat's turn, or that time.
  rt::task<void> pause(rt::duration time);
  /// Whether the controller lets this broker go.
  rt::task<result<bool>> heartbeat(std::int64_t timeout_ms = 30'000);
  rt::task<void> heartbeat_loop();
  /// Registers again, with the same epoch, if the open listeners aren't the registered ones.
  rt::task<result<void>> advertise_listeners();
  /// The controller is waiting to hear from this broker.
  void heartbeat_soon();
  /// After the handover: answers clients with NOT_LEADER until they have moved.
  rt::task<void> redirect_clients();
  /// Leaderships of partitions and of the quorum move to other nodes, before clients are cut off.
  rt::task<void> hand_over();

  // node_access.cpp
  result<void> open_audit_log();
  /// Calls `on_stop_blocked` if the log's disk hangs, so it comes after all else.
  rt::task<void> close_audit_log();
  /// Makes the view's authorizer and quotas match its image.
  void update_access();
  /// A standby controller has the ACLs once it has applied its own registration.
  rt::task<void> await_acls(uuid incarnation);

  // node_directories.cpp
  rt::task<void> send_directories(std::vector<wire::protocol::assign_replicas_to_dirs_request> news);
  void on_directory_failed(const std::string& path, const error& why);
  rt::task<void> take_offline(std::size_t directory);
  /// Stops the node if it still leads partitions of the failed directory after `log.dir.failure.timeout.ms`.
  rt::task<void> await_new_leaders(std::size_t directory);

  // node_disk_health.cpp
  void start_watchdog();
  void on_disk_hung(const std::string& path, const std::string& why);
  /// Stops the node if the replicas of a hung directory aren't closed after `log.dir.failure.timeout.ms`.
  rt::task<void> await_offline(std::size_t directory);
  rt::task<void> create_postponed_logs();

  // node_rollback.cpp
  /// Makes the log directories record a change before it takes effect.
  rt::task<void> record_applied(const metadata::image_update& update);
  /// Returns whether some directory has the record.
  rt::task<bool> save_applied_everywhere(bool awaits_stalled);
  rt::task<result<void>> save_applied(std::size_t directory);
  /// Call it before the logs are opened. Errors: they don't fit the metadata.
  rt::task<result<void>> check_metadata_age();
  /// Has the controller skip the producer ids and leader epochs that the logs have used. Call it before they get roles.
  rt::task<result<void>> adopt_older_metadata();
  rt::task<std::vector<metadata::replica_report>> report_later_epochs();
  rt::task<result<producer_ids::block>> allocate_producer_ids();

  // node_space.cpp
  rt::task<void> start_disk_monitor();
  /// Of those that may get new replicas.
  [[nodiscard]] std::optional<std::size_t> roomiest_directory() const;
  /// Whether new replicas should go to a directory that has much more room.
  [[nodiscard]] bool is_short_of_space(const directory_id& directory) const;
  rt::task<void> make_room();
  /// Moves a new replica that waits for space to a directory that has some.
  rt::task<void> relocate_paused_copy();

  rt::task<void> apply(metadata::image_update update);
  rt::task<void> publish(const metadata::image_changes& changes);
  void reconfigure(const metadata::image& image);
  /// Looks up the hosts of `max.connections.per.ip.overrides`. Errors: one that has no address.
  rt::task<result<void>> learn_connection_limits();
  [[nodiscard]] storage::log_options log_options_of(const std::string& topic) const;
  [[nodiscard]] storage::manager_options manager_options();
  void fail_for_good(const error& why);
  /// Answers what is in flight until `deadline`; then no request, image or wait touches a log any more.
  rt::task<void> end_serving(rt::time_point deadline, bool clean);

  rt::task<result<void>> start_all();

  options options_;
  base::logger log_;
  base::metrics registry_;
  std::unique_ptr<security::audit::log> audit_log_;
  std::unique_ptr<admin_port> admin_;
  std::unique_ptr<prepared_directories> directories_;
  std::unique_ptr<disk_monitor> disks_;
  std::unique_ptr<disk_watchdog> watchdog_;
  std::string awaited_directory_;
  bool has_started_ = false;
  bool is_ending_ = false;
  std::optional<rt::time_point> blocked_stop_since_;
  bool is_making_room_ = false;
  bool is_creating_postponed_ = false;
  /// Null unless this node is a broker.
  std::unique_ptr<applied_metadata> applied_;
  bool has_unrecorded_change_ = false;
  /// The encoded result of `report_later_epochs`, for the heartbeats of a fenced broker.
  std::vector<std::byte> later_epochs_;
  std::unique_ptr<node_security> security_;
  std::shared_ptr<const connection_factory> connections_;
  std::unique_ptr<broker::quota_usage> quota_usage_;
  std::unique_ptr<admission> admission_;
  schema_lookup schema_lookup_;
  std::atomic<bool> are_acls_loaded_ = false;
  std::atomic<std::int16_t> kraft_version_ = 0;
  std::vector<advertised_listener> listeners_;
  std::vector<std::pair<std::string, rt::endpoint>> bound_;
  // Before the shards, whose partitions use the logs to the end.
  std::unique_ptr<storage::log_manager> logs_;
  std::vector<std::unique_ptr<shard>> shards_;
  std::unique_ptr<partition_roles> roles_;
  std::unique_ptr<directory_mover> mover_;
  std::unique_ptr<acceptor> acceptor_;
  std::unique_ptr<listener_set> open_listeners_;
  std::unique_ptr<metadata_service> metadata_;
  std::unique_ptr<quorum_meter> meter_;
  std::shared_ptr<peer::traffic> quorum_traffic_;
  std::unique_ptr<base::counter> unclean_elections_;
  /// Those that have failed since the start.
  std::vector<directory_id> offline_directories_;
  bool will_tell_directories_ = false;
  std::unique_ptr<controller_channel> controllers_;
  std::unique_ptr<producer_ids> producer_ids_;
  cluster_view view_;
  /// The last metadata offset of the image that every core has.
  offset published_offset_ = no_offset;
  /// By address.
  std::map<std::string, std::int32_t, std::less<>> connections_of_host_max_;
  bool logs_loaded_ = false;
  bool is_stale_copy_ = false;
  std::atomic<std::int64_t> broker_epoch_ = -1;
  std::unique_ptr<rt::timer> heartbeat_timer_;
  bool is_heartbeat_due_ = false;
  rt::event wake_;
  /// An image has been applied, or the quorum has a leader.
  rt::event news_;
  rt::gate running_;
  bool stopping_ = false;
  std::unique_ptr<broker::refusals> refusals_;
  bool wants_shutdown_ = false;
  bool stop_wanted_ = false;
  bool gives_up_ = false;
  /// What `fail_for_good` was told.
  std::optional<error> failure_;
};

}  // namespace moldau::broker
