#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "common/sql/postgres_connection.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/hex.hpp"
#include "core/values/logical_types.hpp"
#include "sql/access.hpp"
#include "sql/dialects/postgres_copy.hpp"
#include "sql/dialects/postgres_values.hpp"
#include "sql/dialects/type_names.hpp"
#include "sql/dialects/value_text.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// Rows that are sent before their answers are read: these then fit into the sockets' buffers.
constexpr std::size_t pipeline_rows = 500;
constexpr std::string_view inferred_column_comment = "moldau inferred this type from text, and may change it to text";

/// Parameters as libpq takes them: text, but bytes as they are. Serves one row after the other with the same memory.
class postgres_parameters {
 public:
  explicit postgres_parameters(const time_zone& zone) : zone_(&zone) {}
  postgres_parameters(const row& from, const time_zone& zone) : zone_(&zone) { set(from); }

  void set(const row& from) {
    texts_.clear();
    lengths_.clear();
    formats_.clear();
    has_zero_ = false;
    for (const value& one : from) {
      const std::size_t begin = texts_.size();
      const bool is_bytes = one.kind() == value_kind::bytes;
      append_postgres_text(texts_, one, *zone_);
      has_zero_ = has_zero_ || (!is_bytes && texts_.find('\0', begin) != std::string::npos);
      lengths_.push_back(static_cast<int>(texts_.size() - begin));
      formats_.push_back(is_bytes ? 1 : 0);
      texts_ += '\0';
    }
    pointers_.clear();
    const char* at = texts_.data();
    for (std::size_t i = 0; i < from.size(); ++i) {
      pointers_.push_back(from[i].is_null() ? nullptr : at);
      at += lengths_[i] + 1;
    }
  }
  [[nodiscard]] int count() const { return static_cast<int>(pointers_.size()); }
  [[nodiscard]] const char* const* values() const { return pointers_.data(); }
  [[nodiscard]] const int* lengths() const { return lengths_.data(); }
  [[nodiscard]] const int* formats() const { return formats_.data(); }
  /// libpq would cut the text there.
  [[nodiscard]] bool has_zero() const { return has_zero_; }

 private:
  const time_zone* zone_;
  /// One behind the other, each with a zero at its end.
  std::string texts_;
  std::vector<const char*> pointers_;
  std::vector<int> lengths_;
  std::vector<int> formats_;
  bool has_zero_ = false;
};

/// Keeps no state in the session that PgBouncer's transaction pooling would lose or hand to another client: statements
/// are unnamed, and settings are local to a transaction.
class postgres_database final : public database {
 public:
  postgres_database(postgres_connection connection, const access& to);

  [[nodiscard]] const time_zone& zone() const override { return zone_; }
  void read_exact_types() override { reads_exact_types_ = true; }
  result<std::vector<std::string>> open_transactions(bool only_writers) override {
    // Every user may read these columns. The server's own processes have no user.
    return query_texts(
        std::string("SELECT DISTINCT 'process ' || pid || ' (' || virtualtransaction || ')' FROM pg_catalog.pg_locks "
                    "JOIN pg_catalog.pg_stat_activity USING (pid) WHERE datname = current_database() AND usesysid IS "
                    "NOT NULL AND pid <> pg_backend_pid() AND application_name <> 'pg_dump' AND ") +
            (only_writers ? "mode = 'RowExclusiveLock'" : "locktype = 'virtualxid'"),
        {});
  }
  result<std::vector<table_name>> tables(const std::vector<std::string>& types, const std::string&) override;
  result<std::vector<column>> columns(const table_name& of) override;
  result<std::vector<std::vector<std::string>>> unique_keys(const table_name& of) override;
  result<std::int64_t> now_us() override {
    MOLDAU_TRY_ASSIGN(const postgres_result got,
                      ask("SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::int8", {}));
    const auto us = connect::detail::parse<std::int64_t>(text(got, 0, 0));
    if (!us) return fail(not_possible, "PostgreSQL: the server's clock is unreadable");
    return *us;
  }
  result<std::unique_ptr<cursor>> query(const std::string& statement, const row& parameters,
                                        std::int64_t fetch_size) override;
  [[nodiscard]] value time_parameter(std::int64_t us, const column& as) const override {
    if (as.type != column_type::date || is_infinite(us)) return postgres_timestamp_text(us, 6, zone_);
    return value::date(static_cast<std::int32_t>(floor_divide(us, us_per_day)));
  }

