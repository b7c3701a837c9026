#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/config/broker_config.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/metadata/disk_report.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/partition_index.hpp"
#include "server/metadata/quotas.hpp"
#include "server/metadata/replica_report.hpp"

namespace moldau::config {
class topic_rules;
}
namespace moldau::wire {
class arena;
}
namespace moldau::wire::protocol::create_topics_request_types {
struct creatable_topic;
}
namespace moldau::wire::protocol::alter_partition_request_types {
struct partition_data;
}
namespace moldau::wire::protocol::create_partitions_request_types {
struct create_partitions_topic;
}
namespace moldau::wire::protocol {
struct allocate_producer_ids_request;
struct allocate_producer_ids_response;
struct alter_client_quotas_request;
struct alter_client_quotas_response;
struct alter_configs_request;
struct alter_configs_response;
struct alter_partition_reassignments_request;
struct alter_partition_reassignments_response;
struct alter_partition_request;
struct alter_partition_response;
struct alter_user_scram_credentials_request;
struct alter_user_scram_credentials_response;
struct assign_replicas_to_dirs_request;
struct assign_replicas_to_dirs_response;
struct broker_heartbeat_request;
struct broker_heartbeat_response;
struct broker_registration_request;
struct broker_registration_response;
struct controller_registration_request;
struct controller_registration_response;
struct create_acls_request;
struct create_acls_response;
struct create_partitions_request;
struct create_partitions_response;
struct create_topics_request;
struct create_topics_response;
struct delete_acls_request;
struct delete_acls_response;
struct delete_topics_request;
struct delete_topics_response;
struct elect_leaders_request;
struct elect_leaders_response;
struct incremental_alter_configs_request;
struct incremental_alter_configs_response;
struct list_partition_reassignments_request;
struct list_partition_reassignments_response;
struct unregister_broker_request;
struct unregister_broker_response;
struct unregister_controller_request;
struct unregister_controller_response;
struct update_features_request;
struct update_features_response;
}  // namespace moldau::wire::protocol

namespace moldau::metadata {

struct controller_options {
  /// This node and its cluster, which registrations must name.
  broker_id node = no_broker;
  std::string cluster_id;
  /// This node's configuration: defaults of new topics, what topics inherit. Must outlive the controller.
  const config::broker_config* config = nullptr;
  /// Fresh random bits for topic ids and placement, from the world.
  std::function<std::uint64_t()> random;
  /// How many more partitions this machine can hold when there are so many: each keeps a file open. Without it there is
  /// no bound.
  std::function<std::size_t(std::size_t there)> partitions_left;
  /// The quorum's.
  std::int16_t kraft_version = 1;
  /// Writes into the log that the quorum goes from 0 to 1, unless `validate_only`, and gives the log's end then.
  /// Errors: `invalid_update_version`.
  std::function<result<offset>(bool validate_only)> raise_kraft_version;
  /// `broker.session.timeout.ms`
  std::int64_t session_timeout_ms = 9'000;
  /// `metadata.max.idle.interval.ms`; 0: no NoOpRecords.
  std::int64_t max_idle_interval_ms = 500;
  /// `unclean.leader.election.interval.ms`: how often partitions without a leader are looked at, where their topic may
  /// lose records.
  std::int64_t unclean_election_interval_ms = 300'000;
  /// Called when a replica is elected that may lack committed records. May be empty.
  std::function<void(std::string_view topic, partition_id partition, broker_id leader)> on_unclean_election;
  /// Whether that controller is a voter of the quorum. Without it, every registered one counts.
  std::function<bool(broker_id)> is_voter;
  /// Written after the bootstrap records of a new cluster: its first user.
  std::vector<shared_bytes> initial_records;
};

struct log_comparison;
struct partition_change;
enum class election : std::uint8_t;

/// What a request came to.
///
/// `records` are to be appended at once, at `first_offset` (which is `raft::quorum::end_offset()`: nothing else may be
/// appended in between), and `response` to be sent when the last of them is committed. With no records, the response
/// goes out when everything appended before is committed: it may tell of that.
template <typename Response>
struct outcome {
  Response response;
  std::vector<shared_bytes> records;
  offset first_offset = no_offset;
};
/// Records without a request.
struct spontaneous {
  std::vector<shared_bytes> records;
  offset first_offset = no_offset;
};

/// The active controller: validates requests against the newest state and turns them into metadata records. Sans-I/O,
/// on one core; time comes in as milliseconds of a clock that never steps.
///
/// Its own image runs ahead of the published ones by the records that aren't committed yet. Nothing here rolls back: a
/// quorum of one commits whatever its disk takes, and a node whose disk fails stops. With several voters a controller
/// that loses the lead is thrown away, and a new one is made from the committed image: `activate` again.
///
/// Text and bytes of a response live in the `arena` given; nothing of it points into the request.
/// Handlers never fail: what is wrong stands in the response, in Kafka's words. They are called only while `active()`;
/// otherwise the caller answers NOT_CONTROLLER.
class controller {
 public:
  explicit controller(controller_options options);
  ~controller();

