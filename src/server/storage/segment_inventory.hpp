#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::storage {

// The inventory is a file in a partition's folder that lists the base offsets of the log's finished segments. Offsets
// can't reveal a deleted segment, because compaction leaves the same gap, also in the followers' copies.
//
// A segment is listed after its file is durable, and taken off the list before compaction merges it. Entries below the
// first segment or above the last are left over from retention or a truncation, and mean nothing.

/// Nothing if the folder has no inventory, or a damaged one. Blocks.
[[nodiscard]] result<std::optional<std::vector<offset>>> read_inventory(rt::file_system& files,
                                                                        const std::string& directory);
/// Durably replaces the inventory with the ascending `bases`. A full disk removes it instead, because an outdated one
/// would be false evidence; the result is then false. Blocks.
[[nodiscard]] result<bool> write_inventory(rt::file_system& files, const std::string& directory,
                                           std::span<const offset> bases);

/// Adjacent segments whose files are missing.
struct segment_gap {
  /// Ascending, at least one.
  std::vector<offset> bases;
  /// The base of the next segment that is there.
  offset to;
};

/// The gaps between the first and the last of the `present` segments. Both lists are ascending.
[[nodiscard]] std::vector<segment_gap> find_gaps(std::span<const offset> inventory, std::span<const offset> present);

}  // namespace moldau::storage
