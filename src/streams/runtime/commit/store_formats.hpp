#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"
#include "moldau/streams/stores.hpp"
#include "streams/runtime/commit/offset_metadata.hpp"
#include "streams/topology/topology_parts.hpp"

/// Keeps a new version of a program from reading a store as another kind, with other windows, or as other rows.
///
/// A task commits the formats of its stores with its offsets. Unlike a state folder, these reach every instance, and
/// `moldau streams reset` clears them.
namespace moldau::streams {

[[nodiscard]] value_encoding encoding_of(const topology_parts& parts, const serde_ptr& serde);

/// Leaves out stores that have no `format`, and those whose rows never outlive their task.
[[nodiscard]] store_formats formats_of(const topology_parts& parts, const std::vector<const store_spec*>& stores);

/// Whether a commit was made with `interpreter_hooks::uses_canonical_keys`.
[[nodiscard]] bool has_canonical_keys(const store_formats& committed);

/// The same for `interpreter_hooks::writes_counts_as_json`.
[[nodiscard]] bool has_json_counts(const store_formats& committed);

/// Whether a commit says that its application reads the topics of all joins through repartition topics. Releases up to
/// 0.8 never say so.
[[nodiscard]] bool repartitions_inputs(const store_formats& committed);

[[nodiscard]] bool mentions_store(const store_formats& committed, const store_spec& store);

/// Whether a commit was made with `emit_on_close` or `suppress` for the store, and the program now has neither.
[[nodiscard]] bool has_stopped_holding_results(const topology_parts& parts, const store_spec& store,
                                               const store_formats& committed);

/// Whether a commit was made with other steps before the store's aggregate, and the program hasn't accepted that.
[[nodiscard]] bool has_changed_steps(const topology_parts& parts, const store_spec& store,
                                     const store_formats& committed);

/// Whether the commit is of release 0.5 or earlier, and names the store.
[[nodiscard]] bool is_older_commit_of(const topology_parts& parts, const store_spec& store,
                                      const store_formats& committed);

/// Whether records waited for their batch at a commit.
[[nodiscard]] bool has_waiting_records(const store_formats& committed);
/// Returns whether `to_commit` has changed.
[[nodiscard]] bool note_waiting_records(const topology_parts& parts, bool has_any, store_formats& to_commit);

/// Notes which stores of `waiting_records` have any. Returns whether `to_commit` has changed.
[[nodiscard]] bool note_sorted_stores(const std::map<std::string_view, bool>& has_records, store_formats& to_commit);
/// Takes such notes over from a commit, so that their end counts as a change.
void copy_sorted_stores(const topology_parts& parts, const store_formats& committed, store_formats& to_commit);

/// Notes that the store's committed rows reach up to this offset of its changelog.
void note_changelog_end(std::string_view store, std::int64_t end, store_formats& to_commit);
/// The store's changelog must reach at least this offset. 0 if the commit doesn't say.
[[nodiscard]] std::int64_t committed_changelog_end(std::string_view store, const store_formats& committed);

/// The same for a changelog that is known to lack rows, wherever it ends.
void note_lost_changelog(std::string_view store, store_formats& to_commit);
[[nodiscard]] bool has_lost_changelog(std::string_view store, const store_formats& committed);

/// Errors: `errc::invalid_argument` if records wait in batch steps that have changed, or in a store that the
/// program no longer has.
[[nodiscard]] result<void> check_waiting_records(const topology_parts& parts, const store_formats& committed);

/// A store that `committed` doesn't mention passes. Errors: `errc::invalid_argument` with the first store that has
/// changed.
[[nodiscard]] result<void> check_formats(const topology_parts& parts, const std::vector<const store_spec*>& stores,
                                         const store_formats& committed, std::string_view application_id);

}  // namespace moldau::streams