  /// This node leads `epoch`, and `committed` holds everything in the log, which ends at `end`. On an empty log (no
  /// metadata.version yet) the first transaction is written from `bootstrap` (what `read_bootstrap` gave; nothing when
  /// there is no such file: then with the defaults). With
  /// `open_transaction` (`loader::in_transaction`) the log ends in one that its writer didn't finish: it is aborted.
  [[nodiscard]] spontaneous activate(std::shared_ptr<const image> committed, leader_epoch epoch, offset end,
                                     const std::vector<shared_bytes>& bootstrap, std::int64_t now_ms,
                                     bool open_transaction = false);
  [[nodiscard]] bool active() const { return active_; }
  /// This node leads no more.
  void deactivate();
  /// The quorum has written something of its own, and the log ends at `end` now.
  void skip_to(offset end) { next_offset_ = end; }
  /// The records below `end` are committed.
  void note_committed(offset end) { committed_end_ = end; }

  /// What time brings: brokers whose session ran out are fenced, preferred leaders return
  /// (`auto.leader.rebalance.enable`), and a NoOpRecord says that the log is alive. Call at `next_poll_ms` or later.
  [[nodiscard]] spontaneous poll(std::int64_t now_ms);
  [[nodiscard]] std::int64_t next_poll_ms() const;

  /// The newest state, uncommitted records included.
  [[nodiscard]] const image& latest() const { return latest_; }
  /// When the broker's session was last renewed; nothing if it has none.
  [[nodiscard]] std::optional<std::int64_t> last_contact_ms(broker_id id) const;

