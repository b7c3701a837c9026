#include "search_config.hpp"

#include <algorithm>

#include "common/http/http_settings.hpp"
#include "common/keyed_rows.hpp"
#include "core/values/common_settings.hpp"

namespace moldau::connectors::search {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

constexpr const char* tls_prefix = "elastic.https.ssl.";

config_key flag(const char* name, const char* default_value, const char* doc, const char* group) {
  return {.name = name, .type = config_type::boolean, .default_value = default_value, .doc = doc, .group = group};
}
config_key number(const char* name, const char* default_value, double least, const char* doc, const char* group) {
  return {.name = name,
          .type = config_type::int64,
          .default_value = default_value,
          .doc = doc,
          .group = group,
          .least = least};
}
config_key text(const char* name, const char* default_value, const char* doc, const char* group) {
  return {.name = name, .default_value = default_value, .doc = doc, .group = group};
}

/// A key of Java's connector that is accepted, and has no effect on data or access.
struct harmless_key {
  const char* name;
  const char* default_value;
  const char* reason;
};
constexpr const char* one_request = "each task sends one request at a time, and waits for its response";
constexpr const char* openssl_only = "TLS is done by OpenSSL";
constexpr harmless_key harmless_keys[] = {
    {"max.external.resource.mappings", "15", "any number of mappings is allowed"},
    {"linger.ms", "1", "records are sent as soon as they are read"},
    {"max.in.flight.requests", "5", one_request},
    {"max.buffered.records", "20000", one_request},
    {"flush.timeout.ms", "180000", one_request},
    {"flush.synchronously", "false", one_request},
    {"type.name", "", "documents have no types since Elasticsearch 7"},
    {"auto.create.indices.at.start", "true", "an index is created with its first record"},
    {"elastic.https.ssl.truststore.type", "PEM", "stores are read as PEM"},
    {"elastic.https.ssl.keystore.type", "PEM", "stores are read as PEM"},
    {"elastic.https.ssl.protocol", "TLSv1.3", "elastic.https.ssl.enabled.protocols chooses the versions"},
    {"elastic.https.ssl.provider", "", openssl_only},
    {"elastic.https.ssl.keymanager.algorithm", "SunX509", openssl_only},
    {"elastic.https.ssl.trustmanager.algorithm", "PKIX", openssl_only},
    {"elastic.https.ssl.secure.random.implementation", "", openssl_only},
};

bool is(const settings& with, std::string_view key, std::string_view name) {
  return connect::detail::equals_without_case(connect::detail::trim(with.text(key)), name);
}

}  // namespace

