#include "admin/cli/admin/group_reset.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <set>
#include <string_view>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "core/values/base64.hpp"
#include "core/values/streams_commit_notes.hpp"

namespace moldau::cli {
namespace {

/// Kafka Streams' version 2 and a time, then no entries of Kafka's and moldau's format 1.
bool is_commit_of_streams(const std::string& metadata) {
  constexpr std::string_view signature{"\0\0\0\0\1", 5};
  constexpr std::size_t signature_at = 9;
  const std::string decoded = values::from_base64(metadata.substr(0, metadata.find(' '))).value_or("");
  return decoded.size() > signature_at && decoded.front() == 2 && decoded.substr(signature_at).starts_with(signature);
}

}  // namespace

result<std::map<topic_partition, client::committed_offset>> plan_reset_commits(
    const group_arguments& told, const streams_group_arguments& streams,
    const std::map<topic_partition, client::committed_offset>& committed,
    const std::map<topic_partition, offset>& targets) {
  const std::string& group = told.names.front();
  std::map<topic_partition, client::committed_offset> out;
  std::set<partition_id> moved_back;
  for (const auto& [partition, at] : targets) {
    out[partition].offset = at;
    if (committed.contains(partition) && at < committed.at(partition).offset) moved_back.insert(partition.partition);
  }
  const bool has_options = streams.stream_time || streams.accepts_state_loss;
  if (std::ranges::none_of(committed, [](const auto& each) { return is_commit_of_streams(each.second.metadata); })) {
    if (!has_options) return out;
    return fail(errc::invalid_argument, fmt::format("group '{}' has no commit of a Streams application with state, so "
                                                    "--stream-time and --accept-state-loss don't apply",
                                                    group));
  }
  std::string notes(streams.accepts_state_loss ? values::state_loss_note : "");
  if (streams.stream_time) {
    const std::string_view text = *streams.stream_time;
    MOLDAU_TRY_ASSIGN(const std::int64_t time_ms, parse_timestamp(text.substr(text.starts_with('@') ? 1 : 0)));
    notes += fmt::format("{}{}", values::stream_time_note, time_ms);
  }
  if (told.to.starts_with('+') && told.to != "+0") {
    io::note(
        "this counts from the Streams application's last commit, which may lie before a record that failed; to leave "
        "out only failed records, set its on_read_error or on_processing_error to skip");
  }
  if (!moved_back.empty()) {
    io::note(
        fmt::format("moving a Streams application back reopens its closed windows, and its stores count the records "
                    "again that they have already taken; 'moldau streams reset {} --execute' starts with empty stores",
                    group));
  }
  for (const auto& [partition, before] : committed) {
    // A task's times are in the commits of all its partitions, and its records may reach any task behind it.
    const bool rereads =
        moved_back.contains(partition.partition) || (!moved_back.empty() && partition.topic.starts_with(group + "-"));
    if (before.metadata.empty() || (!rereads && notes.empty() && !out.contains(partition))) continue;
    out.try_emplace(partition, before).first->second.metadata =
        rereads && !streams.stream_time ? "" : before.metadata + notes;
  }
  return out;
}

}  // namespace moldau::cli
