#include "sql/dialects/mariadb_cursor.hpp"

#include <algorithm>
#include <utility>

#include "common/sql/times.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// `charsetnr` of bytes; everything else is text.
constexpr unsigned int binary_charset = 63;
constexpr std::size_t first_buffer_bytes = 256;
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

/// MariaDB sends JSON and UUID as text, and names them beside it. Client libraries before 3.1.8 don't tell.
std::string_view extended_type(const MYSQL_FIELD& field, mariadb_field_attr_t which) {
  static decltype(mariadb_field_attr)* const find =
      client_library("libmariadb.so.3", "libmariadb3").find("mariadb_field_attr");
  MARIADB_CONST_STRING text{};
  return find != nullptr && find(&text, &field, which) == 0 && text.str != nullptr
             ? std::string_view(text.str, text.length)
             : std::string_view();
}

/// Corrects the types of `set_type` that lose a value's meaning, or can't hold all values.
void set_exact_type(column& to, const MYSQL_FIELD& from) {
  const bool is_unsigned = (from.flags & UNSIGNED_FLAG) != 0;
  // A counter doesn't reach 2^63, and converters and targets want an integer as a key.
  const bool is_counter = (from.flags & AUTO_INCREMENT_FLAG) != 0;
  if ((from.type == MYSQL_TYPE_LONGLONG && is_unsigned && !is_counter) || to.bits == 64) {
    to.type = column_type::numeric;
    to.precision = 20;
  } else if (to.bits > 0) {
    to.type = to.bits == 1 ? column_type::boolean : column_type::int64;
  } else if (from.type == MYSQL_TYPE_TINY && is_unsigned) {
    to.type = column_type::int16;
  } else if (from.type == MYSQL_TYPE_SHORT && is_unsigned) {
    to.type = column_type::int32;
  } else if (from.type == MYSQL_TYPE_YEAR && to.type == column_type::int16) {
    to.type = column_type::int32;
  } else if (from.type == MYSQL_TYPE_JSON || extended_type(from, MARIADB_FIELD_ATTR_FORMAT_NAME) == "json") {
    to.type = column_type::text;
    to.declared = "JSON";
  } else if (extended_type(from, MARIADB_FIELD_ATTR_DATA_TYPE_NAME) == "uuid") {
    to.declared = "UUID";
  }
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
        if (of.bits > 0) return parse_decimal(std::to_string(static_cast<std::uint64_t>(number)));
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
      case column_type::time:
        return value(microseconds_of(from.time));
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

}  // namespace

std::vector<column> mariadb_columns(MYSQL_STMT* of, const mariadb_mapping& how) {
  std::vector<column> out;
  const mariadb_result described(my().stmt_result_metadata(of));
  if (!described) return out;
  const MYSQL_FIELD* const fields = my().fetch_fields(described.get());
  for (unsigned int i = 0; i < my().stmt_field_count(of); ++i) {
    column one{.name = std::string(fields[i].name, fields[i].name_length)};
    set_type(one, fields[i], how);
    if (how.is_exact) set_exact_type(one, fields[i]);
    one.is_nullable = (fields[i].flags & NOT_NULL_FLAG) == 0;
    one.is_in_key = (fields[i].flags & PRI_KEY_FLAG) != 0;
    one.is_generated = (fields[i].flags & AUTO_INCREMENT_FLAG) != 0;
    one.has_default = (fields[i].flags & NO_DEFAULT_VALUE_FLAG) == 0;
    out.push_back(std::move(one));
  }
  return out;
}

result<std::unique_ptr<cursor>> open_mariadb_cursor(MYSQL* on, mariadb_statement statement, const mariadb_mapping& how,
                                                    const time_zone& zone, const time_zone& session_zone) {
  auto columns = mariadb_columns(statement.get(), how);
  if (columns.empty()) return fail(not_possible, "MariaDB: the statement returns no rows");
  auto out = std::make_unique<mariadb_cursor>(on, std::move(statement), std::move(columns), zone, session_zone,
                                              how.zero_dates);
  MOLDAU_TRY(out->begin());
  return out;
}

}  // namespace moldau::connectors::sql
