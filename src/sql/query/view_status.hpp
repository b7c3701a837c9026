#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/commit_marks.hpp"
#include "moldau/client/admin.hpp"
#include "sql/query/read_context.hpp"

/// The facts about a materialized view that its readers find in its state topic, without a worker.
namespace moldau::sql {

[[nodiscard]] inline std::string view_state_topic(std::string_view view) {
  return "_moldau-view-" + std::string(view) + "-state";
}
/// The state topic's partition whose last record is the view's definition. That record has the view's header too.
inline constexpr partition_id view_definition_partition{0};
/// The definition has this header until the view has read the records that existed at its creation.
inline constexpr std::string_view view_loading_header = "moldau.loading";
/// The definition has one such header for each view that this one reads.
inline constexpr std::string_view view_input_header = "moldau.input";
/// The partition whose last record has the view's `problem` as its value. A running view writes one every second.
inline constexpr partition_id view_status_partition{2};
/// That record's header with `current_ms`, as text.
inline constexpr std::string_view view_current_header = "moldau.current";
/// That record's header with the cut of the view's last commit: see `views::cut`.
inline constexpr std::string_view view_commit_header = values::commit_header;
/// Readers warn of a view that was last up to date longer ago than this.
inline constexpr std::int64_t view_delay_max_ms = 30'000;

struct view_status {
  /// Empty if the topic is no view's, or the client may not see the state topic.
  std::string header = {};
  bool is_loading = false;
  std::vector<std::string> input_views = {};
  /// Such as "is paused", or "has stopped: " and the error. Empty while the view runs, and after a crash.
  std::string problem = {};
  /// The last time at which the view had read all of its inputs; 0 if it is unknown.
  std::int64_t current_ms = 0;
  /// The text of `view_commit_header`; empty before the first result.
  std::string commit = {};
};

[[nodiscard]] result<view_status> read_view_status(read_context& context, client::admin& admin,
                                                   const std::string& view);

/// Names a stopped, paused or delayed view among these, or among the views that they read. Empty if it finds none.
[[nodiscard]] std::string describe_stopped_input(read_context& context, client::admin& admin,
                                                 std::span<const std::string> views);

/// Warns if the topic is that of a view whose rows aren't current.
void warn_of_stale_view(read_context& context, client::admin& admin, const std::string& topic);

}  // namespace moldau::sql
