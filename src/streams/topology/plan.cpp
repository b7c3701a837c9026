#include "streams/topology/plan.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "streams/topology/start_conditions.hpp"
#include "streams/topology/step_names.hpp"
#include "streams/topology/table_loads.hpp"

namespace moldau::streams {
namespace {

/// The topics that each node reads, with patterns resolved. It has an entry for every node.
using topics_by_node = std::map<std::string, std::vector<std::string>>;

result<topics_by_node> resolve_sources(const topology_parts& parts, std::string_view application_id,
                                       const std::map<std::string, std::int32_t>& partitions) {
  topics_by_node out;
  for (const auto& [name, node] : parts.nodes) out[name] = node.source.topics;
  for (const auto& [topic, count] : partitions) {
    MOLDAU_TRY_ASSIGN(const node_spec* source, pattern_source_of(parts, application_id, topic));
    if (source != nullptr) out[source->name].push_back(topic);
  }
  return out;
}

/// An internal topic has as many partitions as the tasks that write it, which can't be known without any input.
result<void> check_patterns_match(const topology_parts& parts, const subtopology& group, const topics_by_node& reads) {
  const node_spec* unmatched = nullptr;
  bool writes_internal_topic = false;
  for (const std::string& name : group.nodes) {
    if (!reads.at(name).empty()) return {};
    const node_spec& node = parts.at(name);
    if (node.pattern) unmatched = &node;
    if (const auto topic = parts.internal_topics.find(node.sink.topic); topic != parts.internal_topics.end()) {
      writes_internal_topic |= !topic->second.partitions;
    }
    for (const std::string& store : node.stores) writes_internal_topic |= parts.stores.find(store)->second.logged;
  }
  if (unmatched == nullptr || !writes_internal_topic) return {};
  return fail(errc::unknown_topic_or_partition,
              fmt::format("no topic matches the pattern {}, and the application's own topics take their number of "
                          "partitions from it: create one before the start",
                          unmatched->source.pattern));
}

/// The node that an internal topic is partitioned like; null for other topics.
const std::string* model_node_of(const topology_parts& parts, const std::string& topic) {
  const auto found = parts.internal_topics.find(topic);
  const bool has_model = found != parts.internal_topics.end() && !found->second.partitioned_like.empty();
  return has_model ? &found->second.partitioned_like : nullptr;
}

/// The topics whose records reach a node without another topic in between. A topic that is partitioned like a node
/// stands for that node's topics.
void collect_topics(const topology_parts& parts, const topics_by_node& reads, const std::string& node,
                    std::set<std::string>& into) {
  for (const std::string& topic : reads.at(node)) {
    if (const std::string* model = model_node_of(parts, topic)) {
      collect_topics(parts, reads, *model, into);
    } else {
      into.insert(topic);
    }
  }
  for (const std::string& parent : parts.at(node).parents) collect_topics(parts, reads, parent, into);
}

/// How many partitions each topic has: those of others are known, internal ones follow from what is written to them.
class partition_counts {
 public:
  partition_counts(const topology_parts& parts, const topics_by_node& reads,
                   const std::map<std::string, std::int32_t>& known)
      : parts_(parts), reads_(reads), counts_(known) {
    for (const auto& [name, topic] : parts.internal_topics) {
      counts_.erase(name);
      if (topic.partitions) counts_[name] = *topic.partitions;
    }
  }

  /// Before `settle`: the internal topic doesn't follow its writers.
  void keep(const std::string& topic, std::int32_t count) {
    counts_[topic] = count;
    kept_.insert(topic);
  }

  result<void> settle(const std::vector<subtopology>& groups) {
    // Each round settles one internal topic at least, for a topic can't be filled from itself alone.
    for (std::size_t round = 0; round <= parts_.internal_topics.size(); ++round) {
      for (const subtopology& group : groups) follow(group);
    }
    for (const auto& [name, topic] : parts_.internal_topics) {
      if (counts_.contains(name) || !topic.partitioned_like.empty()) continue;
      return fail(errc::invalid_partitions, fmt::format("nothing is written to {}", name));
    }
    for (const std::set<std::string>& together : copartitioned_topics()) MOLDAU_TRY(even_out(together));
    for (const auto& [name, topic] : parts_.internal_topics) {
      if (topic.partitioned_like.empty()) continue;
      std::set<std::string> models;
      collect_topics(parts_, reads_, topic.partitioned_like, models);
      std::int32_t& count = counts_[name] = 0;
      for (const std::string& model : models) count = std::max(count, of(model));
    }
    return {};
  }

  [[nodiscard]] std::int32_t of(const std::string& topic) const { return counts_.at(topic); }

