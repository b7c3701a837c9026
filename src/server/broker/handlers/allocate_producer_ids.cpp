#include "core/wire/protocol/allocate_producer_ids_request.hpp"
#include "core/wire/protocol/allocate_producer_ids_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> allocate_producer_ids(shard& at, request& what) {
  return serve_by_controller<wire::protocol::allocate_producer_ids_request>(at, what);
}

}  // namespace moldau::broker
