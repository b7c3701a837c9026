#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/json.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::test_support {

/// Generates values without schemas: every kind of scalar, nulls, and nested arrays and maps of mixed contents.
class random_values {
 public:
  explicit random_values(std::uint64_t seed) : random_(seed) {}

  connect::value scalar() {
    using connect::value;
    using namespace std::string_view_literals;
    static constexpr std::string_view texts[] = {"",
                                                 "a",
                                                 "7",
                                                 "07",
                                                 "-1.5",
                                                 "1e999",
                                                 "true",
                                                 "null",
                                                 "[1,[2]]",
                                                 R"({"a":{}})",
                                                 "2024-02-29",
                                                 "12:00:00.25",
                                                 "2024-02-29T23:00:00Z",
                                                 "::1",
                                                 "a,b\t\"c\"\\",
                                                 "two\r\nlines",
                                                 "ä€😀",
                                                 "\0"sv,
                                                 "\xff",
                                                 "..",
                                                 " a "};
    static constexpr std::int64_t integers[] = {0, 1, -1, 127, 256, 1'700'000'000, INT64_MAX, INT64_MIN};
    static constexpr double floats[] = {
        0.1, -0.0, 1, 1e30, 1e-300, std::numeric_limits<double>::quiet_NaN(), -std::numeric_limits<double>::infinity()};
    static constexpr const char* decimals[] = {"0", "12.50", "-0.12345678901234567890123", "18446744073709551616"};
    const auto small = static_cast<std::int32_t>(below(200'000)) - 100'000;
    switch (below(16)) {
      case 0:
      case 1:
        return {};
      case 2:
        return below(2) == 0;
      case 3:
        return static_cast<std::int8_t>(small);
      case 4:
        return small;
      case 5:
      case 6:
        return pick(integers);
      case 7:
        return static_cast<float>(small) / 7;
      case 8:
        return pick(floats);
      case 9:
        return connect::parse_decimal(pick(decimals)).value();
      case 10:
        return value::bytes(as_bytes(pick(texts)));
      case 11:
        if (below(3) == 0) return value::date(small);
        return below(2) == 0 ? value::time(std::abs(small)) : value::timestamp(std::int64_t{small} * 999'999'999);
      default:
        return pick(texts);
    }
  }

  /// A few values are nested more deeply than JSON allows.
  connect::value any() {
    connect::value out = nested(4);
    const int levels = below(100) == 0 ? values::json_depth_max + 1 : 0;
    for (int i = 0; i < levels; ++i) out = connect::value::array({out});
    return out;
  }

  /// A JSON number in any notation, with up to 40 digits.
  std::string number_text() {
    const auto digits = [&](std::uint64_t count) {
      std::string out;
      while (out.size() < count) out.push_back(below(3) == 0 ? '0' : static_cast<char>('0' + below(10)));
      return out;
    };
    static constexpr const char* exponents[] = {"e", "E", "e+", "E-", "e-"};
    const std::uint64_t most = below(2) == 0 ? 4 : 20;
    std::string out = below(3) == 0 ? "-" : "";
    out += below(3) == 0 ? "0" : std::to_string(1 + below(9));
    if (!out.ends_with('0')) out += digits(below(most));
    if (below(4) != 0) out += "." + digits(1 + below(most));
    if (below(3) == 0) out += pick(exponents);
    if (out.back() < '0' || out.back() > '9') out += digits(1 + below(2));
    return out;
  }

 private:
  std::uint64_t below(std::uint64_t end) { return random_() % end; }

  template <typename T, std::size_t Size>
  T pick(const T (&choices)[Size]) {
    return choices[below(Size)];
  }

  connect::value nested(int depth) {
    using connect::value;
    static constexpr const char* names[] = {"a", "a", "b", "b", "a.b", "", "7", "07", "@timestamp"};
    const std::uint64_t shape = depth == 0 ? 0 : below(5);
    if (shape < 2) return scalar();
    std::vector<value> items(below(4));
    for (value& item : items) item = nested(depth - 1);
    if (shape == 2) return value::array(items);
    std::vector<value::entry> entries;
    for (const value& item : items) {
      const value key = below(20) == 0 ? nested(depth - 1) : value(pick(names));
      if (std::ranges::count(entries, key, &value::entry::first) == 0) entries.emplace_back(key, item);
    }
    return value::map(entries);
  }

  std::mt19937_64 random_;
};

/// Calls `check` with a generator for each seed, until one fails. MOLDAU_SIM_SEEDS gives their number, and
/// MOLDAU_SIM_FIRST the first.
template <typename Check>
void for_each_seed(Check check) {
  const auto setting = [](const char* name, std::uint64_t otherwise) -> std::uint64_t {
    const char* const text = std::getenv(name);
    return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
  };
  const std::uint64_t first = setting("MOLDAU_SIM_FIRST", 1);
  const std::uint64_t end = first + setting("MOLDAU_SIM_SEEDS", 5);
  for (std::uint64_t seed = first; seed < end && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    random_values random(seed);
    check(random);
  }
}

/// Parses JSON and writes it again. Fails the test if it isn't JSON.
inline std::string as_json_reads(std::string_view json) {
  const auto parsed = values::parse_json(json);
  EXPECT_TRUE(parsed) << json;
  return parsed ? values::to_json(*parsed) : "";
}

}  // namespace moldau::connectors::test_support
