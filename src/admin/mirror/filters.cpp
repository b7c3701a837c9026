#include "admin/mirror/filters.hpp"

#include <set>
#include <string>

#include "admin/mirror/state_log.hpp"

namespace moldau::mirror {

rt::task<result<scope>> inherit_filters(site& source, site& destination, scope given, note_sink note) {
  state_log log(destination);
  MOLDAU_CO_TRY(co_await log.catch_up());
  const auto link = log.state().links.find(source.id());
  if (link == log.state().links.end()) co_return given;
  scope out = copy::inherit_scope(given, link->second.inherited);
  if (out != given)
    note("the way back inherits the first direction's filters, so it runs with " + copy::describe_scope(out));
  co_return out;
}

rt::task<void> report_unmatched_filters(site& source, scope given, note_sink note) {
  const auto report = [&](const result<name_filter>& filter, const auto& listed, auto name, std::string_view kind) {
    if (!filter || !listed) return;
    std::set<std::string> names;
    for (const auto& one : *listed) names.insert(one.*name);
    for (const std::string& line : filter->report_unmatched(names, kind)) note(line);
  };
  if (!given.patterns.empty() || !given.excluded.empty()) {
    const auto topics = co_await source.wait(source.admin().list_topics());
    report(name_filter::make_preferring_names(given), topics, &client::listed_topic::name, "topic of the source");
  }
  if (given.has_groups && (!given.groups.empty() || !given.excluded_groups.empty())) {
    const auto groups = co_await source.wait(source.admin().list_groups());
    report(name_filter::of_groups(given), groups, &client::listed_group::id, "group of the source");
  }
  if (given.has_acls && !given.excluded_principals.empty()) {
    const auto acls = co_await source.wait(source.admin().describe_acls());
    report(name_filter::of_principals(given), acls, &client::acl_binding::principal, "principal in the source's ACLs");
  }
}

}  // namespace moldau::mirror
