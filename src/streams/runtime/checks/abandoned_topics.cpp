#include "streams/runtime/checks/abandoned_topics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

#include "streams/runtime/time/watermark_format.hpp"

namespace moldau::streams {
namespace {

using partition_offsets = std::map<topic_partition, offset>;

constexpr std::chrono::seconds abandoned_request_timeout{10};

/// Another application's id may begin with this one's, so the name alone proves nothing.
bool may_be_abandoned(const std::string& topic, const application_plan& plan) {
  constexpr std::array<std::string_view, 3> endings{"-repartition", "-subscription-registration-topic",
                                                    "-subscription-response-topic"};
  if (!topic.starts_with(plan.application_id + "-") || plan.input_of(topic)) return false;
  return topic.contains("-KTABLE-FK-JOIN-SUBSCRIPTION-") ||
         std::ranges::any_of(endings, [&](std::string_view each) { return topic.ends_with(each); });
}

/// The hashes of the names of the internal topics that were written or read.
std::set<name_id> used_topic_hashes(const group_commits& commits, const application_plan& plan) {
  std::set<name_id> out(std::from_range, read_program_facts(plan.parts(), commits).written_topics);
  for (const auto& [partition, commit] : commits) {
    if (may_be_abandoned(partition.topic, plan) || plan.inputs.contains(partition.topic))
      out.insert(id_of(partition.topic));
  }
  return out;
}

/// Those of them that the plan lacks.
std::set<name_id> abandoned_topic_hashes(const group_commits& commits, const application_plan& plan) {
  std::set<name_id> out = used_topic_hashes(commits, plan);
  for (const auto& [topic, input] : plan.inputs) out.erase(id_of(topic));
  return out;
}

/// Whether the topic is named after an aggregate that the program no longer has. Nothing needs its records then,
/// unless a new topic has taken its place.
bool fed_removed_store(std::string_view topic, const std::vector<client::listed_topic>& all,
                       const group_commits& commits, const application_plan& plan) {
  constexpr std::string_view ending = "-repartition";
  if (!topic.ends_with(ending)) return false;
  const std::string changelog = fmt::format("{}-changelog", topic.substr(0, topic.size() - ending.size()));
  const std::set<name_id> used = used_topic_hashes(commits, plan);
  return std::ranges::count(all, changelog, &client::listed_topic::name) > 0 &&
         std::ranges::none_of(plan.internal_topics, [&](const planned_topic& each) {
           return each.is_changelog ? each.name == changelog : !used.contains(id_of(each.name));
         });
}

/// The name from which the topic's own name was made.
std::string_view step_name_of(std::string_view topic, const application_plan& plan) {
  if (topic.starts_with(plan.application_id + "-")) topic.remove_prefix(plan.application_id.size() + 1);
  for (const std::string_view ending : {"-repartition", "-left", "-right"}) {
    if (topic.ends_with(ending)) topic.remove_suffix(ending.size());
  }
  return topic;
}

rt::task<result<partition_offsets>> list_abandoned_ends(client::admin& admin,
                                                        std::map<topic_partition, client::offset_spec> partitions,
                                                        client::isolation level, std::stop_token stop) {
  MOLDAU_CO_TRY_ASSIGN(
      const auto listed,
      co_await admin.list_offsets(std::move(partitions), level).within(abandoned_request_timeout).stopped_by(stop));
  partition_offsets out;
  for (const auto& [partition, end] : listed) {
    if (!end) co_return std::unexpected(end.error());
    out[partition] = end->offset;
  }
  co_return out;
}

/// Returns the first topic that has a record other than a watermark; empty if none has one before its end.
rt::task<result<std::string>> find_unread_topic(client::consumer& reader, partition_offsets starts,
                                                const partition_offsets& ends, std::stop_token stop) {
  constexpr std::chrono::milliseconds poll_timeout{200};
  MOLDAU_CO_TRY(co_await reader.assign(starts).stopped_by(stop));
  for (std::int64_t empty_polls = 0; empty_polls < abandoned_request_timeout / poll_timeout;) {
    MOLDAU_CO_TRY_ASSIGN(const client::polled polled, co_await reader.poll(poll_timeout).stopped_by(stop));
    empty_polls = polled.batches.empty() ? empty_polls + 1 : 0;
    for (const client::record_batch& batch : polled.batches) {
      if (!std::ranges::all_of(batch.records(), is_watermark)) co_return std::string(batch.topic());
    }
    bool is_done = true;
    for (const auto& each : starts) {
      MOLDAU_CO_TRY_ASSIGN(const offset position, co_await reader.position(each.first).stopped_by(stop));
      is_done &= position >= ends.at(each.first);
    }
    if (is_done) co_return std::string();
  }
  co_return fail(errc::timed_out, fmt::format("topic {} can't be read", starts.begin()->first.topic));
}

}  // namespace

std::vector<name_id> find_written_topics(const application_plan& plan, task_id task) {
  std::vector<name_id> out;
  for (const std::string& name : plan.groups[static_cast<std::size_t>(task.subtopology)].nodes) {
    const std::string& topic = plan.parts().at(name).sink.topic;
    if (plan.parts().is_internal(topic)) out.push_back(id_of(plan.topic_in_cluster(topic)));
  }
  return out;
}

bool mentions_abandoned_topics(const group_commits& commits, const application_plan& plan) {
  return !abandoned_topic_hashes(commits, plan).empty();
}

rt::task<result<abandoned_records>> find_abandoned_records(client::admin& admin, client::consumer_options reading,
                                                           const application_plan& plan, std::stop_token stop) {
  abandoned_records out;
  MOLDAU_CO_TRY_ASSIGN(
      const group_commits commits,
      co_await admin.group_offsets(plan.application_id).within(abandoned_request_timeout).stopped_by(stop));
  const std::set<name_id> hashes = abandoned_topic_hashes(commits, plan);
  if (hashes.empty()) co_return out;
  MOLDAU_CO_TRY_ASSIGN(const auto topics,
                       co_await admin.list_topics().within(abandoned_request_timeout).stopped_by(stop));
  std::map<topic_partition, client::offset_spec> partitions;
  for (const client::listed_topic& topic : topics) {
    if (!may_be_abandoned(topic.name, plan) || !hashes.contains(id_of(topic.name))) continue;
    if (fed_removed_store(topic.name, topics, commits, plan)) continue;
    for (std::int32_t number = 0; std::cmp_less(number, topic.partitions); ++number) {
      partitions[{topic.name, partition_id(number)}] = client::offset_spec::latest();
    }
  }
  if (partitions.empty()) co_return out;
  MOLDAU_CO_TRY_ASSIGN(const partition_offsets written_ends,
                       co_await list_abandoned_ends(admin, partitions, client::isolation::read_uncommitted, stop));
  MOLDAU_CO_TRY_ASSIGN(const partition_offsets ends,
                       co_await list_abandoned_ends(admin, partitions, client::isolation::read_committed, stop));
  partition_offsets starts;
  for (const auto& [partition, end] : ends) {
    const auto commit = commits.find(partition);
    const offset start = commit == commits.end() ? offset(0) : commit->second.offset;
    if (start < end) starts[partition] = start;
    if (end < written_ends.at(partition)) {
      out.hidden = fmt::format("an earlier version of the program has an open transaction in {}", partition.topic);
    }
  }
  if (starts.empty()) co_return out;
  reading.isolation = client::isolation::read_committed;
  reading.offset_reset = client::offset_reset::earliest;
  MOLDAU_CO_TRY_ASSIGN(client::consumer reader, client::consumer::make(std::move(reading)));
  const result<std::string> topic = co_await find_unread_topic(reader, std::move(starts), ends, stop);
  static_cast<void>(co_await reader.close());
  if (!topic) co_return std::unexpected(topic.error());
  if (topic->empty()) co_return out;
  out.unread = fmt::format(
      "an earlier version of the program left unread records in {}, which this one doesn't read. If an added or "
      "removed "
      "step has renumbered that topic, give the step that changes the key, or its store, the name {:?}. Otherwise let "
      "the earlier version finish "
      "the records while its input pauses, or delete the topic to give them up",
      *topic, step_name_of(*topic, plan));
  co_return out;
}

}  // namespace moldau::streams
