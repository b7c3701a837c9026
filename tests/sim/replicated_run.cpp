#include "tests/sim/replicated_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/client_programs.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/disk_faults.hpp"
#include "tests/sim/partition_mover.hpp"
#include "tests/sim/replica_checker.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;
namespace sim = moldau::testing::sim;

constexpr rt::duration replicated_calm_limit = 30min;
/// For brokers that nothing holds up, until all replicas are in sync.
constexpr rt::duration catch_up_limit = 5min;
constexpr rt::duration stall_limit = 90s;
constexpr std::size_t writer_machines = 2;
constexpr std::size_t replicated_member_machines = 2;

/// For a majority of whole disks, from their start until every partition has a leader.
constexpr rt::duration election_limit = 1min;

/// A majority of empty voters waits so long for the others before it founds a cluster.
constexpr rt::duration founding_delay = 10s;

enum class founding : std::uint8_t { by_voters, by_bootstrap_servers, from_one_node };

struct cluster_shape {
  std::size_t nodes = 3;
  controller_roles roles = controller_roles::combined;
  std::string properties;
  founding founded = founding::by_voters;
  bool raises_kraft_version = false;
};

cluster_shape draw_shape(const scenario& what, sim::random_source& random) {
  cluster_shape out{.nodes = what.brokers, .properties = std::string(what.properties)};
  if (what.several_disks) {
    out.properties += fmt::format("{}moldau.log.dir.hang.timeout.ms=8000\n", several_directories_property);
  }
  if (!what.operations) return out;
  const bool is_dedicated = random.chance(0.4);
  out.roles = is_dedicated ? controller_roles::dedicated : controller_roles::combined;
  out.nodes = is_dedicated ? 6 : 3 + random.below(2);
  if (what.moves) {
    ++out.nodes;
    out.properties += fmt::format(R"(
moldau.balance.enable={}
moldau.balance.interval.ms=2000
moldau.balance.dead.broker.ms=5000
)",
                                  random.chance(0.4));
  }
  if (random.chance(0.25)) {
    out.founded = founding::by_bootstrap_servers;
    out.properties += "controller.quorum.voters=\n";
    out.properties += "controller.quorum.bootstrap.servers=broker-1:9093,broker-2:9093,broker-3:9093\n";
  } else {
    if (!is_dedicated && random.chance(0.4)) out.founded = founding::from_one_node;
    out.raises_kraft_version = random.chance(0.3);
  }
  out.properties += fmt::format(R"(
log.flush.offset.checkpoint.interval.ms={}
log.retention.check.interval.ms=2000
log.cleaner.backoff.ms=2000
log.segment.delete.delay.ms=2000
metadata.log.max.record.bytes.between.snapshots={}
metadata.max.retention.bytes=1000
)",
                                random.between(5'000, 120'000), random.between(2'000, 30'000));
  return out;
}

class replicated_run {
 public:
  replicated_run(const scenario& what, sim::simulator& world)
      : what_(what),
        world_(world),
        shape_(draw_shape(what, world.random())),
        brokers_(world, shape_.nodes, shape_.properties, found_, shape_.roles),
        checker_(brokers_, found_),
        operator_(world, brokers_, found_),
        records_(found_),
        group_(found_),
        clients_{.out = found_,
                 .records = records_,
                 .group = group_,
                 .brokers = brokers_.addresses(),
                 .topic = "orders",
                 .partitions = 3,
                 .habits = member_habits::some(world.random())},
        reader_(world.add_host("reader")) {
    for (std::size_t i = 0; i < writer_machines; ++i) writers_.push_back(&world.add_host(fmt::format("writer-{}", i)));
    for (std::size_t i = 0; i < replicated_member_machines; ++i)
      members_.push_back(&world.add_host(fmt::format("member-{}", i)));
  }
  replicated_run(const replicated_run&) = delete;
  replicated_run& operator=(const replicated_run&) = delete;
  /// After a failure its programs still run, and would look for what is gone with this.
  ~replicated_run() {
    for (sim::host* one : writers_) one->kill();
    for (sim::host* one : members_) one->kill();
    reader_.kill();
    operator_.host().kill();
  }

  run_result run();

