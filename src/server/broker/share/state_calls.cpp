#include "server/broker/share/state_calls.hpp"

#include <array>
#include <chrono>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/delete_share_group_state_request.hpp"
#include "core/wire/protocol/delete_share_group_state_response.hpp"
#include "core/wire/protocol/initialize_share_group_state_request.hpp"
#include "core/wire/protocol/initialize_share_group_state_response.hpp"
#include "core/wire/protocol/read_share_group_state_request.hpp"
#include "core/wire/protocol/read_share_group_state_response.hpp"
#include "core/wire/protocol/read_share_group_state_summary_request.hpp"
#include "core/wire/protocol/read_share_group_state_summary_response.hpp"
#include "core/wire/protocol/write_share_group_state_request.hpp"
#include "core/wire/protocol/write_share_group_state_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/auto_create.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/transactions/transaction_calls.hpp"
#include "server/broker/wiring/broker_link.hpp"

namespace moldau::broker {
namespace {

using coord::share_state_request;
using coord::share_state_result;

constexpr std::size_t share_requests_at_once = 64;
constexpr auto share_retry_backoff = std::chrono::milliseconds(50);
constexpr auto share_retry_timeout = std::chrono::seconds(10);

/// The five requests have the same shape, and name their fields alike.
template <typename Request, typename Response>
rt::task<share_state_result> send_share_request(shard& at, broker_id to, const share_state_request& asked) {
  Request request;
  request.group_id = asked.key.group;
  request.topics.emplace_back().topic_id = asked.key.id.topic;
  auto& part = request.topics.back().partitions.emplace_back();
  part.partition = asked.key.id.partition;
  if constexpr (requires { part.state_epoch; }) part.state_epoch = asked.state.state_epoch;
  if constexpr (requires { part.leader_epoch; }) part.leader_epoch = asked.state.epoch;
  if constexpr (requires { part.start_offset; }) part.start_offset = asked.state.start;
  if constexpr (requires { part.state_batches; }) {
    part.delivery_complete_count = asked.state.complete_count;
    coord::put_ranges(asked.state.ranges, part.state_batches);
  }
  const std::array rule{static_cast<std::byte>(asked.replace)};
  if (asked.replace != coord::replace_rule::unless_fenced)
    part.unknown_tags.push_back({.tag = replace_rule_tag, .data = rule});
  std::array<std::byte, sizeof(std::int32_t)> epoch{};
  bytes::store_be(epoch.data(), asked.state.epoch.value());
  if (asked.operation == coord::share_operation::initialize && asked.state.epoch > leader_epoch(0))
    part.unknown_tags.push_back({.tag = initial_leader_epoch_tag, .data = epoch});

  const auto response = co_await at.shares().link().ask<Response>(to, request);
  if (!response) co_return share_state_result{.error = response.error().code};
  const auto& results = response->message.results;
  if (results.size() != 1 || results.front().partitions.size() != 1)
    co_return share_state_result{.error = errc::malformed};
  const auto& got = results.front().partitions.front();
  share_state_result out{.error = got.error_code};
  if constexpr (requires { got.start_offset; }) out.state = {.state_epoch = got.state_epoch, .start = got.start_offset};
  if constexpr (requires { got.state_batches; }) out.state.ranges = coord::ranges_of(got.state_batches);
  if constexpr (requires { got.delivery_complete_count; }) {
    out.state.epoch = got.leader_epoch;
    out.state.complete_count = got.delivery_complete_count;
  }
  co_return out;
}

rt::task<share_state_result> ask_other_broker(shard& at, broker_id to, const share_state_request& request) {
  using namespace wire::protocol;
  switch (request.operation) {
    case coord::share_operation::initialize:
      return send_share_request<initialize_share_group_state_request, initialize_share_group_state_response>(at, to,
                                                                                                             request);
    case coord::share_operation::read:
      return send_share_request<read_share_group_state_request, read_share_group_state_response>(at, to, request);
    case coord::share_operation::write:
      return send_share_request<write_share_group_state_request, write_share_group_state_response>(at, to, request);
    case coord::share_operation::remove:
      return send_share_request<delete_share_group_state_request, delete_share_group_state_response>(at, to, request);
    case coord::share_operation::summarize:
      break;
  }
  return send_share_request<read_share_group_state_summary_request, read_share_group_state_summary_response>(at, to,
                                                                                                             request);
}

rt::task<void> ask_until(shard& at, const share_state_request& request, share_route route, rt::time_point deadline,
                         share_state_result& out) {
  for (;;) {
    out = co_await ask_share_coordinator(at, request, route);
    if (route == share_route::this_broker || !is_share_coordinator_away(out.error)) co_return;
    if (at.stopping() || at.world().now() >= deadline) break;
    co_await at.world().sleep_for(share_retry_backoff);
  }
  out.error = errc::coordinator_not_available;
}

}  // namespace

std::optional<topic_id_partition> place_of_share_state(shard& at, std::string_view key) {
  const topic_view* topic = at.find_topic(share_state_topic);
  if (topic == nullptr || topic->partitions <= 0) return std::nullopt;
  return topic_id_partition{topic->id, partition_id(coord::partition_of_key(key, topic->partitions))};
}

bool is_share_coordinator_away(errc error) {
  switch (error) {
    case errc::none:
    case errc::invalid_request:
    case errc::fenced_leader_epoch:
    case errc::fenced_state_epoch:
      return false;
    default:
      return true;
  }
}

rt::task<share_state_result> ask_share_coordinator(shard& at, const share_state_request& request, share_route route) {
  const auto place = place_of_share_state(at, request.key.coordinator_key());
  // Without the topic, no key has state.
  if (!place && request.operation == coord::share_operation::summarize) co_return share_state_result();
  const metadata::partition* known = place ? find_in_metadata(at, share_state_topic, place->partition) : nullptr;
  if (known == nullptr || known->leader == no_broker)
    co_return share_state_result{.error = errc::coordinator_not_available};
  if (route == share_route::any_broker && known->leader != at.owner().id()) {
    co_return co_await ask_other_broker(at, known->leader, request);
  }
  const unsigned core = at.core_of(*place);
  auto done = co_await at.world().call_on(core, [&] {
    return at.on_core(core).shares().call<share_state_result>(
        place->partition,
        [&request](coord::share_state_coordinator& coordinator, coord::instant now,
                   coord::reply<share_state_result> reply) { coordinator.handle(request, now, std::move(reply)); },
        [] {});
  });
  if (!done) co_return share_state_result{.error = done.error().code};
  co_return *std::move(done);
}

rt::task<std::vector<share_state_result>> ask_share_coordinators(shard& at,
                                                                 std::span<const share_state_request> requests,
                                                                 share_route route) {
  std::vector<share_state_result> out(requests.size());
  const rt::time_point deadline = at.world().now() + share_retry_timeout;
  rt::gate running;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    running.spawn(ask_until(at, requests[i], route, deadline, out[i]));
    if (running.running() >= share_requests_at_once) co_await running.drained();
  }
  co_await running.drained();
  co_return out;
}

