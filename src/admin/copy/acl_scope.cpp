#include "admin/copy/acl_scope.hpp"

#include <utility>

#include "admin/copy/acl_matching.hpp"

namespace moldau::copy {

acl_scope::acl_scope(name_filter chosen, const topic_table& sources, const ledger& before,
                     const std::string& destination_cluster, const acl_set& source_acls)
    : chosen_(std::move(chosen)), handed_over_(before.handed_over_acls) {
  for (const auto& [name, id] : before.promoted) promoted_topics_.insert(name);
  for (const auto& [name, topic] : sources) {
    if (promoted_topics_.contains(name)) continue;
    (topic.mirrors(destination_cluster) ? reverse_topics_ : followed_topics_).insert(name);
  }
  for (const auto& [group, offsets] : before.offsets) {
    for (const auto& [at, written] : offsets) {
      if (followed_topics_.contains(at.topic)) followed_groups_.insert(group);
      if (promoted_topics_.contains(at.topic)) promoted_groups_.insert(group);
    }
  }
  const auto opens = [](const client::acl_binding& acl, const std::set<std::string>& topics) {
    return acl.resource == client::acl_resource::topic && !denies(acl) && covers_any(acl, topics);
  };
  for (const client::acl_binding& one : before.acls) {
    if (opens(one, promoted_topics_) && one.principal != "User:*") moved_principals_.insert(one.principal);
  }
  for (const acl_set* acls : {&before.acls, &source_acls}) {
    for (const client::acl_binding& one : *acls) {
      if (opens(one, followed_topics_)) moved_principals_.erase(one.principal);
    }
  }
}

result<acl_scope::role> acl_scope::role_of(const client::acl_binding& acl) const {
  if (handed_over_.contains(acl)) return role::handed_over;
  return find_role_by_topics(acl);
}

bool acl_scope::is_contested(const client::acl_binding& acl) const {
  return handed_over_.contains(acl) && find_role_by_topics(acl) == role::followed;
}

result<acl_scope::role> acl_scope::find_role_by_topics(const client::acl_binding& acl) const {
  const bool is_for_producer = acl.resource == client::acl_resource::transactional_id ||
                               acl.operation == client::acl_operation::idempotent_write;
  if (is_for_producer && !denies(acl) && moved_principals_.contains(acl.principal)) return role::handed_over;
  if (acl.resource == client::acl_resource::group) {
    const bool has_moved = acl.name != "*" && covers_any(acl, promoted_groups_) && !covers_any(acl, followed_groups_);
    return has_moved ? role::handed_over : role::followed;
  }
  if (acl.resource != client::acl_resource::topic || covers_any(acl, followed_topics_)) return role::followed;
  if (covers_any(acl, promoted_topics_)) return role::handed_over;
  if (covers_any(acl, reverse_topics_)) return role::unrelated;
  // It is for topics that the source may create later.
  MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen_.includes(acl.name));
  return is_chosen || acl.name == "*" ? role::followed : role::unrelated;
}

}  // namespace moldau::copy
