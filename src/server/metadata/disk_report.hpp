#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"

namespace moldau::metadata {

/// How well a log directory's disk keeps up with its writers. Best first. The numbers are sent.
enum class disk_pace : std::uint8_t {
  well = 0,
  /// Its writers keep waiting.
  overloaded = 1,
  /// They have kept waiting for long, although it writes very little.
  crawling = 2,
};

struct disk_report {
  directory_id directory;
  disk_pace pace = disk_pace::well;

  friend bool operator==(const disk_report&, const disk_report&) = default;
};

/// A tagged field of BrokerHeartbeat. The request lists the disks that aren't well. The response lists, as replica
/// reports, the leads that a crawling disk has lost: the broker may be unable to store that change of the metadata.
inline constexpr std::uint32_t disk_reports_tag = 0x6d6f6d;

[[nodiscard]] std::vector<std::byte> encode_disk_reports(std::span<const disk_report> reports);
/// Leaves out rows that it doesn't understand.
[[nodiscard]] std::vector<disk_report> decode_disk_reports(bytes_view bytes);

}  // namespace moldau::metadata
