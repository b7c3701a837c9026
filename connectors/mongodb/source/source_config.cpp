#include "mongodb/source/source_config.hpp"

#include <set>

#include "core/values/percent_encoding.hpp"
#include "mongodb/bson/scalars.hpp"
#include "mongodb/bson/to_connect.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr setting source_settings[] = {
    {"database", config_type::string, "", "The database to watch. Without it, the whole deployment"},
    {"collection", config_type::string, "", "The collection to watch. Without it, the whole database"},
    {"pipeline", config_type::string, "",
     "A JSON array of stages that filter or change the events, also those of the copy"},
    {"collation", config_type::string, "", "The collation of the pipeline, as JSON"},
    {"startup.mode", config_type::string, "", "Where to start without a stored offset. Default: copy_existing",
     "latest timestamp copy_existing"},
    {"startup.mode.timestamp.start.at.operation.time", config_type::string, "",
     "The start time: seconds since 1970, an ISO 8601 time, or a BSON timestamp as JSON"},
    {"startup.mode.copy.existing.pipeline", config_type::string, "",
     "Stages for the copied documents, before pipeline"},
    {"startup.mode.copy.existing.namespace.regex", config_type::string, "",
     "Copies only the collections whose database.collection contains a match"},
    {"startup.mode.copy.existing.allow.disk.use", config_type::boolean, "",
     "Lets the copy's stages use the server's disk. Default: true"},
    {"copy.existing", config_type::boolean, "true", "False is the older form of startup.mode=latest"},
    {"copy.existing.pipeline", config_type::string, "", "The older name of startup.mode.copy.existing.pipeline"},
    {"copy.existing.namespace.regex", config_type::string, "",
     "The older name of startup.mode.copy.existing.namespace.regex"},
    {"copy.existing.allow.disk.use", config_type::boolean, "",
     "The older name of startup.mode.copy.existing.allow.disk.use"},
    {"change.stream.full.document", config_type::string, "",
     "Adds the document to update events. Default: updateLookup", "default updateLookup whenAvailable required"},
    {"change.stream.full.document.before.change", config_type::string, "",
     "Adds the document as it was before the change", "default off whenAvailable required"},
    {"change.stream.show.expanded.events", config_type::boolean, "false", "Adds events about collections and indexes"},
    {"change.stream.document.key.as.key", config_type::boolean, "true",
     "The key is the document's key instead of the resume token"},
    {"publish.full.document.only", config_type::boolean, "false", "The value is the document instead of the event"},
    {"publish.full.document.only.tombstone.on.delete", config_type::boolean, "false",
     "With documents only, sends a tombstone for a delete instead of nothing"},
    {"output.format.key", config_type::string, "json", "The key's form: JSON text, BSON bytes or a structure",
     "json bson schema"},
    {"output.format.value", config_type::string, "json", "The value's form", "json bson schema"},
    {"output.json.formatter", config_type::class_name, "com.mongodb.kafka.connect.source.json.formatter.DefaultJson",
     "The dialect of JSON: this package's DefaultJson, ExtendedJson or SimplifiedJson"},
    {"output.schema.key", config_type::string, "",
     "The key's Avro schema, filled from the event. Default: the resume token"},
    {"output.schema.value", config_type::string, "",
     "The value's Avro schema. Default: the event, with documents as JSON text"},
    {"output.schema.infer.value", config_type::boolean, "false", "Derives the value's schema from each document"},
    {"topic.prefix", config_type::string, "", "Begins each topic's name"},
    {"topic.suffix", config_type::string, "", "Ends each topic's name"},
    {"topic.separator", config_type::string, ".", "Joins the prefix, the database, the collection and the suffix"},
    {"topic.namespace.map", config_type::string, "",
     "A JSON object that maps db, db.collection, /pattern or * to a topic"},
    {"offset.partition.name", config_type::string, "",
     "The name under which the offset is stored. Default: the URI's hosts, the database and the collection"},
    {"batch.size", config_type::int32, "0", "The events in one response of the server; 0 means poll.max.batch.size"},
    {"poll.max.batch.size", config_type::int32, "1000", "The most records of one poll"},
    {"poll.await.time.ms", config_type::int64, "5000", "How long the server waits for an event; at most 500 are used"},
    {"heartbeat.interval.ms", config_type::int64, "0",
     "The interval of heartbeat records. The offset advances without them too"},
    {"heartbeat.topic.name", config_type::string, "__mongodb_heartbeats", "The topic of heartbeat records"},
    {"errors.deadletterqueue.topic.name", config_type::string, "",
     "With errors tolerated, the topic for events that don't fit the schema"},
    {"mongo.errors.deadletterqueue.topic.name", config_type::string, "", "Replaces errors.deadletterqueue.topic.name"},
};