  result<void> run(const std::string& statement) override {
    // Only the search path matters here, and CREATE DATABASE can't run in a transaction.
    MOLDAU_TRY(has_search_path_ ? ask(statement, {}) : execute(statement, {}));
    return {};
  }
  result<std::int64_t> run_each(const std::string& statement, std::span<const row> rows) override {
    return in_transaction([&] { return run_pipeline(statement, rows); });
  }
  result<bool> allows_bulk_insert(const table_name& table, const std::vector<column>& columns) override;
  result<void> bulk_insert(const table_name& table, const std::vector<column>& columns, std::size_t count,
                           const row_source& rows) override {
    std::vector<std::string> names;
    for (const column& one : columns) names.push_back(one.name);
    return copy_rows(connection_, "COPY " + quoted(table) + " (" + listed(names) + ") FROM STDIN", columns, count, rows,
                     zone_);
  }
  result<void> begin() override {
    MOLDAU_TRY(send(begin_text_));
    const auto begun = take_result();
    if (begun) return {};
    roll_back();
    // A time zone that the server doesn't know has the SQLSTATE of bad data, but is no record's fault.
    return fail(begun.error().code == row_refused ? not_possible : begun.error().code, begun.error().message);
  }
  result<void> check_deferred_constraints() override { return run("SET CONSTRAINTS ALL IMMEDIATE"); }
  [[nodiscard]] result<value> fit(const value& one, const column& into, bool may_round) const override {
    return fit_postgres(*this, one, into, may_round);
  }
  [[nodiscard]] std::string default_literal(const value& fitted, const column& of) const override;
  result<void> log_whole_rows(const table_name& table) override {
    return run("ALTER TABLE " + quoted(table) + " REPLICA IDENTITY FULL");
  }
  result<bool> drop_not_null(const table_name& table, const std::string& name) override {
    MOLDAU_TRY(run("ALTER TABLE " + quoted(table) + " ALTER " + quoted(std::string_view(name)) + " DROP NOT NULL"));
    return true;
  }
  result<bool> widen_column(const table_name& table, const column& which, const std::string& type) override {
    MOLDAU_TRY(
        run("ALTER TABLE " + quoted(table) + " ALTER " + quoted(std::string_view(which.name)) + " TYPE " + type));
    return true;
  }
  [[nodiscard]] bool can_infer_times() const override { return true; }
  result<void> mark_inferred(const table_name& table, const std::string& name) override {
    return run("COMMENT ON COLUMN " + quoted(table) + "." + quoted(std::string_view(name)) + " IS '" +
               std::string(inferred_column_comment) + "'");
  }
  result<std::vector<std::string>> inferred_columns(const table_name& of) override {
    return query_texts(
        "SELECT attname FROM pg_attribute WHERE attrelid = to_regclass($1) AND col_description(attrelid, attnum) = $2",
        {value(quoted(of)), value(inferred_column_comment)});
  }
  result<void> change_to_text(const table_name& table, const column& which) override {
    const std::string name = quoted(std::string_view(which.name));
    const std::string text = which.has_zone ? "(to_json(" + name + " AT TIME ZONE 'UTC') #>> '{}') || 'Z'"
                                            : "to_json(" + name + ") #>> '{}'";
    MOLDAU_TRY(run("ALTER TABLE " + quoted(table) + " ALTER " + name + " TYPE text USING " + text));
    return run("COMMENT ON COLUMN " + quoted(table) + "." + name + " IS NULL");
  }
  [[nodiscard]] bool has_unbounded_decimals() const override { return true; }
  [[nodiscard]] bool upserts_by_any_key() const override { return false; }
  [[nodiscard]] std::string source_type_for(const schema& values) const override;

  [[nodiscard]] std::string type_for(const schema& values, bool is_in_key) const override;
  [[nodiscard]] std::string folded(std::string_view name) const override { return lower_case(name); }
  [[nodiscard]] std::string canonical_name(std::string_view name) const override { return std::string(cut_name(name)); }
  using database::quoted;
  [[nodiscard]] std::string quoted(std::string_view name) const override { return quote_with('"', name); }
  [[nodiscard]] std::string parameter(std::size_t index) const override { return "$" + std::to_string(index); }

