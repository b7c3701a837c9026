#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/database.hpp"
#include "sql/sink/written_columns.hpp"

namespace moldau::connectors::sql {

/// A partition of a topic.
using partition_name = std::pair<std::string, std::int32_t>;

/// How far a partition has been written.
struct written_position {
  /// The offset of the next record; -1: none was written yet.
  std::int64_t next = -1;
  /// The timestamp of the record before it, which tells a topic from an earlier one of the same name.
  std::optional<std::int64_t> last_timestamp_ms = {};
  /// The start of the topic's id, for when that record is gone; empty if it is unknown.
  std::string topic_id = {};
  /// The table that has the partition's rows, as `sink_options::table_for` names it, or one of the two marks below.
  /// Empty if it is unknown, as for the positions of earlier releases.
  std::string table = {};
  written_columns columns = written_columns();

  static constexpr std::string_view several_tables = "*";
  /// The table was found dropped or empty, so this position proves nothing.
  static constexpr std::string_view lost_table = "-";

  void add_table(const std::string& name);
};

/// Up to where a connector has written each partition, kept in the target database. A transaction that writes rows
/// moves these numbers as well, from the value that its task knows: of two tasks that both believe they own a partition
/// only one can do that, and each record is written once.
class offset_table {
 public:
  static constexpr const char* default_name = "moldau_connect_offsets";
  /// The column has no room for a whole id.
  static constexpr std::size_t topic_id_length = 12;

  offset_table(std::string connector, table_name name) : connector_(std::move(connector)), name_(std::move(name)) {}

  /// Creates the table if it is missing. Adds the newer columns to one of an earlier version, if the user may.
  result<void> prepare(database& in);
  [[nodiscard]] result<written_position> load(database& in, const partition_name& of) const;
  [[nodiscard]] result<std::map<partition_name, written_position>> load_all(database& in) const;
  /// False: it wasn't `from` any more. Call inside the transaction.
  [[nodiscard]] result<bool> advance(database& in, const partition_name& of, std::int64_t from,
                                     const written_position& to) const;
  /// -1 forgets it.
  result<void> set(database& in, const partition_name& of, std::int64_t to) const;
  /// Sets the position's table to `lost_table`.
  result<void> mark_lost(database& in, const partition_name& of) const;
  /// The topics that any connector has written to the table.
  [[nodiscard]] result<std::vector<std::string>> topics_of(database& in, const std::string& table) const;
  [[nodiscard]] bool stores_tables() const { return has_target_table_; }

 private:
  [[nodiscard]] std::string selected_columns() const;

  std::string connector_;
  table_name name_;
  /// The column holds "NEXT_OFFSET TIMESTAMP TOPIC_ID", so a value that an earlier version left stale is recognised.
  bool has_last_record_ = false;
  bool has_target_table_ = false;
  bool has_written_columns_ = false;
};

}  // namespace moldau::connectors::sql
