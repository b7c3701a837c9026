#include "server/broker/handlers.hpp"
#include "server/broker/raft_call.hpp"

namespace moldau::broker {

rt::task<answer> begin_quorum_epoch(shard& at, request& what) {
  return serve_voter<wire::protocol::begin_quorum_epoch_request, wire::protocol::begin_quorum_epoch_response>(at, what);
}

}  // namespace moldau::broker
