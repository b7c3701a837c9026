#include "cdc/core/options.hpp"

#include <cctype>

#include "cdc/core/setting_rules.hpp"
#include "cdc/core/signals.hpp"
#include "common/sql/url_parameters.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::cdc {

namespace {

using choice_list = std::initializer_list<const char*>;
constexpr choice_list decimal_choices = {"precise", "double", "string"};
constexpr choice_list binary_choices = {"bytes", "base64", "base64-url-safe", "hex"};
constexpr choice_list time_choices = {
    "adaptive", "adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds"};
constexpr choice_list adjustment_choices = {"none", "avro", "avro_unicode"};
/// The last two are older names of no_data.
constexpr choice_list snapshot_choices = {"initial", "initial_only", "always",     "when_needed",
                                          "no_data", "never",        "schema_only"};

std::vector<std::string> listed(choice_list choices) {
  return {choices.begin(), choices.end()};
}

template <typename Enum>
Enum chosen(const settings& with, std::string_view key, choice_list choices) {
  const auto* const found = std::ranges::find_if(choices, [&](const char* one) { return is_set_to(with, key, one); });
  return static_cast<Enum>(found == choices.end() ? 0 : found - choices.begin());
}

bool is_name_letter(char one) {
  return static_cast<unsigned char>(one) < 0x80 && std::isalnum(one) != 0;
}

result<pattern_list> patterns_of(std::string_view key, std::string_view text) {
  auto out = pattern_list::compile(text);
  if (!out) return fatal(std::string(key) + ": " + out.error().message);
  return out;
}

result<name_filter> filter_of(const settings& with, std::string_view subject) {
  const std::string included = std::string(subject) + ".include.list";
  const std::string excluded = std::string(subject) + ".exclude.list";
  name_filter out;
  MOLDAU_TRY_ASSIGN(out.included, patterns_of(included, with.text(included)));
  MOLDAU_TRY_ASSIGN(out.excluded, patterns_of(excluded, with.text(excluded)));
  if (!out.included.empty() && !out.excluded.empty()) return fatal(excluded + ": it can't be set with " + included);
  return out;
}

result<std::vector<key_rule>> key_rules_of(std::string_view text) {
  constexpr std::string_view key = "message.key.columns";
  std::vector<key_rule> out;
  while (!text.empty()) {
    const std::string_view entry = trim(take_until(text, ';'));
    if (entry.empty()) continue;
    const std::size_t colon = entry.rfind(':');
    if (colon == std::string_view::npos) return fatal(std::string(key) + ": entries look like schema.table:a,b");
    key_rule& rule = out.emplace_back();
    MOLDAU_TRY_ASSIGN(rule.tables, patterns_of(key, entry.substr(0, colon)));
    MOLDAU_TRY_ASSIGN(rule.columns, patterns_of(key, entry.substr(colon + 1)));
  }
  return out;
}

result<std::vector<column_rewrite>> rewrites_of(const settings& with) {
  std::vector<column_rewrite> out;
  for (const auto& [key, text] : with.all()) {
    if (key.starts_with(hash_mask::key_prefix)) {
      MOLDAU_TRY_ASSIGN(hash_mask hash, hash_mask::from_key(key));
      MOLDAU_TRY_ASSIGN(pattern_list hashed, patterns_of(key, text));
      out.push_back({.columns = std::move(hashed), .is_mask = true, .hash = std::move(hash)});
      continue;
    }
    const bool is_mask = key.starts_with("column.mask.with.");
    if (!is_mask && !key.starts_with("column.truncate.to.")) continue;
    std::string_view rest = std::string_view(key).substr(
        key.find_first_of("0123456789") == std::string::npos ? key.size() : key.find_first_of("0123456789"));
    const auto length = parse<std::uint32_t>(take_until(rest, '.'));
    if (!length || rest != "chars" || (is_mask && *length > 65'535)) {
      return fatal(key + ": the key must end with a number and .chars; a mask has at most 65535");
    }
    MOLDAU_TRY_ASSIGN(pattern_list columns, patterns_of(key, text));
    out.push_back({.columns = std::move(columns), .length = *length, .is_mask = is_mask});
  }
  return out;
}

result<void> read_signal_settings(capture_options& options) {
  const settings& all = options.all;
  const std::string table = without_quotes(trim(all.text("signal.data.collection")));
  if (!table.empty() && (!table.contains('.') || table.contains(','))) {
    return fatal("signal.data.collection: it must name one table, with its schema or database");
  }
  for (const std::string& channel : all.list("signal.enabled.channels")) {
    if (channel == "source") {
      options.signal_table = table;
    } else if (channel == "file") {
      options.signal_path = all.has("signal.file") ? trim(all.text("signal.file")) : "file-signals.txt";
    } else {
      return fatal("signal.enabled.channels: the channel " + channel + " isn't supported. Use source or file");
    }
  }
  return {};
}

}  // namespace

connect::config_key text_key(std::string name, std::optional<std::string> otherwise, std::string doc) {
  return {.name = std::move(name), .default_value = std::move(otherwise), .doc = std::move(doc)};
}

connect::config_key flag_key(std::string name, bool otherwise, std::string doc) {
  connect::config_key out = text_key(std::move(name), otherwise ? "true" : "false", std::move(doc));
  out.type = config_type::boolean;
  return out;
}

connect::config_key number_key(std::string name, std::int64_t otherwise, std::int64_t least, std::string doc) {
  connect::config_key out = text_key(std::move(name), std::to_string(otherwise), std::move(doc));
  out.type = config_type::int32;
  out.least = static_cast<double>(least);
  return out;
}

connect::config_key choice_key(std::string name, std::vector<std::string> choices, std::string doc) {
  connect::config_key out = text_key(std::move(name), choices.front(), std::move(doc));
  out.choices = std::move(choices);
  out.ignores_case = true;
  return out;
}

connect::config_key patterns_key(std::string name, std::string doc) {
  return text_key(std::move(name), std::nullopt, "Regular expressions for " + std::move(doc));
}

bool is_set_to(const settings& with, std::string_view key, std::string_view text) {
  return equals_without_case(trim(with.text(key)), text);
}

config_definition capture_keys(std::int32_t default_port, std::string_view space_key) {
  const std::string space(space_key);
  constexpr auto high = connect::importance::high;
  connect::config_key times = choice_key("time.precision.mode", listed(time_choices), "The form of dates and times");
  if (space != "schema") times.default_value = "adaptive_time_microseconds";
  connect::config_key conversions =
      choice_key("event.converting.failure.handling.mode", {"fail", "warn", "skip"},
                 "With warn or skip, a value that its field can't hold becomes null. If unset, only a decimal's NaN "
                 "and infinities do");
  conversions.default_value.reset();
  config_definition out = {
      {.name = "topic.prefix", .importance = high, .doc = "Begins the names of topics, and identifies the offsets"},
      {.name = "database.hostname", .is_required = true, .importance = high, .doc = "The server's name or address"},
      {.name = "database.port",
       .type = config_type::int32,
       .default_value = std::to_string(default_port),
       .doc = "The server's port",
       .least = 1,
       .most = 65'535},
      {.name = "database.user", .is_required = true, .importance = high, .doc = "A user with the right to replicate"},
      {.name = "database.password", .type = config_type::password, .importance = high, .doc = "That user's password"},
      text_key("database.initial.statements", std::nullopt, "Statements for each new connection, separated by ;"),
      patterns_key(space + ".include.list", "the " + space + "s to capture"),
      patterns_key(space + ".exclude.list", "the " + space + "s to leave out"),
      patterns_key("table.include.list", "the tables to capture, as " + space + ".table"),
      patterns_key("table.exclude.list", "the tables to leave out"),
      patterns_key("column.include.list", "the columns that values have, as " + space + ".table.column"),
      patterns_key("column.exclude.list", "the columns that values leave out"),
      text_key("message.key.columns", std::nullopt,
               "Other keys than the primary key: table:column,column;table:column"),
      choice_key("snapshot.mode", listed(snapshot_choices), "When the tables' existing rows are read"),
      patterns_key("snapshot.include.collection.list", "the captured tables that a snapshot reads"),
      text_key("snapshot.select.statement.overrides", std::nullopt,
               "Tables whose snapshot query is in this key followed by a dot and the table's name"),
      number_key("snapshot.lock.timeout.ms", 10'000, 0, "How long a snapshot waits for a lock before it is retried"),
      number_key("snapshot.delay.ms", 0, 0, "The pause before the first snapshot"),
      text_key("signal.data.collection", std::nullopt, "The table whose new rows are signals, as " + space + ".table"),
      {.name = "signal.enabled.channels",
       .type = config_type::list,
       .default_value = "source",
       .doc = "Where signals come from: source (the signal table), file"},
      text_key("signal.file", std::nullopt, "The file of the channel file; by default file-signals.txt"),
      number_key("signal.poll.interval.ms", 5000, 1, "How often the signal file is read"),
      number_key("incremental.snapshot.chunk.size", 1024, 1, "The rows that an incremental snapshot reads at a time"),
      choice_key("decimal.handling.mode", listed(decimal_choices), "The form of decimal numbers"),
      choice_key("binary.handling.mode", listed(binary_choices), "The form of binary values"),
      std::move(times),
      choice_key("schema.name.adjustment.mode", listed(adjustment_choices), "Makes schemas' names valid for Avro"),
      choice_key("field.name.adjustment.mode", listed(adjustment_choices), "Makes fields' names valid for Avro"),
      flag_key("tombstones.on.delete", true, "Sends a record without a value after each delete"),
      {.name = "skipped.operations",
       .type = config_type::list,
       .doc = "Operations that send no record: c, u, d, t (truncate), or none. Default: none, but t with a transform "
              "other than RegexRouter",
       .choices = {"c", "u", "d", "t", "none"}},
      flag_key("skip.messages.without.change", false, "Skips updates that change no captured column"),
      choice_key("migration.handling.mode", {"snapshot", "warn"},
                 "With snapshot, a table is read again after a statement that changes its rows without the log"),
      choice_key("masked.key.handling.mode", {"hash", "fail", "readable"},
                 "For a masked or excluded column of the key. With hash, a hashed column is hashed in the key too, and "
                 "any other fails the task"),
      flag_key("all.fields.optional", false,
               "Makes every field outside the key optional, so that schemas stay compatible through migrations"),
      flag_key("provide.transaction.metadata", false, "Sends records for the start and end of each transaction"),
      flag_key("extended.headers.enabled", true, "Adds the headers __debezium.context.*"),
      std::move(conversions),
      choice_key("event.processing.failure.handling.mode", {"fail", "warn", "skip", "ignore"},
                 "With warn or skip, a change that can't become records is skipped"),
      text_key("topic.delimiter", ".", "Separates the parts of topics' names"),
      text_key("topic.transaction", "transaction", "Ends the name of the topic for transaction metadata"),
      text_key("topic.heartbeat.prefix", "__debezium-heartbeat", "Begins the name of the topic for heartbeats"),
      text_key("topic.heartbeat.name", std::nullopt, "The whole name of the topic for heartbeats"),
      number_key("heartbeat.interval.ms", 0, 0, "The time between heartbeat records; 0: none"),
      text_key("heartbeat.action.query", std::nullopt, "A statement that is run with each heartbeat"),
      number_key("status.update.interval.ms", 10'000, 1,
                 "How often the position in the log is stored, also while the captured tables are quiet"),
      number_key("max.batch.size", 2048, 1, "The most records of one poll"),
      number_key("errors.max.retries", -1, -1, "How often a lost connection is retried; -1: for ever"),
      number_key("retriable.restart.connector.wait.ms", 10'000, 1, "The longest pause between two retries"),
      patterns_key("column.mask.with.*", "text columns to mask: column.mask.with.N.chars"),
      patterns_key("column.mask.hash.*",
                   "text columns to replace by their hashes: column.mask.hash.v2.SHA-256.with.salt.SALT"),
      text_key("schema.history.internal.*", std::nullopt, "Ignored, because the log itself describes the tables"),
      patterns_key("column.truncate.to.*", "columns to cut: column.truncate.to.N.chars"),
      text_key("snapshot.select.statement.overrides.*", std::nullopt, "A table's snapshot query"),
      text_key("database.*", std::nullopt, "A parameter of the Java driver"),
      text_key("driver.*", std::nullopt, "A parameter of the Java driver"),
  };
  for (const std::string& name : std::vector<std::string>{
           "database.server.name", "table.whitelist", "table.blacklist", space + ".whitelist", space + ".blacklist",
           "column.whitelist", "column.blacklist", "sanitize.field.names", "toasted.value.placeholder"}) {
    out.push_back({.name = name, .importance = connect::importance::low, .doc = "A name of Debezium 1"});
  }
  return out;
}

result<capture_options> capture_options::from(const settings& with, std::string_view space_key) {
  capture_options out;
  out.all = with_current_names(with);
  const settings& all = out.all;
  out.prefix = trim(all.text("topic.prefix"));
  if (out.prefix.empty() || topic_name(out.prefix) != out.prefix) {
    return fatal("topic.prefix: it is required, and may have only letters, digits, '.', '_' and '-'");
  }
  out.delimiter = all.text("topic.delimiter");
  MOLDAU_TRY_ASSIGN(out.spaces, filter_of(all, space_key));
  MOLDAU_TRY_ASSIGN(out.tables, filter_of(all, "table"));
  MOLDAU_TRY_ASSIGN(out.columns, filter_of(all, "column"));
  MOLDAU_TRY_ASSIGN(out.key_rules, key_rules_of(all.text("message.key.columns")));
  MOLDAU_TRY_ASSIGN(out.rewrites, rewrites_of(all));
  constexpr std::string_view collections = "snapshot.include.collection.list";
  MOLDAU_TRY_ASSIGN(out.snapshot_tables, patterns_of(collections, all.text(collections)));
  for (const std::string& table : all.list("snapshot.select.statement.overrides")) {
    const std::string key = "snapshot.select.statement.overrides." + table;
    if (trim(all.text(key)).empty()) return fatal("snapshot.select.statement.overrides: " + key + " is missing");
  }
  out.modes = {.decimals = chosen<decimal_mode>(all, "decimal.handling.mode", decimal_choices),
               .binary = chosen<binary_mode>(all, "binary.handling.mode", binary_choices),
               .times = chosen<time_mode>(all, "time.precision.mode", time_choices),
               .has_text_intervals = is_set_to(all, "interval.handling.mode", "string"),
               .has_hstore_maps = is_set_to(all, "hstore.handling.mode", "map")};
  out.schema_names = chosen<name_adjustment>(all, "schema.name.adjustment.mode", adjustment_choices);
  out.field_names = chosen<name_adjustment>(all, "field.name.adjustment.mode", adjustment_choices);
  out.placeholder = values::value_placeholder(all.text("unavailable.value.placeholder"));
  out.snapshot = std::min(chosen<snapshot_mode>(all, "snapshot.mode", snapshot_choices), snapshot_mode::no_data);
  for (const std::string& one : all.list("skipped.operations")) {
    if (one != "none") out.skipped_operations += one;
  }
  // A topic of rows has no form for the record of a TRUNCATE.
  const auto is_router = [&](const std::string& name) {
    return trim(all.text("transforms." + name + ".type")).ends_with("RegexRouter");
  };
  if (!all.has("skipped.operations") && !std::ranges::all_of(all.list("transforms"), is_router)) {
    out.skipped_operations = "t";
  }
  out.has_tombstones = all.flag("tombstones.on.delete");
  out.skips_unchanged = all.flag("skip.messages.without.change");
  out.has_transaction_metadata = all.flag("provide.transaction.metadata");
  out.has_context_headers = all.flag("extended.headers.enabled");
  constexpr std::string_view conversions = "event.converting.failure.handling.mode";
  out.tolerates_values = is_set_to(all, conversions, "warn") || is_set_to(all, conversions, "skip");
  out.tolerates_non_finite = !is_set_to(all, conversions, "fail");
  out.tolerates_events = !is_set_to(all, "event.processing.failure.handling.mode", "fail");
  MOLDAU_TRY(read_signal_settings(out));
  out.batch_records = static_cast<std::size_t>(std::max<std::int64_t>(all.integer("max.batch.size"), 1));
  return out;
}

result<bool> capture_options::captures(const table_id& table) const {
  if (is_signal_table(table)) return true;
  MOLDAU_TRY_ASSIGN(const bool has_space, spaces.admits(table.space));
  if (!has_space) return false;
  return tables.admits(table.text());
}

result<std::vector<table_id>> capture_options::snapshot_order(const std::vector<table_id>& captured) const {
  if (snapshot == snapshot_mode::no_data) return std::vector<table_id>();
  std::multimap<std::size_t, table_id> ranked;
  for (const table_id& one : captured) {
    MOLDAU_TRY_ASSIGN(const bool is_listed, snapshot_tables.matches(one.text()));
    if (!is_listed && !snapshot_tables.empty()) continue;
    MOLDAU_TRY_ASSIGN(const auto rank, tables.included.find(one.text()));
    ranked.emplace(rank.value_or(0), one);
  }
  std::vector<table_id> out;
  out.reserve(ranked.size());
  for (const auto& [rank, one] : ranked) out.push_back(one);
  return out;
}

std::string capture_options::snapshot_override(const table_id& table) const {
  for (const std::string& one : all.list("snapshot.select.statement.overrides")) {
    if (without_quotes(one) != table.text()) continue;
    const std::string_view query = trim(all.text("snapshot.select.statement.overrides." + one));
    return std::string(query.substr(0, query.find_last_not_of(';') + 1));
  }
  return {};
}

std::vector<std::string> capture_options::initial_statements() const {
  const std::string_view text = all.text("database.initial.statements");
  std::vector<std::string> out(1);
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text.substr(i, 2) == ";;") {
      out.back() += text[i++];
    } else if (text[i] == ';') {
      out.emplace_back();
    } else {
      out.back() += text[i];
    }
  }
  std::erase_if(out, [](const std::string& one) { return trim(one).empty(); });
  return out;
}

result<sql::access> database_access(const settings& with, const config_definition& declared, sql::database_kind kind) {
  sql::access out{.url = {.kind = kind},
                  .user = std::string(trim(with.text("database.user"))),
                  .password = std::string(with.text("database.password"))};
  out.url.hosts.push_back({.host = std::string(trim(with.text("database.hostname"))),
                           .port = static_cast<int>(with.integer("database.port"))});
  for (const auto& [key, text] : with.all()) {
    if (!is_driver_parameter(key, declared)) continue;
    const auto added = sql::add_parameter(out.url, key.substr(key.find('.') + 1), text, false);
    if (!added) return fatal(key + ": the connection " + added.error().message);
  }
  // The SQL connectors apply these to their sessions. Here they could change which rows or values are read.
  for (const char* const name :
       {"initSql", "sessionVariables", "zeroDateTimeBehavior", "tinyInt1isBit", "readOnly", "yearIsDateType",
        "createDatabaseIfNotExist", "transactionIsolation", "currentSchema"}) {
    if (out.url.parameters.erase(name) > 0)
      out.url.warnings.push_back("connection.url: " + std::string(name) + " is ignored");
  }
  for (std::string& one : out.url.warnings) one = "Driver settings" + one.substr(one.find(':'));
  return out;
}

std::string topic_name(std::string_view text) {
  std::string out;
  for (const char one : text) {
    const auto code = static_cast<unsigned char>(one);
    // One replacement for each UTF-16 unit, as in Java.
    if ((code & 0xc0U) == 0x80) continue;
    if (code >= 0xf0) out += '_';
    out += is_name_letter(one) || one == '.' || one == '-' ? one : '_';
  }
  return out;
}

std::string adjusted_name(std::string_view name, name_adjustment how, bool keeps_dots) {
  if (how == name_adjustment::none) return std::string(name);
  std::string out;
  const auto replace = [&](std::uint32_t unit) {
    out += '_';
    if (how != name_adjustment::avro_unicode) return;
    out += 'u';
    for (int shift = 12; shift >= 0; shift -= 4) out += "0123456789abcdef"[(unit >> shift) & 15U];
  };
  while (!name.empty()) {
    const std::size_t length = std::max<std::size_t>(connect::utf8_length(name), 1);
    const char first = name[0];
    const char32_t code = values::code_point(name.substr(0, length));
    name.remove_prefix(length);
    if (is_name_letter(first) || (first == '.' && keeps_dots) || (first == '_' && how == name_adjustment::avro)) {
      if (first >= '0' && first <= '9' && (out.empty() || out.ends_with('.'))) out += '_';
      out += first;
    } else {
      for (const char16_t unit : values::to_utf16(code)) replace(unit);
    }
  }
  return out;
}

}  // namespace moldau::connectors::cdc
