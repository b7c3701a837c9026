#include "admin/copy/applier.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/acl_matching.hpp"

namespace moldau::copy {
namespace {

using refused_acls = std::map<client::acl_binding, error>;

/// Takes either the denials or the grants. A controller takes at most 10,000 changes in one request.
std::vector<std::vector<client::acl_binding>> split_into_requests(const acl_set& all, bool wants_denials) {
  constexpr std::size_t acls_per_request = 1000;
  std::vector<std::vector<client::acl_binding>> out;
  for (const client::acl_binding& one : all) {
    if (denies(one) != wants_denials) continue;
    if (out.empty() || out.back().size() == acls_per_request) out.emplace_back();
    out.back().push_back(one);
  }
  return out;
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

/// Whether nobody gains access if the destination lacks this ACL, which could never match there.
bool can_leave_out(const client::acl_binding& acl, const acl_set& present) {
  if (acl.resource == client::acl_resource::topic && acl.name != "*" && acl.name.contains('*')) return true;
  // With allow.everyone.if.no.acl.found, any ACL closes its resource.
  return has_acl_for_resource(present, acl);
}

rt::task<result<void>> create_guards(const session& at, const acl_set& denials) {
  for (auto& request : split_into_requests(denials, true))
    MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().create_acls(std::move(request))));
  co_return result<void>();
}

/// Adds the created ACLs to `present`. Denials come first, since a grant would otherwise let in a client that the
/// source denies.
rt::task<result<void>> create_missing_acls(const session& at, const acl_set& missing, acl_set& present,
                                           const note_sink& note) {
  refused_acls refused;
  for (const bool are_denials : {true, false}) {
    for (const auto& [acl, why] : refused) {
      // The source's authorizer may know other types of principal, such as groups of users.
      if (!is_never_matching(why) || !acl.principal.starts_with("User:"))
        co_return fail(why.code, describe_refusal(acl, why) + ". No ACL that allows was created");
    }
    for (auto& request : split_into_requests(missing, are_denials)) {
      MOLDAU_CO_TRY_ASSIGN(const auto made, co_await at.wait(at.admin().create_acls(std::move(request))));
      for (const auto& [acl, done] : made) {
        if (done) present.insert(acl);
        if (!done) refused.emplace(acl, done.error());
      }
    }
  }
  for (const auto& [acl, why] : refused) {
    if (!is_never_matching(why) || !can_leave_out(acl, present)) co_return fail(why.code, describe_refusal(acl, why));
    note(describe_refusal(acl, why) + ". It is left out");
  }
  co_return result<void>();
}

/// A denial stays until the grants that it has limited are gone.
rt::task<result<void>> delete_revoked_acls(const session& at, const acl_set& revoked) {
  for (const bool are_denials : {false, true}) {
    for (const auto& request : split_into_requests(revoked, are_denials)) {
      std::vector<client::acl_filter> filters;
      std::ranges::transform(request, std::back_inserter(filters), filter_for);
      MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().delete_acls(std::move(filters))));
    }
  }
  co_return result<void>();
}

}  // namespace

rt::task<result<void>> apply_acls(const session& at, acl_changes changes, note_sink note, acl_set copied,
                                  acl_recorder record) {
  if (changes.is_empty()) co_return result<void>();
  MOLDAU_ASSERT(std::ranges::all_of(changes.guards, denies));
  copied.insert(changes.guards.begin(), changes.guards.end());
  copied.insert(changes.created.begin(), changes.created.end());
  if (record) MOLDAU_CO_TRY(co_await record(copied));
  MOLDAU_CO_TRY(co_await create_guards(at, changes.guards));
  acl_set present = std::move(changes.kept);
  present.merge(changes.guards);
  const auto created = co_await create_missing_acls(at, changes.created, present, note);
  if (!created) {
    // A denial stays until its replacement exists. A grant is revoked in any case, but its resource stays closed.
    std::ranges::copy_if(changes.revoked, std::inserter(present, present.end()), denies);
    std::erase_if(changes.revoked, denies);
    acl_set placeholders = make_placeholders(changes.revoked, changes.wanted, present);
    copied.insert(placeholders.begin(), placeholders.end());
    if (record && !placeholders.empty()) MOLDAU_CO_TRY(co_await record(copied));
    MOLDAU_CO_TRY(co_await create_guards(at, placeholders));
  }
  if (changes.revoked.empty()) co_return created;
  MOLDAU_CO_TRY(co_await delete_revoked_acls(at, changes.revoked));
  for (const client::acl_binding& one : changes.revoked) copied.erase(one);
  if (record) MOLDAU_CO_TRY(co_await record(copied));
  co_return created;
}

}  // namespace moldau::copy
