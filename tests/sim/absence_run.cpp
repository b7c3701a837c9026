#include "tests/sim/absence_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log_manager.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/derived_file_faults.hpp"
#include "tests/sim/disk_faults.hpp"
#include "tests/sim/replica_checker.hpp"
#include "tests/sim/served_records.hpp"
#include "tests/sim/table_writer.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t absence_nodes = 4;

/// Tombstones and markers expire within two seconds, and failovers are short.
constexpr std::string_view absence_properties = R"(
broker.session.timeout.ms=3000
broker.heartbeat.interval.ms=600
replica.lag.time.max.ms=2000
log.roll.ms=700
log.index.size.max.bytes=1024
log.index.interval.bytes=100
log.segment.delete.delay.ms=500
log.flush.offset.checkpoint.interval.ms=3000
log.cleaner.backoff.ms=500
log.cleaner.min.cleanable.ratio=0
log.cleaner.delete.retention.ms=500
)";

rt::task<result<key_table>> read_replica(broker_group& brokers, std::size_t node, std::string topic) {
  replica::partition* found = brokers.find_replica(node, topic, partition_id(0));
  if (found == nullptr) co_return fail(errc::would_block);
  const replica::partition::use held(*found);
  co_return co_await read_served_table(held->log());
}

class absence_run {
 public:
  absence_run(const scenario& what, testing::sim::simulator& world)
      : what_(what),
        world_(world),
        brokers_(world, absence_nodes, fmt::format("{}{}", absence_properties, several_directories_property), found_),
        checker_(brokers_, found_),
        operator_(world, brokers_, found_),
        writer_(world, brokers_, found_) {
    for (std::size_t i = 0; i < absence_nodes; ++i) file_faults_.emplace_back(world, brokers_.at(i).host());
  }
  absence_run(const absence_run&) = delete;
  absence_run& operator=(const absence_run&) = delete;
  ~absence_run() {
    for (const auto& host : world_.hosts()) host->kill();
  }

  run_result run() {
    // The first leader keeps old values long after the others have removed even their tombstones.
    if (world_.random().chance(0.5)) brokers_.reconfigure(0, "log.cleaner.backoff.ms=60000\n");
    brokers_.start();
    make_topics();
    for (std::size_t i = 0; i < what_.strikes && found_.passed(); ++i) {
      writer_.write_for(between(1s, 2s));
      for (derived_file_faults& one : file_faults_) {
        if (i == 0 || world_.random().chance(0.5)) one.back_up();
      }
      writer_.write_for(between(1s, 3s));
      if (found_.passed()) strike();
      settle();
      for (const std::string_view topic : table_writer::topics) check_replicas(std::string(topic));
    }
    return {.found = found_, .acknowledged = writer_.committed_batches(), .trace_hash = world_.trace_hash()};
  }

 private:
  static constexpr std::string_view table = table_writer::topics[0];

  rt::duration between(rt::duration least, rt::duration most) {
    const auto range = static_cast<std::uint64_t>((most - least).count());
    return least + rt::duration(static_cast<rt::duration::rep>(world_.random().below(range)));
  }
  void note(const std::string& what) { world_.logs().add("nemesis", base::log_level::warn, "nemesis", what); }

  void await(std::string_view failure, const std::function<bool()>& holds) {
    if (!brokers_.live_until(holds, 5min) && found_.passed()) {
      found_.fail(fmt::format("{} though nothing fails: {}", failure, brokers_.find_gap()));
    }
  }
  void insist(const std::function<rt::task<errc>()>& request) {
    await("a request is refused", [&] {
      const errc done = operator_.perform(request());
      return done == errc::none || done == errc::topic_already_exists;
    });
  }

  void make_topics() {
    for (const std::string_view topic : table_writer::topics) {
      const cluster_operator::topic_configs configs{
          {"cleanup.policy", topic == table ? "compact" : "delete"},
          {"follower.replication.throttled.replicas", topic == table ? "*" : ""}};
      insist([&] { return operator_.create_topic(std::string(topic), {0, 1, 2}, configs); });
    }
  }

  [[nodiscard]] std::vector<std::size_t> replicas_of(std::string_view topic) const {
    std::vector<std::size_t> out;
    for (const broker_id id : brokers_.newest_image()->find_partition(std::string(topic), partition_id(0))->replicas) {
      out.push_back(static_cast<std::size_t>(id.value() - 1));
    }
    return out;
  }

  /// Slows the copies of the table, between brokers and between directories; or lifts that.
  void throttle(bool is_on) {
    if (std::exchange(is_throttled_, is_on) == is_on) return;
    const auto rate = is_on ? std::optional(std::to_string(world_.random().between(100, 800))) : std::nullopt;
    for (const char* name : {"follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"}) {
      insist([&] { return operator_.set_config({metadata::config_resource_type::broker, ""}, name, rate); });
    }
  }

