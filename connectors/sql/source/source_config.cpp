#include "sql/source/source_config.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/sql/url.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/java_pattern.hpp"
#include "sql/access.hpp"
#include "sql/sink/offset_table.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

std::string check_pattern(std::string_view text) {
  for (const std::string& one : connect::detail::split(text)) {
    if (std::string why = values::check_java_pattern(one); !why.empty()) return why;
  }
  return {};
}

std::string check_topic_prefix(std::string_view text) {
  const auto fits = [](char one) {
    return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9') || one == '.' ||
           one == '_' || one == '-';
  };
  if (text.size() > 249) return "A topic's name has at most 249 characters";
  return std::ranges::all_of(text, fits) ? "" : "Topics have letters, digits, '.', '_' and '-' in their names only";
}

result<bool> matches(const std::string& pattern, const std::string& text) {
  MOLDAU_TRY_ASSIGN(const auto compiled, values::java_pattern::compile(pattern));
  return compiled.matches(text);
}

result<bool> matches_any(const std::vector<std::string>& patterns, const std::string& text) {
  for (const std::string& one : patterns) {
    auto found = matches(one, text);
    if (!found || *found) return found;
  }
  return false;
}

/// Translates one of JDBC's patterns: % stands for anything, _ for one character, and a backslash quotes.
std::string pattern_from_like(std::string_view like) {
  std::string out = "(?s)";
  for (std::size_t i = 0; i < like.size(); ++i) {
    if (like[i] == '%' || like[i] == '_') {
      out += like[i] == '%' ? ".*" : ".";
      continue;
    }
    if (like[i] == '\\' && i + 1 < like.size()) ++i;
    if (std::string_view(R"(\^$.|?*+()[]{})").contains(like[i])) out += '\\';
    out += like[i];
  }
  return out;
}

/// "t", "schema.t" or "db.schema.t", also in the database's quotes.
bool is_named(const database& in, const settings& with, const table_name& table, std::string_view name) {
  const auto is = [&](std::string_view one) {
    return one == table.name || one == table.full() || one.ends_with("." + table.full());
  };
  const std::string quoted = in.quoted(table);
  if (name == quoted || name.ends_with("." + quoted) || name == in.quoted(std::string_view(table.name))) return true;
  return is(name) || (folds_names(with) && is(in.folded(name)));
}

struct mapped_columns {
  std::string pattern;
  std::vector<std::string> columns;
};

/// `regex:[c1|c2],regex:c`.
std::vector<mapped_columns> column_lists_in(const settings& with, std::string_view key) {
  std::vector<mapped_columns> out;
  for (const std::string& one : with.list(key)) {
    const auto colon = one.rfind(':');
    mapped_columns made{.pattern = one.substr(0, colon), .columns = {}};
    std::string_view names = colon == std::string::npos ? std::string_view() : std::string_view(one).substr(colon + 1);
    if (names.starts_with('[') && names.ends_with(']')) names = names.substr(1, names.size() - 2);
    while (!names.empty()) {
      const auto bar = names.find('|');
      made.columns.emplace_back(connect::detail::trim(names.substr(0, bar)));
      names.remove_prefix(bar == std::string_view::npos ? names.size() : bar + 1);
    }
    out.push_back(std::move(made));
  }
  return out;
}

result<std::vector<std::string>> mapped(const settings& with, std::string_view key, const table_name& table) {
  std::vector<std::string> out;
  for (const mapped_columns& one : column_lists_in(with, key)) {
    MOLDAU_TRY_ASSIGN(const bool has_full_name, matches(one.pattern, table.full()));
    MOLDAU_TRY_ASSIGN(const bool has_name, matches(one.pattern, table.name));
    if (!has_full_name && !has_name) continue;
    if (!out.empty()) return fatal("The table " + table.full() + " matches more than one entry of " + std::string(key));
    out = one.columns;
  }
  if (out.empty()) return fatal("The table " + table.full() + " matches no entry of " + std::string(key));
  return out;
}

bool is_by_time(const settings& with) {
  return with.text("mode").starts_with("timestamp");
}
bool is_by_number(const settings& with) {
  return with.text("mode").ends_with("incrementing");
}

