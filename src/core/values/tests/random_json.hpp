#pragma once

#include <iterator>
#include <random>
#include <string>
#include <string_view>

namespace moldau::values {

inline std::string random_json_number(std::mt19937& random) {
  const auto digits = [&](std::size_t count) {
    std::string out;
    while (out.size() < count) out += static_cast<char>('0' + (random() % 10));
    return out;
  };
  std::string out = random() % 2 == 0 ? "-" : "";
  out += random() % 4 == 0 ? "0" : std::to_string(1 + (random() % 9)) + digits(random() % (random() % 2 == 0 ? 4 : 21));
  if (random() % 2 == 0) out += "." + digits(1 + (random() % 16));
  if (random() % 8 == 0) out += "e-" + digits(1);
  return out;
}

/// Some of these strings are invalid.
inline std::string random_json_string(std::mt19937& random) {
  constexpr std::string_view pieces[] = {"a",
                                         "plain text",
                                         " !#[]{},:~\x7f",
                                         R"(\"\\\/)",
                                         R"(\b\f\n\r\t)",
                                         R"(\u0000)",
                                         R"(\u007f\u0080\u07FF\u0800\uffff)",
                                         R"(\ud800\udc00)",
                                         R"(\uDBFF\uDFFF)",
                                         "\xc3\xa9",
                                         "\xe2\x82\xac",
                                         "\xf0\x9f\x99\x82"};
  constexpr std::string_view wrong[] = {R"(\ud83d)", R"(\ude00)",    R"(\u12g4)", R"(\x)",           "\x1f",
                                        "\x80",      "\xed\xa0\x80", "\xc0\x80",  "\xf4\x90\x80\x80"};
  std::string out = "\"";
  for (auto left = random() % 5; left > 0; --left) {
    out += random() % 20 == 0 ? wrong[random() % std::size(wrong)] : pieces[random() % std::size(pieces)];
  }
  return out + "\"";
}

inline std::string random_json(std::mt19937& random, int depth) {
  constexpr std::string_view leaves[] = {"0",
                                         "-0",
                                         "-0.0",
                                         "1.50",
                                         "1e3",
                                         "2E-07",
                                         "0.10000000000000001",
                                         "0.1234567890123456789012",
                                         "9223372036854775807",
                                         "9223372036854775808",
                                         "-9223372036854775808",
                                         "-9223372036854775809",
                                         "18446744073709551616",
                                         "1e400",
                                         "1e-400",
                                         "4.9e-324",
                                         "NaN",
                                         "true",
                                         "false",
                                         "null",
                                         "[]",
                                         "{ }"};
  const auto kind = depth == 0 ? 0 : random() % 3;
  if (kind == 0) {
    const auto leaf = random() % 3;
    if (leaf == 0) return std::string(leaves[random() % std::size(leaves)]);
    return leaf == 1 ? random_json_number(random) : random_json_string(random);
  }
  std::string out = kind == 1 ? "[" : "{";
  for (auto left = 1 + (random() % 3); left > 0; --left) {
    if (kind == 2) out += "\"n" + std::to_string(random() % 9) + "\" :";
    out += random_json(random, depth - 1) + (left > 1 ? ",\n" : "");
  }
  return out + (kind == 1 ? "]" : " }");
}

/// Inserts, removes or replaces one byte.
inline void damage_json(std::mt19937& random, std::string& text) {
  constexpr std::string_view damage = "\"\\{}[],:.-+eE012 \t\x01\xc3tnu";
  const auto at = random() % text.size();
  const auto removed = random() % 2;
  const auto added = random() % 2;
  text.replace(at, removed, added, damage[random() % damage.size()]);
}

}  // namespace moldau::values
