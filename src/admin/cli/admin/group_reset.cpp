#include "admin/cli/admin/group_reset.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <string_view>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "admin/operations/group_offsets.hpp"
#include "core/values/streams_commit_notes.hpp"

namespace moldau::cli {

result<std::map<topic_partition, client::committed_offset>> plan_reset_commits(
    const group_arguments& told, const streams_group_arguments& streams,
    const std::map<topic_partition, client::committed_offset>& committed,
    const std::map<topic_partition, offset>& targets) {
  const std::string& group = told.names.front();
  const bool has_options = streams.stream_time || streams.accepts_state_loss;
  const bool has_state = operations::has_streams_state(committed);
  if (has_options && !has_state) {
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
  if (has_state && told.to.starts_with('+') && told.to != "+0") {
    io::note(
        "this counts from the Streams application's last commit, which may lie before a record that failed; to leave "
        "out only failed records, set its on_read_error or on_processing_error to skip");
  }
  auto planned = operations::plan_reset(group, committed, targets, notes, streams.stream_time.has_value());
  if (!planned.warning.empty()) io::note(planned.warning);
  return std::move(planned.commits);
}

}  // namespace moldau::cli
