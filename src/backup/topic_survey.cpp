#include "backup/topic_survey.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "backup/workers.hpp"

namespace moldau::backup {
namespace {

/// Brokers before Kafka 2.8 report no topic ids.
bool is_covered_by(const topic_survey::description& seen, const client::listed_topic& listed) {
  return (seen.id.is_zero() || listed.id.is_zero() || seen.id == listed.id) && seen.epochs.size() <= listed.partitions;
}

result<void> require_agreement(std::string_view subject, const std::vector<std::string>& disputed) {
  if (disputed.empty()) return {};
  return fail(
      errc::unknown_topic_or_partition,
      fmt::format("the brokers disagree about {} {}; one of them has outdated metadata", subject, join_some(disputed)));
}

}  // namespace

result<void> topic_survey::confirm_topics(const std::vector<client::listed_topic>& listed,
                                          const std::function<result<bool>(const std::string&)>& is_chosen) const {
  std::map<std::string_view, const client::listed_topic*> by_name;
  for (const client::listed_topic& one : listed) by_name[one.name] = &one;
  std::vector<std::string> disputed;
  for (const auto& [name, descriptions] : topics) {
    const auto found = by_name.find(name);
    const auto other = std::ranges::find_if(descriptions, [&](const description& seen) {
      return !seen.is_internal && (found == by_name.end() || !is_covered_by(seen, *found->second));
    });
    if (other == descriptions.end()) continue;
    MOLDAU_TRY_ASSIGN(const bool matters, is_chosen(name));
    if (matters) disputed.push_back(fmt::format("'{}' (known to broker {})", name, other->broker.value()));
  }
  return require_agreement("the topics", disputed);
}

result<void> topic_survey::confirm_ends(const client::outcomes<topic_partition, client::listed_offset>& ends) const {
  std::vector<std::string> disputed;
  for (const auto& [at, end] : ends) {
    MOLDAU_TRY(end);
    const auto found = topics.find(at.topic);
    if (found == topics.end() || end->leader_epoch == no_leader_epoch) continue;
    const auto newer = std::ranges::find_if(found->second, [&](const description& seen) {
      const auto epoch = seen.epochs.find(at.partition);
      return epoch != seen.epochs.end() && epoch->second > end->leader_epoch;
    });
    if (newer != found->second.end())
      disputed.push_back(fmt::format("{} (broker {} knows a newer one)", name_of(at), newer->broker.value()));
  }
  return require_agreement("the leaders of", disputed);
}

}  // namespace moldau::backup
