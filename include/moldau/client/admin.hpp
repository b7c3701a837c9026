#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/access.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/options.hpp"
#include "moldau/client/transaction_admin.hpp"
#include "moldau/core/async.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::client {

/// What became of each thing that a call named.
template <typename Key, typename T = void>
using outcomes = std::map<Key, result<T>>;

/// The same for whoever only cares whether it was done.
template <typename Key, typename T>
[[nodiscard]] outcomes<Key> without_values(const outcomes<Key, T>& all) {
  outcomes<Key> out;
  for (const auto& [key, outcome] : all) out[key] = outcome ? result<void>() : std::unexpected(outcome.error());
  return out;
}

/// A topic to create.
struct new_topic {
  std::string name = {};
  /// Default: the broker's `num.partitions`.
  std::int32_t partitions = -1;
  /// Default: the broker's `default.replication.factor`.
  std::int16_t replication_factor = -1;
  /// Replicas by partition; instead of the two numbers.
  std::vector<std::vector<broker_id>> assignments = {};
  std::map<std::string, std::string> configs = {};
};

/// A topic as it was made, or with `validate_only` would be.
struct created_topic {
  /// Zero where the broker is older than 2.8.
  topic_id id;
  /// -1 if this client may not read them.
  std::int32_t partitions = -1;
  std::int16_t replication_factor = -1;
  /// With the defaults that it inherits; without what is sensitive.
  std::map<std::string, std::string> configs = {};
};

/// How a topic grows.
struct new_partitions {
  /// How many there shall be in all.
  std::int32_t total = 0;
  /// Replicas of each new partition, in order. Default: the controller chooses.
  std::vector<std::vector<broker_id>> assignments = {};
};

/// One topic of the cluster's list.
struct listed_topic {
  std::string name;
  topic_id id = {};
  bool is_internal = false;
  std::size_t partitions = 0;
  std::size_t replication_factor = 0;
};

/// A partition's leader and replicas.
struct described_partition {
  partition_id id;
  broker_id leader = no_broker;
  moldau::leader_epoch leader_epoch = no_leader_epoch;
  std::vector<broker_id> replicas = {};
  std::vector<broker_id> in_sync_replicas = {};
  std::vector<broker_id> offline_replicas = {};
  /// Out of sync, yet they may lead without losing what was acknowledged (KIP-966). Of brokers from 4.0.
  std::vector<broker_id> eligible_leader_replicas = {};
  /// The in-sync replicas before the last of them went. Of brokers from 4.0.
  std::vector<broker_id> last_known_eligible_leader_replicas = {};
};

/// A topic with its partitions.
struct described_topic {
  std::string name;
  topic_id id = {};
  bool is_internal = false;
  std::vector<described_partition> partitions = {};
  /// If they were asked for.
  std::vector<acl_operation> authorized_operations = {};
};

/// What a description shall tell besides.
struct describe_options {
  /// What this client may do with what is described. Default: not told.
  bool authorized_operations = false;
};

/// The kind of thing that properties belong to, numbered as in the protocol.
enum class resource_type : std::int8_t { topic = 2, broker = 4, broker_logger = 8, client_metrics = 16, group = 32 };

/// Something that has configuration. A broker's name is its id; "" are all brokers.
struct config_resource {
  resource_type type = resource_type::topic;
  std::string name = {};

  friend auto operator<=>(const config_resource&, const config_resource&) = default;
};

/// Which layer gave a value, numbered as on the wire.
enum class config_source : std::int8_t {
  unknown = 0,
  topic = 1,
  broker = 2,
  cluster = 3,
  file = 4,
  default_value = 5,
  broker_logger = 6,
  client_metrics = 7,
  group = 8,
};

/// What kind of value a property has, numbered as on the wire.
enum class config_type : std::int8_t {
  unknown = 0,
  boolean = 1,
  string = 2,
  int32 = 3,
  int16 = 4,
  int64 = 5,
  floating_point = 6,
  list = 7,
  class_name = 8,
  password = 9,
};

/// A layer that has a say in a value, nearest first.
struct config_synonym {
  std::string name;
  std::optional<std::string> value = {};
  config_source source = config_source::unknown;
};

