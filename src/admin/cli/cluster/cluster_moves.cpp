#include "admin/cli/cluster/cluster_moves.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/operations/cluster_mover.hpp"
#include "admin/operations/cluster_placement.hpp"
#include "admin/operations/min_in_sync.hpp"
#include "server/balance/plan.hpp"

namespace moldau::cli {
namespace {

using operations::cluster_mover;
using operations::format_brokers;
using operations::placement;
using operations::read_placement;

constexpr int exit_moves_interrupted = 130;
/// Without --dry-run, a plan lists only so many moves.
constexpr std::size_t planned_moves_shown = 20;

/// SIGINT and SIGTERM end the process at once until `defer`, and are only noted from then on. Make it before any
/// client: threads that exist already would still get the signals.
class move_interruption {
 public:
  move_interruption()
      : on_interrupt_([this] {
          if (!is_deferred_) io::end_interrupted();
          has_come_ = true;
          io::let_next_interrupt_end();
        }) {}

  /// The mover that gets the result handles interruptions.
  operations::move_host defer() {
    is_deferred_ = true;
    return {.steady_ms = [] { return io::steady_ns() / 1'000'000; },
            .sleep_until_ms = [](std::int64_t ms) { io::sleep_until_ns(ms * 1'000'000); },
            .is_interrupted = [this] { return has_come_.load(); },
            .note = [](const std::string& text) { io::note(printable(text)); },
            .show_progress = [](const std::string& line) { io::tell(line + "\n"); }};
  }

