#include "server/broker/wiring/lead_confirmation.hpp"

#include <fmt/format.h>

#include <utility>

#include "core/rt/spawn.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/publishing/metadata_publisher.hpp"
#include "server/broker/refusals.hpp"
#include "server/broker/shard.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t lead_confirmation_timeout_ms = 1'000;

}  // namespace

lead_confirmation::lead_confirmation(shard& at, std::string_view topic)
    : shard_(at),
      topic_(topic),
      link_(at.world(), {.connections = at.owner().connections(),
                         .client_id = fmt::format("lead-confirmation-{}", at.owner().id().value()),
                         .find = [&at](broker_id id) { return endpoint_between_brokers(at, id); },
                         .connect_timeout_ms = lead_confirmation_timeout_ms,
                         .request_timeout_ms = lead_confirmation_timeout_ms}),
      on_stop_([this] { link_.close(); }) {
  at.on_stop(on_stop_);
}

std::vector<broker_id> lead_confirmation::possible_successors(const replica::partition& of) const {
  const replica::assignment& state = of.state();
  // An open proposal may have added any replica. And without another in-sync replica, any may win an unclean election.
  const bool is_any_possible = of.followers().has_open_proposal() || state.in_sync.size() < 2;
  std::vector<broker_id> out = state.replicas;
  std::erase_if(out, [&](broker_id id) {
    return id == state.leader || !(is_any_possible || state.is_in_sync(id) || state.is_eligible(id));
  });
  return out;
}

rt::task<void> lead_confirmation::refresh(broker_id broker, rt::time_point since) {
  peer_view& peer = peers_.try_emplace(broker, shard_.world()).first->second;
  const auto turn = co_await peer.asking.lock();
  if (peer.asked_at > since) co_return;
  const rt::time_point asked_at = shard_.world().now();
  std::map<partition_id, known_lead> leads;
  // A fenced broker is most likely down, so a request would only wait for its timeout.
  if (const auto* known = shard_.image().find_broker(broker); known != nullptr && !known->fenced) {
    wire::protocol::metadata_request request;
    request.topics.emplace().emplace_back().name = topic_;
    request.allow_auto_topic_creation = false;
    const auto got = co_await link_.ask<wire::protocol::metadata_response>(broker, request);
    if (got && got->message.topics.size() == 1) {
      for (const auto& one : got->message.topics.front().partitions) {
        leads[one.partition_index] = {one.leader_id, one.leader_epoch};
      }
    }
  }
  peer.asked_at = asked_at;
  peer.leads = std::move(leads);
}

rt::task<bool> lead_confirmation::confirm(partition_id partition, rt::time_point since) {
  const metadata::topic* topic = shard_.image().find_topic(topic_);
  const replica::partition* own = topic == nullptr ? nullptr : shard_.find_partition({topic->id, partition});
  if (own == nullptr || !own->leads()) co_return false;
  const leader_epoch epoch = own->epoch();
  const std::vector<broker_id> others = possible_successors(*own);
  rt::gate asking;
  for (const broker_id broker : others) asking.spawn(refresh(broker, since));
  co_await asking.drained();
  bool have_all_responded = true;
  for (const broker_id broker : others) {
    const auto& leads = peers_.at(broker).leads;
    const auto known = leads.find(partition);
    if (known == leads.end()) {
      have_all_responded = false;
    } else if (known->second.epoch > epoch && known->second.leader != shard_.owner().id()) {
      co_return false;
    }
  }
  if (have_all_responded) co_return true;
  // A current image has closed the coordinator if there is a successor.
  if (!co_await shard_.world().call_on(0, [&] { return shard_.control().publisher().confirm_current(since); })) {
    if (!shard_.stopping()) {
      shard_.owner().refusals().warn_once(fmt::format(
          "refused to read from {}: this broker reaches neither all of the partition's replicas nor the controllers, "
          "so another broker may have newer records",
          topic_));
    }
    co_return false;
  }
  co_return true;
}

}  // namespace moldau::broker
