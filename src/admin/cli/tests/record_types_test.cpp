#include "admin/cli/records/record_types.hpp"

#include <gtest/gtest.h>

namespace moldau::cli {
namespace {

using namespace std::string_view_literals;

std::string shown(std::string_view type, std::string_view bytes) {
  std::string out;
  append_as(out, record_type_of(type).value(), as_bytes(bytes));
  return out;
}

TEST(RecordTypes, ShowNumbersAndWindowedKeysAsPeopleReadThem) {
  EXPECT_EQ(shown("int64", "\0\0\0\0\0\0\1\0"sv), "256");
  EXPECT_EQ(shown("int32", "\xff\xff\xff\xff"sv), "-1");
  EXPECT_EQ(shown("windowed", "anna\0\0\0\0\0\0\x03\xe8"sv), "anna@1970-01-01T00:00:01.000Z");
  EXPECT_EQ(shown("session", "anna\0\0\0\0\0\0\x07\xd0\0\0\0\0\0\0\x03\xe8"sv),
            "anna@1970-01-01T00:00:01.000Z/1970-01-01T00:00:02.000Z");
  EXPECT_EQ(shown("hex", "a\xff"sv), "0x61ff");
}

TEST(RecordTypes, ShowBytesThatAreNoSuchThingInHex) {
  EXPECT_EQ(shown("int64", "abc"sv), "0x616263");
  EXPECT_EQ(shown("session", "abc"sv), "0x616263");
}

TEST(RecordTypes, AreNumbersAndObjectsInJson) {
  EXPECT_EQ(json_as(record_type::int64, as_bytes("\0\0\0\0\0\0\1\0"sv)), json(256));
  EXPECT_EQ(json_as(record_type::session, as_bytes("b\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\1"sv)),
            json({{"key", "b"}, {"start", 1}, {"end", 2}}));
  EXPECT_EQ(json_as(record_type::windowed, std::nullopt), json());
}

TEST(RecordTypes, NameTheTypesThatThereAre) {
  const auto wrong = record_type_of("long");
  ASSERT_FALSE(wrong);
  EXPECT_EQ(wrong.error().message,
            "'long' is no type of keys and values: there are string, int32, int64, double, hex, windowed, session");
}

}  // namespace
}  // namespace moldau::cli
