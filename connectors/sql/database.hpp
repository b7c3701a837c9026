#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/sql/endpoint.hpp"
#include "moldau/connect/connector.hpp"

/// One face for all databases: what the source and the sink ask of SQLite, PostgreSQL and MariaDB.
namespace moldau::connectors::sql {

/// What a column holds. A driver gives values of these kinds: `boolean`, the integers, `float32` and `float64`,
/// `numeric` as a decimal with the column's scale, `text`, `bytes`, `date`, and `time` and `timestamp` as an int64 with
/// the microseconds since midnight or 1970, since Connect's own types have only milliseconds.
enum class column_type : std::uint8_t {
  unsupported,
  boolean,
  int8,
  int16,
  int32,
  int64,
  float32,
  float64,
  numeric,
  text,
  bytes,
  date,
  time,
  timestamp,
};

struct column {
  std::string name;
  column_type type = column_type::unsupported;
  /// As the database calls it.
  std::string declared = {};
  bool is_nullable = true;
  bool is_in_key = false;
  /// The database counts it up by itself.
  bool is_generated = false;
  /// GENERATED ALWAYS AS IDENTITY: a plain statement can't give it a value.
  bool is_always_generated = false;
  bool has_default = false;
  /// Whether `numeric.mapping` is for it: Java's drivers call PostgreSQL's numeric NUMERIC, but not MariaDB's DECIMAL.
  bool is_java_numeric = false;
  /// Digits of a number, or characters of a text; 0: no limit.
  std::int32_t precision = 0;
  /// Digits after the point, of a number or of a time's seconds.
  std::int32_t scale = 0;
  /// The width of a BIT column; 0 for other types.
  std::int32_t bits = 0;
  /// A timestamp column stores instants, not local times.
  bool has_zone = false;
  /// PostgreSQL's arrays: the nesting depth. The other members then describe the elements.
  std::int32_t dimensions = 0;
  /// An interval column such as INTERVAL DAY, which gives a plain number its unit.
  bool has_unit = false;

  // Only `database::columns` sets the following.
  /// MariaDB's ENUM and SET: each label in quotes, between commas.
  std::string labels = {};
  /// PostgreSQL's types whose text has other values inside: the fields, or the type of the bounds.
  enum class compound : std::uint8_t { none, composite, range, multirange };
  compound form = compound::none;
  std::vector<column> parts = {};

  friend bool operator==(const column&, const column&) = default;
};

/// A table as the database's catalogue has it; `schema` is MariaDB's database, and empty for SQLite.
struct table_name {
  std::string schema;
  std::string name;

  /// Without quotes, as stored offsets and `table.whitelist` have it.
  [[nodiscard]] std::string full() const { return schema.empty() ? name : schema + "." + name; }
  friend auto operator<=>(const table_name&, const table_name&) = default;
};

/// A text column whose collation takes different texts for equal, such as "a", "A" and "a ".
struct inexact_column {
  std::string name;
  /// A condition with one parameter: the column holds exactly that text.
  std::string exact_match;
};

/// How an upsert's table compares keys.
struct upsert_keys {
  /// The unique key that the upsert goes by; empty for a view.
  std::vector<std::string> conflict = {};
  /// The table has a unique key that lacks one of the record's key columns.
  bool has_other_key = false;
  /// The record's key columns that are an `inexact_column`.
  std::vector<std::string> inexact = {};
};

using row = std::vector<connect::value>;
/// Returns the row with that index, which is valid until the next call.
using row_source = std::function<result<const row*>(std::size_t index)>;

/// The rows of a query, read as they are asked for: memory holds a few of them. Belongs to the connection, which can do
/// nothing else as long as it lives.
class cursor {
 public:
  virtual ~cursor() = default;
  [[nodiscard]] virtual const std::vector<column>& columns() const = 0;
  /// The next row; empty behind the last one. Columns that are `unsupported` have the database's own text.
  virtual result<row> next() = 0;
};

/// A connection. One thread at a time. Names and values are text here, whatever they contain: `quoted` and parameters
/// keep them so.
class database {
 public:
  virtual ~database() = default;

