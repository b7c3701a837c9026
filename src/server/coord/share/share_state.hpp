#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "moldau/core/errc.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"

// The stored progress of a share group in one partition (KIP-932), and the requests that read and change it.

namespace moldau::coord {

/// Numbered as on the disk. `acquired` and `archiving` exist only in a leader's memory.
enum class record_state : std::int8_t { available = 0, acquired = 1, acknowledged = 2, archiving = 3, archived = 4 };

[[nodiscard]] constexpr bool is_finished(record_state state) {
  return state == record_state::acknowledged || state == record_state::archived;
}

struct state_range {
  offset first;
  offset last;
  record_state state = record_state::available;
  std::int16_t delivery_count = 0;

  friend bool operator==(const state_range&, const state_range&) = default;
};

/// Sorts and joins ranges, and drops everything below `start`. Where ranges overlap, the higher delivery count wins,
/// then the higher state. Undelivered offsets are left out.
[[nodiscard]] std::vector<state_range> merge_ranges(std::vector<state_range> ranges, offset start);

/// Converts from and to the `state_batch` of any message.
template <typename Batch>
[[nodiscard]] std::vector<state_range> ranges_of(const std::vector<Batch>& batches) {
  std::vector<state_range> out;
  out.reserve(batches.size());
  for (const Batch& one : batches) {
    out.push_back(
        {one.first_offset, one.last_offset, static_cast<record_state>(one.delivery_state), one.delivery_count});
  }
  return out;
}
template <typename Batch>
void put_ranges(std::span<const state_range> ranges, std::vector<Batch>& into) {
  for (const state_range& one : ranges) {
    into.push_back({one.first, one.last, static_cast<std::int8_t>(one.state), one.delivery_count});
  }
}

struct share_key {
  std::string group;
  topic_id_partition id;

  /// Its hash chooses the partition of `__share_group_state`.
  [[nodiscard]] std::string coordinator_key() const;
  friend auto operator<=>(const share_key&, const share_key&) = default;
};

struct share_state {
  /// Rises when the offsets are reset.
  std::int32_t state_epoch = 0;
  leader_epoch epoch{0};
  /// All records below it are finished. `no_offset` until the first fetch has chosen it.
  offset start = no_offset;
  /// The finished records from `start` on; -1 if unknown.
  std::int32_t complete_count = -1;
  std::vector<state_range> ranges = {};
};

enum class share_operation : std::uint8_t { initialize, read, write, remove, summarize };

/// When an initialization replaces existing state. Kafka's group coordinator always asks for `unless_fenced`, with
/// which a repeated request erases progress.
enum class replace_rule : std::uint8_t { unless_fenced = 0, never = 1, if_older = 2 };

struct share_state_request {
  share_operation operation = share_operation::read;
  share_key key;
  /// Each operation reads the fields that its message has.
  share_state state = {};
  replace_rule replace = replace_rule::unless_fenced;
};

struct share_state_result {
  errc error = errc::none;
  /// For `read` and `summarize`.
  share_state state = {};
};

}  // namespace moldau::coord
