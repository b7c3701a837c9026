#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "change.hpp"
#include "commit.hpp"
#include "replay_guard.hpp"
#include "row_buffer.hpp"
#include "row_keys.hpp"
#include "write_options.hpp"

namespace moldau::connectors::iceberg {

/// The records of one future snapshot, all under one schema and one partition spec.
///
/// With upserts it holds the last row of each key, and an equality delete for every key. Those deletes affect only
/// earlier snapshots. They go to the key's partition if the key decides it. Otherwise they are global: they have the
/// unpartitioned spec, and so find a row in any partition.
class table_batch {
 public:
  /// The references must outlive this object. `key_columns` is set for upserts.
  table_batch(const table_client& table, const sink_options& options, replay_guard& replays, table_state state,
              write_options writing, std::optional<field> key_columns);
  table_batch(const table_batch&) = delete;
  table_batch& operator=(const table_batch&) = delete;

  /// Ignores a record that the table or the batch already holds. Errors: `bad_data`, which changes nothing, and
  /// those of `replay_guard::admit`.
  [[nodiscard]] result<void> add(const connect::record& one, const change& what);
  /// Moves the rows into files. With upserts, that seals the batch.
  [[nodiscard]] result<void> write_files();
  /// Seals the batch. Both may be repeated after a retriable error. Errors: also `stale_progress`.
  [[nodiscard]] result<void> commit();

  /// As it was when the batch began.
  [[nodiscard]] const table_state& state() const { return state_; }
  [[nodiscard]] bool is_empty() const { return staged_.to.empty(); }
  /// A sealed batch takes no more records.
  [[nodiscard]] bool is_sealed() const { return is_sealed_; }
  [[nodiscard]] bool has_global_deletes() const { return keys_ && !staged_.sole_spec_id; }
  [[nodiscard]] std::size_t held_bytes() const;
  [[nodiscard]] std::string_view warning() const { return encoder_.warning(); }

 private:
  void select_partition(const connect::record& one);
  result<void> buffer(const connect::record& one, const change& what);
  result<void> encode_partition();
  /// Sets `key_partition_` for the delete of an encoded key.
  result<void> encode_key_partition(const std::string& key);
  result<void> remove(const std::string& key);
  [[nodiscard]] result<void> refuse_placeholders(const change& what) const;
  [[nodiscard]] result<data_file> write_file(const field& root, std::span<const char* const> rows) const;
  result<manifest_file> write_manifest(const partition_spec& spec, std::span<const data_file> files,
                                       std::span<const std::int32_t> equality_ids);
  result<void> write_manifests();

  const table_client& table_;
  const sink_options& options_;
  replay_guard& replays_;
  table_state state_;
  write_options writing_;
  row_encoder encoder_;
  std::optional<row_keys> keys_;
  std::size_t description_bytes_;

  row_buffer rows_;
  std::vector<data_file> data_files_;
  std::vector<data_file> delete_files_;
  staged_snapshot staged_;
  bool is_sealed_ = false;

  /// The last record's partition, and its entry of `staged_.to` if it has one.
  source_partition source_{"", -1};
  source_position* position_ = nullptr;
  /// The table property which says that this partition's topic has had a key that differs from its row's id columns.
  /// It is committed with that row, so every later task knows it.
  std::string unrelated_keys_property_;
  bool has_unrelated_keys_ = false;
  std::string row_;
  std::string key_;
  std::string previous_key_;
  std::string partition_;
  std::string key_partition_;
};

}  // namespace moldau::connectors::iceberg
