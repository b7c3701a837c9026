#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/rt/callback_list.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"
#include "core/wire/compression.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/broker/cluster_view.hpp"
#include "server/broker/memory_budget.hpp"
#include "server/broker/request_handler.hpp"
#include "server/broker/waiting_produces.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::metadata {
struct image_changes;
}
namespace moldau::replica {
struct assignment;
class partition;
struct surroundings;
}  // namespace moldau::replica
namespace moldau::storage {
class log;
}

namespace moldau::broker {

class connection;
class control_plane;
class fetch_sessions;
class group_service;
class node_services;
class quota_meter;
class remote_storage;
class replica_fetcher;
class replica_monitor;
class schema_validator;
class shard_metrics;
class share_service;
class transaction_service;
struct topic_view;

/// One core's part of a broker: its connections, the partitions that live on it, and its view of the cluster.
/// Everything but the constructor is called on its own core.
///
/// Nearly every source of the broker includes this header, so it only names what few of them use: those include the
/// headers of these.
class shard final : public request_handler {
 public:
  /// Kafka's own tools write to internal topics under this client id.
  static constexpr std::string_view admin_client_id = "__admin_client";

  struct options {
    std::size_t request_memory_bytes = 64U << 20U;
    /// For the whole node; see `memory_limits.hpp`.
    std::size_t expanded_bytes_max = SIZE_MAX;
    connection_limits limits;
    std::int64_t idle_max_ms = 600'000;
    std::size_t fetch_session_slots = 1000;
    bool ack_after_sync = true;
    /// `replica.lag.time.max.ms`
    std::int64_t replica_lag_max_ms = 30'000;
    /// `replica.selector.class` is Kafka's RackAwareReplicaSelector: consumers read from the replica in their own rack.
    bool reads_in_own_rack = false;
  };

  shard(rt::world& world, control_plane& owner, options options);
  ~shard() override;

  [[nodiscard]] rt::world& world() { return world_; }
  [[nodiscard]] rt::duration uptime() const { return world_.now() - started_; }
  [[nodiscard]] const base::logger& log() const { return log_; }
  [[nodiscard]] node_services& owner() { return node_; }
  /// Use it only on core 0.
  [[nodiscard]] control_plane& control() { return control_; }
  [[nodiscard]] shard& on_core(unsigned core);
  [[nodiscard]] wire::codec_context& codecs() { return codecs_; }
  /// Held by whoever decompresses what clients send: it may take a hundred times its bytes.
  [[nodiscard]] storage::async_mutex& unpacking() { return unpacking_; }
  [[nodiscard]] fetch_sessions& sessions() { return *sessions_; }
  [[nodiscard]] shard_metrics& metrics() { return *metrics_; }
  [[nodiscard]] broker::quota_meter& quota_meter() { return *quota_meter_; }
  [[nodiscard]] schema_validator& schemas() { return *schemas_; }
  [[nodiscard]] memory_budget& budget() { return budget_; }
  [[nodiscard]] const memory_budget& budget() const { return budget_; }
  [[nodiscard]] waiting_produces& produces() { return produces_; }
  /// The same again for large answers: what clients ask for and don't take keeps nobody's request from coming in.
  [[nodiscard]] memory_budget& answers() { return answers_; }
  [[nodiscard]] const memory_budget& answers() const { return answers_; }
  [[nodiscard]] std::size_t expanded_bytes_max() const { return options_.expanded_bytes_max; }
  /// A response may be as large as a request, if the memory budget allows that.
  [[nodiscard]] std::size_t response_bytes_max() const {
    return std::min(options_.limits.request_max_bytes, expanded_bytes_max());
  }
  /// Whether no answer to this API was found before that can't be encoded.
  [[nodiscard]] bool is_first_unanswerable(std::int16_t api_key) { return unanswerable_.insert(api_key).second; }
  /// Any core may ask it whether it has reports.
  [[nodiscard]] const replica_monitor& monitor() const { return *monitor_; }
  /// A broker has tiered storage if any partition has remote segments.
  [[nodiscard]] bool has_remote() const { return remote_ != nullptr; }
  [[nodiscard]] remote_storage& remote();
  void set_remote(std::unique_ptr<remote_storage> remote);
  [[nodiscard]] group_service& groups() { return *groups_; }
  [[nodiscard]] share_service& shares() { return *shares_; }
  [[nodiscard]] transaction_service& transactions() { return *transactions_; }

  [[nodiscard]] const metadata::image& image() const { return *view_.image; }
  [[nodiscard]] const config::broker_config& config() const { return *view_.config; }
  /// `fetch.max.bytes`, without a lookup by name.
  [[nodiscard]] std::int32_t fetch_bytes_max() const { return fetch_bytes_max_; }
  /// For whoever suspends while reading it.
  [[nodiscard]] const cluster_view& view() const { return view_; }

  /// Null if there is none. Valid until the next suspension.
  [[nodiscard]] const topic_view* find_topic(std::string_view name);
  [[nodiscard]] const topic_view* find_topic(const topic_id& id);
  /// The core that a partition lives on.
  [[nodiscard]] unsigned core_of(const topic_id_partition& id) const;
  /// The partition if it lives here and is open; otherwise null. Hold a `use` across a suspension.
  [[nodiscard]] replica::partition* find_partition(const topic_id_partition& id) const;

