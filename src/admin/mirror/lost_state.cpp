#include "admin/mirror/lost_state.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/copy/messages.hpp"
#include "admin/copy/survey/current_settings.hpp"
#include "admin/mirror/groups.hpp"

namespace moldau::mirror {
namespace {

struct compared_acls {
  acl_set common = {};
  acl_set only_at_destination = {};
};

/// Leaves out the ACLs of other topics than `copies`: those may have been promoted.
rt::task<result<compared_acls>> compare_acls(site& source, site& destination, const std::set<std::string>& copies) {
  compared_acls out;
  const auto present = co_await destination.wait(destination.admin().describe_acls());
  const auto has_authorizer = co_await source.wait(source.admin().describe_acls());
  for (const auto* one : {&present, &has_authorizer}) {
    if (!*one && one->error().code == errc::security_disabled) co_return out;
    MOLDAU_CO_TRY(*one);
  }
  const auto listed = co_await copy::describe_current_acls(*source.cluster(), client::persistence::until_timeout);
  if (!listed) co_return std::unexpected(source.named(listed.error()));
  const acl_set wanted(listed->begin(), listed->end());
  for (const client::acl_binding& one : *present) {
    if (one.resource == client::acl_resource::topic && !copy::covers_any(one, copies)) continue;
    const bool is_copy = wanted.contains(one) || one.principal == copy::placeholder_principal;
    (is_copy ? out.common : out.only_at_destination).insert(one);
  }
  co_return out;
}

}  // namespace

rt::task<result<acl_set>> recover_lost_state(site& source, site& destination, state_log& log, scope copied,
                                             note_sink note) {
  const name_filter all;
  MOLDAU_CO_TRY_ASSIGN(const topic_table topics, co_await describe_topics(destination, all));
  std::set<std::string> copies;
  for (const auto& [name, topic] : topics) {
    if (topic.mirrors(source.id())) copies.insert(name);
  }
  if (copies.empty()) co_return acl_set();
  compared_acls acls;
  if (copied.has_acls) {
    MOLDAU_CO_TRY_ASSIGN(acls, co_await compare_acls(source, destination, copies));
  }
  group_snapshot groups;
  if (copied.has_groups) {
    MOLDAU_CO_TRY_ASSIGN(const name_filter chosen_groups, name_filter::of_groups(copied));
    MOLDAU_CO_TRY_ASSIGN(groups, co_await read_groups(destination, copies, false, chosen_groups));
    if (!groups.failures.empty()) co_return fail(errc::timed_out, copy::join_some(groups.failures, "; "));
    std::erase_if(groups.groups, [](const auto& group) { return group.second.has_members; });
  }
  MOLDAU_CO_TRY(co_await log.write([&](const stored_state& state, state_changes& changes) -> result<void> {
    acl_set known = acls.common;
    if (state.copied_acls.contains(source.id()))
      known.insert(state.copied_acls.at(source.id()).begin(), state.copied_acls.at(source.id()).end());
    if (!known.empty()) changes.set_acls(source.id(), known);
    for (const auto& [name, group] : groups.groups)
      claim_offsets(name, group.offsets, destination.world().wall_ms(), state, changes);
    return {};
  }));
  note(
      fmt::format("the mirror's state was lost. {} ACL(s) that equal the source's follow it again, and so do the "
                  "offsets of {} idle group(s)",
                  acls.common.size(), groups.groups.size()));
  co_return std::move(acls.only_at_destination);
}

}  // namespace moldau::mirror
