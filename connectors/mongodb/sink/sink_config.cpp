#include "mongodb/sink/sink_config.hpp"

#include <map>

#include "common/keyed_rows.hpp"
#include "common/sql/url_parameters.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr std::string_view override_prefix = "topic.override.";
constexpr std::string_view projection_types = "none allowlist blocklist whitelist blacklist";

constexpr setting topic_settings[] = {
    {"database", config_type::string, "", "The database to write to. Required"},
    {"collection", config_type::string, "", "The collection to write to. Default: the topic's name"},
    {"namespace.mapper", config_type::class_name, "",
     "FieldPathNamespaceMapper takes those two names from each record"},
    {"namespace.mapper.key.database.field", config_type::string, "", "The key's field that names the database"},
    {"namespace.mapper.key.collection.field", config_type::string, "", "The key's field that names the collection"},
    {"namespace.mapper.value.database.field", config_type::string, "", "The value's field that names the database"},
    {"namespace.mapper.value.collection.field", config_type::string, "", "The value's field that names the collection"},
    {"namespace.mapper.error.if.invalid", config_type::boolean, "false",
     "A record without such a field is an error, instead of going to database and collection"},
    {"document.id.strategy", config_type::class_name, "",
     "The source of a document's _id. Default: the key of a table's or a view's row, and otherwise BsonOidStrategy"},
    {"document.id.strategy.overwrite.existing", config_type::boolean, "false",
     "Also replaces an _id that the value has"},
    {"document.id.strategy.uuid.format", config_type::string, "string", "The form of UuidStrategy's ids",
     "string binary"},
    {"document.id.strategy.partial.key.projection.type", config_type::string, "",
     "Whether PartialKeyStrategy keeps or drops the listed fields", projection_types},
    {"document.id.strategy.partial.key.projection.list", config_type::string, "", "The fields for PartialKeyStrategy"},
    {"document.id.strategy.partial.value.projection.type", config_type::string, "",
     "Whether PartialValueStrategy keeps or drops the listed fields", projection_types},
    {"document.id.strategy.partial.value.projection.list", config_type::string, "",
     "The fields for PartialValueStrategy"},
    {"post.processor.chain", config_type::list, "",
     "The classes that change each document, in their order. DocumentIdAdder comes first unless it is listed"},
    {"key.projection.type", config_type::string, "none", "The default of PartialKeyStrategy's projection type",
     projection_types},
    {"key.projection.list", config_type::string, "", "The fields for the key's projectors, such as a.b, a.* or a.**"},
    {"value.projection.type", config_type::string, "none", "The default of PartialValueStrategy's projection type",
     projection_types},
    {"value.projection.list", config_type::string, "",
     "The fields for the value's projectors, such as a.b, a.* or a.**"},
    {"field.renamer.mapping", config_type::string, "",
     "For RenameByMapping, a JSON array of objects with oldName, such as value.a.b or key.a, and newName"},
    {"field.renamer.regexp", config_type::string, "",
     "For RenameByRegExp, a JSON array of objects with regexp (for paths such as value.a.b), pattern and replace"},
    {"writemodel.strategy", config_type::class_name, "",
     "How a document is written. Default: ReplaceOneDefaultStrategy, and inserts for a time series"},
    {"delete.on.null.values", config_type::boolean, "false",
     "A tombstone deletes its document. Otherwise it is an error"},
    {"delete.writemodel.strategy", config_type::class_name, "",
     "How a tombstone finds its document. Default: DeleteOneDefaultStrategy"},
    {"change.data.capture.handler", config_type::class_name, "",
     "Applies change events, without ids, post-processors and write models"},
    {"change.data.capture.handler.remove.null.values", config_type::boolean, "false",
     "Leaves null fields out of those documents"},
    {"timeseries.timefield", config_type::string, "",
     "Writes to a time series with this time field, and creates it if it is missing"},
    {"timeseries.metafield", config_type::string, "", "The metadata field of a new time series"},
    {"timeseries.granularity", config_type::string, "", "The granularity of a new time series",
     "seconds minutes hours"},
    {"timeseries.expire.after.seconds", config_type::int64, "0", "The retention of a new time series; 0 keeps all"},
    {"timeseries.timefield.auto.convert", config_type::boolean, "false",
     "Turns milliseconds or ISO 8601 text in the time field into a date"},
    {"timeseries.timefield.auto.convert.date.format", config_type::string, "",
     "Must be a form of ISO 8601, all of which are read. For others use the transform TimestampConverter"},
    {"unavailable.value.placeholder", config_type::string, "__debezium_unavailable_value",
     "A row's field with this text keeps its stored value. Change data capture sends it for an unchanged large value"},
    {"bulk.write.ordered", config_type::boolean, "true", "The server applies a batch in its order"},
    {"max.batch.size", config_type::int32, "0", "The most writes of one batch; 0 leaves only the server's limits"},
    {"rate.limiting.every.n", config_type::int32, "0", "Pauses after this many batches; 0 never pauses"},
    {"rate.limiting.timeout", config_type::int32, "0", "The length of that pause, in milliseconds"},
    {"topic.override.*", config_type::string, "",
     "topic.override.TOPIC.SETTING replaces a setting for one topic, except the connection's"},
};

