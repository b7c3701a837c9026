#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/runtime/live/live_task.hpp"

/// The checks between a task's local state and its changelogs, for active tasks and standbys alike.
namespace moldau::streams {

/// A changelog partition as the brokers have it now.
struct changelog_facts {
  topic_id id = {};
  std::int64_t begin = 0;
  /// Where the restore ends.
  std::int64_t end = 0;
  /// Whether a transaction before `end` still lacks its marker.
  bool has_open_transaction = false;
  /// How long compaction keeps a tombstone; nothing if the topic isn't compacted.
  std::optional<std::int64_t> tombstone_retention_ms = {};
};
using changelog_map = std::map<topic_partition, changelog_facts>;

/// From a topic's settings; the brokers' default if they can't be read.
[[nodiscard]] std::optional<std::int64_t> tombstone_retention_of(
    const result<std::vector<client::config_entry>>& configs);

/// Why reading the changelog on from `checkpoint` might not give the changelog's rows; nothing if it does.
[[nodiscard]] std::optional<std::string> why_stale(const store_checkpoint& checkpoint, const changelog_facts& changelog,
                                                   std::int64_t now_ms);

void add_changelogs(const application_plan& plan, task_id task, std::set<topic_partition>& to);

/// `reader` has the isolation level of the restore.
[[nodiscard]] rt::task<result<changelog_map>> inspect_changelogs(client::admin& admin, client::consumer& reader,
                                                                 client::isolation level,
                                                                 std::set<topic_partition> partitions,
                                                                 std::stop_token stop);

/// Errors: `errc::offset_out_of_range` if a changelog of the task ends before the rows that a commit has covered.
[[nodiscard]] result<void> check_changelog_ends(const application_plan& plan, task_id task,
                                                const changelog_map& changelogs, const program_facts& committed);

/// Before `plan_restore`: warns of stores that are rebuilt from a changelog whose first rows have been deleted.
void warn_of_lost_starts(const thread_services& with, live_task& task, const changelog_map& changelogs,
                         const program_facts& committed);

/// Sets where each store's restore begins and ends. A table that is restored from its own topic ends at its offset in
/// `committed`. Local state older than `age_max_ms` is stale, unless that is -1.
/// Returns why the local state must be discarded, if it must. Errors: retriable; nothing has been changed.
[[nodiscard]] result<std::optional<std::string>> plan_restore(
    live_task& task, const changelog_map& changelogs,
    const std::map<topic_partition, client::committed_offset>& committed, std::int64_t now_ms, std::int64_t age_max_ms);

}  // namespace moldau::streams
