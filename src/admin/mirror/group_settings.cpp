#include "admin/mirror/group_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/applier.hpp"
#include "admin/copy/reader.hpp"
#include "admin/copy/survey/current_settings.hpp"

namespace moldau::mirror {
namespace {

using settings_by_group = std::map<std::string, copy::setting_values>;

result<void> note_refused_settings(const std::string& subject, const error& why, const note_sink& note) {
  if (client::may_retry(why.code)) return std::unexpected(why);
  note(fmt::format("{} can't be copied: {}", subject, why.message));
  return {};
}

/// Takes only settings that the unfenced brokers agree on. Leaves out the groups that can't be described.
rt::task<result<settings_by_group>> read_group_settings(site& at, const std::set<std::string>& groups,
                                                        const note_sink& note) {
  settings_by_group out;
  std::vector<std::string> names(groups.begin(), groups.end());
  const auto described = co_await copy::describe_current_settings(
      *at.cluster(), std::move(names), client::persistence::once, client::resource_type::group);
  if (!described) {
    MOLDAU_CO_TRY(note_refused_settings("the settings of groups", at.named(described.error()), note));
    co_return out;
  }
  for (const auto& [name, entries] : *described) {
    if (!entries) {
      const std::string subject = fmt::format("the settings of the group '{}'", name);
      MOLDAU_CO_TRY(note_refused_settings(subject, at.named(entries.error()), note));
      continue;
    }
    out[name] = copy::own_group_settings(*entries);
  }
  co_return out;
}

}  // namespace

rt::task<result<std::set<std::string>>> group_settings_copier::list_groups_with_settings() {
  std::set<std::string> out;
  if (!may_list_) co_return out;
  std::vector<client::resource_type> types{client::resource_type::group};
  const auto listed = co_await source_.wait(source_.admin().list_config_resources(std::move(types)));
  if (!listed) {
    // Brokers before Kafka 4.1 can't list them.
    if (listed.error().code != errc::unsupported_version)
      MOLDAU_CO_TRY(note_refused_settings("the settings of groups without offsets", listed.error(), note_));
    may_list_ = false;
    co_return out;
  }
  for (const client::config_resource& one : *listed) out.insert(one.name);
  co_return out;
}

rt::task<result<std::set<std::string>>> group_settings_copier::choose_groups(const group_snapshot& groups,
                                                                             const std::set<std::string>& kept) {
  MOLDAU_CO_TRY_ASSIGN(std::set<std::string> candidates, co_await list_groups_with_settings());
  const auto records = log_.state().find_group_settings(source_.id());
  for (const auto& [name, record] : records) candidates.insert(name);
  for (const auto& [name, group] : groups.groups) {
    if (group.may_have_settings) candidates.insert(name);
  }
  std::set<std::string> out;
  std::set<std::string> unstarted;
  for (const std::string& name : candidates) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_chosen, chosen_.includes(name));
    if (!is_chosen || kept.contains(name)) continue;
    const bool is_handed_over = records.contains(name) && records.at(name).is_handed_over;
    if (groups.groups.contains(name)) out.insert(name);
    if (!groups.started.contains(name) && !is_handed_over) unstarted.insert(name);
  }
  if (unstarted.empty()) co_return out;
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await destination_.wait(destination_.admin().list_groups()));
  for (const client::listed_group& one : listed) {
    if (!unstarted.contains(one.id)) continue;
    MOLDAU_CO_TRY_ASSIGN(const bool is_used, co_await is_in_use(destination_, one));
    if (is_used) unstarted.erase(one.id);
  }
  out.merge(unstarted);
  co_return out;
}

/// Adds the settings that a mirror in the other direction keeps at the source. Copying them back would undo a removal.
rt::task<result<void>> group_settings_copier::add_reverse_copies(const group_snapshot& groups, names_by_group& to) {
  const auto read = co_await source_log_.catch_up();
  if (!read && read.error().code == errc::topic_authorization_failed) co_return result<void>();
  MOLDAU_CO_TRY(read);
  for (const auto& [name, record] : source_log_.state().find_group_settings(destination_.id())) {
    if (!record.is_handed_over && !groups.groups.contains(name))
      to[name].insert(record.names.begin(), record.names.end());
  }
  co_return result<void>();
}

