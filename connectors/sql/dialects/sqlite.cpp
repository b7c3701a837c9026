#include <sqlite3.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "common/sql/client_library.hpp"
#include "common/sql/times.hpp"
#include "core/values/hex.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/access.hpp"
#include "sql/dialects/column_fit.hpp"
#include "sql/dialects/sqlite_values.hpp"
#include "sql/dialects/type_names.hpp"
#include "sql/dialects/value_text.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// The functions of libsqlite3 that are used here, under the names that its manual has.
struct sqlite_functions {
  client_library library{"libsqlite3.so.0", "libsqlite3-0"};
#define MOLDAU_FUNCTION(name) decltype(sqlite3_##name)* name = library.find("sqlite3_" #name)
  MOLDAU_FUNCTION(open_v2);
  MOLDAU_FUNCTION(close_v2);
  MOLDAU_FUNCTION(errmsg);
  MOLDAU_FUNCTION(extended_errcode);
  MOLDAU_FUNCTION(busy_timeout);
  MOLDAU_FUNCTION(create_function_v2);
  MOLDAU_FUNCTION(prepare_v2);
  MOLDAU_FUNCTION(finalize);
  MOLDAU_FUNCTION(step);
  MOLDAU_FUNCTION(reset);
  MOLDAU_FUNCTION(clear_bindings);
  MOLDAU_FUNCTION(changes);
  MOLDAU_FUNCTION(db_status);
  MOLDAU_FUNCTION(column_value);
  MOLDAU_FUNCTION(bind_null);
  MOLDAU_FUNCTION(bind_int64);
  MOLDAU_FUNCTION(bind_double);
  MOLDAU_FUNCTION(bind_text64);
  MOLDAU_FUNCTION(bind_blob64);
  MOLDAU_FUNCTION(column_count);
  MOLDAU_FUNCTION(column_name);
  MOLDAU_FUNCTION(column_decltype);
  MOLDAU_FUNCTION(column_type);
  MOLDAU_FUNCTION(column_int64);
  MOLDAU_FUNCTION(column_double);
  MOLDAU_FUNCTION(column_text);
  MOLDAU_FUNCTION(column_blob);
  MOLDAU_FUNCTION(column_bytes);
  MOLDAU_FUNCTION(value_type);
  MOLDAU_FUNCTION(value_int64);
  MOLDAU_FUNCTION(value_double);
  MOLDAU_FUNCTION(value_text);
  MOLDAU_FUNCTION(value_bytes);
  MOLDAU_FUNCTION(result_int64);
  MOLDAU_FUNCTION(result_null);
  MOLDAU_FUNCTION(result_error);
  MOLDAU_FUNCTION(user_data);
#undef MOLDAU_FUNCTION
};

const sqlite_functions& lite() {
  static const sqlite_functions all;
  return all;
}

/// How long another program's lock is waited for, as in Java's driver.
constexpr int busy_timeout_ms = 3000;
constexpr const char* uri_parameters[] = {"cache", "immutable", "mode", "nolock", "psow", "vfs"};
/// SQL function: a timestamp as SQLite's users keep it (text, or milliseconds since 1970) in microseconds.
constexpr const char* us_function = "moldau_timestamp_us";
/// The same for a date, in days.
constexpr const char* days_function = "moldau_date_days";
constexpr const char* unreadable_time = "a time column holds a value that is no date or time";

std::unexpected<error> sqlite_error(sqlite3* of, std::string_view doing) {
  const int code = lite().extended_errcode(of);
  const std::string message = std::string(doing) + ": " + lite().errmsg(of);
  switch (code & 0xff) {
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
    case SQLITE_FULL:
    case SQLITE_NOMEM:
    case SQLITE_PROTOCOL:
      return fail(database_busy, message);
    case SQLITE_CONSTRAINT:
    case SQLITE_MISMATCH:
    case SQLITE_TOOBIG:
      return fail(row_refused, message);
    case SQLITE_SCHEMA:
      return fail(table_changed, message);
    case SQLITE_CANTOPEN:
    case SQLITE_IOERR:
      return fail(connection_lost, message);
    case SQLITE_ERROR:
      if (message.contains(unreadable_time)) return fail(row_refused, message);
      // SQLite has no code of its own for a table or column that isn't there.
      if (message.find("no such table") != std::string::npos || message.find("no such column") != std::string::npos ||
          message.find("has no column") != std::string::npos) {
        return fail(table_changed, message);
      }
      [[fallthrough]];
    default:
      return fail(not_possible, message);
  }
}

