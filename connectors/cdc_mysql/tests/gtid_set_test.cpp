#include "cdc_mysql/gtid_set.hpp"

#include <gtest/gtest.h>

#include <random>
#include <set>

#include "core/values/hex.hpp"

namespace moldau::connectors::cdc::mysql {
namespace {

const std::string some_uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

TEST(GtidSet, MergesMysqlRangesAndReadsTags) {
  const auto set =
      gtid_set::parse("3E11FA47-71CA-11E1-9E33-C80AA9429562:7:1-3:4-5:Blue:2,\n" + some_uuid + ":9", flavor::mysql);
  ASSERT_TRUE(set) << set.error().message;
  EXPECT_EQ(set->text(), some_uuid + ":1-5:7:9," + some_uuid + ":blue:2");
}

TEST(GtidSet, ContainsOnlyWholeRangesOfTheSameSource) {
  const auto of = [](const std::string& numbers) {
    return gtid_set::parse(some_uuid + numbers, flavor::mysql).value();
  };
  const gtid_set executed = of(":2-5:8-9");
  for (const char* part : {":2-5:8-9", ":3-4", ":9"}) EXPECT_TRUE(executed.contains(of(part))) << part;
  for (const char* more : {":1-2", ":2-6", ":5-8", ":10", ":tag:3"}) EXPECT_FALSE(executed.contains(of(more))) << more;
}

TEST(GtidSet, HoldsExactlyTheAddedNumbers) {
  std::mt19937 random(37);  // NOLINT(cert-msc32-c,cert-msc51-cpp): repeatable
  gtid_set set;
  std::set<std::uint64_t> added;
  for (int i = 0; i < 200; ++i) {
    const std::uint64_t number = 1 + random() % 60;
    set.add({.source = some_uuid, .number = number});
    added.insert(number);
    std::string expected = some_uuid;
    for (const std::uint64_t one : added) {
      if (!added.contains(one - 1)) {
        expected += ':' + std::to_string(one);
      } else if (!added.contains(one + 1)) {
        expected += '-' + std::to_string(one);
      }
    }
    ASSERT_EQ(set.text(), expected);
  }
}

TEST(GtidSet, KeepsTheLastGtidOfEachMariadbDomain) {
  gtid_set set = gtid_set::parse("1-2-3,0-2-9,0-1-7", flavor::mariadb).value();
  EXPECT_EQ(set.text(), "0-2-9,1-2-3");
  set.add({.domain = 1, .server_id = 5, .number = 4});
  EXPECT_EQ(set.text(), "0-2-9,1-5-4");
}

TEST(GtidSet, EncodesRangesWithAnExclusiveEnd) {
  EXPECT_EQ(values::to_hex(gtid_set::parse(some_uuid + ":1-5", flavor::mysql)->encode()),
            "0100000000000000"
            "3e11fa4771ca11e19e33c80aa9429562"
            "0100000000000000"
            "0100000000000000"
            "0600000000000000");
}

TEST(GtidSet, RefusesMalformedTextAndTheOtherServersForm) {
  for (const std::string& text :
       {some_uuid, some_uuid + ":0", some_uuid + ":5-3", some_uuid + ":1-", std::string("0-1-7")}) {
    EXPECT_FALSE(gtid_set::parse(text, flavor::mysql)) << text;
  }
  for (const std::string& text : {some_uuid + ":1", std::string("0-1"), std::string("0-1-7-8")}) {
    EXPECT_FALSE(gtid_set::parse(text, flavor::mariadb)) << text;
  }
}

}  // namespace
}  // namespace moldau::connectors::cdc::mysql
