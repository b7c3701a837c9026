#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/core/errc.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "moldau/core/world.hpp"

namespace moldau::testing {

/// A request's kind, numbered as on the wire: those that the fake broker serves.
enum class api : std::int16_t {
  produce = 0,
  fetch = 1,
  list_offsets = 2,
  metadata = 3,
  offset_commit = 8,
  offset_fetch = 9,
  find_coordinator = 10,
  join_group = 11,
  heartbeat = 12,
  leave_group = 13,
  sync_group = 14,
  describe_groups = 15,
  list_groups = 16,
  api_versions = 18,
  create_topics = 19,
  delete_topics = 20,
  delete_records = 21,
  init_producer_id = 22,
  offset_for_leader_epoch = 23,
  add_partitions_to_txn = 24,
  add_offsets_to_txn = 25,
  end_txn = 26,
  write_txn_markers = 27,
  txn_offset_commit = 28,
  describe_configs = 32,
  describe_log_dirs = 35,
  create_partitions = 37,
  delete_groups = 42,
  incremental_alter_configs = 44,
  offset_delete = 47,
  describe_quorum = 55,
  update_features = 57,
  describe_cluster = 60,
  describe_producers = 61,
  describe_transactions = 65,
  list_transactions = 66,
  list_config_resources = 74,
  share_group_heartbeat = 76,
  share_group_describe = 77,
  share_fetch = 78,
  share_acknowledge = 79,
  describe_share_group_offsets = 90,
  alter_share_group_offsets = 91,
  delete_share_group_offsets = 92,
};

/// Whose versions of the protocol the brokers speak.
enum class kafka_release : std::uint8_t { v2_8, v4_3 };

/// A topic of the fake cluster.
struct fake_topic {
  std::string name;
  std::int32_t partitions = 1;
  std::map<std::string, std::string> configs;
};

/// A record as a partition holds it; a producer's, or one that a test appends.
struct fake_record {
  moldau::offset offset = no_offset;
  /// Milliseconds since 1970. Default for `append`: the brokers' clock.
  std::int64_t timestamp_ms = -1;
  std::optional<std::string> key;
  std::optional<std::string> value;
  std::vector<std::pair<std::string, std::optional<std::string>>> headers;
  moldau::producer_id producer_id = no_producer_id;
  moldau::producer_epoch producer_epoch = no_producer_epoch;
  /// Part of its producer's open transaction, which begins with it if none is open: who reads committed records only
  /// doesn't get past it until `fake_broker::end_transaction`.
  bool is_transactional = false;
};

/// A request that came in whole.
struct seen_request {
  broker_id on;
  testing::api api = testing::api::api_versions;
  std::int16_t version = 0;
  std::int32_t correlation_id = 0;
  std::string client_id;
  std::size_t size_bytes = 0;
  /// Counts the cluster's connections from 1.
  std::uint64_t connection = 0;
};

/// A member of a `fake_group`.
struct fake_group_member {
  std::string id;
  std::optional<std::string> instance_id;
  std::string client_id;
};

/// The state of a group in the fake cluster.
struct fake_group {
  /// "Empty", "PreparingRebalance", "CompletingRebalance", "Stable"; "Dead" for one that nobody has made.
  std::string state = "Dead";
  std::int32_t generation = 0;
  /// The assignor's name.
  std::string protocol;
  std::string leader;
  std::vector<fake_group_member> members;
};

/// A transactional id as its coordinator knows it.
struct fake_transaction {
  /// "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"; "Dead" for an unknown id.
  std::string state = "Dead";
  moldau::producer_id producer_id = no_producer_id;
  moldau::producer_epoch producer_epoch = no_producer_epoch;
  std::vector<topic_partition> partitions = {};
};

/// What goes wrong with requests to come.
///
///     cluster.inject({.what = fault::kind::error, .of = api::produce, .times = 2, .code = errc::not_enough_replicas});
///     cluster.inject({.what = fault::kind::cut_response, .of = api::fetch, .byte = 17});
struct fault {
  enum class kind : std::uint8_t {
    error,         ///< Answered with `code` instead of being carried out (with `carried_out`: after it).
    delay,         ///< The answer comes later by `by`; those behind it on its connection wait too.
    drop,          ///< Carried out; its answer is left out, those behind it come.
    hang,          ///< Neither this nor any later request of its connection is answered, nor carried out.
    duplicate,     ///< The answer comes twice.
    swap,          ///< The answer comes behind the next one of its connection.
    cut_request,   ///< The connection ends once `byte` bytes of the request have come, which isn't carried out.
    cut_response,  ///< Carried out; the connection ends behind `byte` bytes of the answer.
    change,        ///< The answer's bytes (with their length in front) go through the function `change`.
    late_request,  ///< The connection ends at once, and the request is carried out `by` later.
  };
  kind what = kind::error;
  /// Default: requests of any kind.
  std::optional<testing::api> of;
  /// Default: on any broker.
  std::optional<broker_id> on;
  /// So many that match pass first.
  std::size_t skip = 0;
  /// So many are struck. The faults are asked in the order of their injection; one strikes a request.
  std::size_t times = 1;
  errc code = errc::none;
  bool carried_out = false;
  std::chrono::milliseconds by{0};
  std::size_t byte = 0;
  /// On the brokers' thread.
  std::function<void(std::vector<std::byte>& answer)> change;
};

/// The size, topics and settings of a fake cluster.
struct fake_broker_options {
  /// How many; their ids are 1 to n.
  std::int32_t brokers = 1;
  std::string cluster_id = "fake-cluster";
  /// There from the beginning.
  std::vector<fake_topic> topics;
  /// Whether a Metadata request makes topics that aren't there. Default: false. `auto.create.topics.enable`
  bool auto_create_topics = false;
  /// Of topics that don't say. Default: 1. `num.partitions`
  std::int32_t default_partitions = 1;
  /// A batch isn't larger, in bytes, but where a topic's `max.message.bytes` says otherwise. Default: 1048588.
  /// `message.max.bytes`
  std::size_t batch_bytes_max = 1'048'588;
  /// How long a group waits for more members when its first one comes, in ms. Default: 0.
  /// `group.initial.rebalance.delay.ms`
  std::int64_t initial_rebalance_delay_ms = 0;
  /// Racks by broker, for consumers that want the nearest replica (KIP-392).
  std::map<broker_id, std::string> racks;
  /// Default: 4.3's versions.
  kafka_release release = kafka_release::v4_3;
  /// A kind's highest version, if that is to be lower; -1 takes the kind away.
  std::map<testing::api, std::int16_t> versions_max;