struct close_statement {
  void operator()(sqlite3_stmt* of) const { lite().finalize(of); }
};
using statement_handle = std::unique_ptr<sqlite3_stmt, close_statement>;

struct close_database {
  void operator()(sqlite3* of) const { lite().close_v2(of); }
};
using database_handle = std::unique_ptr<sqlite3, close_database>;

/// The stored form of a time: an integer, a floating-point number or a text. Null for the rest.
value stored_time(sqlite3_value* from) {
  switch (lite().value_type(from)) {
    case SQLITE_INTEGER:
      return static_cast<std::int64_t>(lite().value_int64(from));
    case SQLITE_FLOAT:
      return lite().value_double(from);
    case SQLITE_TEXT: {
      const auto* const text = reinterpret_cast<const char*>(lite().value_text(from));
      return std::string_view(text, static_cast<std::size_t>(lite().value_bytes(from)));
    }
    default:
      return {};
  }
}

template <auto Read>
void time_function(sqlite3_context* context, int, sqlite3_value** arguments) {
  const auto* const times = static_cast<const sqlite_times*>(lite().user_data(context));
  const value stored = stored_time(arguments[0]);
  if (const auto number = (times->*Read)(stored)) return lite().result_int64(context, *number);
  // Null would hide the row from the source for ever.
  if (lite().value_type(arguments[0]) != SQLITE_NULL) {
    return lite().result_error(context, unreadable_time, -1);
  }
  lite().result_null(context);
}

/// By the declared type, as people write it: "VARCHAR(20)", "unsigned big int". SQLite itself takes any text.
column_type type_of_declared(std::string_view declared) {
  std::string name;
  for (const char one : declared.substr(0, declared.find('('))) {
    name.push_back(one >= 'a' && one <= 'z' ? static_cast<char>(one - 32) : one);
  }
  name = std::string(connect::detail::trim(name));
  const auto has = [&](std::string_view part) { return name.find(part) != std::string::npos; };
  if (name == "BOOLEAN" || name == "BOOL") return column_type::boolean;
  if (name == "TINYINT") return column_type::int16;
  if (name == "SMALLINT" || name == "INT2") return column_type::int32;
  if (has("INT")) return column_type::int64;
  if (name == "DATE" || name == "DATETIME") return name == "DATE" ? column_type::date : column_type::timestamp;
  if (has("TIMESTAMP")) return column_type::timestamp;
  if (name == "TIME") return column_type::time;
  if (has("CHAR") || has("CLOB") || has("TEXT")) return column_type::text;
  if (has("BLOB") || has("BINARY")) return column_type::bytes;
  if (name == "REAL" || name == "FLOAT" || has("DOUBLE")) return column_type::float64;
  if (has("NUMERIC") || has("DECIMAL")) return column_type::numeric;
  return column_type::text;
}

/// "DECIMAL(10, 2)" → 10 and 2.
void read_size(std::string_view declared, column& to) {
  const auto open = declared.find('(');
  if (open == std::string_view::npos) return;
  const auto parts = connect::detail::split(declared.substr(open + 1, declared.find(')') - open - 1));
  if (!parts.empty()) to.precision = connect::detail::parse<std::int32_t>(parts[0]).value_or(0);
  if (parts.size() > 1) to.scale = connect::detail::parse<std::int32_t>(parts[1]).value_or(0);
}

column column_of(std::string_view name, std::string_view declared) {
  column out{.name = std::string(name), .type = type_of_declared(declared), .declared = std::string(declared)};
  read_size(declared, out);
  // Without a size it holds integers and floating-point numbers.
  if (out.type == column_type::numeric && out.precision == 0) out.type = column_type::float64;
  out.is_java_numeric = out.type == column_type::numeric;
  return out;
}

