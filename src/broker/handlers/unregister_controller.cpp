#include "broker/controller_call.hpp"
#include "broker/handlers.hpp"
#include "wire/protocol/unregister_controller_request.hpp"
#include "wire/protocol/unregister_controller_response.hpp"

namespace moldau::broker {

rt::task<answer> unregister_controller(shard& at, request& what) {
  return serve_by_controller<wire::protocol::unregister_controller_request>(at, what);
}

}  // namespace moldau::broker
