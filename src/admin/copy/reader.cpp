#include "admin/copy/reader.hpp"

#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "admin/copy/messages.hpp"
#include "core/config/topic_rules.hpp"

namespace moldau::copy {
namespace {

using resource_list = std::vector<client::config_resource>;

constexpr std::chrono::seconds single_broker_timeout(10);

result<void> note_unread(const error& why, std::string_view subject, description& into) {
  if (why.retriable()) return fail(why.code, fmt::format("{} can't be read: {}", subject, why.message));
  into.unread.push_back(fmt::format("{} ({})", subject, why.message));
  return {};
}

/// Brokers before Kafka 4.1 can't list the groups that have settings. Those before 4.0 have no such settings.
rt::task<result<void>> list_configured_groups(const session& at, std::set<std::string>& into) {
  std::vector<client::resource_type> types{client::resource_type::group};
  const auto listed = co_await at.wait(at.admin().list_config_resources(std::move(types)));
  if (listed || listed.error().code != errc::unsupported_version) {
    MOLDAU_CO_TRY(listed);
    for (const client::config_resource& one : *listed) into.insert(one.name);
    co_return result<void>();
  }
  MOLDAU_CO_TRY_ASSIGN(const auto groups, co_await at.wait(at.admin().list_groups()));
  for (const client::listed_group& one : groups) {
    if (!one.type.empty() && one.type != "classic" && one.type != "Classic") into.insert(one.id);
  }
  co_return result<void>();
}

rt::task<result<void>> read_group_settings(const session& at, std::set<std::string> groups, description& into) {
  const auto listed = co_await list_configured_groups(at, groups);
  if (!listed) MOLDAU_CO_TRY(note_unread(listed.error(), "the settings of groups", into));
  if (listed || !groups.empty()) into.parts.insert(part::group_settings);
  if (groups.empty()) co_return result<void>();
  resource_list resources;
  for (const std::string& name : groups) resources.push_back({client::resource_type::group, name});
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await at.wait(at.admin().describe_configs(std::move(resources))));
  for (const auto& [resource, entries] : described) {
    if (entries) {
      into.group_settings[resource.name] = own_group_settings(*entries);
    } else {
      MOLDAU_CO_TRY(note_unread(entries.error(), fmt::format("the settings of the group '{}'", resource.name), into));
    }
  }
  co_return result<void>();
}

/// The rules that are set for the cluster, or else for one of its brokers, which may be in its file.
rt::task<result<setting_values>> read_rules(const session& at, std::vector<std::string>& unread) {
  MOLDAU_CO_TRY_ASSIGN(const auto cluster, co_await at.wait(at.admin().describe_cluster()));
  resource_list broker{{client::resource_type::broker, ""}};
  MOLDAU_CO_TRY_ASSIGN(auto described, co_await at.wait_for_all(at.admin().describe_configs(broker)));
  for (const client::cluster_node& node : cluster.nodes) {
    broker.front().name = std::to_string(node.id.value());
    auto own = co_await at.wait_for_all(at.admin().describe_configs(broker).within(single_broker_timeout));
    // That broker may have just died.
    if (!own && own.error().retriable() && node.id != cluster.nodes.back().id) continue;
    MOLDAU_CO_TRY(own);
    described.merge(*own);
    break;
  }
  setting_values out;
  bool is_moldau = false;
  bool is_controller = true;
  for (const auto& [resource, entries] : described) {
    for (const client::config_entry& one : *entries) {
      const bool is_set = one.value && one.source != client::config_source::default_value;
      if (is_set && one.name.starts_with(config::topic_rules_prefix)) out.emplace(one.name, *one.value);
      if (one.value && one.name.starts_with(config::topic_rules_prefix)) is_moldau = true;
      if (one.value && one.name == "process.roles") is_controller = one.value->contains("controller");
    }
  }
  // Brokers don't know a controller's file, and clients can't reach its listener.
  if (is_moldau && !is_controller)
    unread.emplace_back("any rules for topics that are set only in the controllers' files");
  co_return out;
}

}  // namespace