class sqlite_cursor final : public cursor {
 public:
  /// The statement points into the parameters.
  sqlite_cursor(sqlite3* database, statement_handle statement, row parameters, const sqlite_times& times)
      : database_(database), times_(&times), parameters_(std::move(parameters)), statement_(std::move(statement)) {}

  /// Steps to the first row: columns of expressions have no declared type, and take that of the first value.
  result<void> begin() {
    MOLDAU_TRY(step());
    const int count = lite().column_count(statement_.get());
    for (int i = 0; i < count; ++i) {
      const char* const declared = lite().column_decltype(statement_.get(), i);
      column one = column_of(lite().column_name(statement_.get(), i), declared != nullptr ? declared : "");
      if (declared == nullptr || *declared == '\0') one.type = type_of_value(i);
      columns_.push_back(std::move(one));
    }
    return {};
  }
  [[nodiscard]] const std::vector<column>& columns() const override { return columns_; }

  result<row> next() override {
    row out;
    if (is_done_) return out;
    out.reserve(columns_.size());
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      MOLDAU_TRY_ASSIGN(value one, read(static_cast<int>(i), columns_[i]));
      out.push_back(std::move(one));
    }
    MOLDAU_TRY(step());
    return out;
  }

 private:
  result<void> step() {
    const int code = lite().step(statement_.get());
    if (code == SQLITE_ROW) return {};
    is_done_ = true;
    if (code == SQLITE_DONE) return {};
    return sqlite_error(database_, "Reading rows");
  }
  [[nodiscard]] column_type type_of_value(int index) const {
    if (is_done_) return column_type::text;
    switch (lite().column_type(statement_.get(), index)) {
      case SQLITE_INTEGER:
        return column_type::int64;
      case SQLITE_FLOAT:
        return column_type::float64;
      case SQLITE_BLOB:
        return column_type::bytes;
      default:
        return column_type::text;
    }
  }
  [[nodiscard]] std::string_view text(int index) const {
    // The text comes first: it may convert the value, which changes the size.
    const auto* const from = reinterpret_cast<const char*>(lite().column_text(statement_.get(), index));
    return {from != nullptr ? from : "", static_cast<std::size_t>(lite().column_bytes(statement_.get(), index))};
  }

  /// SQLite columns hold whatever was written, so what doesn't fit the declared type is an error of the row.
  result<value> read(int index, const column& of) {
    sqlite3_stmt* const from = statement_.get();
    const int kind = lite().column_type(from, index);
    if (kind == SQLITE_NULL) return value();
    const bool is_text = kind == SQLITE_TEXT;
    const auto refuse = [&] {
      return fail(row_refused, "Column " + of.name + " (" + of.declared + ") holds '" +
                                   std::string(text(index).substr(0, 100)) + "', which it can't be read as");
    };
    switch (of.type) {
      case column_type::boolean: {
        const std::string word = lower_case(text(index));
        if (word == "true" || word == "t" || word == "1") return value(true);
        if (word == "false" || word == "f" || word == "0") return value(false);
        return refuse();
      }
      case column_type::int16:
      case column_type::int32:
      case column_type::int64: {
        std::int64_t number = lite().column_int64(from, index);
        if (is_text) {
          const auto parsed = connect::detail::parse<std::int64_t>(text(index));
          if (!parsed) return refuse();
          number = *parsed;
        } else if (kind != SQLITE_INTEGER) {
          return refuse();
        }
        if (of.type == column_type::int64) return value(number);
        if (of.type == column_type::int32 && std::in_range<std::int32_t>(number)) {
          return value(static_cast<std::int32_t>(number));
        }
        if (of.type == column_type::int16 && std::in_range<std::int16_t>(number)) {
          return value(static_cast<std::int16_t>(number));
        }
        return refuse();
      }
      case column_type::float64:
        if (kind == SQLITE_FLOAT) return value(lite().column_double(from, index));
        if (const auto same = same_float<double>(text(index)); same && kind == SQLITE_INTEGER) return value(*same);
        return refuse();
      case column_type::numeric: {
        // SQLite prints 15 digits. Try all of them first; the short form absorbs the noise of sums such as 0.1 + 0.2.
        if (kind == SQLITE_FLOAT) {
          auto exact = parse_decimal(number_text(lite().column_double(from, index)).value_or(""), of.scale);
          if (exact) return exact;
        }
        const auto number = parse_decimal(text(index), of.scale);
        if (!number) return refuse();
        return *number;
      }
      case column_type::bytes:
      case column_type::text: {
        if (of.type == column_type::text) {
          if (const auto digits = kind == SQLITE_FLOAT ? number_text(lite().column_double(from, index)) : std::nullopt)
            return value(*digits);
          if (!is_utf8(text(index)))
            return fail(row_refused, "Column " + of.name + " is read as text, but holds bytes that aren't UTF-8");
          return value(text(index));
        }
        const void* const bytes = lite().column_blob(from, index);
        const auto size = static_cast<std::size_t>(lite().column_bytes(from, index));
        return value::bytes({static_cast<const std::byte*>(bytes), bytes != nullptr ? size : 0});
      }
      case column_type::date:
      case column_type::time:
      case column_type::timestamp:
        if (auto time = times_->read(stored_time(lite().column_value(from, index)), of.type)) return *std::move(time);
        return refuse();
      default:
        return value();
    }
  }

  sqlite3* database_;
  const sqlite_times* times_;
  row parameters_;
  statement_handle statement_;
  std::vector<column> columns_;
  bool is_done_ = false;
};

