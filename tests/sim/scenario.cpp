#include "tests/sim/scenario.hpp"

#include <algorithm>

#include "tests/sim/absence_run.hpp"
#include "tests/sim/changing_rollback.hpp"
#include "tests/sim/changing_run.hpp"
#include "tests/sim/handover_run.hpp"
#include "tests/sim/overload_run.hpp"
#include "tests/sim/replicated_run.hpp"
#include "tests/sim/share_run.hpp"
#include "tests/sim/transaction_run.hpp"
#include "tests/sim/turn_run.hpp"

namespace moldau::scenarios {

namespace sim = moldau::testing::sim;

const std::vector<scenario>& all_scenarios() {
  static const std::vector<scenario> all{
      {.name = "storm",
       .about = "everything at once, each seed with some kinds of faults of its own",
       .faults = all_faults(),
       .some_of_them = true},
      {.name = "power_cuts",
       .about = "the power goes, at any time and inside any change of the disk",
       .faults = {fault::power_cut, fault::crash_point},
       .strikes = 8},
      {.name = "kills",
       .about = "SIGKILL and clean stops",
       .faults = {fault::kill, fault::stop, fault::kill, fault::pause},
       .strikes = 8},
      {.name = "failing_disk",
       .about = "slow, full, read-only and failing disks",
       .faults = {fault::slow_disk, fault::disk_full, fault::failing_sync, fault::failing_write, fault::read_only_disk,
                  fault::failing_writeback, fault::failing_reads, fault::hanging_reads, fault::kill}},
      {.name = "network",
       .about = "cuts, partitions, delays, clock steps",
       .faults = {fault::cut, fault::partition, fault::slow_network, fault::pause, fault::clock_step}},
      {.name = "unflushed",
       .about = "log.flush.ack=false: a power cut may take what was acknowledged, a kill takes nothing",
       .faults = {fault::power_cut, fault::crash_point, fault::kill, fault::stop, fault::pause},
       .strikes = 8,
       .synced = false},
      {.name = "trims",
       .about = "DeleteRecords, with the process and the power going",
       .faults = {fault::kill, fault::power_cut, fault::crash_point, fault::stop, fault::cut},
       .clients = trim_load},
      {.name = "compaction",
       .about = "compacted topics, with the process and the power going",
       .faults = {fault::kill, fault::power_cut, fault::crash_point, fault::stop, fault::slow_disk},
       .clients = compaction_load},
      {.name = "groups",
       .about = "groups and their offsets, with the process, the power and connections going",
       .faults = {fault::kill, fault::power_cut, fault::crash_point, fault::stop, fault::pause, fault::cut,
                  fault::partition},
       .clients = group_load,
       .properties = "group.initial.rebalance.delay.ms=0\n"
                     "offsets.topic.num.partitions=3\n"
                     "offsets.retention.minutes=1\n"
                     "offsets.retention.check.interval.ms=1000\n"
                     // What a coordinator loads has been compacted, and has lost tombstones.
                     "log.roll.ms=1000\n"
                     "log.cleaner.min.cleanable.ratio=0\n"
                     "log.cleaner.delete.retention.ms=2000\n"},
      {.name = "client_storm",
       .about = "the client library: everything at once, each seed with some kinds of faults of its own",
       .faults = all_faults(),
       .some_of_them = true,
       .clients = client_load},
      {.name = "client_kills",
       .about = "the client library: brokers killed, stopped and powered off",
       .faults = {fault::kill, fault::stop, fault::kill, fault::power_cut, fault::pause},
       .clients = client_load},
      {.name = "client_network",
       .about = "the client library: cuts, partitions, delays, clock steps",
       .faults = {fault::cut, fault::partition, fault::slow_network, fault::pause, fault::clock_step},
       .clients = client_load},
      {.name = "client_changes",
       .about = "the client library: leaders move; brokers freeze, die, change addresses, join and leave",
       .faults = {},
       .strikes = 2,
       .settings = [](std::uint64_t) { return sim::calm(); },
       .own_run = run_changing},
      {.name = "client_calm",
       .about = "the client library: nothing fails but its members",
       .faults = {fault::stop},
       .strikes = 2,
       .settings = [](std::uint64_t) { return sim::calm(); },
       .clients = client_load},
      {.name = "three_brokers",
       .about = "three brokers that replicate: killed, powered off, paused, cut off from one another, with new disks",
       .faults = {fault::kill, fault::power_cut, fault::pause, fault::partition, fault::cut, fault::slow_disk},
       .strikes = 4,
       .brokers = 3,
       .new_disks = true},
      {.name = "five_brokers",
       .about = "the same with five, two of which aren't controllers, and clean stops",
       .faults = {fault::kill, fault::power_cut, fault::stop, fault::pause, fault::partition, fault::cut,
                  fault::slow_disk},
       .strikes = 4,
       .brokers = 5,
       .new_disks = true},
      {.name = "operations",
       .about = "clusters of every shape: all nodes crash, disks are wiped or damaged, topics come and go",
       .faults = {fault::kill, fault::power_cut, fault::stop, fault::pause, fault::partition, fault::cut,
                  fault::slow_disk},
       .strikes = 4,
       .brokers = 3,
       .operations = true},
      {.name = "moves",
       .about = "the same while partitions move: throttled, redirected, cancelled, or by the controller itself",
       .faults = {fault::kill, fault::power_cut, fault::stop, fault::pause, fault::partition, fault::cut,
                  fault::slow_disk},
       .strikes = 3,
       .brokers = 4,
       .operations = true,
       .moves = true},
      {.name = "disks",
       .about = "the same with three log directories: logs move between them, and a disk dies or hangs while its "
                "broker serves",
       .faults = {fault::kill, fault::power_cut, fault::stop, fault::pause, fault::cut, fault::slow_disk},
       .strikes = 3,
       .settings =
           [](std::uint64_t seed) {
             sim::options out = sim::rough(seed);
             if (seed % 2 == 0) out.clock_reading_cost_max = std::chrono::microseconds(100);
             return out;
           },
       .brokers = 4,
       .operations = true,
       .moves = true,
       .several_disks = true},
      {.name = "transactions",
       .about = "transactions of both protocols on three brokers, with zombies, late requests and failing coordinators",
       .faults = {fault::kill, fault::kill, fault::power_cut, fault::stop, fault::pause, fault::partition, fault::cut},
       .strikes = 3,
       // Slow networks and disks leave time for few transactions.
       .settings = [](std::uint64_t seed) { return seed % 3 == 0 ? sim::rough(seed) : sim::calm(); },
       .own_run = run_transactions},
      {.name = "tiering",
       .about =
           "transactions on tiered topics, with a failing store, moves, lost disks, unclean elections and deletions",
       .faults = {fault::kill, fault::kill, fault::power_cut, fault::stop, fault::pause, fault::partition, fault::cut},
       .strikes = 2,
       .settings = [](std::uint64_t seed) { return seed % 4 == 0 ? sim::rough(seed) : sim::calm(); },
       .own_run = run_transactions,
       .tiering = true},
      {.name = "shares",
       .about = "a share group on three brokers, with added partitions, retention, compaction and dead letters",
       .faults = {fault::kill, fault::kill, fault::power_cut, fault::stop, fault::pause, fault::partition, fault::cut},
       .strikes = 3,
       .settings = [](std::uint64_t seed) { return seed % 4 == 0 ? sim::rough(seed) : sim::calm(); },
       .own_run = run_shares},
      {.name = "share_defaults",
       .about = "a share group with no setting: jobs that are older than the group, failing jobs and crashing workers",
       .faults = {fault::kill, fault::kill, fault::power_cut, fault::stop, fault::pause, fault::partition, fault::cut},
       .strikes = 2,
       .settings = [](std::uint64_t seed) { return seed % 4 == 0 ? sim::rough(seed) : sim::calm(); },
       .own_run = run_share_defaults},
      {.name = "share_turns",
       .about = "workers with all rhythms of polls and acknowledgements, and a bound on each job's wait",
       .faults = {},
       .settings = [](std::uint64_t) { return sim::calm(); },
       .own_run = run_share_turns},
      {.name = "absences",
       .about = "compaction and transactions while replicas are away or copy slowly, and derived files are damaged",
       .faults = {fault::kill, fault::power_cut, fault::stop},
       .strikes = 3,
       .settings = [](std::uint64_t) { return sim::calm(); },
       .own_run = run_absences},
      {.name = "rollbacks",
       .about = "the metadata of some or all nodes is rolled back, and an operator follows the nodes' advice",
       .faults = {},
       .strikes = 3,
       .settings = [](std::uint64_t seed) { return seed % 3 == 0 ? sim::rough(seed) : sim::calm(); },
       .own_run = run_rollback},
      {.name = "handovers",
       .about = "planned changes of leader beside slow disks lose no record that was acknowledged with acks=1",
       .faults = {},
       .settings = [](std::uint64_t) { return sim::calm(); },
       .own_run = run_handovers},
      {.name = "overload",
       .about = "producers offer more than the disks take, with each value of acks and with log.flush.ack=false",
       .faults = {},
       .settings = [](std::uint64_t) { return sim::calm(); },
       .own_run = run_overload},
      {.name = "three_calm",
       .about = "three brokers that replicate, and nothing fails",
       .faults = {fault::slow_disk},
       .strikes = 1,
       .settings = [](std::uint64_t) { return sim::calm(); },
       .brokers = 3,
       .repeats_first = true},
      {.name = "calm", .about = "nothing fails", .faults = {fault::stop}, .strikes = 2, .settings = [](std::uint64_t) {
         return sim::calm();
       }}};
  return all;
}

const scenario* find_scenario(std::string_view name) {
  const auto found = std::ranges::find(all_scenarios(), name, &scenario::name);
  return found == all_scenarios().end() ? nullptr : &*found;
}

run_result run(const scenario& what, sim::simulator& world) {
  if (what.own_run != nullptr) return what.own_run(what, world);
  if (what.brokers > 1) return run_replicated(what, world);
  std::vector<fault> faults = what.faults;
  if (what.some_of_them) {
    // Fewer kinds go deeper: what they do to one another isn't drowned by the rest.
    const std::size_t count = 1 + world.random().below(4);
    while (faults.size() > count) {
      faults.erase(faults.begin() + static_cast<std::ptrdiff_t>(world.random().below(faults.size())));
    }
  }
  cluster of(world, what.properties, what.synced);
  const auto clients = what.clients(of);
  nemesis against = of.make_nemesis();
  against.start();
  if (of.found().passed()) {
    clients->begin();
    for (std::size_t i = 0; i < what.strikes && of.found().passed(); ++i) {
      against.strike(faults);
      if (of.found().passed()) clients->struck();
    }
    if (of.found().passed()) against.relent();
    if (of.found().passed() && of.end_clients()) clients->end();
  }
  return {.found = of.found(), .acknowledged = clients->acknowledged(), .trace_hash = world.trace_hash()};
}

}  // namespace moldau::scenarios
