#include "admin/backup/restore_planner.hpp"

#include <algorithm>

namespace moldau::backup {

copy::description describe_backup(const catalog& of) {
  using copy::part;
  copy::description out{.cluster_id = of.cluster_id,
                        .parts = {part::topics, part::offsets, part::group_settings, part::quotas, part::rules},
                        .unread = of.left_out,
                        .group_settings = of.group_settings,
                        .acls = copy::acl_set(of.acls.begin(), of.acls.end()),
                        .quotas = of.quotas,
                        .rules = of.topic_rules};
  if (std::ranges::count(of.left_out, acls_left_out) == 0) out.parts.insert(part::acls);
  for (const auto& [name, saved] : of.topics) {
    copy::topic_facts& topic = out.topics[name];
    topic = {.id = saved.id,
             .partitions = saved.partitions.size(),
             .replicas = static_cast<std::size_t>(saved.replication_factor)};
    for (const auto& [key, value] : saved.settings) topic.settings[key] = {value, true};
    for (const auto& [key, value] : saved.retention) topic.settings[key].value = value;
    topic.settings.erase(std::string(config::origin_property));
  }
  for (const auto& [name, saved] : of.groups) {
    copy::group_offsets& group = out.groups[name] = {.is_share_group = saved.is_share_group, .offsets = saved.offsets};
    for (const std::string& topic : saved.topics) {
      for (topic_partition at{topic, partition_id(0)}; of.has_partition(at); ++at.partition)
        group.offsets.try_emplace(at);
    }
  }
  return out;
}

}  // namespace moldau::backup
