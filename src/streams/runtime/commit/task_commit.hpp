#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/client/admin.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/state/waiting_records.hpp"
#include "streams/topology/topology_parts.hpp"

/// The record that a task commits beside the offset of each input partition. Unlike a state folder, it reaches every
/// instance, and `moldau streams reset` clears it.
namespace moldau::streams {

/// Stands for the name of a store, a step or a topic, because a commit has no room for the names themselves.
using name_id = std::uint32_t;
[[nodiscard]] name_id id_of(std::string_view name);

/// How far a task has come.
struct task_times {
  /// With global tables: the wall clock's time at the task's first start.
  std::int64_t first_start_ms = -1;
  /// As `result_bursts::due_from_ms`, while results are paused.
  std::optional<std::int64_t> due_from_ms = {};
  /// By the operator's store, or by the name of a processor.
  std::map<name_id, operator_time> operators = {};

  /// Keeps the higher of each two times.
  void merge(const task_times& other);
  [[nodiscard]] operator_time of(std::string_view name) const;
  friend bool operator==(const task_times&, const task_times&) = default;
};

/// Of the partition whose offset is committed.
struct input_facts {
  /// The partition's time, if a watermark holds `task_commit::restore_time_ms` below it.
  std::int64_t time_ms = -1;
  /// At least once: the last of its sorted records that has been processed.
  waiting_records::place taken = {};
  /// As `key_placement::bits`.
  std::uint32_t key_placement = 0;
  /// The store for which `key_check` has refused the partition's keys, and `split_key::is_misplaced`.
  std::optional<name_id> split_store = {};
  bool is_split_misplaced = false;
  /// As `text_key_serde::has_integers`.
  bool has_integer_keys = false;

  friend bool operator==(const input_facts&, const input_facts&) = default;
};

struct store_facts {
  /// The numbers of store_formats.cpp for the store's kind and windows, its values, and its keys.
  std::optional<std::uint32_t> format = {};
  std::optional<std::uint32_t> values = {};
  std::optional<std::uint32_t> keys = {};
  /// As in `store_contents`.
  std::optional<name_id> field = {};
  std::optional<name_id> steps = {};
  /// The lower 16 bits of the ids of its values' members.
  std::vector<name_id> members = {};
  /// The topics of its rows, if they come from tables alone.
  std::vector<name_id> table_topics = {};
  /// The number of partition_check.cpp for the way in which its keys were placed.
  std::optional<std::uint32_t> placement = {};
  /// Its changelog must reach at least this offset.
  std::int64_t changelog_end = 0;
  /// The changelog is known to lack rows, wherever it ends.
  bool has_lost_changelog = false;
  bool is_unlogged = false;
  /// It has `emit_on_close` or `suppress`.
  bool holds_results = false;
  /// Of `waiting_records`: the store isn't empty.
  bool has_sorted_records = false;

  friend bool operator==(const store_facts&, const store_facts&) = default;
};

/// The stores, topics and formats with which the program has run.
struct program_facts {
  /// As in `interpreter_hooks`.
  bool has_canonical_keys = false;
  bool has_plain_values = false;
  /// All joins read their topics through repartition topics. Releases up to 0.8 never say so.
  bool repartitions_inputs = false;
  /// While records wait for their batch: the id of the names of all `topology_parts::batch_stores`.
  std::optional<name_id> batch_steps = {};
  /// The internal topics that the task writes. Their readers may never have committed.
  std::vector<name_id> written_topics = {};
  std::map<name_id, store_facts> stores = {};
  /// Only in a commit of release 0.8 or earlier: the keys of its entries, which may be of any former store.
  std::set<std::uint32_t> former_keys = {};

  /// Keeps the higher of each two facts.
  void merge(const program_facts& other);
  /// The defaults if the store isn't mentioned.
  [[nodiscard]] const store_facts& of(std::string_view store) const;
  [[nodiscard]] store_facts& add(std::string_view store) { return stores[id_of(store)]; }
  /// Whether the program had this store, with a format.
  [[nodiscard]] bool mentions(std::string_view store) const;
  friend bool operator==(const program_facts&, const program_facts&) = default;
};

struct task_commit {
  /// A restore expires rows by this time. Kafka Streams reads it as the partition's time.
  std::int64_t restore_time_ms = -1;
  input_facts input = {};
  task_times times = {};
  program_facts program = {};
  /// From core/values/streams_commit_notes.hpp, and never written. The times above have been set back already.
  bool is_rewound = false;
  bool accepts_state_loss = false;

  friend bool operator==(const task_commit&, const task_commit&) = default;
};

/// The default of the brokers' `offset.metadata.max.bytes`.
inline constexpr std::size_t commit_max_bytes = 4'096;

struct encoded_commit {
  /// Of `commit_max_bytes` at most. The facts of stores take the room that the operators leave.
  std::string text;
  /// How many operators didn't fit.
  std::size_t omitted_operators = 0;
};

[[nodiscard]] encoded_commit write_commit(const task_commit& commit);

/// The defaults if the text is no commit. A commit of release 0.8 or earlier gives only the facts of the stores and
/// steps in `parts`. `topic` is the cluster's name of the committed partition's topic.
[[nodiscard]] task_commit read_commit(const topology_parts& parts, std::string_view topic, std::string_view text);

using group_commits = std::map<topic_partition, client::committed_offset>;

/// The facts of all these commits together.
[[nodiscard]] program_facts read_program_facts(const topology_parts& parts, const group_commits& commits);

}  // namespace moldau::streams
