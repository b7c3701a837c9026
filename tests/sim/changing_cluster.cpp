#include "tests/sim/changing_cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "server/broker/node.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::scenarios {
namespace {

/// Short timeouts keep the simulated time short.
constexpr std::string_view changing_cluster_properties = R"(
controller.listener.names=CONTROLLER
controller.quorum.voters=9@controller:9093
log.dirs=/data
auto.create.topics.enable=false
auto.leader.rebalance.enable=false
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=2000
replica.lag.time.max.ms=4000
replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
offsets.topic.replication.factor=3
offsets.topic.num.partitions=1
min.insync.replicas=1
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
moldau.admin.port=-1
moldau.log.journal.bytes=131072
)";

}  // namespace

std::string changing_cluster::machine::properties() const {
  return fmt::format(
      "node.id={0}\nprocess.roles=broker\nbroker.rack=r{0}\nlisteners=PLAINTEXT://:{2}\n"
      "advertised.listeners=PLAINTEXT://{1}:{2}{3}",
      id.value(), host->name(), port, changing_cluster_properties);
}

changing_cluster::changing_cluster(testing::sim::simulator& world)
    : controller_(world.add_host("controller"),
                  fmt::format("node.id=9\nprocess.roles=controller\nlisteners=CONTROLLER://controller:9093{}",
                              changing_cluster_properties)) {
  for (std::int32_t id = 1; id <= size; ++id) {
    machine& one = machines_.emplace_back();
    one.host = &world.add_host(fmt::format("machine-{}", id));
    one.id = broker_id(id);
    one.process = std::make_unique<broker_process>(*one.host, one.properties());
  }
}

void changing_cluster::start() {
  controller_.start();
  for (const machine& one : machines_) one.process->start();
}

std::vector<std::string> changing_cluster::bootstrap_servers() {
  return {"machine-1:9092", "machine-2:9092", "machine-3:9092"};
}

std::size_t changing_cluster::machine_of(broker_id id) const {
  return static_cast<std::size_t>(std::ranges::find(machines_, id, &machine::id) - machines_.begin());
}

void changing_cluster::change_port(broker_id id) {
  machine& one = machines_[machine_of(id)];
  if (one.host->running()) one.host->kill();
  if (&one != &machines_.front()) ++one.port;
  one.process->reconfigure(one.properties());
}

void changing_cluster::swap_addresses(broker_id a, broker_id b) {
  machine& first = machines_[machine_of(a)];
  machine& second = machines_[machine_of(b)];
  std::swap(first.id, second.id);
  for (machine* one : {&first, &second}) {
    if (one->host->running()) one->host->kill();
    one->process->reconfigure(one->properties());
  }
  std::swap(first.host->disk().image(), second.host->disk().image());
}

void changing_cluster::revive() {
  for (const machine& one : machines_) {
    if (!one.host->running()) one.process->restart();
  }
}

std::string changing_cluster::failure() const {
  if (controller_.failure()) return fmt::format("the controller has stopped: {}", controller_.failure()->message);
  for (const machine& one : machines_) {
    if (!one.process->failure()) continue;
    return fmt::format("broker {} has stopped: {}", one.id.value(), one.process->failure()->message);
  }
  return {};
}

std::string changing_cluster::unsettled(const std::set<broker_id>& absent) const {
  if (!controller_.ready()) return "the controller isn't ready";
  const auto image = controller_.node()->metadata().image();
  std::string why;
  for (const machine& one : machines_) {
    const auto registered = image->brokers->find(one.id);
    const bool is_fenced = registered == image->brokers->end() || registered->second->fenced;
    if (absent.contains(one.id)) {
      if (!is_fenced) return fmt::format("broker {} isn't fenced yet", one.id.value());
      continue;
    }
    if (!one.process->ready() || is_fenced) return fmt::format("broker {} isn't ready", one.id.value());
    const auto own = one.process->node()->metadata().image();
    if (own->provenance.last_offset != image->provenance.last_offset)
      return fmt::format("broker {} lacks metadata", one.id.value());
  }
  image->topics.for_each([&](const topic_id&, const auto& topic) {
    for (const auto& partition : topic->partitions) {
      const auto is_present = [&](broker_id id) { return !absent.contains(id); };
      const auto present = std::ranges::count_if(partition->replicas, is_present);
      if (present == 0) continue;
      if (partition->leader != no_broker && is_present(partition->leader) && std::ssize(partition->isr) == present) {
        continue;
      }
      why = fmt::format("{}-{} has leader {} and {} replicas in sync", topic->name, partition->id.value(),
                        partition->leader.value(), partition->isr.size());
    }
  });
  return why;
}

}  // namespace moldau::scenarios
