#include "tests/sim/transaction_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "server/broker/node.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/transactions/transaction_service.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/broker_faults.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/tiering_checks.hpp"
#include "tests/sim/transaction_clients.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;
namespace sim = moldau::testing::sim;

/// For everything that must happen once nothing fails any more.
constexpr rt::duration transaction_progress_limit = 2min;

/// Short failovers keep a run cheap. The coordinators' logs and the table are compacted while it lasts.
constexpr std::string_view transaction_properties = R"(
broker.session.timeout.ms=3000
broker.heartbeat.interval.ms=600
replica.lag.time.max.ms=3000
transaction.state.log.num.partitions=2
transaction.abort.timed.out.transaction.cleanup.interval.ms=500
log.roll.ms=4000
log.cleaner.backoff.ms=2000
log.cleaner.min.cleanable.ratio=0
log.cleaner.delete.retention.ms=2000
)";

class transaction_run {
 public:
  transaction_run(const scenario& what, sim::simulator& world)
      : what_(what),
        world_(world),
        brokers_(world, what.tiering ? tiering_checks::brokers : 3,
                 fmt::format("{}{}{}", transaction_properties, what.tiering ? tiering_checks::properties : "",
                             what.properties),
                 found_),
        operator_(world, brokers_, found_),
        clients_(world.add_host("clients")),
        ledger_(found_),
        context_{.world = clients_.core(), .brokers = brokers_, .out = found_, .ledger = ledger_} {
    if (what.tiering) tiering_.emplace(world, brokers_, operator_, found_);
  }
  transaction_run(const transaction_run&) = delete;
  transaction_run& operator=(const transaction_run&) = delete;
  ~transaction_run() {
    for (const auto& host : world_.hosts()) host->kill();
  }

  run_result run() {
    brokers_.start();
    make_topics();
    if (tiering_) tiering_->begin();
    for (std::size_t i = 0; i < transaction_context::producers && found_.passed(); ++i) {
      if (world_.random().chance(0.5)) start_near_last_epoch(i);
    }
    if (found_.passed()) {
      start_readers(0);
      for (std::size_t i = 0; i < transaction_context::producers; ++i)
        clients_.spawn(run_transactional_producer(context_, i));
    }
    for (std::size_t i = 0; i < what_.strikes && found_.passed(); ++i) strike();
    if (found_.passed()) settle();
    if (found_.passed()) check_results();
    return {.found = found_, .acknowledged = ledger_.committed_count(), .trace_hash = world_.trace_hash()};
  }

 private:
  rt::duration up_to(rt::duration most) { return random_duration(world_, most); }

  void await(std::string_view what, const std::function<bool()>& holds) {
    if (!brokers_.live_until(holds, transaction_progress_limit) && found_.passed())
      found_.fail(fmt::format("{} though nothing fails", what));
  }

  /// The index of the partition's leader, if it has one.
  [[nodiscard]] std::optional<std::size_t> leader_of(const topic_partition& at) const {
    const auto image = brokers_.newest_image();
    const metadata::partition* known = image == nullptr ? nullptr : image->find_partition(at.topic, at.partition);
    if (known == nullptr || known->leader == no_broker) return std::nullopt;
    return static_cast<std::size_t>(known->leader.value() - 1);
  }
  [[nodiscard]] replica::partition* leading_replica(const topic_partition& at) const {
    const auto leader = leader_of(at);
    replica::partition* found = leader ? brokers_.find_replica(*leader, at.topic, at.partition) : nullptr;
    return found != nullptr && found->leads() ? found : nullptr;
  }

  rt::task<errc> find_coordinator(std::int8_t type) {
    session broker("operator", operator_.host().core(), {"broker-1", 9092}, found_);
    wire::protocol::find_coordinator_request request;
    request.key = "any";
    request.key_type = type;
    if (co_await broker.connect())
      static_cast<void>(co_await broker.call<wire::protocol::find_coordinator_response>(request, 3));
    co_return errc::none;
  }