 private:
  void follow(const subtopology& group) {
    std::int32_t most = 0;
    // A sub-topology may read a topic that it writes itself, so it can't wait until all its inputs are known.
    bool has_unknown = false;
    for (const std::string& name : group.nodes) {
      for (const std::string& topic : reads_.at(name)) {
        if (model_node_of(parts_, topic) != nullptr) continue;
        const auto found = counts_.find(topic);
        has_unknown |= found == counts_.end();
        if (found != counts_.end()) most = std::max(most, found->second);
      }
    }
    if (has_unknown && most == 0) return;
    for (const std::string& name : group.nodes) {
      const node_spec& node = parts_.at(name);
      if (node.kind != node_kind::sink || !parts_.is_internal(node.sink.topic)) continue;
      const bool is_given = parts_.internal_topics.find(node.sink.topic)->second.partitions.has_value();
      std::int32_t& count = counts_[node.sink.topic];
      if (!is_given && !kept_.contains(node.sink.topic)) count = std::max(count, most);
    }
  }

  /// Sets of topics that need equal numbers. Joins that share a topic give one set.
  [[nodiscard]] std::vector<std::set<std::string>> copartitioned_topics() const {
    std::vector<std::set<std::string>> out;
    for (const std::vector<std::string>& nodes : parts_.copartitioned) {
      std::set<std::string> topics;
      for (const std::string& node : nodes) collect_topics(parts_, reads_, node, topics);
      for (auto other = out.begin(); other != out.end();) {
        if (std::ranges::none_of(*other, [&](const std::string& topic) { return topics.contains(topic); })) {
          ++other;
          continue;
        }
        topics.merge(*other);
        other = out.erase(other);
      }
      out.push_back(std::move(topics));
    }
    return out;
  }

  /// Internal topics without a number of their own take that of the others, and new ones that of existing ones.
  result<void> even_out(const std::set<std::string>& topics) {
    const auto adapts = [&](const std::string& topic) {
      const auto internal = parts_.internal_topics.find(topic);
      return internal != parts_.internal_topics.end() && !internal->second.partitions;
    };
    std::int32_t fixed = 0;
    std::int32_t most = 0;
    std::int32_t kept = 0;
    std::vector<std::string> named;
    std::set<std::int32_t> different;
    for (const std::string& topic : topics) {
      most = std::max(most, of(topic));
      if (kept_.contains(topic)) kept = std::max(kept, of(topic));
      if (adapts(topic)) continue;
      fixed = of(topic);
      different.insert(fixed);
      named.push_back(fmt::format("{} has {}", topic, fixed));
    }
    if (different.size() > 1) {
      return fail(errc::invalid_partitions,
                  fmt::format("topics that are joined need the same number of partitions, but {}: put repartition() "
                              "behind one of them",
                              fmt::join(named, ", ")));
    }
    if (kept > 0) most = kept;
    for (const std::string& topic : topics) {
      if (adapts(topic)) counts_[topic] = named.empty() ? most : fixed;
    }
    return {};
  }

