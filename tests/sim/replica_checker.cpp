#include "tests/sim/replica_checker.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string>

#include "server/broker/node.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/replica/partition.hpp"

namespace moldau::scenarios {
namespace {

template <typename Visit>
void for_each_replica(broker_group& brokers, Visit visit) {
  for (std::size_t i = 0; i < brokers.size(); ++i) {
    if (!brokers.at(i).ready()) continue;
    broker::node& node = *brokers.at(i).node();
    for (unsigned core = 0; core < node.core_count(); ++core) {
      for (const auto& [id, replica] : node.shard_of(core).partitions()) visit(node.id(), *replica);
    }
  }
}

}  // namespace

replica_checker::replica_checker(broker_group& brokers, verdict& out) : brokers_(brokers), out_(out) {
  brokers_.set_watcher([this] {
    note_committed();
    check_replicas();
    check_metadata();
    check_fencing();
    check_moves();
  });
}

replica_checker::~replica_checker() {
  brokers_.set_watcher(nullptr);
}

void replica_checker::note_committed() {
  for_each_replica(brokers_, [&](broker_id, const replica::partition& replica) {
    committed_end& known = committed_[replica.id()];
    known.start = std::max(known.start, replica.log().log_start());
    if (!replica.leads()) return;
    known.partition_epoch = std::max(known.partition_epoch, replica.state().partition_epoch);
    const offset end = replica.high_watermark();
    if (end <= known.end) return;
    known.end = end;
    // Compaction removes the records by which another replica could tell where an epoch began.
    const bool has_epoch = end > replica.log().log_start() && !replica.log().options().cleanup_compact;
    known.epoch = has_epoch ? replica.log().epochs().epoch_for(end - 1) : no_leader_epoch;
  });
}

void replica_checker::check_replicas() {
  const auto image = brokers_.newest_image();
  if (image == nullptr) return;
  for_each_replica(brokers_, [&](broker_id holder, const replica::partition& replica) {
    const metadata::topic* topic = image->find_topic(replica.id().topic);
    const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(replica.id().partition);
    const committed_end& known = committed_[replica.id()];
    if (partition == nullptr || partition->partition_epoch < known.partition_epoch) return;
    const bool in_sync = std::ranges::count(partition->isr, holder) > 0;
    if (!in_sync && std::ranges::count(partition->eligible_leader_replicas, holder) == 0) return;
    const storage::log& log = replica.log();
    const leader_epoch epoch = log.epochs().epoch_for(known.end - 1);
    // Retention drops the epochs first. A power cut can bring the expired segments back without them.
    const bool has_expired = known.end <= log.log_start() || (known.end <= known.start && epoch == no_leader_epoch);
    const bool has_diverged = known.epoch != no_leader_epoch && !has_expired && epoch != known.epoch;
    if (log.synced_end() >= known.end && !has_diverged) return;
    out_.fail(
        fmt::format("{}-{}: broker {} is {}, but lacks committed records: they end at {} in epoch {}, its disk at {}",
                    topic->name, partition->id.value(), holder.value(), in_sync ? "in sync" : "eligible",
                    known.end.value(), known.epoch.value(), log.synced_end().value()));
  });
}

void replica_checker::check_metadata() {
  committed_metadata& known = metadata_;
  for (std::size_t i = 0; i < brokers_.size(); ++i) {
    if (!brokers_.at(i).ready()) continue;
    broker::metadata_service& metadata = brokers_.at(i).node()->metadata();
    const storage::log& log = metadata.log();
    const leader_epoch quorum_epoch = metadata.quorum().epoch();
    const offset end = log.high_watermark();
    if (end >= known.end || (metadata.leads() && quorum_epoch >= known.quorum_epoch)) {
      const bool has_diverged = known.end > log.log_start() && log.epochs().epoch_for(known.end - 1) != known.epoch;
      if (log.log_end() < known.end || has_diverged) {
        out_.fail(fmt::format("node {} lacks committed metadata, which ends at {} in epoch {}", i + 1,
                              known.end.value(), known.epoch.value()));
      }
    }
    if (end > known.end && end > log.log_start()) {
      known = {.end = end, .epoch = log.epochs().epoch_for(end - 1), .quorum_epoch = quorum_epoch};
    }
  }
}

void replica_checker::check_fencing() {
  broker::node* active = brokers_.active_controller();
  if (active == nullptr) return;
  const leader_epoch quorum_epoch = active->metadata().quorum().epoch();
  const std::int64_t session_ms = active->view().config->int32("broker.session.timeout.ms");
  const auto check = [&](const metadata::controller& controller, std::int64_t now_ms) {
    for (std::size_t i = 0; i < brokers_.size(); ++i) {
      const auto before = unfenced_.extract(i);
      if (!brokers_.at(i).ready()) continue;
      const broker::node& node = *brokers_.at(i).node();
      const metadata::broker_registration* broker = controller.latest().find_broker(node.id());
      if (broker == nullptr || broker->epoch != node.broker_epoch()) continue;
      const std::pair now(quorum_epoch, broker->epoch);
      if (!broker->fenced) unfenced_[i] = now;
      if (!broker->fenced || before.empty() || before.mapped() != now) continue;
      const std::int64_t silent_ms = now_ms - controller.last_contact_ms(node.id()).value_or(0);
      if (silent_ms >= session_ms) continue;
      out_.fail(
          fmt::format("broker {} runs, but is fenced {} ms after its last heartbeat", node.id().value(), silent_ms));
    }
    return metadata::outcome<bool>{};
  };
  static_cast<void>(active->metadata().tell(check));
}

void replica_checker::check_moves() {
  const auto image = brokers_.newest_image();
  const auto earlier = image == nullptr ? nullptr : std::exchange(checked_image_, image);
  if (earlier == nullptr || earlier->topics == image->topics) return;
  image->topics.for_each([&](const topic_id& id, const auto& topic) {
    const metadata::config_map& set = image->config_of(metadata::config_resource_type::topic, topic->name);
    // The brokers' default is 2.
    const std::size_t least = set.contains("min.insync.replicas") ? std::stoul(set.at("min.insync.replicas")) : 2;
    const auto accepts_writes = [&](const metadata::partition& one) {
      return one.isr.size() >= std::min(least, one.replicas.size() - one.adding_replicas.size());
    };
    const metadata::topic* known = earlier->find_topic(id);
    for (const auto& now : topic->partitions) {
      const metadata::partition* before = known == nullptr ? nullptr : known->find(now->id);
      // With several changes in between, a failed broker may be the cause.
      if (before == nullptr || before->partition_epoch + 1 != now->partition_epoch) continue;
      const bool has_moved = before->replicas != now->replicas || before->adding_replicas != now->adding_replicas;
      if (!has_moved || !accepts_writes(*before) || accepts_writes(*now)) continue;
      out_.fail(fmt::format("a move has taken {}-{} from {} to {} in-sync replicas", topic->name, now->id.value(),
                            before->isr.size(), now->isr.size()));
    }
  });
}

void replica_checker::check_quiet() {
  constexpr auto period = std::chrono::seconds(10);
  // Two long polls a second on each of two lanes to each other broker, and as many again for the metadata.
  const auto most = static_cast<double>(period.count()) * 8 * static_cast<double>(brokers_.size() * brokers_.size());
  const std::string_view requests = "kafka_network_requestmetrics_requests_total";
  brokers_.live(period);
  const double before = brokers_.sum_of_counter(requests);
  brokers_.live(period);
  if (const double count = brokers_.sum_of_counter(requests) - before; count > most) {
    out_.fail(fmt::format("the idle cluster answers {} requests in {} seconds", count, period.count()));
  }
}

}  // namespace moldau::scenarios
