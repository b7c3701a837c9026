#include "admin/copy/planner_parts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/copy/acl_scope.hpp"
#include "admin/copy/messages.hpp"
#include "core/base/assert.hpp"

namespace moldau::copy {
namespace {

/// The source's ACLs without the grants of excluded principals.
result<acl_set> choose_source_acls(const plan_request& asked) {
  MOLDAU_TRY_ASSIGN(const name_filter principals, name_filter::of_principals(asked.filters));
  acl_set kept;
  acl_set left_out;
  for (const client::acl_binding& one : asked.source.acls) {
    MOLDAU_TRY_ASSIGN(const bool is_chosen, principals.includes(one.principal));
    (is_chosen || denies(one) ? kept : left_out).insert(one);
  }
  kept.merge(make_placeholders(left_out, left_out, kept));
  return kept;
}

/// The denials that must exist before `revoked` is deleted from `present`, so that nobody gains access to the topic.
acl_set find_guards(const std::string& topic, const acl_set& present, const acl_set& revoked) {
  acl_set out;
  std::optional<client::acl_binding> revoked_grant;
  bool keeps_an_acl = false;
  for (const client::acl_binding& one : present) {
    if (!covers_topic(one, topic)) continue;
    if (!revoked.contains(one)) {
      keeps_an_acl = true;
    } else if (denies(one)) {
      out.insert(narrow_to_topic(one, topic));
    } else {
      revoked_grant = narrow_to_topic(one, topic);
    }
  }
  if (out.empty() && !keeps_an_acl && revoked_grant) out.insert(make_placeholder(*std::move(revoked_grant)));
  return out;
}

class acl_planner {
 public:
  acl_planner(const plan_request& asked, const acl_scope& in_charge, plan& into)
      : asked_(asked),
        before_(asked.before),
        present_(asked.destination.acls),
        in_charge_(in_charge),
        plan_(into),
        out_(into.acls) {}

  result<void> run() {
    MOLDAU_TRY_ASSIGN(out_.wanted, choose_source_acls(asked_));
    if (asked_.how == mode::merge) {
      create_denials_of_topics();
    } else {
      MOLDAU_TRY(create_missing());
      MOLDAU_TRY(revoke_removed());
      if (!hold_for_lost_source()) protect_leftovers();
    }
    std::ranges::set_difference(present_, out_.revoked, std::inserter(out_.kept, out_.kept.end()));
    if (asked_.how == mode::load) report_differences();
    MOLDAU_ASSERT(std::ranges::includes(before_.acls, out_.revoked));
    MOLDAU_ASSERT(std::ranges::none_of(out_.created, [&](const auto& one) { return out_.revoked.contains(one); }));
    return {};
  }

 private:
  void report(const std::string& sentence, const client::acl_binding& acl) {
    plan_.reports.push_back(sentence + ": " + describe_acl(acl));
  }

  void create_denials_of_topics() {
    for (const client::acl_binding& one : out_.wanted) {
      if (!denies(one)) continue;
      for (const std::string& topic : list_covered_topics(one, in_charge_.followed_topics())) {
        const client::acl_binding narrowed = narrow_to_topic(one, topic);
        const auto is_same = [&](const auto& other) {
          return covers_topic(other, topic) && narrow_to_topic(other, topic) == narrowed;
        };
        if (std::ranges::none_of(present_, is_same) && out_.created.insert(narrowed).second)
          report(fmt::format("created, because {} has it", asked_.source_name), narrowed);
      }
    }
  }

  result<void> create_missing() {
    std::vector<client::acl_binding> grants;
    std::vector<client::acl_binding> unrelated_denials;
    for (const client::acl_binding& one : out_.wanted) {
      if (before_.reverse_acls.contains(one)) continue;
      MOLDAU_TRY_ASSIGN(const acl_scope::role role, in_charge_.role_of(one));
      if (role == acl_scope::role::followed && !denies(one)) grants.push_back(one);
      if (present_.contains(one)) continue;
      if (role == acl_scope::role::followed) out_.created.insert(one);
      if (role == acl_scope::role::unrelated && denies(one)) unrelated_denials.push_back(one);
    }
    // A grant for a prefix brings its exceptions along, also those for topics that are left out. They must not lock
    // anybody out of the destination's own topics.
    for (const client::acl_binding& one : unrelated_denials) {
      const auto is_own = [&](const auto& topic) {
        return covers_topic(one, topic.first) && !before_.copies.contains(topic.first);
      };
      const auto is_limited = [&](const client::acl_binding& grant) { return may_overlap(one, grant); };
      if (std::ranges::any_of(grants, is_limited) && std::ranges::none_of(asked_.destination.topics, is_own))
        out_.created.insert(one);
    }
    return {};
  }

