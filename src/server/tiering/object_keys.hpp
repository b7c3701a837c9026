#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/metadata/remote_log.hpp"

/// CLUSTER/TOPIC-TOPICID/PARTITION/NUMBER-ATTEMPT/FILE. Every folder ends with a slash.
namespace moldau::tiering {

inline constexpr std::string_view manifest_name = "manifest";
/// A segment's folder with this object may hold the only copy of its records, and no sweep removes it.
inline constexpr std::string_view keep_marker_name = "keep";

[[nodiscard]] std::string cluster_folder(std::string_view cluster_id);
[[nodiscard]] std::string topic_folder(std::string_view cluster_id, std::string_view topic, const topic_id& id);
[[nodiscard]] std::string partition_folder(std::string_view cluster_id, std::string_view topic,
                                           const topic_id_partition& id);
[[nodiscard]] std::string segment_folder(std::string_view partition_folder, const metadata::remote_segment& segment);
/// The number and the attempt in a key; nothing if no upload of that partition can have made it.
[[nodiscard]] std::optional<metadata::remote_segment> parse_segment_key(std::string_view partition_folder,
                                                                        std::string_view key);

}  // namespace moldau::tiering
