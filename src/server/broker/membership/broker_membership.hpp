#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/broker/membership/successors.hpp"
#include "server/broker/replication/replica_reports.hpp"
#include "server/metadata/replica_report.hpp"

namespace moldau::wire::protocol {
struct broker_registration_request;
}  // namespace moldau::wire::protocol

namespace moldau::broker {

class controller_channel;
class directory_health;
class lifecycle;
class listener_set;
class metadata_publisher;
class metadata_service;
class node_services;
class partition_roles;
struct prepared_directories;

/// A broker's place in its cluster: its registration, its heartbeats, and the handover at a stop. Lives on core 0.
class broker_membership {
 public:
  struct dependencies {
    node_services& node;
    lifecycle& life;
    const metadata_publisher& publisher;
    metadata_service& metadata;
    controller_channel& controllers;
    const prepared_directories& directories;
    const directory_health& health;
    const listener_set& listeners;
  };

  explicit broker_membership(dependencies parts);

  /// Registers, starts the heartbeats, and waits until the cores have the registration. The broker stays fenced.
  /// Errors: a sentence that says why the start can't go on.
  [[nodiscard]] rt::task<result<void>> register_broker();
  /// Asks to be unfenced, and waits until the cores and the replicas have that change. Call it once every replica has
  /// its role. Errors: as `lifecycle::check_waiting`.
  [[nodiscard]] rt::task<result<void>> join(partition_roles& roles);
  /// Has the controller move this broker's leaderships, and keeps serving until the clients have followed.
  rt::task<void> hand_over();
  /// Ends the heartbeats. Call it once the node is closing.
  void stop() { heartbeat_due_.notify_all(); }

  /// The controller is waiting to hear from this broker.
  void heartbeat_soon();
  /// The same, without the short delay that collects a burst of changes.
  void heartbeat_now();
  /// Sets the reports that heartbeats carry before `join`.
  void report_while_fenced(const std::vector<metadata::replica_report>& reports);

  /// -1 while the broker isn't registered. Any core may call it.
  [[nodiscard]] std::int64_t epoch() const { return epoch_; }
  /// Whether the metadata says that this process is a registered broker that may serve.
  [[nodiscard]] bool is_unfenced() const;
  /// Whether the controller has found that the log directories may predate this broker's last run.
  [[nodiscard]] bool is_stale_copy() const { return is_stale_copy_; }

 private:
  /// The request views its argument.
  [[nodiscard]] wire::protocol::broker_registration_request make_registration(
      const std::set<std::string>& scram_features) const;
  /// Retries until the controller accepts the registration, or refuses it for good.
  rt::task<result<void>> send_registration(const wire::protocol::broker_registration_request& wanted);
  rt::task<result<void>> await_published(offset last);
  /// Returns whether the controller lets this broker shut down.
  rt::task<result<bool>> heartbeat(std::int64_t timeout_ms);
  rt::task<void> run_heartbeats();
  /// Registers again, with the same epoch, if the open listeners or this broker's SCRAM users aren't the registered
  /// ones.
  rt::task<result<void>> advertise_listeners();
  /// Waits until the leads can move without a loss, or until `deadline`, and sets `shutdown_offset_`.
  rt::task<unsafe_leads> await_successors(rt::time_point deadline);
  /// Resigns the leads that a heartbeat's response lists.
  rt::task<void> end_lost_leads(bytes_view listed);
  /// After the handover: responds to clients with NOT_LEADER until they have moved.
  rt::task<void> redirect_clients();

  node_services& node_;
  rt::world& world_;
  lifecycle& life_;
  const metadata_publisher& publisher_;
  const cluster_view& view_;
  metadata_service& metadata_;
  controller_channel& controllers_;
  const prepared_directories& directories_;
  const directory_health& health_;
  const listener_set& listeners_;
  replica_reports reports_;
  /// The registration views these names of features.
  const std::vector<std::string> topic_defaults_;

  std::atomic<std::int64_t> epoch_ = -1;
  bool is_stale_copy_ = false;
  /// Until `join`, heartbeats ask for fencing.
  bool has_open_logs_ = false;
  /// Once it is set, heartbeats ask for the shutdown. The leads up to this offset of the metadata are ready to move.
  std::optional<offset> shutdown_offset_;
  std::vector<std::byte> fenced_reports_;
  bool is_early_heartbeat_due_ = false;
  std::unique_ptr<rt::timer> heartbeat_timer_;
  rt::event heartbeat_due_;
};

}  // namespace moldau::broker
