#include "mongodb/debezium/debezium_config.hpp"

#include "cdc/core/setting_rules.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr setting debezium_settings[] = {
    {"mongodb.connection.string", config_type::string, "",
     "The connection string. Its options win over the settings below"},
    {"topic.prefix", config_type::string, "", "Begins the topics' names, and names the stored offset. Required"},
    {"topic.delimiter", config_type::string, ".", "Joins the prefix, the database and the collection"},
    {"mongodb.user", config_type::string, "", "The user name"},
    {"mongodb.password", config_type::password, "", "The password"},
    {"mongodb.authsource", config_type::string, "admin", "The database that has this user"},
    {"mongodb.ssl.enabled", config_type::boolean, "false", "Uses TLS"},
    {"mongodb.ssl.invalid.hostname.allowed", config_type::boolean, "false",
     "Accepts a certificate for another host name"},
    {"mongodb.ssl.truststore", config_type::string, "", "The trusted certificates, in a JKS, PKCS12 or PEM file"},
    {"mongodb.ssl.truststore.password", config_type::password, "", "The trust store's password"},
    {"mongodb.ssl.keystore", config_type::string, "", "The client's key and certificate, in a JKS, PKCS12 or PEM file"},
    {"mongodb.ssl.keystore.password", config_type::password, "", "The key store's password"},
    {"mongodb.connect.timeout.ms", config_type::int32, "", "The URI's connectTimeoutMS"},
    {"mongodb.socket.timeout.ms", config_type::int32, "", "The URI's socketTimeoutMS"},
    {"mongodb.server.selection.timeout.ms", config_type::int32, "", "The URI's serverSelectionTimeoutMS"},
    {"mongodb.heartbeat.frequency.ms", config_type::int32, "", "The URI's heartbeatFrequencyMS"},
    {"database.include.list", config_type::string, "", "Patterns of the databases to capture"},
    {"database.exclude.list", config_type::string, "", "Patterns of the databases to leave out"},
    {"collection.include.list", config_type::string, "",
     "Patterns of the collections to capture, as database.collection"},
    {"collection.exclude.list", config_type::string, "", "Patterns of the collections to leave out"},
    {"filters.match.mode", config_type::string, "regex", "Whether those four lists hold patterns or names",
     "regex literal"},
    {"field.exclude.list", config_type::string, "",
     "Fields to remove, as database.collection.field; * matches any database or collection"},
    {"field.renames", config_type::string, "", "Fields to rename, as database.collection.field:name"},
    {"capture.mode", config_type::string, "change_streams_update_full",
     "Whether updates have the document after and before them",
     "change_streams change_streams_update_full change_streams_with_pre_image "
     "change_streams_update_full_with_pre_image"},
    {"capture.mode.full.update.type", config_type::string, "lookup",
     "The document after an update: the current one, or the stored post-image", "lookup post_image"},
    {"capture.scope", config_type::string, "deployment",
     "The scope of the change stream, and so of the rights that it needs", "deployment database collection"},
    {"capture.target", config_type::string, "", "The database, or database.collection, of a narrower scope"},
    {"capture.start.op.time", config_type::int64, "-1",
     "Without an offset and a snapshot, the BSON timestamp to start at"},
    {"cursor.pipeline", config_type::string, "", "A JSON array of stages for the change stream"},
    {"cursor.pipeline.order", config_type::string, "internal_first",
     "Whether those stages run after or before the server filters by the lists", "internal_first user_first user_only"},
    {"cursor.max.await.time.ms", config_type::int32, "500",
     "How long the server waits for an event; at most 500 are used"},
    {"snapshot.mode", config_type::string, "initial",
     "When the existing documents are copied; when_needed also copies after a lost oplog",
     "initial always initial_only no_data never when_needed"},
    {"snapshot.include.collection.list", config_type::string, "",
     "Patterns of the captured collections to copy. Default: all"},
    {"snapshot.collection.filter.overrides", config_type::string, "", "The collections whose snapshot has a filter"},
    {"snapshot.collection.filter.overrides.*", config_type::string, "",
     "The filter of one database.collection, as JSON"},
    {"skipped.operations", config_type::list, "t", "The operations to leave out", "c u d t none"},
    {"tombstones.on.delete", config_type::boolean, "true", "A tombstone follows each delete"},
    {"extended.headers.enabled", config_type::boolean, "true", "Adds the headers __debezium.context.*"},
    {"schema.name.adjustment.mode", config_type::string, "none", "Makes schemas' names valid for Avro",
     "none avro avro_unicode"},
    {"heartbeat.interval.ms", config_type::int32, "0",
     "The interval of heartbeat records. The offset advances without them too"},
    {"topic.heartbeat.prefix", config_type::string, "__debezium-heartbeat", "Begins the name of their topic"},
    {"topic.heartbeat.name", config_type::string, "", "The whole name of their topic"},
    {"max.batch.size", config_type::int32, "2048", "The most records of one poll"},
    {"mongodb.hosts", config_type::string, "",
     "The older form of the connection string: replica-set/host:port,host:port"},
    {"mongodb.name", config_type::string, "", "The older name of topic.prefix"},
    {"database.whitelist", config_type::string, "", "The older name of database.include.list"},
    {"database.blacklist", config_type::string, "", "The older name of database.exclude.list"},
    {"collection.whitelist", config_type::string, "", "The older name of collection.include.list"},
    {"collection.blacklist", config_type::string, "", "The older name of collection.exclude.list"},
    {"field.blacklist", config_type::string, "", "The older name of field.exclude.list"},
};

