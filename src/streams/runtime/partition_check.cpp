#include "streams/runtime/partition_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace moldau::streams {
namespace {

std::uint32_t misplaced_keys_key(const std::string& topic) {
  return operator_key(topic + " partitioner");
}

/// Leaves out topics whose sinks choose the partitions themselves.
bool reads_repartition_topic(const topology_parts& parts, const subtopology& group) {
  return std::ranges::any_of(parts.nodes, [&](const auto& each) {
    const sink_spec& sink = each.second.sink;
    return parts.is_internal(sink.topic) && !sink.partition_of &&
           std::ranges::any_of(group.nodes, [&](const std::string& node) {
             return std::ranges::count(parts.at(node).source.topics, sink.topic) > 0;
           });
  });
}

/// The users' topics that a join or a cogroup reads together with `topic`.
std::set<std::string> inputs_joined_with(const topology_parts& parts, const std::string& topic) {
  std::set<std::string> out;
  for (const std::vector<std::string>& sources : parts.copartitioned) {
    std::set<std::string> topics;
    for (const std::string& source : sources) {
      const std::vector<std::string>& read = parts.at(source).source.topics;
      topics.insert(read.begin(), read.end());
    }
    if (topics.erase(topic) > 0) out.merge(topics);
  }
  std::erase_if(out, [&](const std::string& each) { return parts.is_internal(each); });
  return out;
}

}  // namespace

partition_check::partition_check(thread_services& with, task_id task, const task::input& from,
                                 const store_formats& committed, store_formats& to_commit)
    : with_(with), task_(task), from_(from), to_commit_(to_commit) {
  const application_plan& plan = with.plan;
  const std::optional<task_input> input = plan.input_of(from.topic);
  if (!input || plan.parts().is_internal(input->topic) || plan.stores_of(task).empty()) return;
  // The plan doesn't know partitions that were added after the start.
  if (task.partition < input->partitions) partitions_ = input->partitions;
  meets_repartitioned_ = reads_repartition_topic(plan.parts(), plan.groups[input->subtopology]);
  joined_ = inputs_joined_with(plan.parts(), input->topic);
  if (const auto found = committed.find(misplaced_keys_key(from.topic)); found != committed.end()) {
    report(with.held->placements().add(from.topic, {found->second}, std::nullopt, partitions_));
  }
}

void partition_check::check(bytes_view key) {
  // Some partitioners put an empty key anywhere.
  if (key.empty()) return;
  const key_placement found =
      key_placement::of_key(key, task::rewrite_key(from_, key), partition_id(task_.partition), partitions_);
  report(with_.held->placements().add(from_.topic, found, key, partitions_));
}

void partition_check::report(key_placement placement) {
  if (std::exchange(reported_, placement).bits == placement.bits) return;
  to_commit_[misplaced_keys_key(from_.topic)] = placement.bits;
  const auto warn_once = [&](const std::string& text) {
    if (with_.held->placements().is_new_warning(text)) with_.warn("{}", text);
  };
  if (placement.has(key_placement::other_bytes)) {
    return warn_once(fmt::format(
        "{} was partitioned by other bytes than its key serde writes, such as JSON with spaces or another schema id. "
        "So lookups and joins may miss rows, and equal keys of two producers may get two rows: read the topic as a "
        "stream, and call repartition() before its stores",
        from_.topic));
  }
  if (placement.rules_out(client::partitioner::java)) with_.held->note_misplaced_keys(task_.subtopology, from_.topic);
  if (meets_repartitioned_ && placement.rules_out(with_.clients.producer.partitioner)) {
    warn_once(fmt::format(
        "joins of {} with re-keyed records miss rows, because it was written with another partitioner than the "
        "application's. Read the topic as a stream and call repartition(), or set the property partitioner: "
        "librdkafka's default is consistent_random",
        from_.topic));
  }
  for (const std::string& other : joined_) warn_of_joined_topic(placement, other);
}

void partition_check::warn_of_joined_topic(key_placement placement, const std::string& other) const {
  key_placements& known = with_.held->placements();
  const key_placement theirs = known.of(other);
  const bool is_own_known = placement.conflicts_with(theirs);
  if (!is_own_known && !theirs.conflicts_with(placement)) return;
  const auto [first, second] = std::minmax(from_.topic, other);
  const std::string heading = fmt::format("joins of {} with {} miss rows", first, second);
  if (!known.is_new_warning(heading)) return;
  with_.warn(
      "{}, because only {} is partitioned by {}: give their producers one partitioner, or read both as streams "
      "and call repartition()",
      heading, is_own_known ? from_.topic : other, (is_own_known ? placement : theirs).partitioner_name());
}

}  // namespace moldau::streams
