#include "sink_config.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/http/http_settings.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/wrapped_rows.hpp"
#include "parsing_settings.hpp"
#include "table.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::config_mistake;
using connect::config_type;
using connect::settings;
using connect::detail::equals_without_case;
using connect::detail::trim;
using name_value_pairs = std::map<std::string, std::string, std::less<>>;

constexpr const char* default_insert_timeout_ms = "240000";

/// A key of the Java connector that only works with its default.
struct fixed_key {
  const char* name;
  const char* default_value;
  const char* reason;
};
constexpr const char* always_binary = "rows are always checked and sent as RowBinary";
constexpr const char* no_evolution = "columns aren't added automatically";
constexpr fixed_key ignored_keys[] = {
    {"retryCount", "3", "temporary errors are retried without a limit"},
    {"client_version", "V1", "there is one client"},
    {"tableRefreshInterval", "0", "a table is read again whenever records don't match it"},
    {"tolerateStateMismatch", "false", "records that were written already are always skipped"},
    {"ignorePartitionsWhenBatching", "false", "each partition has its own inserts; see bufferCount"},
    {"reportInsertedOffsets", "false", "only offsets of inserted records are ever committed"},
    {"customInsertFormat", "false", "insertFormat alone decides"},
    {"bypassRowBinary", "false", always_binary},
    {"bypassSchemaValidation", "false", always_binary},
    {"bypassFieldCleanup", "false", always_binary},
    {"auto.evolve.ddl.refresh.retries", "3", no_evolution},
    {"auto.evolve.struct.to.json", "false", no_evolution},
    {"clusterName", "", no_evolution},
};
constexpr fixed_key refused_keys[] = {
    {"auto.evolve", "false", "add columns with ALTER TABLE, which the sink notices"},
    {"debeziumCDCEnabled", "false", "unwrap change events with a transform"},
    {"dateTimeFormats", "", "times must be in ISO 8601 format; the TimestampConverter transform reads others"},
    {"ssl_socket_sni", "", "the server name is always the hostname"},
};

/// Settings that the sink's guarantees rest on, with the only value that clickhouseSettings may give them.
struct required_setting {
  const char* name;
  /// Null: it can't be set at all.
  const char* value;
  bool is_for_exactly_once = false;
};
constexpr required_setting required_settings[] = {
    {"wait_end_of_query", "1"},
    {"wait_for_async_insert", "1"},
    {"input_format_with_names_use_header", "1"},
    {"input_format_with_types_use_header", "1"},
    {"input_format_allow_errors_num", "0"},
    {"input_format_allow_errors_ratio", "0"},
    {"query", nullptr},
    {"insert_deduplication_token", nullptr},
    {"max_insert_block_size", nullptr},
    {"max_insert_block_size_rows", nullptr},
    {"max_insert_block_size_bytes", nullptr},
    {"min_insert_block_size_rows", nullptr},
    {"min_insert_block_size_bytes", nullptr},
    {"input_format_max_block_size_bytes", nullptr},
    {"input_format_max_block_wait_ms", nullptr},
    {"input_format_connection_handling", nullptr},
    {"deduplicate_insert", nullptr, true},
    {"async_insert", "0", true},
    {"insert_deduplicate", "1", true},
};

bool has_value(const settings& with, const char* key, std::string_view wanted) {
  return equals_without_case(trim(with.text(key)), wanted);
}

name_value_pairs pairs_in(const std::vector<std::string>& items) {
  name_value_pairs out;
  for (const std::string_view item : items) {
    const std::size_t equals = item.find('=');
    if (equals != std::string_view::npos)
      out[std::string(trim(item.substr(0, equals)))] = trim(item.substr(equals + 1));
  }
  return out;
}

std::string check_pairs(std::string_view text) {
  for (const std::string& item : connect::detail::split(text)) {
    if (!item.empty() && (!item.contains('=') || item.starts_with('=') || item.ends_with('='))) {
      return "Expected name=value pairs, separated by commas";
    }
  }
  return {};
}

name_value_pairs jdbc_properties(const settings& with) {
  std::string text(with.text("jdbcConnectionProperties"));
  std::ranges::replace(text, '?', ',');
  std::ranges::replace(text, '&', ',');
  return pairs_in(connect::detail::split(text));
}

/// Returns nothing if the property is missing, or isn't a number of milliseconds.
std::optional<std::int64_t> jdbc_timeout_ms(const settings& with, const std::string& name) {
  const auto number = connect::detail::parse<std::int32_t>(jdbc_properties(with)[name]);
  if (!number || *number < 0) return std::nullopt;
  return *number;
}

