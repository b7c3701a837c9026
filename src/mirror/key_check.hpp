#pragma once

#include <optional>
#include <string>

#include "mirror/history.hpp"
#include "mirror/site.hpp"

namespace moldau::mirror {

struct comparison {
  /// The reason to stop the partition.
  std::optional<std::string> difference = {};
  /// The source has replaced or deleted all of the copy's records from here on, so it can't confirm them.
  std::optional<offset> unconfirmed_from = {};
};

/// Decides whether the source continues a copy that ends with the batch `last`. Nothing may be appended meanwhile.
/// Unless both logs still have a record of that batch, it reads them up to there, with a hash of each key in memory.
[[nodiscard]] rt::task<result<comparison>> compare_histories(site& source, site& destination, topic_partition of,
                                                             fingerprint last, bool is_compacted);

/// Compares the newest record of each key in a compacted partition and in its copy. It reads both logs in full, and
/// the copying must go on meanwhile.
[[nodiscard]] rt::task<result<comparison>> compare_keys(site& source, site& destination, topic_partition of);

}  // namespace moldau::mirror