constexpr refused_setting refused_sink_settings[] = {
    {"csfle.enabled", "false", "Client-side field level encryption isn't available"},
    {"field.value.transformer", "", "Java classes can't be loaded"},
};

/// The index of a class among `names`, which are separated by blanks and belong to `package`. Empty text gives 0.
result<std::size_t> find_class(std::string_view key, std::string_view given, std::string_view package,
                               std::string_view names) {
  if (given.empty()) return 0;
  const std::string prefix = "com.mongodb.kafka.connect.sink." + std::string(package) + ".";
  const std::vector<std::string_view> known = sql::split_words(names);
  for (std::size_t i = 0; i < known.size(); ++i) {
    if (given == prefix + std::string(known[i])) return i;
  }
  return bad_setting(
      key, std::string(given) + " isn't supported. The classes in " + prefix + "* are: " + std::string(names));
}

result<write_model> read_write_model(const settings& with, std::string_view key) {
  MOLDAU_TRY_ASSIGN(const std::size_t index,
                    find_class(key, text_of(with, key), "writemodel.strategy",
                               "DefaultWriteModelStrategy InsertOneDefaultStrategy ReplaceOneDefaultStrategy "
                               "UpdateOneDefaultStrategy UpdateOneTimestampsStrategy DeleteOneDefaultStrategy "
                               "ReplaceOneBusinessKeyStrategy UpdateOneBusinessKeyTimestampStrategy "
                               "DeleteOneBusinessKeyStrategy DeleteOneTombstoneBusinessKeyStrategy"));
  return static_cast<write_model>(index);
}

result<void> read_id_options(const settings& with, topic_options& into) {
  constexpr std::string_view key = "document.id.strategy";
  MOLDAU_TRY_ASSIGN(const std::size_t index,
                    find_class(key, text_of(with, key), "processor.id.strategy",
                               "BsonOidStrategy UuidStrategy KafkaMetaDataStrategy FullKeyStrategy PartialKeyStrategy "
                               "PartialValueStrategy ProvidedInKeyStrategy ProvidedInValueStrategy "
                               "UuidProvidedInKeyStrategy UuidProvidedInValueStrategy"));
  into.id = static_cast<id_strategy>(index);
  into.overwrites_id = with.flag("document.id.strategy.overwrite.existing");
  into.has_binary_uuids = has_value(with, "document.id.strategy.uuid.format", "binary");
  if (into.id != id_strategy::partial_key && into.id != id_strategy::partial_value) return {};
  const std::string general = into.id == id_strategy::partial_key ? "key.projection." : "value.projection.";
  const std::string own = "document.id.strategy.partial." + general;
  const std::string type = text_of(with, own + "type", general + "type");
  if (type.empty() || equals_without_case(type, "none"))
    return bad_setting(own + "type", "Set it to AllowList or BlockList");
  into.id_projection.keeps_listed = equals_without_case(type, "allowlist") || equals_without_case(type, "whitelist");
  into.id_projection.paths = connect::detail::split(text_of(with, own + "list", general + "list"));
  return {};
}

result<void> read_regex_renames(const settings& with, topic_options& into) {
  constexpr std::string_view key = "field.renamer.regexp";
  MOLDAU_TRY_ASSIGN(const std::string rules, json_setting(with, key, bson_type::array));
  for (const bson_view& one : bson_view::of(rules)) {
    if (!one["regexp"].is_string() || !one["pattern"].is_string() || !one["replace"].is_string()) {
      return bad_setting(key, "Each entry needs regexp, pattern and replace");
    }
    const auto paths = values::java_pattern::compile(one["regexp"].text());
    const auto pattern = values::java_pattern::compile(one["pattern"].text());
    if (!paths || !pattern) return bad_setting(key, (paths ? pattern : paths).error().message);
    into.regex_renames.push_back({*paths, *pattern, std::string(one["replace"].text())});
  }
  return {};
}

