#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/streams/topology.hpp"
#include "streams/topology/interpreter_hooks.hpp"
#include "streams/topology/topic_pattern.hpp"
#include "streams/topology/value_kinds.hpp"

namespace moldau::streams {

enum class node_kind : std::uint8_t { source, processor, sink };

/// The updates that an aggregation forwards.
struct aggregate_results {
  std::string store;
  serde_ptr key;
  serde_ptr value;
};

/// An aggregation in windows, as later steps need to know it.
struct window_origin {
  std::string store;
  /// The names of its `operator_time`s.
  std::vector<std::string> clocks;
  /// The serdes of the keys that it reads and of those that it forwards.
  serde_ptr record_key;
  serde_ptr result_key;
  /// 0 for sessions.
  std::int64_t size_ms = 0;
  /// A window has closed once the stream's time is this far past its end.
  std::int64_t wait_ms = 0;
  bool emits_on_close = false;
  /// The windows' bounds follow from the records' times, as in sessions and sliding windows.
  bool depends_on_records = false;
  /// Set it to keep late records from merging closed sessions that the store still holds.
  std::shared_ptr<bool> has_final_sessions;
};

/// An operator whose results are joined with a store's windows. The store keeps each window until they have come.
struct window_holder {
  /// The name of its `operator_time`.
  std::string clock;
  /// Of a suppression: how far its windows lag behind its time. An aggregation has `open_from_ms` for that.
  std::optional<std::int64_t> lag_ms = {};
};

/// A node's part of `plan_time_order`.
struct node_order {
  /// Of a source: its records wait until these sources have reached their time, or passed it if they are a table's.
  std::map<std::string, bool> awaited_sources = {};
  /// The store in which the node's records are sorted; empty if it has none.
  std::string waiting_store = {};
  /// Of a step that depends on order: all records but late ones reach it in the order of their time.
  bool is_in_order = false;
  bool reports_disorder = false;
  /// Of a join with a table: a row that is later than its record is no result that the program has asked for.
  bool reports_later_rows = false;
  /// Of a sorted source, and of the sinks before it: records with equal times keep the order in which they were
  /// written.
  bool keeps_written_order = false;
  /// Of a sorted source of a table's changes, and of its topic's sinks: the changes are sorted by the time of the task
  /// that wrote them. That time never goes back, so each writer's changes keep their order.
  bool sorts_by_writer_time = false;
  /// Why the step's results would depend on timing, with the remedy. An application refuses to start then.
  std::string_view refusal = {};
};

/// A node of the graph, before any task makes it.
struct node_spec {
  std::string name;
  node_kind kind = node_kind::processor;
  std::vector<std::string> parents = {};
  /// In the order in which they were added, which is that of forwarding.
  std::vector<std::string> children = {};
  /// Of processors.
  processor_supplier make = {};
  std::vector<std::string> stores = {};
  source_spec source = {};
  /// Of a typed stream's source: says which types its values have.
  const void* source_type = nullptr;
  sink_spec sink = {};
  /// Of a table that a topic of others updates: that topic, or its entry in `input_copies`.
  std::string table_topic = {};
  /// A repartition topic's filter drops records without a key if this is set and `*drops_null_keys` is true.
  std::shared_ptr<bool> drops_null_keys = {};
  /// A join that gives results for records without a key: filters before it let them pass.
  bool wants_null_keys = false;
  std::optional<window_origin> windows = {};
  /// Of a suppression: its store.
  std::string suppression_store = {};
  /// Records that lag too far behind the node's time are late.
  bool closes_windows = false;
  /// How far the timestamps of the node's results may lag behind its time.
  std::int64_t result_delay_ms = 0;
  /// The other sides of its join of streams, or of its cogroup. All of them have one watermark.
  std::vector<std::string> time_peers = {};
  /// Of a stream's join with a table: the table's node, and whether the records wait for a grace period.
  std::string joined_table = {};
  bool has_join_buffer = false;
  /// A processor of the program, which may forward any timestamp.
  bool is_user_processor = false;
  /// Such a processor, or `to_table`. It has the serdes of its input, as far as they are known.
  bool depends_on_order = false;
  serde_ptr input_key = {};
  serde_ptr input_value = {};
  /// Of the last node of a stream's aggregate: its results may depend on the order of the records.
  bool aggregates_in_order = false;
  /// The same for a sum, a minimum, a maximum or a mean, of which only the intermediate results do.
  bool is_commutative = false;
  /// Of the source of a `repartition()` that the program has called, which sorts even if that delays the records.
  bool is_explicit_repartition = false;
  node_order order = {};
  /// A table's `filter` or `map_values`, which forwards each update at once.
  bool changes_rows = false;
  bool filters_rows = false;
  /// Of a regrouped table's aggregate: set it to have the node use `group_sizes`.
  std::shared_ptr<bool> counts_group_members = {};
  /// The node of a table that joins two others by key. Its updates depend on how the inputs interleave.
  bool joins_tables = false;
  /// Of such a node: its sides have a shared source, so it sends its updates after each input record.
  bool joins_after_record = false;
  /// Of a source with `source.pattern`.
  std::optional<topic_pattern> pattern = {};
  /// Of the sink and the source of a join's repartition topic: the key serde of the other side, whose bytes choose the
  /// partition. The records keep their own serde, as do the stores and topics behind the join.
  serde_ptr partitioned_by = {};
  /// Of a node that forwards every update of an aggregate, for the record cache.
  std::optional<aggregate_results> results = {};