config_definition search_definition() {
  const char* const where = "Connection";
  const char* const what = "Documents";
  const char* const how = "Writes";
  config_definition out = {
      {.name = "connection.url",
       .type = config_type::list,
       .is_required = true,
       .importance = importance::high,
       .doc = "The cluster's addresses: http://host:9200",
       .group = where,
       .check = [](std::string_view urls) -> std::string {
         for (const std::string& one : connect::detail::split(urls)) {
           if (!one.starts_with("http://") && !one.starts_with("https://"))
             return server_of(one) + " doesn't begin with http:// or https://";
         }
         return connect::detail::trim(urls).empty() ? "There is no address" : "";
       }},
      {.name = "connection.username", .doc = "Who logs in", .group = where},
      {.name = "connection.password", .type = config_type::password, .doc = "That user's password", .group = where},
      number("connection.timeout.ms", "1000", 0, "How long a connection may take to be made", where),
      number("read.timeout.ms", "30000", 0, "How long an answer may take", where),
      flag("connection.compression", "false", "Packs requests and answers with gzip", where),
      number("max.connection.idle.time.ms", "60000", 1, "A connection that was idle for longer isn't used again",
             where),
      {.name = "elastic.security.protocol",
       .default_value = "PLAINTEXT",
       .doc = "SSL: only https:// addresses are allowed",
       .group = where,
       .choices = {"PLAINTEXT", "SSL"},
       .ignores_case = true},
      {.name = "kerberos.user.principal", .doc = "Not supported: Kerberos", .group = where},
      {.name = "kerberos.keytab.path", .doc = "Not supported: Kerberos", .group = where},

      number("batch.size", "2000", 1, "How many records go out in one request", how),
      number("bulk.size.bytes", "5242880", -1, "How large a request gets; -1: any size", how),
      {.name = "max.retries",
       .type = config_type::int64,
       .doc = "How often a request is tried again before the task fails. Unless it is set, an outage never fails it",
       .group = how,
       .least = 0},
      number("retry.backoff.ms", "100", 0, "The time before that, doubled each time", how),
      {.name = "write.method",
       .default_value = "INSERT",
       .doc = "INSERT writes whole documents, UPSERT merges the record's fields into what is there",
       .group = how,
       .choices = {"INSERT", "UPSERT"},
       .ignores_case = true},
      {.name = "behavior.on.null.values",
       .doc = "What a record without a value does: DELETE removes the document with its key. Default: DELETE if keys "
              "are the documents' ids, and otherwise FAIL",
       .group = how,
       .choices = {"IGNORE", "DELETE", "FAIL"},
       .ignores_case = true},
      {.name = "behavior.on.malformed.documents",
       .default_value = "FAIL",
       .doc = "What becomes of documents that the index refuses: FAIL reports them as errors.* say, or fails the task",
       .group = how,
       .choices = {"IGNORE", "WARN", "FAIL"},
       .ignores_case = true},
      flag("drop.invalid.message", "false",
           "Leaves out records that can't become documents, such as those without a key", how),
      {.name = "document.versions",
       .default_value = "offset",
       .doc =
           "offset: of two records with one key the later one in the topic wins, whatever the order of writing; none: "
           "the last one written. Choose none for topics that are made anew",
       .group = how,
       .choices = {"offset", "none"}},
      text("external.version.header", "", "A header that has the version, instead of the offset", how),
      flag("use.autogenerated.ids", "false", "Lets the cluster make ids: repeated records become further documents",
           how),

      flag("key.ignore", "false", "The id is topic+partition+offset instead of the key", what),
      {.name = "topic.key.ignore",
       .type = config_type::list,
       .default_value = "",
       .doc = "The same for these topics",
       .group = what},
      flag("schema.ignore", "false", "Leaves the index's mapping to the cluster; for records without a schema", what),
      {.name = "topic.schema.ignore",
       .type = config_type::list,
       .default_value = "",
       .doc = "The same for these topics",
       .group = what},
      flag("compact.map.entries", "true", "Maps with text keys become objects, not lists of keys and values", what),
      {.name = "data.stream.type",
       .default_value = "NONE",
       .doc = "With data.stream.dataset, writes to the data stream TYPE-DATASET-NAMESPACE",
       .group = what,
       .choices = {"NONE", "LOGS", "METRICS"},
       .ignores_case = true},
      text("data.stream.dataset", "", "The middle of its name", what),
      text("data.stream.namespace", "${topic}", "The end of its name", what),
      {.name = "data.stream.timestamp.field",
       .type = config_type::list,
       .default_value = "",
       .doc = "The first of these fields that is there becomes @timestamp; otherwise it is the record's time",
       .group = what},
      {.name = "external.resource.usage",
       .default_value = "DISABLED",
       .doc = "Anything else writes to what is there and creates nothing",
       .group = what,
       .choices = {"DISABLED", "INDEX", "DATASTREAM", "ALIAS_INDEX", "ALIAS_DATASTREAM"},
       .ignores_case = true},
      {.name = "topic.to.external.resource.mapping",
       .type = config_type::list,
       .default_value = "",
       .doc = "Where each topic goes then: topic:index",
       .group = what},
  };
  define_tls(out, tls_prefix, where);
  define_proxy(out, "proxy.", "username", where);
  for (const harmless_key& one : harmless_keys) {
    out.push_back({.name = one.name,
                   .default_value = one.default_value,
                   .importance = importance::low,
                   .doc = std::string("Ignored: ") + one.reason});
  }
  return out;
}

std::vector<std::string> ignored_search_keys(const settings& with) {
  std::vector<std::string> out;
  for (const harmless_key& one : harmless_keys) {
    if (!is(with, one.name, one.default_value)) out.push_back(std::string(one.name) + " is ignored: " + one.reason);
  }
  if (is(with, "behavior.on.null.values", "DELETE") && with.flag("key.ignore")) {
    out.emplace_back("Tombstones delete nothing, because key.ignore=true gives each record a document of its own");
  }
  return out;
}

