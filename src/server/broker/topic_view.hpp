#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "core/config/mirror_marker.hpp"
#include "core/config/schema_validation.hpp"
#include "core/config/topic_config.hpp"
#include "core/wire/compression.hpp"
#include "moldau/core/ids.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

/// Whether clients may only read the topic: its records are the coordinators'.
[[nodiscard]] bool is_internal_topic(std::string_view name);

/// The partitions of a topic whose replica on this broker a replication throttle applies to (KIP-73).
struct throttled_partitions {
  bool are_all = false;
  std::set<partition_id> listed;

  [[nodiscard]] bool contains(partition_id id) const { return are_all || listed.contains(id); }
};

/// A topic as the data path needs it: looked up once, with its configuration worked out.
struct topic_view {
  std::string name;
  topic_id id;
  std::int32_t partitions = 0;
  bool internal = false;
  config::topic_config config;
  throttled_partitions throttled_as_leader;
  throttled_partitions throttled_as_follower;
  /// Set while the topic mirrors another cluster's.
  std::optional<config::mirror_marker> mirror = {};
  config::schema_validation validation;

  [[nodiscard]] bool has_partition(partition_id id_) const { return id_.value() >= 0 && id_.value() < partitions; }
  /// The codec that `compression.type` asks for; nothing for "producer".
  [[nodiscard]] std::optional<wire::codec> stored_codec() const;
  /// The same with its level.
  [[nodiscard]] wire::compression stored_compression() const;
  /// Whether this client may append or delete records: a mirrored topic takes only its mirror, and a mirror only its
  /// own topics. Errors: `policy_violation`.
  [[nodiscard]] result<void> check_writer(std::string_view client_id) const;
  /// Whether the client is a mirror that doesn't own this topic, or no longer does.
  [[nodiscard]] bool fences_mirror(std::string_view client_id) const;
};

[[nodiscard]] topic_view make_topic_view(const metadata::topic& topic, const metadata::image& image,
                                         const config::broker_config& broker);

}  // namespace moldau::broker
