#include "storage/bulk_sync.hpp"

#include <algorithm>
#include <utility>

#include "storage/file_names.hpp"

namespace moldau::storage {

std::unique_ptr<bulk_sync> bulk_sync::open(rt::file_system& files, const std::string& directory) {
  auto opened = files.open(rt::join_path(directory, names::meta_properties), rt::open_mode::read);
  auto* const calls = opened ? dynamic_cast<rt::file_system_sync*>(opened->get()) : nullptr;
  return calls == nullptr ? nullptr : std::make_unique<bulk_sync>(*std::move(opened), *calls);
}

bool bulk_sync::try_first_sync(std::span<const std::string> folders, const base::logger& log) const {
  if (!calls_.is_file_system_sync_useful(folders.size())) return false;
  if (!std::ranges::all_of(folders, [this](const std::string& folder) { return covers(folder); })) return false;
  const auto synced = sync();
  if (!synced)
    log.warn("a sync of the whole file system failed ({}): each log is synced by itself", synced.error().message);
  return synced.has_value();
}

result<void> bulk_sync::adopt(rt::file& segment, const std::string& path) const {
  auto* const calls = dynamic_cast<rt::file_system_sync*>(&segment);
  return calls != nullptr && covers(path) ? calls->check_earlier_writes() : segment.sync_data();
}

}  // namespace moldau::storage
