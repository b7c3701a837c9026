#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "admin/mirror/handover/group_rewind.hpp"
#include "admin/mirror/site.hpp"
#include "admin/mirror/state.hpp"

namespace moldau::mirror {

struct promote_options {
  /// Empty: all topics, which also ends the mirror.
  std::vector<std::string> topics = {};
  /// Chooses among several sources when the source isn't asked.
  std::string source_cluster = {};
  /// For the lag to become zero.
  std::int64_t wait_ms = 300'000;
  note_sink note = [](const std::string&) {};
  /// Without a source: whether groups go back to offsets whose results are all copied.
  bool rewinds_groups = true;
};

struct promotion_report {
  /// The mirror's last report of each promoted partition, with the final end; `no_offset` if it is offline.
  std::map<std::string, std::vector<partition_progress>> topics;
  /// The mirror's last report.
  link_record link;
  /// The groups that have copied offsets in the promoted topics.
  std::size_t groups = 0;
  std::vector<rewound_offset> rewound;
};

/// Opens mirrored topics for producers. With a source, it first waits until the copies lack nothing, and copies the
/// groups' offsets, the settings and the ACLs once more. Without one, it takes the copies as they are.
/// It can be run again after an interruption. Errors: `timed_out` with the obstacle, `not_found`, `invalid_argument`.
[[nodiscard]] rt::task<result<promotion_report>> promote(site* source, site& destination, promote_options options);

}  // namespace moldau::mirror