rt::task<result<void>> group_settings_copier::apply(const copy::plan& plan, const copy::description& present) {
  names_by_group copied;
  for (const auto& [group, planned] : plan.group_settings) copied[group] = planned.claims;
  // The record comes first: a setting without one would never be removed. The write also fences a replaced mirror.
  MOLDAU_CO_TRY(co_await store_copied(copied));
  for (const auto& [group, planned] : plan.group_settings) {
    const client::config_resource resource{client::resource_type::group, group};
    MOLDAU_CO_TRY_ASSIGN(const auto refused,
                         co_await copy::apply_accepted_settings(destination_, resource, planned.changes));
    for (const auto& [name, why] : refused)
      note_(fmt::format("{} of the group '{}' can't be copied: {}", name, group, why.message));
    // A recorded setting that the destination lacks would count as removed there, after a rejoin of the source.
    for (const client::config_change& one : planned.changes) {
      const bool is_absent = refused.contains(one.name) ? !present.group_settings.at(group).contains(one.name)
                                                        : one.what == client::config_change::operation::remove;
      if (is_absent) copied[group].erase(one.name);
    }
  }
  co_return co_await store_copied(copied);
}

rt::task<result<void>> group_settings_copier::store_copied(const names_by_group& copied) {
  co_return co_await log_.write([&](const stored_state& state, state_changes& changes) -> result<void> {
    if (state.promotions.size() != promotions_)
      return fail(errc::request_timed_out, "a promotion came between, so the next round copies them");
    auto records = state.find_group_settings(source_.id());
    for (const auto& [group, names] : copied) {
      if (std::exchange(records[group].names, names) != names)
        changes.set_group_settings(source_.id(), group, records[group]);
    }
    return {};
  });
}

rt::task<result<void>> group_settings_copier::copy(const group_snapshot& groups, const std::set<std::string>& kept) {
  promotions_ = log_.state().promotions.size();
  copy::ledger before = log_.state().make_ledger(source_.id());
  MOLDAU_CO_TRY_ASSIGN(std::set<std::string> chosen, co_await choose_groups(groups, kept));
  const bool has_unstarted =
      std::ranges::any_of(chosen, [&](const auto& name) { return !groups.groups.contains(name); });
  // A reverse mirror records a setting before it sets it, and forgets it after the removal. So one of the two reads
  // has each that the description between them has.
  names_by_group& ignored = before.reverse_group_settings;
  if (has_unstarted) MOLDAU_CO_TRY(co_await add_reverse_copies(groups, ignored));
  MOLDAU_CO_TRY_ASSIGN(const settings_by_group wanted, co_await read_group_settings(source_, chosen, note_));
  if (has_unstarted) MOLDAU_CO_TRY(co_await add_reverse_copies(groups, ignored));
  std::erase_if(chosen, [&](const std::string& name) {
    return !wanted.contains(name) || (wanted.at(name).empty() && !before.group_settings.contains(name));
  });
  if (chosen.empty()) co_return result<void>();
  copy::description from{.parts = {copy::part::group_settings}, .groups = groups.groups, .group_settings = wanted};
  copy::description to{.parts = {copy::part::group_settings}};
  MOLDAU_CO_TRY_ASSIGN(to.group_settings, co_await read_group_settings(destination_, chosen, note_));
  // The topics tell whether a setting is missing because the source has lost its state.
  const auto differs = [&](const auto& one) { return one.second != wanted.at(one.first); };
  if (std::ranges::any_of(to.group_settings, differs))
    MOLDAU_CO_TRY(co_await read_copies(source_, destination_, log_.state(), from, to, before));
  MOLDAU_CO_TRY_ASSIGN(const copy::plan plan, copy::make_plan({from, to, before}));
  for (const std::string& line : plan.reports) note_(line);
  co_return co_await apply(plan, to);
}

void hand_over_group_settings(const stored_state& state, const std::string& source_cluster,
                              const std::optional<std::set<std::string>>& topics, state_changes& into) {
  for (const auto& [group, record] : state.find_group_settings(source_cluster)) {
    const auto is_read = [&, &name = group](const std::string& topic) {
      return state.groups.contains(group_key(topic, name));
    };
    if (!topics || std::ranges::any_of(*topics, is_read))
      into.set_group_settings(source_cluster, group, {.names = record.names, .is_handed_over = true});
  }
}

void claim_group_settings(const stored_state& at_source, const std::string& source_cluster,
                          const stored_state& at_destination, const std::string& destination_cluster,
                          state_changes& into) {
  std::map<std::string, copied_settings> records = at_destination.find_group_settings(source_cluster);
  for (const auto& [group, theirs] : at_source.find_group_settings(destination_cluster)) {
    if (theirs.is_handed_over) records[group].names.insert(theirs.names.begin(), theirs.names.end());
  }
  for (const auto& [group, record] : records) into.set_group_settings(source_cluster, group, {.names = record.names});
}

}  // namespace moldau::mirror
