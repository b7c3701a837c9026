#pragma once

#include "admin/copy/planner.hpp"

/// The steps of `make_plan`.
namespace moldau::copy {

[[nodiscard]] result<void> plan_topics(const plan_request& asked, plan& into);
[[nodiscard]] std::vector<client::config_change> plan_new_plain_settings(const plan_request& asked,
                                                                         const std::string& topic,
                                                                         std::vector<std::string>& reports);
/// Reports where an existing topic differs from its source, or sets the plan's obstacle.
void check_plain_copy(const plan_request& asked, const std::string& topic, plan& into);
[[nodiscard]] result<void> plan_group_offsets(const plan_request& asked, plan& into);
[[nodiscard]] result<void> plan_rejoined_offsets(const plan_request& asked, plan& into);
[[nodiscard]] result<void> plan_group_settings(const plan_request& asked, plan& into);
[[nodiscard]] result<void> plan_acls(const plan_request& asked, plan& into);
/// Reports each way in which the planned ACLs may allow more than the source's, or open the destination's own topics.
/// `followed` are the source's topics that get copied.
void report_new_rights(const plan_request& asked, const std::set<std::string>& followed, plan& into);

/// Whether the source has none of the topics that came from it, as after a start on empty disks.
[[nodiscard]] bool has_lost_state(const plan_request& asked);

/// The value under this key, or an empty one.
template <typename Map>
[[nodiscard]] const typename Map::mapped_type& find_or_empty(const Map& in, const typename Map::key_type& key) {
  static const typename Map::mapped_type empty{};
  const auto found = in.find(key);
  return found == in.end() ? empty : found->second;
}

}  // namespace moldau::copy
