#include "server/broker/auditing/events.hpp"

#include <string>
#include <utility>
#include <variant>

#include "core/security/audit/log.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "core/wire/protocol/response_header.hpp"
#include "server/broker/access/throttle.hpp"
#include "server/broker/auditing/changes.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

using security::audit::event_kind;
using security::audit::json_line;
using wire::protocol::api_key;

/// The message of a response, without its length and header. Empty if there is none.
std::string response_message_of(const answer& done, const request& what) {
  if (done.what != answer::kind::send) return {};
  std::string frame;
  // Only fetches are answered from files.
  for (const rt::chunk& chunk : done.frame.chunks) frame += as_text(std::get<shared_bytes>(chunk).view());
  wire::reader from(as_bytes(frame));
  static_cast<void>(from.i32());
  const auto key = static_cast<wire::protocol::api_key>(what.api_key);
  const auto header =
      wire::protocol::response_header::decode(from, wire::protocol::response_header_version(key, what.api_version));
  MOLDAU_ASSERT(header);
  return frame.substr(from.position());
}

rt::task<answer> route_change(shard& at, request& what, rt::task<answer> (*route)(shard&, request&),
                              change_describer describe) {
  // A handler may release the request's frame.
  const shared_bytes frame = what.frame;
  const bytes_view body = what.body;
  co_await at.owner().audit_log()->wait_for_room(at.world());
  const auto before = at.view().image;
  answer done = co_await route(at, what);
  const std::string response = response_message_of(done, what);
  describe({.at = at,
            .cause = what,
            .before = *before,
            .version = what.api_version,
            .request = body,
            .response = as_bytes(response)});
  co_return done;
}

}  // namespace

void audit_request(shard& at, const request& what, event_kind kind, security::audit::outcome how,
                   const std::function<void(json_line&)>& describe) {
  security::audit::log* const log = at.owner().audit_log();
  if (log == nullptr) return;
  const peer_info& peer = *what.peer;
  log->write(at.world(), kind, how, {.principal = peer.principal, .address = peer.address, .listener = peer.listener},
             [&](json_line& line) {
               if (peer.is_forwarded) line.flag("forwarded", true);
               if (!peer.kerberos_principal.empty()) line.text("kerberos_principal", peer.kerberos_principal);
               line.text("client_id", what.client_id);
               line.text("request", wire::protocol::info(static_cast<wire::protocol::api_key>(what.api_key)).name);
               describe(line);
             });
}

void audit_login(shard& at, const peer_info& peer, const login_attempt& attempt) {
  security::audit::log* const log = at.owner().audit_log();
  if (log == nullptr) return;
  const auto how = attempt.failure.empty() ? security::audit::outcome::success : security::audit::outcome::failure;
  log->write(at.world(), event_kind::login, how,
             {.principal = attempt.principal, .address = peer.address, .listener = peer.listener},
             [&](json_line& line) {
               if (!attempt.mechanism.empty()) line.text("mechanism", attempt.mechanism);
               if (attempt.is_reauthentication) line.flag("reauthentication", true);
               if (!peer.kerberos_principal.empty()) line.text("kerberos_principal", peer.kerberos_principal);
               if (!attempt.failure.empty()) line.text("reason", attempt.failure);
             });
}

void audit_topic_access(shard& at, const request& what, std::string_view topic) {
  const security::audit::log* const log = at.owner().audit_log();
  if (log == nullptr || !log->logs_access_to(topic)) return;
  const auto key = static_cast<api_key>(what.api_key);
  const bool is_write = key == api_key::produce;
  if (!is_write && key != api_key::fetch && key != api_key::share_fetch) return;
  auto& audited = is_write ? what.peer->audited_writes : what.peer->audited_reads;
  if (audited.contains(topic) || at.image().find_topic(topic) == nullptr) return;
  audited.emplace(topic);
  audit_request(at, what, event_kind::access, security::audit::outcome::success, [&](json_line& line) {
    line.text("operation", is_write ? "Write" : "Read").text("resource_type", "Topic").text("resource", topic);
  });
}

void audit_node_event(node_services& of, std::string_view action) {
  if (of.audit_log() == nullptr) return;
  of.audit_log()->write(of.main_world(), event_kind::node, security::audit::outcome::success, {}, [&](json_line& line) {
    line.text("action", action).text("resource_type", "Node").text("resource", std::to_string(of.id().value()));
  });
}

rt::task<answer> route_and_audit(shard& at, request& what, rt::task<answer> (*route)(shard&, request&)) {
  // Coordinators end transactions with the request with which an operator aborts one.
  const bool writes_markers = static_cast<api_key>(what.api_key) == api_key::write_txn_markers;
  if (writes_markers && is_node_client_id(what.client_id) && is_from_node(at, what)) return route(at, what);
  const change_describer describe = find_change_describer(what.api_key);
  return describe == nullptr ? route(at, what) : route_change(at, what, route, describe);
}

void audit_request_on_behalf(shard& at, const request& cause, shared_bytes frame, bytes_view response) {
  if (at.owner().audit_log() == nullptr) return;
  request made;
  // The client's own request is logged by `route_and_audit`.
  if (!parse_header(std::move(frame), made) || made.api_key == cause.api_key) return;
  if (const change_describer describe = find_change_describer(made.api_key)) {
    describe({.at = at,
              .cause = cause,
              .before = at.image(),
              .version = made.api_version,
              .request = made.body,
              .response = response});
  }
}

}  // namespace moldau::broker
