#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "streams/operators/operator_time.hpp"

namespace moldau::streams {

/// A number for the format of each store, by a hash of its name: see store_formats.hpp.
using store_formats = std::map<std::uint32_t, std::uint32_t>;

/// The times that are committed beside an offset, so that they go on after a restart.
struct offset_metadata {
  std::int64_t partition_time_ms = -1;
  operator_times operators = {};
  store_formats formats = {};
  /// From data/streams_commit_notes.hpp. The times above have been set back already.
  bool is_rewound = false;
  bool accepts_state_loss = false;

  friend bool operator==(const offset_metadata&, const offset_metadata&) = default;
};

/// The default of the brokers' `offset.metadata.max.bytes`.
inline constexpr std::size_t offset_metadata_max_bytes = 4'096;

struct encoded_offset_metadata {
  /// Of `offset_metadata_max_bytes` at most.
  std::string text;
  /// How many operators didn't fit. Those with the lowest times are left out.
  std::size_t omitted_operators = 0;
};

/// The key in `operator_times` of the operator with this store.
[[nodiscard]] std::uint32_t operator_key(std::string_view store);

/// Kafka Streams and earlier releases read the partition's time from it, and ignore the rest. `formats` take
/// the room that the operators leave.
[[nodiscard]] encoded_offset_metadata write_offset_metadata(std::int64_t partition_time_ms,
                                                            const operator_times& operators,
                                                            const store_formats& formats = {});
/// The defaults if it is no such text.
[[nodiscard]] offset_metadata read_offset_metadata(std::string_view text);

}  // namespace moldau::streams
