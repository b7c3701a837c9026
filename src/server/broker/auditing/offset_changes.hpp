#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "server/broker/request.hpp"
#include "server/coord/group_api.hpp"
#include "server/coord/group_coordinator.hpp"

namespace moldau::broker {

class shard;

/// Whether the node has an audit log, and the commit isn't a member's. A tool that resets offsets commits like that.
[[nodiscard]] bool is_audited_commit(shard& at, const coord::commit_request& commit);

/// The group's present offset for each of the commit's.
[[nodiscard]] std::vector<offset> offsets_before(const coord::group_coordinator& coordinator,
                                                 const coord::commit_request& commit);

/// Logs the offsets that a commit has changed, or has tried to. With a `transactional_id`, they take effect only if
/// that transaction commits.
void audit_offset_changes(shard& at, const request& what, const coord::commit_request& commit,
                          std::span<const offset> before, const coord::commit_result& done,
                          std::optional<std::string_view> transactional_id = {});

}  // namespace moldau::broker
