#include "sql/records/column_reader.hpp"

#include <gtest/gtest.h>

#include "core/values/logical_types.hpp"
#include "core/values/tests/random_json.hpp"
#include "sql/records/avro_columns.hpp"
#include "sql/records/schema_resolver.hpp"

namespace moldau::records {
namespace {

using connect::value;

std::optional<value> value_in(const cell& one) {
  if (one.kind == cell_kind::missing) return std::nullopt;
  if (one.kind == cell_kind::null) return value();
  if (one.kind == cell_kind::value) return one.value;
  if (one.kind == cell_kind::text) return value(one.text);
  return values::parse_json(one.kind == cell_kind::json ? one.text : one.number.text, values::json_fractions::decimal)
      .value();
}

std::optional<value> field_in(const value& row, std::string_view name) {
  return row.find(name) != nullptr ? std::optional(row[name]) : std::nullopt;
}

TEST(ColumnReader, EqualsTheReaderOnRandomJson) {
  const std::vector<std::string> names = {"n3", "n1", "n7", "n0"};
  column_reader columns({}, names);
  reader values({});
  std::mt19937 random(1);
  int shortcuts = 0;
  for (int i = 0; i < 8000; ++i) {
    std::string text = values::random_json(random, 2);
    if (i % 4 == 0) values::damage_json(random, text);
    const auto row = columns.read({.value = as_bytes(text)});
    if (values::json_cursor in(text); in.take_value().empty() || !in.is_at_end()) ASSERT_FALSE(row) << text;
    const value whole = values.read({.value = as_bytes(text)}).value().content.value;
    if (whole.kind() != connect::value_kind::map) continue;
    ASSERT_TRUE(row) << text;
    for (std::size_t k = 0; k < names.size(); ++k) {
      ASSERT_EQ(value_in(row->cells[k]), field_in(whole, names[k])) << text;
      shortcuts += row->cells[k].kind > cell_kind::value ? 1 : 0;
    }
  }
  EXPECT_GT(shortcuts, 500);
}

TEST(ColumnReader, OpensEnvelopesAndChangeEventsBetweenPlainRows) {
  using enum values::row_operation;
  column_reader columns({}, {"a"});
  for (const auto& [text, operation] :
       {std::pair(R"({"\u0061":7})", none), std::pair(R"({"schema":null,"payload":{"a":7}})", none),
        std::pair(R"({"a":7,"__deleted":true})", remove),
        std::pair(R"({"a":1,"op":"u","source":{"connector":"mysql"},"after":{"a":7}})", update)}) {
    ASSERT_TRUE(columns.read({.value = as_bytes(R"({"a":1})")}));
    const row_view row = columns.read({.value = as_bytes(text)}).value();
    EXPECT_EQ(row.operation, operation) << text;
    EXPECT_EQ(value_in(row.cells[0]), value(std::int64_t{7})) << text;
  }
  EXPECT_EQ(columns.read({}).value().cells[0].kind, cell_kind::missing);
}

TEST(AvroColumns, EqualTheWholeValueForEachFieldAlsoInDamagedData) {
  writer_schema writer(1, schema::parse_schema({.text = R"({"type":"record","name":"R","fields":[
      {"name":"a","type":"string"},{"name":"b","type":["null","int"]},{"name":"c","type":"double"},
      {"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
      {"name":"e","type":{"type":"map","values":{"type":"array","items":"float"}}},
      {"name":"f","type":["null","long","string"]},{"name":"g","type":["boolean","null"]},
      {"name":"h","type":{"type":"long","logicalType":"timestamp-micros"}}]})"})
                              .value());
  std::string intact;
  ASSERT_TRUE(writer.parsed().from_json(R"({"a":"ä","b":-3,"c":0.5,"d":"12.50","e":{"k":[1]},"f":"x","g":null,"h":1})",
                                        "", intact));
  EXPECT_EQ(values::to_readable({}, writer.read(as_bytes(intact))->value)["h"].text(), "1970-01-01T00:00:00.000001Z");
  std::mt19937 random(1);
  for (int i = 0; i < 4000; ++i) {
    const std::string name(1, static_cast<char>('a' + (i % 9)));
    std::string bytes = intact;
    if (const auto at = random() % bytes.size(); i >= 9) bytes[at] = static_cast<char>(random());
    cell got;
    const bool is_read = avro_columns::make(*writer.avro_plan(), {&name, 1})->read(as_bytes(bytes), {&got, 1});
    ASSERT_TRUE(is_read || bytes != intact) << name;
    if (const auto whole = writer.read(as_bytes(bytes)); whole && is_read) {
      ASSERT_EQ(value_in(got), field_in(whole->value, name)) << i;
    }
  }
}

TEST(WriterSchema, KeepsProtobufsNanosecondsAndUnsignedNumbers) {
  writer_schema writer(1, schema::parse_schema({.type = schema::format::protobuf, .text = R"(syntax = "proto3";
      import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp at = 1; uint64 n = 2; })"})
                              .value());
  const std::string json = R"({"at":"0001-02-03T04:05:06.123456789Z","n":18446744073709551615})";
  std::string bytes;
  ASSERT_TRUE(writer.parsed().from_json(json, "", bytes));
  const auto got = writer.read(as_bytes(bytes)).value();
  EXPECT_EQ(values::to_json(got.value), json);
  EXPECT_EQ(got.schema, writer.shape());
  EXPECT_EQ(values::logical_type_of(got.schema.field_type(0)).kind, values::logical_kind::instant);
}

TEST(WriterSchema, ReadsARecursiveSchemaWithoutAShape) {
  writer_schema writer(
      1,
      schema::parse_schema({.text = R"({"type":"record","name":"R","fields":[{"name":"next","type":["null","R"]}]})"})
          .value());
  EXPECT_FALSE(writer.shape());
  EXPECT_EQ(values::to_json(writer.read(as_bytes(std::string_view("\2\0", 2))).value().value),
            R"({"next":{"next":null}})");
}

TEST(WriterSchema, AStructOrARecursiveFieldLeavesTheTypesOfTheOtherColumns) {
  writer_schema writer(1, schema::parse_schema({.type = schema::format::protobuf, .text = R"(syntax = "proto3";
      import "google/protobuf/struct.proto"; message M { int64 n = 1; google.protobuf.Struct more = 2; M next = 3; })"})
                              .value());
  std::string bytes;
  ASSERT_TRUE(writer.parsed().from_json(R"({"n":1,"more":{"a":[2,0.5,null]},"next":{"n":3}})", "", bytes));
  EXPECT_EQ(values::to_json(writer.read_fields(as_bytes(bytes), nullptr).value().value),
            R"({"n":1,"more":{"a":[2,0.5,null]},"next":{"n":3,"more":null,"next":null}})");
  EXPECT_FALSE(writer.read(as_bytes(bytes)).value().schema);
}

TEST(WriterSchema, GivesConnectorsARecordWithUndeclaredPropertiesWithoutASchema) {
  writer_schema writer(1, schema::parse_schema({.type = schema::format::json, .text = R"({"type":"object","properties":
      {"day":{"type":"integer","title":"org.apache.kafka.connect.data.Date","connect.type":"int32"}}})"})
                              .value());
  EXPECT_TRUE(writer.read(as_bytes(R"({"day":1,"more":null})")).value().schema);
  const connect::typed_value got = writer.read(as_bytes(R"({"more":[0.1],"day":1})")).value();
  EXPECT_FALSE(got.schema);
  EXPECT_EQ(values::to_json(got.value), R"({"day":"1970-01-02","more":[0.1]})");
}

}  // namespace
}  // namespace moldau::records
