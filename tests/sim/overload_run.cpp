#include "tests/sim/overload_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/node.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/session.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t overload_nodes = 3;
constexpr std::uint64_t overload_factor = 3;
constexpr auto short_overload_time = 12s;
/// Longer than `replica.lag.time.max.ms`.
constexpr auto long_overload_time = 45s;
/// The time that a disk would need for its unsynced bytes. With `log.flush.ack=false` the limit is higher.
constexpr auto synced_backlog_max = 2500ms;
constexpr auto unsynced_backlog_max = 3000ms;
constexpr auto quiet_wait_max = 4s;
/// Kubernetes kills a process after this time.
constexpr auto stop_time_max = 30s;
constexpr double disk_use_min = 0.85;

class overload_run {
 public:
  explicit overload_run(testing::sim::simulator& world)
      : world_(world),
        are_acks_synced_(world.seed() % 4 != 3),
        acks_(std::array<std::int16_t, 3>{-1, 1, 0}.at(are_acks_synced_ ? world.seed() % 4 : world.seed() / 4 % 3)),
        overload_time_(world.seed() % 5 == 1 ? long_overload_time : short_overload_time),
        stops_node_(world.seed() % 5 == 2),
        bandwidth_(world.random().between(4'000'000, 5'000'000)),
        brokers_(world, overload_nodes, draw_properties(), found_),
        operator_(world, brokers_, found_) {}
  overload_run(const overload_run&) = delete;
  overload_run& operator=(const overload_run&) = delete;
  ~overload_run() {
    for (const auto& host : world_.hosts()) host->kill();
  }

  run_result run() {
    brokers_.start();
    make_topics();
    if (found_.passed()) overload();
    if (found_.passed()) recover();
    if (found_.passed()) check_records();
    if (found_.passed() && stops_node_) stop_overloaded_node();
    return {.found = found_, .acknowledged = quiet_records_, .trace_hash = world_.trace_hash()};
  }

 private:
  static std::string flooded_topic(std::size_t leader) { return fmt::format("flooded-{}", leader); }
  testing::sim::disk& disk(std::size_t node) { return brokers_.at(node).host().disk(); }

  std::string draw_properties() {
    std::string out = fmt::format("log.flush.ack={}\nreplica.lag.time.max.ms=30000\n", are_acks_synced_);
    if (!world_.random().chance(0.3)) return out;
    // The requests then take all memory. Those with acks=all keep theirs for a while, so with less they couldn't
    // overload a disk.
    return out + fmt::format("socket.request.max.bytes=1000000\nqueued.max.request.bytes={}\n",
                             acks_ == -1 ? 6'000'000 : 1'000'000);
  }

  void await(std::string_view failure, rt::duration limit, const std::function<bool()>& holds) {
    if (!brokers_.live_until(holds, limit) && found_.passed()) found_.fail(std::string(failure));
  }

