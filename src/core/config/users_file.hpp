#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/config/providers.hpp"
#include "moldau/core/result.hpp"

namespace moldau::config {

/// Parses a properties file of `name=password` lines, as Kafka Connect's PropertyFileLoginModule reads it.
/// Errors: `invalid_config`, also for a file without users. Messages give a line, never its text.
[[nodiscard]] result<std::vector<std::pair<std::string, std::string>>> parse_users_file(std::string_view path,
                                                                                        std::string_view text);

/// The file that `-Djava.security.auth.login.config` names in the environment variable KAFKA_OPTS; empty if none.
[[nodiscard]] std::string jaas_file_in_kafka_opts(const provider_sources& sources);

}  // namespace moldau::config
