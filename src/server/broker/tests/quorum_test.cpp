#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <string>

#include "core/wire/protocol/add_raft_voter_request.hpp"
#include "core/wire/protocol/add_raft_voter_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "core/wire/protocol/remove_raft_voter_request.hpp"
#include "core/wire/protocol/remove_raft_voter_response.hpp"
#include "core/wire/protocol/update_features_request.hpp"
#include "core/wire/protocol/update_features_response.hpp"
#include "server/broker/tests/quorum_cluster.hpp"

namespace moldau::broker {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing::quorum_cluster;
using ::testing::StartsWith;
namespace protocol = wire::protocol;
namespace sim = moldau::testing::sim;

constexpr std::string_view one_voter = "controller.quorum.voters=1@node1:9093\n";
constexpr std::string_view one_server = "controller.quorum.bootstrap.servers=node1:9093\n";
constexpr std::string_view three_servers = "controller.quorum.bootstrap.servers=node1:9093,node2:9093,node3:9093\n";
constexpr std::string_view frequent_snapshots = "metadata.log.max.record.bytes.between.snapshots=2000\n";

int next_of(int id) {
  return id % 3 + 1;
}

/// `MOLDAU_QUORUM_SEEDS` makes a longer run.
std::uint64_t seed_count(std::uint64_t usual) {
  const char* wanted = std::getenv("MOLDAU_QUORUM_SEEDS");
  return wanted != nullptr ? std::stoull(wanted) : usual;
}

void expect_one_cluster(quorum_cluster& all) {
  ASSERT_TRUE(all.serve({1, 2, 3}));
  for (const int id : {2, 3}) EXPECT_EQ(all.at(id).running->cluster_id(), all.at(1).running->cluster_id());
}

void expect_topic_everywhere(quorum_cluster& all, std::string_view name) {
  for (const int id : {1, 2, 3}) EXPECT_TRUE(all.await([&] { return all.knows_topic(id, name); })) << "node " << id;
}

void raise_kraft_version(quorum_cluster& all) {
  all.world.run_for(1s);
  protocol::update_features_request request;
  request.feature_updates.push_back({.feature = "kraft.version", .max_version_level = 1, .upgrade_type = 1});
  ASSERT_EQ(all.ask<protocol::update_features_response>(1, request, 2)->message.error_code, errc::none);
}

/// Of the node's metadata log.
directory_id directory_of(quorum_cluster& all, int id) {
  return all.quorum(id).next_fetch().from.directory;
}

errc add_voter(quorum_cluster& all, int through, int id, std::string_view host = {}) {
  protocol::add_raft_voter_request request;
  request.cluster_id.reset();
  request.timeout_ms = 10'000;
  request.voter_id = broker_id(id);
  request.voter_directory_id = directory_of(all, id);
  if (!host.empty()) request.listeners.push_back({.name = "CONTROLLER", .host = host, .port = 9093});
  return all.ask<protocol::add_raft_voter_response>(through, request, 1)->message.error_code;
}

errc remove_voter(quorum_cluster& all, int through, int id) {
  protocol::remove_raft_voter_request request;
  request.cluster_id.reset();
  request.voter_id = broker_id(id);
  request.voter_directory_id = directory_of(all, id);
  return all.ask<protocol::remove_raft_voter_response>(through, request, 0)->message.error_code;
}

bool is_fenced(quorum_cluster& all, int broker) {
  const int active = all.leader();
  return active != 0 && all.at(active).running->view().image->find_broker(broker_id(broker))->fenced;
}

TEST(EmptyCopy, LosesAgainstTheNodeThatGetsTwoMoreVoters) {
  for (std::uint64_t seed = 1; seed <= seed_count(2); ++seed) {
    // With its voters in its properties, or in its log.
    quorum_cluster all(seed % 2 == 0 ? one_voter : one_server, seed);
    ASSERT_TRUE(all.start({1}));
    ASSERT_EQ(all.create_topic(1, "orders"), errc::none);
    all.kill(1);
    all.common = quorum_cluster::three_voters;
    all.launch(2);
    all.launch(3);
    all.world.run_for(std::chrono::seconds(seed % 5));
    all.launch(1);
    expect_topic_everywhere(all, "orders");
    ASSERT_TRUE(all.await([&] { return all.votes(2, 3) && all.votes(3, 3); }));
    all.kill(1);
    EXPECT_TRUE(all.await([&] { return all.leader() != 0; }));
  }
}

TEST(EmptyCopy, OfAMajorityNeverOverwritesANodeThatComesLate) {
  quorum_cluster all(one_voter);
  ASSERT_TRUE(all.start({1}));
  ASSERT_EQ(all.create_topic(1, "orders"), errc::none);
  all.kill(1);
  all.common = quorum_cluster::three_voters;
  ASSERT_TRUE(all.start({2, 3}));
  EXPECT_TRUE(all.said(all.leader(), "without an answer from node 1"));
  all.launch(1);
  ASSERT_TRUE(all.await([&] { return !all.at(1).machine->running(); }));
  EXPECT_THAT(all.at(1).failure->message, HasSubstr("if this node holds it, stop the others"));
  all.wipe(2);
  all.wipe(3);
  ASSERT_TRUE(all.start());
  expect_topic_everywhere(all, "orders");
}

TEST(EmptyCopy, ThatWasFormattedElectsNeitherItsLikeNorAStaleVoter) {
  for (const bool is_other_wiped : {false, true}) {
    quorum_cluster all;
    ASSERT_TRUE(all.start());
    const std::string cluster_id = all.at(1).running->cluster_id();
    const int whole = all.leader();
    const int wiped = next_of(whole);
    const int other = next_of(wiped);
    all.kill(other);
    ASSERT_EQ(all.create_topic(whole, "orders"), errc::none);
    all.kill(whole);
    for (const int id : {wiped, other}) {
      if (id == wiped || is_other_wiped) {
        all.wipe(id);
        all.format(id, cluster_id);
      }
      all.launch(id);
    }
    EXPECT_FALSE(all.await([&] { return all.leader() != 0; }, 40s));
    EXPECT_TRUE(all.said(wiped, fmt::format("heard from every voter: start node {}", whole)));
    all.launch(whole);
    expect_topic_everywhere(all, "orders");
  }
}

TEST(EmptyCopy, ThatStartsAfterAFounderHasDiedNamesTheWayOut) {
  quorum_cluster all;
  ASSERT_TRUE(all.start({1, 2}));
  ASSERT_EQ(all.create_topic(2, "orders"), errc::none);
  all.wipe(1);
  all.launch(3);
  all.world.run_for(15s);
  for (const int id : {2, 3}) EXPECT_TRUE(all.said(id, "start a node with its node.id, its address and empty"));
  all.launch(1);
  expect_topic_everywhere(all, "orders");
}

TEST(EmptyCopy, StaysWithoutAVoteAfterASnapshotAndARestart) {
  quorum_cluster all(std::string(quorum_cluster::three_voters) +
                     "metadata.log.max.record.bytes.between.snapshots=20000\n");
  ASSERT_TRUE(all.start());
  const int whole = all.leader();
  const int wiped = next_of(whole);
  const int stale = next_of(wiped);
  // Partitions make the log long enough for a snapshot.
  for (int i = 0; all.at(whole).running->metadata().snapshots().empty(); ++i) {
    ASSERT_EQ(all.create_topic(whole, fmt::format("filler-{}", i), 20), errc::none);
  }
  all.world.run_for(1s);
  all.wipe(wiped);
  all.launch(wiped);
  const auto snapshot = raft::snapshot_file_name(*all.at(whole).running->metadata().snapshots().rbegin());
  ASSERT_TRUE(all.await([&] { return all.has_file(wiped, snapshot); }));
  for (const int id : {1, 2, 3}) all.kill(id);
  all.launch(wiped);
  all.launch(stale);
  EXPECT_FALSE(all.await([&] { return all.leader() != 0; }, 30s));
  all.launch(whole);
  ASSERT_TRUE(all.serve({1, 2, 3}));
  EXPECT_TRUE(all.await([&] { return !all.has_file(wiped, "refilling"); }));
}

TEST(Founding, OnlyTheNamedNodeFounds) {
  quorum_cluster all(one_server);
  all.launch(2);
  all.launch(3);
  all.world.run_for(20s);
  EXPECT_TRUE(all.said(2, "only the first of controller.quorum.bootstrap.servers"));
  all.launch(1);
  expect_one_cluster(all);
  EXPECT_TRUE(all.await([&] { return all.said(2, "moldau cluster add-voter 2"); }));
}

TEST(Founding, TheNamedNodeKnowsItselfByAnyOfItsAddresses) {
  quorum_cluster all;
  all.common = fmt::format("controller.quorum.bootstrap.servers={}:9093\n",
                           all.world.net().routes().address(all.at(2).machine->index()));
  ASSERT_TRUE(all.start());
  expect_one_cluster(all);
  EXPECT_EQ(all.leader(), 2);
}

TEST(Founding, AListOfServersBecomesOneQuorumThatOutlivesItsFoundersDisk) {
  quorum_cluster all(three_servers);
  ASSERT_TRUE(all.start());
  expect_one_cluster(all);
  ASSERT_TRUE(all.await([&] { return all.votes(2, 3) && all.votes(3, 3); }));
  ASSERT_EQ(all.create_topic(1, "orders"), errc::none);
  all.world.run_for(1s);
  for (const int id : {2, 3}) all.kill(id);
  all.wipe(1);
  all.launch(1);
  all.world.run_for(20s);
  EXPECT_TRUE(all.said(1, "waits for controller.quorum.bootstrap.servers"));
  ASSERT_TRUE(all.start({2, 3}));
  expect_topic_everywhere(all, "orders");
  EXPECT_TRUE(all.await([&] { return all.votes(1, 3); }));
}

TEST(Founding, AFounderThatDiesWithAnIdOfItsOwnJoinsLater) {
  quorum_cluster all;
  for (const int id : {1, 2, 3}) all.launch(id);
  int founder = 0;
  ASSERT_TRUE(all.await([&] {
    for (const int id : {1, 2, 3}) founder = all.has_file(id, "provisional-cluster-id") ? id : founder;
    return founder != 0;
  }));
  const std::string own_id = all.at(founder).running->metadata().replica().cluster_id();
  all.world.net().isolate(*all.at(founder).machine);
  all.world.run_for(100ms);
  all.kill(founder);
  ASSERT_TRUE(all.serve({next_of(founder), next_of(next_of(founder))}));
  EXPECT_NE(all.at(next_of(founder)).running->cluster_id(), own_id);
  all.world.net().heal_all();
  all.launch(founder);
  expect_one_cluster(all);
}

TEST(Founding, EndsInOneClusterWhateverCrashesMeanwhile) {
  for (std::uint64_t seed = 1; seed <= seed_count(3) && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    quorum_cluster all(seed % 3 == 0 ? three_servers : quorum_cluster::three_voters, seed, sim::rough(seed));
    auto& random = all.world.random();
    for (const int id : {1, 2, 3}) all.launch(id);
    for (int round = 0; round < 6; ++round) {
      const int id = 1 + static_cast<int>(random.below(3));
      sim::host& victim = *all.at(id).machine;
      victim.disk().crash_at_change(1 + random.below(40),
                                    random.chance(0.5) ? sim::ending::power_cut : sim::ending::killed);
      static_cast<void>(all.await([&] { return !victim.running(); }, 2s));
      victim.disk().disarm();
      all.world.run_for(std::chrono::milliseconds(random.below(2000)));
      if (!victim.running()) all.launch(id);
    }
    expect_one_cluster(all);
    EXPECT_TRUE(all.await([&] { return all.votes(1, 3) && all.votes(2, 3) && all.votes(3, 3); }));
  }
}

TEST(Refilling, KeepsTheTopicsAndRestoresTheVoteWhateverCrashesMeanwhile) {
  for (std::uint64_t seed = 1; seed <= seed_count(2) && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    quorum_cluster all(
        std::string(seed % 2 == 0 ? three_servers : quorum_cluster::three_voters) + std::string(frequent_snapshots),
        seed, sim::rough(seed));
    auto& random = all.world.random();
    const auto all_vote = [&] {
      return std::ranges::all_of(std::array{1, 2, 3},
                                 [&](int id) { return all.votes(id, 3) && !all.has_file(id, "refilling"); });
    };
    ASSERT_TRUE(all.start());
    ASSERT_TRUE(all.await(all_vote));
    for (int attempt = 0; attempt < 20 && all.create_topic(1, "orders", 10) != errc::topic_already_exists;) ++attempt;
    const int wiped = 1 + static_cast<int>(random.below(3));
    all.wipe(wiped);
    all.launch(wiped);
    for (int round = 0; round < 4; ++round) {
      const int id = random.chance(0.6) ? wiped : 1 + static_cast<int>(random.below(3));
      sim::host& victim = *all.at(id).machine;
      victim.disk().crash_at_change(1 + random.below(60));
      static_cast<void>(all.await([&] { return !victim.running(); }, 3s));
      victim.disk().disarm();
      all.world.run_for(std::chrono::milliseconds(random.below(2000)));
      if (!victim.running()) all.launch(id);
    }
    expect_topic_everywhere(all, "orders");
    EXPECT_TRUE(all.await(all_vote));
  }
}

TEST(Snapshots, ALeaderThatInstalledOneFillsANewNode) {
  quorum_cluster all(std::string(quorum_cluster::three_voters) + std::string(frequent_snapshots) +
                     "metadata.max.retention.bytes=1\n");
  ASSERT_TRUE(all.start());
  const int first = all.leader();
  const int installer = next_of(first);
  const int third = next_of(installer);
  ASSERT_EQ(all.create_topic(first, "early", 30), errc::none);
  ASSERT_TRUE(all.await([&] { return !all.at(installer).running->metadata().snapshots().empty(); }));
  all.kill(installer);
  for (int i = 0; i < 4; ++i) ASSERT_EQ(all.create_topic(first, fmt::format("late-{}", i), 30), errc::none);
  // It writes no snapshot of its own from now on, and has the longer log when the leader dies.
  all.launch(installer, "metadata.log.max.record.bytes.between.snapshots=100000000\nmetadata.max.retention.bytes=-1\n");
  ASSERT_TRUE(all.serve({installer}));
  ASSERT_TRUE(all.said(installer, "takes the snapshot"));
  EXPECT_EQ(all.at(installer).running->metadata().snapshots().size(), 1U);
  all.kill(third);
  ASSERT_EQ(all.create_topic(first, "last"), errc::none);
  all.kill(first);
  all.launch(third);
  ASSERT_TRUE(all.await([&] { return all.leader() == installer; }));
  all.launch(4, quorum_cluster::broker_only(4));
  EXPECT_TRUE(all.await([&] { return all.knows_topic(4, "last"); }));
}

/// Waits until one of `ids` wins an election after `epoch`, and stops it before another node has its first record.
int elect_and_lose(quorum_cluster& all, const std::set<int>& ids, int& epoch) {
  int winner = 0;
  EXPECT_TRUE(all.await([&] {
    for (const int id : ids) {
      for (int won = epoch + 1; won < epoch + 5 && winner == 0; ++won) {
        if (!all.said(id, fmt::format("leads the metadata quorum in epoch {}", won))) continue;
        winner = id;
        epoch = won;
      }
    }
    return winner != 0;
  }));
  if (winner == 0) return *ids.begin();
  all.world.net().isolate(*all.at(winner).machine);
  all.world.run_for(200ms);
  all.kill(winner);
  all.world.net().cut_all();
  all.world.net().heal_all();
  return winner;
}

TEST(Divergence, AVoterCatchesUpWhenTheLeadersEpochEndsInsideOneOfItsBatches) {
  quorum_cluster all;
  ASSERT_TRUE(all.start());
  const int first = all.leader();
  int epoch = all.quorum(first).epoch().value();
  const std::set<int> others{next_of(first), next_of(next_of(first))};
  for (const int id : others) all.kill(id);
  ASSERT_NE(all.create_topic(first, "uncommitted", 30), errc::none);
  all.kill(first);
  for (const int id : others) all.launch(id);
  const int second = elect_and_lose(all, others, epoch);
  all.launch(first);
  ASSERT_EQ(elect_and_lose(all, {first}, epoch), first);
  all.launch(second);
  ASSERT_TRUE(all.serve(others));
  ASSERT_EQ(all.create_topic(second, "orders"), errc::none);
  all.launch(first);
  EXPECT_TRUE(all.await([&] { return all.knows_topic(first, "orders"); }));
  EXPECT_FALSE(all.knows_topic(first, "uncommitted"));
}

TEST(SlowDisk, AFollowerGetsMetadataThatTakesLongerToReadThanItsRequestTimeout) {
  quorum_cluster all(one_voter);
  ASSERT_TRUE(all.start({1}));
  ASSERT_EQ(all.create_topic(1, "orders"), errc::none);
  // After a restart, the records are no longer cached.
  all.kill(1);
  ASSERT_TRUE(all.start({1}));
  sim::disk_options& disk = all.at(1).machine->disk().faults();
  disk.resident = 0;
  disk.latency = {1500ms, 1500ms};
  all.launch(2, quorum_cluster::broker_only(2));
  EXPECT_TRUE(all.await([&] {
    const auto copy = all.at(2).machine->disk().content_of("/data/__cluster_metadata-0/00000000000000000000.log");
    return copy && copy->contains("orders");
  }));
}

TEST(Failover, IsQuickThoughTheDeadControllersNameHangsOrFails) {
  for (const auto lookup : {sim::network::name_lookup::hangs, sim::network::name_lookup::fails}) {
    quorum_cluster all;
    all.launch(4, quorum_cluster::broker_only(4));
    ASSERT_TRUE(all.start());
    ASSERT_TRUE(all.serve({4}));
    all.world.run_for(2s);
    const int dead = all.leader();
    all.world.net().set_name_lookup(*all.at(dead).machine, lookup);
    all.kill(dead);
    const auto knows = [&] { return all.at(4).running->view().image->find_broker(broker_id(dead))->fenced; };
    EXPECT_TRUE(all.await(knows, 1500ms));
  }
}

/// A controller by itself and two brokers whose PLAINTEXT address only clients outside can reach.
void start_behind_published_ports(quorum_cluster& all) {
  all.launch(1,
             "process.roles=controller\nlisteners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://node1:9093\n");
  for (const int id : {2, 3}) {
    all.launch(
        id, fmt::format("process.roles=broker\nlisteners=INTERNAL://:9092,PLAINTEXT://:9094\n"
                        "advertised.listeners=INTERNAL://node{0}:9092,PLAINTEXT://localhost:{0}9092\n"
                        "inter.broker.listener.name=INTERNAL\nnum.partitions=4\ndefault.replication.factor=2\n"
                        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT\n",
                        id));
  }
  ASSERT_TRUE(all.serve({1, 2, 3}));
}

TEST(Fencing, SparesBrokersAtAddressesThatNeverWorkedAndStillNoticesADeath) {
  quorum_cluster all(one_voter);
  start_behind_published_ports(all);
  EXPECT_FALSE(all.await([&] { return is_fenced(all, 2) || is_fenced(all, 3); }, 20s));
  all.kill(2);
  EXPECT_TRUE(all.await([&] { return is_fenced(all, 2); }, 500ms));
}

TEST(AutoCreation, FollowsTheBrokersDefaults) {
  quorum_cluster all(one_voter);
  start_behind_published_ports(all);
  protocol::metadata_request request;
  request.topics.emplace().emplace_back().name = "orders";
  request.allow_auto_topic_creation = true;
  ASSERT_TRUE(all.ask<protocol::metadata_response>(2, request, 9));
  ASSERT_TRUE(all.await([&] { return all.knows_topic(2, "orders"); }));
  const metadata::topic& made = *all.at(2).running->view().image->find_topic("orders");
  EXPECT_EQ(made.partitions.size(), 4U);
  EXPECT_EQ(made.find(partition_id(0))->replicas.size(), 2U);
}

TEST(Voters, AReplacedOneRegainsItsVote) {
  quorum_cluster all;
  ASSERT_TRUE(all.start());
  raise_kraft_version(all);
  all.wipe(1);
  ASSERT_TRUE(all.start({1}));
  ASSERT_TRUE(all.await([&] { return all.votes(1, 3); }, 5s));
  all.kill(2);
  EXPECT_EQ(all.create_topic(1, "orders"), errc::none);
}

TEST(Voters, ASecondProcessWithTheIdOfARunningOneTakesNoVote) {
  quorum_cluster all;
  ASSERT_TRUE(all.start());
  raise_kraft_version(all);
  const int twin = next_of(all.leader());
  const raft::voter_set before = all.quorum(all.leader()).voters();
  all.launch(4, fmt::format("node.id={}\nprocess.roles=controller\nlisteners=CONTROLLER://:9093\n"
                            "advertised.listeners=CONTROLLER://node4:9093\n",
                            twin));
  EXPECT_TRUE(all.await([&] { return all.said(4, "another running controller votes with the node.id"); }));
  EXPECT_EQ(all.quorum(all.leader()).voters(), before);
}

TEST(Voters, AreAddedAndRemovedThroughAnyBroker) {
  quorum_cluster all(one_server);
  all.launch(4, quorum_cluster::broker_only(4));
  all.launch(3, "controller.quorum.auto.join.enable=true\n");
  ASSERT_TRUE(all.start({1, 2}));
  ASSERT_TRUE(all.serve({3, 4}));
  ASSERT_TRUE(all.await([&] { return all.votes(3, 2); }));
  EXPECT_EQ(add_voter(all, 4, 4), errc::invalid_request) << "it is no controller";
  EXPECT_EQ(add_voter(all, 4, 2, "node5"), errc::request_timed_out) << "nothing listens there";
  EXPECT_EQ(add_voter(all, 4, 2, "node3"), errc::invalid_request) << "that is another voter";
  ASSERT_EQ(add_voter(all, 4, 2), errc::none);
  EXPECT_EQ(add_voter(all, 1, 2), errc::duplicate_voter);
  ASSERT_EQ(remove_voter(all, 4, 1), errc::none);
  ASSERT_TRUE(all.await([&] { return all.leader() > 1; }, 1s));
  // The only bootstrap server is gone: the nodes know the voters from their logs.
  all.kill(1);
  all.launch(4, quorum_cluster::broker_only(4));
  all.world.run_for(1ms);
  ASSERT_TRUE(all.serve({4}));
  EXPECT_EQ(all.create_topic(4, "orders"), errc::none);
}

TEST(Readiness, EndsWithTheQuorumWhileHealthStays) {
  quorum_cluster all;
  ASSERT_TRUE(all.start());
  const int last = all.leader();
  for (const int id : {1, 2, 3}) EXPECT_THAT(all.http_get(id, "/readyz"), StartsWith("HTTP/1.1 200"));
  all.kill(next_of(last));
  all.kill(next_of(next_of(last)));
  all.world.run_for(10s);
  EXPECT_THAT(all.http_get(last, "/readyz"), AllOf(StartsWith("HTTP/1.1 503"), HasSubstr("no node leads")));
  EXPECT_THAT(all.http_get(last, "/healthz"), StartsWith("HTTP/1.1 200"));
  EXPECT_TRUE(all.said(last, "Until a majority of the voters runs"));
  ASSERT_TRUE(all.start({next_of(last)}));
  EXPECT_THAT(all.http_get(last, "/readyz"), StartsWith("HTTP/1.1 200"));
}

/// Three voters whose syncs take `latency` for the next twelve seconds.
class busy_cluster : public quorum_cluster {
 public:
  busy_cluster(std::uint64_t seed, sim::delay_range latency) : quorum_cluster(three_voters, seed) {
    EXPECT_TRUE(start());
    world.run_for(3s);
    first_leader = leader();
    first_epoch = quorum(1).epoch();
    for (const int id : {1, 2, 3}) {
      at(id).machine->disk().faults().sync_latency = latency;
      at(id).machine->spawn(calm_down(*at(id).machine));
    }
  }

