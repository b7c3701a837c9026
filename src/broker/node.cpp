#include "broker/node.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "balance/plan.hpp"
#include "broker/acceptor.hpp"
#include "broker/access/admission.hpp"
#include "broker/access/client_quotas.hpp"
#include "broker/admin_port.hpp"
#include "broker/authentication/node_security.hpp"
#include "broker/listener_set.hpp"
#include "broker/metrics.hpp"
#include "broker/quorum/applied_metadata.hpp"
#include "broker/quorum_meter.hpp"
#include "broker/refusals.hpp"
#include "broker/remote_storage.hpp"
#include "broker/replication/auto_balancer.hpp"
#include "broker/replication/directory_mover.hpp"
#include "broker/replication/partition_roles.hpp"
#include "broker/shard.hpp"
#include "broker/topic_view.hpp"
#include "broker/wiring/broker_watch.hpp"
#include "broker/wiring/connection_factory.hpp"
#include "broker/wiring/controller_channel.hpp"
#include "broker/wiring/directories.hpp"
#include "broker/wiring/disk_monitor.hpp"
#include "broker/wiring/disk_watchdog.hpp"
#include "broker/wiring/journal_replay.hpp"
#include "broker/wiring/kafka_tiering.hpp"
#include "broker/wiring/metadata_service.hpp"
#include "broker/wiring/producer_ids.hpp"
#include "config/memory_plan.hpp"
#include "config/mirror_marker.hpp"
#include "config/topic_origin.hpp"
#include "metadata/changes.hpp"
#include "metadata/image.hpp"
#include "metadata/loader.hpp"
#include "metadata/records.hpp"
#include "metadata/remote_log.hpp"
#include "peer/traffic.hpp"
#include "security/audit/log.hpp"
#include "storage/log.hpp"
#include "storage/log_manager.hpp"
#include "storage/log_options.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t resolve_timeout_ms = 5'000;

constexpr std::string_view rack_aware_selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// How long a stop waits for requests in flight.
constexpr auto drain_time = std::chrono::seconds(5);

shard::options shard_options(const config::broker_config& config, unsigned cores) {
  const auto request_max = static_cast<std::size_t>(config.int32("socket.request.max.bytes"));
  return {.request_memory_bytes = static_cast<std::size_t>(config::plan_memory(config, cores).request_bytes) / cores,
          .limits = {.request_max_bytes = request_max},
          .idle_max_ms = config.wait_ms("connections.max.idle.ms"),
          .fetch_session_slots =
              static_cast<std::size_t>(config.int32("max.incremental.fetch.session.cache.slots")) / cores,
          .ack_after_sync = config.boolean("log.flush.ack"),
          .replica_lag_max_ms = config.int64("replica.lag.time.max.ms"),
          .replica_fetchers = static_cast<unsigned>(config.int32("num.replica.fetchers")),
          .reads_in_own_rack = config.string("replica.selector.class") == rack_aware_selector};
}

storage::storage_options budgeted_storage_options(const config::broker_config& config, unsigned cores,
                                                  disk_monitor& disks) {
  const config::memory_plan plan = config::plan_memory(config, cores);
  storage::storage_options out = to_storage_options(config);
  out.tail_cache_bytes = static_cast<std::uint64_t>(plan.tail_cache_bytes) / cores;
  out.cleaner_dedupe_buffer_bytes = static_cast<std::uint64_t>(plan.cleaner_bytes);
  out.write_reserve = [configured = config.int64("moldau.log.reserve.bytes")](std::uint64_t total_bytes) {
    return static_cast<std::uint64_t>(
        configured >= 0 ? configured : balance::default_write_reserve(static_cast<std::int64_t>(total_bytes)));
  };
  out.admit_segment = [&disks](std::string_view folder) { return disks.admit_segment(folder); };
  return out;
}

/// As the properties say. Only other sizes than Kafka's defaults are set, which Kafka's own server.properties spells
/// out: left alone, the kernel's buffers grow with what the client sends and takes. A small one is empty again before
/// the broker has been woken to fill it, and then the client has to be woken as well.
rt::socket_buffers buffers_of(const config::broker_config& config) {
  const auto size_of = [&](std::string_view property) {
    constexpr std::int32_t default_bytes = 102400;
    const std::int32_t bytes = config.int32(property);
    return bytes == default_bytes ? -1 : bytes;
  };
  return {.send_bytes = size_of("socket.send.buffer.bytes"), .receive_bytes = size_of("socket.receive.buffer.bytes")};
}