class sqlite_database final : public database {
 public:
  sqlite_database(database_handle handle, sqlite_times times) : times_(std::move(times)), handle_(std::move(handle)) {
    constexpr int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC;
    lite().create_function_v2(handle_.get(), us_function, 1, flags, &times_, time_function<&sqlite_times::instant_us>,
                              nullptr, nullptr, nullptr);
    lite().create_function_v2(handle_.get(), days_function, 1, flags, &times_, time_function<&sqlite_times::days>,
                              nullptr, nullptr, nullptr);
  }

  [[nodiscard]] const time_zone& zone() const override { return times_.zone; }
  result<std::vector<table_name>> tables(const std::vector<std::string>& types, const std::string&) override {
    std::string wanted;
    for (const std::string& one : types) {
      if (connect::detail::equals_without_case(one, "TABLE")) wanted += "'table',";
      if (connect::detail::equals_without_case(one, "VIEW")) wanted += "'view',";
    }
    MOLDAU_TRY_ASSIGN(const auto rows, query("SELECT name FROM sqlite_master WHERE type IN (" + wanted +
                                                 "'') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name",
                                             {}, 0));
    std::vector<table_name> out;
    while (true) {
      MOLDAU_TRY_ASSIGN(const row one, rows->next());
      if (one.empty()) return out;
      out.push_back({.schema = {}, .name = std::string(one[0].text())});
    }
  }

  result<std::vector<column>> columns(const table_name& of) override {
    MOLDAU_TRY_ASSIGN(const auto rows,
                      query("SELECT name, type, \"notnull\", pk FROM pragma_table_info(?)", {value(of.name)}, 0));
    std::vector<column> out;
    int keys = 0;
    while (true) {
      MOLDAU_TRY_ASSIGN(const row one, rows->next());
      if (one.empty()) break;
      column made = column_of(one[0].text(), one[1].text());
      made.is_in_key = one[3].integer() != 0;
      made.is_nullable = one[2].integer() == 0 && !made.is_in_key;
      keys += made.is_in_key ? 1 : 0;
      out.push_back(std::move(made));
    }
    // The only column of an integer key is the row's number, and counted up.
    for (column& one : out) {
      one.is_generated = keys == 1 && one.is_in_key && connect::detail::equals_without_case(one.declared, "INTEGER");
    }
    return out;
  }

  result<std::vector<std::string>> defaulted_columns(const table_name& of) override {
    return query_texts("SELECT name FROM pragma_table_info(?) WHERE upper(dflt_value) <> 'NULL'", {value(of.name)});
  }

