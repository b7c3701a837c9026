#pragma once

#include <string_view>
#include <vector>

#include "server/broker/access/authorize.hpp"

namespace moldau::broker {

/// Adds the outcome for one resource to the response of AlterConfigs or IncrementalAlterConfigs.
template <typename Response, typename Resource>
void add_config_result(Response& out, request& what, const Resource& resource, const result<void>& outcome) {
  auto& part = out.responses.emplace_back();
  part.resource_type = resource.resource_type;
  part.resource_name = resource.resource_name;
  part.error_message.reset();
  if (outcome) return;
  part.error_code = outcome.error().code;
  part.error_message = what.arena.store(std::string_view(outcome.error().message));
}

/// Takes the resources that the client may not alter out of such a request, and adds their errors to `refused`.
template <typename Request, typename Response>
void remove_denied_resources(shard& at, request& what, Request& message, Response& refused) {
  std::erase_if(message.resources, [&](const auto& resource) {
    const auto allowed = authorize_configs(at, what, metadata::acl_operation::alter_configs, resource.resource_type,
                                           resource.resource_name);
    if (!allowed) add_config_result(refused, what, resource, allowed);
    return !allowed;
  });
}

}  // namespace moldau::broker
