#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/config/mirror_marker.hpp"
#include "core/config/topic_origin.hpp"
#include "moldau/client/admin.hpp"

/// Describes clusters, plans the changes that make one follow another, and applies them. docs/internals/mirror.md has
/// the design.
namespace moldau::copy {

using acl_set = std::set<client::acl_binding>;
using setting_values = std::map<std::string, std::string>;
using offset_map = std::map<topic_partition, client::committed_offset>;

struct topic_setting {
  std::string value;
  /// Set on the topic, and not inherited from its brokers.
  bool is_own = false;
  /// Kafka's default, which the brokers haven't changed either.
  bool is_default = false;
};

struct topic_facts {
  topic_id id;
  std::size_t partitions = 0;
  std::size_t replicas = 0;
  std::map<std::string, topic_setting> settings = {};
  std::optional<config::mirror_marker> marker = {};
  /// Set if the settings and the marker couldn't be read.
  std::optional<error> failure = {};
  std::optional<config::topic_origin> origin = {};

  void add_settings(const std::vector<client::config_entry>& entries);
  [[nodiscard]] bool mirrors(const std::string& cluster) const { return marker && marker->source_cluster == cluster; }
  [[nodiscard]] std::string setting(const std::string& name) const;
  [[nodiscard]] bool is_compacted() const { return setting("cleanup.policy").contains("compact"); }
};

using topic_table = std::map<std::string, topic_facts>;

/// Whether two ids prove that a topic was created again. Clusters before Kafka 2.8 have none.
[[nodiscard]] inline bool are_different_topics(topic_id one, topic_id other) {
  return !one.is_zero() && !other.is_zero() && one != other;
}

struct group_offsets {
  bool is_share_group = false;
  bool has_members = false;
  /// `no_offset` stands for the start of the partition.
  offset_map offsets;
  /// Classic groups have none, and old brokers refuse the request.
  bool may_have_settings = false;
  /// A share group's unfinished records, where the broker tells.
  std::map<topic_partition, std::int64_t> lags = {};
};

struct offset_range {
  offset start{0};
  offset end{0};
};

enum class part : std::uint8_t { topics, offsets, group_settings, acls, quotas, rules, schemas };

/// A cluster without its records. It is read from the brokers (reader.hpp), or from a backup's catalog.
struct description {
  std::string cluster_id = {};
  /// The parts that were read. Any other part is unknown, which is not the same as empty.
  std::set<part> parts = {};
  /// The things that couldn't be read, in words and with their causes.
  std::vector<std::string> unread = {};
  /// Without internal topics. Their settings count only with `part::topics`; a plan of ACLs needs only their names.
  topic_table topics = {};
  /// Limits the replicas of a mirror's new topics.
  std::size_t brokers = SIZE_MAX;
  /// By missing topic: the settings that it would have, with those that it would inherit. Only a validation of its
  /// creation tells them.
  std::map<std::string, setting_values> previews = {};
  /// The partitions that can take offsets.
  std::map<topic_partition, offset_range> ranges = {};
  /// A destination has an entry in these two for each group that was read, even if it is empty. No other is planned.
  std::map<std::string, group_offsets> groups = {};
  std::map<std::string, setting_values> group_settings = {};
  acl_set acls = {};
  std::map<client::quota_entity, client::quota_values> quotas = {};
  /// The brokers' `moldau.topic.rules.*`.
  setting_values rules = {};
  /// The registry's definitions, by id (schema_table.hpp).
  std::map<std::string, std::string> schemas = {};
};

inline constexpr std::string_view registry_topic = "_schemas";
/// By default brokers refuse records that are an hour ahead. Those before Kafka 3.6 don't know these settings, and take
/// any timestamp.
inline constexpr std::array<std::string_view, 2> timestamp_limits{"message.timestamp.before.max.ms",
                                                                  "message.timestamp.after.max.ms"};
/// Begins the metadata of a plain mirror's commits. Their offsets are positions in another cluster's log.
inline constexpr std::string_view resume_format = "moldau-mirror-1";

}  // namespace moldau::copy
