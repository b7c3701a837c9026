#include "server/broker/transactions/partition_guard.hpp"

#include <gtest/gtest.h>

#include "core/wire/batch_builder.hpp"
#include "core/wire/record_control.hpp"

namespace moldau::broker {
namespace {

class PartitionGuard : public ::testing::Test {
 protected:
  static coord::transaction_writer at_epoch(int epoch) {
    return {producer_id(7), producer_epoch(static_cast<std::int16_t>(epoch))};
  }
  static partition_guard::write write_of(int epoch, std::int32_t sequence, std::int16_t protocol) {
    return {.partition = {}, .producer = at_epoch(epoch), .first_sequence = sequence, .protocol = protocol};
  }
  partition_guard::ticket ticket_for(const partition_guard::write& write) {
    return guard_.begin(write, producers_, 0).value().value();
  }
  void append(const partition_guard::write& write) {
    builder_.begin({.base_offset = producers_.map_end(),
                    .producer_id = write.producer.id,
                    .producer_epoch = write.producer.epoch,
                    .base_sequence = write.first_sequence.value(),
                    .is_transactional = true});
    ASSERT_TRUE(builder_.append(0, std::nullopt, std::nullopt));
    producers_.update(wire::batch_view(builder_.finish(codecs_).value()));
    guard_.finish(write, producers_);
  }
  void append_marker(int epoch, std::int16_t protocol) {
    const coord::transaction_writer producer = at_epoch(epoch);
    producers_.update(
        wire::batch_view(wire::end_txn_batch({}, producer.id, producer.epoch, 0, builder_, codecs_).value()));
    guard_.on_marker({}, {.producer = producer, .protocol = protocol}, offset(0), 0);
  }

  partition_guard guard_;
  storage::producer_state producers_;
  wire::batch_builder builder_;
  wire::codec_context codecs_;
};

TEST_F(PartitionGuard, SkipsVerificationOnlyForAnOpenTransactionOfTheSameEpoch) {
  const auto first = write_of(3, 0, 2);
  EXPECT_EQ(guard_.confirm(first, ticket_for(first), producers_), true);
  append(first);
  EXPECT_EQ(guard_.size(), 0U);
  EXPECT_FALSE(guard_.begin(write_of(3, 1, 2), producers_, 0).value());
  EXPECT_TRUE(guard_.begin(write_of(4, 0, 2), producers_, 0).value());
  EXPECT_EQ(guard_.begin(write_of(2, 0, 2), producers_, 0).error().code, errc::invalid_producer_epoch);
}

TEST_F(PartitionGuard, CancelsATicketWhenItsTransactionEndsMeanwhile) {
  const auto late = write_of(3, 0, 0);
  const auto ticket = ticket_for(late);
  append_marker(3, 0);
  EXPECT_EQ(guard_.confirm(late, ticket, producers_), false);
  // A later write's ticket doesn't revive it.
  EXPECT_EQ(guard_.confirm(late, ticket_for(late), producers_), true);
  EXPECT_EQ(guard_.confirm(late, ticket, producers_), false);
}

TEST_F(PartitionGuard, KeepsTheNextTransactionsTicketInTheNewProtocol) {
  const auto late = write_of(3, 0, 2);
  const auto next = write_of(4, 0, 2);
  const auto of_late = ticket_for(late);
  const auto of_next = ticket_for(next);
  append_marker(4, 2);
  EXPECT_EQ(guard_.confirm(late, of_late, producers_), false);
  EXPECT_EQ(guard_.confirm(next, of_next, producers_), true);
}

TEST_F(PartitionGuard, CancelsATicketWhenTheLeaderEpochChanges) {
  auto write = write_of(3, 0, 0);
  const auto ticket = ticket_for(write);
  ++write.epoch;
  EXPECT_EQ(guard_.confirm(write, ticket, producers_), false);
}

TEST_F(PartitionGuard, LetsNoBatchOfAnUnknownProducerOvertakeARefusedOne) {
  static_cast<void>(ticket_for(write_of(3, 5, 0)));
  const auto second = write_of(3, 6, 0);
  EXPECT_EQ(guard_.confirm(second, ticket_for(second), producers_).error().code, errc::out_of_order_sequence_number);
  EXPECT_EQ(guard_.begin(write_of(3, 1, 2), producers_, 0).error().code, errc::out_of_order_sequence_number);
}

TEST_F(PartitionGuard, ForgetsProducersThatNeverComeBack) {
  static_cast<void>(ticket_for(write_of(3, 0, 0)));
  ASSERT_TRUE(guard_.begin(write_of(4, 0, 0), producers_, partition_guard::idle_max_ms));
  EXPECT_EQ(guard_.size(), 1U);
}

TEST_F(PartitionGuard, KnowsALateCopyOfAMarkerInTheOldProtocol) {
  const auto is_late = [&](std::int64_t decision) {
    return guard_.is_late_copy({}, {.producer = at_epoch(3), .decision = offset(decision)}, producers_);
  };
  append(write_of(3, 0, 0));
  guard_.on_marker({}, {.producer = at_epoch(3), .decision = offset(10)}, offset(1), 0);
  EXPECT_FALSE(is_late(10)) << "the marker was truncated, and its transaction is open again";
  append_marker(3, 0);
  producers_.set_map_end(offset(2));
  append(write_of(3, 1, 0));
  EXPECT_TRUE(is_late(10));
  EXPECT_TRUE(is_late(7));
  EXPECT_FALSE(is_late(13));
  EXPECT_FALSE(is_late(-1));
}

TEST_F(PartitionGuard, RefusesARepeatedMarkerOnlyIfItWouldEndTheNextTransaction) {
  const transaction_marker repeated{.producer = at_epoch(4), .protocol = 2};
  append_marker(4, 2);
  EXPECT_TRUE(check_marker(producers_, repeated));
  append(write_of(4, 0, 2));
  EXPECT_EQ(check_marker(producers_, repeated).error().code, errc::invalid_producer_epoch);
  EXPECT_TRUE(check_marker(producers_, {.producer = at_epoch(4), .protocol = 1}));
  append(write_of(INT16_MAX, 0, 2));
  EXPECT_TRUE(check_marker(producers_, {.producer = at_epoch(INT16_MAX), .protocol = 2}));
}

}  // namespace
}  // namespace moldau::broker
