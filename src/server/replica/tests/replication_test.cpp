// Partitions of several brokers, wired together in memory: what a fetch brings goes from one to the other by hand.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/spawn.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/tests/rig.hpp"

namespace moldau::replica::tests {
namespace {

using namespace std::chrono_literals;
using storage::tests::make_batch;
using storage::tests::one_record;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
namespace sim = moldau::testing::sim;

/// One replica: broker number `id` with a log of its own.
struct replica_of_three {
  broker_id id;
  surroundings around;
  std::unique_ptr<storage::log> log;
  std::unique_ptr<partition> of;
};

class ReplicationTest : public ::testing::Test {
 protected:
  ReplicationTest() {
    for (int i = 1; i <= 3; ++i) add(broker_id(i));
  }
  ~ReplicationTest() override {
    host.kill();
    for (auto& one : replicas) one->of.reset();
  }

  void add(broker_id id, storage::log_integrity integrity = storage::log_integrity::intact) {
    auto one = std::make_unique<replica_of_three>();
    one->id = id;
    one->around = {.self = id,
                   .lag_max = 30s,
                   .brokers = [this](broker_id of) { return epoch_of(of); },
                   .propose = [this](isr_proposal what) { proposals.push_back(std::move(what)); }};
    auto opened = simulator.run(
        host, storage::log::open({.world = &host.core(0), .sync = &sync, .tail = &tail, .storage = &options},
                                 {.directory = "/data" + std::to_string(id.value()) + "/orders-0",
                                  .partition = {.topic = "orders", .partition = partition_id(0)},
                                  .topic_id = *uuid::parse("AAAAAAAAAAAAAAAAAAAAAg"),
                                  .options = {.min_in_sync_replicas = 2},
                                  .replicated = integrity != storage::log_integrity::intact,
                                  .integrity = integrity}));
    EXPECT_TRUE(opened);
    one->log = *std::move(opened);
    one->of = std::make_unique<partition>(host.core(0), *one->log, topic_id_partition{}, one->around);
    replicas.push_back(std::move(one));
  }
  std::optional<std::int64_t> epoch_of(broker_id id) const {
    if (fenced == id) return std::nullopt;
    return 100 + id.value();
  }

  partition& of(int broker) { return *replicas[static_cast<std::size_t>(broker - 1)]->of; }
  static std::vector<broker_id> ids(std::initializer_list<int> brokers) {
    std::vector<broker_id> out;
    for (const int one : brokers) out.emplace_back(one);
    return out;
  }
  /// All brokers hear of an election, or those that are named.
  void elect(int leader, int epoch, std::initializer_list<int> in_sync, std::initializer_list<int> told = {1, 2, 3}) {
    ++partition_epoch;
    for (const int broker : told) {
      simulator.run(host, of(broker).assume({.leader = broker_id(leader),
                                             .epoch = leader_epoch(epoch),
                                             .partition_epoch = partition_epoch,
                                             .replicas = ids({1, 2, 3}),
                                             .in_sync = ids(in_sync),
                                             .unclean_epoch = unclean_epoch}));
    }
  }
  errc append(int leader, std::string value, bool acks_all = true) {
    return simulator.run(host, [](partition& to, std::string text, bool all) -> rt::task<errc> {
      const auto done = to.append(one_record(std::move(text)), all);
      co_return done ? errc::none : done.error().code;
    }(of(leader), std::move(value), acks_all));
  }

  rt::task<std::string> read_all(storage::log& from, offset at) {
    const auto read = co_await from.read({.from = at, .upper_bound = from.log_end()});
    EXPECT_TRUE(read);
    std::string out;
    for (const auto& chunk : read->chunks) {
      if (const auto* memory = std::get_if<shared_bytes>(&chunk)) {
        out += as_text(*memory);
        continue;
      }
      const auto& range = std::get<rt::file_range>(chunk);
      std::string part(range.size_bytes, '\0');
      EXPECT_TRUE(co_await host.core(0).offload([&] {
        return range.source->read_at(range.position, {reinterpret_cast<std::byte*>(part.data()), part.size()});
      }));
      out += part;
    }
    co_return out;
  }

