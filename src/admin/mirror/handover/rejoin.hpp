#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "admin/mirror/site.hpp"
#include "admin/mirror/state.hpp"

namespace moldau::mirror {

struct rejoin_plan {
  /// These have nothing that the source lacks, and become mirrors as they are.
  std::vector<std::string> kept;
  /// These are deleted at the destination and copied again. Each has lines that say where the histories differ.
  std::map<std::string, std::vector<std::string>> discarded;
  /// The committed records of those topics that lie behind the differences, and so exist only at the destination.
  std::int64_t lost_records = 0;
  /// A line for each partition whose retention has run further at one of the sites. That is no difference.
  std::vector<std::string> other_starts;
  /// No promotion links these to the source's topics of the same names, so they stay as they are.
  std::vector<std::string> unrelated;
  /// Lines about the groups that have committed at the destination since its promotion.
  std::vector<std::string> group_notes;
  /// Lines about topics, ACLs and filters that the operator may have to act on.
  std::vector<std::string> notes;
};

/// Prepares a destination to mirror a source after a promotion of either one. It calls `confirm` before it changes
/// anything, if the plan discards records. Errors: `cancelled` if that returns false; `invalid_update_version` if the
/// destination gets records meanwhile.
[[nodiscard]] rt::task<result<rejoin_plan>> rejoin(site& source, site& destination, scope topics,
                                                   std::function<bool(const rejoin_plan&)> confirm);

}  // namespace moldau::mirror