  result<std::int64_t> now_us() override {
    MOLDAU_TRY_ASSIGN(const auto rows, query("SELECT strftime('%Y-%m-%d %H:%M:%f', 'now')", {}, 0));
    MOLDAU_TRY_ASSIGN(const row one, rows->next());
    return parse_timestamp_us(one[0].text()).value_or(0);
  }

  result<std::unique_ptr<cursor>> query(const std::string& statement, const row& parameters, std::int64_t) override {
    MOLDAU_TRY_ASSIGN(statement_handle prepared, prepare(statement));
    row kept = parameters;
    MOLDAU_TRY(bind(prepared.get(), kept));
    auto out = std::make_unique<sqlite_cursor>(handle_.get(), std::move(prepared), std::move(kept), times_);
    MOLDAU_TRY(out->begin());
    return out;
  }
  [[nodiscard]] std::string time_expression(const std::string& quoted_column, const column& as) const override {
    return std::string(as.type == column_type::date ? days_function : us_function) + "(" + quoted_column + ")";
  }
  [[nodiscard]] value time_parameter(std::int64_t us, const column& as) const override {
    return as.type == column_type::date ? floor_divide(us, us_per_day) : us;
  }
  [[nodiscard]] bool cursors_block_writers() const override { return true; }
  [[nodiscard]] bool has_concurrent_writers() const override { return false; }
  result<bool> reuses_numbers(const table_name& of) override {
    MOLDAU_TRY_ASSIGN(const std::vector<std::string> found,
                      query_texts("SELECT name FROM sqlite_master WHERE type = 'table' AND name = ? AND sql NOT LIKE "
                                  "'%AUTOINCREMENT%'",
                                  {value(of.name)}));
    return !found.empty();
  }

  result<void> run(const std::string& statement) override {
    MOLDAU_TRY_ASSIGN(const statement_handle prepared, prepare(statement));
    int code = SQLITE_ROW;
    while (code == SQLITE_ROW) code = lite().step(prepared.get());
    if (code != SQLITE_DONE) return sqlite_error(handle_.get(), "SQLite");
    return {};
  }
  result<std::int64_t> run_each(const std::string& statement, std::span<const row> rows) override {
    if (statement != kept_text_ || !kept_) {
      MOLDAU_TRY_ASSIGN(kept_, prepare(statement));
      kept_text_ = statement;
    }
    std::int64_t changed = 0;
    for (const row& one : rows) {
      const result<void> bound = bind(kept_.get(), one);
      const int code = bound ? lite().step(kept_.get()) : SQLITE_ERROR;
      result<void> done;
      if (bound && code != SQLITE_DONE) done = sqlite_error(handle_.get(), "Writing a row");
      lite().reset(kept_.get());
      lite().clear_bindings(kept_.get());
      MOLDAU_TRY(bound);
      MOLDAU_TRY(done);
      changed += lite().changes(handle_.get());
    }
    return changed;
  }
  // Takes the lock at once: one that is taken in the middle fails instead of waiting.
  result<void> begin() override { return run("BEGIN IMMEDIATE"); }
  result<void> check_deferred_constraints() override {
    int violated = 0;
    int highest = 0;
    lite().db_status(handle_.get(), SQLITE_DBSTATUS_DEFERRED_FKS, &violated, &highest, 0);
    if (violated != 0) return fail(row_refused, "SQLite: FOREIGN KEY constraint failed");
    return {};
  }
  [[nodiscard]] result<value> fit(const value& one, const column& into, bool may_round) const override {
    return fit_sqlite(times_, one, into, may_round);
  }
  [[nodiscard]] std::string instant_text(std::int64_t us) const override {
    return timestamp_text(zone().to_local_us(us));
  }
  [[nodiscard]] std::string upsert(const table_name& table, const std::vector<std::string>& keys,
                                   const std::vector<std::string>& others,
                                   const upsert_keys& table_keys) const override {
    if (!table_keys.conflict.empty()) return database::upsert(table, keys, others, table_keys);
    // A view has no ON CONFLICT, but passes OR REPLACE on to its trigger.
    std::vector<std::string> all = keys;
    all.insert(all.end(), others.begin(), others.end());
    return insert(table, all).replace(0, 6, "INSERT OR REPLACE");
  }

