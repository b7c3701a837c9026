#include "mirror/acls.hpp"

#include <algorithm>
#include <set>
#include <vector>

namespace moldau::mirror {
namespace {

using acl_set = std::set<client::acl_binding>;

rt::task<result<void>> store_copied_acls(state_log& log, const std::string& source_cluster, const acl_set& copied) {
  co_return co_await log.write([&](const stored_state& state, state_changes& changes) -> result<void> {
    const auto stored = state.copied_acls.find(source_cluster);
    if (stored == state.copied_acls.end() || stored->second != copied) changes.set_acls(source_cluster, copied);
    return {};
  });
}

}  // namespace

rt::task<result<void>> copy_acls(site& source, site& destination, state_log& log) {
  const auto listed = co_await source.wait(source.admin().describe_acls());
  if (!listed && listed.error().code == errc::security_disabled) co_return result<void>();
  MOLDAU_CO_TRY(listed);
  const acl_set wanted(listed->begin(), listed->end());
  const auto stored = log.state().copied_acls.find(source.id());
  acl_set copied = stored == log.state().copied_acls.end() ? acl_set() : stored->second;
  if (wanted.empty() && copied.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto present, co_await destination.wait(destination.admin().describe_acls()));
  std::vector<client::acl_binding> missing;
  std::ranges::set_difference(wanted, acl_set(present.begin(), present.end()), std::back_inserter(missing));
  std::vector<client::acl_filter> revoked;
  for (const client::acl_binding& one : copied) {
    if (!wanted.contains(one))
      revoked.push_back({one.resource, one.name, one.pattern, one.principal, one.host, one.operation, one.permission});
  }
  if (missing.empty() && revoked.empty()) co_return result<void>();
  // The record comes first: an ACL without one would never be revoked. The write also fences a replaced mirror.
  copied.insert(missing.begin(), missing.end());
  MOLDAU_CO_TRY(co_await store_copied_acls(log, source.id(), copied));
  if (!missing.empty()) MOLDAU_CO_TRY(co_await destination.wait_for_all(destination.admin().create_acls(missing)));
  if (revoked.empty()) co_return result<void>();
  MOLDAU_CO_TRY(co_await destination.wait_for_all(destination.admin().delete_acls(revoked)));
  std::erase_if(copied, [&](const client::acl_binding& one) { return !wanted.contains(one); });
  co_return co_await store_copied_acls(log, source.id(), copied);
}

}  // namespace moldau::mirror