  /// Ignores errors: a lost connection has nothing to roll back.
  void roll_back() { static_cast<void>(execute("ROLLBACK", {})); }
  /// A statement in two steps. No other statement may run in between.
  result<void> send(const std::string& statement) {
    if (pq().sendQuery(connection_.handle(), statement.c_str()) == 0) return connection_.last_error();
    return {};
  }
  result<postgres_result> take_result() { return connection_.finish_request(); }
  static std::string_view text(const postgres_result& from, int at, int index) {
    return {pq().getvalue(from.get(), at, index), static_cast<std::size_t>(pq().getlength(from.get(), at, index))};
  }

 private:
  /// A type, or the element type of an array; domains are resolved.
  struct known_type {
    std::string name;
    std::string kind;
    bool is_array = false;
    /// Of a domain; -1: the column's own modifier counts.
    int modifier = -1;
    std::string oid;
  };

  /// Runs `work` in the open transaction, or else in one of its own.
  template <typename Work>
  auto in_transaction(const Work& work) -> decltype(work()) {
    if (pq().transactionStatus(connection_.handle()) != PQTRANS_IDLE) return work();
    MOLDAU_TRY(begin());
    auto out = work();
    if (out) {
      MOLDAU_TRY(execute("COMMIT", {}));
    } else {
      roll_back();
    }
    return out;
  }
  result<postgres_result> execute(const std::string& statement, const row& parameters) {
    const postgres_parameters lent(parameters, zone_);
    if (lent.has_zero()) return fail(row_refused, "PostgreSQL's text can't hold the character zero");
    if (pq().sendQueryParams(connection_.handle(), statement.c_str(), lent.count(), nullptr, lent.values(),
                             lent.lengths(), lent.formats(), 0) == 0) {
      return connection_.last_error();
    }
    return take_result();
  }
  result<postgres_result> ask(const std::string& statement, const row& parameters) {
    return in_transaction([&] { return execute(statement, parameters); });
  }
  result<column> describe(std::string_view name, Oid type, int modifier, int dimensions);
  /// Sets `form` and `parts` of a column that `describe` has made for this type.
  result<void> add_parts(Oid type, column& to);
  /// The columns of a result. Only their tables know whether they may be null.
  result<std::vector<column>> columns_of(const postgres_result& from);
  result<std::int64_t> run_pipeline(const std::string& statement, std::span<const row> rows);
  std::size_t send_each(std::span<const row> rows, result<void>& failure);
  result<void> take_results(std::size_t count, std::int64_t& changed, result<void>& failure);

  postgres_connection connection_;
  time_zone zone_;
  bool has_search_path_;
  bool reads_exact_types_ = false;
  std::string begin_text_;
  std::map<Oid, known_type> types_;
};

std::string postgres_literal(std::string_view text) {
  std::string out = "E'";
  for (const char one : text) out.append(one == '\'' || one == '\\' ? 2 : 1, one);
  return out + "'";
}

std::string postgres_database::default_literal(const value& fitted, const column& /*of*/) const {
  if (fitted.kind() == value_kind::bytes) return postgres_literal("\\x" + values::to_hex(as_text(fitted.bytes())));
  std::string text;
  append_postgres_text(text, fitted, zone_);
  return postgres_literal(text);
}

postgres_database::postgres_database(postgres_connection connection, const access& to)
    : connection_(std::move(connection)),
      zone_(to.zone),
      has_search_path_(to.url.parameters.contains("currentSchema")) {
  begin_text_ = "BEGIN";
  if (!to.isolation.empty()) begin_text_ += " ISOLATION LEVEL " + to.isolation;
  if (to.url.parameter("readOnly") == "true") begin_text_ += " READ ONLY";
  // The formats that `read_postgres` expects.
  begin_text_ +=
      "; SET LOCAL DateStyle = 'ISO'; SET LOCAL bytea_output = 'hex'; SET LOCAL extra_float_digits = 3; "
      "SET LOCAL lc_monetary = 'C'; SET LOCAL TIME ZONE ";
  // A plain '+02:00' would be read as a POSIX zone, west of UTC.
  begin_text_ += zone_.is_fixed() ? "INTERVAL '" + zone_.name() + "' HOUR TO MINUTE" : postgres_literal(zone_.name());
  if (has_search_path_) {
    begin_text_ +=
        "; SELECT set_config('search_path', " + postgres_literal(to.url.parameter("currentSchema")) + ", true)";
  }
}