  // What the node does to its shards as metadata changes.
  /// Opens the partition, or tells an open one what its role is now; returns when it has it.
  rt::task<void> open_partition(storage::log& log, topic_id_partition id, replica::assignment role);
  /// Ends the partition's waits; returns when nobody uses it any more.
  rt::task<void> close_partition(topic_id_partition id);
  /// Adopts the view, and ends the leaderships that it has taken away. Waits for no disk.
  void publish(cluster_view view, const metadata::image_changes& changes);

  /// The replica that a consumer in that rack had better read from, if that is another one (KIP-392).
  [[nodiscard]] std::optional<broker_id> reader_in_rack(const replica::partition& of, std::string_view rack,
                                                        offset from) const;

  /// Takes over a connection that core 0 accepted.
  void serve(std::unique_ptr<rt::connection> socket, std::string listener, std::uint64_t login_ticket);
  /// Closes the connection with that ticket, unless it has logged in meanwhile.
  void evict_login(std::uint64_t ticket);
  /// Notes that a request was answered: its client may send the next one soon.
  void note_client(const request& what);
  /// A planned stop keeps connections open until then, so that clients hear where to go before they are cut off.
  [[nodiscard]] rt::time_point clients_expected_until() const { return clients_expected_until_; }
  /// The broker stops: its leads take no more records with acks=1.
  void begin_leaving();
  /// The controller has ended that lead, though this broker's metadata doesn't show it yet.
  void end_lead(const topic_id_partition& id, leader_epoch epoch);
  /// The broker has handed over its partitions: consumers are sent to the new leaders.
  void send_readers_away();
  /// Answers what is in flight, then closes the connections; those still there at `deadline` are cut.
  rt::task<void> drain(rt::time_point deadline);
  /// Ends coordinators and partitions, once every core is drained: requests cross cores until then.
  rt::task<void> close();
  [[nodiscard]] bool stopping() const { return stopping_; }
  /// Called when the broker stops: long polls wait no longer.
  void on_stop(rt::callback& what) { on_stop_.add(what); }
  [[nodiscard]] std::size_t connections() const { return connections_.size(); }
  template <typename Visit>
  void for_each_connection(Visit visit) const {
    for (const auto& one : connections_) visit(*one);
  }
  [[nodiscard]] const auto& partitions() const { return partitions_; }

  rt::task<answer> handle(request& what) override;
  void end_login(peer_info& peer) override;
  void refused(std::string reason) override;
  /// The error for a heartbeat of a group protocol that is off. As in Kafka it has no message, so `why` is logged.
  [[nodiscard]] std::unexpected<error> refuse_group_protocol(std::string_view why);

 private:
  [[nodiscard]] std::optional<std::int64_t> epoch_if_active(broker_id id) const;
  /// Whether the partition leads, though the image says otherwise.
  [[nodiscard]] bool is_deposed(const replica::partition& partition) const;
  void close_coordinators(replica::partition& partition);
  void end_deposed_leads(const metadata::image_changes& changes);
  /// Looks for followers that lag behind, now and then, as long as there are any.
  void watch_followers();
  /// Nobody waits for other brokers any longer.
  void resign_all();
  rt::task<void> run_connection(std::unique_ptr<rt::connection> socket, std::string listener,
                                std::uint64_t login_ticket);
  /// Closes what `connections.max.idle.ms` says, and what holds up others.
  rt::task<void> watch_connections();
  /// Any of them may end, and leave the list, while one is acted on.
  void for_all_connections(const std::function<void(connection&)>& act);

  rt::world& world_;
  const rt::time_point started_ = world_.now();
  node_services& node_;
  control_plane& control_;
  options options_;
  base::logger log_;
  std::unique_ptr<shard_metrics> metrics_;
  std::unique_ptr<broker::quota_meter> quota_meter_;
  std::unique_ptr<schema_validator> schemas_;
  memory_budget budget_;
  memory_budget answers_;
  waiting_produces produces_{world_, budget_};
  wire::codec_context codecs_;
  storage::async_mutex unpacking_{world_};
  std::unique_ptr<fetch_sessions> sessions_;
  cluster_view view_;
  std::int32_t fetch_bytes_max_ = 0;

  struct name_hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view name) const { return std::hash<std::string_view>{}(name); }
  };
  std::unordered_map<std::string, std::unique_ptr<topic_view>, name_hash, std::equal_to<>> topics_;
  /// Points into `topics_`; emptied at each change of the metadata.
  std::unordered_map<topic_id, const topic_view*> topics_by_id_;
  /// What its partitions know of the cluster.
  std::unique_ptr<replica::surroundings> around_;
  std::unordered_map<topic_id_partition, std::unique_ptr<replica::partition>> partitions_;
  std::unique_ptr<replica_fetcher> fetcher_;
  std::unique_ptr<replica_monitor> monitor_;
  std::unique_ptr<rt::timer> laggards_timer_;
  std::unique_ptr<rt::timer> drain_deadline_;
  rt::time_point clients_expected_until_{};

  std::list<std::shared_ptr<connection>> connections_;
  /// The connections that haven't logged in yet, by ticket.
  std::unordered_map<std::uint64_t, std::weak_ptr<connection>> pending_logins_;
  rt::gate running_;
  rt::callback_list on_stop_;
  std::unique_ptr<group_service> groups_;
  std::unique_ptr<transaction_service> transactions_;
  std::unique_ptr<share_service> shares_;
  std::unique_ptr<remote_storage> remote_;
  rt::event watch_tick_;
  std::unique_ptr<rt::timer> watch_timer_;
  bool stopping_ = false;
  std::set<std::int16_t> unanswerable_;
};

}  // namespace moldau::broker
