#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/config/broker_config.hpp"
#include "core/rt/file.hpp"
#include "core/security/sasl/client_settings.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/authentication/secure_listener.hpp"

/// Turns a listener's properties and the files that they name into what its connections need. These functions block.
namespace moldau::broker {

/// Digests of a listener's properties and files: it is loaded again only when they change.
struct listener_fingerprint {
  std::string tls;
  std::string sasl;

  friend bool operator==(const listener_fingerprint&, const listener_fingerprint&) = default;
};
[[nodiscard]] listener_fingerprint fingerprint_of(rt::file_system& files, const config::broker_config& config,
                                                  std::string_view listener);

struct loaded_listener {
  /// Null on a broker for the controllers' listener, where it only connects. `tokens` is left to the caller.
  std::shared_ptr<secure_listener> inbound;
  /// For connections to this listener of other nodes, if this node makes any.
  std::shared_ptr<const security::tls::context> client_tls;
  std::optional<security::sasl::client_settings> client_login;
};

/// The contexts whose keys and certificates stay in use. With null, the configured ones are read.
struct earlier_keys {
  const security::tls::context* inbound = nullptr;
  const security::tls::context* client = nullptr;
};

/// `salt` is random text for the node's own SCRAM credential. Errors: `invalid_config`, which names the listener.
[[nodiscard]] result<loaded_listener> load_listener(rt::file_system& files, const config::broker_config& config,
                                                    const std::string& listener, const std::string& salt,
                                                    earlier_keys kept);

/// The TLS and SASL properties with which a client reaches the inter-broker listener as this node.
/// Errors: `invalid_config`.
[[nodiscard]] result<config::settings> inter_broker_client_properties(rt::file_system& files,
                                                                      const config::broker_config& config);

/// A context for connections to other nodes, with the key of `earlier` and the current trust store. It trusts no
/// certificate if that can't be loaded.
[[nodiscard]] std::shared_ptr<const security::tls::context> reload_client_trust(rt::file_system& files,
                                                                                const config::broker_config& config,
                                                                                std::string_view listener,
                                                                                const security::tls::context& earlier);

/// Checks that `next` may replace a running listener's certificate: it is valid now, and keeps the subject and the host
/// names unless `ssl.allow.dn.changes` or `ssl.allow.san.changes` is set. Errors: `invalid_config`.
[[nodiscard]] result<void> check_replacement(const security::tls::certificate_info& current,
                                             const security::tls::certificate_info& next,
                                             const config::settings& properties, std::int64_t now_ms);

}  // namespace moldau::broker