std::unique_ptr<quota_usage> make_quota_usage(const config::broker_config& config) {
  const auto time_of = [&](std::int64_t windows, std::string_view size_property) {
    return std::chrono::seconds(std::min(windows * config.int32(size_property), config::longest_wait_ms / 1000));
  };
  // Kafka measures a client's rate over at least all windows but one, so this much of a quota can be used at once.
  return std::make_unique<quota_usage>(
      time_of(std::max(config.int32("quota.window.num") - 1, 1), "quota.window.size.seconds"),
      time_of(config.int32("controller.quota.window.num"), "controller.quota.window.size.seconds"),
      time_of(1, "quota.window.size.seconds"));
}

bool is_of_brokers(const metadata::config_resource& resource) {
  return resource.type == metadata::config_resource_type::broker;
}

/// With eligible leader replicas (KIP-966) the first controller stores its own `min.insync.replicas` in the metadata,
/// though nobody asked for that, and the stored value overrides every node's properties.
void warn_if_min_in_sync_is_overridden(const config::broker_config& written, const config::broker_config& effective,
                                       const base::logger& log) {
  constexpr std::string_view property = "min.insync.replicas";
  if (written.origin_of(property).source != config::config_source::static_broker ||
      written.int32(property) == effective.int32(property)) {
    return;
  }
  log.warn(
      "{0}={1} in this node's properties has no effect, because the cluster's metadata sets it to {2}. To change "
      "that: moldau config set cluster - {0}={1}",
      property, written.int32(property), effective.int32(property));
}

void warn_if_initial_user_is_missing(const config::broker_config& config, const metadata::image& image,
                                     const base::logger& log) {
  const std::string& user = config.string("moldau.initial.user");
  const auto has_user = [&](const auto& of_mechanism) { return of_mechanism.second.contains(user); };
  if (user.empty() || std::ranges::any_of(*image.scram, has_user)) return;
  log.warn(
      "there is no user '{0}': moldau.initial.user takes effect only in a new cluster. Create it with 'moldau user set "
      "{0}'",
      user);
}

/// Another Kafka release may have set topic properties that moldau lacks. Logs one line for each such name.
void warn_of_unknown_topic_properties(const metadata::image& image, const metadata::image_changes& changes,
                                      const base::logger& log) {
  std::map<std::string_view, std::vector<std::string_view>> topics_by_property;
  for (const auto& [type, topic] : changes.configs) {
    if (type != metadata::config_resource_type::topic) continue;
    for (const auto& [name, value] : image.config_of(type, topic)) {
      if (name == config::origin_property) continue;
      if (name == config::mirror_property || config::find_topic_definition(name) != nullptr) continue;
      topics_by_property[name].push_back(topic);
    }
  }
  for (const auto& [name, topics] : topics_by_property) {
    log.warn("the property {} of the topic {}{} has no effect: moldau doesn't have it", name, topics.front(),
             topics.size() > 1 ? fmt::format(" and {} more", topics.size() - 1) : "");
  }
}

/// Gives a topic's logs their options anew, each on its own core.
rt::task<void> set_log_options(rt::world& world, const storage::log_manager& logs, const metadata::topic& of,
                               const storage::log_options& options) {
  for (const auto& partition : of.partitions) {
    const topic_id_partition key{of.id, partition->id};
    const unsigned core = storage::core_of(of.id, partition->id, world.core_count());
    co_await world.call_on(core, [&]() -> rt::task<void> {
      if (storage::log* log = logs.find(core, key); log != nullptr && log->options() != options) {
        log->set_options(options);
      }
      co_return;
    });
  }
}

}  // namespace