result<void> check_share_group(shard& at, request& what, privilege needed, std::string_view group) {
  if (const std::string_view why = coord::why_share_groups_are_off(at.image(), at.config()); !why.empty()) {
    return fail(errc::unsupported_version, std::string(why));
  }
  if (!authorize(at, what, needed, group)) return std::unexpected(authorization_error(what, needed));
  if (group.empty()) return fail(errc::invalid_group_id);
  return {};
}

rt::task<result<coord::topic_errors>> run_share_work(shard& at, coord::share_work work) {
  coord::topic_errors failed;
  if (at.find_topic(share_state_topic) == nullptr) co_await auto_create(at, {std::string(share_state_topic)});
  for (std::vector<share_state_request>* requests : {&work.removals, &work.initializations}) {
    std::erase_if(*requests, [&](const share_state_request& one) { return failed.contains(one.key.id.topic); });
    const auto results = co_await ask_share_coordinators(at, *requests);
    for (std::size_t i = 0; i < results.size(); ++i) {
      const topic_id_partition& id = (*requests)[i].key.id;
      if (results[i].error == errc::none || !failed.emplace(id.topic, results[i].error).second || at.stopping())
        continue;
      const topic_view* topic = at.find_topic(id.topic);
      at.log().warn("cannot {} the state of share group {:?} for {}-{} in {}: {}",
                    requests == &work.removals ? "delete" : "initialize", work.group,
                    topic == nullptr ? id.topic.to_string() : topic->name, id.partition.value(), share_state_topic,
                    name(results[i].error));
    }
  }
  MOLDAU_CO_TRY_ASSIGN(
      const errc recorded,
      co_await ask_group<errc>(at, work.group, [&](auto& coordinator, coord::instant now, coord::reply<errc> reply) {
        coordinator.finish_share_work(work, failed, now, std::move(reply));
      }));
  if (recorded != errc::none) co_return fail(recorded);
  co_return failed;
}

rt::task<result<coord::topic_errors>> delete_share_state(shard& at, std::string_view group,
                                                         std::optional<std::set<topic_id>> topics) {
  using begun = result<coord::share_work>;
  MOLDAU_CO_TRY_ASSIGN(
      const begun work,
      co_await ask_group<begun>(at, group, [&](auto& coordinator, coord::instant now, coord::reply<begun> reply) {
        coordinator.delete_share_offsets(group, topics, now, std::move(reply));
      }));
  if (!work) co_return std::unexpected(work.error());
  MOLDAU_CO_TRY_ASSIGN(coord::topic_errors out, co_await run_share_work(at, *work));
  for (const topic_id& topic : work->removed_topics) out.emplace(topic, errc::none);
  co_return out;
}

}  // namespace moldau::broker
