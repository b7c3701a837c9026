#include <algorithm>
#include <charconv>

#include "core/wire/protocol/assign_replicas_to_dirs_request.hpp"
#include "core/wire/protocol/assign_replicas_to_dirs_response.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/handover.hpp"
#include "server/metadata/partition_change.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {

bool controller::elr_enabled() const {
  return has_eligible_leader_replicas(metadata_version()) &&
         latest_.feature_level("eligible.leader.replicas.version") > 0;
}

std::int32_t controller::min_insync_replicas(const topic& t) const {
  constexpr std::string_view name = "min.insync.replicas";
  std::int32_t out = options_.config->int32(name);
  for (const config_map* level : {&latest_.config_of(config_resource_type::topic, t.name),
                                  &latest_.config_of(config_resource_type::broker, "")}) {
    const auto it = level->find(name);
    if (it == level->end()) continue;
    std::from_chars(it->second.data(), it->second.data() + it->second.size(), out);
    break;
  }
  return out;
}

bool controller::unclean_elections(const topic& t) const {
  constexpr std::string_view name = "unclean.leader.election.enable";
  for (const config_map* level : {&latest_.config_of(config_resource_type::topic, t.name),
                                  &latest_.config_of(config_resource_type::broker, "")}) {
    if (const auto it = level->find(name); it != level->end()) return it->second == "true";
  }
  return options_.config->boolean(name);
}

partition_change controller::change_of_partition(const topic_id& id, const topic& t, const partition& p,
                                                 const broker_change& change) const {
  partition_change out{.before = &p,
                       .topic = id,
                       .metadata_version = metadata_version(),
                       .isr = p.isr,
                       .unclean = change.unclean,
                       .restarted = change.restarted,
                       .min_insync_replicas = min_insync_replicas(t),
                       .elr = elr_enabled(),
                       .election = unclean_elections(t) ? election::unclean : election::online};
  std::erase(out.isr, change.removed);
  std::erase(out.isr, change.unclean);
  // When brokers fail together, the ISR mustn't shrink one by one to a broker that is just as dead: the others would
  // lose their eligibility. They all stay eligible, and the first to send a heartbeat leads. Not where unclean
  // elections are allowed: a replica out of sync might then win against one that is merely late.
  const bool shrinks = out.isr.size() < p.isr.size() && out.election != election::unclean;
  if (out.elr && shrinks && std::ranges::none_of(out.isr, [this](broker_id one) { return is_responsive(one); })) {
    out.isr.clear();
  }
  if (options_.on_unclean_election) {
    out.on_unclean_election = [&](broker_id leader) { options_.on_unclean_election(t.name, p.id, leader); };
  }
  out.acceptable = [&, is_isr_empty = out.isr.empty()](broker_id broker) {
    if (broker == change.removed || broker == change.unclean || (is_isr_empty && !is_responsive(broker))) return false;
    const broker_registration* registered = latest_.find_broker(broker);
    const directory_id lies_in = broker == change.moved ? change.moved_to : p.directory_of(broker);
    return registered != nullptr && registered->may_be_online(lies_in) && registered->active();
  };
  out.hands_over = [this](broker_id broker) {
    const broker_registration* registered = latest_.find_broker(broker);
    return registered != nullptr && registered->features.contains(handover_feature);
  };
  return out;
}

void controller::change_leaders(const broker_change& change, const std::function<bool(const partition&)>& concerned,
                                record_list& out) const {
  const broker_id concerns = change.removed != no_broker ? change.removed : change.unclean;
  index_.any(concerns, latest_, [&](const topic& t, const partition& p) {
    if (!concerned(p)) return false;
    if (auto record = change_of_partition(t.id, t, p, change).build()) out.push_back(*std::move(record));
    return false;
  });
}

errc controller::assign_directory(const topic* of, partition_id id, const broker_registration& broker,
                                  const directory_id& directory, record_list& out) const {
  if (of == nullptr) return errc::unknown_topic_id;
  const partition* p = of->find(id);
  if (p == nullptr) return errc::unknown_topic_or_partition;
  if (std::ranges::find(p->replicas, broker.id) == p->replicas.end()) return errc::not_leader_or_follower;
  // What lies in a directory that has failed can't be served.
  const broker_change change{
      .removed = broker.may_be_online(directory) ? no_broker : broker.id, .moved = broker.id, .moved_to = directory};
  partition_change next = change_of_partition(of->id, *of, *p, change);
  next.directories = p->directories;
  for (std::size_t i = 0; i < p->replicas.size(); ++i) {
    if (p->replicas[i] == broker.id) next.directories->at(i) = directory;
  }
  if (auto record = next.build()) out.push_back(*std::move(record));
  return errc::none;
}

outcome<wire::protocol::assign_replicas_to_dirs_response> controller::assign_replicas_to_dirs(
    const wire::protocol::assign_replicas_to_dirs_request& request, std::int64_t now_ms) {
  wire::protocol::assign_replicas_to_dirs_response response;
  record_list out;
  const broker_registration* broker = latest_.find_broker(request.broker_id);
  if (!has_directories(metadata_version())) {
    response.error_code = errc::unsupported_version;
  } else if (broker == nullptr || broker->epoch != request.broker_epoch) {
    response.error_code = errc::stale_broker_epoch;
  } else {
    for (const auto& directory : request.directories) {
      auto& to_directory = response.directories.emplace_back();
      to_directory.id = directory.id;
      for (const auto& topic : directory.topics) {
        auto& to_topic = to_directory.topics.emplace_back();
        to_topic.topic_id = topic.topic_id;
        for (const auto& asked : topic.partitions) {
          to_topic.partitions.push_back(
              {.partition_index = asked.partition_index,
               .error_code = assign_directory(latest_.find_topic(topic.topic_id), asked.partition_index, *broker,
                                              directory.id, out)});
        }
      }
    }
  }
  return finish(std::move(response), std::move(out), now_ms);
}

}  // namespace moldau::metadata
