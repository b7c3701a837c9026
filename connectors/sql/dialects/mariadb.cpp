#include <algorithm>
#include <chrono>
#include <cmath>
#include <utility>

#include "common/sql/mariadb_connection.hpp"
#include "common/sql/times.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/hex.hpp"
#include "core/values/logical_types.hpp"
#include "sql/access.hpp"
#include "sql/dialects/column_fit.hpp"
#include "sql/dialects/mariadb_cursor.hpp"
#include "sql/dialects/type_names.hpp"
#include "sql/dialects/value_text.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

std::size_t size_of(const row& one) {
  std::size_t out = 16;
  for (const value& part : one)
    out += 16 + (part.kind() == value_kind::string ? part.text().size() : part.bytes().size());
  return out;
}

/// `sessionVariables` are separated by commas or semicolons, and SET needs commas.
std::string with_commas(std::string variables) {
  char quote = 0;
  for (char& one : variables) {
    if (one == quote) {
      quote = 0;
    } else if (quote == 0 && (one == '\'' || one == '"')) {
      quote = one;
    } else if (quote == 0 && one == ';') {
      one = ',';
    }
  }
  if (variables.ends_with(',')) variables.pop_back();
  return variables;
}

bool has_labels(const column& one) {
  return one.declared == "ENUM" || one.declared == "SET";
}

/// An expression that fails if the condition holds, and is 0 otherwise.
std::string overflow_if(std::string_view marker, const std::string& condition) {
  return "EXP(LENGTH('" + std::string(marker) + "') * 100 * (" + condition + ")) > 1";
}

class mariadb_database final : public database {
 public:
  mariadb_database(mariadb_handle handle, const access& to)
      : handle_(std::move(handle)), zone_(to.zone), mapping_(to.url), exact_mapping_(to.url, true) {
    unsigned long capabilities = 0;
    my().get_info(handle_.get(), MARIADB_CONNECTION_EXTENDED_SERVER_CAPABILITIES, &capabilities);
    takes_arrays_ = (capabilities & (MARIADB_CLIENT_STMT_BULK_OPERATIONS >> 32U)) != 0;
  }

  result<void> prepare_session(const access& to) {
    if (to.url.parameter("createDatabaseIfNotExist") == "true" && !to.url.database.empty()) {
      MOLDAU_TRY(run("CREATE DATABASE IF NOT EXISTS " + quoted(std::string_view(to.url.database))));
      MOLDAU_TRY(run("USE " + quoted(std::string_view(to.url.database))));
    }
    if (const std::string variables = to.url.parameter("sessionVariables"); !variables.empty()) {
      MOLDAU_TRY(run("SET " + with_commas(variables)));
    }
    if (const std::string statement = to.url.parameter("initSql"); !statement.empty()) MOLDAU_TRY(run(statement));
    if (!to.isolation.empty()) {
      isolation_ = to.isolation;
      MOLDAU_TRY(run("SET SESSION TRANSACTION ISOLATION LEVEL " + isolation_));
    }
    // Whatever the server's defaults are: refuse values instead of cutting them, keep a key of 0 and an empty text, and
    // let each query see the latest commits.
    MOLDAU_TRY(
        run("SET autocommit = 1, sql_mode = CONCAT(REPLACE(@@sql_mode, 'EMPTY_STRING_IS_NULL', 'STRICT_ALL_TABLES'), "
            "',STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO')"));
    MOLDAU_TRY(update_session_zone());
    MOLDAU_TRY_ASSIGN(
        const auto got,
        query("SELECT @@max_allowed_packet, (SELECT MAX(collation_name) FROM information_schema.collations WHERE "
              "collation_name IN ('utf8mb4_nopad_bin', 'utf8mb4_0900_bin'))",
              {}, 0));
    MOLDAU_TRY_ASSIGN(const row one, got->next());
    packet_bytes_ = static_cast<std::size_t>(one[0].integer());
    // The servers with such a collation are also those whose TEXT and BLOB columns can have a default.
    has_large_defaults_ = !one[1].is_null();
    if (!one[1].is_null()) exact_collation_ = as_text(one[1].bytes());
    return {};
  }

