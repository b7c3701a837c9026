#pragma once

#include <span>

#include "broker/request.hpp"
#include "coord/group_api.hpp"

namespace moldau::broker {

class shard;

/// Logs the offsets that a commit has changed, or may have. `before` has the group's earlier offset for each of them.
void audit_offset_changes(shard& at, const request& what, const coord::commit_request& commit,
                          std::span<const offset> before, const coord::commit_result& done);

}  // namespace moldau::broker
