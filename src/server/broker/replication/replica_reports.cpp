#include "server/broker/replication/replica_reports.hpp"

#include <fmt/format.h>

#include <chrono>
#include <string>

#include "server/broker/node_services.hpp"
#include "server/broker/replication/replica_monitor.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/partition_change.hpp"

namespace moldau::broker {
namespace {

/// Longer than the controller waits for other replicas by default.
constexpr auto first_leaderless_warning = std::chrono::seconds(15);
constexpr auto between_leaderless_warnings = std::chrono::minutes(1);

}  // namespace

rt::task<std::vector<metadata::replica_report>> replica_reports::collect(std::shared_ptr<const metadata::image> image) {
  std::vector<metadata::replica_report> out;
  std::vector<topic_id_partition> leaderless;
  for (unsigned core = 0; core < node_.main_world().core_count(); ++core) {
    const replica_monitor& monitor = node_.shard_of(core).monitor();
    if (!monitor.has_reports()) continue;
    const auto of_core = co_await node_.main_world().call_on(
        core, [&]() -> rt::task<std::vector<metadata::replica_report>> { co_return monitor.reports(); });
    for (const metadata::replica_report& one : of_core) {
      const metadata::partition* partition = find_partition_in(*image, one.partition);
      if (partition == nullptr) continue;
      if (partition->leader == no_broker) leaderless.push_back(one.partition);
      // The controller needn't hear of a replica that is being filled, unless it counts on it.
      if (partition->leader == no_broker || one.condition == metadata::log_condition::corrupt ||
          one.condition == metadata::log_condition::ahead_of_leader ||
          metadata::has_replica(partition->eligible_leader_replicas, node_.id())) {
        out.push_back(one);
      }
    }
  }
  warn_of_leaderless(*image, leaderless);
  co_return out;
}

void replica_reports::warn_of_leaderless(const metadata::image& image,
                                         const std::vector<topic_id_partition>& leaderless) {
  if (leaderless.empty()) return next_leaderless_warning_.reset();
  if (!next_leaderless_warning_) next_leaderless_warning_ = node_.main_world().now() + first_leaderless_warning;
  if (node_.main_world().now() < *next_leaderless_warning_) return;
  next_leaderless_warning_ = node_.main_world().now() + between_leaderless_warnings;
  const metadata::topic& topic = *image.find_topic(leaderless.front().topic);
  const metadata::partition& partition = *topic.find(leaderless.front().partition);
  std::vector<broker_id> absent = partition.replicas;
  std::erase_if(absent, [&](broker_id id) {
    const metadata::broker_registration* broker = image.find_broker(id);
    return broker != nullptr && broker->active();
  });
  const std::string remedy = absent.empty() ? "Bring back the log directories that are missing"
                                            : fmt::format("Start broker(s) {}", list_brokers(absent));
  node_.main_world()
      .log()
      .named("replicas")
      .warn(
          "{} partition(s), such as {}-{}, have no leader: no running replica is known to hold every acknowledged "
          "record. "
          "{}, or accept that records may be lost: moldau cluster elect --unclean {}",
          leaderless.size(), topic.name, partition.id.value(), remedy, topic.name);
}

}  // namespace moldau::broker