node::node(options chosen)
    : options_(std::move(chosen)),
      log_(options_.cores.front()->log().named("broker")),
      admin_(std::make_unique<admin_port>(*this, registry_)),
      directories_(std::make_unique<prepared_directories>()),
      security_(std::make_unique<node_security>(main_world(), registry_, log_)),
      connections_(std::make_shared<const connection_factory>(*options_.config, security_.get())),
      quota_usage_(make_quota_usage(*options_.config)),
      admission_(std::make_unique<admission>(*this)),
      quorum_traffic_(std::make_shared<peer::traffic>()),
      unclean_elections_(registry_.make_counter("kafka_controller_controllerstats_uncleanleaderelections_total",
                                                "Elections of a replica that may lack acknowledged records")),
      view_{std::make_shared<const metadata::image>(), options_.config},
      refusals_(std::make_unique<broker::refusals>(log_)) {
  update_access();
  for (rt::world* world : options_.cores) {
    shards_.push_back(std::make_unique<shard>(
        *world, *this, shard_options(*options_.config, static_cast<unsigned>(options_.cores.size()))));
  }
}

node::~node() = default;

const std::string& node::cluster_id() const {
  return directories_->cluster_id;
}

bool node::is_new_cluster() const {
  return directories_->founded;
}

std::uint64_t node::connections_refused() const {
  return acceptor_ == nullptr ? 0 : acceptor_->refused();
}

rt::task<result<void>> node::start() {
  start_watchdog();
  auto started = co_await start_all();
  has_started_ = started.has_value();
  if (!started && started.error().code == errc::disk_full) {
    started.error().message +=
        ". Free a few megabytes and inodes on that disk, and start again; 'moldau log strays' may find some";
  }
  if (started) {
    admin_->set_state(node_state::serving);
  } else {
    admin_->set_state(node_state::failed, started.error().message);
  }
  co_return started;
}

rt::task<result<void>> node::start_all() {
  // Listening comes first: a port in use is told before anything is written, and clients that come early wait in the
  // backlog.
  MOLDAU_CO_TRY(bind_listeners());
  MOLDAU_CO_TRY(open_audit_log());
  open_listeners_ = std::make_unique<listener_set>(*this, *acceptor_, options_.host_name, [this] { heartbeat_soon(); });
  MOLDAU_CO_TRY(admin_->start(*options_.config));
  MOLDAU_CO_TRY(co_await security_->start(options_.config));
  MOLDAU_CO_TRY(co_await prepare_directories());
  co_await start_disk_monitor();
  // After the disk monitor, which frees the spare space on a full disk.
  MOLDAU_CO_TRY(co_await replay_journals(main_world(), usable_directories(), options_.config->metadata_log_dir()));
  MOLDAU_CO_TRY(co_await start_metadata());
  if (options_.config->is_controller()) {
    running_.spawn(register_controller());
    running_.spawn([](node& self) -> rt::task<void> {
      broker_watch watch(self.main_world(), *self.metadata_, self.id(), self.connections_);
      auto_balancer balancer(self);
      while (!self.stopping_) {
        watch.look();
        balancer.poll();
        co_await self.pause(std::chrono::seconds(1));
      }
      co_await watch.stop();
      co_await balancer.stop();
    }(*this));
  }
  if (!options_.config->is_broker()) co_return co_await await_leader();
  MOLDAU_CO_TRY(co_await register_broker());
  admin_->set_state(node_state::recovering);
  MOLDAU_CO_TRY(co_await check_metadata_age());
  MOLDAU_CO_TRY(co_await load_logs());
  MOLDAU_CO_TRY(co_await join());
  mover_ = std::make_unique<directory_mover>(*this);
  warn_if_min_in_sync_is_overridden(*options_.config, *view_.config, log_);
  warn_if_initial_user_is_missing(*options_.config, *view_.image, log_);
  producer_ids_ = std::make_unique<producer_ids>(main_world(), [this] { return allocate_producer_ids(); });
  if (auto learned = co_await learn_connection_limits(); !learned) {
    // What was set at run time could only be mended by a broker that runs.
    const auto from = view_.config->origin_of("max.connections.per.ip.overrides").source;
    if (from == config::config_source::static_broker) co_return learned;
    log_.warn("{}; the overrides have no effect", learned.error().message);
  }
  // The image holds this broker's own registration, and so everything that was committed before it.
  are_acls_loaded_ = true;
  co_await open_listeners_->start();
  co_return result<void>{};
}