result<void> read_post_processors(const settings& with, topic_options& into) {
  constexpr std::string_view key = "post.processor.chain";
  for (const std::string& name : with.list(key)) {
    MOLDAU_TRY_ASSIGN(const std::size_t index,
                      find_class(key, name, "processor",
                                 "DocumentIdAdder KafkaMetaAdder NullFieldValueRemover field.renaming.RenameByMapping "
                                 "field.renaming.RenameByRegExp "
                                 "AllowListKeyProjector BlockListKeyProjector AllowListValueProjector "
                                 "BlockListValueProjector WhitelistKeyProjector BlacklistKeyProjector "
                                 "WhitelistValueProjector BlacklistValueProjector"));
    // The last four are older names of the four before them.
    into.chain.push_back(static_cast<post_processor>(index < 9 ? index : index - 4));
  }
  if (std::ranges::count(into.chain, post_processor::add_id) == 0)
    into.chain.insert(into.chain.begin(), post_processor::add_id);
  into.key_fields = with.list("key.projection.list");
  into.value_fields = with.list("value.projection.list");
  MOLDAU_TRY_ASSIGN(const std::string mapping, json_setting(with, "field.renamer.mapping", bson_type::array));
  for (const bson_view& one : bson_view::of(mapping)) {
    if (one["oldName"].text().empty() || one["newName"].text().empty()) {
      return bad_setting("field.renamer.mapping", "Each entry needs oldName and newName");
    }
    if (!one["oldName"].text().starts_with("key.") && !one["oldName"].text().starts_with("value.")) {
      return bad_setting("field.renamer.mapping", "Each oldName must begin with key. or value.");
    }
    into.renames[std::string(one["oldName"].text())] = one["newName"].text();
  }
  return read_regex_renames(with, into);
}

result<void> read_write_models(const settings& with, topic_options& into) {
  MOLDAU_TRY_ASSIGN(into.model, read_write_model(with, "writemodel.strategy"));
  if (into.model == write_model::by_default)
    into.model = into.time_series.empty() ? write_model::replace : write_model::insert;
  if (into.model == write_model::remove_by_tombstone_key && into.id != id_strategy::partial_key) {
    return bad_setting("writemodel.strategy", "This class needs PartialKeyStrategy");
  }
  constexpr std::string_view handler_key = "change.data.capture.handler";
  if (const std::string name = text_of(with, handler_key); !name.empty()) {
    MOLDAU_TRY_ASSIGN(const std::size_t index,
                      find_class(handler_key, name, "cdc",
                                 "mongodb.ChangeStreamHandler debezium.mongodb.ChangeStreamHandler "
                                 "debezium.mongodb.MongoDbHandler debezium.rdbms.RdbmsHandler "
                                 "debezium.rdbms.postgres.PostgresHandler debezium.rdbms.mysql.MysqlHandler"));
    into.handler = index == 0  ? change_handler::change_stream
                   : index < 3 ? change_handler::debezium_mongodb
                               : change_handler::debezium_table;
    into.handler_removes_nulls = with.flag("change.data.capture.handler.remove.null.values");
    return {};
  }
  if (!with.flag("delete.on.null.values")) return {};
  MOLDAU_TRY_ASSIGN(const write_model model, read_write_model(with, "delete.writemodel.strategy"));
  into.tombstone_model = model == write_model::by_default ? write_model::remove : model;
  if (into.tombstone_model != write_model::remove &&
      (model != write_model::remove_by_tombstone_key || into.id != id_strategy::partial_key)) {
    return bad_setting(
        "delete.writemodel.strategy",
        "Use DeleteOneDefaultStrategy, or DeleteOneTombstoneBusinessKeyStrategy with PartialKeyStrategy");
  }
  if (into.id != id_strategy::full_key && into.id != id_strategy::partial_key && into.id != id_strategy::id_in_key &&
      into.id != id_strategy::uuid_in_key) {
    return bad_setting("delete.on.null.values", "It needs a document.id.strategy that takes the id from the key");
  }
  // A tombstone must find the document as it was written: by the key's fields, not by _id.
  if (into.id == id_strategy::partial_key &&
      (into.model == write_model::replace_by_business_key || into.model == write_model::update_by_business_key)) {
    into.tombstone_model = write_model::remove_by_tombstone_key;
  }
  return {};
}

