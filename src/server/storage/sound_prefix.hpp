#pragma once

// The batches before the first damaged one, in a file or in a fetch response.

#include <cstdint>
#include <string_view>

#include "core/rt/transport.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::storage {

struct checked_range {
  /// The whole range, unless there is a fault.
  std::uint64_t sound_bytes = 0;
  /// Empty if no batch is damaged.
  std::string_view fault;
};

/// Checks the whole batches of a range that was read for the offset `from`. The last one may be cut short. The segment
/// has `segment_bytes`, and its offsets lie below `segment_end`. Blocks. Errors: `io_error`.
[[nodiscard]] result<checked_range> check_batches_in(const rt::file_range& range, offset from, offset segment_end,
                                                     std::uint64_t segment_bytes);

/// The leading batches that are sound and can be appended to a log that ends at `log_end`.
[[nodiscard]] shared_bytes sound_prefix(const shared_bytes& batches, offset log_end);

}  // namespace moldau::storage
