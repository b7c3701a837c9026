#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <boost/unordered/unordered_flat_set.hpp>

#include "sql/query/latest_rules.hpp"
#include "sql/query/row_decoder.hpp"
#include "sql/serve/copy/commit_history.hpp"

namespace moldau::serve {

/// Turns a topic's committed records into a copy. It does no I/O but for the registry's. For one thread.
///
/// It loads first, while nobody may read the copy. After `finish_loading` it publishes only whole commits. Any error
/// ends the builder, and leaves the copy at its last commit. `invalid_record` means that the records need other
/// columns, or are bad.
class copy_builder {
 public:
  /// `was_empty` says that the columns are from a topic without records.
  copy_builder(std::shared_ptr<table_copy> to, std::size_t partitions, bool was_empty = false);

  /// A gap before a view's record ends a commit, because a transaction's marker takes an offset.
  [[nodiscard]] result<void> add(partition_id partition, const record_view& record);
  /// The reader's next offset, and the last stable offset of its last fetch. Publishes if that ends a commit.
  [[nodiscard]] result<void> reach(partition_id partition, offset position, offset stable_end);
  /// Call it at a last stable offset.
  [[nodiscard]] result<void> finish_loading();

  /// For a captured table: names the columns in which a migration may have left wrong values. Otherwise empty.
  [[nodiscard]] std::string describe_migrations() const;
  /// Whether it has records of an unfinished commit.
  [[nodiscard]] bool has_open_commit() const { return has_open_commit_; }
  /// For a view without a key: whether the copy has a row before this offset.
  [[nodiscard]] bool has_row_before(offset begin) const {
    return !row_offsets_.empty() && row_offsets_.front() < begin.value();
  }

 private:
  [[nodiscard]] result<void> add_view_record(const record_view& record);
  [[nodiscard]] result<void> add_keyless_record(const record_view& record);
  [[nodiscard]] result<void> add_topic_record(partition_id partition, const record_view& record);
  /// Stages the record of `key_`.
  [[nodiscard]] result<void> add_topic_row(partition_id partition, const record_view& record);
  /// Fills in the large values that an update has left out. Returns false if the copy lacks the earlier row.
  [[nodiscard]] bool restore_unchanged(const key_hash& key, std::string& cells) const;
  void note_unreadable(partition_id partition, const record_view& record, std::string_view cause);
  /// `cells` is empty for a removal.
  void track_migration(const key_hash& key, std::string_view cells);
  [[nodiscard]] std::set<std::string> list_lacking_columns() const;
  void make_decoder();
  [[nodiscard]] result<void> stage_decoded(std::string_view key);
  /// Fails if a cell doesn't fit its source type. The next copy's sample then finds the same, and drops that type.
  [[nodiscard]] result<void> stage(const stored_row& row);
  [[nodiscard]] sql::cell_content find_alias(std::string_view key, std::string_view cells);
  /// While loading, a later record of the key may replace the bad one.
  [[nodiscard]] result<void> note_bad_record(std::string_view key, const record_view& record, error why);
  [[nodiscard]] commit_mark make_mark() const;
  [[nodiscard]] result<void> commit();
  [[nodiscard]] result<void> publish(commit_mark mark);

  std::shared_ptr<table_copy> copy_;
  const table_shape& shape_;
  std::optional<sql::row_decoder> rows_;
  /// For a topic that is no view's.
  std::optional<sql::row_decoder> keys_;
  /// Whether the view's JSON needs no header to be read exactly, which is quicker.
  bool has_plain_types_ = false;
  bool is_loading_ = true;
  bool has_open_commit_ = false;
  const bool was_empty_;
  bool has_had_values_ = false;
  std::uint64_t sequence_ = 0;
  /// The offset after the last record of each partition.
  std::vector<std::int64_t> ends_;
  std::map<key_hash, error> bad_keys_;
  /// As in `commit_mark`. `shared_unreadable_` is null after a change.
  std::map<key_hash, std::string> unreadable_;
  std::shared_ptr<const std::map<key_hash, std::string>> shared_unreadable_;
  std::vector<key_hash> newly_unreadable_;
  /// Of a captured table: the rows that are null in a column which some records have lacked.
  boost::unordered_flat_set<key_hash> doubtful_keys_;
  /// With several partitions: the place of each key's last record.
  boost::unordered_flat_map<key_hash, sql::record_place> places_;
  /// For a view without a key: the offsets of its rows, and the size of the unfinished commit.
  std::deque<std::int64_t> row_offsets_;
  std::size_t open_bytes_ = 0;
  sql::row_batch encoded_;
  std::vector<sql::cell_content> cells_;
  std::string key_;
};

}  // namespace moldau::serve