/// Refuses a chain that would leave every document without the _id that its write model needs.
result<void> check_id_is_kept(const topic_options& options) {
  if (options.handler != change_handler::none || options.model == write_model::insert ||
      options.model == write_model::remove || options.model == write_model::remove_by_tombstone_key) {
    return {};
  }
  const std::string probe = bson_builder().open("_id", bson_type::document).finish();
  for (auto step = options.chain.rbegin(); *step != post_processor::add_id; ++step) {
    const auto gives_id = [](const auto& rename) { return rename.second == "_id"; };
    if (*step == post_processor::rename && std::ranges::any_of(options.renames, gives_id)) break;
    if (*step == post_processor::rename_by_regex) break;
    const bool allows = *step == post_processor::allow_in_value;
    if (!allows && *step != post_processor::block_in_value) continue;
    if (bson_view::of((allows ? keep_fields : drop_fields)(bson_view::of(probe), options.value_fields))["_id"])
      continue;
    return bad_setting("value.projection.list",
                       std::string(allows ? "Add _id to it" : "It must not cover _id") +
                           ", or list DocumentIdAdder after the projector in post.processor.chain");
  }
  return {};
}

/// The settings of projectors and renamers that have a value, but that nothing reads for this topic.
std::vector<std::string> find_unused_settings(const settings& with, const topic_options& options) {
  const bool has_chain = options.handler == change_handler::none;
  const auto runs = [&](post_processor step) { return has_chain && std::ranges::count(options.chain, step) > 0; };
  std::vector<std::string> out;
  if (!options.renames.empty() && !runs(post_processor::rename)) out.emplace_back("field.renamer.mapping");
  if (!options.regex_renames.empty() && !runs(post_processor::rename_by_regex))
    out.emplace_back("field.renamer.regexp");
  for (const bool is_key : {true, false}) {
    const std::string prefix = is_key ? "key.projection." : "value.projection.";
    const auto is_read_for_id = [&](const char* name) {
      return has_chain && options.id == (is_key ? id_strategy::partial_key : id_strategy::partial_value) &&
             text_of(with, "document.id.strategy.partial." + prefix + name).empty();
    };
    const bool allows = runs(is_key ? post_processor::allow_in_key : post_processor::allow_in_value);
    const bool blocks = runs(is_key ? post_processor::block_in_key : post_processor::block_in_value);
    if (text_of(with, prefix + "list").empty()) continue;
    if (!allows && !blocks && !is_read_for_id("list")) out.push_back(prefix + "list");
    const auto has_type = [&](const char* type) { return has_value(with, prefix + "type", type); };
    const bool is_opposite = allows != blocks && (allows ? has_type("blocklist") || has_type("blacklist")
                                                         : has_type("allowlist") || has_type("whitelist"));
    if (is_opposite && !is_read_for_id("type")) out.push_back(prefix + "type");
  }
  return out;
}

result<void> read_target(const settings& with, const std::string& topic, topic_options& into) {
  into.target = {text_of(with, "database"), text_of(with, "collection")};
  if (into.target.collection.empty()) into.target.collection = topic;
  if (into.target.database.empty()) return bad_setting("database", "It is required");
  MOLDAU_TRY_ASSIGN(const std::size_t mapper,
                    find_class("namespace.mapper", text_of(with, "namespace.mapper"), "namespace.mapping",
                               "DefaultNamespaceMapper FieldPathNamespaceMapper"));
  if (mapper == 0) return {};
  for (const std::string part : {"database", "collection"}) {
    const std::string in_key = "namespace.mapper.key." + part + ".field";
    const std::string in_value = "namespace.mapper.value." + part + ".field";
    const bool is_in_key = !text_of(with, in_key).empty();
    if (is_in_key && !text_of(with, in_value).empty())
      return bad_setting(in_key, "It can't be set together with " + in_value);
    (part == "database" ? into.database_field : into.collection_field) =
        name_source{std::string(text_of(with, in_key, in_value)), is_in_key};
  }
  if ((into.database_field.path + into.collection_field.path).empty()) {
    return bad_setting("namespace.mapper", "FieldPathNamespaceMapper needs the field of a database or a collection");
  }
  into.requires_name_fields = with.flag("namespace.mapper.error.if.invalid");
  return {};
}

