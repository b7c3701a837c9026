#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> elect_leaders(shard& at, request& what) {
  return serve_by_controller<wire::protocol::elect_leaders_request>(at, what);
}

}  // namespace moldau::broker