  void make_topic(std::string_view name, std::int32_t partitions, const std::function<rt::task<errc>()>& request) {
    for (std::int32_t i = 0; i < partitions; ++i) partitions_.push_back({std::string(name), partition_id(i)});
    await(fmt::format("topic {} isn't made", name), [&] {
      if (leader_of(partitions_.back())) return true;
      operator_.perform(request());
      return false;
    });
  }

  void make_topics() {
    for (const std::string_view topic : transaction_context::topics) {
      cluster_operator::topic_configs configs;
      if (tiering_) configs = {{"remote.storage.enable", "true"}, {"segment.ms", "1500"}};
      make_topic(topic, 1, [&] { return operator_.create_topic(std::string(topic), {}, configs); });
    }
    make_topic(transaction_context::table, 1, [&] {
      return operator_.create_topic(std::string(transaction_context::table), {}, {{"cleanup.policy", "compact"}});
    });
    make_topic("__consumer_offsets", broker_group::offsets_partitions, [&] { return find_coordinator(0); });
    make_topic("__transaction_state", transaction_context::state_partitions, [&] { return find_coordinator(1); });
  }

  /// Writes the producer's state behind the protocol's back: 32,760 requests would take too long.
  void start_near_last_epoch(std::size_t producer) {
    const topic_partition at = transaction_context::transaction_coordinator_of(producer);
    coord::transaction_metadata state;
    state.producer = {producer_id(static_cast<std::int64_t>(1'000'000 + producer)),
                      coord::last_client_epoch - static_cast<std::int16_t>(world_.random().below(8))};
    state.updated_ms = clients_.wall_ms();
    const coord::record record{coord::encode_transaction_key(transaction_context::id_of(producer)),
                               coord::encode_transaction_value(state, 2)};
    const auto write = [record](coord::transaction_coordinator& coordinator, coord::instant now,
                                coord::reply<errc> done) {
      coordinator.writes().set_time(now.monotonic_ms);
      coordinator.writes().write({record}, std::move(done));
      coordinator.writes().flush();
    };
    await("the coordinator takes no write", [&] {
      const replica::partition* replica = leading_replica(at);
      if (replica == nullptr) return false;
      broker_process& leader = brokers_.at(leader_of(at).value());
      const unsigned core = leader.node()->shard_of(0).core_of(replica->id());
      auto& service = leader.node()->shard_of(core).transactions();
      return world_.run(leader.host(), service.call<errc>(at.partition, write, [] {}), core) == errc::none;
    });
  }

  void start_readers(std::size_t reader) {
    for (const std::string_view topic : transaction_context::topics) {
      start_reader(topic, [this, reader](std::string_view key, std::string_view value) {
        ledger_.note_read(reader, {std::stoul(std::string(key)), std::stoul(std::string(value))});
      });
    }
  }

  /// It reads until `ends_` is known and reached.
  void start_reader(std::string_view topic, std::function<void(std::string_view, std::string_view)> on_record) {
    ++reading_;
    clients_.spawn(read_committed(context_, std::string(topic), std::move(on_record), [this, topic](offset position) {
      const auto end = ends_.find(topic);
      if (end == ends_.end() || position < end->second) return false;
      --reading_;
      return true;
    }));
  }

  /// Runs up to a moment shortly after one of a coordinator's writes, and returns that coordinator.
  std::size_t aim_at_coordinator() {
    const topic_partition at =
        transaction_context::transaction_coordinator_of(world_.random().below(transaction_context::producers));
    const std::size_t leader = leader_of(at).value_or(0);
    const auto log_end = [&] {
      const replica::partition* replica = brokers_.find_replica(leader, at.topic, at.partition);
      return replica == nullptr ? no_offset : replica->log().log_end();
    };
    const offset target = log_end() + static_cast<std::int64_t>(1 + world_.random().below(4));
    world_.run_until([&] { return log_end() >= target; }, 1s);
    world_.run_for(up_to(8ms));
    return leader;
  }

