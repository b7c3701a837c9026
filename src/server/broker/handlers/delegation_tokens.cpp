// Delegation tokens aren't implemented. These are the responses of a Kafka broker without delegation.token.secret.key.
// Clients that guess a broker's release from its APIs take one without these four for Kafka 1.0.

#include "core/wire/protocol/create_delegation_token_request.hpp"
#include "core/wire/protocol/create_delegation_token_response.hpp"
#include "core/wire/protocol/describe_delegation_token_request.hpp"
#include "core/wire/protocol/describe_delegation_token_response.hpp"
#include "core/wire/protocol/expire_delegation_token_request.hpp"
#include "core/wire/protocol/expire_delegation_token_response.hpp"
#include "core/wire/protocol/renew_delegation_token_request.hpp"
#include "core/wire/protocol/renew_delegation_token_response.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"

namespace moldau::broker {
namespace {

template <typename Request, typename Response>
rt::task<Response> refuse_token_request(shard&, request& what, const Request&) {
  // A broker that forwards a request has checked its client's login.
  const bool has_login = what.peer->is_forwarded || what.peer->principal != anonymous_principal;
  Response out;
  out.error_code = has_login ? errc::delegation_token_auth_disabled : errc::delegation_token_request_not_allowed;
  co_return out;
}

template <typename Request, typename Response>
rt::task<answer> serve_token_request(shard& at, request& what) {
  return serve<Request>(at, what, refuse_token_request<Request, Response>);
}

}  // namespace

rt::task<answer> create_delegation_token(shard& at, request& what) {
  return serve_token_request<wire::protocol::create_delegation_token_request,
                             wire::protocol::create_delegation_token_response>(at, what);
}

rt::task<answer> renew_delegation_token(shard& at, request& what) {
  return serve_token_request<wire::protocol::renew_delegation_token_request,
                             wire::protocol::renew_delegation_token_response>(at, what);
}

rt::task<answer> expire_delegation_token(shard& at, request& what) {
  return serve_token_request<wire::protocol::expire_delegation_token_request,
                             wire::protocol::expire_delegation_token_response>(at, what);
}

rt::task<answer> describe_delegation_token(shard& at, request& what) {
  return serve_token_request<wire::protocol::describe_delegation_token_request,
                             wire::protocol::describe_delegation_token_response>(at, what);
}

}  // namespace moldau::broker
