#pragma once

// The steps of a log's recovery. load_log.cpp runs them in order. All of them block.

#include <cstddef>
#include <cstdint>

#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log_integrity.hpp"
#include "server/storage/offset_index.hpp"
#include "server/storage/recovery/state.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage::recovery {

// folder.cpp

/// Checks that the folder belongs to the topic, cleans up after interrupted operations, and saves the topic's id.
[[nodiscard]] result<void> open_folder(recovery_state& state);
/// Makes a segment of each `.log` file, and finds the log's start. The leader epochs must have been read.
void list_segments(recovery_state& state);
/// Durably notes a loss in a replicated log's folder. Call it before the evidence is removed.
[[nodiscard]] result<void> note_loss(recovery_state& state, log_integrity found);
/// Creates the only segment of an empty log.
[[nodiscard]] result<void> start_empty(recovery_state& state, offset at);
/// Removes the segments from that index on: the newest first, each durably before the one below it. With
/// `sets_aside`, their records are kept for the repair.
[[nodiscard]] result<void> drop_segments(recovery_state& state, std::size_t from, bool sets_aside = false);
/// Lists the records that are set aside, for the open log.
[[nodiscard]] result<void> list_set_aside(recovery_state& state);

// epochs.cpp

[[nodiscard]] result<void> read_epochs(recovery_state& state);
/// Rebuilds the leader epochs from the batches if they are missing, damaged or outdated.
[[nodiscard]] result<void> check_epochs(recovery_state& state);
/// Trims the leader epochs to the log, and writes them if they have changed.
[[nodiscard]] result<void> save_epochs(recovery_state& state);

// indexes.cpp

/// Loads the first `count` segments, which lie below the recovery point. Their batches aren't read unless their
/// indexes have to be rebuilt.
[[nodiscard]] result<void> load_finished_segments(recovery_state& state, std::size_t count);
/// The offset up to which the indexes of the segment that recovery continues in can be used.
[[nodiscard]] result<offset> find_indexed_end(recovery_state& state, segment& one);
/// Reads the indexes of the segment that will be appended to, as far as they describe offsets below `known`.
[[nodiscard]] result<void> load_indexes(recovery_state& state, segment& one, offset known);
[[nodiscard]] result<void> read_aborted(recovery_state& state, segment& one);
/// A segment's offset index. It has no entries if its file is missing.
[[nodiscard]] result<offset_index> read_offset_index(recovery_state& state, const segment& of);
/// Gives the active segment index files of the usual size. A power cut may have left it without them.
[[nodiscard]] result<void> prepare_active_indexes(recovery_state& state);

// batches.cpp

/// Indexes a whole segment by its batches' headers, and tells the producers. Returns where its last whole batch ends.
[[nodiscard]] result<std::uint64_t> scan_headers(recovery_state& state, segment& one, rt::file& file);
/// Finds the end of a segment that was closed cleanly. Damage is an error that `is_damage`.
[[nodiscard]] result<std::uint64_t> scan_closed_segment(recovery_state& state, segment& one, rt::file& file);
/// Checks a segment's batches from the offset `known` on. If it cuts off a tail, it removes all later segments.
[[nodiscard]] result<void> recover_segment(recovery_state& state, std::size_t index, offset known);

// producers.cpp

/// Loads the newest usable snapshot that isn't above `at`.
[[nodiscard]] result<void> load_producers(recovery_state& state, offset at);
/// Applies the batches between the snapshot and `to`. Writes the snapshots that an interrupted truncation has removed
/// at segments' bases, because they are needed once the earlier segments are deleted.
[[nodiscard]] result<void> replay_producers(recovery_state& state, offset to);
/// Saves the producers as the snapshot at `at`, in the place of any that an earlier process has left there.
[[nodiscard]] result<void> write_snapshot(recovery_state& state, offset at);
/// Keeps the snapshots at segments' bases, for truncations, and the newest other one below the checked batches.
[[nodiscard]] result<void> remove_stale_snapshots(recovery_state& state);

// inventory.cpp

/// Finds segments that were removed from outside. It cuts nothing: the other replicas may lack the same files.
[[nodiscard]] result<void> check_inventory(recovery_state& state);

}  // namespace moldau::storage::recovery