  void make_topics() {
    const auto create = [&](const std::string& topic, std::size_t leader) {
      const errc code = operator_.perform(
          operator_.create_topic(topic, {leader, (leader + 1) % overload_nodes, (leader + 2) % overload_nodes}, {}));
      if (code != errc::none) found_.fail(fmt::format("{} can't be created: {}", topic, name(code)));
    };
    for (std::size_t node = 0; node < overload_nodes; ++node) create(flooded_topic(node), node);
    create("quiet", 0);
    // A stop syncs each log's files.
    for (std::size_t i = 0; stops_node_ && i < 20; ++i) {
      const std::string topic = fmt::format("idle-{}", i);
      create(topic, i % overload_nodes);
      brokers_.live(100ms);
      static_cast<void>(operator_.perform(operator_.write(topic, "key", "value", 30'000)));
    }
    brokers_.live(1s);
  }

  /// Sends a third of the load to the topic that `leader` leads. Time lost to a slow broker isn't made up for.
  rt::task<void> flood(std::size_t leader) {
    constexpr std::int16_t version = 9;
    constexpr std::size_t in_flight_max = 64;
    rt::world& own = operator_.host().core();
    const std::string topic = flooded_topic(leader);
    wire::batch_builder builder;
    wire::codec_context codecs;
    builder.begin({});
    // With librdkafka's batch size, a producer's turn is as large as a follower's.
    const bool is_large = overload_time_ == long_overload_time;
    const std::string value(is_large ? 950'000 : world_.random().between(200'000, 400'000), 'v');
    if (!builder.append(own.wall_ms(), std::nullopt, as_bytes(value))) co_return found_.fail("a batch is too large");
    const shared_bytes batch = *builder.finish(codecs);
    wire::protocol::produce_request request;
    request.acks = acks_;
    request.timeout_ms = 30'000;
    auto& to = request.topic_data.emplace_back();
    to.name = topic;
    to.partition_data.emplace_back().records = batch.view();
    const auto interval = rt::duration(1s) * static_cast<std::int64_t>(batch.size() * overload_nodes) /
                          static_cast<std::int64_t>(overload_factor * bandwidth_);
    session link(topic, own, {brokers_.at(leader).host().name(), 9092}, found_, 30s);
    result<void> done = co_await link.connect();
    while (done && (is_flooding_ || (acks_ != 0 && link.in_flight() > 0))) {
      if (acks_ != 0 && (!is_flooding_ || link.in_flight() == in_flight_max)) {
        const auto got = co_await link.receive<wire::protocol::produce_response>(version);
        const errc code = got ? got->message.responses.at(0).partition_responses.at(0).error_code : got.error().code;
        if (code != errc::none) done = fail(code);
        if (done && !is_stopping_) check_acknowledged(leader, got->message.responses.at(0).partition_responses.at(0));
        continue;
      }
      const rt::time_point next = own.now() + interval;
      done = co_await link.send(request, version);
      ++sent_records_.at(leader);
      sent_bytes_ += batch.size();
      co_await own.sleep_until(next);
    }
    if (!done && !is_stopping_)
      found_.fail(fmt::format("a write to {} has failed: {}", topic, name(done.error().code)));
    ++ended_writers_;
  }

  /// Counts the acknowledged records that a change of leader would lose.
  void check_acknowledged(std::size_t leader,
                          const wire::protocol::produce_response::partition_produce_response& response) {
    const replica::partition* replica = brokers_.find_replica(leader, flooded_topic(leader), partition_id(0));
    ++flood_acknowledgements_;
    early_acknowledgements_ += replica == nullptr || replica->high_watermark() <= response.base_offset;
  }

  rt::task<void> write_quietly() {
    while (is_flooding_) {
      const rt::duration begun = world_.now();
      const errc code = co_await operator_.write("quiet", "key", "value", 30'000);
      const auto waited = std::chrono::duration_cast<std::chrono::milliseconds>(world_.now() - begun);
      if (code != errc::none || waited > quiet_wait_max) {
        found_.fail(fmt::format("the quiet topic has got {} after {} ms", name(code), waited.count()));
      }
      ++quiet_records_;
      co_await operator_.host().core().sleep_for(100ms);
    }
    ++ended_writers_;
  }

  void check_backlogs() {
    for (std::size_t node = 0; node < overload_nodes; ++node) {
      const std::chrono::milliseconds backlog(disk(node).backlog_bytes() * 1000 / bandwidth_);
      if (backlog <= (are_acks_synced_ ? synced_backlog_max : unsynced_backlog_max)) continue;
      found_.fail(fmt::format("the disk of node {} is {} ms behind, with acks={}", node + 1, backlog.count(), acks_));
    }
  }

  void check_followers() {
    for (std::size_t leader = 0; leader < overload_nodes; ++leader) {
      const replica::partition* replica = brokers_.find_replica(leader, flooded_topic(leader), partition_id(0));
      if (replica != nullptr && replica->state().in_sync.size() == overload_nodes) continue;
      found_.fail(fmt::format("a follower of {} is out of sync, with acks={}", flooded_topic(leader), acks_));
    }
  }

  [[nodiscard]] std::size_t count_reporting_nodes() {
    std::size_t out = 0;
    for (std::size_t node = 0; node < overload_nodes; ++node) {
      const wire::directory_status status = brokers_.at(node).node()->directories().status(0);
      for (const std::string& text : status.problems) found_.fail(fmt::format("node {}: {}", node + 1, text));
      out += std::ranges::any_of(status.warnings, [](const std::string& one) { return one.contains("too slow"); });
    }
    return out;
  }

  void begin_overload() {
    is_flooding_ = true;
    for (std::size_t node = 0; node < overload_nodes; ++node) {
      disk(node).faults().bytes_per_second = bandwidth_;
      operator_.host().spawn(flood(node));
    }
  }

  void overload() {
    begin_overload();
    operator_.host().spawn(write_quietly());
    brokers_.set_watcher([this] {
      check_backlogs();
      check_followers();
    });
    brokers_.live(overload_time_);
    brokers_.set_watcher(nullptr);
    if (!found_.passed()) return;
    for (std::size_t node = 0; node < overload_nodes; ++node) {
      const double use = static_cast<double>(disk(node).completed_bytes()) /
                         static_cast<double>(bandwidth_ * static_cast<std::uint64_t>(overload_time_.count()));
      if (use < disk_use_min) found_.fail(fmt::format("node {} uses only {:.2f} of its disk", node + 1, use));
    }
    // The records of the first moments are acknowledged before the overload shows.
    if (overload_time_ == long_overload_time && 4 * early_acknowledgements_ > flood_acknowledgements_) {
      found_.fail(fmt::format("{} of {} records were acknowledged before the followers had them",
                              early_acknowledgements_, flood_acknowledgements_));
    }
    if (count_reporting_nodes() != overload_nodes) found_.fail("not every node reports its overloaded disk");
  }

  void stop_overloaded_node() {
    begin_overload();
    brokers_.live(short_overload_time);
    if (count_reporting_nodes() != overload_nodes) found_.fail("not every node reports its second overload");
    is_stopping_ = true;
    broker_process& node = brokers_.at(world_.random().below(overload_nodes));
    node.stop();
    await("an overloaded node doesn't stop", stop_time_max, [&] { return !node.host().running(); });
    await("the other nodes elect no controller", 20s, [&] { return brokers_.active_controller() != nullptr; });
  }

  void recover() {
    for (std::size_t node = 0; node < overload_nodes; ++node) disk(node).faults().bytes_per_second = 100 * bandwidth_;
    brokers_.live(500ms);
    const std::uint64_t before = sent_bytes_;
    brokers_.live(1s);
    if (sent_bytes_ - before < overload_factor * bandwidth_ * 8 / 10)
      found_.fail("fast disks still slow the producers");
    is_flooding_ = false;
    await("a producer gets no response", 5s, [&] { return ended_writers_ == overload_nodes + 1; });
    await("a fast disk is still reported", 12s, [&] { return count_reporting_nodes() == 0; });
  }

  void check_records() {
    for (std::size_t leader = 0; leader < overload_nodes; ++leader) {
      for (std::size_t node = 0; node < overload_nodes; ++node) {
        const replica::partition* replica = brokers_.find_replica(node, flooded_topic(leader), partition_id(0));
        if (replica != nullptr && replica->high_watermark() == offset(sent_records_.at(leader))) continue;
        found_.fail(fmt::format("node {} hasn't committed all records of {}", node + 1, flooded_topic(leader)));
      }
    }
    brokers_.check_replicas("quiet", 1);
  }

  testing::sim::simulator& world_;
  const bool are_acks_synced_;
  const std::int16_t acks_;
  const std::chrono::seconds overload_time_;
  /// Whether the run ends with a clean stop under a second overload.
  const bool stops_node_;
  /// Bytes a second.
  const std::uint64_t bandwidth_;
  verdict found_;
  broker_group brokers_;
  cluster_operator operator_;
  bool is_flooding_ = false;
  bool is_stopping_ = false;
  std::size_t ended_writers_ = 0;
  std::array<std::int64_t, overload_nodes> sent_records_{};
  std::uint64_t sent_bytes_ = 0;
  std::size_t flood_acknowledgements_ = 0;
  std::size_t early_acknowledgements_ = 0;
  std::size_t quiet_records_ = 0;
};

}  // namespace

run_result run_overload(const scenario& /*what*/, testing::sim::simulator& world) {
  overload_run run(world);
  return run.run();
}

}  // namespace moldau::scenarios
