#pragma once

#include <cstdint>
#include <optional>

#include "core/base/log.hpp"
#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

struct segment_times {
  time_position largest;
  /// The first batch's; nothing if there is none, or a damaged one.
  std::optional<std::int64_t> first_ms;
};

/// Reads the timestamps of a finished segment. Blocks.
///
/// A wrong byte in a time index could make retention delete the segment early, so the last entry is compared with the
/// batch that it names. An index that was cut short has a valid last entry (KAFKA-20979), so the later batches are read
/// too, unless the summary agrees.
[[nodiscard]] result<segment_times> read_segment_times(rt::file_system& files, segment& in, const base::logger& log);

}  // namespace moldau::storage
