#pragma once

#include <cstdint>
#include <string>

#include "sql/sink/offset_table.hpp"
#include "sql/sink/sink_config.hpp"

namespace moldau::connectors::sql {

/// Tells whether a stored position still describes the table that the sink writes. Use it outside of a transaction.
///
/// A task that finds a table gone marks the positions of all its partitions before it writes. Otherwise its new rows
/// would hide the loss from the other tasks.
struct target_check {
  enum class verdict : std::uint8_t { holds_records, lacks_records, unknown };

  database& in;
  const offset_table& offsets;
  const sink_options& options;

  /// For a partition whose group is behind the stored position. `first` is the last written record, or a later one.
  /// An empty table disproves the position only if the group `starts_over`, because a program may drain the table.
  /// Errors: fatal if rows are missing, and writing them again could repeat those of other tables.
  [[nodiscard]] result<verdict> verify(const connect::record& first, bool starts_over) const;
  /// Marks the positions of `table`, which may call it `earlier_name`, if it is missing or, on request, empty.
  [[nodiscard]] result<void> mark_if_lost(const std::string& table, const std::string& earlier_name,
                                          bool is_empty_lost) const;
  /// Whether `table` is missing or, on request, empty.
  [[nodiscard]] result<bool> is_lost(const std::string& table, bool is_empty_lost) const;

 private:
  [[nodiscard]] bool is_same_table(const std::string& one, const std::string& other) const;
};

}  // namespace moldau::connectors::sql
