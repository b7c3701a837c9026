#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/query/topic_layout.hpp"
#include "sql/serve/cell_text.hpp"

namespace moldau::serve {

/// The columns and the key of a copy. They never change: other columns get another copy.
struct table_shape {
  /// `layout` is that of the topic's plain name. It is a view's, or a compacted topic's. `begin_sum` is the sum of the
  /// partitions' first offsets.
  table_shape(std::string_view topic_id, sql::topic_layout from, std::int64_t begin_sum = 0);

  [[nodiscard]] bool is_view() const { return !layout.view_header.empty(); }

  /// Appends the key whose parts have these values, given as text. Returns false if one doesn't fit its type.
  /// With only the leading parts, the text ends with a comma, and all keys that have those begin with it.
  [[nodiscard]] bool append_key(std::string& to, std::span<const std::string_view> parts,
                                bool has_base64 = false) const;
  /// For an error: `page (BIGINT), day (DATE)`.
  [[nodiscard]] std::string describe_key() const;

  sql::topic_layout layout;
  /// The indexes of the copy's columns in the layout.
  std::vector<std::size_t> chosen;
  std::vector<sql::column> columns;
  std::vector<result_field> fields;
  /// See narrow_cells.hpp.
  std::vector<result_field> postgres_fields;
  bool has_source_types = false;
  /// False for a view without a key. Its copy has only its last rows, and `_offset` tells them apart.
  bool has_key = true;
  bool has_bytes_key = false;
  /// The members of a key.
  std::vector<sql::column> key_parts;
  std::vector<result_field> key_fields;
  /// The index in `columns` of each part. Empty if the parts are no columns, as with a view's `_id`.
  std::vector<std::size_t> key_columns;
  /// Begins the id of each commit. It differs for another topic of this name, for other columns, and after records
  /// were deleted.
  std::string epoch;
};

}  // namespace moldau::serve
