#include "catalog.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include "statement.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

struct type_rule {
  std::string_view name;
  column_kind kind;
  std::uint32_t size = 0;
};

const type_rule* find_type_rule(std::string_view name) {
  using enum column_kind;
  static constexpr auto rules = std::to_array<type_rule>({{"tinyint", integer, 1},
                                                          {"smallint", integer, 2},
                                                          {"mediumint", integer, 3},
                                                          {"int", integer, 4},
                                                          {"bigint", integer, 8},
                                                          {"float", float32},
                                                          {"double", float64},
                                                          {"decimal", decimal},
                                                          {"bit", bit},
                                                          {"year", year},
                                                          {"date", date},
                                                          {"time", time},
                                                          {"datetime", datetime},
                                                          {"timestamp", timestamp},
                                                          {"char", string},
                                                          {"varchar", string},
                                                          {"binary", string},
                                                          {"varbinary", string},
                                                          {"tinytext", string},
                                                          {"text", string},
                                                          {"mediumtext", string},
                                                          {"longtext", string},
                                                          {"tinyblob", string},
                                                          {"blob", string},
                                                          {"mediumblob", string},
                                                          {"longblob", string},
                                                          {"enum", enumeration},
                                                          {"set", set},
                                                          {"json", json},
                                                          {"point", point},
                                                          {"geometry", geometry},
                                                          {"linestring", geometry},
                                                          {"polygon", geometry},
                                                          {"multipoint", geometry},
                                                          {"multilinestring", geometry},
                                                          {"multipolygon", geometry},
                                                          {"geomcollection", geometry},
                                                          {"geometrycollection", geometry},
                                                          {"vector", vector},
                                                          {"uuid", uuid, 16},
                                                          {"inet4", inet4, 4},
                                                          {"inet6", inet6, 16}});
  const auto found = std::ranges::find(rules, name, &type_rule::name);
  return found == rules.end() ? nullptr : &*found;
}

/// "enum('a','it''s')".
std::vector<std::string> labels_of(std::string_view type) {
  std::vector<std::string> out;
  type.remove_prefix(std::min(type.find('\''), type.size()));
  while (type.starts_with('\'')) {
    out.push_back(take_string_literal(type));
    if (type.starts_with(',')) type.remove_prefix(1);
  }
  return out;
}

/// MariaDB prints a default as an SQL expression. MySQL prints the bare value, and marks expressions in `extra`.
void read_default(std::string_view text, std::string_view extra, flavor server, column_definition& column) {
  const bool is_time = column.kind == column_kind::datetime || column.kind == column_kind::timestamp;
  column.has_default_now = is_time && sql::lower_case(text).starts_with("current_timestamp");
  // The catalog replaces bytes that aren't text, and characters beyond the basic plane, with question marks.
  const bool may_be_garbled = column.charset == "binary" || text.contains('?');
  if (column.has_default_now || may_be_garbled || extra.contains("DEFAULT_GENERATED")) return;
  if (column.kind == column_kind::bit) {
    std::uint64_t bits = 0;
    if (text.starts_with("b'") &&
        std::from_chars(text.data() + 2, text.data() + text.size(), bits, 2).ec == std::errc())
      column.default_text = std::to_string(bits);
  } else if (server == flavor::mysql || parse<double>(text)) {
    column.default_text = text;
  } else if (text.starts_with('\'')) {
    std::string literal = take_string_literal(text);
    if (text.empty()) column.default_text = std::move(literal);
  }
}

constexpr std::string_view column_fields =
    "COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, IS_NULLABLE, NUMERIC_PRECISION, COALESCE(NUMERIC_SCALE, DATETIME_PRECISION), "
    "CHARACTER_SET_NAME, COLUMN_DEFAULT, EXTRA, COLUMN_KEY";
constexpr std::size_t column_key_field = 9;