result<void> node::bind_listeners() {
  const config::broker_config& config = *options_.config;
  acceptor_ = std::make_unique<acceptor>(
      main_world(),
      admission_->extend(
          {.connections_max = [this] { return view_.config->int32("max.connections"); },
           .per_listener_max =
               [this](std::string_view listener) { return view_.config->limit_on(listener, "max.connections"); },
           .per_host_max =
               [this](std::string_view host) {
                 const auto own = connections_of_host_max_.find(host);
                 return own != connections_of_host_max_.end() ? own->second
                                                              : view_.config->int32("max.connections.per.ip");
               },
           .rate_max = [this] { return view_.config->int32("max.connection.creation.rate"); },
           .per_listener_rate_max =
               [this](std::string_view listener) {
                 return view_.config->limit_on(listener, "max.connection.creation.rate");
               }}),
      buffers_of(config), [this](unsigned core, std::unique_ptr<rt::connection> socket, const std::string& listener) {
        // A closure that is moved into a post must own the socket until the other core takes it.
        const std::uint64_t ticket = admission_->begin_login(listener, core);
        options_.cores[core]->post([this, core, ticket, held = std::move(socket), name = listener]() mutable {
          shards_[core]->serve(std::move(held), std::move(name), ticket);
        });
      });
  const auto bind_all = [&](const std::vector<config::endpoint>& bound, const std::vector<config::endpoint>& advertised,
                            bool controller) -> result<void> {
    for (const config::endpoint& at : bound) {
      MOLDAU_TRY_ASSIGN(const rt::endpoint local, acceptor_->listen(at.listener, {at.host, at.port}, !controller));
      bound_.emplace_back(at.listener, local);
      const auto told = std::ranges::find(advertised, at.listener, &config::endpoint::listener);
      const config::endpoint& from = told == advertised.end() ? at : *told;
      listeners_.push_back({.name = at.listener,
                            .host = from.host.empty() ? options_.host_name : from.host,
                            .port = from.port == 0 ? local.port : from.port,
                            .controller = controller,
                            .bound = {at.host, local.port},
                            .protocol = at.protocol});
    }
    return {};
  };
  MOLDAU_TRY(bind_all(config.broker_listeners(), config.advertised_listeners(), false));
  return bind_all(config.controller_listeners(), config.advertised_controller_listeners(), true);
}

std::optional<rt::endpoint> node::bound(std::string_view listener) const {
  for (const auto& [name, at] : bound_) {
    if (name == listener) return at;
  }
  return std::nullopt;
}

rt::task<result<void>> node::prepare_directories() {
  std::vector<raft::endpoint> controllers;
  for (const auto& listener : listeners_) {
    if (listener.controller) controllers.push_back({listener.name, listener.host, listener.port});
  }
  auto prepared = co_await prepare_log_directories(main_world(), *options_.config, *connections_,
                                                   std::move(controllers), [this] { return gives_up_; });
  if (!prepared) co_return std::unexpected<error>(std::move(prepared).error());
  *directories_ = *std::move(prepared);
  if (options_.config->is_broker()) {
    applied_ = std::make_unique<applied_metadata>(main_world(), usable_directories(), directories_->log_directories);
    co_await applied_->load();
    // The in-sync replicas of older metadata are out of date, so the controller has to compare the logs.
    if (applied_->accepts_older()) directories_->previous_broker_epoch = -1;
  }
  co_return result<void>{};
}

