#include "server/broker/share/share_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "server/broker/group_call.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/share_partition.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

share_service::share_service(shard& at)
    : host_of(at, {.topic = share_state_topic,
                   .log_name = "shares",
                   .load_buffer_property = "share.coordinator.load.buffer.size"}),
      metrics_(at.owner().registry()) {}

share_service::~share_service() = default;

broker_link& share_service::link() {
  if (link_ == nullptr) link_ = std::make_unique<broker_link>(link_to_brokers(shard_, "share-groups"));
  if (is_stopped_) link_->close();
  return *link_;
}

broker_link& share_service::lag_link() {
  if (lag_link_ == nullptr) lag_link_ = std::make_unique<broker_link>(link_to_brokers(shard_, "share-lag"));
  if (is_stopped_) lag_link_->close();
  return *lag_link_;
}

void share_service::spawn(rt::task<void> what) {
  if (!is_stopped_) tasks_.spawn(std::move(what));
}

std::unique_ptr<coord::coordinator> share_service::make_coordinator(partition_id partition,
                                                                    coord::runtime::appender appender) {
  const config::broker_config& config = shard_.config();
  const std::weak_ptr<slot> own = slots_.at(partition);
  coord::share_state_options settings{
      .updates_per_snapshot = config.int32("share.coordinator.snapshot.update.records.per.snapshot"),
      .write_timeout_ms = config.int32("share.coordinator.write.timeout.ms"),
      .prune_interval_ms = config.int32("share.coordinator.state.topic.prune.interval.ms"),
      .topic_exists = [this](const topic_id& id) { return shard_.image().find_topic(id) != nullptr; },
      .on_prunable = [this, own](offset start) { spawn(prune(own, start)); }};
  return std::make_unique<coord::share_state_coordinator>(std::move(settings), std::move(appender),
                                                          world_.log().named("shares"));
}

wire::codec share_service::codec() const {
  const auto number =
      static_cast<std::size_t>(shard_.config().int32("share.coordinator.state.topic.compression.codec"));
  return number < wire::codec_count ? static_cast<wire::codec>(number) : wire::codec::none;
}

rt::task<void> share_service::prune(std::weak_ptr<slot> of, offset start) {
  co_await world_.sleep_for({});
  const auto one = of.lock();
  if (one == nullptr || one->closing || start <= one->partition->log().log_start()) co_return;
  const replica::partition::use held(*one->partition);
  // Without `log.flush.ack` the new snapshots may not be on the disk yet.
  auto done = co_await held->log().await_synced(held->high_watermark());
  if (done && !one->closing) done = co_await held->log().delete_records(start);
  if (!done)
    shard_.log().warn("cannot prune {}-{}: {}", share_state_topic, held->id().partition.value(), done.error().message);
}

result<std::shared_ptr<share_partition>> share_service::find_partition(std::string_view group,
                                                                       const topic_id_partition& id, bool may_create) {
  const replica::partition* partition = shard_.find_partition(id);
  if (partition == nullptr || !partition->leads() || is_stopped_) {
    return fail(errc::not_leader_or_follower, "This broker doesn't lead the partition.");
  }
  if (const auto groups = partitions_.find(id); groups != partitions_.end()) {
    if (const auto found = groups->second.find(group); found != groups->second.end()) {
      if (found->second->epoch() == partition->epoch()) return found->second;
      // Another broker may have led in between.
      remove_partition(*found->second);
    }
  }
  if (!may_create)
    return fail(errc::invalid_record_state, "The member holds no records: the partition has a new leader.");
  return partitions_[id][std::string(group)] =
             std::make_shared<share_partition>(*this, coord::share_key{std::string(group), id}, *partition);
}

void share_service::remove_partition(const share_partition& which) {
  const auto groups = partitions_.find(which.key().id);
  if (groups == partitions_.end()) return;
  const auto found = groups->second.find(which.key().group);
  if (found == groups->second.end() || found->second.get() != &which) return;
  const auto gone = std::move(found->second);
  groups->second.erase(found);
  if (groups->second.empty()) partitions_.erase(groups);
  gone->close();
}

void share_service::end_lead(const replica::partition& partition) {
  close(partition);
  if (!reopening_.contains(partition.id())) close_partitions(partition.id());
}

void share_service::continue_lead(const replica::partition& partition) {
  const auto groups = partitions_.find(partition.id());
  if (groups == partitions_.end()) return;
  for (const auto& [group, one] : groups->second) {
    if (one->epoch() == partition.epoch()) one->advance_epoch();
  }
}

