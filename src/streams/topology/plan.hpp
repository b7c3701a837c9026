#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/producer.hpp"
#include "moldau/core/result.hpp"
#include "streams/topology/task_id.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// A topic that the application makes for itself.
struct planned_topic {
  std::string name;
  std::int32_t partitions = 0;
  std::map<std::string, std::string> settings = {};
  /// They win over the application's `topic_settings`, which win over `settings`.
  std::map<std::string, std::string> chosen_settings = {};
  bool is_changelog = false;
};

/// A topic that tasks read.
struct task_input {
  std::size_t subtopology = 0;
  /// As the topology calls it.
  std::string topic;
  std::int32_t partitions = 0;
  /// If its source has one of its own.
  std::optional<client::offset_reset> offset_reset = {};
};

/// A topology with the names and numbers that it has in one cluster. Doesn't change; threads share it.
struct application_plan {
  std::string application_id;
  std::shared_ptr<const topology> of;
  std::vector<subtopology> groups;
  /// By sub-topology; 0 for a global one.
  std::vector<std::int32_t> task_counts;
  /// By the topic's name in the cluster. Topics that are read by pattern aren't here: see `input_of`.
  std::map<std::string, task_input, std::less<>> inputs;
  /// Topics that fill global stores.
  std::map<std::string, task_input, std::less<>> global_inputs;
  std::vector<planned_topic> internal_topics;
  /// The result of `find_table_loads`, and the topics of `load_first`, which have no stages. By the cluster's names.
  std::map<std::string, std::vector<std::string>> table_loads;
  /// The sources' regular expressions.
  std::vector<std::string> patterns;
  /// The topics that matched a pattern when the plan was made, with their numbers of partitions.
  std::map<std::string, std::int32_t, std::less<>> matched_topics;
  /// The commits mentioned internal topics of an earlier version of the program, or couldn't be read.
  bool may_have_abandoned_topics = false;
  /// Of the users' topics that the sinks write, and whose records expire by their own timestamps.
  std::map<std::string, std::int64_t> output_retentions_ms;
  /// By sub-topology: its repartition topics are written with this partitioner, which has placed its stores' rows.
  std::map<std::size_t, client::partitioner> kept_partitioners;

  [[nodiscard]] const topology_parts& parts() const { return of->parts(); }
  [[nodiscard]] std::string topic_in_cluster(std::string_view topic) const;
  /// The partitioner of the repartition topics that a sub-topology reads. `usual` is the application's.
  [[nodiscard]] client::partitioner partitioner_of(std::size_t subtopology, client::partitioner usual) const;
  /// The input for a topic of the cluster, by name or by pattern; `partitions` is 0 if the topic is newer than the
  /// plan. None if no task reads it, or if two patterns match it, which `plan_application` refuses.
  [[nodiscard]] std::optional<task_input> input_of(std::string_view topic) const;
  /// The topic that a store is restored from; empty if there is none.
  [[nodiscard]] std::string changelog_of(const store_spec& store) const;
  /// A task's own stores, without the global ones that it reads.
  [[nodiscard]] std::vector<const store_spec*> stores_of(task_id task) const;
  /// Whether the topology has the task, and a store of it has a changelog.
  [[nodiscard]] bool has_changelogs(task_id task) const;
};

/// The topics of others that a topology reads by name.
[[nodiscard]] std::vector<std::string> source_topics(const topology_parts& parts);

/// Works out the tasks and the internal topics. `partitions` says how many the source topics have; a source with a
/// pattern reads those of them that it matches. A sub-topology without any topic has no tasks.
/// A repartition topic in `existing` keeps its number, unless the program or a join needs another. With
/// watermarks, a new one takes the number of its readers' changelogs in `existing`.
/// Errors: `errc::unknown_topic_or_partition` for topics that are missing, and for a pattern without a match if the
/// size of an internal topic depends on it; `errc::invalid_partitions` where streams that meet have different numbers;
/// `errc::invalid_argument` if two patterns match one topic, if a key could miss its rows in a processor's store, or if
/// a step's results would depend on timing.
[[nodiscard]] result<application_plan> plan_application(std::shared_ptr<const topology> of, std::string application_id,
                                                        const std::map<std::string, std::int32_t>& partitions,
                                                        const std::map<std::string, std::int32_t>& existing = {});

}  // namespace moldau::streams