/// Rows of a cursor in the server, or of an answer that is here already. The server looks for the next ones while these
/// are read.
class postgres_cursor final : public cursor {
 public:
  postgres_cursor(postgres_database& from, std::vector<column> columns, postgres_result got, std::int64_t fetch_size)
      : from_(from), columns_(std::move(columns)), got_(std::move(got)), fetch_size_(fetch_size) {}
  postgres_cursor(const postgres_cursor&) = delete;
  postgres_cursor& operator=(const postgres_cursor&) = delete;
  ~postgres_cursor() override {
    if (is_asked_) static_cast<void>(from_.take_result());
    if (fetch_size_ > 0) from_.roll_back();
  }

  [[nodiscard]] const std::vector<column>& columns() const override { return columns_; }
  result<row> next() override {
    if (at_ == pq().ntuples(got_.get())) {
      if (fetch_size_ == 0) return row();
      if (!is_asked_) MOLDAU_TRY(from_.send(fetch_text(fetch_size_)));
      is_asked_ = false;
      MOLDAU_TRY_ASSIGN(got_, from_.take_result());
      at_ = 0;
      if (pq().ntuples(got_.get()) == 0) {
        fetch_size_ = 0;
        MOLDAU_TRY(from_.run("COMMIT"));
        return row();
      }
    }
    if (at_ == 0 && fetch_size_ > 0) {
      MOLDAU_TRY(from_.send(fetch_text(fetch_size_)));
      is_asked_ = true;
    }
    row out;
    out.reserve(columns_.size());
    for (int i = 0; i < static_cast<int>(columns_.size()); ++i) {
      if (pq().getisnull(got_.get(), at_, i) != 0) {
        out.emplace_back();
        continue;
      }
      MOLDAU_TRY_ASSIGN(value one, read_postgres(postgres_database::text(got_, at_, i),
                                                 columns_[static_cast<std::size_t>(i)], from_.zone()));
      out.push_back(std::move(one));
    }
    ++at_;
    return out;
  }
  static std::string fetch_text(std::int64_t count) {
    return "FETCH FORWARD " + std::to_string(count) + " FROM moldau_rows";
  }

 private:
  postgres_database& from_;
  std::vector<column> columns_;
  postgres_result got_;
  /// 0: nothing more comes from the server.
  std::int64_t fetch_size_;
  /// The next rows are on their way.
  bool is_asked_ = false;
  int at_ = 0;
};

result<std::unique_ptr<cursor>> postgres_database::query(const std::string& statement, const row& parameters,
                                                         std::int64_t fetch_size) {
  if (fetch_size == 0) {
    MOLDAU_TRY_ASSIGN(postgres_result got, ask(statement, parameters));
    MOLDAU_TRY_ASSIGN(auto columns, columns_of(got));
    return std::make_unique<postgres_cursor>(*this, std::move(columns), std::move(got), 0);
  }
  MOLDAU_TRY(begin());
  const auto first = [&]() -> result<std::unique_ptr<cursor>> {
    MOLDAU_TRY(ask("DECLARE moldau_rows NO SCROLL CURSOR FOR " + statement, parameters));
    MOLDAU_TRY_ASSIGN(postgres_result got, ask(postgres_cursor::fetch_text(fetch_size), {}));
    MOLDAU_TRY_ASSIGN(auto columns, columns_of(got));
    return std::make_unique<postgres_cursor>(*this, std::move(columns), std::move(got), fetch_size);
  };
  auto out = first();
  if (!out) roll_back();
  return out;
}