 private:
  /// Starts the nodes one by one, and strikes while they found the cluster.
  void found_cluster();
  /// The first node has a record by itself, and then gets two empty voters.
  void grow_from_one_node();
  /// False if the empty voters have founded a cluster of their own before the first node came.
  bool add_empty_voters(const std::string& cluster_id, rt::duration first_node_delay);
  /// Repeats a request until it succeeds, or gives `also_fine`.
  void insist(std::string_view what, const std::function<rt::task<errc>()>& request, errc also_fine = errc::none);
  void strike();
  void strike_somehow(std::size_t node) {
    strike(what_.faults[world_.random().below(what_.faults.size())], brokers_.at(node).host());
  }
  /// Stops or kills a node, and waits for its end.
  void take_down(std::size_t node);
  void empty_disk(std::size_t node, const std::string& cluster_id);
  /// Starts a node that has lost data, and may strike it again while it refills.
  void start_refilling(std::size_t node);
  void strike(fault how, sim::host& host);
  /// Everything that was acknowledged is on the other disks, and comes to the new one from there.
  void replace_disk(sim::host& host);
  /// All nodes die at once. Then either a bit is wrong on one disk, or one node stays away.
  void crash_all();
  /// A node loses its disk while other brokers fail too, and may be unregistered before it returns.
  void lose_disk(std::size_t node);
  /// One of a broker's disks dies while it serves. It may restart like that, before the disk is repaired or replaced.
  void lose_log_directory(std::size_t node);
  /// Two voters commit while the third is away. One of them loses its disk or part of its log, the other one fails,
  /// and the third returns.
  void lose_deciding_vote();
  /// The leader commits with one voter. That one loses its disk, and the leader dies when it has just sent a snapshot.
  void interrupt_refill();
  /// Creates, fills and deletes topics with retention and compaction until `churn_stops_`.
  rt::task<void> churn_topics();
  /// Heals everything, and waits until each node has all that is committed.
  void fill_gaps();
  void note(const std::string& what) { world_.logs().add("nemesis", base::log_level::warn, "nemesis", what); }
  void restore_name(std::size_t node) {
    world_.net().set_name_lookup(brokers_.at(node).host(), sim::network::name_lookup::works);
  }
  void end_faults();
  /// And waits until all serve clients.
  void heal();
  void relent();
  void end_clients();
  /// Waits for the last moves, and for the old replicas to be deleted.
  void end_moves();
  bool await(const std::function<bool()>& what) {
    return found_.passed() && world_.run_until([&] { return what() || !found_.passed(); }, replicated_calm_limit);
  }
  [[nodiscard]] rt::duration up_to(rt::duration most) {
    return rt::duration(world_.random().below(static_cast<std::uint64_t>(most.count())));
  }
  rt::task<result<void>> make_topic();
  rt::task<result<void>> read_everything();

  const scenario& what_;
  sim::simulator& world_;
  verdict found_;
  cluster_shape shape_;
  broker_group brokers_;
  replica_checker checker_;
  cluster_operator operator_;
  partition_mover mover_{world_, brokers_, operator_, "orders"};
  bool disk_moves_stop_ = false;
  bool disk_moves_ended_ = false;
  bool churn_stops_ = false;
  bool churn_ended_ = false;
  record_ledger records_;
  group_ledger group_;
  client_run clients_;
  sim::host& reader_;
  std::vector<sim::host*> writers_;
  std::vector<sim::host*> members_;
  /// Where the topic's partitions end, once nobody writes any more.
  std::map<topic_partition, offset> ends_;
};

rt::task<result<void>> replicated_run::make_topic() {
  MOLDAU_CO_TRY_ASSIGN(auto admin, client::admin::make(clients_.options(reader_.core(), "admin")));
  std::vector<client::new_topic> wanted;
  wanted.push_back({.name = clients_.topic,
                    .partitions = clients_.partitions,
                    .replication_factor = 3,
                    .configs = {{"min.insync.replicas", "2"}, {"segment.ms", "5000"}, {"retention.ms", "-1"}}});
  MOLDAU_CO_TRY_ASSIGN(const auto made, co_await admin.create_topics(std::move(wanted)));
  for (const auto& [name, outcome] : made) {
    // The connection to the controller broke after that had made it, and the broker asked again.
    if (!outcome && outcome.error().code != errc::topic_already_exists)
      co_return std::unexpected<error>(outcome.error());
  }
  co_return result<void>{};
}

