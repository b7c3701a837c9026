#include "core/wire/protocol/alter_configs_request.hpp"
#include "core/wire/protocol/alter_configs_response.hpp"
#include "server/broker/alter_configs_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {

rt::task<answer> alter_configs(shard& at, request& what) {
  auto message = decode_request<wire::protocol::alter_configs_request>(at, what);
  if (!message) co_return answer::close_connection();
  wire::protocol::alter_configs_response own;
  co_return co_await check_and_alter_configs(at, what, *message, own);
}

}  // namespace moldau::broker
