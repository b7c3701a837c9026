#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/core/export.hpp"
#include "moldau/streams/cogroup.hpp"
#include "moldau/streams/grouped.hpp"
#include "moldau/streams/joins.hpp"
#include "moldau/streams/record_processor.hpp"
#include "moldau/streams/stream.hpp"
#include "moldau/streams/suppress.hpp"
#include "moldau/streams/table.hpp"
#include "moldau/streams/topology.hpp"
#include "moldau/streams/windows.hpp"

namespace moldau::streams {

/// How a topic is read. All may be left out.
struct source_options {
  /// The event's time, in ms since 1970; below 0 the record is dropped. Default: the record's timestamp.
  std::function<std::int64_t(const record_view& record, std::int64_t partition_time_ms)> timestamp_of = {};
  /// Where to begin without a committed offset. Default: `application_options::offset_reset`.
  std::optional<client::offset_reset> offset_reset = {};
  /// Of the node in `describe()`.
  std::string step = {};
};

/// The settings of a program. All may be left out.
struct builder_options {
  /// 2027 is accepted, and changes nothing.
  int edition = 0;
  /// Every step that depends on order sees its records in the order of their time, so a backlog gives the results of
  /// live traffic. With false, each task goes by the highest timestamp that it has read, as in Kafka Streams: no step
  /// waits, no table is loaded first unless `load_first` names it, and joined topics need the same partitions and
  /// partitioner. Default: true.
  bool watermarks = true;
  /// It is a read error if `timestamp_of` returns a time more than an hour ahead of the machine's clock. Default: true.
  bool refuse_future_times = true;
};

/// For the constructor of `builder`. An unknown edition is a mistake of the topology.
MOLDAU_API void apply_options(topology& in, const builder_options& options);

/// Begins the description of what an application does: Kafka's StreamsBuilder.
///
///     namespace ms = moldau::streams;
///     ms::builder flow;
///     flow.stream<std::string, std::string>("lines")
///         .flat_map_values(split_words)
///         .group_by([](const std::string& word) { return word; })
///         .count()
///         .to_stream()
///         .to("counts");
///
/// Mistakes, such as a topic that is read twice, are told by `application::start`. One thread at a time.
class builder {
 public:
  builder() : in_(std::make_shared<topology>()) {}
  explicit builder(const builder_options& options) : builder() { apply_options(*in_, options); }

