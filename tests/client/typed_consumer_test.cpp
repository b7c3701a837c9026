#include "moldau/client/typed_consumer.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <stdexcept>
#include <string>
#include <vector>

#include "moldau/testing/fake_broker.hpp"

namespace moldau::client {
namespace {

/// The topic has the numbers 0x3131 and 0x3232, and between them a record that is none.
class TypedLoop : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* value : {"11", "?", "22"}) ASSERT_TRUE(cluster_.append(first_, {.key = "k", .value = value}));
    ASSERT_TRUE(from_.assign({first_}).get());
  }
  consumer connect() {
    return consumer::make({.client = {.bootstrap_servers = cluster_.bootstrap_servers()},
                           .group_id = "g",
                           .offset_reset = offset_reset::earliest})
        .value();
  }
  std::int64_t committed_at_close() {
    EXPECT_TRUE(from_.close().get());
    return connect().committed({first_}).get().value().at(first_).offset.value();
  }

  const topic_partition first_{"t", partition_id(0)};
  moldau::testing::fake_broker cluster_ = moldau::testing::fake_broker::start({.topics = {{.name = "t"}}}).value();
  consumer from_ = connect();
  typed_consumer<std::string, std::int16_t> numbers_{from_};
};

TEST_F(TypedLoop, EndsAtAnUnreadableRecordAndDoesNotCommitIt) {
  std::vector<int> seen;
  for (int round = 0; round < 2; ++round) {
    for (const auto& record : numbers_) seen.push_back(record.value);
    ASSERT_FALSE(numbers_.loop_status());
    EXPECT_THAT(numbers_.loop_status().error().message, ::testing::HasSubstr("the value of t-0 at offset 1"));
  }
  EXPECT_EQ(seen, std::vector{0x3131});
  EXPECT_EQ(committed_at_close(), 1);
}

TEST_F(TypedLoop, SkipsOnRequestAndDoesNotCommitTheRecordOfAnException) {
  std::vector<std::int64_t> skipped;
  numbers_.skip_unreadable([&](const record_error& why) { skipped.push_back(why.offset.value()); });
  const auto loop = [&] {
    for (const auto& record : numbers_) {
      if (record.value == 0x3232) throw std::runtime_error("failed");
    }
  };
  EXPECT_THROW(loop(), std::runtime_error);
  EXPECT_EQ(skipped, std::vector<std::int64_t>{1});
  EXPECT_EQ(committed_at_close(), 2);
}

}  // namespace
}  // namespace moldau::client
