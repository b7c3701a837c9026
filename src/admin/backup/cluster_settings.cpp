#include "admin/backup/cluster_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/applier.hpp"
#include "admin/copy/reader.hpp"
#include "core/config/topic_rules.hpp"

namespace moldau::backup {
namespace {

using client::resource_type;

/// Turns a refusal, as for a lack of rights or by an old broker, into a line of `left_out`. An outage stays an error.
result<void> note_refusal(const error& why, std::string_view part, catalog& into) {
  if (why.retriable()) return fail(why.code, fmt::format("{} can't be read: {}", part, why.message));
  into.left_out.push_back(fmt::format("{} ({})", part, why.message));
  return {};
}

/// The protocol gives out neither a user's salt nor the keys.
result<void> name_users(const surroundings& with, catalog& into) {
  const auto users = with.wait_for_all(with.admin.describe_users());
  if (!users) return note_refusal(users.error(), "the SCRAM users", into);
  for (const auto& [name, credentials] : *users) {
    std::vector<std::string> mechanisms;
    for (const client::scram_credential_info& one : *credentials)
      mechanisms.emplace_back(one.mechanism == client::scram_mechanism::sha_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512");
    into.users[name] = join_some(mechanisms);
  }
  if (into.users.empty()) return {};
  std::vector<std::string> named;
  for (const auto& [name, mechanisms] : into.users) named.push_back(fmt::format("'{}' ({})", name, mechanisms));
  into.left_out.push_back("the passwords of the SCRAM users " + join_some(named));
  return {};
}

/// They belong to the old machines, and some are secret.
result<void> name_broker_settings(const surroundings& with, catalog& into) {
  const client::config_resource all_brokers{resource_type::broker, ""};
  const auto described = with.wait_for_all(with.admin.describe_configs({all_brokers}));
  if (!described) return note_refusal(described.error(), "the brokers' settings", into);
  std::vector<std::string> named;
  for (const auto& [resource, entries] : *described) {
    for (const client::config_entry& one : *entries) {
      // The controller sets this one by itself.
      if (one.name == "min.insync.replicas" && one.value == "1") continue;
      if (one.name.starts_with(config::topic_rules_prefix)) continue;
      if (one.source == client::config_source::cluster) named.push_back(one.name);
    }
  }
  if (!named.empty()) into.left_out.push_back("the cluster-wide broker settings " + join_some(named));
  return {};
}

}  // namespace

result<void> save_settings(const surroundings& with, catalog& into) {
  using copy::part;
  MOLDAU_TRY_ASSIGN(copy::description found, copy::run_inline(copy::read_settings(
                                                 with.session(), {part::group_settings, part::quotas, part::rules})));
  std::erase_if(found.group_settings, [](const auto& one) { return one.second.empty(); });
  into.group_settings = std::move(found.group_settings);
  into.quotas = std::move(found.quotas);
  into.topic_rules = std::move(found.rules);
  into.left_out.insert(into.left_out.end(), found.unread.begin(), found.unread.end());
  MOLDAU_TRY(name_users(with, into));
  return name_broker_settings(with, into);
}

result<void> restore_settings(const surroundings& with, const restore_planner& planner, copy::part which) {
  const copy::description& saved = planner.source;
  std::set<std::string> groups;
  if (which == copy::part::group_settings) {
    for (const auto& [name, settings] : saved.group_settings) groups.insert(name);
  }
  if (planner.how == copy::mode::merge && groups.empty()) return {};
  const copy::session at = with.session();
  MOLDAU_TRY_ASSIGN(const copy::description cluster, copy::run_inline(copy::read_settings(at, {which}, groups)));
  MOLDAU_TRY_ASSIGN(const copy::plan plan, planner.plan(cluster));

  std::vector<std::string> refusals;
  const bool is_needed =
      which == copy::part::quotas ? !saved.quotas.empty() : which == copy::part::rules && !saved.rules.empty();
  const auto is_read = [&](const std::string& group) { return cluster.group_settings.contains(group); };
  if ((is_needed && !cluster.parts.contains(which)) || !std::ranges::all_of(groups, is_read))
    refusals.push_back(join_some(cluster.unread) + " can't be read, and so aren't restored");
  for (const auto& [group, one] : plan.group_settings) {
    MOLDAU_TRY_ASSIGN(const auto refused,
                      copy::run_inline(copy::apply_accepted_settings(at, {resource_type::group, group}, one.changes)));
    for (const auto& [name, why] : refused)
      refusals.push_back(fmt::format("{} of the group '{}' is refused: {}", name, group, why.message));
  }
  if (const auto done = copy::run_inline(copy::apply_settings(at, {resource_type::broker, ""}, plan.rules)); !done)
    return fail(done.error().code, "the rules for topics are refused: " + done.error().message);
  MOLDAU_TRY(copy::run_inline(copy::apply_quotas(at, plan.quotas, with.note)));
  with.note_all(plan.reports);
  if (refusals.empty()) return {};
  return fail(errc::invalid_config, join_some(refusals, "; "));
}

}  // namespace moldau::backup