  /// What the fetch handler and the follower's loop do, without a network. Returns the leader's error.
  errc fetch_once(int follower, int leader) {
    return simulator.run(host, fetch(of(follower), broker_id(follower), of(leader)));
  }
  rt::task<errc> fetch(partition& to, broker_id id, partition& from) {
    const auto asked = to.position();
    if (!asked) co_return errc::not_leader_or_follower;
    if (const auto known = from.check_epoch(asked->epoch); !known) co_return known.error().code;
    fetched_records got{.batches = {}, .high_watermark = from.high_watermark(), .log_start = from.log().log_start()};
    const auto diverging = from.find_divergence(asked->last_fetched, asked->fetch_from);
    if (!diverging) co_return diverging.error().code;
    got.diverging = *diverging;
    if (!got.diverging) {
      const auto noted = from.fetched_by({.follower = id,
                                          .broker_epoch = 100 + id.value(),
                                          .position = asked->fetch_from,
                                          .log_start = asked->log_start});
      if (!noted) co_return noted.error().code;
      got.high_watermark = from.high_watermark();
      const std::string all = co_await read_all(from.log(), asked->fetch_from);
      got.batches = shared_bytes::copy_of(as_bytes(all));
    }
    const auto taken = co_await to.take(*asked, std::move(got));
    if (!taken) co_return taken.error().code;
    const auto kept = co_await to.await_own();
    co_return kept ? errc::none : kept.error().code;
  }
  /// Until both logs agree and the follower has told the leader so.
  void catch_up(int follower, int leader) {
    for (int i = 0; i < 8; ++i) ASSERT_EQ(fetch_once(follower, leader), errc::none) << follower << " from " << leader;
  }
  std::vector<std::string> values(int broker) {
    storage::log& log = of(broker).log();
    std::vector<std::string> out;
    const std::string all = simulator.run(host, read_all(log, log.log_start()));
    wire::codec_context codecs;
    wire::batch_iterator batches(as_bytes(all));
    while (auto batch = *batches.next()) {
      auto records = *wire::record_reader::open(*batch, codecs);
      record_view record;
      while (*records.next(record)) out.emplace_back(as_text(*record.value));
    }
    return out;
  }
  void settle() { simulator.run_for(1s); }

  sim::simulator simulator{1, sim::calm()};
  sim::host& host{simulator.add_host("brokers")};
  storage::storage_options options;
  storage::tail_budget tail{options.tail_cache_bytes, options.tail_cache_bytes_per_log};
  storage::sync_group sync{host.core(0), options, [](const error&) {}};
  std::vector<std::unique_ptr<replica_of_three>> replicas;
  std::vector<isr_proposal> proposals;
  std::optional<broker_id> fenced;
  std::int32_t partition_epoch = 0;
  leader_epoch unclean_epoch = no_leader_epoch;
};

/// Broker 1 leads, and has acknowledged a record that no follower has.
class HandoverTest : public ReplicationTest {
 protected:
  HandoverTest() {
    elect(1, 0, {1, 2, 3});
    EXPECT_EQ(append(1, "early", false), errc::none);
    of(1).note_early_records(offset(1));
    settle();
    EXPECT_THAT(std::exchange(proposals, {}), ElementsAre(::testing::Field(&isr_proposal::has_early_records, true)));
    tell(false);
  }

