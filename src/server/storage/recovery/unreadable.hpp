#pragma once

// What a start does about a segment with a bad sector. All functions block.

#include <optional>
#include <string>

#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log.hpp"

namespace moldau::storage::recovery {

/// The name of the segment's file that made a load fail with `why`, if a second read of that file fails too. Nothing
/// for a failed write or sync.
[[nodiscard]] std::optional<std::string> find_unreadable_file(rt::file_system& files, const std::string& directory,
                                                              const error& why);

/// Marks a replicated log as incomplete, and sets the segment with that `.log` file and all later ones aside.
[[nodiscard]] result<void> set_unreadable_aside(rt::file_system& files, const std::string& directory,
                                                const std::string& name);

/// The directory's checkpoints and markers say nothing of a log that stays closed, so its folder keeps their values.
[[nodiscard]] result<void> note_postponed_recovery(rt::file_system& files, const log_open_options& options);
/// Applies that note to `options`. False if there is none.
[[nodiscard]] result<bool> read_postponed_recovery(rt::file_system& files, log_open_options& options);

}  // namespace moldau::storage::recovery