  [[nodiscard]] const time_zone& zone() const override { return zone_; }
  /// The session has the zone's current offset, not its name: NOW() is local time, TIMESTAMP values stay unambiguous
  /// when clocks are set back, and the server needs no time zone tables.
  result<void> update_session_zone() override {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const std::int64_t now_us = std::chrono::duration_cast<std::chrono::microseconds>(now).count();
    // MariaDB accepts offsets from -12:59 to +13:00.
    const std::string offset = std::abs(zone_.offset_s(now_us) - 1) < 13 * 3600 ? zone_.offset_text(now_us) : "+00:00";
    if (has_session_zone_ && offset == session_zone_.name()) return {};
    MOLDAU_TRY(run("SET time_zone = '" + offset + "'"));
    MOLDAU_TRY_ASSIGN(session_zone_, time_zone::find(offset));
    has_session_zone_ = true;
    return {};
  }
  [[nodiscard]] bool mixes_time_types() const override { return zone_.name() == session_zone_.name(); }

  void read_exact_types() override { reads_exact_types_ = true; }
  /// The list of transactions needs the right PROCESS, and may be stale. So a dirty read is compared with a clean one.
  result<bool> has_uncommitted_rows(const std::string& statement, const row& parameters,
                                    const std::vector<std::string>& names) override {
    const std::string checksum = "SELECT CONCAT(COUNT(*), ' ', COALESCE(SUM(CRC32(CONCAT_WS(' ', " + listed(names) +
                                 "))), 0)) FROM (" + statement + ") polled";
    MOLDAU_TRY(run("SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED"));
    const result<std::vector<std::string>> dirty = query_texts(checksum, parameters);
    MOLDAU_TRY(run("SET SESSION TRANSACTION ISOLATION LEVEL " + isolation_));
    MOLDAU_TRY(dirty);
    MOLDAU_TRY_ASSIGN(const std::vector<std::string> committed, query_texts(checksum, parameters));
    return *dirty != committed;
  }
  result<std::vector<table_name>> tables(const std::vector<std::string>& types, const std::string& catalogs) override {
    std::string wanted = "''";
    for (const std::string& one : types) {
      if (connect::detail::equals_without_case(one, "TABLE")) wanted += ",'BASE TABLE'";
      if (connect::detail::equals_without_case(one, "VIEW")) wanted += ",'VIEW'";
    }
    MOLDAU_TRY_ASSIGN(
        const auto rows,
        query("SELECT table_schema, table_name FROM information_schema.tables WHERE table_type IN (" + wanted +
                  ") AND table_schema NOT IN ('information_schema', 'performance_schema', "
                  "'mysql', 'sys') AND " +
                  (catalogs.empty() ? "(DATABASE() IS NULL OR table_schema = DATABASE())" : "table_schema LIKE ?") +
                  " ORDER BY 1, 2",
              catalogs.empty() ? row() : row{value(catalogs)}, 0));
    std::vector<table_name> out;
    while (true) {
      MOLDAU_TRY_ASSIGN(const row one, rows->next());
      if (one.empty()) return out;
      out.push_back({.schema = std::string(one[0].text()), .name = std::string(one[1].text())});
    }
  }
  result<std::vector<column>> columns(const table_name& of) override {
    const auto prepared = prepare("SELECT * FROM " + quoted(of));
    if (!prepared && prepared.error().code == table_changed) return std::vector<column>();
    if (!prepared) return std::unexpected(prepared.error());
    std::vector<column> out = mariadb_columns(prepared->get(), mapping_);
    if (std::ranges::any_of(out, has_labels)) MOLDAU_TRY(read_labels(of, out));
    return out;
  }
  result<std::vector<std::vector<std::string>>> unique_keys(const table_name& of) override {
    MOLDAU_TRY_ASSIGN(const auto rows,
                      query("SELECT index_name, column_name FROM information_schema.statistics WHERE non_unique = 0 "
                            "AND table_name = ? AND table_schema = COALESCE(NULLIF(?, ''), DATABASE()) ORDER BY 1, "
                            "seq_in_index",
                            {value(of.name), value(of.schema)}, 0));
    std::vector<std::vector<std::string>> out;
    std::string last;
    while (true) {
      MOLDAU_TRY_ASSIGN(const row one, rows->next());
      if (one.empty()) return out;
      if (out.empty() || last != one[0].text()) out.emplace_back();
      last = one[0].text();
      out.back().emplace_back(one[1].text());
    }
  }
  result<std::int64_t> now_us() override {
    MOLDAU_TRY_ASSIGN(const auto rows, query("SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS SIGNED)", {}, 0));
    MOLDAU_TRY_ASSIGN(const row one, rows->next());
    return one[0].integer();
  }