  void tell(bool is_handing_over) {
    assignment now = of(1).state();
    now.partition_epoch = ++partition_epoch;
    now.is_handing_over = is_handing_over;
    now.has_early_records = true;
    simulator.run(host, of(1).assume(now));
  }
};

TEST_F(HandoverTest, TheLeaderNamesTheNextReplicaOnceItHasTheEarlyRecords) {
  tell(true);
  EXPECT_TRUE(of(1).is_leaving());
  catch_up(3, 1);
  EXPECT_THAT(proposals, IsEmpty());
  catch_up(2, 1);
  ASSERT_EQ(proposals.size(), 1U);
  EXPECT_EQ(proposals[0].successor, broker_id(2));
  EXPECT_EQ(proposals[0].in_sync.size(), 3U);
}

TEST_F(HandoverTest, AStuckSuccessorIsRefusedAndLeavesTheInSyncReplicas) {
  tell(true);
  catch_up(3, 1);
  simulator.run_for(partition::handover_time_max);
  ASSERT_EQ(proposals.size(), 1U);
  EXPECT_EQ(proposals[0].successor, no_broker);
  EXPECT_THAT(proposals[0].in_sync,
              ElementsAre(isr_proposal::member{broker_id(1), -1}, isr_proposal::member{broker_id(3), 103}));
  EXPECT_TRUE(of(1).is_leaving());
  tell(false);
  EXPECT_FALSE(of(1).is_leaving());
}

TEST_F(HandoverTest, AControllerThatIgnoresTheSuccessorEndsTheHandover) {
  tell(true);
  catch_up(2, 1);
  of(1).decided({.error = errc::operation_not_attempted, .now = {.partition_epoch = partition_epoch}});
  EXPECT_FALSE(of(1).is_leaving());
}

TEST_F(ReplicationTest, EarlyRecordsAreAnnouncedOnceToAControllerThatIgnoresThem) {
  elect(1, 0, {1, 2, 3});
  for (const std::int64_t end : {1, 2}) {
    EXPECT_EQ(append(1, "early", false), errc::none);
    of(1).note_early_records(offset(end));
    of(1).decided({.error = errc::operation_not_attempted, .now = {.partition_epoch = partition_epoch}});
  }
  EXPECT_EQ(proposals.size(), 1U);
}

TEST_F(HandoverTest, AStoppingLeaderNamesAnyFollowerThatHasEverything) {
  replicas[0]->around.is_leaving = true;
  EXPECT_TRUE(of(1).has_only_copy());
  of(1).name_any_successor();
  EXPECT_THAT(proposals, IsEmpty());
  catch_up(3, 1);
  EXPECT_FALSE(of(1).has_only_copy());
  EXPECT_TRUE(of(1).has_lagging_candidate());
  of(1).name_any_successor();
  ASSERT_EQ(proposals.size(), 1U);
  EXPECT_EQ(proposals[0].successor, broker_id(3));
}

TEST_F(HandoverTest, ANewLeaderAnswersForItsPredecessorsEarlyRecords) {
  catch_up(2, 1);
  elect(2, 1, {2, 3});
  EXPECT_TRUE(of(2).has_lagging_candidate());
  catch_up(3, 2);
  EXPECT_FALSE(of(2).has_lagging_candidate());
}

/// Broker 2 follows a compacted log, and gets its responses by hand.
class CompactedReplicaTest : public ReplicationTest {
 protected:
  CompactedReplicaTest() {
    of(2).log().set_options({.cleanup_compact = true});
    elect(1, 0, {1, 3});
  }
  /// Returns the follower's end.
  offset take(std::int64_t base, std::int64_t high_watermark) {
    const shared_bytes batch = make_batch(
        {.values = {"value"}, .timestamp_ms = host.wall_ms(), .base = offset(base), .epoch = leader_epoch(0)});
    EXPECT_TRUE(simulator.run(
        host, of(2).take(of(2).position().value(),
                         {.batches = batch, .high_watermark = offset(high_watermark), .log_start = offset(0)})));
    return of(2).log().log_end();
  }
  void outlast_retention() { host.step_clock(of(2).log().options().delete_retention_ms); }
};

TEST_F(CompactedReplicaTest, AcceptsAGapOnlyWithinTheRetentionOfTombstones) {
  ASSERT_EQ(take(0, 1), offset(1));
  elect(3, 1, {1, 3});
  EXPECT_EQ(take(5, 6), offset(6));
  outlast_retention();
  EXPECT_EQ(take(6, 7), offset(7));
  outlast_retention();
  // A leader that has just started may not know its high watermark yet.
  EXPECT_EQ(take(10, 0), offset(0));
  EXPECT_EQ(of(2).log().integrity(), storage::log_integrity::incomplete);
}

TEST_F(CompactedReplicaTest, FinishesASlowCopyFromOneLeaderAndRepeatsItAfterAnElection) {
  ASSERT_EQ(take(2, 0), offset(3));
  outlast_retention();
  EXPECT_EQ(take(5, 20), offset(6));
  outlast_retention();
  elect(3, 1, {1, 3});
  EXPECT_EQ(take(10, 20), offset(0));
}

TEST_F(ReplicationTest, NoReplicaPurgesTombstonesUnlessAllHaveThem) {
  const auto may_purge = [&](int broker) { return static_cast<storage::log_listener&>(of(broker)).may_purge(); };
  EXPECT_FALSE(may_purge(1));
  elect(1, 0, {1, 2, 3});
  ASSERT_EQ(append(1, "a"), errc::none);
  for (const int follower : {2, 3}) catch_up(follower, 1);
  EXPECT_TRUE(may_purge(1) && may_purge(2));
  // Broker 3 has lost its disk.
  ASSERT_TRUE(of(1).fetched_by({.follower = broker_id(3), .broker_epoch = 103, .position = offset(0)}));
  EXPECT_FALSE(may_purge(1));
  elect(1, 1, {1, 2});
  EXPECT_FALSE(may_purge(2));
}

TEST_F(ReplicationTest, TheHighWatermarkIsWhereTheSlowestInSyncReplicaHasCome) {
  elect(1, 0, {1, 2, 3});
  for (const char* value : {"a", "b"}) ASSERT_EQ(append(1, value), errc::none);
  settle();
  EXPECT_EQ(of(1).high_watermark(), offset(0));
  catch_up(2, 1);
  EXPECT_EQ(of(1).high_watermark(), offset(0));
  // The first fetch brings the records, only the next says that they are there.
  ASSERT_EQ(fetch_once(3, 1), errc::none);
  EXPECT_EQ(of(1).high_watermark(), offset(0));
  ASSERT_EQ(fetch_once(3, 1), errc::none);
  EXPECT_EQ(of(1).high_watermark(), offset(2));
  EXPECT_THAT(values(3), ElementsAre("a", "b"));
  EXPECT_EQ(of(3).high_watermark(), offset(2));
}

TEST_F(ReplicationTest, NothingIsCommittedNorTakenWithAllAcksWhileTooFewAreInSync) {
  elect(1, 0, {1});
  EXPECT_EQ(append(1, "a"), errc::not_enough_replicas);
  EXPECT_EQ(append(1, "b", false), errc::none);
  settle();
  EXPECT_EQ(of(1).high_watermark(), offset(0));
  elect(1, 0, {1, 2});
  catch_up(2, 1);
  EXPECT_EQ(of(1).high_watermark(), offset(1));
  EXPECT_EQ(append(1, "c"), errc::none);
}

TEST_F(ReplicationTest, WhoWaitsForFollowersIsToldWhenTheTimeIsOver) {
  elect(1, 0, {1, 2});
  ASSERT_EQ(append(1, "a"), errc::none);
  const rt::time_point before = host.core(0).now();
  const auto waited = simulator.run(host, [](partition& in, rt::time_point deadline) -> rt::task<result<void>> {
    co_return co_await in.await_committed(offset(1), leader_epoch(0), deadline);
  }(of(1), before + 3s));
  EXPECT_EQ(waited.error().code, errc::request_timed_out);
  EXPECT_GE(host.core(0).now() - before, 3s);
}

TEST_F(ReplicationTest, RecordsCountAsDeletedOnceEveryRunningReplicaHasDeletedThem) {
  elect(1, 0, {1, 2, 3});
  for (const char* value : {"a", "b"}) ASSERT_EQ(append(1, value), errc::none);
  for (const int follower : {2, 3}) catch_up(follower, 1);
  EXPECT_TRUE(simulator.run(host, of(1).log().delete_records(offset(2))));
  const auto low = [&](rt::duration wait) {
    const auto got = simulator.run(host, of(1).await_low_watermark(offset(2), host.core(0).now() + wait));
    return got ? errc::none : got.error().code;
  };
  EXPECT_EQ(low(1s), errc::request_timed_out);
  catch_up(2, 1);
  EXPECT_EQ(low(1s), errc::request_timed_out) << "one replica still has them";
  fenced = broker_id(3);
  EXPECT_EQ(low(0s), errc::none) << "it isn't running";
  fenced.reset();
  catch_up(3, 1);
  EXPECT_EQ(low(0s), errc::none);
}

TEST_F(ReplicationTest, WhoWaitsIsToldWhenTheLeadIsLostAndNotByWhatTheNextLeadCommits) {
  elect(1, 0, {1, 2});
  ASSERT_EQ(append(1, "a"), errc::none);
  std::optional<errc> heard;
  simulator.run(host, [](partition& in, std::optional<errc>& out) -> rt::task<void> {
    rt::spawn([](partition& here, std::optional<errc>& told) -> rt::task<void> {
      const auto done = co_await here.await_committed(offset(1), leader_epoch(0));
      told = done ? errc::none : done.error().code;
    }(in, out));
    co_return;
  }(of(1), heard));
  elect(2, 1, {1, 2});
  EXPECT_EQ(heard, errc::not_leader_or_follower);
  ASSERT_EQ(append(2, "other"), errc::none);
  catch_up(1, 2);
  elect(1, 2, {1, 2});
  catch_up(2, 1);
  ASSERT_EQ(of(1).high_watermark(), offset(1));
  const auto late = simulator.run(host, [](partition& in) -> rt::task<result<void>> {
    co_return co_await in.await_committed(offset(1), leader_epoch(0));
  }(of(1)));
  EXPECT_EQ(late.error().code, errc::not_leader_or_follower);
}

TEST_F(ReplicationTest, AFollowerConfirmsNothingWhileItTruncates) {
  elect(1, 0, {1, 2, 3});
  for (const char* value : {"a", "b"}) ASSERT_EQ(append(1, value), errc::none);
  catch_up(2, 1);
  host.spawn([](partition& follower) -> rt::task<void> {
    EXPECT_TRUE(co_await follower.truncate(*follower.position(), offset(1)));
  }(of(2)));
  ASSERT_TRUE(simulator.run_until([&] { return of(2).is_truncating(); }, 1s));
  // The next leader has both records, and would commit them on this follower's word.
  elect(3, 1, {2, 3}, {2});
  ASSERT_EQ(of(2).log().log_end(), offset(2));
  EXPECT_FALSE(of(2).position());
  EXPECT_EQ(of(2).leader_to_follow(), broker_id(3));
  settle();
  EXPECT_EQ(of(2).position()->fetch_from, offset(1));
  EXPECT_TRUE(simulator.logs().contains("brokers", "orders-0 was truncated"));
}

/// Brokers 1 and 2 have committed two records, of which broker 3 has only the first.
class ShortLeaderTest : public ReplicationTest {
 protected:
  void SetUp() override {
    elect(1, 1, {1, 2});
    ASSERT_EQ(append(1, "a"), errc::none);
    catch_up(3, 1);
    elect(1, 2, {1, 2});
    ASSERT_EQ(append(1, "b"), errc::none);
    catch_up(2, 1);
    ASSERT_EQ(of(2).high_watermark(), offset(2));
  }
};

TEST_F(ShortLeaderTest, AFollowerKeepsCommittedRecordsAndNamesTheOperatorsChoices) {
  // This election came before the records were written.
  unclean_epoch = leader_epoch(1);
  elect(3, 3, {3});
  ASSERT_EQ(append(3, "other", false), errc::none);
  EXPECT_EQ(fetch_once(2, 3), errc::offset_out_of_range);
  EXPECT_FALSE(simulator.run(host, of(2).truncate(*of(2).position(), offset(1))));
  EXPECT_THAT(values(2), ElementsAre("a", "b"));
  EXPECT_TRUE(of(2).is_ahead_of_leader());
  EXPECT_TRUE(simulator.logs().contains("brokers", "moldau cluster elect --unclean orders"));
  elect(1, 4, {1});
  EXPECT_FALSE(of(2).is_ahead_of_leader());
  catch_up(3, 1);
  EXPECT_THAT(values(3), ElementsAre("a", "b"));
}

TEST_F(ShortLeaderTest, AFollowerTruncatesCommittedRecordsAfterAnUncleanElection) {
  unclean_epoch = leader_epoch(3);
  elect(3, 4, {3});
  catch_up(2, 3);
  EXPECT_THAT(values(2), ElementsAre("a"));
  EXPECT_TRUE(simulator.logs().contains("brokers", "because of the unclean election in epoch 3"));
}

TEST_F(ReplicationTest, AFetchPastTheLeadersEndConfirmsNothing) {
  elect(1, 0, {1, 2});
  EXPECT_EQ(of(1).fetched_by({.follower = broker_id(3), .position = offset(5)}).error().code,
            errc::offset_out_of_range);
  EXPECT_THAT(proposals, IsEmpty());
}

TEST_F(ReplicationTest, AFollowerTruncatesEpochByEpochUntilBothLogsAgree) {
  // KAFKA-6361: two quick elections, so that each log has records of an epoch that the other doesn't know.
  elect(1, 0, {1, 2, 3});
  ASSERT_EQ(append(1, "common"), errc::none);
  catch_up(2, 1);
  catch_up(3, 1);
  elect(1, 1, {1, 2}, {1});
  ASSERT_EQ(append(1, "lost in 1"), errc::none);
  ASSERT_EQ(append(1, "lost in 1 too"), errc::none);
  elect(2, 2, {1, 2}, {2});
  ASSERT_EQ(append(2, "kept"), errc::none);
  elect(1, 3, {1, 2}, {1});
  ASSERT_EQ(append(1, "lost in 3"), errc::none);
  elect(2, 4, {1, 2});
  ASSERT_EQ(append(2, "kept too"), errc::none);
  catch_up(1, 2);
  catch_up(3, 2);
  EXPECT_THAT(values(1), ElementsAre("common", "kept", "kept too"));
  EXPECT_EQ(values(3), values(1));
  EXPECT_EQ(of(1).log().epochs().entries(), of(2).log().epochs().entries());
  EXPECT_EQ(of(2).high_watermark(), offset(3));
}

TEST_F(ReplicationTest, AnEpochWithoutRecordsDoesNotKeepAFollowerTruncating) {
  elect(1, 0, {1, 2});
  ASSERT_EQ(append(1, "a"), errc::none);
  catch_up(2, 1);
  elect(1, 1, {1, 2}, {1});
  elect(2, 2, {1, 2});
  ASSERT_EQ(append(2, "b"), errc::none);
  catch_up(1, 2);
  EXPECT_THAT(values(1), ElementsAre("a", "b"));
}

TEST_F(ReplicationTest, AReplicaDropsRecordsBeforeTheLeadersStartBeforeItIsProposed) {
  elect(3, 0, {1, 2, 3});
  ASSERT_EQ(append(3, "never committed"), errc::none);
  elect(1, 1, {1, 2});
  ASSERT_EQ(append(1, "committed"), errc::none);
  catch_up(2, 1);
  ASSERT_TRUE(simulator.run(host, of(1).log().delete_records(offset(1))));
  for (int fetches = 0; fetches < 5 && proposals.empty(); ++fetches) {
    const offset start_before = of(3).log().log_start();
    const errc fetched = fetch_once(3, 1);
    ASSERT_EQ(fetched, errc::none);
    EXPECT_TRUE(proposals.empty() || start_before == offset(1));
  }
  EXPECT_EQ(proposals.size(), 1U);
}

TEST_F(ReplicationTest, AReplicaThatHasCaughtUpIsProposedOnceAndCountsUntilItIsDecided) {
  elect(1, 0, {1, 2});
  ASSERT_EQ(append(1, "a"), errc::none);
  catch_up(2, 1);
  catch_up(3, 1);
  ASSERT_EQ(proposals.size(), 1U);
  EXPECT_THAT(proposals[0].in_sync,
              ElementsAre(isr_proposal::member{broker_id(1), -1}, isr_proposal::member{broker_id(2), 102},
                          isr_proposal::member{broker_id(3), 103}));
  ASSERT_EQ(append(1, "b"), errc::none);
  catch_up(2, 1);
  EXPECT_EQ(of(1).high_watermark(), offset(1));
  catch_up(3, 1);
  EXPECT_EQ(of(1).high_watermark(), offset(2));
  of(1).decided({.now = {.leader = broker_id(1), .partition_epoch = partition_epoch + 1, .in_sync = ids({1, 2, 3})}});
  EXPECT_EQ(of(1).state().in_sync, ids({1, 2, 3}));
  catch_up(3, 1);
  EXPECT_EQ(proposals.size(), 1U);
}

TEST_F(ReplicationTest, ARefilledReplicaIsIntactOnDiskBeforeItCanBeProposed) {
  add(broker_id(4), storage::log_integrity::incomplete);
  const auto elect_among_four = [&](int epoch) {
    for (const int broker : {1, 2, 4}) {
      simulator.run(host, of(broker).assume({.leader = broker_id(1),
                                             .epoch = leader_epoch(epoch),
                                             .partition_epoch = epoch,
                                             .replicas = ids({1, 2, 4}),
                                             .in_sync = ids({1, 2})}));
    }
  };
  const auto has_note = [&] {
    return host.disk().durable_content_of(rt::join_path("/data4/orders-0", storage::names::integrity)).has_value();
  };
  elect_among_four(0);
  ASSERT_EQ(append(1, "a"), errc::none);
  elect_among_four(1);
  // Without a record of this epoch, it can't tell how much is committed.
  ASSERT_EQ(fetch_once(4, 1), errc::none);
  EXPECT_TRUE(has_note());

  ASSERT_EQ(append(1, "b"), errc::none);
  ASSERT_EQ(fetch_once(4, 1), errc::none);
  EXPECT_FALSE(has_note());
}

TEST_F(ReplicationTest, ARefilledReplicaOfAnIdlePartitionIsIntactOnceItHasReachedTheLeadersEnd) {
  add(broker_id(4), storage::log_integrity::incomplete);
  const auto elect_among_four = [&](int epoch) {
    for (const int broker : {1, 2, 4}) {
      simulator.run(host, of(broker).assume({.leader = broker_id(1),
                                             .epoch = leader_epoch(epoch),
                                             .partition_epoch = epoch,
                                             .replicas = ids({1, 2, 4}),
                                             .in_sync = ids({1, 2})}));
    }
  };
  const auto is_intact_after = [&](int epoch, int leader_end) {
    EXPECT_TRUE(simulator.run(host, of(4).take_leader_end(leader_epoch(epoch), offset(leader_end))));
    return !host.disk().durable_content_of(rt::join_path("/data4/orders-0", storage::names::integrity));
  };
  elect_among_four(0);
  ASSERT_EQ(append(1, "a"), errc::none);
  elect_among_four(1);
  ASSERT_EQ(fetch_once(4, 1), errc::none);
  ASSERT_TRUE(of(4).needs_leader_end());

  EXPECT_FALSE(is_intact_after(1, 2)) << "the leader has a record beyond its high watermark";
  EXPECT_FALSE(is_intact_after(0, 1)) << "the answer is from an earlier leader";
  EXPECT_TRUE(is_intact_after(1, 1));
  EXPECT_FALSE(of(4).needs_leader_end());
}

TEST_F(ReplicationTest, ALateAnswerToAnOlderProposalDoesNotDecideTheOpenOne) {
  elect(1, 0, {1});
  const std::int32_t first = partition_epoch;
  catch_up(2, 1);
  ASSERT_EQ(proposals.size(), 1U);
  // The metadata tells of its outcome before the answer comes, and broker 3 is proposed meanwhile.
  elect(1, 0, {1, 2});
  catch_up(3, 1);
  ASSERT_EQ(proposals.size(), 2U);
  ASSERT_EQ(append(1, "a"), errc::none);
  catch_up(2, 1);
  for (const errc late : {errc::none, errc::ineligible_replica}) {
    of(1).decided({.error = late,
                   .now = {.leader = broker_id(1),
                           .partition_epoch = late == errc::none ? partition_epoch : first,
                           .in_sync = ids({1, 2})}});
    simulator.run_for(31s);
    catch_up(2, 1);
    EXPECT_EQ(of(1).high_watermark(), offset(0)) << "broker 3 may be in sync by now, and hasn't the record";
  }
}

TEST_F(ReplicationTest, AFencedOrRestartedBrokerIsNotProposed) {
  fenced = broker_id(3);
  elect(1, 0, {1, 2});
  catch_up(3, 1);
  EXPECT_THAT(proposals, IsEmpty());
  fenced.reset();
  // Its process before the last start, whose data may be gone (KIP-903).
  const auto old = of(1).fetched_by({.follower = broker_id(3), .broker_epoch = 5, .position = offset(0)});
  EXPECT_EQ(old.error().code, errc::not_leader_or_follower);
  EXPECT_THAT(proposals, IsEmpty());
}

TEST_F(ReplicationTest, AReplicaThatLagsBehindForTooLongIsLeftOutOnceThatIsDecided) {
  elect(1, 0, {1, 2, 3});
  catch_up(2, 1);
  catch_up(3, 1);
  ASSERT_EQ(append(1, "a"), errc::none);
  for (int i = 0; i < 4; ++i) {
    simulator.run_for(10s);
    catch_up(2, 1);
    of(1).look_for_laggards();
  }
  ASSERT_EQ(proposals.size(), 1U);
  EXPECT_EQ(proposals[0].in_sync.size(), 2U);
  EXPECT_EQ(of(1).high_watermark(), offset(0));
  of(1).decided({.now = {.leader = broker_id(1), .partition_epoch = partition_epoch + 1, .in_sync = ids({1, 2})}});
  EXPECT_EQ(of(1).high_watermark(), offset(1));
}

TEST_F(ReplicationTest, ANewLeaderKeepsQuietAboutTheEndUntilItsEpochIsReached) {
  elect(1, 0, {1, 2});
  ASSERT_EQ(append(1, "a"), errc::none);
  ASSERT_EQ(fetch_once(2, 1), errc::none);
  elect(2, 1, {1, 2});
  EXPECT_FALSE(of(2).knows_end());
  catch_up(1, 2);
  EXPECT_TRUE(of(2).knows_end());
  EXPECT_EQ(of(2).high_watermark(), offset(1));
}

/// Broker 1 leads and has four records. Broker 2 has confirmed them, and broker 3 fetches ahead.
class AheadFollowerTest : public ReplicationTest {
 protected:
  static constexpr std::uint64_t copy = 7;