numeric_mapping numeric_mapping_in(const settings& with) {
  const std::string name = lower_case(connect::detail::trim(with.text("numeric.mapping")));
  if (name.empty() && with.flag("numeric.precision.mapping")) return numeric_mapping::precision_only;
  if (name == "best_fit") return numeric_mapping::best_fit;
  if (name == "best_fit_eager_double") return numeric_mapping::best_fit_eager_double;
  return name == "precision_only" ? numeric_mapping::precision_only : numeric_mapping::none;
}

}  // namespace

config_definition source_definition() {
  config_definition out = connection_keys();
  const config_definition own = {
      {.name = "mode",
       .is_required = true,
       .importance = importance::high,
       .doc =
           "How new rows are found: bulk reads the whole table every time, incrementing goes by a number that grows, "
           "timestamp by the time of the last change, timestamp+incrementing by both",
       .group = "Mode",
       .choices = {"bulk", "incrementing", "timestamp", "timestamp+incrementing"}},
      {.name = "incrementing.column.name",
       .default_value = "",
       .doc = "The column that grows with each row; empty: the one that the database counts up",
       .group = "Mode"},
      {.name = "timestamp.column.name",
       .type = config_type::list,
       .default_value = "",
       .doc = "The time of the last change; of several columns the first that isn't null counts",
       .group = "Mode"},
      {.name = "timestamp.columns.mapping",
       .type = config_type::list,
       .default_value = "",
       .doc = "Time columns by table, as regex:[column1|column2]",
       .group = "Mode"},
      {.name = "incrementing.column.mapping",
       .type = config_type::list,
       .default_value = "",
       .doc = "Growing columns by table, as regex:column",
       .group = "Mode"},
      {.name = "timestamp.initial",
       .type = config_type::int64,
       .doc = "At the first start: rows behind this time, in milliseconds since 1970; -1: from now on",
       .group = "Mode",
       .least = -1},
      {.name = "timestamp.initial.ms",
       .type = config_type::int64,
       .doc = "The same, by the name that Aiven's connector has for it",
       .group = "Mode",
       .least = -1},
      {.name = "incrementing.initial",
       .type = config_type::int64,
       .doc = "At the first start: rows with a higher number than this",
       .group = "Mode"},
      {.name = "timestamp.delay.interval.ms",
       .type = config_type::int64,
       .default_value = "0",
       .doc = "How long rows are left alone, so that transactions that began earlier can end",
       .group = "Mode",
       .least = 0},
      {.name = "wait.for.transactions",
       .type = config_type::boolean,
       .default_value = "true",
       .doc = "Reads new rows only when the transactions that may still commit earlier ones have ended",
       .group = "Mode"},
      {.name = "validate.non.null",
       .type = config_type::boolean,
       .doc = "True refuses columns to go by that may be null, and false only reports such rows. Unless it is set, the "
              "task fails when it finds such a row",
       .group = "Mode"},
      {.name = "query",
       .default_value = "",
       .doc = "A query to read instead of tables. Except with bulk, a LIMIT belongs in query.suffix",
       .group = "Mode"},
      {.name = "query.masked", .type = config_type::password, .doc = "The same, kept out of answers", .group = "Mode"},
      {.name = "query.suffix",
       .default_value = "",
       .doc = "Put behind every query, such as LIMIT 1000",
       .group = "Mode"},
      {.name = "query.retry.attempts",
       .type = config_type::int32,
       .default_value = "-1",
       .doc = "How often a query that failed is tried again; -1: for ever",
       .group = "Mode",
       .least = -1},
      {.name = "table.whitelist", .type = config_type::list, .doc = "The tables to read, by name", .group = "Tables"},
      {.name = "table.blacklist", .type = config_type::list, .doc = "Tables to leave out, by name", .group = "Tables"},
      {.name = "table.include.list",
       .type = config_type::list,
       .doc = "The tables to read, as regular expressions for SCHEMA.TABLE",
       .group = "Tables",
       .check = check_pattern},
      {.name = "table.exclude.list",
       .type = config_type::list,
       .doc = "Tables to leave out, as regular expressions for SCHEMA.TABLE",
       .group = "Tables",
       .check = check_pattern},
      {.name = "catalog.pattern",
       .doc = "MariaDB's databases to look into, as in LIKE; default: the URL's",
       .group = "Tables"},
      {.name = "schema.pattern", .doc = "Schemas to look into, as in LIKE", .group = "Tables"},
      {.name = "table.types",
       .type = config_type::list,
       .default_value = "TABLE",
       .doc = "TABLE, VIEW, PARTITIONED TABLE",
       .group = "Tables"},
      {.name = "table.poll.interval.ms",
       .type = config_type::int64,
       .default_value = "60000",
       .doc = "The time between two looks for new tables",
       .group = "Tables",
       .least = 1},
      {.name = "poll.interval.ms",
       .type = config_type::int32,
       .default_value = "5000",
       .importance = importance::high,
       .doc = "The time between the end of a table's rows and the next look at it",
       .group = "Connector",
       .least = 0},
      {.name = "batch.max.rows",
       .type = config_type::int32,
       .default_value = "1000",
       .doc = "How many rows come at once",
       .group = "Connector",
       .least = 1},
      {.name = "max.buffer.size",
       .type = config_type::int32,
       .default_value = "0",
       .importance = importance::low,
       .doc = "Accepted for Java's sake: memory holds one batch",
       .group = "Connector",
       .least = 0},
      {.name = "poll.linger.ms",
       .type = config_type::int64,
       .default_value = "5000",
       .importance = importance::low,
       .doc = "Accepted for Java's sake",
       .group = "Connector",
       .least = 0},
      {.name = "topic.prefix",
       .default_value = "",
       .importance = importance::high,
       .doc = "Topics are this and the table's name; with a query it is the whole name",
       .group = "Connector",
       .check = check_topic_prefix},
      {.name = "key.by.primary.key",
       .type = config_type::boolean,
       .default_value = "true",
       .doc = "Gives each record its table's primary key as its key, which keeps a row's versions in order",
       .group = "Connector"},
      {.name = "numeric.mapping",
       .doc = "What NUMERIC columns become: none keeps them exact, precision_only makes integers of those without a "
              "fraction, best_fit also floating-point numbers of the others",
       .group = "Connector",
       .choices = {"none", "precision_only", "best_fit", "best_fit_eager_double"},
       .ignores_case = true},
      {.name = "numeric.precision.mapping",
       .type = config_type::boolean,
       .default_value = "false",
       .importance = importance::low,
       .doc = "The older form of numeric.mapping=precision_only",
       .group = "Connector"},
      {.name = "timestamp.granularity",
       .default_value = "micros_logical",
       .importance = importance::low,
       .doc = "What timestamps become: milliseconds as Connect has them, Debezium's types of microseconds, also for "
              "times, or numbers "
              "or text with all digits",
       .group = "Connector",
       .choices = {"connect_logical", "micros_logical", "micros_long", "micros_string", "micros_iso_datetime_string",
                   "nanos_long", "nanos_string", "nanos_iso_datetime_string"}},
      {.name = "transaction.isolation.mode",
       .default_value = "DEFAULT",
       .importance = importance::low,
       .doc = "The isolation level of the queries in PostgreSQL and MariaDB",
       .group = "Connector",
       .choices = {"DEFAULT", "READ_UNCOMMITTED", "READ_COMMITTED", "REPEATABLE_READ", "SERIALIZABLE",
                   "SQL_SERVER_SNAPSHOT"}},
      {.name = "date.calendar.system",
       .default_value = "LEGACY",
       .importance = importance::low,
       .doc = "Accepted for Java's sake: dates are those of ISO 8601",
       .group = "Connector",
       .choices = {"LEGACY", "PROLEPTIC_GREGORIAN"}},
  };
  out.insert(out.end(), own.begin(), own.end());
  return out;
}

