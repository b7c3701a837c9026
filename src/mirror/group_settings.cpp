#include "mirror/group_settings.hpp"

#include <fmt/format.h>

#include <utility>

#include "backup/current_settings.hpp"

namespace moldau::mirror {
namespace {

using settings_by_group = std::map<client::config_resource, std::map<std::string, std::string>>;

result<void> note_refused_settings(const std::string& subject, const error& why, const note_sink& note) {
  if (client::may_retry(why.code)) return std::unexpected(why);
  note(fmt::format("{} can't be copied: {}", subject, why.message));
  return {};
}

/// Takes only settings that the unfenced brokers agree on. Leaves out the groups that can't be described.
rt::task<result<settings_by_group>> read_group_settings(site& at, const std::vector<client::config_resource>& groups,
                                                        const note_sink& note) {
  settings_by_group out;
  std::vector<std::string> names;
  for (const client::config_resource& one : groups) names.push_back(one.name);
  const auto described = co_await backup::describe_current_settings(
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
    std::map<std::string, std::string>& own = out[{client::resource_type::group, name}];
    for (const client::config_entry& one : *entries) {
      if (one.source == client::config_source::group && one.value) own[one.name] = *one.value;
    }
  }
  co_return out;
}

rt::task<result<void>> alter_group_settings(site& at, client::config_resource group,
                                            std::vector<client::config_change> changes) {
  std::map<client::config_resource, std::vector<client::config_change>> request;
  request[std::move(group)] = std::move(changes);
  MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().alter_configs(std::move(request))));
  co_return result<void>();
}

}  // namespace

rt::task<result<std::vector<client::config_resource>>> group_settings_copier::list_unstarted_groups(
    const group_snapshot& groups) {
  std::vector<client::config_resource> out;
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
  for (const client::config_resource& one : *listed) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_chosen, chosen_.includes(one.name));
    if (is_chosen && !groups.started.contains(one.name)) out.push_back(one);
  }
  co_return out;
}

rt::task<result<void>> group_settings_copier::copy(const group_snapshot& groups, const std::set<std::string>& kept) {
  MOLDAU_CO_TRY_ASSIGN(std::vector<client::config_resource> chosen, co_await list_unstarted_groups(groups));
  for (const auto& [name, group] : groups.groups) {
    if (group.may_have_settings && !kept.contains(name)) chosen.push_back({client::resource_type::group, name});
  }
  MOLDAU_CO_TRY_ASSIGN(const settings_by_group wanted, co_await read_group_settings(source_, chosen, note_));
  std::erase_if(chosen, [&](const auto& group) { return !wanted.contains(group) || wanted.at(group).empty(); });
  MOLDAU_CO_TRY_ASSIGN(const settings_by_group present, co_await read_group_settings(destination_, chosen, note_));
  for (const auto& [group, own] : present) {
    std::vector<client::config_change> changes;
    for (const auto& [name, value] : wanted.at(group)) {
      if (!own.contains(name) || (own.at(name) != value && groups.started.contains(group.name)))
        changes.push_back({.name = name, .value = value});
    }
    if (changes.empty()) continue;
    // Some settings are valid only together, and a refused one must not keep the others out.
    const auto all = co_await alter_group_settings(destination_, group, changes);
    if (all) continue;
    for (const client::config_change& change : changes) {
      std::vector<client::config_change> alone{change};
      const auto done = co_await alter_group_settings(destination_, group, std::move(alone));
      if (done) continue;
      const std::string subject = fmt::format("{} of the group '{}'", change.name, group.name);
      MOLDAU_CO_TRY(note_refused_settings(subject, done.error(), note_));
    }
  }
  co_return result<void>();
}

}  // namespace moldau::mirror
