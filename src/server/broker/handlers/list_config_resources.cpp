#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>

#include "core/wire/protocol/list_config_resources_request.hpp"
#include "core/wire/protocol/list_config_resources_response.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

using metadata::config_resource_type;
using wire::protocol::list_config_resources_request;
using wire::protocol::list_config_resources_response;

constexpr std::array all_types{static_cast<std::int8_t>(config_resource_type::topic),
                               static_cast<std::int8_t>(config_resource_type::broker),
                               static_cast<std::int8_t>(config_resource_type::broker_logger),
                               static_cast<std::int8_t>(config_resource_type::client_metrics),
                               static_cast<std::int8_t>(config_resource_type::group)};
/// KIP-1142: before, only subscriptions to client metrics could be listed.
constexpr std::int16_t first_version_with_types = 1;

/// Topics and brokers are all listed, groups and subscriptions where something is set.
rt::task<list_config_resources_response> answer_list_config_resources(shard& at, request& what,
                                                                      const list_config_resources_request& message) {
  list_config_resources_response out;
  auto view = std::make_shared<cluster_view>(at.view());
  // The names of the answer live in this image.
  what.keep_alive = view;
  const metadata::image& image = *view->image;
  // Each type is a bit of its own.
  unsigned asked = 0;
  for (const std::int8_t type : message.resource_types) {
    if (std::ranges::find(all_types, type) == all_types.end()) {
      out.error_code = errc::unsupported_version;
      co_return out;
    }
    asked |= static_cast<unsigned>(type);
  }
  const auto wanted = [&](config_resource_type type) {
    if (what.api_version < first_version_with_types) return type == config_resource_type::client_metrics;
    return asked == 0 || (asked & static_cast<unsigned>(type)) != 0;
  };
  const auto add = [&](std::string_view name, config_resource_type type) {
    out.config_resources.push_back({.resource_name = name, .resource_type = static_cast<std::int8_t>(type)});
  };
  image.configs.for_each([&](const metadata::config_resource& resource, const auto&) {
    const bool listed =
        resource.type == config_resource_type::group || resource.type == config_resource_type::client_metrics;
    if (listed && wanted(resource.type)) add(resource.name, resource.type);
  });
  for (const auto type : {config_resource_type::broker_logger, config_resource_type::broker}) {
    if (!wanted(type)) continue;
    for (const auto& [id, broker] : *image.brokers) {
      if (broker->fenced || broker->find_listener(what.peer->listener) == nullptr) continue;
      add(what.arena.store(fmt::format("{}", id.value())), type);
    }
  }
  if (wanted(config_resource_type::topic)) {
    image.topics.for_each([&](const topic_id&, const auto& topic) { add(topic->name, config_resource_type::topic); });
  }
  co_return out;
}

}  // namespace

rt::task<answer> list_config_resources(shard& at, request& what) {
  return serve<list_config_resources_request>(at, what, answer_list_config_resources);
}

}  // namespace moldau::broker
