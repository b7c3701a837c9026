#pragma once

#include <set>
#include <string>
#include <vector>

#include "admin/manifest/planner.hpp"
#include "admin/manifest/resources.hpp"

namespace moldau::manifest {

/// A warning for each consequence that the list of changes doesn't show: a connector that starts over or lacks a right,
/// a group that stays behind, and the readers of a deleted topic.
[[nodiscard]] std::vector<std::string> describe_side_effects(const resources& files, const resources& cluster,
                                                             const change_set& changes);

/// The users of this cluster that a connector's clients log in as with SCRAM.
[[nodiscard]] std::set<std::string> list_scram_users(const connector& one);

}  // namespace moldau::manifest
