#include <fmt/format.h>
#include <gtest/gtest.h>

#include "broker/tests/broker_fixture.hpp"
#include "metadata/image.hpp"
#include "wire/batch_builder.hpp"
#include "wire/protocol/alter_share_group_offsets_request.hpp"
#include "wire/protocol/alter_share_group_offsets_response.hpp"
#include "wire/protocol/create_partitions_request.hpp"
#include "wire/protocol/create_partitions_response.hpp"
#include "wire/protocol/delete_groups_request.hpp"
#include "wire/protocol/delete_groups_response.hpp"
#include "wire/protocol/describe_share_group_offsets_request.hpp"
#include "wire/protocol/describe_share_group_offsets_response.hpp"
#include "wire/protocol/fetch_request.hpp"
#include "wire/protocol/fetch_response.hpp"
#include "wire/protocol/find_coordinator_request.hpp"
#include "wire/protocol/find_coordinator_response.hpp"
#include "wire/protocol/list_offsets_request.hpp"
#include "wire/protocol/list_offsets_response.hpp"
#include "wire/protocol/share_acknowledge_request.hpp"
#include "wire/protocol/share_acknowledge_response.hpp"
#include "wire/protocol/share_fetch_request.hpp"
#include "wire/protocol/share_fetch_response.hpp"
#include "wire/protocol/share_group_heartbeat_request.hpp"
#include "wire/protocol/share_group_heartbeat_response.hpp"
#include "wire/record_reader.hpp"

namespace moldau::broker {
namespace {

using namespace std::chrono_literals;
namespace protocol = wire::protocol;

/// The group "g" on the topic "t".
class ShareGroupsTest : public testing::broker_fixture {
 public:
  static constexpr std::string_view share_broker =
      "offsets.topic.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1\n"
      "group.share.max.share.sessions=2\nshare.coordinator.state.topic.prune.interval.ms=10000\n"
      "share.coordinator.snapshot.update.records.per.snapshot=2\n";
  static constexpr std::int8_t accepted = 1;
  static constexpr std::int8_t released = 2;
  static constexpr std::int8_t rejected = 3;

  struct member {
    std::string id;
    testing::test_client connection;
    std::int32_t epoch = 0;
    partition_id partition{0};
  };

  ShareGroupsTest() {
    start(share_broker);
    EXPECT_EQ(create_topic("t"), errc::none);
    produce_values("t", {"a", "b", "c"});
    topic_ = node_->shard_of(0).image().find_topic("t")->id;
    ask<protocol::find_coordinator_response>(protocol::find_coordinator_request{.key = "g"}, 3);
    configure("share.auto.offset.reset", "earliest");
  }

  void configure(std::string_view name, std::string_view value) {
    EXPECT_EQ(set_config(32, "g", name, value), errc::none);
  }
  errc heartbeat(std::string_view id, std::int32_t epoch, rt::duration pause = 1s) {
    protocol::share_group_heartbeat_request request{.group_id = "g", .member_id = id, .member_epoch = epoch};
    if (epoch == 0) request.subscribed_topic_names = {{subscribed_}};
    const errc out = ask<protocol::share_group_heartbeat_response>(request, 1).message.error_code;
    world_.run_for(pause);
    return out;
  }
  member join(const std::string& id) {
    EXPECT_EQ(heartbeat(id, 0), errc::none);
    return {id, on_client(testing::test_client::connect(client_.core(), {"broker", 9092})).value()};
  }