rt::task<result<void>> replicated_run::read_everything() {
  MOLDAU_CO_TRY_ASSIGN(auto consumer, client::consumer::make({.client = clients_.options(reader_.core(), "reader")}));
  std::vector<topic_partition> all;
  for (std::int32_t i = 0; i < clients_.partitions; ++i) all.push_back({clients_.topic, partition_id(i)});
  MOLDAU_CO_TRY_ASSIGN(const auto starts, co_await consumer.beginning_offsets(all));
  MOLDAU_CO_TRY_ASSIGN(ends_, co_await consumer.end_offsets(all));
  MOLDAU_CO_TRY(co_await consumer.assign(starts));
  std::map<topic_partition, offset> read_to = starts;
  const auto is_complete = [&] {
    return std::ranges::all_of(ends_, [&](const auto& end) { return read_to[end.first] >= end.second; });
  };
  while (!is_complete()) {
    MOLDAU_CO_TRY_ASSIGN(const auto got, co_await consumer.poll(1s));
    for (const client::record_batch& batch : got.batches) {
      const topic_partition of{batch.topic(), batch.partition()};
      for (const record_view& record : batch)
        records_.saw(of, record.offset, as_text(record.value.value_or(bytes_view())));
      read_to[of] = batch.next_offset();
    }
  }
  for (const auto& [of, end] : ends_) records_.all_was_read(of, starts.at(of), end);
  co_return co_await consumer.close();
}

void replicated_run::insist(std::string_view what, const std::function<rt::task<errc>()>& request, errc also_fine) {
  errc done = errc::none;
  const auto succeeds = [&] {
    done = operator_.perform(request());
    if (done == errc::none || done == also_fine) return true;
    brokers_.live(500ms);
    return false;
  };
  if (!brokers_.live_until(succeeds, catch_up_limit) && found_.passed()) {
    found_.fail(fmt::format("the operator can't {}: {}", what, name(done)));
  }
}

void replicated_run::found_cluster() {
  sim::random_source& random = world_.random();
  for (std::size_t i = 0; i < brokers_.size(); ++i) brokers_.at(i).host().kill();
  if (shape_.founded == founding::from_one_node) {
    grow_from_one_node();
  } else {
    const std::size_t first = random.below(brokers_.size());
    for (std::size_t i = 0; i < brokers_.size(); ++i) {
      brokers_.at((first + i) % brokers_.size()).restart();
      brokers_.live(up_to(random.chance(0.1) ? 15s : 200ms));
    }
    for (std::uint64_t left = random.below(5); left > 0; --left) {
      strike_somehow(random.below(3));
      brokers_.live(up_to(random.chance(0.5) ? 100ms : 2s));
      if (random.chance(0.5)) brokers_.revive();
    }
  }
  if (found_.passed()) fill_gaps();
}

void replicated_run::grow_from_one_node() {
  broker_process& first = brokers_.at(0);
  brokers_.reconfigure(0, "controller.quorum.voters=1@broker-1:9093\n");
  first.restart();
  if (!brokers_.live_until([&] { return first.ready(); }, catch_up_limit)) return found_.fail("node 1 doesn't start");
  const std::string cluster_id = first.node()->cluster_id();
  const cluster_operator::topic_configs alone{{"min.insync.replicas", "1"}};
  insist("create a topic", [&] { return operator_.create_topic("first", {0}, alone); }, errc::topic_already_exists);
  insist("write a record", [&] { return operator_.write("first", "key", "value"); });
  take_down(0);
  restore_name(0);
  brokers_.reconfigure(0, "");
  rt::duration delay = up_to(world_.random().chance(0.2) ? 2 * founding_delay : 4s);
  while (found_.passed() && !add_empty_voters(cluster_id, std::exchange(delay, {}))) {
    // As the first node's message advises.
    for (const std::size_t node : {1U, 2U}) {
      brokers_.at(node).host().kill();
      operator_.wipe(node);
    }
  }
  if (!found_.passed()) return;
  const replica::partition* kept = brokers_.find_replica(0, "first", partition_id(0));
  if (kept == nullptr || kept->log().log_end() == offset(0)) return found_.fail("the first node has lost its topic");
  // It has no other replica, so it wouldn't survive the loss of a disk.
  insist("delete a topic", [&] { return operator_.delete_topic("first"); }, errc::unknown_topic_or_partition);
}