  void SetUp() override {
    elect(1, 5, {1, 2, 3});
    for (const char* value : {"a", "b", "c", "d"}) ASSERT_EQ(append(1, value), errc::none);
    catch_up(2, 1);
    settle();
  }
  /// Both return the leader's high watermark.
  std::int64_t fetch_ahead(std::int64_t position, std::int64_t synced_end, std::uint64_t copy_id = copy) {
    simulator.run(host,
                  [](partition& leader, follower_fetch what) -> rt::task<void> {
                    EXPECT_TRUE(leader.fetched_by(what));
                    co_return;
                  }(of(1), {.follower = broker_id(3),
                            .broker_epoch = 103,
                            .position = offset(position),
                            .copy_id = copy_id,
                            .synced_end = offset(synced_end)}));
    return of(1).high_watermark().value();
  }
  std::int64_t report(std::int64_t end, std::uint64_t copy_id = copy, int epoch = 5) {
    simulator.run(host, [](partition& leader, follower_sync what) -> rt::task<void> {
      leader.synced_by(what);
      co_return;
    }(of(1), {.follower = broker_id(3), .epoch = leader_epoch(epoch), .copy_id = copy_id, .end = offset(end)}));
    return of(1).high_watermark().value();
  }
};

TEST_F(AheadFollowerTest, OnlyTheSyncedOffsetMovesTheHighWatermark) {
  EXPECT_EQ(fetch_ahead(4, 1), 1);
  EXPECT_EQ(report(2), 2);
  EXPECT_EQ(fetch_ahead(4, 3), 3);
  EXPECT_EQ(report(4), 4);
}

TEST_F(AheadFollowerTest, AReportThatOvertakesItsFetchCountsWhenTheFetchArrives) {
  EXPECT_EQ(report(3), 0);
  EXPECT_EQ(fetch_ahead(3, 0), 3);
}

TEST_F(AheadFollowerTest, AReportOfAnotherCopyOrEpochOrPastTheEndConfirmsNothing) {
  EXPECT_EQ(fetch_ahead(4, 1), 1);
  EXPECT_EQ(report(4, copy + 2), 1);
  EXPECT_EQ(report(4, copy, 4), 1);
  EXPECT_EQ(report(5), 1);
  EXPECT_EQ(fetch_ahead(4, 1), 1);
}

TEST_F(AheadFollowerTest, ATruncationBeginsANewCopy) {
  const follower_position before = *of(2).position();
  ASSERT_TRUE(simulator.run(host, of(2).start_anew(before, offset(9))));
  EXPECT_NE(of(2).position()->copy_id, before.copy_id);
}

TEST_F(AheadFollowerTest, JoinsTheInSyncReplicasOnlyOnceItHasSynced) {
  elect(1, 6, {1, 2});
  catch_up(2, 1);
  ASSERT_EQ(fetch_ahead(4, 1), 4);
  report(3, copy, 6);
  EXPECT_THAT(proposals, IsEmpty());
  report(4, copy, 6);
  ASSERT_EQ(proposals.size(), 1U);
  EXPECT_EQ(proposals[0].in_sync.size(), 3U);
}

TEST_F(AheadFollowerTest, StaysInSyncWhileItsSyncsKeepUpAndLeavesWhenOnlyItsFetchesDo) {
  std::int64_t end = 4;
  const auto live_a_minute = [&](std::int64_t synced_max) {
    for (int i = 0; i < 60 && proposals.empty(); ++i) {
      simulator.run_for(1s);
      ASSERT_EQ(append(1, "more"), errc::none);
      catch_up(2, 1);
      ++end;
      fetch_ahead(end, std::min(end - 3, synced_max));
      of(1).look_for_laggards();
    }
  };
  live_a_minute(INT64_MAX);
  EXPECT_THAT(proposals, IsEmpty());
  live_a_minute(end);
  ASSERT_EQ(proposals.size(), 1U);
  EXPECT_EQ(proposals[0].in_sync.size(), 2U);
}

TEST_F(ReplicationTest, AnAnswerThatANewEpochHasOvertakenChangesNothing) {
  elect(1, 0, {1, 2});
  const auto asked = of(2).position();
  ASSERT_TRUE(asked);
  elect(3, 1, {1, 2, 3});
  const auto taken =
      simulator.run(host, of(2).take(*asked, {.batches = make_batch({.values = {"old"}, .epoch = leader_epoch(0)})}));
  EXPECT_TRUE(taken);
  EXPECT_THAT(values(2), IsEmpty());
}

}  // namespace
}  // namespace moldau::replica::tests
