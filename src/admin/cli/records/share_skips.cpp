#include "admin/cli/records/share_skips.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"

namespace moldau::cli {

share_skip_watch::share_skip_watch(client::admin& admin, std::string group, std::vector<std::string> topics)
    : admin_(admin), group_(std::move(group)), topics_(std::move(topics)) {}

void share_skip_watch::check_new_partitions() {
  static_cast<void>(find_backlogs());
}

result<std::vector<topic_partition>> share_skip_watch::list_new_partitions() {
  const auto known = admin_.share_group_offsets(group_).get();
  if (!known && known.error().code != errc::group_id_not_found) return std::unexpected(known.error());
  MOLDAU_TRY_ASSIGN(const auto described, admin_.describe_topics(topics_).get());
  std::vector<topic_partition> out;
  for (const auto& [name, topic] : described) {
    MOLDAU_TRY(topic);
    for (const auto& one : topic->partitions) {
      const topic_partition at{name, one.id};
      if (!known || !known->contains(at) || (known->at(at) && !known->at(at)->start)) out.push_back(at);
    }
  }
  return out;
}

result<void> share_skip_watch::find_backlogs() {
  constexpr std::chrono::seconds leader_timeout(10);
  MOLDAU_TRY_ASSIGN(const auto partitions, list_new_partitions());
  if (partitions.empty()) return {};
  const auto list = [&](client::offset_spec which) {
    std::map<topic_partition, client::offset_spec> wanted;
    for (const topic_partition& one : partitions) wanted.emplace(one, which);
    return admin_.list_offsets(std::move(wanted)).get_for(leader_timeout);
  };
  MOLDAU_TRY_ASSIGN(const auto starts, list(client::offset_spec::earliest()));
  MOLDAU_TRY_ASSIGN(const auto ends, list(client::offset_spec::latest()));
  for (const auto& [partition, end] : ends) {
    const auto& start = starts.at(partition);
    if (start && end && start->offset < end->offset) backlog_ends_.emplace(partition, end->offset);
  }
  return {};
}

result<void> share_skip_watch::note_skipped_backlogs() {
  constexpr std::chrono::seconds timeout(1);
  // The broker stores a new group's setting when it creates the group.
  MOLDAU_TRY_ASSIGN(const auto known, admin_.share_group_offsets(group_).get_for(timeout));
  if (known.empty()) return {};
  const auto ends = std::exchange(backlog_ends_, {});
  const client::config_resource group{.type = client::resource_type::group, .name = group_};
  MOLDAU_TRY_ASSIGN(const auto described, admin_.describe_configs({group}).get_for(timeout));
  MOLDAU_TRY_ASSIGN(const auto settings, described.at(group));
  const auto reset = std::ranges::find(settings, "share.auto.offset.reset", &client::config_entry::name);
  if (reset == settings.end() || reset->value != "latest") return {};
  for (const auto& [partition, end] : ends) {
    io::note(
        fmt::format("partition {} of '{}' is new to the group, which skips the jobs before offset {} because of "
                    "its share.auto.offset.reset=latest",
                    partition.partition.value(), partition.topic, end.value()));
  }
  return {};
}

void share_skip_watch::check() {
  constexpr std::int64_t interval_ns = 5'000'000'000;
  if (!backlog_ends_.empty()) static_cast<void>(note_skipped_backlogs());
  if (io::steady_ns() < due_ns_) return;
  static_cast<void>(compare_starts());
  due_ns_ = io::steady_ns() + interval_ns;
}

void share_skip_watch::mark_printed(const client::share_record& record) {
  offset& end = known_ends_.try_emplace({std::string(record.topic), record.partition}, offset(0)).first->second;
  end = std::max(end, record.offset + 1);
}

result<void> share_skip_watch::compare_starts() {
  // Later checks hold the reading up.
  const std::chrono::seconds timeout(due_ns_ == 0 ? 10 : 1);
  MOLDAU_TRY_ASSIGN(const auto group_offsets, admin_.share_group_offsets(group_).get_for(timeout));
  std::map<topic_partition, client::offset_spec> wanted;
  for (const auto& [partition, at] : group_offsets) {
    if (at && at->start && std::ranges::count(topics_, partition.topic) > 0)
      wanted.emplace(partition, client::offset_spec::earliest());
  }
  if (wanted.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto log_starts, admin_.list_offsets(std::move(wanted)).get_for(timeout));
  for (const auto& [partition, log_start] : log_starts) {
    offset& known_end = known_ends_.try_emplace(partition, offset(0)).first->second;
    const offset first = std::max(known_end, group_offsets.at(partition)->start.value());
    if (!log_start || log_start->offset <= first) continue;
    known_end = log_start->offset;
    io::note(fmt::format("partition {} of '{}': offsets {} to {} were deleted, with any unfinished jobs among them",
                         partition.partition.value(), partition.topic, first.value(), known_end.value() - 1));
  }
  return {};
}

}  // namespace moldau::cli
