#include "admin/backup/restore_history.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <ranges>

namespace moldau::backup {
namespace {

constexpr std::string_view backup_field = "backup=";
constexpr std::string_view acl_backup_field = "acl_backup=";

/// A long list keeps its first id, which is that of the last finished restore, and its newest ones.
void append_backup_ids(std::string& to, std::string_view field, const std::set<std::string>& ids) {
  constexpr std::size_t ids_max = 32;
  std::size_t left = ids.size();
  for (const std::string& id : ids) {
    if (left == ids.size() || left < ids_max) to += fmt::format(",{}{}", field, id);
    --left;
  }
}

}  // namespace

restore_history restore_history::parse(std::string_view origin) {
  restore_history out;
  for (const auto part : std::views::split(origin, ',')) {
    const std::string_view field(part.begin(), part.end());
    if (field.starts_with(backup_field)) out.backups.emplace(field.substr(backup_field.size()));
    if (field.starts_with(acl_backup_field)) out.acl_backups.emplace(field.substr(acl_backup_field.size()));
  }
  return out;
}

std::string restore_history::to_text() const {
  std::string out;
  append_backup_ids(out, backup_field, backups);
  append_backup_ids(out, acl_backup_field, acl_backups);
  return out;
}

}  // namespace moldau::backup
