#pragma once

#include <map>
#include <optional>
#include <string>

#include "admin/cli/commands.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

/// The options of `group reset` for the group of a Streams application.
struct streams_group_arguments {
  std::optional<std::string> stream_time;
  bool accepts_state_loss = false;
};

int group_reset(const context& in, const group_arguments& told, const streams_group_arguments& streams);

/// The commits that move a group to `targets`. A Streams application keeps its metadata, which says which windows have
/// closed. It warns if they reopen. Errors: `errc::invalid_argument`.
[[nodiscard]] result<std::map<topic_partition, client::committed_offset>> plan_reset_commits(
    const group_arguments& told, const streams_group_arguments& streams,
    const std::map<topic_partition, client::committed_offset>& committed,
    const std::map<topic_partition, offset>& targets);

}  // namespace moldau::cli
