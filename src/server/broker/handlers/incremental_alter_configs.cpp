#include <cstdint>
#include <vector>

#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "server/broker/alter_configs_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/loggers.hpp"
#include "server/metadata/resource_config.hpp"

namespace moldau::broker {

/// Loggers are changed here, and everything else by the controller.
rt::task<answer> incremental_alter_configs(shard& at, request& what) {
  using wire::protocol::incremental_alter_configs_response;
  auto message = decode_request<wire::protocol::incremental_alter_configs_request>(at, what);
  if (!message) co_return answer::close_connection();
  incremental_alter_configs_response own;
  // As in Kafka.
  const privilege for_loggers = what.peer->controller ? privileges::cluster_action : privileges::alter_cluster_configs;
  std::erase_if(message->resources, [&](const auto& one) {
    if (one.resource_type != static_cast<std::int8_t>(metadata::config_resource_type::broker_logger)) return false;
    if (authorize(at, what, for_loggers)) {
      add_config_result(own, what, one, alter_loggers(at, one, message->validate_only));
    } else {
      add_config_result(own, what, one, std::unexpected<error>(authorization_error(what, for_loggers)));
    }
    return true;
  });
  co_return co_await check_and_alter_configs(at, what, *message, own);
}

}  // namespace moldau::broker