  result<std::unique_ptr<cursor>> query(const std::string& statement, const row& parameters,
                                        std::int64_t fetch_size) override {
    MOLDAU_TRY_ASSIGN(mariadb_statement prepared, prepare(statement));
    if (!parameters.empty()) {
      mariadb_parameters lent({&parameters, 1}, zone_);
      auto binds = lent.of_row(0);
      if (my().stmt_bind_param(prepared.get(), binds.data()) != 0) return statement_error(prepared.get());
      if (my().stmt_execute(prepared.get()) != 0) return statement_error(prepared.get());
    } else if (my().stmt_execute(prepared.get()) != 0) {
      return statement_error(prepared.get());
    }
    // Without a fetch size everything is wanted at once; else rows stay with the server until they are read.
    if (fetch_size == 0 && my().stmt_store_result(prepared.get()) != 0) return statement_error(prepared.get());
    return open_mariadb_cursor(fetch_size == 0 ? nullptr : handle_.get(), std::move(prepared),
                               reads_exact_types_ ? exact_mapping_ : mapping_, zone_, session_zone_);
  }
  [[nodiscard]] value time_parameter(std::int64_t us, const column& as) const override {
    if (is_infinite(us)) return us > 0 ? "infinity" : "-infinity";
    if (as.type == column_type::date) return value::date(static_cast<std::int32_t>(floor_divide(us, us_per_day)));
    return timestamp_text((as.has_zone ? session_zone_ : zone_).to_local_us(us));
  }

  result<void> run(const std::string& statement) override {
    MYSQL* const to = handle_.get();
    if (my().real_query(to, statement.data(), statement.size()) == 0) {
      const mariadb_result ignored(my().store_result(to));
      return {};
    }
    return mariadb_error(my().errno_(to), my().sqlstate(to), my().error(to));
  }
  result<std::int64_t> run_each(const std::string& statement, std::span<const row> rows) override;
  result<void> begin() override { return run("START TRANSACTION"); }
  [[nodiscard]] result<value> fit(const value& one, const column& into, bool may_round) const override;

  [[nodiscard]] std::string type_for(const schema& values, bool is_in_key) const override;
  [[nodiscard]] std::string exact_text_type(int characters) const override {
    return "VARCHAR(" + std::to_string(characters) + ") CHARACTER SET utf8mb4 COLLATE " + exact_collation_;
  }
  result<std::vector<std::string>> defaulted_columns(const table_name& of) override {
    return query_texts(
        "SELECT column_name FROM information_schema.columns WHERE table_name = ? AND table_schema = "
        "COALESCE(NULLIF(?, ''), DATABASE()) AND (column_default <> 'NULL' OR extra <> '')",
        {value(of.name), value(of.schema)});
  }
  result<std::vector<inexact_column>> inexact_columns(const table_name& of) override;
  result<bool> drop_not_null(const table_name& table, const std::string& name) override;
  [[nodiscard]] std::string source_type_for(const schema& values) const override {
    if (values.type() == schema_type::boolean) return "BOOLEAN";
    const bool is_json = values::logical_type_of(values).kind == values::logical_kind::json ||
                         values.parameter(values::postgres_type_parameter).value_or("").starts_with("json");
    if (is_json && !values.parameter("masked") && !values.parameter("truncateLength")) return "JSON";
    const std::int32_t digits = decimal_precision(values);
    return digits > 0 && digits <= 65 && values.scale() <= 30 ? decimal_type(digits, values.scale()) : "";
  }
  result<bool> widen_column(const table_name& table, const column& which, const std::string& type) override;
  [[nodiscard]] std::string default_literal(const value& fitted, const column& of) const override;
  [[nodiscard]] std::string upsert(const table_name& table, const std::vector<std::string>& keys,
                                   const std::vector<std::string>& others,
                                   const upsert_keys& table_keys) const override;
  using database::quoted;
  [[nodiscard]] std::string quoted(std::string_view name) const override { return quote_with('`', name); }

