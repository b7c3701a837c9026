#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "moldau/core/result.hpp"

namespace moldau::client {

/// How connections to brokers are protected. It must match the listener's.
enum class security_protocol : unsigned char {
  plaintext,       ///< Neither encrypted nor authenticated.
  ssl,             ///< TLS, with a client certificate if there is a key store.
  sasl_plaintext,  ///< A SASL login without encryption.
  sasl_ssl,        ///< A SASL login over TLS.
};

/// How a client logs in.
enum class sasl_mechanism : unsigned char {
  plain,          ///< Sends the password.
  scram_sha_256,  ///< Proves the password without sending it.
  scram_sha_512,  ///< The same with SHA-512.
  oauthbearer,    ///< Sends a token.
  gssapi,         ///< Kerberos, as the `sasl.kerberos.*` properties or `sasl.jaas.config` describe it.
};

/// A token for OAUTHBEARER.
struct oauth_token {
  /// The token itself, usually a JWT.
  std::string value = {};
  /// Milliseconds since 1970. Default: 0, which uses a JWT's `exp` claim.
  std::int64_t expires_at_ms = 0;
  /// SASL extensions (KIP-342), sent with it.
  std::map<std::string, std::string> extensions = {};
};

/// TLS and SASL for a client's connections.
///
///     const client_options to_cluster{.bootstrap_servers = {"a.example:9093"},
///                                     .security = {.protocol = security_protocol::sasl_ssl,
///                                                  .truststore_location = "/etc/shop/ca.pem",
///                                                  .mechanism = sasl_mechanism::scram_sha_512,
///                                                  .username = "shop",
///                                                  .password = password}};
///
/// Creating a client fails with `errc::invalid_argument` if a setting is missing or a file can't be used. A refused
/// connection fails the calls that need it at once: with `errc::sasl_authentication_failed`,
/// `errc::unsupported_sasl_mechanism` or `errc::illegal_sasl_state` for SASL, and `errc::invalid_config` for TLS.
/// Sessions are renewed before they end (KIP-368), and new connections notice replaced files within a minute.
struct security_options {
  /// PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, as the broker's listener has it. Default: plaintext.
  /// `security.protocol`
  security_protocol protocol = security_protocol::plaintext;

  /// The certificates to trust: a PEM, PKCS12 or JKS file, or a folder of such files. Default: the system's.
  /// `ssl.truststore.location`
  std::string truststore_location = {};
  /// The trust store's password. Default: none. `ssl.truststore.password`
  std::string truststore_password = {};
  /// The client's private key and certificate: a PEM, PKCS12 or JKS file. Default: none. `ssl.keystore.location`
  std::string keystore_location = {};
  /// The key store's password. Default: none. `ssl.keystore.password`
  std::string keystore_password = {};
  /// The password of an encrypted private key. Default: the key store's password. `ssl.key.password`
  std::string key_password = {};

  /// PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI; SASL needs one, unless Kerberos properties imply it.
  /// Default: none. `sasl.mechanism`
  std::optional<sasl_mechanism> mechanism = {};
  /// The user name for PLAIN and SCRAM. librdkafka's `sasl.username`
  std::string username = {};
  /// The password for PLAIN and SCRAM. librdkafka's `sasl.password`
  std::string password = {};
  /// For OAUTHBEARER, instead of `sasl.oauthbearer.token.endpoint.url`. It runs on a worker thread and may block. A
  /// client calls it again when a login needs a token and most of the last one's life is over.
  std::function<result<oauth_token>()> token_provider = {};

  /// Any `ssl.*` and `sasl.*` properties, under Java's names or librdkafka's. `from_properties` puts all of them here
  /// and leaves the fields above empty, but for `protocol`. A field and a property that disagree are refused.
  std::map<std::string, std::string, std::less<>> properties = {};
};

}  // namespace moldau::client
