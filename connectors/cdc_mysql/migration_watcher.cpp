#include "migration_watcher.hpp"

#include "binlog_options.hpp"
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

std::string late_column_entry(const table_id& table, const std::string& column) {
  return former_column_entry(table, "+" + column);
}

bool remove_entry(std::string& entries, const std::string& entry) {
  const std::size_t at = entries.find(entry);
  if (at != std::string::npos) entries.erase(at, entry.size());
  return at != std::string::npos;
}

std::string dropped_table_entry(const table_id& table) {
  return former_column_entry(table, "");
}

std::string describe_cascade(const table_id& table) {
  return "The table " + table.text() +
         " has a foreign key with CASCADE or SET NULL. InnoDB doesn't log the changes that this makes, so they get no "
         "records";
}

void warn_of_cascade(const capture_setup& setup, const table_id& table) {
  if (setup.note != nullptr) setup.note->warn("cascades of " + table.text(), describe_cascade(table));
}

result<std::vector<table_id>> find_cascades(const capture_setup& setup, const query_function& query,
                                            const table_id* only) {
  std::vector<table_id> out;
  // MySQL 9.6 and later log these changes, unless InnoDB is told to make them.
  MOLDAU_TRY_ASSIGN(const query_rows native, query("SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'"));
  if (!native.empty() && native[0].at(1) == "OFF") return out;
  MOLDAU_TRY_ASSIGN(
      const query_rows rows,
      query("SELECT DISTINCT CONSTRAINT_SCHEMA, TABLE_NAME FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE "
            "(DELETE_RULE IN ('CASCADE', 'SET NULL') OR UPDATE_RULE IN ('CASCADE', 'SET NULL'))" +
            (only == nullptr ? ""
                             : " AND CONSTRAINT_SCHEMA = " + quote_text(only->space) +
                                   " AND TABLE_NAME = " + quote_text(only->name))));
  for (const query_row& row : rows) {
    const table_id table{row.at(0).value_or(""), row.at(1).value_or("")};
    MOLDAU_TRY_ASSIGN(const bool is_captured, captures_table(setup.options, table));
    if (is_captured) out.push_back(table);
  }
  return out;
}

}  // namespace

result<void> warn_of_cascades(const capture_setup& setup, const query_function& query, const table_id* only) {
  MOLDAU_TRY_ASSIGN(const std::vector<table_id> tables, find_cascades(setup, query, only));
  for (const table_id& one : tables) warn_of_cascade(setup, one);
  return {};
}

result<void> refuse_cascades(const capture_setup& setup, const query_function& query) {
  const bool reads_log = setup.options.snapshot != snapshot_mode::initial_only;
  if (!reads_log || is_set_to(setup.options.all, "cascade.handling.mode", "warn")) return {};
  MOLDAU_TRY_ASSIGN(const std::vector<table_id> tables, find_cascades(setup, query, nullptr));
  if (tables.empty()) return {};
  return fatal(describe_cascade(tables.front()) +
               ", and a copy would keep the rows. Let the application change those rows itself, leave the table out "
               "with table.exclude.list, or accept the gap with cascade.handling.mode=warn");
}

migration_watcher::migration_watcher(const capture_setup& setup, const value& offset, record_writer& to)
    : setup_(setup), former_columns_(offset[former_columns_key].text()) {
  store_state(to);
}

void migration_watcher::store_state(record_writer& to) const {
  to.set_offset_entry(former_columns_key, former_columns_.empty() ? value() : value(former_columns_));
}

result<void> migration_watcher::observe_lost_tables(const statement& parsed) const {
  if (parsed.kind == statement_kind::database_change && parsed.discards_existing) {
    MOLDAU_TRY_ASSIGN(const bool is_captured, captures_database(setup_.options, parsed.name));
    if (is_captured)
      setup_.warn("The database " + parsed.name + " was dropped, and any captured rows in it get no delete");
  }
  for (const table_id& table : parsed.former_tables) {
    // A name that another table has taken is reported as a migration.
    if (std::ranges::find(parsed.tables, table) != parsed.tables.end()) continue;
    MOLDAU_TRY_ASSIGN(const bool is_captured, captures_table(setup_.options, table));
    if (!is_captured) continue;
    setup_.warn("The table " + table.text() + " was renamed, and its rows get no delete");
    setup_.report_stale_copies(table.text(), "is gone, and they keep its rows");
  }
  return {};
}

void migration_watcher::observe(const statement& parsed, const table_id& table, record_writer& to) {
  if (setup_.options.is_signal_table(table)) return;
  if (parsed.kind == statement_kind::drop_table) {
    if (!former_columns_.contains(dropped_table_entry(table))) former_columns_ += dropped_table_entry(table);
    store_state(to);
    setup_.report_stale_copies(table.text(), "is gone, and they keep its rows");
    return setup_.warn("The table " + table.text() + " was dropped, and its rows get no delete");
  }
  const bool is_created_again = parsed.kind == statement_kind::create_table &&
                                (remove_entry(former_columns_, dropped_table_entry(table)) || parsed.discards_existing);
  if (is_created_again && !setup_.options.skips('t') && report_migration(setup_, table, "was created again", false)) {
    store_state(to);
    if (setup_.note != nullptr) setup_.note->warn("copies of " + table.text(), "");
    return to.observer().request_snapshot({.table = table.text(), .is_marked_as_resent = true, .truncates = true});
  }
  if (parsed.kind == statement_kind::truncate_table || parsed.discards_existing) {
    setup_.warn("The table " + table.text() + (parsed.discards_existing ? " was replaced" : " was truncated") +
                ", and its rows get no delete");
  }
  if (parsed.kind == statement_kind::truncate_table) setup_.report_skipped_truncation(table);
  if (parsed.discards_existing) setup_.report_stale_copies(table.text(), "is a new one, and they keep the old rows");
  if (parsed.adds_cascade) warn_of_cascade(setup_, table);
  std::string description = parsed.value_change;
  for (const std::string& column : parsed.removed_columns) former_columns_ += former_column_entry(table, column);
  for (const std::string& column : parsed.added_columns) {
    if (remove_entry(former_columns_, former_column_entry(table, column)) && description.empty())
      description = "has got the column " + column + " again";
    if (description.empty()) former_columns_ += late_column_entry(table, column);
  }
  // A sink gives the earlier rows the default of a new field.
  for (const std::string& column : parsed.defaulted_columns) {
    if (remove_entry(former_columns_, late_column_entry(table, column)) && description.empty())
      description = "has got a default for the column " + column + ", which its earlier rows don't have";
  }
  constexpr std::size_t size_max = former_columns_max * (former_column_hash_size + 1);
  if (former_columns_.size() > size_max) former_columns_.erase(0, former_columns_.size() - size_max);
  store_state(to);
  if (parsed.renames_tables) description = "has got its name by a rename";
  if (parsed.moves_rows) description = "may have got or lost rows, which the server doesn't log";
  if (description.empty()) return;
  if (report_migration(setup_, table, description, parsed.renames_tables || parsed.moves_rows))
    to.observer().request_snapshot({.table = table.text(), .is_marked_as_resent = true});
}

}  // namespace moldau::connectors::cdc::mysql