/// A property with its value, and where the value comes from.
struct config_entry {
  std::string name;
  /// Nothing for null and for what is sensitive.
  std::optional<std::string> value = {};
  config_source source = config_source::unknown;
  bool is_read_only = false;
  bool is_sensitive = false;
  config_type type = config_type::unknown;
  std::vector<config_synonym> synonyms = {};
  /// If it was asked for.
  std::optional<std::string> documentation = {};
};

/// A change of one property.
struct config_change {
  enum class operation : std::int8_t { set = 0, remove = 1, append = 2, subtract = 3 };
  std::string name = {};
  operation what = operation::set;
  /// Not for `remove`.
  std::string value = {};
};

/// Which groups to list; what is empty leaves nothing out. Brokers that are too old to choose list more.
struct group_filter {
  /// "Stable", "Empty", "PreparingRebalance", ... Brokers from 2.6.
  std::vector<std::string> states = {};
  /// "classic", "consumer", "share", "streams". Brokers from 3.8.
  std::vector<std::string> types = {};
};

/// One group of the cluster's list.
struct listed_group {
  std::string id;
  /// "consumer", or what else its members call themselves.
  std::string protocol_type = {};
  /// "Stable", "Empty", ...; empty where the broker is too old to say.
  std::string state = {};
  /// "classic", "consumer", ...
  std::string type = {};
};

/// A member of a described group.
struct group_member_info {
  std::string id;
  std::optional<std::string> instance_id = {};
  std::string client_id = {};
  std::string host = {};
  /// Of consumers.
  std::vector<topic_partition> assignment = {};
  /// In a group of the consumer protocol (KIP-848): the member's epoch, the partitions that it is to get, and whether
  /// it still speaks the classic protocol.
  std::optional<std::int32_t> epoch = {};
  std::optional<std::vector<topic_partition>> target_assignment = {};
  bool is_classic = true;
};

/// A group with its state and its members.
struct described_group {
  std::string id;
  std::string state = {};
  std::string protocol_type = {};
  /// The assignor's name.
  std::string protocol = {};
  std::vector<group_member_info> members = {};
  broker_id coordinator = no_broker;
  /// If they were asked for.
  std::vector<acl_operation> authorized_operations = {};
  /// "classic", "consumer" (KIP-848), "share" (KIP-932) or "streams" (KIP-1071).
  std::string type = "classic";
  /// Unless it is a classic group: its epoch, and the epoch of its target assignment.
  std::optional<std::int32_t> epoch = {};
  std::optional<std::int32_t> assignment_epoch = {};
};

/// A share group's progress in one partition.
struct share_offset {
  /// The group has finished all records before it. Empty while the group hasn't stored one.
  std::optional<moldau::offset> start = {};
  /// The records that the group hasn't finished. Empty without a start offset, and with brokers before 4.2.
  std::optional<std::int64_t> lag = {};
};

/// A member that shall leave its group: by its instance id if it has one, otherwise by its member id.
struct leaving_member {
  std::string member_id = {};
  std::optional<std::string> instance_id = {};
  /// Shown in the coordinator's log.
  std::string reason = {};
};

/// A node of the cluster and its address.
struct cluster_node {
  broker_id id;
  std::string host = {};
  std::uint16_t port = 0;
  std::optional<std::string> rack = {};
  bool is_fenced = false;
};

/// The cluster's id, controller and nodes.
struct described_cluster {
  std::string id;
  broker_id controller = no_broker;
  /// Fenced ones too, where the broker tells of them (from 4.0).
  std::vector<cluster_node> nodes = {};
  /// If they were asked for.
  std::vector<acl_operation> authorized_operations = {};
};

/// A voter or an observer of the metadata quorum, and how far it has fetched.
struct quorum_replica {
  broker_id id;
  directory_id directory = {};
  moldau::offset log_end_offset = {};
  /// Milliseconds since 1970, or -1.
  std::int64_t last_fetch_ms = -1;
  std::int64_t last_caught_up_ms = -1;
};

/// The metadata quorum's leader, voters and observers.
struct described_quorum {
  broker_id leader;
  moldau::leader_epoch leader_epoch = {};
  moldau::offset high_watermark = {};
  std::vector<quorum_replica> voters = {};
  std::vector<quorum_replica> observers = {};
};

