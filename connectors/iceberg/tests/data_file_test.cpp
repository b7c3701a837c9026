#include "iceberg/data_file.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <limits>
#include <string>
#include <vector>

#include "fake_lake.hpp"
#include "iceberg/row_encoder.hpp"

namespace moldau::connectors::iceberg::test {
namespace {

template <typename Number>
std::string bound_of(Number number) {
  return {reinterpret_cast<const char*>(&number), sizeof number};
}

TEST(IcebergRows, OnlyARequiredColumnGetsItsFieldsDefaultAndOnlyAnOptionalOneTakesAnEmptyCell) {
  const auto encode = [](bool is_required, const schema& type, const value& one) {
    field root = parse_schema(json(R"({"type":"struct","fields":[{"id":1,"name":"n","type":"int"}]})")).value().root;
    root.children[0].is_required = is_required;
    const schema row = schema::structure("t.Value").field("n", type.optional());
    std::string out;
    return row_encoder(root, {}).encode(row, value::structure(row, {one}), out) ? out : "refused";
  };
  const std::string null(1, '\0');
  EXPECT_EQ(encode(true, schema::int32().with_default(7), value()), bound_of(7));
  EXPECT_EQ(encode(false, schema::int32().with_default(7), value()), null);
  EXPECT_EQ(encode(true, schema::int32(), value()), "refused");
  EXPECT_EQ(encode(false, schema::string(), ""), null);
  EXPECT_EQ(encode(true, schema::string(), ""), "refused");
}

TEST(IcebergDataFile, KeepsTheValuesNullsAndBoundsOfManyRows) {
  const field root = parse_schema(json(R"({"type":"struct","fields":[
      {"id":1,"name":"id","type":"long","required":true},{"id":2,"name":"name","type":"string"},
      {"id":3,"name":"late","type":"int"},{"id":4,"name":"share","type":"double"},
      {"id":5,"name":"never","type":"boolean"}]})"))
                         .value()
                         .root;
  constexpr std::int32_t count = 1000;
  row_encoder encoder(root, {});
  std::vector<std::string> rows(count);
  std::vector<const char*> starts;
  std::vector<value> given;
  for (std::int32_t i = 0; i < count; ++i) {
    const value share = i % 10 == 0 ? std::numeric_limits<double>::quiet_NaN() : (i % 400) - 0.5;
    given.push_back(value::map({{"id", std::int64_t{(i * 7 % count) - 3}},
                                {"name", i % 3 == 0 ? value() : value(std::to_string(i))},
                                {"late", i < 300 || i % 2 == 0 ? value() : value(i)},
                                {"share", share},
                                {"never", nullptr}}));
    std::string& row = rows[starts.size()];
    ASSERT_TRUE(encoder.encode({}, given.back(), row));
    starts.push_back(row.data());
  }
  const encoded_file file = encode_file(root, starts, {}, services_of(std::make_shared<fake_lake>()).open_file).value();

  const value written = values::parse_json(file.bytes).value();
  ASSERT_EQ(written.items().size(), given.size());
  for (std::size_t i = 0; i < given.size(); ++i) {
    EXPECT_EQ(written.items()[i]["1"], given[i]["id"]) << i;
    EXPECT_EQ(written.items()[i]["2"], given[i]["name"]) << i;
    EXPECT_EQ(values::to_json(written.items()[i]["3"]), values::to_json(given[i]["late"])) << i;
  }
  const std::vector<column_metrics>& metrics = file.description.metrics;
  ASSERT_EQ(metrics.size(), 5U);
  EXPECT_EQ(metrics[0].lower_bound, bound_of(std::int64_t{-3}));
  EXPECT_EQ(metrics[0].upper_bound, bound_of(std::int64_t{996}));
  EXPECT_EQ(metrics[1].null_count, 334);
  EXPECT_EQ(metrics[2].null_count, 650);
  EXPECT_EQ(metrics[2].lower_bound, bound_of(301));
  EXPECT_EQ(metrics[2].upper_bound, bound_of(999));
  EXPECT_EQ(metrics[3].nan_count, 100);
  EXPECT_EQ(metrics[3].lower_bound, bound_of(0.5));
  EXPECT_EQ(metrics[3].upper_bound, bound_of(398.5));
  EXPECT_EQ(metrics[4].null_count, count);
  EXPECT_FALSE(metrics[4].lower_bound);
}

}  // namespace
}  // namespace moldau::connectors::iceberg::test
