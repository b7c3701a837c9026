#include "streams/runtime/checks/partition_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "streams/runtime/services/key_check.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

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

/// The topics that a join or a cogroup reads together with `topic`.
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
  return out;
}

/// Whether the application's partitioner sends the subscriptions of a foreign-key join to this topic's rows.
bool is_looked_up_by_foreign_key(const topology_parts& parts, const node_spec& source) {
  return std::ranges::any_of(parts.nodes, [&](const auto& each) {
    const sink_spec& sink = each.second.sink;
    const auto topic = parts.internal_topics.find(sink.topic);
    if (topic == parts.internal_topics.end() || topic->second.partitioned_like.empty() || sink.partition_of)
      return false;
    return ancestors_of(parts, parts.at(topic->second.partitioned_like)).contains(&source);
  });
}

/// Commits record these numbers.
constexpr std::uint32_t placed_as_input = 0;
constexpr std::uint32_t placed_by_application = 8;
/// Added if the partitioner is one of `application_plan::kept_partitioners`.
constexpr std::uint32_t placed_as_before = 16;

bool follows_repartition_topic(const topology_parts& parts, const node_spec& node) {
  std::set<const node_spec*> seen;
  for (std::vector<const node_spec*> next{&node}; !next.empty();) {
    const node_spec& each = *next.back();
    next.pop_back();
    if (!seen.insert(&each).second) continue;
    for (const std::string& parent : each.parents) next.push_back(&parts.at(parent));
    for (const std::string& topic : each.source.topics) {
      const auto found = parts.internal_topics.find(topic);
      if (found != parts.internal_topics.end() && found->second.partitioned_like.empty()) return true;
    }
  }
  return false;
}

struct store_placement {
  std::size_t subtopology = 0;
  bool is_repartitioned = false;
};

/// By the first node that uses the store. None if it has a single partition.
std::optional<store_placement> find_store_placement(const application_plan& plan, const std::string& store) {
  for (std::size_t group = 0; group < plan.groups.size(); ++group) {
    for (const std::string& name : plan.groups[group].nodes) {
      const node_spec& node = plan.parts().at(name);
      if (plan.task_counts[group] < 2 || std::ranges::count(node.stores, store) == 0) continue;
      return store_placement{group, follows_repartition_topic(plan.parts(), node)};
    }
  }
  return std::nullopt;
}

std::optional<std::uint32_t> placement_of_store(const thread_services& with, const std::string& store) {
  const std::optional<store_placement> found = find_store_placement(with.plan, store);
  if (!found) return std::nullopt;
  if (!found->is_repartitioned) return placed_as_input;
  std::uint32_t number = placed_by_application;
  if (with.plan.kept_partitioners.contains(found->subtopology)) number |= placed_as_before;
  const client::partitioner how = with.plan.partitioner_of(found->subtopology, with.clients.producer.partitioner);
  for (const std::uint32_t hash : {key_placement::not_murmur2, key_placement::not_crc32, key_placement::not_fnv1a}) {
    if (key_placement{hash}.rules_out(how)) number |= hash;
  }
  return number;
}

}  // namespace

void keep_partitioners(application_plan& plan, client::partitioner usual, const group_commits& commits) {
  std::map<std::size_t, key_placement> sampled;
  std::vector<task_commit> each_commit;
  for (const auto& [partition, commit] : commits)
    each_commit.push_back(read_commit(plan.parts(), partition.topic, commit.metadata));
  for (const auto& [name, store] : plan.parts().stores) {
    const std::optional<store_placement> now = find_store_placement(plan, name);
    if (!now || !now->is_repartitioned) continue;
    for (const task_commit& committed : each_commit) {
      const std::optional<std::uint32_t> before = committed.program.of(name).placement;
      if (before == placed_as_input) sampled[now->subtopology].bits |= committed.input.key_placement;
      if ((before.value_or(0) & placed_as_before) == 0) continue;
      // The number has the bit of the hash that is used, and a placement has those of the others.
      plan.kept_partitioners[now->subtopology] = key_placement{~*before}.fitting_partitioner().value_or(usual);
    }
  }
  for (const auto& [group, placement] : sampled) {
    const std::optional<client::partitioner> fitting = placement.fitting_partitioner();
    if (fitting && placement.rules_out(usual)) plan.kept_partitioners.try_emplace(group, *fitting);
  }
}

void add_store_placements(const thread_services& with, task_id task, program_facts& to_commit) {
  for (const store_spec* store : with.plan.stores_of(task))
    to_commit.add(store->name).placement = placement_of_store(with, store->name);
  // A version without the repartition topic doesn't read that topic's commits, so its writers record the stores too.
  const topology_parts& parts = with.plan.parts();
  const auto writes_internal_topic = [&](const std::string& node) {
    return parts.is_internal(parts.at(node).sink.topic);
  };
  if (std::ranges::none_of(with.plan.groups[static_cast<std::size_t>(task.subtopology)].nodes, writes_internal_topic))
    return;
  for (const auto& [name, store] : parts.stores) {
    const std::uint32_t placement = placement_of_store(with, name).value_or(placed_as_input);
    if (placement != placed_as_input) to_commit.add(name).placement = placement;
  }
}