rt::task<result<description>> read_settings(const session& at, std::set<part> wanted, std::set<std::string> groups) {
  description out;
  const auto take = [&](auto read, auto& into, part which, std::string_view subject) -> result<void> {
    if (!read) return note_unread(read.error(), subject, out);
    into = *std::move(read);
    out.parts.insert(which);
    return {};
  };
  if (wanted.erase(part::group_settings) > 0) MOLDAU_CO_TRY(co_await read_group_settings(at, std::move(groups), out));
  if (wanted.erase(part::quotas) > 0) {
    auto quotas = co_await at.wait(at.admin().describe_client_quotas());
    MOLDAU_CO_TRY(take(std::move(quotas), out.quotas, part::quotas, "the quotas"));
  }
  if (wanted.erase(part::rules) > 0) {
    auto rules = co_await read_rules(at, out.unread);
    MOLDAU_CO_TRY(take(std::move(rules), out.rules, part::rules, "the rules for topics"));
  }
  MOLDAU_ASSERT(wanted.empty());
  co_return out;
}

rt::task<result<topic_table>> read_topic_settings(const session& at, topic_table topics) {
  if (topics.empty()) co_return topics;
  std::vector<client::config_resource> resources;
  for (const auto& [name, topic] : topics) resources.push_back({.name = name});
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await at.wait(at.admin().describe_configs(std::move(resources))));
  for (const auto& [resource, entries] : described) {
    if (entries) {
      topics.at(resource.name).add_settings(*entries);
    } else {
      topics.at(resource.name).failure = at.named(entries.error());
    }
  }
  co_return topics;
}

setting_values own_group_settings(const std::vector<client::config_entry>& entries) {
  setting_values out;
  for (const client::config_entry& one : entries) {
    if (one.source == client::config_source::group && one.value) out[one.name] = *one.value;
  }
  return out;
}

bool has_members(const client::listed_group& group) {
  return !group.state.empty() && group.state != "Empty" && group.state != "Dead";
}

rt::task<result<group_offsets>> read_offsets(const session& at, std::string group, bool is_share_group,
                                             bool lists_unstarted) {
  group_offsets out{.is_share_group = is_share_group};
  if (is_share_group) {
    const auto starts = co_await at.wait_for_all(at.admin().share_group_offsets(group));
    if (!starts && starts.error().code == errc::group_id_not_found) co_return out;
    MOLDAU_CO_TRY(starts);
    for (const auto& [partition, one] : *starts) {
      out.offsets[partition] = {.offset = one->start.value_or(no_offset)};
      if (one->lag) out.lags[partition] = *one->lag;
    }
  } else {
    auto committed = co_await at.wait(at.admin().group_offsets(group));
    if (!committed && committed.error().code == errc::group_id_not_found) co_return out;
    MOLDAU_CO_TRY_ASSIGN(out.offsets, std::move(committed));
  }
  if (!lists_unstarted) std::erase_if(out.offsets, [](const auto& one) { return one.second.offset < offset(0); });
  co_return out;
}

rt::task<result<std::vector<std::string>>> rewind_truncated_offsets(const session& at, std::string group,
                                                                    std::map<topic_partition, leader_epoch> older,
                                                                    offset_map& offsets) {
  std::vector<std::string> lines;
  if (older.empty()) co_return lines;
  MOLDAU_CO_TRY_ASSIGN(const auto epochs, co_await at.wait_for_all(at.admin().epoch_ends(std::move(older))));
  std::map<topic_partition, client::offset_spec> suspects;
  for (const auto& [partition, epoch] : epochs) {
    if (epoch->end_offset >= offset(0) && epoch->end_offset < offsets.at(partition).offset)
      suspects.emplace(partition, client::offset_spec::latest());
  }
  if (suspects.empty()) co_return lines;
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await at.wait_for_all(at.admin().list_offsets(std::move(suspects))));
  for (const auto& [partition, end] : ends) {
    offset& position = offsets.at(partition).offset;
    if (position == end->offset) continue;
    const offset committed = std::exchange(position, epochs.at(partition)->end_offset);
    lines.push_back(fmt::format(
        "the group '{}' is moved back in {} to offset {}, where the leader epoch of its commit ends. If the "
        "source's log was never truncated, reset the group to offset {}",
        group, name_of(partition), position.value(), committed.value()));
  }
  co_return lines;
}

}  // namespace moldau::copy