bool replicated_run::add_empty_voters(const std::string& cluster_id, rt::duration first_node_delay) {
  note("two empty voters join node 1");
  broker_process& first = brokers_.at(0);
  const auto is_of_other_cluster = [&](std::size_t node) {
    const auto meta = brokers_.at(node).host().disk().content_of("/data/meta.properties");
    return meta && !meta->contains(cluster_id);
  };
  for (const std::size_t node : {1U, 2U}) brokers_.at(node).restart();
  bool has_first_started = false;
  // Not `live`: the first node may end by itself.
  for (const rt::duration begun = world_.now(); world_.now() - begun < catch_up_limit; world_.run_for(100ms)) {
    const bool is_split = is_of_other_cluster(1) || is_of_other_cluster(2);
    if (is_split && world_.now() - begun < founding_delay) {
      found_.fail("empty voters have founded a cluster without waiting for the node with data");
      return true;
    }
    if (world_.now() - begun >= first_node_delay && !std::exchange(has_first_started, true)) first.restart();
    if (has_first_started && !first.host().running()) {
      if (is_split && first.failure()->code == errc::inconsistent_cluster_id) return false;
      found_.fail(fmt::format("node 1 has ended by itself: {}", first.failure()->message));
      return true;
    }
    if (!is_split && first.ready() && brokers_.at(1).ready() && brokers_.at(2).ready()) return true;
  }
  found_.fail("one node and two empty voters don't become one cluster");
  return true;
}

void replicated_run::strike() {
  brokers_.live(up_to(3s));
  const std::size_t first = world_.random().below(brokers_.size());
  if ((what_.new_disks || what_.several_disks) && brokers_.at(first).ready() && world_.random().chance(0.25)) {
    const std::string directory(several_directories[what_.several_disks ? world_.random().below(3) : 0]);
    strike_pages(world_, brokers_.at(first), directory, records_, found_);
    brokers_.live(up_to(5s));
  }
  if (what_.several_disks && brokers_.is_broker(first) && world_.random().chance(0.6)) return lose_log_directory(first);
  if (what_.new_disks && world_.random().chance(0.2)) return replace_disk(brokers_.at(first).host());
  if (what_.operations && world_.random().chance(0.65)) {
    if (world_.random().chance(0.35)) return world_.random().chance(0.8) ? lose_deciding_vote() : interrupt_refill();
    return world_.random().chance(0.5) ? crash_all() : lose_disk(first);
  }
  strike_somehow(first);
  // Sometimes a second one, while the first is away.
  if (world_.random().chance(0.3)) {
    const std::size_t second = (first + 1 + world_.random().below(brokers_.size() - 1)) % brokers_.size();
    brokers_.live(up_to(2s));
    strike_somehow(second);
  }
  brokers_.live(up_to(15s));
  end_faults();
  brokers_.revive();
  // The next one comes at any time, also while they catch up.
  brokers_.live(up_to(12s));
}

void replicated_run::strike(fault how, sim::host& host) {
  note(fmt::format("{} {}", name(how), host.name()));
  sim::host& other = brokers_.at(world_.random().below(brokers_.size())).host();
  // As in a container platform, a node's name may go with the node.
  if (what_.operations && world_.random().chance(0.3)) {
    using lookup = sim::network::name_lookup;
    world_.net().set_name_lookup(host, world_.random().chance(0.5) ? lookup::fails : lookup::hangs);
  }
  switch (how) {
    case fault::kill:
      if (host.running()) host.kill();
      return;
    case fault::power_cut:
      if (host.running()) host.crash(world_.random().chance(0.5) ? sim::power_cut::lose_all() : sim::power_cut{});
      return;
    case fault::stop:
      for (std::size_t i = 0; i < brokers_.size(); ++i) {
        if (&brokers_.at(i).host() == &host) brokers_.at(i).stop();
      }
      return;
    case fault::pause:
      return host.pause(up_to(15s));
    case fault::cut:
      if (&other != &host) world_.net().cut(host, other, world_.random().chance(0.5));
      return;
    case fault::partition:
      if (world_.random().chance(0.4)) {
        world_.net().isolate(host);
      } else if (&other != &host) {
        // One way: who is cut off may not notice.
        world_.net().block(host, other);
      }
      return;
    case fault::slow_disk:
      host.disk().faults().slow = 0.1;
      return;
    default:
      found_.fail(fmt::format("the scenario has the fault {}, which isn't for several brokers", name(how)));
  }
}

