// The JSON that the console and the tool show for a record, sent again. MOLDAU_SIM_SEEDS gives a longer run.

#include <cstdlib>
#include <map>

#include "core/schema/formats/variants.hpp"
#include "samples.hpp"
#include "value_generator.hpp"

namespace moldau::registry_tests {
namespace {

/// Calls `check` with a random schema of each format, and the Connect schema that it was made for.
template <typename Check>
void for_random_schemas(const Check& check) {
  const char* const setting = std::getenv("MOLDAU_SIM_SEEDS");
  const std::uint64_t seeds =
      std::max<std::uint64_t>(setting != nullptr ? std::strtoull(setting, nullptr, 10) : 0, 150);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    for (const format type : {format::avro, format::json, format::protobuf}) {
      value_generator random(seed, type == format::json   ? json_union_name
                                   : type == format::avro ? avro_union_name
                                                          : "");
      const connect::schema row = random.row_schema();
      const auto definition = schema::definition_for(type, row, {});
      if (!definition) continue;
      SCOPED_TRACE("seed " + std::to_string(seed) + ": " + definition->text);
      check(*parsed(type, definition->text), row, random);
    }
  }
}

TEST(ShownRecords, GiveTheSameBytesWhenTheyAreSentAgain) {
  std::map<format, int> compared;
  for_random_schemas([&](schema::parsed_schema& in, const connect::schema& row, value_generator& random) {
    for (int i = 0; i < 4; ++i) {
      std::string stored;
      if (!in.from_connect(row, random.value_of(row), {.validates_json = true}, stored)) continue;
      const auto shown = in.to_json(as_bytes(stored));
      // Protobuf's JSON has no form for a time beyond the year 9999.
      if (!shown && in.type() == format::protobuf) continue;
      ASSERT_TRUE(shown) << shown.error().message;
      // JSON has one NaN, whatever its bits. An export carries such a record's bytes too.
      if (shown->contains("\"NaN\"")) continue;
      std::string again;
      const auto sent = in.from_json(*shown, in.message_name(as_bytes(stored)), again);
      ASSERT_TRUE(sent) << *shown << ": " << sent.error().message;
      EXPECT_EQ(again, stored) << *shown;
      ++compared[in.type()];
    }
  });
  for (const format type : {format::avro, format::json, format::protobuf}) EXPECT_GT(compared[type], 200);
}

TEST(ShownRecords, BeginWithAnExampleThatFitsItsSchema) {
  for_random_schemas([](schema::parsed_schema& in, const connect::schema&, value_generator&) {
    std::string bytes;
    const auto sent = in.from_json(in.example_json(), "", bytes);
    // A placeholder may fit several branches of a `oneOf`.
    if (!sent && sent.error().message.contains("oneOf")) return;
    EXPECT_TRUE(sent) << in.example_json() << ": " << sent.error().message;
  });
  EXPECT_EQ(parsed(format::avro, avro_record(R"({"name":"n","type":"int"},{"name":"next","type":["null","R"]})"))
                ->example_json(),
            R"({"n":0,"next":null})");
  EXPECT_EQ(parsed(format::protobuf, R"(syntax = "proto3"; message M { repeated string a = 1; M next = 2; })")
                ->example_json(),
            R"({"a":[""]})");
}

TEST(AvroJson, TakesNoPrintedDecimalForItsBytes) {
  const auto decimal = parsed(format::avro, R"({"type":"bytes","logicalType":"decimal","precision":9,"scale":2})");
  const auto stored = [&](std::string_view json) {
    std::string bytes;
    const auto sent = schema::from_avro_json(*decimal, json, bytes);
    return sent ? must(decimal->to_json(as_bytes(bytes))) : sent.error().message;
  };
  EXPECT_EQ(stored("12.34"), R"("12.34")");
  EXPECT_EQ(stored(R"("\u0004\u00d2")"), R"("12.34")");
  EXPECT_EQ(stored(R"("\u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0004\u00d2")"), R"("12.34")");
  for (const char* printed : {R"("12.34")", R"("0.50")", R"("-1.5")"})
    EXPECT_THAT(stored(printed), HasSubstr("without quotes"));
  EXPECT_THAT(stored(R"("abcde")"), HasSubstr("precision"));
  EXPECT_THAT(stored(R"("")"), HasSubstr("no bytes"));
}

}  // namespace
}  // namespace moldau::registry_tests
