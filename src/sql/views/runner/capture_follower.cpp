#include "sql/views/runner/capture_follower.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/values/commit_marks.hpp"

namespace moldau::views {

bool is_captured(const sql::topic_layout& layout) {
  return std::ranges::contains(layout.sources, sql::column_source::operation) ||
         std::ranges::any_of(layout.fields(), [](const sql::column& one) {
           return one.history.presence != sql::column_presence::unknown;
         });
}

result<std::vector<received_cut>> capture_follower::look_for_topic() {
  if (topics_.empty() || is_started() || is_refused_) return {};
  auto found = read_last_cuts();
  if (found || found.error().code != errc::topic_authorization_failed) return found;
  is_refused_ = true;
  follower_ = cut_follower(options_.consumer, options_.stop);
  options_.warn(
      fmt::format("the result may show a part of a database's transaction for a moment, because the topic "
                  "'{}' can't be read",
                  values::capture_commits_topic));
  return {};
}

result<std::vector<received_cut>> capture_follower::read_last_cuts() {
  const topic_partition partition{std::string(values::capture_commits_topic), partition_id(0)};
  MOLDAU_TRY_ASSIGN(const auto described, describe_topic(admin_, partition.topic));
  if (!described) return {};
  MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(admin_, partition));
  MOLDAU_TRY(follower_.start({{partition, range.begin}}));
  std::vector<received_cut> out;
  for (offset position = range.begin; position < range.end;) {
    MOLDAU_TRY_ASSIGN(auto received, poll(std::chrono::milliseconds(100)));
    for (received_cut& one : received) {
      std::erase_if(out, [&](const received_cut& earlier) { return earlier.key == one.key; });
      out.push_back(std::move(one));
    }
    MOLDAU_TRY_ASSIGN(position, follower_.position(partition));
  }

  const std::int64_t now_ms = options_.wall_ms();
  std::vector<topic_partition> partitions;
  for (const std::string& topic : topics_) {
    MOLDAU_TRY_ASSIGN(const auto input, describe_topic(admin_, topic));
    if (input) partitions.append_range(list_partitions(*input));
  }
  MOLDAU_TRY_ASSIGN(const positions ends, list_offsets(admin_, partitions, client::offset_spec::latest(),
                                                       client::isolation::read_uncommitted));
  // A cut beyond the ends is from before its topic was created again.
  std::erase_if(out, [&](const received_cut& one) { return one.cut.read.empty() || is_ahead(one.cut.read, ends); });
  for (received_cut& one : out) {
    if (!is_ahead(ends, one.cut.read)) one.cut.caught_up_ms = now_ms;
  }
  return out;
}

result<std::vector<received_cut>> capture_follower::poll(std::chrono::milliseconds timeout) {
  MOLDAU_TRY_ASSIGN(auto received, follower_.poll(timeout));
  std::erase_if(received, [&](const received_cut& one) {
    return !one.cut.read.empty() &&
           std::ranges::none_of(topics_, [&](const std::string& topic) { return has_topic(one.cut.read, topic); });
  });
  return received;
}

}  // namespace moldau::views
