#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> unregister_broker(shard& at, request& what) {
  return serve_by_controller<wire::protocol::unregister_broker_request>(at, what);
}

}  // namespace moldau::broker
