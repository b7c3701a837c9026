#include "tests/sim/handover_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/metadata/reassignment.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/steady_writer.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// With small fetches, a slow follower lacks records, and hasn't only failed to sync them.
std::string properties_for(std::uint64_t seed) {
  return fmt::format("replica.lag.time.max.ms=30000\nlog.flush.ack={}\nreplica.fetch.response.max.bytes={}\n",
                     seed % 7 != 6, seed % 3 == 0 ? 1'000'000 : 20'000);
}

class handover_run {
 public:
  explicit handover_run(testing::sim::simulator& world)
      : world_(world),
        brokers_(world, nodes, properties_for(world.seed()), found_),
        operator_(world, brokers_, found_) {}
  handover_run(const handover_run&) = delete;
  handover_run& operator=(const handover_run&) = delete;
  ~handover_run() {
    for (const auto& host : world_.hosts()) host->kill();
  }

  run_result run() {
    brokers_.start();
    for (const char* topic : topics) begin_topic(topic);
    for (int round = 0; round < 4 && found_.passed(); ++round) change_under_slow_disks();
    std::size_t acknowledged = 0;
    for (steady_writer& one : writers_) {
      one.finish();
      acknowledged += one.acknowledgements().size();
    }
    for (const char* topic : topics) {
      if (found_.passed()) brokers_.check_replicas(topic, 1);
    }
    return {.found = found_, .acknowledged = acknowledged, .trace_hash = world_.trace_hash()};
  }

 private:
  static constexpr std::size_t nodes = 4;
  static constexpr std::array<const char*, 2> topics{"first", "second"};
  using node_list = std::vector<std::size_t>;

  static std::size_t node_of(broker_id id) { return static_cast<std::size_t>(id.value() - 1); }
  [[nodiscard]] metadata::partition state() const {
    return *brokers_.newest_image()->find_partition(topic_, partition_id(0));
  }
  [[nodiscard]] node_list followers() const {
    node_list out;
    for (const broker_id id : metadata::without_replicas(state().replicas, {state().leader}))
      out.push_back(node_of(id));
    return out;
  }
  [[nodiscard]] std::size_t outsider() const {
    std::size_t node = 0;
    while (metadata::has_replica(state().replicas, broker_id(static_cast<std::int32_t>(node + 1)))) ++node;
    return node;
  }

  void await(std::string_view what, const std::function<bool()>& holds) {
    if (!brokers_.live_until(holds, 1min) && found_.passed()) found_.fail(fmt::format("{}: {}", topic_, what));
  }
  void expect(std::string_view what, errc code, errc also_right = errc::none) {
    if (code != errc::none && code != also_right) found_.fail(fmt::format("{} of {}: {}", what, topic_, name(code)));
  }
  void reassign(std::optional<node_list> target) {
    const errc code = operator_.perform(operator_.reassign({topic_, partition_id(0)}, std::move(target)));
    expect("a reassignment", code, errc::no_reassignment_in_progress);
  }
  void await_calm() {
    await("the cluster doesn't settle", [&] {
      return brokers_.find_gap().empty() && !metadata::is_reassigning(state()) && !state().is_handing_over;
    });
  }

  void begin_topic(const std::string& topic) {
    topic_ = topic;
    const std::size_t first = world_.random().below(nodes);
    expect("the creation",
           operator_.perform(operator_.create_topic(topic, {first, (first + 1) % nodes, (first + 2) % nodes}, {})));
    brokers_.live(1s);
    writers_.emplace_back(world_, operator_.host(), brokers_, found_,
                          steady_writer::options{.topic = topic,
                                                 .record_bytes = world_.random().between(2'000, 8'000),
                                                 .pause = std::chrono::milliseconds(world_.random().between(10, 30))});
    writers_.back().start();
  }

  /// The disks are quick again before a stop's patience ends, so a successor always catches up.
  void change_under_slow_disks() {
    topic_ = topics.at(world_.random().below(topics.size()));
    for (const std::size_t node : followers()) {
      if (world_.random().chance(0.6)) {
        brokers_.at(node).host().disk().faults().bytes_per_second = world_.random().between(50'000, 300'000);
      }
    }
    brokers_.live(std::chrono::milliseconds(world_.random().between(0, 3'000)));
    operator_.host().spawn(mend_disks(std::chrono::milliseconds(world_.random().between(100, 4'000))));
    are_disks_slow_ = true;
    const std::array changes{&handover_run::elect, &handover_run::remove_leader, &handover_run::cancel_under_new_leader,
                             &handover_run::stop_leader, &handover_run::stop_successor};
    (this->*changes.at(world_.random().below(changes.size())))();
    await("the disks stay slow", [&] { return !are_disks_slow_; });
    brokers_.revive();
    if (!brokers_.all_ready()) found_.fail("a stopped node doesn't return");
    await_calm();
    brokers_.live(1s);
  }

  rt::task<void> mend_disks(rt::duration after) {
    co_await operator_.host().core().sleep_for(after);
    for (std::size_t node = 0; node < nodes; ++node) brokers_.at(node).host().disk().faults().bytes_per_second = 0;
    are_disks_slow_ = false;
  }

  /// Makes the first follower the preferred replica, and returns it.
  std::size_t prefer_follower() {
    node_list order = followers();
    order.push_back(node_of(state().leader));
    reassign(order);
    return order.front();
  }

  void elect() {
    const std::size_t preferred = prefer_follower();
    expect("an election", operator_.perform(operator_.elect_preferred(topic_)));
    if (node_of(state().leader) != preferred) found_.fail("an election has succeeded, but the lead hasn't moved");
  }

  /// Sometimes no replica is added at first, so that nothing but the handover delays the change.
  void remove_leader() {
    node_list target = followers();
    const std::size_t added = outsider();
    if (world_.random().chance(0.5)) {
      reassign(target);
      await("the leader isn't removed", [&] { return state().replicas.size() == target.size(); });
    }
    target.insert(target.begin() + static_cast<std::ptrdiff_t>(world_.random().below(target.size() + 1)), added);
    reassign(target);
  }

  /// A reassignment that can't finish, because it also adds a stopped node, is cancelled while a new replica leads.
  void cancel_under_new_leader() {
    node_list original = followers();
    const std::size_t stopped = original.back();
    const std::size_t added = outsider();
    original.back() = node_of(state().leader);
    reassign(original);
    await("a follower isn't removed", [&] { return state().replicas.size() == original.size(); });
    stop(stopped);
    reassign(node_list{added, stopped, original.front()});
    await("a new replica doesn't catch up", [&] { return state().isr.size() == original.size() + 1; });
    expect("an election", operator_.perform(operator_.elect_preferred(topic_)));
    reassign(std::nullopt);
    await("a cancelled replica stays", [&] { return state().replicas.size() == original.size(); });
    original.push_back(added);
    reassign(original);
  }

  void stop(std::size_t node) {
    brokers_.at(node).stop();
    await("a node doesn't stop", [&] { return !brokers_.at(node).host().running(); });
    await("no controller is elected", [&] { return brokers_.active_controller() != nullptr; });
  }
  void stop_leader() { stop(node_of(state().leader)); }

  /// The preferred replica stops around the moment at which it gets the lead.
  void stop_successor() {
    const std::size_t preferred = prefer_follower();
    operator_.host().spawn([](rt::task<errc> election) -> rt::task<void> {
      static_cast<void>(co_await std::move(election));
    }(operator_.elect_preferred(topic_)));
    brokers_.live(std::chrono::milliseconds(world_.random().between(0, world_.random().chance(0.5) ? 50 : 2'000)));
    stop(preferred);
  }

  testing::sim::simulator& world_;
  verdict found_;
  broker_group brokers_;
  cluster_operator operator_;
  std::deque<steady_writer> writers_;
  /// The one that is being changed.
  std::string topic_;
  bool are_disks_slow_ = false;
};

}  // namespace

run_result run_handovers(const scenario& /*what*/, testing::sim::simulator& world) {
  handover_run run(world);
  return run.run();
}

}  // namespace moldau::scenarios