/// Where a voter of the metadata quorum takes requests.
struct voter_listener {
  std::string name = {};
  std::string host = {};
  std::uint16_t port = 0;
};

/// The levels of one feature that are supported and in use.
struct feature_level {
  std::int16_t supported_least = 0;
  std::int16_t supported_most = 0;
  /// Nothing if it isn't finalized.
  std::optional<std::int16_t> finalized = {};
};

/// The cluster's features and their levels.
struct described_features {
  std::map<std::string, feature_level> features;
  std::int64_t epoch = -1;
};

/// A new level for one feature.
struct feature_change {
  std::string feature = {};
  std::int16_t level = 0;
  enum class kind : std::int8_t { upgrade = 1, safe_downgrade = 2, unsafe_downgrade = 3 };
  kind what = kind::upgrade;
};

/// A replica in a log directory, with its size.
struct log_dir_replica {
  topic_partition partition;
  std::int64_t size_bytes = 0;
  std::int64_t offset_lag = 0;
  bool is_future = false;
  /// From the moldau leader of a tiered partition: its bytes in the object store, and those that await their upload.
  /// 0 from a follower; -1 if the partition isn't tiered.
  std::int64_t remote_bytes = -1;
  std::int64_t upload_lag_bytes = -1;
  /// Why this replica's last request to the object store has failed; otherwise empty.
  std::string tiering_error = {};
};

/// A broker's log directory, with its free space and its replicas.
struct described_log_dir {
  std::string path;
  /// `errc::none`, or why it is offline.
  errc state = errc::none;
  std::int64_t total_bytes = -1;
  std::int64_t usable_bytes = -1;
  /// Takes no new partitions. Of brokers from 4.3.
  bool is_cordoned = false;
  std::vector<log_dir_replica> replicas = {};
  /// Equal for directories of one broker that share their free space. Empty if it is unknown, as from Apache Kafka.
  std::string file_system_id = {};
  /// Sentences that name the directory; only moldau sends them. Problems hinder clients now, and warnings are risks.
  std::vector<std::string> problems = {};
  std::vector<std::string> warnings = {};
};

/// A time that ListOffsets knows by a number of its own, or milliseconds since 1970.
struct offset_spec {
  std::int64_t timestamp_ms = -1;

  friend auto operator<=>(const offset_spec&, const offset_spec&) = default;

  [[nodiscard]] static constexpr offset_spec latest() { return {-1}; }
  [[nodiscard]] static constexpr offset_spec earliest() { return {-2}; }
  /// Of the record with the latest timestamp. Brokers from 3.0.
  [[nodiscard]] static constexpr offset_spec max_timestamp() { return {-3}; }
  /// The first on the leader's own disk, with tiered storage (KIP-405). Brokers from 3.4.
  [[nodiscard]] static constexpr offset_spec earliest_local() { return {-4}; }
  /// The last in tiered storage (KIP-1005). Brokers from 3.8.
  [[nodiscard]] static constexpr offset_spec latest_tiered() { return {-5}; }
  /// The first that isn't in tiered storage yet (KIP-1023). Brokers from 4.2.
  [[nodiscard]] static constexpr offset_spec earliest_pending_upload() { return {-6}; }
  [[nodiscard]] static constexpr offset_spec at(std::int64_t ms) { return {ms}; }
};

/// The offset that an `offset_spec` stands for in one partition.
struct listed_offset {
  moldau::offset offset = no_offset;
  std::int64_t timestamp_ms = -1;
  moldau::leader_epoch leader_epoch = no_leader_epoch;
};

/// Where an epoch of a partition's leaders ended (KIP-320).
struct epoch_end {
  /// The largest epoch up to the one that was asked for.
  moldau::leader_epoch leader_epoch = no_leader_epoch;
  /// The offset behind its last record.
  moldau::offset end_offset = no_offset;

  friend bool operator==(const epoch_end&, const epoch_end&) = default;
};

