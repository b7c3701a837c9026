#pragma once

#include "cdc/core/chunk_source.hpp"

namespace moldau::connectors::cdc {

/// A table that an incremental snapshot has to read.
struct snapshot_request {
  /// "schema.table".
  std::string table;
  /// A condition in SQL; empty: all rows.
  std::string filter = {};
  /// The column that orders the chunks; empty: the table's key.
  std::string surrogate_key = {};
  /// The topic already has these rows, and their records shall say so.
  bool is_marked_as_resent = false;
  /// The table has replaced another one of its name, so the record of a TRUNCATE precedes its rows.
  bool truncates = false;

  friend bool operator==(const snapshot_request&, const snapshot_request&) = default;
};

/// How far a table was read. Keys are the texts of the ordering columns.
struct chunk_position {
  /// The names and types of those columns.
  std::string order;
  /// The rows up to this key were sent; empty: none.
  std::vector<std::string> after;
  /// The largest key when the reading began. The stream has the rows beyond it.
  std::vector<std::string> last;

  /// Unusable text gives the table's start.
  [[nodiscard]] static chunk_position from_json(std::string_view text);
  [[nodiscard]] std::string to_json() const;
};

struct queried_chunk {
  std::shared_ptr<captured_table> table;
  /// The cells of the select list, then the key.
  text_rows rows = {};
  /// The position after the chunk.
  chunk_position end = {};
  bool is_last = false;
  /// No two rows have the same key, so each row's key is a position.
  bool has_unique_order = false;
};

/// Reads the `size` rows after `from`, and further ones that have the last one's key. Starts over if the order of
/// `from` is no longer the table's. Errors: those of `chunk_source`.
[[nodiscard]] result<queried_chunk> query_chunk(chunk_source& source, const table_id& id,
                                                const snapshot_request& request, chunk_position from,
                                                std::int64_t size);

/// The last `count` cells.
[[nodiscard]] std::vector<std::string> key_texts(const text_row& row, std::size_t count);

}  // namespace moldau::connectors::cdc
