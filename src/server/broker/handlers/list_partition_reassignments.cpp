#include "core/wire/protocol/list_partition_reassignments_request.hpp"
#include "core/wire/protocol/list_partition_reassignments_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> list_partition_reassignments(shard& at, request& what) {
  return serve_by_controller<wire::protocol::list_partition_reassignments_request>(at, what);
}

}  // namespace moldau::broker
