#include "table.hpp"

#include <algorithm>

namespace moldau::connectors::clickhouse {

bool table_definition::has_columns_of(const table_definition& other) const {
  return std::ranges::equal(columns, other.columns, [](const column& left, const column& right) {
    return left.name == right.name && left.type.name == right.type.name && left.has_default == right.has_default &&
           left.is_replacing_key == right.is_replacing_key && left.splits_versions == right.splits_versions &&
           left.role == right.role;
  });
}

result<table_definition> read_table(server& from, const table_name& name) {
  const std::string in_database = " WHERE database = " + quote_text(name.database);
  MOLDAU_TRY_ASSIGN(const auto tables,
                    from.query("SELECT engine, engine_full, timezone(), toString((SELECT count() FROM system.formats "
                               "WHERE name = 'RowBinaryWithNamesAndTypesAndDefaults')) FROM system.tables" +
                               in_database + " AND name = " + quote_text(name.table)));
  MOLDAU_TRY_ASSIGN(const auto columns,
                    from.query("SELECT name, type, default_kind, toString(is_in_sorting_key), "
                               "toString(is_in_partition_key) FROM system.columns" +
                               in_database + " AND table = " + quote_text(name.table) + " ORDER BY position"));
  if (tables.empty() || columns.empty()) {
    return fail(errc::not_found, "The table " + name.sql() +
                                     " doesn't exist, or the user can't see it. Create it, or name another one in "
                                     "topic2TableMap");
  }
  const server::row& about = tables[0];
  const std::string_view zone_name = from.session_zone().empty() ? about.at(2) : from.session_zone();
  MOLDAU_TRY_ASSIGN(const values::time_zone zone, values::time_zone::find(zone_name));
  table_definition out{.name = name,
                       .engine = about.at(0),
                       .engine_clause = about.at(1),
                       .columns = {},
                       .allows_header_with_defaults = about.at(3) == "1"};
  for (const server::row& one : columns) {
    if (one.at(2) == "MATERIALIZED" || one.at(2) == "ALIAS") continue;
    out.columns.push_back({.name = one[0],
                           .type = parse_type(one[1], zone),
                           .has_default = !one[2].empty(),
                           .is_replacing_key = out.replaces_rows() && one.at(3) == "1",
                           .splits_versions = out.replaces_rows() && one.at(3) != "1" && one.at(4) == "1"});
  }
  return out;
}

result<void> check_deduplication(server& on, const table_definition& table) {
  const std::string problem = "exactlyOnce needs a table that deduplicates inserts, but " + table.name.sql();
  if (!table.engine.ends_with("MergeTree")) {
    return connect::fatal(problem + " has the engine " + table.engine + ". Write to a MergeTree table directly");
  }
  const std::string setting = std::string(table.is_replicated() ? "" : "non_") + "replicated_deduplication_window";
  const std::string assignment = " " + setting + " = ";
  std::string window;
  if (const std::size_t at = table.engine_clause.rfind(assignment); at != std::string::npos) {
    window = table.engine_clause.substr(at + assignment.size());
    window.resize(std::min(window.size(), window.find(',')));
    std::erase(window, '\'');
  } else {
    const std::string defaults = table.is_replicated() ? "replicated_merge_tree_settings" : "merge_tree_settings";
    MOLDAU_TRY_ASSIGN(const auto rows,
                      on.query("SELECT value FROM system." + defaults + " WHERE name = " + quote_text(setting)));
    if (!rows.empty()) window = rows[0][0];
  }
  if (connect::detail::parse<std::uint64_t>(window).value_or(0) > 0) return {};
  return connect::fatal(problem + " doesn't. Run: ALTER TABLE " + table.name.sql() + " MODIFY SETTING" + assignment +
                        "10000");
}

}  // namespace moldau::connectors::clickhouse
