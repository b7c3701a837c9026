#include "admin/mirror/acls.hpp"

#include <string>
#include <utility>

#include "admin/copy/acl_scope.hpp"
#include "admin/copy/applier.hpp"
#include "admin/copy/survey/current_settings.hpp"

namespace moldau::mirror {

void hand_over_acls(const std::set<client::acl_binding>& acls, const std::string& source_cluster,
                    const stored_state& state, state_changes& into) {
  const auto earlier = state.handed_over_acls.find(source_cluster);
  auto all = earlier == state.handed_over_acls.end() ? std::set<client::acl_binding>() : earlier->second;
  const std::size_t known = all.size();
  for (const client::acl_binding& one : acls) {
    // A topic's promotion decides on these, and ends if the source creates another topic of that name.
    const bool is_for_one_topic =
        one.resource == client::acl_resource::topic && one.pattern != client::acl_pattern::prefixed && one.name != "*";
    if (!is_for_one_topic) all.insert(one);
  }
  if (all.size() > known) into.set_handed_over_acls(source_cluster, all);
}

rt::task<result<void>> acl_copier::store_copied(const acl_set& copied) {
  co_return co_await log_.write([&](const stored_state& state, state_changes& changes) -> result<void> {
    if (state.promotions.size() != promotions_)
      return fail(errc::request_timed_out, "a promotion came between, so the next round copies the ACLs");
    const auto stored = state.copied_acls.find(source_.id());
    if (stored == state.copied_acls.end() || stored->second != copied) changes.set_acls(source_.id(), copied);
    return {};
  });
}

/// The ACLs that a mirror in the other direction keeps at the source.
rt::task<result<acl_set>> acl_copier::read_reverse_copies() {
  const auto read = co_await source_log_.catch_up();
  if (!read && read.error().code == errc::topic_authorization_failed) co_return acl_set();
  MOLDAU_CO_TRY(read);
  const stored_state& state = source_log_.state();
  const std::string& origin = destination_.id();
  if (!state.links.contains(origin) || state.links.at(origin).is_promoted || !state.copied_acls.contains(origin))
    co_return acl_set();
  topic_table followed;
  for (const auto& [name, progress] : state.topics) {
    if (!state.promotions.contains(name)) followed.try_emplace(name);
  }
  // The reverse mirror's topics have all been promoted, one by one.
  if (followed.empty() && !state.topics.empty()) co_return acl_set();
  const copy::acl_scope reverse({}, followed, state.make_ledger(origin), source_.id());
  acl_set out = state.copied_acls.at(origin);
  std::erase_if(out, [&](const auto& one) { return reverse.role_of(one) == copy::acl_scope::role::handed_over; });
  co_return out;
}

/// `from` has only the mirrored topics. The others are read only if there is something to change or to report.
rt::task<result<copy::plan>> acl_copier::plan(scope filters, copy::description from, copy::description to,
                                              copy::ledger before) {
  const topic_table sources = from.topics;
  MOLDAU_CO_TRY_ASSIGN(const name_filter chosen, name_filter::make(filters));
  for (const auto& [name, topic] : sources) {
    if (log_.state().topics.contains(name)) before.copies.insert(name);
    if (chosen.includes(name).value_or(true)) continue;
    // A promotion may name a copy that the mirror no longer selects.
    if (filters.topics.empty() && filters.patterns.empty()) filters.patterns.emplace_back(".*");
    filters.topics.push_back(name);
  }
  const copy::plan_request asked{from, to, before, std::move(filters)};
  MOLDAU_CO_TRY_ASSIGN(copy::plan first, copy::make_plan(asked));
  if (!first.has_changes() && first.reports.empty() && !first.obstacle) co_return first;
  MOLDAU_CO_TRY(co_await read_copies(source_, destination_, log_.state(), from, to, before));
  // The plan must be for the topics that the caller goes on to copy, with their markers.
  std::erase_if(from.topics, [&](const auto& topic) {
    return !sources.contains(topic.first) && chosen.includes(topic.first).value_or(true);
  });
  for (const auto& [name, topic] : sources) {
    if (!before.promoted.contains(name)) from.topics[name] = topic;
  }
  co_return copy::make_plan(asked);
}

rt::task<result<void>> acl_copier::copy(link_record link, const topic_table& sources, client::persistence how) {
  // Without an authorizer, there is no need to reach every broker.
  const auto listed = co_await source_.wait(source_.admin().describe_acls());
  if (!listed && listed.error().code == errc::security_disabled) co_return result<void>();
  MOLDAU_CO_TRY(listed);
  // A reverse mirror records an ACL before it creates it, and forgets it after it has deleted it. So one of the two
  // reads has each that the list between them has.
  MOLDAU_CO_TRY_ASSIGN(acl_set reverse, co_await read_reverse_copies());
  const auto wanted = co_await copy::describe_current_acls(*source_.cluster(), how);
  if (!wanted) co_return std::unexpected(source_.named(wanted.error()));
  MOLDAU_CO_TRY_ASSIGN(acl_set reverse_later, co_await read_reverse_copies());
  reverse.merge(reverse_later);
  copy::description from{
      .parts = {copy::part::acls}, .topics = sources, .acls = acl_set(wanted->begin(), wanted->end())};

  MOLDAU_CO_TRY(co_await log_.catch_up());
  promotions_ = log_.state().promotions.size();
  copy::ledger before = log_.state().make_ledger(source_.id());
  before.reverse_acls = std::move(reverse);
  copy::description to{.cluster_id = destination_.id(), .parts = {copy::part::acls}};
  const auto present = co_await destination_.wait(destination_.admin().describe_acls());
  if (present) to.acls.insert(present->begin(), present->end());
  if (!present && present.error().code != errc::security_disabled) co_return std::unexpected(present.error());

  MOLDAU_CO_TRY_ASSIGN(copy::plan planned, co_await plan(link.copied, std::move(from), std::move(to), before));
  // With a retriable error the mirror goes on, but copies no new topic.
  if (planned.obstacle) co_return fail(errc::unknown_topic_or_partition, *planned.obstacle);
  if (planned.has_changes()) MOLDAU_CO_TRY(present);
  for (const std::string& line : planned.reports) note_(line);
  // The write also fences a replaced mirror.
  const copy::acl_recorder record = [this](const acl_set& copied) { return store_copied(copied); };
  co_return co_await copy::apply_acls(destination_, std::move(planned.acls), note_, std::move(before.acls), record);
}

}  // namespace moldau::mirror