std::int64_t read_insert_timeout_ms(const settings& with) {
  const std::int64_t own_ms = with.integer("clickhouseClientInsertTimeoutMs");
  if (!has_value(with, "clickhouseClientInsertTimeoutMs", default_insert_timeout_ms)) return own_ms;
  return jdbc_timeout_ms(with, "socket_timeout").value_or(own_ms);
}

bool is_off(std::string_view setting) {
  return setting == "0" || equals_without_case(setting, "false");
}

http_options read_connection(const settings& with) {
  const bool has_tls = with.flag("ssl") || equals_without_case(jdbc_properties(with)["ssl"], "true");
  std::string host(trim(with.text("hostname")));
  if (host.contains(':') && !host.starts_with('[')) host = "[" + host + "]";
  const std::int64_t timeout_ms = std::clamp<std::int64_t>(with.integer("timeoutSeconds"), 0, 600) * 1000;
  http_options out{.urls = {(has_tls ? "https://" : "http://") + host + ":" + std::to_string(with.integer("port"))},
                   .user = std::string(with.text("username")),
                   .password = std::string(with.text("password")),
                   .connect_timeout_ms = jdbc_timeout_ms(with, "connection_timeout").value_or(timeout_ms),
                   .read_timeout_ms = jdbc_timeout_ms(with, "socket_timeout").value_or(timeout_ms),
                   // The server closes connections after a few idle seconds.
                   .idle_time_max_ms = 2000};
  read_tls(with, "ssl.", out);
  if (has_value(with, "proxyType", "HTTP") || has_value(with, "proxyType", "SOCKS")) {
    out.proxy = (has_value(with, "proxyType", "HTTP") ? "http://" : "socks5h://") +
                std::string(with.text("proxyHost")) + ":" + std::to_string(with.integer("proxyPort"));
  }
  return out;
}

text_format read_text_format(const settings& with) {
  if (has_value(with, "insertFormat", "CSV")) return text_format::csv;
  if (has_value(with, "insertFormat", "TSV")) return text_format::tsv;
  return has_value(with, "insertFormat", "none") ? text_format::none : text_format::json;
}

void check_parsing(const settings& with, const name_value_pairs& given, std::vector<config_mistake>& out) {
  row_writer::options rows{.text = read_text_format(with)};
  for (std::string& message : apply_parsing_settings(given, rows)) {
    out.push_back({"clickhouseSettings", std::move(message)});
  }
  if (const auto zone = given.find("session_timezone"); zone != given.end() && !values::time_zone::find(zone->second)) {
    out.push_back({"clickhouseSettings", "session_timezone isn't a known time zone: " + zone->second});
  }
}

void check_keys(const settings& with, std::vector<config_mistake>& out) {
  for (const fixed_key& one : refused_keys) {
    if (has_value(with, one.name, one.default_value)) continue;
    out.push_back({one.name, std::string(one.name) + " isn't supported: " + one.reason});
  }
  for (const auto& [name, text] : jdbc_properties(with)) {
    if (name == "ssl" || (name == "sslmode" && equals_without_case(text, "strict"))) continue;
    if (name == "socket_timeout" || name == "connection_timeout") {
      if (!jdbc_timeout_ms(with, name))
        out.push_back({"jdbcConnectionProperties", name + " must be a number of milliseconds"});
      continue;
    }
    out.push_back({"jdbcConnectionProperties",
                   "The property " + name +
                       " isn't supported, only ssl, sslmode=strict, socket_timeout and connection_timeout. Server "
                       "settings belong in clickhouseSettings, and a private authority in ssl.truststore.location"});
  }
  const name_value_pairs given = pairs_in(with.list("clickhouseSettings"));
  for (const required_setting& one : required_settings) {
    const auto found = given.find(one.name);
    if (found == given.end() || (one.is_for_exactly_once && !with.flag("exactlyOnce"))) continue;
    if (one.value != nullptr && is_off(found->second) == is_off(one.value)) continue;
    out.push_back({"clickhouseSettings", found->first + " can't be changed" +
                                             (one.is_for_exactly_once ? " with exactlyOnce=true" : "") +
                                             ": rows could be lost or repeated"});
  }
  check_parsing(with, given, out);
  check_tls(with, "ssl.", out);
  const bool has_proxy = has_value(with, "proxyType", "HTTP") || has_value(with, "proxyType", "SOCKS");
  if (has_proxy && (with.text("proxyHost").empty() || with.integer("proxyPort") <= 0)) {
    out.push_back({"proxyType", "A proxy needs proxyHost and proxyPort"});
  }
  if (with.flag("enableDbTopicSplit") && with.text("dbTopicSplitChar").empty()) {
    out.push_back({"dbTopicSplitChar", "enableDbTopicSplit needs dbTopicSplitChar"});
  }
}