void node::make_metadata() {
  const config::broker_config& config = *options_.config;
  metadata_service::options out;
  out.log.directory = config.metadata_log_dir();
  out.log.cluster_id = directories_->cluster_id;
  out.log.quorum.self = {.id = id(), .directory = directories_->metadata_directory};
  out.log.joins_as_voter = directories_->joins_as_voter;
  if (applied_ != nullptr) out.log.applied = applied_->batch();
  out.log.auto_join = config.boolean("controller.quorum.auto.join.enable");
  out.log.quorum.random = [this] { return main_world().random(); };
  out.log.quorum.times = {.election_timeout_ms = config.int32("controller.quorum.election.timeout.ms"),
                          .fetch_timeout_ms = config.int32("controller.quorum.fetch.timeout.ms"),
                          .election_backoff_max_ms = config.int32("controller.quorum.election.backoff.max.ms"),
                          .retry_backoff_ms = config.int32("controller.quorum.retry.backoff.ms")};
  out.log.request_timeout_ms = config.int32("controller.quorum.request.timeout.ms");
  out.log.fetch_bytes_max = config.int32("controller.quorum.fetch.max.bytes");
  out.log.fetch_snapshot_bytes_max = config.int32("controller.quorum.fetch.snapshot.max.bytes");
  for (const auto& listener : listeners_) {
    if (listener.controller) out.log.quorum.endpoints.push_back({listener.name, listener.host, listener.port});
  }
  const auto& names = config.list("controller.listener.names");
  std::vector<raft::voter> voters;
  for (const auto& one : config.quorum_voters()) {
    const std::string name = names.empty() ? std::string() : names.front();
    voters.push_back({.key = {.id = one.id}, .endpoints = {{name, one.address.host, one.address.port}}});
    if (one.id != id()) out.log.others.push_back({one.address.host, one.address.port});
  }
  out.log.quorum.static_voters = raft::voter_set(std::move(voters));
  if (config.quorum_voters().empty()) {
    for (const auto& one : config.quorum_bootstrap_servers()) out.log.others.push_back({one.host, one.port});
  }
  out.controller = {.node = id(),
                    .cluster_id = directories_->cluster_id,
                    .config = options_.config.get(),
                    .random = [this] { return main_world().random(); },
                    .partitions_left =
                        [this](std::size_t there) {
                          // The other quarter is for clients, and for logs that go on in another file. The files of
                          // some partitions may not be open yet.
                          const auto open = main_world().files().open_files();
                          const std::size_t kept = open.max / 4;
                          const std::size_t most = open.max - kept;
                          return std::min(open.left - std::min(open.left, kept), most - std::min(most, there));
                        },
                    .session_timeout_ms = config.int32("broker.session.timeout.ms"),
                    .max_idle_interval_ms = config.int32("metadata.max.idle.interval.ms")};
  out.controller.on_unclean_election = [this](std::string_view topic, partition_id partition, broker_id leader) {
    unclean_elections_->add();
    log_.warn("unclean election: broker {} leads {}-{}, though it may lack acknowledged records", leader.value(), topic,
              partition.value());
  };
  out.controller.is_voter = [this](broker_id node_id) { return metadata_->quorum().voters().find(node_id) != nullptr; };
  out.controller.initial_records = security_->initial_records();
  out.log.connections = connections_;
  out.log.traffic = quorum_traffic_;
  out.snapshots = {.max_bytes = config.int64("metadata.log.max.record.bytes.between.snapshots"),
                   .max_interval_ms = config.int64("metadata.log.max.snapshot.interval.ms")};
  out.kept = {.bytes = config.int64("metadata.max.retention.bytes"), .ms = config.int64("metadata.max.retention.ms")};
  out.log.log.segment_bytes = static_cast<std::uint32_t>(config.int32("metadata.log.segment.bytes"));
  out.log.log.segment_ms = config.int64("metadata.log.segment.ms");
  out.on_cluster_id = [this](const std::string& told) { return format_directories(main_world(), *directories_, told); };
  out.on_update = [this](metadata::image_update update) { return apply(std::move(update)); };
  out.on_leader = [this] {
    // A controller becomes active when the whole log is applied.
    if (metadata_->leads()) are_acls_loaded_ = true;
    controllers_->leader_changed();
    // A new controller elects only brokers that it has heard from.
    heartbeat_soon();
    news_.notify_all();
  };
  out.on_failed = [this](const error& why) { fail_for_good(why); };
  metadata_ = std::make_unique<metadata_service>(main_world(), std::move(out));
  meter_ = std::make_unique<quorum_meter>(main_world(), *metadata_);
}

rt::task<result<void>> node::start_metadata() {
  make_metadata();
  controllers_ = std::make_unique<controller_channel>(main_world(), *metadata_, connections_,
                                                      fmt::format("broker-{}-to-controller", id().value()));
  MOLDAU_CO_TRY(co_await metadata_->open());
  co_await publish({});
  MOLDAU_CO_TRY(co_await metadata_->start());
  // Not earlier: until the quorum knows its log and its last vote, it would vote for any candidate.
  acceptor_->start(false);
  admin_->note_quorum_started();
  co_return result<void>{};
}

storage::log_options node::log_options_of(const std::string& topic) const {
  return to_log_options(config::effective_topic_config(
      *view_.config, view_.image->config_of(metadata::config_resource_type::topic, topic)));
}

