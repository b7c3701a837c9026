#pragma once

#include <optional>

#include "mirror/site.hpp"

namespace moldau::mirror {

/// Reads a compacted partition at both sites. Returns the offset of a value in the copy whose key the source no longer
/// has: the source removed its tombstone before it was copied. The partition must be copied meanwhile.
/// It takes about 40 bytes of memory for each key.
[[nodiscard]] rt::task<result<std::optional<offset>>> find_undeleted_key(site& source, site& destination,
                                                                         topic_partition of);

}  // namespace moldau::mirror
