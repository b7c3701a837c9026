// How the cluster knows this node: its registration and its heartbeats.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/listener_set.hpp"
#include "broker/node.hpp"
#include "broker/quorum/applied_metadata.hpp"
#include "broker/replication/partition_roles.hpp"
#include "broker/shard.hpp"
#include "broker/wiring/controller_channel.hpp"
#include "broker/wiring/directories.hpp"
#include "broker/wiring/incarnation_file.hpp"
#include "broker/wiring/metadata_service.hpp"
#include "broker/wiring/random_uuid.hpp"
#include "metadata/format.hpp"
#include "metadata/remote_log.hpp"
#include "metadata/replica_report.hpp"
#include "metadata/topic_checks.hpp"
#include "wire/protocol/broker_heartbeat_request.hpp"
#include "wire/protocol/broker_heartbeat_response.hpp"
#include "wire/protocol/broker_registration_request.hpp"
#include "wire/protocol/broker_registration_response.hpp"
#include "wire/protocol/controller_registration_request.hpp"
#include "wire/protocol/controller_registration_response.hpp"

namespace moldau::broker {
namespace {

/// For so long a node waits for the others before it says so.
constexpr auto silent_wait = std::chrono::seconds(3);
constexpr auto warning_interval = std::chrono::seconds(30);
/// A voter that finds the metadata rolled back stays this many election timeouts, so that the others hear its log too.
constexpr std::int64_t rollback_election_timeouts = 5;
/// One try to register; what stands in the way is looked at in between.
constexpr std::int64_t registration_try_ms = 5'000;
constexpr auto registration_again = std::chrono::milliseconds(500);
/// A controlled shutdown that comes no further isn't waited for.
constexpr auto shutdown_wait = std::chrono::seconds(20);
constexpr std::int64_t shutdown_try_ms = 2'000;
/// Clients that don't follow NOT_LEADER within this time are cut off. Some refresh their metadata only every 6 seconds.
constexpr auto redirect_time_max = std::chrono::seconds(7);
/// News for the controller often comes in bursts.
constexpr auto early_heartbeat_delay = std::chrono::milliseconds(5);

bool has_other_active_brokers(const metadata::image& image, broker_id self) {
  return std::ranges::any_of(*image.brokers,
                             [&](const auto& one) { return one.first != self && one.second->active(); });
}

}  // namespace

rt::task<void> node::pause(rt::duration time) {
  const auto timer = main_world().post_at(main_world().now() + time, [this] { news_.notify_all(); });
  co_await news_.wait();
}

result<void> node::check_waiting() const {
  if (failure_) return std::unexpected<error>(*failure_);
  if (gives_up_ || (stop_wanted_ && metadata_->quorum().leader() == no_broker)) {
    return fail(errc::closed, "this node was stopped while it waited for its cluster");
  }
  return {};
}

rt::task<result<void>> node::await_leader() {
  const rt::time_point begun = main_world().now();
  const auto most = std::chrono::milliseconds(options_.config->int32("initial.broker.registration.timeout.ms"));
  const metadata_log& replica = metadata_->replica();
  bool told = false;
  rt::duration warn_after = silent_wait;
  const auto rollback_delay = std::chrono::milliseconds(
      rollback_election_timeouts * options_.config->int32("controller.quorum.election.timeout.ms"));
  rt::time_point last_not_lost = begun;
  while (cluster_id().empty() || !metadata_->quorum().has_live_leader()) {
    MOLDAU_CO_TRY(check_waiting());
    if (replica.is_refused()) {
      co_return fail(
          errc::inconsistent_cluster_id,
          replica.obstacle() +
              ". Its data is unchanged. If the other nodes hold the cluster that you want, give this node empty "
              "log directories; if this node holds it, stop the others, give them empty ones and start all; "
              "otherwise correct the controllers' addresses");
    }
    if (!replica.quorum().has_lost_committed()) last_not_lost = main_world().now();
    if (main_world().now() - last_not_lost >= rollback_delay) {
      co_return fail(errc::inconsistent_cluster_id, fmt::format("no voter has the latest metadata; {}. {}",
                                                                replica.describe_rollback(), lost_metadata_advice));
    }
    const rt::duration waited = main_world().now() - begun;
    // Controllers wait for one another for as long as it takes.
    if (!options_.config->is_controller() && waited >= most) {
      co_return fail(errc::timed_out, fmt::format("the cluster can't be reached: {}", replica.obstacle()));
    }
    if (waited >= warn_after && !metadata_->quorum().has_live_leader()) {
      told = true;
      warn_after = waited + warning_interval;
      log_.warn("waits for a majority of the metadata quorum: {}", replica.obstacle());
    }
    co_await pause(std::chrono::milliseconds(200));
  }
  if (told) log_.info("node {} leads the metadata quorum", metadata_->quorum().leader().value());
  co_return result<void>{};
}

wire::protocol::broker_registration_request node::registration() const {
  wire::protocol::broker_registration_request out;
  out.broker_id = id();
  out.cluster_id = cluster_id();
  for (const auto& listener : open_listeners_->all()) {
    if (listener.controller) continue;
    out.listeners.push_back({.name = listener.name,
                             .host = listener.host,
                             .port = listener.port,
                             .security_protocol = std::to_underlying(listener.protocol)});
  }
  for (const auto& [name, range] : metadata::supported_features()) {
    out.features.push_back({.name = name, .min_supported_version = range.min, .max_supported_version = range.max});
  }
  if (options_.config->has_tiering())
    out.features.push_back({.name = metadata::tiering_feature, .max_supported_version = 1});
  out.features.push_back({.name = metadata::schema_validation_feature, .max_supported_version = 1});
  // An unset rack is null on the wire; "" would be a rack of that name.
  out.rack = std::nullopt;
  const std::string& rack = options_.config->string("broker.rack");
  if (!rack.empty()) out.rack = rack;
  out.log_dirs = directories_->log_directories;
  out.previous_broker_epoch = directories_->previous_broker_epoch;
  return out;
}

rt::task<result<void>> node::register_broker() {
  MOLDAU_CO_TRY(co_await await_leader());
  auto wanted = registration();
  wanted.incarnation_id = random_uuid(main_world());
  MOLDAU_CO_TRY_ASSIGN(const std::vector<std::byte> incarnations, co_await main_world().offload([&] {
    return record_incarnation(main_world().files(), usable_directories(), wanted.incarnation_id, log_);
  }));
  if (!incarnations.empty()) wanted.unknown_tags.push_back({.tag = metadata::incarnations_tag, .data = incarnations});
  const rt::time_point begun = main_world().now();
  const auto most = std::chrono::milliseconds(options_.config->int32("initial.broker.registration.timeout.ms"));
  // Until then, one with this id may be the process before, which has ended without a word.
  const auto session = std::chrono::milliseconds(options_.config->int32("broker.session.timeout.ms")) * 3 / 2;
  // Each new controller gives that process a whole session again, so the wait counts from its first refusal.
  leader_epoch refusing_epoch = no_leader_epoch;
  rt::time_point refused_since = begun;
  for (bool told = false;;) {
    const auto got = co_await controllers_->ask<wire::protocol::broker_registration_response>(
        wanted, {.timeout_ms = registration_try_ms});
    const errc code = got ? got->message.error_code : got.error().code;
    if (code == errc::none) {
      broker_epoch_ = got->message.broker_epoch;
      const auto& tags = got->message.unknown_tags;
      is_stale_copy_ = std::ranges::find(tags, metadata::incarnations_tag, &wire::unknown_tag::tag) != tags.end();
      break;
    }
    MOLDAU_CO_TRY(check_waiting());
    const rt::duration waited = main_world().now() - begun;
    std::string why = fmt::format("the controller refused this broker's registration ({})", name(code));
    // A controller that gave up would take its vote from a quorum that is in trouble already.
    bool is_final = waited >= most && !options_.config->is_controller();
    if (!got) {
      why = metadata_->replica().obstacle();
      if (why.empty()) why = got.error().message;
      is_final = is_final || code == errc::kafka_storage_error;
    } else if (code == errc::duplicate_broker_registration) {
      const leader_epoch epoch = metadata_->quorum().epoch();
      if (std::exchange(refusing_epoch, epoch) != epoch) refused_since = main_world().now();
      is_final = is_final || main_world().now() - refused_since >= session;
      why = is_final ? fmt::format("another broker that runs in this cluster has the node.id {}: give this one another",
                                   id().value())
                     : fmt::format(
                           "another process is registered with the node.id {}; if it has ended, this one gets "
                           "in after broker.session.timeout.ms",
                           id().value());
    } else if (code != errc::not_controller) {
      is_final = true;
    }
    if (is_final) co_return fail(code, std::move(why));
    if (waited >= silent_wait && !std::exchange(told, true)) log_.warn("can't register yet: {}", why);
    co_await main_world().sleep_for(registration_again);
  }
  if (is_stale_copy_) {
    log_.warn(
        "the log directories may predate this broker's last run, as a restored backup does: its replicas count as "
        "incomplete until they are in sync again");
  }
  is_stale_copy_ = is_stale_copy_ || applied_->accepts_older();
  running_.spawn(heartbeat_loop());
  // Which logs are this broker's is known once all is applied that was committed before.
  while (view_.image->provenance.last_offset.value() < broker_epoch_) {
    MOLDAU_CO_TRY(check_waiting());
    co_await pause(std::chrono::seconds(1));
  }
  co_return result<void>{};
}

rt::task<void> node::register_controller() {
  // A quorum of one needs no registration until it grows. But one that Apache Kafka or a larger quorum has left would
  // misstate this node's features.
  const raft::replica_key self{.id = id(), .directory = directories_->metadata_directory};
  while (cluster_id().empty() || metadata_->quorum().leader() == no_broker ||
         (metadata_->quorum().voters().is_only_voter(self) && !view_.image->controllers->contains(id()))) {
    if (stopping_ || gives_up_) co_return;
    co_await pause(std::chrono::seconds(1));
  }
  wire::protocol::controller_registration_request wanted;
  wanted.controller_id = id();
  wanted.incarnation_id = co_await metadata_->replica().new_incarnation();
  for (const auto& listener : listeners_) {
    if (listener.controller) {
      wanted.listeners.push_back({.name = listener.name,
                                  .host = listener.host,
                                  .port = listener.port,
                                  .security_protocol = std::to_underlying(listener.protocol)});
    }
  }
  for (const auto& [name, range] : metadata::supported_features()) {
    wanted.features.push_back({.name = name, .min_supported_version = range.min, .max_supported_version = range.max});
  }
  wanted.features.push_back({.name = metadata::schema_validation_feature, .max_supported_version = 1});
  if (options_.config->has_tiering()) {
    wanted.features.push_back({.name = metadata::tiering_feature, .max_supported_version = 1});
  }
  while (!stopping_ && !gives_up_) {
    const auto got = co_await controllers_->ask<wire::protocol::controller_registration_response>(wanted);
    if (got && got->message.error_code == errc::none) {
      if (view_.access != nullptr) co_await await_acls(wanted.incarnation_id);
      // As in Kafka, a controller that is unregistered while it runs registers again.
      for (const bool is_registered : {false, true}) {
        while (!stopping_ && !gives_up_ && view_.image->controllers->contains(id()) == is_registered) {
          co_await pause(std::chrono::seconds(1));
        }
      }
      continue;
    }
    if (got)
      log_.warn("the active controller refused this controller's registration ({})", name(got->message.error_code));
    co_await pause(std::chrono::seconds(1));
  }
}

bool node::is_unfenced() const {
  const metadata::broker_registration* self = view_.image->find_broker(id());
  return self != nullptr && self->epoch == broker_epoch_ && !self->fenced;
}

rt::task<result<void>> node::join() {
  // The first heartbeat with open logs ends the fencing, which comes to the partitions before anybody is served.
  while (!is_unfenced()) {
    MOLDAU_CO_TRY(check_waiting());
    // The loop sends it. A heartbeat from here could overtake one that still asks for fencing.
    is_heartbeat_due_ = true;
    wake_.notify_all();
    if (!is_unfenced()) co_await pause(std::chrono::milliseconds(100));
  }
  // The cores get that image last. Until then they would tell clients that this broker is down.
  const auto unfenced_at = view_.image->provenance.last_offset;
  while (published_offset_ < unfenced_at) {
    MOLDAU_CO_TRY(check_waiting());
    co_await pause(std::chrono::milliseconds(100));
  }
  tell_directories(nullptr);
  co_return result<void>{};
}

bool node::is_cordoned(const directory_id& directory) const {
  const metadata::broker_registration* self = view_.image->find_broker(id());
  return self != nullptr && self->cordoned_directories &&
         std::ranges::find(*self->cordoned_directories, directory) != self->cordoned_directories->end();
}

rt::task<result<bool>> node::heartbeat(std::int64_t timeout_ms) {
  wire::protocol::broker_heartbeat_request beat;
  beat.broker_id = id();
  beat.broker_epoch = broker_epoch_;
  beat.current_metadata_offset = view_.image->provenance.last_offset;
  beat.want_fence = !logs_loaded_;
  beat.want_shut_down = wants_shutdown_;
  beat.offline_log_dirs = offline_directories_;
  std::vector<directory_id> cordoned;
  for (std::size_t i = 0; i < directories_->log_directories.size(); ++i) {
    if (view_.config->is_cordoned(usable_directories()[i])) cordoned.push_back(directories_->log_directories[i]);
  }
  // That there are none is news only after there were some.
  const metadata::broker_registration* known = view_.image->find_broker(id());
  if (!cordoned.empty() || (known != nullptr && known->cordoned_directories)) {
    beat.cordoned_log_dirs = std::move(cordoned);
  }
  // Every heartbeat that may unfence this broker has the reports: the controller mustn't elect a damaged replica.
  std::vector<metadata::replica_report> reports;
  if (!beat.want_fence) reports = co_await roles_->collect_reports(view_.image);
  const std::vector<std::byte> encoded =
      beat.want_fence && !later_epochs_.empty() ? later_epochs_ : metadata::encode_replica_reports(reports);
  beat.unknown_tags.push_back({.tag = metadata::replica_reports_tag, .data = encoded});
  MOLDAU_CO_TRY_ASSIGN(const auto heard, co_await controllers_->ask<wire::protocol::broker_heartbeat_response>(
                                             beat, {.timeout_ms = timeout_ms}));
  if (const errc code = heard->error_code; code != errc::none) {
    co_return fail(code, fmt::format("the controller refused this broker's heartbeat ({})", name(code)));
  }
  co_return heard->should_shut_down;
}

rt::task<result<void>> node::advertise_listeners() {
  const auto image = view_.image;
  const metadata::broker_registration* known = image->find_broker(id());
  if (known == nullptr || known->epoch != broker_epoch_ || is_ending_) co_return result<void>{};
  std::vector<metadata::listener> open;
  for (const auto& one : open_listeners_->all()) {
    if (!one.controller) open.push_back({one.name, one.host, one.port, std::to_underlying(one.protocol)});
  }
  if (std::ranges::is_permutation(open, known->listeners)) co_return result<void>{};
  auto wanted = registration();
  // The request views `open`, because the listeners may change again while it waits.
  wanted.listeners.clear();
  for (const metadata::listener& one : open) {
    wanted.listeners.push_back(
        {.name = one.name, .host = one.host, .port = one.port, .security_protocol = one.security_protocol});
  }
  wanted.incarnation_id = known->incarnation;
  // A failed directory must neither return, nor vanish before a heartbeat has moved its leaders.
  if (!known->directories.empty()) wanted.log_dirs = known->directories;
  MOLDAU_CO_TRY_ASSIGN(const auto heard, co_await controllers_->ask<wire::protocol::broker_registration_response>(
                                             wanted, {.timeout_ms = registration_try_ms}));
  if (const errc code = heard->error_code; code != errc::none) {
    co_return fail(code, fmt::format("the controller refused this broker's registration ({})", name(code)));
  }
  co_return result<void>{};
}

rt::task<void> node::heartbeat_loop() {
  const auto every = std::chrono::milliseconds(options_.config->int32("broker.heartbeat.interval.ms"));
  while (!stopping_) {
    const rt::duration delay = is_heartbeat_due_ ? early_heartbeat_delay : every;
    heartbeat_timer_ = main_world().post_at(main_world().now() + delay, [this] { wake_.notify_all(); });
    co_await wake_.wait();
    if (stopping_) co_return;
    is_heartbeat_due_ = false;
    const auto heard = co_await heartbeat();
    if (const auto told = heard ? co_await advertise_listeners() : result<void>(); !told && !stopping_) {
      log_.warn("the changed listeners aren't advertised yet: {}", told.error().message);
    }
    if (heard || failure_ || gives_up_ || stopping_) continue;
    // The controller would refuse every further heartbeat, so this broker would never serve again.
    const metadata::broker_registration* latest = view_.image->find_broker(id());
    if (heard.error().code == errc::stale_broker_epoch && latest != nullptr && latest->epoch > broker_epoch_) {
      fail_for_good({errc::stale_broker_epoch,
                     fmt::format("another process has registered with the node.id {}, so this one stops: start it "
                                 "again if that process has ended, or give it another node.id",
                                 id().value())});
      co_return;
    }
    log_.warn("{}", heard.error().message);
  }
}

void node::heartbeat_soon() {
  if (std::exchange(is_heartbeat_due_, true) || stopping_) return;
  heartbeat_timer_ = main_world().post_at(main_world().now() + early_heartbeat_delay, [this] { wake_.notify_all(); });
}

rt::task<void> node::redirect_clients() {
  const rt::time_point until = main_world().now() + redirect_time_max;
  // When the whole cluster stops, clients have nowhere to go.
  while (main_world().now() < until && !failure_ && has_other_active_brokers(*view_.image, id())) {
    // Once this broker has applied its own fencing, it leads nothing and its metadata names the new leaders.
    if (!is_unfenced()) {
      rt::time_point expected_until{};
      for (unsigned core = 0; core < core_count(); ++core) {
        co_await main_world().call_on(core, [&]() -> rt::task<void> {
          shards_[core]->send_readers_away();
          expected_until = std::max(expected_until, shards_[core]->clients_expected_until());
          co_return;
        });
      }
      if (expected_until <= main_world().now()) co_return;
    }
    co_await pause(std::chrono::milliseconds(200));
  }
}

rt::task<void> node::hand_over() {
  // Nobody takes over from a broker that is the only one.
  const bool has_others = has_other_active_brokers(*view_.image, id());
  if (has_others && is_unfenced() && options_.config->boolean("controlled.shutdown.enable")) {
    wants_shutdown_ = true;
    const rt::time_point until = main_world().now() + shutdown_wait;
    while (main_world().now() < until && !failure_) {
      const auto may_go = co_await heartbeat(shutdown_try_ms);
      if (may_go && *may_go) co_await redirect_clients();
      if (!may_go || *may_go) break;
      co_await pause(std::chrono::milliseconds(50));
    }
  }
  if (metadata_ != nullptr) co_await metadata_->resign();
}

}  // namespace moldau::broker
