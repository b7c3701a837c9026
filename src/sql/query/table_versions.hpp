#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "moldau/connect/value.hpp"
#include "sql/query/column.hpp"

namespace moldau::sql {

/// Finds the renamed and the dropped columns of a captured table, from the lists of fields that its events have had.
///
/// No event announces a migration. But PostgreSQL adds columns only at a table's end, so a new name in front of an
/// older column is a renamed column. At the end, and in other databases, it may also be a new column beside a dropped
/// one.
class table_versions {
 public:
  /// The source's time in milliseconds. The position in PostgreSQL's log and the number of the added row decide a tie.
  using moment = std::tuple<std::int64_t, std::int64_t, std::uint64_t>;
  struct version {
    std::vector<std::string> fields;
    moment first;
    moment last;
    /// The latest timestamp of its records.
    std::int64_t written_ms = 0;
  };

  /// `source` is the event's field of that name; null for a row that a transform has taken out of its event.
  void add(const connect::value& source, const connect::value& row, std::int64_t timestamp_ms);
  /// Sets the `history` of the columns.
  void find_histories(std::span<column> columns) const;

 private:
  std::vector<version> versions_;
  std::uint64_t row_count_ = 0;
  std::optional<std::string> table_;
  /// Whether all events are those of one table of PostgreSQL.
  bool keeps_positions_ = true;
  /// Whether no row has had a schema or a null. The writer may then leave out null fields.
  bool may_omit_nulls_ = true;
};

}  // namespace moldau::sql