  /// "FIRST-LAST/COUNT " for each range, or the error's name.
  std::string fetch(member& by, std::int32_t min_bytes = 1, std::int32_t max_bytes = INT32_MAX) {
    const protocol::share_fetch_request request{.group_id = "g",
                                                .member_id = by.id,
                                                .share_session_epoch = by.epoch++,
                                                .max_wait_ms = 500,
                                                .min_bytes = min_bytes,
                                                .max_bytes = max_bytes,
                                                .max_records = 100,
                                                .topics = {{topic_, {{by.partition}}}}};
    const auto response = on_client(by.connection.call<protocol::share_fetch_response>(request, 2)).value();
    if (response.message.error_code != errc::none) return std::string(name(response.message.error_code));
    std::string out;
    for (const auto& topic : response.message.responses) {
      const auto& part = topic.partitions.at(0);
      if (part.error_code != errc::none) return std::string(name(part.error_code));
      for (const auto& one : part.acquired_records) {
        out += fmt::format("{}-{}/{} ", one.first_offset.value(), one.last_offset.value(), one.delivery_count);
      }
    }
    return out;
  }
  errc acknowledge(member& by, std::int64_t first, std::int64_t last, std::vector<std::int8_t> types) {
    protocol::share_acknowledge_request request{.group_id = "g", .member_id = by.id, .share_session_epoch = by.epoch++};
    request.topics.push_back({topic_, {{by.partition, {{offset(first), offset(last), std::move(types)}}}}});
    const auto response = on_client(by.connection.call<protocol::share_acknowledge_response>(request, 2)).value();
    const auto& got = response.message;
    return got.error_code != errc::none ? got.error_code : got.responses.at(0).partitions.at(0).error_code;
  }
  errc reset(std::int64_t to) {
    const protocol::alter_share_group_offsets_request request{"g", {{"t", {{partition_id(0), offset(to)}}}}};
    return ask<protocol::alter_share_group_offsets_response>(request, 0).message.error_code;
  }
  std::int64_t lag() {
    const protocol::describe_share_group_offsets_request request{{{"g", std::nullopt}}};
    const auto response = ask<protocol::describe_share_group_offsets_response>(request, 1);
    return response.message.groups.at(0).topics.at(0).partitions.at(0).lag;
  }
  /// `time`: -1 for the end, -2 for the start.
  std::int64_t offset_of(std::string_view topic, std::int64_t time) {
    protocol::list_offsets_request request{.replica_id = no_broker};
    request.topics.push_back({.name = topic, .partitions = {{.partition_index = partition_id(0), .timestamp = time}}});
    return ask<protocol::list_offsets_response>(request, 7).message.topics.at(0).partitions.at(0).offset.value();
  }

