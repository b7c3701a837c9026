#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::http {

/// Replaces `stream` with an encrypted connection over it, and does the handshake; closing `stream` ends that. `host`
/// is the name that a client dialled. `security::tls::https` makes one; an empty one means plain HTTP.
using secure_layer = std::function<rt::task<result<void>>(rt::world& world, std::unique_ptr<rt::connection>& stream,
                                                          const std::string& host, std::int64_t timeout_ms)>;

}  // namespace moldau::http
