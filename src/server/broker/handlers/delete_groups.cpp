#include <optional>
#include <set>
#include <vector>

#include "core/wire/protocol/delete_groups_request.hpp"
#include "core/wire/protocol/delete_groups_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/share/state_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::delete_groups_request;
using wire::protocol::delete_groups_response;

std::optional<std::string_view> explain_group_deletion(errc outcome) {
  if (outcome == errc::non_empty_group) return "The group is not empty: stop its members first.";
  if (outcome == errc::group_id_not_found) return "The group id does not exist.";
  // Clients have their own text for each code.
  return std::nullopt;
}

rt::task<errc> remove_group(shard& at, std::string_view group) {
  const auto done = co_await ask_group<std::vector<errc>>(
      at, group, [&](auto& coordinator, coord::instant now, coord::reply<std::vector<errc>> reply) {
        coordinator.remove_groups(std::span(&group, 1), now, std::move(reply));
      });
  co_return done ? done->front() : done.error().code;
}

rt::task<errc> remove_group_and_share_state(shard& at, std::string_view group) {
  const auto deleted = co_await delete_share_state(at, group, std::nullopt);
  errc outcome = deleted ? errc::none : deleted.error().code;
  if (deleted) outcome = co_await remove_group(at, group);
  co_return outcome == errc::would_block ? errc::coordinator_not_available : outcome;
}

rt::task<delete_groups_response> answer_delete_groups(shard& at, request& what, const delete_groups_request& message) {
  delete_groups_response out;
  std::set<std::string_view> seen;
  bool had_share_state = false;
  for (const std::string_view group : message.groups_names) {
    if (!seen.insert(group).second) continue;
    if (!authorize(at, what, privileges::delete_group, group)) {
      out.results.push_back({.group_id = group, .error_code = errc::group_authorization_failed});
      continue;
    }
    errc outcome = co_await remove_group(at, group);
    if (outcome == errc::would_block) {
      had_share_state = true;
      outcome = co_await remove_group_and_share_state(at, group);
    }
    out.results.push_back({.group_id = group, .error_code = outcome, .error_message = explain_group_deletion(outcome)});
  }
  if (had_share_state) co_await at.world().sleep_for(share_state_lease);
  co_return out;
}

}  // namespace

rt::task<answer> delete_groups(shard& at, request& what) {
  return serve<delete_groups_request>(at, what, answer_delete_groups);
}

}  // namespace moldau::broker