 private:
  result<mariadb_statement> prepare(const std::string& text) {
    mariadb_statement out(my().stmt_init(handle_.get()));
    if (!out) return fail(connection_lost, "MariaDB: the connection is closed");
    if (my().stmt_prepare(out.get(), text.data(), text.size()) != 0) return statement_error(out.get());
    return out;
  }
  /// The text after a column's name in CREATE TABLE; empty if it isn't found.
  result<std::string> column_definition(const table_name& table, const std::string& name);
  result<std::int64_t> run_prepared(std::span<const row> rows);
  result<void> read_labels(const table_name& of, std::vector<column>& into);

  mariadb_handle handle_;
  time_zone zone_;
  time_zone session_zone_;
  bool has_session_zone_ = false;
  mariadb_mapping mapping_;
  mariadb_mapping exact_mapping_;
  bool reads_exact_types_ = false;
  std::string isolation_ = "REPEATABLE READ";
  /// This one ignores trailing spaces, but MySQL before 8.0.17 has no better one.
  std::string exact_collation_ = "utf8mb4_bin";
  bool has_large_defaults_ = false;
  /// MariaDB takes many rows in one message, MySQL doesn't.
  bool takes_arrays_ = false;
  std::size_t packet_bytes_ = 16'000'000;
  std::string kept_text_;
  mariadb_statement kept_;
};

result<std::int64_t> mariadb_database::run_prepared(std::span<const row> rows) {
  MYSQL_STMT* const to = kept_.get();
  mariadb_parameters lent(rows, zone_);
  std::int64_t changed = 0;
  const auto execute = [&](std::vector<MYSQL_BIND> binds, unsigned int count) -> result<void> {
    my().stmt_attr_set(to, STMT_ATTR_ARRAY_SIZE, &count);
    if (my().stmt_bind_param(to, binds.data()) != 0 || my().stmt_execute(to) != 0) return statement_error(to);
    changed += static_cast<std::int64_t>(my().stmt_affected_rows(to));
    return {};
  };
  if (takes_arrays_ && rows.size() > 1) {
    MOLDAU_TRY(execute(lent.as_arrays(), static_cast<unsigned int>(rows.size())));
    return changed;
  }
  for (std::size_t i = 0; i < rows.size(); ++i) MOLDAU_TRY(execute(lent.of_row(i), 0));
  return changed;
}

result<std::int64_t> mariadb_database::run_each(const std::string& statement, std::span<const row> rows) {
  if (statement != kept_text_ || !kept_) {
    kept_.reset();
    MOLDAU_TRY_ASSIGN(kept_, prepare(statement));
    kept_text_ = statement;
  }
  std::int64_t changed = 0;
  while (!rows.empty()) {
    // A message above max_allowed_packet costs the connection.
    std::size_t count = 0;
    std::size_t bytes = 1000;
    while (count < rows.size() && (count == 0 || bytes + size_of(rows[count]) < packet_bytes_ / 2)) {
      bytes += size_of(rows[count++]);
    }
    if (bytes > packet_bytes_) {
      return fail(row_refused, "The row has " + std::to_string(bytes) +
                                   " bytes, more than the server's "
                                   "max_allowed_packet takes");
    }
    MOLDAU_TRY_ASSIGN(const std::int64_t more, run_prepared(rows.first(count)));
    changed += more;
    rows = rows.subspan(count);
  }
  return changed;
}

result<void> mariadb_database::read_labels(const table_name& of, std::vector<column>& into) {
  MOLDAU_TRY_ASSIGN(const auto rows,
                    query("SELECT column_name, column_type FROM information_schema.columns WHERE table_name = ? AND "
                          "table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND data_type IN ('enum', 'set')",
                          {value(of.name), value(of.schema)}, 0));
  while (true) {
    MOLDAU_TRY_ASSIGN(const row one, rows->next());
    if (one.empty()) return {};
    const auto found = std::ranges::find(into, one[0].text(), &column::name);
    if (found == into.end()) continue;
    // "enum('a','b')" becomes ",'a','b',".
    const std::string_view type = as_text(one[1].bytes());
    const std::size_t first = type.find('(') + 1;
    found->labels = "," + std::string(type.substr(first, type.rfind(')') - first)) + ",";
  }
}