result<void> check_store_placements(const thread_services& with, const std::string& topic,
                                    const task_commit& committed) {
  const application_plan& plan = with.plan;
  for (const auto& [name, store] : plan.parts().stores) {
    const std::optional<std::uint32_t> before = committed.program.of(name).placement;
    if (!before || placement_of_store(with, name).value_or(*before) == *before) continue;
    std::optional<key_placement> input;
    if (*before == placed_as_input) input = key_placement{committed.input.key_placement};
    const std::size_t group = find_store_placement(plan, name).value_or(store_placement()).subtopology;
    if (input && !input->rules_out(plan.partitioner_of(group, with.clients.producer.partitioner))) continue;
    const std::string reset =
        fmt::format("stop all instances and run `moldau streams reset {} --execute`", plan.application_id);
    std::string advice = "another partitioner or repartition topic: undo the change, or " + reset;
    if (input && !input->fitting_partitioner()) {
      advice = fmt::format("keys of {} that have moved, or whose partitioner is unknown: keep the new version, {}",
                           topic, reset);
    }
    return fail(errc::invalid_argument,
                fmt::format("the keys of store {} could reach other partitions than their rows are in, because of {}",
                            name, advice));
  }
  return {};
}

partition_check::partition_check(thread_services& with, task& of, const task::input& from, key_placement committed)
    : with_(with), of_(of), task_(of.id()), from_(from) {
  const application_plan& plan = with.plan;
  const std::optional<task_input> input = plan.input_of(from.topic);
  if (!input || plan.parts().is_internal(input->topic) || plan.stores_of(task_).empty()) return;
  // The plan doesn't know partitions that were added after the start.
  if (task_.partition < input->partitions) partitions_ = input->partitions;
  meets_repartitioned_ = reads_repartition_topic(plan.parts(), plan.groups[input->subtopology]);
  repartitioned_by_ = plan.partitioner_of(input->subtopology, with.clients.producer.partitioner);
  joined_ = inputs_joined_with(plan.parts(), input->topic);
  joins_repartitioned_ =
      std::erase_if(joined_, [&](const std::string& each) { return plan.parts().is_internal(each); }) > 0 ||
      is_looked_up_by_foreign_key(plan.parts(), task::source_of(from));
  if (committed.bits != 0) report(with.held->placements().add(from.topic, committed, std::nullopt, partitions_));
}

void partition_check::check(bytes_view key) {
  // Some partitioners put an empty key anywhere.
  if (key.empty()) return;
  const key_placement found =
      key_placement::of_key(key, task::rewrite_key(from_, key), partition_id(task_.partition), partitions_);
  report(with_.held->placements().add(from_.topic, found, key, partitions_));
  if (has_warned_of_change_ || reported_.has(key_placement::other_bytes) || !changes_.add(found, key, partitions_))
    return;
  has_warned_of_change_ = true;
  const std::string text = fmt::format(
      "the keys of {} were placed in two ways, because partitions were added or its producers have different "
      "partitioners. A key in two partitions gets two partial results. To get right results, {}",
      from_.topic, split_keys_remedy(with_.plan.application_id));
  if (with_.held->placements().is_new_warning(text)) with_.warn("{}", text);
}

void partition_check::report(key_placement placement) {
  if (std::exchange(reported_, placement).bits == placement.bits) return;
  fitting_ = placement.fitting_partitioner();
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
  if (meets_repartitioned_ && placement.rules_out(repartitioned_by_)) {
    const std::string problem = fmt::format(
        "joins of {} with re-keyed records miss rows, because it was written with another partitioner than the "
        "application's. Read the topic as a stream and call repartition(), or set the property partitioner: "
        "librdkafka's default is consistent_random",
        from_.topic);
    if (joins_repartitioned_) return refuse_join(problem);
    warn_once(problem);
  }
  for (const std::string& other : joined_) check_joined_topic(placement, other);
}

void partition_check::check_joined_topic(key_placement placement, const std::string& other) const {
  const key_placement theirs = with_.held->placements().of(other);
  const bool is_own_known = placement.conflicts_with(theirs);
  if (!is_own_known && !theirs.conflicts_with(placement)) return;
  const auto [first, second] = std::minmax(from_.topic, other);
  const std::string heading = fmt::format("joins of {} with {} miss rows", first, second);
  const std::string problem = fmt::format(
      "{}, because only {} is partitioned by {}: give their producers one partitioner, or read both as streams "
      "and call repartition()",
      heading, is_own_known ? from_.topic : other, (is_own_known ? placement : theirs).partitioner_name());
  refuse_join(problem);
}

void partition_check::refuse_join(const std::string& problem) const {
  of_.fail({errc::invalid_argument,
            fmt::format("{}. Then run `moldau streams reset {} --execute`, so that the earlier records are joined too",
                        problem, with_.plan.application_id)});
}

}  // namespace moldau::streams