storage::manager_options node::manager_options() {
  return {.directories = usable_directories(),
          .storage = budgeted_storage_options(*view_.config, core_count(), *disks_),
          .defaults = to_log_options(config::effective_topic_config(*view_.config, {})),
          .options_of = [this](const std::string& topic, const storage::log_options&) { return log_options_of(topic); },
          .is_stray =
              [this](const std::string&, partition_id partition, const topic_id& topic) {
                const metadata::topic* known = view_.image->find_topic(topic);
                const metadata::partition* found = known == nullptr ? nullptr : known->find(partition);
                return found == nullptr || std::ranges::find(found->replicas, id()) == found->replicas.end();
              },
          .directory_of =
              [this](const topic_id& topic, partition_id partition) {
                const metadata::topic* known = view_.image->find_topic(topic);
                const metadata::partition* found = known == nullptr ? nullptr : known->find(partition);
                return found == nullptr ? metadata::unassigned_directory : found->directory_of(id());
              },
          .is_replicated =
              [this](const topic_id& topic, partition_id partition) {
                const metadata::topic* known = view_.image->find_topic(topic);
                const metadata::partition* found = known == nullptr ? nullptr : known->find(partition);
                return found != nullptr && found->replicas.size() > 1;
              },
          .acks_synced = view_.config->boolean("log.flush.ack"),
          .is_stale_copy = is_stale_copy_,
          .is_cordoned =
              [this](const directory_id& directory) { return is_cordoned(directory) || is_short_of_space(directory); },
          .is_dispensable =
              [this](const std::string& path) {
                // With older metadata the controller can't be told, and would leave the leaders where they are.
                return path != options_.config->metadata_log_dir() &&
                       metadata::has_directories(view_.image->metadata_version());
              },
          .is_stalled = [this](const std::string& path) { return watchdog_->is_stalled(path); },
          .on_directory_failed = [this](const std::string& path, const error& why) { on_directory_failed(path, why); }};
}

result<void> node::check_tiering() const {
  if (options_.config->has_tiering()) return {};
  for (const auto& [id, topic] : *view_.image->remote_topics) {
    if (std::ranges::all_of(topic->partitions, [](const auto& one) { return one.second->segments.empty(); })) continue;
    return fail(errc::invalid_config,
                fmt::format("the topic {} has records in an object store. Set remote.log.storage.system.enable=true "
                            "and moldau.tiering.url on this broker, as on the others",
                            topic->name));
  }
  return {};
}

rt::task<result<void>> node::load_logs() {
  MOLDAU_CO_TRY(check_tiering());
  MOLDAU_CO_TRY(co_await main_world().offload([this, image = view_.image] {
    return check_no_kafka_tiering(main_world().files(), usable_directories(), *image);
  }));
  for (unsigned core = 0; core < core_count() && options_.config->has_tiering(); ++core) {
    co_await main_world().call_on(core, [&]() -> rt::task<void> {
      shards_[core]->set_remote(options_.make_remote_storage(*shards_[core]));
      co_return;
    });
  }
  if (!unusable_directories().empty() && !metadata::has_directories(view_.image->metadata_version())) {
    co_return fail(errc::kafka_storage_error,
                   fmt::format("{} can't be used, and a broker can't go on without a log directory before "
                               "metadata.version 3.7-IV2. Repair or replace its disk",
                               unusable_directories().front()));
  }
  logs_ = std::make_unique<storage::log_manager>(main_world(), manager_options());
  MOLDAU_CO_TRY(co_await logs_->load());
  if (applied_->accepts_older()) MOLDAU_CO_TRY(co_await adopt_older_metadata());
  roles_ = std::make_unique<partition_roles>(
      main_world(), *logs_,
      partition_roles::surroundings{.self = id(),
                                    .shard_of = [this](unsigned core) -> shard& { return shard_of(core); },
                                    .broker_epoch = [this] { return broker_epoch(); },
                                    .on_fatal = [this](const error& why) { fail_for_good(why); },
                                    .has_unusable_directory = !unusable_directories().empty()},
      *controllers_);
  MOLDAU_CO_TRY(co_await roles_->load(usable_directories(), is_stale_copy_));
  // The metadata may have moved on while the logs were loaded. Only its topics count: the controller writes twice a
  // second that it is there, and to go over thousands of topics takes longer than that.
  std::shared_ptr<const metadata::image> opened;
  do {
    opened = view_.image;
    co_await roles_->apply(*opened, nullptr);
  } while (opened->topics != view_.image->topics || opened->remote_topics != view_.image->remote_topics);
  MOLDAU_CO_TRY(check_tiering());
  logs_loaded_ = true;
  for (unsigned core = 0; core < core_count(); ++core) {
    co_await main_world().call_on(core, [&]() -> rt::task<void> {
      for (const auto& group : logs_->core(core).sync) {
        group->measure(&shards_[core]->metrics().sync_seconds());
        group->measure_journal(shards_[core]->metrics().journal());
      }
      co_return;
    });
  }
  logs_->start();
  // After a crash, a follower protects only the records that its checkpoint shows as committed.
  running_.spawn([](node& self) -> rt::task<void> {
    const auto interval = std::chrono::milliseconds(
        std::clamp<std::int64_t>(self.options_.config->int64("replica.high.watermark.checkpoint.interval.ms"), 1,
                                 self.options_.config->int32("log.flush.offset.checkpoint.interval.ms") + 1LL));
    for (rt::time_point due = self.main_world().now() + interval; !self.stopping_;) {
      co_await self.pause(due - self.main_world().now());
      if (self.stopping_ || self.main_world().now() < due) continue;
      // A failure is reported by the directory's own callback.
      if (self.view_.image->brokers->size() > 1) static_cast<void>(co_await self.logs_->checkpoint(false));
      due = self.main_world().now() + interval;
    }
  }(*this));
  co_await publish({});
  co_return result<void>{};
}

