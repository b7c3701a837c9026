#include "mirror/acls.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace moldau::mirror {
namespace {

using acl_set = std::set<client::acl_binding>;
using refused_acls = std::map<client::acl_binding, error>;

rt::task<result<void>> store_copied_acls(state_log& log, const std::string& source_cluster, const acl_set& copied) {
  co_return co_await log.write([&](const stored_state& state, state_changes& changes) -> result<void> {
    const auto stored = state.copied_acls.find(source_cluster);
    if (stored == state.copied_acls.end() || stored->second != copied) changes.set_acls(source_cluster, copied);
    return {};
  });
}

bool denies(const client::acl_binding& acl) {
  return acl.permission == client::acl_permission::deny;
}

std::string describe_refusal(const client::acl_binding& acl, const error& why) {
  std::string_view cause = why.message;
  if (cause.ends_with('.')) cause.remove_suffix(1);
  const bool needs_feature = why.code == errc::unsupported_version && acl.host.contains('/');
  return fmt::format("the destination refuses the ACL that {} {} from the host {} on '{}': {}{}",
                     denies(acl) ? "denies" : "allows", acl.principal, acl.host, acl.name, cause,
                     needs_feature ? ". Run 'moldau cluster update-features metadata.version=32' there" : "");
}

bool is_never_matching(const error& why) {
  return why.code == errc::invalid_request && why.message.contains("could never match");
}

bool has_acl_for_resource(const acl_set& acls, const client::acl_binding& like) {
  return std::ranges::any_of(acls, [&](const client::acl_binding& other) {
    return other.resource == like.resource && other.name == like.name && other.pattern == like.pattern;
  });
}

/// Denials that match no client, for the resources that the revocations would leave without an ACL although the source
/// has one. With allow.everyone.if.no.acl.found those would be open to all. A later pass revokes the placeholders.
std::vector<client::acl_binding> make_placeholder_acls(const acl_set& revoked, const acl_set& wanted, acl_set present) {
  std::vector<client::acl_binding> out;
  for (client::acl_binding one : revoked) {
    if (!has_acl_for_resource(wanted, one) || has_acl_for_resource(present, one)) continue;
    one.principal = "User:moldau-mirror-placeholder";
    one.host = "*";
    one.permission = client::acl_permission::deny;
    present.insert(one);
    out.push_back(std::move(one));
  }
  return out;
}

/// Whether nobody gains access if the destination lacks this ACL, which could never match there.
bool can_leave_out(const client::acl_binding& acl, const acl_set& present) {
  if (acl.resource == client::acl_resource::topic && acl.name != "*" && acl.name.contains('*')) return true;
  // With allow.everyone.if.no.acl.found, any ACL closes its resource.
  return has_acl_for_resource(present, acl);
}

/// Adds the created ACLs to `present`, and returns the others with their errors.
rt::task<result<refused_acls>> create_acls(site& at, std::vector<client::acl_binding> acls, acl_set& present) {
  refused_acls out;
  if (acls.empty()) co_return out;
  MOLDAU_CO_TRY_ASSIGN(const auto made, co_await at.wait(at.admin().create_acls(std::move(acls))));
  for (const auto& [acl, done] : made) {
    if (done) {
      present.insert(acl);
    } else {
      out.emplace(acl, done.error());
    }
  }
  co_return out;
}

/// Denials come first, since an ACL that allows would otherwise let in a client that the source denies.
rt::task<result<void>> create_missing_acls(site& at, const std::vector<client::acl_binding>& missing, acl_set& present,
                                           const note_sink& note) {
  std::vector<client::acl_binding> denials;
  std::vector<client::acl_binding> grants;
  std::ranges::partition_copy(missing, std::back_inserter(denials), std::back_inserter(grants), denies);
  MOLDAU_CO_TRY_ASSIGN(refused_acls refused, co_await create_acls(at, std::move(denials), present));
  for (const auto& [acl, why] : refused) {
    // The source's authorizer may know other types of principal, such as groups of users.
    if (!is_never_matching(why) || !acl.principal.starts_with("User:"))
      co_return fail(why.code, describe_refusal(acl, why));
  }
  MOLDAU_CO_TRY_ASSIGN(refused_acls refused_grants, co_await create_acls(at, std::move(grants), present));
  refused.merge(refused_grants);
  for (const auto& [acl, why] : refused) {
    if (!is_never_matching(why) || !can_leave_out(acl, present)) co_return fail(why.code, describe_refusal(acl, why));
    note(describe_refusal(acl, why) + ". It is left out");
  }
  co_return result<void>();
}

}  // namespace

rt::task<result<void>> copy_acls(site& source, site& destination, state_log& log, note_sink note) {
  const auto listed = co_await source.wait(source.admin().describe_acls());
  if (!listed && listed.error().code == errc::security_disabled) co_return result<void>();
  MOLDAU_CO_TRY(listed);
  const acl_set wanted(listed->begin(), listed->end());
  const auto stored = log.state().copied_acls.find(source.id());
  acl_set copied = stored == log.state().copied_acls.end() ? acl_set() : stored->second;
  if (wanted.empty() && copied.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await destination.wait(destination.admin().describe_acls()));
  acl_set present(described.begin(), described.end());
  std::vector<client::acl_binding> missing;
  std::ranges::set_difference(wanted, present, std::back_inserter(missing));
  acl_set revoked;
  std::ranges::set_difference(copied, wanted, std::inserter(revoked, revoked.end()));
  if (missing.empty() && revoked.empty()) co_return result<void>();
  // The record comes first: an ACL without one would never be revoked. The write also fences a replaced mirror.
  copied.insert(missing.begin(), missing.end());
  MOLDAU_CO_TRY(co_await store_copied_acls(log, source.id(), copied));
  for (const client::acl_binding& one : revoked) present.erase(one);
  const auto created = co_await create_missing_acls(destination, missing, present, note);
  // A denial stays until its replacement exists. A grant is revoked in any case.
  if (!created) {
    std::ranges::copy_if(revoked, std::inserter(present, present.end()), denies);
    std::erase_if(revoked, denies);
  }
  if (revoked.empty()) co_return created;
  if (auto placeholders = make_placeholder_acls(revoked, wanted, present); !created && !placeholders.empty()) {
    copied.insert(placeholders.begin(), placeholders.end());
    MOLDAU_CO_TRY(co_await store_copied_acls(log, source.id(), copied));
    MOLDAU_CO_TRY(co_await destination.wait_for_all(destination.admin().create_acls(std::move(placeholders))));
  }
  std::vector<client::acl_filter> filters;
  for (const client::acl_binding& one : revoked) {
    filters.push_back({one.resource, one.name, one.pattern, one.principal, one.host, one.operation, one.permission});
    copied.erase(one);
  }
  MOLDAU_CO_TRY(co_await destination.wait_for_all(destination.admin().delete_acls(std::move(filters))));
  MOLDAU_CO_TRY(co_await store_copied_acls(log, source.id(), copied));
  co_return created;
}

}  // namespace moldau::mirror
