#include "backup/older_backups.hpp"

#include <utility>

namespace moldau::backup {

void rename_only_topic(catalog& in, const std::string& from, const std::string& to) {
  auto found = std::exchange(in.topics, {}).extract(from);
  if (found) in.topics[to] = std::move(found.mapped());
  in.groups.clear();
  in.group_settings.clear();
}

result<const std::vector<catalog>*> older_backups::get(archive& store) {
  constexpr std::size_t catalogs_max = 32;
  const std::lock_guard held(mutex_);
  if (read_) return &*read_;
  MOLDAU_TRY_ASSIGN(const auto ids, store.list_backups());
  std::vector<catalog> out;
  for (auto id = ids.rbegin(); id != ids.rend() && out.size() < catalogs_max; ++id) {
    if (*id >= of_.id) continue;
    auto found = store.read_catalog(*id);
    if (!found && found.error().code == errc::corrupt_message) continue;
    MOLDAU_TRY(found);
    if (renaming_) rename_only_topic(*found, renaming_->first, renaming_->second);
    if (found->cluster_id == of_.cluster_id) out.push_back(*std::move(found));
  }
  return &read_.emplace(std::move(out));
}

}  // namespace moldau::backup
