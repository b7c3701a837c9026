#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "moldau/client/producer.hpp"
#include "sql/views/runner/view_loop.hpp"

namespace moldau::views {

/// The counts are since the process started.
struct view_report {
  /// Empty while the view follows its inputs without remark.
  std::string note = {};
  /// Whether the state topic names this owner by now.
  bool is_owner = false;
  std::uint64_t records_read = 0;
  std::uint64_t records_written = 0;
  std::uint64_t records_skipped = 0;
  std::uint64_t commits = 0;
  /// As in the view's last cut, or else the time of its creation. 0 while the view is starting.
  std::int64_t caught_up_ms = 0;
  std::uint64_t state_bytes = 0;
};

struct durable_options {
  std::string name;
  view_query query;
  std::int64_t revision = 0;
  /// See `view_request`.
  std::int64_t discarded_ms = 0;
  std::int64_t discarded_columns_ms = 0;
  /// The same in all processes that one run of a task starts.
  std::string owner = {};
  /// Whether one of them has reported `is_owner`. The view is then not taken back from another owner.
  bool was_owner = false;

  bool skips_bad_records = false;
  /// If it is set, bad records are skipped.
  std::string dead_letter_topic = {};
  /// Topics that the view may neither read nor write.
  std::set<std::string> forbidden_topics = {};

  std::string state_folder = {};
  std::uint64_t state_bytes_max = 0;
  std::size_t cache_bytes = 0;
  dataflow_limits limits = {};

  client::client_options admin = {};
  client::producer_options producer = {};
  std::optional<schema::registry_client> registry = {};
  loop_options loop = {};
  /// Called about every second unless the view is stuck.
  std::function<void(const view_report&)> report = {};
  std::function<void(std::string_view)> warn = {};
  /// After a stop request: its cause for the view's readers, such as "is paused". Empty if the view may go on elsewhere
  /// at once.
  std::function<std::string()> describe_stop = [] { return ""; };

  [[nodiscard]] bool may_skip() const { return skips_bad_records || !dead_letter_topic.empty(); }
};

/// Fences the view's former owner, creates, rebuilds or restores the view, and runs it until a stop request.
///
/// After a retriable error, a new call goes on from the last commit. Errors: `producer_fenced` if another owner has
/// taken over.
[[nodiscard]] result<void> run_durable_view(const durable_options& options);

}  // namespace moldau::views