std::vector<config_mistake> check_search(const settings& with) {
  std::vector<config_mistake> out;
  const auto is_set = [&](std::string_view name) { return !with.text(name).empty(); };
  if (is(with, "elastic.security.protocol", "SSL")) {
    for (const std::string& one : with.list("connection.url")) {
      if (one.starts_with("http://"))
        out.push_back({"connection.url", server_of(one) + " isn't encrypted, but elastic.security.protocol=SSL"});
    }
  }
  check_tls(with, tls_prefix, out);
  for (const char* const name : {"kerberos.user.principal", "kerberos.keytab.path"}) {
    if (is_set(name)) out.push_back({name, std::string(name) + ": Kerberos isn't supported"});
  }
  const bool has_type = !is(with, "data.stream.type", "NONE");
  if (has_type != is_set("data.stream.dataset")) {
    out.push_back({"data.stream.dataset", "A data stream needs both data.stream.type and data.stream.dataset"});
  }
  if (has_type && is(with, "write.method", "UPSERT")) {
    out.push_back({"write.method", "Data streams only take new documents: INSERT"});
  }
  const bool is_external = !is(with, "external.resource.usage", "DISABLED");
  if (is_external != !with.list("topic.to.external.resource.mapping").empty()) {
    out.push_back({"topic.to.external.resource.mapping", "Goes together with external.resource.usage"});
  }
  for (const std::string& one : with.list("topic.to.external.resource.mapping")) {
    if (one.find(':') == std::string::npos)
      out.push_back({"topic.to.external.resource.mapping", one + " isn't topic:index"});
  }
  if (!out.empty() || !is_set("connection.url")) return out;
  http_client client(search_options::from(with).http);
  const auto answer = client.send("GET", "/");
  const bool is_outage = answer ? answer->status == 429 || answer->status >= 500 : answer.error().retriable();
  if (is_outage && values::common::retries_outages(with)) return out;
  if (!answer) {
    out.push_back({"connection.url", "Could not connect: " + answer.error().message});
  } else if (answer->status == 401) {
    out.push_back({"connection.username", "The cluster refuses this user or password"});
  } else if (answer->status >= 400 && answer->status != 403 && answer->status != 404) {
    // The sink needs no right to monitor the cluster, and serverless services lack this path.
    out.push_back({"connection.url", "The cluster answers with status " + std::to_string(answer->status)});
  }
  return out;
}

search_options search_options::from(const settings& with) {
  const auto own = [&](std::string_view name) { return std::string(with.text(name)); };
  search_options out{
      .http = {.urls = with.list("connection.url"),
               .user = own("connection.username"),
               .password = own("connection.password"),
               .connect_timeout_ms = with.integer("connection.timeout.ms"),
               .read_timeout_ms = 0,
               .request_timeout_ms = with.integer("connection.timeout.ms") + with.integer("read.timeout.ms"),
               .compresses = with.flag("connection.compression"),
               .idle_time_max_ms = with.integer("max.connection.idle.time.ms")},
      .batch_records = with.integer("batch.size"),
      .batch_bytes = with.integer("bulk.size.bytes"),
      .retries = with.has("max.retries") ? with.integer("max.retries") : search_options().retries,
      .retries_outages = values::common::retries_outages(with),
      .backoff_ms = with.integer("retry.backoff.ms"),
      .ignores_keys = with.flag("key.ignore"),
      .topics_without_keys = with.list("topic.key.ignore"),
      .ignores_schemas = with.flag("schema.ignore"),
      .topics_without_schemas = with.list("topic.schema.ignore"),
      .keeps_types = values::common::is_on(with, values::common::typed_values),
      .has_compact_maps = with.flag("compact.map.entries"),
      .drops_invalid = with.flag("drop.invalid.message"),
      .keeps_skipped = is(with, "errors.tolerance", "all") && !with.text("errors.deadletterqueue.topic.name").empty(),
      .upserts = is(with, "write.method", "UPSERT"),
      .has_versions = !is(with, "document.versions", "none"),
      .version_header = own("external.version.header"),
      .has_generated_ids = with.flag("use.autogenerated.ids"),
      .timestamp_fields = with.list("data.stream.timestamp.field"),
      .creates_indexes = is(with, "external.resource.usage", "DISABLED")};
  read_tls(with, tls_prefix, out.http);
  read_proxy(with, "proxy.", "username", out.http);
  if (is(with, "behavior.on.null.values", "IGNORE")) out.nulls = null_values::ignore;
  const bool follows_keys = !with.has("behavior.on.null.values") && applies_changes(with) && !out.ignores_keys &&
                            out.topics_without_keys.empty() && !with.flag("use.autogenerated.ids");
  if (is(with, "behavior.on.null.values", "DELETE") || follows_keys) out.nulls = null_values::remove;
  if (is(with, "behavior.on.malformed.documents", "IGNORE")) out.malformed = bad_documents::ignore;
  if (is(with, "behavior.on.malformed.documents", "WARN")) out.malformed = bad_documents::warn;
  if (!is(with, "data.stream.type", "NONE")) {
    out.data_stream = (is(with, "data.stream.type", "LOGS") ? "logs-" : "metrics-") + own("data.stream.dataset") + "-" +
                      own("data.stream.namespace");
  }
  if (is(with, "external.resource.usage", "DATASTREAM") || is(with, "external.resource.usage", "ALIAS_DATASTREAM")) {
    out.data_stream = "${topic}";
  }
  for (const std::string& one : with.list("topic.to.external.resource.mapping")) {
    const auto colon = one.find(':');
    const std::string_view entry = one;
    out.resources[std::string(connect::detail::trim(entry.substr(0, colon)))] =
        connect::detail::trim(entry.substr(colon + 1));
  }
  return out;
}

}  // namespace moldau::connectors::search
