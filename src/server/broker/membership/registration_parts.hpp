#pragma once

#include <utility>
#include <vector>

#include "core/config/broker_config.hpp"
#include "server/broker/advertised_listener.hpp"
#include "server/metadata/format.hpp"
#include "server/metadata/handover.hpp"
#include "server/metadata/remote_log.hpp"
#include "server/metadata/topic_checks.hpp"

namespace moldau::broker {

/// Adds the listeners of one role to a broker's or a controller's registration. The request views `listeners`.
template <typename Request>
void add_listeners(Request& to, const std::vector<advertised_listener>& listeners, bool of_controller) {
  for (const advertised_listener& listener : listeners) {
    if (listener.controller != of_controller) continue;
    to.listeners.push_back({.name = listener.name,
                            .host = listener.host,
                            .port = listener.port,
                            .security_protocol = std::to_underlying(listener.protocol)});
  }
}

/// Adds the features that this node supports.
template <typename Request>
void add_features(Request& to, const config::broker_config& config) {
  for (const auto& [name, range] : metadata::supported_features()) {
    to.features.push_back({.name = name, .min_supported_version = range.min, .max_supported_version = range.max});
  }
  if (config.has_tiering()) to.features.push_back({.name = metadata::tiering_feature, .max_supported_version = 1});
  to.features.push_back({.name = metadata::schema_validation_feature, .max_supported_version = 1});
  to.features.push_back({.name = metadata::handover_feature, .max_supported_version = 1});
}

}  // namespace moldau::broker
