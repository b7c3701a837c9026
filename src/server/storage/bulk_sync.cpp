#include "server/storage/bulk_sync.hpp"

#include <algorithm>
#include <utility>

#include "server/storage/file_names.hpp"

namespace moldau::storage {

result<std::unique_ptr<bulk_sync>> bulk_sync::open(rt::file_system& files, const std::string& directory) {
  auto opened = files.open(rt::join_path(directory, names::meta_properties), rt::open_mode::read);
  if (!opened && opened.error().code == errc::io_error) return std::unexpected<error>(opened.error());
  auto* const calls = opened ? dynamic_cast<rt::file_system_sync*>(opened->get()) : nullptr;
  return calls == nullptr ? nullptr : std::make_unique<bulk_sync>(*std::move(opened), *calls);
}

bool bulk_sync::suits(std::span<const std::string> folders) const {
  return calls_.is_file_system_sync_useful(folders.size()) &&
         std::ranges::all_of(folders, [this](const std::string& folder) { return covers(folder); });
}

result<void> bulk_sync::sync() const {
  const auto synced = calls_.sync_file_system();
  if (synced) return {};
  return fail(errc::io_error, "a sync of the whole file system failed: " + synced.error().message);
}

result<void> bulk_sync::adopt(rt::file& segment, const std::string& path) const {
  auto* const calls = dynamic_cast<rt::file_system_sync*>(&segment);
  return calls != nullptr && covers(path) ? calls->check_earlier_writes() : segment.sync_data();
}

}  // namespace moldau::storage
