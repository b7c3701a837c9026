#include "tests/sim/broker_group.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <limits>
#include <map>
#include <sstream>

#include "server/broker/node.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/broker/wiring/read_log.hpp"
#include "server/metadata/reassignment.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;
namespace sim = moldau::testing::sim;

constexpr std::size_t controllers = 3;
/// From the end of all faults until every broker serves clients.
constexpr rt::duration revival_limit = 10min;
/// How often it is looked who leads.
constexpr rt::duration watch_interval = 20ms;

std::string properties_of(std::size_t number, bool is_broker, std::string_view voters) {
  const auto by_role = [&](const std::string& of_broker, const std::string& of_controller) {
    if (!is_broker) return of_controller;
    return number <= controllers ? of_broker + "," + of_controller : of_broker;
  };
  return fmt::format(
      R"(
node.id={0}
process.roles={1}
listeners={2}
advertised.listeners={3}
controller.listener.names=CONTROLLER
controller.quorum.voters={4}
log.dirs=/data
moldau.admin.port=-1
)",
      number, by_role("broker", "controller"), by_role("PLAINTEXT://:9092", "CONTROLLER://:9093"),
      by_role(fmt::format("PLAINTEXT://broker-{}:9092", number), fmt::format("CONTROLLER://broker-{}:9093", number)),
      voters);
}

std::string tuning_of(std::size_t number) {
  return fmt::format(R"(default.replication.factor=3
min.insync.replicas=2
offsets.topic.replication.factor=3
offsets.topic.num.partitions={}
replica.lag.time.max.ms=10000
replica.fetch.wait.max.ms=500
moldau.log.journal.bytes={}
moldau.replica.fetch.ahead.min.bytes={}
)",
                     broker_group::offsets_partitions,
                     // Small enough to be created soon, to grow, to wrap and to fill up.
                     65'536 << (number % 3),
                     // The records are small. One of the brokers alternates between fetching ahead and waiting.
                     number % 3 == 1 ? 200 : 0);
}

/// Ends early if the log can't be read or is gone. `find_log` is called before each read, since a move may remove it.
rt::task<std::string> read_batches(std::function<storage::log*()> find_log, offset begin, offset end) {
  std::string all;
  while (begin < end) {
    storage::log* log = find_log();
    if (log == nullptr) break;
    const auto part = co_await broker::read_log(*log, {.from = begin, .upper_bound = end});
    if (!part || part->empty()) break;
    wire::batch_iterator batches(*part);
    while (const auto batch = *batches.next()) {
      all += as_text(batch->bytes());
      begin = batch->next_offset();
    }
  }
  co_return all;
}

}  // namespace

broker_group::broker_group(sim::simulator& world, std::size_t size, std::string_view properties, verdict& out,
                           controller_roles roles, node_tuning tuning)
    : world_(world), out_(out), roles_(roles) {
  std::string voters;
  for (std::size_t i = 1; i <= std::min(size, controllers); ++i) {
    voters += fmt::format("{}{}@broker-{}:9093", i == 1 ? "" : ",", i, i);
  }
  for (std::size_t i = 1; i <= size; ++i) {
    sim::host& on = world_.add_host(fmt::format("broker-{}", i), 2);
    properties_.push_back(fmt::format("{}{}{}", properties_of(i, is_broker(i - 1), voters),
                                      tuning == node_tuning::for_tests ? tuning_of(i) : "", properties));
    brokers_.push_back(std::make_unique<broker_process>(on, properties_.back()));
    if (is_broker(i - 1)) addresses_.push_back(fmt::format("broker-{}:9092", i));
  }
}

void broker_group::start() {
  for (const auto& one : brokers_) one->start();
  if (!all_ready()) out_.fail("the first start takes too long");
}

void broker_group::reconfigure(std::size_t i, std::string_view more) {
  brokers_[i]->reconfigure(fmt::format("{}\n{}", properties_[i], more));
}