  /// `db.timezone`.
  [[nodiscard]] virtual const time_zone& zone() const = 0;
  /// Follows a change to or from summer time. Call before making the parameters of a query or a transaction.
  virtual result<void> update_session_zone() { return {}; }

  // Reading.
  /// From now on, queries give each column the type of its meaning, where Java's drivers give another.
  virtual void read_exact_types() {}
  /// `catalogs` is a LIKE pattern for MariaDB's databases; empty: the connection's own.
  [[nodiscard]] virtual result<std::vector<table_name>> tables(const std::vector<std::string>& types,
                                                               const std::string& catalogs) = 0;
  /// None: there is no such table.
  [[nodiscard]] virtual result<std::vector<column>> columns(const table_name& of) = 0;
  /// The database's clock, in microseconds since 1970.
  [[nodiscard]] virtual result<std::int64_t> now_us() = 0;
  /// `fetch_size` rows come over at once; 0: all of them, for small answers.
  [[nodiscard]] virtual result<std::unique_ptr<cursor>> query(const std::string& statement, const row& parameters,
                                                              std::int64_t fetch_size) = 0;
  /// The expression for a time column that compares with `time_parameter`. `as` is the type of the comparison.
  [[nodiscard]] virtual std::string time_expression(const std::string& quoted_column, const column& as) const {
    static_cast<void>(as);
    return quoted_column;
  }
  /// An instant as a parameter for a timestamp column. For a date column, `us` is any time of that day in UTC.
  [[nodiscard]] virtual connect::value time_parameter(std::int64_t us, const column& as) const = 0;
  /// Whether COALESCE converts between columns with and without a zone by the rules of `zone()`.
  [[nodiscard]] virtual bool mixes_time_types() const { return true; }
  /// The other sessions' open transactions, each under a name of its own. Empty if the database doesn't tell.
  [[nodiscard]] virtual result<std::vector<std::string>> open_transactions(bool /*only_writers*/) { return {}; }
  /// Whether open transactions have changed these columns in the query's rows. False if the database doesn't tell.
  [[nodiscard]] virtual result<bool> has_uncommitted_rows(const std::string& /*statement*/, const row& /*parameters*/,
                                                          const std::vector<std::string>& /*names*/) {
    return false;
  }
  /// Whether rows may be committed in another order than that of their numbers and times.
  [[nodiscard]] virtual bool has_concurrent_writers() const { return true; }
  /// Whether a new row may get the number of the table's deleted last row.
  [[nodiscard]] virtual result<bool> reuses_numbers(const table_name& /*of*/) { return false; }
  /// Whether a cursor that stays open holds others up: then long results are read in several queries.
  [[nodiscard]] virtual bool cursors_block_writers() const { return false; }

