#pragma once

#include "server/tiering/core_context.hpp"

namespace moldau::tiering {

/// Uploads the leader's next finished segment below the last stable offset, reads it back, and has the controller
/// record it. Returns whether it has changed the remote log, so that there may be more to do.
///
/// `has_garbage` is set if objects may have been left that no segment owns.
[[nodiscard]] rt::task<result<bool>> upload_next_segment(core_context& core, topic_id_partition id, leader_epoch epoch,
                                                         bool& has_garbage);

/// Has the controller make a leader's change, and waits until this broker's partition shows it.
/// Errors: as `core_context::commit`; `not_leader_or_follower`.
[[nodiscard]] rt::task<result<void>> change_remote_log(core_context& core, metadata::remote_change change,
                                                       rt::time_point deadline);

}  // namespace moldau::tiering
