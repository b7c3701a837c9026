#pragma once

#include <span>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/journal/restore.hpp"

namespace moldau::offline {

/// Copies the records that only the journals of a stopped broker's log directories hold into their segments, and
/// returns a result for each directory. If all succeed and no folder is `unresolved`, it removes the journals: any
/// broker can then start on the directories, and their folders can be moved. Otherwise all stay, because a folder may
/// have been moved from one directory to another. Blocks. Errors: `not_found` if it isn't a log directory, `locked`
/// while a broker runs, those of the disk.
[[nodiscard]] std::vector<result<storage::restored_journal>> replay_directories(
    rt::file_system& files, std::span<const std::string> directories);

}  // namespace moldau::offline
