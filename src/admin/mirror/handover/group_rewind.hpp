#pragma once

#include <string>
#include <vector>

#include "admin/mirror/log_calls.hpp"
#include "admin/mirror/state_log.hpp"

namespace moldau::mirror {

struct rewound_offset {
  std::string group;
  topic_partition partition;
  offset from;
  offset to;
};

/// Moves the groups in these sealed partitions back to their `safe_offset`, so that they write again the results that a
/// blocked partition may lack. A group that can't be moved doesn't keep the topics closed after a disaster: `note` gets
/// a line with its safe offsets. It can be run again. Errors: those of the state topic.
[[nodiscard]] rt::task<result<std::vector<rewound_offset>>> rewind_groups(site& destination, state_log& log,
                                                                          const partition_outcomes<log_tail>& tails,
                                                                          note_sink note);

}  // namespace moldau::mirror
