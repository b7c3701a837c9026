#pragma once

#include <vector>

#include "server/tiering/core_context.hpp"

namespace moldau::tiering {

/// An uploaded segment as the metadata would list it.
struct stored_segment {
  metadata::remote_segment segment;
  /// The leader epochs of its batches.
  std::vector<metadata::remote_epoch> epochs;
};

/// Describes a segment from its objects alone. `named` has what their keys tell: number, attempt, base and end.
/// It downloads all batches, and compares them with the manifest's checksums.
///
/// Errors: the store's; `corrupt_message`; `not_leader_or_follower` once this broker no longer leads in `epoch`.
[[nodiscard]] rt::task<result<stored_segment>> read_stored_segment(core_context& core, topic_id_partition id,
                                                                   leader_epoch epoch, metadata::remote_segment named);

}  // namespace moldau::tiering
