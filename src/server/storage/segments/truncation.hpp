#pragma once

// The file operations of a truncation. They block, and keep an order that leaves a valid log after a power cut.

#include <cstddef>
#include <optional>
#include <span>
#include <string>

#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/segments/segment_set.hpp"

namespace moldau::storage {

/// Checks the batch headers by which the cut is found, and which the log reads when it is loaded again.
/// Errors: `corrupt_message` for damage.
[[nodiscard]] result<void> check_cut(rt::file_system& files, const segment_set::cut& cut);

/// Cuts the files. The indexes of all segments must be in their files. `lowers_start`: the cut lies below the log's
/// start. With `set_aside_to`, the log's end, whole segments go, and their records are set aside.
[[nodiscard]] result<void> apply_cut(rt::file_system& files, const segment_set::cut& cut, bool lowers_start,
                                     std::optional<offset> set_aside_to);

/// Removes all segments of a log. With a snapshot in `producers`, it creates an empty segment at `start` that has it.
[[nodiscard]] result<void> remove_all_segments(rt::file_system& files, const std::string& directory,
                                               const segment_list& all, offset start,
                                               std::span<const std::byte> producers,
                                               std::optional<offset> set_aside_to);

}  // namespace moldau::storage
