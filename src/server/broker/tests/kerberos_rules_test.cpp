#include "server/broker/authentication/kerberos_rules.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace moldau::broker {
namespace {

using ::testing::HasSubstr;

std::string kerberos_user(std::string_view rules, std::string_view principal) {
  const auto parsed = kerberos_rules::parse(rules);
  if (!parsed) return parsed.error().message;
  const auto user = parsed->user_of(principal, "HOME.COM");
  return user ? *user : user.error().message;
}

TEST(KerberosRules, DefaultGivesTheFirstPartInTheDefaultRealmOnly) {
  EXPECT_EQ(kerberos_user("DEFAULT", "alice@HOME.COM"), "alice");
  EXPECT_EQ(kerberos_user("DEFAULT", "kafka/a.home.com@HOME.COM"), "kafka");
  EXPECT_THAT(kerberos_user("DEFAULT", "alice@OTHER.COM"), HasSubstr("no rule"));
  for (const char* odd : {"alice", "a/b/c@HOME.COM", "a@b@HOME.COM", R"(a\/b@HOME.COM)"}) {
    EXPECT_THAT(kerberos_user("DEFAULT", odd), HasSubstr("neither")) << odd;
  }
}

TEST(KerberosRules, ApplyTheFirstRuleWhosePartsAndFilterMatch) {
  constexpr std::string_view rules =
      R"(RULE:[1:$1@$0](.*@OTHER\.COM)s/@.*//L, RULE:[2:$2.$1](App\..*)s/p/_/g/U, RULE:[2:$2.$1](.*)s/p/_/, DEFAULT)";
  EXPECT_EQ(kerberos_user(rules, "Alice@OTHER.COM"), "alice");
  EXPECT_EQ(kerberos_user(rules, "Alice@HOME.COM"), "Alice");
  EXPECT_THAT(kerberos_user(rules, "Alice@OTHER.COM.EVIL"), HasSubstr("no rule"));
  EXPECT_EQ(kerberos_user(rules, "shop/App@HOME.COM"), "A__.SHO_");
  EXPECT_EQ(kerberos_user(rules, "shop/app@HOME.COM"), "a_p.shop");
  EXPECT_EQ(kerberos_user("RULE:[1:$1]s/(.)(.*)/$2$1/", "abc@X"), "bca");
}

TEST(KerberosRules, RefuseNamesThatAnAclCouldMistake) {
  EXPECT_THAT(kerberos_user("RULE:[1:$1@$0],DEFAULT", "alice@HOME.COM"), HasSubstr("has a '/' or '@'"));
  EXPECT_THAT(kerberos_user("RULE:[1:$1]s/.*//", "alice@HOME.COM"), HasSubstr("empty"));
  EXPECT_THAT(kerberos_user("RULE:[1:$1]/L", "Ärger@HOME.COM"), HasSubstr("ASCII"));
}

TEST(KerberosRules, RefuseMalformedRules) {
  for (const char* rules : {"default", "DEFAULT,", "RULE:[:$1]", "RULE:[1:$1", "RULE:[1:$1](a", "RULE:[1:$1]((a))",
                            "RULE:[1:$1]s/a/b", "RULE:[1:$1]/X", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1](*)"}) {
    EXPECT_THAT(kerberos_user(rules, "a@HOME.COM"), HasSubstr("has the rule")) << rules;
  }
  EXPECT_THAT(kerberos_user("", "a@HOME.COM"), HasSubstr("has no rule"));
}

}  // namespace
}  // namespace moldau::broker
