#include <gtest/gtest.h>

#include <bit>
#include <chrono>
#include <cmath>
#include <limits>
#include <random>
#include <string>
#include <vector>

#include "core/values/backoff.hpp"
#include "core/values/base64.hpp"
#include "core/values/calendar.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/percent_encoding.hpp"
#include "core/values/written_numbers.hpp"

namespace moldau::values {
namespace {

using connect::value;
using connect::value_kind;

TEST(Base64, RoundTripsTheExamplesOfItsStandard) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"", ""}, {"f", "Zg=="}, {"fo", "Zm8="}, {"foo", "Zm9v"}, {"foob", "Zm9vYg=="}, {"\xfb\xff", "+/8="}};
  for (const auto& [plain, encoded] : cases) {
    EXPECT_EQ(to_base64(as_bytes(plain)), encoded);
    EXPECT_EQ(from_base64(encoded), plain);
  }
  EXPECT_EQ(from_base64("Zg"), "f");
  for (const char* wrong : {"Z", "Zg=", "====", "Z===", "Zm 9", "Zg==Zg=="}) EXPECT_FALSE(from_base64(wrong)) << wrong;
}

TEST(Calendar, AgreesWithTheStandardLibraryAndRoundTrips) {
  for (std::int64_t days = -1'000'000; days < 1'000'000; days += 97) {
    const std::chrono::year_month_day expected{std::chrono::sys_days(std::chrono::days(days))};
    ASSERT_EQ(to_civil(days), (civil_date{int(expected.year()), unsigned(expected.month()), unsigned(expected.day())}));
    for (const calendar kind : {calendar::gregorian, calendar::java_util}) {
      const civil_date date = to_civil(days, kind);
      ASSERT_EQ(to_days(date.year, date.month, date.day, kind), days);
    }
  }
  EXPECT_EQ(to_civil(to_days(1582, 10, 15) - 1, calendar::java_util), (civil_date{1582, 10, 4}));
}

TEST(JavaText, PrintsValuesAsJavaDoes) {
  EXPECT_EQ(java_text(value::array({1e7, 0.001, 1e-4, -0.0, 100.0, 4.9e-324, 1.4e-45F, 0.1F, nullptr})),
            "[1.0E7, 0.001, 1.0E-4, -0.0, 100.0, 4.9E-324, 1.4E-45, 0.1, null]");
  EXPECT_EQ(java_text(value::array({"", "a"})), "[, a]");
  EXPECT_EQ(java_text(value::timestamp(-1)), "Wed Dec 31 23:59:59 UTC 1969");
  EXPECT_EQ(java_text(value::decimal(as_bytes("\x0c"), -2)), "1.2E+3");
}

TEST(Json, KeepsEveryNumberExact) {
  for (const char* text : {"9223372036854775807", "-9223372036854775808", "18446744073709551615",
                           "-123456789012345678901234567890", "12345678901234567.89", "0.1", "-0.0", "4.9E-324"}) {
    EXPECT_EQ(to_json(parse_json(text).value()), text);
  }
  EXPECT_EQ(parse_json("0.10000000000000001").value(), value(0.1));
  EXPECT_EQ(parse_json("1e-400").value().kind(), value_kind::decimal);
  EXPECT_EQ(parse_json("1.50", json_fractions::decimal).value().scale(), 2);
}

TEST(Json, RoundTripsSeededDoubles) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 5000; ++i) {
    const value number = std::bit_cast<double>(random());
    if (std::isfinite(number.number())) ASSERT_EQ(parse_json(to_json(number)).value(), number) << to_json(number);
  }
}

TEST(Json, RefusesDataAfterTheDocumentAndInputAboveItsLimits) {
  const std::string deepest = std::string(json_depth_max, '[') + std::string(json_depth_max, ']');
  std::string written;
  EXPECT_TRUE(append_json(written, parse_json(deepest).value()));
  for (const std::string& text : {std::string("{} {}"), std::string("1\0 2", 4), "[" + deepest + "]",
                                  "0." + std::string(1000, '1'), std::string("1e-99999"), std::string()}) {
    EXPECT_FALSE(parse_json(text)) << text;
  }
}

