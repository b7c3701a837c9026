#include <algorithm>
#include <chrono>
#include <cmath>
#include <limits>
#include <utility>

#include "access.hpp"
#include "column_fit.hpp"
#include "common/sql/mariadb_connection.hpp"
#include "common/sql/times.hpp"
#include "moldau/connect/decimal.hpp"
#include "type_names.hpp"
#include "value_text.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// `charsetnr` of bytes; everything else is text.
constexpr unsigned int binary_charset = 63;
constexpr std::size_t first_buffer_bytes = 256;
/// An upsert can't raise an error of its own. It overflows a number instead, and the message then quotes this.
constexpr std::string_view key_conflict_marker = "moldau_key_conflict";

struct close_mariadb_statement {
  void operator()(MYSQL_STMT* one) const { my().stmt_close(one); }
};
struct free_mariadb_result {
  void operator()(MYSQL_RES* one) const { my().free_result(one); }
};
using mariadb_statement = std::unique_ptr<MYSQL_STMT, close_mariadb_statement>;
using mariadb_result = std::unique_ptr<MYSQL_RES, free_mariadb_result>;

std::unexpected<error> statement_error(MYSQL_STMT* of) {
  if (my().stmt_errno(of) == 1690 && std::string_view(my().stmt_error(of)).contains(key_conflict_marker)) {
    return fail(row_refused,
                "The table has a row whose key differs from the record's only in case, accents or trailing spaces, "
                "and the record would overwrite it. Give the key's column the collation utf8mb4_nopad_bin (MariaDB) "
                "or utf8mb4_0900_bin (MySQL)");
  }
  return mariadb_error(my().stmt_errno(of), my().stmt_sqlstate(of), my().stmt_error(of));
}

/// The URL's choices for reading values.
struct mariadb_mapping {
  explicit mariadb_mapping(const database_url& url)
      : is_mysql(url.is_mysql),
        has_tiny_booleans(!url.is_mysql && url.parameter("tinyInt1isBit") != "false"),
        has_years_as_dates(url.parameter("yearIsDateType") != "false"),
        zero_dates(url.parameter("zeroDateTimeBehavior")) {}

  /// `jdbc:mysql:`: Java's two drivers differ in small integers.
  bool is_mysql;
  bool has_tiny_booleans;
  bool has_years_as_dates;
  std::string zero_dates;
};

/// `decimals` of a column whose digits after the point aren't fixed.
constexpr unsigned int floating_decimals = 31;