void check_server(const settings& with, std::vector<config_mistake>& out) {
  const sink_options options = sink_options::from(with);
  server database(options.server);
  const auto found = database.query("SELECT name FROM system.databases WHERE name = " + quote_text(options.database));
  if (!found) {
    if (values::common::waits_out(with, found.error())) return;
    const bool is_login = found.error().code == errc::sasl_authentication_failed;
    out.push_back({is_login ? "username" : "hostname", "Could not connect: " + found.error().message});
    return;
  }
  if (found->empty()) {
    out.push_back({"database", "The database " + options.database + " doesn't exist, or the user can't see it"});
    return;
  }
  // A transform may choose other tables.
  if (!with.list("transforms").empty()) return;
  for (const std::string& topic : with.list("topics")) {
    const auto table = read_table(database, options.table_for(topic));
    if (!table && (table.error().code != errc::not_found || !options.drops_without_table)) {
      out.push_back({"topic2TableMap", table.error().message});
    }
    if (!table || !options.is_exactly_once) continue;
    if (const auto usable = check_deduplication(database, *table); !usable) {
      out.push_back({"exactlyOnce", usable.error().message});
    }
  }
}

}  // namespace

connect::config_definition sink_definition() {
  connect::config_definition out;
  const char* group = "Connection";
  const auto add = [&](const char* name, config_type type, const char* default_value, const char* doc) -> auto& {
    return out.emplace_back(
        connect::config_key{.name = name, .type = type, .default_value = default_value, .doc = doc, .group = group});
  };
  const auto add_number = [&](const char* name, const char* default_value, double least, double most, const char* doc) {
    connect::config_key& key = add(name, config_type::int64, default_value, doc);
    key.least = least;
    key.most = most;
  };
  const auto add_choice = [&](const char* name, std::vector<std::string> choices, const char* doc) {
    connect::config_key& key = add(name, config_type::string, choices[0].c_str(), doc);
    key.choices = std::move(choices);
    key.ignores_case = true;
  };
  out.push_back({.name = "hostname",
                 .is_required = true,
                 .importance = connect::importance::high,
                 .doc = "The server's host name",
                 .group = group,
                 .check = [](std::string_view host) -> std::string {
                   const bool is_host = !trim(host).empty() && host.find_first_of("/@?#") == std::string_view::npos &&
                                        std::ranges::count(host, ':') != 1;
                   return is_host ? "" : "Expected a host name, without a scheme or a port";
                 }});
  add_number("port", "8443", 1, 65535, "The HTTP or HTTPS port; plain HTTP is usually 8123");
  add("ssl", config_type::boolean, "false", "Use HTTPS");
  add("database", config_type::string, "default", "The database");
  add("username", config_type::string, "default", "The user name");
  out.push_back({.name = "password", .type = config_type::password, .doc = "The password", .group = group});
  add("jdbcConnectionProperties", config_type::string, "",
      "Only ssl, sslmode=strict, socket_timeout and connection_timeout");
  add_number("timeoutSeconds", "30", 0, 600, "The timeout for connecting and for small queries");
  add_number("clickhouseClientInsertTimeoutMs", default_insert_timeout_ms, 100, 1e9,
             "The timeout for an insert, which is then retried");
  add_choice("proxyType", {"", "HTTP", "SOCKS", "DIRECT", "IGNORE"}, "The kind of proxy");
  add("proxyHost", config_type::string, "", "The proxy's host");
  add_number("proxyPort", "-1", -1, 65535, "The proxy's port");
  define_tls(out, "ssl.", group);

  group = "Tables";
  add("topic2TableMap", config_type::list, "", "topic=table pairs; other tables have their topic's name").check =
      check_pairs;
  add("enableDbTopicSplit", config_type::boolean, "false", "Split a topic's name into a database and a table");
  add("dbTopicSplitChar", config_type::string, "", "The separator between the two");
  add("suppressTableExistenceException", config_type::boolean, "false", "Drop records whose table doesn't exist");
  add_choice("insertFormat", {"JSON", "CSV", "TSV", "none"}, "The format of values that are strings");

  group = "Writes";
  add("clickhouseSettings", config_type::list, "", "name=value pairs that are sent with each insert").check =
      check_pairs;
  add_number("bufferCount", "0", 0, batch_rows_max, "Collect this many records before inserting them");
  add_number("bufferFlushTime", "0", 0, 1e9, "Insert collected records after this many milliseconds; 0: no limit");
  add("exactlyOnce", config_type::boolean, "false", "Write each record once; needs tables that deduplicate inserts");
  add("zkDatabase", config_type::string, "moldau_connect_state", "The table for the state of exactlyOnce");
  add("zkPath", config_type::string, "/kafka-connect", "The Keeper path of a replicated state table");
  add("keeperOnCluster", config_type::string, "", "Create the state table ON CLUSTER");

  group = "";
  for (const fixed_key& one : ignored_keys) {
    add(one.name, config_type::string, one.default_value, "Ignored: ").doc += one.reason;
  }
  for (const fixed_key& one : refused_keys) {
    add(one.name, config_type::string, one.default_value, "Not supported: ").doc += one.reason;
  }
  return out;
}

