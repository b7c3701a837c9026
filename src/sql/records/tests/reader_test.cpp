// tests/registry/reader_test.cpp has the cases that need a registry.

#include "sql/records/reader.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/values/logical_types.hpp"

namespace moldau::records {
namespace {

using namespace std::string_view_literals;

std::string form_and_json(reader& in, std::string_view bytes, form as = form::detect) {
  const auto got = in.read_as(as, {.value = as_bytes(bytes)});
  if (!got) return got.error().message;
  return std::string(name_of(got->form)) + " " +
         values::to_json(values::to_readable(got->content.schema, got->content.value));
}

TEST(Reader, DetectsOnlyFormsThatCannotBeMistaken) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {R"({"schema":{"type":"int32","name":"io.debezium.time.Date"},"payload":1})", R"(envelope "1970-01-02")"},
      {R"({"schema":{"type":"int8"},"payload":1})", "envelope 1"},
      {R"({"schema":{"type":"int8"},"payload":300})", "Value (300) was out of range for int8"},
      {R"({"schema":{"type":"int8"},"payload":1,"x":2})", R"(json {"schema":{"type":"int8"},"payload":1,"x":2})"},
      {R"({"schema":null,"payload":[1.50]})", "envelope [1.50]"},
      {R"({"schema":"v1","payload":1})", R"(json {"schema":"v1","payload":1})"},
      {" [0.10, 18446744073709551617]", "json [0.10,18446744073709551617]"},
      {"\xef\xbb\xbf{}", "json {}"},
      {"12", R"(string "12")"},
      {"", R"(string "")"},
      {"[INFO] Grüße", R"(string "[INFO] Grüße")"},
      {"\0\0\0\0\0\0\0\7"sv, R"(bytes "AAAAAAAAAAc=")"},
      {"\xff", R"(bytes "/w==")"}};
  reader in({});
  for (const auto& [bytes, expected] : cases) {
    // The second time uses the reader's caches.
    for (int i = 0; i < 2; ++i) EXPECT_EQ(form_and_json(in, bytes), expected);
  }
  EXPECT_TRUE(in.read({}).value().content.value.is_null());
}

TEST(Reader, ReadsNumbersAndWindowsWhenTold) {
  reader in({});
  EXPECT_EQ(form_and_json(in, "12", form::json), "json 12");
  EXPECT_EQ(form_and_json(in, "\0\0\0\0\0\0\0\7"sv, form::int64), "int64 7");
  EXPECT_EQ(form_and_json(in, "\0\7"sv, form::int32), "The type int32 has 4 bytes, not 2.");
  EXPECT_EQ(form_and_json(in, "a\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\0"sv, form::session),
            R"(session {"key":"a","window_start":"1970-01-01T00:00:00Z","window_end":"1970-01-01T00:00:00.007Z"})");
}

TEST(Reader, SaysWhenItNeedsARegistry) {
  reader in({});
  EXPECT_THAT(in.read({.value = as_bytes("\0\0\0\0\7x"sv)}).value().note, ::testing::HasSubstr("schema id 7"));
  const header_view header{"__value_schema_id", as_bytes("\0\0\0\0\7"sv)};
  EXPECT_FALSE(in.read({.value = as_bytes("text"sv), .headers = {&header, 1}}));
}

}  // namespace
}  // namespace moldau::records