result<column_definition> read_column(const query_row& row, const table_id& table, flavor server) {
  const auto text = [&](std::size_t index) { return row.at(index).value_or(""); };
  const auto number = [&](std::size_t index) { return parse<std::uint32_t>(text(index)).value_or(0); };
  const std::string type = text(2);
  const type_rule* const rule = find_type_rule(text(1));
  if (rule == nullptr) {
    return fatal("Column " + text(0) + " of table " + table.text() + " has the type " + type +
                 ", which isn't supported");
  }
  column_definition out{.name = text(0), .kind = rule->kind, .is_nullable = text(3) == "YES", .size = rule->size};
  // MariaDB logs a vector as bytes.
  if (out.kind == column_kind::vector && server == flavor::mariadb) out.kind = column_kind::string;
  if (out.kind == column_kind::integer) out.is_unsigned = type.contains("unsigned");
  if (out.kind == column_kind::decimal || out.kind == column_kind::bit) out.size = number(4);
  if (out.kind == column_kind::string) out.charset = row.at(6).value_or("binary");
  if (out.kind == column_kind::enumeration || out.kind == column_kind::set) out.labels = labels_of(type);
  if (text(1) == "char" || text(1) == "varchar") {
    std::string_view rest = std::string_view(type).substr(type.find('(') + 1);
    out.characters = parse<std::uint32_t>(take_until(rest, ')')).value_or(0);
  }
  out.scale = number(5);
  out.has_float_scale = out.kind == column_kind::float32 && type.contains(',');
  out.is_auto_increment = text(8).contains("auto_increment");
  out.is_boolean = type == "tinyint(1)";
  if (row.at(7)) read_default(text(7), text(8), server, out);
  return out;
}

/// The server marks the columns of the key that it treats as primary, and lists that key first.
result<std::vector<std::size_t>> read_key(const query_function& query, const table_definition& table,
                                          std::size_t marked_count) {
  std::vector<std::size_t> out;
  if (marked_count == 0) return out;
  MOLDAU_TRY_ASSIGN(const query_rows parts, query("SHOW INDEX FROM " + quote_name(table.name)));
  for (const query_row& part : parts) {
    if (part.at(2) != parts.front().at(2)) break;
    const auto column = std::ranges::find(table.columns, part.at(4).value_or(""), &column_definition::name);
    if (column == table.columns.end()) return fail(sql::table_changed, "Table " + table.name.text() + " has changed");
    out.push_back(static_cast<std::size_t>(column - table.columns.begin()));
  }
  return out;
}

result<void> find_json_columns(const query_function& query, table_definition& table) {
  MOLDAU_TRY_ASSIGN(const query_rows checks,
                    query("SELECT CHECK_CLAUSE FROM information_schema.CHECK_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = " +
                          quote_text(table.name.space) + " AND TABLE_NAME = " + quote_text(table.name.name)));
  for (column_definition& column : table.columns) {
    const std::string clause = "json_valid(" + quote_name(column.name) + ")";
    column.holds_json = std::ranges::any_of(checks, [&](const query_row& row) { return row.at(0) == clause; });
  }
  return {};
}

void add_binary_kind(column_definition& logged, const column_definition& current) {
  const bool is_logged_as_binary = current.kind >= column_kind::uuid;
  if (is_logged_as_binary && logged.kind == column_kind::string && logged.charset == "binary" &&
      logged.size == current.size) {
    logged.kind = current.kind;
  }
}

/// The column that has the place of one whose name the catalog no longer has, if it may be that one under a new name.
const column_definition* renamed_column(const table_definition& logged, std::size_t index,
                                        const table_definition& current) {
  const auto has_name_of = [](const table_definition& table, const column_definition& column) {
    return std::ranges::find(table.columns, column.name, &column_definition::name) != table.columns.end();
  };
  // Counted from the last column that both have, because others may have been added or dropped before it.
  std::size_t first = index;
  while (first > 0 && !has_name_of(current, logged.columns[first - 1])) --first;
  std::size_t place = index - first;
  if (first > 0) {
    const auto anchor = std::ranges::find(current.columns, logged.columns[first - 1].name, &column_definition::name);
    place += static_cast<std::size_t>(anchor - current.columns.begin()) + 1;
  }
  if (place >= current.columns.size() || has_name_of(logged, current.columns[place])) return nullptr;
  return &current.columns[place];
}