result<std::vector<inexact_column>> mariadb_database::inexact_columns(const table_name& of) {
  MOLDAU_TRY_ASSIGN(const auto rows,
                    query("SELECT column_name, data_type = 'char' FROM information_schema.columns WHERE table_name = ? "
                          "AND table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND data_type REGEXP 'char$|text$' "
                          "AND collation_name NOT REGEXP '(nopad|0900)_bin$'",
                          {value(of.name), value(of.schema)}, 0));
  std::vector<inexact_column> out;
  while (true) {
    MOLDAU_TRY_ASSIGN(const row one, rows->next());
    if (one.empty()) return out;
    // CHAR doesn't store trailing spaces.
    const auto exact = [&](const std::string& text) {
      return "CAST(CONVERT(" + (one[1].integer() != 0 ? "RTRIM(" + text + ")" : text) + " USING utf8mb4) AS BINARY)";
    };
    out.push_back({std::string(one[0].text()), exact(quoted(one[0].text())) + " = " + exact("?")});
  }
}

std::string mariadb_database::upsert(const table_name& table, const std::vector<std::string>& keys,
                                     const std::vector<std::string>& others, const upsert_keys& table_keys) const {
  std::vector<std::string> all = keys;
  all.insert(all.end(), others.begin(), others.end());
  std::string assignments;
  for (const std::string& one : all) {
    const std::string name = quoted(std::string_view(one));
    const std::string given = "VALUES(" + name + ")";
    const bool is_changed = others.empty() || std::ranges::find(keys, one) == keys.end();
    std::string assigned = is_changed ? given : name;
    const bool is_inexact = std::ranges::find(table_keys.inexact, one) != table_keys.inexact.end();
    // Any unique index can cause the update.
    const bool may_differ = table_keys.has_other_key && std::ranges::find(keys, one) != keys.end();
    if (!is_changed && !is_inexact && !may_differ) continue;
    const auto guard = [&](std::string_view marker, const std::string& condition) {
      assigned = "IF(" + overflow_if(marker, condition) + ", " + name + ", " + assigned + ")";
    };
    if (is_inexact) {
      guard(key_conflict_marker,
            name + " = " + given + " AND CAST(" + name + " AS BINARY) <> CAST(" + given + " AS BINARY)");
    }
    if (may_differ) guard(other_key_marker, "NOT (" + name + " <=> " + given + ")");
    assignments += (assignments.empty() ? "" : ",") + name + "=" + assigned;
  }
  return insert(table, all) + " ON DUPLICATE KEY UPDATE " + assignments;
}

std::string mariadb_database::default_literal(const value& fitted, const column& of) const {
  std::string text;
  append_value_text(text, fitted, zone_);
  // Hexadecimal digits mean the same in every sql_mode. MySQL needs the parentheses for TEXT and BLOB columns.
  const std::string bytes = "X'" + values::to_hex(text) + "'";
  const bool is_large = of.type == column_type::bytes || of.type == column_type::text;
  if (is_large && !has_large_defaults_) return "NULL";
  if (of.type == column_type::bytes) return "(" + bytes + ")";
  if (of.type == column_type::text) return "(CONVERT(" + bytes + " USING utf8mb4))";
  return text.contains('\\') ? bytes : quote_with('\'', text);
}

result<value> mariadb_database::fit(const value& one, const column& into, bool may_round) const {
  if (one.is_null()) return one;
  if (into.bits > 0) {
    // As text, the number 5 would be stored as the character '5'.
    MOLDAU_TRY_ASSIGN(const std::string bytes, bit_column_bytes(one, into));
    return value::bytes(as_bytes(bytes));
  }
  // MariaDB would take a number for the index of a member.
  if (has_labels(into) && one.kind() != value_kind::string) return refuse_value(into, "a value that is no text");
  if (has_labels(into) && number_text(one) && !into.labels.contains(",'" + std::string(one.text()) + "',")) {
    return refuse_value(into, "a number that is none of its labels");
  }
  if (into.declared == "YEAR") {
    const std::string day = one.kind() == value_kind::date ? date_text(one.integer()) : "";
    if (!day.empty() && !day.ends_with("-01-01") && !may_round) return refuse_rounding(into);
    const auto year = whole_number(day.empty() ? number_text(one).value_or("") : day.substr(0, day.size() - 6));
    // MariaDB would take 24 for 2024.
    if (!year || *year < 1901 || *year > 2155) return refuse_value(into, "anything but the years 1901 to 2155");
    return value(*year);
  }
  MOLDAU_TRY_ASSIGN(value out, fit_to_column(*this, one, into, may_round));
  if (into.type != column_type::date && into.type != column_type::timestamp) return out;
  if (out.kind() == value_kind::date && into.has_zone && std::abs(out.integer()) < 100'000) {
    return time_parameter(zone_.to_utc_us(out.integer() * us_per_day), into);
  }
  const std::string text = out.kind() == value_kind::date ? date_text(out.integer()) : std::string(out.text());
  if (text.starts_with('-') || (text.find('-') > 4 && one.kind() != value_kind::string)) {
    return refuse_value(into, "a year outside of 0 to 9999");
  }
  return out;
}