void set_type(column& to, const MYSQL_FIELD& from, const mariadb_mapping& how) {
  const bool is_mysql = how.is_mysql;
  const bool is_unsigned = (from.flags & UNSIGNED_FLAG) != 0;
  const bool is_binary = from.charsetnr == binary_charset;
  switch (from.type) {
    case MYSQL_TYPE_TINY:
      to.declared = "TINYINT";
      to.type = column_type::int8;
      if (is_unsigned) to.type = is_mysql ? column_type::int16 : column_type::int32;
      if (how.has_tiny_booleans && from.length == 1) to.type = column_type::boolean;
      return;
    case MYSQL_TYPE_SHORT:
      to.declared = "SMALLINT";
      to.type = column_type::int16;
      if (is_unsigned) to.type = is_mysql ? column_type::int32 : column_type::int64;
      return;
    case MYSQL_TYPE_INT24:
    case MYSQL_TYPE_LONG:
      to.declared = "INT";
      to.type = is_unsigned && from.type == MYSQL_TYPE_LONG ? column_type::int64 : column_type::int32;
      return;
    case MYSQL_TYPE_LONGLONG:
      to.declared = "BIGINT";
      to.type = column_type::int64;
      return;
    case MYSQL_TYPE_FLOAT:
    case MYSQL_TYPE_DOUBLE:
      to.declared = from.type == MYSQL_TYPE_FLOAT ? "FLOAT" : "DOUBLE";
      to.type = from.type == MYSQL_TYPE_FLOAT ? column_type::float32 : column_type::float64;
      if (from.decimals < floating_decimals) {
        to.precision = static_cast<std::int32_t>(from.length);
        to.scale = static_cast<std::int32_t>(from.decimals);
      }
      return;
    case MYSQL_TYPE_DECIMAL:
    case MYSQL_TYPE_NEWDECIMAL:
      to.declared = "DECIMAL";
      to.type = column_type::numeric;
      to.scale = static_cast<std::int32_t>(from.decimals);
      // The length counts the sign and the point.
      to.precision = static_cast<std::int32_t>(from.length) - (is_unsigned ? 0 : 1) - (from.decimals > 0 ? 1 : 0);
      return;
    case MYSQL_TYPE_DATE:
    case MYSQL_TYPE_NEWDATE:
    case MYSQL_TYPE_YEAR:
      to.declared = from.type == MYSQL_TYPE_YEAR ? "YEAR" : "DATE";
      to.type = from.type == MYSQL_TYPE_YEAR && !how.has_years_as_dates ? column_type::int16 : column_type::date;
      return;
    case MYSQL_TYPE_TIME:
      to.declared = "TIME";
      to.type = column_type::time;
      to.scale = static_cast<std::int32_t>(from.decimals);
      return;
    case MYSQL_TYPE_DATETIME:
    case MYSQL_TYPE_TIMESTAMP:
      to.has_zone = from.type == MYSQL_TYPE_TIMESTAMP;
      to.declared = to.has_zone ? "TIMESTAMP" : "DATETIME";
      to.scale = static_cast<std::int32_t>(from.decimals);
      to.type = column_type::timestamp;
      return;
    case MYSQL_TYPE_BIT:
      to.declared = "BIT";
      to.bits = static_cast<std::int32_t>(from.length);
      to.type = from.length > 8 ? column_type::int64 : column_type::int8;
      if (!is_mysql && from.length == 1) to.type = column_type::boolean;
      return;
    case MYSQL_TYPE_NULL:
      to.declared = "NULL";
      to.type = column_type::text;
      return;
    default:
      to.declared = is_binary ? "BINARY" : "TEXT";
      to.type = is_binary && (from.flags & (ENUM_FLAG | SET_FLAG)) == 0 && from.type != MYSQL_TYPE_JSON
                    ? column_type::bytes
                    : column_type::text;
      if ((from.flags & (ENUM_FLAG | SET_FLAG)) != 0) to.declared = (from.flags & ENUM_FLAG) != 0 ? "ENUM" : "SET";
      // The length counts bytes of the connection's utf8mb4.
      if (from.type == MYSQL_TYPE_VAR_STRING && !is_binary) to.precision = static_cast<std::int32_t>(from.length / 4);
      // CHAR(1) takes a boolean as a digit.
      if (from.type == MYSQL_TYPE_STRING && to.declared == "TEXT" && from.length == 4) to.precision = 1;
  }
}

std::vector<column> mariadb_columns(MYSQL_STMT* of, const mariadb_mapping& how) {
  std::vector<column> out;
  const mariadb_result described(my().stmt_result_metadata(of));
  if (!described) return out;
  const MYSQL_FIELD* const fields = my().fetch_fields(described.get());
  for (unsigned int i = 0; i < my().stmt_field_count(of); ++i) {
    column one{.name = std::string(fields[i].name, fields[i].name_length)};
    set_type(one, fields[i], how);
    one.is_nullable = (fields[i].flags & NOT_NULL_FLAG) == 0;
    one.is_in_key = (fields[i].flags & PRI_KEY_FLAG) != 0;
    one.is_generated = (fields[i].flags & AUTO_INCREMENT_FLAG) != 0;
    one.has_default = (fields[i].flags & NO_DEFAULT_VALUE_FLAG) == 0;
    out.push_back(std::move(one));
  }
  return out;
}

