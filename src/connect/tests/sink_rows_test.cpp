#include "connect/tasks/sink_rows.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/values/inferred_types.hpp"
#include "core/values/json.hpp"
#include "core/values/marked_times.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

/// Returns a given value for any bytes.
class fixed_converter final : public converter {
 public:
  explicit fixed_converter(value content) : content_(std::move(content)) {}
  result<void> configure(const settings&, bool) override { return {}; }
  result<std::optional<shared_bytes>> to_bytes(std::string_view, const schema&, const value&) override {
    return std::nullopt;
  }
  result<typed_value> from_bytes(std::string_view, std::optional<bytes_view>) override {
    return typed_value{content_.type(), content_};
  }

 private:
  value content_;
};

class SinkRows : public ::testing::Test {
 protected:
  static constexpr sink_declaration http{
      .rows = row_need::preferred, .style = value_style::json, .deletions = deletion_form::marked_row};
  static constexpr sink_declaration sql{.rows = row_need::preferred, .bytes = raw_values::refused};
  static constexpr sink_declaration search{
      .rows = row_need::preferred, .text = raw_values::refused, .ids = document_ids::from_keys};
  static constexpr std::string_view avro{"\0\0\0\0\1", 5};

  void start(const sink_declaration& sink, std::optional<bool> wanted, properties given = {}) {
    history_ = {};
    if (wanted != true) given.insert({{"moldau.rows", "false"}, {"moldau.typed.values", "false"}});
    rows_.emplace(sink, settings({}, std::move(given)), wanted);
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
    std::optional<typed_value> decoded;
    const auto read =
        rows_->read({.by = std::make_unique<fixed_converter>(key_)}, {.by = std::make_unique<fixed_converter>(given)},
                    "t", {.value = as_bytes(bytes)}, decoded, history_);
    if (!read) return read.error().why.message;
    if (!*read) return "dropped";
    last_ = (*read)->content.value;
    return values::to_json((*read)->key.value) + " " + values::to_json(last_);
  }

  std::optional<sink_rows> rows_;
  topic_history history_;
  value last_;
  value key_ = value::structure(schema::structure().field("id", schema::int32()), {7});
  std::string whole_ = R"({"id":7} )" + values::to_json(event("c"));
};

TEST_F(SinkRows, JsonStaysAsItIsWithoutRows) {
  start(http, std::nullopt);
  EXPECT_EQ(pass(event("c")), whole_);
  EXPECT_EQ(pass(value()), R"({"id":7} null)");

  start(http, false);
  EXPECT_EQ(pass(event("c"), avro), whole_);
}

TEST_F(SinkRows, ATransformOfValuesOrASinkThatAppliesEventsGetsThemWhole) {
  start(sql, std::nullopt, {{"transforms", "a"}, {"transforms.a.type", "ExtractField$Value"}});
  EXPECT_EQ(pass(event("c"), avro), whole_);
  start(sql, true, {{"transforms", "a"}, {"transforms.a.type", "io.debezium.transforms.ExtractNewRecordState"}});
  EXPECT_EQ(pass(event("c")), whole_);
  start({.events = applied_events::all}, true);
  EXPECT_EQ(pass(event("c")), whole_);
}

TEST_F(SinkRows, ATruncationStaysWholeForASinkThatAppliesIt) {
  key_ = value();
  start({.rows = row_need::preferred, .applies_truncations = true}, true);
  EXPECT_EQ(pass(event("t")), "null " + values::to_json(event("t")));
  EXPECT_FALSE(history_.has_several_tables);
  const value other = value::map({{"connector", "postgresql"}, {"table", "other"}});
  pass(value::map({{"op", "c"}, {"source", other}, {"after", value::map({{"id", 1}})}}));
  EXPECT_TRUE(history_.has_several_tables);
}

TEST_F(SinkRows, ALakeGetsOnlyTheDeclaredTypesOfADocument) {
  const schema inferred = schema::structure("shop.users")
                              .parameter(values::inferred_schema_parameter, "true")
                              .field("score", schema::int32())
                              .field("visits", schema::int64())
                              .field("price", schema::decimal(0));
  const value unwrapped = value::structure(inferred, {5, std::int64_t{3}, value::decimal(as_bytes("\7"), 0)});
  const value text(R"({"_id":1,"score":5,"visits":{"$numberLong":"3"},"price":{"$numberDecimal":"7"}})");
  start({.rows = row_need::preferred, .needs_decimal_scale = true}, true);
  for (const value& document : {unwrapped, text}) {
    pass(document);
    EXPECT_EQ(last_.kind(), value_kind::map);
    EXPECT_FALSE(values::is_declared_number(last_["score"]));
    EXPECT_TRUE(values::is_declared_number(last_["visits"]));
    EXPECT_TRUE(values::is_declared_number(last_["price"]));
  }
  start({.rows = row_need::preferred,
         .style = value_style::parquet,
         .deletions = deletion_form::marked_row,
         .needs_decimal_scale = true},
        true);
  pass(unwrapped);
  EXPECT_EQ(pass(value()), R"({"id":7} {"id":7,"__deleted":true})");
  EXPECT_EQ(last_.kind(), value_kind::map);
}

