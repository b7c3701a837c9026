#pragma once

#include "tiering/core_context.hpp"

namespace moldau::tiering {

/// Protects uploaded segments that the metadata has forgotten, as it does when it is rolled back. Each unlisted segment
/// whose number is still unused, and whose records the leader's log lacks, gets the object `keep_marker_name`.
///
/// A leader must finish this before it uses up a number: that turns the unmarked objects into garbage.
/// Errors: the store's; as `core_context::commit`; `not_leader_or_follower`.
[[nodiscard]] rt::task<result<void>> keep_forgotten_segments(core_context& core, topic_id_partition id,
                                                             leader_epoch epoch);

}  // namespace moldau::tiering