  [[nodiscard]] std::string default_literal(const value& fitted, const column& /*of*/) const override {
    if (fitted.kind() == value_kind::bytes) return "X'" + values::to_hex(as_text(fitted.bytes())) + "'";
    if (std::isinf(fitted.number())) return fitted.number() > 0 ? "9e999" : "-9e999";
    std::string text;
    append_value_text(text, fitted.kind() == value_kind::float32 ? value(fitted.number()) : fitted, zone());
    return fitted.kind() == value_kind::string ? quote_with('\'', text) : text;
  }
  [[nodiscard]] bool has_time_types() const override { return false; }
  [[nodiscard]] std::string type_for(const schema& values, bool) const override {
    static constexpr type_names names = {.date = "NUMERIC",
                                         .time = "NUMERIC",
                                         .timestamp = "NUMERIC",
                                         .boolean = "INTEGER",
                                         .int8 = "INTEGER",
                                         .int16 = "INTEGER",
                                         .int32 = "INTEGER",
                                         .int64 = "INTEGER",
                                         .float32 = "REAL",
                                         .float64 = "REAL",
                                         .text = "TEXT",
                                         .bytes = "BLOB",
                                         .nested = "TEXT"};
    // SQLite ignores the size, but the source goes by it.
    if (values.name() == decimal_name) return "DECIMAL(38," + std::to_string(values.scale()) + ")";
    return names.of(values);
  }
  /// Such a column keeps a fraction as it is.
  [[nodiscard]] std::string any_number_type() const override { return "INTEGER"; }
  result<std::vector<std::vector<std::string>>> unique_keys(const table_name& of) override {
    std::vector<std::vector<std::string>> out(1);
    MOLDAU_TRY_ASSIGN(const auto all, columns(of));
    for (const column& one : all) {
      if (one.is_in_key) out[0].push_back(one.name);
    }
    if (out[0].empty()) out.clear();
    MOLDAU_TRY_ASSIGN(const auto rows,
                      query("SELECT l.seq, i.name FROM pragma_index_list(?) l, pragma_index_info(l.name) i "
                            "WHERE l.\"unique\" AND NOT l.partial ORDER BY l.seq, i.seqno",
                            {value(of.name)}, 0));
    std::int64_t last = -1;
    while (true) {
      MOLDAU_TRY_ASSIGN(const row one, rows->next());
      if (one.empty()) return out;
      if (std::exchange(last, one[0].integer()) != one[0].integer()) out.emplace_back();
      out.back().emplace_back(one[1].text());
    }
  }
  // There are no schemas, so a dot is part of the name.
  [[nodiscard]] std::string canonical_name(std::string_view name) const override { return lower_case(name); }
  [[nodiscard]] table_name table_from(std::string_view text) const override {
    return {.schema = {}, .name = std::string(text)};
  }
  using database::quoted;
  [[nodiscard]] std::string quoted(std::string_view name) const override { return quote_with('"', name); }

 private:
  result<statement_handle> prepare(const std::string& text) {
    sqlite3_stmt* made = nullptr;
    if (lite().prepare_v2(handle_.get(), text.c_str(), static_cast<int>(text.size()), &made, nullptr) != SQLITE_OK) {
      // The statement may be query.masked, so the message leaves it out.
      return sqlite_error(handle_.get(), "SQLite");
    }
    if (made == nullptr) return fail(not_possible, "The statement is empty");
    return statement_handle(made);
  }
  result<void> bind(sqlite3_stmt* to, const row& parameters) {
    for (std::size_t i = 0; i < parameters.size(); ++i) {
      if (bind(to, static_cast<int>(i) + 1, parameters[i]) != SQLITE_OK) {
        return sqlite_error(handle_.get(), "Value " + std::to_string(i + 1));
      }
    }
    return {};
  }
  // The row lives until the statement has run, so nothing is copied.
  static int bind(sqlite3_stmt* to, int index, const value& one) {
    const auto text = [&](std::string_view what, auto* how) {
      return lite().bind_text64(to, index, what.data(), what.size(), how, SQLITE_UTF8);
    };
    switch (one.kind()) {
      case value_kind::null:
        return lite().bind_null(to, index);
      case value_kind::float32:
      case value_kind::float64:
        return lite().bind_double(to, index, one.number());
      case value_kind::string:
        return text(one.text(), SQLITE_STATIC);
      case value_kind::bytes:
        // Without a pointer it would be null, not empty.
        return lite().bind_blob64(to, index, one.bytes().empty() ? "" : static_cast<const void*>(one.bytes().data()),
                                  one.bytes().size(), SQLITE_STATIC);
      case value_kind::decimal:
        return text(decimal_text(one), SQLITE_TRANSIENT);
      default:
        return lite().bind_int64(to, index, one.integer());
    }
  }