constexpr refused_setting refused_source_settings[] = {
    {"topic.mapper", "com.mongodb.kafka.connect.source.topic.mapping.DefaultTopicMapper",
     "Java classes can't be loaded; use topic.namespace.map or RegexRouter"},
};

constexpr std::string_view default_key_schema =
    "{type: 'record', name: 'keySchema', fields: [{name: '_id', type: 'string'}]}";

std::string default_value_schema() {
  const auto optional = [](const char* name, const std::string& type = "'string'") {
    return std::string("{name: '") + name + "', type: [" + type + ", 'null']}, ";
  };
  const auto structure = [](const char* name, const std::string& fields) {
    return std::string("{type: 'record', name: '") + name + "', fields: [" + fields + "]}";
  };
  const std::string names = "{name: 'db', type: 'string'}, " + optional("coll");
  const std::string truncation =
      structure("truncatedArray", "{name: 'field', type: 'string'}, {name: 'newSize', type: 'int'}");
  std::string update = optional("updatedFields");
  update += optional("removedFields", "{type: 'array', items: 'string'}");
  update += optional("truncatedArrays", "{type: 'array', items: " + truncation + "}");
  update += optional("disambiguatedPaths");
  std::string fields = "{name: '_id', type: 'string'}, ";
  for (const char* name : {"operationType", "fullDocumentBeforeChange", "fullDocument"}) fields += optional(name);
  for (const char* name : {"ns", "to"}) fields += optional(name, structure(name, names));
  fields += optional("documentKey");
  fields += optional("updateDescription", structure("updateDescription", update));
  fields += optional("clusterTime");
  fields += optional("txnNumber", "'long'");
  fields += optional("lsid", structure("lsid", "{name: 'id', type: 'string'}, {name: 'uid', type: 'string'}"));
  return structure("ChangeStream", fields);
}

result<output_format> read_output_format(const settings& with, const std::string& part) {
  if (has_value(with, "output.format." + part, "bson")) return output_format{.form = output_format::kind::bson};
  if (!has_value(with, "output.format." + part, "schema")) return output_format();
  if (part == "value" && with.flag("output.schema.infer.value")) {
    return output_format{.form = output_format::kind::inferred_schema};
  }
  std::string text = text_of(with, "output.schema." + part);
  if (text.empty()) text = part == "key" ? std::string(default_key_schema) : default_value_schema();
  const auto parsed = parse_output_schema(text);
  if (!parsed) return bad_setting("output.schema." + part, parsed.error().message);
  return output_format{.form = output_format::kind::given_schema, .given = *parsed};
}

result<json_mode> read_json_mode(const settings& with) {
  const std::string package = "com.mongodb.kafka.connect.source.json.formatter.";
  const std::string name = text_of(with, "output.json.formatter");
  if (name == package + "DefaultJson") return json_mode::strict;
  if (name == package + "ExtendedJson") return json_mode::canonical;
  if (name == package + "SimplifiedJson") return json_mode::simplified;
  return bad_setting("output.json.formatter", "Use DefaultJson, ExtendedJson or SimplifiedJson of " + package);
}

std::string read_stream_options(const settings& with) {
  bson_builder out;
  const auto add_choice = [&](std::string_view field, std::string_view key) {
    for (const char* choice : {"updateLookup", "whenAvailable", "required"}) {
      if (!has_value(with, key, choice)) continue;
      out.add_text(field, choice);
      return true;
    }
    return false;
  };
  if (!add_choice("fullDocument", "change.stream.full.document") &&
      (with.flag("publish.full.document.only") || !has_value(with, "change.stream.full.document", "default"))) {
    out.add_text("fullDocument", "updateLookup");
  }
  add_choice("fullDocumentBeforeChange", "change.stream.full.document.before.change");
  if (with.flag("change.stream.show.expanded.events")) out.add_flag("showExpandedEvents", true);
  return out.finish();
}

result<std::uint64_t> read_start_time(const settings& with) {
  constexpr std::string_view key = "startup.mode.timestamp.start.at.operation.time";
  const std::string text = text_of(with, key);
  if (text.empty() || !has_value(with, "startup.mode", "timestamp")) return 0;
  if (const auto json = parse_json_value(text); json && json->type == bson_type::timestamp) {
    return std::max<std::uint64_t>(load_number<std::uint64_t>(json->bytes), 1);
  }
  const auto seconds = parse<std::int64_t>(text).value_or(parse_iso_time_ms(text).value_or(-1000) / 1000);
  if (!std::in_range<std::uint32_t>(seconds)) {
    return bad_setting(key, "Expected seconds since 1970, a time such as 2024-01-31T12:00:00Z, or a BSON timestamp");
  }
  return std::max<std::uint64_t>(static_cast<std::uint64_t>(seconds) << 32U, 1);
}

