#include "../inferred_format.hpp"

#include <gtest/gtest.h>

#include "../avro_writer.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::s3 {
namespace {

using connect::schema;
using connect::schema_type;
using connect::value;

/// Writes Avro, and keeps the rows that it gets.
struct recording_format final : object_format {
  explicit recording_format(std::vector<value>& to) : rows(to) {}
  result<void> prepare(const schema& type, const value& one, std::string& prepared) override {
    rows.push_back(one);
    return avro->prepare(type, one, prepared);
  }
  result<std::unique_ptr<object_encoder>> open(const schema& type) override { return avro->open(type); }

  std::vector<value>& rows;
  std::unique_ptr<object_format> avro = make_avro_format({});
};

/// The row that a file of one record has.
value written_row(const value& given, bool keeps_types) {
  std::vector<value> rows;
  const auto format = with_inferred_schemas(std::make_unique<recording_format>(rows), keeps_types);
  const auto encoder = format->open({}).value();
  std::string prepared;
  std::string out;
  EXPECT_TRUE(format->prepare({}, given, prepared) && encoder->add(given, prepared, out) && encoder->finish(out));
  return rows.at(0);
}

value document_with(const char* balance) {
  return value::map(
      {{"_id", std::int64_t{1}},
       {"score", std::int64_t{5}},
       {"visits", values::declare_number(std::int64_t{3})},
       {"raw", value::bytes(as_bytes("ab"))},
       {"c", value::map({{"balance", values::declare_number(connect::parse_decimal(balance).value())}})}});
}

TEST(InferredFormat, WithTypedValuesAllFilesOfDocumentsHaveTheSameColumns) {
  const schema first = written_row(document_with("7"), true).type();
  EXPECT_EQ(first.field_type(0).type(), schema_type::int64);
  EXPECT_EQ(first.field_type(1).type(), schema_type::float64);
  EXPECT_EQ(first.field_type(2).type(), schema_type::int64);
  EXPECT_EQ(first.field_type(3).type(), schema_type::bytes);
  for (const char* balance : {"10.5", "-0.001", "1234567890123456.78"}) {
    const value row = written_row(document_with(balance), true);
    EXPECT_EQ(row.type(), first) << balance;
    EXPECT_EQ(row["c"]["balance"], connect::parse_decimal(balance, 18).value());
  }
}

TEST(InferredFormat, ADecimalThatNoColumnHoldsKeepsItsDigitsAsText) {
  EXPECT_EQ(written_row(document_with("0.12345678901234567890123"), true)["c"]["balance"].text(),
            "0.12345678901234567890123");
}

TEST(InferredFormat, WithoutTypedValuesNumbersAreDoublesOrText) {
  EXPECT_EQ(written_row(document_with("10.5"), false)["_id"], value(1.0));
  EXPECT_EQ(written_row(document_with("10.5"), false)["c"]["balance"], value(10.5));
  EXPECT_EQ(written_row(document_with("1234567890123456.78"), false)["c"]["balance"].text(), "1234567890123456.78");
}

}  // namespace
}  // namespace moldau::connectors::s3
