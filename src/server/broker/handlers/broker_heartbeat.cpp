#include "core/wire/protocol/broker_heartbeat_request.hpp"
#include "core/wire/protocol/broker_heartbeat_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> broker_heartbeat(shard& at, request& what) {
  return serve_by_controller<wire::protocol::broker_heartbeat_request>(at, what);
}

}  // namespace moldau::broker
