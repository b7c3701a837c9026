#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "server/coord/transaction_coordinator.hpp"

namespace moldau::coord {
namespace {

/// A coordinator over a log in memory. The test says when writes commit and when markers are written.
class TransactionCoordinator : public ::testing::Test {
 protected:
  static constexpr std::int16_t old_protocol = 0;
  static constexpr std::int16_t new_protocol = epoch_bump_protocol;
  static constexpr std::int32_t timeout_ms = 60'000;
  template <typename T>
  using pending = std::shared_ptr<std::optional<T>>;

  TransactionCoordinator() { fail_over(); }

  /// A new coordinator takes over the whole log.
  void fail_over() {
    if (coordinator_) coordinator_->unload();
    markers_.clear();
    transaction_options options{
        .feature_level = [this] { return level_; },
        .take_producer_id = [this] { return has_ids_ ? std::optional(++last_id_) : std::nullopt; },
        .write_markers = [this](const std::string&, const transaction_metadata& prepared,
                                offset) { markers_.push_back(prepared); },
        .on_open_changed = [this](std::int64_t change) { open_ += change; }};
    const auto append = [this](std::span<const record> records, transaction_writer) -> result<offset> {
      if (append_error_ != errc::none) return fail(append_error_);
      log_.insert(log_.end(), records.begin(), records.end());
      return log_end();
    };
    coordinator_.emplace(std::move(options), append, base::logger());
    offset at{0};
    for (const record& one : log_) {
      coordinator_->replay(one.key, one.value ? std::optional(one.value->view()) : std::nullopt, {.offset = at});
      ++at;
    }
    coordinator_->loaded(now_);
  }
  [[nodiscard]] offset log_end() const { return offset(static_cast<std::int64_t>(log_.size())); }
  void commit_log() { coordinator_->committed(log_end(), now_); }
  void pass(std::int64_t ms) {
    now_.monotonic_ms += ms;
    now_.wall_ms += ms;
    coordinator_->poll(now_);
  }
  transaction_metadata write_markers() {
    EXPECT_EQ(markers_.size(), 1U);
    transaction_metadata prepared = std::exchange(markers_, {}).at(0);
    coordinator_->markers_written("t", now_);
    return prepared;
  }
  [[nodiscard]] const transaction_metadata& state() const { return *coordinator_->find("t"); }

  template <typename T>
  static reply<T> into(const pending<T>& slot) {
    return [slot](T value) {
      EXPECT_FALSE(slot->has_value()) << "a second reply";
      *slot = std::move(value);
    };
  }
  template <typename T>
  T committed(const pending<T>& slot) {
    commit_log();
    // A parked request gives up.
    if (!*slot) pass(100);
    return slot->value();
  }

  pending<producer_result> start_init(transaction_writer current = {}) {
    auto slot = std::make_shared<std::optional<producer_result>>();
    coordinator_->init_producer({"t", timeout_ms, current}, now_, into(slot));
    return slot;
  }
  pending<errc> start_add(transaction_writer producer, std::int16_t protocol) {
    auto slot = std::make_shared<std::optional<errc>>();
    coordinator_->add_partitions({"t", producer, partitions_, protocol}, now_, into(slot));
    return slot;
  }
  pending<producer_result> start_end(transaction_writer producer, bool commit, std::int16_t protocol) {
    auto slot = std::make_shared<std::optional<producer_result>>();
    coordinator_->end({"t", producer, commit, protocol}, now_, into(slot));
    return slot;
  }
  producer_result init(transaction_writer current = {}) { return committed(start_init(current)); }
  errc add(transaction_writer producer, std::int16_t protocol) { return committed(start_add(producer, protocol)); }
  producer_result end(transaction_writer producer, bool commit, std::int16_t protocol) {
    return committed(start_end(producer, commit, protocol));
  }
  errc verify(transaction_writer producer) {
    auto slot = std::make_shared<std::optional<std::vector<errc>>>();
    coordinator_->verify_partitions({"t", producer, partitions_}, now_, into(slot));
    return committed(slot).at(0);
  }
  transaction_writer begin(std::int16_t protocol) {
    const transaction_writer producer = init().producer;
    EXPECT_EQ(add(producer, protocol), errc::none);
    return producer;
  }
  transaction_writer start_at(producer_epoch epoch) {
    const transaction_metadata known{
        .producer = {producer_id(7), epoch}, .timeout_ms = timeout_ms, .updated_ms = now_.wall_ms};
    log_.push_back({encode_transaction_key("t"), encode_transaction_value(known, 2)});
    fail_over();
    return known.producer;
  }
  static transaction_writer raised(transaction_writer producer, std::int16_t by = 1) {
    return {producer.id, producer.epoch + by};
  }

