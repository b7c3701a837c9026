#include "streams/runtime/partition_check.hpp"

#include <algorithm>
#include <optional>
#include <string>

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
  if (committed.contains(misplaced_keys_key(from.topic))) note_misplaced_for_lookups();
}

void partition_check::check(bytes_view key) {
  const bytes_view written = task::rewrite_key(from_, key);
  const partition_id here(task_.partition);
  const auto is_misplaced = [&](client::partitioner how) {
    return client::partition_of_key(how, written, partitions_).value_or(here) != here;
  };
  if (!is_misplaced_for_lookups_ && is_misplaced(client::partitioner::java)) note_misplaced_for_lookups();
  if (!meets_repartitioned_ || !is_misplaced(with_.clients.producer.partitioner)) return;
  meets_repartitioned_ = false;
  if (!with_.held->is_first_join_warning(from_.topic)) return;
  const bool has_other_bytes = !std::ranges::equal(key, written);
  with_.warn(
      "joins of {} with re-keyed records miss rows, because {}. Read the topic as a stream and call repartition(){}",
      from_.topic,
      has_other_bytes ? "its keys were partitioned by other bytes than the key serde writes"
                      : "it was written with another partitioner than the application's",
      has_other_bytes ? "" : ", or set the property partitioner: librdkafka's default is consistent_random");
}

void partition_check::note_misplaced_for_lookups() {
  is_misplaced_for_lookups_ = true;
  to_commit_[misplaced_keys_key(from_.topic)] = 1;
  with_.held->note_misplaced_keys(task_.subtopology, from_.topic);
}

}  // namespace moldau::streams
