#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <string>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/add_partitions_to_txn_request.hpp"
#include "core/wire/protocol/add_partitions_to_txn_response.hpp"
#include "core/wire/protocol/describe_transactions_request.hpp"
#include "core/wire/protocol/describe_transactions_response.hpp"
#include "core/wire/protocol/end_txn_request.hpp"
#include "core/wire/protocol/end_txn_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "core/wire/protocol/list_offsets_request.hpp"
#include "core/wire/protocol/list_offsets_response.hpp"
#include "core/wire/protocol/list_transactions_request.hpp"
#include "core/wire/protocol/list_transactions_response.hpp"
#include "core/wire/protocol/offset_fetch_request.hpp"
#include "core/wire/protocol/offset_fetch_response.hpp"
#include "core/wire/protocol/txn_offset_commit_request.hpp"
#include "core/wire/protocol/txn_offset_commit_response.hpp"
#include "core/wire/protocol/write_txn_markers_request.hpp"
#include "core/wire/protocol/write_txn_markers_response.hpp"
#include "server/broker/lag/backlog_calls.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/broker/transactions/partition_guard.hpp"
#include "server/coord/record.hpp"

namespace moldau::broker {
namespace {

namespace protocol = wire::protocol;

/// The transactional id "t" writes to the topic "a".
class TransactionsTest : public testing::broker_fixture {
 protected:
  static constexpr std::string_view small_topics =
      "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n"
      "transaction.state.log.num.partitions=2\noffsets.topic.num.partitions=2\n";

  void start_with_producer(std::string_view more = {}) {
    start(std::string(small_topics) + std::string(more));
    ASSERT_EQ(create_topic("a"), errc::none);
    for (const int type : {0, 1}) {
      const protocol::find_coordinator_request find{.key = "t", .key_type = static_cast<std::int8_t>(type)};
      ASSERT_EQ(ask<protocol::find_coordinator_response>(find, 3).message.error_code, errc::none);
    }
    settle();
    ASSERT_EQ(init(), errc::none);
  }
  /// Coordinators load, and markers are written.
  void settle() { world_.run_for(std::chrono::milliseconds(500)); }

