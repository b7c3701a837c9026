#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/cluster/cluster_moves.hpp"
#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

void tree::add_cluster_moves(CLI::App& cluster) {
  const auto told = std::make_shared<move_arguments>();
  const auto command = [&](const std::string& name, const std::string& what,
                           int (*body_of)(const context&, const move_arguments&)) -> CLI::App& {
    return add(cluster, name, what, [this, told, body_of] { return body_of(context_, *told); });
  };
  const auto add_throttle = [&](CLI::App& to) {
    return to
        .add_option(
            "--throttle", told->throttle,
            "Bytes per second that each broker sends and fetches for moves, like 50M; 0: no limit. Default: 100M")
        ->transform(CLI::AsSizeValue(false).description(""))
        ->type_name("SIZE");
  };
  const auto add_plan_options = [&](CLI::App& to) {
    to.add_flag("--dry-run", told->dry_run, "Show the plan, and move nothing");
    add_throttle(to);
    to.add_option("--parallel", told->parallel, "Maximum number of concurrent reassignments")
        ->check(CLI::Range(1, 500))
        ->capture_default_str();
    to.add_option("--keep-free", told->keep_free_percent, "Percent of each disk that the plan leaves free")
        ->check(CLI::Range(0, 99))
        ->capture_default_str();
  };

  CLI::App& even = command("balance", "Balance bytes, replicas and leaders across the brokers", &cluster_balance);
  add_plan_options(even);
  even.add_option("--tolerance", told->tolerance_percent, "Percent by which the brokers' bytes may differ")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();

  CLI::App& drain = command("drain", "Move all replicas away from brokers, running or dead", &cluster_drain);
  drain.add_option("node", told->nodes, "Their node.id")->required()->check(CLI::NonNegativeNumber);
  add_plan_options(drain);

  CLI::App& replicate = command("replicate", "Raise or lower the replication factor of topics", &cluster_replicate);
  replicate.add_option("factor", told->factor, "The minimum replication factor")
      ->required()
      ->check(CLI::Range(1, 32767));
  CLI::Option* topics = replicate.add_option("topic", told->topics, "By default all, with the internal ones");
  replicate.add_flag("--lower", told->lower, "Remove the replicas beyond the factor instead")->needs(topics);
  add_plan_options(replicate);

  CLI::App& moves = command("moves", "List the reassignments in progress", &cluster_moves);
  CLI::Option* wait = moves.add_flag("--wait", told->wait, "Wait for them, then remove the throttles");
  moves.add_flag("--cancel", told->cancel, "Cancel them, then remove the throttles")->excludes(wait);
  add_throttle(moves)->needs(wait);
}

}  // namespace moldau::cli
