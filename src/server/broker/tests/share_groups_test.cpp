#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/add_partitions_to_txn_request.hpp"
#include "core/wire/protocol/add_partitions_to_txn_response.hpp"
#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "core/wire/protocol/alter_share_group_offsets_request.hpp"
#include "core/wire/protocol/alter_share_group_offsets_response.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/delete_groups_request.hpp"
#include "core/wire/protocol/delete_groups_response.hpp"
#include "core/wire/protocol/delete_records_request.hpp"
#include "core/wire/protocol/delete_records_response.hpp"
#include "core/wire/protocol/describe_share_group_offsets_request.hpp"
#include "core/wire/protocol/describe_share_group_offsets_response.hpp"
#include "core/wire/protocol/end_txn_request.hpp"
#include "core/wire/protocol/end_txn_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "core/wire/protocol/share_acknowledge_request.hpp"
#include "core/wire/protocol/share_acknowledge_response.hpp"
#include "core/wire/protocol/share_fetch_request.hpp"
#include "core/wire/protocol/share_fetch_response.hpp"
#include "core/wire/protocol/share_group_heartbeat_request.hpp"
#include "core/wire/protocol/share_group_heartbeat_response.hpp"
#include "core/wire/record_reader.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/resource_config.hpp"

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
      "share.coordinator.snapshot.update.records.per.snapshot=2\ntransaction.state.log.num.partitions=1\n"
      "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n";
  static constexpr std::int8_t accepted = 1;
  static constexpr std::int8_t released = 2;
  static constexpr std::int8_t rejected = 3;

  struct member {
    std::string id;
    testing::test_client connection;
    std::int32_t epoch = 0;
    partition_id partition{0};
    std::int32_t max_records = 100;
  };

  ShareGroupsTest() {
    start(share_broker);
    EXPECT_EQ(create_topic("t"), errc::none);
    produce_values("t", {"a", "b", "c"});
    topic_ = node_->shard_of(0).image().find_topic("t")->id;
    ask<protocol::find_coordinator_response>(protocol::find_coordinator_request{.key = "g"}, 3);
    configure("share.auto.offset.reset", "earliest");
    configure("share.record.lock.duration.ms", "30000");
    configure("share.redelivery.backoff.ms", "0");
  }

  void configure(std::string_view name, std::string_view value) {
    EXPECT_EQ(set_config(32, group_, name, value), errc::none);
  }
  errc heartbeat(std::string_view id, std::int32_t epoch, rt::duration pause = 1s) {
    protocol::share_group_heartbeat_request request{.group_id = group_, .member_id = id, .member_epoch = epoch};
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
    const protocol::share_fetch_request request{.group_id = group_,
                                                .member_id = by.id,
                                                .share_session_epoch = by.epoch++,
                                                .max_wait_ms = 500,
                                                .min_bytes = min_bytes,
                                                .max_bytes = max_bytes,
                                                .max_records = by.max_records,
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
    protocol::share_acknowledge_request request{
        .group_id = group_, .member_id = by.id, .share_session_epoch = by.epoch++};
    request.topics.push_back({topic_, {{by.partition, {{offset(first), offset(last), std::move(types)}}}}});
    const auto response = on_client(by.connection.call<protocol::share_acknowledge_response>(request, 2)).value();
    const auto& got = response.message;
    return got.error_code != errc::none ? got.error_code : got.responses.at(0).partitions.at(0).error_code;
  }
  errc reset(std::int64_t to) {
    const protocol::alter_share_group_offsets_request request{group_, {{"t", {{partition_id(0), offset(to)}}}}};
    return ask<protocol::alter_share_group_offsets_response>(request, 0).message.error_code;
  }
  std::int64_t lag() {
    const protocol::describe_share_group_offsets_request request{{{group_, std::nullopt}}};
    const auto response = ask<protocol::describe_share_group_offsets_response>(request, 1);
    return response.message.groups.at(0).topics.at(0).partitions.at(0).lag;
  }
  /// `time`: -1 for the end, -2 for the start.
  std::int64_t offset_of(std::string_view topic, std::int64_t time) {
    protocol::list_offsets_request request{.replica_id = no_broker};
    request.topics.push_back({.name = topic, .partitions = {{.partition_index = partition_id(0), .timestamp = time}}});
    return ask<protocol::list_offsets_response>(request, 7).message.topics.at(0).partitions.at(0).offset.value();
  }

  /// One job from any of the first partitions: its partition and offset.
  std::optional<std::pair<partition_id, offset>> fetch_one_of(member& by, std::int32_t partitions,
                                                              std::int32_t wait_ms) {
    protocol::share_fetch_request request{.group_id = group_,
                                          .member_id = by.id,
                                          .share_session_epoch = by.epoch++,
                                          .max_wait_ms = wait_ms,
                                          .min_bytes = 1,
                                          .max_records = 1,
                                          .share_acquire_mode = 1,
                                          .topics = {{topic_}}};
    for (std::int32_t i = 0; i < partitions; ++i) request.topics[0].partitions.push_back({partition_id(i)});
    const auto response = on_client(by.connection.call<protocol::share_fetch_response>(request, 2)).value();
    for (const auto& topic : response.message.responses) {
      for (const auto& part : topic.partitions) {
        if (!part.acquired_records.empty())
          return std::pair(part.partition_index, part.acquired_records[0].first_offset);
      }
    }
    return std::nullopt;
  }
  void produce_in_transaction(std::string_view value, bool commits) {
    ask<protocol::find_coordinator_response>(protocol::find_coordinator_request{.key = "x", .key_type = 1}, 3);
    world_.run_for(1s);
    const auto id =
        ask<protocol::init_producer_id_response>(
            protocol::init_producer_id_request{.transactional_id = "x", .transaction_timeout_ms = 60'000}, 1)
            .message;
    ASSERT_EQ(id.error_code, errc::none);
    ask<protocol::add_partitions_to_txn_response>(
        protocol::add_partitions_to_txn_request{.v3_and_below_transactional_id = "x",
                                                .v3_and_below_producer_id = id.producer_id,
                                                .v3_and_below_producer_epoch = id.producer_epoch,
                                                .v3_and_below_topics = {{"t", {partition_id(0)}}}},
        3);
    wire::batch_builder builder;
    wire::codec_context codecs;
    builder.begin({.producer_id = id.producer_id,
                   .producer_epoch = id.producer_epoch,
                   .base_sequence = 0,
                   .is_transactional = true});
    ASSERT_TRUE(builder.append(client_.wall_ms(), std::nullopt, as_bytes(value), {}));
    const shared_bytes batch = builder.finish(codecs).value();
    auto request = produce_request("t", batch);
    request.transactional_id = "x";
    ASSERT_EQ(produce(request).error, errc::none);
    ask<protocol::end_txn_response>(protocol::end_txn_request{"x", id.producer_id, id.producer_epoch, commits}, 3);
    world_.run_for(1s);
  }

  std::string_view group_ = "g";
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

TEST_F(ShareGroupsTest, ReleasesRecordsWhenTheirConnectionEndsOrIsReplaced) {
  std::optional<member> old = join("same");
  EXPECT_EQ(fetch(*old), "0-2/1 ");
  old->epoch = 0;
  EXPECT_EQ(fetch(*old), "") << "a new session on the same connection keeps them";
  std::optional<member> replacement = join("same");
  EXPECT_EQ(fetch(*replacement), "0-2/2 ");
  produce_values("t", {"d"});
  EXPECT_EQ(fetch(*replacement), "3-3/1 ");
  old.reset();
  member other = join("other");
  EXPECT_EQ(fetch(other), "");
  replacement.reset();
  world_.run_for(100ms);
  EXPECT_EQ(fetch(other), "0-2/3 3-3/2 ");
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

TEST_F(ShareGroupsTest, GivesEachPartitionItsTurnAtAnyRhythm) {
  constexpr std::int32_t partitions = 6;
  ASSERT_EQ(create_topic("u", partitions), errc::none);
  subscribed_ = "u";
  topic_ = node_->shard_of(0).image().find_topic("u")->id;
  member worker = join("worker");
  // For each partition, its jobs, and the fetches since it has had any and wasn't served.
  std::array<int, partitions> jobs{};
  std::array<int, partitions> waited{};
  const auto enqueue = [&](std::size_t to) {
    const shared_bytes batch = testing::batch_of({"job"}, client_.wall_ms());
    ASSERT_EQ(produce(produce_request("u", batch, -1, static_cast<std::int32_t>(to))).error, errc::none);
    ++jobs.at(to);
  };
  for (const rt::duration job_time : {0ms, 600ms, 1500ms}) {
    for (const std::int32_t wait_ms : {0, 500}) {
      const std::size_t busy = world_.random().below(partitions);
      for (int round = 0; round < 25; ++round) {
        if (jobs.at(busy) == 0) enqueue(busy);
        if (world_.random().chance(0.4)) enqueue(world_.random().below(partitions));
        const auto job = fetch_one_of(worker, partitions, wait_ms);
        ASSERT_TRUE(job);
        const auto served = static_cast<std::size_t>(job->first.value());
        --jobs.at(served);
        for (std::size_t i = 0; i < jobs.size(); ++i)
          waited.at(i) = i == served || jobs.at(i) == 0 ? 0 : waited.at(i) + 1;
        ASSERT_LT(std::ranges::max(waited), partitions);
        world_.run_for(job_time);
        worker.partition = job->first;
        ASSERT_EQ(acknowledge(worker, job->second.value(), job->second.value(), {accepted}), errc::none);
      }
    }
  }
}

TEST_F(ShareGroupsTest, DeliversFromAllPartitionsInOneFetchAfterAPause) {
  constexpr std::int32_t partitions = 6;
  ASSERT_EQ(create_topic("u", partitions), errc::none);
  subscribed_ = "u";
  topic_ = node_->shard_of(0).image().find_topic("u")->id;
  member worker = join("worker");
  EXPECT_FALSE(fetch_one_of(worker, partitions, 500));
  for (const std::int32_t wait_ms : {0, 500}) {
    for (std::int32_t i = 0; i < partitions; ++i) {
      const shared_bytes batch = testing::batch_of({"job"}, client_.wall_ms());
      ASSERT_EQ(produce(produce_request("u", batch, -1, i)).error, errc::none);
    }
    world_.run_for(3s);
    const protocol::share_fetch_request request{.group_id = "g",
                                                .member_id = worker.id,
                                                .share_session_epoch = worker.epoch++,
                                                .max_wait_ms = wait_ms,
                                                .min_bytes = 1,
                                                .max_records = 100};
    const auto response = on_client(worker.connection.call<protocol::share_fetch_response>(request, 2)).value();
    EXPECT_EQ(std::ranges::count_if(response.message.responses.at(0).partitions,
                                    [](const auto& one) { return one.acquired_records.size() == 1; }),
              partitions);
  }
}

TEST_F(ShareGroupsTest, AcceptsAcknowledgementsAboveTheFetchQuotaButDeliversNothing) {
  protocol::alter_client_quotas_request quota;
  quota.entries.push_back({.entity = {{.entity_type = "user", .entity_name = "ANONYMOUS"}},
                           .ops = {{.key = "consumer_byte_rate", .value = 1000}}});
  ASSERT_EQ(ask<protocol::alter_client_quotas_response>(quota, 1).message.entries.at(0).error_code, errc::none);
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-2/1 ");
  for (int i = 0; i < 2; ++i) produce_values("t", {std::string(55'000, 'x')});
  const auto began = world_.now();
  EXPECT_EQ(fetch(worker), "3-3/1 ");
  EXPECT_EQ(fetch(worker), "");
  EXPECT_EQ(acknowledge(worker, 0, 3, {accepted}), errc::none);
  EXPECT_LT(world_.now() - began, 1s);
  // Without locks, the member is paused like any client.
  EXPECT_EQ(fetch(worker), "");
  EXPECT_EQ(fetch(worker), "4-4/1 ");
  EXPECT_GT(world_.now() - began, 40s);
}

TEST_F(ShareGroupsTest, LimitsAResponseToAPartOfTheMemoryForResponses) {
  stop();
  start(fmt::format("{}queued.max.request.bytes=4000000\nsocket.request.max.bytes=1000000\n", share_broker));
  world_.run_for(1s);
  for (int i = 0; i < 8; ++i) produce_values("t", {std::string(200'000, 'x')});
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-4/1 ");
  EXPECT_EQ(fetch(worker), "5-6/1 ");
  world_.run_for(1s);
  for (unsigned core = 0; core < node_->core_count(); ++core) {
    EXPECT_EQ(node_->shard_of(core).answers().left_bytes(), node_->shard_of(core).answers().limit_bytes());
  }
}

TEST_F(ShareGroupsTest, CountsNeitherMarkersNorDeletedRecordsAsLag) {
  configure("share.isolation.level", "read_uncommitted");
  ASSERT_EQ(reset(0), errc::none);
  produce_in_transaction("d", true);
  produce_in_transaction("e", false);
  produce_in_transaction("f", true);
  EXPECT_EQ(lag(), 6);
  configure("share.isolation.level", "read_committed");
  EXPECT_EQ(lag(), 5);
  protocol::delete_records_request purge{.timeout_ms = 1000};
  purge.topics.push_back({.name = "t", .partitions = {{.partition_index = partition_id(0), .offset = offset(5)}}});
  ask<protocol::delete_records_response>(purge, 2);
  EXPECT_EQ(lag(), 1);
}

TEST_F(ShareGroupsTest, RewindsAStartBeyondTheEndOfTheLog) {
  ASSERT_EQ(reset(50), errc::none);
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "");
  produce_values("t", {"d"});
  EXPECT_EQ(fetch(worker), "3-3/1 ");
}

TEST_F(ShareGroupsTest, CountsEpochsAsKafkaAndDropsALeftTopicBeforeTheNextAssignment) {
  const auto beat = [&](std::int32_t epoch, std::string_view topic) {
    protocol::share_group_heartbeat_request request{.group_id = "g", .member_id = "m", .member_epoch = epoch};
    request.subscribed_topic_names = {{topic}};
    const auto reply = ask<protocol::share_group_heartbeat_response>(request, 1);
    world_.run_for(100ms);
    return std::pair(reply.message.member_epoch, reply.message.assignment.value().topic_partitions.size());
  };
  configure("share.assignment.interval.ms", "15000");
  EXPECT_EQ(beat(0, "missing"), std::pair(2, 0UZ));
  EXPECT_EQ(beat(2, "t"), std::pair(2, 0UZ)) << "its partition isn't initialized yet";
  world_.run_for(2s);
  EXPECT_EQ(beat(2, "t"), std::pair(3, 1UZ));
  EXPECT_EQ(beat(3, "missing"), std::pair(3, 0UZ));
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

/// A group that nobody has configured.
class QueueDefaultsTest : public ShareGroupsTest {
 public:
  QueueDefaultsTest() { group_ = "workers"; }

  metadata::config_map stored_settings() {
    return node_->shard_of(0).image().config_of(metadata::config_resource_type::group, group_);
  }
  std::string first_value_of(std::string_view topic) {
    protocol::fetch_request request;
    request.topics.push_back(
        {.topic = topic, .partitions = {{.fetch_offset = offset(0), .partition_max_bytes = 1000}}});
    const auto response = ask<protocol::fetch_response>(request, 10);
    const bytes_view batch = response.message.responses.at(0).partitions.at(0).records.bytes();
    if (batch.empty()) return "no record";
    wire::codec_context codecs;
    auto records = wire::record_reader::open(wire::batch_view(batch), codecs);
    record_view record;
    EXPECT_TRUE(records.value().next(record).value());
    return std::string(record.value ? as_text(*record.value) : "no value");
  }
  void restart(std::string_view properties) {
    stop();
    start(fmt::format("{}{}", share_broker, properties));
    world_.run_for(1s);
  }
};

TEST_F(QueueDefaultsTest, StartsAtTheOldestJobAndSkipsAbortedOnes) {
  produce_in_transaction("aborted", false);
  produce_in_transaction("committed", true);
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-2/1 5-5/1 ");
  EXPECT_EQ(stored_settings(), (metadata::config_map{{"share.auto.offset.reset", "earliest"},
                                                     {"share.isolation.level", "read_committed"}}));
}

TEST_F(QueueDefaultsTest, AResetCreatesAGroupWithTheSameSettings) {
  ASSERT_EQ(reset(1), errc::none);
  EXPECT_EQ(stored_settings().size(), 2U);
}

TEST_F(QueueDefaultsTest, KeepsTheUsersValuesEvenIfTheBrokerHasNotSeenThem) {
  configure("share.auto.offset.reset", "latest");
  protocol::incremental_alter_configs_request late;
  late.resources.push_back({.resource_type = 32, .resource_name = group_});
  late.resources[0].configs.push_back(
      {.name = "share.auto.offset.reset", .value = "earliest", .unknown_tags = {{.tag = metadata::set_if_absent_tag}}});
  ASSERT_EQ(ask<protocol::incremental_alter_configs_response>(late, 1).message.responses.at(0).error_code, errc::none);
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "");
}

TEST_F(QueueDefaultsTest, StoresNoSettingsForAnExistingGroup) {
  restart("moldau.share.initial.auto.offset.reset=latest\nmoldau.share.initial.isolation.level=read_uncommitted\n");
  ASSERT_EQ(heartbeat("earlier", 0), errc::none);
  restart("");
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "");
  produce_in_transaction("aborted", false);
  EXPECT_EQ(fetch(worker), "3-3/1 ");
  EXPECT_TRUE(stored_settings().empty());
}

TEST_F(QueueDefaultsTest, GivesAWorkerNoMoreJobsOfABatchThanItAskedFor) {
  member first = join("first");
  member second = join("second");
  first.max_records = 2;
  EXPECT_EQ(fetch(first), "0-1/1 ");
  EXPECT_EQ(fetch(second), "2-2/1 ");
}

TEST_F(QueueDefaultsTest, BacksOffAfterEachReleaseAndThenKeepsTheJobAsADeadLetter) {
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-2/1 ");
  ASSERT_EQ(acknowledge(worker, 0, 2, {released, accepted, accepted}), errc::none);
  for (int count = 2; count <= 5; ++count) {
    // An empty fetch takes 500 ms.
    world_.run_for(1000ms * (1 << (count - 2)) - 700ms);
    EXPECT_EQ(fetch(worker), "");
    EXPECT_EQ(fetch(worker), fmt::format("0-0/{} ", count));
    ASSERT_EQ(acknowledge(worker, 0, 0, {released}), errc::none);
  }
  world_.run_for(1s);
  EXPECT_EQ(lag(), 0);
  EXPECT_EQ(first_value_of("dlq.workers"), "a");
}

TEST_F(QueueDefaultsTest, WritesDeadLettersToATopicThatAReaderHasCreated) {
  ASSERT_EQ(create_topic("dlq.workers"), errc::none);
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-2/1 ");
  EXPECT_EQ(acknowledge(worker, 1, 1, {rejected}), errc::none);
  EXPECT_EQ(first_value_of("dlq.workers"), "b");
}

TEST_F(QueueDefaultsTest, KeepsDeadLettersOfAGroupWhoseNameNoTopicCanHave) {
  group_ = "shop/mail workers";
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-2/1 ");
  EXPECT_EQ(acknowledge(worker, 1, 1, {rejected}), errc::none);
  const std::string topic =
      metadata::share_group_defaults(node_->shard_of(0).config(), group_, {}).at("errors.deadletterqueue.topic.name");
  EXPECT_TRUE(topic.starts_with("dlq.shop-mail-workers-")) << topic;
  EXPECT_EQ(first_value_of(topic), "b");
}

TEST_F(QueueDefaultsTest, DropsRejectedJobsIfTheUserHasEmptiedTheTopicsName) {
  configure("errors.deadletterqueue.topic.name", "");
  member worker = join("worker");
  EXPECT_EQ(fetch(worker), "0-2/1 ");
  EXPECT_EQ(acknowledge(worker, 0, 2, {rejected}), errc::none);
  EXPECT_EQ(node_->shard_of(0).image().find_topic("dlq.workers"), nullptr);
}

TEST_F(QueueDefaultsTest, LetsAJobRunForTenMinutesOnAnIdleConnection) {
  member slow = join("slow");
  EXPECT_EQ(fetch(slow), "0-2/1 ");
  world_.run_for(10min + 25s);
  EXPECT_EQ(acknowledge(slow, 0, 2, {accepted}), errc::none);
}

TEST_F(QueueDefaultsTest, TakesAHungWorkersJobsBackAfterTheLock) {
  member hung = join("hung");
  member other = join("other");
  EXPECT_EQ(fetch(hung), "0-2/1 ");
  world_.run_for(5min);
  EXPECT_EQ(fetch(other), "");
  world_.run_for(5min + 30s);
  EXPECT_EQ(fetch(other), "0-2/2 ");
}

TEST_F(QueueDefaultsTest, TakesADeadWorkersJobsBackAtOnce) {
  std::optional<member> dead = join("dead");
  member other = join("other");
  EXPECT_EQ(fetch(*dead), "0-2/1 ");
  dead.reset();
  EXPECT_EQ(fetch(other), "0-2/2 ");
}

TEST_F(QueueDefaultsTest, RemovesADisconnectedMemberUnlessItSendsItsNextHeartbeat) {
  // Each of these heartbeats has a connection of its own, which then closes.
  ASSERT_EQ(heartbeat("dead", 0, 0s), errc::none);
  ASSERT_EQ(heartbeat("reconnected", 0, 5s), errc::none);
  auto lasting = on_client(testing::test_client::connect(client_.core(), {"broker", 9092})).value();
  protocol::share_group_heartbeat_request request{.group_id = group_, .member_id = "reconnected", .member_epoch = 0};
  request.subscribed_topic_names = {{subscribed_}};
  ASSERT_EQ(on_client(lasting.call<protocol::share_group_heartbeat_response>(request, 1)).value().message.error_code,
            errc::none);
  world_.run_for(3s);
  EXPECT_EQ(heartbeat("dead", -1), errc::unknown_member_id);
  world_.run_for(30s);
  EXPECT_EQ(heartbeat("reconnected", -1), errc::none);
}

}  // namespace
}  // namespace moldau::broker
