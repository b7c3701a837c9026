#pragma once

#include <optional>
#include <string>

#include "mirror/site.hpp"

namespace moldau::mirror {

/// Compares the newest record of each key in a compacted partition and in its copy. Returns the reason to stop the
/// partition if they differ. It reads both logs in full, and the copying must go on meanwhile.
[[nodiscard]] rt::task<result<std::optional<std::string>>> compare_keys(site& source, site& destination,
                                                                        topic_partition of);

}  // namespace moldau::mirror
