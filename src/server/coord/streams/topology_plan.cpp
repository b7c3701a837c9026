#include "server/coord/streams/topology_plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "server/coord/streams/streams_tasks.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord {
namespace {

/// "a, b, c and 4 more".
std::string first_topics_of(const name_set& names) {
  constexpr std::size_t shown_max = 3;
  std::string out;
  std::size_t shown = 0;
  for (const std::string& name : names) {
    if (shown == shown_max) return fmt::format("{} and {} more", out, names.size() - shown);
    out += shown++ == 0 ? name : ", " + name;
  }
  return out;
}

class topology_planner {
 public:
  topology_planner(const streams_topology& topology, const metadata::image& image)
      : topology_(topology), image_(image) {}

  result<topology_plan> plan() {
    if (const name_set missing = size_sources(); !missing.empty()) {
      return topology_plan{.obstacle =
                               streams_status{streams_status::kind::missing_source_topics,
                                              fmt::format("Source topics {} are missing.", first_topics_of(missing))}};
    }
    MOLDAU_TRY(size_repartition_topics());
    keep_existing_repartition_topics();
    for (const auto& [id, part] : topology_.subtopologies) {
      for (const name_set& group : part.copartition_groups) copartition(group);
    }
    MOLDAU_TRY(count_tasks());
    find_missing_topics();
    if (!mismatch_.empty()) {
      return topology_plan{.obstacle = streams_status{streams_status::kind::incorrectly_partitioned_topics, mismatch_}};
    }
    return std::move(out_);
  }

 private:
  [[nodiscard]] std::optional<std::int32_t> existing_size(std::string_view name) const {
    const metadata::topic* topic = image_.find_topic(name);
    if (topic == nullptr) return std::nullopt;
    return static_cast<std::int32_t>(topic->partitions.size());
  }

  /// Of the inputs whose size is known so far.
  [[nodiscard]] std::int32_t largest_input(const streams_subtopology& part) const {
    std::int32_t out = 0;
    for (const std::string& name : part.inputs()) {
      if (const auto known = out_.partitions.find(name); known != out_.partitions.end()) {
        out = std::max(out, known->second);
      }
    }
    return out;
  }

  void pin(const std::string& name, std::int32_t size) {
    out_.partitions[name] = size;
    pinned_.insert(name);
  }

  /// Returns the missing ones.
  name_set size_sources() {
    name_set missing;
    for (const auto& [id, part] : topology_.subtopologies) {
      for (const std::string& name : part.sources) {
        if (const auto size = existing_size(name)) {
          pin(name, *size);
        } else {
          missing.insert(name);
        }
      }
      for (const auto& [name, topic] : part.repartition_sources) {
        if (topic.partitions != 0) pin(name, topic.partitions);
      }
    }
    return missing;
  }

  /// The first writer with an input of known size decides. Writers take turns by id, so that Kafka expects the same
  /// sizes if it takes the group over.
  result<void> size_repartition_topics() {
    std::vector<const streams_subtopology*> parts;
    std::map<std::string_view, std::vector<std::size_t>> readers;
    std::set<std::size_t> ready;
    for (const auto& [id, part] : topology_.subtopologies) {
      for (const auto& [name, topic] : part.repartition_sources) readers[name].push_back(parts.size());
      if (largest_input(part) > 0) ready.insert(parts.size());
      parts.push_back(&part);
    }
    std::vector<bool> is_done(parts.size());
    for (std::size_t turn = 0; !ready.empty();) {
      const auto next = ready.lower_bound(turn);
      turn = ready.extract(next == ready.end() ? ready.begin() : next).value();
      is_done[turn] = true;
      const std::int32_t size = largest_input(*parts[turn]);
      for (const std::string& sink : parts[turn]->repartition_sinks) {
        if (!out_.partitions.emplace(sink, size).second || !readers.contains(sink)) continue;
        for (const std::size_t reader : readers.at(sink)) {
          if (!is_done[reader]) ready.insert(reader);
        }
      }
    }
    for (const auto& [name, of_topic] : readers) {
      if (out_.partitions.contains(name)) continue;
      return fail(errc::streams_invalid_topology,
                  fmt::format("Repartition topic {} has no size: no data from a source topic reaches it.", name));
    }
    return {};
  }

  /// Any size is correct for a repartition topic, unless the application or a join asks for another.
  void keep_existing_repartition_topics() {
    for (const auto& [id, part] : topology_.subtopologies) {
      for (const auto& [name, topic] : part.repartition_sources) {
        if (const auto size = existing_size(name); size && !pinned_.contains(name)) pin(name, *size);
      }
    }
  }

  void copartition(const name_set& group) {
    const auto model = std::ranges::find_if(group, [&](const std::string& name) { return pinned_.contains(name); });
    std::int32_t size = 0;
    for (const std::string& name : group) size = std::max(size, out_.partitions.at(name));
    if (model != group.end()) size = out_.partitions.at(*model);
    for (const std::string& name : group) {
      if (model != group.end() && pinned_.contains(name) && out_.partitions.at(name) != size) {
        mismatch_ = fmt::format("Topics {} and {} are joined, but have {} and {} partitions.", *model, name, size,
                                out_.partitions.at(name));
        return;
      }
      pin(name, size);
    }
  }

  result<void> count_tasks() {
    std::int64_t total = 0;
    for (const auto& [id, part] : topology_.subtopologies) total += out_.tasks[id] = largest_input(part);
    if (total <= topology_tasks_max) return {};
    return fail(errc::streams_invalid_topology,
                fmt::format("The topology has {} tasks; the limit is {}.", total, topology_tasks_max));
  }

  void require(const std::string& name, internal_topic wanted, std::int32_t size) {
    out_.partitions.emplace(name, size);
    const auto existing = existing_size(name);
    if (!existing) {
      wanted.partitions = size;
      out_.topics_to_create.emplace(name, std::move(wanted));
    } else if (*existing != size && mismatch_.empty()) {
      mismatch_ = fmt::format("Internal topic {} has {} partitions, but the topology needs {}.", name, *existing, size);
    }
  }

  void find_missing_topics() {
    for (const auto& [id, part] : topology_.subtopologies) {
      for (const auto& [name, topic] : part.repartition_sources) require(name, topic, out_.partitions.at(name));
      for (const auto& [name, topic] : part.changelogs) {
        // A table's source may serve as its changelog.
        if (!part.sources.contains(name)) require(name, topic, out_.tasks.at(id));
      }
    }
    name_set missing;
    for (const auto& [name, topic] : out_.topics_to_create) missing.insert(name);
    if (missing.empty()) return;
    out_.obstacle = {streams_status::kind::missing_internal_topics,
                     fmt::format("Internal topics {} don't exist yet.", first_topics_of(missing))};
  }

  const streams_topology& topology_;
  const metadata::image& image_;
  topology_plan out_;
  /// Topics whose size copartitioning can't change.
  name_set pinned_;
  std::string mismatch_;
};

}  // namespace

result<topology_plan> plan_topology(const streams_topology& topology, const metadata::image& image) {
  return topology_planner(topology, image).plan();
}

}  // namespace moldau::coord
