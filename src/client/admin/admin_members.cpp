// Calls that change which nodes make up the cluster.
#include <fmt/format.h>

#include <utility>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/add_raft_voter_request.hpp"
#include "core/wire/protocol/add_raft_voter_response.hpp"
#include "core/wire/protocol/remove_raft_voter_request.hpp"
#include "core/wire/protocol/remove_raft_voter_response.hpp"
#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"

namespace moldau::client {
namespace {

/// Retries only while the request reaches a node that doesn't lead. Every other error is the leader's decision.
constexpr auto retry_at_new_leader = [](const auto& response) {
  const errc code = response->error_code;
  return code == errc::not_controller || code == errc::not_leader_or_follower ? code : errc::none;
};

}  // namespace

rt::task<result<void>> admin::impl::unregister_broker(call_token call, broker_id id) {
  using wire::protocol::unregister_broker_response;
  const auto self = shared_from_this();
  wire::protocol::unregister_broker_request request;
  request.broker_id = id;
  auto ask = plainly<unregister_broker_response>(request);
  MOLDAU_CO_TRY_ASSIGN(const auto answer,
                       co_await ask_controller<unregister_broker_response>(call, std::move(ask), retry_at_new_leader));
  co_return outcome_of(answer->error_code, answer->error_message, fmt::format("broker {}", id.value()));
}

rt::task<result<void>> admin::impl::add_voter(call_token call, broker_id id, directory_id directory,
                                              std::vector<voter_listener> listeners) {
  using wire::protocol::add_raft_voter_response;
  const auto self = shared_from_this();
  wire::protocol::add_raft_voter_request request;
  request.cluster_id.reset();
  // The leader's response must arrive before this client's own timeout.
  request.timeout_ms = static_cast<std::int32_t>(options_.request_timeout_ms / 2);
  request.voter_id = id;
  request.voter_directory_id = directory;
  for (const voter_listener& at : listeners)
    request.listeners.push_back({.name = at.name, .host = at.host, .port = at.port});
  auto ask = plainly<add_raft_voter_response>(std::move(request));
  MOLDAU_CO_TRY_ASSIGN(const auto answer,
                       co_await ask_any<add_raft_voter_response>(call, std::move(ask), retry_at_new_leader));
  co_return outcome_of(answer->error_code, answer->error_message, fmt::format("node {}", id.value()));
}

rt::task<result<void>> admin::impl::remove_voter(call_token call, broker_id id, directory_id directory) {
  using wire::protocol::remove_raft_voter_response;
  const auto self = shared_from_this();
  wire::protocol::remove_raft_voter_request request;
  request.cluster_id.reset();
  request.voter_id = id;
  request.voter_directory_id = directory;
  auto ask = plainly<remove_raft_voter_response>(request);
  MOLDAU_CO_TRY_ASSIGN(const auto answer,
                       co_await ask_any<remove_raft_voter_response>(call, std::move(ask), retry_at_new_leader));
  co_return outcome_of(answer->error_code, answer->error_message, fmt::format("node {}", id.value()));
}

async<void> admin::unregister_broker(broker_id id) {
  return impl_->home().start<void>(
      [self = impl_, id](call_token call) { return self->unregister_broker(std::move(call), id); });
}

async<void> admin::add_voter(broker_id id, directory_id directory, std::vector<voter_listener> listeners) {
  return impl_->home().start<void>([self = impl_, id, directory, listeners = std::move(listeners)](call_token call) {
    return self->add_voter(std::move(call), id, directory, listeners);
  });
}

async<void> admin::remove_voter(broker_id id, directory_id directory) {
  return impl_->home().start<void>(
      [self = impl_, id, directory](call_token call) { return self->remove_voter(std::move(call), id, directory); });
}

}  // namespace moldau::client
