#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> alter_client_quotas(shard& at, request& what) {
  return serve_by_controller<wire::protocol::alter_client_quotas_request>(at, what);
}

}  // namespace moldau::broker