  void take_down(std::size_t node) {
    const fault how = what_.faults.at(world_.random().below(what_.faults.size()));
    testing::sim::host& host = brokers_.at(node).host();
    note(fmt::format("{} {}", name(how), host.name()));
    if (how == fault::stop) brokers_.at(node).stop();
    if (how == fault::kill) host.kill();
    if (how == fault::power_cut) host.crash();
    await("a broker doesn't stop", [&] { return !host.running(); });
  }

  void bring_back(std::size_t node) {
    if (world_.random().chance(0.7)) file_faults_.at(node).strike();
    brokers_.at(node).restart();
  }

  void restart_leader() {
    const auto leader = writer_.leader_of(table);
    if (!leader || !brokers_.at(*leader).ready()) return;
    take_down(*leader);
    brokers_.at(*leader).restart();
  }

  void strike() {
    std::vector<std::size_t> replicas = replicas_of(table);
    const std::size_t place = world_.random().below(replicas.size());
    const std::size_t victim = replicas[place];
    const std::uint64_t kind = world_.random().below(10);
    if (kind < 5) {
      take_down(victim);
      writer_.write_for(between(kind == 0 ? 0s : 4s, 8s));
      if (world_.random().chance(0.3)) restart_leader();
      if (world_.random().chance(0.3)) writer_.write_for(between(1s, 4s));
      bring_back(victim);
      return writer_.write_for(between(0s, 2s));
    }
    throttle(true);
    if (kind < 8) {
      while (std::ranges::count(replicas, replicas[place]) > 1 || replicas[place] == victim) {
        replicas[place] = world_.random().below(absence_nodes);
      }
      note(fmt::format("the table moves from node {} to node {}", victim + 1, replicas[place] + 1));
      insist([&] { return operator_.reassign({std::string(table), partition_id(0)}, replicas); });
    } else if (kind == 8) {
      take_down(victim);
      remove_table(victim);
      brokers_.at(victim).restart();
    } else {
      const std::string directory(several_directories.at(world_.random().below(several_directories.size())));
      note(fmt::format("the table of node {} moves to {}", victim + 1, directory));
      insist([&] { return operator_.move_log(victim, {std::string(table), partition_id(0)}, directory); });
    }
    writer_.write_for(between(2s, 8s));
    if (world_.random().chance(0.6)) restart_leader();
    writer_.write_for(between(0s, 3s));
  }

  void remove_table(std::size_t node) {
    note(fmt::format("node {} loses the table's files", node + 1));
    testing::sim::disk& disk = brokers_.at(node).host().disk();
    for (const std::string& path : disk.files()) {
      if (path.contains(fmt::format("/{}-0/", table))) disk.image().unlink("/" + path);
    }
  }

  [[nodiscard]] bool have_same_end(const std::string& topic) const {
    std::optional<offset> end;
    return std::ranges::all_of(replicas_of(topic), [&](std::size_t node) {
      const replica::partition* one = brokers_.find_replica(node, topic, partition_id(0));
      if (one != nullptr && !end) end = one->log().log_end();
      return one != nullptr && one->log().log_end() == end && one->high_watermark() == end;
    });
  }

  void settle() {
    if (!brokers_.all_ready() && found_.passed()) found_.fail("a broker doesn't start");
    throttle(false);
    writer_.end_transactions();
    await("the replicas don't catch up", [&] {
      return brokers_.find_gap().empty() && replicas_of(table).size() == 3 && find_future_file(brokers_).empty() &&
             std::ranges::all_of(table_writer::topics, [&](auto topic) { return have_same_end(std::string(topic)); });
    });
  }

  void check_replicas(const std::string& topic) {
    if (!found_.passed()) return;
    for (const std::size_t node : replicas_of(topic)) {
      const replica::partition* replica = nullptr;
      await("a replica stays closed", [&] {
        replica = brokers_.find_replica(node, topic, partition_id(0));
        return replica != nullptr;
      });
      if (!found_.passed()) return;
      const bool is_blocked = replica->log().producers().has_open_transactions();
      const unsigned core =
          storage::core_of(replica->id().topic, partition_id(0), brokers_.at(node).node()->core_count());
      const auto served = world_.run(brokers_.at(node).host(), read_replica(brokers_, node, topic), core);
      std::string wrong =
          served ? describe_difference(*served, writer_.expected()) : "error: " + served.error().message;
      if (is_blocked) wrong = "a transaction that has ended is still open there";
      if (!wrong.empty()) found_.fail(fmt::format("the replica of {} on node {} is wrong: {}", topic, node + 1, wrong));
    }
  }

  const scenario& what_;
  testing::sim::simulator& world_;
  verdict found_;
  broker_group brokers_;
  replica_checker checker_;
  cluster_operator operator_;
  table_writer writer_;
  std::vector<derived_file_faults> file_faults_;
  bool is_throttled_ = false;
};

}  // namespace

run_result run_absences(const scenario& what, testing::sim::simulator& world) {
  absence_run run(what, world);
  return run.run();
}

}  // namespace moldau::scenarios