  [[nodiscard]] outcome<wire::protocol::create_topics_response> create_topics(
      const wire::protocol::create_topics_request& request, std::int64_t now_ms, wire::arena& arena,
      const mutation_charge& charge = {});
  [[nodiscard]] outcome<wire::protocol::delete_topics_response> delete_topics(
      const wire::protocol::delete_topics_request& request, std::int64_t now_ms, wire::arena& arena,
      const mutation_charge& charge = {});
  [[nodiscard]] outcome<wire::protocol::create_partitions_response> create_partitions(
      const wire::protocol::create_partitions_request& request, std::int64_t now_ms, wire::arena& arena,
      const mutation_charge& charge = {});
  [[nodiscard]] outcome<wire::protocol::incremental_alter_configs_response> incremental_alter_configs(
      const wire::protocol::incremental_alter_configs_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::alter_configs_response> alter_configs(
      const wire::protocol::alter_configs_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::create_acls_response> create_acls(
      const wire::protocol::create_acls_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::delete_acls_response> delete_acls(
      const wire::protocol::delete_acls_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::alter_client_quotas_response> alter_client_quotas(
      const wire::protocol::alter_client_quotas_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::alter_user_scram_credentials_response> alter_user_scram_credentials(
      const wire::protocol::alter_user_scram_credentials_request& request, std::int64_t now_ms, wire::arena& arena);
  /// `version` is the request's: up to 1 the response names the features that were changed. All change or none does.
  [[nodiscard]] outcome<wire::protocol::update_features_response> update_features(
      const wire::protocol::update_features_request& request, std::int16_t version, std::int64_t now_ms,
      wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::broker_registration_response> register_broker(
      const wire::protocol::broker_registration_request& request, std::int64_t now_ms);
  [[nodiscard]] outcome<wire::protocol::broker_heartbeat_response> heartbeat(
      const wire::protocol::broker_heartbeat_request& request, std::int64_t now_ms, wire::arena& arena);
  /// The connection that a broker's heartbeats came over has ended. Its id may be taken over at once by a process that
  /// has the same log directories: their locks show that the one before is gone.
  void broker_disconnected(broker_id id);
  /// The process of the broker that registered with `epoch` has ended: it is fenced without waiting for its session,
  /// unless its heartbeats still come. Answers whether it was.
  [[nodiscard]] outcome<bool> broker_died(broker_id id, std::int64_t epoch, std::int64_t now_ms);
  /// What a partition's leader wants of the in-sync replicas.
  [[nodiscard]] outcome<wire::protocol::alter_partition_response> alter_partition(
      const wire::protocol::alter_partition_request& request, std::int64_t now_ms);
  [[nodiscard]] outcome<wire::protocol::elect_leaders_response> elect_leaders(
      const wire::protocol::elect_leaders_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::alter_partition_reassignments_response> alter_reassignments(
      const wire::protocol::alter_partition_reassignments_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::list_partition_reassignments_response> list_reassignments(
      const wire::protocol::list_partition_reassignments_request& request, std::int64_t now_ms, wire::arena& arena);
  /// Where a broker's replicas lie, as it tells when that isn't what the metadata says.
  [[nodiscard]] outcome<wire::protocol::assign_replicas_to_dirs_response> assign_replicas_to_dirs(
      const wire::protocol::assign_replicas_to_dirs_request& request, std::int64_t now_ms);
  [[nodiscard]] outcome<wire::protocol::controller_registration_response> register_controller(
      const wire::protocol::controller_registration_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::unregister_controller_response> unregister_controller(
      const wire::protocol::unregister_controller_request& request, std::int64_t now_ms, wire::arena& arena);
  [[nodiscard]] outcome<wire::protocol::allocate_producer_ids_response> allocate_producer_ids(
      const wire::protocol::allocate_producer_ids_request& request, std::int64_t now_ms);
  [[nodiscard]] outcome<wire::protocol::unregister_broker_response> unregister_broker(
      const wire::protocol::unregister_broker_request& request, std::int64_t now_ms, wire::arena& arena);

 private:
  using record_list = std::vector<shared_bytes>;

  struct reported_replica {
    replica_report report;
    /// When it was first reported in this leader epoch.
    std::int64_t since_ms = 0;
  };

  /// What is known of a broker beyond its registration, by this controller since it is active.
  struct session {
    std::int64_t last_contact_ms = 0;
    /// It has sent a heartbeat to this controller, and the connection that it came over stands.
    bool connected = false;
    /// Its process has ended or is about to: nobody defends the id any more.
    bool over = false;
    /// Where its registration stands in the log: it may serve once it has read that.
    std::int64_t registration_offset = -1;
    /// The end of the records that its controlled shutdown came to; -1 while it wants none.
    std::int64_t shutdown_offset = -1;
    /// Where a handover last made it a leader. Its wish to stop counts only once it knows of that lead.
    std::int64_t succession_offset = -1;
    /// The last metadata offset that it says it has.
    std::int64_t metadata_offset = -1;
    /// Its last heartbeat is recent, and nothing has suggested since that its process is gone.
    bool responsive = false;
    /// Apache Kafka's brokers send none.
    bool sends_reports = false;
    /// It has registered with directories that predate its last run; kept for a retry of that request.
    bool is_stale_copy = false;
    /// Its registration listed the directories' earlier processes, as those of all later ones will.
    bool has_listed_incarnations = false;
    /// From its last heartbeat.
    std::map<topic_id_partition, reported_replica> reports;
    std::vector<disk_report> slow_disks;
    /// The leads that its crawling disks have lost, by the offset of each change, until it has applied that.
    std::map<offset, replica_report> lost_leads;
  };

  /// Applies `records` to the latest state and gives them their place in the log.
  [[nodiscard]] offset commit(const record_list& records, std::int64_t now_ms);
  template <typename Response>
  [[nodiscard]] outcome<Response> finish(Response response, record_list records, std::int64_t now_ms) {
    const offset first = commit(records, now_ms);
    return {.response = std::move(response), .records = std::move(records), .first_offset = first};
  }
  [[nodiscard]] spontaneous finish(record_list records, std::int64_t now_ms) {
    const offset first = commit(records, now_ms);
    return {.records = std::move(records), .first_offset = first};
  }
  [[nodiscard]] std::int16_t metadata_version() const { return latest_.metadata_version(); }
  [[nodiscard]] uuid random_uuid();

  // controller_topics.cpp
  struct new_topic;
  [[nodiscard]] result<new_topic> plan_topic(const wire::protocol::create_topics_request_types::creatable_topic& asked,
                                             std::size_t room, std::int64_t now_ms);
  [[nodiscard]] result<std::vector<partition>> plan_partitions(
      const wire::protocol::create_topics_request_types::creatable_topic& asked, std::size_t room, std::int64_t now_ms);
  /// For a topic whose creator leaves the number to the cluster. Errors: as `fit_replicas`.
  [[nodiscard]] result<std::int32_t> default_replicas(std::int64_t now_ms) const;
  [[nodiscard]] result<partition> plan_partition(partition_id id, const std::vector<broker_id>& replicas) const;
  [[nodiscard]] result<void> check_manual_assignment(const std::vector<broker_id>& replicas,
                                                     std::optional<std::size_t> replication_factor) const;
  [[nodiscard]] std::size_t partitions_left() const;
  [[nodiscard]] result<record_list> plan_more_partitions(
      const wire::protocol::create_partitions_request_types::create_partitions_topic& asked, std::size_t room);

  // controller_configs.cpp
  struct config_change;
  /// `clears`: what has to follow after all resources' records.
  [[nodiscard]] result<void> alter_resource(const config_resource& resource, const std::vector<config_change>& changes,
                                            const config::topic_rules& rules, record_list& out,
                                            record_list& clears) const;
  /// What both ways to alter configurations share; `change_of(resource, config)` gives the change that one asks for.
  template <typename Response, typename Request, typename ChangeOf>
  [[nodiscard]] outcome<Response> alter_each(const Request& request, std::int64_t now_ms, wire::arena& arena,
                                             ChangeOf change_of);
  [[nodiscard]] result<void> check_resource(const config_resource& resource) const;
  [[nodiscard]] result<void> check_configs(const config_resource& resource, const config_map& all,
                                           const std::vector<config_change>& changes) const;

  // controller_brokers.cpp
  enum class broker_state : std::uint8_t { fenced, unfenced, controlled_shutdown, shutdown_now };
  [[nodiscard]] broker_state state_of(const broker_registration& broker) const;
  [[nodiscard]] broker_state next_state(const broker_registration& broker,
                                        const wire::protocol::broker_heartbeat_request& request) const;
  [[nodiscard]] bool has_leaderships(broker_id broker) const;
  /// Whether the id belongs to a process that lives, as far as is known.
  [[nodiscard]] bool has_live_session(const broker_registration& broker,
                                      const wire::protocol::broker_registration_request& claimant,
                                      std::int64_t now_ms) const;
  [[nodiscard]] result<void> check_registered_features(
      const wire::protocol::broker_registration_request& request) const;
  [[nodiscard]] result<broker_registration> check_registration(
      const wire::protocol::broker_registration_request& request, std::int64_t now_ms) const;
  void fence(const broker_registration& broker, record_list& out) const;
  void unfence(const broker_registration& broker, record_list& out) const;
  void begin_shutdown(const broker_registration& broker, record_list& out) const;
  void change_directories(const broker_registration& broker, const wire::protocol::broker_heartbeat_request& request,
                          record_list& out) const;

  // controller_partitions.cpp
  /// Which broker's state changes, for the partitions that follow from it.
  struct broker_change {
    broker_id removed = no_broker;
    /// Has crashed or lost data, so it isn't eligible to lead before its log was compared with the others (KIP-966).
    broker_id unclean = no_broker;
    /// Registers again after a clean stop.
    broker_id restarted = no_broker;
    /// Has its replica in this directory from now on.
    broker_id moved = no_broker;
    directory_id moved_to;
  };
  /// A change of the partition in which nothing but its leader may have to be another. Refers to the arguments.
  [[nodiscard]] partition_change change_of_partition(const topic_id& id, const topic& t, const partition& p,
                                                     const broker_change& change) const;
  /// Changes leader and ISR of every partition that `concerned` picks among those of the broker that goes.
  void change_leaders(const broker_change& change, const std::function<bool(const partition&)>& concerned,
                      record_list& out) const;
  [[nodiscard]] errc assign_directory(const topic* of, partition_id id, const broker_registration& broker,
                                      const directory_id& directory, record_list& out) const;
  [[nodiscard]] std::int32_t min_insync_replicas(const topic& t) const;
  [[nodiscard]] bool unclean_elections(const topic& t) const;
  [[nodiscard]] bool elr_enabled() const;

  // controller_elections.cpp
  [[nodiscard]] result<void> check_partition_change(
      const wire::protocol::alter_partition_request_types::partition_data& asked, broker_id sender,
      const partition* present) const;
  /// Errors: Kafka's, without a sentence where it has none.
  [[nodiscard]] result<void> elect(const topic* of, std::string_view name, partition_id id, election how,
                                   record_list& out) const;
  /// Both return whether more are due than one run may elect.
  bool elect_preferred(record_list& out) const;
  bool elect_unclean(record_list& out) const;

  // controller_reassignments.cpp
  [[nodiscard]] result<void> start_reassignment(const topic& t, const partition& p,
                                                const std::vector<broker_id>& target, bool may_change_factor,
                                                record_list& out) const;
  [[nodiscard]] result<void> cancel_reassignment(const topic& t, const partition& p, record_list& out) const;
  [[nodiscard]] bool has_reassignments() const;
  /// Most end with a change of their ISR. This ends the others, such as after `min.insync.replicas` was lowered.
  void complete_reassignments(record_list& out) const;

  // controller_recovery.cpp
  [[nodiscard]] bool is_responsive(broker_id id) const;
  /// Null unless the broker has reported this partition in its present leader epoch.
  [[nodiscard]] const reported_replica* find_report(broker_id id, const topic_id& topic, const partition& p) const;
  static void store_reports(session& of, const wire::protocol::broker_heartbeat_request& request, std::int64_t now_ms);
  [[nodiscard]] bool has_sound_successor(const topic& t, const partition& p, broker_id damaged) const;
  /// Takes the replicas that the broker reports as damaged out of the in-sync and the eligible replicas.
  void demote_damaged_replicas(const broker_registration& broker, record_list& out) const;
  /// Raises leader epochs to those in the broker's logs, which are later only if the metadata was rolled back.
  void raise_leader_epochs(const broker_registration& broker, record_list& out) const;
  /// Elects a follower that holds committed records which the leader lacks, if nothing was committed without it.
  void replace_short_leader(const topic& t, const partition& p, broker_id follower, record_list& out) const;
  [[nodiscard]] log_comparison compare_replicas(const partition_change& next, std::int64_t now_ms) const;
  /// Elects, where that is safe, for the partitions without a leader that have a replica on this broker.
  void elect_for_leaderless(broker_id heard_from, std::int64_t now_ms, record_list& out) const;

  // controller_slow_disks.cpp
  /// Of the disk that has this broker's replica.
  [[nodiscard]] disk_pace pace_of(broker_id broker, const partition& p) const;
  void demote_crawling_replicas(broker_id broker, record_list& out);
  /// Those whose change is committed, and later than the offset that the broker has applied.
  [[nodiscard]] std::vector<replica_report> take_lost_leads(session& of, offset applied) const;

  // controller_tiering.cpp
  [[nodiscard]] result<void> check_nodes_have_tiering() const;
  /// Checks a change of `remote.storage.enable`, and drops the remote segments if it is switched off.
  [[nodiscard]] result<void> change_tiering(std::string_view name, const config_map& before, const config_map& after,
                                            record_list& out) const;
  [[nodiscard]] result<void> change_remote_log(broker_id sender, bytes_view asked, record_list& out) const;

  // controller_features.cpp
  [[nodiscard]] result<void> check_feature_update(std::string_view name, std::int16_t level,
                                                  std::int8_t upgrade_type) const;
  /// KIP-966: with eligible leaders on, `min.insync.replicas` must be the same on every broker.
  void make_elr_safe(record_list& out) const;
  [[nodiscard]] result<void> check_supported(std::string_view name, std::int16_t level) const;

  controller_options options_;
  image latest_;
  partition_index index_;
  bool active_ = false;
  leader_epoch epoch_{0};
  offset next_offset_{0};
  offset committed_end_{0};
  std::int64_t last_append_ms_ = 0;
  std::int64_t next_preferred_ms_ = 0;
  std::int64_t next_unclean_ms_ = 0;
  std::int64_t next_completions_ms_ = 0;
  /// Until then, more brokers are expected to follow the last one that has joined the cluster.
  std::int64_t late_brokers_until_ms_ = INT64_MIN;
  std::map<broker_id, session> sessions_;
};

}  // namespace moldau::metadata