result<void> read_copy_options(const settings& with, source_options& into) {
  const auto key_of = [&](const std::string& older) {
    return text_of(with, "startup.mode." + older).empty() ? older : "startup.mode." + older;
  };
  into.first_position.is_copying = text_of(with, "startup.mode").empty()
                                       ? with.flag("copy.existing")
                                       : has_value(with, "startup.mode", "copy_existing");
  into.capture.allows_disk_use = !has_value(with, key_of("copy.existing.allow.disk.use"), "false");
  MOLDAU_TRY_ASSIGN(into.copy_pipeline, json_setting(with, key_of("copy.existing.pipeline"), bson_type::array));
  for (const bson_view& stage : bson_view::of(into.copy_pipeline)) {
    const bson_view filter = stage["$match"];
    // A text search must be the first stage.
    if (!filter || filter["$text"]) into.is_copy_resumable = false;
  }
  const std::string key = key_of("copy.existing.namespace.regex");
  if (text_of(with, key).empty()) return {};
  auto pattern = values::java_pattern::compile(".*?(?:" + text_of(with, key) + ").*");
  if (!pattern) return bad_setting(key, pattern.error().message);
  into.copied_names = *std::move(pattern);
  return {};
}

/// The Java connector's name, so that its stored offset is found.
result<std::string> default_partition_name(const settings& with, const collection_id& scope) {
  MOLDAU_TRY_ASSIGN(const uri_parts uri, uri_parts::parse("connection.uri", trim(with.text("connection.uri"))));
  std::multiset<std::string> hosts;
  for (const std::string& one : connect::detail::split(uri.hosts)) hosts.insert(values::percent_decode(one));
  return uri.scheme + cdc::join({hosts.begin(), hosts.end()}, ",") + "/" + scope.text();
}

}  // namespace

config_definition source_definition() {
  config_definition out;
  declare_connection(out);
  declare(out, source_settings);
  declare(out, refused_source_settings);
  return out;
}

result<source_options> source_options::from(const settings& with) {
  source_options out;
  capture_options& capture = out.capture;
  MOLDAU_TRY_ASSIGN(capture.connection, read_connection_options(with));
  capture.scope = {text_of(with, "database"), text_of(with, "collection")};
  if (capture.scope.database.empty() && !capture.scope.collection.empty()) {
    return bad_setting("database", "It must be set together with collection");
  }
  capture.stream_options = read_stream_options(with);
  MOLDAU_TRY_ASSIGN(capture.pipeline, json_setting(with, "pipeline", bson_type::array));
  MOLDAU_TRY_ASSIGN(capture.collation, json_setting(with, "collation", bson_type::document));
  const std::int64_t poll_records = std::max<std::int64_t>(with.integer("poll.max.batch.size"), 1);
  capture.poll_records_max = static_cast<std::size_t>(poll_records);
  capture.batch_size =
      static_cast<std::int32_t>(with.integer("batch.size") > 0 ? with.integer("batch.size") : poll_records);
  capture.await_ms = with.integer("poll.await.time.ms");
  capture.heartbeat_ms = std::min<std::int64_t>(with.integer("heartbeat.interval.ms"), INT32_MAX);

  MOLDAU_TRY_ASSIGN(out.first_position.start_time, read_start_time(with));
  MOLDAU_TRY(read_copy_options(with, out));
  out.partition_name = text_of(with, "offset.partition.name");
  if (out.partition_name.empty()) {
    MOLDAU_TRY_ASSIGN(out.partition_name, default_partition_name(with, capture.scope));
  }
  MOLDAU_TRY_ASSIGN(out.topics, topic_mapper::from(with));
  MOLDAU_TRY_ASSIGN(out.key, read_output_format(with, "key"));
  MOLDAU_TRY_ASSIGN(out.value, read_output_format(with, "value"));
  MOLDAU_TRY_ASSIGN(out.json, read_json_mode(with));
  out.has_documents_only = with.flag("publish.full.document.only");
  out.has_tombstones = out.has_documents_only && with.flag("publish.full.document.only.tombstone.on.delete");
  out.keys_by_document = with.flag("change.stream.document.key.as.key");
  out.tolerates_errors = mongodb::tolerates_errors(with);
  out.dead_letter_topic = text_of(with, "mongo.errors.deadletterqueue.topic.name", "errors.deadletterqueue.topic.name");
  out.heartbeat_topic = text_of(with, "heartbeat.topic.name");
  if (out.heartbeat_topic.empty()) return bad_setting("heartbeat.topic.name", "It must not be empty");
  return out;
}

}  // namespace moldau::connectors::mongodb