/// What a partition's leader keeps of a producer that is idempotent or has transactions.
struct producer_state {
  producer_id id = no_producer_id;
  std::int32_t epoch = -1;
  std::int32_t last_sequence = -1;
  std::int64_t last_timestamp_ms = -1;
  /// -1 without transactions.
  std::int32_t coordinator_epoch = -1;
  /// Where its open transaction begins, if there is one.
  std::optional<moldau::offset> transaction_start = {};
};

/// The hash function of a SCRAM credential.
enum class scram_mechanism : std::int8_t { sha_256 = 1, sha_512 = 2 };

/// A user's SCRAM credential, without its secrets.
struct scram_credential_info {
  scram_mechanism mechanism = scram_mechanism::sha_512;
  std::int32_t iterations = 0;
};

/// Sets or deletes a user's password for one mechanism.
struct user_change {
  std::string user;
  scram_mechanism mechanism = scram_mechanism::sha_512;
  /// None deletes it. The client salts and hashes it; send it over TLS all the same, because the hash allows a login.
  std::optional<std::string> password = {};
  /// From 4096 to 16384.
  std::int32_t iterations = 4096;
};

/// The kind of a leader election.
enum class election : std::int8_t {
  preferred = 0,  ///< The first of the replicas, if it is in sync.
  unclean = 1,    ///< Any replica that is alive, where none is in sync: acknowledged records may be lost.
};

/// A partition on its way to other brokers (KIP-455).
struct reassignment {
  /// The target, followed by `removing`.
  std::vector<broker_id> replicas = {};
  std::vector<broker_id> adding = {};
  std::vector<broker_id> removing = {};
};

/// Each partition's new replicas, the preferred leader first. Nothing cancels its reassignment.
using reassignment_targets = std::map<topic_partition, std::optional<std::vector<broker_id>>>;

/// Options of a reassignment of partitions.
struct reassignment_options {
  /// Whether a target may have another number of replicas than its partition. False needs brokers from 4.1.
  bool allow_replication_factor_change = true;
};

/// Looks at and changes a cluster. Any number of threads may use one. Works with brokers from Kafka 2.8 on; a call that
/// a broker is too old for fails with `errc::unsupported_version` and a sentence.
///
/// A call that names several things answers for each; it fails as a whole only when the cluster can't be asked. What
/// fails in passing (a moved controller, a coordinator that is loading) is tried again within `api_timeout_ms`.
///
///     auto a = admin::make({.bootstrap_servers = {"localhost:9092"}}).value();
///     const auto made = a.create_topics({{.name = "orders", .partitions = 6}}).get().value();
///     if (!made.at("orders")) std::cerr << made.at("orders").error().message << '\n';
class admin {
 public:
  /// Nothing is connected yet. Errors: `errc::invalid_argument`, with every mistake.
  [[nodiscard]] MOLDAU_API static result<admin> make(client_options options);

  MOLDAU_API admin(admin&&) noexcept;
  MOLDAU_API admin& operator=(admin&&) noexcept;
  MOLDAU_API ~admin();