  /// The same for an upload, and the leader of a tiered topic.
  std::size_t aim_at_uploader(tiering_checks& tiering) {
    tiering.disturb_store();
    tiering.aim_at_upload();
    const std::string_view topic =
        transaction_context::topics.at(world_.random().below(transaction_context::topics.size()));
    return leader_of({std::string(topic), partition_id(0)}).value_or(0);
  }

  void strike() {
    brokers_.live(up_to(2s));
    const std::size_t victim = tiering_                      ? aim_at_uploader(*tiering_)
                               : world_.random().chance(0.7) ? aim_at_coordinator()
                                                             : world_.random().below(3);
    const fault how = what_.faults.at(world_.random().below(what_.faults.size()));
    strike_broker(world_, brokers_, how, victim, found_);
    for (std::size_t i = 1; i < 3 && world_.random().chance(0.2); ++i)
      strike_broker(world_, brokers_, how, (victim + i) % 3, found_);
    brokers_.live(up_to(6s));
    world_.net().heal_all();
    brokers_.revive();
    brokers_.live(up_to(4s));
    if (tiering_) tiering_->operate(transaction_context::topics);
  }

  void settle() {
    world_.net().settings() = {};
    for (std::size_t i = 0; i < brokers_.size(); ++i) brokers_.at(i).host().disk().faults() = {};
    await("the replicas don't catch up", [&] {
      brokers_.revive();
      return brokers_.find_gap().empty();
    });
    const std::size_t before = ledger_.committed_count();
    await("no transaction commits", [&] { return ledger_.committed_count() > before; });
    context_.stopping = true;
    await("the producers don't end", [&] { return context_.running == 0; });
    await("transactions stay open at their coordinators", [&] {
      brokers_.live(200ms);
      return !brokers_.has_deposed_leader() && brokers_.sum_of_counter("moldau_transactions_open") == 0 &&
             brokers_.sum_of_counter("moldau_transaction_markers_pending") == 0;
    });
    for (const topic_partition& at : partitions_) {
      await(fmt::format("a transaction stays open in {}-{}", at.topic, at.partition.value()), [&] {
        const replica::partition* leader = leading_replica(at);
        if (leader == nullptr || leader->log().last_stable_offset() != leader->log().log_end()) return false;
        ends_[at.topic] = leader->log().log_end();
        return true;
      });
    }
  }

  void check_results() {
    if (tiering_) tiering_->await_local_deletion(transaction_context::topics);
    start_readers(1);
    start_reader(transaction_context::table, [this](std::string_view key, std::string_view value) {
      const std::size_t number = std::stoul(std::string(value));
      ledger_.note_cell_read(number);
      table_[std::string(key)] = number;
    });
    await("the readers don't reach the end", [&] { return reading_ == 0; });
    if (!found_.passed()) return;
    ledger_.check_readers(2);
    for (std::size_t i = 0; i < transaction_context::producers; ++i) {
      ledger_.check_cell(i, transaction_ledger::cell::table_row, table_[transaction_context::id_of(i)]);
      ledger_.check_cell(i, transaction_ledger::cell::group_offset,
                         world_.run(clients_, fetch_stable_offset(context_, i), 0, transaction_progress_limit));
    }
    // Tiered replicas keep different parts of the log.
    if (tiering_) return tiering_->finish();
    for (const std::string_view topic : transaction_context::topics) brokers_.check_replicas(std::string(topic), 1);
  }

  const scenario& what_;
  sim::simulator& world_;
  verdict found_;
  broker_group brokers_;
  cluster_operator operator_;
  sim::host& clients_;
  transaction_ledger ledger_;
  transaction_context context_;
  std::vector<topic_partition> partitions_;
  std::map<std::string, offset, std::less<>> ends_;
  std::map<std::string, std::optional<std::size_t>> table_;
  std::size_t reading_ = 0;
  std::optional<tiering_checks> tiering_;
};

}  // namespace

run_result run_transactions(const scenario& what, sim::simulator& world) {
  transaction_run run(what, world);
  return run.run();
}

}  // namespace moldau::scenarios
