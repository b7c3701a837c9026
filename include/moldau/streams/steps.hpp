#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/export.hpp"
#include "moldau/streams/processor.hpp"
#include "moldau/streams/topology.hpp"
#include "moldau/streams/values.hpp"

/// The steps behind the typed classes: functions that add nodes to a topology and know no user's type.
namespace moldau::streams {

/// Where a typed stream or table stands.
struct flow_position {
  std::shared_ptr<topology> in;
  /// The node whose records it is.
  std::string node;
  /// Records of one key may lie in several partitions: the next step that needs them together puts a topic in between.
  bool key_changed = false;
  serde_ptr key = {};
  serde_ptr value = {};
};

/// The store behind a step, and the names of both. All may be left out.
///
///     .count({.name = "counts"})
struct store_options {
  /// Of the store, and so of its changelog: `<application_id>-<name>-changelog`. Give one to whatever has to survive a
  /// change of the program, for the default has a number that counts the steps before it.
  std::string name = {};
  /// Of the node in `describe()`.
  std::string step = {};
  /// In memory a store is restored from its changelog at every start. Default: false.
  bool in_memory = false;
  /// Default: true.
  bool logged = true;
  /// How long windows and sessions are kept, in ms. Default: as long as they can change.
  std::optional<std::int64_t> retention_ms = {};
  /// Settings of the changelog topic, by Kafka's names.
  std::map<std::string, std::string> topic_settings = {};
  /// Makes a table without windows versioned: it keeps each row's versions for this long, in ms of the records' time.
  /// Default: only the last update of each row is kept.
  std::optional<std::int64_t> history_ms = {};

  /// Gives `spec` what these options say.
  MOLDAU_API void apply_to(store_spec& spec) const;
};

/// An aggregation by functions whose types only they know.
struct aggregation {
  serde_ptr key;
  /// Of the aggregate.
  serde_ptr value;
  /// Puts the first aggregate into the room. None: the room stays empty, and `add` begins with its record.
  std::function<void(any_value& aggregate)> begin = {};
  std::function<void(any_value& aggregate, const untyped_record& in)> add;
  /// Of grouped tables: takes back the record's `old_value`.
  std::function<void(any_value& aggregate, const untyped_record& in)> subtract = {};
};

/// Reads the rows of a table from another node.
class MOLDAU_API row_reader {
 public:
  virtual ~row_reader() = default;
  /// False if there is no such row.
  virtual bool get(const void* key, any_value& into, std::int64_t& timestamp_ms) = 0;
  /// The row that a versioned table had at `time_ms`. Other tables have only the present row.
  virtual bool get_as_of(const void* key, std::int64_t /*time_ms*/, any_value& into, std::int64_t& timestamp_ms) {
    return get(key, into, timestamp_ms);
  }
};

/// What other steps may ask of a table.
class MOLDAU_API table_rows {
 public:
  virtual ~table_rows() = default;
  /// From now on updates come with their old rows. Unless `at_any_cost`, only if that needs no further store; says
  /// whether they do.
  virtual bool send_old_values(bool at_any_cost) = 0;
  /// The stores that a node has to be connected with to read the rows; makes one if there is none.
  virtual std::vector<std::string> stores() = 0;
  [[nodiscard]] virtual std::unique_ptr<row_reader> read_from(context& node) const = 0;
  [[nodiscard]] virtual std::unique_ptr<any_value> make_value() const = 0;
  /// Of a versioned table. Call it only while the topology is being built.
  [[nodiscard]] virtual std::optional<std::int64_t> history_ms() const { return std::nullopt; }
};

/// A table in the topology.
struct table_position {
  flow_position at;
  std::shared_ptr<table_rows> rows;
};

/// The partition that Java's producer chooses for a key.
[[nodiscard]] MOLDAU_API partition_id partition_of_key(bytes_view key, std::int32_t partitions);

/// `name`, or the next with `prefix`. Both use up a number, as in Kafka.
[[nodiscard]] MOLDAU_API std::string name_step(topology& in, std::string_view prefix, std::string name);
/// Reads topics as a stream. The same topics read twice are one node; `type` tells whether the types are the same too.
[[nodiscard]] MOLDAU_API flow_position read_stream(const std::shared_ptr<topology>& in, source_spec source,
                                                   std::string name, const void* type);
/// Adds a node after `from` and returns where the stream goes on.
[[nodiscard]] MOLDAU_API flow_position add_step(const flow_position& from, std::string_view prefix, std::string name,
                                                processor_supplier make,
                                                std::vector<std::string> stores = std::vector<std::string>());
/// The default timestamp of a record that a node forwards in a punctuation: `now_ms`. But the wall clock must not close
/// windows of event time, so before those it is the stream's time.
[[nodiscard]] MOLDAU_API std::int64_t punctuation_timestamp_ms(context& node, time_kind clock, std::int64_t now_ms);
/// The stream with these serdes. A key serde of another type counts as a change of the key, whose bytes choose the
/// partition.
[[nodiscard]] MOLDAU_API flow_position name_serdes(const flow_position& from, serde_ptr key, serde_ptr value);
/// Sends the records through a topic `<name>-repartition`, so that those of one key meet in one partition.
[[nodiscard]] MOLDAU_API flow_position repartition(const flow_position& from, const std::string& name,
                                                   std::optional<std::int32_t> partitions = std::nullopt);
/// The same if a step before has changed the key.
[[nodiscard]] MOLDAU_API flow_position gather_keys(const flow_position& from, const std::string& name);

/// Aggregates a grouped stream. `kind` is the node's in Kafka's names: "KSTREAM-AGGREGATE" or "KSTREAM-REDUCE".
[[nodiscard]] MOLDAU_API table_position aggregate_stream(const flow_position& from, std::string_view kind,
                                                         aggregation how, const store_options& options);
/// Aggregates a table that `group_table` regrouped.
[[nodiscard]] MOLDAU_API table_position aggregate_table(const flow_position& from, std::string_view kind,
                                                        aggregation how, const store_options& options);

/// A table that a topic's records update.
[[nodiscard]] MOLDAU_API table_position read_table(const std::shared_ptr<topology>& in, source_spec source,
                                                   const store_options& options);
/// The same that all instances hold in full.
[[nodiscard]] MOLDAU_API table_position read_global_table(const std::shared_ptr<topology>& in, source_spec source,
                                                          const store_options& options);
/// A table that a stream's records update.
[[nodiscard]] MOLDAU_API table_position stream_to_table(const flow_position& from, const store_options& options);

/// What a step of a table makes of a row: null for none. `room` may hold the result.
using row_function = std::function<const void*(const void* key, const void* value, any_value& room)>;
/// Filters or changes rows. `value` is the serde of the results.
[[nodiscard]] MOLDAU_API table_position change_rows(const table_position& from, std::string_view kind,
                                                    row_function what,
                                                    std::function<std::unique_ptr<any_value>()> make_room,
                                                    serde_ptr value, const store_options& options);
/// The table's updates as a stream.
[[nodiscard]] MOLDAU_API flow_position table_to_stream(const table_position& from, std::string name);

}  // namespace moldau::streams
