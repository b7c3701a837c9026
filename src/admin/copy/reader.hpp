#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "admin/copy/description.hpp"
#include "admin/copy/session.hpp"

/// Reads the parts of a description from a cluster.
namespace moldau::copy {

/// Reads the settings of groups, the quotas or the rules. `groups` are described even if the cluster doesn't list them.
/// A refusal, as for a lack of rights or by an old broker, becomes a line of `unread`. An outage is an error.
[[nodiscard]] rt::task<result<description>> read_settings(const session& at, std::set<part> wanted,
                                                          std::set<std::string> groups = {});

/// Adds the settings to these topics, or a `failure`.
[[nodiscard]] rt::task<result<topic_table>> read_topic_settings(const session& at, topic_table topics);

[[nodiscard]] setting_values own_group_settings(const std::vector<client::config_entry>& entries);
[[nodiscard]] bool has_members(const client::listed_group& group);

/// An unknown group has no offsets. With `lists_unstarted`, a share group has `no_offset` where it hasn't begun to
/// read.
[[nodiscard]] rt::task<result<group_offsets>> read_offsets(const session& at, std::string group, bool is_share_group,
                                                           bool lists_unstarted = false);

/// A copy has other leader epochs, so a consumer can't notice there that the source was truncated below its offset.
/// This moves such offsets back to the end of their epoch, and returns a line for each. `older` has the committed
/// epochs that aren't the present ones.
///
/// Some clients, such as Sarama, commit an old epoch with a valid offset. So an offset at the log's end stays. Don't
/// call this for a group with members, which deal with a truncation themselves.
[[nodiscard]] rt::task<result<std::vector<std::string>>> rewind_truncated_offsets(
    const session& at, std::string group, std::map<topic_partition, leader_epoch> older, offset_map& offsets);

}  // namespace moldau::copy
