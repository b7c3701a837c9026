#include "admin/copy/planner_parts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/copy/messages.hpp"

namespace moldau::copy {
namespace {

/// A client gains a right through a grant, through a missing denial, or because a resource has no ACL at all. This
/// checks each of the three where the plan changes ACLs, and where records arrive for the first time.
class rights_audit {
 public:
  rights_audit(const plan_request& asked, const std::set<std::string>& followed, plan& into)
      : asked_(asked), changes_(into.acls), reports_(into.reports), after_(changes_.kept) {
    after_.insert(changes_.guards.begin(), changes_.guards.end());
    after_.insert(changes_.created.begin(), changes_.created.end());
    std::ranges::set_difference(followed, asked.before.copies, std::inserter(arriving_, arriving_.end()));
    std::ranges::set_difference(asked.source.acls, after_, std::back_inserter(left_out_));
    std::ranges::set_intersection(changes_.revoked, asked.destination.acls, std::back_inserter(deleted_));
    std::ranges::copy_if(deleted_, std::back_inserter(deleted_denials_), denies);
    std::ranges::remove_copy_if(changes_.created, std::back_inserter(new_grants_), denies);
    for (const auto& [name, topic] : asked.destination.topics) {
      // A registry creates its topic at its start, and the copy takes that over.
      const bool is_taken_over = name == registry_topic && followed.contains(name);
      if (!is_taken_over && !asked.before.copies.contains(name) && !asked.before.promoted.contains(name))
        own_topics_.insert(name);
    }
  }

  void run() {
    report_opened_own_topics();
    // A whole load names every ACL that only the destination has.
    if (asked_.how != mode::load) report_own_grants();
    report_missing_denials();
    report_resources_without_acls();
  }

 private:
  using acl_list = std::vector<client::acl_binding>;

  [[nodiscard]] static bool overlaps_any(const client::acl_binding& acl, const acl_list& others) {
    return std::ranges::any_of(others, [&](const auto& other) { return may_overlap(acl, other); });
  }

  /// Whether the ACL covers an arriving topic, and none of `others` has the same effect on that topic.
  [[nodiscard]] bool differs_for_arriving_topic(const client::acl_binding& acl, const acl_set& others) const {
    return std::ranges::any_of(list_covered_topics(acl, arriving_), [&](const std::string& topic) {
      const acl_list alike = list_wider_patterns(narrow_to_topic(acl, topic));
      return std::ranges::none_of(alike, [&](const auto& one) { return others.contains(one); });
    });
  }

  /// The same ACL with each resource pattern that includes its own.
  [[nodiscard]] static acl_list list_wider_patterns(client::acl_binding acl) {
    acl_list out{acl, narrow_to_topic(acl, "*")};
    if (out.front() == out.back()) return out;
    for (acl.pattern = client::acl_pattern::prefixed; !acl.name.empty(); acl.name.pop_back()) out.push_back(acl);
    return out;
  }

  /// Whether all resources of this ACL will have some ACL.
  [[nodiscard]] bool stays_closed(const client::acl_binding& acl) const {
    return std::ranges::any_of(list_wider_patterns(acl),
                               [&](const auto& one) { return has_acl_for_resource(after_, one); });
  }

  void report(const std::string& sentence, const client::acl_binding& acl) {
    reports_.push_back(sentence + ": " + describe_acl(acl));
  }

  void report_opened_own_topics() {
    const auto check = [&](const client::acl_binding& acl, std::string_view sentence) {
      const std::vector<std::string> topics = list_covered_topics(acl, own_topics_);
      if (!topics.empty())
        report(fmt::format("{} the destination's own topics ({})", sentence, join_some(topics)), acl);
    };
    for (const client::acl_binding& one : new_grants_) check(one, "this copied ACL also opens");
    for (const client::acl_binding& one : deleted_) {
      if (denies(one) || !stays_closed(one)) check(one, "this revoked ACL also covered");
    }
  }

  void report_own_grants() {
    for (const client::acl_binding& one : changes_.kept) {
      if (denies(one) || asked_.source.acls.contains(one)) continue;
      if (overlaps_any(one, deleted_denials_)) {
        report(fmt::format("a revoked denial no longer limits this ACL, which {} lacks", asked_.source_name), one);
      } else if (differs_for_arriving_topic(one, asked_.source.acls)) {
        report(fmt::format("this ACL opens copied topics, although {} lacks it", asked_.source_name), one);
      }
    }
  }

  void report_missing_denials() {
    for (const client::acl_binding& one : left_out_) {
      if (!denies(one)) continue;
      if (overlaps_any(one, new_grants_) || overlaps_any(one, deleted_denials_) ||
          differs_for_arriving_topic(one, after_))
        report("this denial isn't copied, so its clients may be allowed more at the destination", one);
    }
  }

  void report_resources_without_acls() {
    acl_list last_acls = deleted_;
    std::erase_if(last_acls, [&](const auto& one) { return stays_closed(one); });
    std::set<std::string> open_topics = arriving_;
    std::erase_if(open_topics, [&](const std::string& topic) { return stays_closed({.name = topic}); });
    for (const client::acl_binding& one : left_out_) {
      for (const std::string& topic : list_covered_topics(one, open_topics)) {
        report(fmt::format("no ACL covers '{}' at the destination, so allow.everyone.if.no.acl.found=true would open "
                           "it to everybody. The copy leaves out its ACLs, such as",
                           topic),
               one);
        open_topics.erase(topic);
      }
      const auto is_shared = [&](const auto& other) { return share_a_resource(one, other); };
      if (std::ranges::any_of(last_acls, is_shared) && !stays_closed(one))
        report(
            "a resource loses its last ACL, so allow.everyone.if.no.acl.found=true would open it to everybody. The "
            "copy leaves out this one",
            one);
    }
  }

  const plan_request& asked_;
  const acl_changes& changes_;
  std::vector<std::string>& reports_;
  /// The destination's ACLs once the plan is applied, and the source's that aren't among them.
  acl_set after_;
  acl_list left_out_;
  acl_list new_grants_;
  acl_list deleted_;
  acl_list deleted_denials_;
  std::set<std::string> arriving_;
  std::set<std::string> own_topics_;
};

}  // namespace

void report_new_rights(const plan_request& asked, const std::set<std::string>& followed, plan& into) {
  rights_audit(asked, followed, into).run();
}

}  // namespace moldau::copy
