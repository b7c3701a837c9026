#include "../index_fields.hpp"

#include <gtest/gtest.h>

#include "core/values/json.hpp"
#include "core/values/written_numbers.hpp"

namespace moldau::connectors::search {
namespace {

using connect::schema;
using connect::value;

index_fields::findings compare(std::string_view mapping, std::string_view document) {
  return index_fields(values::parse_json(mapping).value())
      .compare({}, values::parse_record_json(document).value(), true);
}

TEST(IndexFields, MapsOnlyTheNewFieldsOfASchemaWhateverTheirFirstValues) {
  const schema inner =
      schema::structure("t.Inner").field("code", schema::string()).field("price", schema::decimal(2).optional());
  const schema type = schema::structure("t.Value").field("id", schema::int32()).field("inner", inner);
  const index_fields fields(values::parse_json(R"({"properties":{"id":{"type":"integer"}}})").value());
  const value row = value::structure(type, {1, value::structure(inner, {"2024-01-01", value()})});
  const value added = values::parse_json(fields.compare(type, row, true).additions).value()["properties"];
  EXPECT_EQ(added.map_size(), 1U);
  EXPECT_EQ(added["inner"]["properties"]["code"]["type"].text(), "text");
  EXPECT_EQ(added["inner"]["properties"]["price"]["type"].text(), "double");
}

TEST(IndexFields, MapsAWholeNumberWithoutASchemaForLaterFractions) {
  const value added = values::parse_json(compare("{}", R"({"p":5,"user_id":5})").additions).value()["properties"];
  EXPECT_EQ(added["p"]["type"].text(), "double");
  EXPECT_EQ(added["user_id"]["type"].text(), "long");
  EXPECT_EQ(compare(R"({"dynamic":"strict"})", R"({"p":5})").additions, "");
}

TEST(IndexFields, FindsOnlyTheNumbersThatAMappingChanges) {
  constexpr std::string_view mapping = R"({"properties":{"l":{"type":"long"},"f":{"type":"float"},"d":{"type":"double"},
      "s":{"type":"scaled_float","scaling_factor":100}}})";
  EXPECT_TRUE(compare(mapping, R"({"l":4.0,"f":19.99,"d":9007199254740992,"s":19.99})").losses.empty());
  EXPECT_EQ(compare(mapping, R"({"l":4.5,"f":1234567.89,"d":9007199254740993,"s":19.999})").losses.size(), 4U);
}

}  // namespace
}  // namespace moldau::connectors::search
