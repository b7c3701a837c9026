#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connect/tasks/status.hpp"
#include "moldau/client/admin.hpp"

/// Detects topics that were deleted and created again under the same name.
///
/// The brokers drop a group's offsets with the topic, but a sink may keep offsets in its target: in an offsets table,
/// or as document versions. These would make it skip the new topic's first records. So the worker stores the id of the
/// topic that each partition was last read from. When the id differs, the connector is asked to forget its offset.
/// A mirrored or restored topic has the same records at the same offsets, so it goes by the id of its original.
namespace moldau::connect {

/// Added to the properties of `connector::alter_offsets` when the cause is a re-created topic, and not a REST request.
inline constexpr std::string_view topic_recreated_property = "moldau.topic.recreated";

struct topic_identity {
  /// The id that the topic goes by, which for a copy is that of its original.
  std::string id;
  /// The id that the brokers gave the topic.
  std::string own_id;
};

/// The name under which a sink's topic ids are stored, as if they were a source's offsets.
[[nodiscard]] std::string topic_ids_owner(std::string_view connector);
[[nodiscard]] value topic_id_key(const topic_partition& partition);

/// Compares the ids and stores the current ones. Returns the partitions of re-created topics, after the connector has
/// forgotten their offsets. Retries passing faults. A topic that was just
/// assigned is waited for if the broker doesn't know it yet. `current_ids` gets the id of each partition's topic.
/// Errors: the connector's refusal; `errc::cancelled`.
[[nodiscard]] result<std::vector<topic_partition>> check_topic_ids(
    const environment& env, task_status& status, client::admin& admin, const std::vector<topic_partition>& partitions,
    bool is_new_assignment, std::map<topic_partition, topic_identity>& current_ids);

/// The offset after the partition's last record. Retries passing faults; nothing after any other, or at a stop.
[[nodiscard]] std::optional<std::int64_t> read_end_offset(const environment& env, task_status& status,
                                                          client::admin& admin, const topic_partition& partition);

}  // namespace moldau::connect