  std::string_view subscribed_ = "t";
  topic_id topic_;
};

TEST_F(ShareGroupsTest, KeepsOutcomesThroughPruningAndARestart) {
  {
    member first = join("first");
    EXPECT_EQ(fetch(first), "0-2/1 ");
    EXPECT_EQ(acknowledge(first, 1, 1, {accepted}), errc::none);
    EXPECT_EQ(acknowledge(first, 0, 0, {released}), errc::none);
    EXPECT_EQ(acknowledge(first, 2, 2, {rejected}), errc::none);
    EXPECT_EQ(lag(), 1);
  }
  world_.run_for(30s);
  EXPECT_GT(offset_of("__share_group_state", -2), 0);
  stop();
  start(share_broker);
  world_.run_for(1s);
  member second = join("second");
  EXPECT_EQ(fetch(second), "0-0/2 ");
}

TEST_F(ShareGroupsTest, ReleasesRecordsWithTheConnectionButNotWithAReplacedOne) {
  std::optional<member> old = join("same");
  EXPECT_EQ(fetch(*old), "0-2/1 ");
  std::optional<member> replacement = join("same");
  fetch(*replacement);
  produce_values("t", {"d"});
  EXPECT_EQ(fetch(*replacement), "3-3/1 ");
  old.reset();
  member other = join("other");
  EXPECT_EQ(fetch(other), "");
  replacement.reset();
  world_.run_for(100ms);
  EXPECT_EQ(fetch(other), "0-3/2 ");
}

TEST_F(ShareGroupsTest, RefusesWrongSessionsAndAcknowledgements) {
  member first = join("first");
  member second = join("second");
  member third = join("third");
  EXPECT_EQ(acknowledge(third, 0, 0, {accepted}), errc::invalid_share_session_epoch);
  EXPECT_EQ(fetch(third), name(errc::share_session_not_found));
  EXPECT_EQ(fetch(first), "0-2/1 ");
  EXPECT_EQ(fetch(second), "");
  third.epoch = 0;
  EXPECT_EQ(fetch(third), name(errc::share_session_limit_reached));
  EXPECT_EQ(acknowledge(second, 0, 0, {accepted}), errc::invalid_record_state);
  EXPECT_EQ(acknowledge(first, 0, 2, {accepted, accepted}), errc::invalid_request);
  EXPECT_EQ(acknowledge(first, 0, 0, {9}), errc::invalid_request);
  ++first.epoch;
  EXPECT_EQ(fetch(first), name(errc::invalid_share_session_epoch));
}

TEST_F(ShareGroupsTest, WaitsForMinBytesUntilTheTimeout) {
  member first = join("first");
  const auto before = world_.now();
  EXPECT_EQ(fetch(first, 10'000), "0-2/1 ");
  EXPECT_GE(world_.now() - before, 500ms);
}

TEST_F(ShareGroupsTest, DeliversABatchAboveMaxBytesUnlessThatIsZero) {
  member first = join("first");
  EXPECT_EQ(fetch(first, 0, 0), "");
  EXPECT_EQ(fetch(first, 0, 1), "0-2/1 ");
}

TEST_F(ShareGroupsTest, StartsByDuration) {
  configure("share.auto.offset.reset", "by_duration:PT1M");
  world_.run_for(70s);
  produce_values("t", {"d"});
  member first = join("first");
  EXPECT_EQ(fetch(first), "3-3/1 ");
}

TEST_F(ShareGroupsTest, StartsAnAddedPartitionAtItsFirstRecord) {
  configure("share.auto.offset.reset", "latest");
  member first = join("first");
  EXPECT_EQ(fetch(first), "");
  protocol::create_partitions_request grow{.timeout_ms = 1000};
  grow.topics.push_back({.name = "t", .count = 2, .assignments = std::nullopt});
  ask<protocol::create_partitions_response>(grow, 3);
  const shared_bytes batch = testing::batch_of({"x"}, client_.wall_ms());
  ASSERT_EQ(produce(produce_request("t", batch, -1, 1)).error, errc::none);
  member second = join("second");
  second.partition = partition_id(1);
  EXPECT_EQ(fetch(second), "0-0/1 ");
}

TEST_F(ShareGroupsTest, ResetsAndDeletesOnlyAnEmptyGroup) {
  const auto remove = [&] {
    const protocol::delete_groups_request request{.groups_names = {"g"}};
    return ask<protocol::delete_groups_response>(request, 2).message.results.at(0).error_code;
  };
  const auto work_once = [&] {
    member worker = join("worker");
    std::string out = fetch(worker);
    EXPECT_EQ(acknowledge(worker, 1, 2, {accepted}), errc::none);
    EXPECT_EQ(reset(0), errc::non_empty_group);
    EXPECT_EQ(remove(), errc::non_empty_group);
    EXPECT_EQ(heartbeat("worker", -1), errc::none);
    return out;
  };
  EXPECT_EQ(work_once(), "0-2/1 ");
  EXPECT_EQ(reset(1), errc::none);
  EXPECT_EQ(lag(), 2);
  EXPECT_EQ(work_once(), "1-2/1 ");
  EXPECT_EQ(remove(), errc::none);
  configure("share.auto.offset.reset", "earliest");
  EXPECT_EQ(work_once(), "0-2/1 ");
}

TEST_F(ShareGroupsTest, FollowsAResetInASessionThatStayedOpen) {
  member worker = join("worker");
  const auto rejoin_at = [&](std::int64_t start) {
    EXPECT_EQ(heartbeat("worker", -1, 0s), errc::none);
    EXPECT_EQ(reset(start), errc::none);
    EXPECT_EQ(heartbeat("worker", 0, 0s), errc::none);
  };
  EXPECT_EQ(fetch(worker), "0-2/1 ");
  EXPECT_EQ(acknowledge(worker, 0, 2, {accepted}), errc::none);
  rejoin_at(1);
  EXPECT_EQ(fetch(worker), "1-2/1 ");
  EXPECT_EQ(acknowledge(worker, 1, 2, {released}), errc::none);
  rejoin_at(3);
  EXPECT_EQ(fetch(worker), "");
}

TEST_F(ShareGroupsTest, KeepsAnOldLockFromOverwritingARecreatedGroup) {
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-2/1 ");
  EXPECT_EQ(acknowledge(worker, 0, 1, {accepted}), errc::none);
  EXPECT_EQ(heartbeat("worker", -1), errc::none);
  ask<protocol::delete_groups_response>(protocol::delete_groups_request{.groups_names = {"g"}}, 2);
  configure("share.auto.offset.reset", "earliest");
  EXPECT_EQ(heartbeat("worker", 0), errc::none);
  world_.run_for(31s);
  EXPECT_EQ(fetch(worker), "0-2/1 ");
}

TEST_F(ShareGroupsTest, WritesDeadLettersForRejectedRecordsThatCompactionHasRemoved) {
  ASSERT_EQ(create_topic("dlq.t", 1, {{"errors.deadletterqueue.group.enable", "true"}}), errc::none);
  ASSERT_EQ(
      create_topic("u", 1, {{"cleanup.policy", "compact"}, {"segment.ms", "1"}, {"min.cleanable.dirty.ratio", "0"}}),
      errc::none);
  configure("errors.deadletterqueue.topic.name", "dlq.t");
  configure("share.record.lock.duration.ms", "60000");
  subscribed_ = "u";
  topic_ = node_->shard_of(0).image().find_topic("u")->id;
  const auto produce_key = [&] {
    wire::batch_builder batch;
    wire::codec_context codecs;
    batch.begin({});
    ASSERT_TRUE(batch.append(client_.wall_ms(), as_bytes("key"), as_bytes("value"), {}));
    ASSERT_EQ(produce(produce_request("u", batch.finish(codecs).value())).error, errc::none);
    world_.run_for(1s);
  };
  for (int i = 0; i < 3; ++i) produce_key();
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-2/1 ");
  for (int i = 0; i < 40; ++i) produce_key();
  EXPECT_EQ(acknowledge(worker, 0, 2, {rejected}), errc::none);
  EXPECT_EQ(offset_of("dlq.t", -1), 3);
}

TEST_F(ShareGroupsTest, CopiesARecordThatFitsTheDeadLetterTopicOnlyWhenCompressed) {
  ASSERT_EQ(create_topic("dlq.t", 1, {{"errors.deadletterqueue.group.enable", "true"}, {"max.message.bytes", "1000"}}),
            errc::none);
  configure("errors.deadletterqueue.topic.name", "dlq.t");
  configure("errors.deadletterqueue.copy.record.enable", "true");
  const std::string large(10'000, 'x');
  wire::batch_builder batch;
  wire::codec_context codecs;
  batch.begin({.compression = wire::compression::of(wire::codec::zstd)});
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(batch.append(client_.wall_ms(), std::nullopt, as_bytes(large), {}));
  ASSERT_EQ(produce(produce_request("t", batch.finish(codecs).value())).error, errc::none);
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-4/1 ");
  EXPECT_EQ(acknowledge(worker, 3, 4, {rejected}), errc::none);

  protocol::fetch_request request;
  request.topics.push_back(
      {.topic = "dlq.t", .partitions = {{.fetch_offset = offset(1), .partition_max_bytes = 1000}}});
  const auto response = ask<protocol::fetch_response>(request, 10);
  auto letters = wire::record_reader::open(
      wire::batch_view(response.message.responses.at(0).partitions.at(0).records.bytes()), codecs);
  record_view letter;
  ASSERT_TRUE(letters.value().next(letter).value());
  EXPECT_EQ(as_text(letter.value.value()), large);
}

TEST_F(ShareGroupsTest, HoldsARejectedRecordUntilItsDeadLetterTopicOptsIn) {
  ASSERT_EQ(create_topic("dlq.t"), errc::none);
  EXPECT_EQ(set_config(32, "g", "errors.deadletterqueue.topic.name", "t"), errc::invalid_config);
  EXPECT_EQ(set_config(32, "g", "errors.deadletterqueue.topic.name", "dlq.a/b"), errc::invalid_config);
  configure("errors.deadletterqueue.topic.name", "dlq.t");
  member first = join("first");
  EXPECT_EQ(fetch(first), "0-2/1 ");
  EXPECT_EQ(acknowledge(first, 0, 2, {accepted, rejected, accepted}), errc::request_timed_out);
  EXPECT_EQ(lag(), 1);
  EXPECT_EQ(offset_of("dlq.t", -1), 0);
  ASSERT_EQ(set_topic_config("dlq.t", "errors.deadletterqueue.group.enable", "true"), errc::none);
  world_.run_for(2s);
  EXPECT_EQ(lag(), 0);
  EXPECT_EQ(offset_of("dlq.t", -1), 1);
}

}  // namespace
}  // namespace moldau::broker