std::int64_t microseconds_of(const MYSQL_TIME& from) {
  const std::int64_t out = ((from.day * 24LL + from.hour) * 60 + from.minute) * 60'000'000LL +
                           from.second * 1'000'000LL + static_cast<std::int64_t>(from.second_part);
  return from.neg != 0 ? -out : out;
}

/// Where one column of a row arrives.
struct fetched_column {
  long long integer = 0;
  float small_number = 0;
  double number = 0;
  MYSQL_TIME time = {};
  std::string text = {};
  unsigned long length = 0;
  my_bool is_null = 0;
  my_bool is_cut = 0;
};

class mariadb_cursor final : public cursor {
 public:
  /// `on` is told to give up if the rows aren't read to their end; null if all of them are here.
  mariadb_cursor(MYSQL* on, mariadb_statement statement, std::vector<column> columns, time_zone zone,
                 time_zone session_zone, std::string zero_dates)
      : zone_(std::move(zone)),
        session_zone_(std::move(session_zone)),
        zero_dates_(std::move(zero_dates)),
        on_(on),
        statement_(std::move(statement)),
        columns_(std::move(columns)),
        fetched_(columns_.size()),
        binds_(columns_.size()) {
    const mariadb_result described(my().stmt_result_metadata(statement_.get()));
    const MYSQL_FIELD* const fields = my().fetch_fields(described.get());
    for (std::size_t i = 0; i < columns_.size(); ++i) bind(i, fields[i]);
  }
  mariadb_cursor(const mariadb_cursor&) = delete;
  mariadb_cursor& operator=(const mariadb_cursor&) = delete;
  ~mariadb_cursor() override {
    // Closing the statement would read all that is left.
    if (on_ != nullptr) my().cancel(on_);
  }

  result<void> begin() {
    if (my().stmt_bind_result(statement_.get(), binds_.data()) != 0) return statement_error(statement_.get());
    return {};
  }
  [[nodiscard]] const std::vector<column>& columns() const override { return columns_; }

