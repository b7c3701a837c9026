#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/wiring/group_service.hpp"
#include "server/coord/utf16.hpp"

namespace moldau::broker {

/// The partition of `__consumer_offsets` that a group's coordinator stands for.
[[nodiscard]] inline std::optional<topic_id_partition> place_of_group(shard& at, std::string_view group) {
  const topic_view* topic = at.find_topic(offsets_topic);
  if (topic == nullptr || topic->partitions <= 0) return std::nullopt;
  return topic_id_partition{topic->id, partition_id(coord::partition_of_key(group, topic->partitions))};
}

/// Carries a request to the coordinator of `group`, on whichever core it lives, and its reply back:
/// `co_await ask_group<coord::join_result>(at, group, [&](auto& coordinator, coord::instant now, auto reply) {…})`.
///
/// What `act` views must stay where it is until the answer has come, which it does in a request handler's frame; or
/// until `taken` is called, on this core: then `act` has been run, and the answer may take as long as the group's
/// members like. Errors: `not_coordinator`, `coordinator_load_in_progress`; then nothing was taken.
template <typename Result, typename Act>
rt::task<result<Result>> ask_group(shard& at, std::string_view group, Act act,
                                   std::move_only_function<void()> taken = nullptr) {
  const auto place = place_of_group(at, group);
  if (!place) co_return fail(errc::not_coordinator, "There are no groups on this broker yet.");
  const unsigned core = at.core_of(*place);
  shard& there = at.on_core(core);
  const auto tell = [&] {
    if (!taken) return;
    if (core == at.world().core()) return taken();
    // Before the answer, which goes the same way.
    at.world().post([&taken] { taken(); });
  };
  co_return co_await at.world().call_on(
      core, [&] { return there.groups().call<Result>(place->partition, std::move(act), tell); });
}

/// Keeps what a response's strings and bytes view alive until it is encoded.
template <typename T>
const T& keep(request& what, T value) {
  auto kept = std::make_shared<const T>(std::move(value));
  const T& out = *kept;
  what.keep_alive = std::move(kept);
  return out;
}

/// The response to a heartbeat of a consumer group or a share group.
template <typename Response>
[[nodiscard]] Response heartbeat_response(request& what, result<coord::consumer_heartbeat_result> done) {
  if (!done) done = coord::consumer_heartbeat_result{.error = done.error().code, .error_message = done.error().message};
  const coord::consumer_heartbeat_result& from = keep(what, *std::move(done));
  Response out;
  out.error_code = from.error;
  if (from.error != errc::none) {
    if (!from.error_message.empty()) out.error_message = from.error_message;
    return out;
  }
  out.member_id = from.member_id;
  out.member_epoch = from.member_epoch;
  out.heartbeat_interval_ms = from.heartbeat_interval_ms;
  if (from.assignment) {
    out.assignment.emplace().topic_partitions =
        coord::entries_by_topic<typename Response::topic_partitions>(*from.assignment);
  }
  return out;
}

/// A part of a response, or one that has only the error.
template <typename Part>
[[nodiscard]] Part value_or_error(request& what, result<Part> done) {
  if (done) return *std::move(done);
  Part out;
  out.error_code = done.error().code;
  if (!done.error().message.empty()) out.error_message = what.arena.store(std::string_view(done.error().message));
  return out;
}

}  // namespace moldau::broker