bool broker_group::all_ready() {
  const rt::duration deadline = world_.now() + revival_limit;
  while (world_.now() < deadline && out_.passed()) {
    revive();
    if (std::ranges::all_of(brokers_, [](const auto& one) { return one->ready(); })) return true;
    live(100ms);
  }
  return false;
}

void broker_group::live(rt::duration time) {
  const rt::duration until = world_.now() + time;
  while (world_.now() < until && out_.passed()) {
    world_.run_for(std::min(watch_interval, until - world_.now()));
    check_leaders();
    if (watcher_) watcher_();
    for (const auto& one : brokers_) {
      if (one->host().running() || !one->failure()) continue;
      if (!one->failure()->message.contains("has lost the records that name the other voters")) {
        out_.fail(fmt::format("{} has ended by itself: {}", one->host().name(), one->failure()->message));
        continue;
      }
      // A founder whose metadata log was damaged near its start; the operator does as the message says.
      one->host().disk().image() = {};
      one->restart();
    }
  }
}

bool broker_group::live_until(const std::function<bool()>& holds, rt::duration limit) {
  const rt::duration until = world_.now() + limit;
  while (out_.passed() && !holds()) {
    if (world_.now() >= until) return false;
    live(watch_interval);
  }
  return out_.passed();
}

broker::node* broker_group::active_controller() const {
  broker::node* active = nullptr;
  for (const auto& one : brokers_) {
    if (!one->ready() || !one->node()->metadata().leads()) continue;
    if (active != nullptr && active->metadata().quorum().epoch() > one->node()->metadata().quorum().epoch()) continue;
    active = one->node();
  }
  return active;
}

std::shared_ptr<const metadata::image> broker_group::newest_image() const {
  std::shared_ptr<const metadata::image> newest;
  for (const auto& one : brokers_) {
    if (!one->ready()) continue;
    const auto& image = one->node()->view().image;
    if (newest == nullptr || image->provenance.last_offset > newest->provenance.last_offset) newest = image;
  }
  return newest;
}

double broker_group::sum_of_counter(std::string_view name) const {
  double sum = 0;
  for (const auto& one : brokers_) {
    if (!one->ready()) continue;
    std::istringstream lines(one->node()->registry().text());
    for (std::string line; std::getline(lines, line);) {
      if (line.substr(0, line.find_first_of("{ ")) == name) sum += std::stod(line.substr(line.rfind(' ')));
    }
  }
  return sum;
}

void broker_group::revive() {
  for (const auto& one : brokers_) {
    if (!one->host().running()) one->restart();
  }
}

void broker_group::check_leaders() {
  for (const auto& one : brokers_) {
    if (!one->ready()) continue;
    broker::node& node = *one->node();
    if (const raft::quorum& quorum = node.metadata().quorum(); quorum.is_leader()) {
      const auto [known, fresh] = quorum_leaders_.emplace(quorum.epoch(), node.id());
      if (!fresh && known->second != node.id()) {
        out_.fail(fmt::format("the metadata quorum has two leaders in epoch {}: nodes {} and {}",
                              quorum.epoch().value(), known->second.value(), node.id().value()));
      }
    }
    for (unsigned core = 0; core < node.core_count(); ++core) {
      for (const auto& [id, partition] : node.shard_of(core).partitions()) {
        if (!partition->leads()) continue;
        const auto [known, fresh] = leaders_.emplace(std::pair(id, partition->epoch()), node.id());
        if (fresh || known->second == node.id()) continue;
        out_.fail(fmt::format("{}-{} has two leaders in epoch {}: brokers {} and {}", partition->topic(),
                              id.partition.value(), partition->epoch().value(), known->second.value(),
                              node.id().value()));
      }
    }
  }
}

replica::partition* broker_group::find_replica(std::size_t broker, const std::string& topic,
                                               partition_id partition) const {
  if (!brokers_[broker]->ready()) return nullptr;
  broker::node& node = *brokers_[broker]->node();
  for (unsigned core = 0; core < node.core_count(); ++core) {
    for (const auto& [id, replica] : node.shard_of(core).partitions()) {
      if (id.partition == partition && replica->topic() == topic) return replica.get();
    }
  }
  return nullptr;
}