constexpr refused_setting refused_debezium_settings[] = {
    {"signal.data.collection", "", "Signals and incremental snapshots aren't available for MongoDB"},
    {"signal.enabled.channels", "source", "Signals and incremental snapshots aren't available for MongoDB"},
    {"provide.transaction.metadata", "false", "A transaction's changes share source.lsid and source.txnNumber instead"},
    {"cursor.oversize.handling.mode", "fail", "An event above 16 MB fails the task; shrink it with cursor.pipeline"},
    {"mongodb.authentication.class", "io.debezium.connector.mongodb.connection.DefaultMongoDbAuthProvider",
     "Java classes can't be loaded"},
};

result<connection_options> read_debezium_connection(const settings& with) {
  constexpr std::string_view key = "mongodb.connection.string";
  std::string text = text_of(with, key);
  if (std::string_view hosts = trim(with.text("mongodb.hosts")); text.empty() && !hosts.empty()) {
    const std::string_view set = hosts.contains('/') ? take_until(hosts, '/') : "";
    text = "mongodb://" + std::string(hosts) + (set.empty() ? "" : "/?replicaSet=" + values::percent_encode(set));
  }
  MOLDAU_TRY_ASSIGN(uri_parts uri, uri_parts::parse(key, text));
  if (const std::string user = text_of(with, "mongodb.user"); !user.empty() && uri.login.empty()) {
    const std::string_view password = with.text("mongodb.password");
    uri.login = values::percent_encode(user) + (password.empty() ? "" : ":") + values::percent_encode(password) + "@";
    uri.add_option("authSource", text_of(with, "mongodb.authsource"));
  }
  if (with.flag("mongodb.ssl.enabled") && !uri.option("ssl")) uri.add_option("tls", "true");
  static constexpr std::pair<std::string_view, std::string_view> timeouts[] = {
      {"mongodb.connect.timeout.ms", "connectTimeoutMS"},
      {"mongodb.socket.timeout.ms", "socketTimeoutMS"},
      {"mongodb.server.selection.timeout.ms", "serverSelectionTimeoutMS"},
      {"mongodb.heartbeat.frequency.ms", "heartbeatFrequencyMS"}};
  for (const auto& [name, option] : timeouts) {
    if (with.integer(name) > 0) uri.add_option(option, std::to_string(with.integer(name)));
  }
  connection_options out;
  out.trust_store = {text_of(with, "mongodb.ssl.truststore"),
                     std::string(with.text("mongodb.ssl.truststore.password"))};
  out.key_store = {text_of(with, "mongodb.ssl.keystore"), std::string(with.text("mongodb.ssl.keystore.password"))};
  if (uri.uses_tls()) {
    if (with.flag("mongodb.ssl.invalid.hostname.allowed")) uri.add_option("tlsAllowInvalidHostnames", "true");
  } else if (with.flag("mongodb.ssl.enabled") || !(out.trust_store.path + out.key_store.path).empty()) {
    return bad_setting("mongodb.ssl.enabled",
                       "Settings ask for TLS, but this one or the connection string turns it off");
  }
  out.uri = uri.text();
  return out;
}

