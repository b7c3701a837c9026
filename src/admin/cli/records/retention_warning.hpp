#pragma once

#include <cstdint>
#include <string>

#include "admin/cli/context.hpp"

namespace moldau::cli {

/// Warns if a record with that timestamp is already beyond the topic's retention. Silent if the brokers don't tell.
void warn_if_expired(const context& in, const std::string& topic, std::int64_t timestamp_ms);

}  // namespace moldau::cli