bool broker_group::has_deposed_leader() const {
  const auto image = newest_image();
  for (const auto& one : brokers_) {
    if (!one->ready()) continue;
    for (unsigned core = 0; core < one->node()->core_count(); ++core) {
      for (const auto& [id, replica] : one->node()->shard_of(core).partitions()) {
        const metadata::partition* newest = image->find_partition(replica->topic(), id.partition);
        if (replica->leads() && newest != nullptr && newest->leader != one->node()->id()) return true;
      }
    }
  }
  return false;
}

std::string broker_group::find_gap() const {
  if (std::string gap = find_node_gap(); !gap.empty()) return gap;
  const auto gaps = find_partition_gaps();
  return gaps.empty() ? std::string() : gaps.begin()->second;
}

std::string broker_group::find_node_gap() const {
  for (const auto& one : brokers_) {
    if (!one->ready()) return fmt::format("{} doesn't serve clients", one->host().name());
  }
  broker::node* active = active_controller();
  if (active == nullptr) return "no controller is active";
  if (!active->metadata().quorum().are_voters_committed()) return "the voters are changing";
  const offset committed = active->metadata().quorum().high_watermark().value_or(offset(0));
  for (std::size_t i = 0; i < std::min(size(), controllers); ++i) {
    broker::metadata_service& metadata = brokers_[i]->node()->metadata();
    if (metadata.quorum().epoch() != active->metadata().quorum().epoch() || metadata.log().synced_end() < committed) {
      return fmt::format("node {} lacks metadata", i + 1);
    }
    if (!metadata.quorum().is_voter()) return fmt::format("node {} has no vote", i + 1);
    // After a crash only the disk says whether the refill had ended.
    const bool is_marked =
        brokers_[i]->host().disk().durable_content_of("/data/__cluster_metadata-0/refilling").has_value();
    if (metadata.quorum().is_refilling() || is_marked) return fmt::format("node {} still refills its metadata", i + 1);
  }
  return {};
}

std::map<topic_id_partition, std::string> broker_group::find_partition_gaps() const {
  std::map<topic_id_partition, std::string> gaps;
  active_controller()->metadata().image()->topics.for_each([&](const topic_id& id, const auto& topic) {
    for (const auto& partition : topic->partitions) {
      // The leader, too, must know that all are in sync: only then has it waited for them.
      const replica::partition* leader =
          partition->leader == no_broker
              ? nullptr
              : find_replica(static_cast<std::size_t>(partition->leader.value() - 1), topic->name, partition->id);
      if (leader != nullptr && leader->leads() && leader->epoch() == partition->leader_epoch &&
          partition->isr.size() == partition->replicas.size() &&
          leader->state().in_sync.size() == partition->replicas.size()) {
        continue;
      }
      std::string& gap = gaps[{id, partition->id}];
      gap = fmt::format("{}-{}, which broker {} leads in epoch {}, has {} of {} replicas in sync", topic->name,
                        partition->id.value(), partition->leader.value(), partition->leader_epoch.value(),
                        partition->isr.size(), partition->replicas.size());
      for (const broker_id broker : partition->replicas) {
        if (std::ranges::count(partition->isr, broker) > 0) continue;
        const auto node = static_cast<std::size_t>(broker.value() - 1);
        const replica::partition* behind = find_replica(node, topic->name, partition->id);
        if (behind == nullptr) continue;
        gap += fmt::format(" (broker {} is at offset {})", broker.value(), behind->log().log_end().value());
      }
    }
  });
  return gaps;
}

std::optional<broker_group::replica_end> broker_group::end_of(std::size_t broker, const std::string& topic,
                                                              partition_id partition) {
  const replica::partition* found = find_replica(broker, topic, partition);
  if (found == nullptr) return std::nullopt;
  return replica_end{found->log().log_start(), found->high_watermark(), found->log().log_end()};
}

std::string broker_group::contents_of(std::size_t broker, storage::log& log, unsigned core, offset from, offset to) {
  return world_.run(brokers_[broker]->host(), read_batches([&log] { return &log; }, from, to), core);
}