  result<row> next() override {
    const int code = my().stmt_fetch(statement_.get());
    if (code == MYSQL_NO_DATA) {
      on_ = nullptr;
      return row();
    }
    if (code != 0 && code != MYSQL_DATA_TRUNCATED) return statement_error(statement_.get());
    row out;
    out.reserve(columns_.size());
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      if (fetched_[i].is_null != 0) {
        out.emplace_back();
        continue;
      }
      MOLDAU_TRY_ASSIGN(value one, read(i));
      out.push_back(std::move(one));
    }
    return out;
  }

 private:
  void bind(std::size_t index, const MYSQL_FIELD& field) {
    MYSQL_BIND& to = binds_[index];
    fetched_column& from = fetched_[index];
    to.length = &from.length;
    to.is_null = &from.is_null;
    to.error = &from.is_cut;
    switch (columns_[index].type) {
      case column_type::boolean:
      case column_type::int8:
      case column_type::int16:
      case column_type::int32:
      case column_type::int64:
        if (field.type == MYSQL_TYPE_BIT) break;
        to.buffer_type = MYSQL_TYPE_LONGLONG;
        to.buffer = &from.integer;
        to.is_unsigned = (field.flags & UNSIGNED_FLAG) != 0 ? 1 : 0;
        return;
      case column_type::float32:
        to.buffer_type = MYSQL_TYPE_FLOAT;
        to.buffer = &from.small_number;
        return;
      case column_type::float64:
        to.buffer_type = MYSQL_TYPE_DOUBLE;
        to.buffer = &from.number;
        return;
      case column_type::date:
        if (field.type == MYSQL_TYPE_YEAR) {
          to.buffer_type = MYSQL_TYPE_LONGLONG;
          to.buffer = &from.integer;
          return;
        }
        [[fallthrough]];
      case column_type::time:
      case column_type::timestamp:
        to.buffer_type = MYSQL_TYPE_DATETIME;
        if (columns_[index].type == column_type::time) to.buffer_type = MYSQL_TYPE_TIME;
        to.buffer = &from.time;
        to.buffer_length = sizeof from.time;
        return;
      default:
        break;
    }
    from.text.resize(first_buffer_bytes);
    to.buffer_type = field.charsetnr == binary_charset ? MYSQL_TYPE_BLOB : MYSQL_TYPE_STRING;
    to.buffer = from.text.data();
    to.buffer_length = from.text.size();
  }

  /// Text that didn't fit is asked for again.
  result<std::string_view> text(std::size_t index) {
    fetched_column& from = fetched_[index];
    if (from.length > from.text.size()) {
      longer_.resize(from.length);
      MYSQL_BIND whole = binds_[index];
      whole.buffer = longer_.data();
      whole.buffer_length = longer_.size();
      if (my().stmt_fetch_column(statement_.get(), &whole, static_cast<unsigned int>(index), 0) != 0) {
        return statement_error(statement_.get());
      }
      return std::string_view(longer_).substr(0, from.length);
    }
    return std::string_view(from.text).substr(0, from.length);
  }

  result<value> read(std::size_t index) {
    const column& of = columns_[index];
    const fetched_column& from = fetched_[index];
    std::int64_t number = from.integer;
    if (of.declared == "BIT") {
      MOLDAU_TRY_ASSIGN(const std::string_view bits, text(index));
      number = 0;
      for (const char one : bits) number = number << 8 | static_cast<unsigned char>(one);
    }
    switch (of.type) {
      case column_type::boolean:
        if (number != 0 && number != 1) {
          return fail(row_refused, "Column " + of.name + " is read as a boolean but holds " + std::to_string(number) +
                                       ": add tinyInt1isBit=false to the URL");
        }
        return value(number != 0);
      case column_type::int8:
        return value(static_cast<std::int8_t>(number));
      case column_type::int16:
        return value(static_cast<std::int16_t>(number));
      case column_type::int32:
        return value(static_cast<std::int32_t>(number));
      case column_type::int64:
        if (binds_[index].is_unsigned != 0 && number < 0) {
          return fail(row_refused, "Column " + of.name + " holds a number above 9223372036854775807");
        }
        return value(number);
      case column_type::float32:
        return value(from.small_number);
      case column_type::float64:
        return value(from.number);
      case column_type::numeric: {
        MOLDAU_TRY_ASSIGN(const std::string_view digits, text(index));
        return parse_decimal(digits, of.scale);
      }
      case column_type::bytes: {
        MOLDAU_TRY_ASSIGN(const std::string_view bytes, text(index));
        return value::bytes(as_bytes(bytes));
      }
      case column_type::date:
      case column_type::timestamp:
        return read_day(of, from);
      case column_type::time: {
        const std::int64_t ms = floor_divide(microseconds_of(from.time), 1000);
        if (!std::in_range<std::int32_t>(ms)) return fail(row_refused, "Column " + of.name + " holds too long a time");
        return value::time(static_cast<std::int32_t>(ms));
      }
      default: {
        MOLDAU_TRY_ASSIGN(const std::string_view letters, text(index));
        return value(letters);
      }
    }
  }
  [[nodiscard]] result<value> read_day(const column& of, const fetched_column& from) const {
    const MYSQL_TIME& time = from.time;
    std::string day = std::to_string(from.integer) + "-01-01";
    if (of.declared != "YEAR") {
      day = std::to_string(time.year) + "-" + std::to_string(time.month) + "-" + std::to_string(time.day);
    }
    day.insert(0, 4 - std::min<std::size_t>(day.find('-'), 4), '0');
    const bool is_zero = of.declared == "YEAR" ? from.integer == 0 : day == "0000-0-0";
    if (is_zero && zero_dates_ != "exception" && zero_dates_ != "round") return value();
    const auto days = parse_date(is_zero && zero_dates_ == "round" ? "0001-01-01" : day);
    if (!days || (is_zero && zero_dates_ == "exception")) {
      return fail(row_refused, "Column " + of.name + " holds " + day + ", which is no date");
    }
    if (of.type == column_type::date) return value::date(*days);
    MYSQL_TIME clock = time;
    clock.day = 0;
    return value((of.has_zone ? session_zone_ : zone_).to_utc_us(*days * us_per_day + microseconds_of(clock)));
  }

  time_zone zone_;
  time_zone session_zone_;
  std::string zero_dates_;
  MYSQL* on_;
  mariadb_statement statement_;
  std::vector<column> columns_;
  std::vector<fetched_column> fetched_;
  std::vector<MYSQL_BIND> binds_;
  std::string longer_;
};

