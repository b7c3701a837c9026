// Fetch sessions skip idle partitions, but must miss no change of one.
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>

#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/delete_records_request.hpp"
#include "core/wire/protocol/delete_records_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"

namespace moldau::broker {
namespace {

/// A session at the end of two partitions, one on each core, which have been idle for several requests.
class IdleFetchTest : public testing::broker_fixture {
 protected:
  using reply = testing::test_client::reply<wire::protocol::fetch_response>;

  void SetUp() override {
    start(
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
        "allow.everyone.if.no.acl.found=true\n");
    ASSERT_EQ(create_topic("idle", 2), errc::none);
    connection_.emplace(on_client(testing::test_client::connect(client_.core(), {"broker", 9092})).value());
    request_.session_epoch = 0;
    request_.min_bytes = 1;
    auto& topic = request_.topics.emplace_back();
    topic.topic = "idle";
    for (const std::int32_t partition : {0, 1}) {
      ASSERT_EQ(write(partition), errc::none);
      topic.partitions.push_back(
          {.partition = partition_id(partition), .fetch_offset = offset(1), .partition_max_bytes = 1 << 20});
    }
    fetch();
    become_idle();
  }
  void become_idle() {
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(fetch().message.responses.empty());
  }
  errc write(std::int32_t partition) {
    const shared_bytes batch = testing::batch_of({"value"}, client_.wall_ms());
    return produce(produce_request("idle", batch, -1, partition)).error;
  }
  rt::task<reply> send(std::int32_t wait_ms) {
    request_.max_wait_ms = wait_ms;
    reply got = (co_await connection_->call<wire::protocol::fetch_response>(request_, 12)).value();
    EXPECT_EQ(got.message.error_code, errc::none);
    request_.topics.clear();
    request_.session_id = got.message.session_id;
    ++request_.session_epoch;
    co_return got;
  }
  reply fetch() { return on_client(send(100)); }
  void ask_from(std::int32_t partition, std::int64_t from) {
    request_.topics.push_back(
        {.topic = "idle",
         .partitions = {
             {.partition = partition_id(partition), .fetch_offset = offset(from), .partition_max_bytes = 1000}}});
  }
  static const auto& first_of(const reply& got) { return got.message.responses.at(0).partitions.at(0); }

  wire::protocol::fetch_request request_;
  std::optional<testing::test_client> connection_;
};

TEST_F(IdleFetchTest, AWriteWakesTheLongPollFromEitherCoreAgainAndAgain) {
  for (std::int32_t round = 0; round < 4; ++round) {
    std::optional<reply> got;
    client_.spawn([](rt::task<reply> poll, std::optional<reply>& into) -> rt::task<void> {
      into = co_await std::move(poll);
    }(send(3'600'000), got));
    world_.run_for(std::chrono::seconds(1));
    ASSERT_FALSE(got);
    ASSERT_EQ(write(round % 2), errc::none);
    ASSERT_TRUE(world_.run_until([&] { return got.has_value(); }, std::chrono::seconds(1)));
    EXPECT_EQ(first_of(*got).partition_index, partition_id(round % 2));
    EXPECT_FALSE(first_of(*got).records.bytes().empty());
    ask_from(round % 2, 2 + round / 2);
    become_idle();
  }
}

TEST_F(IdleFetchTest, AWriteBetweenTwoRequestsIsInTheNextResponse) {
  ASSERT_EQ(write(1), errc::none);
  EXPECT_EQ(first_of(fetch()).high_watermark, offset(2));
}

TEST_F(IdleFetchTest, AnotherOffsetIsRead) {
  ask_from(1, 0);
  EXPECT_FALSE(first_of(fetch()).records.bytes().empty());
}

TEST_F(IdleFetchTest, ANewLogStartIsReported) {
  wire::protocol::delete_records_request trim;
  trim.topics.push_back({.name = "idle", .partitions = {{.partition_index = partition_id(1), .offset = offset(1)}}});
  ask<wire::protocol::delete_records_response>(trim, 2);
  EXPECT_EQ(first_of(fetch()).log_start_offset, offset(1));
}

TEST_F(IdleFetchTest, ADeletedTopicIsReported) {
  wire::protocol::delete_topics_request remove;
  remove.topics.emplace_back().name = "idle";
  ask<wire::protocol::delete_topics_response>(remove, 6);
  EXPECT_EQ(first_of(fetch()).error_code, errc::unknown_topic_or_partition);
}

TEST_F(IdleFetchTest, ARevokedPermissionIsReported) {
  // Any ACL ends the topic's being open to everyone: this one lets another user write.
  const wire::protocol::create_acls_request acl{.creations = {{.resource_type = 2,
                                                               .resource_name = "idle",
                                                               .resource_pattern_type = 3,
                                                               .principal = "User:other",
                                                               .host = "*",
                                                               .operation = 4,
                                                               .permission_type = 3}}};
  ASSERT_EQ(ask<wire::protocol::create_acls_response>(acl, 3).message.results.at(0).error_code, errc::none);
  EXPECT_EQ(first_of(fetch()).error_code, errc::topic_authorization_failed);
}

}  // namespace
}  // namespace moldau::broker