void broker_group::check_replicas(const std::string& topic, std::int32_t partitions) {
  for (std::int32_t i = 0; i < partitions;) {
    const partition_id partition(i);
    const auto assignment = [&] { return newest_image()->find_partition(topic, partition)->replicas; };
    std::vector<std::size_t> holders;
    const auto have_all = [&] {
      holders.clear();
      std::optional<replica_end> first;
      for (std::size_t broker = 0; broker < size(); ++broker) {
        const auto end = end_of(broker, topic, partition);
        if (!end) continue;
        if (!metadata::has_replica(assignment(), brokers_[broker]->node()->id())) return false;
        if (end->high_watermark != end->log_end || (first && first->log_end != end->log_end)) return false;
        first = end;
        holders.push_back(broker);
      }
      return holders.size() >= 3;
    };
    const rt::duration deadline = world_.now() + revival_limit;
    while (!have_all() && world_.now() < deadline && out_.passed()) live(200ms);
    if (!have_all()) {
      out_.fail(fmt::format("{}-{}: the replicas don't come to the same end though nothing fails any more", topic, i));
      for (std::size_t broker = 0; broker < size(); ++broker) {
        const auto end = end_of(broker, topic, partition);
        if (!end) continue;
        out_.fail(fmt::format("{}-{}: broker {} has offsets {} to {}, high watermark {}", topic, i, broker + 1,
                              end->log_start.value(), end->log_end.value(), end->high_watermark.value()));
      }
      return;
    }
    const auto end = *end_of(holders.front(), topic, partition);
    const topic_id id = find_replica(holders.front(), topic, partition)->id().topic;
    const auto assigned = assignment();
    std::map<std::size_t, std::string> contents;
    const auto directories = [&] {
      std::vector<std::string> out;
      for (const std::size_t holder : holders) {
        const replica::partition* replica = find_replica(holder, topic, partition);
        out.push_back(replica == nullptr ? "" : std::string(replica->log().directory()));
      }
      return out;
    };
    const std::vector<std::string> directories_before = directories();
    for (const std::size_t holder : holders) {
      const auto find_log = [&]() -> storage::log* {
        replica::partition* replica = find_replica(holder, topic, partition);
        return replica == nullptr ? nullptr : &replica->log();
      };
      const unsigned core = storage::core_of(id, partition, brokers_[holder]->node()->core_count());
      contents[holder] =
          world_.run(brokers_[holder]->host(), read_batches(find_log, end.log_start, end.high_watermark), core);
    }
    // Reading takes time, and a reassignment whose request timed out can still begin or end. So can a move to
    // another directory. Then the check is repeated.
    if (assignment() != assigned || directories() != directories_before) continue;
    for (const auto& [holder, content] : contents) {
      if (content == contents.at(holders.front())) continue;
      out_.fail(
          fmt::format("{}-{}: brokers {} and {} hold different records", topic, i, holders.front() + 1, holder + 1));
    }
    ++i;
  }
}

void broker_group::check_metadata() {
  offset from{0};
  offset to{std::numeric_limits<std::int64_t>::max()};
  for (const auto& one : brokers_) {
    const storage::log& log = one->node()->metadata().log();
    from = std::max(from, log.log_start());
    to = std::min(to, log.high_watermark());
  }
  std::string first;
  for (std::size_t i = 0; i < size(); ++i) {
    std::string own = contents_of(i, brokers_[i]->node()->metadata().log(), 0, from, to);
    if (i == 0) first = own;
    if (own == first) continue;
    // Reading takes time, and a snapshot may have trimmed a log meanwhile.
    const auto is_trimmed = [&](const auto& one) { return one->node()->metadata().log().log_start() > from; };
    if (std::ranges::any_of(brokers_, is_trimmed)) return check_metadata();
    out_.fail(fmt::format("nodes 1 and {} hold different metadata between offsets {} and {}", i + 1, from.value(),
                          to.value()));
  }
}

}  // namespace moldau::scenarios
