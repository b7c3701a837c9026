#include <gtest/gtest.h>

#include "mongodb/debezium/debezium_source.hpp"
#include "mongodb/debezium/unwrap_document.hpp"
#include "mongodb/sink/sink.hpp"
#include "mongodb/source/source.hpp"

namespace moldau::connectors::mongodb {
namespace {

const std::string sink_package = "com.mongodb.kafka.connect.sink.";

/// The names of the settings that are refused.
template <typename Connector>
std::string refused_names(const connect::properties& given) {
  std::string out;
  for (const auto& one : connect::validate(Connector::definition(), given)) out += one.errors.empty() ? "" : one.name;
  for (const auto& one : Connector::check(settings(Connector::definition(), given))) out += one.name;
  return out;
}

result<record_writes> writes_of(connect::properties given, const value& key, const value& content) {
  given["database"] = "d";
  return plan_writes({.topic = "t", .key = key, .value = content},
                     topic_options::from(settings(sink_definition(), given), "t").value());
}

std::string first_entry(const result<record_writes>& writes) {
  return writes ? to_json(bson_view::of(writes->ops.at(0).entry)).value() : writes.error().message;
}

TEST(MongoSettings, CommonAndOlderFormsAreAccepted) {
  EXPECT_EQ(
      refused_names<mongo_source>({{"connection.uri", "mongodb://u:p@a:1,b:2/?TLS=true&w=majority&maxPoolSize=5&"},
                                   {"pipeline", R"([{"$match": {"a": 1}}, {$addFields : {"b.c": "d"}}])"},
                                   {"change.stream.full.document", ""},
                                   {"copy.existing", "true"},
                                   {"topic.namespace.map", R"({"*": "all"})"}}),
      "");
  const connect::properties older = {
      {"mongodb.hosts", "rs0/a:1,b:2"}, {"mongodb.name", "n"},          {"mongodb.user", "u"},
      {"mongodb.password", "p@"},       {"database.whitelist", "shop"}, {"database.history.kafka.topic", "h"}};
  EXPECT_EQ(refused_names<debezium_source>(older), "");
  EXPECT_EQ(debezium_options::from(settings(debezium_definition(), older)).value().capture.connection.uri,
            "mongodb://u:p%40@a:1,b:2/?replicaSet=rs0&authSource=admin");
  EXPECT_EQ(refused_names<mongo_sink>({{"topics", "a.b"}, {"topic.override.a.b.database", "d"}}), "");
}

TEST(MongoSettings, UnsupportedOnesAreRefusedByName) {
  const std::pair<std::string, std::string> of_sink[] = {
      {"csfle.enabled", "true"},
      {"delete.on.null.values", "true"},
      {"post.processor.chain", "com.example.MyProcessor"},
      {"field.renamer.regexp", "[{regexp: '.*', pattern: 'a', replace: 'b'}]"},
      {"change.data.capture.handler", sink_package + "cdc.qlik.rdbms.RdbmsHandler"},
      {"topic.override.t.connection.uri", "mongodb://other"},
      {"topic.override.t.max.batch.size", "-1"},
      {"value.projection.list", "secret"},
      {"topic.override.t.key.projection.list", "secret"},
      {"field.renamer.mapping", "[{oldName: 'value.a', newName: 'b'}]"},
      {"connection.uri", "mongodb://host/?tsl=true"},
      {"connection.uri", "mongodb://host/?tls=true&ww=majority"},
      {"connection.uri", "mongodb://host/?appName=a;tls=true"},
      {"connection.uri", "mongodb://user:pass/word@host"}};
  for (const auto& [name, text] : of_sink)
    EXPECT_EQ(refused_names<mongo_sink>({{"database", "d"}, {name, text}}), name);
  const std::pair<std::string, std::string> of_debezium[] = {{"signal.data.collection", "a.b"},
                                                             {"provide.transaction.metadata", "true"},
                                                             {"field.exclude.list", "password"},
                                                             {"post.processors", "reselect"}};
  for (const auto& [name, text] : of_debezium) {
    EXPECT_EQ(refused_names<debezium_source>(
                  {{"mongodb.connection.string", "mongodb://a"}, {"topic.prefix", "p"}, {name, text}}),
              name);
  }
  EXPECT_EQ(refused_names<mongo_source>({{"collection", "c"}}), "database");
  EXPECT_EQ(refused_names<mongo_source>({{"pipeline", "{$match: {}}"}}), "pipeline");
}

TEST(MongoSink, ARecordNeverMatchesOtherDocuments) {
  EXPECT_EQ(first_entry(writes_of({}, {}, "{_id: {$ne: 1}}")),
            R"({"q": {"_id": {"$eq": {"$ne": 1}}}, "u": {"_id": {"$ne": 1}}, "upsert": true})");
  EXPECT_FALSE(writes_of({{"document.id.strategy", sink_package + "processor.id.strategy.FullKeyStrategy"}}, {}, "{}"));
  const connect::properties business = {
      {"writemodel.strategy", sink_package + "writemodel.strategy.ReplaceOneBusinessKeyStrategy"}};
  EXPECT_FALSE(writes_of(business, {}, "{_id: {}, a: 1}"));
  EXPECT_FALSE(writes_of(business, {}, "{_id: {$where: 'true'}, a: 1}"));
  EXPECT_FALSE(writes_of(business, {}, "{$inc: {a: 1}, _id: {k: 1}}"));
}

TEST(MongoSink, ATombstoneDeletesByTheBusinessKey) {
  EXPECT_EQ(first_entry(
                writes_of({{"writemodel.strategy", sink_package + "writemodel.strategy.ReplaceOneBusinessKeyStrategy"},
                           {"document.id.strategy", sink_package + "processor.id.strategy.PartialKeyStrategy"},
                           {"key.projection.type", "BlockList"},
                           {"delete.on.null.values", "true"}},
                          "{a: {b: 1}}", {})),
            R"({"q": {"a.b": 1}, "limit": 1})");
}

TEST(MongoSink, AnEmptyUpdateWritesNothingAndARenameOverwritesNothing) {
  const auto empty =
      writes_of({{"change.data.capture.handler", sink_package + "cdc.mongodb.ChangeStreamHandler"}}, {},
                "{operationType: 'update', documentKey: {_id: 1}, updateDescription: {updatedFields: {}}}");
  EXPECT_TRUE(empty.value().ops.empty());
  EXPECT_FALSE(rename_fields(bson_view::of(parse_json_document("{a: 1, b: 2}").value()), "value", {{"value.a", "b"}}));
}

TEST(MongoSink, APatternRenamesTheFieldsOfMatchingPaths) {
  const connect::properties renaming = {
      {"post.processor.chain", sink_package + "processor.field.renaming.RenameByRegExp"},
      {"field.renamer.regexp", "[{regexp: 'value.a.*', pattern: '-', replace: '_'}]"}};
  EXPECT_EQ(first_entry(writes_of(renaming, "plain text", "{_id: 1, 'a-b-c': {'d-e': 1}, 'x-y': 2}")),
            R"({"q": {"_id": 1}, "u": {"_id": 1, "x-y": 2, "a_b_c": {"d_e": 1}}, "upsert": true})");
  EXPECT_FALSE(writes_of(renaming, {}, "{'a-b': 1, a_b: 2}"));
}

TEST(MongoSink, AnIncompleteBusinessKeyIsRefused) {
  const connect::properties business = {
      {"writemodel.strategy", sink_package + "writemodel.strategy.ReplaceOneBusinessKeyStrategy"},
      {"document.id.strategy", sink_package + "processor.id.strategy.PartialKeyStrategy"},
      {"key.projection.type", "AllowList"},
      {"key.projection.list", "tenant,user.name"},
      {"delete.on.null.values", "true"}};
  for (const value& content : {value("{s: 1}"), value()}) {
    EXPECT_TRUE(writes_of(business, "{tenant: 1, user: {name: 'ann'}}", content));
    for (const char* key : {"{tenant: 1}", "{tenant: 1, user: {age: 1}}", "{tenant: 1, user: {name: {first: 'a'}}}"}) {
      EXPECT_TRUE(first_entry(writes_of(business, key, content)).contains("lacks the field user.name")) << key;
    }
  }
}

TEST(MongoSink, ABlockListRemovesOnlyTheListedFields) {
  const std::string document = parse_json_document("{_id: 1, x: {ssn: 1, cc: 1, y: [{cc: 1, k: 2}]}}").value();
  const auto without = [&](const std::string& path) {
    return to_json(bson_view::of(drop_fields(bson_view::of(document), {&path, 1}))).value();
  };
  EXPECT_EQ(without("x.*.cc"), R"({"_id": 1, "x": {"ssn": 1, "cc": 1, "y": [{"k": 2}]}})");
  EXPECT_EQ(without("x.**.cc"), R"({"_id": 1, "x": {"ssn": 1, "y": [{"k": 2}]}})");
  EXPECT_EQ(without("**.cc"), without("x.**.cc"));
  EXPECT_EQ(without("*.ssn"), R"({"_id": 1, "x": {"cc": 1, "y": [{"cc": 1, "k": 2}]}})");
  EXPECT_EQ(without("x.**"), R"({"_id": 1, "x": {}})");
}

TEST(MongoSink, AnAllowListMustKeepTheIdAndKeepsItWhole) {
  const std::string projector = sink_package + "processor.AllowListValueProjector";
  const auto with = [&](const std::string& fields, const std::string& more = "") -> connect::properties {
    return {{"database", "d"}, {"post.processor.chain", projector + more}, {"value.projection.list", fields}};
  };
  EXPECT_EQ(refused_names<mongo_sink>(with("name")), "value.projection.list");
  EXPECT_EQ(refused_names<mongo_sink>(with("name", "," + sink_package + "processor.DocumentIdAdder")), "");
  EXPECT_TRUE(first_entry(writes_of(with("_id"), {}, "{_id: {k: 1}, a: 1}")).contains(R"("u": {"_id": {"k": 1}})"));
  connect::properties opposite = with("_id");
  opposite["value.projection.type"] = "BlockList";
  EXPECT_EQ(refused_names<mongo_sink>(opposite), "value.projection.type");
  EXPECT_EQ(refused_names<mongo_sink>({{"database", "d"},
                                       {"topics", "a,b"},
                                       {"value.projection.list", "_id"},
                                       {"topic.override.b.post.processor.chain", projector}}),
            "");
}

TEST(MongoSink, AnIdThatTombstonesWillMissIsReported) {
  const connect::properties deleting = {
      {"document.id.strategy", sink_package + "processor.id.strategy.ProvidedInKeyStrategy"},
      {"delete.on.null.values", "true"}};
  EXPECT_TRUE(writes_of(deleting, "{_id: 1}", "{_id: 'own'}").value().has_undeletable_id);
  EXPECT_FALSE(writes_of(deleting, "{_id: 1}", "{_id: NumberLong(1)}").value().has_undeletable_id);
}

TEST(MongoSink, DebeziumsPlaceholderKeepsTheStoredValue) {
  const auto entry_of = [](const std::string& operation) {
    return first_entry(writes_of(
        {{"change.data.capture.handler", sink_package + "cdc.debezium.rdbms.postgres.PostgresHandler"}}, "{id: 1}",
        "{op: '" + operation +
            "', after: {id: 1, n: 2, a: '__debezium_unavailable_value', b: ['__debezium_unavailable_value']}}"));
  };
  EXPECT_EQ(entry_of("u"), R"({"q": {"_id": {"$eq": {"id": 1}}}, "u": {"$set": {"n": 2}}, "upsert": true})");
  EXPECT_TRUE(entry_of("c").contains("placeholder"));
}

TEST(MongoSink, APlaceholderInARowKeepsTheStoredValueOrIsRefused) {
  const std::string row = "{n: 2, a: '__debezium_unavailable_value', b: ['__debezium_unavailable_value']}";
  const connect::properties by_key = {{"document.id.strategy", sink_package + "processor.id.strategy.FullKeyStrategy"}};
  connect::properties writing = by_key;
  writing["unavailable.value.placeholder"] = "";
  EXPECT_EQ(first_entry(writes_of(by_key, "{id: 1}", row)),
            R"({"q": {"_id": {"$eq": {"id": 1}}}, "u": {"$set": {"n": 2}}, "upsert": true})");
  EXPECT_FALSE(first_entry(writes_of(by_key, "{id: 1}", "{n: 2}")).contains("$set"));
  EXPECT_TRUE(first_entry(writes_of({}, "{id: 1}", row)).contains("REPLICA IDENTITY FULL"));
  EXPECT_TRUE(first_entry(writes_of(writing, "{id: 1}", row)).contains(R"("a": "__debezium_unavailable_value")"));
}

TEST(MongoSink, AnEventMayHaveItsDocumentsAsText) {
  const auto entry_of = [](const std::string& more) {
    return first_entry(writes_of({{"change.data.capture.handler", sink_package + "cdc.mongodb.ChangeStreamHandler"}},
                                 {},
                                 "{operationType: 'update', documentKey: '{_id: 1}', fullDocument: null, "
                                 R"(updateDescription: {updatedFields: '{"a.b": 2}', )" +
                                     more + "}}"));
  };
  EXPECT_EQ(entry_of(""), R"({"q": {"_id": 1}, "u": {"$set": {"a.b": 2}}, "upsert": false})");
  EXPECT_TRUE(entry_of(R"(disambiguatedPaths: '{"a.b": ["a.b"]}')").contains("a dot in its name"));
}

TEST(MongoSink, TimesAreConvertedOrTheMistakeIsNamed) {
  const connect::properties series = {{"timeseries.timefield", "t"}, {"timeseries.timefield.auto.convert", "true"}};
  EXPECT_TRUE(first_entry(writes_of(series, {}, "{t: '1626067235000'}")).contains("2021-07-12T05:20:35Z"));
  EXPECT_EQ(writes_of(series, {}, "{t: 1626067235000}").value().unlikely_time, "");
  EXPECT_TRUE(writes_of(series, {}, "{t: 1626067235}").value().unlikely_time.ends_with("a time in 1970"));
  EXPECT_TRUE(first_entry(writes_of(series, {}, "{t: 'soon'}")).ends_with(R"(the field t is "soon")"));
  EXPECT_TRUE(
      first_entry(writes_of({{"writemodel.strategy", sink_package + "writemodel.strategy.UpdateOneTimestampsStrategy"}},
                            {}, "{_insertedTS: 5}"))
          .contains(R"(}}, "$setOnInsert": {"_insertedTS": 5})"));
  EXPECT_TRUE(
      first_entry(writes_of({}, {}, value::map({{"_id", value::map({{"$oid", "1"}})}}))).contains("StringConverter"));
}

TEST(MongoDebezium, UnwrappingShowsARemovedFieldAndRefusesAShortenedArray) {
  const schema names = schema::array(schema::string()).optional();
  const schema description = schema::structure("d").field("removedFields", names).field("truncatedArrays", names);
  const schema text = schema::string().optional();
  const schema envelope = schema::structure("t.Envelope")
                              .field("before", text)
                              .field("after", text)
                              .field("updateDescription", description)
                              .field("source", text)
                              .field("op", text);
  const schema key = schema::structure("t.Key").field("id", schema::string());
  unwrap_document transform;
  ASSERT_TRUE(transform.configure(settings(unwrap_document::definition(), {})));
  const auto unwrap = [&](const value& removed, const value& truncated) {
    record in{.topic = "t"};
    in.key_schema = key;
    in.key = value::structure(key, {value("1")});
    in.value_schema = envelope;
    in.value = value::structure(
        envelope, {value(), value(), value::structure(description, {removed, truncated}), value(), value("u")});
    return transform.apply(std::move(in));
  };
  const value one = value::array({value("a")});
  EXPECT_EQ(unwrap(one, {}).value().value().value.type().field_name(0), "a");
  const auto shortened = unwrap({}, one);
  EXPECT_TRUE(!shortened && shortened.error().message.contains("shortens an array"));
}

TEST(MongoDebezium, AnExcludedFieldIsRemovedFromUpdatesOfAnyDepth) {
  const field_rule rule{.collections = {}, .path = "a.secret", .new_name = ""};
  const std::string update =
      parse_json_document("{'a.0.secret': 1, 'a.secret.x': 1, 'a.1': {secret: 1, b: 2}, a: [[{secret: 1}]], secret: 1}")
          .value();
  EXPECT_EQ(to_json(bson_view::of(rule.apply(bson_view::of(update), true).value())).value(),
            R"({"a.1": {"b": 2}, "a": [[{}]], "secret": 1})");
}

}  // namespace
}  // namespace moldau::connectors::mongodb
