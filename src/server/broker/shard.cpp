#include "server/broker/shard.hpp"

#include <algorithm>
#include <chrono>
#include <functional>

#include "core/wire/protocol/api_keys.hpp"
#include "server/broker/access/client_address.hpp"
#include "server/broker/access/quota_meter.hpp"
#include "server/broker/authentication/authenticator.hpp"
#include "server/broker/connection.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/dispatch.hpp"
#include "server/broker/fetch_session.hpp"
#include "server/broker/metrics.hpp"
#include "server/broker/node_listeners.hpp"
#include "server/broker/refusals.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/replication/assignment_of.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/replication/replica_fetcher.hpp"
#include "server/broker/replication/replica_monitor.hpp"
#include "server/broker/schema_validator.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/transactions/transaction_service.hpp"
#include "server/broker/wiring/group_service.hpp"
#include "server/metadata/changes.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {
namespace {

/// How often idle and stalled connections are looked for, at least.
constexpr std::int64_t watch_interval_ms = 2'000;
/// After a client has stalled in a request, more such clients are expected for this long, and looked for this often.
constexpr auto stall_alert_time = std::chrono::seconds(5);
constexpr std::int64_t stall_alert_interval_ms = 50;
/// KIP-227: a session must have lived this long before a larger one may push it out.
constexpr auto session_eviction_age = std::chrono::minutes(2);

/// A little longer than clients wait by default between retries or commits, and between a group member's heartbeats.
constexpr auto next_request_within = std::chrono::milliseconds(1'200);
constexpr auto next_heartbeat_within = std::chrono::milliseconds(3'500);

rt::duration milliseconds(std::int64_t ms) {
  return std::chrono::milliseconds(ms);
}

}  // namespace

shard::shard(rt::world& world, control_plane& owner, options options)
    : world_(world),
      node_(owner),
      control_(owner),
      options_(options),
      log_(world.log().named("broker")),
      metrics_(std::make_unique<shard_metrics>(owner.registry())),
      quota_meter_(std::make_unique<broker::quota_meter>(world, owner.registry())),
      schemas_(std::make_unique<schema_validator>(world, owner)),
      budget_(options.request_memory_bytes),
      answers_(options.request_memory_bytes),
      sessions_(std::make_unique<fetch_sessions>(options.fetch_session_slots, session_eviction_age, world.core(),
                                                 world.core_count())),
      around_(std::make_unique<replica::surroundings>(replica::surroundings{
          .self = owner.id(),
          .ack_after_sync = options.ack_after_sync,
          .lag_max = milliseconds(options.replica_lag_max_ms),
          .brokers = [this](broker_id id) { return epoch_if_active(id); },
          .propose =
              [this](replica::isr_proposal what) {
                node_.main_world().post(
                    [this, proposal = std::move(what)]() mutable { control_.roles().propose(std::move(proposal)); });
              },
          .on_in_sync_changed = [this](const replica::partition& of,
                                       const std::vector<broker_id>& before) { monitor_->in_sync_changed(of, before); },
          .on_damaged = [this](const replica::partition& of) { monitor_->update(of); }})),
      fetcher_(std::make_unique<replica_fetcher>(*this)),
      monitor_(std::make_unique<replica_monitor>(*this)),
      groups_(std::make_unique<group_service>(*this)),
      transactions_(std::make_unique<transaction_service>(*this)),
      shares_(std::make_unique<share_service>(*this)) {}

shard::~shard() = default;

std::optional<std::int64_t> shard::epoch_if_active(broker_id id) const {
  const metadata::broker_registration* known = view_.image == nullptr ? nullptr : view_.image->find_broker(id);
  if (known == nullptr || !known->active()) return std::nullopt;
  return known->epoch;
}

remote_storage& shard::remote() {
  MOLDAU_ASSERT(remote_ != nullptr);
  return *remote_;
}

void shard::set_remote(std::unique_ptr<remote_storage> remote) {
  remote_ = std::move(remote);
}

shard& shard::on_core(unsigned core) {
  return node_.shard_of(core);
}

const topic_view* shard::find_topic(std::string_view name) {
  const auto cached = topics_.find(name);
  if (cached != topics_.end()) return cached->second.get();
  if (view_.image == nullptr) return nullptr;
  const metadata::topic* topic = view_.image->find_topic(name);
  if (topic == nullptr) return nullptr;
  metrics_->add_topic(topic->id, topic->name);
  auto made = std::make_unique<topic_view>(make_topic_view(*topic, *view_.image, *view_.config));
  return topics_.emplace(topic->name, std::move(made)).first->second.get();
}

const topic_view* shard::find_topic(const topic_id& id) {
  if (const auto cached = topics_by_id_.find(id); cached != topics_by_id_.end()) return cached->second;
  const metadata::topic* topic = view_.image == nullptr ? nullptr : view_.image->find_topic(id);
  return topic == nullptr ? nullptr : topics_by_id_.emplace(id, find_topic(topic->name)).first->second;
}

unsigned shard::core_of(const topic_id_partition& id) const {
  return storage::core_of(id.topic, id.partition, world_.core_count());
}

replica::partition* shard::find_partition(const topic_id_partition& id) const {
  const auto found = partitions_.find(id);
  return found == partitions_.end() ? nullptr : found->second.get();
}

rt::task<void> shard::open_partition(storage::log& log, topic_id_partition id, replica::assignment role) {
  replica::partition* partition = find_partition(id);
  if (partition == nullptr) {
    partition =
        partitions_.emplace(id, std::make_unique<replica::partition>(world_, log, id, *around_)).first->second.get();
  }
  const replica::partition::use held(*partition);
  const bool led = partition->leads();
  if (led && role.leader != around_->self) {
    close_coordinators(*partition);
  } else if (led && role.epoch.value() - 1 == partition->epoch().value()) {
    // With a larger step, another broker may have led in between.
    shares_->continue_lead(*partition);
  }
  const leader_epoch epoch = role.epoch;
  co_await partition->assume(std::move(role));
  // On a stalled disk, a later role may have come meanwhile. Its own call does the rest.
  if (partition->closed() || (!led && partition->leads() && partition->epoch() > epoch)) co_return;
  // The role may have waited for its disk, and be older than the image by now.
  if (!led && is_deposed(*partition)) partition->resign();
  // What an unregistered broker leads by the metadata is what it led before it was stopped: it is elected anew soon.
  if (!led && partition->leads() && node_.broker_epoch() >= 0) {
    groups_->open(*partition);
    transactions_->open(*partition);
    shares_->open(*partition);
  }
  fetcher_->update(*partition);
  monitor_->update(*partition);
  if (remote_ != nullptr) remote_->update(*partition);
  if (laggards_timer_ == nullptr && partition->state().replicas.size() > 1) watch_followers();
}

bool shard::is_deposed(const replica::partition& partition) const {
  const metadata::partition* known = find_partition_in(image(), partition.id());
  return partition.leads() && (known == nullptr || known->leader != around_->self);
}

void shard::close_coordinators(replica::partition& partition) {
  groups_->close(partition);
  transactions_->close(partition);
  shares_->end_lead(partition);
}

void shard::end_deposed_leads(const metadata::image_changes& changes) {
  std::vector<replica::partition::use> deposed;
  const auto check = [&](replica::partition* partition) {
    if (partition != nullptr && is_deposed(*partition)) deposed.emplace_back(*partition);
  };
  if (changes.topics_deleted.empty()) {
    for (const auto& [topic, changed] : changes.partitions) {
      for (const partition_id id : changed) check(find_partition({topic, id}));
    }
  } else {
    for (const auto& [id, partition] : partitions_) check(partition.get());
  }
  for (const auto& partition : deposed) {
    close_coordinators(*partition);
    partition->resign();
  }
}

void shard::end_lead(const topic_id_partition& id, leader_epoch epoch) {
  replica::partition* found = find_partition(id);
  if (found == nullptr || !found->leads() || found->epoch() > epoch) return;
  const replica::partition::use partition(*found);
  close_coordinators(*partition);
  partition->resign();
}

void shard::begin_leaving() {
  around_->is_leaving = true;
}

void shard::watch_followers() {
  if (stopping_) return;
  laggards_timer_ = world_.post_at(world_.now() + around_->lag_max / 2, [this] {
    const auto fired = std::move(laggards_timer_);
    for (const auto& [id, partition] : partitions_) partition->look_for_laggards();
    watch_followers();
  });
}

void shard::resign_all() {
  std::vector<replica::partition::use> all;
  for (const auto& [id, partition] : partitions_) {
    if (partition->state().replicas.size() > 1) all.emplace_back(*partition);
  }
  for (const auto& one : all) one->resign();
}

std::optional<broker_id> shard::reader_in_rack(const replica::partition& of, std::string_view rack, offset from) const {
  if (!options_.reads_in_own_rack || rack.empty() || !of.leads()) return std::nullopt;
  const auto is_there = [&](broker_id id) {
    const metadata::broker_registration* known = image().find_broker(id);
    return known != nullptr && known->active() && known->rack == rack;
  };
  if (is_there(around_->self)) return std::nullopt;
  return of.followers().best_reader(from, is_there);
}

rt::task<void> shard::close_partition(topic_id_partition id) {
  const auto found = partitions_.find(id);
  if (found == partitions_.end()) co_return;
  // Out of the map first, so that nobody finds it while the last users leave.
  auto gone = std::move(found->second);
  partitions_.erase(found);
  monitor_->forget(id);
  close_coordinators(*gone);
  co_await fetcher_->close(std::move(gone));
}

void shard::publish(cluster_view view, const metadata::image_changes& changes) {
  const bool broker_config_changed = view.config != view_.config;
  const auto before = std::exchange(view_, std::move(view));
  topics_by_id_.clear();
  if (broker_config_changed) {
    topics_.clear();
    if (view_.config != nullptr) fetch_bytes_max_ = view_.config->int32("fetch.max.bytes");
  }
  const auto forget = [&](const topic_id& id) {
    if (before.image == nullptr) return;
    if (const metadata::topic* topic = before.image->find_topic(id)) topics_.erase(topic->name);
  };
  for (const auto& [id, name] : changes.topics_deleted) {
    forget(id);
    metrics_->remove_topic(id);
  }
  for (const auto& [id, partitions] : changes.partitions) forget(id);
  for (const auto& resource : changes.configs) {
    if (resource.type == metadata::config_resource_type::topic) topics_.erase(resource.name);
  }
  end_deposed_leads(changes);
  for (const auto& [topic, changed] : changes.partitions) {
    for (const partition_id id : changed) {
      replica::partition* partition = find_partition({topic, id});
      const metadata::partition* known = find_partition_in(image(), {topic, id});
      if (partition == nullptr || !partition->leads() || known == nullptr) continue;
      // A leader that is asked to hand over mustn't wait for its disk as other roles do, because that may hang.
      if (known->is_handing_over && known->leader_epoch == partition->epoch()) {
        running_.spawn(partition->assume(assignment_of(image(), topic, *known)));
      }
    }
  }
  groups_->on_publish(changes.topics_deleted);
  transactions_->on_publish();
  shares_->on_publish();
  fetcher_->try_again();
}

void shard::serve(std::unique_ptr<rt::connection> socket, std::string listener, std::uint64_t login_ticket) {
  if (stopping_) return;
  if (!watch_timer_) running_.spawn(watch_connections());
  running_.spawn(run_connection(world_.net().adopt(std::move(socket)), std::move(listener), login_ticket));
}

void shard::evict_login(std::uint64_t ticket) {
  const auto found = pending_logins_.find(ticket);
  if (const auto evicted = found == pending_logins_.end() ? nullptr : found->second.lock()) evicted->close();
}

void shard::end_login(peer_info& peer) {
  const std::uint64_t ticket = std::exchange(peer.login_ticket, 0);
  pending_logins_.erase(ticket);
  control_.ports().login_ended(peer.listener, ticket);
}

rt::task<void> shard::run_connection(std::unique_ptr<rt::connection> socket, std::string listener,
                                     std::uint64_t login_ticket) {
  const std::string host = socket->remote().host;
  peer_info peer;
  peer.listener = listener;
  peer.host = "/" + host;
  peer.address = canonical_address(host);
  peer.login_ticket = login_ticket;
  peer.controller = std::ranges::any_of(
      node_.listeners(), [&](const advertised_listener& one) { return one.controller && one.name == peer.listener; });
  const auto guard = authenticator::guard(*this, listener, socket);
  const auto place = connections_.insert(
      connections_.end(), std::make_shared<connection>(world_, std::move(socket), std::move(peer), *this, budget_,
                                                       answers_, options_.limits, guard.get()));
  if (login_ticket != 0) pending_logins_.emplace(login_ticket, *place);
  metrics_->connection_opened();
  co_await (*place)->run();
  sessions_->connection_closed(&(*place)->peer());
  shares_->connection_closed((*place)->peer());
  connections_.erase(place);
  metrics_->connection_closed();
  control_.ports().connection_closed(world_, host, listener);
  if (pending_logins_.erase(login_ticket) > 0) control_.ports().login_ended(listener, login_ticket);
}

rt::task<void> shard::watch_connections() {
  const bool closes_idle = options_.idle_max_ms >= 0;
  const std::int64_t every_ms =
      closes_idle ? std::clamp<std::int64_t>(options_.idle_max_ms / 4, 1, watch_interval_ms) : watch_interval_ms;
  rt::time_point alert_until = rt::time_point::min();
  while (!stopping_) {
    const bool is_alert = world_.now() < alert_until;
    budget_.expect_stalls(is_alert);
    const std::int64_t wait_ms = is_alert ? std::min(every_ms, stall_alert_interval_ms) : every_ms;
    watch_timer_ = world_.post_at(world_.now() + milliseconds(wait_ms), [this] { watch_tick_.notify_all(); });
    co_await watch_tick_.wait();
    const rt::time_point now = world_.now();
    const std::int64_t idle_max_ms = options_.idle_max_ms;
    for_all_connections([&](connection& one) {
      // Requests that don't come to an end hold memory that others wait for: a few such clients would stop all.
      const connection::stall stalled = one.look_for_stall();
      // Closing a worker's connection would release the job that it is running.
      const bool idle = closes_idle && one.last_active() < now - milliseconds(idle_max_ms) &&
                        !shares_->may_hold_locks(one.peer(), now - one.last_active());
      const bool blocks_requests =
          (stalled.in || (is_alert && one.is_silent_after_memory_wait())) && budget_.is_short();
      if (blocks_requests) {
        alert_until = now + stall_alert_time;
        budget_.expect_stalls(true);
      }
      const bool blocks_others = blocks_requests || (stalled.out && answers_.is_short());
      if (blocks_others) {
        refused(fmt::format("a client at {}: it stalled while {}, and others wait for the memory that it holds",
                            one.peer().host, blocks_requests ? "sending a request" : "receiving a response"));
      }
      if (idle || blocks_others) one.close();
    });
  }
}

void shard::for_all_connections(const std::function<void(connection&)>& act) {
  const std::vector<std::shared_ptr<connection>> now(connections_.begin(), connections_.end());
  for (const auto& one : now) act(*one);
}

void shard::note_client(const request& what) {
  using wire::protocol::api_key;
  rt::duration within = next_request_within;
  switch (static_cast<api_key>(what.api_key)) {
    case api_key::fetch:
      // Followers, ours and Apache Kafka's, learn of new leaders from the metadata.
      if (what.peer->controller || what.client_id.starts_with("broker-")) return;
      break;
    case api_key::heartbeat:
    case api_key::consumer_group_heartbeat:
    case api_key::share_group_heartbeat:
    case api_key::streams_group_heartbeat:
    case api_key::sync_group:
      within = next_heartbeat_within;
      break;
    case api_key::produce:
    case api_key::list_offsets:
    case api_key::offset_commit:
    case api_key::join_group:
    case api_key::txn_offset_commit:
    case api_key::end_txn:
    case api_key::share_fetch:
    case api_key::share_acknowledge:
      break;
    default:
      return;
  }
  clients_expected_until_ = std::max(clients_expected_until_, world_.now() + within);
}

void shard::send_readers_away() {
  std::vector<replica::partition::use> all;
  all.reserve(partitions_.size());
  for (const auto& [id, partition] : partitions_) all.emplace_back(*partition);
  for (const auto& one : all) one->send_readers_away();
}

rt::task<void> shard::drain(rt::time_point deadline) {
  stopping_ = true;
  on_stop_.call_all();
  watch_tick_.notify_all();
  for_all_connections([](connection& one) { one.stop_reading(); });
  // The timer outlives this core's connections: those of other cores may wait for its partitions.
  drain_deadline_ = world_.post_at(deadline, [this] {
    resign_all();
    for_all_connections([](connection& one) { one.close(); });
  });
  co_await running_.drained();
  // The cores close one after the other, and the later ones' followers would keep the disk busy meanwhile.
  fetcher_->halt();
}

rt::task<void> shard::close() {
  drain_deadline_.reset();
  laggards_timer_.reset();
  monitor_->stop();
  if (remote_ != nullptr) co_await remote_->stop();
  co_await fetcher_->stop();
  resign_all();
  co_await groups_->stop();
  co_await shares_->shut_down();
  co_await transactions_->shut_down();
  for (auto& [id, partition] : partitions_) co_await partition->close();
  partitions_.clear();
}

void shard::refused(std::string reason) {
  node_.refusals().tell(std::move(reason));
}

std::unexpected<error> shard::refuse_group_protocol(std::string_view why) {
  node_.refusals().warn_once(fmt::format("refused a group's member. {}", why));
  return fail(errc::unsupported_version);
}

rt::task<answer> shard::handle(request& what) {
  return dispatch(*this, what);
}

}  // namespace moldau::broker
