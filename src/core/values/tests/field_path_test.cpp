#include "core/values/field_path.hpp"

#include <gtest/gtest.h>

#include "core/values/json.hpp"

namespace moldau::values {
namespace {

std::string json_or_missing(const connect::value* found) {
  return found == nullptr ? "missing" : to_json(*found);
}

TEST(FieldPath, PrefersAWholeNameAndTellsNullFromMissing) {
  const auto in = parse_json(R"({"a":{"b":1,"c.d":2,"e":3},"a.e":4,"x.y":{"z":5},"n":null,"`q":{"r":6}})").value();
  const std::pair<const char*, const char*> cases[] = {
      {"a.b", "1"},  {"a.c.d", "2"},    {"a.e", "4"},       {"`a`.e", "3"},       {"`x.y`.z", "5"},  {"`q.r", "6"},
      {"n", "null"}, {"n.a.b", "null"}, {"a.z", "missing"}, {"a.b.c", "missing"}, {"a.", "missing"}, {"", "missing"}};
  for (const auto& [path, expected] : cases) EXPECT_EQ(json_or_missing(find_field(in, path)), expected) << path;
}

TEST(FieldPath, SplitsAsKafkasTransformsDo) {
  using names = std::vector<std::string>;
  EXPECT_EQ(split_field_path("a.`b.c`.d").value(), (names{"a", "b.c", "d"}));
  EXPECT_EQ(split_field_path("`a\\`.b`.c`d").value(), (names{"a`.b", "c`d"}));
  EXPECT_EQ(split_field_path("a..").value(), (names{"a", "", ""}));
  EXPECT_FALSE(split_field_path("a.`b"));
}

TEST(FieldPath, FollowsJsonPointers) {
  const auto in = parse_json(R"({"a/b":[{"~1":7}]})").value();
  EXPECT_EQ(json_or_missing(find_by_pointer(in, "/a~1b/0/~01")), "7");
  EXPECT_EQ(json_or_missing(find_by_pointer(in, "/a~1b/1")), "missing");
}

TEST(FieldPath, FindsSchemasThroughStructuresAndMaps) {
  using connect::schema;
  const schema inner = schema::structure().field("day", schema::date());
  const schema outer = schema::structure().field("one", inner).field("many", schema::map(schema::string(), inner));
  EXPECT_EQ(find_field_type(outer, "one.day"), schema::date());
  EXPECT_EQ(find_field_type(outer, "many.k.day"), schema::date());
  EXPECT_FALSE(find_field_type(outer, "one.night"));
}

}  // namespace
}  // namespace moldau::values
