#include "tests/sim/turn_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>

#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/turn_workers.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

constexpr rt::duration turn_setup_limit = 1min;
/// More than all workers take in one poll each.
constexpr std::size_t busy_queue_jobs = 12;

struct turn_plan {
  std::size_t brokers = 1;
  /// The leader of each queue.
  std::vector<std::size_t> leaders;
  std::vector<worker_rhythm> workers;

  explicit turn_plan(testing::sim::random_source& random)
      : brokers(random.chance(0.6) ? 1 : 3), leaders(random.between(2, 6)), workers(random.chance(0.6) ? 1 : 2) {
    for (std::size_t& leader : leaders) leader = random.below(brokers);
    for (worker_rhythm& one : workers) one = worker_rhythm::draw(random);
  }

  /// A worker's brokers take turns, and so do the queues of each broker. The job may just have missed its broker's
  /// fetch, and a released one becomes available only with the next.
  [[nodiscard]] wait_ledger::bounds bounds() const {
    std::map<std::size_t, std::size_t> queues_by_leader;
    std::size_t most = 0;
    for (const std::size_t leader : leaders) most = std::max(most, ++queues_by_leader[leader]);
    const std::size_t polls = queues_by_leader.size() * (most + 1);
    const rt::duration cycle = std::ranges::max(workers, {}, &worker_rhythm::cycle_max).cycle_max();
    return {.polls = polls, .time = static_cast<std::int64_t>(polls) * cycle};
  }
};

class turn_run {
 public:
  explicit turn_run(testing::sim::simulator& world)
      : world_(world),
        plan_(world.random()),
        brokers_(world, plan_.brokers,
                 "offsets.topic.replication.factor=1\nmin.insync.replicas=1\nmetadata.max.idle.interval.ms=0\n"
                 "share.coordinator.state.topic.num.partitions=2\ngroup.share.heartbeat.interval.ms=1000\n"
                 // The bounds are for jobs that are available. The scenario share_defaults has the backoff.
                 "moldau.share.redelivery.backoff.ms=0\n",
                 found_),
        operator_(world, brokers_, found_),
        clients_(world.add_host("clients")),
        unused_ledger_(found_, share_context::lock_duration),
        waits_(world, found_, plan_.workers.size(), plan_.bounds()),
        context_{.simulator = world,
                 .world = clients_.core(),
                 .brokers = brokers_,
                 .out = found_,
                 .ledger = unused_ledger_} {}
  turn_run(const turn_run&) = delete;
  turn_run& operator=(const turn_run&) = delete;
  ~turn_run() {
    for (const auto& host : world_.hosts()) host->kill();
  }

  run_result run() {
    brokers_.start();
    create_queues();
    start_workers();
    if (found_.passed()) run_load();
    return {.found = found_, .acknowledged = waits_.deliveries(), .trace_hash = world_.trace_hash()};
  }

 private:
  void await(std::string_view what, const std::function<bool()>& holds) {
    if (!brokers_.live_until(holds, turn_setup_limit) && found_.passed()) found_.fail(std::string(what));
  }

  void create_queues() {
    for (const std::size_t leader : plan_.leaders) {
      const std::string& queue = queues_.emplace_back(fmt::format("queue{}", queues_.size()));
      await("a queue isn't made", [&] {
        operator_.perform(operator_.create_topic(queue, {leader}, {}));
        return context_.leader_of({queue, partition_id(0)}) != no_broker;
      });
    }
  }

  rt::task<void> ask_for_coordinator() {
    broker_sessions brokers(context_, "operator");
    const wire::protocol::find_coordinator_request request{.key = share_context::group};
    static_cast<void>(co_await brokers.call<wire::protocol::find_coordinator_response>(broker_id(1), request, 3));
  }

  void start_workers() {
    await("the group has no coordinator", [&] {
      world_.run(clients_, ask_for_coordinator());
      return context_.coordinator() != no_broker;
    });
    for (std::size_t i = 0; i < plan_.workers.size(); ++i) {
      clients_.spawn(run_turn_worker(context_, waits_, queues_, i, plan_.workers[i]));
    }
    // The group begins at `latest`, so it must have begun before the first job.
    await("the group doesn't begin", [&] {
      brokers_.live(500ms);
      const auto offsets = world_.run(clients_, describe_share_offsets(context_));
      return offsets.size() == queues_.size() &&
             std::ranges::all_of(offsets, [](const auto& one) { return one.second.first != no_offset; });
    });
    // The bounds hold for a settled assignment.
    brokers_.live(4s);
  }

  void enqueue(const std::string& queue) {
    const errc outcome = operator_.perform(operator_.write(queue, "key", "job"));
    if (outcome != errc::none) return found_.fail(fmt::format("a job is refused with {}", name(outcome)));
    waits_.note_produced(queue, offset(ends_[queue]++));
  }

  /// Some queues never run empty, and the others get a job now and then.
  void run_load() {
    testing::sim::random_source& random = world_.random();
    std::vector<std::string> busy{queues_.at(random.below(queues_.size()))};
    std::ranges::copy_if(queues_, std::back_inserter(busy), [&](const auto&) { return random.chance(0.3); });
    while (found_.passed() && waits_.polls() < 4 * plan_.bounds().polls * plan_.workers.size()) {
      for (const std::string& queue : busy) {
        for (std::size_t has = waits_.waiting_in(queue); has < busy_queue_jobs; ++has) enqueue(queue);
      }
      const std::string& any = queues_.at(random.below(queues_.size()));
      if (waits_.waiting_in(any) == 0 && random.chance(0.3)) enqueue(any);
      brokers_.live(100ms);
      waits_.check();
    }
    while (found_.passed() && waits_.has_waiting_jobs()) {
      brokers_.live(100ms);
      waits_.check();
    }
  }

  testing::sim::simulator& world_;
  const turn_plan plan_;
  verdict found_;
  broker_group brokers_;
  cluster_operator operator_;
  testing::sim::host& clients_;
  share_ledger unused_ledger_;
  wait_ledger waits_;
  share_context context_;
  std::vector<std::string> queues_;
  std::map<std::string, std::int64_t> ends_;
};

}  // namespace

run_result run_share_turns(const scenario& /*what*/, testing::sim::simulator& world) {
  return turn_run(world).run();
}

}  // namespace moldau::scenarios
