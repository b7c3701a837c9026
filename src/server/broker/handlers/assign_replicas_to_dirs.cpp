#include "core/wire/protocol/assign_replicas_to_dirs_request.hpp"
#include "core/wire/protocol/assign_replicas_to_dirs_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> assign_replicas_to_dirs(shard& at, request& what) {
  return serve_by_controller<wire::protocol::assign_replicas_to_dirs_request>(at, what);
}

}  // namespace moldau::broker
