// Connect's data through each format and back.

#include <limits>

#include "core/values/json.hpp"
#include "moldau/connect/decimal.hpp"
#include "samples.hpp"

namespace moldau::registry_tests {
namespace {

using shape = connect::schema;
using connect::typed_value;
using connect::value;

/// The reader gets the text as a registry stores it.
result<typed_value> round_trip(format type, const typed_value& given, const schema::connect_options& options = {}) {
  MOLDAU_TRY_ASSIGN(const auto definition, schema::definition_for(type, given.schema, options));
  MOLDAU_TRY_ASSIGN(const auto writer, schema::parse_schema(definition));
  MOLDAU_TRY(writer->check_new());
  std::string payload;
  MOLDAU_TRY(writer->from_connect(given.schema, given.value, options, payload));
  return parsed(type, writer->text(false))->to_connect(as_bytes(payload), options);
}

struct column {
  shape type;
  value sample;
};

value decimal_of(std::string_view text) {
  return must(connect::parse_decimal(text));
}

/// Columns as Debezium describes them, with values at the edges of their types.
std::vector<column> debezium_columns() {
  const shape variable = shape::structure("io.debezium.data.VariableScaleDecimal")
                             .field("scale", shape::int32())
                             .field("value", shape::bytes())
                             .versioned(1)
                             .documented("Variable scaled decimal")
                             .optional();
  const shape other_variable = variable.parameter("__debezium.source.column.type", "NUMERIC");
  const value bytes = value::bytes(as_bytes(std::string_view("\0\x80\xff", 3)));
  return {
      {shape::int8(), std::numeric_limits<std::int8_t>::min()},
      {shape::int16().with_default(std::int16_t{7}), std::numeric_limits<std::int16_t>::max()},
      {shape::int32().optional().with_default(5), nullptr},
      {shape::int64(), std::numeric_limits<std::int64_t>::min()},
      {shape::float32(), 0.1F},
      {shape::float64().optional(), std::numeric_limits<double>::denorm_min()},
      {shape::boolean().optional(), false},
      {shape::string().optional(), ""},
      {shape::string().optional().named("io.debezium.data.Enum").versioned(1).parameter("allowed", "a,\"ü\""), "ü\n"},
      {shape::bytes().optional().with_default(bytes), bytes},
      {shape::decimal(2).parameter("connect.decimal.precision", "30").with_default(decimal_of("-1.28")),
       decimal_of("-1234567890123456789012345678.90")},
      {shape::decimal(-2).optional(), value::decimal(as_bytes("\x05"), -2)},
      {shape::date().optional(), value::date(-719'162)},
      {shape::time(), value::time(86'399'999)},
      {shape::timestamp().with_default(value::timestamp(0)), value::timestamp(-1)},
      {shape::int64().named("io.debezium.time.MicroTimestamp").versioned(1), std::int64_t{1'700'000'000'123'456}},
      {variable, value::structure(variable, {3, bytes})},
      {other_variable, value::structure(other_variable, {0, bytes})},
      {shape::array(shape::int16()).optional(), value::array({std::int16_t{1}, std::int16_t{-1}})},
      {shape::map(shape::string(), shape::string().optional()), value::map({{"k", "v"}})},
      {shape::map(shape::int32(), shape::date()), value::map({{1, value::date(1)}})},
  };
}

typed_value row_of(const std::vector<column>& columns, std::string_view name = "shop-1.public.orders.Value") {
  shape row = shape::structure(name).optional();
  std::vector<value> fields;
  for (const column& each : columns) {
    row = row.field("c" + std::to_string(fields.size()), each.type);
    fields.push_back(each.sample);
  }
  return {row, value::structure(row, fields)};
}

typed_value debezium_envelope() {
  const typed_value row = row_of(debezium_columns());
  const shape source = shape::structure("io.debezium.connector.postgresql.Source")
                           .field("snapshot", shape::string().optional().with_default("false"));
  const shape envelope = shape::structure("shop-1.public.orders.Envelope")
                             .versioned(2)
                             .field("before", row.schema)
                             .field("after", row.schema)
                             .field("source", source)
                             .field("op", shape::string());
  return {envelope, value::structure(envelope, {nullptr, row.value, value::structure(source, {"last"}), "c"})};
}

void expect_unchanged(format type, const typed_value& given, const schema::connect_options& options = {}) {
  const typed_value back = must(round_trip(type, given, options));
  EXPECT_EQ(values::to_json(back.value), values::to_json(given.value));
  EXPECT_TRUE(back == given) << must(schema::definition_for(type, given.schema, options)).text << "\nbecame\n"
                             << must(schema::definition_for(type, back.schema, options)).text;
}

TEST(ConnectMapping, DebeziumsEnvelopePassesThroughAvroAndJsonSchemaUnchanged) {
  expect_unchanged(format::avro, debezium_envelope());
  expect_unchanged(format::json, debezium_envelope(), {.validates_json = true});
  expect_unchanged(format::json, debezium_envelope(),
                   {.has_numeric_decimals = true, .has_open_objects = false, .validates_json = true});
}

TEST(ConnectMapping, EachTypeAlonePassesThroughAvroAndJsonSchemaUnchanged) {
  std::vector<column> columns = debezium_columns();
  const shape unnamed = shape::structure().field("a", shape::int32());
  const shape pair = shape::structure().field("x", unnamed).field("y", unnamed.optional());
  columns.push_back({pair, value::structure(pair, {value::structure(unnamed, {1}), nullptr})});
  columns.push_back(
      {shape::array(shape::array(shape::string().optional())), value::array({value::array({nullptr, "a"})})});
  columns.push_back({shape::float64(), -std::numeric_limits<double>::infinity()});
  for (const column& each : columns) {
    if (each.sample.is_null()) continue;
    expect_unchanged(format::avro, {each.type, each.sample});
    expect_unchanged(format::json, {each.type, each.sample});
  }
}

TEST(ConnectMapping, ProtobufKeepsValuesAndTheNamesOfLogicalTypes) {
  const typed_value given = debezium_envelope();
  for (const bool wraps : {false, true}) {
    const typed_value back = must(round_trip(format::protobuf, given, {.wraps_optional = wraps}));
    EXPECT_EQ(values::to_json(back.value), values::to_json(given.value));
    EXPECT_EQ(back.schema.name(), given.schema.name());
    const shape& row = given.schema.field_type(1);
    for (std::size_t i = 0; i < row.field_count(); ++i) {
      EXPECT_EQ(back.value["after"].items()[i].kind(), given.value["after"].items()[i].kind()) << i;
      EXPECT_EQ(back.schema.field_type(1).field_type(i).name(), row.field_type(i).name());
      // Protobuf keeps them in a map, which has no order.
      EXPECT_THAT(back.schema.field_type(1).field_type(i).parts().parameters,
                  ::testing::UnorderedElementsAreArray(row.field_type(i).parts().parameters));
    }
  }
  expect_unchanged(format::protobuf, {shape::string(), "a key"});
}

TEST(ConnectMapping, ProtobufRefusesWhatItWouldChange) {
  const typed_value null_list = row_of({{shape::array(shape::int32()).optional(), nullptr}});
  EXPECT_THAT(failure_of(round_trip(format::protobuf, null_list)), HasSubstr("can't hold a null"));
  EXPECT_EQ(values::to_json(must(round_trip(format::protobuf, null_list, {.marks_optional = false})).value),
            R"({"c0":[]})");

  const auto schema = parsed(format::protobuf, R"(syntax = "proto3"; import "google/protobuf/timestamp.proto";
      message M { google.protobuf.Timestamp at = 1; uint64 n = 2; oneof choice { string a = 3; E e = 4; } enum E { X = 0; } })");
  const auto read = [&](std::string_view json, const schema::connect_options& options) {
    std::string payload;
    must(schema->from_json(json, "", payload));
    const auto got = schema->to_connect(as_bytes(payload), options);
    return got ? values::to_json(got->value) : got.error().message;
  };
  const std::string fine = R"({"at":"1970-01-01T00:00:00.001001Z","e":"X"})";
  EXPECT_THAT(read(fine, {}), HasSubstr("allow.time.truncation"));
  EXPECT_EQ(read(fine, {.truncates_times = true}), R"({"at":1,"n":0,"choice_0":{"a":null,"e":"X"}})");
  EXPECT_THAT(read(R"({"n":"9223372036854775808"})", {}), HasSubstr("too large"));
}

TEST(ConnectMapping, DataWithoutASchemaPassesThroughAvroAndJsonSchema) {
  const typed_value given{.value = must(values::parse_json(R"({"a":[1,2.5,null,{"b":true}],"c":"","d":{},"e":[]})"))};
  EXPECT_TRUE(must(round_trip(format::avro, given)) == given);
  EXPECT_TRUE(must(round_trip(format::json, given)) == given);
  EXPECT_THAT(failure_of(round_trip(format::protobuf, given)), HasSubstr("needs a schema"));
}

TEST(ConnectMapping, AvroHasConfluentsShape) {
  const typed_value row = row_of({{shape::int16().optional(), nullptr}, {shape::decimal(2), nullptr}}, "shop.Row");
  EXPECT_EQ(parsed(format::avro, must(schema::definition_for(format::avro, row.schema.optional(false), {})).text)
                ->text(false),
            R"({"type":"record","name":"Row","namespace":"shop","fields":[)"
            R"({"name":"c0","type":["null",{"type":"int","connect.type":"int16"}],"default":null},)"
            R"({"name":"c1","type":{"type":"bytes","scale":2,"precision":64,"connect.version":1,)"
            R"("connect.parameters":{"scale":"2"},"connect.name":"org.apache.kafka.connect.data.Decimal",)"
            R"("logicalType":"decimal"}}],"connect.name":"shop.Row"})");
}

TEST(ConnectMapping, AvrosOwnTypesComeBackAsTheyWere) {
  const auto schema = parsed(format::avro, avro_record(R"(
      {"name":"u","type":["int","null","string",{"type":"record","name":"a.P","fields":[]}]},
      {"name":"e","type":{"type":"enum","name":"a.E","symbols":["X","Y"]},"default":"Y"},
      {"name":"f","type":{"type":"fixed","name":"F","size":2}},
      {"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}})"));
  std::string payload;
  must(schema->from_json(R"({"u":{"string":"s"},"f":"AAE=","t":5})", "", payload));
  const typed_value read = must(schema->to_connect(as_bytes(payload), {}));
  EXPECT_EQ(values::to_json(read.value), R"({"u":{"int":null,"string":"s","P":null},"e":"Y","f":"AAE=","t":5})");
  EXPECT_EQ(read.value["t"].kind(), connect::value_kind::timestamp);
  expect_unchanged(format::avro, read);
  std::string again;
  must(schema->from_connect(read.schema, read.value, {}, again));
  EXPECT_EQ(again, payload);
  const auto enhanced =
      parsed(format::avro, must(schema::definition_for(format::avro, read.schema, {.is_enhanced = true})).text);
  EXPECT_THAT(schema->incompatibilities(*enhanced), ::testing::IsEmpty());
}

TEST(ConnectMapping, ANullBecomesTheDefaultOnlyOnRequest) {
  const typed_value given = row_of({{shape::int32().optional().with_default(5), nullptr}});
  for (const format type : {format::avro, format::json, format::protobuf}) {
    EXPECT_EQ(values::to_json(must(round_trip(type, given)).value), R"({"c0":null})");
    EXPECT_EQ(values::to_json(must(round_trip(type, given, {.replaces_null = true})).value), R"({"c0":5})");
  }
}

TEST(ConnectMapping, InvalidFieldNamesAreScrubbedOnlyOnRequest) {
  const shape row = shape::structure().field("1st name", shape::string());
  const typed_value given{row, value::structure(row, {"a"})};
  for (const format type : {format::avro, format::protobuf}) {
    EXPECT_THAT(failure_of(round_trip(type, given)), HasSubstr("scrub.invalid.names"));
    EXPECT_EQ(values::to_json(must(round_trip(type, given, {.scrubs_names = true})).value), R"({"x1st_name":"a"})");
  }
}

TEST(ConnectMapping, JsonSchemaRefusesToDropAProperty) {
  const auto schema = parsed(format::json, R"({"type":"object","properties":{"a":{"type":"integer"},"any":{}}})");
  EXPECT_EQ(values::to_json(must(schema->to_connect(as_bytes(R"({"any":[1]})"), {})).value),
            R"({"a":null,"any":"[1]"})");
  EXPECT_THAT(failure_of(schema->to_connect(as_bytes(R"({"b":1})"), {})), HasSubstr("would be lost"));
}

/// The JSON of a property as Connect sees it, with a union's branch as "position:value"; or the error.
std::string property_as_read(std::string_view description, std::string_view json) {
  const auto schema = parsed(format::json, R"({"definitions":{"State":{"enum":["paid"]},"Any":{}},"properties":{"p":)" +
                                               std::string(description) + "}}");
  const auto read = schema->to_connect(as_bytes(R"({"p": )" + std::string(json) + " }"), {});
  if (!read) return read.error().message;
  const value& got = read->value["p"];
  for (std::size_t i = 0; got.type() && i < got.items().size(); ++i) {
    if (!got.items()[i].is_null()) return std::to_string(i) + ":" + values::to_json(got.items()[i]);
  }
  return values::to_json(got);
}

TEST(ConnectMapping, JsonSchemaFindsTheTypeOfAScalarHoweverItIsDescribed) {
  for (const char* text : {R"({"allOf":[{"$ref":"#/definitions/State"}]})", R"({"maxLength":9})",
                           R"({"type":"string","anyOf":[{"format":"date"},{"format":"time"}]})",
                           R"({"type":"string","$ref":"#/definitions/Any"})"}) {
    EXPECT_EQ(property_as_read(text, R"("paid")"), R"("paid")") << text;
  }
  EXPECT_EQ(property_as_read(R"({"allOf":[{"type":"number"},{"type":"integer"}]})", "5"), "5");
  EXPECT_EQ(property_as_read(R"({"type":["string","integer"]})", R"("01234")"), R"(1:"01234")");
  EXPECT_EQ(property_as_read(R"({"type":["string","number"]})", R"("NaN")"), R"(1:"NaN")");
  EXPECT_EQ(property_as_read(R"({"enum":["a",1,null]})", "1"), "0:1");
}

TEST(ConnectMapping, JsonSchemaKeepsTheDigitsOfNumbersOrRefusesThem) {
  EXPECT_EQ(property_as_read("{}", R"([1.50, 1e3,{"a:":"],"}])"), R"("[1.50, 1e3,{\"a:\":\"],\"}]")");
  EXPECT_EQ(property_as_read(R"({"type":"number"})", "12345678901234567000"), "1.2345678901234567E19");
  for (const char* number : {"9007199254740993", "0.12345678901234567890123", "1e-999"}) {
    EXPECT_THAT(property_as_read(R"({"type":"number"})", number), HasSubstr("more digits"));
  }
  expect_unchanged(format::json, {shape::float32(), 7.038531e-26F});
  expect_unchanged(format::json, row_of({{shape::decimal(17), decimal_of("0.10000000000000001")}}),
                   {.has_numeric_decimals = true});
  expect_unchanged(format::json, row_of({{shape::string().optional().named("moldau.data.Json"), "[1.50, 1e3]"}}));
}

TEST(ConnectMapping, JsonSchemaChoosesTheBranchThatAcceptsTheValueOrRefusesIt) {
  const std::string pets = R"({"oneOf":[{"title":"Cat","properties":{"is":{"const":"cat"},"age":{"type":"integer"}}},
                                        {"title":"Dog","properties":{"is":{"const":"dog"},"age":{"type":"integer"}}}]})";
  EXPECT_EQ(property_as_read(pets, R"({"is":"dog","age":1})"), R"(1:{"is":"dog","age":1})");
  EXPECT_THAT(property_as_read(pets, R"({"age":1})"), HasSubstr("more than one branch"));
  const std::string numbers = R"({"anyOf":[{"type":"number"},{"type":"integer"}]})";
  EXPECT_EQ(property_as_read(numbers, "5"), "1:5");
  EXPECT_EQ(property_as_read(numbers, "5.0"), "0:5.0");
  EXPECT_EQ(property_as_read(R"({"oneOf":[{"type":"object"},{"type":"string"}]})", R"("a")"), R"(1:"a")");
  const shape either = shape::structure("io.confluent.connect.json.OneOf")
                           .field("text", shape::string().optional())
                           .field("number", shape::float64().optional());
  EXPECT_THAT(
      failure_of(round_trip(format::json,
                            {either, value::structure(either, {nullptr, std::numeric_limits<double>::infinity()})})),
      HasSubstr("another of its branches"));
}

TEST(ConnectMapping, AvroChoosesABranchByNameOrTypeOrRefusesTheValue) {
  const auto schema = parsed(format::avro, R"(["int","long",
      {"type":"record","name":"Created","fields":[{"name":"id","type":"int"}]},
      {"type":"record","name":"Deleted","fields":[{"name":"id","type":"int"}]}])");
  const auto written = [&](const value& from) {
    std::string payload;
    const auto done = schema->from_connect(from.type(), from, {}, payload);
    return done ? must(schema->to_json(as_bytes(payload))) : done.error().message;
  };
  const shape event = shape::structure().field("id", shape::int32());
  EXPECT_EQ(written(value::structure(event.named("Deleted"), {1})), R"({"Deleted":{"id":1}})");
  EXPECT_EQ(written(std::int64_t{1}), R"({"long":1})");
  EXPECT_THAT(written(value::structure(event, {1})), HasSubstr("more than one branch"));
}

TEST(ConnectMapping, TwoFieldsMustNotBeScrubbedToOneName) {
  const shape row = shape::structure().field("a b", shape::int32()).field("a-b", shape::int32());
  for (const auto& schema : {parsed(format::avro, avro_record(R"({"name":"a_b","type":"int"})")),
                             parsed(format::protobuf, R"(syntax = "proto3"; message M { int32 a_b = 1; })")}) {
    std::string payload;
    EXPECT_THAT(failure_of(schema->from_connect(row, value::structure(row, {1, 2}), {.scrubs_names = true}, payload)),
                HasSubstr("two fields"));
  }
}

}  // namespace
}  // namespace moldau::registry_tests
