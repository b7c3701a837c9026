#include "server/broker/lag/lag_meter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <set>
#include <utility>

#include "core/wire/protocol/consumer_protocol_assignment.hpp"
#include "core/wire/reader.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/lag/backlog_calls.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/leader_backlogs.hpp"
#include "server/broker/share/state_calls.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/broker/wiring/group_service.hpp"
#include "server/coord/streams/streams_response.hpp"

namespace moldau::broker {
namespace {

constexpr std::chrono::seconds lag_measurement_timeout{3};

void add_committed_offsets(const coord::offset_store::topics& committed, const metadata::image& image, group_lag& to) {
  for (const auto& [name, partitions] : committed) {
    const metadata::topic* topic = image.find_topic(name);
    if (topic == nullptr) continue;
    for (const auto& [id, one] : partitions) {
      if (one.offset < offset(0) || topic->find(id) == nullptr) continue;
      to.topics[name].push_back({.id = {topic->id, id}, .at = one.offset});
    }
  }
}

std::set<topic_id_partition> active_input_partitions(const coord::streams_state& group, const metadata::image& image) {
  std::set<topic_id_partition> out;
  for (const auto& [id, member] : group.members) {
    const coord::hosted_partitions inputs = coord::input_partitions(group, member, image);
    for (const auto& [name, partitions] : inputs.active) {
      for (const partition_id partition : partitions) out.insert({image.find_topic(name)->id, partition});
    }
  }
  return out;
}

std::set<topic_id_partition> assigned_partitions(const coord::group_coordinator& coordinator, const std::string& group,
                                                 const metadata::image& image) {
  using wire::protocol::consumer_protocol_assignment;
  std::set<topic_id_partition> out;
  if (const auto* consumer = coordinator.find_consumer(group)) {
    for (const auto& [id, member] : consumer->members()) {
      for (const auto& [partition, epoch] : member.current.assigned) out.insert(partition);
    }
  }
  if (const auto* streams = coordinator.find_streams(group)) return active_input_partitions(streams->state(), image);
  const auto* classic = coordinator.find_classic(group);
  if (classic == nullptr || !classic->uses_consumer_protocol()) return out;
  for (const auto& [id, member] : classic->members()) {
    wire::reader in(member.assignment);
    const std::int16_t version = std::min(in.i16(), consumer_protocol_assignment::max_version);
    const auto assignment = consumer_protocol_assignment::decode(in, version);
    if (!assignment) continue;
    for (const auto& one : assignment->assigned_partitions) {
      const metadata::topic* topic = image.find_topic(one.topic);
      if (topic == nullptr) continue;
      for (const partition_id partition : one.partitions) out.insert({topic->id, partition});
    }
  }
  return out;
}

void add_uncommitted_partitions(std::set<topic_id_partition> assigned, const metadata::image& image, group_lag& to) {
  for (const auto& [name, positions] : to.topics) {
    for (const group_lag::position& one : positions) assigned.erase(one.id);
  }
  for (const topic_id_partition& id : assigned) {
    const metadata::topic* topic = image.find_topic(id.topic);
    if (topic != nullptr && topic->find(id.partition) != nullptr) to.topics[topic->name].push_back({.id = id});
  }
}

std::vector<group_lag> coordinated_groups(shard& at) {
  std::vector<group_lag> out;
  for (const coord::group_coordinator* coordinator : at.groups().loaded()) {
    for (const coord::listed_group& listed : coordinator->list({})) {
      group_lag& group = out.emplace_back(group_lag{.id = listed.id, .is_share_group = listed.type == "share"});
      if (const auto* classic = coordinator->find_classic(group.id)) group.members = classic->members().size();
      if (const auto* consumer = coordinator->find_consumer(group.id)) group.members = consumer->members().size();
      if (const auto* streams = coordinator->find_streams(group.id)) group.members = streams->state().members.size();
      if (const auto* history = coordinator->find_rebalances(group.id)) {
        for (const auto& [reason, count] : history->totals()) group.rebalance_totals[name(reason)] = count;
        group.recent_rebalances = history->report(at.groups().now_ms());
      }
      if (!group.is_share_group) {
        if (const auto* offsets = coordinator->offsets().find(group.id)) {
          add_committed_offsets(*offsets, at.image(), group);
        }
        add_uncommitted_partitions(assigned_partitions(*coordinator, group.id, at.image()), at.image(), group);
        continue;
      }
      group.members = coordinator->describe_share(group.id).members.size();
      for (const topic_id_partition& id : coordinator->share_partitions(group.id)) {
        if (const auto* topic = at.image().find_topic(id.topic)) group.topics[topic->name].push_back({.id = id});
      }
    }
  }
  return out;
}

}  // namespace

struct lag_meter::measurement {
  std::vector<group_lag> groups;
  bool is_done = false;
  /// Also notified when a caller's time is over.
  rt::event done;
};

lag_meter::lag_meter(control_plane& owner) : node_(owner) {}
lag_meter::~lag_meter() = default;

rt::task<std::vector<group_lag>> lag_meter::measure() {
  if (is_stopped_) co_return std::vector<group_lag>();
  rt::world& world = node_.main_world();
  std::shared_ptr<measurement> joined = current_;
  if (joined == nullptr) {
    joined = current_ = std::make_shared<measurement>();
    running_.spawn(run(joined));
  }
  const rt::time_point deadline = world.now() + lag_measurement_timeout;
  // Posted, because waking this task destroys the timer.
  const auto timer = world.post_at(deadline, [&world, joined] { world.post([joined] { joined->done.notify_all(); }); });
  while (!joined->is_done && world.now() < deadline) co_await joined->done.wait();
  co_return joined->groups;
}

rt::task<void> lag_meter::run(std::shared_ptr<measurement> into) {
  shard& home = node_.shard_of(0);
  if (link_ == nullptr) {
    link_ = std::make_unique<broker_link>(
        home.world(), broker_link::options{.connections = node_.connections(),
                                           .client_id = fmt::format("lag-meter-{}", node_.id().value()),
                                           .find = [&home](broker_id id) { return endpoint_between_brokers(home, id); },
                                           .connect_timeout_ms = 1'000,
                                           .request_timeout_ms = 2'500});
  }
  for (unsigned core = 0; core < node_.core_count(); ++core) {
    auto groups = co_await home.world().call_on(
        core, [&]() -> rt::task<std::vector<group_lag>> { co_return coordinated_groups(node_.shard_of(core)); });
    std::ranges::move(groups, std::back_inserter(into->groups));
  }
  std::vector<backlog_query> queries;
  for (group_lag& group : into->groups) {
    if (group.is_share_group) continue;
    for (auto& [name, positions] : group.topics) {
      for (group_lag::position& one : positions) queries.push_back({one.id, std::max(one.at, offset(0)), &one.waiting});
    }
  }
  rt::gate asking;
  asking.spawn(find_backlogs(home, *link_, queries));
  co_await measure_share_groups(into->groups);
  co_await asking.drained();
  current_.reset();
  into->is_done = true;
  into->done.notify_all();
}

rt::task<void> lag_meter::measure_share_groups(std::vector<group_lag>& groups) {
  std::vector<coord::share_state_request> requests;
  std::vector<group_lag::position*> positions;
  for (group_lag& group : groups) {
    if (!group.is_share_group) continue;
    for (auto& [name, of_topic] : group.topics) {
      for (group_lag::position& one : of_topic) {
        requests.push_back({coord::share_operation::summarize, {group.id, one.id}});
        positions.push_back(&one);
      }
    }
  }
  const auto states = co_await ask_share_coordinators(node_.shard_of(0), requests);
  std::vector<share_backlog_query> counts;
  std::vector<group_lag::position*> counted;
  for (std::size_t i = 0; i < states.size(); ++i) {
    if (states[i].error != errc::none) continue;
    group_lag::position& one = *positions[i];
    one.at = states[i].state.start;
    one.finished = std::max(states[i].state.complete_count, 0);
    if (one.at == no_offset) {
      // The group's first fetch will choose its start.
      one.waiting = backlog();
    } else {
      counts.push_back({requests[i].key});
      counted.push_back(&one);
    }
  }
  co_await find_share_backlogs(node_.shard_of(0), *link_, counts, false);
  std::vector<backlog_query> queries;
  for (std::size_t i = 0; i < counts.size(); ++i) {
    group_lag::position& one = *counted[i];
    if (counts[i].found) {
      one.waiting = backlog{.records = counts[i].found->unfinished, .oldest_ms = counts[i].found->oldest_ms};
      one.finished = 0;
    } else if (counts[i].has_leader_responded) {
      queries.push_back({one.id, one.at, &one.waiting});
    }
  }
  co_await find_backlogs(node_.shard_of(0), *link_, queries);
}

rt::task<void> lag_meter::stop() {
  is_stopped_ = true;
  if (link_ != nullptr) link_->close();
  co_await running_.drained();
}

}  // namespace moldau::broker
