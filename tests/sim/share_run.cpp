#include "tests/sim/share_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/broker_faults.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/share_clients.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

constexpr rt::duration share_progress_limit = 3min;

/// Short failovers keep a run cheap. Logs are compacted, deleted and pruned while it lasts.
constexpr std::string_view share_properties = R"(
broker.session.timeout.ms=3000
broker.heartbeat.interval.ms=600
replica.lag.time.max.ms=3000
log.roll.ms=3000
log.cleaner.backoff.ms=2000
log.cleaner.min.cleanable.ratio=0
log.retention.check.interval.ms=2000
group.share.heartbeat.interval.ms=1000
group.share.session.timeout.ms=6000
group.share.delivery.count.limit=4
group.share.record.lock.duration.ms=2000
group.share.partition.max.record.locks=100
share.coordinator.state.topic.num.partitions=2
share.coordinator.state.topic.prune.interval.ms=2500
share.coordinator.snapshot.update.records.per.snapshot=10
share.coordinator.write.timeout.ms=1500
)";

class share_run {
 public:
  share_run(const scenario& what, testing::sim::simulator& world, bool has_settings)
      : what_(what),
        has_settings_(has_settings),
        world_(world),
        brokers_(world, 3, has_settings ? share_properties : "", found_),
        operator_(world, brokers_, found_),
        clients_(world.add_host("clients")),
        ledger_(found_, has_settings ? share_context::lock_duration : 10min, has_settings ? 4 : 5),
        context_{.simulator = world, .world = clients_.core(), .brokers = brokers_, .out = found_, .ledger = ledger_} {}
  share_run(const share_run&) = delete;
  share_run& operator=(const share_run&) = delete;
  ~share_run() {
    for (const auto& host : world_.hosts()) host->kill();
  }

  run_result run() {
    brokers_.start();
    prepare();
    if (!has_settings_) {
      clients_.spawn(run_share_producer(context_));
      brokers_.live(2s);
    }
    for (std::size_t i = 0; i < 3; ++i) clients_.spawn(run_share_worker(context_, i));
    if (has_settings_) {
      // The group begins at `latest`, so it must have begun before the first record.
      await_offsets("the group doesn't begin", 3, [](offset start, std::int64_t) { return start != no_offset; });
      clients_.spawn(run_share_producer(context_));
    }
    for (std::size_t i = 0; i < what_.strikes && found_.passed(); ++i) strike();
    if (found_.passed()) settle();
    if (found_.passed()) check_results();
    return {.found = found_, .acknowledged = ledger_.finished_count(), .trace_hash = world_.trace_hash()};
  }

 private:
  void await(std::string_view what, const std::function<bool()>& holds) {
    if (!brokers_.live_until(holds, share_progress_limit) && found_.passed())
      found_.fail(fmt::format("{} though nothing fails", what));
  }

  void await_offsets(std::string_view what, std::size_t partitions,
                     const std::function<bool(offset, std::int64_t)>& holds) {
    await(what, [&] {
      brokers_.live(300ms);
      const auto offsets = world_.run(clients_, describe_share_offsets(context_));
      return offsets.size() >= partitions &&
             std::ranges::all_of(offsets, [&](const auto& one) { return holds(one.second.first, one.second.second); });
    });
  }

  template <typename Response, typename Request>
  rt::task<errc> send(Request request, std::int16_t version) {
    broker_sessions brokers(context_, "operator");
    const broker_id any(static_cast<std::int32_t>(1 + world_.random().below(3)));
    static_cast<void>(co_await brokers.call<Response>(any, request, version));
    co_return errc::none;
  }

  void make_topic(std::string_view name, const cluster_operator::topic_configs& configs) {
    await(fmt::format("topic {} isn't made", name), [&] {
      operator_.perform(operator_.create_topic(std::string(name), {}, configs));
      return context_.leader_of({std::string(name), partition_id(0)}) != no_broker;
    });
  }

  void configure_group() {
    make_topic(share_context::dead_letters, {{"errors.deadletterqueue.group.enable", "true"}});
    const cluster_operator::topic_configs of_group{
        {"share.auto.offset.reset", "latest"},
        {"errors.deadletterqueue.topic.name", std::string(share_context::dead_letters)},
        {"errors.deadletterqueue.copy.record.enable", "true"},
        {"share.redelivery.backoff.ms", world_.random().chance(0.5) ? "200" : "0"}};
    for (const auto& [name, value] : of_group) {
      await("the group can't be configured", [&] {
        return operator_.perform(operator_.set_config(
                   {metadata::config_resource_type::group, std::string(share_context::group)}, name, value)) ==
               errc::none;
      });
    }
  }

  void prepare() {
    make_topic("jobs", {});
    make_topic("table", {{"cleanup.policy", "compact"}});
    make_topic("fleeting", {{"retention.ms", "2000"}});
    if (has_settings_) configure_group();
    await("the group has no coordinator", [&] {
      world_.run(clients_, send<wire::protocol::find_coordinator_response>(
                               wire::protocol::find_coordinator_request{.key = "any"}, 3));
      return context_.coordinator() != no_broker;
    });
  }