void replicated_run::fill_gaps() {
  heal();
  // Partitions that haven't been whole for a moment. Nothing until the nodes have been.
  std::optional<std::map<topic_id_partition, std::string>> lasting;
  std::map<topic_id_partition, rt::duration> advanced_at;
  const auto is_whole = [&] {
    const bool are_nodes_whole = brokers_.find_node_gap().empty();
    // A voter that lags again mustn't hide the partitions' progress.
    if (!are_nodes_whole && (!lasting || brokers_.active_controller() == nullptr)) return false;
    const auto gaps = brokers_.find_partition_gaps();
    if (!lasting) lasting = gaps;
    std::erase_if(*lasting, [&](const auto& entry) { return !gaps.contains(entry.first); });
    for (auto& [partition, gap] : *lasting) {
      if (std::exchange(gap, gaps.at(partition)) != gaps.at(partition)) advanced_at[partition] = world_.now();
    }
    return are_nodes_whole && gaps.empty();
  };
  if (brokers_.live_until(is_whole, catch_up_limit) || !found_.passed()) return;
  // On slow disks and networks the operator can begin moves faster than they end, so that some partition is always
  // moving. That is no fault of the cluster if every gap has closed or its copy advances, and all close without moves.
  if (lasting) {
    std::erase_if(*lasting, [&](const auto& entry) { return world_.now() - advanced_at[entry.first] < stall_limit; });
  }
  if ((what_.moves || what_.several_disks) && !disk_moves_stop_ && lasting && lasting->empty()) return end_moves();
  // A lossy network can leave a copy from the log's start little faster than the producers.
  const bool is_advancing = lasting && lasting->empty() && !advanced_at.empty();
  if (is_advancing && (brokers_.live_until(is_whole, catch_up_limit) || !found_.passed())) return;
  const bool has_lasting = lasting && !lasting->empty();
  found_.fail(
      fmt::format("{} though nothing fails any more", has_lasting ? lasting->begin()->second : brokers_.find_gap()));
}

void replicated_run::replace_disk(sim::host& host) {
  note(fmt::format("new disk for {}", host.name()));
  fill_gaps();
  if (!found_.passed()) return;
  host.kill();
  host.disk().image() = {};
  brokers_.live(up_to(15s));
  fill_gaps();
}

void replicated_run::crash_all() {
  sim::random_source& random = world_.random();
  const bool flips = random.chance(0.5);
  // Replicas that are out of sync can't stand in for the node that stays away.
  if (!flips) fill_gaps();
  if (!found_.passed()) return;
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    strike(random.chance(0.5) ? fault::kill : fault::power_cut, brokers_.at(i).host());
  }
  const std::size_t victim = random.below(brokers_.size());
  for (std::int32_t i = 0; flips && i < clients_.partitions; ++i) {
    if (operator_.flip_bit(victim, clients_.topic, i))
      note(fmt::format("flipped a bit of partition {} on node {}", i, victim + 1));
  }
  if (flips && random.chance(0.5) && operator_.flip_metadata_bit(victim)) {
    note(fmt::format("flipped a bit of the metadata on node {}", victim + 1));
  }
  const std::size_t late = flips ? random.below(brokers_.size()) : victim;
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    if (i == late) continue;
    restore_name(i);
    brokers_.at(i).restart();
    brokers_.live(up_to(3s));
  }
  const auto all_are_led = [&] {
    const auto image = brokers_.newest_image();
    bool led = image != nullptr;
    for (std::int32_t i = 0; led && i < clients_.partitions; ++i) {
      const metadata::partition* partition = image->find_partition(clients_.topic, partition_id(i));
      const broker_id leader = partition == nullptr ? no_broker : partition->leader;
      led = leader != no_broker && brokers_.at(static_cast<std::size_t>(leader.value() - 1)).ready();
    }
    return led;
  };
  if (!flips && !brokers_.live_until(all_are_led, election_limit) && found_.passed()) {
    found_.fail(fmt::format("partitions have no leader, though all nodes but {} are back with whole disks", late + 1));
  }
  brokers_.live(up_to(25s));
  // Two damaged copies of a record could be all that there are.
  if (flips) return fill_gaps();
  end_faults();
  brokers_.revive();
}

