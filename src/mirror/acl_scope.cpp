#include "mirror/acl_scope.hpp"

#include <utility>

namespace moldau::mirror {

bool covers_any(const client::acl_binding& acl, const std::set<std::string>& names) {
  if (acl.pattern != client::acl_pattern::prefixed) return acl.name == "*" ? !names.empty() : names.contains(acl.name);
  const auto first = names.lower_bound(acl.name);
  return first != names.end() && first->starts_with(acl.name);
}

acl_scope::acl_scope(topic_filter chosen, const topic_table& sources, const stored_state& state,
                     const std::string& source_cluster, const std::string& destination_cluster)
    : chosen_(std::move(chosen)) {
  for (const auto& [name, record] : state.promotions) {
    if (record.source_cluster == source_cluster) promoted_topics_.insert(name);
  }
  for (const auto& [name, topic] : sources) {
    if (promoted_topics_.contains(name)) continue;
    (topic.mirrors(destination_cluster) ? reverse_topics_ : followed_topics_).insert(name);
  }
  for (const auto& [key, offsets] : state.groups) {
    const std::size_t slash = key.find('/');
    const std::string topic = key.substr(0, slash);
    if (followed_topics_.contains(topic)) followed_groups_.insert(key.substr(slash + 1));
    if (promoted_topics_.contains(topic)) promoted_groups_.insert(key.substr(slash + 1));
  }
}

result<acl_scope::role> acl_scope::role_of(const client::acl_binding& acl) const {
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

}  // namespace moldau::mirror
