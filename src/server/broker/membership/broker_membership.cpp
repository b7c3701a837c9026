#include "server/broker/membership/broker_membership.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/authentication/scram_lockout.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/listener_set.hpp"
#include "server/broker/membership/quorum_wait.hpp"
#include "server/broker/membership/registration_parts.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/publishing/metadata_publisher.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/controller_channel.hpp"
#include "server/broker/wiring/directories.hpp"
#include "server/broker/wiring/incarnation_file.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/broker/wiring/random_uuid.hpp"
#include "server/metadata/disk_report.hpp"

namespace moldau::broker {
namespace {

/// The timeout of one registration request.
constexpr std::int64_t registration_try_ms = 5'000;
constexpr auto registration_retry_delay = std::chrono::milliseconds(500);
constexpr std::int64_t heartbeat_timeout_ms = 30'000;
/// A controlled shutdown ends after this time, even if the controller hasn't confirmed it.
constexpr auto shutdown_wait = std::chrono::seconds(20);
/// Of that time, the followers get this much to fetch the last records that were acknowledged with acks=1.
constexpr auto successor_wait = std::chrono::seconds(10);
/// After this time, a lead goes to any follower that has them, instead of the next in the order of its replicas.
constexpr auto next_in_order_wait = std::chrono::milliseconds(200);
constexpr std::int64_t shutdown_try_ms = 2'000;
/// Clients that don't follow NOT_LEADER within this time are cut off. Some refresh their metadata only every 6 seconds.
constexpr auto redirect_time_max = std::chrono::seconds(7);
/// Reasons for an early heartbeat often come in bursts.
constexpr auto early_heartbeat_delay = std::chrono::milliseconds(5);

bool has_other_active_brokers(const metadata::image& image, broker_id self) {
  return std::ranges::any_of(*image.brokers,
                             [&](const auto& one) { return one.first != self && one.second->active(); });
}

std::set<std::string> scram_features_of(node_services& node) {
  std::set<std::string> out;
  for (const auto& one : node.security().scram_logins()) out.insert(scram_login_feature(one.mechanism, one.username));
  return out;
}

}  // namespace

broker_membership::broker_membership(dependencies parts)
    : node_(parts.node),
      world_(parts.node.main_world()),
      life_(parts.life),
      publisher_(parts.publisher),
      view_(parts.publisher.view()),
      metadata_(parts.metadata),
      controllers_(parts.controllers),
      directories_(parts.directories),
      health_(parts.health),
      listeners_(parts.listeners),
      reports_(parts.node),
      topic_defaults_(metadata::topic_default_features(parts.node.static_config())) {}

wire::protocol::broker_registration_request broker_membership::make_registration(
    const std::set<std::string>& scram_features) const {
  wire::protocol::broker_registration_request out;
  out.broker_id = node_.id();
  out.cluster_id = node_.cluster_id();
  add_listeners(out, listeners_.all(), false);
  add_features(out, node_.static_config());
  for (const std::string& name : topic_defaults_) out.features.push_back({.name = name, .max_supported_version = 1});
  for (const std::string& name : scram_features) out.features.push_back({.name = name, .max_supported_version = 1});
  // An unset rack is null on the wire; "" would be a rack of that name.
  out.rack = std::nullopt;
  const std::string& rack = node_.static_config().string("broker.rack");
  if (!rack.empty()) out.rack = rack;
  out.log_dirs = directories_.log_directories;
  out.previous_broker_epoch = directories_.previous_broker_epoch;
  return out;
}

rt::task<result<void>> broker_membership::send_registration(const wire::protocol::broker_registration_request& wanted) {
  const rt::time_point begun = world_.now();
  const auto most = std::chrono::milliseconds(node_.static_config().int32("initial.broker.registration.timeout.ms"));
  // For this long, a broker with the same id may be the previous process, which has ended without a handover.
  const auto session = std::chrono::milliseconds(node_.static_config().int32("broker.session.timeout.ms")) * 3 / 2;
  // Each new controller gives that process a whole session again, so the wait counts from its first refusal.
  leader_epoch refusing_epoch = no_leader_epoch;
  rt::time_point refused_since = begun;
  for (bool told = false;;) {
    const rt::time_point sent = world_.now();
    const auto got = co_await controllers_.ask<wire::protocol::broker_registration_response>(
        wanted, {.timeout_ms = registration_try_ms});
    const errc code = got ? got->message.error_code : got.error().code;
    if (code == errc::none) {
      epoch_ = got->message.broker_epoch;
      const auto& tags = got->message.unknown_tags;
      is_stale_copy_ = std::ranges::find(tags, metadata::incarnations_tag, &wire::unknown_tag::tag) != tags.end();
      co_return result<void>{};
    }
    MOLDAU_CO_TRY(life_.check_waiting());
    const rt::duration waited = world_.now() - begun;
    std::string why = fmt::format("the controller refused this broker's registration ({})", name(code));
    // A controller that gave up would take its vote from a quorum that is in trouble already.
    bool is_final = waited >= most && !node_.static_config().is_controller();
    if (!got) {
      why = metadata_.replica().obstacle();
      if (why.empty()) why = got.error().message;
      is_final = is_final || code == errc::kafka_storage_error;
    } else if (code == errc::duplicate_broker_registration) {
      const leader_epoch quorum_epoch = metadata_.quorum().epoch();
      if (std::exchange(refusing_epoch, quorum_epoch) != quorum_epoch) refused_since = world_.now();
      // Use the request's time: if this process was paused, the response may predate the end of that session.
      is_final = (is_final && sent - begun >= most) || sent - refused_since >= session;
      why = is_final ? fmt::format("another broker that runs in this cluster has the node.id {}: give this one another",
                                   node_.id().value())
                     : fmt::format(
                           "another process is registered with the node.id {}; if it has ended, this one gets "
                           "in after broker.session.timeout.ms",
                           node_.id().value());
    } else if (code != errc::not_controller && code != errc::kafka_storage_error) {
      // Both codes mean that another controller takes over: the second comes from one whose metadata log has failed.
      is_final = true;
    }
    if (is_final) co_return fail(code, std::move(why));
    if (waited >= silent_start_wait && !std::exchange(told, true)) node_.log().warn("can't register yet: {}", why);
    co_await world_.sleep_for(registration_retry_delay);
  }
}

rt::task<result<void>> broker_membership::register_broker() {
  MOLDAU_ASSERT(epoch_ < 0 && node_.static_config().is_broker());
  MOLDAU_CO_TRY(co_await await_quorum_leader(node_, life_, metadata_));
  const auto scram_features = scram_features_of(node_);
  auto wanted = make_registration(scram_features);
  wanted.incarnation_id = random_uuid(world_);
  MOLDAU_CO_TRY_ASSIGN(const std::vector<std::byte> incarnations, co_await world_.offload([&] {
    return record_incarnation(world_.files(), directories_.usable, wanted.incarnation_id, node_.log());
  }));
  if (!incarnations.empty()) wanted.unknown_tags.push_back({.tag = metadata::incarnations_tag, .data = incarnations});
  MOLDAU_CO_TRY(co_await send_registration(wanted));
  if (is_stale_copy_) {
    node_.log().warn(
        "the log directories may predate this broker's last run, as a restored backup does: its replicas count as "
        "incomplete until they are in sync again");
  }
  life_.spawn(run_heartbeats());
  // The broker knows which logs are its own once it has all that was committed before its registration.
  co_return co_await await_published(offset(epoch_));
}

rt::task<result<void>> broker_membership::await_published(offset last) {
  while (publisher_.published_offset() < last) {
    MOLDAU_CO_TRY(life_.check_waiting());
    co_await life_.pause(std::chrono::seconds(1));
  }
  co_return result<void>{};
}

bool broker_membership::is_unfenced() const {
  const metadata::broker_registration* self = view_.image->find_broker(node_.id());
  return self != nullptr && self->epoch == epoch_ && !self->fenced;
}

rt::task<result<void>> broker_membership::join(partition_roles& roles) {
  MOLDAU_ASSERT(epoch_ >= 0 && !has_open_logs_ && life_.phase() == node_phase::joining);
  has_open_logs_ = true;
  while (!is_unfenced()) {
    MOLDAU_CO_TRY(life_.check_waiting());
    // The loop sends it. A heartbeat from here could overtake one that still asks for fencing.
    heartbeat_now();
    if (!is_unfenced()) co_await life_.pause(std::chrono::milliseconds(100));
  }
  // Until the cores have that image, they would tell clients that this broker is down.
  MOLDAU_CO_TRY(co_await await_published(view_.image->provenance.last_offset));
  co_await roles.await_all();
  co_return result<void>{};
}

void broker_membership::report_while_fenced(const std::vector<metadata::replica_report>& reports) {
  MOLDAU_ASSERT(!has_open_logs_);
  fenced_reports_ = metadata::encode_replica_reports(reports);
}

rt::task<result<bool>> broker_membership::heartbeat(std::int64_t timeout_ms) {
  wire::protocol::broker_heartbeat_request beat;
  beat.broker_id = node_.id();
  beat.broker_epoch = epoch_;
  beat.current_metadata_offset = shutdown_offset_.value_or(view_.image->provenance.last_offset);
  beat.want_fence = !has_open_logs_;
  beat.want_shut_down = shutdown_offset_.has_value();
  beat.offline_log_dirs = health_.failed_since_start();
  std::vector<directory_id> cordoned;
  for (std::size_t i = 0; i < directories_.log_directories.size(); ++i) {
    if (view_.config->is_cordoned(directories_.usable[i])) cordoned.push_back(directories_.log_directories[i]);
  }
  // An empty list is sent only to replace a registered one.
  const metadata::broker_registration* known = view_.image->find_broker(node_.id());
  if (!cordoned.empty() || (known != nullptr && known->cordoned_directories)) {
    beat.cordoned_log_dirs = std::move(cordoned);
  }
  // Every heartbeat that may unfence this broker has the reports: the controller mustn't elect a damaged replica.
  std::vector<metadata::replica_report> reports;
  if (!beat.want_fence) reports = co_await reports_.collect(view_.image);
  const std::vector<std::byte> encoded =
      beat.want_fence && !fenced_reports_.empty() ? fenced_reports_ : metadata::encode_replica_reports(reports);
  beat.unknown_tags.push_back({.tag = metadata::replica_reports_tag, .data = encoded});
  const std::vector<std::byte> disks = metadata::encode_disk_reports(health_.slow_disks());
  if (!disks.empty()) beat.unknown_tags.push_back({.tag = metadata::disk_reports_tag, .data = disks});
  MOLDAU_CO_TRY_ASSIGN(const auto heard, co_await controllers_.ask<wire::protocol::broker_heartbeat_response>(
                                             beat, {.timeout_ms = timeout_ms}));
  if (const errc code = heard->error_code; code != errc::none) {
    co_return fail(code, fmt::format("the controller refused this broker's heartbeat ({})", name(code)));
  }
  const auto lost = std::ranges::find(heard->unknown_tags, metadata::disk_reports_tag, &wire::unknown_tag::tag);
  if (lost != heard->unknown_tags.end()) co_await end_lost_leads(lost->data);
  co_return heard->should_shut_down;
}

rt::task<void> broker_membership::end_lost_leads(bytes_view listed) {
  const auto leads = metadata::decode_replica_reports(listed);
  for (unsigned core = 0; leads && core < node_.core_count() && !life_.is_closing(); ++core) {
    co_await world_.call_on(core, [&]() -> rt::task<void> {
      for (const metadata::replica_report& one : *leads)
        node_.shard_of(core).end_lead(one.partition, one.current_epoch);
      co_return;
    });
  }
}

rt::task<unsafe_leads> broker_membership::await_successors(rt::time_point deadline) {
  const rt::time_point begun = world_.now();
  for (;;) {
    const offset checked = publisher_.published_offset();
    const unsafe_leads found = co_await prepare_successors(node_, world_.now() - begun >= next_in_order_wait);
    if (found.lagging == 0 || world_.now() >= deadline || life_.failure()) {
      shutdown_offset_ = checked;
      co_return found;
    }
    co_await life_.pause(std::chrono::milliseconds(10));
  }
}

rt::task<result<void>> broker_membership::advertise_listeners() {
  const auto image = view_.image;
  const metadata::broker_registration* known = image->find_broker(node_.id());
  if (known == nullptr || known->epoch != epoch_ || life_.is_ending()) co_return result<void>{};
  std::vector<metadata::listener> open;
  for (const auto& one : listeners_.all()) {
    if (!one.controller) open.push_back({one.name, one.host, one.port, std::to_underlying(one.protocol)});
  }
  const auto scram_features = scram_features_of(node_);
  std::set<std::string> registered;
  for (const auto& [name, versions] : known->features) {
    if (name.starts_with(scram_feature_prefix)) registered.insert(name);
  }
  if (std::ranges::is_permutation(open, known->listeners) && registered == scram_features) co_return result<void>{};
  auto wanted = make_registration(scram_features);
  // The request views `open`, because the listeners may change again while it waits.
  wanted.listeners.clear();
  for (const metadata::listener& one : open) {
    wanted.listeners.push_back(
        {.name = one.name, .host = one.host, .port = one.port, .security_protocol = one.security_protocol});
  }
  wanted.incarnation_id = known->incarnation;
  // A failed directory must neither return, nor vanish before a heartbeat has moved its leaders.
  if (!known->directories.empty()) wanted.log_dirs = known->directories;
  MOLDAU_CO_TRY_ASSIGN(const auto heard, co_await controllers_.ask<wire::protocol::broker_registration_response>(
                                             wanted, {.timeout_ms = registration_try_ms}));
  if (const errc code = heard->error_code; code != errc::none) {
    co_return fail(code, fmt::format("the controller refused this broker's registration ({})", name(code)));
  }
  co_return result<void>{};
}

rt::task<void> broker_membership::run_heartbeats() {
  const auto every = std::chrono::milliseconds(node_.static_config().int32("broker.heartbeat.interval.ms"));
  while (!life_.is_closing()) {
    const rt::duration delay = is_early_heartbeat_due_ ? early_heartbeat_delay : every;
    heartbeat_timer_ = world_.post_at(world_.now() + delay, [this] { heartbeat_due_.notify_all(); });
    co_await heartbeat_due_.wait();
    if (life_.is_closing()) co_return;
    is_early_heartbeat_due_ = false;
    const auto heard = co_await heartbeat(heartbeat_timeout_ms);
    result<void> told;
    if (heard) told = co_await advertise_listeners();
    if (!told && !life_.is_closing()) {
      node_.log().warn("the changed listeners aren't advertised yet: {}", told.error().message);
    }
    if (heard || life_.has_given_up()) continue;
    // The controller would refuse every further heartbeat, so this broker would never serve again.
    const metadata::broker_registration* latest = view_.image->find_broker(node_.id());
    if (heard.error().code == errc::stale_broker_epoch && latest != nullptr && latest->epoch > epoch_) {
      life_.fail_node({errc::stale_broker_epoch,
                       fmt::format("another process has registered with the node.id {}, so this one stops: start it "
                                   "again if that process has ended, or give it another node.id",
                                   node_.id().value())});
      co_return;
    }
    node_.log().warn("{}", heard.error().message);
  }
}

void broker_membership::heartbeat_soon() {
  if (std::exchange(is_early_heartbeat_due_, true) || life_.is_closing()) return;
  heartbeat_timer_ = world_.post_at(world_.now() + early_heartbeat_delay, [this] { heartbeat_due_.notify_all(); });
}

void broker_membership::heartbeat_now() {
  is_early_heartbeat_due_ = true;
  heartbeat_due_.notify_all();
}

rt::task<void> broker_membership::redirect_clients() {
  const rt::time_point until = world_.now() + redirect_time_max;
  // When the whole cluster stops, clients have nowhere to go.
  while (world_.now() < until && !life_.failure() && has_other_active_brokers(*view_.image, node_.id())) {
    // Once this broker has applied its own fencing, it leads nothing and its metadata names the new leaders.
    if (!is_unfenced()) {
      rt::time_point expected_until{};
      for (unsigned core = 0; core < node_.core_count(); ++core) {
        co_await world_.call_on(core, [&]() -> rt::task<void> {
          node_.shard_of(core).send_readers_away();
          expected_until = std::max(expected_until, node_.shard_of(core).clients_expected_until());
          co_return;
        });
      }
      if (expected_until <= world_.now()) co_return;
    }
    co_await life_.pause(std::chrono::milliseconds(200));
  }
}

rt::task<void> broker_membership::hand_over() {
  MOLDAU_ASSERT(life_.phase() == node_phase::handing_over);
  if (epoch_ < 0 || !is_unfenced() || !node_.static_config().boolean("controlled.shutdown.enable")) co_return;
  const rt::time_point begun = world_.now();
  // Nobody takes over from a broker that is the only one.
  const bool has_others = has_other_active_brokers(*view_.image, node_.id());
  auto preparing = has_others ? await_successors(begun + successor_wait) : prepare_successors(node_, false);
  const unsafe_leads left = co_await std::move(preparing);
  if (left.only_copies > 0) {
    node_.log().warn(
        "no follower has the last records that {} partition(s) acknowledged with acks=1. They are lost if another "
        "replica leads before this broker is back",
        left.only_copies);
  } else if (left.lagging > 0) {
    node_.log().warn("{} lead(s) may go to a follower that lacks records which were acknowledged with acks=1",
                     left.lagging);
  }
  while (has_others && world_.now() < begun + shutdown_wait && !life_.failure()) {
    const auto may_go = co_await heartbeat(shutdown_try_ms);
    if (may_go && *may_go) co_await redirect_clients();
    if (!may_go || *may_go) break;
    co_await life_.pause(std::chrono::milliseconds(50));
    // Another broker may have handed a lead to this one meanwhile.
    static_cast<void>(co_await await_successors(begun + successor_wait));
  }
}

}  // namespace moldau::broker