  int first_leader = 0;
  leader_epoch first_epoch = no_leader_epoch;

 private:
  static rt::task<void> calm_down(host& on) {
    co_await on.core().sleep_for(12s);
    on.disk().faults().sync_latency = sim::disk_options{}.sync_latency;
  }
};

TEST(SlowDisk, CreatingATopicCausesNoElection) {
  for (std::uint64_t seed = 3; seed < 3 + seed_count(2); ++seed) {
    SCOPED_TRACE(seed);
    busy_cluster all(seed, {2500ms, 3500ms});
    const int through = seed % 2 == 0 ? all.first_leader : all.first_leader % 3 + 1;
    EXPECT_EQ(all.create_topic(through, "orders", 100), errc::none);
    for (const int id : {1, 2, 3}) {
      EXPECT_TRUE(all.await([&] { return all.knows_topic(id, "orders"); }));
      EXPECT_EQ(all.quorum(id).epoch(), all.first_epoch);
    }
  }
}

TEST(SlowDisk, MetadataIsCommittedOnlyOnceAFollowerHasSyncedIt) {
  busy_cluster all(1, {1ms, 2ms});
  const int leader = all.first_leader;
  for (const int id : {1, 2, 3}) {
    if (id != leader) all.at(id).machine->disk().set_hung_directory("/data/__cluster_metadata-0");
  }
  all.world.run_for(2s);
  const auto committed = all.quorum(leader).high_watermark();
  all.world.run_for(6s);
  EXPECT_GT(all.quorum(leader).end_offset(), committed);
  EXPECT_EQ(all.quorum(leader).high_watermark(), committed);
  for (const int id : {1, 2, 3}) all.at(id).machine->disk().set_hung_directory("");
  EXPECT_EQ(all.create_topic(leader, "orders"), errc::none);
  EXPECT_EQ(all.quorum(leader).epoch(), all.first_epoch);
}

TEST(SlowDisk, AnElectionEndsAlthoughSavingAVoteOutlastsItsTimeout) {
  for (std::uint64_t seed = 1; seed <= seed_count(3); ++seed) {
    SCOPED_TRACE(seed);
    quorum_cluster all(quorum_cluster::three_voters, seed);
    ASSERT_TRUE(all.start());
    all.world.run_for(3s);
    for (const int id : {1, 2, 3}) all.at(id).machine->disk().faults().sync_latency = {1000ms, 1500ms};
    all.at(all.leader()).machine->crash();
    EXPECT_TRUE(all.await([&] { return all.leader() != 0; }, 40s));
  }
}

TEST(SlowDisk, ADeadLeaderIsStillReplaced) {
  busy_cluster all(1, {2500ms, 3500ms});
  all.world.run_for(2s);
  all.at(all.first_leader).machine->crash();
  EXPECT_TRUE(all.await([&] { return all.leader() != 0; }, 40s));
}

}  // namespace
}  // namespace moldau::broker
