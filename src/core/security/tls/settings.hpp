#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::security::tls {

/// Whether a server asks its clients for a certificate: `ssl.client.auth`.
enum class client_auth : unsigned char { none, requested, required };

/// Kafka's `ssl.*` properties and librdkafka's. An empty string means "not set". Files are PEM, PKCS12 or JKS, and are
/// recognised by their content.
struct settings {
  /// The own private key with its certificates, from exactly one of: a key store, two PEM files, two PEM texts.
  std::string keystore_location = {};
  std::string keystore_password = {};
  std::string key_location = {};
  std::string certificate_location = {};
  std::string key_pem = {};
  std::string certificate_pem = {};
  /// Decrypts the key; a key store's password is used if this is empty.
  std::string key_password = {};

  /// Trusted certificates: a file or a folder of files, and PEM text. With neither, the system's are trusted.
  std::string truststore_location = {};
  std::string truststore_password = {};
  std::string truststore_pem = {};
  /// A PEM file of revocation lists, which must cover the issuer of every peer's certificate.
  std::string crl_location = {};

  bool tls_1_2 = true;
  bool tls_1_3 = true;
  /// `ssl.protocol=TLSv1.2`: as in Java, this keeps a client from TLS 1.3 but not a server.
  bool client_prefers_tls_1_2 = false;
  /// Java's names of cipher suites, or OpenSSL's; empty for the defaults.
  std::vector<std::string> cipher_suites = {};
  /// In OpenSSL's syntax.
  std::string curves = {};
  std::string signature_algorithms = {};

  /// For clients.
  bool verify_certificate = true;
  bool verify_host_name = true;
  /// For servers.
  tls::client_auth client_auth = client_auth::none;

  friend bool operator==(const settings&, const settings&) = default;
};

using property_map = std::map<std::string, std::string, std::less<>>;

/// Reads the TLS properties out of `all` and ignores other keys. A property with `prefix` before its name (such as
/// "listener.name.internal.") overrides the plain one. Reads no files.
///
/// Errors: `invalid_config`, for a bad value and for an `ssl.*` property that is unknown or unsupported. Messages never
/// contain a secret.
[[nodiscard]] result<settings> read_settings(const property_map& all, std::string_view prefix = {});

/// The names that `read_settings` accepts.
[[nodiscard]] std::span<const std::string_view> property_names();
/// Whether the name is for `read_settings` to accept or refuse.
[[nodiscard]] bool is_property(std::string_view name);

}  // namespace moldau::security::tls