rt::task<void> node::apply(metadata::image_update update) {
  co_await record_applied(update);
  view_.image = std::move(update.image);
  update_access();
  kraft_version_.store(metadata_->quorum().kraft_version(), std::memory_order_relaxed);
  const auto& configs = update.changes.configs;
  warn_of_unknown_topic_properties(*view_.image, update.changes, log_);
  const bool are_defaults_new = std::ranges::any_of(configs, is_of_brokers);
  if (are_defaults_new) {
    reconfigure(*view_.image);
    co_await security_->reconfigure(view_.config);
    open_listeners_->config_changed();
  }
  if (!logs_loaded_) {
    // The controllers' listener serves already.
    co_await publish(update.changes);
    news_.notify_all();
    co_return;
  }
  if (const auto usable = update.changes.remote_logs ? check_tiering() : result<void>(); !usable) {
    co_return fail_for_good(usable.error());
  }
  const auto image = view_.image;
  co_await roles_->apply(*image, &update.changes);
  if (are_defaults_new) {
    co_await logs_->refresh_options(manager_options());
  } else {
    // To work out the options of thousands of topics because of one would hold up this core for a tenth of a second.
    for (const auto& [type, name] : configs) {
      const metadata::topic* topic = type == metadata::config_resource_type::topic ? image->find_topic(name) : nullptr;
      if (topic != nullptr) co_await set_log_options(main_world(), *logs_, *topic, log_options_of(name));
    }
  }
  co_await publish(update.changes);
  if (broker_epoch_ >= 0) tell_directories(&update.changes);
  if (roles_->take_report_due()) heartbeat_soon();
  news_.notify_all();
}

rt::task<void> node::publish(const metadata::image_changes& changes) {
  // While the start tells the cores of one image, the next may come: they read this copy.
  const cluster_view view = view_;
  for (unsigned core = 0; core < core_count(); ++core) {
    co_await main_world().call_on(core, [&]() -> rt::task<void> {
      shards_[core]->publish(view, changes);
      co_return;
    });
  }
  published_offset_ = view.image->provenance.last_offset;
}

void node::reconfigure(const metadata::image& image) {
  auto changed = std::make_shared<config::broker_config>(*options_.config);
  const auto wrong =
      changed->apply_dynamic(image.config_of(metadata::config_resource_type::broker, ""),
                             image.config_of(metadata::config_resource_type::broker, std::to_string(id().value())));
  for (const config::mistake& one : wrong) log_.warn("a dynamic property is ignored: {}", one.message);
  const auto told = view_.config->dynamic_without_effect();
  for (const config::mistake& one : changed->dynamic_without_effect()) {
    if (std::ranges::find(told, one) == told.end()) log_.warn("a dynamic property: {}", one.message);
  }
  view_.config = std::move(changed);
  acceptor_->limits_changed();
  // For a heartbeat: the controller has to know of cordoned directories before it places more partitions.
  is_heartbeat_due_ = true;
  wake_.notify_all();
  // A look-up may take its time, and metadata doesn't wait for it. The start does it by itself.
  if (!logs_loaded_ || stopping_) return;
  running_.spawn([](node& self) -> rt::task<void> {
    const auto learned = co_await self.learn_connection_limits();
    if (!learned) self.log_.warn("{}; the limits weren't changed", learned.error().message);
  }(*this));
}

