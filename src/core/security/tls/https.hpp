#pragma once

#include <memory>

#include "core/http/secure_layer.hpp"
#include "core/security/tls/context.hpp"

namespace moldau::security::tls {

/// TLS for `http::ask` (with a client's context) or for `http::server` (with a server's).
[[nodiscard]] http::secure_layer https(std::shared_ptr<const context> with);

/// The same from settings. It reads their files now, which blocks, and again on a worker for a connection that comes
/// ten seconds or more after the last reading. For one core. Errors: those of `context::load`.
[[nodiscard]] result<http::secure_layer> reloading_https(rt::world& world, settings chosen, side role);

}  // namespace moldau::security::tls
