#include "changes.hpp"

#include <algorithm>
#include <vector>

namespace moldau::connectors::clickhouse {
namespace {

/// The columns in `ReplacingMergeTree(version, mark)`. A replicated engine has quoted texts before them.
std::vector<std::string> read_engine_columns(const table_definition& table) {
  std::string_view rest =
      std::string_view(table.engine_clause).substr(std::min(table.engine.size(), table.engine_clause.size()));
  std::vector<std::string> out;
  if (!table.replaces_rows() || !rest.starts_with('(')) return out;
  while (!rest.empty() && rest[0] != ')') {
    rest.remove_prefix(std::min(rest.find_first_not_of("(, "), rest.size()));
    const bool is_quoted = rest.starts_with('\'') || rest.starts_with('`');
    const std::size_t end = is_quoted ? rest.find(rest[0], 1) : rest.find_first_of(",)");
    if (end == std::string_view::npos) break;
    if (!rest.starts_with('\'')) out.emplace_back(is_quoted ? rest.substr(1, end - 1) : rest.substr(0, end));
    rest.remove_prefix(is_quoted ? end + 1 : end);
  }
  return out;
}

std::string name_of(const table_definition& table, column_role role) {
  const auto found = std::ranges::find(table.columns, role, &column::role);
  return found == table.columns.end() ? "" : found->name;
}

}  // namespace

void assign_roles(table_definition& table) {
  const auto assign = [&](std::string_view name, column_role role) {
    const auto found = std::ranges::find(table.columns, name, &column::name);
    if (found != table.columns.end()) found->role = role;
    return found != table.columns.end();
  };
  const std::vector<std::string> named = read_engine_columns(table);
  if (!named.empty()) assign(named[0], column_role::version);
  if (named.size() > 1 && assign(named[1], column_role::deletion_mark)) return;
  if (assign(deletion_field, column_role::deletion_mark) || !table.replaces_rows()) return;
  if (!assign("_is_deleted", column_role::deletion_mark)) assign("is_deleted", column_role::deletion_mark);
}

std::string describe(lost_change lost, const table_definition& table) {
  const std::string keeps = "The table " + table.name.sql() + " keeps rows that the source has deleted, because ";
  switch (lost) {
    case lost_change::no_mark_column:
      return keeps +
             "it has no column to mark them. Give it the columns _version UInt64 and __deleted UInt8, and the engine "
             "ReplacingMergeTree(_version, __deleted)";
    case lost_change::no_key:
      return keeps +
             "a deletion lacks a column of the table's ORDER BY. Order the table by the source's primary key, and keep "
             "that key's fields in the records' keys";
    case lost_change::no_version:
      return keeps + "a deletion has no value for the version column " + name_of(table, column_role::version) +
             ". Use a version column that the rows don't fill, such as _version UInt64";
    case lost_change::truncation:
      return "The source's table was truncated, but " + table.name.sql() +
             " keeps its earlier rows, because this sink can't delete all rows at once. Delete them yourself";
    case lost_change::resent_row:
      return "The source has sent its rows again after a migration. The table " + table.name.sql() +
             " would store them twice, so the sink leaves them out, and its earlier rows may differ from the "
             "source's. To write them, send an incremental snapshot";
  }
  return {};
}

}  // namespace moldau::connectors::clickhouse
