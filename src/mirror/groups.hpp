#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "mirror/site.hpp"
#include "mirror/state_log.hpp"
#include "mirror/topics.hpp"

namespace moldau::mirror {

struct group_offsets {
  bool is_share_group = false;
  bool has_members = false;
  std::map<topic_partition, client::committed_offset> offsets;
  /// Classic groups have none, and old brokers refuse the request.
  bool may_have_settings = false;
};

struct group_snapshot {
  std::map<std::string, group_offsets> groups;
  /// A line for each group that couldn't be read.
  std::vector<std::string> failures;
  /// The groups that have offsets in any topic, or may have.
  std::set<std::string> started = {};
};

/// The offsets of all consumer and share groups in these topics, without leader epochs. With `is_final`, it waits for
/// offsets of these topics in open transactions, and fails if a coordinator is offline.
[[nodiscard]] rt::task<result<group_snapshot>> read_groups(site& at, std::set<std::string> topics, bool is_final,
                                                           topic_filter chosen_groups = {});

/// Commits the destination's offsets in these sealed topics again, so that they expire no sooner than new ones. Returns
/// the number of groups that have any. `note` gets a line for those that it fails for.
[[nodiscard]] rt::task<std::size_t> renew_offsets(site& destination, std::set<std::string> topics, note_sink note);

struct group_outcome {
  /// These are in use at the destination, and were left as they are.
  std::set<std::string> kept;
  std::vector<std::string> failures;
};

/// Gives the destination's groups these offsets, in the partitions of `ends` and no further than those.
[[nodiscard]] rt::task<result<group_outcome>> write_groups(site& destination, state_log& log,
                                                           const group_snapshot& from,
                                                           std::map<topic_partition, offset> ends);

/// Offsets that the source still has, but its copy has deleted. That can happen only before a rejoin.
struct missing_head {
  offset source_start;
  offset copy_start;
};
/// Fails, with the remedy, if a group has yet to read such offsets: it would skip them at the destination.
[[nodiscard]] result<void> check_unread_offsets(const group_snapshot& groups,
                                                const std::map<topic_partition, missing_head>& heads);

/// Records these offsets as the mirror's own, so that it may replace them.
void claim_offsets(const std::string& group, const std::map<topic_partition, client::committed_offset>& offsets,
                   std::int64_t now_ms, const stored_state& state, state_changes& into);

}  // namespace moldau::mirror