// MODIFY replaces a column's whole definition, so the server's own text of it is repeated.
result<std::string> mariadb_database::column_definition(const table_name& table, const std::string& name) {
  MOLDAU_TRY_ASSIGN(const auto rows, query("SHOW CREATE TABLE " + quoted(table), {}, 0));
  MOLDAU_TRY_ASSIGN(const row one, rows->next());
  const std::string_view created = one.size() >= 2 ? as_text(one[1].bytes()) : "";
  for (const char quote : {'`', '"'}) {
    const std::string start = "\n  " + quote_with(quote, name) + " ";
    const std::size_t at = created.find(start);
    if (at == std::string::npos) continue;
    std::string definition(created.substr(at + start.size()));
    definition.resize(std::min(definition.find('\n'), definition.size()));
    if (definition.ends_with(',')) definition.pop_back();
    return definition;
  }
  return std::string();
}

result<bool> mariadb_database::drop_not_null(const table_name& table, const std::string& name) {
  MOLDAU_TRY_ASSIGN(std::string definition, column_definition(table, name));
  bool is_in_text = false;
  for (std::size_t i = 0; i < definition.size(); ++i) {
    if (definition[i] == '\'') is_in_text = !is_in_text;
    if (is_in_text || !std::string_view(definition).substr(i).starts_with(" NOT NULL")) continue;
    definition.erase(i, std::string_view(" NOT").size());
    MOLDAU_TRY(run("ALTER TABLE " + quoted(table) + " MODIFY " + quoted(std::string_view(name)) + " " + definition));
    break;
  }
  return !definition.empty();
}

result<bool> mariadb_database::widen_column(const table_name& table, const column& which, const std::string& type) {
  MOLDAU_TRY_ASSIGN(const std::string definition, column_definition(table, which.name));
  const std::string old_type = definition.substr(0, definition.find_first_of("( "));
  if (old_type != "decimal" && !old_type.ends_with("int")) return false;
  MOLDAU_TRY(run("ALTER TABLE " + quoted(table) + " MODIFY " + quoted(std::string_view(which.name)) + " " + type +
                 definition.substr(std::min(definition.find(' '), definition.size()))));
  return true;
}

std::string mariadb_database::type_for(const schema& values, bool is_in_key) const {
  static constexpr type_names names = {.date = "DATE",
                                       .time = "TIME(3)",
                                       .timestamp = "DATETIME(3)",
                                       .boolean = "TINYINT",
                                       .int8 = "TINYINT",
                                       .int16 = "SMALLINT",
                                       .int32 = "INT",
                                       .int64 = "BIGINT",
                                       .float32 = "FLOAT",
                                       .float64 = "DOUBLE",
                                       .text = "LONGTEXT CHARACTER SET utf8mb4",
                                       .bytes = "LONGBLOB",
                                       .nested = "LONGTEXT CHARACTER SET utf8mb4"};
  if (values.parameter(microseconds_parameter)) return values.name() == time_name ? "TIME(6)" : "DATETIME(6)";
  if (values.name() == decimal_name) return "DECIMAL(65," + std::to_string(std::clamp(values.scale(), 0, 30)) + ")";
  // Keys need an end, and "a" isn't "A" there.
  if (is_in_key && values.type() == schema_type::string) return exact_text_type(255);
  if (is_in_key && values.type() == schema_type::bytes) return "VARBINARY(255)";
  return names.of(values);
}

}  // namespace

result<std::unique_ptr<database>> open_mariadb(const access& to) {
  MOLDAU_TRY_ASSIGN(mariadb_handle handle, connect_mariadb(to));
  auto out = std::make_unique<mariadb_database>(std::move(handle), to);
  MOLDAU_TRY(out->prepare_session(to));
  return out;
}

}  // namespace moldau::connectors::sql