  /// Reads a topic, or several as one stream.
  template <typename K, typename V>
  [[nodiscard]] streams::stream<K, V> stream(std::string topic, source_options options = {}) {
    return stream<K, V>(std::vector<std::string>{std::move(topic)}, std::move(options));
  }
  template <typename K, typename V>
  [[nodiscard]] streams::stream<K, V> stream(std::vector<std::string> topics, source_options options = {}) {
    static_assert(has_serde<K>, "stream: the key needs a moldau::serde of its type");
    static_assert(has_serde<V>, "stream: the value needs a moldau::serde of its type");
    return stream<K, V>(std::move(topics), serde<K>{}, serde<V>{}, std::move(options));
  }
  /// The same with other serdes than the types' own. Stores, repartition topics and `to` use them too, until a step
  /// changes the key or the value.
  template <typename K, typename V, serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] streams::stream<K, V> stream(std::string topic, KeySerde keys, ValueSerde values,
                                             source_options options = {}) {
    return stream<K, V>(std::vector<std::string>{std::move(topic)}, std::move(keys), std::move(values),
                        std::move(options));
  }
  template <typename K, typename V, serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] streams::stream<K, V> stream(std::vector<std::string> topics, KeySerde keys, ValueSerde values,
                                             source_options options = {}) {
    static constexpr char type = 0;
    return streams::stream<K, V>(read_stream(
        in_, source<K, V>(std::move(topics), std::move(keys), std::move(values), options), options.step, &type));
  }

  /// Reads every topic whose whole name matches a regular expression (Java's), also topics that are created later.
  template <typename K, typename V>
  [[nodiscard]] streams::stream<K, V> stream_matching(std::string pattern, source_options options = {}) {
    static_assert(has_serde<K> && has_serde<V>, "stream_matching: key and value need a moldau::serde of their types");
    return stream_matching<K, V>(std::move(pattern), serde<K>{}, serde<V>{}, std::move(options));
  }
  template <typename K, typename V, serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] streams::stream<K, V> stream_matching(std::string pattern, KeySerde keys, ValueSerde values,
                                                      source_options options = {}) {
    static constexpr char type = 0;
    source_spec spec = source<K, V>({}, std::move(keys), std::move(values), options);
    spec.pattern = std::move(pattern);
    return streams::stream<K, V>(read_stream(in_, std::move(spec), options.step, &type));
  }

  /// Reads a topic as a table: each record replaces its key's row.
  template <typename K, typename V>
  [[nodiscard]] streams::table<K, V> table(std::string topic, store_options options = {}, source_options from = {}) {
    static_assert(has_serde<K> && has_serde<V>, "table: key and value need a moldau::serde of their types");
    return table<K, V>(std::move(topic), serde<K>{}, serde<V>{}, std::move(options), std::move(from));
  }
  /// The same with other serdes, for the topic and the table's store.
  template <typename K, typename V, serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] streams::table<K, V> table(std::string topic, KeySerde keys, ValueSerde values,
                                           store_options options = {}, source_options from = {}) {
    return streams::table<K, V>(
        read_table(in_, source<K, V>({std::move(topic)}, std::move(keys), std::move(values), from), options));
  }
  /// A table that every instance holds in full.
  template <typename K, typename V>
  [[nodiscard]] streams::global_table<K, V> global_table(std::string topic, store_options options = {}) {
    static_assert(has_serde<K> && has_serde<V>, "global_table: key and value need a moldau::serde of their types");
    return global_table<K, V>(std::move(topic), serde<K>{}, serde<V>{}, std::move(options));
  }
  template <typename K, typename V, serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] streams::global_table<K, V> global_table(std::string topic, KeySerde keys, ValueSerde values,
                                                         store_options options = {}) {
    return streams::global_table<K, V>(
        read_global_table(in_, source<K, V>({std::move(topic)}, std::move(keys), std::move(values), {}), options));
  }

  /// A store for processors of one's own.
  void add_store(store_spec what) { in_->add_store(std::move(what)); }

  /// As `topology::use_watermarks`.
  void use_watermarks(std::optional<std::chrono::milliseconds> idle = {}) { in_->use_watermarks(idle); }
  /// As `topology::close_windows_by_wall_clock`.
  void close_windows_by_wall_clock(std::chrono::milliseconds delay) { in_->close_windows_by_wall_clock(delay); }
  /// As `topology::send_late_records_to`.
  void send_late_records_to(std::string topic) { in_->send_late_records_to(std::move(topic)); }

  /// As `topology::optimize`; the last call before the start.
  void optimize() { in_->optimize(); }

  /// The text that Kafka's `Topology.describe()` gives.
  [[nodiscard]] std::string describe() const { return in_->describe(); }
  /// The topology as a Mermaid flowchart.
  [[nodiscard]] std::string mermaid() const { return in_->mermaid(); }
  /// The graph below, for nodes of one's own.
  [[nodiscard]] const std::shared_ptr<topology>& graph() const& { return in_; }
  [[nodiscard]] std::shared_ptr<topology> graph() const&& { return in_; }

 private:
  template <typename K, typename V, typename KeySerde, typename ValueSerde>
  static source_spec source(std::vector<std::string> topics, KeySerde keys, ValueSerde values,
                            const source_options& options) {
    return {.topics = std::move(topics),
            .key = make_serde<K>(std::move(keys)),
            .value = make_serde<V>(std::move(values)),
            .timestamp_of = options.timestamp_of,
            .offset_reset = options.offset_reset};
  }

  std::shared_ptr<topology> in_;
};

}  // namespace moldau::streams
