#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "moldau/core/export.hpp"
#include "moldau/core/serde.hpp"
#include "moldau/streams/builder.hpp"
#include "moldau/streams/errors.hpp"

namespace moldau::streams_testing {

/// The settings of a `topology_driver`.
struct topology_driver_options {
  /// Internal topics begin with it: `<application_id>-<store>-changelog`.
  std::string application_id = "test";
  /// What the wall clock shows at the start, in ms since 1970.
  std::int64_t start_ms = 0;
  /// What becomes of a record that can't be read, processed or written. Default: the call that led to it throws.
  streams::error_handler on_error = {};
  /// Where `on_error::dead_letter` sends records.
  std::string dead_letter_topic = {};
};

/// A record of a topic, as bytes.
struct topic_record {
  std::optional<std::string> key;
  std::optional<std::string> value;
  /// Milliseconds since 1970; -1 for none.
  std::int64_t timestamp_ms = -1;
  std::vector<std::pair<std::string, std::optional<std::string>>> headers = {};

  friend bool operator==(const topic_record&, const topic_record&) = default;
};

/// The same with its types.
template <typename K, typename V>
struct typed_record {
  K key;
  V value;
  std::int64_t timestamp_ms = -1;

  friend bool operator==(const typed_record&, const typed_record&) = default;
};

/// Runs a topology without any broker, in one thread and in virtual time: Kafka's TopologyTestDriver.
///
///     ms::builder flow;
///     flow.stream<std::string, std::string>("words").group_by_key().count().to_stream().to("counts");
///     topology_driver driver(flow);
///     driver.send<std::string, std::string>("words", "moldau", "", 1'000);
///     auto counts = driver.take<std::string, std::int64_t>("counts");  // {"moldau", 1, 1'000}
///
/// Every topic has one partition. A record is processed to its end before `send` returns: topics between the parts of
/// the topology are read as they are written, and stores write their changelogs. Mistakes in the topology throw
/// `std::invalid_argument`, and whatever would stop the application throws `std::runtime_error`. Not thread safe.
class topology_driver {
 public:
  explicit topology_driver(const streams::builder& flow, topology_driver_options options = {})
      : topology_driver(flow.graph(), std::move(options)) {}
  MOLDAU_API explicit topology_driver(std::shared_ptr<streams::topology> flow, topology_driver_options options = {});
  topology_driver(const topology_driver&) = delete;
  topology_driver& operator=(const topology_driver&) = delete;
  MOLDAU_API ~topology_driver();

  /// Writes a record to a topic that the topology reads. For nulls, `K` and `V` are `std::optional`s.
  template <typename K, typename V, serde_for<K> KeySerde = serde<K>, serde_for<V> ValueSerde = serde<V>>
  void send(std::string_view topic, const K& key, const V& value, std::int64_t timestamp_ms, const KeySerde& keys = {},
            const ValueSerde& values = {}) {
    send_bytes(topic, {.key = bytes_of(key, moldau::detail::in_context<K>(keys, {.topic = topic, .is_key = true})),
                       .value = bytes_of(value, moldau::detail::in_context<V>(values, {.topic = topic})),
                       .timestamp_ms = timestamp_ms});
  }
  /// The same for a key that is a string literal. The value may be one too.
  template <std::size_t size, typename V>
  void send(std::string_view topic, const char (&key)[size], const V& value, std::int64_t timestamp_ms) {
    send<std::string, std::conditional_t<std::is_array_v<V>, std::string, V>>(topic, key, value, timestamp_ms);
  }
  MOLDAU_API void send_bytes(std::string_view topic, topic_record record);

  /// What was written to a topic since the last call, changelogs and other internal topics included.
  template <typename K, typename V, serde_for<K> KeySerde = serde<K>, serde_for<V> ValueSerde = serde<V>>
  [[nodiscard]] std::vector<typed_record<K, V>> take(std::string_view topic, const KeySerde& keys = {},
                                                     const ValueSerde& values = {}) {
    std::vector<typed_record<K, V>> out;
    for (const topic_record& each : take_bytes(topic)) {
      out.push_back({value_of<K>(each.key, keys), value_of<V>(each.value, values), each.timestamp_ms});
    }
    return out;
  }
  [[nodiscard]] MOLDAU_API std::vector<topic_record> take_bytes(std::string_view topic);
  /// Topics that have been written to, in the order of their names.
  [[nodiscard]] MOLDAU_API std::vector<std::string> topics() const;

  /// Moves the wall clock and calls the punctuations that are due.
  MOLDAU_API void advance_wall_clock(std::chrono::milliseconds by);

  /// Throws away tasks and stores, and restores the stores from their changelogs, as another instance does that takes
  /// over. What processors remember outside of stores is lost. Closed windows stay closed.
  MOLDAU_API void restart();

  /// What a store holds, in its own order. Windows have the keys that they have in a topic: `ms::windowed<K>`.
  template <typename K, typename V, serde_for<K> KeySerde = serde<K>, serde_for<V> ValueSerde = serde<V>>
  [[nodiscard]] std::vector<typed_record<K, V>> rows(std::string_view store, const KeySerde& keys = {},
                                                     const ValueSerde& values = {}) {
    std::vector<typed_record<K, V>> out;
    for (const topic_record& each : rows_bytes(store)) {
      out.push_back({value_of<K>(each.key, keys), value_of<V>(each.value, values), each.timestamp_ms});
    }
    return out;
  }
  [[nodiscard]] MOLDAU_API std::vector<topic_record> rows_bytes(std::string_view store);
  /// Throws `std::invalid_argument` if there is none of that name.
  [[nodiscard]] MOLDAU_API streams::state_store& store(std::string_view name);

 private:
  template <typename T, typename S>
  static std::optional<std::string> bytes_of(const T& value, const S& with) {
    std::vector<std::byte> room;
    const auto bytes = serialize(value, room, with);
    if (!bytes) throw std::invalid_argument(bytes.error().message);
    return *bytes ? std::optional(std::string(as_text(**bytes))) : std::nullopt;
  }
  template <typename T, typename S>
  static T value_of(const std::optional<std::string>& bytes, const S& with) {
    auto value = deserialize<T>(bytes ? std::optional(as_bytes(*bytes)) : std::nullopt, with);
    if (!value) throw std::runtime_error("a record can't be read: " + value.error().message);
    return *std::move(value);
  }

  class impl;
  std::unique_ptr<impl> impl_;
};

}  // namespace moldau::streams_testing
