#include "tests/sim/disk_faults.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "server/broker/directories/directory_health.hpp"
#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::scenarios {
namespace {

rt::task<errc> throttle_moves_between_disks(cluster_operator& by, std::optional<std::string> rate) {
  return by.set_config({metadata::config_resource_type::broker, ""}, "replica.alter.log.dirs.io.max.bytes.per.second",
                       std::move(rate));
}

}  // namespace

rt::task<void> move_logs_between_disks(testing::sim::simulator& world, broker_group& brokers, cluster_operator& by,
                                       const bool& stops, bool& has_stopped) {
  testing::sim::random_source& random = world.random();
  rt::world& own = by.host().core();
  while (!stops) {
    co_await own.sleep_for(std::chrono::milliseconds(random.between(1, random.chance(0.5) ? 200 : 2'000)));
    if (random.chance(0.15)) {
      std::optional<std::string> rate;
      if (random.chance(0.5)) rate = std::to_string(random.between(500, 50'000));
      co_await throttle_moves_between_disks(by, rate);
    }
    const auto image = brokers.newest_image();
    if (image == nullptr) continue;
    std::vector<std::pair<topic_partition, broker_id>> replicas;
    image->topics.for_each([&](const topic_id&, const auto& topic) {
      for (const auto& partition : topic->partitions) {
        for (const broker_id id : partition->replicas)
          replicas.emplace_back(topic_partition{topic->name, partition->id}, id);
      }
    });
    if (replicas.empty()) continue;
    const auto [partition, broker] = replicas[random.below(replicas.size())];
    const std::string directory(several_directories[random.below(several_directories.size())]);
    // Refusals and timeouts are expected while nodes and disks are down.
    const errc done = co_await by.move_log(static_cast<std::size_t>(broker.value() - 1), partition, directory);
    world.logs().add("operator", base::log_level::info, "mover",
                     fmt::format("move {}-{} of broker {} to {}: {}", partition.topic, partition.partition.value(),
                                 broker.value(), directory, name(done)));
  }
  while (!has_stopped) {
    has_stopped = co_await throttle_moves_between_disks(by, std::nullopt) == errc::none;
    co_await own.sleep_for(std::chrono::seconds(1));
  }
}

testing::sim::unreadable_range draw_unreadable_range(testing::sim::random_source& random, std::string directory,
                                                     bool hangs) {
  return {.path_prefix = std::move(directory), .path_suffix = ".log", .from = random.below(300), .hangs = hangs};
}

void strike_pages(testing::sim::simulator& world, broker_process& broker, const std::string& directory,
                  record_ledger& records, verdict& out) {
  testing::sim::random_source& random = world.random();
  testing::sim::disk& disk = broker.host().disk();
  const bool is_writeback = random.chance(0.5);
  const bool hangs = !is_writeback && random.chance(0.5);
  const std::string_view fault = is_writeback ? "a failed writeback" : hangs ? "hanging reads" : "failed reads";
  const std::string what = fmt::format("{} in {} of {}", fault, directory, broker.host().name());
  world.logs().add("nemesis", base::log_level::warn, "nemesis", what);
  const std::uint64_t bad_reads_before = disk.bad_reads();
  const rt::duration struck_at = world.now();
  if (is_writeback) {
    disk.fail_next_writeback(directory);
  } else {
    if (!hangs) records.note_unreadable_range();
    disk.set_unreadable(draw_unreadable_range(random, directory, hangs));
  }
  const auto has_met_error = [&] {
    return is_writeback ? disk.failures_to_come() == 0 : !hangs && disk.bad_reads() > bad_reads_before;
  };
  world.run_until(has_met_error, std::chrono::seconds(hangs ? 3 : 10));
  const bool must_fail = has_met_error();
  disk.forget_failures();
  disk.set_unreadable(std::nullopt);
  if (!disk.path_blocking_core().empty()) out.fail("a core waits for a read of " + disk.path_blocking_core());
  if (!must_fail) return;
  const auto is_report = [&](const testing::sim::log_line& line) {
    return line.at >= struck_at && line.message.contains("unreadable sector");
  };
  const auto has_failed = [&] {
    if (!is_writeback && std::ranges::any_of(world.logs().lines(), is_report)) return true;
    return !broker.host().running() || (broker.ready() && broker.node()->directories().failed_count() > 0);
  };
  if (!world.run_until(has_failed, std::chrono::minutes(3))) return out.fail("the broker goes on after " + what);
  // The restart may come at any point of a repair.
  if (!is_writeback) world.run_for(std::chrono::milliseconds(random.below(3000)));
  broker.restart();
}

std::string find_leader_on_failed_disk(broker_group& brokers, std::size_t node) {
  if (!brokers.at(node).ready()) return {};
  broker::node& owner = *brokers.at(node).node();
  std::string out;
  owner.view().image->topics.for_each([&](const topic_id& id, const auto& topic) {
    for (const auto& partition : topic->partitions) {
      if (partition->leader != owner.id()) continue;
      const auto known = owner.logs().logs().find({id, partition->id});
      if (known != owner.logs().logs().end() && !owner.logs().has_failed(known->second.directory)) continue;
      out = fmt::format("{}-{}", topic->name, partition->id.value());
    }
  });
  return out;
}

std::string find_future_file(broker_group& brokers) {
  for (std::size_t node = 0; node < brokers.size(); ++node) {
    for (const std::string& path : brokers.at(node).host().disk().files()) {
      if (path.contains("-future/")) return fmt::format("node {} keeps {}", node + 1, path);
    }
  }
  return {};
}

}  // namespace moldau::scenarios