  /// Default: the real one, with a thread of the cluster's own.
  moldau::world world;
  /// How clients reach it. Default: 127.0.0.1; in a simulation, the name of the host whose `world` it has.
  std::string host = "127.0.0.1";
  /// The first broker's; the others' follow it. Default: 0, free ones.
  std::uint16_t first_port = 0;

  /// With 2, clients may use the new transaction protocol (KIP-890). Kafka 2.8 has the old one only. Default: 2.
  /// `transaction.version`
  std::int16_t transaction_version = 2;
  /// In ms. Default: 900000. `transaction.max.timeout.ms`
  std::int32_t transaction_timeout_max_ms = 900'000;
  /// How long after a commit or an abort its markers are written, in ms. Until then readers don't see the outcome, and
  /// the next transaction gets `errc::concurrent_transactions`. Default: 0.
  std::int64_t marker_delay_ms = 0;
  /// The epoch that a new transactional id begins with; at 32766 the producer id changes. Default: 0.
  std::int16_t first_transaction_epoch = 0;

  /// How long a member of a share group holds a record, in ms. Default: 30000. `group.share.record.lock.duration.ms`
  std::int32_t share_lock_duration_ms = 30'000;
  /// A share group gives a record up after this many deliveries. Default: 5. `group.share.delivery.count.limit`
  std::int16_t share_delivery_limit = 5;
  /// Whether share groups begin at the start of a partition instead of its end. Default: false.
  /// `share.auto.offset.reset`
  bool share_from_earliest = false;
};

/// A Kafka cluster in memory, for tests: brokers on real sockets (or on a simulated host's), with topics, idempotent
/// produce, transactions, fetch sessions and long polls, consumer groups of the classic protocol, share groups,
/// offsets and admin calls; and with what real ones can't offer: a look inside, and faults on demand.
///
///     auto cluster = fake_broker::start({.topics = {{.name = "t", .partitions = 3}}}).value();
///     auto p = client::producer::make({.client = {.bootstrap_servers = cluster.bootstrap_servers()}}).value();
///     cluster.inject({.what = fault::kind::error, .of = api::produce, .code = errc::not_leader_or_follower});
///     p.send({.topic = "t", .value = as_bytes("hello")}).get().value();
///     assert(cluster.records({"t", partition_id(0)}).size() == 1);
///
/// Not there: replication between the
/// brokers (all have every partition's one log), retention, quotas, security. Names that nobody knows (topics, brokers)
/// give `errc::invalid_argument`, or empty answers. Any thread may call anything; in a simulation, the simulation's
/// own.
class fake_broker {
 public:
  /// The brokers listen when it returns. Errors: `already_exists` (a port is taken), `io_error`, `invalid_argument`.
  [[nodiscard]] MOLDAU_API static result<fake_broker> start(fake_broker_options options = {});

