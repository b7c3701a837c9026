#pragma once

#include <string>
#include <string_view>

#include "core/config/broker_config.hpp"

namespace moldau::config {

[[nodiscard]] constexpr bool uses_tls(security_protocol protocol) {
  return protocol == security_protocol::ssl || protocol == security_protocol::sasl_ssl;
}
[[nodiscard]] constexpr bool uses_sasl(security_protocol protocol) {
  return protocol == security_protocol::sasl_plaintext || protocol == security_protocol::sasl_ssl;
}

/// Whether each listener may have its own value of this TLS or SASL property.
[[nodiscard]] bool is_listener_security_property(std::string_view name);

/// The TLS and SASL properties that are set for one listener, under their plain names and with their secrets.
///
/// As in Kafka, `listener.name.<listener>.<mechanism>.X` overrides `listener.name.<listener>.X`, which overrides `X`;
/// a dynamic value overrides a static one of the same name; and a SASL_SSL listener takes `ssl.client.auth` only with
/// its prefix (KIP-684).
[[nodiscard]] settings security_settings(const broker_config& config, std::string_view listener,
                                         std::string_view mechanism = {});

/// The listeners of `listeners`, and on a node that is only a broker those by which it reaches the controllers.
[[nodiscard]] protocol_map listeners_in_use(const broker_config& config);

/// If `name` is a TLS or SASL property with a prefix that names none of the node's listeners, the message that refuses
/// it; otherwise empty. Ignoring such a property could leave a listener without client certificates.
[[nodiscard]] std::string misplaced_security_property(const broker_config& config, std::string_view name);

}  // namespace moldau::config
