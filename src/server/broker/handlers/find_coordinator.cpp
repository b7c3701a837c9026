#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/auto_create.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/replication/role_waits.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/share/state_calls.hpp"
#include "server/broker/transactions/transaction_calls.hpp"
#include "server/broker/wiring/group_service.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::find_coordinator_request;
using wire::protocol::find_coordinator_response;

constexpr std::int8_t group_key = 0;
constexpr std::int8_t transaction_key = 1;
constexpr std::int8_t share_key = 2;

/// KIP-699: several keys at once.
constexpr std::int16_t batched_since = 4;
/// KIP-932: from here on share coordinators may be asked for.
constexpr std::int16_t share_since = 6;

find_coordinator_response::coordinator refused(std::string_view key, errc code, std::optional<std::string_view> why) {
  return {.key = key, .node_id = no_broker, .host = "", .port = -1, .error_code = code, .error_message = why};
}

std::optional<topic_id_partition> place_of_coordinator(shard& at, std::string_view key, std::int8_t type) {
  if (type == share_key) return place_of_share_state(at, key);
  return type == group_key ? place_of_group(at, key) : place_of_transaction(at, key);
}

/// A client that was sent to a coordinator before its log exists would look for it again only after a backoff.
rt::task<void> await_coordinators(shard& at, const find_coordinator_request& message) {
  std::vector<topic_id_partition> places;
  const auto add = [&](std::string_view key) {
    if (const auto place = place_of_coordinator(at, key, message.key_type)) places.push_back(*place);
  };
  if (message.coordinator_keys.empty()) add(message.key);
  for (const std::string_view key : message.coordinator_keys) add(key);
  co_await await_leads(at, std::move(places));
}

find_coordinator_response::coordinator locate(shard& at, request& what, std::string_view key, std::int8_t type) {
  const auto deny_key = [&](privilege needed) {
    auto out = refused(key, errc::none, std::nullopt);
    deny(out, what, needed);
    return out;
  };
  if (type == group_key && !authorize(at, what, privileges::describe_group, key))
    return deny_key(privileges::describe_group);
  if (type == transaction_key && !authorize(at, what, privileges::describe_transaction, key)) {
    return deny_key(privileges::describe_transaction);
  }
  if (type == share_key && what.api_version >= share_since && !authorize(at, what, privileges::cluster_action)) {
    return deny_key(privileges::cluster_action);
  }
  const bool is_share = type == share_key && what.api_version >= share_since;
  if (is_share && std::ranges::count(key, ':') < 2) {
    return refused(key, errc::invalid_request, "A share coordinator's key is group:topicId:partition.");
  }
  if (type != group_key && type != transaction_key && !is_share)
    return refused(key, errc::invalid_request, "No coordinator has that type of key.");
  const auto missing = [&] {
    return refused(key, errc::coordinator_not_available, "The coordinator is not available.");
  };
  const auto place = place_of_coordinator(at, key, type);
  const metadata::topic* topic = place ? at.image().find_topic(place->topic) : nullptr;
  const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(place->partition);
  const auto* broker = partition == nullptr ? nullptr : at.image().find_broker(partition->leader);
  if (broker == nullptr || broker->fenced) return missing();
  const auto* listener = broker->find_listener(what.peer->listener);
  if (listener == nullptr) return missing();
  return {.key = key,
          .node_id = broker->id,
          .host = what.arena.store(listener->host),
          .port = listener->port,
          .error_code = errc::none,
          .error_message = what.api_version >= batched_since ? std::optional<std::string_view>("") : std::nullopt};
}

rt::task<find_coordinator_response> answer_find_coordinator(shard& at, request& what,
                                                            const find_coordinator_request& message) {
  const bool is_group = message.key_type == group_key;
  const bool is_share = message.key_type == share_key && what.api_version >= share_since;
  const auto is_allowed = [&](std::string_view key) {
    if (is_share) return has_cluster_privilege(at, what, privileges::cluster_action);
    return authorize(at, what, is_group ? privileges::describe_group : privileges::describe_transaction, key,
                     audit::no);
  };
  // A coordinator's topic is made when the first client asks for one.
  const std::string_view topic = is_share ? share_state_topic : is_group ? offsets_topic : transaction_state_topic;
  if ((is_group || is_share || message.key_type == transaction_key) && at.find_topic(topic) == nullptr &&
      (what.api_version >= batched_since ? std::ranges::any_of(message.coordinator_keys, is_allowed)
                                         : is_allowed(message.key))) {
    co_await auto_create(at, {std::string(topic)});
  }
  if (at.owner().has_pending_roles()) co_await await_coordinators(at, message);
  find_coordinator_response out;
  if (what.api_version >= batched_since) {
    std::size_t bytes = 0;
    for (const std::string_view key : message.coordinator_keys) {
      const auto& found = out.coordinators.emplace_back(locate(at, what, key, message.key_type));
      bytes += sizeof found + found.key.size() + found.host.size() + found.error_message.value_or("").size();
      if (bytes <= at.response_bytes_max()) continue;
      // A key may take a single byte: to refuse all that are left would make a huge answer as well.
      out.coordinators.back() = refused(key, errc::invalid_request, response_room::refusal);
      break;
    }
    co_return out;
  }
  const auto found = locate(at, what, message.key, message.key_type);
  out.error_code = found.error_code;
  out.error_message = found.error_code == errc::none ? std::optional<std::string_view>("NONE") : found.error_message;
  out.node_id = found.node_id;
  out.host = found.host;
  out.port = found.port;
  co_return out;
}

}  // namespace

rt::task<answer> find_coordinator(shard& at, request& what) {
  return serve<find_coordinator_request>(at, what, answer_find_coordinator);
}

}  // namespace moldau::broker
