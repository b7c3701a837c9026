#include "server/broker/node.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "core/peer/traffic.hpp"
#include "server/broker/admin_port.hpp"
#include "server/broker/auditing/events.hpp"
#include "server/broker/authentication/lockout_check.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/directories/directory_reporter.hpp"
#include "server/broker/directories/directory_space.hpp"
#include "server/broker/membership/broker_membership.hpp"
#include "server/broker/membership/controller_membership.hpp"
#include "server/broker/membership/quorum_wait.hpp"
#include "server/broker/metrics.hpp"
#include "server/broker/node_listeners.hpp"
#include "server/broker/publishing/metadata_publisher.hpp"
#include "server/broker/publishing/metadata_recorder.hpp"
#include "server/broker/publishing/rollback_guard.hpp"
#include "server/broker/quorum_meter.hpp"
#include "server/broker/refusals.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/replication/auto_balancer.hpp"
#include "server/broker/replication/directory_mover.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/replication/throttle.hpp"
#include "server/broker/reports/node_reporter.hpp"
#include "server/broker/reports/user_meters.hpp"
#include "server/broker/wiring/broker_watch.hpp"
#include "server/broker/wiring/connection_factory.hpp"
#include "server/broker/wiring/controller_channel.hpp"
#include "server/broker/wiring/journal_replay.hpp"
#include "server/broker/wiring/kafka_tiering.hpp"
#include "server/broker/wiring/node_settings.hpp"
#include "server/metadata/records.hpp"

