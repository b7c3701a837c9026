#include "server/coord/streams/streams_topology.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "core/base/topic_name.hpp"
#include "core/wire/coordinator/streams_group_topology_value.hpp"
#include "server/coord/streams/streams_tasks.hpp"

namespace moldau::coord {
namespace {

using stored_topology = wire::coordinator::streams_group_topology_value;

std::size_t count_topology_entries(const stored_topology& value) {
  std::size_t out = 0;
  for (const auto& part : value.subtopologies) {
    out += 1 + part.source_topics.size() + part.repartition_sink_topics.size();
    for (const auto* topics : {&part.repartition_source_topics, &part.state_changelog_topics}) {
      for (const auto& topic : *topics) out += 1 + topic.topic_configs.size();
    }
    for (const auto& group : part.copartition_groups) {
      out += 1 + group.source_topics.size() + group.repartition_source_topics.size();
    }
  }
  return out;
}

result<void> check_topology_topic(std::string_view name) {
  const auto mistake = base::topic_name_mistake(name);
  if (!mistake) return {};
  return fail(errc::streams_invalid_topology, fmt::format("The topology has an invalid topic name: {:.400}", *mistake));
}

result<name_set> parse_topology_names(const std::vector<std::string_view>& names) {
  name_set out;
  for (const std::string_view name : names) {
    MOLDAU_TRY(check_topology_topic(name));
    out.emplace(name);
  }
  return out;
}

result<internal_topics> parse_internal_topics(const std::vector<stored_topology::topic_info>& topics) {
  internal_topics out;
  for (const auto& topic : topics) {
    MOLDAU_TRY(check_topology_topic(topic.name));
    if (topic.partitions < 0) {
      return fail(errc::streams_invalid_topology,
                  fmt::format("Topic {} can't have {} partitions.", topic.name, topic.partitions));
    }
    internal_topic parsed{.partitions = topic.partitions, .replication_factor = topic.replication_factor};
    for (const auto& config : topic.topic_configs) parsed.configs[std::string(config.key)] = config.value;
    out[std::string(topic.name)] = std::move(parsed);
  }
  return out;
}

result<name_set> parse_copartition_group(const stored_topology::subtopology& part,
                                         const stored_topology::copartition_group& group) {
  const auto refuse = [&](std::int16_t index) {
    return fail(errc::streams_invalid_topology,
                fmt::format("A copartition group of subtopology {} names input {}, which doesn't exist.",
                            part.subtopology_id, index));
  };
  name_set out;
  for (const std::int16_t index : group.source_topics) {
    if (index < 0 || std::cmp_greater_equal(index, part.source_topics.size())) return refuse(index);
    out.emplace(part.source_topics[static_cast<std::size_t>(index)]);
  }
  for (const std::int16_t index : group.repartition_source_topics) {
    if (index < 0 || std::cmp_greater_equal(index, part.repartition_source_topics.size())) return refuse(index);
    out.emplace(part.repartition_source_topics[static_cast<std::size_t>(index)].name);
  }
  return out;
}

result<streams_subtopology> parse_subtopology(const stored_topology::subtopology& part) {
  if (part.subtopology_id.size() > subtopology_id_bytes_max) {
    return fail(errc::streams_invalid_topology,
                fmt::format("A subtopology's id is longer than {} bytes.", subtopology_id_bytes_max));
  }
  if (!part.source_topic_regex.empty()) {
    return fail(errc::invalid_request,
                "Streams groups can't subscribe to a pattern. Name the topics, or use group.protocol=classic.");
  }
  if (part.source_topics.empty() && part.repartition_source_topics.empty()) {
    return fail(errc::streams_invalid_topology, fmt::format("Subtopology {} reads no topic.", part.subtopology_id));
  }
  streams_subtopology out;
  MOLDAU_TRY_ASSIGN(out.sources, parse_topology_names(part.source_topics));
  MOLDAU_TRY_ASSIGN(out.repartition_sinks, parse_topology_names(part.repartition_sink_topics));
  MOLDAU_TRY_ASSIGN(out.repartition_sources, parse_internal_topics(part.repartition_source_topics));
  MOLDAU_TRY_ASSIGN(out.changelogs, parse_internal_topics(part.state_changelog_topics));
  for (const auto& [name, changelog] : out.changelogs) {
    if (changelog.partitions == 0) continue;
    return fail(errc::streams_invalid_topology,
                fmt::format("Changelog {} asks for {} partitions, but the broker chooses that number.", name,
                            changelog.partitions));
  }
  for (const auto& group : part.copartition_groups) {
    MOLDAU_TRY_ASSIGN(name_set names, parse_copartition_group(part, group));
    out.copartition_groups.insert(std::move(names));
  }
  return out;
}

}  // namespace

name_set streams_subtopology::inputs() const {
  name_set out = sources;
  for (const auto& [name, topic] : repartition_sources) out.insert(name);
  return out;
}

result<streams_topology> streams_topology::parse(const stored_topology& value) {
  if (const std::size_t entries = count_topology_entries(value); entries > topology_entries_max) {
    return fail(errc::streams_invalid_topology,
                fmt::format("The topology has {} subtopologies, topics and topic settings; the limit is {}.", entries,
                            topology_entries_max));
  }
  streams_topology out{.epoch = value.epoch, .subtopologies = {}};
  for (const auto& part : value.subtopologies) {
    MOLDAU_TRY_ASSIGN(streams_subtopology parsed, parse_subtopology(part));
    if (!out.subtopologies.emplace(part.subtopology_id, std::move(parsed)).second) {
      return fail(errc::streams_invalid_topology, fmt::format("Subtopology {} appears twice.", part.subtopology_id));
    }
  }
  return out;
}

name_set streams_topology::required_topics() const {
  name_set out;
  for (const auto& [id, part] : subtopologies) {
    out.merge(part.inputs());
    for (const auto& [name, changelog] : part.changelogs) out.insert(name);
  }
  return out;
}

}  // namespace moldau::coord