  /// Of a source: the serde whose bytes of a key have chosen its partition.
  [[nodiscard]] const serde_ptr& partitioning_serde() const { return partitioned_by ? partitioned_by : source.key; }
};

/// A global store and the nodes that fill it.
struct global_store_spec {
  std::string store;
  std::string source;
  std::string fill;
  bool has_inner_join = false;
};

/// Nodes that work on the same partitions: one task for each partition number.
struct subtopology {
  /// In the order in which they were added.
  std::vector<std::string> nodes;
  bool is_global = false;
};

/// The rows of a store, as far as they are known.
struct store_contents {
  serde_ptr keys = {};
  serde_ptr values = {};
  /// The rows are the state of an aggregate or a processor, and no copies of records.
  bool is_state = false;
  /// Of a processor, whose keys needn't be those of the records.
  bool has_any_keys = false;
  built_in_aggregate aggregate = built_in_aggregate::unknown;
  /// The field that it aggregates, and that field's former name. Empty if unknown.
  std::string field = {};
  std::string former_field = {};
  /// An interpreter's fingerprint of the steps between a table and its aggregate, or of a stream's grouping.
  std::string steps = {};
  /// A change of `steps` gives wrong rows, unless the program has accepted it. Otherwise it only may.
  bool depends_on_steps = false;
  bool accepts_changed_steps = false;
};

/// A serde that a program has named for the records of a node, and that takes a `serde_context`.
struct named_serde {
  std::string node;
  serde_ptr serde;
  bool is_key = false;
  bool is_source = false;
};

/// A topic of others that is read as a table.
struct table_input {
  /// A stream that joins it waits until it is loaded.
  bool may_load_first = false;
};

struct topology_parts {
  std::map<std::string, node_spec, std::less<>> nodes;
  /// Names of the nodes in the order in which they were added.
  std::vector<std::string> order;
  std::map<std::string, store_spec, std::less<>> stores;
  /// By the store's name.
  std::map<std::string, store_contents, std::less<>> contents;
  /// By the name of a window or session store that a join reads.
  std::map<std::string, std::vector<window_holder>, std::less<>> window_holders;
  /// The stores of aggregates and tables with `emit_on_close`, or before `suppress`.
  std::set<std::string> stores_with_held_results;
  /// The stores in which records wait for their batch.
  std::set<std::string> batch_stores;
  std::map<std::string, internal_topic, std::less<>> internal_topics;
  /// The repartition topics of tables that are loaded first, each with the topic that fills it: see `table_loader`.
  std::map<std::string, std::string, std::less<>> repartitioned_tables;
  /// By the topics of others that joins read through a repartition topic: that topic. See `repartition_input`.
  std::map<std::string, std::string, std::less<>> input_copies;
  /// The repartition topics of all tables of rows, and of the tables among `input_copies`.
  std::set<std::string> row_table_topics;
  /// The stores of joined tables whose replaced rows tell that a key had no row yet.
  std::set<std::string> stores_with_all_versions;
  std::vector<std::vector<std::string>> copartitioned;
  std::vector<global_store_spec> globals;
  std::vector<named_serde> named_serdes;
  std::map<std::string, table_input, std::less<>> table_topics;
  bool refuses_future_times = true;
  /// The repartition topics that gather the keys of a source of several topics, each with the first of the three
  /// numbers that its nodes have used up.
  std::map<std::string, std::int32_t> gathering_topics;
  /// The stores of windows that state no grace period. Only an application that has them already may go on.
  std::vector<std::string> stores_without_grace;
  /// Processors that have a store after a change of the key, with that store. They are right only in a single task.
  std::map<std::string, std::string> stores_after_changed_key;
  /// Set by `adopt_stored_layout`: some topics are read without their `input_copies` or `gathering_topics`.
  bool reads_inputs_directly = false;
  /// Set by the same: the stores' names in the application, by those that the operators use, where they differ.
  std::map<std::string, std::string, std::less<>> stored_names;
  bool is_optimized = false;
  std::vector<std::string> mistakes;
  /// Likely mistakes, which the application and the driver log at their start.
  std::vector<std::string> warnings;
  std::int32_t next_number = 0;
  /// By the numbered names that they replace. See `derive_name`.
  std::map<std::string, std::string> derived_names;
  /// The arguments of `topology::use_watermarks`, `close_windows_by_wall_clock` and `send_late_records_to`.
  std::optional<std::int64_t> watermark_idle_ms = std::chrono::milliseconds(default_idle_time).count();
  bool has_own_idle_time = false;
  std::optional<std::int64_t> wall_clock_delay_ms;
  std::string late_topic;
  /// The arguments of `load_first`.
  std::set<std::string> topics_loaded_first;
  /// Null in a C++ program.
  std::shared_ptr<interpreter_hooks> interpreter;

