#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/peer/connection.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/registry/records.hpp"

namespace moldau::registry {

struct topic_options {
  std::string name = "_schemas";
  /// 0: three, or the default of a cluster that has fewer brokers.
  std::int16_t replication_factor = 0;
  /// A broker that is asked for metadata: the node's own.
  rt::endpoint bootstrap = {};
  /// Opens a connection, with the node's credentials.
  std::function<rt::task<result<std::shared_ptr<peer::connection>>>(rt::endpoint, peer::connection_options)> connect =
      {};
};

/// Records that are appended together, and only if no other conditional write has come in between.
///
/// All registries write under one producer id, and take the sequence number from the last batch that they have read.
/// The partition's leader accepts each number once, so of two writes that are based on the same state one is dropped.
/// That needs no leader among the registries. It holds as long as a write doesn't take longer than the brokers remember
/// a producer (`producer.id.expiration.ms`, a day).
struct conditional_write {
  std::int32_t sequence = 0;
  /// Random; tells the writer's own batch from a rival's.
  std::string token;
  std::vector<log_record> records;
};

/// A piece of the topic.
struct topic_chunk {
  /// The topic isn't the one that was read before, so this begins at its start.
  bool is_restart = false;
  std::vector<std::pair<offset, log_record>> records = {};
  /// The tokens of its conditional writes, in order.
  std::vector<std::string> tokens = {};
  /// The sequence number that follows the last of those.
  std::optional<std::int32_t> next_sequence = {};
  /// It reaches at least to the last write that was acknowledged before the read began.
  bool is_at_end = false;
};

/// The one partition of `_schemas`, through Kafka's protocol. Each call is one attempt; after a failure the next read
/// looks for the leader again. One read at a time; lives on one core.
class schema_topic {
 public:
  schema_topic(rt::world& world, topic_options options) : world_(world), options_(std::move(options)) {}

  /// Reads on, and creates the topic if it is missing. Errors: the brokers'; `invalid_config` for an unsuitable topic.
  [[nodiscard]] rt::task<result<topic_chunk>> read();
  /// The time of the topic's last promotion or restore, or the present time while it is a mirror. Empty if it is no
  /// copy. Call it after a read. Errors: the leader's.
  [[nodiscard]] rt::task<result<std::optional<std::int64_t>>> read_copied_ms();
  /// Success means that some write with this sequence number is committed: only a read tells whose.
  /// Errors: the leader's; `out_of_order_sequence_number` if another write came first.
  [[nodiscard]] rt::task<result<void>> append(const conditional_write& write);
  /// Commits a NOOP. A read after it can't come from a replaced leader that lacks newer writes.
  [[nodiscard]] rt::task<result<void>> append_barrier();
  /// Fails the calls in flight and all later ones.
  void close();
  /// Empty before the first read.
  [[nodiscard]] const std::string& cluster_id() const { return cluster_id_; }

 private:
  /// A leader in one epoch. Writes have their own connection, so that reads don't wait for a commit.
  struct leader {
    topic_id topic;
    leader_epoch epoch;
    std::shared_ptr<peer::connection> reads = {};
    std::shared_ptr<peer::connection> writes = {};
    rt::endpoint address = {};
  };

  rt::task<result<std::shared_ptr<peer::connection>>> open(rt::endpoint to);
  rt::task<result<leader>> locate(peer::connection& broker);
  rt::task<result<void>> create(peer::connection& broker);
  rt::task<result<void>> create_with(peer::connection& broker, std::int16_t replicas);
  rt::task<result<std::map<std::string, std::string>>> describe_settings(peer::connection& broker);
  rt::task<result<void>> check_cleanup_policy(peer::connection& broker);
  rt::task<result<void>> connect_to_leader();
  rt::task<result<topic_chunk>> fetch();
  rt::task<result<void>> produce(result<shared_bytes> batch);
  [[nodiscard]] std::unexpected<error> broker_error(errc code, std::string_view doing,
                                                    std::optional<std::string_view> message = {}) const;
  void disconnect();

  rt::world& world_;
  const topic_options options_;
  std::shared_ptr<leader> leader_;
  /// All that may be open, for `close`.
  std::vector<std::weak_ptr<peer::connection>> opened_;
  std::optional<topic_id> topic_read_;
  offset position_{0};
  std::string cluster_id_;
  bool is_restart_ = false;
  bool is_closed_ = false;
};

}  // namespace moldau::registry
