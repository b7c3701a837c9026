#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/security/kerberos/settings.hpp"
#include "core/security/oauth/token.hpp"
#include "core/security/sasl/mechanism.hpp"
#include "moldau/core/result.hpp"

namespace moldau::security::sasl {

struct client_settings {
  sasl::mechanism mechanism = sasl::mechanism::plain;
  /// For PLAIN and SCRAM.
  std::string username;
  std::string password;
  /// For OAUTHBEARER.
  oauth::token_settings oauth;
  /// For GSSAPI.
  kerberos::settings kerberos = {};
};

using property_map = std::map<std::string, std::string, std::less<>>;

/// Whether `read_client_settings` is responsible for this property.
[[nodiscard]] bool is_client_property(std::string_view name);

/// Reads a client's SASL properties under Java's names (`sasl.mechanism`, `sasl.jaas.config`, `sasl.oauthbearer.*`,
/// `sasl.kerberos.*`, `sasl.login.*`) and librdkafka's (`sasl.mechanisms`, `sasl.username`, `sasl.password`,
/// `sasl.oauthbearer.*`, `sasl.kerberos.keytab`, `sasl.kerberos.principal`, `https.ca.*`). Other properties are passed
/// over. Call it when `security.protocol` asks for SASL.
///
/// Unknown SASL properties are appended to `ignored`, for a warning. The result isn't checked for completeness, because
/// a program may still add a token function: `check` does that.
///
/// Errors: `invalid_config`, for a wrong value, two names of one setting that disagree, or something unsupported
/// (delegation tokens, Java classes). No message holds a secret.
[[nodiscard]] result<client_settings> read_client_settings(const property_map& properties,
                                                           std::vector<std::string>* ignored = nullptr);

/// Checks that the mechanism has what it needs. Errors: `invalid_config`.
[[nodiscard]] result<void> check(const client_settings& settings);

}  // namespace moldau::security::sasl