std::vector<config_mistake> check_source(const settings& with) {
  std::vector<config_mistake> out;
  const auto is_set = [&](std::string_view name) { return !connect::detail::trim(with.text(name)).empty(); };
  const bool has_query = is_set("query") || is_set("query.masked");
  if (is_set("query") && is_set("query.masked")) out.push_back({"query", "Use only one of query and query.masked"});
  int choices = 0;
  for (const char* const name : {"table.whitelist", "table.blacklist", "table.include.list", "table.exclude.list"}) {
    if (!is_set(name)) continue;
    if (has_query) out.push_back({name, "Use a query or a list of tables, not both"});
    ++choices;
  }
  const bool has_pair = choices == 2 && is_set("table.include.list") && is_set("table.exclude.list");
  if (choices > 1 && !has_pair) out.push_back({"table.whitelist", "Use only one list of tables"});
  if (has_query && !is_set("topic.prefix")) out.push_back({"topic.prefix", "With a query this is the topic's name"});
  if (is_by_time(with) && !is_set("timestamp.column.name") && !is_set("timestamp.columns.mapping")) {
    out.push_back({"timestamp.column.name", "The mode " + std::string(with.text("mode")) + " needs a time column"});
  }
  if (is_by_number(with) && has_query && !is_set("incrementing.column.name")) {
    out.push_back({"incrementing.column.name", "With a query, the growing column must be named"});
  }
  const auto database = check_connection(with, false, out);
  if (!database || !out.empty() || has_query || !is_set("mode")) return out;
  const auto tables = chosen_tables(*database, with);
  if (!tables) {
    out.push_back({"connection.url", tables.error().message});
    return out;
  }
  for (const std::string& name : with.list("table.whitelist")) {
    const bool is_there =
        std::ranges::any_of(*tables, [&](const table_name& one) { return is_named(*database, with, one, name); });
    if (!is_there) out.push_back({"table.whitelist", "There is no table " + name});
  }
  for (const table_name& one : *tables) {
    if (const auto options = options_for(*database, with, one); !options) {
      out.push_back({is_by_time(with) ? "timestamp.column.name" : "incrementing.column.name", options.error().message});
    }
  }
  return out;
}

