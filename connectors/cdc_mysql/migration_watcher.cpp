#include "migration_watcher.hpp"

#include "cdc/core/chunk_query.hpp"
#include "cdc/core/migrations.hpp"
#include "common/sql/url.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

constexpr std::string_view former_columns_key = "moldau_former_columns";
constexpr std::size_t former_column_hash_size = 5;
constexpr std::size_t former_columns_max = 1000;

std::string former_column_entry(const table_id& table, const std::string& column) {
  return name_hash(table.text() + "." + sql::lower_case(column), former_column_hash_size) + " ";
}

}  // namespace

migration_watcher::migration_watcher(const capture_setup& setup, const value& offset, record_writer& to)
    : setup_(setup), former_columns_(offset[former_columns_key].text()) {
  store_state(to);
}

void migration_watcher::store_state(record_writer& to) const {
  to.set_offset_entry(former_columns_key, former_columns_.empty() ? value() : value(former_columns_));
}

void migration_watcher::observe(const statement& parsed, const table_id& table, record_writer& to) {
  if (setup_.options.is_signal_table(table)) return;
  if (parsed.kind == statement_kind::drop_table) {
    return setup_.warn("The table " + table.text() + " was dropped, and its rows get no delete");
  }
  std::string description = parsed.value_change;
  for (const std::string& column : parsed.removed_columns) former_columns_ += former_column_entry(table, column);
  for (const std::string& column : parsed.added_columns) {
    const std::string entry = former_column_entry(table, column);
    const std::size_t at = former_columns_.find(entry);
    if (at == std::string::npos) continue;
    former_columns_.erase(at, entry.size());
    if (description.empty()) description = "has got the column " + column + " again";
  }
  constexpr std::size_t size_max = former_columns_max * (former_column_hash_size + 1);
  if (former_columns_.size() > size_max) former_columns_.erase(0, former_columns_.size() - size_max);
  store_state(to);
  if (parsed.renames_tables) description = "has got its name by a rename";
  if (parsed.moves_rows) description = "may have got or lost rows, which the server doesn't log";
  if (description.empty()) return;
  if (report_migration(setup_, table, description, parsed.renames_tables || parsed.moves_rows))
    to.observer().request_snapshot({.table = table.text()});
}

}  // namespace moldau::connectors::cdc::mysql