result<cdc::pattern_list> read_patterns(const settings& with, const std::string& key, const std::string& older) {
  std::string text = text_of(with, key, older);
  if (!older.empty() && has_value(with, "filters.match.mode", "literal")) {
    std::vector<std::string> names = connect::detail::split(text);
    for (std::string& one : names) one = "\\Q" + one + "\\E";
    text = cdc::join(names, ",");
  }
  auto compiled = cdc::pattern_list::compile(text);
  if (!compiled) return bad_setting(key, compiled.error().message);
  return compiled;
}

result<cdc::name_filter> read_name_filter(const settings& with, const std::string& subject) {
  cdc::name_filter out;
  MOLDAU_TRY_ASSIGN(out.included, read_patterns(with, subject + ".include.list", subject + ".whitelist"));
  MOLDAU_TRY_ASSIGN(out.excluded, read_patterns(with, subject + ".exclude.list", subject + ".blacklist"));
  if (!out.included.empty() && !out.excluded.empty()) {
    return bad_setting(subject + ".exclude.list", "It can't be set together with " + subject + ".include.list");
  }
  return out;
}

/// Has the server drop other collections' events, which saves their transfer and their lookups.
void add_name_stage(bson_builder& stages, const cdc::name_filter& filter, bool has_collection) {
  const bool is_inclusion = !filter.included.empty();
  std::vector<std::string> patterns;
  for (const auto& one : (is_inclusion ? filter.included : filter.excluded).patterns())
    patterns.emplace_back(one.text());
  if (patterns.empty()) return;
  stages.open("").open("$match").open("$expr").open("$or", bson_type::array);
  // A rename's event has the old name, but the new one may be captured.
  stages.open("").open("$eq", bson_type::array).add_text("", "$operationType").add_text("", "rename").close().close();
  stages.open("").open("$eq", bson_type::array).add_flag("", is_inclusion);
  stages.open("").open("$regexMatch").add_text("regex", "^(?:" + cdc::join(patterns, "|") + ")$");
  stages.open("input").open("$concat", bson_type::array).add_text("", "$ns.db");
  if (has_collection) stages.add_text("", ".").add_text("", "$ns.coll");
  for (int level = 0; level < 10; ++level) stages.close();
}

result<std::string> read_debezium_pipeline(const settings& with, const debezium_options& options) {
  MOLDAU_TRY_ASSIGN(const std::string own, json_setting(with, "cursor.pipeline", bson_type::array));
  const bool is_own_first = !has_value(with, "cursor.pipeline.order", "internal_first");
  bson_builder stages;
  if (is_own_first) stages.add_all(bson_view::of(own));
  stages.open("").open("$match").open("operationType").open("$in", bson_type::array);
  const std::vector<std::string> skipped = with.list("skipped.operations");
  const auto is_kept = [&](std::string_view letter) {
    return std::ranges::none_of(skipped, [&](const std::string& one) { return equals_without_case(one, letter); });
  };
  if (is_kept("c")) stages.add_text("", "insert");
  if (is_kept("u")) stages.add_text("", "update").add_text("", "replace");
  if (is_kept("d")) stages.add_text("", "delete");
  stages.add_text("", "drop").add_text("", "rename");
  stages.close().close().close().close();
  if (!has_value(with, "cursor.pipeline.order", "user_only")) {
    add_name_stage(stages, options.databases, false);
    add_name_stage(stages, options.collections, true);
  }
  if (!is_own_first) stages.add_all(bson_view::of(own));
  return stages.finish();
}

result<void> read_debezium_stream(const settings& with, capture_options& into) {
  if (!has_value(with, "capture.scope", "deployment")) {
    std::string_view target = trim(with.text("capture.target"));
    into.scope.database = take_until(target, '.');
    into.scope.collection = target;
    if (into.scope.database.empty() || target.empty() != has_value(with, "capture.scope", "database")) {
      return bad_setting("capture.target",
                         "It must name a database, or with the scope collection a database.collection");
    }
  }
  const auto is_mode = [&](std::string_view name) { return has_value(with, "capture.mode", name); };
  const bool has_both = is_mode("change_streams_update_full_with_pre_image");
  bson_builder options;
  if (has_both || is_mode("change_streams_update_full")) {
    const bool is_lookup = has_value(with, "capture.mode.full.update.type", "lookup");
    options.add_text("fullDocument", is_lookup ? "updateLookup" : "whenAvailable");
  }
  if (has_both || is_mode("change_streams_with_pre_image"))
    options.add_text("fullDocumentBeforeChange", "whenAvailable");
  into.stream_options = options.finish();
  into.batch_size = static_cast<std::int32_t>(std::max<std::int64_t>(with.integer("max.batch.size"), 1));
  into.poll_records_max = static_cast<std::size_t>(into.batch_size);
  if (with.integer("cursor.max.await.time.ms") > 0) into.await_ms = with.integer("cursor.max.await.time.ms");
  into.heartbeat_ms = with.integer("heartbeat.interval.ms");
  return {};
}

