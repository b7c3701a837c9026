#include "server/broker/handlers.hpp"
#include "server/broker/raft_call.hpp"

namespace moldau::broker {

rt::task<answer> vote(shard& at, request& what) {
  return serve_voter<wire::protocol::vote_request, wire::protocol::vote_response>(at, what);
}

}  // namespace moldau::broker
