#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/record.hpp"
#include "moldau/core/result.hpp"
#include "moldau/streams/processor.hpp"
#include "moldau/streams/stores.hpp"
#include "moldau/streams/values.hpp"

namespace moldau::streams {

/// What a table's update is on the way to another topic: Kafka's `Change`, with the old row beside the new one.
enum class value_form : std::uint8_t { plain, change };

/// Reads topics.
struct source_spec {
  std::vector<std::string> topics;
  serde_ptr key;
  serde_ptr value;
  value_form form = value_form::plain;
  /// The event's time, in ms since 1970; below 0 the record is dropped. `partition_time_ms` is the highest so far.
  /// Default: the record's own timestamp.
  std::function<std::int64_t(const record_view& record, std::int64_t partition_time_ms)> timestamp_of = {};
  /// Where to begin without a committed offset. Default: the application's `offset_reset`.
  std::optional<client::offset_reset> offset_reset = {};
  /// Instead of `topics`: a regular expression (Java's) that must match a topic's whole name. It never matches
  /// the application's internal topics, or those whose names begin with `__`.
  std::string pattern = {};
};

/// Writes to a topic.
struct sink_spec {
  std::string topic;
  serde_ptr key;
  serde_ptr value;
  value_form form = value_form::plain;
  /// Default: by the key, as Java's producer does.
  std::function<partition_id(const untyped_record& record, std::int32_t partitions)> partition_of = {};
  /// Instead of `topic`: chooses each record's topic by its name in the cluster. The topic must exist.
  std::function<std::string(const untyped_record& record, const record_origin& origin)> topic_of = {};
  /// With `topic_of`, which excludes `partition_of`: appends the bytes that choose the partition. Default: the key's.
  std::function<result<void>(const untyped_record& record, std::vector<std::byte>& out)> partition_key_of = {};
};

/// A topic between two parts of the topology. Its name in the cluster is `<application_id>-<name>`.
struct internal_topic {
  std::string name;
  /// Default: the most partitions of the topics that it is filled from.
  std::optional<std::int32_t> partitions = {};
  /// Instead: a node, whose tasks read this topic too. It gets as many partitions as the topics that the node's records
  /// come from.
  std::string partitioned_like = {};
};

/// For `topology::use_watermarks`.
inline constexpr std::chrono::seconds default_idle_time{10};

struct topology_parts;

/// The graph of nodes that an application runs: Kafka's Topology. `builder` makes one from typed steps; nodes of one's
/// own are added here.
///
/// Names are unique, and a node is added after its parents. Mistakes are kept, and `check` tells them all, so that a
/// chain of calls needs no check at each step. One thread at a time; an application copies what it needs.
class topology {
 public:
  MOLDAU_API topology();
  topology(const topology&) = delete;
  topology& operator=(const topology&) = delete;
  MOLDAU_API ~topology();

  MOLDAU_API void add_source(std::string name, source_spec what);
  MOLDAU_API void add_processor(std::string name, processor_supplier make, std::vector<std::string> parents,
                                std::vector<std::string> stores = {});
  MOLDAU_API void add_sink(std::string name, sink_spec what, std::vector<std::string> parents);
  MOLDAU_API void add_store(store_spec what);
  MOLDAU_API void connect(std::string_view node, std::string_view store);
  MOLDAU_API void add_internal_topic(internal_topic what);
  /// Topics of these sources need the same number of partitions, for their records meet in one task.
  MOLDAU_API void copartition(std::vector<std::string> sources);
  /// A store that every instance holds in full, filled from all partitions of the source's one topic by `fill`.
  MOLDAU_API void add_global_store(store_spec what, std::string source_name, source_spec source, std::string fill_name,
                                   processor_supplier fill);

  /// Saves topics, once all nodes are there: tables of topics need no changelog of their own, and steps that regroup
  /// one stream by the same new key share one topic. An application with state must not change between the two.
  /// `topology.optimization=all`
  MOLDAU_API void optimize();

  /// Sets how long a step that depends on order waits for a quiet partition: until it has been read to its end, and has
  /// had no record for `idle`. Use it if producers may be that late, or if you replay old data with pauses.
  ///
  /// Without `idle`, a fresh record waits for a fraction of a second, and a delayed or old one for
  /// `default_idle_time` at most.
  MOLDAU_API void use_watermarks(std::optional<std::chrono::milliseconds> idle = {});
  /// While all inputs of an operator are quiet, its windows close as if a record had come that is `delay` older than
  /// the wall clock. It needs watermarks.
  MOLDAU_API void close_windows_by_wall_clock(std::chrono::milliseconds delay);
  /// Records that a window has dropped as late go to this topic, as their task has read them. It isn't created.
  MOLDAU_API void send_late_records_to(std::string topic);

  /// The next name that Kafka Streams would give: the prefix and a number of ten digits.
  [[nodiscard]] MOLDAU_API std::string next_name(std::string_view prefix);
  MOLDAU_API void add_mistake(std::string what);

  /// Errors: `errc::invalid_argument` with every mistake, a line each.
  [[nodiscard]] MOLDAU_API result<void> check() const;
  /// The text that Kafka's `Topology.describe()` gives.
  [[nodiscard]] MOLDAU_API std::string describe() const;
  /// The topology as a Mermaid flowchart: a box for each sub-topology, with topics and stores around them.
  [[nodiscard]] MOLDAU_API std::string mermaid() const;

  /// For the library's own use: `src/streams/topology/topology_parts.hpp`.
  [[nodiscard]] topology_parts& parts() { return *parts_; }
  [[nodiscard]] const topology_parts& parts() const { return *parts_; }

 private:
  std::unique_ptr<topology_parts> parts_;
};

}  // namespace moldau::streams