  /// The SQL functions point to this.
  sqlite_times times_;
  database_handle handle_;
  std::string kept_text_;
  statement_handle kept_;
};

/// The file's name, as a URI if the URL has parameters that belong into one.
std::string sqlite_file_name(const database_url& url) {
  const auto escaped = [](std::string_view text) {
    std::string out;
    for (const char one : text) {
      if (!std::string_view("%#&?").contains(one)) {
        out += one;
      } else {
        out += {'%', "0123456789abcdef"[one >> 4], "0123456789abcdef"[one & 15]};
      }
    }
    return out;
  };
  std::string query;
  for (const char* const name : uri_parameters) {
    if (url.parameters.contains(name))
      query += (query.empty() ? "?" : "&") + std::string(name) + "=" + escaped(url.parameter(name));
  }
  if (query.empty() || url.database.starts_with("file:")) return url.database + query;
  return "file:" + escaped(url.database) + query;
}

result<void> run_pragmas(database& in, const database_url& url) {
  for (const auto& [name, text] : url.parameters) {
    const bool is_uri = std::ranges::find(uri_parameters, name) != std::end(uri_parameters);
    if (is_uri || name.starts_with("date_") || name == "open_mode" || name == "journal_mode") continue;
    MOLDAU_TRY(in.run("PRAGMA " + name + " = " + quote_with('\'', text)));
  }
  // Last, because WAL mode fixes the page size. SQLite ignores a mode that it doesn't know.
  const std::string wanted = lower_case(url.parameter("journal_mode"));
  if (wanted.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto rows, in.query("PRAGMA journal_mode = " + quote_with('\'', wanted), {}, 0));
  MOLDAU_TRY_ASSIGN(const row mode, rows->next());
  if (mode.empty() || mode[0].text() != wanted) return fail(not_possible, "SQLite can't use this journal_mode");
  return {};
}

}  // namespace

result<std::unique_ptr<database>> open_sqlite(const access& to) {
  MOLDAU_TRY(lite().library.check());
  MOLDAU_TRY_ASSIGN(sqlite_times times, sqlite_times::from(to));
  const int mode = to.url.number("open_mode", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE);
  int flags = SQLITE_OPEN_READWRITE | (to.may_create ? mode & SQLITE_OPEN_CREATE : 0);
  if ((mode & SQLITE_OPEN_READONLY) != 0) flags = SQLITE_OPEN_READONLY;
  if (to.url.parameter("mode") == "rwc") flags |= SQLITE_OPEN_CREATE;
  sqlite3* raw = nullptr;
  const int code = lite().open_v2(sqlite_file_name(to.url).c_str(), &raw, flags | SQLITE_OPEN_URI, nullptr);
  database_handle handle(raw);
  if (code != SQLITE_OK) return sqlite_error(raw, "The file " + to.url.database);
  lite().busy_timeout(raw, to.url.number("busy_timeout", busy_timeout_ms));
  auto out = std::make_unique<sqlite_database>(std::move(handle), std::move(times));
  MOLDAU_TRY(run_pragmas(*out, to.url));
  // SQLite opens anything, and only reads it later.
  MOLDAU_TRY(out->run("SELECT count(*) FROM sqlite_master"));
  return out;
}

}  // namespace moldau::connectors::sql