  MOLDAU_API async<std::vector<listed_topic>> list_topics();
  MOLDAU_API async<outcomes<std::string, described_topic>> describe_topics(std::vector<std::string> names,
                                                                           describe_options with = {});
  /// Brokers from 3.1.
  MOLDAU_API async<outcomes<topic_id, described_topic>> describe_topics_by_id(std::vector<topic_id> ids,
                                                                              describe_options with = {});
  /// With `validate_only` nothing is made.
  MOLDAU_API async<outcomes<std::string, created_topic>> create_topics(std::vector<new_topic> topics,
                                                                       bool validate_only = false);
  MOLDAU_API async<outcomes<std::string>> delete_topics(std::vector<std::string> names);
  /// Brokers from 2.8.
  MOLDAU_API async<outcomes<topic_id>> delete_topics_by_id(std::vector<topic_id> ids);
  MOLDAU_API async<outcomes<std::string>> create_partitions(std::map<std::string, new_partitions> topics,
                                                            bool validate_only = false);
  /// Deletes what is before each offset (-1: everything); gives the new first offsets.
  MOLDAU_API async<outcomes<topic_partition, moldau::offset>> delete_records(
      std::map<topic_partition, moldau::offset> before);
  /// With `read_committed`, the latest is where the first open transaction begins.
  MOLDAU_API async<outcomes<topic_partition, listed_offset>> list_offsets(
      std::map<topic_partition, offset_spec> of, isolation level = isolation::read_uncommitted);
  MOLDAU_API async<outcomes<topic_partition, epoch_end>> epoch_ends(std::map<topic_partition, leader_epoch> epochs);
  /// As each partition's leader knows them.
  MOLDAU_API async<outcomes<topic_partition, std::vector<producer_state>>> describe_producers(
      std::vector<topic_partition> partitions);
  /// Without a list: of all partitions; then those that needed none are left out.
  MOLDAU_API async<outcomes<topic_partition>> elect_leaders(
      election how, std::optional<std::vector<topic_partition>> partitions = {});
  /// Starts, changes or cancels reassignments, and doesn't wait for the records to be copied. Errors of a partition:
  /// `invalid_replica_assignment`, `invalid_replication_factor`, `no_reassignment_in_progress`.
  MOLDAU_API async<outcomes<topic_partition>> alter_reassignments(reassignment_targets targets,
                                                                  reassignment_options with = {});
  /// All that are in progress, as the controller knows them.
  MOLDAU_API async<std::map<topic_partition, reassignment>> list_reassignments();

  /// Every value with the layers that have a say in it.
  MOLDAU_API async<outcomes<config_resource, std::vector<config_entry>>> describe_configs(
      std::vector<config_resource> of, bool documentation = false);
  MOLDAU_API async<outcomes<config_resource>> alter_configs(
      std::map<config_resource, std::vector<config_change>> changes, bool validate_only = false);
  /// What has configuration, of these types or of all: every topic and broker, but groups and client metrics only where
  /// something is set. Brokers from 4.1; `client_metrics` alone from 3.7.
  MOLDAU_API async<std::vector<config_resource>> list_config_resources(std::vector<resource_type> of = {});

  /// SCRAM users; all of them if none is named. An unknown one has `errc::resource_not_found`.
  MOLDAU_API async<outcomes<std::string, std::vector<scram_credential_info>>> describe_users(
      std::vector<std::string> names = {});
  /// A user's changes are made in order, up to the first that fails. Other brokers learn of them a moment later.
  MOLDAU_API async<outcomes<std::string>> alter_users(std::vector<user_change> changes);

  /// Those of all brokers. Fails if a broker of the cluster doesn't respond within `api_timeout_ms`.
  MOLDAU_API async<std::vector<listed_group>> list_groups(group_filter only = {});
  /// The same with an outcome for each broker, so that one that is down doesn't hide the groups of the others.
  MOLDAU_API async<outcomes<broker_id, std::vector<listed_group>>> list_groups_by_broker(group_filter only = {});
  MOLDAU_API async<outcomes<std::string, described_group>> describe_groups(std::vector<std::string> ids,
                                                                           describe_options with = {});
  MOLDAU_API async<outcomes<std::string>> delete_groups(std::vector<std::string> ids);
  /// By instance id, where a member has one, or member id. No members: all that the group has.
  MOLDAU_API async<outcomes<std::string>> remove_members(std::string group, std::vector<leaving_member> members = {});
  /// What the group has committed: of these partitions, or of all. Partitions without a commit are left out.
  MOLDAU_API async<std::map<topic_partition, committed_offset>> group_offsets(
      std::string group, std::optional<std::vector<topic_partition>> partitions = {});
  /// Sets offsets of a group without members.
  MOLDAU_API async<outcomes<topic_partition>> alter_group_offsets(std::string group,
                                                                  std::map<topic_partition, committed_offset> offsets);
  MOLDAU_API async<outcomes<topic_partition>> delete_group_offsets(std::string group,
                                                                   std::vector<topic_partition> partitions);
  /// The start offset and the lag of each partition that a share group has state for. Brokers from 4.1.
  MOLDAU_API async<outcomes<topic_partition, share_offset>> share_group_offsets(std::string group);
  /// Sets a share group's start offsets, and forgets its acknowledgements and delivery counts in those partitions. An
  /// unknown group is created. Errors: `non_empty_group`.
  MOLDAU_API async<outcomes<topic_partition>> alter_share_group_offsets(
      std::string group, std::map<topic_partition, moldau::offset> offsets);
  /// Deletes a share group's state for whole topics. Errors: `non_empty_group`, `group_id_not_found`.
  MOLDAU_API async<outcomes<std::string>> delete_share_group_offsets(std::string group,
                                                                     std::vector<std::string> topics);

