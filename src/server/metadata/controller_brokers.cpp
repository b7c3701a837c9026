#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "core/bytes/endian.hpp"
#include "core/wire/arena.hpp"
#include "core/wire/metadata/broker_registration_change_record.hpp"
#include "core/wire/metadata/fence_broker_record.hpp"
#include "core/wire/metadata/producer_ids_record.hpp"
#include "core/wire/metadata/register_broker_record.hpp"
#include "core/wire/metadata/register_controller_record.hpp"
#include "core/wire/metadata/unfence_broker_record.hpp"
#include "core/wire/metadata/unregister_broker_record.hpp"
#include "core/wire/metadata/unregister_controller_record.hpp"
#include "core/wire/producer_id_floor.hpp"
#include "core/wire/protocol/allocate_producer_ids_request.hpp"
#include "core/wire/protocol/allocate_producer_ids_response.hpp"
#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "core/wire/protocol/controller_registration_request.hpp"
#include "core/wire/protocol/controller_registration_response.hpp"
#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"
#include "core/wire/protocol/unregister_controller_request.hpp"
#include "core/wire/protocol/unregister_controller_response.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/records.hpp"
#include "server/metadata/replica_count.hpp"
#include "server/metadata/replica_report.hpp"

namespace moldau::metadata {

namespace {

namespace records = wire::metadata;

/// `ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE`
constexpr std::int32_t producer_id_block = 1000;
/// Since 3.3-IV2; older clusters are below what this controller takes over (3.3-IV3).
constexpr std::int8_t change_to_fenced = 1;
constexpr std::int8_t change_to_unfenced = -1;
/// Kafka 4.4's CONTROLLER_ID_NOT_REGISTERED. No request of moldau's client can get it.
constexpr errc controller_id_not_registered{136};

bool contains(const std::vector<broker_id>& list, broker_id id) {
  return std::ranges::find(list, id) != list.end();
}

/// Ids that name no directory: the first hundred.
bool is_reserved(const directory_id& id) {
  const auto& bytes = id.bytes();
  return std::ranges::all_of(bytes.begin(), bytes.begin() + 15, [](std::byte b) { return b == std::byte{0}; }) &&
         std::to_integer<int>(bytes[15]) < 100;
}

bool lists_incarnations(const wire::protocol::broker_registration_request& request) {
  return std::ranges::count(request.unknown_tags, incarnations_tag, &wire::unknown_tag::tag) > 0;
}

/// Whether the broker's directories are known not to have seen the run of `last`, as after restoring an old backup.
bool predates(const wire::protocol::broker_registration_request& request, const broker_registration& last) {
  const auto field = std::ranges::find(request.unknown_tags, incarnations_tag, &wire::unknown_tag::tag);
  // A clean stop vouches for a run of another program too, which notes no incarnation.
  if (field == request.unknown_tags.end() || last.epoch == request.previous_broker_epoch) return false;
  return std::ranges::search(field->data, last.incarnation.bytes()).empty();
}

template <typename To, typename From>
void copy_listeners_and_features(To& to, const From& from) {
  for (const auto& l : from.listeners) {
    auto& e = to.end_points.emplace_back();
    e.name = l.name;
    e.host = l.host;
    e.port = l.port;
    e.security_protocol = l.security_protocol;
  }
  for (const auto& f : from.features) {
    auto& e = to.features.emplace_back();
    e.name = f.name;
    e.min_supported_version = f.min_supported_version;
    e.max_supported_version = f.max_supported_version;
  }
}

/// Brokers send a heartbeat as soon as they hear of a new controller. A dead broker is fenced only after those, or
/// after this long: otherwise its partitions would lose their leaders for want of an in-sync broker that is known to
/// live.
constexpr std::int64_t first_heartbeats_ms = 500;

template <typename Sessions>
bool awaits_heartbeats(const Sessions& sessions, std::int64_t now_ms) {
  return std::ranges::any_of(sessions, [&](const auto& entry) {
    return !entry.second.over && !entry.second.responsive &&
           now_ms - entry.second.last_contact_ms < first_heartbeats_ms;
  });
}

records::broker_registration_change_record change_of(const broker_registration& broker) {
  records::broker_registration_change_record r;
  r.broker_id = broker.id;
  r.broker_epoch = broker.epoch;
  return r;
}

shared_bytes shutdown_record(const broker_registration& broker) {
  auto r = change_of(broker);
  r.in_controlled_shutdown = 1;
  return encode_record(r, 1);
}

}  // namespace

bool controller::has_live_session(const broker_registration& broker,
                                  const wire::protocol::broker_registration_request& claimant,
                                  std::int64_t now_ms) const {
  const auto it = sessions_.find(broker.id);
  if (it == sessions_.end() || it->second.over) return false;
  if (!it->second.connected) {
    // A controller that has just started on a broker's own node knows that the broker's last run is over: waiting for
    // its session to run out, as Kafka does, would cost every restart after a crash nine seconds.
    if (broker.id == options_.node) return false;
    // A log directory is locked by the process that uses it. That proves nothing if the claimant has never seen the
    // registered process: it runs on a copy, or this is the delayed request of a process that has ended.
    const bool is_older =
        predates(claimant, broker) || (it->second.has_listed_incarnations && !lists_incarnations(claimant));
    if (!broker.directories.empty() && broker.directories == claimant.log_dirs && !is_older) return false;
  }
  return now_ms - it->second.last_contact_ms < options_.session_timeout_ms;
}

result<void> controller::check_registered_features(const wire::protocol::broker_registration_request& request) const {
  const auto refuse = [](std::string_view name, std::int16_t level, std::int16_t min, std::int16_t max) {
    return fail(errc::unsupported_version,
                fmt::format("Unable to register because the broker does not support finalized version {} of {}. The "
                            "broker wants a version between {} and {}, inclusive.",
                            level, name, min, max));
  };
  const auto finalized = [&](std::string_view name) {
    return name == "kraft.version" ? options_.kraft_version : latest_.feature_level(name);
  };
  const auto find = [&](std::string_view name) {
    return std::ranges::find(request.features, name, [](const auto& f) { return f.name; });
  };
  for (const auto& f : request.features) {
    const std::int16_t level = finalized(f.name);
    if (level < f.min_supported_version || level > f.max_supported_version) {
      return refuse(f.name, level, f.min_supported_version, f.max_supported_version);
    }
  }
  if (find("metadata.version") == request.features.end()) {
    return fail(errc::invalid_registration, "Request features do not contain 'metadata.version'");
  }
  for (const auto& [name, level] : *latest_.features) {
    if (find(name) == request.features.end()) return refuse(name, level, 0, 0);
  }
  return {};
}

result<broker_registration> controller::check_registration(const wire::protocol::broker_registration_request& request,
                                                           std::int64_t now_ms) const {
  if (request.cluster_id != options_.cluster_id) {
    return fail(errc::inconsistent_cluster_id,
                fmt::format("Expected cluster ID {}, but got cluster ID {}", options_.cluster_id, request.cluster_id));
  }
  const broker_registration* existing = latest_.find_broker(request.broker_id);
  if (existing != nullptr && existing->incarnation != request.incarnation_id &&
      has_live_session(*existing, request, now_ms)) {
    return fail(errc::duplicate_broker_registration, "Another broker is registered with that broker id.");
  }
  if (request.is_migrating_zk_broker) {
    return fail(errc::broker_id_not_registered, "Controller does not support registering ZK brokers.");
  }
  if (has_directories(metadata_version())) {
    if (request.log_dirs.empty()) return fail(errc::invalid_registration, "No directories specified in request");
    if (std::ranges::any_of(request.log_dirs, is_reserved)) {
      return fail(errc::invalid_registration, "Reserved directory ID in request");
    }
    auto sorted = request.log_dirs;
    std::ranges::sort(sorted);
    if (std::ranges::adjacent_find(sorted) != sorted.end()) {
      return fail(errc::invalid_registration, "Duplicate directory ID in request");
    }
    for (const auto& [id, other] : *latest_.brokers) {
      if (id == request.broker_id) continue;
      for (const directory_id& d : other->directories) {
        if (!std::ranges::binary_search(sorted, d)) continue;
        return fail(errc::invalid_registration,
                    fmt::format("Broker {} is already registered with directory {}", id.value(), d.to_string()));
      }
    }
  }
  MOLDAU_TRY(check_registered_features(request));
  return existing == nullptr ? broker_registration{} : *existing;
}

outcome<wire::protocol::broker_registration_response> controller::register_broker(
    const wire::protocol::broker_registration_request& request, std::int64_t now_ms) {
  wire::protocol::broker_registration_response response;
  const auto existing = check_registration(request, now_ms);
  if (!existing) {
    response.error_code = existing.error().code;
    return finish(std::move(response), record_list{}, now_ms);
  }
  const bool known = existing->id != no_broker;
  const bool same_incarnation = known && existing->incarnation == request.incarnation_id;
  if (!known) late_brokers_until_ms_ = now_ms + late_broker_timeout.count();
  record_list out;
  if (!same_incarnation) {
    const broker_id id = request.broker_id;
    // A broker that was unregistered may still be listed as eligible, and nothing vouches for its disk.
    const bool clean = known && existing->epoch == request.previous_broker_epoch;
    change_leaders(
        clean || !elr_enabled() ? broker_change{.removed = id, .restarted = id} : broker_change{.unclean = id},
        [id](const partition& p) { return contains(p.isr, id) || contains(p.eligible_leader_replicas, id); }, out);
  }
  records::register_broker_record r;
  r.broker_id = request.broker_id;
  r.incarnation_id = request.incarnation_id;
  r.rack = request.rack;
  copy_listeners_and_features(r, request);
  if (has_directories(metadata_version())) r.log_dirs = request.log_dirs;
  if (same_incarnation) {
    r.fenced = existing->fenced;
    r.in_controlled_shutdown = existing->in_controlled_shutdown;
    r.broker_epoch = existing->epoch;
    if (has_cordoned_directories(metadata_version())) r.cordoned_log_dirs = existing->cordoned_directories;
  } else {
    r.fenced = true;
    // As in Kafka the epoch is the offset at which this request's records begin.
    r.broker_epoch = next_offset_.value();
    sessions_[request.broker_id] = {};
    sessions_[request.broker_id].is_stale_copy = known && predates(request, *existing);
    sessions_[request.broker_id].has_listed_incarnations = lists_incarnations(request);
  }
  session& s = sessions_[request.broker_id];
  s.last_contact_ms = now_ms;
  s.over = false;
  s.registration_offset = next_offset_.value() + static_cast<std::int64_t>(out.size());
  out.push_back(encode_record(r, register_broker_record_version(metadata_version())));
  response.broker_epoch = r.broker_epoch;
  if (s.is_stale_copy) response.unknown_tags.push_back({.tag = incarnations_tag, .data = {}});
  return finish(std::move(response), std::move(out), now_ms);
}

controller::broker_state controller::state_of(const broker_registration& broker) const {
  const auto it = sessions_.find(broker.id);
  if (broker.fenced) return broker_state::fenced;
  if (it != sessions_.end() && it->second.shutdown_offset >= 0) return broker_state::controlled_shutdown;
  return broker_state::unfenced;
}

bool controller::has_leaderships(broker_id broker) const {
  return index_.any(broker, latest_, [broker](const topic&, const partition& p) { return p.leader == broker; });
}

controller::broker_state controller::next_state(const broker_registration& broker,
                                                const wire::protocol::broker_heartbeat_request& request) const {
  const broker_state now = state_of(broker);
  const session& own = sessions_.at(broker.id);
  // A process never takes its shutdown back: a heartbeat without it is an older one that was overtaken.
  const bool wants_shutdown = request.want_shut_down || broker.in_controlled_shutdown;
  switch (now) {
    case broker_state::fenced:
      if (wants_shutdown) return broker_state::shutdown_now;
      // It may serve once it has read at least its own registration.
      return !request.want_fence && request.current_metadata_offset.value() >= own.registration_offset
                 ? broker_state::unfenced
                 : now;
    case broker_state::unfenced:
      if (request.want_fence) return wants_shutdown ? broker_state::shutdown_now : broker_state::fenced;
      if (!wants_shutdown || request.current_metadata_offset.value() < own.succession_offset) return now;
      return has_leaderships(broker.id) ? broker_state::controlled_shutdown : broker_state::shutdown_now;
    case broker_state::controlled_shutdown: {
      if (has_leaderships(broker.id)) return now;
      // The others must know the new leaders before the old one goes.
      std::int64_t lowest = std::numeric_limits<std::int64_t>::max();
      for (const auto& [id, other] : *latest_.brokers) {
        const auto it = sessions_.find(id);
        if (other->fenced || it == sessions_.end() || it->second.shutdown_offset >= 0) continue;
        lowest = std::min(lowest, it->second.metadata_offset);
      }
      return own.shutdown_offset <= lowest ? broker_state::shutdown_now : now;
    }
    case broker_state::shutdown_now:
      break;
  }
  return broker_state::shutdown_now;
}

void controller::fence(const broker_registration& broker, record_list& out) const {
  const broker_id id = broker.id;
  change_leaders({.removed = id}, [id](const partition& p) { return contains(p.isr, id); }, out);
  auto r = change_of(broker);
  r.fenced = change_to_fenced;
  out.push_back(encode_record(r, 0));
}

void controller::unfence(const broker_registration& broker, record_list& out) const {
  auto r = change_of(broker);
  r.fenced = change_to_unfenced;
  out.push_back(encode_record(r, 0));
}

void controller::begin_shutdown(const broker_registration& broker, record_list& out) const {
  if (!broker.in_controlled_shutdown) out.push_back(shutdown_record(broker));
  const broker_id id = broker.id;
  change_leaders({.removed = id}, [id](const partition& p) { return contains(p.isr, id); }, out);
}

void controller::change_directories(const broker_registration& broker,
                                    const wire::protocol::broker_heartbeat_request& request, record_list& out) const {
  if (has_directories(metadata_version()) && !request.offline_log_dirs.empty()) {
    auto r = change_of(broker);
    std::vector<directory_id> lost;
    for (const directory_id& d : broker.directories) {
      const bool offline = std::ranges::find(request.offline_log_dirs, d) != request.offline_log_dirs.end();
      (offline ? lost : r.log_dirs).push_back(d);
    }
    if (!lost.empty()) {
      const broker_id id = broker.id;
      change_leaders(
          {.removed = id},
          [&](const partition& p) {
            return contains(p.isr, id) && std::ranges::find(lost, p.directory_of(id)) != lost.end();
          },
          out);
      out.push_back(encode_record(r, 2));
    }
  }
  if (has_cordoned_directories(metadata_version()) && request.cordoned_log_dirs &&
      request.cordoned_log_dirs != broker.cordoned_directories) {
    auto r = change_of(broker);
    r.cordoned_log_dirs = request.cordoned_log_dirs;
    out.push_back(encode_record(r, 3));
  }
}

outcome<wire::protocol::broker_heartbeat_response> controller::heartbeat(
    const wire::protocol::broker_heartbeat_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::broker_heartbeat_response response;
  record_list out;
  const broker_registration* broker = latest_.find_broker(request.broker_id);
  if (broker == nullptr || broker->epoch != request.broker_epoch) {
    response.error_code = errc::stale_broker_epoch;
    return finish(std::move(response), std::move(out), now_ms);
  }
  // A moldau broker asks for fencing only until its logs are open. So this heartbeat was delayed on a connection that
  // the broker has given up, and a later one has overtaken it.
  if (request.want_fence && !broker->fenced &&
      std::ranges::count(request.unknown_tags, replica_reports_tag, &wire::unknown_tag::tag) > 0) {
    response.is_caught_up = true;
    response.is_fenced = false;
    return finish(std::move(response), std::move(out), now_ms);
  }
  // Each step sees the records of the step before: several may change the same partition.
  const offset first = next_offset_;
  record_list all;
  const auto apply_step = [&] {
    static_cast<void>(commit(out, now_ms));
    std::ranges::move(std::exchange(out, {}), std::back_inserter(all));
    broker = latest_.find_broker(request.broker_id);
  };
  session& s = sessions_[broker->id];
  s.responsive = true;
  store_reports(s, request, now_ms);
  raise_leader_epochs(*broker, out);
  apply_step();
  demote_damaged_replicas(*broker, out);
  apply_step();
  demote_crawling_replicas(broker->id, out);
  apply_step();
  const broker_state before = state_of(*broker);
  const broker_state next = next_state(*broker, request);
  if (next != before) {
    switch (next) {
      case broker_state::fenced:
        fence(*broker, out);
        break;
      case broker_state::shutdown_now:
        // Recorded also for a broker that leads nothing, so that no later controller unfences this process.
        if (!broker->in_controlled_shutdown) out.push_back(shutdown_record(*broker));
        if (!broker->fenced) fence(*broker, out);
        break;
      case broker_state::unfenced:
        unfence(*broker, out);
        break;
      case broker_state::controlled_shutdown:
        begin_shutdown(*broker, out);
        // The others must read up to here before it may go: later heartbeats don't move that.
        s.shutdown_offset = next_offset_.value() + static_cast<std::int64_t>(out.size()) - 1;
        break;
    }
  }
  apply_step();
  change_directories(*broker, request, out);
  apply_step();
  if (broker->active()) elect_for_leaderless(broker->id, now_ms, out);
  apply_step();
  s.last_contact_ms = now_ms;
  s.connected = true;
  // Its process ends now: the next one of that id needn't wait.
  s.over = next == broker_state::shutdown_now;
  s.metadata_offset = request.current_metadata_offset.value();
  if (next != broker_state::controlled_shutdown) s.shutdown_offset = -1;
  for (const auto& [id, other] : sessions_) {
    const broker_registration* dead = other.over ? latest_.find_broker(id) : nullptr;
    if (dead == nullptr || dead->fenced || awaits_heartbeats(sessions_, now_ms)) continue;
    fence(*dead, out);
    apply_step();
  }
  response.is_caught_up = request.current_metadata_offset.value() >= s.registration_offset;
  response.is_fenced = next == broker_state::fenced || next == broker_state::shutdown_now;
  response.should_shut_down = next == broker_state::shutdown_now;
  if (const auto lost = take_lost_leads(s, request.current_metadata_offset); !lost.empty()) {
    const std::vector<std::byte> encoded = encode_replica_reports(lost);
    response.unknown_tags.push_back({.tag = disk_reports_tag, .data = arena.store(bytes_view(encoded))});
  }
  return {.response = std::move(response), .records = std::move(all), .first_offset = first};
}

void controller::broker_disconnected(broker_id id) {
  if (const auto it = sessions_.find(id); it != sessions_.end()) {
    it->second.connected = false;
    it->second.responsive = false;
  }
}

outcome<bool> controller::broker_died(broker_id id, std::int64_t epoch, std::int64_t now_ms) {
  record_list out;
  const broker_registration* broker = latest_.find_broker(id);
  const auto it = sessions_.find(id);
  bool fenced = false;
  if (active_ && broker != nullptr && broker->epoch == epoch && it != sessions_.end() && !it->second.connected) {
    it->second.over = true;
    it->second.shutdown_offset = -1;
    fenced = !broker->fenced;
    if (fenced && awaits_heartbeats(sessions_, now_ms)) {
      it->second.last_contact_ms = now_ms + first_heartbeats_ms - options_.session_timeout_ms;
    } else if (fenced) {
      fence(*broker, out);
    }
  }
  return finish(fenced, std::move(out), now_ms);
}

outcome<wire::protocol::controller_registration_response> controller::register_controller(
    const wire::protocol::controller_registration_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::controller_registration_response response;
  response.error_message.reset();
  record_list out;
  if (!has_controller_registration(metadata_version())) {
    response.error_code = errc::unsupported_version;
    response.error_message =
        arena.store(std::string_view("The current MetadataVersion is too old to support controller registrations."));
    return finish(std::move(response), std::move(out), now_ms);
  }
  records::register_controller_record r;
  r.controller_id = request.controller_id;
  r.incarnation_id = request.incarnation_id;
  r.zk_migration_ready = false;
  copy_listeners_and_features(r, request);
  out.push_back(encode_record(r, 0));
  return finish(std::move(response), std::move(out), now_ms);
}

outcome<wire::protocol::unregister_controller_response> controller::unregister_controller(
    const wire::protocol::unregister_controller_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::unregister_controller_response response;
  response.error_message.reset();
  const auto refuse = [&](errc code, std::string_view why) {
    response.error_code = code;
    response.error_message = arena.store(why);
    return finish(std::move(response), record_list{}, now_ms);
  };
  const broker_id id = request.controller_id;
  if (id == options_.node) {
    return refuse(errc::invalid_request, "Controller cannot unregister itself while it is active.");
  }
  if (!has_controller_unregistration(metadata_version())) {
    return refuse(errc::unsupported_version, "Unregistering a controller needs metadata.version 4.4-IV2 or later.");
  }
  if (!latest_.controllers->contains(id)) {
    return refuse(controller_id_not_registered,
                  fmt::format("Controller ID {} is not currently registered.", id.value()));
  }
  // A voter's registration stops features that it lacks, and shows when its disk is restored from an old copy.
  if (options_.is_voter && options_.is_voter(id)) {
    return refuse(errc::invalid_request,
                  fmt::format("Controller {} is a voter: remove it from the quorum first.", id.value()));
  }
  records::unregister_controller_record record;
  record.controller_id = id;
  return finish(std::move(response), record_list{encode_record(record, 0)}, now_ms);
}

outcome<wire::protocol::allocate_producer_ids_response> controller::allocate_producer_ids(
    const wire::protocol::allocate_producer_ids_request& request, std::int64_t now_ms) {
  wire::protocol::allocate_producer_ids_response response;
  record_list out;
  const broker_registration* broker = latest_.find_broker(request.broker_id);
  std::int64_t next = latest_.next_producer_id.value_or(producer_id(0)).value();
  for (const wire::unknown_tag& field : request.unknown_tags) {
    if (field.tag == wire::producer_id_floor_tag && field.data.size() == sizeof(next))
      next = std::max(next, bytes::load_be<std::int64_t>(field.data.data()));
  }
  if (broker == nullptr || broker->epoch != request.broker_epoch) {
    response.error_code = errc::stale_broker_epoch;
  } else if (next > std::numeric_limits<std::int64_t>::max() - producer_id_block) {
    response.error_code = errc::unknown_server_error;
  } else {
    records::producer_ids_record r;
    r.broker_id = request.broker_id;
    r.broker_epoch = request.broker_epoch;
    r.next_producer_id = producer_id(next + producer_id_block);
    out.push_back(encode_record(r, 0));
    response.producer_id_start = producer_id(next);
    response.producer_id_len = producer_id_block;
  }
  return finish(std::move(response), std::move(out), now_ms);
}

outcome<wire::protocol::unregister_broker_response> controller::unregister_broker(
    const wire::protocol::unregister_broker_request& request, std::int64_t now_ms, wire::arena& arena) {
  wire::protocol::unregister_broker_response response;
  response.error_message.reset();
  record_list out;
  const broker_id id = request.broker_id;
  const broker_registration* broker = latest_.find_broker(id);
  if (broker == nullptr) {
    response.error_code = errc::broker_id_not_registered;
    response.error_message = arena.store(fmt::format("Broker ID {} is not currently registered", id.value()));
    return finish(std::move(response), std::move(out), now_ms);
  }
  change_leaders(
      {.unclean = id},
      [id](const partition& p) { return contains(p.isr, id) || contains(p.eligible_leader_replicas, id); }, out);
  records::unregister_broker_record r;
  r.broker_id = id;
  r.broker_epoch = broker->epoch;
  out.push_back(encode_record(r, 0));
  sessions_.erase(id);
  return finish(std::move(response), std::move(out), now_ms);
}

}  // namespace moldau::metadata