result<column> postgres_database::describe(std::string_view name, Oid type, int modifier, int dimensions) {
  if (!types_.contains(type)) {
    known_type found;
    for (std::string next = std::to_string(type); next != "0";) {
      // Any schema may have its own "date" or "money", so only built-in types and citext go by their bare names.
      MOLDAU_TRY_ASSIGN(
          const postgres_result got,
          ask("SELECT CASE WHEN typnamespace = 'pg_catalog'::regnamespace OR (typname = 'citext' AND typtype = 'b') "
              "THEN typname::text ELSE typnamespace::regnamespace::text || '.' || typname END, typtype, typtypmod, "
              "typbasetype, "
              "CASE WHEN typinput = 'array_in'::regproc THEN typelem ELSE 0 END FROM pg_type WHERE oid = $1",
              {value(next)}));
      if (pq().ntuples(got.get()) == 0)
        return fail(table_changed, "PostgreSQL: the type of " + std::string(name) + " is gone");
      found.oid = next;
      found.name = text(got, 0, 0);
      found.kind = text(got, 0, 1);
      if (found.modifier < 0) found.modifier = connect::detail::parse<int>(text(got, 0, 2)).value_or(-1);
      next = text(got, 0, 3);
      // An array of a domain of an array has no counterpart, and keeps the inner array's name.
      if (next == "0" && text(got, 0, 4) != "0" && !std::exchange(found.is_array, true)) next = text(got, 0, 4);
    }
    types_[type] = std::move(found);
  }
  const known_type& known = types_[type];
  column out = postgres_column(name, known.name, known.kind, known.modifier < 0 ? modifier : known.modifier);
  if (known.is_array) out.dimensions = std::max(dimensions, 1);
  return out;
}

result<void> postgres_database::add_parts(Oid type, column& to) {
  using enum column::compound;
  const known_type known = types_.at(type);
  to.form = known.kind == "c" ? composite : known.kind == "r" ? range : known.kind == "m" ? multirange : none;
  if (to.form == none) return {};
  const std::string statement =
      to.form == composite
          ? "SELECT atttypid, atttypmod FROM pg_type t JOIN pg_attribute ON attrelid = typrelid WHERE t.oid = $1 AND "
            "attnum > 0 AND NOT attisdropped ORDER BY attnum"
          : std::string("SELECT rngsubtype, -1 FROM pg_range WHERE ") +
                (to.form == range ? "rngtypid = $1" : "rngmultitypid = $1");
  MOLDAU_TRY_ASSIGN(const postgres_result got, ask(statement, {value(known.oid)}));
  for (int i = 0; i < pq().ntuples(got.get()); ++i) {
    const Oid part_type = connect::detail::parse<Oid>(text(got, i, 0)).value_or(0);
    MOLDAU_TRY_ASSIGN(column part,
                      describe(to.name, part_type, connect::detail::parse<int>(text(got, i, 1)).value_or(-1), 0));
    MOLDAU_TRY(add_parts(part_type, part));
    to.parts.push_back(std::move(part));
  }
  return {};
}

result<std::vector<column>> postgres_database::columns_of(const postgres_result& from) {
  const int count = pq().nfields(from.get());
  std::vector<std::string> places;
  std::string listed_places;
  for (int i = 0; i < count; ++i) {
    places.push_back("(" + std::to_string(pq().ftable(from.get(), i)) + "," +
                     std::to_string(pq().ftablecol(from.get(), i)) + ")");
    listed_places += (i == 0 ? "" : ",") + places.back();
  }
  std::vector<column> out;
  if (count == 0) return out;
  MOLDAU_TRY_ASSIGN(
      const postgres_result got,
      ask("SELECT (attrelid, attnum), attnotnull, attndims FROM pg_attribute WHERE (attrelid, attnum) IN (" +
              listed_places + ")",
          {}));
  std::map<std::string_view, int> rows_by_place;
  for (int i = 0; i < pq().ntuples(got.get()); ++i) rows_by_place[text(got, i, 0)] = i;
  for (int i = 0; i < count; ++i) {
    const auto found = rows_by_place.find(places[static_cast<std::size_t>(i)]);
    const bool is_stored = found != rows_by_place.end();
    const int dimensions = is_stored ? connect::detail::parse<int>(text(got, found->second, 2)).value_or(0) : 0;
    MOLDAU_TRY_ASSIGN(column one, describe(pq().fname(from.get(), i), pq().ftype(from.get(), i),
                                           pq().fmod(from.get(), i), dimensions));
    if (reads_exact_types_) set_exact_postgres_type(one);
    one.is_nullable = !is_stored || text(got, found->second, 1) != "t";
    out.push_back(std::move(one));
  }
  return out;
}

