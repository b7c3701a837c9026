#include "admin/backup/catalog.hpp"

#include <utility>

#include "core/config/text.hpp"

namespace moldau::backup {

bool saved_topic::has_policy(std::string_view policy) const {
  const auto found = retention.find("cleanup.policy");
  return found != retention.end() && found->second.contains(policy);
}

bool saved_topic::is_tiered() const {
  const auto found = settings.find("remote.storage.enable");
  return found != settings.end() && config::equal_ignoring_case(found->second, "true");
}

void saved_group::remove_topic(const std::string& name) {
  std::erase_if(offsets, [&](const auto& one) { return one.first.topic == name; });
  topics.erase(name);
}

bool catalog::has_partition(const topic_partition& of) const {
  const auto topic = topics.find(of.topic);
  return topic != topics.end() && of.partition >= partition_id(0) &&
         std::cmp_less(of.partition.value(), topic->second.partitions.size());
}

saved_partition& catalog::partition(const topic_partition& of) {
  return topics.at(of.topic).partitions.at(static_cast<std::size_t>(of.partition.value()));
}

const saved_partition& catalog::partition(const topic_partition& of) const {
  return topics.at(of.topic).partitions.at(static_cast<std::size_t>(of.partition.value()));
}

std::vector<topic_partition> partitions_of(const std::map<std::string, saved_topic>& topics) {
  std::vector<topic_partition> out;
  for (const auto& [name, topic] : topics) {
    for (std::int32_t i = 0; std::cmp_less(i, topic.partitions.size()); ++i) out.push_back({name, partition_id(i)});
  }
  return out;
}

std::vector<piece> catalog::pieces() const {
  std::vector<piece> out;
  for (const auto& [name, topic] : topics) {
    for (const saved_partition& one : topic.partitions) out.insert(out.end(), one.pieces.begin(), one.pieces.end());
  }
  return out;
}

}  // namespace moldau::backup
