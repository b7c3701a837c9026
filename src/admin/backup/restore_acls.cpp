#include "admin/backup/restore_acls.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/copy/applier.hpp"

namespace moldau::backup {

result<void> restore_acls(const surroundings& with, const restore_planner& planner, catalog& backup,
                          older_backups& older, copy::topic_table topics, copy::ledger before) {
  const bool is_whole = planner.how == copy::mode::load;
  const auto listed = with.time.wait(with.admin.describe_acls());
  if (!listed && listed.error().code != errc::security_disabled) return std::unexpected(listed.error());
  if (!listed && !is_whole) {
    for (const client::acl_binding& one : std::exchange(backup.acls, {})) {
      if (copy::denies(one)) with.note("left out, because this cluster has no authorizer: " + copy::describe_acl(one));
    }
    return {};
  }
  copy::description cluster{.parts = {copy::part::acls}, .topics = std::move(topics)};
  if (listed) cluster.acls.insert(listed->begin(), listed->end());

  const bool needs_history = is_whole && cluster.acls != planner.source.acls;
  const std::set<std::string> restored_ids = needs_history ? older.acl_backups() : std::set<std::string>();
  MOLDAU_TRY_ASSIGN(const auto earlier, older.get(with.store, restored_ids));
  copy::acl_set restored;
  for (const catalog* one : earlier) restored.insert(one->acls.begin(), one->acls.end());
  for (const client::acl_binding& one : cluster.acls) {
    if (restored.contains(one) && !copy::denies(one)) before.acls.insert(one);
  }

  MOLDAU_TRY_ASSIGN(const copy::plan plan, planner.plan(cluster, before));
  if (plan.obstacle) return fail(errc::invalid_argument, *plan.obstacle);
  if (const auto done = copy::run_inline(copy::apply_acls(with.session(), plan.acls, with.note)); !done) {
    return fail(done.error().code,
                fmt::format("the backup's ACLs can't be created: {}. --no-acls leaves them out; then add those that "
                            "deny before any that allow, and before the clients start",
                            done.error().message));
  }
  with.note_all(plan.reports);
  for (const client::acl_binding& one : plan.acls.created) {
    if (restored.contains(one) || restored_ids.contains(backup.id))
      with.note("created again, although it was deleted here after an earlier restore: " + copy::describe_acl(one));
  }
  std::erase_if(backup.acls, [&](const client::acl_binding& one) {
    return !plan.acls.created.contains(one) && !(is_whole && cluster.acls.contains(one));
  });
  return {};
}

}  // namespace moldau::backup