result<void> read_time_series(const settings& with, topic_options& into) {
  const std::string time_field = text_of(with, "timeseries.timefield");
  if (time_field.empty()) return {};
  constexpr std::string_view format_key = "timeseries.timefield.auto.convert.date.format";
  if (const std::string format = text_of(with, format_key); !format.empty()) {
    if (!format.starts_with("yyyy-MM-dd") || format.find_first_not_of("THmsSZXxVz[]':. ", 10) != std::string::npos) {
      return bad_setting(format_key, "Only forms of ISO 8601 are read; use the transform TimestampConverter");
    }
  }
  if (with.flag("timeseries.timefield.auto.convert")) into.converted_time_field = time_field;
  bson_builder options;
  if (const std::int64_t seconds = with.integer("timeseries.expire.after.seconds"); seconds > 0) {
    options.add_int64("expireAfterSeconds", seconds);
  }
  options.open("timeseries").add_text("timeField", time_field);
  if (const std::string field = text_of(with, "timeseries.metafield"); !field.empty())
    options.add_text("metaField", field);
  for (const char* unit : {"seconds", "minutes", "hours"}) {
    if (has_value(with, "timeseries.granularity", unit)) options.add_text("granularity", unit);
  }
  into.time_series = options.finish();
  return {};
}

/// The topic of an override. Topics and settings both have dots, so the longest known setting at the end decides.
result<std::string> overridden_topic(const config_definition& known, const std::string& key, std::string_view text) {
  for (std::size_t dot = key.find('.', override_prefix.size()); dot != std::string::npos;
       dot = key.find('.', dot + 1)) {
    const std::string_view name = std::string_view(key).substr(dot + 1);
    const auto found = std::ranges::find(known, name, &connect::config_key::name);
    if (name.starts_with("connection.") || name.starts_with("server.api.")) break;
    if (found == known.end() && !name.starts_with("errors.") && name != "mongo.errors.log.enable") continue;
    const std::string mistake = found == known.end() ? "" : connect::detail::mistake_in(*found, text);
    if (!mistake.empty()) return bad_setting(key, mistake);
    return key.substr(override_prefix.size(), dot - override_prefix.size());
  }
  return bad_setting(key, "It doesn't end with a setting that a topic can override");
}

}  // namespace

config_definition sink_definition() {
  config_definition out;
  declare_connection(out);
  declare(out, topic_settings);
  declare(out, refused_sink_settings);
  return out;
}

result<topic_options> topic_options::from(const settings& all, const std::string& topic) {
  connect::properties merged = all.all();
  const std::string prefix = std::string(override_prefix) + topic + ".";
  for (const auto& [key, text] : all.all()) {
    if (key.starts_with(prefix)) merged[key.substr(prefix.size())] = text;
  }
  const settings with({}, std::move(merged));
  topic_options out;
  MOLDAU_TRY(read_target(with, topic, out));
  MOLDAU_TRY(read_time_series(with, out));
  MOLDAU_TRY(read_id_options(with, out));
  MOLDAU_TRY(read_post_processors(with, out));
  MOLDAU_TRY(read_write_models(with, out));
  MOLDAU_TRY(check_id_is_kept(out));
  out.unused_settings = find_unused_settings(with, out);
  out.applies_changes = connectors::applies_changes(with) && text_of(with, "document.id.strategy").empty() &&
                        text_of(with, "writemodel.strategy").empty() && out.time_series.empty();
  out.placeholder = values::value_placeholder(with.text("unavailable.value.placeholder"));
  out.is_ordered = with.flag("bulk.write.ordered");
  out.batch_size_max = static_cast<std::size_t>(with.integer("max.batch.size"));
  out.pause_ms = with.integer("rate.limiting.timeout");
  out.pause_every = with.integer("rate.limiting.every.n");
  out.tolerates_errors = mongodb::tolerates_errors(with);
  return out;
}

result<void> check_sink(const settings& with) {
  MOLDAU_TRY(read_connection_options(with));
  const config_definition known = sink_definition();
  std::vector<std::string> topics = with.list("topics");
  for (const auto& [key, text] : with.all()) {
    if (!key.starts_with(override_prefix)) continue;
    MOLDAU_TRY_ASSIGN(std::string topic, overridden_topic(known, key, text));
    topics.push_back(std::move(topic));
  }
  // Any other topic gets the settings without overrides.
  if (topics.empty() || (with.list("topics").empty() && with.has("database"))) topics.emplace_back("*");
  // A general setting may serve only some of the topics.
  std::map<std::string, std::size_t> unused_counts;
  for (const std::string& topic : topics) {
    MOLDAU_TRY_ASSIGN(const topic_options options, topic_options::from(with, topic));
    for (const std::string& name : options.unused_settings) {
      const std::string own = std::string(override_prefix) + topic + "." + name;
      if (!with.has(own) && ++unused_counts[name] < topics.size()) continue;
      return bad_setting(with.has(own) ? own : name,
                         "It has no effect unless post.processor.chain has the matching projector or renamer, and "
                         "change.data.capture.handler isn't set");
    }
  }
  return {};
}

}  // namespace moldau::connectors::mongodb
