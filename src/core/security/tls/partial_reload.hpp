#pragma once

#include <memory>

#include "core/security/tls/context.hpp"

/// Fallbacks for a reload that has failed. Keeping the earlier context would keep trusting removed authorities.
namespace moldau::security::tls {

/// As `context::load` for the side of `earlier`, but with its keys and certificates instead of those in `chosen`.
[[nodiscard]] result<std::shared_ptr<const context>> load_with_earlier_key(rt::file_system& files, settings chosen,
                                                                           const context& earlier);

/// A client's context that accepts no server.
[[nodiscard]] std::shared_ptr<const context> client_without_trust(rt::file_system& files);

}  // namespace moldau::security::tls
