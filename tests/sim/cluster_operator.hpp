#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/errc.hpp"
#include "server/metadata/image.hpp"
#include "testing/sim/simulator.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::scenarios {

/// The things that people do to a cluster: admin requests from a machine of their own, and work on the nodes' disks.
/// Nodes go by their index in the group. Each request is tried once, and gives the broker's or the network's error.
class cluster_operator {
 public:
  using topic_configs = std::vector<std::pair<std::string, std::string>>;

  cluster_operator(testing::sim::simulator& world, broker_group& brokers, verdict& out);
  cluster_operator(const cluster_operator&) = delete;
  cluster_operator& operator=(const cluster_operator&) = delete;
  ~cluster_operator() { host_.kill(); }

  [[nodiscard]] testing::sim::host& host() { return host_; }
  /// Runs a request to its end, with the group's checks going on meanwhile.
  errc perform(rt::task<errc> request);

  /// A topic of one partition, led by the first of `replicas`; without any, the controller places three.
  [[nodiscard]] rt::task<errc> create_topic(std::string name, std::vector<std::size_t> replicas, topic_configs configs);
  [[nodiscard]] rt::task<errc> delete_topic(std::string name);
  /// Writes one record to partition 0 with acks=all.
  [[nodiscard]] rt::task<errc> write(std::string topic, std::string key, std::string value,
                                     std::optional<std::int32_t> timeout_ms = std::nullopt);
  /// Without a target it cancels the partition's reassignment.
  [[nodiscard]] rt::task<errc> reassign(topic_partition partition, std::optional<std::vector<std::size_t>> target);
  /// Moves the node's replica to another of its log directories.
  [[nodiscard]] rt::task<errc> move_log(std::size_t node, topic_partition partition, std::string directory);
  /// Without a value it removes the property.
  [[nodiscard]] rt::task<errc> set_config(metadata::config_resource of, std::string name,
                                          std::optional<std::string> value);
  [[nodiscard]] rt::task<errc> unregister(std::size_t node);
  [[nodiscard]] rt::task<errc> raise_kraft_version();
  [[nodiscard]] rt::task<errc> elect_uncleanly(std::string topic) { return elect(std::move(topic), 1); }
  [[nodiscard]] rt::task<errc> elect_preferred(std::string topic) { return elect(std::move(topic), 0); }

  // The node mustn't run.
  void wipe(std::size_t node);
  /// Wipes the disk and prepares it as `kafka-storage format` does: the cluster's id, and a new directory id.
  void format_anew(std::size_t node, const std::string& cluster_id);
  /// The paths of a partition's segments, oldest first.
  [[nodiscard]] std::vector<std::string> segments(std::size_t node, const std::string& partition);
  /// Flips a bit in a random batch that recovery will check, one above the recovery point. False if there is none.
  bool flip_bit(std::size_t node, const std::string& topic, std::int32_t partition);
  /// The same in the node's metadata log; often in the last change of the voters.
  bool flip_metadata_bit(std::size_t node);
  [[nodiscard]] bool has_metadata_snapshot(std::size_t node);

 private:
  [[nodiscard]] rt::task<errc> elect(std::string topic, std::int8_t type);
  bool flip_bit_above(std::size_t node, const std::string& partition, offset checked_from);
  /// The address of a random broker that serves clients.
  [[nodiscard]] rt::endpoint any_broker();

  testing::sim::simulator& world_;
  broker_group& brokers_;
  verdict& out_;
  testing::sim::host& host_;
};

}  // namespace moldau::scenarios
