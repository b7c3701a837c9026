#include "offline/replay.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "storage/file_names.hpp"
#include "storage/journal/replay.hpp"
#include "storage/log_integrity.hpp"

namespace moldau::offline {
namespace {

/// An interrupted write was never acknowledged, so its folder needs no journal. Elections still get to know of it.
result<void> resolve_interrupted_write(rt::file_system& files, const storage::replayed_folder& folder) {
  MOLDAU_TRY(storage::lower_integrity(files, folder.path, folder.integrity));
  MOLDAU_TRY(files.remove(rt::join_path(folder.path, folder.marker.file_name())));
  return files.sync_directory(folder.path);
}

}  // namespace

result<storage::restored_journal> replay_directory(rt::file_system& files, const std::string& directory) {
  MOLDAU_TRY_ASSIGN(const auto folders, storage::list_partition_folders(files, directory));
  if (!files.exists(rt::join_path(directory, storage::names::meta_properties))) {
    return fail(errc::not_found, fmt::format("{} isn't a log directory: it has no {}. Name a directory of log.dirs",
                                             directory, storage::names::meta_properties));
  }
  const auto lock = files.lock(rt::join_path(directory, storage::names::lock));
  if (!lock && lock.error().code == errc::locked) {
    return fail(errc::locked, fmt::format("{} is in use: stop its broker first", directory));
  }
  if (!lock) return std::unexpected<error>(lock.error());
  MOLDAU_TRY_ASSIGN(storage::restored_journal out, storage::restore_from_journal(files, directory, folders));
  for (storage::replayed_folder& one : std::exchange(out.unresolved, {})) {
    if (one.may_lack_acknowledged_records()) {
      out.unresolved.push_back(std::move(one));
    } else {
      MOLDAU_TRY(resolve_interrupted_write(files, one));
    }
  }
  if (!out.unresolved.empty()) return out;
  // A killed process may have removed a marker without a sync. That marker must not come back without its lane.
  for (const std::string& folder : folders) MOLDAU_TRY(files.sync_directory(folder));
  MOLDAU_TRY(storage::remove_journal(files, directory));
  return out;
}

}  // namespace moldau::offline