result<std::vector<table_name>> postgres_database::tables(const std::vector<std::string>& types, const std::string&) {
  static const std::map<std::string_view, std::string_view> kinds = {
      {"TABLE", "r"}, {"VIEW", "v"}, {"MATERIALIZED VIEW", "m"}, {"FOREIGN TABLE", "f"}, {"PARTITIONED TABLE", "p"}};
  std::vector<value> wanted;
  for (const auto& [name, kind] : kinds) {
    for (const std::string& one : types) {
      if (connect::detail::equals_without_case(one, name)) wanted.emplace_back(kind);
    }
  }
  MOLDAU_TRY_ASSIGN(const postgres_result got,
                    ask("SELECT n.nspname, c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
                        "WHERE c.relkind::text = ANY($1::text[]) AND n.nspname <> 'information_schema' "
                        "AND n.nspname NOT LIKE 'pg\\_%' ORDER BY 1, 2",
                        {value::array(wanted)}));
  std::vector<table_name> out;
  for (int i = 0; i < pq().ntuples(got.get()); ++i) {
    out.push_back({.schema = std::string(text(got, i, 0)), .name = std::string(text(got, i, 1))});
  }
  return out;
}

/// Finds a table as a statement would: without a schema by the search path.
constexpr const char* is_that_table =
    " c.relname = $1 AND CASE WHEN $2 = '' THEN pg_table_is_visible(c.oid) ELSE n.nspname = $2 END ";

result<std::vector<column>> postgres_database::columns(const table_name& of) {
  MOLDAU_TRY_ASSIGN(
      const postgres_result got,
      ask("SELECT a.attname, a.atttypid, a.attndims, a.atttypmod, a.attnotnull OR t.typnotnull, "
          "COALESCE(a.attnum = ANY(i.indkey), false), "
          "a.attidentity <> '' OR COALESCE(pg_get_expr(d.adbin, d.adrelid) LIKE 'nextval(%', false), a.attidentity = "
          "'a', a.atthasdef "
          "FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid "
          "JOIN pg_type t ON t.oid = a.atttypid "
          "LEFT JOIN pg_index i ON i.indrelid = c.oid AND i.indisprimary "
          "LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum "
          "WHERE a.attnum > 0 AND NOT a.attisdropped AND c.relkind IN ('r', 'p', 'v', 'm', 'f') AND" +
              std::string(is_that_table) + "ORDER BY a.attnum",
          {value(of.name), value(of.schema)}));
  std::vector<column> out;
  for (int i = 0; i < pq().ntuples(got.get()); ++i) {
    const Oid type = connect::detail::parse<Oid>(text(got, i, 1)).value_or(0);
    MOLDAU_TRY_ASSIGN(column one,
                      describe(text(got, i, 0), type, connect::detail::parse<int>(text(got, i, 3)).value_or(-1),
                               connect::detail::parse<int>(text(got, i, 2)).value_or(0)));
    MOLDAU_TRY(add_parts(type, one));
    one.is_nullable = text(got, i, 4) != "t";
    one.is_in_key = text(got, i, 5) == "t";
    one.is_generated = text(got, i, 6) == "t";
    one.is_always_generated = text(got, i, 7) == "t";
    one.has_default = text(got, i, 8) == "t";
    out.push_back(std::move(one));
  }
  return out;
}

result<std::vector<std::vector<std::string>>> postgres_database::unique_keys(const table_name& of) {
  MOLDAU_TRY_ASSIGN(
      const postgres_result got,
      ask("SELECT i.indexrelid, a.attname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
          "JOIN pg_index i ON i.indrelid = c.oid AND i.indisunique AND i.indpred IS NULL "
          "JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = ANY(i.indkey[0:i.indnkeyatts-1]) WHERE" +
              std::string(is_that_table) + "ORDER BY 1",
          {value(of.name), value(of.schema)}));
  std::vector<std::vector<std::string>> out;
  for (int i = 0; i < pq().ntuples(got.get()); ++i) {
    if (i == 0 || text(got, i, 0) != text(got, i - 1, 0)) out.emplace_back();
    out.back().emplace_back(text(got, i, 1));
  }
  return out;
}