result<void> read_debezium_snapshot(const settings& with, debezium_options& into) {
  const auto is_mode = [&](std::string_view name) { return has_value(with, "snapshot.mode", name); };
  into.first_position.is_copying = !is_mode("no_data") && !is_mode("never");
  into.first_position.start_time =
      static_cast<std::uint64_t>(std::max<std::int64_t>(with.integer("capture.start.op.time"), 0));
  if (into.first_position.is_copying && into.first_position.start_time != 0) {
    return bad_setting("capture.start.op.time", "It needs snapshot.mode=no_data");
  }
  into.copies_at_each_start = is_mode("always");
  into.capture.copies_after_loss = is_mode("always") || is_mode("when_needed");
  into.capture.streams = !is_mode("initial_only");
  MOLDAU_TRY_ASSIGN(into.copied, read_patterns(with, "snapshot.include.collection.list", ""));
  for (const std::string& name : with.list("snapshot.collection.filter.overrides")) {
    const std::string key = "snapshot.collection.filter.overrides." + name;
    MOLDAU_TRY_ASSIGN(into.copy_filters[name], json_setting(with, key, bson_type::document));
    if (into.copy_filters[name].empty())
      return bad_setting("snapshot.collection.filter.overrides", key + " is missing");
  }
  return {};
}

}  // namespace

config_definition debezium_definition() {
  config_definition out;
  declare(out, debezium_settings);
  declare(out, refused_debezium_settings);
  return out;
}

cdc::name_adjustment read_name_adjustment(const settings& with, std::string_view key) {
  if (has_value(with, key, "avro")) return cdc::name_adjustment::avro;
  return has_value(with, key, "avro_unicode") ? cdc::name_adjustment::avro_unicode : cdc::name_adjustment::none;
}

result<debezium_options> debezium_options::from(const settings& with) {
  const std::vector<config_mistake> refused = cdc::review_settings(with, debezium_definition()).refused;
  if (!refused.empty()) return bad_setting(refused.front().name, refused.front().message);
  debezium_options out;
  out.prefix = text_of(with, "topic.prefix", "mongodb.name");
  if (out.prefix.empty() || cdc::topic_name(out.prefix) != out.prefix) {
    return bad_setting("topic.prefix",
                       "It is required, and may have only letters, digits, dots, dashes and underscores");
  }
  out.delimiter = text_of(with, "topic.delimiter");
  out.heartbeat_topic = text_of(with, "topic.heartbeat.name");
  if (out.heartbeat_topic.empty())
    out.heartbeat_topic = text_of(with, "topic.heartbeat.prefix") + out.delimiter + out.prefix;
  out.schema_names = read_name_adjustment(with, "schema.name.adjustment.mode");
  out.has_tombstones = with.flag("tombstones.on.delete");
  out.has_context_headers = with.flag("extended.headers.enabled");
  out.tolerates_errors = has_value(with, "errors.tolerance", "all");
  MOLDAU_TRY_ASSIGN(out.capture.connection, read_debezium_connection(with));
  MOLDAU_TRY_ASSIGN(out.databases, read_name_filter(with, "database"));
  MOLDAU_TRY_ASSIGN(out.collections, read_name_filter(with, "collection"));
  MOLDAU_TRY_ASSIGN(out.field_rules, read_field_rules(with));
  MOLDAU_TRY_ASSIGN(out.capture.pipeline, read_debezium_pipeline(with, out));
  MOLDAU_TRY(read_debezium_stream(with, out.capture));
  MOLDAU_TRY(read_debezium_snapshot(with, out));
  return out;
}

result<bool> debezium_options::captures(const collection_id& which) const {
  MOLDAU_TRY_ASSIGN(const bool has_database, databases.admits(which.database));
  return has_database ? collections.admits(which.text()) : result<bool>(false);
}

}  // namespace moldau::connectors::mongodb
