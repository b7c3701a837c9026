#pragma once

#include <set>
#include <string>
#include <string_view>

#include "admin/copy/description.hpp"

namespace moldau::copy {

/// Of the denials that keep a resource closed while it has no other ACL.
inline constexpr std::string_view placeholder_principal = "User:moldau-mirror-placeholder";

[[nodiscard]] inline bool denies(const client::acl_binding& acl) {
  return acl.permission == client::acl_permission::deny;
}
[[nodiscard]] bool covers_topic(const client::acl_binding& acl, const std::string& topic);
/// Whether the ACL applies to one of these resources of its type.
[[nodiscard]] bool covers_any(const client::acl_binding& acl, const std::set<std::string>& names);
/// The topics among these that the ACL applies to.
[[nodiscard]] std::vector<std::string> list_covered_topics(const client::acl_binding& acl,
                                                           const std::set<std::string>& topics);
/// Whether `outer` applies to every resource that `inner` applies to.
[[nodiscard]] bool includes_resources(const client::acl_binding& outer, const client::acl_binding& inner);
[[nodiscard]] bool share_a_resource(const client::acl_binding& one, const client::acl_binding& other);
/// Whether both may apply to one client on one resource. It doesn't compare hosts and operations.
[[nodiscard]] bool may_overlap(const client::acl_binding& one, const client::acl_binding& other);
/// Whether one of the ACLs has exactly this resource pattern.
[[nodiscard]] bool has_acl_for_resource(const acl_set& acls, const client::acl_binding& like);

/// The same ACL for only this topic.
[[nodiscard]] client::acl_binding narrow_to_topic(client::acl_binding acl, std::string topic);

/// The filter that matches only this ACL.
[[nodiscard]] client::acl_filter filter_for(const client::acl_binding& acl);

/// A denial for the same resource that matches no client.
[[nodiscard]] client::acl_binding make_placeholder(client::acl_binding like);
/// Placeholders for the resources of `dropped` that have an ACL in `wanted` and none in `present`. With
/// allow.everyone.if.no.acl.found, those would be open to all.
[[nodiscard]] acl_set make_placeholders(const acl_set& dropped, const acl_set& wanted, const acl_set& present);

}  // namespace moldau::copy
