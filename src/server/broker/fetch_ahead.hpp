#pragma once

// The tagged fields of Fetch by which a moldau follower fetches records while it still syncs earlier ones.
//
// A request's `fetch_offset` never exceeds the follower's synced end, so a leader that ignores these fields confirms
// nothing early.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "core/wire/primitives.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::broker {

/// Empty on a follower's full fetch request, and on the response of a leader that accepts the fields below. On a
/// request's partition it holds an `ahead_position`.
inline constexpr std::uint32_t fetch_ahead_tag = 0x6d6f6c;
/// On a request without partitions. It holds a `sync_report`.
inline constexpr std::uint32_t sync_report_tag = 0x6d6f6d;

[[nodiscard]] std::optional<bytes_view> find_tagged_field(std::span<const wire::unknown_tag> fields, std::uint32_t tag);

/// The follower's log end, from which the leader reads instead of from `fetch_offset`.
struct ahead_position {
  using encoded = std::array<std::byte, 16>;

  offset log_end;
  /// As `replica::follower_position::copy_id`.
  std::uint64_t copy_id = 0;

  [[nodiscard]] encoded encode() const;
  /// From a partition's tagged fields. Nothing if the field is absent or malformed.
  [[nodiscard]] static std::optional<ahead_position> find(std::span<const wire::unknown_tag> fields);
};

struct synced_partition {
  topic_id_partition id;
  leader_epoch epoch{0};
  std::uint64_t copy_id = 0;
  offset synced_end;
};

/// The offsets that a follower has synced since it fetched ahead.
struct sync_report {
  /// Keeps a request small enough for the leader to read it without waiting for memory.
  static constexpr std::size_t partitions_max = 1000;

  /// Otherwise the leader sends no response.
  bool wants_response = false;
  std::vector<synced_partition> partitions;

  [[nodiscard]] std::vector<std::byte> encode() const;
  /// Ignores the bytes that a later release may append.
  [[nodiscard]] static std::optional<sync_report> decode(bytes_view field);
};

}  // namespace moldau::broker
