#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/operations/connectors.hpp"
#include "admin/operations/offset_ranges.hpp"
#include "moldau/client/admin.hpp"

/// The state of the cluster and of Connect at one moment. A published sample is immutable. Unknown numbers are empty.
namespace moldau::console {

using count = std::optional<std::int64_t>;
using sentences = std::vector<std::string>;

/// Unknown if either is.
[[nodiscard]] inline count sum(count a, count b) {
  return a && b ? count(*a + *b) : std::nullopt;
}

/// Records a second over the last ten seconds, which evens out consumers' commits.
class rate_meter {
 public:
  /// An unknown number of records restarts the meter.
  void add(count records, std::int64_t elapsed_ms);
  [[nodiscard]] std::optional<double> per_second() const;

 private:
  /// Records and milliseconds, the oldest first.
  std::vector<std::pair<std::int64_t, std::int64_t>> steps_;
};

struct partition_sample {
  client::described_partition placement = {};
  count start_offset = {};
  count end_offset = {};
  /// Of the leader's replica.
  count size_bytes = {};
  /// Of a tiered partition.
  count remote_bytes = {};
  count upload_lag_bytes = {};
  /// The offsets without a record, as far as they are known; may be null.
  std::shared_ptr<const operations::offset_ranges> gaps = {};
};

struct topic_sample {
  topic_id id = {};
  bool is_internal = false;
  std::map<partition_id, partition_sample> partitions = {};
  rate_meter rate = {};
  sentences problems = {};
};

struct group_position {
  /// Of a share group: its start offset.
  count committed = {};
  /// A share group's lag as its coordinator reports it, without the finished records after the start offset.
  count share_lag = {};
  count end_offset = {};
  count lag = {};
  std::string member = {};
  /// Since when the partition has had lag without a new commit, and its end offset then.
  std::int64_t waiting_since_ms = 0;
  count end_offset_then = {};
  /// The group reads the topic, but has neither a commit nor a member here, so all records count as lag.
  bool is_unread = false;
};

/// A group's progress in one topic.
struct group_input {
  std::map<partition_id, group_position> partitions = {};
  count lag = {};
  rate_meter rate = {};
  bool is_stalled = false;
  /// When its offsets last moved forward.
  count moved_ms = {};
};

enum class group_kind : unsigned char { consumer, streams, share, other };

struct group_sample {
  group_kind kind = group_kind::consumer;
  std::string state = {};
  /// Empty if the group couldn't be described.
  std::optional<client::described_group> description = {};
  std::map<std::string, group_input> inputs = {};
  /// False if its committed offsets couldn't be read.
  bool has_offsets = false;
  std::set<std::string> outputs = {};
  count lag = {};
  std::optional<double> rate = {};
  sentences problems = {};
  /// The causes of its recent rebalances, the latest first.
  sentences rebalances = {};
};

/// A materialized view's last commit.
struct view_sample {
  /// The offsets that it has read are the inputs' `committed` ones.
  std::map<std::string, group_input> inputs = {};
  /// The inputs that are views themselves.
  std::set<std::string> input_views = {};
  /// Whether it has had its first result.
  bool is_loaded = false;
  /// The state topic's id and the sum of its end offsets. While they stay, so does the commit.
  std::pair<topic_id, count> state_end = {};
};

struct disk_sample {
  std::string path = {};
  std::string error = {};
  count total_bytes = {};
  count usable_bytes = {};
  std::int64_t size_bytes = 0;
};

struct node_sample {
  /// Empty for a controller without the broker's role, and for a broker that only partitions still name.
  std::optional<client::cluster_node> address = {};
  std::string state = "up";
  bool is_broker = false;
  bool is_voter = false;
  std::size_t leaders = 0;
  std::size_t replicas = 0;
  std::vector<disk_sample> disks = {};
  sentences problems = {};
};

struct move_sample {
  client::reassignment replicas = {};
  /// Totals over the new replicas.
  count size_bytes = {};
  count copied_bytes = {};
};

struct traffic_sample;

struct cluster_sample {
  /// By the monotonic clock.
  std::int64_t taken_ms = 0;
  std::string id = {};
  broker_id controller = no_broker;
  bool has_quorum = false;
  std::map<broker_id, node_sample> nodes = {};
  std::map<std::string, topic_sample> topics = {};
  std::map<std::string, group_sample> groups = {};
  /// By name. It has only those whose state topic the user may read.
  std::map<std::string, view_sample> views = {};
  std::map<topic_partition, move_sample> moves = {};
  std::size_t partitions = 0;
  std::size_t offline_partitions = 0;
  std::size_t under_replicated_partitions = 0;
  sentences problems = {};
  sentences warnings = {};
  /// Data that is missing for lack of a right on the cluster as a whole. Only the page of the nodes names it.
  sentences node_warnings = {};
  /// The user's operations on the cluster.
  std::vector<client::acl_operation> allowed = {};
  /// The early warnings of `moldau cluster health`.
  sentences risks = {};
  /// Null if the user may not see it.
  std::shared_ptr<const traffic_sample> traffic = {};
};

using operations::connect_sample;
using operations::connector_sample;
/// By Connect cluster; null for one that doesn't respond.
using connect_samples = std::vector<std::shared_ptr<const connect_sample>>;

}  // namespace moldau::console
