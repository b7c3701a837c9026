#include <gtest/gtest.h>

#include <random>
#include <string>

#include "core/values/hex.hpp"
#include "core/values/iso_time.hpp"
#include "core/values/letter_case.hpp"
#include "core/values/unicode.hpp"

namespace moldau::values {
namespace {

TEST(Hex, WritesLowerCaseAndReadsBothCases) {
  const std::string bytes("\0\x7f\xab", 3);
  EXPECT_EQ(to_hex(bytes), "007fab");
  EXPECT_EQ(from_hex("007FaB"), bytes);
  for (const char* const text : {"0", "0g", "-1", "+1", " 1", "0x"}) EXPECT_FALSE(from_hex(text)) << text;
}

TEST(LetterCase, ChangesOnlyAsciiLetters) {
  EXPECT_EQ(lower_case("@AZ[É"), "@az[É");
  EXPECT_EQ(upper_case("`az{é"), "`AZ{é");
  EXPECT_TRUE(equal_ignoring_case("Bearer", "bEARER"));
  EXPECT_FALSE(equal_ignoring_case("Bearer", "Bear"));
}

TEST(Unicode, EncodesAndDecodesSequencesOfEveryLength) {
  for (const auto& [code, sequence] : {std::pair{U'a', "a"}, {U'é', "é"}, {U'€', "€"}, {U'😀', "😀"}}) {
    std::string encoded;
    append_utf8(encoded, code);
    EXPECT_EQ(encoded, sequence);
    EXPECT_TRUE(code_point(sequence) == code) << sequence;
  }
  EXPECT_TRUE(to_utf16(U'€') == u"€");
  EXPECT_TRUE(to_utf16(U'😀') == u"😀");
}

TEST(Unicode, WritesASurrogateAsJavasModifiedUtf8Does) {
  std::string encoded;
  append_utf8(encoded, 0xd83d);
  EXPECT_EQ(encoded, "\xed\xa0\xbd");
}

TEST(Unicode, ConvertsLatin1AndRefusesOtherText) {
  EXPECT_EQ(latin1_to_utf8("a\xe9\xff"), "aéÿ");
  EXPECT_EQ(utf8_to_latin1("aéÿ"), "a\xe9\xff");
  for (const char* const text : {"Ā", "\xc3", "\xc3z", "\xc1\x81", "\xa9"}) EXPECT_FALSE(utf8_to_latin1(text)) << text;
}

TEST(IsoTime, ReadsBackWhatItWrites) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 1000; ++i) {
    const auto ms = static_cast<std::int64_t>(random() % 253'402'300'800'000) - 10'000'000'000'000;
    EXPECT_EQ(parse_iso_time(format_iso_time(ms)).value().ms, ms);
  }
}

TEST(IsoTime, TellsWhetherTheTextHasAnOffset) {
  for (const char* const text : {"2026-01-31T12:00:00Z", "2026-01-31t13:30+0130", "2026-01-31 09:00:00,0009-03"}) {
    EXPECT_EQ(parse_iso_time(text).value().ms, 1'769'860'800'000) << text;
    EXPECT_TRUE(parse_iso_time(text).value().has_offset) << text;
  }
  for (const char* const text : {"2026-01-31", "2026-01-31T12:00:00.5"}) {
    EXPECT_FALSE(parse_iso_time(text).value().has_offset) << text;
  }
}

TEST(IsoTime, RefusesTextThatNamesNoTime) {
  for (const char* const text : {"", "2026-", "2026-02-30", "2026-00-10", "2026-01", "2026-01-31T", "2026-01-31T24:00",
                                 "2026-01-31T12:00+", "2026-01-31T12:00 CET", "26-01-31"}) {
    EXPECT_FALSE(parse_iso_time(text)) << text;
  }
}

}  // namespace
}  // namespace moldau::values
