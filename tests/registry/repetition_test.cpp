// Small data and small schemas that repeat a long name or default until memory runs out.

#include <fmt/format.h>

#include "samples.hpp"

namespace moldau::registry_tests {
namespace {

constexpr std::size_t long_text_bytes = 100'000;

std::string json_array_of(std::string_view item, std::size_t count) {
  std::string out = fmt::format("[{}", item);
  while (--count > 0) out += fmt::format(",{}", item);
  return out + "]";
}

std::string payload_of_json(schema::parsed_schema& with, std::string_view json) {
  std::string out;
  must(with.from_json(json, {}, out));
  return out;
}

/// Each record has two fields of the previous one, with defaults.
std::string doubling_avro(int levels, std::string_view first_fields) {
  std::string out = fmt::format(R"({{"type":"record","name":"R0","fields":[{}]}})", first_fields);
  for (int level = 1; level <= levels; ++level) {
    out = fmt::format(R"({{"type":"record","name":"R{}","fields":[{{"name":"a","type":{},"default":{{}}}},)"
                      R"({{"name":"b","type":"R{}","default":{{}}}}]}})",
                      level, out, level - 1);
  }
  return out;
}

TEST(RepeatedTexts, AvroRefusesAValueThatIsMostlyDefaults) {
  const std::string field =
      fmt::format(R"({{"name":"s","type":"string","default":"{}"}})", std::string(long_text_bytes, 'x'));
  const auto list = parsed(format::avro, fmt::format(R"({{"type":"array","items":{}}})", avro_record(field)));
  EXPECT_GT(payload_of_json(*list, json_array_of("{}", 10)).size(), 10 * long_text_bytes);
  std::string out;
  EXPECT_THAT(failure_of(list->from_json(json_array_of("{}", 200), {}, out)), ::testing::HasSubstr("defaults"));
}

TEST(RepeatedTexts, AvroPrintsALongNameOnlyAFewTimes) {
  const std::string field =
      fmt::format(R"({{"name":"{}","type":"null","default":null}})", std::string(long_text_bytes, 'n'));
  const auto list = parsed(format::avro, fmt::format(R"({{"type":"array","items":{}}})", avro_record(field)));
  EXPECT_TRUE(list->to_json(as_bytes(payload_of_json(*list, json_array_of("{}", 3)))));
  const std::string many = payload_of_json(*list, json_array_of("{}", 200));
  EXPECT_FALSE(list->to_json(as_bytes(many)));
  EXPECT_FALSE(list->to_connect(as_bytes(many), {}));
}

TEST(RepeatedTexts, ProtobufRefusesDataThatRepeatsThemTooOften) {
  const std::string text(long_text_bytes, 'n');
  for (const auto& [items, item] : std::vector<std::pair<std::string, std::string>>{
           {fmt::format("message I {{ optional int32 {} = 1; }}", text), "{}"},
           {fmt::format(R"(message I {{ optional string s = 1 [default = "{}"]; }})", text), "{}"},
           {fmt::format("enum I {{ Z = 0; {} = 1; }}", text), "1"}}) {
    const auto list = parsed(format::protobuf, R"(syntax = "proto2"; message M { repeated I a = 1; } )" + items);
    for (const std::size_t count : {3U, 200U}) {
      const std::string payload = payload_of_json(*list, fmt::format(R"({{"a":{}}})", json_array_of(item, count)));
      EXPECT_EQ(list->to_json(as_bytes(payload)).has_value(), count == 3) << items.substr(0, 40);
      EXPECT_EQ(list->to_connect(as_bytes(payload), {}).has_value(), count == 3) << items.substr(0, 40);
    }
  }
}

TEST(RepeatedTexts, JsonSchemaFillsInALongDefaultOnlyAFewTimes) {
  const auto list =
      parsed(format::json,
             fmt::format(R"({{"type":"array","items":{{"properties":{{"s":{{"type":"string","default":"{}"}}}}}}}})",
                         std::string(long_text_bytes, 'x')));
  EXPECT_TRUE(list->to_connect(as_bytes(json_array_of("{}", 3)), {}));
  EXPECT_THAT(failure_of(list->to_connect(as_bytes(json_array_of("{}", 200)), {})), ::testing::HasSubstr("too often"));
}

TEST(RepeatedTexts, ConnectRefusesASchemaThatReusesALongNameTooOften) {
  const std::string field =
      fmt::format(R"({{"name":"{}","type":"null","default":null}})", std::string(long_text_bytes, 'n'));
  EXPECT_TRUE(parsed(format::avro, doubling_avro(2, field))->to_connect({}, {}));
  EXPECT_THAT(failure_of(parsed(format::avro, doubling_avro(8, field))->to_connect({}, {})),
              ::testing::HasSubstr("too long"));
}

TEST(RepeatedTexts, UsesOfATypeShareTheirConnectSchemas) {
  const auto nested = parsed(format::avro, doubling_avro(3, ""));
  const connect::schema shape = must(nested->to_connect({}, {})).schema;
  EXPECT_TRUE(shape.field_type(0).field_type(0).is(shape.field_type(1).field_type(0)));
}

}  // namespace
}  // namespace moldau::registry_tests
