#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/schema/limits.hpp"
#include "core/values/json.hpp"
#include "samples.hpp"

namespace moldau::registry_tests {
namespace {

struct schema_change {
  std::string before;
  std::string after;
  /// Whether the new schema reads the old one's data, and the old one the new one's.
  bool is_backward;
  bool is_forward;
};

void expect_changes(format type, const std::vector<schema_change>& changes, std::string_view prefix = {}) {
  for (const schema_change& each : changes) {
    SCOPED_TRACE(each.before + " -> " + each.after);
    const auto before = parsed(type, std::string(prefix) + each.before);
    const auto after = parsed(type, std::string(prefix) + each.after);
    EXPECT_EQ(after->incompatibilities(*before).empty(), each.is_backward)
        << fmt::to_string(fmt::join(after->incompatibilities(*before), "\n"));
    EXPECT_EQ(before->incompatibilities(*after).empty(), each.is_forward)
        << fmt::to_string(fmt::join(before->incompatibilities(*after), "\n"));
    EXPECT_THAT(after->incompatibilities(*parsed(type, after->text(true))), ::testing::IsEmpty());
  }
}

std::string refusal_of(format type, const std::string& text) {
  const auto schema = schema::parse_schema({.type = type, .text = text});
  return schema ? failure_of((*schema)->check_new()) : schema.error().message;
}

std::string through_json(schema::parsed_schema& schema, std::string_view json, std::string_view message = {}) {
  std::string payload;
  const auto written = schema.from_json(json, message, payload);
  return written ? must(schema.to_json(as_bytes(payload))) : written.error().message;
}

TEST(AvroSchema, FollowsTheRulesOfResolution) {
  const std::string a = R"({"name":"a","type":"int"})";
  const std::string decimal = R"({"type":"bytes","logicalType":"decimal","precision":9,"scale":)";
  const std::string list = avro_record(R"({"name":"next","type":["null","R"]})");
  expect_changes(
      format::avro,
      {
          {avro_record(a), avro_record(a + R"(,{"name":"b","type":"int","default":1})"), true, true},
          {avro_record(a), avro_record(a + R"(,{"name":"b","type":"int"})"), false, true},
          {avro_record(a), avro_record(R"({"name":"b","type":"int","aliases":["a"]})"), true, false},
          {avro_record(""), R"({"type":"record","name":"S","fields":[]})", false, false},
          {avro_record(""), R"({"type":"record","name":"S","aliases":["R"],"fields":[]})", true, false},
          {R"("int")", R"("double")", true, false},
          {R"("string")", R"("bytes")", true, true},
          {R"("int")", R"(["null","long"])", true, false},
          {R"({"type":"enum","name":"E","symbols":["A","B"]})", R"({"type":"enum","name":"E","symbols":["A"]})", false,
           true},
          {R"({"type":"enum","name":"E","symbols":["A","B"]})",
           R"({"type":"enum","name":"E","symbols":["A"],"default":"A"})", true, true},
          {R"({"type":"fixed","name":"F","size":2})", R"({"type":"fixed","name":"F","size":3})", false, false},
          {decimal + "2}", decimal + "3}", false, false},
          {list, list, true, true},
      });
}

TEST(AvroSchema, PrintsEqualSchemasAlikeAndKeepsTheirProperties) {
  const auto schema =
      parsed(format::avro, R"({ "fields": [{"type": {"type": "string"}, "z": 1, "name": "a", "default": "x"},
      {"name": "b", "type": ["null", "shop.R"]}], "doc": "d", "name": "shop.R", "type": "record"})");
  EXPECT_EQ(schema->text(false),
            R"({"type":"record","name":"R","namespace":"shop","doc":"d","fields":[)"
            R"({"name":"a","type":"string","default":"x","z":1},{"name":"b","type":["null","R"]}]})");
  EXPECT_EQ(schema->record_name(), "shop.R");
}

TEST(AvroSchema, RefusesInvalidSchemasWithTheReason) {
  EXPECT_THAT(refusal_of(format::avro, R"("nothing")"), HasSubstr("isn't defined"));
  EXPECT_THAT(refusal_of(format::avro, R"(["int","int"])"), HasSubstr("twice"));
  EXPECT_THAT(refusal_of(format::avro, avro_record(R"({"name":"a-b","type":"int"})")), HasSubstr("valid name"));
  EXPECT_THAT(refusal_of(format::avro, avro_record(R"({"name":"a","type":"int","default":"x"})")),
              HasSubstr("default of R.a"));
  EXPECT_THAT(refusal_of(format::avro, avro_record(R"({"name":"a","type":"R","default":{}})")),
              HasSubstr("too deeply"));
}

