#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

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
  copy_builder(std::shared_ptr<table_copy> to, std::size_t partitions);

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

 private:
  [[nodiscard]] result<void> add_view_record(const record_view& record);
  [[nodiscard]] result<void> add_topic_record(partition_id partition, const record_view& record);
  [[nodiscard]] result<void> stage_decoded(std::string_view key);
  [[nodiscard]] sql::cell_content find_alias(std::string_view key, std::string_view cells);
  /// While loading, a later record of the key may replace the bad one.
  [[nodiscard]] result<void> note_bad_record(std::string_view key, const record_view& record, error why);
  [[nodiscard]] commit_mark make_mark() const;
  [[nodiscard]] result<void> commit();

  std::shared_ptr<table_copy> copy_;
  const table_shape& shape_;
  sql::row_decoder rows_;
  /// For a topic that is no view's.
  std::optional<sql::row_decoder> keys_;
  /// Whether the view's JSON needs no header to be read exactly, which is quicker.
  bool has_plain_types_ = false;
  bool is_loading_ = true;
  bool has_open_commit_ = false;
  bool has_had_values_ = false;
  std::uint64_t sequence_ = 0;
  /// The offset after the last record of each partition.
  std::vector<std::int64_t> ends_;
  std::map<key_hash, error> bad_keys_;
  /// While several partitions are loaded: the place of each key's last record.
  boost::unordered_flat_map<key_hash, sql::record_place> places_;
  sql::row_batch encoded_;
  std::vector<sql::cell_content> cells_;
  std::string key_;
};

}  // namespace moldau::serve
