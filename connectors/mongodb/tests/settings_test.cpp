#include <gtest/gtest.h>

#include "mongodb/debezium/debezium_source.hpp"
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
  EXPECT_EQ(refused_names<mongo_source>({{"connection.uri", "mongodb://u:p@a:1,b:2"},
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
      {"post.processor.chain", sink_package + "processor.field.renaming.RenameByRegExp"},
      {"change.data.capture.handler", sink_package + "cdc.qlik.rdbms.RdbmsHandler"},
      {"topic.override.t.connection.uri", "mongodb://other"},
      {"topic.override.t.max.batch.size", "-1"},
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
