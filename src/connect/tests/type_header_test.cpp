#include "connect/tasks/type_header.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "connect/tasks/deletion_column.hpp"
#include "core/values/json.hpp"
#include "core/values/written_numbers.hpp"

namespace moldau::connect {
namespace {

schema price_row() {
  return schema::structure("shop.prices.Value")
      .field("day", schema::int32().named("io.debezium.time.Date"))
      .field("sum", schema::decimal(2).parameter("connect.decimal.precision", "9"))
      .field("span", schema::int64().named("io.debezium.time.MicroTime"));
}

typed_value read_with_header(std::string_view header, std::string_view json) {
  typed_value key;
  typed_value content{.value = values::parse_record_json(json).value()};
  type_header_reader().apply(header, key, content);
  return content;
}

TEST(TypeHeader, GivesPlainJsonTheTypesOfItsSource) {
  const std::string header(type_header_writer().describe({}, price_row(), true));
  EXPECT_EQ(header,
            R"json({"name":"shop.prices.Value","value":{"day":"date","sum":"decimal(9,2)","span":"time"}})json");
  const typed_value row = read_with_header(header, R"({"day":"1970-01-03","sum":2.5,"span":"-100:00:00.000001"})");
  EXPECT_EQ(row.value["day"], value::date(2));
  EXPECT_EQ(values::to_json(row.value["sum"]), "2.50");
  EXPECT_EQ(row.value["span"], value(std::int64_t{-360'000'000'001}));
}

TEST(TypeHeader, NamesTheUnitOfATimeThatIsANumber) {
  const std::string header(type_header_writer().describe({}, price_row(), false));
  EXPECT_TRUE(header.contains(R"json("span":"time(us)")json")) << header;
  const typed_value row = read_with_header(header, R"({"day":2,"sum":2.5,"span":1})");
  EXPECT_EQ(row.value["day"], value::date(2));
  EXPECT_EQ(row.schema.field_type(2).name(), "io.debezium.time.MicroTime");
  EXPECT_EQ(row.value["span"], value(std::int64_t{1}));
}

TEST(TypeHeader, LeavesARecordThatAnotherProgramHasChanged) {
  const std::string header(type_header_writer().describe({}, price_row(), true));
  for (const std::string_view json :
       {R"({"day":"today","sum":2.5,"span":null})", R"({"day":null,"sum":2.555,"span":null})",
        R"({"day":null,"sum":1,"span":null,"more":1})", R"({"day":null,"total":1,"span":null})"}) {
    const typed_value row = read_with_header(header, json);
    EXPECT_FALSE(row.schema) << json;
    EXPECT_EQ(values::to_json(row.value), json);
  }
  EXPECT_FALSE(read_with_header("{", R"({"day":null})").schema);
}

TEST(TypeHeader, GivesATombstoneTheKeyOfItsRow) {
  type_header_reader reader;
  const auto read_key = [&](const schema& content_type) {
    typed_value key{.value = value::map({{"id", std::int64_t{1}}})};
    typed_value content;
    reader.apply(type_header_writer().describe(schema::structure().field("id", schema::int32()), content_type, false),
                 key, content);
    return key.value;
  };
  EXPECT_EQ(read_key({})["id"], value(1));
  EXPECT_EQ(read_key({}), read_key(price_row()));
}

TEST(DeletionColumn, GivesADeletionTheSchemaOfTheRowsBeforeIt) {
  deletion_column column;
  typed_value row{price_row(), value::structure(price_row(), {2, value(), std::int64_t{0}})};
  column.apply(row, {}, false);
  typed_value deletion{.value = value::map({{"day", "1970-01-03"}, {"__deleted", true}})};
  column.apply(deletion, {}, false);
  EXPECT_EQ(values::to_json(row.value), R"({"day":2,"sum":null,"span":0,"__deleted":false})");
  EXPECT_EQ(values::to_json(deletion.value), R"({"day":2,"sum":null,"span":null,"__deleted":true})");
  EXPECT_TRUE(deletion.schema.is(row.schema));
}

TEST(DeletionColumn, LeavesTheRowsOfATopicWithoutDeletions) {
  const schema type = price_row().named("prices");
  typed_value row{type, value::structure(type, {2, value(), std::int64_t{0}})};
  deletion_column().apply(row, {}, false);
  EXPECT_TRUE(row.schema.is(type));
}

}  // namespace
}  // namespace moldau::connect