std::vector<std::string> ignored_sink_keys(const settings& with) {
  std::vector<std::string> out;
  for (const fixed_key& one : ignored_keys) {
    if (!has_value(with, one.name, one.default_value))
      out.push_back(std::string(one.name) + " is ignored: " + one.reason);
  }
  return out;
}

std::vector<config_mistake> check_sink(const settings& with) {
  std::vector<config_mistake> out;
  check_keys(with, out);
  const auto is_valid = [](const connect::config_value& one) { return one.errors.empty(); };
  if (out.empty() && std::ranges::all_of(connect::validate(sink_definition(), with.all()), is_valid)) {
    check_server(with, out);
  }
  return out;
}

sink_options sink_options::from(const settings& with) {
  sink_options out{
      .server = {.http = read_connection(with),
                 .insert_timeout_ms = read_insert_timeout_ms(with),
                 .insert_settings = pairs_in(with.list("clickhouseSettings"))},
      .connector = std::string(with.text("name")),
      .database = std::string(with.text("database")),
      .tables = pairs_in(with.list("topic2TableMap")),
      .database_separator = std::string(with.flag("enableDbTopicSplit") ? with.text("dbTopicSplitChar") : ""),
      .drops_without_table = with.flag("suppressTableExistenceException"),
      .is_exactly_once = with.flag("exactlyOnce"),
      .state_table = std::string(with.text("zkDatabase")),
      .keeper_path = std::string(with.text("zkPath")),
      .cluster = std::string(with.text("keeperOnCluster")),
      .buffer_records = static_cast<std::size_t>(with.integer("bufferCount")),
      .buffer_time_ms = with.integer("bufferFlushTime")};
  name_value_pairs& given = out.server.insert_settings;
  // The sink skips unknown fields itself. The server must notice a column that was dropped meanwhile.
  out.rows.skips_unknown_fields = !is_off(std::exchange(given["input_format_skip_unknown_fields"], "0"));
  given.try_emplace("async_insert", "0");
  // A batch must stay one block, whatever the user's profile says: the server writes the blocks before a refused row.
  // It joins smaller blocks until they reach one of the two minimums, of which 0 is never reached.
  static_assert(batch_rows_max < 1'048'449);
  given["max_insert_block_size"] = "1048449";
  given["min_insert_block_size_rows"] = "1048449";
  given["min_insert_block_size_bytes"] = "0";
  // A Distributed table must not confirm rows that only its local queue has.
  if (!given.contains("distributed_foreground_insert")) given.try_emplace("insert_distributed_sync", "1");
  for (const required_setting& one : required_settings) {
    if (one.value != nullptr && (out.is_exactly_once || !one.is_for_exactly_once)) given[one.name] = one.value;
  }
  out.rows.opens_events = values::allows_implicit_rows(with);
  out.rows.keeps_types = values::common::is_on(with, values::common::typed_values);
  out.rows.text = read_text_format(with);
  out.unsupported_settings = apply_parsing_settings(given, out.rows);
  return out;
}

table_name sink_options::table_for(std::string_view topic) const {
  table_name out{database, std::string(topic)};
  const std::size_t split = database_separator.empty() ? std::string_view::npos : topic.find(database_separator);
  if (split != std::string_view::npos && split == topic.rfind(database_separator)) {
    out = {std::string(topic.substr(0, split)), std::string(topic.substr(split + database_separator.size()))};
  }
  auto mapped = tables.find(topic);
  if (mapped == tables.end()) mapped = tables.find(out.table);
  if (mapped != tables.end()) out.table = mapped->second;
  return out;
}

}  // namespace moldau::connectors::clickhouse
