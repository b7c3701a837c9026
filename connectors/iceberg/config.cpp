#include "config.hpp"

#include <algorithm>
#include <set>

#include "common/http/http_settings.hpp"
#include "common/s3/config_keys.hpp"
#include "file_store.hpp"
#include "moldau/connect/utf8.hpp"
#include "write_options.hpp"

namespace moldau::connectors::iceberg {
namespace {

using s3::refuse;
using s3::trimmed;

constexpr std::string_view catalog_prefix = "iceberg.catalog.";
constexpr std::string_view table_prefix = "iceberg.table.";
constexpr std::string_view create_prefix = "iceberg.tables.auto-create-props.";
constexpr std::string_view write_prefix = "iceberg.tables.write-props.";
constexpr std::string_view table_suffixes[] = {".route-regex", ".partition-by", ".id-columns", ".commit-branch"};
/// The control topic with its clients, and Java's caches and connection pools.
constexpr std::string_view ignored_prefixes[] = {
    "iceberg.control.topic",  "iceberg.control.group-id",     "iceberg.control.commit.threads",
    "iceberg.coordinator.",   "iceberg.connect.group-id",     "iceberg.kafka.",
    "iceberg.catalog.cache",  "iceberg.catalog.http-client.", "iceberg.catalog.rest.client.",
    "iceberg.catalog.token-", "iceberg.catalog.rest-metrics-"};
/// Java classes and choices that are built in.
constexpr std::pair<std::string_view, std::string_view> built_in_values[] = {
    {"catalog-impl", "org.apache.iceberg.rest.RESTCatalog"},
    {"io-impl", "org.apache.iceberg.aws.s3.S3FileIO"},
    {"io-impl", "org.apache.iceberg.io.ResolvingFileIO"},
    {"io-impl", "org.apache.iceberg.hadoop.HadoopFileIO"},
    {"client.factory", "org.apache.iceberg.aws.AssumeRoleAwsClientFactory"},
    {"rest.auth.type", "oauth2"},
    {"rest.auth.type", "none"},
    {"rest.sigv4-enabled", "false"}};

bool is_ignored_setting(std::string_view name) {
  return std::ranges::any_of(ignored_prefixes, [&](std::string_view prefix) { return name.starts_with(prefix); });
}

connect::properties with_prefix(const connect::settings& with, std::string_view prefix) {
  connect::properties out;
  for (const auto& [name, text] : with.all()) {
    if (name.starts_with(prefix)) out.emplace(name.substr(prefix.size()), connect::detail::trim(text));
  }
  return out;
}

/// The table in "iceberg.table.NAME.partition-by"; empty for other keys.
std::string table_of_key(std::string_view key) {
  for (const std::string_view suffix : table_suffixes) {
    if (key.starts_with(table_prefix) && key.substr(table_prefix.size()).ends_with(suffix)) {
      return std::string(key.substr(table_prefix.size(), key.size() - table_prefix.size() - suffix.size()));
    }
  }
  return {};
}

bool is_catalog_setting(std::string_view name, std::string_view text) {
  if (name.starts_with("header.")) return is_http_token(name.substr(name.find('.') + 1)) && is_header_value(text);
  return name == "prefix" || is_storage_property(name) ||
         std::ranges::find(built_in_values, std::pair(name, text)) != std::end(built_in_values);
}

void refuse_unknown_settings(const connect::settings& with, mistakes& out) {
  std::set<std::string> known = {"iceberg.catalog"};
  for (const connect::config_key& key : sink_definition()) known.insert(key.name);
  for (const auto& [name, given] : with.all()) {
    const std::string_view text = connect::detail::trim(given);
    if (!name.starts_with("iceberg.") || known.contains(name) || is_ignored_setting(name) ||
        !table_of_key(name).empty())
      continue;
    if (name.starts_with(create_prefix) && (name.substr(create_prefix.size()) != "format-version" || text == "2"))
      continue;
    if (name.starts_with(write_prefix) && is_write_property(name.substr(write_prefix.size()), text)) continue;
    if (name.starts_with(catalog_prefix) && is_catalog_setting(name.substr(catalog_prefix.size()), text)) continue;
    refuse(out, name,
           "isn't supported, or not with this value. The sink writes Parquet to tables of format 2 in a REST catalog");
  }
}

void read_catalog(const connect::settings& with, sink_options& to, mistakes& out) {
  to.catalog = with_prefix(with, catalog_prefix);
  for (const std::string key : {"iceberg.catalog.uri", "iceberg.catalog.oauth2-server-uri"}) {
    const std::string url = trimmed(with, key);
    if (!url.empty() && (origin_of(url).empty() || url.find_first_of("@#") != std::string::npos)) {
      refuse(out, key, "must be a REST server's URL, such as http://host:8181, without a user");
    }
  }
  if (!is_header_value(trimmed(with, "iceberg.catalog.token")))
    refuse(out, "iceberg.catalog.token", "must be one line");
  if (const auto checked = check_storage_properties(to.catalog); !checked) {
    out.push_back({"iceberg.catalog.s3.endpoint", "Below iceberg.catalog: " + checked.error().message});
  }
  to.http.request_timeout_ms = to.http.read_timeout_ms = with.integer("iceberg.control.commit.timeout-ms");
  to.http.connect_timeout_ms = std::min<std::int64_t>(to.http.read_timeout_ms, 10'000);
  to.http.accepts_gzip = true;
  check_tls(with, "iceberg.catalog.ssl.", out);
  read_tls(with, "iceberg.catalog.ssl.", to.http);
}

/// Replaces the options that have a key behind `prefix`.
table_options read_table(const connect::settings& with, const std::string& prefix, table_options options,
                         mistakes& out) {
  if (const std::string branch = trimmed(with, prefix + "commit-branch"); !branch.empty()) options.branch = branch;
  if (with.has(prefix + "id-columns")) options.id_columns = with.list(prefix + "id-columns");
  if (const std::string key = prefix + "partition-by"; with.has(key)) {
    const auto terms = parse_partition_terms(with.text(key));
    if (terms) options.partition_by = *terms;
    if (!terms) refuse(out, key, "is invalid: " + terms.error().message);
  }
  if (const std::string key = prefix + "route-regex"; with.has(key)) {
    const auto pattern = values::java_pattern::compile(trimmed(with, key));
    if (pattern) options.route = *pattern;
    if (!pattern) refuse(out, key, "is invalid: " + pattern.error().message);
  }
  return options;
}

void read_tables(const connect::settings& with, sink_options& to, mistakes& out) {
  const bool is_routed = to.routes_by_topic || !to.route_field.empty();
  to.defaults = read_table(with, "iceberg.tables.default-", {.branch = "main"}, out);
  for (const auto& [key, text] : with.all()) {
    const std::string name = table_of_key(key);
    if (name.empty()) continue;
    if (to.is_dynamic ? name != s3::lower_case(name) : std::ranges::count(to.tables, name) == 0) {
      refuse(out, key, to.is_dynamic ? "must name its table in lower case" : "names a table that iceberg.tables lacks");
    } else if (key.ends_with(".route-regex") && (to.is_dynamic || !is_routed)) {
      refuse(out, key, "needs iceberg.tables, and iceberg.tables.route-field or iceberg.tables.route-by-topic");
    }
    if (!to.by_table.contains(name))
      to.by_table[name] = read_table(with, std::string(table_prefix) + name + ".", to.defaults, out);
  }
  if (to.is_dynamic != to.tables.empty())
    refuse(out, "iceberg.tables", "or else iceberg.tables.dynamic-enabled must be set");
  if ((to.is_dynamic && !is_routed) || (to.routes_by_topic && !to.route_field.empty())) {
    refuse(out, "iceberg.tables.route-field", "or else iceberg.tables.route-by-topic must be set");
  }
  for (const std::string& name : to.tables) {
    if (!is_table_name(name) || std::ranges::count(to.tables, name) > 1) {
      refuse(out, "iceberg.tables", "must name each table once, as NAMESPACE.TABLE, unlike '" + name + "'");
    } else if (const std::string key = std::string(table_prefix) + name + ".route-regex"; is_routed && !with.has(key)) {
      refuse(out, key, "is missing, so that table would get no record");
    }
  }
}

}  // namespace

const table_options& sink_options::of_table(const std::string& name) const {
  const auto found = by_table.find(name);
  return found == by_table.end() ? defaults : found->second;
}

bool is_table_name(std::string_view name) {
  const auto is_forbidden = [](char one) { return static_cast<unsigned char>(one) < ' ' || one == '/' || one == '\\'; };
  return name.contains('.') && !name.starts_with('.') && !name.ends_with('.') && !name.contains("..") &&
         name.size() <= 1000 && std::ranges::none_of(name, is_forbidden) && connect::is_utf8(name);
}

sink_options read_options(const connect::settings& with, mistakes& out) {
  const auto flag = [&](const char* name) { return with.flag(std::string("iceberg.tables.") + name); };
  sink_options options{.connector = trimmed(with, "name"),
                       .tables = with.list("iceberg.tables"),
                       .is_dynamic = flag("dynamic-enabled"),
                       .route_field = trimmed(with, "iceberg.tables.route-field"),
                       .routes_by_topic = flag("route-by-topic"),
                       .creates_tables = flag("auto-create-enabled"),
                       .create_properties = with_prefix(with, create_prefix),
                       .write_properties = with_prefix(with, write_prefix),
                       .cdc_field = trimmed(with, "iceberg.tables.cdc-field"),
                       .placeholder = values::value_placeholder(with.text("unavailable.value.placeholder")),
                       .commit_interval_ms = with.integer("iceberg.control.commit.interval-ms"),
                       .retry_ms = with.integer("retry.backoff.ms"),
                       .buffer_bytes = static_cast<std::size_t>(with.integer("iceberg.buffer.bytes"))};
  options.upserts = flag("upsert-mode-enabled") || !options.cdc_field.empty();
  options.rules = {.evolves = flag("evolve-schema-enabled"),
                   .forces_optional = flag("schema-force-optional"),
                   .ignores_case = flag("schema-case-insensitive"),
                   .ignores_unknown_fields = flag("ignore-unknown-fields"),
                   .rounds_nanoseconds = flag("round-nanoseconds"),
                   .defers_null_columns = flag("defer-null-columns"),
                   .has_deleted_marker = options.upserts};
  if (options.rules.evolves && options.rules.ignores_unknown_fields) {
    refuse(out, "iceberg.tables.ignore-unknown-fields", "can't be combined with iceberg.tables.evolve-schema-enabled");
  }
  for (const auto& properties : {options.create_properties, options.write_properties}) {
    if (const auto read = read_write_options(properties, "", {}); !read)
      out.push_back({"iceberg.tables", read.error().message});
  }
  read_catalog(with, options, out);
  read_tables(with, options, out);
  refuse_unknown_settings(with, out);
  return options;
}

result<sink_options> read_options(const connect::settings& with) {
  mistakes found;
  sink_options out = read_options(with, found);
  if (!found.empty()) return fatal(found.front().message);
  return out;
}

std::vector<std::string> ignored_settings(const connect::settings& with) {
  std::vector<std::string> out;
  for (const auto& [name, text] : with.all()) {
    // The worker reports the others, which aren't declared.
    if (is_ignored_setting(name) && name.starts_with(catalog_prefix))
      out.push_back(name + " is ignored: it tunes a part that only the Java connector has");
  }
  return out;
}

}  // namespace moldau::connectors::iceberg
