#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"
#include "moldau/streams/stores.hpp"
#include "streams/runtime/commit/task_commit.hpp"
#include "streams/topology/topology_parts.hpp"

/// Keeps a new version of a program from reading a store as another kind, with other windows, or as other rows.
namespace moldau::streams {

[[nodiscard]] value_encoding encoding_of(const topology_parts& parts, const serde_ptr& serde);

/// Leaves out stores that have no `format`, and those whose rows never outlive their task.
[[nodiscard]] program_facts facts_of(const topology_parts& parts, const std::vector<const store_spec*>& stores);

/// Whether a commit was made with other steps before the store's aggregate, and the program hasn't accepted that.
[[nodiscard]] bool has_changed_steps(const topology_parts& parts, const store_spec& store,
                                     const program_facts& committed);

/// For `program_facts::batch_steps`.
[[nodiscard]] name_id id_of_batch_steps(const topology_parts& parts);

/// Errors: `errc::invalid_argument` if records wait in batch steps that have changed, or in a store that the
/// program no longer has.
[[nodiscard]] result<void> check_waiting_records(const topology_parts& parts, const program_facts& committed);

/// A store that `committed` doesn't mention passes. Errors: `errc::invalid_argument` with the first store that has
/// changed.
[[nodiscard]] result<void> check_formats(const topology_parts& parts, const std::vector<const store_spec*>& stores,
                                         const program_facts& committed, std::string_view application_id);

}  // namespace moldau::streams