  std::int16_t level_ = 2;
  bool has_ids_ = true;
  errc append_error_ = errc::none;
  producer_id last_id_{100};
  std::int64_t open_ = 0;
  instant now_{.monotonic_ms = 1000, .wall_ms = 1'700'000'000'000};
  std::vector<topic_partition> partitions_{{"a", partition_id(0)}, {"b", partition_id(3)}};
  std::vector<record> log_;
  std::vector<transaction_metadata> markers_;
  std::optional<transaction_coordinator> coordinator_;
};

TEST_F(TransactionCoordinator, RepliesAndSendsMarkersOnlyWhenTheDecisionIsCommitted) {
  const auto producer = begin(old_protocol);
  const auto ended = start_end(producer, true, old_protocol);
  EXPECT_FALSE(*ended);
  EXPECT_TRUE(markers_.empty());
  EXPECT_EQ(committed(ended).error, errc::none);
  EXPECT_EQ(open_, 1);
  const auto prepared = write_markers();
  EXPECT_EQ(prepared.producer, producer);
  EXPECT_THAT(prepared.partitions, ::testing::ElementsAreArray(partitions_));
  EXPECT_EQ(state().state, transaction_state::complete_commit);
  EXPECT_EQ(open_, 0);
}

TEST_F(TransactionCoordinator, KeepsADecisionWhoseWriteTimedOut) {
  const auto producer = begin(old_protocol);
  const auto ended = start_end(producer, true, old_protocol);
  pass(2 * timeout_ms);
  EXPECT_EQ(ended->value().error, errc::coordinator_not_available);
  EXPECT_EQ(init().error, errc::concurrent_transactions);
  EXPECT_TRUE(write_markers().commits());
}

TEST_F(TransactionCoordinator, ChangesNothingWhenAnAppendIsRefused) {
  const auto producer = begin(new_protocol);
  append_error_ = errc::not_enough_replicas;
  EXPECT_EQ(end(producer, true, new_protocol).error, errc::coordinator_not_available);
  EXPECT_EQ(state().state, transaction_state::ongoing);
  append_error_ = errc::none;
  EXPECT_EQ(end(producer, true, new_protocol).producer, raised(producer));
  append_error_ = errc::not_enough_replicas;
  write_markers();
  EXPECT_EQ(state().state, transaction_state::prepare_commit);
  append_error_ = errc::none;
  pass(100);
  EXPECT_EQ(state().state, transaction_state::complete_commit);
}

TEST_F(TransactionCoordinator, StartsTheNextTransactionAsSoonAsTheMarkersAreWritten) {
  const auto next = end(begin(new_protocol), true, new_protocol).producer;
  const auto added = start_add(next, new_protocol);
  write_markers();
  EXPECT_EQ(state().state, transaction_state::ongoing);
  EXPECT_FALSE(*added);
  commit_log();
  EXPECT_EQ(*added, errc::none);
}

TEST_F(TransactionCoordinator, StopsHoldingRequestsBackWhenMarkersAreOverdue) {
  const auto next = end(begin(new_protocol), true, new_protocol).producer;
  const auto added = start_add(next, new_protocol);
  pass(100);
  EXPECT_EQ(*added, errc::concurrent_transactions);
  EXPECT_EQ(*start_add(next, new_protocol), errc::concurrent_transactions);
}

TEST_F(TransactionCoordinator, EndsInTheOldProtocolAsKafkaDoes) {
  const auto producer = init().producer;
  EXPECT_EQ(end(producer, false, old_protocol).error, errc::invalid_txn_state);
  EXPECT_EQ(verify(producer), errc::transaction_abortable);
  EXPECT_EQ(add(producer, old_protocol), errc::none);
  EXPECT_EQ(verify(producer), errc::none);
  EXPECT_EQ(end(raised(producer), true, old_protocol).error, errc::producer_fenced);
  EXPECT_EQ(end({producer.id + 1, producer.epoch}, true, old_protocol).error, errc::invalid_producer_id_mapping);
  EXPECT_EQ(end(producer, true, old_protocol).error, errc::none);
  EXPECT_EQ(verify(producer), errc::concurrent_transactions);
  EXPECT_EQ(end(producer, true, old_protocol).error, errc::concurrent_transactions);
  EXPECT_EQ(end(producer, false, old_protocol).error, errc::invalid_txn_state);
  write_markers();
  EXPECT_EQ(verify(producer), errc::transaction_abortable);
  EXPECT_EQ(end(producer, true, old_protocol).error, errc::none);
  EXPECT_EQ(end(producer, false, old_protocol).error, errc::invalid_txn_state);
}

TEST_F(TransactionCoordinator, EndsInTheNewProtocolAsKafkaDoes) {
  const auto first = init().producer;
  EXPECT_EQ(end(first, true, new_protocol).error, errc::invalid_txn_state);
  const auto second = end(first, false, new_protocol).producer;
  EXPECT_EQ(second, raised(first));
  EXPECT_TRUE(write_markers().partitions.empty());
  EXPECT_EQ(add(second, new_protocol), errc::none);
  EXPECT_EQ(end(first, false, new_protocol).error, errc::producer_fenced) << "a late EndTxn ends the next transaction";
  const auto third = end(second, true, new_protocol).producer;
  EXPECT_EQ(end(second, true, new_protocol).error, errc::concurrent_transactions);
  EXPECT_EQ(write_markers().producer, third);
  EXPECT_EQ(end(second, true, new_protocol).producer, third);
  EXPECT_EQ(end(second, false, new_protocol).error, errc::invalid_txn_state);
  EXPECT_EQ(end(third, true, new_protocol).error, errc::invalid_txn_state);
  EXPECT_EQ(end(third, false, new_protocol).producer, raised(third));
}

TEST_F(TransactionCoordinator, FencesTheOngoingTransactionOfAPredecessor) {
  const auto zombie = begin(old_protocol);
  EXPECT_EQ(init().error, errc::concurrent_transactions);
  const auto prepared = write_markers();
  EXPECT_FALSE(prepared.commits());
  EXPECT_EQ(prepared.producer, raised(zombie));
  EXPECT_EQ(init(zombie).error, errc::producer_fenced);
  const auto successor = init().producer;
  EXPECT_EQ(successor, raised(zombie, 2));
  EXPECT_EQ(add(successor, old_protocol), errc::none);
  EXPECT_EQ(init(zombie).error, errc::producer_fenced);
  EXPECT_EQ(state().state, transaction_state::ongoing);
}

TEST_F(TransactionCoordinator, RaisesTheEpochOnceForARepeatedRequest) {
  const auto first = init().producer;
  EXPECT_EQ(init(first).producer, raised(first));
  EXPECT_EQ(init(first).producer, raised(first));
  EXPECT_EQ(init().producer, raised(first, 2));
  EXPECT_EQ(init(raised(first)).error, errc::producer_fenced);
}

TEST_F(TransactionCoordinator, RefusesTimeoutsOutOfRange) {
  for (const std::int32_t wanted : {0, -1, 900'001}) {
    auto slot = std::make_shared<std::optional<producer_result>>();
    coordinator_->init_producer({"t", wanted, {}}, now_, into(slot));
    EXPECT_EQ(slot->value().error, errc::invalid_transaction_timeout);
  }
  EXPECT_TRUE(log_.empty());
}

TEST_F(TransactionCoordinator, CountsTheTimeoutFromTheFirstPartitionAcrossAFailover) {
  const auto producer = begin(old_protocol);
  pass(timeout_ms - 1);
  partitions_ = {{"c", partition_id(0)}};
  EXPECT_EQ(add(producer, old_protocol), errc::none);
  fail_over();
  EXPECT_EQ(state().state, transaction_state::ongoing);
  pass(10'000);
  EXPECT_EQ(end(producer, true, old_protocol).error, errc::producer_fenced);
  const auto prepared = write_markers();
  EXPECT_FALSE(prepared.commits());
  EXPECT_EQ(prepared.protocol, new_protocol);
  EXPECT_EQ(prepared.partitions.size(), 3U);
  EXPECT_EQ(init(producer).producer, raised(producer));
}

TEST_F(TransactionCoordinator, ChangesTheProducerIdWhenItsEpochsAreUsedUp) {
  const auto last = start_at(last_client_epoch);
  EXPECT_EQ(add(last, new_protocol), errc::none);
  has_ids_ = false;
  EXPECT_EQ(end(last, true, new_protocol).error, errc::would_block);
  has_ids_ = true;
  const auto next = end(last, true, new_protocol).producer;
  EXPECT_EQ(next, (transaction_writer{last_id_, producer_epoch(0)}));
  fail_over();
  EXPECT_EQ(add(next, new_protocol), errc::concurrent_transactions);
  EXPECT_EQ(write_markers().producer, raised(last));
  fail_over();
  EXPECT_EQ(end(last, true, new_protocol).producer, next);
  EXPECT_EQ(add(next, new_protocol), errc::none);
}

TEST_F(TransactionCoordinator, NeverGivesAProducerTheEpochOfTheLastMarker) {
  for (const int level : {0, 1, 2}) {
    level_ = static_cast<std::int16_t>(level);
    const auto last = start_at(last_client_epoch);
    EXPECT_EQ(add(last, old_protocol), errc::none);
    pass(2 * timeout_ms);
    commit_log();
    EXPECT_EQ(write_markers().producer, raised(last));
    EXPECT_NE(add(raised(last), old_protocol), errc::none);
    const auto next = init(last).producer;
    EXPECT_EQ(next, (transaction_writer{last_id_, producer_epoch(0)}));
    EXPECT_EQ(init(last).producer, next);
  }
}

TEST_F(TransactionCoordinator, ExpiresOnlyIdsWithoutAnOpenTransaction) {
  EXPECT_EQ(end(begin(old_protocol), true, old_protocol).error, errc::none);
  const std::int64_t expiration_ms = transaction_options().id_expiration_ms;
  pass(expiration_ms);
  write_markers();
  pass(expiration_ms - 3'600'000);
  ASSERT_NE(coordinator_->find("t"), nullptr);
  pass(3'600'000);
  EXPECT_EQ(coordinator_->find("t"), nullptr);
  EXPECT_FALSE(log_.back().value);
}

TEST_F(TransactionCoordinator, WritesTheValueVersionOfTheFeatureLevel) {
  for (const int level : {0, 1, 2}) {
    level_ = static_cast<std::int16_t>(level);
    EXPECT_EQ(init().error, errc::none);
    EXPECT_EQ(std::to_integer<int>(log_.back().value->view()[1]), level == 0 ? 0 : 1);
  }
}

TEST_F(TransactionCoordinator, RefusesPartitionsThatItsPrepareRecordCouldNotHold) {
  const auto producer = start_at(last_client_epoch);
  coordinator_->writes().limit(400, 0);
  errc added = errc::none;
  for (int i = 0; added == errc::none; ++i) {
    partitions_ = {{"a", partition_id(i)}};
    added = add(producer, new_protocol);
  }
  EXPECT_EQ(added, errc::unknown_server_error);
  EXPECT_EQ(end(producer, true, new_protocol).error, errc::none);
}

/// Random requests, faults and failovers: every request gets one reply, and the log only takes steps that Kafka's
/// state machine knows.
TEST_F(TransactionCoordinator, WritesOnlyLegalTransitionsUnderRandomRequests) {
  using enum transaction_state;
  const std::set<std::pair<transaction_state, transaction_state>> legal{{empty, empty},
                                                                        {empty, ongoing},
                                                                        {empty, prepare_abort},
                                                                        {ongoing, ongoing},
                                                                        {ongoing, prepare_commit},
                                                                        {ongoing, prepare_abort},
                                                                        {prepare_commit, complete_commit},
                                                                        {prepare_abort, complete_abort},
                                                                        {complete_commit, empty},
                                                                        {complete_commit, ongoing},
                                                                        {complete_commit, prepare_abort},
                                                                        {complete_abort, empty},
                                                                        {complete_abort, ongoing},
                                                                        {complete_abort, prepare_abort}};
  for (unsigned seed = 0; seed < 30; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    level_ = static_cast<std::int16_t>(seed % 3);
    log_.clear();
    start_at(last_client_epoch - static_cast<std::int16_t>(seed % 10));
    std::vector<pending<producer_result>> results;
    std::vector<pending<errc>> codes;
    for (int step = 0; step < 300; ++step) {
      const auto producer = raised(state().producer, random() % 4 == 0 ? -1 : 0);
      const std::int16_t protocol = random() % 2 == 0 ? old_protocol : new_protocol;
      append_error_ = random() % 20 == 0 ? errc::not_enough_replicas : errc::none;
      const auto choice = random() % 16;
      if (choice == 0) results.push_back(start_init(random() % 2 == 0 ? producer : transaction_writer{}));
      if (choice == 1) fail_over();
      if (choice == 2) pass(static_cast<std::int64_t>(random() % 40'000));
      if (choice >= 3 && choice < 6) codes.push_back(start_add(producer, protocol));
      if (choice >= 6 && choice < 9) results.push_back(start_end(producer, random() % 2 == 0, protocol));
      if (choice >= 9 && choice < 13) commit_log();
      if (choice >= 13 && !markers_.empty()) write_markers();
      ASSERT_EQ(open_, state().is_open() ? 1 : 0);
    }
    coordinator_->unload();
    for (const auto& one : codes) ASSERT_TRUE(*one);
    for (const auto& one : results) ASSERT_LE(one->value().producer.epoch, last_client_epoch);
    for (std::size_t i = 1; i < log_.size(); ++i) {
      const auto before = decode_transaction_value(*log_[i - 1].value).value();
      const auto after = decode_transaction_value(*log_[i].value).value();
      ASSERT_TRUE(legal.contains({before.state, after.state})) << "record " << i;
      ASSERT_TRUE(after.producer.id == before.producer.id
                      ? after.producer.epoch >= before.producer.epoch
                      : before.producer.epoch >= last_client_epoch && !after.is_open())
          << "record " << i;
    }
  }
}

}  // namespace
}  // namespace moldau::coord