  const topology_parts& parts_;
  const topics_by_node& reads_;
  std::map<std::string, std::int32_t> counts_;
  std::set<std::string> kept_;
};

/// The partitions that a repartition topic has, or else those of an existing changelog of the tasks that read it.
std::optional<std::int32_t> find_existing_count(const application_plan& plan, const std::string& topic,
                                                const std::map<std::string, std::int32_t>& existing) {
  if (const auto found = existing.find(plan.topic_in_cluster(topic)); found != existing.end()) return found->second;
  const topology_parts& parts = plan.parts();
  const auto reads = [&](const std::string& node) {
    return std::ranges::count(parts.at(node).source.topics, topic) > 0;
  };
  for (std::size_t group = 0; parts.watermark_idle_ms && group < plan.groups.size(); ++group) {
    if (std::ranges::none_of(plan.groups[group].nodes, reads)) continue;
    for (const store_spec* store : plan.stores_of({.subtopology = static_cast<std::int32_t>(group)})) {
      if (const auto found = existing.find(plan.changelog_of(*store)); found != existing.end()) return found->second;
    }
  }
  return std::nullopt;
}

}  // namespace

client::partitioner application_plan::partitioner_of(std::size_t subtopology, client::partitioner usual) const {
  const auto kept = kept_partitioners.find(subtopology);
  return kept == kept_partitioners.end() ? usual : kept->second;
}

std::string application_plan::topic_in_cluster(std::string_view topic) const {
  return parts().is_internal(topic) ? fmt::format("{}-{}", application_id, topic) : std::string(topic);
}

std::optional<task_input> application_plan::input_of(std::string_view topic) const {
  if (const auto named = inputs.find(topic); named != inputs.end()) return named->second;
  const node_spec* source = pattern_source_of(parts(), application_id, topic).value_or(nullptr);
  if (source == nullptr) return std::nullopt;
  const auto group = std::ranges::find_if(
      groups, [&](const subtopology& each) { return std::ranges::find(each.nodes, source->name) != each.nodes.end(); });
  const auto matched = matched_topics.find(topic);
  return task_input{.subtopology = static_cast<std::size_t>(group - groups.begin()),
                    .topic = std::string(topic),
                    .partitions = matched == matched_topics.end() ? 0 : matched->second,
                    .offset_reset = source->source.offset_reset};
}

std::string application_plan::changelog_of(const store_spec& store) const {
  if (!store.source_topic.empty()) return topic_in_cluster(store.source_topic);
  return store.logged ? fmt::format("{}-{}-changelog", application_id, store.name) : "";
}

std::vector<const store_spec*> application_plan::stores_of(task_id task) const {
  std::set<std::string_view> names;
  for (const std::string& node : groups[static_cast<std::size_t>(task.subtopology)].nodes) {
    names.insert(parts().at(node).stores.begin(), parts().at(node).stores.end());
  }
  for (const global_store_spec& each : parts().globals) names.erase(each.store);
  std::vector<const store_spec*> out;
  for (const std::string_view name : names) out.push_back(&parts().stores.find(name)->second);
  return out;
}

bool application_plan::has_changelogs(task_id task) const {
  return static_cast<std::size_t>(task.subtopology) < groups.size() &&
         std::ranges::any_of(stores_of(task), [&](const store_spec* store) { return !changelog_of(*store).empty(); });
}

std::vector<std::string> source_topics(const topology_parts& parts) {
  std::set<std::string> out;
  for (const auto& [name, node] : parts.nodes) {
    for (const std::string& topic : node.source.topics) {
      if (!parts.is_internal(topic)) out.insert(topic);
    }
  }
  return {out.begin(), out.end()};
}

result<application_plan> plan_application(std::shared_ptr<const topology> of, std::string application_id,
                                          const std::map<std::string, std::int32_t>& partitions,
                                          const std::map<std::string, std::int32_t>& existing) {
  MOLDAU_TRY(of->check());
  const topology_parts& parts = of->parts();
  settle(parts);
  if (std::string step = describe_unordered_step(parts); !step.empty())
    return fail(errc::invalid_argument, std::move(step));
  std::vector<std::string> missing;
  for (const std::string& topic : source_topics(parts)) {
    if (!partitions.contains(topic)) missing.push_back(topic);
  }
  if (!missing.empty()) {
    return fail(
        errc::unknown_topic_or_partition,
        fmt::format("the application reads {}, which {} exist: create {} before the start", fmt::join(missing, ", "),
                    missing.size() > 1 ? "don't" : "doesn't", missing.size() > 1 ? "them" : "it"));
  }

  application_plan out{
      .application_id = std::move(application_id), .of = std::move(of), .groups = subtopologies_of(parts)};
  MOLDAU_TRY_ASSIGN(const topics_by_node reads, resolve_sources(parts, out.application_id, partitions));
  for (const subtopology& group : out.groups) MOLDAU_TRY(check_patterns_match(parts, group, reads));
  partition_counts counts(parts, reads, partitions);
  for (const auto& [name, topic] : parts.internal_topics) {
    if (topic.partitions || !topic.partitioned_like.empty()) continue;
    if (const auto count = find_existing_count(out, name, existing)) counts.keep(name, *count);
  }
  MOLDAU_TRY(counts.settle(out.groups));
  for (const auto& [name, topic] : parts.internal_topics) {
    out.internal_topics.push_back({.name = out.topic_in_cluster(name),
                                   .partitions = counts.of(name),
                                   .settings = {{"cleanup.policy", "delete"},
                                                {"segment.bytes", "52428800"},
                                                {"retention.ms", "-1"},
                                                {"message.timestamp.type", "CreateTime"}}});
  }
  for (const std::string& topic : parts.topics_loaded_first) out.table_loads.try_emplace(topic);
  for (const auto& [topic, stages] : find_table_loads(parts)) {
    for (const std::string& stage : stages)
      out.table_loads[out.topic_in_cluster(topic)].push_back(out.topic_in_cluster(stage));
  }
  for (std::size_t number = 0; number < out.groups.size(); ++number) {
    const subtopology& group = out.groups[number];
    std::int32_t tasks = 0;
    std::set<std::string> stores;
    for (const std::string& name : group.nodes) {
      const node_spec& node = parts.at(name);
      stores.insert(node.stores.begin(), node.stores.end());
      if (node.pattern) out.patterns.push_back(node.source.pattern);
      for (const std::string& topic : reads.at(name)) {
        const std::int32_t count = counts.of(topic);
        tasks = std::max(tasks, count);
        if (node.pattern) {
          out.matched_topics[topic] = count;
          continue;
        }
        (group.is_global ? out.global_inputs : out.inputs)[out.topic_in_cluster(topic)] = {
            .subtopology = number, .topic = topic, .partitions = count, .offset_reset = node.source.offset_reset};
      }
    }
    for (const auto& [node, store] : parts.stores_after_changed_key) {
      if (tasks > 1 && std::ranges::count(group.nodes, node) > 0)
        return fail(errc::invalid_argument,
                    explain_step_names(describe_steps(parts), describe_changed_key(node, store)));
    }
    out.task_counts.push_back(group.is_global ? 0 : tasks);
    for (const std::string& name : stores) {
      const store_spec& store = parts.stores.find(name)->second;
      if (group.is_global || !store.logged || !store.source_topic.empty()) continue;
      out.internal_topics.push_back({.name = out.changelog_of(store),
                                     .partitions = tasks,
                                     .settings = store.topic_settings,
                                     .chosen_settings = store.chosen_topic_settings,
                                     .is_changelog = true});
    }
  }
  return out;
}

}  // namespace moldau::streams