// COPY ignores rules and GENERATED ALWAYS, refuses views and row security, runs triggers and the checks of foreign keys
// after all rows, and reads an interval by the column's fields. It also needs bytea in a text form of its own.
// Every batch asks this. With OFFSET 0 and without a join, the server needs half the time to plan it.
result<bool> postgres_database::allows_bulk_insert(const table_name& table, const std::vector<column>& columns) {
  std::vector<value> names;
  std::vector<value> bytea_names;
  for (const column& one : columns) {
    names.emplace_back(one.name);
    if (is_bytea(one)) bytea_names.emplace_back(one.name);
  }
  MOLDAU_TRY_ASSIGN(const postgres_result got,
                    ask("SELECT c.relkind = 'r' AND NOT c.relhasrules AND NOT c.relrowsecurity "
                        "AND NOT EXISTS (SELECT 1 FROM pg_trigger t WHERE t.tgrelid = c.oid "
                        "AND (NOT t.tgisinternal OR t.tgconstrrelid = c.oid) OFFSET 0) "
                        "AND NOT EXISTS (SELECT 1 FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attname = ANY($2) "
                        "AND (a.attidentity = 'a' OR (a.atttypid IN ('interval'::regtype, 'interval[]'::regtype) AND "
                        "a.atttypmod >= 0) "
                        "OR (a.atttypid = 'bytea'::regtype) <> (a.attname = ANY($3))) OFFSET 0) "
                        "FROM pg_class c WHERE c.oid = to_regclass($1)",
                        {value(quoted(table)), value::array(names), value::array(bytea_names)}));
  return pq().ntuples(got.get()) == 1 && text(got, 0, 0) == "t";
}

result<std::int64_t> postgres_database::run_pipeline(const std::string& statement, std::span<const row> rows) {
  if (rows.size() == 1) {
    // Saves the round trip of preparing.
    MOLDAU_TRY_ASSIGN(const postgres_result done, execute(statement, rows.front()));
    if (pq().resultStatus(done.get()) != PGRES_COMMAND_OK) return 0;
    return connect::detail::parse<std::int64_t>(pq().cmdTuples(done.get())).value_or(0);
  }
  PGconn* const to = connection_.handle();
  // Parameters without a type take that of their column: text then becomes json or uuid by itself.
  if (pq().sendPrepare(to, "", statement.c_str(), 0, nullptr) == 0) return connection_.last_error();
  MOLDAU_TRY(take_result());
  if (pq().enterPipelineMode(to) == 0) return connection_.last_error();
  std::int64_t changed = 0;
  result<void> out;
  // The server works on one part while the next one is on its way.
  std::deque<std::size_t> unanswered;
  while (true) {
    while (!rows.empty() && out && unanswered.size() < 2) {
      const auto now = rows.first(std::min(rows.size(), pipeline_rows));
      rows = rows.subspan(now.size());
      unanswered.push_back(send_each(now, out));
      if (pq().pipelineSync(to) == 0) return connection_.last_error();
    }
    if (unanswered.empty()) break;
    MOLDAU_TRY(take_results(unanswered.front(), changed, out));
    unanswered.pop_front();
  }
  if (pq().exitPipelineMode(to) == 0) return connection_.last_error();
  MOLDAU_TRY(out);
  return changed;
}

/// How many went out; the others' reason goes to `failure`.
std::size_t postgres_database::send_each(std::span<const row> rows, result<void>& failure) {
  postgres_parameters lent(zone_);
  for (std::size_t i = 0; i < rows.size(); ++i) {
    lent.set(rows[i]);
    if (lent.has_zero()) {
      failure = fail(row_refused, "PostgreSQL's text can't hold the character zero");
    } else if (pq().sendQueryPrepared(connection_.handle(), "", lent.count(), lent.values(), lent.lengths(),
                                      lent.formats(), 0) == 0) {
      failure = connection_.last_error();
    }
    if (!failure) return i;
  }
  return rows.size();
}