void replicated_run::take_down(std::size_t node) {
  strike(world_.random().chance(0.5) ? fault::stop : fault::kill, brokers_.at(node).host());
  if (!brokers_.live_until([&] { return !brokers_.at(node).host().running(); }, catch_up_limit) && found_.passed()) {
    found_.fail(fmt::format("node {} doesn't stop", node + 1));
  }
  brokers_.live(up_to(5s));
}

void replicated_run::empty_disk(std::size_t node, const std::string& cluster_id) {
  const bool formats = world_.random().chance(0.5);
  note(fmt::format("the disk of node {} is {}", node + 1, formats ? "formatted anew" : "wiped"));
  if (formats) {
    operator_.format_anew(node, cluster_id);
  } else {
    operator_.wipe(node);
  }
}

void replicated_run::start_refilling(std::size_t node) {
  sim::random_source& random = world_.random();
  restore_name(node);
  brokers_.at(node).restart();
  brokers_.live(up_to(random.chance(0.5) ? 300ms : 3s));
  if (random.chance(0.6)) return;
  strike(random.chance(0.5) ? fault::kill : fault::power_cut, brokers_.at(node).host());
  restore_name(node);
  brokers_.at(node).restart();
  brokers_.live(up_to(1s));
}

void replicated_run::lose_deciding_vote() {
  sim::random_source& random = world_.random();
  fill_gaps();
  if (!found_.passed()) return;
  const std::size_t stale = random.below(3);
  const std::size_t victim = (stale + 1 + random.below(2)) % 3;
  const std::size_t whole = 3 - stale - victim;
  const std::string cluster_id = brokers_.at(victim).node()->cluster_id();
  take_down(stale);
  brokers_.live(up_to(3s));
  strike(random.chance(0.5) ? fault::kill : fault::power_cut, brokers_.at(victim).host());
  if (random.chance(0.3)) {
    note(fmt::format("isolate node {}", whole + 1));
    world_.net().isolate(brokers_.at(whole).host());
  } else {
    strike(random.chance(0.5) ? fault::kill : fault::power_cut, brokers_.at(whole).host());
  }
  if (random.chance(0.6)) {
    empty_disk(victim, cluster_id);
  } else if (operator_.flip_metadata_bit(victim)) {
    note(fmt::format("flipped a bit of the metadata on node {}", victim + 1));
  }
  restore_name(stale);
  brokers_.at(stale).restart();
  start_refilling(victim);
  brokers_.live(up_to(20s));
  fill_gaps();
}

void replicated_run::interrupt_refill() {
  sim::random_source& random = world_.random();
  fill_gaps();
  if (!found_.passed()) return;
  const auto leader = static_cast<std::size_t>(brokers_.active_controller()->id().value() - 1);
  const std::size_t victim = (leader + 1 + random.below(2)) % 3;
  const std::size_t stale = 3 - leader - victim;
  const std::string cluster_id = brokers_.at(victim).node()->cluster_id();
  note(fmt::format("node {} is cut off from node {}", stale + 1, leader + 1));
  world_.net().partition(brokers_.at(stale).host(), brokers_.at(leader).host());
  brokers_.live(up_to(3s));
  brokers_.at(victim).host().kill();
  empty_disk(victim, cluster_id);
  brokers_.at(victim).restart();
  for (const rt::duration until = world_.now() + 3s;
       world_.now() < until && !operator_.has_metadata_snapshot(victim);) {
    world_.run_for(2ms);
  }
  strike(fault::kill, brokers_.at(leader).host());
  brokers_.live(up_to(20s));
  fill_gaps();
}