  /// It also revokes ACLs that the description lacks, since that may come from a broker that lags.
  result<void> revoke_removed() {
    std::vector<std::string> contested;
    for (const client::acl_binding& one : before_.acls) {
      MOLDAU_TRY_ASSIGN(const acl_scope::role role, in_charge_.role_of(one));
      const bool is_wanted = out_.wanted.contains(one);
      if (role != acl_scope::role::handed_over && !is_wanted) out_.revoked.insert(one);
      if (in_charge_.is_contested(one) && is_wanted != present_.contains(one))
        contested.push_back(fmt::format("only the {} has {}", is_wanted ? "source" : "destination", describe_acl(one)));
    }
    if (!contested.empty())
      plan_.reports.push_back("a promotion has handed these ACLs over, so they differ for mirrored topics too: " +
                              join_some(contested, "; "));
    return {};
  }

  bool hold_for_lost_source() {
    const auto count = std::ranges::count_if(out_.revoked, [&](const auto& one) { return present_.contains(one); });
    if (count == 0 || !has_lost_state(asked_)) return false;
    out_.created.clear();
    out_.revoked.clear();
    plan_.obstacle = fmt::format(
        "{} has none of the topics that were copied from it, so it may have lost its state. The destination keeps "
        "its ACLs, of which {} would be revoked. If the deletions were meant, delete the copies or those ACLs at the "
        "destination too",
        asked_.source_name, count);
    return true;
  }

  /// The source's ACLs no longer protect a copy whose original is gone, so access to it never widens.
  void protect_leftovers() {
    for (const client::acl_binding& one : std::exchange(out_.created, {})) {
      const std::string opened = denies(one) ? "" : join_some(list_covered_topics(one, before_.leftovers));
      if (opened.empty()) {
        out_.created.insert(one);
      } else if (asked_.how == mode::follow) {
        report(fmt::format("this ACL applies only to the other mirrored topics until the copies of deleted topics ({}) "
                           "are deleted or promoted",
                           opened),
               one);
        create_for_each_topic(one);
      } else {
        report(fmt::format("not created, because it would open a restored topic that {} lacks ({}). Delete that topic "
                           "and restore again, or add the ACL yourself",
                           asked_.source_name, opened),
               one);
      }
    }
    for (const std::string& topic : before_.leftovers) {
      for (const client::acl_binding& one : find_guards(topic, present_, out_.revoked)) {
        report(fmt::format("the source has deleted '{}', so this ACL protects its copy until that is deleted", topic),
               one);
        out_.revoked.erase(one);
        if (!present_.contains(one)) out_.guards.insert(one);
      }
    }
  }

  /// The grant's clients must still be able to fail over.
  void create_for_each_topic(const client::acl_binding& grant) {
    for (const std::string& topic : list_covered_topics(grant, in_charge_.followed_topics())) {
      if (before_.leftovers.contains(topic)) continue;
      const client::acl_binding narrowed = narrow_to_topic(grant, topic);
      out_.revoked.erase(narrowed);
      if (!present_.contains(narrowed)) out_.created.insert(narrowed);
    }
  }

  void report_differences() {
    for (const client::acl_binding& one : present_) {
      if (out_.revoked.contains(one)) {
        report("deleted, because it was revoked", one);
      } else if (!out_.wanted.contains(one)) {
        report(fmt::format("this ACL stays, although {} lacks it", asked_.source_name), one);
      }
    }
  }

  const plan_request& asked_;
  const ledger& before_;
  const acl_set& present_;
  const acl_scope& in_charge_;
  plan& plan_;
  acl_changes& out_;
};

}  // namespace

result<void> plan_acls(const plan_request& asked, plan& into) {
  MOLDAU_TRY_ASSIGN(name_filter chosen, name_filter::make_preferring_names(asked.filters));
  topic_table sources;
  for (const auto& [name, topic] : asked.source.topics) {
    MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
    if (is_chosen) sources[name].marker = topic.marker;
  }
  // A group's ACLs follow the source from its first offset in a followed topic on.
  ledger known = asked.before;
  for (const auto& [group, changes] : into.offsets) {
    for (const auto& [at, position] : changes.claims) known.offsets[group].try_emplace(at);
  }
  const acl_scope in_charge(std::move(chosen), sources, known, asked.destination.cluster_id, asked.source.acls);
  MOLDAU_TRY(acl_planner(asked, in_charge, into).run());
  if (!into.obstacle) report_new_rights(asked, in_charge.followed_topics(), into);
  return {};
}

}  // namespace moldau::copy