result<std::vector<table_name>> chosen_tables(database& from, const settings& with) {
  MOLDAU_TRY_ASSIGN(const std::vector<table_name> all,
                    from.tables(with.list("table.types"), std::string(with.text("catalog.pattern"))));
  const auto whitelist = with.list("table.whitelist");
  const auto blacklist = with.list("table.blacklist");
  const auto include = with.list("table.include.list");
  const auto exclude = with.list("table.exclude.list");
  std::vector<table_name> out;
  for (const table_name& one : all) {
    const auto named = [&](const std::string& name) { return is_named(from, with, one, name); };
    if (!whitelist.empty() && std::ranges::none_of(whitelist, named)) continue;
    if (std::ranges::any_of(blacklist, named)) continue;
    // A sink's offset table has no growing column, and would stop a source that reads all tables.
    if (whitelist.empty() && (is_by_number(with) || is_by_time(with)) && one.name == offset_table::default_name) {
      continue;
    }
    MOLDAU_TRY_ASSIGN(const bool is_included, matches_any(include, one.full()));
    MOLDAU_TRY_ASSIGN(const bool is_excluded, matches_any(exclude, one.full()));
    if ((!include.empty() && !is_included) || is_excluded) continue;
    if (with.has("schema.pattern")) {
      MOLDAU_TRY_ASSIGN(const bool is_in_schema, matches(pattern_from_like(with.text("schema.pattern")), one.schema));
      if (!is_in_schema) continue;
    }
    out.push_back(one);
  }
  return out;
}

result<std::string> check_exclusions(database& from, const settings& with) {
  if (with.list("table.blacklist").empty() && with.list("table.exclude.list").empty()) return std::string();
  MOLDAU_TRY_ASSIGN(const std::vector<table_name> all,
                    from.tables(with.list("table.types"), std::string(with.text("catalog.pattern"))));
  std::string out;
  for (const std::string key : {"table.blacklist", "table.exclude.list"}) {
    for (const std::string& entry : with.list(key)) {
      const auto is_excluded = [&](const table_name& one) {
        return key == "table.blacklist" ? is_named(from, with, one, entry) : matches(entry, one.full()).value_or(false);
      };
      if (std::ranges::any_of(all, is_excluded)) continue;
      const auto meant = std::ranges::find_if(all, [&](const table_name& one) {
        return matches("(?i)" + entry, one.name).value_or(false) || matches("(?i)" + entry, one.full()).value_or(false);
      });
      std::string text = "The entry " + entry;
      text += " of " + key + " matches no table";
      if (meant != all.end()) text += ". Write the whole name, as in " + meant->full();
      if (meant != all.end() && values::common::is_on(with, values::common::strict_masks)) {
        return fatal(text + ". To go on regardless, set moldau.strict.masks=false");
      }
      out += (out.empty() ? "" : ". ") + text;
    }
  }
  return out;
}

