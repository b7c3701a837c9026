#include "connect/tasks/sink_rows.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "data/json.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

class SinkRows : public ::testing::Test {
 protected:
  static constexpr std::string_view http = "moldau.connect.http.HttpSinkConnector";
  static constexpr std::string_view sql = "io.confluent.connect.jdbc.JdbcSinkConnector";
  static constexpr std::string_view search = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector";
  static constexpr std::string_view avro{"\0\0\0\0\1", 5};

  void start(std::string_view sink, std::optional<bool> wanted, properties given = {}) {
    advice_.clear();
    rows_ =
        sink_rows(sink, settings({}, std::move(given)), wanted, [this](const std::string& text) { advice_ += text; });
  }
  static value event(const char* operation) {
    const schema row = schema::structure().field("day", schema::int32().named("io.debezium.time.Date"));
    const schema type = schema::structure()
                            .field("op", schema::string())
                            .field("source", schema::map(schema::string(), schema::string()))
                            .field("after", row);
    return value::structure(type, {operation, value::map({{"connector", "postgresql"}}), value::structure(row, {1})});
  }
  /// The key and the value as the sink gets them, or the error's message.
  std::string pass(const value& given, std::string_view bytes = "{") {
    typed_value key{key_.type(), key_};
    typed_value content{given.type(), given};
    const record_view raw{.value = as_bytes(bytes)};
    const auto is_kept = rows_.open("t", raw, key, content);
    if (!is_kept) return is_kept.error().message;
    if (!*is_kept) return "dropped";
    rows_.finish("t", raw, key, content);
    return data::to_json(key.value) + " " + data::to_json(content.value);
  }

  sink_rows rows_;
  std::string advice_;
  value key_ = value::structure(schema::structure().field("id", schema::int32()), {7});
  std::string whole_ = R"({"id":7} )" + data::to_json(event("c"));
};

TEST_F(SinkRows, JsonStaysAsItIsAndGetsAdviceUnlessTheUserHasChosen) {
  start(http, std::nullopt);
  EXPECT_EQ(pass(event("c")), whole_);
  EXPECT_EQ(pass(value()), R"({"id":7} null)");
  EXPECT_THAT(advice_, ::testing::HasSubstr("value.converter.rows=true"));
  start(http, false);
  EXPECT_EQ(pass(event("c"), avro), whole_);
  EXPECT_EQ(advice_, "");
}

TEST_F(SinkRows, ATransformOfValuesOrASinkThatAppliesEventsGetsThemWhole) {
  start(sql, std::nullopt, {{"transforms", "a"}, {"transforms.a.type", "ExtractField$Value"}});
  EXPECT_EQ(pass(event("c"), avro), whole_);
  start(sql, true, {{"transforms", "a"}, {"transforms.a.type", "io.debezium.transforms.ExtractNewRecordState"}});
  EXPECT_EQ(pass(event("c")), whole_);
  start("com.mongodb.kafka.connect.MongoSinkConnector", true, {{"change.data.capture.handler", "RdbmsHandler"}});
  EXPECT_EQ(pass(event("c")), whole_);
}

TEST_F(SinkRows, ADeletionArrivesOnceOrIsRefused) {
  start(http, true);
  EXPECT_EQ(pass(event("d")), R"({"id":7} {"id":7,"__deleted":true})");
  EXPECT_EQ(pass(value()), "dropped");
  // Compaction leaves only the tombstone.
  EXPECT_EQ(pass(event("c")), R"({"id":7} {"day":"1970-01-02"})");
  EXPECT_EQ(pass(value()), R"({"id":7} {"id":7,"__deleted":true})");
  EXPECT_THAT(pass(event("t")), ::testing::HasSubstr("truncated"));
  start(http, true, {{"behavior.on.null.values", "delete"}});
  EXPECT_EQ(pass(event("d")), R"({"id":7} null)");
  start(search, std::nullopt);
  EXPECT_EQ(pass(event("d")), "7 null");
  start("com.clickhouse.kafka.connect.ClickHouseSinkConnector", std::nullopt);
  EXPECT_THAT(pass(event("d"), avro), ::testing::HasSubstr("only adds rows"));
}

TEST_F(SinkRows, ADocumentsIdIsItsKeyAndKeepsItsTypeInMongoDb) {
  const value change(R"({"_id":{},"ns":{},"operationType":"insert","documentKey":{"_id":{"$oid":"a"}},)"
                     R"("fullDocument":{"_id":{"$oid":"a"}}})");
  start(search, std::nullopt);
  EXPECT_EQ(pass(change), R"("a" {"mongodb_id":"a"})");
  start("com.mongodb.kafka.connect.MongoSinkConnector", true);
  EXPECT_EQ(pass(change), R"("{\"_id\":{\"$oid\":\"a\"}}" "{\"_id\":{\"$oid\":\"a\"}}")");
  start(sql, true);
  key_ = value::map({{"id", R"({"$oid":"a"})"}});
  EXPECT_EQ(pass(data::parse_json(R"({"op":"d","after":null,"source":{"connector":"mongodb"}})").value()),
            R"({"_id":"a"} null)");
}

TEST(ValueStyler, KeepsMicrosecondsAndDecimalsWithoutAScale) {
  const schema time = schema::int64().named("io.debezium.time.MicroTimestamp");
  const schema number = schema::structure("io.debezium.data.VariableScaleDecimal")
                            .field("scale", schema::int32())
                            .field("value", schema::bytes());
  const schema row = schema::structure().field("at", schema::array(time.optional())).field("sum", number);
  const value sum = value::structure(number, {2, value::bytes(parse_decimal("1.50")->bytes())});
  for (const auto& [style, expected] :
       {std::pair(value_style::json, R"({"at":["1970-01-01T00:00:00.000001",null],"sum":1.50})"),
        std::pair(value_style::bson, R"({"at":["1970-01-01T00:00:00.000001",null],"sum":1.50})"),
        std::pair(value_style::parquet, R"({"at":[1,null],"sum":"1.50"})")}) {
    schema type = row;
    value content = value::structure(row, {value::array({std::int64_t{1}, value()}), sum});
    value_styler(style).apply(type, content);
    EXPECT_EQ(data::to_json(content), expected);
    EXPECT_TRUE(content.type().is(type));
  }
}

}  // namespace
}  // namespace moldau::connect