void add_catalog_details(column_definition& logged, const column_definition& current) {
  add_binary_kind(logged, current);
  if (logged.kind != current.kind) return;
  logged.has_float_scale = current.has_float_scale;
  logged.characters = current.characters;
  logged.is_boolean = current.is_boolean && logged.size == 1 && !logged.is_unsigned;
  logged.is_auto_increment = current.is_auto_increment;
  logged.holds_json = current.holds_json;
  if (logged.is_nullable != current.is_nullable) return;
  logged.default_text = current.default_text;
  logged.has_default_now = current.has_default_now;
}

}  // namespace

result<std::vector<table_id>> list_tables(const query_function& query) {
  MOLDAU_TRY_ASSIGN(const query_rows rows, query("SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES "
                                                 "WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')"));
  std::vector<table_id> out;
  for (const query_row& row : rows) out.push_back({row.at(0).value_or(""), row.at(1).value_or("")});
  std::ranges::sort(out);
  return out;
}

result<catalog_table> describe_table(const query_function& query, const table_id& name, flavor server) {
  const std::string where =
      " WHERE TABLE_SCHEMA = " + quote_text(name.space) + " AND TABLE_NAME = " + quote_text(name.name);
  catalog_table out{.definition = {.name = name}};
  MOLDAU_TRY_ASSIGN(const query_rows types, query("SELECT TABLE_TYPE FROM information_schema.TABLES" + where));
  if (types.empty()) return out;
  if (types[0][0] == "SYSTEM VERSIONED") {
    return fatal("Table " + name.text() +
                 " is system-versioned, so the binary log mixes its rows with their history. Leave it out "
                 "with table.exclude.list");
  }
  out.is_sequence = types[0][0] == "SEQUENCE";
  MOLDAU_TRY_ASSIGN(const query_rows rows,
                    query("SELECT " + std::string(column_fields) + " FROM information_schema.COLUMNS" + where +
                          " ORDER BY ORDINAL_POSITION"));
  std::size_t marked_count = 0;
  for (const query_row& row : rows) {
    MOLDAU_TRY_ASSIGN(out.definition.columns.emplace_back(), read_column(row, name, server));
    if (row.at(column_key_field) == "PRI") ++marked_count;
  }
  const auto is_long_text = [](const query_row& row) { return row.at(1) == "longtext"; };
  if (server == flavor::mariadb && std::ranges::any_of(rows, is_long_text)) {
    MOLDAU_TRY(find_json_columns(query, out.definition));
  }
  MOLDAU_TRY_ASSIGN(out.definition.key, read_key(query, out.definition, marked_count));
  return out;
}

result<void> complete_table_map(table_definition& logged, const table_definition& current, charsets& text) {
  std::string buffer;
  for (column_definition& column : logged.columns) {
    if (column.collation != 0) {
      MOLDAU_TRY_ASSIGN(column.charset, text.name_of(column.collation));
    }
    for (std::string& label : column.labels) {
      MOLDAU_TRY_ASSIGN(const std::string_view converted, text.to_utf8(column.charset, label, buffer));
      label = std::string(converted);
    }
    const auto now = std::ranges::find(current.columns, column.name, &column_definition::name);
    if (now != current.columns.end()) {
      add_catalog_details(column, *now);
    } else {
      column.is_internal = column.name.starts_with("DB_ROW_HASH_") || column.name.starts_with("!hidden!");
      const auto index = static_cast<std::size_t>(&column - logged.columns.data());
      if (const column_definition* renamed = renamed_column(logged, index, current)) add_binary_kind(column, *renamed);
    }
  }
  return {};
}

}  // namespace moldau::connectors::cdc::mysql