  // Writing.
  /// A statement without parameters: `BEGIN`, `COMMIT`, a table.
  virtual result<void> run(const std::string& statement) = 0;
  /// The statement for each row, in order; how many rows of the table it changed or found. After an error some of them
  /// may be written: roll back.
  virtual result<std::int64_t> run_each(const std::string& statement, std::span<const row> rows) = 0;
  /// Whether `bulk_insert` has the same effect on these columns as one INSERT for each row. The table may change, so
  /// ask again after `bulk_insert`, whose lock keeps it as it is until the transaction ends.
  [[nodiscard]] virtual result<bool> allows_bulk_insert(const table_name& /*table*/,
                                                        const std::vector<column>& /*columns*/) {
    return false;
  }
  /// Inserts `count` rows in one statement of the open transaction. It asks for each row while the server works on
  /// the earlier ones, and passes on the source's error. After an error, roll back.
  virtual result<void> bulk_insert(const table_name& /*table*/, const std::vector<column>& /*columns*/,
                                   std::size_t /*count*/, const row_source& /*rows*/) {
    return fail(not_possible, "This database has no bulk insert");
  }
  /// Starts a transaction.
  virtual result<void> begin() = 0;
  /// Checks now the constraints that would otherwise be checked at COMMIT.
  virtual result<void> check_deferred_constraints() { return {}; }
  /// The parameter that stores `one` unchanged in that column. Errors: `row_refused`, if the database would change it;
  /// with `may_round`, lost digits are no error.
  [[nodiscard]] virtual result<connect::value> fit(const connect::value& one, const column& into,
                                                   bool may_round) const = 0;
  /// An instant as a text that `fit` accepts, for times with more digits than a Connect timestamp has.
  [[nodiscard]] virtual std::string instant_text(std::int64_t us) const {
    return timestamp_text(zone().to_local_us(us)) + zone().offset_text(us);
  }
  /// The column's type for values of a schema; empty: it can't hold them.
  [[nodiscard]] virtual std::string type_for(const connect::schema& values, bool is_in_key) const = 0;
  /// The column's type for a whole number without a schema, which a fraction may follow.
  [[nodiscard]] virtual std::string any_number_type() const { return type_for(connect::schema::decimal(30), false); }
  /// Whether the columns that `type_for` gives dates and times have types of their own.
  [[nodiscard]] virtual bool has_time_types() const { return true; }
  /// The type of the keys of `offset_table`: text that compares byte by byte.
  [[nodiscard]] virtual std::string exact_text_type(int characters) const {
    return "VARCHAR(" + std::to_string(characters) + ")";
  }
  /// Columns that are unique together: the primary key, and others.
  [[nodiscard]] virtual result<std::vector<std::vector<std::string>>> unique_keys(const table_name& of) = 0;
  /// The columns that the database fills by itself, with a default other than null or with an expression.
  [[nodiscard]] virtual result<std::vector<std::string>> defaulted_columns(const table_name& of) {
    MOLDAU_TRY_ASSIGN(const std::vector<column> all, columns(of));
    std::vector<std::string> out;
    for (const column& one : all) {
      if (one.has_default) out.push_back(one.name);
    }
    return out;
  }
  /// The first value of each row of a small query.
  [[nodiscard]] result<std::vector<std::string>> query_texts(const std::string& statement, const row& parameters) {
    MOLDAU_TRY_ASSIGN(const auto rows, query(statement, parameters, 0));
    std::vector<std::string> out;
    while (true) {
      MOLDAU_TRY_ASSIGN(const row one, rows->next());
      if (one.empty()) return out;
      out.emplace_back(one[0].text());
    }
  }
  /// The columns that are inexact without the table's author having asked for it.
  [[nodiscard]] virtual result<std::vector<inexact_column>> inexact_columns(const table_name& /*of*/) { return {}; }
  /// A parameter that `fit` has made, as the expression after DEFAULT.
  [[nodiscard]] virtual std::string default_literal(const connect::value& fitted, const column& of) const = 0;
  /// Lets a new table without a primary key be updated although its changes are captured.
  virtual result<void> log_whole_rows(const table_name& /*table*/) { return {}; }
  /// Lets the column hold NULL. False if the database has no statement for that.
  virtual result<bool> drop_not_null(const table_name& /*table*/, const std::string& /*name*/) { return false; }
  /// The type that the source's column has, where the schema tells it and `type_for` would give a wider one. Otherwise
  /// empty.
  [[nodiscard]] virtual std::string source_type_for(const connect::schema& /*values*/) const { return {}; }
  /// Changes a column of numbers or times to a wider type, and keeps all else of it. False if the database has no
  /// statement for that.
  virtual result<bool> widen_column(const table_name& /*table*/, const column& /*which*/, const std::string& /*type*/) {
    return false;
  }
  /// Whether the three functions below work, so that a column's type may be inferred from text and changed later.
  [[nodiscard]] virtual bool can_infer_times() const { return false; }
  /// Notes in the table that the sink has inferred the type of this date or timestamp column.
  virtual result<void> mark_inferred(const table_name& /*table*/, const std::string& /*name*/) { return {}; }
  [[nodiscard]] virtual result<std::vector<std::string>> inferred_columns(const table_name& /*of*/) { return {}; }
  /// Makes such a column one of text, with its values in ISO 8601.
  virtual result<void> change_to_text(const table_name& /*table*/, const column& /*which*/) { return {}; }
  /// Whether the type of `any_number_type` holds every double too.
  [[nodiscard]] virtual bool has_unbounded_decimals() const { return false; }
  /// Whether an upsert may go by a unique key other than `pk.fields`, as it does with Java's connector.
  [[nodiscard]] virtual bool upserts_by_any_key() const { return true; }
  /// INSERT that writes over the row with the same key, and keeps columns that aren't named. MariaDB's refuses to write
  /// over a row whose key merely compares as equal, or that it has found by another unique key.
  [[nodiscard]] virtual std::string upsert(const table_name& table, const std::vector<std::string>& keys,
                                           const std::vector<std::string>& others,
                                           const upsert_keys& table_keys) const {
    std::vector<std::string> all = keys;
    all.insert(all.end(), others.begin(), others.end());
    return insert(table, all) + on_conflict(table_keys.conflict.empty() ? keys : table_keys.conflict, others);
  }
  /// The clause that makes an INSERT overwrite `others` in the row with the same `keys`.
  [[nodiscard]] std::string on_conflict(const std::vector<std::string>& keys,
                                        const std::vector<std::string>& others) const {
    std::string out = " ON CONFLICT (" + listed(keys) + ")";
    if (others.empty()) return out + " DO NOTHING";
    out += " DO UPDATE SET ";
    for (std::size_t i = 0; i < others.size(); ++i) {
      const std::string name = quoted(std::string_view(others[i]));
      out += (i == 0 ? "" : ",") + name + "=excluded." + name;
    }
    return out;
  }