  void strike() {
    brokers_.live(random_duration(world_, 2s));
    if (world_.random().chance(0.5) && job_partitions_ < 3) {
      wire::protocol::create_partitions_request request{.timeout_ms = 2000};
      request.topics.push_back({.name = "jobs", .count = ++job_partitions_, .assignments = std::nullopt});
      clients_.spawn([](rt::task<errc> sent) -> rt::task<void> {
        co_await std::move(sent);
      }(send<wire::protocol::create_partitions_response>(request, 3)));
    }
    if (world_.random().chance(0.5)) {
      // Two replicas in another order, so that the leader moves.
      const std::size_t first = world_.random().below(3);
      operator_.perform(operator_.reassign({"jobs", partition_id(0)}, std::vector{first, (first + 1) % 3}));
    }
    const fault how = what_.faults.at(world_.random().below(what_.faults.size()));
    const std::size_t victim = world_.random().below(3);
    strike_broker(world_, brokers_, how, victim, found_);
    for (std::size_t i = 1; i < 3 && world_.random().chance(0.2); ++i)
      strike_broker(world_, brokers_, how, (victim + i) % 3, found_);
    brokers_.live(random_duration(world_, 6s));
    world_.net().heal_all();
    brokers_.revive();
    brokers_.live(random_duration(world_, 4s));
  }

  void settle() {
    world_.net().settings() = {};
    for (std::size_t i = 0; i < brokers_.size(); ++i) brokers_.at(i).host().disk().faults() = {};
    context_.is_settling = true;
    await("the replicas don't catch up", [&] {
      brokers_.revive();
      return brokers_.find_gap().empty();
    });
    const std::size_t before = ledger_.finished_count();
    await("no record is acknowledged", [&] { return ledger_.finished_count() > before; });
    await("no job is given up",
          [&] { return context_.leader_of({std::string(share_context::dead_letters), partition_id(0)}) != no_broker; });
    context_.producers_stop = true;
    // The last request of the producer has ended by then.
    brokers_.live(5s);
    job_partitions_ = static_cast<std::int32_t>(brokers_.newest_image()->find_topic("jobs")->partitions.size());
    await_offsets("the group keeps a lag", static_cast<std::size_t>(job_partitions_) + 2,
                  [](offset, std::int64_t lag) { return lag == 0; });
  }

  /// Returns the log's start.
  rt::task<offset> read_all(topic_partition from, std::function<void(const record_view&)> on_record) {
    broker_sessions brokers(context_, "reader");
    for (offset next{0};;) {
      wire::protocol::fetch_request request;
      request.topics.push_back(
          {.topic = from.topic,
           .partitions = {{.partition = from.partition, .fetch_offset = next, .partition_max_bytes = 1 << 20}}});
      const auto response =
          co_await brokers.call<wire::protocol::fetch_response>(context_.leader_of(from), request, 10);
      const auto* data = response ? &response->message.responses.at(0).partitions.at(0) : nullptr;
      if (data == nullptr || data->error_code != errc::none) {
        if (data != nullptr && data->error_code == errc::offset_out_of_range) next = data->log_start_offset;
        co_await context_.pause(200);
        continue;
      }
      const offset before = next;
      for_each_record(data->records.bytes(), [&](const record_view& one) {
        on_record(one);
        next = one.offset + 1;
      });
      if (next == before) co_return data->log_start_offset;
    }
  }

  void check_results() {
    world_.run(
        clients_, read_all({std::string(share_context::dead_letters), partition_id(0)}, [&](const record_view& letter) {
          const auto header = [&](std::string_view name) {
            return std::string(as_text(std::ranges::find(letter.headers, name, &header_view::key)->value.value()));
          };
          ledger_.note_dead_letter(
              {{header("__dlq.errors.topic"), partition_id(std::stoi(header("__dlq.errors.partition")))},
               offset(std::stol(header("__dlq.errors.offset")))},
              letter.value.transform([](bytes_view value) { return std::string(as_text(value)); }));
        }));
    for (const std::string_view topic : share_context::topics) {
      for (std::int32_t i = 0; i < (topic == "jobs" ? job_partitions_ : 1); ++i) {
        const topic_partition partition{std::string(topic), partition_id(i)};
        std::map<std::string, offset> newest;
        const offset start = world_.run(clients_, read_all(partition, [&](const record_view& one) {
                                          newest[std::string(as_text(one.key.value()))] = one.offset;
                                        }));
        ledger_.check_partition(partition, start, topic == "table" ? &newest : nullptr);
      }
    }
  }

  const scenario& what_;
  bool has_settings_;
  testing::sim::simulator& world_;
  verdict found_;
  broker_group brokers_;
  cluster_operator operator_;
  testing::sim::host& clients_;
  share_ledger ledger_;
  share_context context_;
  std::int32_t job_partitions_ = 1;
};

}  // namespace

run_result run_shares(const scenario& what, testing::sim::simulator& world) {
  share_run run(what, world, true);
  return run.run();
}

run_result run_share_defaults(const scenario& what, testing::sim::simulator& world) {
  share_run run(what, world, false);
  return run.run();
}

}  // namespace moldau::scenarios
