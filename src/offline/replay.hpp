#pragma once

#include <string>

#include "moldau/core/result.hpp"
#include "rt/file.hpp"
#include "storage/journal/restore.hpp"

namespace moldau::offline {

/// Copies the records that only the journal of a stopped broker's log directory holds into their segments. If no
/// folder is `unresolved`, it removes the journal: any broker can then start on the directory, and its folders can be
/// moved. Blocks. Errors: `not_found` if it isn't a log directory, `locked` while a broker runs, those of the disk.
[[nodiscard]] result<storage::restored_journal> replay_directory(rt::file_system& files, const std::string& directory);

}  // namespace moldau::offline