  /// The transactional ids of all coordinators, sorted. Brokers from 3.0. Errors: `invalid_argument` for a state that
  /// the brokers don't know.
  MOLDAU_API async<std::vector<listed_transaction>> list_transactions(transaction_filter only = {});
  /// Brokers from 3.0. An unknown id has `errc::transactional_id_not_found`.
  MOLDAU_API async<outcomes<std::string, described_transaction>> describe_transactions(std::vector<std::string> ids);
  /// Fences the producers with these transactional ids. An id's outcome comes when its open transaction has ended:
  /// aborted, unless its commit was decided already. An unknown id is created.
  MOLDAU_API async<outcomes<std::string, fenced_producer>> fence_producers(std::vector<std::string> ids);
  /// Transactions that are open in a partition although no coordinator will end them (KIP-664). They hold back
  /// `read_committed` readers and compaction. Fails if a partition or a coordinator can't be asked.
  MOLDAU_API async<std::vector<open_transaction>> find_hanging_transactions(hanging_search where = {});
  /// Writes an abort marker to one partition, without the coordinator. Use it for hanging transactions only: a live one
  /// could still commit in its other partitions. `fence_producers` aborts a live one.
  /// Errors: `invalid_producer_epoch`, `transaction_coordinator_fenced` (the transaction has ended meanwhile).
  MOLDAU_API async<void> abort_transaction(open_transaction which);

  MOLDAU_API async<described_cluster> describe_cluster(describe_options with = {});
  MOLDAU_API async<described_quorum> describe_quorum();
  /// Makes a controller that has caught up a voter (KIP-853); needs `kraft.version` 1. `directory` is the one that
  /// `describe_quorum` shows for it. Without `listeners`, a moldau leader takes the registered ones; Kafka's needs
  /// them.
  MOLDAU_API async<void> add_voter(broker_id id, directory_id directory, std::vector<voter_listener> listeners = {});
  MOLDAU_API async<void> remove_voter(broker_id id, directory_id directory);
  /// Forgets a broker that is gone for good. Its replicas stay assigned to its id.
  MOLDAU_API async<void> unregister_broker(broker_id id);
  MOLDAU_API async<described_features> describe_features();
  MOLDAU_API async<outcomes<std::string>> update_features(std::vector<feature_change> changes,
                                                          bool validate_only = false);
  /// By broker; all brokers if none is named.
  MOLDAU_API async<outcomes<broker_id, std::vector<described_log_dir>>> describe_log_dirs(
      std::vector<broker_id> of = {});

  /// Creating an ACL that exists succeeds. Without an authorizer, the ACL calls fail with `errc::security_disabled`.
  MOLDAU_API async<outcomes<acl_binding>> create_acls(std::vector<acl_binding> acls);
  /// Sorted.
  MOLDAU_API async<std::vector<acl_binding>> describe_acls(acl_filter only = {});
  /// Gives the ACLs that each filter has deleted. A filter with all its defaults deletes every ACL.
  MOLDAU_API async<outcomes<acl_filter, std::vector<acl_binding>>> delete_acls(std::vector<acl_filter> filters);

  MOLDAU_API async<std::map<quota_entity, quota_values>> describe_client_quotas(quota_filter only = {});
  /// With `validate_only` nothing changes.
  MOLDAU_API async<outcomes<quota_entity>> alter_client_quotas(std::map<quota_entity, quota_changes> changes,
                                                               bool validate_only = false);

  MOLDAU_API async<client::statistics> statistics();
  /// Ends what is under way with `errc::closed`; later calls fail with it. Any number of times.
  MOLDAU_API async<void> close();

  class impl;

 private:
  MOLDAU_API explicit admin(std::shared_ptr<impl> body);
  std::shared_ptr<impl> impl_;
};

}  // namespace moldau::client