rt::task<result<void>> node::learn_connection_limits() {
  const auto config = view_.config;
  decltype(connections_of_host_max_) found;
  for (const auto& [host, count] : config->max_connections_of_hosts()) {
    const auto addresses = co_await main_world().net().resolve(host, resolve_timeout_ms);
    if (!addresses) {
      co_return fail(addresses.error().code,
                     fmt::format("max.connections.per.ip.overrides: {}", addresses.error().message));
    }
    for (const std::string& address : *addresses) found.insert_or_assign(address, count);
  }
  // A newer configuration has its own look-up under way.
  if (config == view_.config) connections_of_host_max_ = std::move(found);
  co_return result<void>{};
}

void node::connection_closed(rt::world& from, const std::string& host, const std::string& listener) {
  if (from.core() == 0) {
    acceptor_->released(host, listener);
  } else {
    main_world().post([this, host, listener] { acceptor_->released(host, listener); });
  }
}

void node::give_up() {
  expect_stop();
  stop_wanted_ = true;
  news_.notify_all();
  // Once it is registered, it goes on to where it can stop cleanly.
  if (broker_epoch_ < 0) end_waiting();
}

void node::end_waiting() {
  if (controllers_ != nullptr) controllers_->close();
  gives_up_ = true;
  news_.notify_all();
}

void node::fail_for_good(const error& why) {
  if (failure_) return;
  failure_ = why;
  expect_stop();
  end_waiting();
  log_.error("{}", why.message);
  admin_->set_state(node_state::failed, why.message);
  options_.on_fatal(why);
}

rt::task<void> node::end_serving(rt::time_point deadline, bool clean) {
  co_await security_->stop();
  rt::gate draining;
  for (unsigned core = 0; core < core_count(); ++core) {
    draining.spawn([](node& self, unsigned on, rt::time_point until) -> rt::task<void> {
      co_await self.main_world().call_on(on, [&] { return self.shards_[on]->drain(until); });
    }(*this, core, deadline));
  }
  co_await draining.drained();
  stopping_ = true;
  wake_.notify_all();
  end_waiting();
  if (mover_ != nullptr) co_await mover_->stop();
  if (roles_ != nullptr) co_await roles_->stop();
  co_await running_.drained();
  // An image may be on its way to the shards still; it opens and closes partitions, so it comes to its end first.
  if (metadata_ != nullptr) co_await metadata_->stop(clean);
  for (unsigned core = 0; core < core_count(); ++core) {
    co_await main_world().call_on(core, [&] { return shards_[core]->close(); });
  }
  if (disks_ != nullptr) co_await disks_->stop();
}

rt::task<void> node::stop() {
  expect_stop();
  admin_->set_state(node_state::stopping);
  co_await open_listeners_->stop();
  co_await hand_over();
  co_await acceptor_->stop();
  co_await end_serving(main_world().now() + drain_time, true);
  if (logs_ != nullptr) {
    if (auto closed = co_await logs_->stop(broker_epoch_); !closed) log_.error("{}", closed.error().message);
  }
  if (disks_ != nullptr) co_await disks_->drained();
  watchdog_->stop();
  // Last, so that /healthz says until the end what goes on.
  co_await admin_->stop();
  co_await close_audit_log();
}

rt::task<void> node::abandon() {
  expect_stop();
  if (open_listeners_ != nullptr) co_await open_listeners_->stop();
  if (acceptor_ != nullptr) co_await acceptor_->stop();
  co_await end_serving(main_world().now(), false);
  if (logs_ != nullptr) co_await logs_->abandon();
  if (disks_ != nullptr) co_await disks_->drained();
  if (watchdog_ != nullptr) watchdog_->stop();
  co_await admin_->stop();
  co_await close_audit_log();
}

}  // namespace moldau::broker
