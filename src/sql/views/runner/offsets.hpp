#pragma once

#include <map>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "sql/query/read_context.hpp"

/// Blocking questions about topics.
namespace moldau::views {

using positions = std::map<topic_partition, offset>;

/// Nothing if there is no such topic.
[[nodiscard]] result<std::optional<client::described_topic>> describe_topic(client::admin& admin,
                                                                            const std::string& name);
[[nodiscard]] std::vector<topic_partition> list_partitions(const client::described_topic& topic);
[[nodiscard]] result<positions> list_offsets(client::admin& admin, const std::vector<topic_partition>& partitions,
                                             client::offset_spec which, client::isolation isolation);
/// The offset of each partition's first record with at least this timestamp, or else its end.
[[nodiscard]] result<positions> list_offsets_at(client::admin& admin, const std::vector<topic_partition>& partitions,
                                                std::int64_t time_ms);
/// Up to the high watermark.
[[nodiscard]] result<sql::offset_range> list_range(client::admin& admin, const topic_partition& partition);
/// Empty if the client may not read them.
[[nodiscard]] result<std::map<std::string, std::string>> read_topic_configs(client::admin& admin,
                                                                            const std::string& name);
/// The time after which compaction may remove a tombstone; nothing if the topic isn't compacted.
[[nodiscard]] std::optional<std::int64_t> tombstone_retention_ms(const std::map<std::string, std::string>& configs);

/// An object with a list of offsets for each topic.
[[nodiscard]] nlohmann::json write_positions(const positions& from);
/// Throws `nlohmann::json::exception`.
[[nodiscard]] positions read_positions(const nlohmann::json& from);

/// 0 for a partition that `all` lacks.
[[nodiscard]] offset position_in(const positions& all, const topic_partition& partition);
/// The offsets between `read` and `ends`.
[[nodiscard]] std::int64_t count_lag(const positions& read, const positions& ends);

}  // namespace moldau::views