void share_service::end_reopening(const topic_id_partition& id) {
  reopening_.erase(id);
  const replica::partition* partition = shard_.find_partition(id);
  if (partition == nullptr || !partition->leads()) close_partitions(id);
}

void share_service::close_partitions(const topic_id_partition& id) {
  const auto gone = partitions_.extract(id);
  if (gone.empty()) return;
  for (const auto& [group, one] : gone.mapped()) one->close();
}

rt::task<result<share_sessions::view>> share_service::advance_session(const share_session_key& key,
                                                                      share_sessions::step next,
                                                                      const peer_info& peer) {
  // A member that has reconnected may have lost a response. Its jobs are released as if the old connection had ended.
  const bool has_opened_here = opened_.contains(&peer) && opened_.at(&peer).contains(key);
  if (next.epoch == share_sessions::open_epoch && !has_opened_here) co_await close_session(key, std::nullopt);
  auto out = co_await world_.call_on(0, [&]() -> rt::task<result<share_sessions::view>> {
    share_service& table = shard_.on_core(0).shares();
    auto advanced = table.sessions_.advance(key, next);
    table.metrics_.sessions->set(static_cast<double>(table.sessions_.size()));
    co_return advanced;
  });
  if (out && next.epoch == share_sessions::open_epoch) opened_[&peer][key] = out->id;
  if (const auto own = opened_.find(&peer); next.epoch == share_sessions::close_epoch && own != opened_.end()) {
    own->second.erase(key);
  }
  co_return out;
}

rt::task<void> share_service::close_session(share_session_key key, std::optional<std::uint64_t> id) {
  const auto left = co_await world_.call_on(0, [&]() -> rt::task<std::optional<share_sessions::leftovers>> {
    share_service& table = shard_.on_core(0).shares();
    auto closed = table.sessions_.close(key, id);
    table.metrics_.sessions->set(static_cast<double>(table.sessions_.size()));
    co_return closed;
  });
  for (unsigned core = 0; left && core < world_.core_count(); ++core) {
    const auto is_there = [&](const topic_id_partition& one) { return shard_.core_of(one) == core; };
    if (std::ranges::none_of(left->partitions, is_there)) continue;
    co_await world_.call_on(core, [&]() -> rt::task<void> {
      for (const topic_id_partition& one : left->partitions) {
        if (const auto found = shard_.on_core(core).shares().find_partition(key.group, one, false)) {
          (*found)->release_all(left->holder);
        }
      }
      co_return;
    });
  }
}

void share_service::note_heartbeat(const peer_info& peer, share_session_key key, bool is_member) {
  if (is_member) {
    members_[&peer].insert(std::move(key));
  } else {
    members_[&peer].erase(key);
  }
}

rt::task<void> share_service::report_disconnect(share_session_key key) {
  // If the coordinator has moved, the member's session timeout applies.
  static_cast<void>(co_await ask_group<bool>(shard_, key.group, [&](auto& coordinator, coord::instant now, auto reply) {
    coordinator.note_share_disconnect(key.group, key.member, now);
    reply(true);
  }));
}

bool share_service::may_hold_locks(const peer_info& peer, rt::duration idle_time) const {
  const auto own = opened_.find(&peer);
  return own != opened_.end() && std::ranges::any_of(own->second, [&](const auto& session) {
           return idle_time < std::chrono::milliseconds(coord::delivery_settings::lock_duration_of(
                                  shard_.image(), shard_.config(), session.first.group));
         });
}

void share_service::connection_closed(const peer_info& peer) {
  if (const auto members = members_.extract(&peer); !members.empty() && !shard_.stopping()) {
    for (const share_session_key& key : members.mapped()) spawn(report_disconnect(key));
  }
  const auto gone = opened_.extract(&peer);
  if (gone.empty()) return;
  for (const auto& [key, id] : gone.mapped()) spawn(close_session(key, id));
}

void share_service::on_publish() {
  refresh();
  if (link_ != nullptr) drop_fenced_brokers(shard_, *link_);
  if (lag_link_ != nullptr) drop_fenced_brokers(shard_, *lag_link_);
}

rt::task<void> share_service::shut_down() {
  is_stopped_ = true;
  for (const auto& [id, groups] : std::exchange(partitions_, {})) {
    for (const auto& [group, one] : groups) one->close();
  }
  if (link_ != nullptr) link_->close();
  if (lag_link_ != nullptr) lag_link_->close();
  co_await stop();
  co_await tasks_.drained();
}

}  // namespace moldau::broker
