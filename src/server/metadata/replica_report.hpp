#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::metadata {

/// How far a replica's log can be trusted to hold every record that it has confirmed. Best first, up to `corrupt`. The
/// numbers are sent.
enum class log_condition : std::uint8_t {
  /// It synced before it confirmed, and recovery found no damage.
  intact = 0,
  /// Recovery cut off a tail that looks like an unfinished write.
  torn = 1,
  /// The broker crashed while it confirmed records before it synced them.
  unsynced = 2,
  /// Records are known to be missing.
  incomplete = 3,
  /// The running broker has found damage, and wants to leave the in-sync replicas to repair it.
  corrupt = 4,
  /// Only of a follower: it holds committed records that its leader lacks, and refuses to truncate them.
  ahead_of_leader = 5,
};

/// A broker's description of one of its replicas, for the active controller.
struct replica_report {
  topic_id_partition partition;
  /// The partition's leader epoch as the broker knows it.
  leader_epoch current_epoch{0};
  /// The epoch of the last record; `no_leader_epoch` if the log is empty.
  leader_epoch last_epoch = no_leader_epoch;
  offset log_end{0};
  log_condition condition = log_condition::intact;

  friend bool operator==(const replica_report&, const replica_report&) = default;
};

/// The tagged field of BrokerHeartbeat that carries the reports. Other controllers ignore an unknown tag (KIP-482), and
/// this one is far above those that Apache Kafka assigns.
inline constexpr std::uint32_t replica_reports_tag = 0x6d6f6c;

/// A tagged field of BrokerRegistration. In the request: the incarnation ids that the broker's directories remember, 16
/// bytes each. In the response it is empty, and says that the last registered one isn't among them.
inline constexpr std::uint32_t incarnations_tag = replica_reports_tag + 1;

[[nodiscard]] std::vector<std::byte> encode_replica_reports(std::span<const replica_report> reports);
/// Nothing if the bytes are malformed or have an unknown version.
[[nodiscard]] std::optional<std::vector<replica_report>> decode_replica_reports(bytes_view bytes);

}  // namespace moldau::metadata