void replicated_run::lose_disk(std::size_t node) {
  sim::random_source& random = world_.random();
  // Metadata that only two voters hold isn't safe from the loss of one of their disks.
  if (broker_group::is_controller(node)) {
    fill_gaps();
  } else {
    heal();
  }
  if (!found_.passed()) return;
  const std::string cluster_id = brokers_.at(node).node()->cluster_id();
  std::vector<std::size_t> others;
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    if (i != node && brokers_.is_broker(i)) others.push_back(i);
  }
  std::swap(others.front(), others[random.below(others.size())]);
  // With another broker down first, the victim stays eligible to lead when it goes.
  if (!broker_group::is_controller(node) && random.chance(0.7)) take_down(others.front());
  take_down(node);
  if (!found_.passed()) return;
  empty_disk(node, cluster_id);
  if (brokers_.is_broker(node) && random.chance(0.6)) {
    // The request may be lost with a connection, and take effect all the same; it mustn't hit the node's next process.
    errc done = operator_.perform(operator_.unregister(node));
    note(fmt::format("unregistering node {}: {}", node + 1, name(done)));
    if (done != errc::none) brokers_.live(35s);
  }
  start_refilling(node);
  if (random.chance(0.7)) strike_somehow(others.back());
  brokers_.live(up_to(25s));
  fill_gaps();
}

void replicated_run::lose_log_directory(std::size_t node) {
  sim::random_source& random = world_.random();
  heal();
  if (!found_.passed()) return;
  const std::string directory(several_directories[1 + random.below(2)]);
  sim::disk& disk = brokers_.at(node).host().disk();
  const auto expect_no_leader_there = [&] {
    brokers_.live(up_to(15s));
    const auto has_handed_over = [&] { return find_leader_on_failed_disk(brokers_, node).empty(); };
    if (!brokers_.live_until(has_handed_over, election_limit) && found_.passed()) {
      found_.fail(
          fmt::format("node {} leads {} from a failed disk", node + 1, find_leader_on_failed_disk(brokers_, node)));
    }
    if (const std::string path = brokers_.at(node).host().path_blocking_shared_worker(); !path.empty()) {
      found_.fail(fmt::format("a call to {} blocks a worker that all disks of node {} share", path, node + 1));
    }
  };
  const bool hangs = random.chance(0.5);
  note(fmt::format("{} of node {} {}", directory, node + 1, hangs ? "hangs" : "dies"));
  hangs ? disk.set_hung_directory(directory) : disk.set_dead_directory(directory);
  expect_no_leader_there();
  if (random.chance(0.5)) {
    if (hangs) {
      // Its blocked jobs go on, before or after the directory's failure.
      disk.set_hung_directory({});
    } else {
      take_down(node);
      heal();
    }
    expect_no_leader_there();
  }
  take_down(node);
  disk.set_dead_directory({});
  disk.set_hung_directory({});
  if (random.chance(0.5) && disk.image().find(directory) != nullptr) {
    note(fmt::format("{} of node {} is replaced", directory, node + 1));
    disk.image().unlink(directory);
    disk.image().sync_directory(disk.image().root());
  }
  start_refilling(node);
  fill_gaps();
}

rt::task<void> replicated_run::churn_topics() {
  sim::random_source& random = world_.random();
  const std::vector<cluster_operator::topic_configs> kinds{
      {{"segment.ms", "1000"}, {"retention.ms", "3000"}},
      {{"segment.ms", "1000"}, {"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0"}},
      {{"retention.ms", "-1"}}};
  // Failures are expected while nodes are down. The checker watches these partitions like all others.
  while (!churn_stops_) {
    const std::size_t kind = random.below(kinds.size());
    const std::string topic = fmt::format("side-{}", kind);
    const errc written = co_await operator_.write(topic, std::to_string(random.below(5)), "value");
    if (written == errc::leader_not_available) {
      co_await operator_.create_topic(topic, {}, kinds[kind]);
    } else if (random.chance(kind == 2 ? 0.3 : 0.02)) {
      co_await operator_.delete_topic(topic);
    }
    co_await operator_.host().core().sleep_for(up_to(1s));
  }
  churn_ended_ = true;
}

void replicated_run::end_faults() {
  world_.net().heal_all();
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    brokers_.at(i).host().disk().faults() = world_.settings().disk;
    restore_name(i);
  }
}

void replicated_run::heal() {
  end_faults();
  if (!brokers_.all_ready()) found_.fail("the brokers don't serve clients again though nothing fails any more");
}

