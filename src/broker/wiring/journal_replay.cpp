#include "broker/wiring/journal_replay.hpp"

#include <algorithm>
#include <utility>

#include "storage/file_names.hpp"
#include "storage/journal/restore.hpp"

namespace moldau::broker {
namespace {

/// Blocks.
result<void> replay_before_joining(rt::file_system& files, const std::string& directory, const base::logger& log) {
  if (files.exists(rt::join_path(directory, storage::names::clean_shutdown))) return {};
  MOLDAU_TRY_ASSIGN(const auto folders, storage::list_partition_folders(files, directory));
  MOLDAU_TRY_ASSIGN(storage::restored_journal restored, storage::restore_from_journal(files, directory, folders));
  if (restored.restored_bytes > 0) {
    log.info("{} bytes were restored from the journal of {}", restored.restored_bytes, directory);
  }
  std::vector<storage::replayed_folder>& in_doubt = restored.unresolved;
  std::erase_if(in_doubt, [](const auto& one) { return !one.may_lack_acknowledged_records(); });
  if (std::ranges::any_of(in_doubt, &storage::replayed_folder::is_journal_missing)) {
    return storage::check_loss_is_accepted(files, directory, in_doubt);
  }
  if (!in_doubt.empty()) log.error("{}", storage::describe_journal_loss(directory, in_doubt));
  return {};
}

}  // namespace

rt::task<result<void>> replay_journals(rt::world& world, std::vector<std::string> directories,
                                       std::string metadata_directory) {
  for (const std::string& path : directories) {
    auto done = co_await world.offload([&] { return replay_before_joining(world.files(), path, world.log()); });
    if (done) continue;
    const bool is_disk_fault = done.error().code == errc::io_error || done.error().code == errc::disk_full;
    if (!is_disk_fault || path == metadata_directory || directories.size() == 1) co_return std::move(done);
    // The log manager tries again, and takes the directory offline if that fails too.
    world.log().error("the journal of {} can't be replayed: {}", path, done.error().message);
  }
  co_return result<void>{};
}

}  // namespace moldau::broker