TEST(AvroData, TakesTimesAsTextUnlessAPartWouldBeLost) {
  const auto write = [](const std::string& logical, const std::string& text) {
    const std::string type = logical == "date" ? "int" : "long";
    const auto schema = parsed(format::avro, R"({"type":")" + type + R"(","logicalType":")" + logical + "\"}");
    return through_json(*schema, '"' + text + '"');
  };
  EXPECT_EQ(write("date", "1969-12-31"), "-1");
  EXPECT_EQ(write("timestamp-millis", "1970-01-01T01:00:00.5+01:00"), "500");
  EXPECT_EQ(write("local-timestamp-micros", "1970-01-01T00:00:01.00025"), "1000250");
  EXPECT_THAT(write("date", "1970-01-01T12:00"), HasSubstr("doesn't fit"));
  EXPECT_THAT(write("timestamp-millis", "1970-01-01T00:00:00.0001Z"), HasSubstr("doesn't fit"));
  EXPECT_THAT(write("timestamp-millis", "1970-01-01T00:00:00"), HasSubstr("doesn't fit"));
}

TEST(AvroData, RefusesValuesThatItsTypeWouldChange) {
  const auto schema = parsed(format::avro, avro_record(R"({"name":"n","type":"int","default":0},
      {"name":"d","type":["null",{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}],"default":null})"));
  EXPECT_EQ(through_json(*schema, R"({"d":12.5})"), R"({"n":0,"d":"12.50"})");
  EXPECT_EQ(through_json(*schema, R"({"d":{"bytes":"-0.01"}})"), R"({"n":0,"d":"-0.01"})");
  EXPECT_THAT(through_json(*schema, R"({"n":2147483648})"), HasSubstr("field 'n'"));
  EXPECT_THAT(through_json(*schema, R"({"n":1.5})"), HasSubstr("field 'n'"));
  EXPECT_THAT(through_json(*schema, R"({"d":1.234})"), HasSubstr("at most 2 decimals"));
  EXPECT_THAT(through_json(*schema, R"({"d":123.45})"), HasSubstr("precision"));
  EXPECT_THAT(through_json(*schema, R"({"m":1})"), HasSubstr("no field 'm'"));
}

TEST(AvroData, BoundsWhatFewBytesCanExpandTo) {
  const std::string endless = "\xfe\xff\xff\xff\xff\xff\xff\xff\x7f";
  const auto nulls = parsed(format::avro, R"({"type":"array","items":"null"})");
  EXPECT_THAT(failure_of(nulls->to_json(as_bytes(endless))), HasSubstr("too many values"));
  EXPECT_THAT(failure_of(nulls->to_connect(as_bytes(endless), {})), HasSubstr("too many values"));
  const auto list = parsed(format::avro, avro_record(R"({"name":"next","type":["null","R"]})"));
  EXPECT_THAT(failure_of(list->to_json(as_bytes(repeated("\x02", 100'000)))), HasSubstr("too deeply"));
  EXPECT_THAT(failure_of(list->to_connect({}, {})), HasSubstr("recursive"));
  EXPECT_THAT(failure_of(parsed(format::avro, R"("string")")->to_json(as_bytes(endless))), HasSubstr("ends too early"));
  EXPECT_THAT(failure_of(parsed(format::avro, R"("int")")->to_json(as_bytes("\x02\x02"))), HasSubstr("follow the end"));
}

TEST(ProtobufSchema, ComparesFieldsByNumber) {
  expect_changes(
      format::protobuf,
      {
          {"message M { int32 a = 1; }", "message M { int64 renamed = 1; string b = 2; }", true, true},
          {"message M { int32 a = 1; }", "message M { sint32 a = 1; }", false, false},
          {"message M { string a = 1; }", "message M { repeated bytes a = 1; }", true, true},
          {"message M { int32 a = 1; }", "message M { repeated int32 a = 1; }", false, false},
          {"message M {}", "message M {} message N {}", true, false},
          {"message M {}", "package p; message M {}", false, false},
          {"message M { map<string, int32> a = 1; }", "message M { map<string, string> a = 1; }", false, false},
          {"message M { int32 a = 1; int32 b = 2; }", "message M { oneof o { int32 a = 1; } int32 b = 2; }", true,
           true},
          {"message M { int32 a = 1; int32 b = 2; }", "message M { oneof o { int32 a = 1; int32 b = 2; } }", false,
           true},
          {"message M { oneof o { int32 a = 1; } }", "message M { oneof o { int32 a = 1; int32 b = 2; } }", true,
           false},
          {"message M { M a = 1; message N {} }", "message M { N a = 1; message N {} }", false, false},
      },
      R"(syntax = "proto3";)");
  expect_changes(format::protobuf, {{"message M {}", "message M { required int32 a = 1; }", false, false}});
}

TEST(ProtobufSchema, KeepsThePositionsOfNestedMessagesInBothForms) {
  const auto given = parsed(format::protobuf, R"(syntax = "proto3"; package shop; import "google/type/money.proto";
      message Outer { map<string, google.type.Money> prices = 2; message Inner { int32 n = 1; } Inner first = 1; })");
  std::string payload;
  must(given->from_json(R"({"n":7})", "Outer.Inner", payload));
  EXPECT_EQ(payload, std::string("\x04\x00\x00\x08\x07", 5));
  // Release 0.5 counted the map, in its records and in the texts that it printed.
  const std::string former_payload("\x04\x00\x02\x08\x07", 5);
  for (const auto& [text, record] :
       {std::pair(given->text(false), former_payload), std::pair(given->text(true), former_payload),
        std::pair(given->serialized(), payload)}) {
    const auto again = parsed(format::protobuf, text);
    EXPECT_EQ(must(again->to_json(as_bytes(record))), R"({"n":7})") << text;
    EXPECT_EQ(must(parsed(format::protobuf, again->serialized())->to_json(as_bytes(record))), R"({"n":7})") << text;
    EXPECT_THAT(through_json(*again, R"({"prices":{"a":{"units":1}}})"), HasSubstr(R"("prices":{"a":{)"));
  }
  EXPECT_THAT(refusal_of(format::protobuf, R"(import "other.proto";)"), HasSubstr("has no reference"));
  EXPECT_THAT(refusal_of(format::protobuf, "message M { int32 }"), HasSubstr("line 1"));
}

TEST(ProtobufSchema, PrintsMessagesBeforeEnumsAndKeepsMaps) {
  const auto given = parsed(format::protobuf, R"(syntax = "proto3"; enum E { X = 0; }
      message M { option deprecated = true; map<string, E> z = 3; message A { map<int32, A> a = 1; message B {} }
                  int32 n = 2; map<string, A> y = 1; message C {} } service S { rpc Get(M) returns (M); })");
  EXPECT_EQ(given->text(false), R"(syntax = "proto3";

message M {
  option deprecated = true;
  map<string, .E> z = 3;
  message A {
    map<int32, .M.A> a = 1;
    message B {
    }
  }
  int32 n = 2;
  map<string, .M.A> y = 1;
  message C {
  }
}

enum E {
  X = 0;
}

service S {
  rpc Get(.M) returns (.M);
}

)");
  std::string payload;
  must(parsed(format::protobuf, given->text(true))->from_json("{}", "M.C", payload));
  EXPECT_EQ(payload, std::string("\x04\x00\x06", 3));
}

TEST(ProtobufSchema, TakesConfluentsOptionsWithoutAnImport) {
  const auto given = parsed(format::protobuf, R"(syntax = "proto3"; package io.confluent.shop;
      message M { option (confluent.message_meta) = { doc: "d" }; message N {} map<string, int32> m = 2;
                  string card = 1 [(confluent.field_meta).tags = "PII"]; })");
  EXPECT_THAT(given->text(false), HasSubstr(R"(tags: "PII")"));
  for (const std::string& text : {given->text(false), given->serialized()}) {
    EXPECT_EQ(parsed(format::protobuf, text)->text(false), given->text(false));
  }
  EXPECT_THAT(refusal_of(format::protobuf, "message M { option other = 1; }"), HasSubstr("unknown"));
}

TEST(ProtobufSchema, TakesNamesThatDifferOnlyInCaseAndUnderscores) {
  const auto given = parsed(format::protobuf, R"(syntax = "proto3";
      message M { string _id = 1; optional int32 id = 2; map<string, int32> ID = 3; bool a_b = 4; bool aB = 5; })");
  const std::string json = R"({"_id":"x","id":2,"ID":{"k":3},"a_b":false,"aB":true})";
  EXPECT_THAT(given->text(false), HasSubstr("map<string, int32> ID = 3;"));
  for (const std::string& text : {given->text(false), given->text(true), given->serialized()}) {
    const auto again = parsed(format::protobuf, text);
    EXPECT_EQ(must(values::parse_json(through_json(*again, json))), must(values::parse_json(json)));
    std::string payload;
    must(again->from_json(json, "", payload));
    EXPECT_EQ(values::to_json(must(again->to_connect(as_bytes(payload), {})).value), json);
  }
  EXPECT_THAT(refusal_of(format::protobuf, R"(syntax = "proto3"; message M { bool a = 1; bool a = 2; })"),
              HasSubstr("already defined"));
}

TEST(JsonSchema, AcceptsAReaderThatTakesAllOfTheWritersData) {
  const auto object = [](std::string_view properties, std::string_view more = "") {
    return fmt::format(R"({{"type":"object","properties":{{{}}}{}}})", properties, more);
  };
  const std::string a = R"("a":{"type":"string"})";
  const std::string closed = R"(,"additionalProperties":false)";
  const std::string tree = object(R"("next":{"$ref":"#"})");
  expect_changes(format::json,
                 {
                     {R"({"type":"integer"})", R"({"type":"number"})", true, false},
                     {R"({"type":"number","minimum":1})", R"({"type":"number","exclusiveMinimum":0})", true, false},
                     {R"({"maxLength":5})", "{}", true, false},
                     {R"({"enum":["a"]})", R"({"enum":["b","a"]})", true, false},
                     {R"({"type":"string"})", R"({"oneOf":[{"type":"null"},{"type":"string"}]})", true, false},
                     {R"({"type":["null","string"]})", R"({"anyOf":[{"type":"null"},{"type":"string"}]})", true, true},
                     {object(""), object(a), false, true},
                     {object("", closed), object(a, closed), true, false},
                     {object(a, closed), object(a), true, false},
                     {object(a), object(a, R"(,"required":["a"])"), false, true},
                     {object(a), object(R"("a":{"type":"string","default":""})", R"(,"required":["a"])"), true, true},
                     {R"({"items":{"type":"integer"}})",
                      R"({"items":{"$ref":"#/$defs/n"},"$defs":{"n":{"type":"number"}}})", true, false},
                     {R"({"pattern":"a"})", R"({"pattern":"b"})", false, false},
                     {tree, tree, true, true},
                 });
  EXPECT_THAT(parsed(format::json, object(a))->incompatibilities(*parsed(format::json, object(""))).at(0),
              HasSubstr("open object"));
}

TEST(JsonSchema, ValidatesDataThroughReferences) {
  const auto schema = parsed(format::json, R"({"type":"object","required":["id"],"additionalProperties":false,
      "properties":{"id":{"$ref":"id.json#/$defs/id"},"tags":{"items":{"pattern":"^[a-z]+$"},"uniqueItems":true},
                    "price":{"multipleOf":0.01},"odd":{"pattern":"(?=a)a"}}})",
                             {{"id.json", R"({"$defs":{"id":{"type":"integer","minimum":1}}})"}});
  const std::string good = R"({"id":1,"tags":["a","b"],"price":0.07})";
  EXPECT_EQ(through_json(*schema, good), good);
  EXPECT_THAT(through_json(*schema, R"({"id":0})"), HasSubstr("/id: the value violates \"minimum\""));
  EXPECT_THAT(through_json(*schema, "{}"), HasSubstr("\"id\" is missing"));
  EXPECT_THAT(through_json(*schema, R"({"id":1,"x":1})"), HasSubstr("/x"));
  EXPECT_THAT(through_json(*schema, R"({"id":1,"tags":["A"]})"), HasSubstr("/tags/0"));
  EXPECT_THAT(through_json(*schema, R"({"id":1,"tags":["a","a"]})"), HasSubstr("uniqueItems"));
  EXPECT_THAT(through_json(*schema, R"({"id":1,"price":0.075})"), HasSubstr("multipleOf"));
  EXPECT_THAT(through_json(*schema, R"({"id":1,"odd":"a"})"), HasSubstr("can't be checked"));
  EXPECT_THAT(through_json(*parsed(format::json, R"({"$ref":"#"})"), "1"), HasSubstr("given up"));
  EXPECT_THAT(refusal_of(format::json, R"({"$ref":"other.json"})"), HasSubstr("no target"));
  EXPECT_THAT(refusal_of(format::json, R"({"properties":{"a":{"type":"text"}}})"), HasSubstr("isn't a type"));
}

TEST(SchemaLimits, RefuseLargeAndDeepSchemasOfEveryFormat) {
  for (const format type : {format::avro, format::json, format::protobuf}) {
    const auto large = schema::parse_schema({.type = type, .text = std::string(schema::schema_bytes_max + 1, ' ')});
    ASSERT_FALSE(large);
    EXPECT_EQ(large.error().code, errc::message_too_large);
    const std::string level = type == format::protobuf ? "message M {" : R"({"type":"array","items":)";
    EXPECT_THAT(refusal_of(type, repeated(level, 20'000)), HasSubstr("more than 100 levels"));
  }
}

TEST(SchemaLimits, RefuseNamesThatExpandToAHugeTree) {
  std::string tree = R"({"type":"record","name":"T0","fields":[]})";
  for (int i = 1; i < 30; ++i) {
    tree = fmt::format(
        R"({{"type":"record","name":"T{}","fields":[{{"name":"a","type":{}}},{{"name":"b","type":"T{}"}}]}})", i, tree,
        i - 1);
  }
  const auto schema = parsed(format::avro, tree);
  EXPECT_THAT(schema->incompatibilities(*schema), ::testing::IsEmpty());
  EXPECT_THAT(failure_of(schema->to_json({})), HasSubstr("too many values"));
  EXPECT_THAT(failure_of(schema->to_connect({}, {})), HasSubstr("Connect can't hold"));
}

}  // namespace
}  // namespace moldau::registry_tests
