#pragma once

#include <functional>
#include <string_view>

#include "core/rt/task.hpp"
#include "core/security/audit/event.hpp"
#include "moldau/core/bytes.hpp"
#include "server/broker/request.hpp"

/// The audit events of a node's Kafka listeners. Without an audit log these functions do nothing.
namespace moldau::broker {

class node_services;
class shard;

/// An event of a request's client. A forwarded request has the principal and the address of the original client.
void audit_request(shard& at, const request& what, security::audit::event_kind kind, security::audit::outcome how,
                   const std::function<void(security::audit::json_line&)>& describe);

struct login_attempt {
  /// Empty if it is unknown.
  std::string_view principal = {};
  /// Empty before the client has chosen one.
  std::string_view mechanism = {};
  bool is_reauthentication = false;
  /// Empty for a success.
  std::string_view failure = {};
};
void audit_login(shard& at, const peer_info& peer, const login_attempt& attempt);

/// Logs a connection's first read or write of the records of a topic in `moldau.audit.topics`.
void audit_topic_access(shard& at, const request& what, std::string_view topic);

/// `action` is "start", "stop", or "abort" for a stop after an error.
void audit_node_event(node_services& of, std::string_view action);

/// Runs `route`, and logs the changes that the request asks for, with their outcomes. Needs an audit log.
[[nodiscard]] rt::task<answer> route_and_audit(shard& at, request& what, rt::task<answer> (*route)(shard&, request&));

/// The same for a request that the broker has made for the client of `cause`, such as a topic's automatic creation.
/// `response` has no header, and is empty if none came.
void audit_request_on_behalf(shard& at, const request& cause, shared_bytes frame, bytes_view response);

}  // namespace moldau::broker