  // Text.
  /// "schema.table" as `table.name.format` has it.
  [[nodiscard]] virtual table_name table_from(std::string_view text) const {
    const auto dot = text.rfind('.');
    if (dot == std::string_view::npos) return {.schema = {}, .name = std::string(text)};
    const std::string_view front = text.substr(0, dot);
    return {.schema = std::string(front.substr(front.rfind('.') + 1)), .name = std::string(text.substr(dot + 1))};
  }
  /// The name that the database makes of an identifier without quotes.
  [[nodiscard]] virtual std::string folded(std::string_view name) const { return std::string(name); }
  /// Equal for quoted names that the database takes for the same table or schema.
  [[nodiscard]] virtual std::string canonical_name(std::string_view name) const { return std::string(name); }
  [[nodiscard]] virtual std::string quoted(std::string_view name) const = 0;
  /// The placeholder of the parameter `index`, from 1.
  [[nodiscard]] virtual std::string parameter(std::size_t index) const {
    static_cast<void>(index);
    return "?";
  }
  [[nodiscard]] std::string quoted(const table_name& table) const {
    return table.schema.empty() ? quoted(std::string_view(table.name))
                                : quoted(std::string_view(table.schema)) + "." + quoted(std::string_view(table.name));
  }
  /// `INSERT INTO t (a,b) VALUES (?,?)`, which `upsert` goes on with.
  [[nodiscard]] std::string insert(const table_name& table, const std::vector<std::string>& names,
                                   bool overrides_identity = false) const {
    std::string marks;
    for (std::size_t i = 0; i < names.size(); ++i) marks += (i == 0 ? "" : ",") + parameter(i + 1);
    return "INSERT INTO " + quoted(table) + " (" + listed(names) +
           (overrides_identity ? ") OVERRIDING SYSTEM VALUE" : ")") + " VALUES (" + marks + ")";
  }
  /// `a,b`
  [[nodiscard]] std::string listed(const std::vector<std::string>& names) const {
    std::string out;
    for (const std::string& one : names) out += (out.empty() ? "" : ",") + quoted(std::string_view(one));
    return out;
  }
};

/// The part of a name that PostgreSQL keeps: up to 63 bytes, in whole characters.
[[nodiscard]] inline std::string_view cut_name(std::string_view name) {
  std::size_t size = 63;
  while (size > 0 && size < name.size() && (static_cast<unsigned char>(name[size]) & 0xc0U) == 0x80U) --size;
  return name.substr(0, size);
}

/// The column with that name, else one whose name differs only in case; null if there is none.
[[nodiscard]] inline const column* find_column(const std::vector<column>& all, std::string_view name) {
  const column* loose = nullptr;
  for (const column& one : all) {
    if (one.name == name) return &one;
    if (loose == nullptr && connect::detail::equals_without_case(one.name, name)) loose = &one;
  }
  return loose;
}

}  // namespace moldau::connectors::sql
