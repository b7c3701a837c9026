#include "server/storage/journal/restore.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "server/storage/bulk_sync.hpp"
#include "server/storage/failed_sync.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/journal/format.hpp"
#include "server/storage/parallel_jobs.hpp"

namespace moldau::storage {
namespace {

/// The outcome of a replay whose segments are synced, before any marker is removed.
struct synced_replay {
  restored_journal restored;
  /// Their markers can go.
  std::vector<replayed_folder> whole;
};

result<synced_replay> sort_replayed(rt::file_system& files, const std::string& directory,
                                    result<std::vector<replayed_folder>> replayed) {
  if (!replayed && replayed.error().code == errc::io_error) distrust_page_cache(files, directory);
  if (!replayed) return std::unexpected<error>(std::move(replayed).error());
  synced_replay out;
  for (replayed_folder& one : *replayed) {
    out.restored.restored_bytes += one.restored_bytes;
    (one.integrity == log_integrity::intact ? out.whole : out.restored.unresolved).push_back(std::move(one));
  }
  return out;
}

/// Null if syncing these folders one by one is the better way.
result<std::unique_ptr<bulk_sync>> begin_bulk_replay(rt::world& world, const std::string& directory,
                                                     std::span<const marked_folder> marked) {
  std::vector<std::string> folders;
  for (const marked_folder& one : marked) folders.push_back(one.path);
  MOLDAU_TRY_ASSIGN(auto bulk, bulk_sync::open(world.files(), directory));
  return bulk != nullptr && bulk->suits(folders) ? std::move(bulk) : nullptr;
}

}  // namespace

result<std::vector<std::string>> list_partition_folders(rt::file_system& files, const std::string& directory) {
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(directory));
  std::vector<std::string> out;
  for (const rt::directory_entry& entry : entries) {
    if (entry.is_directory && parse_partition_directory_name(entry.name)) {
      out.push_back(rt::join_path(directory, entry.name));
    }
  }
  return out;
}

result<restored_journal> restore_from_journal(rt::file_system& files, const std::string& directory,
                                              std::span<const std::string> folders) {
  MOLDAU_TRY_ASSIGN(synced_replay done,
                    sort_replayed(files, directory, replay_journal(files, directory, folders, replay_mode::restore)));
  for (const replayed_folder& one : done.whole)
    MOLDAU_TRY(files.remove(rt::join_path(one.path, one.marker.file_name())));
  // After all removals, so that the file system can commit them together.
  for (const replayed_folder& one : done.whole) MOLDAU_TRY(files.sync_directory(one.path));
  return std::move(done.restored);
}

rt::task<result<restored_journal>> restore_in_parallel(rt::world& world, std::string directory,
                                                       std::vector<std::string> folders) {
  rt::file_system& files = world.files();
  std::vector<std::vector<marked_folder>> found(folders.size());
  const auto find = [&](std::size_t i) -> result<void> {
    MOLDAU_TRY_ASSIGN(found[i], find_markers(files, folders[i]));
    return {};
  };
  MOLDAU_CO_TRY(co_await run_in_parallel(world, folders.size(), find));
  std::vector<marked_folder> marked;
  for (const auto& of_folder : found) marked.insert(marked.end(), of_folder.begin(), of_folder.end());
  if (marked.empty()) co_return restored_journal{};

  std::unique_ptr<bulk_sync> bulk;
  const auto replay = [&]() -> result<std::vector<replayed_folder>> {
    MOLDAU_TRY_ASSIGN(bulk, begin_bulk_replay(world, directory, marked));
    MOLDAU_TRY_ASSIGN(auto replayed, replay_marked(files, directory, marked, replay_mode::restore, bulk.get()));
    // Journal rule 4: the segments are synced before their markers are removed.
    if (bulk != nullptr) MOLDAU_TRY(bulk->sync());
    return replayed;
  };
  MOLDAU_CO_TRY_ASSIGN(synced_replay done,
                       co_await world.offload([&] { return sort_replayed(files, directory, replay()); }));

  const auto remove_marker = [&](std::size_t i) {
    return files.remove(rt::join_path(done.whole[i].path, done.whole[i].marker.file_name()));
  };
  MOLDAU_CO_TRY(co_await run_in_parallel(world, done.whole.size(), remove_marker));
  if (bulk != nullptr) {
    MOLDAU_CO_TRY(co_await world.offload([&] { return bulk->sync(); }));
  } else {
    const auto sync_folder = [&](std::size_t i) { return files.sync_directory(done.whole[i].path); };
    MOLDAU_CO_TRY(co_await run_in_parallel(world, done.whole.size(), sync_folder));
  }
  co_return std::move(done.restored);
}

std::string describe_journal_loss(const std::string& directory, std::span<const replayed_folder> folders) {
  const auto missing = std::ranges::find_if(folders, &replayed_folder::is_journal_missing);
  const replayed_folder& example = missing != folders.end() ? *missing : folders.front();
  const std::string subject = folders.size() == 1
                                  ? example.path
                                  : fmt::format("{} and {} other partition(s)", example.path, folders.size() - 1);
  const std::string lane = rt::join_path(directory, journal_file_name(example.marker.lane));
  if (example.is_journal_missing) {
    return fmt::format(
        "{} may lack acknowledged records: the journal {} is missing, or is from another directory or run. If the "
        "folders were moved or copied, bring the hidden files .moldau-journal-* from their old log directory too",
        subject, lane);
  }
  return fmt::format(
      "{} may lack acknowledged records: the journal {} or the partition's last segment is damaged. If there is a copy "
      "of these files from after the crash, restore it",
      subject, lane);
}

result<void> check_loss_is_accepted(rt::file_system& files, const std::string& directory,
                                    std::span<const replayed_folder> folders) {
  const std::string acceptance = rt::join_path(directory, names::accept_journal_loss);
  if (folders.empty() || files.exists(acceptance)) return {};
  return fail(errc::kafka_storage_error,
              fmt::format("{}. To start without those records, create the empty file {}. Partitions with other "
                          "replicas then fetch them again",
                          describe_journal_loss(directory, folders), acceptance));
}

}  // namespace moldau::storage
