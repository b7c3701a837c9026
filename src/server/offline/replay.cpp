#include "server/offline/replay.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "server/storage/file_names.hpp"
#include "server/storage/journal/replay.hpp"
#include "server/storage/log_integrity.hpp"

namespace moldau::offline {
namespace {

/// An interrupted write was never acknowledged, so its folder needs no journal. Elections still get to know of it.
result<void> resolve_interrupted_write(rt::file_system& files, const storage::replayed_folder& folder) {
  MOLDAU_TRY(storage::lower_integrity(files, folder.path, folder.integrity));
  MOLDAU_TRY(files.remove(rt::join_path(folder.path, folder.marker.file_name())));
  return files.sync_directory(folder.path);
}

result<std::unique_ptr<rt::file_lock>> lock_log_directory(rt::file_system& files, const std::string& directory) {
  if (!files.exists(rt::join_path(directory, storage::names::meta_properties))) {
    MOLDAU_TRY(files.list(directory));
    return fail(errc::not_found, fmt::format("{} isn't a log directory: it has no {}. Name a directory of log.dirs",
                                             directory, storage::names::meta_properties));
  }
  auto lock = files.lock(rt::join_path(directory, storage::names::lock));
  if (!lock && lock.error().code == errc::locked) {
    return fail(errc::locked, fmt::format("{} is in use: stop its broker first", directory));
  }
  return lock;
}

result<storage::restored_journal> replay_directory(rt::file_system& files, const std::string& directory) {
  MOLDAU_TRY_ASSIGN(const auto lock, lock_log_directory(files, directory));
  MOLDAU_TRY_ASSIGN(const auto folders, storage::list_partition_folders(files, directory));
  MOLDAU_TRY_ASSIGN(storage::restored_journal out, storage::restore_from_journal(files, directory, folders));
  for (storage::replayed_folder& one : std::exchange(out.unresolved, {})) {
    if (one.may_lack_acknowledged_records()) {
      out.unresolved.push_back(std::move(one));
    } else {
      MOLDAU_TRY(resolve_interrupted_write(files, one));
    }
  }
  return out;
}

result<void> remove_replayed_journal(rt::file_system& files, const std::string& directory) {
  MOLDAU_TRY_ASSIGN(const auto lock, lock_log_directory(files, directory));
  MOLDAU_TRY_ASSIGN(const auto folders, storage::list_partition_folders(files, directory));
  // The directory wasn't locked since its replay.
  MOLDAU_TRY_ASSIGN(const auto marked,
                    storage::replay_journal(files, directory, folders, storage::replay_mode::inspect));
  if (!marked.empty())
    return fail(errc::locked, fmt::format("a broker has run on {} meanwhile: replay it again", directory));
  // A killed process may have removed a marker without a sync. That marker must not come back without its lane.
  for (const std::string& folder : folders) MOLDAU_TRY(files.sync_directory(folder));
  return storage::remove_journal(files, directory);
}

}  // namespace

std::vector<result<storage::restored_journal>> replay_directories(rt::file_system& files,
                                                                  std::span<const std::string> directories) {
  std::vector<result<storage::restored_journal>> out;
  for (const std::string& directory : directories) out.push_back(replay_directory(files, directory));
  if (!std::ranges::all_of(out, [](const auto& one) { return one && one->unresolved.empty(); })) return out;
  for (std::size_t i = 0; i < directories.size(); ++i) {
    if (auto removed = remove_replayed_journal(files, directories[i]); !removed) {
      out[i] = std::unexpected<error>(std::move(removed).error());
    }
  }
  return out;
}

}  // namespace moldau::offline