TEST(Json, KeepsTheLastOfEqualNamesInSmallAndLargeObjects) {
  for (const std::size_t size : {2, 100}) {
    std::string text = "{";
    for (std::size_t i = 0; i < 2 * size; ++i) text += '"' + std::to_string(i % size) + "\":" + std::to_string(i) + ',';
    text.back() = '}';
    const value object = parse_json(text).value();
    ASSERT_EQ(object.map_size(), size);
    for (std::size_t i = 0; i < size; ++i) EXPECT_EQ(object.map_value(i), value(static_cast<std::int64_t>(size + i)));
  }
}

TEST(Json, WritesEachStyleAndRefusesTextThatIsNotUtf8) {
  const value entries = value::map({{1, value::date(1)}, {"\"\n\x01", std::numeric_limits<double>::infinity()}});
  EXPECT_EQ(to_json(entries), R"([[1,1],["\"\n\u0001","Infinity"]])");
  std::string text;
  ASSERT_TRUE(append_json(text, value::map({{1, value::date(1)}}), {.has_dates_in_ms = true}));
  EXPECT_FALSE(append_json(text, value::array({"a", "\xff"})));
  EXPECT_EQ(text, R"([{"key":1,"value":86400000}])");
  text.clear();
  append_json_string(text, "a\xff\u00e9");
  EXPECT_EQ(text, "\"a\ufffd\u00e9\"");
}

TEST(RecordJson, NumbersKeepTheirTextAndTheirKind) {
  for (const std::string& text : std::vector<std::string>{"1.50",
                                                          "1e3",
                                                          "1E+03",
                                                          "12.5e-3",
                                                          "0.05e2",
                                                          "-0",
                                                          "-0.00",
                                                          "0e0",
                                                          "0.0E-5",
                                                          "12345678.9",
                                                          "0.00001",
                                                          "0.10000000000000001",
                                                          "0.10000000000000000000",
                                                          "9.999999999999999161e22",
                                                          "1e23",
                                                          "999999999999999.0",
                                                          "1000000000000000.00",
                                                          "-0.00000000000010",
                                                          "5e-324",
                                                          "1e-400",
                                                          "1.7976931348623157e+308",
                                                          "0.0000001234567890123456789012",
                                                          "1.2345678901234567890123e25",
                                                          "18446744073709551616",
                                                          "0." + std::string(300, '1')}) {
    const value read = parse_record_json(text).value();
    EXPECT_EQ(to_json(value::array({read})), "[" + text + "]");
    EXPECT_EQ(read, parse_json(text).value()) << text;
  }
  EXPECT_EQ(java_text(parse_record_json("1.50").value()), "1.50");
  EXPECT_EQ(to_json(parse_json("1.50").value()), "1.5");
  EXPECT_FALSE(parse_record_json("1e00001"));
}

TEST(PercentEncoding, EncodesAllButLettersDigitsAndTheKeptCharacters) {
  EXPECT_EQ(percent_encode("aZ9-._~ /%*\xC3\xA9"), "aZ9-._~%20%2F%25%2A%C3%A9");
  EXPECT_EQ(percent_encode("a/b~", "/"), "a/b%7E");
}

TEST(PercentEncoding, DecodesEveryByteAndKeepsMalformedEscapes) {
  std::string bytes;
  for (int code = 0; code < 256; ++code) bytes.push_back(static_cast<char>(code));
  EXPECT_EQ(percent_decode(percent_encode(bytes)), bytes);
  EXPECT_EQ(percent_decode("a+%2f%zz%-1%4"), "a+/%zz%-1%4");
  EXPECT_EQ(percent_decode("a+%2B", true), "a +");
}

TEST(Backoff, DoublesUpToItsLimitWithoutOverflow) {
  constexpr std::int64_t largest = std::numeric_limits<std::int64_t>::max();
  EXPECT_EQ(backoff_ms(100, 0, 1000), 100);
  EXPECT_EQ(backoff_ms(100, 3, 1000), 800);
  EXPECT_EQ(backoff_ms(100, 4, 1000), 1000);
  EXPECT_EQ(next_backoff_ms(0, 100, 1000), 100);
  EXPECT_EQ(next_backoff_ms(100, 100, 1000), 200);
  EXPECT_EQ(next_backoff_ms(800, 100, 1000), 1000);
  EXPECT_EQ(backoff_ms(2000, 0, 1000), 1000);
  EXPECT_EQ(backoff_ms(0, largest, 1000), 0);
  EXPECT_EQ(backoff_ms(3, largest, largest), largest);
}

}  // namespace
}  // namespace moldau::values
