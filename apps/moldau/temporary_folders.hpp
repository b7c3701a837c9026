#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/config/broker_config.hpp"

/// Warnings about state in /tmp and /var/tmp. Links aren't followed, because a disk that hangs must not block the
/// start.
namespace moldau::app {

/// A warning if `path`, the value of `property`, is in a temporary folder and not on a volume that is mounted there.
[[nodiscard]] std::optional<std::string> check_temporary_folder(std::string_view property, std::string_view path);

/// The warnings for all folders in which a node keeps state.
[[nodiscard]] std::vector<std::string> check_temporary_folders(const config::broker_config& config);

}  // namespace moldau::app