  MOLDAU_API fake_broker(fake_broker&&) noexcept;
  MOLDAU_API fake_broker& operator=(fake_broker&&) noexcept;
  /// Closes all connections, at once.
  MOLDAU_API ~fake_broker();

  /// "host:port" of each broker.
  [[nodiscard]] MOLDAU_API std::vector<std::string> bootstrap_servers() const;

  /// Errors: `topic_already_exists`, `invalid_partitions`.
  MOLDAU_API result<void> create_topic(fake_topic topic);
  MOLDAU_API result<void> delete_topic(const std::string& name);
  /// Errors: `invalid_partitions` for no more than there are.
  MOLDAU_API result<void> add_partitions(const std::string& topic, std::int32_t total);
  /// As a producer without idempotence would; its offset.
  /// Errors: `invalid_argument` for a transactional record without a producer.
  MOLDAU_API result<moldau::offset> append(const topic_partition& to, fake_record record);
  /// Writes the marker that commits or aborts a producer's transaction in that partition.
  /// Errors: `invalid_txn_state` if none is open.
  MOLDAU_API result<void> end_transaction(const topic_partition& in, moldau::producer_id of, bool commit);
  /// Including those of open and aborted transactions.
  [[nodiscard]] MOLDAU_API std::vector<fake_record> records(const topic_partition& of) const;
  /// The records that a `read_committed` consumer gets.
  [[nodiscard]] MOLDAU_API std::vector<fake_record> committed_records(const topic_partition& of) const;
  /// Where the first open transaction begins; without one, the end offset.
  [[nodiscard]] MOLDAU_API moldau::offset last_stable_offset(const topic_partition& of) const;
  [[nodiscard]] MOLDAU_API moldau::offset start_offset(const topic_partition& of) const;
  [[nodiscard]] MOLDAU_API moldau::offset end_offset(const topic_partition& of) const;
  /// What is below `before` goes, as by retention.
  MOLDAU_API result<void> delete_records(const topic_partition& of, moldau::offset before);
  /// What is from `to` on goes, whole batches at a time, and the leader's epoch rises: an unclean election (KIP-320).
  MOLDAU_API result<void> truncate(const topic_partition& of, moldau::offset to);

  [[nodiscard]] MOLDAU_API broker_id leader(const topic_partition& of) const;
  /// The leader's epoch rises. A broker without a replica gets one.
  MOLDAU_API result<void> move_leader(const topic_partition& of, broker_id to);
  [[nodiscard]] MOLDAU_API broker_id coordinator(const std::string& group) const;
  /// Both calls take a transactional id too. Groups keep their members and offsets, and transactions stay open.
  MOLDAU_API result<void> move_coordinator(const std::string& group, broker_id to);
  /// What the brokers call their cluster from now on.
  MOLDAU_API void set_cluster_id(std::string id);
  /// Its connections end and its port is closed; other brokers take its partitions and groups over.
  MOLDAU_API result<void> stop_broker(broker_id which);
  MOLDAU_API result<void> start_broker(broker_id which);
  /// From now on it refuses to append, with `errc::kafka_storage_error`.
  MOLDAU_API result<void> set_disk_full(broker_id which, bool full);
  /// Ends every connection.
  MOLDAU_API void disconnect_all();

  [[nodiscard]] MOLDAU_API fake_group group(const std::string& id) const;
  [[nodiscard]] MOLDAU_API std::map<topic_partition, moldau::offset> committed(const std::string& group) const;
  /// Makes the members join anew.
  MOLDAU_API void rebalance(const std::string& group);
  /// The group forgets that member, as after its session's timeout.
  MOLDAU_API void remove_member(const std::string& group, const std::string& member);

  [[nodiscard]] MOLDAU_API fake_transaction transaction(const std::string& id) const;
  /// Aborts the id's open transaction now, as its timeout would. Errors: `invalid_txn_state` if none is open.
  MOLDAU_API result<void> expire_transaction(const std::string& id);

  MOLDAU_API void inject(fault what);
  MOLDAU_API void clear_faults();
  /// How many requests the injected faults are still to strike.
  [[nodiscard]] MOLDAU_API std::size_t faults_left() const;

  /// All since the start or `forget_requests`, in the order of their coming.
  [[nodiscard]] MOLDAU_API std::vector<seen_request> requests() const;
  [[nodiscard]] MOLDAU_API std::size_t count(testing::api of) const;
  MOLDAU_API void forget_requests();
  /// Open ones.
  [[nodiscard]] MOLDAU_API std::size_t connections() const;

  struct body;

 private:
  MOLDAU_API explicit fake_broker(std::unique_ptr<body> from);
  std::unique_ptr<body> body_;
};

}  // namespace moldau::testing