result<read_options> options_for(database& from, const settings& with, const table_name& table) {
  read_options out{.by_number = is_by_number(with),
                   .by_time = is_by_time(with),
                   .number_column = std::string(with.text("incrementing.column.name")),
                   .time_columns = with.list("timestamp.column.name"),
                   .time_delay_ms = with.integer("timestamp.delay.interval.ms"),
                   .waits_for_transactions = with.flag("wait.for.transactions"),
                   .suffix = std::string(with.text("query.suffix")),
                   .batch_rows = with.integer("batch.max.rows"),
                   .mapping = {.numeric = numeric_mapping_in(with),
                               .timestamps = std::string(with.text("timestamp.granularity")),
                               .is_utc = connect::detail::trim(with.text("db.timezone")) == "UTC",
                               .keeps_types = values::common::is_on(with, values::common::typed_values)}};
  if (!out.by_time) out.time_columns.clear();
  if (table.name.empty() && folds_names(with)) {
    out.number_column = from.folded(out.number_column);
    for (std::string& name : out.time_columns) name = from.folded(name);
  }
  if (table.name.empty() || (!out.by_number && !out.by_time)) return out;

  MOLDAU_TRY_ASSIGN(const std::vector<column> columns, from.columns(table));
  if (columns.empty()) return fail(table_changed, "There is no table " + table.full());
  const bool may_be_null = !with.flag("validate.non.null");
  out.refuses_nulls = !with.has("validate.non.null");
  if (out.by_time) {
    if (!with.list("timestamp.columns.mapping").empty()) {
      MOLDAU_TRY_ASSIGN(out.time_columns, mapped(with, "timestamp.columns.mapping", table));
    }
    bool is_never_null = false;
    for (std::string& name : out.time_columns) {
      const column* const found = find_column(columns, name);
      if (found == nullptr) return fail(table_changed, "The table " + table.full() + " has no column " + name);
      if (found->type != column_type::timestamp && found->type != column_type::date) {
        return fatal("The column " + name + " of " + table.full() + " is " + found->declared + ", no time");
      }
      name = found->name;
      is_never_null = is_never_null || !found->is_nullable;
    }
    if (!is_never_null && !may_be_null) {
      return fatal("All time columns of " + table.full() +
                   " may be null, and such rows would be missed: make one NOT NULL, or set validate.non.null=false");
    }
  }
  if (out.by_number) {
    if (!with.list("incrementing.column.mapping").empty()) {
      MOLDAU_TRY_ASSIGN(const auto names, mapped(with, "incrementing.column.mapping", table));
      out.number_column = names.front();
    }
    if (out.number_column.empty()) {
      const auto counted = std::ranges::find_if(columns, &column::is_generated);
      if (counted == columns.end()) {
        return fatal("The table " + table.full() +
                     " has no column that the database counts up: name one by incrementing.column.name");
      }
      out.number_column = counted->name;
    }
    const column* const found = find_column(columns, out.number_column);
    if (found == nullptr) {
      return fail(table_changed, "The table " + table.full() + " has no column " + out.number_column);
    }
    out.number_column = found->name;
    const bool is_number = (found->type >= column_type::int8 && found->type <= column_type::int64) ||
                           found->type == column_type::numeric || found->type == column_type::float64;
    // A SQLite column without a declared type is checked value by value.
    if ((!is_number && !found->declared.empty()) || found->dimensions > 0) {
      return fatal("The column " + found->name + " of " + table.full() + " is " + found->declared + ", no integer");
    }
    if (found->is_nullable && !may_be_null) {
      return fatal("The column " + found->name + " of " + table.full() +
                   " may be null, and such rows would be missed: make it NOT NULL, or set validate.non.null=false");
    }
  }
  return out;
}

void put_tables(const std::vector<table_name>& tables, properties& to) {
  for (std::size_t i = 0; i < tables.size(); ++i) {
    const std::string prefix = "moldau.table." + std::to_string(i);
    to[prefix + ".schema"] = tables[i].schema;
    to[prefix + ".name"] = tables[i].name;
  }
}

std::vector<table_name> get_tables(const settings& from) {
  std::vector<table_name> out;
  while (true) {
    const std::string prefix = "moldau.table." + std::to_string(out.size());
    if (!from.has(prefix + ".name")) return out;
    out.push_back(
        {.schema = std::string(from.text(prefix + ".schema")), .name = std::string(from.text(prefix + ".name"))});
  }
}

}  // namespace moldau::connectors::sql