/// Parameters of one row, or of many rows column by column.
class mariadb_parameters {
 public:
  mariadb_parameters(std::span<const row> rows, const time_zone& zone) : rows_(rows.size()), columns_(rows[0].size()) {
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      column_of_values& to = columns_[i];
      to.texts.reserve(rows_);
      for (const row& one : rows) {
        append_value_text(to.texts.emplace_back(), one[i], zone);
        to.indicators.push_back(one[i].is_null() ? STMT_INDICATOR_NULL : STMT_INDICATOR_NONE);
        to.has_bytes = to.has_bytes || one[i].kind() == value_kind::bytes;
      }
      for (std::string& one : to.texts) {
        to.pointers.push_back(one.data());
        to.lengths.push_back(one.size());
      }
    }
  }
  /// For STMT_ATTR_ARRAY_SIZE: arrays of pointers and lengths.
  std::vector<MYSQL_BIND> as_arrays() {
    std::vector<MYSQL_BIND> out(columns_.size());
    for (std::size_t i = 0; i < out.size(); ++i) {
      out[i].buffer_type = columns_[i].has_bytes ? MYSQL_TYPE_BLOB : MYSQL_TYPE_STRING;
      out[i].buffer = columns_[i].pointers.data();
      out[i].length = columns_[i].lengths.data();
      out[i].u.indicator = columns_[i].indicators.data();
    }
    return out;
  }
  std::vector<MYSQL_BIND> of_row(std::size_t index) {
    std::vector<MYSQL_BIND> out(columns_.size());
    for (std::size_t i = 0; i < out.size(); ++i) {
      column_of_values& from = columns_[i];
      out[i].buffer_type = from.has_bytes ? MYSQL_TYPE_BLOB : MYSQL_TYPE_STRING;
      if (from.indicators[index] == STMT_INDICATOR_NULL) out[i].buffer_type = MYSQL_TYPE_NULL;
      out[i].buffer = from.pointers[index];
      out[i].length = &from.lengths[index];
      out[i].buffer_length = from.lengths[index];
    }
    return out;
  }

 private:
  struct column_of_values {
    std::vector<std::string> texts;
    std::vector<char*> pointers;
    std::vector<unsigned long> lengths;
    std::vector<char> indicators;
    bool has_bytes = false;
  };
  std::size_t rows_;
  std::vector<column_of_values> columns_;
};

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