 private:
  std::atomic<bool> is_deferred_ = false;
  std::atomic<bool> has_come_ = false;
  io::on_interrupt on_interrupt_;
};

struct move_command {
  std::function<result<balance::plan>(const balance::cluster&, const balance::options&)> plan;
  /// These brokers are cordoned, and the plan is repeated until they are empty.
  std::set<broker_id> drained;
  bool elects_all_leaders = false;
  /// The chosen topics end with three or more replicas.
  bool raises_min_in_sync = false;
  /// They end with fewer than three.
  bool lowers_min_in_sync = false;
};

json moves_to_json(const std::vector<balance::move>& moves) {
  const auto numbers = [](const std::vector<broker_id>& ids) {
    json out = json::array();
    for (const broker_id id : ids) out.push_back(id.value());
    return out;
  };
  json out = json::array();
  for (const balance::move& one : moves) {
    out.push_back({{"topic", one.name.topic},
                   {"partition", one.name.partition.value()},
                   {"from", numbers(one.from)},
                   {"to", numbers(one.to)},
                   {"size_bytes", one.size_bytes}});
  }
  return out;
}

void print_plan_json(const balance::plan& plan, const placement& found) {
  const auto of_load = [](const balance::load& one) {
    return json{{"bytes", one.bytes}, {"replicas", one.replicas}, {"leaders", one.leaders}};
  };
  json brokers = json::array();
  for (const balance::broker_load& one : plan.brokers) {
    brokers.push_back({{"id", one.id.value()}, {"before", of_load(one.before)}, {"after", of_load(one.after)}});
  }
  print_json({{"brokers", std::move(brokers)},
              {"in_progress", moves_to_json(found.ongoing)},
              {"moves", moves_to_json(plan.moves)},
              {"notes", plan.notes}});
}

void print_plan(const balance::plan& plan, const placement& found, bool lists_all) {
  const auto change = [](const std::string& before, const std::string& after) {
    return before == after ? before : fmt::format("{} -> {}", before, after);
  };
  table brokers({"BROKER", "BYTES", "REPLICAS", "LEADERS"});
  for (const balance::broker_load& one : plan.brokers) {
    brokers.add({std::to_string(one.id.value()),
                 change(balance::format_bytes(one.before.bytes), balance::format_bytes(one.after.bytes)),
                 change(std::to_string(one.before.replicas), std::to_string(one.after.replicas)),
                 change(std::to_string(one.before.leaders), std::to_string(one.after.leaders))});
  }
  if (!found.ongoing.empty()) {
    fmt::print("The plan begins where the {} in progress will end.\n\n",
               counted(found.ongoing.size(), "move", "moves"));
  }
  fmt::print("{}\n", brokers.to_text());
  table moves({"PARTITION", "FROM", "TO", "COPIES"});
  const std::size_t shown = lists_all ? plan.moves.size() : std::min(plan.moves.size(), planned_moves_shown);
  std::int64_t bytes = 0;
  for (std::size_t i = 0; i < plan.moves.size(); ++i) {
    const balance::move& one = plan.moves[i];
    bytes += one.copied_bytes();
    if (i >= shown) continue;
    moves.add({balance::format_partition(one.name), format_brokers(one.from), format_brokers(one.to),
               one.added().empty() ? "-" : balance::format_bytes(one.copied_bytes())});
  }
  if (plan.moves.empty()) {
    fmt::print("nothing {}to move\n", found.ongoing.empty() ? "" : "more ");
  } else {
    const std::size_t more = plan.moves.size() - shown;
    fmt::print("{}{}\n{} to move, {} to copy\n", moves.to_text(),
               more == 0 ? "" : fmt::format("and {} more, which --dry-run lists\n", more),
               counted(plan.moves.size(), "partition", "partitions"), balance::format_bytes(bytes));
  }
}

/// Keeps new topics and later plans off the brokers (KIP-1066).
void cordon_brokers(client::admin& admin, const placement& found, const std::set<broker_id>& ids) {
  for (const balance::broker& broker : found.cluster.brokers) {
    if (!ids.contains(broker.id) || !broker.is_up || broker.is_cordoned) continue;
    const client::config_resource resource{.type = client::resource_type::broker,
                                           .name = std::to_string(broker.id.value())};
    const auto done = admin.alter_configs({{resource, {{.name = "cordoned.log.dirs", .value = "*"}}}}).get();
    const result<void> outcome = done ? done->at(resource) : std::unexpected(done.error());
    if (outcome) continue;
    io::note(fmt::format("broker {} can't be cordoned, so it may get new partitions: {}", resource.name,
                         printable(outcome.error().message)));
  }
}

/// Moves the partitions that were created on the drained brokers while `planned` was carried out.
result<void> drain_latecomers(cluster_mover& mover, client::admin& admin, const std::set<broker_id>& drained,
                              const balance::options& with, placement planned, std::vector<balance::move> moves) {
  // The broker that responds may not have heard of the last moves yet, so their verified targets count.
  std::map<topic_partition, std::vector<broker_id>> targets;
  for (;;) {
    for (const auto* ended : {&planned.ongoing, &moves}) {
      for (const balance::move& one : *ended) targets[one.name] = one.to;
    }
    MOLDAU_TRY(mover.retry([&]() -> result<void> {
      MOLDAU_TRY_ASSIGN(planned, read_placement(admin));
      return {};
    }));
    // A broker that was unregistered before is unknown now.
    std::set<broker_id> holding;
    for (balance::partition& one : planned.cluster.partitions) {
      if (const auto known = targets.find(one.name); known != targets.end()) one.replicas = known->second;
      for (const broker_id id : one.replicas) {
        if (drained.contains(id)) holding.insert(id);
      }
    }
    if (holding.empty()) return {};
    MOLDAU_TRY_ASSIGN(balance::plan plan, balance::plan_drain(planned.cluster, holding, with));
    moves = std::move(plan.moves);
    MOLDAU_TRY(mover.run(planned.ongoing, moves));
  }
}

cluster_mover::options mover_options(const context& in, const move_arguments& told) {
  return {.throttle = told.throttle, .wave_moves = told.parallel, .metadata_lag_ms = in.timeout_ms};
}

/// Removes the throttles unless the run was interrupted, and gives the exit code.
int end_moves(const context& in, cluster_mover& mover, const result<void>& moved) {
  const result<void> removed = mover.remove_throttles();
  const result<void>& done = moved ? removed : moved;
  if (done) return exit_ok;
  if (done.error().code != errc::cancelled) return report(in, done.error(), "moving partitions");
  io::note(
      "interrupted. The moves that have started go on, throttled. Run the same command to resume, or 'moldau cluster "
      "moves --cancel' to take them back; both remove the throttles");
  return exit_moves_interrupted;
}

/// Also covers topics that didn't move in this run, because an interrupted run may have moved them.
result<void> raise_min_in_sync(const context& in, client::admin& admin, const move_arguments& told,
                               const placement& found) {
  std::set<std::string> topics(told.topics.begin(), told.topics.end());
  if (topics.empty()) {
    for (const balance::partition& one : found.cluster.partitions) topics.insert(one.name.topic);
  }
  for (const balance::partition& one : found.cluster.partitions) {
    // The higher minimum must not block writes while two replicas are away.
    if (one.out_of_sync.size() + 2 > std::max<std::size_t>(one.replicas.size(), 3)) topics.erase(one.name.topic);
  }
  const auto running = std::ranges::find_if(found.cluster.brokers, &balance::broker::is_up);
  if (running == found.cluster.brokers.end()) return {};
  MOLDAU_TRY_ASSIGN(const auto raised, operations::raise_default_min_in_sync(admin, running->id, topics));
  if (!raised.empty() && in.output != output_form::json)
    fmt::print("set min.insync.replicas=2 on {}\n", counted(raised.size(), "topic", "topics"));
  return {};
}

/// With two replicas and a minimum of 2, one stopped broker would block writes.
result<void> lower_min_in_sync(const context& in, client::admin& admin, const move_arguments& told,
                               const placement& before) {
  std::set<std::string> topics;
  for (const balance::partition& one : before.cluster.partitions) {
    if (one.replicas.size() >= 3 && std::ranges::contains(told.topics, one.name.topic)) topics.insert(one.name.topic);
  }
  const auto running = std::ranges::find_if(before.cluster.brokers, &balance::broker::is_up);
  if (running == before.cluster.brokers.end()) return {};
  MOLDAU_TRY_ASSIGN(const auto lowered, operations::lower_default_min_in_sync(admin, running->id, topics));
  if (!lowered.empty() && in.output != output_form::json)
    fmt::print("removed min.insync.replicas=2 from {}\n", counted(lowered.size(), "topic", "topics"));
  return {};
}

int plan_and_move(const context& in, const move_arguments& told, const move_command& command) {
  move_interruption interruption;
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto found = read_placement(*admin);
  if (!found) return report(in, found.error(), "reading the partitions");
  const balance::options with{.tolerance = told.tolerance_percent / 100.0, .keep_free_percent = told.keep_free_percent};
  const auto plan = command.plan(found->cluster, with);
  if (!plan) return report(plan.error(), "nothing was moved");
  if (in.output == output_form::json) {
    print_plan_json(*plan, *found);
  } else {
    print_plan(*plan, *found, told.dry_run);
  }
  // The plan must be seen before the wait. Output that nobody reads is no reason to stop moves.
  static_cast<void>(io::flush_out());
  for (const std::string& note : plan->notes) io::note(printable(note));
  if (told.dry_run) return exit_ok;

  cluster_mover mover(*admin, interruption.defer(), mover_options(in, told));
  if (const auto ready = mover.prepare(!found->ongoing.empty()); !ready)
    return report(in, ready.error(), "nothing was moved");
  cordon_brokers(*admin, *found, command.drained);
  result<void> moved = mover.run(found->ongoing, plan->moves);
  if (moved && !command.drained.empty())
    moved = drain_latecomers(mover, *admin, command.drained, with, *found, plan->moves);
  if (moved && command.elects_all_leaders) moved = mover.elect_leaders(std::nullopt);
  const int code = end_moves(in, mover, moved);
  if (code == exit_ok && command.raises_min_in_sync) {
    if (const auto raised = raise_min_in_sync(in, *admin, told, *found); !raised)
      return report(in, raised.error(), "the replicas are added, but min.insync.replicas isn't raised");
  }
  if (code == exit_ok && command.lowers_min_in_sync) {
    if (const auto lowered = lower_min_in_sync(in, *admin, told, *found); !lowered)
      return report(in, lowered.error(), "the replicas are removed, but min.insync.replicas isn't lowered");
  }
  if (code != exit_ok || in.output == output_form::json) return code;
  if (!plan->moves.empty() || !found->ongoing.empty()) fmt::print("all moves are done\n");
  for (const broker_id id : command.drained) {
    if (std::ranges::count(found->cluster.brokers, id, &balance::broker::id) == 0) continue;
    fmt::print("broker {0} is empty: stop it, then run 'moldau cluster unregister {0}'\n", id.value());
  }
  return code;
}

void print_ongoing_moves(const context& in, const placement& found) {
  json listed = moves_to_json(found.ongoing);
  table moves({"PARTITION", "FROM", "TO", "SIZE", "LEFT", "STATE"});
  for (std::size_t i = 0; i < found.ongoing.size(); ++i) {
    const balance::move& one = found.ongoing[i];
    std::int64_t left_bytes = 0;
    for (const broker_id id : one.added()) left_bytes += found.disks.missing_bytes(one.name, id);
    const std::string pause = operations::find_pause(one, found.disks);
    listed[i]["paused"] = pause.empty() ? json(nullptr) : json(pause);
    moves.add({balance::format_partition(one.name), format_brokers(one.from), format_brokers(one.to),
               balance::format_bytes(one.size_bytes), balance::format_bytes(left_bytes),
               pause.empty() ? "copying" : "paused: " + pause});
  }
  if (in.output == output_form::json) return print_json({{"in_progress", std::move(listed)}});
  fmt::print("{}", found.ongoing.empty() ? "no move is in progress\n" : moves.to_text());
}

/// Tries all. Errors: the first refusal.
result<void> cancel_moves(client::admin& admin, const std::vector<balance::move>& moves) {
  client::reassignment_targets targets;
  for (const balance::move& one : moves) targets[one.name] = std::nullopt;
  if (targets.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto done, admin.alter_reassignments(std::move(targets)).get());
  for (const auto& [name, outcome] : done) {
    const errc code = outcome ? errc::none : outcome.error().code;
    if (code != errc::none && code != errc::no_reassignment_in_progress && code != errc::unknown_topic_or_partition) {
      return outcome;
    }
  }
  return {};
}

}  // namespace

int cluster_balance(const context& in, const move_arguments& told) {
  return plan_and_move(in, told, {.plan = balance::plan_balance, .elects_all_leaders = true});
}

int cluster_drain(const context& in, const move_arguments& told) {
  std::set<broker_id> ids;
  for (const std::int32_t id : told.nodes) ids.emplace(id);
  const auto plan = [&](const balance::cluster& of, const balance::options& with) {
    return balance::plan_drain(of, ids, with);
  };
  return plan_and_move(in, told, {.plan = plan, .drained = ids});
}

int cluster_replicate(const context& in, const move_arguments& told) {
  const auto plan = [&](const balance::cluster& of, const balance::options& with) {
    const auto change = told.lower ? balance::plan_reduction : balance::plan_replication;
    return change(of, told.factor, {told.topics.begin(), told.topics.end()}, with);
  };
  return plan_and_move(in, told,
                       {.plan = plan,
                        .raises_min_in_sync = !told.lower && told.factor >= 3,
                        .lowers_min_in_sync = told.lower && told.factor < 3});
}

int cluster_moves(const context& in, const move_arguments& told) {
  move_interruption interruption;
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto found = read_placement(*admin);
  if (!found) return report(in, found.error(), "reading the partitions");
  print_ongoing_moves(in, *found);
  if (!told.wait && !told.cancel) return exit_ok;
  static_cast<void>(io::flush_out());
  cluster_mover::options chosen = mover_options(in, told);
  // Waiting for moves doesn't slow them down.
  chosen.default_throttle = 0;
  cluster_mover mover(*admin, interruption.defer(), chosen);
  if (const auto ready = mover.prepare(true); !ready) return report(in, ready.error(), "reading the throttles");
  const auto done =
      told.wait ? mover.run(found->ongoing, {}) : mover.retry([&] { return cancel_moves(*admin, found->ongoing); });
  const int code = end_moves(in, mover, done);
  if (code == exit_ok && in.output != output_form::json && !found->ongoing.empty()) {
    fmt::print("all moves are {}\n", told.wait ? "done" : "cancelled, unless they had just ended");
  }
  return code;
}

}  // namespace moldau::cli
