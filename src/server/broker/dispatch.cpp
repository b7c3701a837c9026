#include "server/broker/dispatch.hpp"

#include <fmt/format.h>

#include <chrono>
#include <iterator>
#include <string>

#include "server/broker/access/authorize.hpp"
#include "server/broker/access/authorizer.hpp"
#include "server/broker/access/request_quota.hpp"
#include "server/broker/auditing/events.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/metrics.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/refusals.hpp"
#include "server/broker/reports/user_meters.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::api_key;

/// For the log of requests.
std::string text_of(const answer& done) {
  switch (done.what) {
    case answer::kind::none:
      return "no answer is expected,";
    case answer::kind::close:
      return "the connection is closed,";
    case answer::kind::send:
      break;
  }
  std::string out = fmt::format("{} bytes", done.frame.size_bytes);
  for (const auto& [code, count] : done.frame.errors)
    fmt::format_to(std::back_inserter(out), ", {} {}", count, name(code));
  return out;
}

std::string explain_version(const api_entry& api, std::int16_t version) {
  const std::string_view remedy = version < api.min_version()
                                      ? "Update the client, or set the Kafka version in its settings to 2.1 or later"
                                      : "The client has to ask for the versions first, by ApiVersions";
  return fmt::format("it sent {} in version {}, but versions {} to {} are served. {}",
                     wire::protocol::info(api.key).name, version, api.min_version(), api.max_version, remedy);
}

/// Until the ACLs are loaded, only super users are served, on the early listeners: the quorum has to form first.
bool may_be_served_now(shard& at, const request& what) {
  const authorizer* rules = at.view().access.get();
  if (rules == nullptr || what.api->access.is_open() || at.owner().are_acls_loaded()) return true;
  return rules->settings().early_listeners.contains(what.peer->listener) &&
         rules->settings().super_users.contains(what.peer->principal);
}

rt::task<answer> forward_whole(shard& at, request& what) {
  if (!what.api->errors->is_well_formed(at, what)) co_return answer::close_connection();
  co_return answer_forwarded(at, what, co_await forward_frame(at, what, what.frame));
}

rt::task<answer> deny_whole(shard& at, request& what) {
  co_return what.api->errors->refuse(at, what, authorization_error(what, *what.api->access.for_whole_request()));
}

rt::task<answer> route(shard& at, request& what) {
  const api_entry& api = *what.api;
  if (api.forwarded == forwarding::always && !what.peer->controller) return forward_whole(at, what);
  const auto& needed = api.access.for_whole_request();
  if (needed && !authorize(at, what, *needed)) return deny_whole(at, what);
  return api.handler(at, what);
}

}  // namespace

rt::task<answer> dispatch(shard& at, request& what, bool is_counted) {
  const api_entry* found = find_served_api(what.api_key);
  const auto refuse = [&](const std::string& why) {
    at.refused(fmt::format("{}: {}", name_of_client(what), why));
    return answer::close_connection();
  };
  const auto& info = wire::protocol::info(static_cast<api_key>(what.api_key));
  if (found == nullptr) co_return refuse(fmt::format("it asked for {}, which moldau doesn't serve yet", info.name));
  if (!found->is_served_on(*what.peer)) {
    co_return refuse(fmt::format("it asked for {}, which listener {} doesn't serve", info.name, what.peer->listener));
  }
  const bool known = found->has_version(what.api_version);
  if (!known && found->key != api_key::api_versions) co_return refuse(explain_version(*found, what.api_version));
  what.api = found;
  if (!may_be_served_now(at, what)) {
    co_return refuse(
        fmt::format("this node hasn't loaded the ACLs yet. Until then it serves only super.users on "
                    "early.start.listeners, not {:?} "
                    "on {}",
                    what.peer->principal, what.peer->listener));
  }
  // A request that isn't counted was forwarded within this node, which has logged it already.
  const bool is_audited = is_counted && at.owner().audit_log() != nullptr;
  rt::task<answer> handler = is_audited ? route_and_audit(at, what, &route) : route(at, what);
  if (at.view().quotas != nullptr) handler = enforce_request_quota(at, what, std::move(handler));
  answer done = co_await std::move(handler);
  if (!is_counted) co_return done;
  const rt::time_point now = at.world().now();
  at.metrics().answered(what, done, now);
  count_user_request(at, what, done, now);
  at.note_client(what);
  if (at.log().on(base::log_level::debug)) {
    at.log().debug("{} v{} from {} ({}, {} bytes): {} after {} us", info.name, what.api_version, what.peer->host,
                   what.client_id, what.frame_bytes, text_of(done),
                   std::chrono::duration_cast<std::chrono::microseconds>(now - what.received).count());
  }
  co_return done;
}

}  // namespace moldau::broker