  errc init(std::string_view id = "t") {
    const protocol::init_producer_id_request request{.transactional_id = id, .transaction_timeout_ms = 60'000};
    const auto response = ask<protocol::init_producer_id_response>(request, 4).message;
    if (id == "t" && response.error_code == errc::none) producer_ = {response.producer_id, response.producer_epoch};
    return response.error_code;
  }
  std::vector<errc> add(std::initializer_list<std::string_view> topics, std::int16_t version = 3) {
    protocol::add_partitions_to_txn_request request{.v3_and_below_transactional_id = "t",
                                                    .v3_and_below_producer_id = producer_.id,
                                                    .v3_and_below_producer_epoch = producer_.epoch};
    for (const auto topic : topics)
      request.v3_and_below_topics.push_back({.name = topic, .partitions = {partition_id(0)}});
    const auto response = ask<protocol::add_partitions_to_txn_response>(request, version);
    std::vector<errc> out;
    for (const auto& topic : response.message.results_by_topic_v3_and_below)
      out.push_back(topic.results_by_partition.at(0).partition_error_code);
    return out;
  }
  errc write(std::int16_t version, std::optional<std::string_view> id = "t", int records = 1,
             std::int32_t sequence = 0) {
    wire::batch_builder builder;
    wire::codec_context codecs;
    builder.begin({.producer_id = producer_.id,
                   .producer_epoch = producer_.epoch,
                   .base_sequence = sequence,
                   .is_transactional = true});
    for (int i = 0; i < records; ++i) EXPECT_TRUE(builder.append(client_.wall_ms(), std::nullopt, as_bytes("value")));
    const shared_bytes batch = builder.finish(codecs).value();
    auto request = produce_request("a", batch);
    request.transactional_id = id;
    return produce(request, version).error;
  }
  errc end(bool commit, std::int16_t version = 5) {
    const protocol::end_txn_request request{
        .transactional_id = "t", .producer_id = producer_.id, .producer_epoch = producer_.epoch, .committed = commit};
    const auto response = ask<protocol::end_txn_response>(request, version).message;
    if (version >= 5 && response.error_code == errc::none) producer_ = {response.producer_id, response.producer_epoch};
    return response.error_code;
  }
  errc commit_offset(std::int64_t at, std::int16_t version) {
    protocol::txn_offset_commit_request request{
        .transactional_id = "t", .group_id = "g", .producer_id = producer_.id, .producer_epoch = producer_.epoch};
    request.topics.push_back(
        {.name = "a", .partitions = {{.partition_index = partition_id(0), .committed_offset = offset(at)}}});
    return ask<protocol::txn_offset_commit_response>(request, version).message.topics.at(0).partitions.at(0).error_code;
  }
  std::pair<errc, std::int64_t> stable_offset() {
    protocol::offset_fetch_request request{.group_id = "g", .require_stable = true};
    request.topics->push_back({.name = "a", .partition_indexes = {partition_id(0)}});
    const auto response = ask<protocol::offset_fetch_response>(request, 7);
    const auto& one = response.message.topics.at(0).partitions.at(0);
    return {one.error_code, one.committed_offset.value()};
  }
  struct committed_view {
    std::int64_t last_stable = 0;
    std::int64_t high_watermark = 0;
    std::size_t aborts = 0;
    friend bool operator==(const committed_view&, const committed_view&) = default;
  };
  committed_view read(std::int32_t bytes = 100'000) {
    protocol::fetch_request request;
    request.isolation_level = 1;
    auto& topic = request.topics.emplace_back();
    topic.topic = "a";
    topic.partitions.emplace_back().partition_max_bytes = bytes;
    const auto response = ask<protocol::fetch_response>(request, 12);
    const auto& one = response.message.responses.at(0).partitions.at(0);
    return {one.last_stable_offset.value(), one.high_watermark.value(), one.aborted_transactions.value().size()};
  }
  std::vector<std::string> list(const protocol::list_transactions_request& request) {
    const auto response = ask<protocol::list_transactions_response>(request, 2);
    std::vector<std::string> out;
    for (const auto& one : response.message.transaction_states) out.emplace_back(one.transactional_id);
    return out;
  }
  /// As another broker asks for a group's lag.
  backlog backlog_at(std::int64_t from) {
    std::array<std::byte, 8> asked{};
    bytes::store_be(asked.data(), from);
    protocol::list_offsets_request request{.replica_id = no_broker};
    request.topics.push_back({.name = "a", .partitions = {{.timestamp = -1, .unknown_tags = {{backlog_tag, asked}}}}});
    const auto response = ask<protocol::list_offsets_response>(request, 9);
    const bytes_view found = response.message.topics.at(0).partitions.at(0).unknown_tags.at(0).data;
    return {bytes::load_be<std::int64_t>(found.data()), bytes::load_be<std::int64_t>(found.data() + 8)};
  }

  coord::transaction_writer producer_;
};

TEST_F(TransactionsTest, MarkersAndAbortedRecordsAtEitherEndAreNoLag) {
  start_with_producer();
  const std::int64_t first_ms = client_.wall_ms();
  ASSERT_EQ(write(12, "t", 3), errc::none);
  ASSERT_EQ(end(true), errc::none);
  settle();
  EXPECT_EQ(backlog_at(0).records, 3);
  EXPECT_EQ(backlog_at(2).oldest_ms, first_ms);
  EXPECT_EQ(backlog_at(3).records, 0);

  // Offsets 4 to 7 count while their transaction is open.
  ASSERT_EQ(write(12, "t", 2), errc::none);
  ASSERT_EQ(write(12, "t", 2, 2), errc::none);
  EXPECT_EQ(backlog_at(3).records, 4);
  ASSERT_EQ(end(false), errc::none);
  settle();
  EXPECT_EQ(backlog_at(3).records, 0);
  EXPECT_EQ(backlog_at(0).records, 3);

  const std::int64_t last_ms = client_.wall_ms();
  ASSERT_EQ(write(12, "t", 2), errc::none);
  ASSERT_EQ(end(true), errc::none);
  settle();
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(backlog_at(3).records, 2);
    EXPECT_EQ(backlog_at(3).oldest_ms, last_ms);
    EXPECT_EQ(backlog_at(-5).records, 11);
    EXPECT_EQ(backlog_at(INT64_MAX).records, 0);
    stop();
    start(small_topics);
  }
}

TEST_F(TransactionsTest, LagInsideABatchHasTheAgeOfItsOwnRecord) {
  start_with_producer();
  const std::int64_t now_ms = client_.wall_ms();
  wire::batch_builder builder;
  wire::codec_context codecs;
  builder.begin({});
  for (const int age_ms : {900'000, 500'000, 5'000})
    ASSERT_TRUE(builder.append(now_ms - age_ms, std::nullopt, as_bytes("v")));
  const shared_bytes batch = builder.finish(codecs).value();
  ASSERT_EQ(produce(produce_request("a", batch), 12).error, errc::none);
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(backlog_at(0).oldest_ms, now_ms - 900'000);
    EXPECT_EQ(backlog_at(1).oldest_ms, now_ms - 500'000);
    stop();
    start(small_topics);
  }
}

TEST_F(TransactionsTest, LagDoesNotTakeAClearedDeleteHorizonForARecordsTime) {
  start_with_producer();
  const std::int64_t now_ms = client_.wall_ms();
  wire::batch_builder builder;
  wire::codec_context codecs;
  builder.begin({.delete_horizon_ms = now_ms + 60'000});
  ASSERT_TRUE(builder.append(now_ms - 900'000, as_bytes("k"), std::nullopt));
  shared_bytes batch = shared_bytes::copy_of(builder.finish(codecs).value());
  bytes::store_be(batch.writable().data() + wire::batch_layout::attributes, std::int16_t{0});
  wire::update_crc(batch.writable());
  ASSERT_EQ(produce(produce_request("a", batch), 12).error, errc::none);
  EXPECT_EQ(backlog_at(0).oldest_ms, now_ms - 900'000);
}

TEST_F(TransactionsTest, RefusesAWriteOutsideOfItsTransaction) {
  start_with_producer();
  EXPECT_EQ(write(10), errc::invalid_txn_state);
  EXPECT_EQ(write(11), errc::transaction_abortable);
  EXPECT_EQ(write(12, std::nullopt), errc::transactional_id_authorization_failed);
  EXPECT_EQ(write(12, "other"), errc::invalid_producer_id_mapping);
  EXPECT_EQ(commit_offset(1, 3), errc::invalid_txn_state);
  EXPECT_EQ(commit_offset(1, 4), errc::transaction_abortable);
  EXPECT_EQ(read(), (committed_view{0, 0, 0}));
}

TEST_F(TransactionsTest, AddsAllPartitionsOrNone) {
  start_with_producer();
  EXPECT_EQ(add({"a", "missing"}), (std::vector{errc::operation_not_attempted, errc::unknown_topic_or_partition}));
  EXPECT_EQ(add({"__consumer_offsets"}), std::vector{errc::topic_authorization_failed});
  EXPECT_EQ(write(11), errc::transaction_abortable);
  EXPECT_EQ(add({"a"}), std::vector{errc::none});
  EXPECT_EQ(write(11), errc::none);
  EXPECT_EQ(read(), (committed_view{0, 1, 0}));
  EXPECT_EQ(end(true, 3), errc::none);
  settle();
  EXPECT_EQ(read(), (committed_view{2, 2, 0}));
}

TEST_F(TransactionsTest, IgnoresALateCopyOfAMarkerInTheOldProtocol) {
  start_with_producer();
  ASSERT_EQ(add({"a"}), std::vector{errc::none});
  ASSERT_EQ(write(11), errc::none);
  ASSERT_EQ(end(false, 3), errc::none);
  ASSERT_EQ(add({"a"}), std::vector{errc::none});
  ASSERT_EQ(write(11, "t", 1, 1), errc::none);
  // The coordinator's log is Empty, Ongoing, PrepareAbort.
  std::array<std::byte, 8> decision{};
  decision.back() = std::byte{2};
  protocol::write_txn_markers_request late;
  late.markers.push_back({.producer_id = producer_.id,
                          .producer_epoch = producer_.epoch,
                          .topics = {{.name = "a", .partition_indexes = {partition_id(0)}}},
                          .unknown_tags = {{marker_decision_tag, decision}}});
  const auto response = ask<protocol::write_txn_markers_response>(late, 2);
  EXPECT_EQ(response.message.markers.at(0).topics.at(0).partitions.at(0).error_code, errc::none);
  EXPECT_EQ(read(), (committed_view{2, 3, 1}));
  ASSERT_EQ(end(true, 3), errc::none);
  settle();
  EXPECT_EQ(read(), (committed_view{4, 4, 1}));
}

TEST_F(TransactionsTest, RunsTransactionsBackToBackWithoutARetry) {
  start_with_producer();
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(write(12), errc::none);
    ASSERT_EQ(end(i % 2 == 0), errc::none);
  }
  settle();
  EXPECT_EQ(read(), (committed_view{20, 20, 5}));
  EXPECT_THAT(node_->registry().text(),
              ::testing::AllOf(::testing::HasSubstr("moldau_transactions_committed_total 5\n"),
                               ::testing::HasSubstr("moldau_transactions_open 0\n")));
}

TEST_F(TransactionsTest, TellsAFencedProducerInTheTermsOfItsVersion) {
  start_with_producer();
  const auto zombie = producer_;
  ASSERT_EQ(init(), errc::none);
  producer_ = zombie;
  EXPECT_EQ(add({"a"}, 1), std::vector{errc::invalid_producer_epoch});
  EXPECT_EQ(add({"a"}, 2), std::vector{errc::producer_fenced});
  EXPECT_EQ(end(true, 1), errc::invalid_producer_epoch);
  EXPECT_EQ(end(true, 2), errc::producer_fenced);
  EXPECT_EQ(write(12), errc::invalid_producer_epoch);
  EXPECT_EQ(init(""), errc::invalid_request);
}

TEST_F(TransactionsTest, KeepsRecordsAndOffsetsPendingOverARestart) {
  start_with_producer();
  ASSERT_EQ(write(12), errc::none);
  ASSERT_EQ(commit_offset(42, 5), errc::none);
  stop();
  start(small_topics);
  settle();
  EXPECT_EQ(read(), (committed_view{0, 1, 0}));
  EXPECT_EQ(stable_offset().first, errc::unstable_offset_commit);
  ASSERT_EQ(end(true), errc::none);
  settle();
  EXPECT_EQ(read(), (committed_view{2, 2, 0}));
  EXPECT_EQ(stable_offset(), std::pair(errc::none, std::int64_t{42}));
}

TEST_F(TransactionsTest, AbortsATransactionAtItsTimeout) {
  start_with_producer();
  ASSERT_EQ(write(12), errc::none);
  ASSERT_EQ(commit_offset(42, 5), errc::none);
  world_.run_for(std::chrono::seconds(71));
  EXPECT_EQ(read(), (committed_view{2, 2, 1}));
  EXPECT_EQ(stable_offset(), std::pair(errc::none, std::int64_t{-1}));
  EXPECT_EQ(end(true), errc::invalid_txn_state);
}

TEST_F(TransactionsTest, ReportsAHangingTransactionAndLetsAnOperatorAbortIt) {
  start_with_producer("transaction.partition.verification.enable=false\ntransaction.max.timeout.ms=60000\n");
  ASSERT_EQ(write(11), errc::none);
  world_.run_for(std::chrono::minutes(5));
  EXPECT_FALSE(world_.logs().contains("broker", "a-0 has a transaction"));
  world_.run_for(std::chrono::minutes(3));
  EXPECT_TRUE(world_.logs().contains("broker", "a-0 has a transaction"));
  EXPECT_THAT(node_->registry().text(), ::testing::HasSubstr("partitionswithlatetransactionscount 1\n"));
  protocol::write_txn_markers_request request;
  request.markers.push_back({.producer_id = producer_.id,
                             .producer_epoch = producer_.epoch,
                             .topics = {{.name = "a", .partition_indexes = {partition_id(0)}}},
                             .coordinator_epoch = 1});
  const auto abort = [&] {
    return ask<protocol::write_txn_markers_response>(request, 1)
        .message.markers.at(0)
        .topics.at(0)
        .partitions.at(0)
        .error_code;
  };
  EXPECT_EQ(abort(), errc::none);
  EXPECT_EQ(read(), (committed_view{2, 2, 1}));
  request.markers[0].coordinator_epoch = 0;
  EXPECT_EQ(abort(), errc::transaction_coordinator_fenced);
  world_.run_for(std::chrono::minutes(1));
  EXPECT_THAT(node_->registry().text(), ::testing::HasSubstr("partitionswithlatetransactionscount 0\n"));
}

TEST_F(TransactionsTest, ListsOnlyTheAbortsNearTheReturnedRecords) {
  start_with_producer();
  for (int i = 0; i < 20; ++i) {
    ASSERT_EQ(write(12, "t", 200), errc::none);
    ASSERT_EQ(end(false), errc::none);
  }
  settle();
  EXPECT_EQ(read().aborts, 20U);
  EXPECT_THAT(read(1).aborts, ::testing::AllOf(::testing::Ge(1U), ::testing::Le(2U)));
}

TEST_F(TransactionsTest, ListsAndDescribesTransactions) {
  using ::testing::UnorderedElementsAre;
  start_with_producer();
  ASSERT_EQ(init("idle"), errc::none);
  ASSERT_EQ(write(12), errc::none);
  EXPECT_THAT(list({}), UnorderedElementsAre("t", "idle"));
  EXPECT_THAT(list({.state_filters = {"Ongoing"}}), UnorderedElementsAre("t"));
  EXPECT_THAT(list({.state_filters = {"ongoing"}}), UnorderedElementsAre());
  EXPECT_THAT(list({.producer_id_filters = {producer_.id}}), UnorderedElementsAre("t"));
  EXPECT_THAT(list({.state_filters = {"Ongoing"}, .duration_filter = 10'000}), UnorderedElementsAre());
  EXPECT_THAT(list({.transactional_id_pattern = "i.*"}), UnorderedElementsAre("idle"));
  const protocol::list_transactions_request broken{.transactional_id_pattern = "("};
  EXPECT_EQ(ask<protocol::list_transactions_response>(broken, 2).message.error_code, errc::invalid_regular_expression);

  const protocol::describe_transactions_request request{.transactional_ids = {"t", "missing"}};
  const auto response = ask<protocol::describe_transactions_response>(request, 0);
  const auto& known = response.message.transaction_states.at(0);
  EXPECT_EQ(known.transaction_state, "Ongoing");
  EXPECT_EQ(known.producer_id, producer_.id);
  EXPECT_EQ(known.topics.at(0).topic, "a");
  EXPECT_EQ(response.message.transaction_states.at(1).error_code, errc::transactional_id_not_found);
}

}  // namespace
}  // namespace moldau::broker
