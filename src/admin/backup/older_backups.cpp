#include "admin/backup/older_backups.hpp"

#include <utility>

namespace moldau::backup {

void rename_only_topic(catalog& in, const std::string& from, const std::string& to) {
  auto found = std::exchange(in.topics, {}).extract(from);
  if (found) in.topics[to] = std::move(found.mapped());
  in.groups.clear();
  in.group_settings.clear();
}

std::set<std::string> older_backups::acl_backups() const {
  std::set<std::string> out;
  for (const auto& [topic, history] : histories_) {
    const std::set<std::string>& ids = history.acl_backups;
    if (!ids.empty() && (out.empty() || *ids.rbegin() > *out.rbegin())) out = ids;
  }
  return out;
}

result<const catalog*> older_backups::read(archive& store, const std::string& id) {
  if (!read_.contains(id)) {
    auto found = store.read_catalog(id);
    if (!found && found.error().code != errc::corrupt_message && found.error().code != errc::not_found)
      return std::unexpected(found.error());
    if (found && renaming_) rename_only_topic(*found, renaming_->first, renaming_->second);
    read_[id] = found ? std::optional(*std::move(found)) : std::nullopt;
  }
  const std::optional<catalog>& known = read_.at(id);
  return known ? &*known : nullptr;
}

result<void> older_backups::list_recent(archive& store) {
  constexpr std::size_t catalogs_max = 32;
  if (recent_) return {};
  MOLDAU_TRY_ASSIGN(const auto ids, store.list_backups());
  std::set<std::string> out;
  for (auto id = ids.rbegin(); id != ids.rend() && out.size() < catalogs_max; ++id) {
    if (*id >= of_.id) continue;
    MOLDAU_TRY_ASSIGN(const catalog* const found, read(store, *id));
    if (found != nullptr && found->cluster_id == of_.cluster_id) out.insert(*id);
  }
  recent_ = std::move(out);
  return {};
}

result<std::vector<const catalog*>> older_backups::get(archive& store, std::set<std::string> ids) {
  const std::lock_guard held(mutex_);
  if (ids.erase(std::string(unknown_backup)) > 0) {
    MOLDAU_TRY(list_recent(store));
    ids.insert(recent_->begin(), recent_->end());
  }
  std::vector<const catalog*> out;
  for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
    if (*id >= of_.id) continue;
    MOLDAU_TRY_ASSIGN(const catalog* const found, read(store, *id));
    if (found == nullptr) {
      unreadable_.insert(*id);
    } else {
      out.push_back(found);
    }
  }
  return out;
}

std::set<std::string> older_backups::restored_ids(const std::string& topic) const {
  const auto found = histories_.find(topic);
  return found == histories_.end() ? std::set<std::string>() : found->second.backups;
}

result<std::vector<const catalog*>> older_backups::get_restored(archive& store, const std::string& topic) {
  return get(store, restored_ids(topic));
}

result<std::vector<const catalog*>> older_backups::get_likely(archive& store, const std::string& topic) {
  std::set<std::string> ids = restored_ids(topic);
  ids.emplace(unknown_backup);
  return get(store, std::move(ids));
}

std::vector<std::string> older_backups::list_unreadable() const {
  const std::lock_guard held(mutex_);
  return {unreadable_.begin(), unreadable_.end()};
}

}  // namespace moldau::backup