class mariadb_database final : public database {
 public:
  mariadb_database(mariadb_handle handle, const access& to)
      : handle_(std::move(handle)), zone_(to.zone), mapping_(to.url) {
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
    if (!to.isolation.empty()) MOLDAU_TRY(run("SET SESSION TRANSACTION ISOLATION LEVEL " + to.isolation));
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
    return mariadb_columns(prepared->get(), mapping_);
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
    auto columns = mariadb_columns(prepared.get(), mapping_);
    if (columns.empty()) return fail(not_possible, "MariaDB: the statement returns no rows");
    auto out = std::make_unique<mariadb_cursor>(fetch_size == 0 ? nullptr : handle_.get(), std::move(prepared),
                                                std::move(columns), zone_, session_zone_, mapping_.zero_dates);
    MOLDAU_TRY(out->begin());
    return out;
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
  result<std::vector<inexact_column>> inexact_columns(const table_name& of) override;
  result<bool> drop_not_null(const table_name& table, const std::string& name) override;
  [[nodiscard]] std::string default_literal(const value& fitted, const column& of) const override;
  [[nodiscard]] std::string upsert(const table_name& table, const std::vector<std::string>& keys,
                                   const std::vector<std::string>& others, const std::vector<std::string>& conflict,
                                   const std::vector<std::string>& inexact_keys) const override;
  using database::quoted;
  [[nodiscard]] std::string quoted(std::string_view name) const override { return quote_with('`', name); }

 private:
  result<mariadb_statement> prepare(const std::string& text) {
    mariadb_statement out(my().stmt_init(handle_.get()));
    if (!out) return fail(connection_lost, "MariaDB: the connection is closed");
    if (my().stmt_prepare(out.get(), text.data(), text.size()) != 0) return statement_error(out.get());
    return out;
  }
  result<std::int64_t> run_prepared(std::span<const row> rows);

  mariadb_handle handle_;
  time_zone zone_;
  time_zone session_zone_;
  bool has_session_zone_ = false;
  mariadb_mapping mapping_;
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
                                     const std::vector<std::string>& others,
                                     const std::vector<std::string>& /*conflict*/,
                                     const std::vector<std::string>& inexact_keys) const {
  std::vector<std::string> all = keys;
  all.insert(all.end(), others.begin(), others.end());
  std::string assignments;
  for (const std::string& one : all) {
    const std::string name = quoted(std::string_view(one));
    const std::string given = "VALUES(" + name + ")";
    const bool is_changed = others.empty() || std::ranges::find(keys, one) == keys.end();
    std::string assigned = is_changed ? given : name;
    if (std::ranges::find(inexact_keys, one) != inexact_keys.end()) {
      assigned = "IF(EXP(LENGTH('" + std::string(key_conflict_marker) + "') * 100 * (" + name + " = " + given +
                 " AND CAST(" + name + " AS BINARY) <> CAST(" + given + " AS BINARY))) > 1, " + name + ", " + assigned +
                 ")";
    } else if (!is_changed) {
      continue;
    }
    assignments += (assignments.empty() ? "" : ",") + name + "=" + assigned;
  }
  return insert(table, all) + " ON DUPLICATE KEY UPDATE " + assignments;
}

std::string mariadb_database::default_literal(const value& fitted, const column& of) const {
  std::string text;
  append_value_text(text, fitted, zone_);
  // Hexadecimal digits mean the same in every sql_mode. MySQL needs the parentheses for TEXT and BLOB columns.
  const std::string bytes = "X'" + hex_text(as_bytes(text)) + "'";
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
  if ((into.declared == "ENUM" || into.declared == "SET") && one.kind() != value_kind::string) {
    return refuse_value(into, "a value that is no text");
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
result<bool> mariadb_database::drop_not_null(const table_name& table, const std::string& name) {
  std::string created;
  {
    MOLDAU_TRY_ASSIGN(const auto rows, query("SHOW CREATE TABLE " + quoted(table), {}, 0));
    MOLDAU_TRY_ASSIGN(const row one, rows->next());
    if (one.size() >= 2) created = as_text(one[1].bytes());
  }
  for (const char quote : {'`', '"'}) {
    const std::string start = "\n  " + quote_with(quote, name) + " ";
    const std::size_t at = created.find(start);
    if (at == std::string::npos) continue;
    std::string definition = created.substr(at + start.size());
    definition.resize(std::min(definition.find('\n'), definition.size()));
    if (definition.ends_with(',')) definition.pop_back();
    bool is_in_text = false;
    for (std::size_t i = 0; i < definition.size(); ++i) {
      if (definition[i] == '\'') is_in_text = !is_in_text;
      if (is_in_text || !std::string_view(definition).substr(i).starts_with(" NOT NULL")) continue;
      definition.erase(i, std::string_view(" NOT").size());
      MOLDAU_TRY(run("ALTER TABLE " + quoted(table) + " MODIFY " + quoted(std::string_view(name)) + " " + definition));
      break;
    }
    return true;
  }
  return false;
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
