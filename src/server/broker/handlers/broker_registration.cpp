#include "core/wire/protocol/broker_registration_request.hpp"
#include "core/wire/protocol/broker_registration_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> broker_registration(shard& at, request& what) {
  return serve_by_controller<wire::protocol::broker_registration_request>(at, what);
}

}  // namespace moldau::broker
