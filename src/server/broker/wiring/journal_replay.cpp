#include "server/broker/wiring/journal_replay.hpp"

#include <algorithm>
#include <utility>

#include "server/storage/file_names.hpp"
#include "server/storage/journal/restore.hpp"

namespace moldau::broker {
namespace {

rt::task<result<void>> replay_before_joining(rt::world& world, const std::string& directory) {
  rt::file_system& files = world.files();
  const auto list_unclosed = [&]() -> result<std::vector<std::string>> {
    if (files.exists(rt::join_path(directory, storage::names::clean_shutdown))) return {};
    return storage::list_partition_folders(files, directory);
  };
  MOLDAU_CO_TRY_ASSIGN(auto folders, co_await world.offload(list_unclosed));
  MOLDAU_CO_TRY_ASSIGN(storage::restored_journal restored,
                       co_await storage::restore_in_parallel(world, directory, std::move(folders)));
  if (restored.restored_bytes > 0) {
    world.log().info("{} bytes were restored from the journal of {}", restored.restored_bytes, directory);
  }
  std::vector<storage::replayed_folder>& in_doubt = restored.unresolved;
  std::erase_if(in_doubt, [](const auto& one) { return !one.may_lack_acknowledged_records(); });
  if (std::ranges::any_of(in_doubt, &storage::replayed_folder::is_journal_missing)) {
    co_return co_await world.offload([&] { return storage::check_loss_is_accepted(files, directory, in_doubt); });
  }
  if (!in_doubt.empty()) world.log().error("{}", storage::describe_journal_loss(directory, in_doubt));
  co_return result<void>{};
}

}  // namespace

rt::task<result<std::map<std::string, error>>> replay_journals(rt::world& world, std::vector<std::string> directories,
                                                               std::string metadata_directory) {
  std::map<std::string, error> failures;
  for (const std::string& path : directories) {
    auto done = co_await replay_before_joining(world, path);
    if (done) continue;
    const bool is_disk_fault = done.error().code == errc::io_error || done.error().code == errc::disk_full;
    if (!is_disk_fault || path == metadata_directory || directories.size() == 1) {
      co_return std::unexpected<error>(std::move(done).error());
    }
    world.log().error("the journal of {} can't be replayed: {}", path, done.error().message);
    failures.emplace(path, std::move(done).error());
  }
  co_return failures;
}

}  // namespace moldau::broker
