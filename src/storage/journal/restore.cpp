#include "storage/journal/restore.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/file_names.hpp"
#include "storage/journal/format.hpp"

namespace moldau::storage {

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
  auto replayed = replay_journal(files, directory, folders, replay_mode::restore);
  if (!replayed && replayed.error().code == errc::io_error) {
    // A failed sync is reported only once, so the next recovery has to be told. The first error is the one to return.
    [[maybe_unused]] const auto noted = files.write_file_atomically(rt::join_path(directory, names::distrusted), {});
  }
  if (!replayed) return std::unexpected<error>(std::move(replayed).error());
  restored_journal out;
  std::vector<std::string> changed;
  for (replayed_folder& one : *replayed) {
    out.restored_bytes += one.restored_bytes;
    if (one.integrity != log_integrity::intact) {
      out.unresolved.push_back(std::move(one));
      continue;
    }
    MOLDAU_TRY(files.remove(rt::join_path(one.path, one.marker.file_name())));
    changed.push_back(std::move(one.path));
  }
  // After all removals, so that the file system can commit them together.
  for (const std::string& folder : changed) MOLDAU_TRY(files.sync_directory(folder));
  return out;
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
