#pragma once

#include "server/tiering/core_context.hpp"

/// Uploaded segments that the metadata has forgotten, as it does when it is rolled back. A leader must finish
/// `relist_forgotten_segments` and then `keep_forgotten_segments` before it uses up a number: that turns unlisted and
/// unmarked objects into garbage.
namespace moldau::tiering {

/// Whether the local log begins above the end of the listed segments.
[[nodiscard]] bool has_gap_between_tiers(const replica::partition& partition);

/// Has the metadata list the segments again that fill the gap between the tiers, in the order of their numbers. It
/// stops at one that is damaged, or that may be of another history than the leader's log.
/// Errors: the store's; as `core_context::commit`; `not_leader_or_follower`.
[[nodiscard]] rt::task<result<void>> relist_forgotten_segments(core_context& core, topic_id_partition id,
                                                               leader_epoch epoch);

/// Puts the object `keep_marker_name` into each unlisted segment whose number is still unused, and whose records the
/// leader's log lacks. Errors: as above.
[[nodiscard]] rt::task<result<void>> keep_forgotten_segments(core_context& core, topic_id_partition id,
                                                             leader_epoch epoch);

}  // namespace moldau::tiering
