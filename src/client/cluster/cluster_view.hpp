#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/transport.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "moldau/core/errc.hpp"
#include "moldau/core/ids.hpp"

namespace moldau::client {

struct partition_view {
  errc code = errc::none;
  broker_id leader = no_broker;
  moldau::leader_epoch leader_epoch = no_leader_epoch;
  std::vector<broker_id> replicas;
  std::vector<broker_id> in_sync_replicas;
  std::vector<broker_id> offline_replicas;
  /// The leader has failed somebody: it is to be asked again who leads.
  bool is_doubtful = false;
};

struct topic_view {
  errc code = errc::none;
  topic_id id;
  bool is_internal = false;
  std::map<partition_id, partition_view> partitions;
  /// By the client's monotonic clock; INT64_MIN: to be asked again.
  std::int64_t learned_ms = 0;

  [[nodiscard]] bool has_leaderless_partition() const;
  /// Whether a request has failed on this metadata, or it shows a partition without a leader.
  [[nodiscard]] bool is_suspect() const { return learned_ms == INT64_MIN || has_leaderless_partition(); }
};

struct node_view {
  rt::endpoint at;
  std::optional<std::string> rack;
};

/// What the last answers said of the cluster. Plain data on the client's thread.
class cluster_view {
 public:
  /// Takes an answer in. Leaders of older epochs don't replace newer ones (KIP-320).
  void apply(const wire::protocol::metadata_response& answer, std::int64_t now_ms);
  /// The brokers changed their minds in an answer to something else (KIP-951).
  void set_leader(std::string_view topic, partition_id partition, broker_id leader, leader_epoch epoch);
  /// Somebody has read records of that epoch. Where only an older leader is known, it is to be asked who leads now: the
  /// old one's log says nothing of them.
  void saw_epoch(std::string_view topic, partition_id partition, leader_epoch epoch);
  /// What is known of a topic is to be asked again.
  void forget(std::string_view topic);
  /// The same because of one partition, whose leader is in doubt. What is known of the others is good until then.
  void forget(std::string_view topic, partition_id partition);
  /// The brokers are forgotten, and everything about topics is to be asked again.
  void forget_all();
  /// Nothing is kept of a topic.
  void drop(std::string_view topic);
  /// Nothing is kept of topics that were last told of before that time.
  void drop_untold(std::int64_t since_ms);

  [[nodiscard]] const topic_view* topic(std::string_view name) const;
  [[nodiscard]] const partition_view* partition(std::string_view topic, partition_id id) const;
  [[nodiscard]] const std::map<broker_id, node_view>& nodes() const { return nodes_; }
  /// Changes whenever `nodes` may have.
  [[nodiscard]] std::uint64_t version() const { return version_; }
  [[nodiscard]] std::size_t topic_count() const { return topics_.size(); }
  [[nodiscard]] broker_id controller() const { return controller_; }
  [[nodiscard]] const std::string& cluster_id() const { return cluster_id_; }

 private:
  std::map<broker_id, node_view> nodes_;
  std::map<std::string, topic_view, std::less<>> topics_;
  broker_id controller_ = no_broker;
  std::string cluster_id_;
  std::uint64_t version_ = 0;
};

}  // namespace moldau::client
