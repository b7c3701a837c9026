#include "core/values/envelope.hpp"

#include <gtest/gtest.h>

#include "core/values/change_event.hpp"
#include "core/values/logical_types.hpp"

namespace moldau::values {
namespace {

TEST(Envelope, GivesTheSameValueWithAndWithoutItsCachedSchema) {
  const std::string front =
      R"({"schema":{"type":"struct","fields":[{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal",)"
      R"("parameters":{"scale":"2"}},{"field":"n","type":"int8","optional":true,"default":7}]},"payload":)";
  envelope_reader reader({});
  for (const char* payload :
       {R"({"price":"BOI=","n":null}})", R"({"price":"BOI=","n":null}})", R"({"price":12.50}})"}) {
    const auto got = reader.read(front + payload).value().value();
    EXPECT_EQ(to_json(to_readable(got.schema, got.value)), R"({"price":12.50,"n":null})");
  }
  EXPECT_FALSE(reader.read(front + R"({"price":1,"n":300}})"));
  EXPECT_FALSE(reader.read(front + R"({"price":1},"more":{}})").value());
}

TEST(Envelope, IsNotMistakenForADocumentWithTheSameNames) {
  EXPECT_TRUE(is_envelope(parse_json(R"({"payload":1,"schema":null})").value()));
  EXPECT_FALSE(is_envelope(parse_json(R"({"schema":"orders.v1","payload":{}})").value()));
  EXPECT_FALSE(is_envelope(parse_json(R"({"schema":{"type":"object"},"payload":{}})").value()));
}

TEST(ChangeEvent, GivesItsOperationAndRow) {
  const auto check = [](std::string_view json, row_operation operation, std::string_view row) {
    const row_change got = read_row({{}, parse_json(json).value()}).value();
    EXPECT_EQ(got.operation, operation) << json;
    EXPECT_EQ(to_json(got.row.value), row.empty() ? json : row);
  };
  const std::string front = R"({"source":{"connector":"mysql"},)";
  check(front + R"("op":"u","before":{"a":1},"after":{"a":2}})", row_operation::update, R"({"a":2})");
  check(front + R"("op":"d","before":{"a":1},"after":null})", row_operation::remove, R"({"a":1})");
  check(front + R"("op":"t"})", row_operation::truncate, "null");
  check(R"({"source":{"connector":"mongodb"},"op":"c","after":"{\"a\": 1}"})", row_operation::insert, R"({"a":1})");
  check(R"({"source":"web","op":"u","before":1,"after":2})", row_operation::none, "");
  check(R"({"a":1,"__deleted":"true"})", row_operation::remove, "");
  check("null", row_operation::remove, "");
  EXPECT_FALSE(read_row({{}, parse_json(front + R"("op":"u","after":null})").value()}));
}

}  // namespace
}  // namespace moldau::values
