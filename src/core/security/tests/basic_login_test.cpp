#include "core/security/basic_login.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/security/password_hash.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::security {
namespace {

// Both are from `openssl passwd -6`: of "Hello world!", and of 130 times "x".
const std::string hello_hash =
    "$6$saltstring$svn8UoSVapNtMuq1ukKS4tPQd8iKwSMHWjl/O817G3uBnIFNjnQJuesI68u4OTLiBFdcbYEdFCoEOfaS35inz1";
const std::string long_hash =
    "$6$rounds=1000$short$RmNBvUhlnrBdYfOvmJi/voSVI.xcXTztfVBBTG6g7bKdlwUOuhwGnxpRMrTuggpxgAk3ptPVQX9QpzU/CSlYZ.";

class BasicLoginTest : public ::testing::Test {
 protected:
  void use(const basic_users& users) { login_ = basic_login(host_.core(), users); }

  rt::task<void> check(http::name_value header, std::string address, int& status) {
    http::request head{.headers = {std::move(header)}};
    const auto refusal = co_await login_(head, std::move(address));
    status = refusal ? refusal->status : 200;
  }
  int status_with(http::name_value header, std::string address = "10.0.0.1") {
    int status = 0;
    simulator_.run(host_, check(std::move(header), std::move(address), status));
    return status;
  }
  int status_of(const std::string& credentials, std::string address = "10.0.0.1") {
    return status_with(basic_authorization(credentials), std::move(address));
  }

  moldau::testing::sim::simulator simulator_{1, moldau::testing::sim::calm()};
  decltype(simulator_.add_host("a")) host_ = simulator_.add_host("a");
  http::login_check login_;
};

TEST_F(BasicLoginTest, NeedsAUsersOwnPassword) {
  use({{"alice", "old"}, {"bob", "a:b"}, {"alice", "new"}});
  EXPECT_EQ(status_of("alice:new"), 200);
  EXPECT_EQ(status_with({"authorization", "BASIC Ym9iOmE6Yg=="}), 200);
  for (const char* wrong : {"alice:old", "alice:a:b", "alice:", "alice", "eve:", ":", ""}) {
    EXPECT_EQ(status_of(wrong), 401) << wrong;
  }
  EXPECT_EQ(status_with({"Authorization", "Bearer Ym9iOmE6Yg=="}), 401);
  EXPECT_EQ(status_with({"Authorization", "Basic"}), 401);
  EXPECT_EQ(status_with({"Accept", "*/*"}), 401);
}

TEST_F(BasicLoginTest, AcceptsTheHashedPasswordButNotTheHash) {
  use({{"alice", hello_hash}, {"bob", long_hash}, {"carol", "plain"}});
  for (int twice = 0; twice < 2; ++twice) {
    EXPECT_EQ(status_of("alice:Hello world!"), 200);
    EXPECT_EQ(status_of("bob:" + std::string(130, 'x')), 200);
    EXPECT_EQ(status_of("carol:plain"), 200);
    EXPECT_EQ(status_of("alice:" + hello_hash), 401);
    for (const char* name : {"bob", "carol", "eve"}) EXPECT_EQ(status_of(name + std::string(":Hello world!")), 401);
  }
}

TEST_F(BasicLoginTest, ThrottlesAnAddressThatGuesses) {
  use({{"alice", "right"}});
  for (int i = 0; i < 10; ++i) EXPECT_EQ(status_of("alice:" + std::to_string(i)), 401);
  EXPECT_EQ(status_of("alice:right"), 429);
  EXPECT_EQ(status_of("alice:right", "10.0.0.2"), 200);
  simulator_.run_for(std::chrono::seconds(5));
  EXPECT_EQ(status_of("alice:right"), 200);
  EXPECT_EQ(status_of("alice:10"), 401);
  EXPECT_EQ(status_of("alice:11"), 429);
}

TEST_F(BasicLoginTest, ARepeatedOutdatedPasswordLocksNobodyOut) {
  use({{"alice", "right"}});
  for (int i = 0; i < 30; ++i) EXPECT_EQ(status_of("alice:outdated"), 401);
  EXPECT_EQ(status_of("alice:right"), 200);
}

TEST_F(BasicLoginTest, ParallelGuessesAreThrottledToo) {
  use({{"alice", long_hash}, {"bob", "19"}});
  std::vector<int> statuses(20);
  const auto guess = [&]() -> rt::task<void> {
    rt::gate all;
    for (std::size_t i = 0; i < statuses.size(); ++i) {
      all.spawn(check(basic_authorization("bob:" + std::to_string(i)), "10.0.0.1", statuses[i]));
    }
    co_await all.drained();
  };
  simulator_.run(host_, guess());
  for (std::size_t i = 0; i < statuses.size(); ++i) EXPECT_EQ(statuses[i], i < 10 ? 401 : 429) << i;
}

TEST(PasswordHash, OnlyTheWholePasswordMatches) {
  const std::string hash = hash_password("Hello world!", "saltstring").value();
  EXPECT_EQ(hash, hello_hash);
  EXPECT_TRUE(matches_password_hash("Hello world!", hash));
  EXPECT_FALSE(matches_password_hash("Hello world", hash));
  EXPECT_FALSE(matches_password_hash(std::string("Hello world!") + '\0' + "more", hash));
  EXPECT_FALSE(hash_password(std::string(600, 'x'), "saltstring"));
}

TEST(PasswordHash, UnsupportedAndDamagedHashesAreRefused) {
  EXPECT_TRUE(check_password_hashes({{"a", hello_hash}, {"b", long_hash}, {"c", "$ecret$"}}));
  const std::string checksum = hello_hash.substr(hello_hash.rfind('$'));
  for (const std::string& bad :
       {std::string("$2y$05$abcdefghijklmnopqrstuv"), std::string("$6$"), hello_hash + " ", "$6$rounds=1$s" + checksum,
        "$6$rounds=99999999999$s" + checksum, "$6$rounds=05000$s" + checksum, "$6$a b" + checksum}) {
    EXPECT_FALSE(check_password_hashes({{"a", bad}})) << bad;
    EXPECT_FALSE(matches_password_hash("Hello world!", bad));
  }
}

}  // namespace
}  // namespace moldau::security