void replicated_run::relent() {
  world_.net().settings() = {};
  heal();
  for (std::size_t i = 0; i < brokers_.size(); ++i) brokers_.at(i).host().disk().faults() = {};
}

void replicated_run::end_clients() {
  clients_.producers_stop = true;
  churn_stops_ = true;
  if (!await([&] { return clients_.producers_ended == writers_.size() && (churn_ended_ || !what_.operations); })) {
    return found_.fail("the producers don't come to their end though nothing fails any more");
  }
  // A broker that has just woken from a pause still takes itself for a leader, and names an earlier end, as Kafka's
  // does.
  if (!await([&] { return !brokers_.has_deposed_leader(); })) {
    return found_.fail("a deposed leader doesn't step down though nothing fails any more");
  }
  if (const auto read = world_.run(reader_, read_everything()); !read) {
    return found_.fail(fmt::format("the records can't be read: {}", read.error().message));
  }
  const auto is_delivered = [&](const auto& end) { return group_.delivered_to(end.first) >= end.second; };
  if (!await([&] { return std::ranges::all_of(ends_, is_delivered); })) {
    return found_.fail("the group doesn't read to the end though nothing fails any more");
  }
  clients_.members_stop = true;
  if (!await([&] { return clients_.members_ended == members_.size(); })) {
    found_.fail("the group's members don't come to their end though nothing fails any more");
  }
}

void replicated_run::end_moves() {
  mover_.stop();
  disk_moves_stop_ = true;
  const auto have_stopped = [&] { return mover_.has_stopped() && (disk_moves_ended_ || !what_.several_disks); };
  if (!brokers_.live_until(have_stopped, catch_up_limit) && found_.passed()) {
    return found_.fail("the operator can't lift the throttle though nothing fails any more");
  }
  fill_gaps();
  const auto leftover = [&] {
    return find_leftover_file(brokers_, clients_.topic) + find_leftover_file(brokers_, "__consumer_offsets") +
           find_future_file(brokers_);
  };
  // Listing every disk is slow, and a deletion takes `file.delete.delay.ms`.
  const rt::duration until = world_.now() + catch_up_limit;
  while (found_.passed() && world_.now() < until && !leftover().empty()) {
    brokers_.live(std::min<rt::duration>(1s, until - world_.now()));
  }
  if (found_.passed() && !leftover().empty()) {
    found_.fail(fmt::format("an old replica isn't deleted: {}", leftover()));
  }
}

run_result replicated_run::run() {
  if (what_.operations) {
    found_cluster();
  } else {
    brokers_.start();
  }
  if (found_.passed()) {
    if (const auto made = world_.run(reader_, make_topic()); !made) {
      found_.fail(fmt::format("the topic can't be made: {}", made.error().message));
    }
  }
  if (found_.passed() && shape_.raises_kraft_version) {
    insist("raise kraft.version", [&] { return operator_.raise_kraft_version(); });
  }
  if (found_.passed()) {
    if (what_.operations) operator_.host().spawn(churn_topics());
    if (what_.moves) mover_.start();
    if (what_.several_disks) {
      operator_.host().spawn(move_logs_between_disks(world_, brokers_, operator_, disk_moves_stop_, disk_moves_ended_));
    }
    for (sim::host* one : writers_) one->spawn(run_library_producer(clients_, one->core(), one->name()));
    for (sim::host* one : members_) one->spawn(run_group_member(clients_, one->core(), one->name(), 1));
    for (std::size_t i = 0; i < what_.strikes && found_.passed(); ++i) strike();
  }
  if (found_.passed()) relent();
  if (found_.passed() && what_.moves) end_moves();
  if (found_.passed()) end_clients();
  if (found_.passed()) brokers_.check_replicas(clients_.topic, clients_.partitions);
  if (found_.passed()) brokers_.check_replicas("__consumer_offsets", broker_group::offsets_partitions);
  if (found_.passed()) fill_gaps();
  if (found_.passed()) checker_.check_quiet();
  if (found_.passed()) brokers_.check_metadata();
  return {.found = found_, .acknowledged = records_.acknowledged_count(), .trace_hash = world_.trace_hash()};
}

}  // namespace

run_result run_replicated(const scenario& what, sim::simulator& world) {
  replicated_run run(what, world);
  return run.run();
}

}  // namespace moldau::scenarios
