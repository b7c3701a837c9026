#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/security/oauth/validator.hpp"
#include "core/security/sasl/jaas.hpp"
#include "core/security/sasl/server.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::sasl {
struct gssapi_service;
}

/// Reads a listener's SASL settings, and those for connections to other nodes, from the broker's properties and its
/// JAAS file. Errors are `invalid_config`, and hold no secret.
namespace moldau::broker {

/// One mechanism as a listener offers it.
struct mechanism_settings {
  security::sasl::mechanism mechanism = security::sasl::mechanism::plain;
  /// `connections.max.reauth.ms`; 0 for no limit.
  std::int64_t session_ms = 0;
  /// For PLAIN, the `user_<name>` options. For SCRAM, the entry's own `username` and `password`, if it has them.
  security::sasl::plain_users users;
  /// For OAUTHBEARER.
  std::optional<security::oauth::validator_settings> tokens;
  /// For GSSAPI.
  std::shared_ptr<security::sasl::gssapi_service> kerberos = {};
};

/// Blocks: for GSSAPI it loads the Kerberos library and reads the keytab.
[[nodiscard]] result<std::vector<mechanism_settings>> read_mechanisms(const config::broker_config& config,
                                                                      const security::sasl::jaas_file& jaas,
                                                                      std::string_view listener);

/// A client's properties with which this node connects to `listener` of other nodes. `mechanism_property` is
/// `sasl.mechanism.inter.broker.protocol` or `sasl.mechanism.controller.protocol`.
[[nodiscard]] result<config::settings> read_outbound_properties(const config::broker_config& config,
                                                                const security::sasl::jaas_file& jaas,
                                                                std::string_view listener,
                                                                std::string_view mechanism_property);

/// The value of an integer property in the result of `config::security_settings`, or its default.
[[nodiscard]] std::int64_t number_in(const config::settings& given, std::string_view property);
/// The same for text; empty for null.
[[nodiscard]] std::string text_in(const config::settings& given, std::string_view property);

}  // namespace moldau::broker