TEST_F(SinkRows, ADeletionArrivesOnceOrIsRefused) {
  start(http, true);
  EXPECT_EQ(pass(event("d")), R"({"id":7} {"id":7,"__deleted":true})");
  EXPECT_EQ(pass(value()), "dropped");
  // Compaction leaves only the tombstone.
  EXPECT_EQ(pass(event("c")), R"({"id":7} {"day":"1970-01-02"})");
  EXPECT_EQ(pass(value()), R"({"id":7} {"id":7,"__deleted":true})");
  EXPECT_THAT(pass(event("t")), ::testing::HasSubstr("truncated"));
  start({.style = value_style::json}, true);
  EXPECT_EQ(pass(event("d")), R"({"id":7} null)");
  start(search, std::nullopt);
  EXPECT_EQ(pass(event("d")), "7 null");
  start({.rows = row_need::preferred, .deletions = deletion_form::skipped}, std::nullopt);
  EXPECT_THAT(pass(event("d"), avro), ::testing::HasSubstr("only adds rows"));
}

TEST_F(SinkRows, ADocumentsIdIsItsKeyAndKeepsItsTypeInMongoDb) {
  const value change(R"({"_id":{},"ns":{},"operationType":"insert","documentKey":{"_id":{"$oid":"a"}},)"
                     R"("fullDocument":{"_id":{"$oid":"a"}}})");
  start(search, std::nullopt);
  EXPECT_EQ(pass(change), R"("a" {"mongodb_id":"a"})");
  start({.style = value_style::bson}, true);
  EXPECT_EQ(pass(change), R"("{\"_id\":{\"$oid\":\"a\"}}" "{\"_id\":{\"$oid\":\"a\"}}")");
  start(sql, true);
  key_ = value::map({{"id", R"({"$oid":"a"})"}});
  EXPECT_EQ(pass(values::parse_json(R"({"op":"d","after":null,"source":{"connector":"mongodb"}})").value()),
            R"({"_id":"a"} null)");
}

TEST_F(SinkRows, ASinkThatDeclaresNothingGetsWholeRecordsUnlessTheUserAsks) {
  start({}, std::nullopt);
  EXPECT_EQ(pass(event("c"), avro), whole_);

  start({}, true);
  EXPECT_EQ(pass(event("c")), R"({"id":7} {"day":1})");
}

TEST_F(SinkRows, TypedValuesKeepTheDatesAndDecimalsOfADocument) {
  const value document(R"({"_id":1,"at":[{"$date":{"$numberLong":"1000"}}],"sum":{"$numberDecimal":"2.50"},)"
                       R"("note":"1970-01-01T00:00:01Z"})");
  key_ = R"({"_id": 1})";
  start(sql, true);
  EXPECT_EQ(pass(document),
            R"({"_id":1} {"_id":1,"at":["1970-01-01T00:00:01Z"],"sum":2.50,"note":"1970-01-01T00:00:01Z"})");
  EXPECT_EQ(values::count_marked_time(last_["at"].items()[0], 3), 1000);
  EXPECT_EQ(values::marked_kind(last_["note"]), values::logical_kind::none);
  EXPECT_EQ(last_["sum"].kind(), value_kind::decimal);
  start(sql, true, {{"moldau.typed.values", "false"}});
  pass(document);
  EXPECT_EQ(values::marked_kind(last_["at"].items()[0]), values::logical_kind::none);
}

TEST(ValueStyler, GivesADecimalWithoutAScaleOneAndNeverRounds) {
  const schema row = schema::structure().field("sum", schema::decimal(127));
  for (const auto& [given, expected] :
       {std::pair("1.5", "1.500000000000000000"), std::pair("0.1234567890123456789", "0.1234567890123456789")}) {
    schema type = row;
    value content = value::structure(row, {parse_decimal(given, 127).value()});
    value_styler(sink_declaration{.needs_decimal_scale = true}).apply(type, content);
    EXPECT_EQ(type.field_type(0).scale(), 18);
    EXPECT_EQ(decimal_text(content["sum"]), expected);
  }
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
    EXPECT_EQ(values::to_json(content), expected);
    EXPECT_TRUE(content.type().is(type));
  }
}

TEST(ValueStyler, MakesEveryTimestampABsonDateAndReportsLostDigits) {
  value_styler styler(sink_declaration{.style = value_style::bson});
  const auto style = [&](schema type, value content) {
    styler.apply(type, content);
    return content;
  };
  const schema local = schema::int64().named("io.debezium.time.MicroTimestamp");
  const schema zoned = schema::string().named("io.debezium.time.ZonedTimestamp");
  EXPECT_EQ(style(local, std::int64_t{2000}), value::timestamp(2));
  EXPECT_EQ(style(zoned, "1970-01-01T01:00:01+01:00"), value::timestamp(1000));
  EXPECT_EQ(style(zoned, "infinity"), value("infinity"));
  EXPECT_FALSE(styler.has_cut_times());
  EXPECT_EQ(style(local, std::int64_t{-1}), value::timestamp(-1));
  EXPECT_TRUE(styler.has_cut_times());
}

}  // namespace
}  // namespace moldau::connect
