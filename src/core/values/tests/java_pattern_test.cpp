#include "core/values/java_pattern.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace moldau::values {
namespace {

struct pattern_case {
  const char* pattern;
  const char* matching;
  const char* other;
};

TEST(JavaPattern, GivesJavasSyntaxJavasMeaning) {
  const pattern_case cases[] = {
      {"(?i)shop-(.*)", "SHOP-a", "a-shop-a"},
      {"a|ab", "ab", "abc"},
      {"(?<n>a+)-\\k<n>", "aa-aa", "aa-a"},
      {"(a)\\11", "aa1", "a\t"},
      {"[a-z&&[^aeiou]]+", "xyz", "xaz"},
      {"[a-c[x-z]]+", "ax", "a]"},
      {"[^a[b]]", "c", "b"},
      {"[]a]+", "]a", "b"},
      {"[\\w-.]+", "a-.", "a,"},
      {"[[:digit:]]+", "12", "d"},
      {"[a-zA-Z0-9._-]{1,249}", "a.b-c", "a b"},
      {"\\p{Alpha}\\P{Digit}\\p{IsGreek}\\pL", "a-\u03b1\u00e9", "\u00e9-\u03b1\u00e9"},
      {"\\Qa.b\\E+", "a.bb", "axb"},
      {"\\u00e9\\uD83D\\uDE00\\0101\\x41", "\u00e9\U0001F600AA", "e"},
      {"(?i)\u00e9a", "\u00e9A", "\u00c9A"},
      {"(?iu)\u00e9", "\u00c9", "e"},
      {"(?U)\\w+", "\u00e9", "-"},
      {"(?x) a [b c] # comment\n d", "acd", "a d"},
      {"(?i:a)b", "Ab", "AB"},
      {"a++a|b", "b", "aa"},
      {"(?!_).*(?<!-dlq)", "orders", "orders-dlq"},
      {"a.b", "a\u00e9b", "a\rb"},
      {"", "", "a"},
  };
  for (const auto& [text, matching, other] : cases) {
    const auto pattern = java_pattern::compile(text);
    ASSERT_TRUE(pattern) << pattern.error().message;
    EXPECT_TRUE(pattern->matches(matching).value()) << text;
    EXPECT_FALSE(pattern->matches(other).value()) << text;
  }
}

TEST(JavaPattern, RefusesSyntaxThatJavaLacksOrThatWouldMeanSomethingElse) {
  for (const char* text : {"*", "(", ")", "[a", "a{", "a{,2}", "\\", "\\K", "(?P<a>b)", "(?R)", "(*ACCEPT)", "[b-a]",
                           "\\p{InGreek}", "a(?U)b", "(?<a_b>c)", "\\u12", "\xff"}) {
    EXPECT_THAT(check_java_pattern(text), testing::HasSubstr("isn't a regular expression")) << text;
  }
}

TEST(JavaPattern, ReplacesAllMatchesIncludingEmptyOnes) {
  const auto replaced = [](const char* pattern, const char* text, const char* replacement) {
    return java_pattern::compile(pattern).value().replace_all(text, replacement).value();
  };
  EXPECT_EQ(replaced("-(.)", "a-b-c", "_$1"), "a_b_c");
  EXPECT_EQ(replaced("^a", "aaa", ""), "aa");
  EXPECT_EQ(replaced("x*", "éxb", "-"), "-é--b-");
}

TEST(JavaPattern, ReplacesTheFirstMatchWithGroups) {
  const auto pattern = java_pattern::compile("(?<schema>[a-z]+)\\.(x)?([a-z]+)").value();
  EXPECT_EQ(pattern.replace_first("1shop.orders2", "$3_${schema}$2\\$$10").value(), "1orders_shop$shop02");
  EXPECT_EQ(pattern.replace_first("123", "$9").value(), "123");
  for (const char* replacement : {"$4", "$", "${table}", "\\", "$&"}) {
    EXPECT_FALSE(pattern.replace_first("a.b", replacement)) << replacement;
  }
}

TEST(JavaPattern, ReportsAMatchThatWouldNotEnd) {
  const auto found = java_pattern::compile("(a+)+[bc]").value().matches(std::string(100, 'a') + "d");
  ASSERT_FALSE(found);
  EXPECT_THAT(found.error().message, testing::HasSubstr("limit"));
}

}  // namespace
}  // namespace moldau::values