/// Those of rows that were sent together. Errors: the connection is gone.
result<void> postgres_database::take_results(std::size_t count, std::int64_t& changed, result<void>& failure) {
  PGconn* const from = connection_.handle();
  // An answer and a null for each row, then one for the end.
  for (std::size_t i = 0; i < count; ++i) {
    while (const postgres_result got{connection_.next_result()}) {
      const ExecStatusType status = pq().resultStatus(got.get());
      if (status == PGRES_COMMAND_OK) {
        changed += connect::detail::parse<std::int64_t>(pq().cmdTuples(got.get())).value_or(0);
      } else if (status != PGRES_PIPELINE_ABORTED && status != PGRES_TUPLES_OK && failure) {
        failure = connection_.last_error(got.get());
      }
      if (pq().status(from) != CONNECTION_OK) break;
    }
    if (pq().status(from) != CONNECTION_OK) return connection_.last_error();
  }
  const postgres_result end(connection_.next_result());
  if (pq().resultStatus(end.get()) != PGRES_PIPELINE_SYNC) return connection_.last_error(end.get());
  return {};
}

std::string postgres_database::source_type_for(const schema& values) const {
  // The name comes from a record and goes into a statement. Other types may be missing from this server.
  static constexpr std::string_view built_in[] = {
      "uuid",      "json",      "jsonb",    "xml",     "interval",  "inet",      "cidr",     "macaddr", "macaddr8",
      "int4range", "int8range", "numrange", "tsrange", "tstzrange", "daterange", "tsvector", "tsquery", "varbit",
      "point",     "line",      "lseg",     "box",     "path",      "polygon",   "circle",   "pg_lsn",  "timetz"};
  if (values.type() == schema_type::array) {
    const std::string item = values.items() ? source_type_for(values.items()) : "";
    return item.empty() || item.ends_with("[]") || item == "box" ? "" : item + "[]";
  }
  if (const std::int32_t digits = decimal_precision(values); digits > 0 && digits <= 1000)
    return decimal_type(digits, values.scale());
  if (values.parameter("masked") || values.parameter("truncateLength")) return {};
  if (values.name() == timestamp_name && values.parameter(values::utc_parameter) == "true") return "TIMESTAMPTZ";
  if (values.name() == "io.debezium.time.MicroDuration") return "interval";
  if (values.type() != schema_type::string) return {};
  if (values.name() == "io.debezium.time.Interval") return "interval";
  if (values.name() == "io.debezium.time.ZonedTime") return "timetz";
  const std::string_view named = values.parameter(values::postgres_type_parameter).value_or("");
  if (std::ranges::count(built_in, named) > 0) return std::string(named);
  const values::logical_kind kind = values::logical_type_of(values).kind;
  return kind == values::logical_kind::uuid ? "uuid" : kind == values::logical_kind::json ? "jsonb" : "";
}

std::string postgres_database::type_for(const schema& values, bool is_in_key) const {
  static constexpr type_names names = {.date = "DATE",
                                       .time = "TIME",
                                       .timestamp = "TIMESTAMP",
                                       .boolean = "BOOLEAN",
                                       .int8 = "SMALLINT",
                                       .int16 = "SMALLINT",
                                       .int32 = "INT",
                                       .int64 = "BIGINT",
                                       .float32 = "REAL",
                                       .float64 = "DOUBLE PRECISION",
                                       .text = "TEXT",
                                       .bytes = "BYTEA",
                                       .nested = "JSONB"};
  if (values.parameter(zoned_parameter)) return "TIMESTAMPTZ";
  if (values.name() == decimal_name) return "DECIMAL";
  if (values.type() != schema_type::array || !values.items()) return names.of(values);
  const std::string item = type_for(values.items(), is_in_key);
  // PostgreSQL's arrays of arrays must be rectangular, and JSON's needn't be.
  return item == names.nested || item.ends_with("[]") ? names.nested : item + "[]";
}

}  // namespace

result<std::unique_ptr<database>> open_postgres(const access& to) {
  MOLDAU_TRY_ASSIGN(postgres_connection connection, postgres_connection::open(to));
  return std::make_unique<postgres_database>(std::move(connection), to);
}

}  // namespace moldau::connectors::sql
