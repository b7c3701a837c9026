#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "connect/plugins.hpp"

namespace moldau::connect {

/// One warning for each property of a connector that has no effect: unknown keys, settings of a converter or transform
/// that isn't in use, and versions other than the loaded one. Values aren't shown, as they may be secret.
[[nodiscard]] std::vector<std::string> ignored_connector_keys(plugins& known, const plugin& type,
                                                              const properties& config);

/// Whether a sink gives the form or the registry of `role`, such as "value.converter". It then needn't name
/// AutoConverter.
[[nodiscard]] bool has_detection_settings(const plugin& type, const settings& config, std::string_view role);

}  // namespace moldau::connect
