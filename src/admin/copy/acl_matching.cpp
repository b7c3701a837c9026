#include "admin/copy/acl_matching.hpp"

#include <utility>

namespace moldau::copy {
namespace {

bool is_wildcard_acl(const client::acl_binding& acl) {
  return acl.pattern != client::acl_pattern::prefixed && acl.name == "*";
}

}  // namespace

bool covers_topic(const client::acl_binding& acl, const std::string& topic) {
  if (acl.resource != client::acl_resource::topic) return false;
  if (acl.pattern == client::acl_pattern::prefixed) return topic.starts_with(acl.name);
  return acl.name == "*" || acl.name == topic;
}

bool covers_any(const client::acl_binding& acl, const std::set<std::string>& names) {
  if (acl.pattern != client::acl_pattern::prefixed) return acl.name == "*" ? !names.empty() : names.contains(acl.name);
  const auto first = names.lower_bound(acl.name);
  return first != names.end() && first->starts_with(acl.name);
}

std::vector<std::string> list_covered_topics(const client::acl_binding& acl, const std::set<std::string>& topics) {
  std::vector<std::string> out;
  auto at = is_wildcard_acl(acl) ? topics.begin() : topics.lower_bound(acl.name);
  for (; at != topics.end() && covers_topic(acl, *at); ++at) out.push_back(*at);
  return out;
}

bool includes_resources(const client::acl_binding& outer, const client::acl_binding& inner) {
  if (outer.resource != inner.resource) return false;
  if (is_wildcard_acl(outer) || is_wildcard_acl(inner)) return is_wildcard_acl(outer);
  if (outer.pattern == client::acl_pattern::prefixed) return inner.name.starts_with(outer.name);
  return inner.pattern == outer.pattern && inner.name == outer.name;
}

bool share_a_resource(const client::acl_binding& one, const client::acl_binding& other) {
  return includes_resources(one, other) || includes_resources(other, one);
}

bool may_overlap(const client::acl_binding& one, const client::acl_binding& other) {
  if (one.principal != other.principal && one.principal != "User:*" && other.principal != "User:*") return false;
  return one.principal != placeholder_principal && other.principal != placeholder_principal &&
         share_a_resource(one, other);
}

bool has_acl_for_resource(const acl_set& acls, const client::acl_binding& like) {
  const auto first = acls.lower_bound({.resource = like.resource, .name = like.name, .pattern = like.pattern});
  return first != acls.end() && first->resource == like.resource && first->name == like.name &&
         first->pattern == like.pattern;
}

client::acl_binding narrow_to_topic(client::acl_binding acl, std::string topic) {
  acl.name = std::move(topic);
  acl.pattern = client::acl_pattern::literal;
  return acl;
}

client::acl_filter filter_for(const client::acl_binding& acl) {
  return {acl.resource, acl.name, acl.pattern, acl.principal, acl.host, acl.operation, acl.permission};
}

client::acl_binding make_placeholder(client::acl_binding like) {
  like.principal = placeholder_principal;
  like.host = "*";
  like.permission = client::acl_permission::deny;
  return like;
}

acl_set make_placeholders(const acl_set& dropped, const acl_set& wanted, const acl_set& present) {
  acl_set out;
  for (const client::acl_binding& one : dropped) {
    if (has_acl_for_resource(wanted, one) && !has_acl_for_resource(present, one) && !has_acl_for_resource(out, one))
      out.insert(make_placeholder(one));
  }
  return out;
}

}  // namespace moldau::copy