  [[nodiscard]] const node_spec& at(std::string_view name) const { return nodes.find(name)->second; }
  [[nodiscard]] node_spec& at(std::string_view name) { return nodes.find(name)->second; }
  [[nodiscard]] bool is_internal(std::string_view topic) const { return internal_topics.contains(topic); }
};

/// The groups of nodes that are connected by edges or stores, numbered as Kafka numbers them.
[[nodiscard]] std::vector<subtopology> subtopologies_of(const topology_parts& parts);

/// Removes a node that has no children left.
void remove_node(topology_parts& parts, const std::string& name);

/// The topics of others whose records reach the node, also through internal topics.
[[nodiscard]] std::set<std::string> input_topics_of(const topology_parts& parts, const std::string& node);

/// Whether any source reads topics by pattern.
[[nodiscard]] bool has_patterns(const topology_parts& parts);

/// The source whose pattern matches a topic of the cluster; null if there is none.
/// Errors: `errc::invalid_argument` if two patterns match it.
[[nodiscard]] result<const node_spec*> pattern_source_of(const topology_parts& parts, std::string_view application_id,
                                                         std::string_view topic);

/// For a message: the builder's argument that turns this setting off, in the program's language.
[[nodiscard]] std::string spell_disabled(const topology_parts& parts, std::string_view setting);

/// Decides what depends on the whole graph, such as which filters let null keys pass. Any number of times.
void settle(const topology_parts& parts);

}  // namespace moldau::streams
