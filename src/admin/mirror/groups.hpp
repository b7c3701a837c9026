#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "admin/mirror/site.hpp"
#include "admin/mirror/state_log.hpp"
#include "admin/mirror/topics.hpp"

namespace moldau::mirror {

using copy::group_offsets;

struct group_snapshot {
  std::map<std::string, group_offsets> groups;
  /// A line for each group that couldn't be read.
  std::vector<std::string> failures;
  /// The groups that have offsets in any topic, or may have.
  std::set<std::string> started = {};
  /// A line for each offset that differs from the committed one.
  std::vector<std::string> reports = {};
};

/// The offsets of all consumer and share groups in these topics; a source's have no leader epochs. With `is_final`, it
/// waits for offsets of these topics in open transactions, and fails if a coordinator is offline.
[[nodiscard]] rt::task<result<group_snapshot>> read_groups(site& at, std::set<std::string> topics, bool is_final,
                                                           name_filter chosen_groups = {});

/// Commits the destination's offsets in these sealed topics again, so that they expire no sooner than new ones. Returns
/// them. `note` gets a line for the groups that it fails for.
[[nodiscard]] rt::task<group_snapshot> renew_offsets(site& destination, std::set<std::string> topics, note_sink note);

/// Whether the group has members or offsets.
[[nodiscard]] rt::task<result<bool>> is_in_use(site& at, client::listed_group group);

/// Changes offsets in sealed topics, without a record in the state.
[[nodiscard]] rt::task<result<void>> commit_sealed_offsets(site& destination, std::string group,
                                                           copy::offset_changes changes);

struct group_outcome {
  /// These are in use at the destination, and were left as they are.
  std::set<std::string> kept;
  /// Those of them that have committed nothing there. Only their members keep the source's offsets out.
  std::set<std::string> outdated;
  std::vector<std::string> reports;
  std::vector<std::string> failures;
};

/// Whether the destination has the results that the groups wrote before they committed their offsets.
struct result_coverage {
  /// If not, the state keeps each group's `safe_offset`.
  bool is_complete = true;
  /// Earlier offsets, whose results have all arrived since.
  std::map<std::string, group_offsets> covered = {};
};

/// An offset that isn't committed again expires, although its group is alive at the source.
enum class unchanged_offsets : bool { skipped, renewed };
/// A small part of the destination's `offsets.retention.minutes`.
[[nodiscard]] rt::task<rt::duration> read_renewal_interval(site& destination);

/// Gives the destination's groups these offsets, in the partitions of `ends` and no further than those.
[[nodiscard]] rt::task<result<group_outcome>> write_groups(site& destination, state_log& log,
                                                           const group_snapshot& from,
                                                           std::map<topic_partition, offset> ends,
                                                           const result_coverage& results,
                                                           unchanged_offsets unchanged = unchanged_offsets::skipped);

/// Apache Kafka's start offset of a share group trails its acknowledgements. So this moves a group without lag to the
/// end, which must have stood still since before the groups were read. `note` gets a line for the other finished jobs.
void skip_finished_jobs(group_snapshot& groups, const std::map<topic_partition, offset>& ends, const note_sink& note);

/// Offsets that the source still has, but its copy has deleted. That can happen before a rejoin, or if the source
/// has found forgotten tiered segments again.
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
