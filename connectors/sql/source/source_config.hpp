#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/database.hpp"
#include "sql/source/table_reader.hpp"

namespace moldau::connectors::sql {

[[nodiscard]] connect::config_definition source_definition();
/// What the properties get wrong together, and what the database shows.
[[nodiscard]] std::vector<connect::config_mistake> check_source(const connect::settings& with);

/// Which tables are read, by `table.whitelist` and its like.
[[nodiscard]] result<std::vector<table_name>> chosen_tables(database& from, const connect::settings& with);

/// How one of them is read; for a query `table` is empty. Errors: a column isn't there, or doesn't fit the mode.
[[nodiscard]] result<read_options> options_for(database& from, const connect::settings& with, const table_name& table);

/// Properties by which the connector tells a task its tables: `moldau.table.0.schema` and `moldau.table.0.name`...
void put_tables(const std::vector<table_name>& tables, connect::properties& to);
[[nodiscard]] std::vector<table_name> get_tables(const connect::settings& from);

/// A warning about the excluded tables that match nothing; empty if there are none.
/// Errors: with `moldau.strict.masks=true`, an entry that only lacks a table's schema or case.
[[nodiscard]] result<std::string> check_exclusions(database& from, const connect::settings& with);

}  // namespace moldau::connectors::sql
