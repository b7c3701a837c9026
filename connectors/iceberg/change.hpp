#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "config.hpp"

namespace moldau::connectors::iceberg {

/// The key of a document from MongoDB.
inline constexpr std::string_view document_id = "_id";

/// The effect of a record on a table. It points into the record.
struct change {
  bool is_delete = false;
  bool is_envelope = false;
  /// The new row; of a delete the old one, which is null for a tombstone.
  const value* row = nullptr;
  const schema* row_type = nullptr;
  /// The old row of an envelope's update, if it has one.
  const value* previous = nullptr;
  /// The later records of the same poll, which help to choose a new table's columns.
  std::span<const connect::record> following = {};
};

/// Without upserts, every value is a row. Errors: `bad_data`.
[[nodiscard]] result<change> read_change(const connect::record& one, const sink_options& options);

/// Whether its schema shows that it is a row or a key from change data capture, or a document from MongoDB.
[[nodiscard]] bool is_captured_row(const value& row);

/// Whether it is Debezium's envelope, or has a field that `ExtractNewRecordState` adds.
[[nodiscard]] bool has_change_fields(const value& row);

/// Whether it is a delete as `ExtractNewRecordState` rewrites it: the old row, with `__deleted` as text.
[[nodiscard]] bool is_rewritten_delete(const value& row);

/// Whether a field of an old row has a value that Debezium makes up for a column outside the replica identity: its
/// default, or else its type's zero.
[[nodiscard]] bool looks_like_filler(const value& row, std::string_view name);

}  // namespace moldau::connectors::iceberg