namespace moldau::broker {
namespace {

/// How long a clean stop waits for requests in flight.
constexpr auto drain_time = std::chrono::seconds(5);

}  // namespace

node::node(options chosen)
    : options_(std::move(chosen)),
      log_(main_world().log().named("broker")),
      life_(main_world(), {.on_fatal =
                               [this](const error& why) {
                                 log_.error("{}", why.message);
                                 options_.on_fatal(why);
                               },
                           .on_given_up =
                               [this] {
                                 if (controllers_ != nullptr) controllers_->close();
                               },
                           .has_quorum_leader = [this] { return metadata().quorum().leader() != no_broker; }}),
      directories_(std::make_unique<prepared_directories>()),
      security_(std::make_unique<node_security>(main_world(), registry_, log_)),
      connections_(std::make_shared<const connection_factory>(static_config(), security_.get())),
      quota_usage_(make_quota_usage(static_config())),
      users_(
          std::make_unique<user_meters>(registry_, main_world().core_count(),
                                        static_cast<std::size_t>(static_config().int32("moldau.metrics.users.max")))),
      refusals_(std::make_unique<broker::refusals>(log_)),
      throttle_(std::make_unique<replication_throttle>()),
      quorum_traffic_(std::make_shared<peer::traffic>()),
      unclean_elections_(registry_.make_counter("kafka_controller_controllerstats_uncleanleaderelections_total",
                                                "Elections of a replica that may lack acknowledged records")) {
  publisher_ = std::make_unique<metadata_publisher>(
      *this, life_, options_.config,
      metadata_publisher::hooks{.on_image = [this] { ports_->image_changed(); },
                                .on_broker_config =
                                    [this] {
                                      // The controller must know of cordoned directories before it places partitions.
                                      membership_->heartbeat_now();
                                      return ports_->config_changed();
                                    },
                                .manager_options = [this] { return manager_options(); }});
  reporter_ = std::make_unique<directory_reporter>(*this, life_);
  health_ = std::make_unique<directory_health>(
      *this, life_, view(), *directories_,
      directory_health::hooks{
          .full_path = options_.full_path,
          .is_only_controller =
              [this] { return metadata().quorum().is_voter() && metadata().quorum().voters().size() == 1; },
          .on_failed = [this](std::size_t directory) { recorder_->directory_failed(directory); },
          .on_offline =
              [this] {
                membership_->heartbeat_soon();
                reporter_->report(nullptr);
              },
          .on_stop_blocked = options_.on_stop_blocked});
  admin_ = std::make_unique<admin_port>(*this, registry_);
  ports_ =
      std::make_unique<node_listeners>(*this, life_, options_.host_name, [this] { membership_->heartbeat_soon(); });
  for (rt::world* world : options_.cores) {
    shards_.push_back(std::make_unique<shard>(*world, *this, shard_options(static_config(), core_count())));
  }
}

node::~node() = default;

const std::string& node::cluster_id() const {
  return directories_->cluster_id;
}

bool node::is_new_cluster() const {
  return directories_->founded;
}

const std::vector<advertised_listener>& node::listeners() const {
  return ports_->configured();
}

std::int64_t node::broker_epoch() const {
  return membership_ == nullptr ? -1 : membership_->epoch();
}

std::int16_t node::kraft_version() const {
  return publisher_->kraft_version();
}

bool node::are_acls_loaded() const {
  return publisher_->are_acls_loaded();
}

disk_monitor& node::disks() {
  return made(space_).monitor();
}

const disk_watchdog& node::watchdog() const {
  return health_->watchdog();
}

const cluster_view& node::view() const {
  return publisher_->view();
}

rt::task<result<void>> node::start() {
  health_->start();
  auto started = co_await start_parts();
  if (started) started = life_.advance_start(node_phase::serving);
  if (started) co_return started;
  if (started.error().code == errc::disk_full) {
    started.error().message +=
        ". Free a few megabytes and inodes on that disk, and start again; 'moldau log strays' may find some";
  }
  life_.fail_start(started.error());
  co_return started;
}

rt::task<result<void>> node::start_parts() {
  // Listening comes first: a port in use is told before anything is written, and clients that come early wait in the
  // backlog.
  MOLDAU_CO_TRY(ports_->bind());
  MOLDAU_CO_TRY_ASSIGN(audit_log_, open_audit_log(main_world(), static_config(), *health_, registry_));
  audit_node_event(*this, "start");
  MOLDAU_CO_TRY(admin_->start(static_config()));
  MOLDAU_CO_TRY(co_await security_->start(options_.config, std::bind_front(&check_changed_files, std::ref(*this))));
  MOLDAU_CO_TRY(co_await prepare_directories());
  MOLDAU_CO_TRY(co_await join_quorum());
  if (static_config().is_controller()) {
    controller_membership_ = std::make_unique<controller_membership>(*this, life_, directories_->metadata_directory);
    life_.spawn(controller_membership_->keep_registered());
    life_.spawn(run_controller_duties());
  }
  if (static_config().is_broker()) co_return co_await start_broker();
  MOLDAU_CO_TRY(co_await await_quorum_leader(*this, life_, *metadata_));
  co_return co_await controller_membership_->await_registration();
}

rt::task<result<void>> node::prepare_directories() {
  std::vector<raft::endpoint> endpoints;
  for (const auto& listener : listeners()) {
    if (listener.controller) endpoints.push_back({listener.name, listener.host, listener.port});
  }
  MOLDAU_CO_TRY_ASSIGN(*directories_,
                       co_await prepare_log_directories(main_world(), static_config(), *connections_,
                                                        std::move(endpoints), [this] { return life_.has_given_up(); }));
  if (static_config().is_broker()) {
    recorder_ = std::make_unique<metadata_recorder>(main_world(), directories_->usable, directories_->log_directories);
    co_await recorder_->applied().load();
    // The in-sync replicas of older metadata are out of date, so the controller has to compare the logs.
    if (recorder_->applied().accepts_older()) directories_->previous_broker_epoch = -1;
  }
  space_ = std::make_unique<directory_space>(*this, life_);
  co_await disks().start();
  health_->attach_devices();
  // After the disk monitor, which frees the spare space on a full disk.
  MOLDAU_CO_TRY_ASSIGN(replay_failures_, co_await replay_journals(main_world(), directories_->usable,
                                                                  static_config().metadata_log_dir()));
  co_return result<void>{};
}

rt::task<result<void>> node::join_quorum() {
  metadata_service::options chosen = metadata_options(main_world(), static_config(), *directories_, listeners());
  if (recorder_ != nullptr) chosen.log.applied = recorder_->applied().batch();
  chosen.log.connections = connections_;
  chosen.log.traffic = quorum_traffic_;
  chosen.controller.initial_records = security_->initial_records();
  chosen.controller.is_voter = [this](broker_id other) { return metadata_->quorum().voters().find(other) != nullptr; };
  chosen.controller.on_unclean_election = [this](std::string_view topic, partition_id partition, broker_id leader) {
    unclean_elections_->add();
    log_.warn("unclean election: broker {} leads {}-{}, though it may lack acknowledged records", leader.value(), topic,
              partition.value());
  };
  chosen.on_cluster_id = [this](const std::string& told) {
    return format_directories(main_world(), *directories_, told);
  };
  if (security_->has_listeners()) chosen.on_stored = std::bind_front(&node_listeners::use_stored_logins, ports_.get());
  chosen.on_update = [this](metadata::image_update update) -> rt::task<void> {
    co_await publisher_->apply(std::move(update));
    co_await ports_->image_published();
  };
  chosen.on_leader = [this] {
    // A controller becomes active when the whole log is applied.
    if (metadata_->leads()) publisher_->note_acls_loaded();
    controllers_->leader_changed();
    // A new controller elects only brokers that it has heard from.
    membership_->heartbeat_soon();
    life_.notify();
  };
  chosen.on_failed = [this](const error& why) { life_.fail_node(why); };
  metadata_ = std::make_unique<metadata_service>(main_world(), std::move(chosen));
  meter_ = std::make_unique<quorum_meter>(main_world(), *metadata_);
  controllers_ = std::make_unique<controller_channel>(main_world(), *metadata_, connections_,
                                                      fmt::format("broker-{}-to-controller", id().value()));
  membership_ = std::make_unique<broker_membership>(broker_membership::dependencies{
      *this, life_, *publisher_, *metadata_, *controllers_, *directories_, *health_, ports_->open()});
  MOLDAU_CO_TRY(co_await metadata_->open());
  co_await publisher_->start(*metadata_, recorder_.get());
  MOLDAU_CO_TRY(co_await metadata_->start());
  // Not earlier: until the quorum knows its log and its last vote, it would vote for any candidate.
  ports_->accept_nodes();
  admin_->note_quorum_started();
  co_return result<void>{};
}

rt::task<result<void>> node::start_broker() {
  rollback_ = std::make_unique<rollback_guard>(rollback_guard::dependencies{
      *this, life_, view(), *recorder_, *membership_, *controllers_, directories_->usable});
  MOLDAU_CO_TRY(co_await membership_->register_broker());
  MOLDAU_CO_TRY(life_.advance_start(node_phase::recovering));
  MOLDAU_CO_TRY(co_await rollback_->check_metadata_age());
  if (controller_membership_ != nullptr) MOLDAU_CO_TRY(co_await controller_membership_->await_registration());
  cluster_view loaded_with = view();
  MOLDAU_CO_TRY(co_await load_logs());
  MOLDAU_CO_TRY(co_await assign_roles(std::move(loaded_with)));
  MOLDAU_CO_TRY(life_.advance_start(node_phase::joining));
  health_->attach_roles(*roles_);
  logs_->start();
  life_.spawn(checkpoint_high_watermarks());
  MOLDAU_CO_TRY(co_await membership_->join(*roles_));
  reporter_->report(nullptr);
  mover_ = std::make_unique<directory_mover>(*this, *reporter_);
  producer_ids_ = std::make_unique<producer_ids>(main_world(), [this] { return rollback_->allocate_producer_ids(); });
  warn_of_ineffective_properties(static_config(), view(), log_);
  if (const auto ignored = describe_ignored_acls(view()); !ignored.empty()) log_.warn("{}", ignored);
  // The image holds this broker's own registration, and so everything that was committed before it.
  publisher_->note_acls_loaded();
  co_return co_await ports_->accept_clients();
}

storage::manager_options node::manager_options() {
  storage::manager_options out = log_manager_options(view(), core_count(), disks());
  out.directories = directories_->usable;
  out.replay_failures = replay_failures_;
  out.is_stale_copy = membership_->is_stale_copy() || recorder_->applied().accepts_older();
  out.is_cordoned = [this](const directory_id& one) {
    return health_->is_cordoned(one) || space_->is_short_of_space(one);
  };
  out.is_stalled = [this](const std::string& path) { return watchdog().is_stalled(path); };
  out.on_directory_failed = std::bind_front(&directory_health::directory_failed, health_.get());
  return out;
}

rt::task<result<void>> node::load_logs() {
  MOLDAU_CO_TRY(publisher_->check_tiering());
  MOLDAU_CO_TRY(co_await main_world().offload([this, image = view().image] {
    return check_no_kafka_tiering(main_world().files(), directories_->usable, *image);
  }));
  if (!directories_->unusable.empty() && !metadata::has_directories(view().image->metadata_version())) {
    co_return fail(errc::kafka_storage_error,
                   fmt::format("{} can't be used, and a broker can't go on without a log directory before "
                               "metadata.version 3.7-IV2. Repair or replace its disk",
                               directories_->unusable.front()));
  }
  // Loading acts on the metadata too: it renames the folders of unknown partitions.
  for (std::size_t i = 0; i < directories_->usable.size(); ++i) {
    co_await recorder_->await_recorded(i, recorder_->target());
  }
  logs_ = std::make_unique<storage::log_manager>(main_world(), manager_options());
  health_->attach_logs(*logs_);
  MOLDAU_CO_TRY(co_await logs_->load());
  for (unsigned core = 0; core < core_count(); ++core) {
    co_await main_world().call_on(core, [&]() -> rt::task<void> {
      shard& there = *shards_[core];
      if (static_config().has_tiering()) there.set_remote(options_.make_remote_storage(there));
      for (const auto& group : logs_->core(core).sync) {
        group->measure(&there.metrics().sync_seconds());
        group->measure_journal(there.metrics().journal());
        group->limit().count_overload_in(there.produces().overloaded_disks());
      }
      co_return;
    });
  }
  co_return result<void>{};
}

rt::task<result<void>> node::assign_roles(cluster_view loaded_with) {
  // Adopting older metadata ends its acceptance.
  const bool is_stale_copy = manager_options().is_stale_copy;
  if (recorder_->applied().accepts_older()) MOLDAU_CO_TRY(co_await rollback_->adopt_older_metadata(*logs_));
  recorder_->attach(*logs_);
  roles_ = std::make_unique<partition_roles>(
      partition_roles::dependencies{*this, life_, view(), *logs_, *recorder_, *controllers_, has_pending_roles_},
      partition_roles::hooks{.on_report_due = [this] { membership_->heartbeat_soon(); },
                             .on_logs_changed = [this](const metadata::image_changes& of) { reporter_->report(&of); }},
      !directories_->unusable.empty());
  MOLDAU_CO_TRY(co_await roles_->load(directories_->usable, is_stale_copy));
  MOLDAU_CO_TRY(co_await publisher_->attach(*logs_, *roles_, std::move(loaded_with)));
  co_await roles_->finish_start();
  co_return result<void>{};
}

rt::task<void> node::run_controller_duties() {
  broker_watch watch(main_world(), *metadata_, id(), connections_);
  auto_balancer balancer(*this);
  while (!life_.is_closing()) {
    watch.look();
    balancer.poll();
    co_await life_.pause(std::chrono::seconds(1));
  }
  co_await watch.stop();
  co_await balancer.stop();
}

// After a crash, a follower protects only the records that its checkpoint shows as committed.
rt::task<void> node::checkpoint_high_watermarks() {
  const auto interval = std::chrono::milliseconds(
      std::clamp<std::int64_t>(static_config().int64("replica.high.watermark.checkpoint.interval.ms"), 1,
                               static_config().int32("log.flush.offset.checkpoint.interval.ms") + 1LL));
  for (rt::time_point due = main_world().now() + interval; !life_.is_closing();) {
    co_await life_.pause(due - main_world().now());
    if (life_.is_closing() || main_world().now() < due) continue;
    // A failure is reported by the directory's own callback.
    if (view().image->brokers->size() > 1) static_cast<void>(co_await logs_->checkpoint(false));
    due = main_world().now() + interval;
  }
}

void node::give_up() {
  // Once it is registered, the broker goes on to where it can stop cleanly.
  if (life_.phase() == node_phase::starting && broker_epoch() < 0) life_.enter(node_phase::cancelled);
  life_.request_stop();
}

rt::task<void> node::stop() {
  life_.enter(node_phase::handing_over);
  co_await ports_->freeze();
  co_await membership_->hand_over();
  co_await metadata_->resign();
  co_await shut_down(true);
}

rt::task<void> node::abandon() {
  MOLDAU_ASSERT(life_.failure());
  co_await ports_->freeze();
  co_await shut_down(false);
}

rt::task<void> node::shut_down(bool clean) {
  life_.enter(node_phase::draining);
  co_await ports_->close();
  const rt::time_point deadline = main_world().now() + (clean ? rt::duration(drain_time) : rt::duration::zero());
  co_await security_->stop();
  rt::gate draining;
  for (unsigned core = 0; core < core_count(); ++core) {
    draining.spawn(main_world().task_on(core, [this, core, deadline] { return shards_[core]->drain(deadline); }));
  }
  // Requests that wait for a controller would outlast their connections.
  auto cut_off = main_world().post_at(deadline, [this] {
    if (controllers_ != nullptr) controllers_->close();
  });
  co_await draining.drained();
  cut_off.reset();

  life_.enter(node_phase::closing);
  if (membership_ != nullptr) membership_->stop();
  if (mover_ != nullptr) co_await mover_->stop();
  if (roles_ != nullptr) co_await roles_->stop_proposals();
  co_await life_.drain_tasks();
  // The last image may still start work on the replicas, and that work opens and closes the shards' partitions.
  if (metadata_ != nullptr) co_await metadata_->stop(clean);
  if (recorder_ != nullptr) co_await recorder_->drained();
  if (roles_ != nullptr) co_await roles_->drained();
  for (unsigned core = 0; core < core_count(); ++core) {
    co_await main_world().call_on(core, [&] { return shards_[core]->close(); });
  }
  if (space_ != nullptr) co_await disks().stop();
  if (logs_ != nullptr && clean) {
    if (auto closed = co_await logs_->stop(broker_epoch()); !closed) log_.error("{}", closed.error().message);
  } else if (logs_ != nullptr) {
    co_await logs_->abandon();
  }
  if (space_ != nullptr) co_await disks().drained();
  health_->stop();
  // Late, so that /healthz tells the state until the end.
  co_await admin_->stop();
  audit_node_event(*this, clean ? "stop" : "abort");
  // Last, because its disk may hang.
  if (audit_log_ != nullptr) co_await audit_log_->close();
  if (audit_log_ != nullptr && audit_log_->is_stuck() && options_.on_stop_blocked) options_.on_stop_blocked();
  life_.enter(node_phase::stopped);
}

}  // namespace moldau::broker
